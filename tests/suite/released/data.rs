//! A data directory written by the released binary opens with all of its contents.

use super::fixture_path;
use crate::prelude::*;

/// A node that runs on a copy of the released data directory.
struct Upgraded {
    node: Node,
    /// The contents of `replies.json`: tokens, ids and the released binary's replies.
    recorded: Value,
}

impl Upgraded {
    async fn start() -> Result<Self> {
        let data = golden_data("released/data.zip")?;
        Self::start_on(data).await
    }

    async fn start_on(data: Arc<ScratchDir>) -> Result<Self> {
        Self::start_with(data, Vec::new()).await
    }

    async fn start_with(data: Arc<ScratchDir>, mut args: Vec<String>) -> Result<Self> {
        let recorded: Value = serde_json::from_str(&fs::read_to_string(fixture_path("replies.json"))?)?;
        args.push(format!("--set=actors.public_url={}", string(&recorded["public_url"])?));
        let mut node =
            Node::serve(ServeOptions { args, data: Some(data), ..ServeOptions::default() }).await?;
        // The public URL only appears in replies. Requests go to the node's own address.
        node.base_url = string(&node.ready["nodes"][0]["base_url"])?.to_owned();
        node.api_url = format!("{}api/", node.base_url);
        Ok(Self { node, recorded })
    }

    fn token(&self, user: &str) -> Result<&str> {
        string(&self.recorded["tokens"][user])
    }

    fn url(&self, path: &Value) -> Result<String> {
        Ok(format!("{}{}", self.node.base_url.trim_end_matches('/'), string(path)?))
    }

    /// Returns the texts of a channel's messages, newest first.
    async fn texts(&self, user: &str, channel: &Value) -> Result<Vec<Value>> {
        let arguments = json!({ "channel": channel });
        let history = self.node.ok("conversations.history", self.token(user)?, arguments).await?;
        Ok(array(&history["messages"])?.iter().map(|message| message["text"].clone()).collect())
    }
}

fn string(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("expected a string: {value}"))
}

fn array(value: &Value) -> Result<&Vec<Value>> {
    value.as_array().with_context(|| format!("expected an array: {value}"))
}

