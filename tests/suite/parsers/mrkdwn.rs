//! Message text: Slack's mrkdwn with its references and entities, bare URLs, and Markdown.

use actors_model::markup::{escaped, from_markdown, linked, literal, unescaped};
use actors_model::message_text::Mentions;
use std::path::Path;

/// Returns valid inputs.
pub(super) fn samples(_repository: &Path) -> Vec<Vec<u8>> {
    let texts = [
        "*bold* _italic_ ~gone~ `a < b` ```c & d``` > quoted &amp; &lt;i&gt;",
        "<@U1> <@W1|ann> <#C1|tea> <!here> <!channel|all> <!subteam^S1|@crew> <!date^1392734382^{date}|then>",
        "<https://a.example/?b=1&c=2|R & D> <mailto:a@b.example> (https://a.example/Tea_(meal)), http://[::1]:80/",
        "見てhttps://a.example/茶。次 👩‍👩‍👧 \u{202e}abc\u{0}\u{fdd0}",
        "# A **b**\n\n- c\n  - [x] d\n\n999999999. e\n\n> f\n> > g\n\n---\n```sh\nh\n```",
        "[a](https://a.example/b|c) [![d](e)](f) <g@h.example> \\<!here> [i]\n\n[i]: j\n",
        "| a | b |\n|---|---|\n| 1 | <div>2</div> |\n\n<!-- k -->",
    ];
    texts.map(Vec::from).into()
}

/// Panics if a parser does, if stored text is not escaped, or if plain text changes or becomes a mention. Returns
/// whether the text has a reference or a link.
pub(super) fn check(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let plain = literal(&text);
    assert_eq!((unescaped(&plain), escaped(&plain)), (text.to_string(), plain.clone()));
    assert!(!Mentions::in_markup([plain.as_str()]).is_broadcast());

    let with_links = linked(&text, usize::MAX);
    assert_eq!(with_links.replace(['<', '>'], ""), text.replace(['<', '>'], ""));
    let stored = escaped(&with_links);
    assert_eq!(unescaped(&stored), unescaped(&with_links), "escaping changed what users read");
    check_escaped(&stored);
    check_escaped(&from_markdown(&text));
    stored.contains('<')
}

/// Checks that the text has angle brackets only in pairs, which do not nest, and ampersands only in entities.
fn check_escaped(stored: &str) {
    assert_eq!(escaped(stored), stored);
    assert!(stored.matches(['<', '>']).collect::<String>().replace("<>", "").is_empty(), "{stored}");
    let is_entity = |rest: &str| ["amp;", "lt;", "gt;"].iter().any(|name| rest.starts_with(name));
    assert!(stored.split('&').skip(1).all(is_entity), "{stored}");
}
