//! Evaluates the filters of RFC 4515 that Waggle sends: and, or, not, presence and equality. Pure.

/// What a server knows about one attribute of an entry.
pub(super) enum Attribute<'a> {
    Values(&'a [String]),
    /// The schema lacks it, or the bind account may not search it.
    Undefined,
}

/// Returns a filter's result, or `None` if that is undefined (RFC 4511, 4.5.1.7).
pub(super) fn evaluate<'a>(filter: &str, attribute: &dyn Fn(&str) -> Attribute<'a>) -> Option<bool> {
    let inner = &filter[1..filter.len() - 1];
    let results = || parts(&inner[1..]).into_iter().map(|part| evaluate(part, attribute)).collect::<Vec<_>>();
    let decided_by = |decisive: bool| {
        let results = results();
        if results.contains(&Some(decisive)) {
            Some(decisive)
        } else {
            results.iter().all(Option::is_some).then_some(!decisive)
        }
    };

    match inner.as_bytes()[0] {
        b'&' => decided_by(false),
        b'|' => decided_by(true),
        b'!' => results()[0].map(|result| !result),
        _ => {
            let (name, wanted) = inner.split_once('=').expect("an item has an attribute and a value");
            let Attribute::Values(values) = attribute(name) else { return None };
            Some(values.iter().any(|value| wanted == "*" || value.eq_ignore_ascii_case(&unescape(wanted))))
        }
    }
}

/// Splits a list of filters. Parentheses within values are escaped.
fn parts(list: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut depth = 0;
    let mut start = 0;
    for (at, byte) in list.bytes().enumerate() {
        depth += i32::from(byte == b'(') - i32::from(byte == b')');
        if depth == 0 {
            parts.push(&list[start..=at]);
            start = at + 1;
        }
    }
    parts
}

fn unescape(value: &str) -> String {
    let mut pieces = value.split('\\');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at(2);
        bytes.push(u8::from_str_radix(digits, 16).expect("an escape has two hexadecimal digits"));
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
