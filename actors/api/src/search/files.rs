//! Finds files by their names, titles and texts.
//!
//! The index has no documents for files, but a message's document contains the texts of its files. The messages that
//! match therefore name the candidates, and only the candidates' texts are read.

use super::{READS_MAX, is_ascending};
use crate::Call;
use crate::page::NumberedPage;
use actors_files::access;
use actors_files::access::AccessibleFile;
use actors_files::{scan, text};
use actors_search::condition::Condition;
use actors_search::document::{Document, tag};
use actors_search::index::{Hit, Order};
use actors_search::query::resolve::Resolved;
use actors_search::service::{Search, Searchable};
use actors_slack::failure::Failure;
use actors_slack::json::stored::JsonList;
use futures::{StreamExt, TryStreamExt, stream};
use proto::id::{ConversationId, FileId};
use proto::v1::MessageRow;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of files that one search examines without the index, and of candidates from the index.
const FILES_MAX: usize = 1000;
/// Maximum total size of the texts that one search reads, in bytes.
const TEXT_BYTES_MAX: usize = 8 * 1024 * 1024;

pub(super) async fn files_of(call: &Call, query: &Resolved) -> Result<Value, Failure> {
    let newest = Box::pin(crate::files::newest(call, FILES_MAX)).await?;
    let (candidates, is_cut) = Box::pin(candidates(call, query)).await?;
    let mut is_partial = is_cut || newest.len() == FILES_MAX;
    // File ids sort newest first.
    let mut all: BTreeMap<String, AccessibleFile> =
        newest.into_iter().map(|found| (found.file.id.clone(), found)).collect();
    for id in &candidates {
        if !all.contains_key(id)
            && let Ok(parsed) = FileId::parse(id)
            && let Some(found) = access::find(&call.context, &call.me.login, &parsed).await?
        {
            all.insert(id.clone(), found);
        }
    }
    let (mut found, mut bytes, has_words) = (Vec::new(), 0, has_words(&query.condition));
    for (id, file) in all {
        let mut is_match = matches(call, query, &file, "");
        let has_text =
            has_words && text::TextFormat::of(&file.file).is_some() && scan::check(&file.file).is_ok();
        // The text can exclude a match too. No message leads to a file that is not shared.
        if has_text && (is_match || candidates.contains(&id) || file.shares.is_empty()) {
            if bytes < TEXT_BYTES_MAX {
                let text = text::of_file(&*call.context.store, call.workspace(), &id).await?;
                bytes += text.len();
                is_match = matches(call, query, &file, &text);
            } else {
                is_partial = true;
            }
        }
        found.extend(is_match.then_some(file));
    }
    if is_ascending(call) {
        found.reverse();
    }
    let paging = NumberedPage::read(&call.args, found.len())?;
    let matches: JsonList =
        found[paging.range()].iter().map(|found| crate::files::file_json(call, found)).collect();
    let mut results = paging.search_results(Vec::new());
    results["matches"] = matches.finish(call.stored_json());
    if is_partial {
        results["partial"] = true.into();
        call.warn(
            "partial_results",
            "Older files may be missing from the results. Narrow the query.".to_owned(),
        );
    }
    Ok(results)
}

/// Returns the ids of the files of the messages that contain the query's words, and whether some may be missing.
async fn candidates(call: &Call, query: &Resolved) -> Result<(BTreeSet<String>, bool), Failure> {
    let mut required = Vec::new();
    required_words(&query.condition, &mut required);
    if required.is_empty() {
        return Ok((BTreeSet::new(), false));
    }
    required.push(Condition::tag(tag::FILE));
    let (context, condition) = (&call.context, Condition::All(required));
    let scope = Searchable { context, workspace: call.workspace(), conversations: &query.conversations };
    let found = Box::pin(Search::of(context).find(&scope, &condition, Order::Newest, FILES_MAX)).await?;
    let read = |hit: Hit| context.store.message(&call.log(&hit.channel), hit.us);
    let file_ids = |row: Option<MessageRow>| -> Vec<String> {
        row.and_then(|row| row.content)
            .into_iter()
            .flat_map(|content| content.files)
            .map(|file| file.id)
            .collect()
    };
    let rows = stream::iter(found.hits.hits).map(read).buffered(READS_MAX);
    let ids: Vec<String> = rows.map_ok(file_ids).try_concat().await?;
    let ids: BTreeSet<String> = ids.into_iter().take(FILES_MAX).collect();
    let is_cut = found.is_partial || found.hits.total > FILES_MAX || ids.len() == FILES_MAX;
    Ok((ids, is_cut))
}

/// Collects the words that every match contains.
fn required_words(condition: &Condition, required: &mut Vec<Condition>) {
    match condition {
        Condition::Phrase(_) | Condition::Prefix(_) => required.push(condition.clone()),
        Condition::All(all) => all.iter().for_each(|condition| required_words(condition, required)),
        _ => {}
    }
}

fn has_words(condition: &Condition) -> bool {
    match condition {
        Condition::Phrase(_) | Condition::Prefix(_) => true,
        Condition::All(parts) | Condition::Any(parts) => parts.iter().any(has_words),
        Condition::Not(condition) => has_words(condition),
        _ => false,
    }
}

/// Returns whether a file with this text matches in any of its conversations.
fn matches(call: &Call, query: &Resolved, found: &AccessibleFile, text: &str) -> bool {
    let Ok(id) = FileId::parse(&found.file.id) else { return false };
    let us = if found.file.created_us == 0 { id.created_us() } else { found.file.created_us };
    let parts = [found.file.name.clone(), found.file.title.clone()];
    let is_match = |channel: &ConversationId| {
        let mut document = Document::of_parts(channel, us, found.owner.as_str(), &parts);
        document.add_text(text);
        document.tags.push(tag::FILE.to_owned());
        query.condition.matches(&document)
    };
    // A file that is not shared counts as being in its owner's conversation with themselves.
    let own = proto::id::direct(call.workspace(), std::slice::from_ref(&found.owner));
    found.shares.iter().any(|share| query.conversations.contains(&share.seen.id) && is_match(&share.seen.id))
        || (!query.names_conversations && is_match(&own))
}
