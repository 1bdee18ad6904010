//! Finds files by their names, titles and texts.
//!
//! A message's document contains the words of its files, so the index names the candidates, whatever their age. They
//! are checked in order until the page is full. No message leads to a file that only its owner sees, so the caller's
//! own list supplies those.

use super::{Find, READS_MAX, is_ascending};
use crate::Call;
use crate::files::{file_json, list};
use crate::page::NumberedPage;
use actors_context::Context;
use actors_files::{access, text};
use actors_search::condition::Condition;
use actors_search::document::{Document, tag};
use actors_search::index::{HITS_MAX, Hit, Order};
use actors_search::query::resolve::Resolved;
use actors_search::service::{Search, Searchable};
use actors_slack::failure::Failure;
use actors_slack::json::stored::JsonList;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use proto::id::{ConversationId, FileId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{File, ItemKind, KeptFile};
use serde_json::Value;
use std::collections::BTreeSet;

/// Number of candidates that are checked even if the page is full. Up to here, the total is exact.
const COUNTED_MAX: usize = 200;
/// Maximum total size of the texts that one search reads, in bytes.
const TEXT_BYTES_MAX: usize = 16 * 1024 * 1024;

enum Candidate {
    /// A message with files that has the required words.
    Message(Hit),
    /// A file of the caller that is in none of the searched conversations.
    Unshared(Box<File>),
    /// A file of the caller whose name matches. It counts if its messages have been deleted.
    Named(FileId),
}

/// The matching files of a candidate.
#[derive(Default)]
struct Checked {
    files: Vec<FileId>,
    text_bytes: usize,
}

struct FileSearch<'a> {
    call: &'a Call,
    query: &'a Resolved,
    /// The query's terms: words that a file must have, words that it must lack, and filters on its message.
    required: Vec<&'a Condition>,
    excluded: Vec<&'a Condition>,
    filters: Vec<&'a Condition>,
}

#[cluster::boxed]
pub(super) async fn files_of(call: &Call, args: &Find<'_>, query: &Resolved) -> Result<Value, Failure> {
    let search = FileSearch::new(call, query);
    let wanted = NumberedPage::of(&args.page, usize::MAX)?.range();
    let order = if is_ascending(args) { Order::Oldest } else { Order::Newest };
    let scope = Searchable {
        context: &call.context,
        workspace: call.workspace(),
        conversations: &query.conversations,
    };
    let terms = [&search.required[..], &search.filters[..]].concat();
    let condition = Condition::All(terms.into_iter().cloned().chain([Condition::tag(tag::FILE)]).collect());
    let messages = Search::of(&call.context).find(&scope, &condition, order, HITS_MAX).await?;
    let (mut candidates, is_list_cut) = Box::pin(search.own_candidates()).await?;
    candidates.extend(messages.hits.hits.into_iter().map(|hit| (hit.us, Candidate::Message(hit))));
    candidates.sort_by_key(|(us, _)| if order == Order::Oldest { *us } else { Micros::MAX - us });

    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut checked = 0;
    let mut text_bytes = 0;
    let checks = stream::iter(0..candidates.len()).map(|at| search.check(&candidates[at].1).boxed());
    let mut checks = checks.buffered(READS_MAX);
    while (found.len() <= wanted.end || checked < COUNTED_MAX)
        && text_bytes < TEXT_BYTES_MAX
        && let Some(result) = checks.try_next().await?
    {
        found.extend(result.files.into_iter().filter(|id| seen.insert(id.clone())));
        checked += 1;
        text_bytes += result.text_bytes;
    }
    drop(checks);
    let unchecked =
        candidates[checked..].iter().filter(|(_, rest)| !matches!(rest, Candidate::Named(_))).count()
            + messages.hits.total.saturating_sub(HITS_MAX);
    let is_full = found.len() >= wanted.end;
    let page: Vec<FileId> = found.iter().take(wanted.end).skip(wanted.start).cloned().collect();
    let others = found.len() - page.len() + if is_full { unchecked } else { 0 };
    let page = Box::pin(list::look_up(call, page)).await?;
    let matches: JsonList = page.iter().map(|found| file_json(call, found)).collect();
    let mut results = NumberedPage::of(&args.page, others + page.len())?.search_results(Vec::new());
    results["matches"] = matches.finish(call.stored_json());
    if messages.is_partial || is_list_cut || (unchecked > 0 && !is_full) {
        results["partial"] = true.into();
        let why = if messages.is_partial {
            "The search index is behind or down, so only recent files were searched. Try again later."
        } else {
            "Some files may be missing from the results. Narrow the query, for example with in:."
        };
        call.warn("partial_results", why.to_owned());
    }
    Ok(results)
}

