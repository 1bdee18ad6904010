//! Cuts a message's text at the limit, as Slack does, so that a bot's long log or alert still arrives.

use actors_model::idempotency::Args;

/// The end of a text that was cut.
const MARK: &str = "…";
/// The mark around a code block.
const FENCE: &str = "```";

/// Returns the arguments with this one cut, if it is too long.
pub(crate) fn argument(given: &Args, name: &str, chars_max: usize) -> Option<Args> {
    let shorter = cut(given.get(name)?.as_str().filter(|text| text.len() > chars_max)?, chars_max)?;

    let mut args = given.clone();
    args.insert(name.into(), shorter.into());
    // Names that become links would make the text too long again.
    args.remove("link_names");
    args.remove("parse");
    Some(args)
}

/// Returns the start of a text that is too long, with a mark at its end. It ends in no link and no code block.
fn cut(text: &str, chars_max: usize) -> Option<String> {
    text.chars().nth(chars_max)?;
    let room = chars_max.saturating_sub(MARK.chars().count() + FENCE.len());
    let mut start: String = text.chars().take(room).collect();
    if let Some(link) = start.rfind("<http").filter(|at| !start[*at..].contains(['>', '\n'])) {
        start.truncate(link);
    }
    // An address without its end would become a link to another page.
    let last_word = start.rfind(char::is_whitespace).map_or(0, |at| start.ceil_char_boundary(at + 1));
    if last_word > 0 && start[last_word..].contains("://") && !start[last_word..].contains('>') {
        start.truncate(last_word);
    }

    let end = if start.matches(FENCE).count() % 2 == 1 { FENCE } else { "" };
    Some(format!("{start}{MARK}{end}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_over_the_limit_is_cut() {
        assert_eq!(cut("ääääääääää", 10), None);
        assert_eq!(cut("äääääääääää", 10).as_deref(), Some("ääääää…"));
    }

    #[test]
    fn a_link_is_not_cut_in_two() {
        assert_eq!(cut("a <https://a.example|label>", 20).as_deref(), Some("a …"));
        assert_eq!(cut("a https://a.example/long/path", 20).as_deref(), Some("a …"));
    }

    #[test]
    fn an_open_code_block_is_closed_within_the_limit() {
        assert_eq!(cut("```one two three```", 12).as_deref(), Some("```one t…```"));
        assert_eq!(cut("```a``` two three", 12).as_deref(), Some("```a``` …"));
    }
}
