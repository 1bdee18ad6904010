//! Threads and activity: what enters them, what leaves them, and their read positions.

mod absence;
mod costs;
mod generated;
mod model;
mod read_state;
mod workday;

use crate::prelude::in_process::*;
use actors_model::user_log::reference::{Reference, Role};
use actors_notifications::inbox::references::References;

/// A private channel on a node that has neither email nor push. Ann writes, and Bob reads.
struct Team<'a> {
    node: &'a LocalNode,
    ann: SlackUser,
    bob: SlackUser,
    cat: SlackUser,
    tea: String,
    /// A message by Cat, whose reactions show how far the consumer is.
    marker: Value,
}

impl<'a> Team<'a> {
    async fn new(node: &'a LocalNode) -> Self {
        start_notifier(&node.context, None, Duration::ZERO);
        let [ann, bob, cat] = node.people(["ann", "bob", "cat"]).await;
        let tea = node.private_channel(&cat, "tea").await;
        let marker = node.post(&cat, &tea, "<!channel> before the others joined").await.into();
        let team = Self { node, ann, bob, cat, tea, marker };
        team.invite(&team.ann).await;
        team.invite(&team.bob).await;
        team
    }

    /// Calls a method on the channel.
    async fn call(&self, user: &SlackUser, method: &str, mut args: Value) -> Value {
        args["channel"] = self.tea.as_str().into();
        self.node.ok(user, method, args).await
    }

    async fn invite(&self, user: &SlackUser) {
        self.call(&self.cat, "conversations.invite", json!({ "users": user.id })).await;
    }

    async fn reply(&self, user: &SlackUser, thread: &Value, text: &str) -> Value {
        let args =
            json!({ "thread_ts": thread, "text": text.replace("@bob", &format!("<@{}>", self.bob.id)) });
        self.call(user, "chat.postMessage", args).await["ts"].take()
    }

    async fn say(&self, text: &str) -> Value {
        self.reply(&self.ann, &Value::Null, text).await
    }

    async fn delete(&self, ts: &Value) {
        self.call(&self.ann, "chat.delete", json!({ "ts": ts })).await;
    }

    /// Returns the mention of a new group that has Bob in it.
    async fn group(&self) -> String {
        let made =
            self.call(&self.ann, "usergroups.create", json!({ "name": "Crew", "handle": "crew" })).await;
        let id = made["usergroup"]["id"].str();
        self.call(&self.ann, "usergroups.users.update", json!({ "usergroup": id, "users": self.bob.id }))
            .await;
        format!("<!subteam^{id}>")
    }

    async fn stored(&self, user: &SlackUser, role: Role) -> Vec<Reference> {
        let (workspace, user) = user.ids();
        References::read(&self.node.context, &workspace, &user).await.unwrap().newest(role)
    }

    /// Waits for the consumer. Once a second batch has an effect, the first one is complete.
    async fn settle(&self) {
        for _ in 0..2 {
            let before = self.stored(&self.cat, Role::Reaction).await;
            for method in ["reactions.add", "reactions.remove"] {
                self.call(&self.ann, method, json!({ "timestamp": self.marker, "name": "eyes" })).await;
            }
            let has_passed = async || Ok(self.stored(&self.cat, Role::Reaction).await != before);
            poll("the consumer", std::iter::repeat_n(Duration::from_millis(50), 1200), has_passed)
                .await
                .unwrap();
        }
    }

    /// Reads one of Bob's lists in pages of two, and returns these fields of each entry.
    async fn list(&self, method: &str, name: &str, fields: fn(&Value) -> Value) -> Value {
        let args = json!({ "channel": self.tea, "limit": 2 });
        elements(&self.node.list(&self.bob, method, args, name).await).map(fields).collect()
    }

    async fn threads(&self) -> Value {
        self.list("subscriptions.thread.list", "threads", |it| json!([it["root"]["ts"], it["unread_count"]]))
            .await
    }

    async fn activity(&self) -> Value {
        self.list("activity.list", "items", |it| json!([it["type"], it["is_unread"]])).await
    }

    /// Returns the numbers of a user's unread threads and activity items.
    async fn badges(&self, user: &SlackUser) -> [usize; 2] {
        let counts = self.node.ok(user, "inbox.counts", json!({})).await;
        ["threads", "activity"].map(|name| counts[name].array().len())
    }
}

