//! The links of a message's text, for previews, for apps and for the files that the message shares.

use crate::markup;
use proto::v1::Content;
use serde_json::Value;

/// Returns the web links outside the code of a message's text, in order.
pub fn text_urls(content: &Content) -> Vec<String> {
    let mut urls = markup::urls(&content.text);
    // The text may be derived from the blocks, without their formatting.
    if !urls.is_empty() && (content.blocks.contains(CODE_BLOCK) || content.blocks.contains("\"code\"")) {
        let mut texts = BlockTexts::default();
        texts.collect(&serde_json::from_str(&content.blocks).unwrap_or_default(), false);
        urls.retain(|url| !texts.is_only_in_code(url));
    }
    urls
}

/// The type of a code block in rich text.
const CODE_BLOCK: &str = "rich_text_preformatted";

/// Returns whether an element of rich text is a code block or a code span.
pub(crate) fn is_code(value: &Value) -> bool {
    value["type"] == CODE_BLOCK || value["style"]["code"] == true
}

/// The strings of a message's blocks, one per line.
#[derive(Default)]
struct BlockTexts {
    code: String,
    other: String,
}

impl BlockTexts {
    fn collect(&mut self, value: &Value, is_in_code: bool) {
        let is_in_code = is_in_code || is_code(value);
        match value {
            Value::String(text) if is_in_code => self.code.extend([text.as_str(), "\n"]),
            Value::String(text) => self.other.extend([text.as_str(), "\n"]),
            Value::Array(items) => items.iter().for_each(|item| self.collect(item, is_in_code)),
            Value::Object(fields) => fields.values().for_each(|field| self.collect(field, is_in_code)),
            _ => {}
        }
    }

    fn is_only_in_code(&self, url: &str) -> bool {
        // A bare `www.` link has no scheme in the blocks.
        let written = url.split_once("://").map_or(url, |(_, rest)| rest);
        self.code.contains(written) && !self.other.contains(written)
    }
}
