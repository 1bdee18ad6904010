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
pub(super) fn find(workspace: &WorkspaceId, content: &Content) -> Vec<FileId> {
    let mut finder = Finder { workspace, reads_links: !content.streaming, found: Vec::new() };
    finder.text(&content.text);
    for json in [&content.blocks, &content.attachments] {
        if json.contains(URL_PATH) || json.contains("slack_file") {
            finder.value(&serde_json::from_str::<Value>(json).unwrap_or_default());
        }
    }
    finder.found
}

struct Finder<'a> {
    workspace: &'a WorkspaceId,
    reads_links: bool,
    found: Vec<FileId>,
}

impl Finder<'_> {
    fn add(&mut self, id: Option<FileId>) {
        let new = id.filter(|id| self.found.len() < REFERENCES_MAX && !self.found.contains(id));
        self.found.extend(new);
    }

    /// The host is not compared, because a cluster can have several names and can change them.
    fn file_at(&self, url: &str) -> Option<FileId> {
        let (_, path) = url.split(['?', '#']).next()?.split_once(URL_PATH)?;
        let (workspace, id) = BlobNames::parse(path.split('/').next()?)?;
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
            _ if value["type"] == "rich_text_preformatted" || value["style"]["code"] == true => {}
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
