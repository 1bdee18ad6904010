//! Makes a search for a rare word independent of the number of conversations that it covers.
//!
//! Each conversation is a term to look up in every segment. If a word has far fewer messages than that, it is cheaper
//! to find those first, and to keep only their conversations in the condition.

use super::schema::Fields;
use actors_search::condition::Condition;
use actors_search::document::tag;
use actors_search::index::Request;
use std::collections::BTreeSet;
use tantivy::Searcher;
use tantivy::collector::DocSetCollector;

/// The start of a conversation's tag.
const CONVERSATION_TAG: &str = "in:";
/// A word is rare if the search covers this many conversations for each of its messages.
const CONVERSATIONS_PER_MESSAGE: usize = 8;

/// Returns a condition with the same matches and fewer conversations, if the request needs a rare word.
pub(super) fn narrow(
    fields: &Fields,
    searcher: &Searcher,
    request: &Request,
) -> tantivy::Result<Option<Condition>> {
    let Condition::All(all) = &request.condition else { return Ok(None) };
    let scope = all.iter().enumerate().find_map(|(at, one)| Some((at, many_conversations(one)?)));
    let Some((at, scope)) = scope else { return Ok(None) };
    let group = request.workspace.as_str();
    let rest = Condition::All([&all[..at], &all[at + 1..]].concat());
    if matches_max(fields, searcher, group, &rest)? > (scope.len() / CONVERSATIONS_PER_MESSAGE) as u64 {
        return Ok(None);
    }
    let mut kept = BTreeSet::new();
    for address in BTreeSet::from_iter(searcher.search(&fields.query(group, &rest), &DocSetCollector)?) {
        let Some(hit) = fields.read_hit(&searcher.doc(address)?) else { return Ok(None) };
        kept.extend(scope.get(&tag::conversation(&hit.channel)).cloned());
    }
    Ok(Some(Condition::All(vec![rest, Condition::AnyTag(kept)])))
}

fn many_conversations(condition: &Condition) -> Option<&BTreeSet<String>> {
    let Condition::AnyTag(tags) = condition else { return None };
    (tags.len() >= CONVERSATIONS_PER_MESSAGE && tags.iter().all(|tag| tag.starts_with(CONVERSATION_TAG)))
        .then_some(tags)
}

/// Returns an upper bound on a condition's matches, from the numbers of messages that have its terms.
fn matches_max(
    fields: &Fields,
    searcher: &Searcher,
    group: &str,
    condition: &Condition,
) -> tantivy::Result<u64> {
    let of = |one: &Condition| matches_max(fields, searcher, group, one);
    match condition {
        Condition::Phrase(words) => words
            .iter()
            .try_fold(u64::MAX, |least, word| Ok(searcher.doc_freq(&fields.word(word))?.min(least))),
        Condition::AnyTag(tags) if tags.len() < CONVERSATIONS_PER_MESSAGE => {
            tags.iter().map(|tag| searcher.doc_freq(&fields.tag(group, tag))).sum()
        }
        Condition::All(all) => all.iter().try_fold(u64::MAX, |least, one| Ok(of(one)?.min(least))),
        Condition::Any(any) => any.iter().try_fold(0, |sum, one| Ok(of(one)?.saturating_add(sum))),
        _ => Ok(u64::MAX),
    }
}
