//! Button presses outside ordinary messages: in ephemeral messages, in modals and on the App Home.

use super::apps::{AppScene, app, deploy, deploy_manifest, manifest_named, next_payload};
use crate::prelude::in_process::*;

fn button() -> Value {
    json!([{ "type": "actions", "block_id": "b", "elements": [
        { "type": "button", "action_id": "go", "value": "10", "text": { "type": "plain_text", "text": "Go" } },
    ] }])
}

fn view(kind: &str) -> Value {
    json!({ "type": kind, "title": { "type": "plain_text", "text": "Deploy" }, "blocks": button() })
}

/// Returns Ann, the bot of an app with a slash command, a channel in which to use it, and the app's connection.
pub(super) async fn deployer(node: &LocalNode) -> (SlackUser, SlackUser, String, SlackSocket) {
    let AppScene { ann, bot, token, tea } = AppScene::new(node, deploy_manifest()).await;
    let socket = node.app(&token).await;
    (ann, bot, tea, socket)
}

/// Presses the button as a user, and returns the payload that the app receives.
async fn press(node: &LocalNode, who: &SlackUser, socket: &mut SlackSocket, container: Value) -> Value {
    let pressed = json!([{ "type": "button", "block_id": "b", "action_id": "go", "value": "0" }]);
    node.ok(who, "blocks.actions", json!({ "container": container, "actions": pressed })).await;
    let action = next_payload(socket, "type", "block_actions").await;
    assert_eq!((&action["actions"][0]["value"], &action["user"]["id"]), (&json!("10"), &json!(who.id)));
    action
}

#[test]
fn only_the_recipient_can_press_an_ephemeral_button() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = AppScene::invited(node, manifest_named("deployer")).await;
        let bob = node.person("bob").await;
        node.invite(&ann, &tea, &bob.id).await;
        let mut socket = node.app(&token).await;
        let ephemeral = json!({ "channel": tea, "user": ann.id, "text": "go?", "blocks": button() });
        let ts = node.ok(&bot, "chat.postEphemeral", ephemeral).await["message_ts"].clone();
        let container =
            json!({ "type": "message", "channel_id": tea, "message_ts": ts, "is_ephemeral": true });
        let action = press(node, &ann, &mut socket, container.clone()).await;
        assert_eq!((&action["container"], &action["channel"]["id"]), (&container, &json!(tea)));
        let pressed = json!([{ "block_id": "b", "action_id": "go" }]);
        let args = json!({ "container": container, "actions": pressed });
        node.refuses(&bob, "blocks.actions", args, "message_not_found").await;
    });
}

#[test]
fn an_interaction_has_its_message_but_leaves_no_copy_in_the_log_of_the_bot() {
    LocalNode::acme(async |node| {
        let (ann, bot, tea, mut socket) = deployer(node).await;
        node.ok(&bot, "conversations.join", json!({ "channel": tea })).await;
        let message = json!({ "channel": tea, "text": "secret", "blocks": button() });
        let posted = node.ok(&bot, "chat.postMessage", message).await;
        let container = json!({ "type": "message", "channel_id": tea, "message_ts": posted["ts"] });
        let action = press(node, &ann, &mut socket, container).await;
        assert_fields(&action["message"], json!({ "text": "secret", "blocks": posted["message"]["blocks"] }));
        let log = LogId::of_user(&ann.workspace.parse().unwrap(), &bot.id.parse().unwrap());
        let logged = format!("{:?}", node.context.store.log(&log, 0, 100).await.unwrap());
        assert!(logged.contains("block_actions") && !logged.contains(r#"\"secret\""#), "{logged}");
    });
}

#[test]
fn modals_stack_up_to_three_deep() {
    LocalNode::acme(async |node| {
        let (ann, bot, tea, mut socket) = deployer(node).await;
        let interaction = deploy(node, &ann, &tea, &mut socket).await;
        let show =
            |interaction: &Value| json!({ "trigger_id": interaction["trigger_id"], "view": view("modal") });
        node.refuses(&bot, "views.push", show(&interaction), "no_view").await;
        let root = node.ok(&bot, "views.open", show(&interaction)).await["view"]["id"].clone();
        let mut below = root.clone();
        for _ in 0..2 {
            let interaction =
                press(node, &ann, &mut socket, json!({ "type": "view", "view_id": below })).await;
            assert_eq!((&interaction["view"]["id"], interaction.get("response_url")), (&below, None));
            let pushed = node.ok(&bot, "views.push", show(&interaction)).await["view"].clone();
            assert_fields(&pushed, json!({ "previous_view_id": below, "root_view_id": root }));
            below = pushed["id"].clone();
        }
        let interaction = press(node, &ann, &mut socket, json!({ "type": "view", "view_id": below })).await;
        node.refuses(&bot, "views.push", show(&interaction), "push_limit_reached").await;
    });
}

#[test]
fn app_home_buttons_work_only_for_their_user() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let (bot, token) = app(node, manifest_named("deployer")).await;
        let mut socket = node.app(&token).await;
        let home = json!({ "user_id": ann.id, "view": view("home") });
        let home = node.ok(&bot, "views.publish", home).await["view"]["id"].clone();
        let container = json!({ "type": "view", "view_id": home });
        assert_eq!(press(node, &ann, &mut socket, container.clone()).await["view"]["type"], "home");
        let pressed = json!([{ "block_id": "b", "action_id": "go" }]);
        let args = json!({ "container": container, "actions": pressed });
        node.refuses(&bob, "blocks.actions", args, "not_found").await;
    });
}