#[test]
fn threads_are_followed_read_and_left() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        let own = team.reply(bob, &Value::Null, "own").await;
        let named = team.say("for @bob").await;
        let joined = team.say("joined").await;
        let late = team.say("late").await;
        let chosen = team.say("chosen").await;
        for thread in [&own, &named, &joined, &late, &chosen] {
            team.reply(ann, thread, "first").await;
        }
        team.reply(bob, &joined, "mine").await;
        team.reply(ann, &late, "ask @bob").await;
        team.reply(ann, &late, "or not").await;
        let second = team.reply(ann, &own, "second").await;
        team.settle().await;
        team.call(bob, "subscriptions.thread.add", json!({ "thread_ts": chosen })).await;
        assert_eq!(team.threads().await, json!([[own, 2], [late, 2], [joined, 0], [chosen, 0], [named, 1]]));
        assert_eq!((team.badges(bob).await, team.badges(ann).await), ([3, 2], [1, 0]));
        let unread = team.call(bob, "subscriptions.thread.list", json!({ "unread_only": true })).await;
        assert_eq!(unread["threads"][2]["latest_replies"][0]["text"], "first");
        assert_eq!(unread["threads"][2]["root"]["ts"], named);

        team.delete(&second).await;
        team.call(bob, "subscriptions.thread.remove", json!({ "thread_ts": late })).await;
        team.call(bob, "subscriptions.thread.mark", json!({ "thread_ts": joined, "ts": joined })).await;
        team.reply(ann, &late, "unseen").await;
        team.reply(ann, &chosen, "seen").await;
        team.settle().await;
        assert_eq!(team.threads().await, json!([[chosen, 1], [own, 1], [joined, 2], [named, 1]]));
        team.call(bob, "subscriptions.thread.markAll", json!({ "ts": second })).await;
        let again = team.reply(ann, &late, "@bob again").await;
        team.settle().await;
        assert_eq!(team.threads().await, json!([[late, 1], [chosen, 1], [own, 0], [joined, 0], [named, 0]]));
        team.delete(&again).await;
        assert_eq!(team.badges(bob).await, [1, 1]);

        let narrow = node.scoped(bob, &["channels:history"]).await;
        assert_eq!(team.badges(&narrow).await, [0, 0]);
        assert_eq!(team.call(&narrow, "subscriptions.thread.list", json!({})).await["threads"], json!([]));
        assert_eq!(team.call(&narrow, "activity.list", json!({})).await["items"], json!([]));
        team.call(bob, "conversations.leave", json!({})).await;
        let before = team.stored(bob, Role::Reply).await;
        team.reply(ann, &own, "@bob has left").await;
        team.settle().await;
        assert_eq!(team.stored(bob, Role::Reply).await, before);
        assert_eq!([team.threads().await, team.activity().await], [json!([]), json!([])]);
        assert_eq!(team.badges(bob).await, [0, 0]);
    });
}

#[test]
fn replies_come_with_the_callers_subscription_on_request() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        let root = team.say("question").await;
        let subscription = async |user| {
            let args = json!({ "channel": team.tea, "ts": root, "with_subscription": true });
            node.answer(user, "conversations.replies", args).await["subscription"].clone()
        };
        assert_eq!(subscription(ann).await, json!({ "following": true, "unread_after": null }));
        assert_eq!(subscription(bob).await, json!({ "following": false, "unread_after": null }));

        let own = team.reply(bob, &root, "mine").await;
        team.settle().await;
        team.reply(ann, &root, "thanks").await;
        team.settle().await;
        assert_eq!(subscription(bob).await, json!({ "following": true, "unread_after": own }));
        let plain = team.call(bob, "conversations.replies", json!({ "ts": root })).await;
        assert_eq!(plain.get("subscription"), None);
    });
}

#[test]
fn activity_shows_what_still_concerns_the_user() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        team.call(bob, "users.prefs.set", json!({ "name": "highlight_words", "value": "oolong" })).await;
        let own = team.reply(bob, &Value::Null, "<!channel> @bob oolong").await;
        let alert =
            json!({ "text": "alert", "attachments": [{ "text": format!("<@{}> <!channel>", bob.id) }] });
        let named = team.call(ann, "chat.postMessage", alert).await["ts"].take();
        team.say(&team.group().await).await;
        let keyword = team.say("Oolong!").await;
        let here = team.say("<!here> tea").await;
        let plain = team.say("plain").await;
        let reaction = json!({ "timestamp": own, "name": "tada" });
        team.call(ann, "reactions.add", reaction.clone()).await;
        team.call(bob, "reactions.add", reaction.clone()).await;
        team.call(bob, "conversations.mark", json!({ "ts": named })).await;
        team.settle().await;
        let all = json!([
            ["reaction", true],
            ["broadcast", true],
            ["keyword", true],
            ["usergroup", true],
            ["mention", false]
        ]);
        assert_eq!((team.activity().await, team.badges(bob).await), (all, [0, 4]));
        let filtered = team.call(bob, "activity.list", json!({ "types": "keyword" })).await;
        assert_eq!(filtered["items"][0]["message"]["text"], "Oolong!");
        node.refuses(bob, "activity.list", json!({ "types": "news" }), "invalid_types").await;
        team.call(bob, "activity.mark", json!({ "ts": keyword })).await;
        assert_eq!(team.badges(bob).await, [0, 2]);
        team.call(bob, "users.prefs.set", json!({ "name": "muted_channels", "value": team.tea })).await;
        assert_eq!(team.badges(bob).await, [0, 1]);

        team.call(ann, "reactions.remove", reaction).await;
        team.call(ann, "chat.update", json!({ "ts": keyword, "text": "Sencha" })).await;
        team.delete(&here).await;
        assert_eq!(team.activity().await, json!([["usergroup", false], ["mention", false]]));
        team.call(ann, "chat.update", json!({ "ts": plain, "text": format!("<@{}>", bob.id) })).await;
        team.settle().await;
        assert_eq!(team.activity().await[0], json!(["mention", true]), "an edit has added it");
        let log = Context::conversation(&bob.ids().0, &team.tea.parse().unwrap());
        node.context.store.retain_views(&log, node.context.host.now_us()).await.unwrap();
        assert_eq!(team.activity().await, json!([]), "the messages have expired");
    });
}

#[test]
fn the_members_of_a_direct_conversation_follow_its_threads_until_they_leave() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, cat, .. } = &team;
        let group = node.direct(ann, &format!("{},{}", bob.id, cat.id)).await;
        let root = node.post(ann, &group, "idea").await;
        node.reply(ann, &group, &root, "detail").await;
        for user in [bob, cat] {
            node.until("the thread is unread", async || team.badges(user).await[0] == 1).await;
        }
        node.ok(bob, "subscriptions.thread.remove", json!({ "channel": group, "thread_ts": root })).await;
        let later = node.post(ann, &group, "second idea").await;
        for thread in [&root, &later] {
            node.reply(ann, &group, thread, "more").await;
        }
        node.until("both threads are unread", async || team.badges(cat).await[0] == 2).await;
        team.settle().await;
        assert_eq!(team.threads().await, json!([[later, 1]]));
    });
}
