//! Maps archive ids to local ids, for conversations and for users that already existed.

use serde_json::Value;
use std::collections::BTreeMap;

/// The mapping from archive ids to local ids. Unchanged ids are omitted.
#[derive(Debug, Default)]
pub struct IdMap(BTreeMap<String, String>);

impl IdMap {
    /// Maps the archive id `there` to the local id `local_id`.
    pub fn insert(&mut self, there: &str, here: &str) {
        if there != here {
            self.0.insert(there.to_owned(), here.to_owned());
        }
    }
    /// Returns the local id for an archive id.
    pub fn local_id<'a>(&'a self, there: &'a str) -> &'a str {
        self.0.get(there).map_or(there, String::as_str)
    }
    /// Replaces archive ids in every string of a JSON value, including mentions (`<@U…>`). URLs are left unchanged.
    pub fn translate(&self, value: &mut Value) {
        if self.0.is_empty() {
            return;
        }
        match value {
            Value::String(text) => {
                if let Some(translated) = self.text(text) {
                    *text = translated;
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.translate(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.translate(field)),
            _ => {}
        }
    }

    /// Returns the text with its ids replaced, or `None` if it contains no mapped id.
    fn text(&self, text: &str) -> Option<String> {
        let is_id = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
        let bytes = text.as_bytes();
        let mut out = String::new();
        let mut copied = 0;
        let mut at = 0;
        while at < bytes.len() {
            let end = bytes[at..].iter().position(|byte| !is_id(*byte)).map_or(bytes.len(), |len| at + len);
            let at_boundary =
                at == 0 || !(bytes[at - 1].is_ascii_alphanumeric() || b"/-_".contains(&bytes[at - 1]));
            if end > at
                && at_boundary
                && let Some(here) = self.0.get(&text[at..end])
            {
                out.push_str(&text[copied..at]);
                out.push_str(here);
                copied = end;
            }
            at = end + 1;
        }
        (copied > 0).then(|| out + &text[copied..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn translates_ids_everywhere_except_in_urls() {
        let mut ids = IdMap::default();
        ids.insert("U0AAA", "U9");
        ids.insert("U0SAME", "U0SAME");
        let mut value = json!({
            "user": "U0AAA", "n": 1,
            "text": "<@U0AAA> é <@U0AAA|ann>, U0AAAB xU0AAA U0SAME",
            "reactions": [{ "users": ["U0AAA", "U1"] }],
            "url": "https://files.example.org/U0AAA/x",
        });
        ids.translate(&mut value);
        assert_eq!(
            value,
            json!({
                "user": "U9", "n": 1,
                "text": "<@U9> é <@U9|ann>, U0AAAB xU0AAA U0SAME",
                "reactions": [{ "users": ["U9", "U1"] }],
                "url": "https://files.example.org/U0AAA/x",
            })
        );
        assert_eq!((ids.local_id("U0AAA"), ids.local_id("U1")), ("U9", "U1"));
    }
}
