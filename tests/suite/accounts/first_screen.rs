//! `/web/boot`: the conversations, counts and cursors from which the web client starts.

use crate::fixtures::browser::member;
use crate::prelude::*;
use proto::v1::event::Body;

async fn conversation(browser: &mut Browser, id: &str) -> Result<Value> {
    let boot = browser.ok("boot", json!({})).await?;
    let mut all = boot["conversations"].as_array().context("conversations")?.iter();
    Ok(all.find(|one| one["id"] == id).cloned().unwrap_or_default())
}

async fn counts(browser: &mut Browser, id: &str) -> Result<Value> {
    let found = conversation(browser, id).await?;
    Ok(json!([found["unread_count"], found["mention_count"]]))
}

#[tokio::test]
async fn counts_follow_joins_mentions_and_marks() -> Result<()> {
    let (node, mut admin) = with_admin().await?;
    let token = admin.token().await?;
    let boot = admin.ok("boot", json!({})).await?;
    let general = elements(&boot["conversations"]).find(|one| one["name"] == "general");
    let general = text(&general.context("general")?["id"]);
    let post = async |channel: &str, text: &str| node.post(&token, channel, text).await;
    post(&general, "<!channel> before Ann joined").await?;
    let mut ann = member(&node, "ann").await?;
    let own_token = ann.token().await?;
    let mut socket = ann.socket().await?;
    assert_eq!(counts(&mut ann, &general).await?, json!([0, 0]));

    let mention = format!("<@{}> hello", socket.user());
    let mut posted = Vec::new();
    for text in [&mention, "plain", "<!channel> lunch", &mention] {
        posted.push(post(&general, text).await?["ts"].clone());
    }
    for _ in 0..2 {
        while !matches!(step("a mention", socket.next_event()).await??.1.body, Some(Body::Mentioned(_))) {}
    }
    assert_eq!(counts(&mut ann, &general).await?, json!([4, 3]));
    for (at, expected) in [(0, [3, 2]), (2, [1, 1]), (3, [0, 0])] {
        node.ok("conversations.mark", &own_token, json!({ "channel": general, "ts": posted[at] })).await?;
        assert_eq!(counts(&mut ann, &general).await?, json!(expected), "read up to message {at}");
    }
    assert_eq!(conversation(&mut ann, &general).await?["seq"], socket.range(&general, 0, 1).await?.tail);

    let deleted = post(&general, "<!channel> never mind").await?["ts"].clone();
    assert_eq!(counts(&mut ann, &general).await?, json!([1, 1]));
    assert_eq!(counts(&mut admin, &general).await?, json!([0, 0]), "the newest message is the admin's own");
    node.ok("chat.delete", &token, json!({ "channel": general, "ts": deleted })).await?;
    assert_eq!(counts(&mut ann, &general).await?, json!([0, 0]));

    let direct = node.ok("conversations.open", &token, json!({ "users": socket.user() })).await?;
    let direct = text(&direct["channel"]["id"]);
    post(&direct, "every direct message counts as a mention").await?;
    assert_eq!(counts(&mut ann, &direct).await?, json!([1, 1]));
    assert_eq!(conversation(&mut ann, &direct).await?["user"], boot["user"]["id"]);
    assert_eq!(conversation(&mut member(&node, "bob").await?, &direct).await?, Value::Null);
    let tea = node.create_channel(&own_token, "tea", false).await?;
    assert_eq!(counts(&mut ann, &tea).await?, json!([0, 0]));
    node.ok("conversations.leave", &own_token, json!({ "channel": tea })).await?;
    assert_eq!(conversation(&mut ann, &tea).await?, Value::Null);
    Ok(())
}
