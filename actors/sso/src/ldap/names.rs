//! Names in filters (RFC 4515) and distinguished names (RFC 4514). Pure.

use actors_model::names::fold;

/// Returns the filter for an attribute that has exactly this value. No character of the value is syntax.
pub(super) fn equals(attribute: &str, value: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("\\{byte:02x}") }
    };
    format!("({attribute}={})", value.bytes().map(escape).collect::<String>())
}

/// Returns a key that is equal for the spellings of one DN, which differ in case, spaces and escapes.
pub(super) fn dn_key(dn: &str) -> Vec<String> {
    let finish = |part: &[u8]| fold(String::from_utf8_lossy(part).trim());
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let mut key = Vec::new();
    let mut part = Vec::new();
    let mut rest = dn.as_bytes();
    while let Some((&byte, tail)) = rest.split_first() {
        rest = tail;
        if byte == b'\\'
            && let Some(escaped) = tail.first()
        {
            let hex = digit(escaped).zip(tail.get(1).and_then(digit));
            part.push(hex.map_or(*escaped, |(high, low)| (high * 16 + low) as u8));
            rest = &tail[if hex.is_some() { 2 } else { 1 }..];
        } else if b",+".contains(&byte) || (byte == b'=' && key.len().is_multiple_of(2)) {
            // The key alternates between attributes and values, and only a value can contain `=`.
            key.push(finish(&part));
            part.clear();
        } else {
            part.push(byte);
        }
    }
    key.push(finish(&part));
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_change_its_filter() {
        assert_eq!(equals("uid", "a*)(\\\0é"), r"(uid=a\2a\29\28\5c\00\c3\a9)");
    }

    #[test]
    fn spellings_of_a_dn_have_one_key() {
        assert_eq!(dn_key(r"CN=Lee\, Zoë=Z, OU=People"), dn_key(r"cn=lee\2C zo\C3\AB\3Dz,ou=people"));
        assert_ne!(dn_key(r"cn=a\,ou=b"), dn_key("cn=a,ou=b"));
    }
}
