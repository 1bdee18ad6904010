//! Slack's query language. Each query must find the same messages in the index, in the logs and in the views.

use super::{Team, texts};
use crate::prelude::*;

/// The number of messages that [`populate`] leaves.
pub(super) const MESSAGES: usize = 14;

/// Each query, and the labels of the messages that Ann finds with it. A label is a message's first word.
const CASES: [(&str, &str); 40] = [
    ("green", "m1 m2 dm1"),
    ("green tea", "m1 m2"),
    ("\"green tea\"", "m1"),
    ("green -\"green tea\"", "m2 dm1"),
    ("gree", ""),
    ("GRE*", "m1 m2 dm1"),
    ("creme BRÛLÉE", "m3"),
    ("北京", "m3"),
    ("東京", "m3"),
    ("京北", ""),
    ("ข้าว", "m3"),
    ("draft", ""),
    ("revised", "m4"),
    ("regret", ""),
    ("approve", "m5"),
    ("region west", "m5"),
    ("secret", ""),
    ("secret in:hidden", ""),
    ("lobby", ""),
    ("lobby in:#lobby", "public"),
    ("green from:bob", "m2 dm1"),
    ("green from:@Bob in:tea", "m2"),
    ("green from:\"Robert Frost\" -is:dm", "m2"),
    ("green from:<@BOB>", "m2 dm1"),
    ("green from:me from:bob -in:@bob", "m1 m2"),
    ("in:<@BOB>", "dm1 dm2"),
    ("in:bob from:me", "dm2"),
    ("is:dm", "dm1 dm2"),
    ("to:me", "m6 dm1"),
    ("@ann", "m6"),
    ("with:@bob", "t1 t2 dm1 dm2"),
    ("is:thread", "t1 t2 t3 t4"),
    ("has:link", "t4"),
    ("has:pin", "m1"),
    ("has:reaction", "m2"),
    ("has::tada: green", "m2"),
    ("has::eyes:", ""),
    ("is:saved", "m3"),
    ("green after:2020 before:2999", "m1 m2 dm1"),
    ("green during:2020-02", ""),
];

pub(super) async fn populate(team: &Team) -> Result<()> {
    let Team { ann, bob, tea, .. } = team;
    let change = async |method: &str, ts: &Value, mut args: Value| {
        args["channel"] = json!(tea);
        args["ts"] = ts.clone();
        args["timestamp"] = ts.clone();
        team.call(ann, method, args).await
    };
    team.call(bob, "users.profile.set", json!({ "profile": { "real_name": "Robert Frost" } })).await?;
    change("pins.add", &team.post(ann, tea, "m1 green tea").await?, json!({})).await?;
    let second = team.post(bob, tea, "m2 tea, green").await?;
    for (method, name) in [("reactions.add", "tada"), ("reactions.add", "eyes"), ("reactions.remove", "eyes")]
    {
        change(method, &second, json!({ "name": name })).await?;
    }
    let third = team.post(ann, tea, "m3 Crème brûlée 我去北京了 東京に行く ฉันกินข้าวแล้ว").await?;
    change("stars.add", &third, json!({})).await?;
    change("chat.update", &team.post(ann, tea, "m4 draft").await?, json!({ "text": "m4 revised" })).await?;
    change("chat.delete", &team.post(ann, tea, "regret").await?, json!({})).await?;
    let blocks = json!([{ "type": "section", "text": { "type": "mrkdwn", "text": "*Approve* it" } }]);
    let attachments = json!([{ "fields": [{ "title": "Region", "value": "west" }] }]);
    let rich = json!({ "channel": tea, "text": "m5", "blocks": blocks, "attachments": attachments });
    team.call(ann, "chat.postMessage", rich).await?;
    team.post(bob, tea, &format!("m6 hello <@{}>", ann.id)).await?;
    for (parent, replier, reply) in [("t1", bob, "t2"), ("t3", ann, "t4 https://tea.example")] {
        let parent = team.post(ann, tea, parent).await?;
        team.call(replier, "chat.postMessage", json!({ "channel": tea, "text": reply, "thread_ts": parent }))
            .await?;
    }
    let direct = team.call(bob, "conversations.open", json!({ "users": ann.id })).await?;
    let direct = direct["channel"]["id"].as_str().context("an id")?;
    team.post(bob, direct, "dm1 green").await?;
    team.post(ann, direct, "dm2").await?;
    let hidden = team.node.create_channel(&bob.token, "hidden", true).await?;
    team.post(bob, &hidden, "private secret green").await?;
    let lobby = team.node.create_channel(&bob.token, "lobby", false).await?;
    team.post(bob, &lobby, "public lobby").await?;
    Ok(())
}

