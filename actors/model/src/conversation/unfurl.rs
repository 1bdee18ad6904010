//! Link unfurling: previews that apps attach to the links in a message, and their removal by its author.

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent, check_content, write};
use crate::access::OnMessage;
use crate::aggregate::{Decision, MissingRow};
use crate::command::Command;
use crate::markup;
use proto::code;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{self, Content, MessageKind};
use serde_json::Value;
use std::collections::BTreeSet;

impl Conversation {
    /// Adds attachments to a message. Each replaces any earlier attachment for the same link. A list that holds
    /// only a link, as a string, removes that link's preview instead.
    pub(super) fn unfurl(&mut self, command: &Command, target_us: Micros, attachments: &str) -> Decision {
        let row = match self.rows.find(target_us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(target_us)),
            MessageLookup::Row(row) if row.kind() == MessageKind::Plain => row,
            MessageLookup::Absent | MessageLookup::Row(_) => {
                return Decision::refuse(code::MESSAGE_NOT_FOUND);
            }
        };
        if row.body_seqs.len() > self.limits.message_edits_max {
            return Decision::refuse(code::EDIT_WINDOW_CLOSED);
        }

        let mut content = row.content.clone().unwrap_or_default();
        if let Ok([link]) = serde_json::from_str::<[String; 1]>(attachments) {
            if write::may(command, &row, OnMessage::Edit).is_err() {
                return Decision::refuse(code::CANT_UPDATE_MESSAGE);
            }
            remove_unfurls(&mut content.attachments, |other| other == link);
            if !content.removed_previews.contains(&link) && markup::urls(&content.text).contains(&link) {
                content.removed_previews.push(link);
            }
        } else {
            content.attachments = merged(&content.attachments, attachments);
            remove_unfurls(&mut content.attachments, |link| {
                content.removed_previews.iter().any(|removed| removed == link)
            });
        }

        if let Err(refusal) = check_content(&content, &self.limits) {
            return Decision::Refuse(refusal);
        }
        if row.content.as_ref() == Some(&content) {
            return Decision::Nothing(Some(row));
        }
        append_silent(Body::Edited(v1::Edited {
            target_us,
            content: Some(content),
            unfurled: true,
            edited_us: 0,
        }))
    }
}

/// Keeps the author's choices about previews across an edit. Nothing remains of a link that the edit removes.
pub(super) fn follow_edit(before: &Content, after: &mut Content) {
    after.no_link_previews |= before.no_link_previews;
    after.no_media_previews |= before.no_media_previews;
    after.removed_previews.clone_from(&before.removed_previews);
    if after.removed_previews.is_empty() && after.attachments.is_empty() {
        return;
    }
    let [old, new] = [&before.text, &after.text].map(|text| BTreeSet::from_iter(markup::urls(text)));
    after.removed_previews.retain(|link| new.contains(link));
    // A message without text may consist of its attachments.
    if !after.text.is_empty() {
        remove_unfurls(&mut after.attachments, |link| old.contains(link) && !new.contains(link));
    }
}

/// Removes the previews of the selected links from a JSON list of attachments.
fn remove_unfurls(attachments: &mut String, is_selected: impl Fn(&str) -> bool) {
    let mut all: Vec<Value> = serde_json::from_str(attachments).unwrap_or_default();
    let count = all.len();
    all.retain(|attachment| !attachment["from_url"].as_str().is_some_and(&is_selected));
    if all.len() < count {
        *attachments = if all.is_empty() { String::new() } else { Value::Array(all).to_string() };
    }
}

/// Merges two JSON lists of attachments. If both have one for the same link, the one in `new` wins.
fn merged(before: &str, new: &str) -> String {
    let list = |text: &str| serde_json::from_str::<Vec<Value>>(text).unwrap_or_default();
    let mut all = list(before);
    let new = list(new);
    let of = |attachment: &Value| attachment["from_url"].as_str().map(str::to_owned);
    all.retain(|old| of(old).is_none_or(|link| !new.iter().any(|other| of(other).as_ref() == Some(&link))));
    all.extend(new);
    if all.is_empty() { String::new() } else { Value::Array(all).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_edit_removes_only_the_unfurls_of_the_links_that_it_removes() {
        let [a, b, other] = ["http://a", "http://b", "http://other"].map(|link| json!({ "from_url": link }));
        let attachments = json!([a, b, other]).to_string();
        let before = Content { text: "<http://a> <http://b>".into(), attachments, ..Content::default() };
        let mut after = Content { text: "<http://b>".into(), ..before.clone() };
        follow_edit(&before, &mut after);
        assert_eq!(after.attachments, json!([b, other]).to_string());
    }

    #[test]
    fn newer_unfurl_replaces_older_for_the_same_link() {
        let a = json!({ "from_url": "https://a/", "text": "1" });
        let b = json!({ "text": "the sender's" });
        let newer = json!({ "from_url": "https://a/", "text": "2" });
        let before = json!([a, b]).to_string();
        let after = merged(&before, &json!([newer]).to_string());
        assert_eq!(serde_json::from_str::<Value>(&after).unwrap(), json!([b, newer]));
        assert_eq!((merged("", ""), merged("", "[]")), (String::new(), String::new()));
    }
}
