//! Search: the index contract, the query language, and indexing across failures.

mod analysis;
mod cache;
mod contract;
mod delayed_commits;
mod denied;
mod kafka;
mod language;
mod opensearch;
mod recovery;
mod restores;
mod servers;

use crate::prelude::*;

/// A node or cluster with two users who share a channel.
struct Team {
    node: Node,
    ann: TestUser,
    bob: TestUser,
    tea: String,
}

impl Team {
    async fn of(node: Node) -> Result<Self> {
        let (ann, bob, tea) = node.pair_in(["ann", "bob"], "tea").await?;
        Ok(Self { node, ann, bob, tea })
    }

    async fn call(&self, user: &TestUser, method: &str, args: Value) -> Result<Value> {
        self.node.ok(method, &user.token, args).await
    }

    /// Posts a message and returns its timestamp.
    async fn post(&self, user: &TestUser, channel: &str, text: &str) -> Result<Value> {
        Ok(self.node.post(&user.token, channel, text).await?["ts"].take())
    }

    async fn search(&self, query: &str) -> Result<Value> {
        self.call(&self.ann, "search.messages", json!({ "query": query, "count": 100, "sort_dir": "asc" }))
            .await
    }

    /// Returns the texts that Ann finds, oldest first, and checks the count.
    async fn found(&self, query: &str) -> Result<Vec<String>> {
        let reply = self.search(query).await?;
        let texts = texts(&reply)?;
        assert_fields(&reply, json!({ "/messages/total": texts.len(), "/messages/partial": null }));
        Ok(texts)
    }

    /// Returns the number of events that a consumer has taken from the store or from memory.
    async fn consumed(&self, consumer: &str) -> Result<f64> {
        let series =
            |source| format!("waggle_consumer_events_total{{consumer=\"{consumer}\",source=\"{source}\"}}");
        Ok(self.node.metric(&series("store")).await? + self.node.metric(&series("memory")).await?)
    }

    /// Runs `waggle admin search COMMAND`, and returns each node's status.
    async fn control(&self, command: &str) -> Result<Vec<Value>> {
        let reply = self.node.admin_json(&format!("search {command}")).await?;
        reply["nodes"].as_array().cloned().context("nodes")
    }

    /// Waits until this many nodes have no backlog and an index of this many messages.
    async fn until_indexed(&self, nodes: usize, messages: usize) -> Result<()> {
        let mut last = Vec::new();
        let is_done = |status: &&Value| status["state"] == "current" && status["messages"] == messages;
        let done = eventually("indexing", async || {
            last = self.control("status").await?;
            Ok(last.iter().filter(is_done).count() >= nodes)
        });
        done.await.with_context(|| format!("expected {messages} messages: {last:?}"))
    }
}

fn texts(reply: &Value) -> Result<Vec<String>> {
    let matches = reply["messages"]["matches"].as_array().with_context(|| reply.to_string())?;
    Ok(matches.iter().map(|found| found["text"].as_str().unwrap_or_default().to_owned()).collect())
}
