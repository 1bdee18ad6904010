//! Finds the files that a message or a view names, by a `slack_file` object or by a link outside code.

use super::links::URL_PATH;
use crate::markup;
use crate::message_links::{is_code, text_urls};
use proto::id::{FileId, WorkspaceId};
use proto::v1::Content;
use serde_json::Value;
use std::collections::BTreeSet;

/// Maximum number of files that are looked up for one message or view.
const REFERENCES_MAX: usize = 100;

/// Returns the files of this workspace that the content names, each once. Links count only once a stream has ended,
/// because a piece can end inside a link or inside code.
pub fn find(public_url: &str, workspace: &WorkspaceId, content: &Content) -> Vec<FileId> {
    let prefix = format!("{}{URL_PATH}{workspace}-", public_url.trim_end_matches('/'));
    let mut ids = Vec::new();
    for id in Finder::run(Some(&prefix), content) {
        if ids.len() < REFERENCES_MAX && !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}

/// Like [`find`], for links with any address. A stored link keeps the public URL of the time when it was written.
pub(super) fn at_any_address(content: &Content) -> BTreeSet<String> {
    Finder::run(None, content).iter().map(FileId::to_string).collect()
}

struct Finder<'a> {
    /// The part of a link that must precede the file's id. `None` accepts every address and workspace.
    prefix: Option<&'a str>,
    reads_links: bool,
    found: Vec<FileId>,
}

impl<'a> Finder<'a> {
    fn run(prefix: Option<&'a str>, content: &Content) -> Vec<FileId> {
        let mut finder = Self { prefix, reads_links: !content.streaming, found: Vec::new() };
        if finder.may_have_link(&content.text) {
            finder.links(&text_urls(content));
        }
        for json in [&content.blocks, &content.attachments] {
            if json.contains(URL_PATH) || json.contains("slack_file") {
                finder.value(&serde_json::from_str::<Value>(json).unwrap_or_default());
            }
        }
        finder.found
    }

    fn may_have_link(&self, text: &str) -> bool {
        self.reads_links && text.contains(URL_PATH)
    }

    fn file_at(&self, url: &str) -> Option<FileId> {
        let rest = match self.prefix {
            Some(prefix) => url.strip_prefix(prefix)?,
            None => url.split_once(URL_PATH)?.1.split_once('-')?.1,
        };
        FileId::parse(rest.split(['/', '?', '#']).next()?).ok()
    }

    fn links(&mut self, urls: &[String]) {
        for url in urls {
            self.found.extend(self.file_at(url));
        }
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::String(text) if self.may_have_link(text) => self.links(&markup::urls(text)),
            Value::Array(items) => items.iter().for_each(|item| self.value(item)),
            // A link's preview was not written by the sender.
            _ if is_code(value) || value["from_url"].is_string() => {}
            Value::Object(fields) => {
                for (name, field) in fields {
                    match name.as_str() {
                        "slack_file" => {
                            let id = field["id"].as_str().and_then(|id| FileId::parse(id).ok());
                            let id = id.or_else(|| self.file_at(field["url"].as_str()?));
                            self.found.extend(id);
                        }
                        // These are the app's own data. Only an attachment's field shows its `value`.
                        "value" if fields.contains_key("text") => {}
                        "private_metadata" | "block_id" | "action_id" | "callback_id" | "external_id" => {}
                        _ => self.value(field),
                    }
                }
            }
            _ => {}
        }
    }
}