/// Lists the paths at which `current` differs from `released`. Additional object fields are allowed.
fn differences(path: &str, released: &Value, current: &Value) -> Vec<String> {
    let mut found = Vec::new();
    match (released, current) {
        (Value::Object(old), Value::Object(new)) => {
            for (key, value) in old {
                match new.get(key) {
                    Some(other) => found.extend(differences(&format!("{path}.{key}"), value, other)),
                    None => found.push(format!("{path}.{key} is missing")),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (value, other)) in old.iter().zip(new).enumerate() {
                found.extend(differences(&format!("{path}[{index}]"), value, other));
            }
        }
        _ if released == current => {}
        _ => found.push(format!("{path} was {released} and is now {current}")),
    }
    found
}

#[test]
fn the_comparison_allows_only_added_fields() {
    let released = json!({ "a": [{ "b": 1 }] });
    assert!(differences("", &released, &json!({ "a": [{ "b": 1, "c": 2 }], "d": 3 })).is_empty());
    for current in
        [json!({}), json!({ "a": [] }), json!({ "a": [{ "b": 2 }] }), json!({ "a": [{ "b": 1 }, 2] })]
    {
        assert_eq!(differences("", &released, &current).len(), 1, "{current}");
    }
}

#[tokio::test]
async fn reads_return_what_the_released_binary_returned() -> Result<()> {
    assert_released_replies(&Upgraded::start().await?).await
}

async fn assert_released_replies(upgraded: &Upgraded) -> Result<()> {
    let mut found = Vec::new();
    for call in array(&upgraded.recorded["calls"])? {
        let user = string(&call["user"])?;
        let method = string(&call["method"])?;
        let reply = upgraded.node.api(method, upgraded.token(user)?, call["arguments"].clone()).await?;
        found.extend(differences(&format!("{method} as {user}: reply"), &call["reply"], &reply));
    }
    assert!(found.is_empty(), "replies differ from the released ones:\n{}", found.join("\n"));
    Ok(())
}

#[tokio::test]
async fn text_from_before_an_edit_leaves_the_file() -> Result<()> {
    let data = golden_data("released/data.zip")?;
    let store = data.path().join("store.redb");
    let has = |text: &str| Ok::<_, anyhow::Error>(String::from_utf8_lossy(&fs::read(&store)?).contains(text));
    assert!(has("A tpyo")?);
    let _upgraded = Upgraded::start_on(data).await?;
    eventually("the rewrite", async || Ok(!has("A tpyo")? && has("A typo")?)).await
}

#[tokio::test]
async fn uploaded_files_are_served_unchanged() -> Result<()> {
    let upgraded = Upgraded::start().await?;
    for download in array(&upgraded.recorded["downloads"])? {
        let url = upgraded.url(&download["path"])?;
        let expected: Vec<u8> = serde_json::from_value(download["bytes"].clone())?;
        let reply = http::get_as(upgraded.token("bob")?, &url, &[]).await?;
        assert_eq!((reply.status, reply.body.to_vec()), (200, expected), "{url}");
    }

    // The released storage has no mark, and is adopted.
    let findings = upgraded.node.run("doctor").await?.stdout;
    assert_contains(&findings, &["takes uploads, and has all of"]);
    Ok(())
}

/// The fixture holds a scheduled message and a reminder that became due while the node was stopped.
#[tokio::test]
async fn overdue_timers_fire() -> Result<()> {
    let upgraded = Upgraded::start().await?;
    // The node was stopped for years, which it cannot tell from a wrong clock.
    upgraded.node.cluster_exits("confirm-clock", 0, "confirmed").await?;
    let overdue = &upgraded.recorded["overdue"];
    let user = string(&overdue["user"])?;
    let expected = array(&overdue["texts"])?;
    let polling = async || {
        let texts = upgraded.texts(user, &overdue["channel"]).await?;
        Ok((texts.len() >= expected.len()).then_some(texts))
    };
    let mut texts = eventually("overdue timers to fire", polling).await?;
    texts.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
    assert_eq!(&texts, expected);
    Ok(())
}

#[tokio::test]
async fn old_tokens_and_webhooks_post_messages_that_survive_a_restart() -> Result<()> {
    let upgraded = Upgraded::start().await?;
    let channel = upgraded.recorded["channel"].clone();
    let mut expected = upgraded.texts("ann", &channel).await?;
    for user in ["ann", "deployer"] {
        let arguments = json!({ "channel": channel, "text": user });
        upgraded.node.ok("chat.postMessage", upgraded.token(user)?, arguments).await?;
        expected.insert(0, json!(user));
    }
    let webhook = upgraded.url(&upgraded.recorded["webhook"])?;
    let body = json!({ "text": "webhook" }).to_string().into_bytes();
    let reply = http::send("POST", &webhook, &[("content-type", "application/json")], body).await?;
    assert_eq!(reply.status, 200, "{}", reply.text());
    expected.insert(0, json!("webhook"));
    upgraded.node.ok("apps.connections.open", upgraded.token("app")?, json!({})).await?;

    let restarted = Upgraded::start_on(upgraded.node.kill().await?).await?;
    assert_eq!(restarted.texts("ann", &channel).await?, expected);
    Ok(())
}

/// `postgres-rows.zip` has the rows that `waggle admin store copy` of `c5b83990` wrote from the data directory.
mod postgres {
    use super::*;
    use tests::harness::postgres::{Postgres, url_of};

    #[tokio::test]
    async fn the_rows_of_schema_1_read_the_same_before_and_after_the_migration() -> Result<()> {
        let server = Postgres::start(None)?;
        let url = url_of(&[&server]);
        let rows = golden_data("released/postgres-rows.zip")?;
        for is_migrated in [false, true] {
            server.sql("DROP SCHEMA IF EXISTS waggle CASCADE").await?;
            server.create_released_schema().await?;
            server.run_file(&arg(&rows.path().join("rows.sql"))).await?;
            if is_migrated {
                waggle_ok(&["admin", "store", "migrate", "--store", &url], &[]).await?;
            }
            let data = golden_data("released/data.zip")?;
            fs::remove_file(data.path().join("store.redb"))?;
            let upgraded = Upgraded::start_with(data, vec![format!("--store={url}")]).await?;
            assert_released_replies(&upgraded).await?;
            upgraded.node.kill().await?;
            assert_eq!(server.sql("SELECT version = 2 FROM waggle.store").await? == "t", is_migrated);
        }
        Ok(())
    }
}
