//! Limits on the nesting of JSON that clients supply. The functions scan the text and build no tree.

use serde_json::Value;
use std::borrow::Cow;

/// Maximum number of nested arrays and objects in a new value. Replies and events add up to six levels, and some
/// clients' parsers stop at 64.
pub const DEPTH_MAX: usize = 56;
/// Maximum depth at which a value that is already stored, or comes from an archive, is passed on. With the levels
/// around it, it stays below the 128 at which Waggle's own parser stops.
pub const STORED_DEPTH_MAX: usize = 120;

/// A bracket outside of strings.
struct Bracket {
    at: usize,
    opens: bool,
    /// The level of the bracket's array or object. The outermost has level 1.
    level: usize,
}

fn brackets(json: &str) -> impl Iterator<Item = Bracket> {
    let mut level = 0_usize;
    let mut in_string = false;
    let mut after_backslash = false;
    json.bytes().enumerate().filter_map(move |(at, byte)| {
        match byte {
            _ if after_backslash => after_backslash = false,
            b'\\' => after_backslash = in_string,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                level += 1;
                return Some(Bracket { at, opens: true, level });
            }
            b']' | b'}' if !in_string && level > 0 => {
                level -= 1;
                return Some(Bracket { at, opens: false, level: level + 1 });
            }
            _ => {}
        }
        None
    })
}

/// Returns whether a JSON text is nested deeper than [`DEPTH_MAX`].
pub fn is_too_deep(json: &str) -> bool {
    brackets(json).any(|bracket| bracket.level > DEPTH_MAX)
}

/// Replaces each array or object below `depth_max` levels with a string that holds its JSON text, so nothing is lost.
pub fn flattened(json: &str, depth_max: usize) -> Cow<'_, str> {
    let mut flat = String::new();
    let mut copied = 0;
    for Bracket { at, opens, .. } in brackets(json).filter(|bracket| bracket.level == depth_max + 1) {
        if opens {
            flat.push_str(&json[copied..at]);
            copied = at;
        } else {
            flat.push_str(&Value::from(&json[copied..=at]).to_string());
            copied = at + 1;
        }
    }
    if copied == 0 { Cow::Borrowed(json) } else { Cow::Owned(flat + &json[copied..]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn depth_ignores_brackets_in_strings() {
        let nested = |depth: usize, inner: &str| format!("{}{inner}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(!is_too_deep(&nested(DEPTH_MAX, r#""[{\"[", "\\", "[""#)));
        assert!(is_too_deep(&nested(DEPTH_MAX, r#""\\", {}"#)));
        assert!(!is_too_deep("]]]["));
    }

    #[test]
    fn deep_parts_become_their_text() {
        let json = r#"{"a":[1,{"b":["]"]},[]],"c":[2]}"#;
        assert_eq!(flattened(json, 2), r#"{"a":[1,"{\"b\":[\"]\"]}","[]"],"c":[2]}"#);
        assert_eq!(flattened(json, 4), json);
        assert_eq!(flattened("[[[1", 1), "[[[1");
    }
}
