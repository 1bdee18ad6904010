//! Mentions and keywords in every part of a message. The web client's tests read the same cases.

use super::{QUEUED, Team, mention};
use crate::prelude::*;
use actors_model::message_text::{Mentions, MessageText, plain};
use actors_model::words::keyword::{Keyword, Text};
use actors_search::document::{Document, tag};
use proto::v1::{Content, MessageKind, MessageRow};

fn cases(name: &str) -> Vec<Value> {
    let mut all: Value = serde_json::from_str(include_str!("../../golden/message-text.json")).unwrap();
    serde_json::from_value(all[name].take()).unwrap()
}

#[test]
fn every_reader_sees_the_same_mentions_and_text() {
    for case in cases("messages") {
        let blocks = case["blocks"].to_string();
        let attachments = case["attachments"].to_string();
        let content = Content { text: text(&case["text"]), blocks, attachments, ..Content::default() };
        let found = Mentions::of(&content);
        let text = MessageText::of(&content);
        let mut names: Vec<&str> = found.users.iter().map(proto::id::UserId::as_str).collect();
        let tags: Vec<String> = names.iter().copied().map(tag::mention).collect();
        names.extend(found.groups.iter().map(String::as_str).chain(found.is_broadcast().then_some("all")));
        assert_eq!(names.join(" "), case["mentions"], "{case}");
        assert_eq!(plain(&text.preview(), &BTreeMap::new()), case["preview"], "{case}");
        let has_keyword = Text::new(&text.for_keywords()).contains(&Keyword::new("disk full"));
        assert_eq!(has_keyword, case["disk full"], "{case}");

        let row =
            MessageRow { kind: MessageKind::Plain.into(), content: Some(content), ..MessageRow::default() };
        let mut document = Document::of_message(&"C1".parse().unwrap(), &row).unwrap();
        document.tags.retain(|tag| tag.starts_with("mention:"));
        assert_eq!(document.tags, tags, "{case}");
        let disks = document.words.iter().filter(|word| *word == "disk").count();
        assert_eq!(disks, case["indexed disks"], "{case}");
    }
}

#[test]
fn keywords_match_in_any_spelling() {
    for case in cases("keywords") {
        let [keyword, matching, other]: [String; 3] = serde_json::from_value(case).unwrap();
        let found = [matching, other].map(|text| Text::new(&text).contains(&Keyword::new(&keyword)));
        assert_eq!(found, [true, false], "{keyword}");
    }
}

#[tokio::test]
async fn alerts_notify_once_and_are_counted() -> Result<()> {
    let (team, mail, bob) = Team::with_mail(&[]).await?;
    let ann = &team.ann;
    let node = &team.node;
    let tea = team.channel("tea", &[&bob]).await?;
    team.set_prefs(&bob, json!({ "highlight_words": "straße" })).await?;
    team.snooze(&bob).await?;
    let section =
        |kind: &str, text: &str| json!([{ "type": "section", "text": { "type": kind, "text": text } }]);
    let named = mention(&bob, "look");
    let mut last = Value::Null;
    for mut message in [
        json!({ "text": "literal", "blocks": section("plain_text", &named) }),
        json!({ "text": named, "blocks": section("mrkdwn", &named) }),
        json!({ "text": "all", "blocks": section("mrkdwn", "<!channel>") }),
        json!({ "text": "keyword", "attachments": [{ "footer": "STRASSE" }] }),
        json!({ "text": "withdrawn", "attachments": [{ "text": named }] }),
    ] {
        message["channel"] = tea.as_str().into();
        last = team.call(ann, "chat.postMessage", message).await?["ts"].take();
    }
    let bot = node.operate("user create alerts --bot").await?;
    team.call(ann, "conversations.invite", json!({ "channel": tea, "users": bot })).await?;
    let hook = node.operate(&format!("webhook create --channel {tea} --user alerts")).await?;
    let alert = json!({ "link_names": true, "attachments": [{ "fields": [{ "title": "On call", "value": "@bob" }] }] });
    http::send("POST", &hook, &[("content-type", "application/json")], alert.to_string().into()).await?;
    team.until(QUEUED, 5).await?;
    let counts = team.call(&bob, "conversations.counts", json!({ "channels": tea })).await?;
    assert_eq!(counts["channels"][0]["broadcast"], 1, "{counts}");
    let edit = json!({ "channel": tea, "ts": last, "text": "withdrawn", "attachments": [] });
    team.call(ann, "chat.update", edit).await?;
    team.resume(&bob).await?;
    mail.expect("bob", &["@bob look", "all", "@channel", "keyword", "STRASSE", "On call", "@bob"]).await
}