pub(super) async fn check_cases(team: &Team) -> Result<()> {
    for (query, expected) in CASES {
        let found = team.found(&query.replace("BOB", &team.bob.id)).await?;
        let labels: Vec<&str> = found.iter().filter_map(|text| text.split(' ').next()).collect();
        assert_eq!(labels.join(" "), expected, "{query}");
    }
    Ok(())
}

#[tokio::test]
async fn queries_find_the_same_before_and_after_indexing() -> Result<()> {
    let team = Team::of(Node::acme(&[]).await?).await?;
    team.control("pause").await?;
    Box::pin(populate(&team)).await?;
    check_cases(&team).await?;
    assert_eq!(team.control("status").await?[0]["messages"], 0);
    team.control("resume").await?;
    team.until_indexed(1, MESSAGES).await?;
    check_cases(&team).await
}

#[tokio::test]
async fn queries_find_the_same_without_an_index() -> Result<()> {
    let team = Team::of(Node::acme(&[("WAGGLE_SEARCH__ENABLED", "false")]).await?).await?;
    Box::pin(populate(&team)).await?;
    check_cases(&team).await
}

#[tokio::test]
async fn results_follow_changes_that_the_index_lacks() -> Result<()> {
    let team = Team::of(Node::acme(&[]).await?).await?;
    let Team { ann, bob, tea, .. } = &team;
    let plans = &team.node.create_channel(&bob.token, "plans", true).await?;
    team.call(bob, "conversations.invite", json!({ "channel": plans, "users": ann.id })).await?;
    let edited = team.post(ann, tea, "note 1").await?;
    let deleted = team.post(ann, tea, "note 2").await?;
    team.post(ann, tea, "note 3").await?;
    team.post(bob, plans, "note 4").await?;
    team.until_indexed(1, 4).await?;
    team.control("pause").await?;
    assert_eq!(team.found("note").await?.len(), 4);
    team.call(ann, "chat.update", json!({ "channel": tea, "ts": edited, "text": "memo" })).await?;
    team.call(ann, "chat.delete", json!({ "channel": tea, "ts": deleted })).await?;
    team.post(ann, tea, "note 5").await?;
    team.call(bob, "conversations.kick", json!({ "channel": plans, "user": ann.id })).await?;
    assert_eq!(team.found("note").await?, ["note 3", "note 5"]);
    assert_eq!(team.found("note in:plans").await?, [""; 0]);

    let second_page = json!({ "query": "NOTE", "count": 1, "page": 2, "highlight": true });
    let page = team.call(ann, "search.messages", second_page).await?;
    assert_eq!(texts(&page)?, ["\u{e000}note\u{e001} 3"]);
    assert_eq!(page["messages"]["paging"]["pages"], 2);
    Ok(())
}

#[tokio::test]
async fn bad_queries_get_an_explanation() -> Result<()> {
    let team = Team::of(Node::acme(&[]).await?).await?;
    for (query, error) in [("tea ".repeat(10_000), "query_too_long"), ("before:soon".into(), "invalid_query")]
    {
        let reply = team.node.api("search.messages", &team.ann.token, json!({ "query": query })).await?;
        assert_eq!(reply["error"], error);
        assert!(reply["response_metadata"]["messages"][0].is_string(), "{reply}");
    }
    for query in ["from:nobody", "in:#nowhere"] {
        assert_eq!(team.search(query).await?["warning"], "query_not_understood");
    }
    Ok(())
}
