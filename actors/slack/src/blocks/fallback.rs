//! Derives the text of a message that has only blocks, for clients without Block Kit, and the reverse.

use actors_model::markup::{escaped, unescaped};
use actors_model::message_text::block_summary;
use serde_json::{Value, json};

/// The text for blocks that contain no words.
const NO_WORDS: &str = "This content can't be displayed.";
/// Maximum length of a section's text, in characters (Slack's limit).
const SECTION_CHARS_MAX: usize = 3000;

/// Returns the words of these blocks as escaped markup of at most `chars_max` characters, with one line per block.
pub fn fallback_text(blocks: &Value, chars_max: usize) -> String {
    let lines: Vec<String> = blocks
        .as_array()
        .into_iter()
        .flatten()
        .map(block_summary)
        .filter(|line| !line.trim().is_empty())
        .collect();
    let text = if lines.is_empty() { NO_WORDS.to_owned() } else { lines.join("\n") };
    if unescaped(&text).chars().count() <= chars_max {
        return text;
    }
    // The cut can split a reference, whose remainder must then be escaped.
    escaped(&text.chars().take(chars_max).collect::<String>())
}

/// Returns sections that show a message's text unchanged, and that `chat.update` accepts.
pub fn text_blocks(mut text: &str, is_literal: bool) -> Value {
    let mut blocks = Vec::new();
    while !text.is_empty() {
        let end = match text.char_indices().nth(SECTION_CHARS_MAX) {
            Some((limit, _)) => {
                text[..limit].rfind('\n').or_else(|| text[..limit].rfind(' ')).map_or(limit, |at| at + 1)
            }
            None => text.len(),
        };
        let section = if is_literal {
            json!({ "type": "plain_text", "text": unescaped(&text[..end]) })
        } else {
            json!({ "type": "mrkdwn", "text": text[..end], "verbatim": true })
        };
        blocks.push(
            json!({ "type": "section", "block_id": format!("text-{}", blocks.len()), "text": section }),
        );
        text = &text[end..];
    }
    blocks.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_becomes_valid_sections() {
        for is_literal in [false, true] {
            let blocks = text_blocks(&format!("a\n{}", "ä".repeat(SECTION_CHARS_MAX + 1)), is_literal);
            assert!(crate::blocks::validate("/blocks", &blocks).is_empty());
            assert_eq!([&blocks[0]["text"]["text"], &blocks[2]["text"]["text"]], ["a\n", "ä"]);
        }
    }

    #[test]
    fn reads_the_blocks_in_order_and_escapes_plain_text() {
        let plain = |text: &str| json!({ "type": "plain_text", "text": text });
        let rich = json!([{ "type": "text", "text": "hi " }, { "type": "user", "user_id": "U1" }]);
        let blocks = json!([
            { "type": "header", "text": plain("<!channel>") },
            { "type": "divider" },
            { "type": "section", "text": { "type": "mrkdwn", "text": "<@U2> & co" }, "fields": [plain("a")] },
            { "type": "actions", "elements": [{ "type": "button", "text": plain("Go"), "value": "hidden" }] },
            { "type": "markdown", "text": "**b**" },
            { "type": "rich_text", "elements": [{ "type": "rich_text_section", "elements": rich }] },
        ]);
        assert_eq!(fallback_text(&blocks, 100), "&lt;!channel&gt;\n<@U2> &amp; co a\nGo\n*b*\nhi <@U1>");
        assert_eq!(fallback_text(&blocks, 20), "&lt;!channel&gt;\n&lt;@U");
        assert_eq!(fallback_text(&json!([{ "type": "divider" }]), 100), NO_WORDS);
    }
}