impl<'a> FileSearch<'a> {
    fn new(call: &'a Call, query: &'a Resolved) -> Self {
        let mut search =
            Self { call, query, required: Vec::new(), excluded: Vec::new(), filters: Vec::new() };
        let terms = match &query.condition {
            Condition::All(terms) => terms,
            term => std::slice::from_ref(term),
        };
        for term in terms {
            match term {
                _ if !has_words(term) => search.filters.push(term),
                Condition::Not(words) => search.excluded.push(words),
                _ => search.required.push(term),
            }
        }
        search
    }

    /// Returns the candidates among the caller's files with their times, and whether the list was cut.
    async fn own_candidates(&self) -> Result<(Vec<(Micros, Candidate)>, bool), Failure> {
        if self.query.names_conversations {
            return Ok((Vec::new(), false));
        }
        let log = Context::user(self.call.workspace(), self.call.user());
        let rows = list::read_items(self.call, &log, ItemKind::File).await?;

        let mut candidates = Vec::new();
        let is_cut = rows.len() >= list::LISTED_MAX;
        let is_searched =
            |id: &String| ConversationId::parse(id).is_ok_and(|id| self.query.conversations.contains(&id));
        for (id, row) in rows {
            let (Ok(id), Some(What::KeptFile(KeptFile { file: Some(file), channels, .. }))) =
                (FileId::parse(&id), row.what)
            else {
                continue;
            };

            let document = self.document(&file, "");
            if !self.filters.iter().all(|filter| filter.matches(&document)) {
                continue;
            }
            match (channels.iter().any(is_searched), self.has_all_words(&document)) {
                (true, true) => candidates.push((document.us, Candidate::Named(id))),
                (false, is_named) if is_named || text::TextFormat::of(&file).is_some() => {
                    candidates.push((document.us, Candidate::Unshared(Box::new(file))));
                }
                _ => {}
            }
        }
        Ok((candidates, is_cut))
    }

    async fn check(&self, candidate: &Candidate) -> Result<Checked, Failure> {
        let context = &self.call.context;
        let file = match candidate {
            Candidate::Message(hit) => return self.check_message(hit).await,
            Candidate::Unshared(file) => File::clone(file),
            Candidate::Named(id) => match access::find(context, &self.call.me.login, id).await? {
                Some(found) if found.shares.is_empty() => found.file,
                _ => return Ok(Checked::default()),
            },
        };
        let text = text::of_file(&*context.store, self.call.workspace(), &file.id).await?;
        let mut files = Vec::new();
        if let Ok(id) = FileId::parse(&file.id)
            && self.has_all_words(&self.document(&file, &text))
        {
            files.push(id);
        }
        Ok(Checked { files, text_bytes: text.len() })
    }

    async fn check_message(&self, hit: &Hit) -> Result<Checked, Failure> {
        let store = &*self.call.context.store;
        let log = self.call.log(&hit.channel);
        let mut checked = Checked::default();
        let row = store.message(&log, hit.us).await?.unwrap_or_default();
        let (Some(message), Some(content)) = (Document::of_message(&hit.channel, &row), row.content) else {
            return Ok(checked);
        };

        for file in &content.files {
            // A file without an owner is a link from an archive.
            let Some(id) = FileId::parse(&file.id).ok().filter(|id| !file.deleted && id.owner().is_some())
            else {
                continue;
            };

            // The index has found each required word. One that the message itself lacks is in its only file's text.
            let name = self.document(file, "");
            let mut is_match = self.excluded.is_empty()
                && (self.required.iter()).all(|words| {
                    words.matches(&name) || (content.files.len() == 1 && !words.matches(&message))
                });
            if !is_match {
                let text = text::of_share(store, &log, file, hit.us).await?.unwrap_or_default();
                checked.text_bytes += text.len();
                is_match = self.has_all_words(&self.document(file, &text));
            }
            if is_match {
                checked.files.push(id);
            }
        }
        Ok(checked)
    }

    fn has_all_words(&self, document: &Document) -> bool {
        self.required.iter().all(|words| words.matches(document))
            && !self.excluded.iter().any(|words| words.matches(document))
    }

    /// Returns a file's document, as if the caller had shared it in their conversation with themselves.
    fn document(&self, file: &File, text: &str) -> Document {
        let us = match file.created_us {
            0 => FileId::parse(&file.id).map_or(0, |id| id.created_us()),
            imported_us => imported_us,
        };
        let user = self.call.user();
        let parts = [&file.name, &file.title, &file.alt_text].map(String::clone);
        let own = proto::id::direct(self.call.workspace(), std::slice::from_ref(user));
        let mut document = Document::of_parts(&own, us, user.as_str(), &parts);
        document.add_text(text);
        document.tags.push(tag::FILE.to_owned());
        document
    }
}

fn has_words(condition: &Condition) -> bool {
    match condition {
        Condition::AnyTag(_) | Condition::Time(_) => false,
        Condition::All(parts) | Condition::Any(parts) => parts.iter().any(has_words),
        Condition::Not(condition) => has_words(condition),
        _ => true,
    }
}
