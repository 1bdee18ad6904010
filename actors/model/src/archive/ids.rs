//! Maps archive ids to local ids, for conversations and for users that already existed.

use serde_json::Value;
use std::collections::BTreeMap;

/// The fields that hold ids, and the ends of the names of further ones, such as `reply_users` or `pinned_by`.
const ID_FIELDS: [&str; 9] = [
    "user",
    "users",
    "members",
    "creator",
    "inviter",
    "owner",
    "channel",
    "participants",
    "participant_history",
];
const ID_FIELD_ENDS: [&str; 5] = ["_user", "_users", "_id", "_ids", "_by"];
/// The elements of blocks that show their text as it is.
const LITERAL_ELEMENTS: [&str; 2] = ["text", "plain_text"];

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
    /// Replaces archive ids in the mentions (`<@U…>`) and in the id fields of a JSON value. A string that is the
    /// whole value counts as an id. Words and URLs are left unchanged, even if they equal an id.
    pub fn translate(&self, value: &mut Value) {
        if !self.0.is_empty() {
            self.translate_as(value, true);
        }
    }

    fn translate_as(&self, value: &mut Value, is_id: bool) {
        match value {
            Value::String(text) => {
                let as_id = if is_id { self.0.get(text).cloned() } else { None };
                if let Some(translated) = as_id.or_else(|| self.with_local_mentions(text)) {
                    *text = translated;
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.translate_as(item, is_id)),
            Value::Object(fields) => {
                let kind = fields.get("type").and_then(Value::as_str).unwrap_or_default();
                if LITERAL_ELEMENTS.contains(&kind) {
                    return;
                }

                for (name, field) in fields {
                    self.translate_as(field, holds_ids(name) || (is_id && name == "id"));
                }
            }
            _ => {}
        }
    }

    /// Returns the text with the ids of its mentions replaced, or `None` if it mentions no mapped id.
    fn with_local_mentions(&self, text: &str) -> Option<String> {
        let mut out = String::new();
        let mut copied = 0;
        for (at, _) in text.match_indices('<') {
            let Some(rest) = text[at + 1..].strip_prefix(['@', '#']) else { continue };
            let id = rest.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();

            if let Some(local) = self.0.get(id)
                && rest[id.len()..].starts_with(['>', '|'])
            {
                let start = text.len() - rest.len();
                out.extend([&text[copied..start], local]);
                copied = start + id.len();
            }
        }
        (copied > 0).then(|| out + &text[copied..])
    }
}

/// Returns whether a field of a message or a conversation has an id, or a list of ids, as its value.
fn holds_ids(field: &str) -> bool {
    ID_FIELDS.contains(&field) || ID_FIELD_ENDS.iter().any(|end| field.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn translates_mentions_and_id_fields() {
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

    #[test]
    fn leaves_words_that_equal_an_id() {
        let mut ids = IdMap::default();
        ids.insert("U0AAA", "U9");
        let message = |id: &str| {
            json!({
                "text": format!("my id is U0AAA, not @U0AAA or <@U0AAAB>, <@{id}>"),
                "edited": { "user": id },
                "parent_user_id": id,
                "attachments": [{ "title": "U0AAA", "fields": [{ "value": "U0AAA" }], "author_id": id }],
                "blocks": [{ "elements": [{ "type": "text", "text": "<@U0AAA>" }, { "type": "user", "user_id": id }] }],
            })
        };

        let mut values = [message("U0AAA"), json!({ "text": "U0AAA" }), json!("U0AAA")];
        values.iter_mut().for_each(|value| ids.translate(value));
        assert_eq!(values, [message("U9"), json!({ "text": "U0AAA" }), json!("U9")]);
    }
}
