//! Finds the files that a message or a view names, by a `slack_file` object or by a link outside code. Pure.

use actors_files::BlobNames;
use actors_model::markup;
use proto::id::{FileId, WorkspaceId};
use proto::v1::Content;
use serde_json::Value;

/// The part of a file's URL that precedes its workspace and id.
const URL_PATH: &str = "/files-pri/";
/// Maximum number of files that are looked up for one message or view.
const REFERENCES_MAX: usize = 100;

/// Returns the files of this workspace that the content names, each once. Links count only once a stream has ended,
/// because a piece can end inside a link or inside code.
pub(super) fn find(public_url: &str, workspace: &WorkspaceId, content: &Content) -> Vec<FileId> {
    let mut finder = Finder { public_url, workspace, reads_links: !content.streaming, found: Vec::new() };
    finder.text(&content.text);
    if !finder.found.is_empty() {
        // The text may be derived from the blocks, without their formatting.
        let blocks = serde_json::from_str::<Value>(&content.blocks).unwrap_or_default();
        finder.found.retain(|id| !is_in_code(&blocks, id.as_str()));
    }
    for json in [&content.blocks, &content.attachments] {
        if json.contains(URL_PATH) || json.contains("slack_file") {
            finder.value(&serde_json::from_str::<Value>(json).unwrap_or_default());
        }
    }
    finder.found
}

fn is_code(value: &Value) -> bool {
    value["type"] == "rich_text_preformatted" || value["style"]["code"] == true
}

fn is_in_code(value: &Value, id: &str) -> bool {
    match value {
        _ if is_code(value) => value.to_string().contains(id),
        Value::Array(items) => items.iter().any(|item| is_in_code(item, id)),
        Value::Object(fields) => fields.values().any(|field| is_in_code(field, id)),
        _ => false,
    }
}

struct Finder<'a> {
    public_url: &'a str,
    workspace: &'a WorkspaceId,
    reads_links: bool,
    found: Vec<FileId>,
}

impl Finder<'_> {
    fn add(&mut self, id: Option<FileId>) {
        let new = id.filter(|id| self.found.len() < REFERENCES_MAX && !self.found.contains(id));
        self.found.extend(new);
    }

    fn file_at(&self, url: &str) -> Option<FileId> {
        let path = url.strip_prefix(self.public_url.trim_end_matches('/'))?.strip_prefix(URL_PATH)?;
        let (workspace, id) = BlobNames::parse(path.split(['/', '?', '#']).next()?)?;
        (workspace == *self.workspace).then_some(id)
    }

    fn text(&mut self, text: &str) {
        if self.reads_links && text.contains(URL_PATH) {
            for url in markup::urls(text) {
                self.add(self.file_at(&url));
            }
        }
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::String(text) => self.text(text),
            Value::Array(items) => items.iter().for_each(|item| self.value(item)),
            // A link's preview was not written by the sender.
            _ if is_code(value) || value["from_url"].is_string() => {}
            Value::Object(fields) => {
                for (name, field) in fields {
                    match name.as_str() {
                        "slack_file" => {
                            let id = field["id"].as_str().and_then(|id| FileId::parse(id).ok());
                            let id = id.or_else(|| self.file_at(field["url"].as_str()?));
                            self.add(id);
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
