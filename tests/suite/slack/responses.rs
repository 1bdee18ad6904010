//! `replace_original` and `delete_original` in an app's responses, and `chat.update` of a message with buttons.

use super::apps::{AppScene, deploy_manifest, next_envelope};
use crate::prelude::in_process::*;

/// An app with a slash command, and a user who is in a channel with its bot.
struct Scene<'a> {
    node: &'a LocalNode,
    ann: SlackUser,
    bot: SlackUser,
    channel: String,
    socket: SlackSocket,
}

fn button() -> Value {
    json!([{ "type": "actions", "block_id": "b", "elements": [
        { "type": "button", "action_id": "approve", "text": { "type": "plain_text", "text": "Approve" } },
    ] }])
}

impl<'a> Scene<'a> {
    async fn new(node: &'a LocalNode) -> Self {
        let mut manifest = deploy_manifest();
        manifest["oauth_config"] = json!({ "scopes": { "bot": ["chat:write", "commands"] } });
        let AppScene { ann, bot, token, tea: channel } = AppScene::invited(node, manifest).await;
        Self { node, ann, bot, channel, socket: node.app(&token).await }
    }

    /// Posts a message with this field. Returns the arguments with which the user presses its button.
    async fn post(&self, field: &str, value: Value, is_ephemeral: bool) -> Value {
        let message = json!({ "channel": self.channel, "user": self.ann.id, "text": "ship?", field: value });
        let (method, ts) =
            if is_ephemeral { ("chat.postEphemeral", "message_ts") } else { ("chat.postMessage", "ts") };
        let ts = self.node.ok(&self.bot, method, message).await[ts].clone();
        let container = json!({
            "type": "message", "channel_id": self.channel, "message_ts": ts, "is_ephemeral": is_ephemeral,
        });
        json!({ "container": container, "actions": [{ "block_id": "b", "action_id": "approve" }] })
    }

    /// Starts an interaction as the user. Returns the path of its response URL.
    async fn interact(&mut self, method: &str, args: &Value) -> String {
        self.node.ok(&self.ann, method, args.clone()).await;
        let envelope = next_envelope(&mut self.socket, |payload| payload["response_url"].is_string()).await;
        envelope["payload"]["response_url"].after("/respond/").to_owned()
    }

    /// Sends a response, and asserts that it is accepted.
    async fn respond(&self, path: &str, message: Value) {
        assert_eq!(self.node.respond(path, message.clone()).await.1, "ok", "{message}");
    }

    /// Returns the texts of the bot's messages, newest first.
    async fn texts(&self) -> Vec<Value> {
        let history = self.node.history(&self.ann, &self.channel).await;
        let by_bot = elements(&history).filter(|message| message["bot_id"].is_string());
        by_bot.map(|message| message["text"].clone()).collect()
    }
}

#[test]
fn text_only_update_removes_blocks_and_keeps_attachments() {
    LocalNode::acme(async |node| {
        let scene = Scene::new(node).await;
        for (field, text) in [("text", "approved"), ("markdown_text", "approved too")] {
            let press = scene.post("blocks", button(), false).await;
            let update =
                json!({ "channel": scene.channel, "ts": press["container"]["message_ts"], field: text });
            node.ok(&scene.bot, "chat.update", update).await;
            node.refuses(&scene.ann, "blocks.actions", press, "action_not_found").await;
        }
        let press = scene.post("attachments", json!([{ "text": "log" }]), false).await;
        let update =
            json!({ "channel": scene.channel, "ts": press["container"]["message_ts"], "text": "done" });
        let updated = node.ok(&scene.bot, "chat.update", update).await;
        assert_eq!(updated["message"]["attachments"][0]["text"], "log");
    });
}

#[test]
fn replace_original_removes_buttons_from_blocks_and_attachments() {
    LocalNode::acme(async |node| {
        let mut scene = Scene::new(node).await;
        for (field, value) in [("blocks", button()), ("attachments", json!([{ "blocks": button() }]))] {
            let press = scene.post(field, value, false).await;
            let path = scene.interact("blocks.actions", &press).await;
            scene.respond(&path, json!({ "replace_original": true, "text": "approved" })).await;
            node.refuses(&scene.ann, "blocks.actions", press, "action_not_found").await;
        }
        assert_eq!(scene.texts().await, ["approved", "approved"]);
    });
}

#[test]
fn button_of_a_replaced_or_deleted_ephemeral_message_stops_working() {
    LocalNode::acme(async |node| {
        let mut scene = Scene::new(node).await;
        let mut rtm = node.rtm(&scene.ann).await;
        for flag in ["replace_original", "delete_original"] {
            let press = scene.post("blocks", button(), true).await;
            let path = scene.interact("blocks.actions", &press).await;
            scene.respond(&path, json!({ "text": "thinking" })).await;
            let path = scene.interact("blocks.actions", &press).await;
            scene.respond(&path, json!({ flag: true, "text": flag })).await;
            assert_eq!(rtm.find(|frame| frame["text"] == flag).await["is_ephemeral"], true);
            node.refuses(&scene.ann, "blocks.actions", press, "message_not_found").await;
        }
    });
}

#[test]
fn delete_original_posts_the_accompanying_message() {
    LocalNode::acme(async |node| {
        let mut scene = Scene::new(node).await;
        let press = scene.post("blocks", button(), false).await;
        let path = scene.interact("blocks.actions", &press).await;
        let invalid = json!({ "delete_original": true, "blocks": [1] });
        assert_eq!(node.respond(&path, invalid).await.1, "invalid_blocks");
        assert_eq!(scene.texts().await, ["ship?"], "an invalid response deletes nothing");
        let message = json!({ "delete_original": true, "text": "shipped", "response_type": "in_channel" });
        scene.respond(&path, message).await;
        assert_eq!(scene.texts().await, ["shipped"]);
        let press = scene.post("blocks", button(), false).await;
        let path = scene.interact("blocks.actions", &press).await;
        scene.respond(&path, json!({ "delete_original": "true", "text": "", "blocks": [] })).await;
        assert_eq!(scene.texts().await, ["shipped"]);
    });
}

#[test]
fn response_to_a_slash_command_is_a_new_message_whatever_its_flags() {
    LocalNode::acme(async |node| {
        let mut scene = Scene::new(node).await;
        let mut rtm = node.rtm(&scene.ann).await;
        let command = json!({ "channel": scene.channel, "command": "/deploy" });
        let path = scene.interact("chat.command", &command).await;
        scene.respond(&path, json!({ "replace_original": true, "text": "private" })).await;
        assert_eq!(rtm.find(|frame| frame["text"] == "private").await["is_ephemeral"], true);
        for flag in ["replace_original", "delete_original"] {
            let message =
                json!({ flag: true, "text": flag, "response_type": "in_channel", "username": "Santa" });
            scene.respond(&path, message).await;
            let posted = rtm.find(|frame| frame["text"] == flag).await;
            assert_eq!(posted.get("username"), None, "the app lacks chat:write.customize");
        }
        scene.respond(&path, json!({ "delete_original": true })).await;
        assert_eq!(scene.texts().await, ["delete_original", "replace_original"]);
    });
}