#[test]
fn external_id_is_unique_among_open_modals() {
    LocalNode::acme(async |node| {
        let (ann, bot, tea, mut socket) = deployer(node).await;
        let mut form = view("modal");
        form["external_id"] = "für Ann".into();
        let mut triggers = Vec::new();
        for _ in 0..3 {
            let interaction = deploy(node, &ann, &tea, &mut socket).await;
            triggers.push(json!({ "trigger_id": interaction["trigger_id"], "view": form }));
        }
        let opened = node.ok(&bot, "views.open", triggers.remove(0)).await["view"]["id"].clone();
        node.refuses(&bot, "views.open", triggers.remove(0), "duplicate_external_id").await;
        let update = json!({ "external_id": "für Ann", "view": form });
        assert_eq!(node.ok(&bot, "views.update", update.clone()).await["view"]["id"], opened);
        node.ok(&ann, "views.close", json!({ "view_id": opened })).await;
        node.refuses(&bot, "views.update", update.clone(), "not_found").await;
        let next = node.ok(&bot, "views.open", triggers.remove(0)).await["view"]["id"].clone();
        assert_eq!(node.ok(&bot, "views.update", update).await["view"]["id"], next);
    });
}

#[test]
fn closed_modal_stays_closed_despite_errors_for_an_earlier_submission() {
    LocalNode::acme(async |node| {
        let (ann, bot, tea, mut socket) = deployer(node).await;
        // Both responses are in flight at once and may arrive in either order.
        for _ in 0..20 {
            let interaction = deploy(node, &ann, &tea, &mut socket).await;
            let args = json!({ "trigger_id": interaction["trigger_id"], "view": view("modal") });
            let form = node.ok(&bot, "views.open", args).await["view"]["id"].clone();
            let tries =
                [submit(node, &ann, &mut socket, &form).await, submit(node, &ann, &mut socket, &form).await];
            let respond = async |number: usize, message: Value| {
                let path = format!("{}/{}/{}", ann.workspace, bot.id, tries[number]);
                assert_eq!(node.respond(&path, message).await.0, 200);
            };
            let errors = json!({ "response_action": "errors", "errors": { "b": "say something" } });
            futures::join!(respond(1, json!({})), respond(0, errors));
            node.refuses(&ann, "views.submit", json!({ "view_id": form }), "not_found").await;
        }
    });
}

/// Submits a modal and waits until the app has received it, without responding. Returns the path that identifies the
/// submission.
async fn submit(node: &LocalNode, who: &SlackUser, socket: &mut SlackSocket, form: &Value) -> String {
    node.ok(who, "views.submit", json!({ "view_id": form })).await;
    let frame = socket.find_unchecked(|frame| frame["payload"]["type"] == "view_submission").await;
    frame["payload"]["trigger_id"].str().split_once('.').unwrap().1.replace('.', "/")
}
