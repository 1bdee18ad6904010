//! Invalid input, invalid tokens and access to other users' data. Each case has a specific error code.

use crate::prelude::in_process::*;
use actors::methods::METHODS;
use actors_access::auth;
use actors_api::method::MethodHandler;

/// A method, its arguments and the expected Slack error code.
type Case = (&'static str, Value, &'static str);

/// Returns the cases for message methods.
fn bad_messages(c: &str, ts: &str) -> Vec<Case> {
    let post = |more: Value, code| ("chat.postMessage", json!({ "channel": c }).with(more), code);
    vec![
        ("chat.postMessage", json!({ "text": "x" }), "invalid_arguments"),
        post(json!({}), "no_text"),
        post(json!({ "text": "" }), "no_text"),
        post(json!({ "blocks": "[]" }), "no_text"),
        post(json!({ "markdown_text": "x".repeat(1001) }), "msg_too_long"),
        post(json!({ "blocks": "[{" }), "invalid_blocks_format"),
        post(json!({ "blocks": [1] }), "invalid_blocks"),
        post(json!({ "attachments": vec![json!({}); 101] }), "too_many_attachments"),
        post(json!({ "text": "x", "thread_ts": "soon" }), "invalid_thread_ts"),
        post(json!({ "text": "x", "thread_ts": "1.5" }), "thread_not_found"),
        post(json!({ "text": "x", "reply_broadcast": "perhaps" }), "invalid_arguments"),
        post(json!({ "text": "x", "client_msg_id": "é" }), "invalid_idempotency_key"),
        post(json!({ "channel": "C0000000000", "text": "x" }), "channel_not_found"),
        ("chat.update", json!({ "channel": c, "ts": ts }), "no_text"),
        ("chat.update", json!({ "channel": c, "text": "x" }), "invalid_arguments"),
        ("chat.update", json!({ "channel": c, "ts": "1.5", "text": "x" }), "message_not_found"),
        ("chat.update", json!({ "channel": c, "ts": "soon", "text": "x" }), "message_not_found"),
        ("chat.delete", json!({ "channel": c, "ts": "1.5" }), "message_not_found"),
        ("chat.delete", json!({ "channel": "tea", "ts": ts }), "channel_not_found"),
        ("chat.getPermalink", json!({ "channel": c, "message_ts": "1.5" }), "message_not_found"),
    ]
}

/// Returns the cases for conversation methods.
fn bad_conversations(c: &str, im: &str, ann: &str) -> Vec<Case> {
    const WRONG_KIND: &str = "method_not_supported_for_channel_type";
    let nine_users: Vec<_> = (0..9).map(|n| format!("U{n}")).collect();
    vec![
        ("conversations.history", json!({}), "invalid_arguments"),
        ("conversations.history", json!({ "channel": "X1" }), "channel_not_found"),
        ("conversations.history", json!({ "channel": c, "oldest": "soon" }), "invalid_ts_oldest"),
        ("conversations.history", json!({ "channel": c, "latest": "soon" }), "invalid_ts_latest"),
        ("conversations.history", json!({ "channel": c, "cursor": "soon" }), "invalid_cursor"),
        ("conversations.history", json!({ "channel": c, "limit": "all" }), "invalid_limit"),
        ("conversations.history", json!({ "channel": c, "inclusive": "perhaps" }), "invalid_arguments"),
        ("conversations.replies", json!({ "channel": c }), "invalid_arguments"),
        ("conversations.replies", json!({ "channel": c, "ts": "1.5" }), "thread_not_found"),
        ("conversations.list", json!({ "types": "channels" }), "invalid_types"),
        ("conversations.list", json!({ "types": [1] }), "invalid_array_arg"),
        ("conversations.list", json!({ "cursor": "dXNlcjpVMQ==" }), "invalid_cursor"),
        ("conversations.members", json!({ "channel": c, "limit": -1 }), "invalid_limit"),
        ("conversations.open", json!({}), "users_list_not_supplied"),
        ("conversations.open", json!({ "users": "U0000000000" }), "user_not_found"),
        ("conversations.open", json!({ "users": "bob" }), "user_not_found"),
        ("conversations.open", json!({ "users": nine_users }), "too_many_users"),
        ("conversations.open", json!({ "channel": c }), WRONG_KIND),
        ("conversations.join", json!({ "channel": im }), WRONG_KIND),
        ("conversations.leave", json!({ "channel": im }), WRONG_KIND),
        ("conversations.mark", json!({ "channel": c, "ts": "soon" }), "invalid_timestamp"),
        ("conversations.create", json!({}), "invalid_name_required"),
        ("conversations.create", json!({ "name": "tea" }), "name_taken"),
        ("conversations.create", json!({ "name": "Tea Room" }), "invalid_name_specials"),
        ("conversations.create", json!({ "name": "--" }), "invalid_name_punctuation"),
        ("conversations.create", json!({ "name": "x".repeat(81) }), "invalid_name_maxlength"),
        ("conversations.invite", json!({ "channel": c }), "no_user"),
        ("conversations.invite", json!({ "channel": c, "users": ann }), "cant_invite_self"),
        ("conversations.invite", json!({ "channel": c, "users": "U0000000000" }), "user_not_found"),
        ("conversations.rename", json!({ "channel": c, "name": "X y" }), "invalid_name_specials"),
        ("conversations.rename", json!({ "channel": im, "name": "x" }), WRONG_KIND),
        ("pins.add", json!({ "channel": c, "timestamp": "soon" }), "bad_timestamp"),
    ]
}

/// Returns the cases for user and reaction methods.
fn bad_others(c: &str, ts: &str) -> Vec<Case> {
    vec![
        ("users.info", json!({ "user": "U0000000000" }), "user_not_found"),
        ("users.info", json!({ "user": "ann" }), "user_not_found"),
        ("users.list", json!({ "cursor": "soon" }), "invalid_cursor"),
        ("reactions.add", json!({ "name": "wave" }), "no_item_specified"),
        ("reactions.add", json!({ "channel": c, "timestamp": ts }), "invalid_arguments"),
        ("reactions.add", json!({ "channel": c, "timestamp": "soon", "name": "wave" }), "bad_timestamp"),
        ("reactions.add", json!({ "channel": c, "timestamp": "1.5", "name": "wave" }), "message_not_found"),
        ("reactions.add", json!({ "channel": c, "timestamp": ts, "name": "not an emoji" }), "invalid_name"),
        ("reactions.get", json!({ "channel": c, "timestamp": "1.5" }), "message_not_found"),
    ]
}

#[test]
fn bad_arguments_get_slacks_error_codes() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &c, "hi").await;
        let im = node.direct(&ann, &bob.id).await;
        let said = bad_messages(&c, &ts);
        let held = bad_conversations(&c, &im, &ann.id);
        for (method, args, error) in [said, held, bad_others(&c, &ts)].concat() {
            node.refuses(&ann, method, args.clone(), error).await;
        }
        let unknown = body(&node.call("no.such", None, json!({})).await);
        assert_eq!(unknown, json!({ "ok": false, "error": "unknown_method", "req_method": "no.such" }));
    });
}

/// Returns arguments that make every method act on this conversation.
fn args_for_all_methods(channel: &str, ts: &str, user: &str) -> Value {
    json!({
        "channel": channel, "ts": ts, "message_ts": ts, "timestamp": ts, "text": "x", "name": "wave",
        "user": user, "users": user, "command": "/x", "post_at": 1, "scheduled_message_id": "Q1",
        "unfurls": { "x": {} },
    })
}

fn authenticated() -> impl Iterator<Item = &'static str> {
    METHODS.iter().filter(|method| matches!(method.run, MethodHandler::Known(_))).map(|method| method.name)
}

#[test]
fn every_method_requires_a_valid_token() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "hi").await;
        let app = node.token("acme", &ann.id, json!({ "kind": "app" })).await;
        let revoked = node.scoped(&ann, &[]).await;
        node.ok(&revoked, "auth.revoke", json!({})).await;
        let args = args_for_all_methods(&c, &ts, &ann.id);
        for method in authenticated() {
            let said = async |token: Option<&str>| {
                body(&node.call(method, token, args.clone()).await)["error"].as_str().map(str::to_owned)
            };
            assert_eq!(said(None).await.as_deref(), Some("not_authed"), "{method}");
            let random = format!("xoxb-{}", "0".repeat(48));
            let long = format!("xoxb-{}", "0".repeat(100_000));
            for wrong in ["nonsense", "xoxb-", random.as_str(), long.as_str()] {
                assert_eq!(said(Some(wrong)).await.as_deref(), Some("invalid_auth"), "{method}");
            }
            assert_eq!(said(Some(&revoked.token)).await.as_deref(), Some("token_revoked"), "{method}");
            if !method.starts_with("auth.") {
                assert_eq!(said(Some(&app)).await.as_deref(), Some("not_allowed_token_type"), "{method}");
            }
        }
    });
}

#[test]
fn every_method_requires_its_scope_and_names_it_in_the_error() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "hi").await;
        let powerless = node.scoped(&ann, &["nothing:useful"]).await;
        for method in METHODS.iter().filter(|method| !method.scopes.is_empty()) {
            let response =
                node.call(method.name, Some(&powerless.token), args_for_all_methods(&c, &ts, &ann.id)).await;
            let answer = body(&response);
            assert_eq!(answer["error"], "missing_scope", "{}: {answer}", method.name);
            assert_fields(&answer, json!({ "needed": method.scopes[0], "provided": "nothing:useful" }));
            let header =
                |name| response.headers.iter().find(|(have, _)| *have == name).map(|(_, v)| v.clone());
            assert_eq!(header("X-OAuth-Scopes").as_deref(), Some("nothing:useful"));
            assert_eq!(header("X-Accepted-OAuth-Scopes"), Some(method.scopes.join(",")));
        }
        let private = node.private_channel(&ann, "hidden").await;
        let half = node.scoped(&ann, &["channels:history", "channels:read"]).await;
        node.ok(&half, "conversations.history", json!({ "channel": c })).await;
        for method in ["conversations.history", "conversations.info"] {
            node.refuses(&half, method, json!({ "channel": private }), "missing_scope").await;
        }
        node.refuses(&half, "conversations.list", json!({ "types": "im" }), "missing_scope").await;
    });
}

/// Asserts that no method that takes a conversation reveals it to a user who may not see it.
async fn assert_conversation_hidden(node: &LocalNode, outsider: &SlackUser, channel: &str, ts: &str) {
    let args = args_for_all_methods(channel, ts, &outsider.id);
    for method in METHODS.iter().filter(|method| {
        method.required.contains(&"channel")
            || method.name == "chat.unfurl"
            || method.name.starts_with("reactions.") && method.name != "reactions.list"
    }) {
        let mut args = args.clone();
        if method.name == "conversations.invite" {
            // Inviting oneself is refused before anything is looked up.
            let name = format!("friend-{channel}-{ts}");
            let friend = node.operate("user.create", json!({ "name": name })).await;
            args["users"] = friend["id"].clone();
        }
        let error = node.error(outsider, method.name, args).await;
        // These methods first check their arguments or the caller's own data.
        let own_first = [
            ("conversations.invite", "user_not_found"),
            ("chat.deleteScheduledMessage", "invalid_scheduled_message_id"),
            ("chat.scheduleMessage", "time_in_past"),
            ("chat.unfurl", "cannot_unfurl_url"),
        ];
        let own_first = own_first.contains(&(method.name, error.as_str()));
        assert!(error == "channel_not_found" || own_first, "{}: {error}", method.name);
    }
    let error = node.error(outsider, "conversations.open", json!({ "channel": channel })).await;
    assert_eq!(error, "channel_not_found");
}

#[test]
fn another_workspaces_things_do_not_exist() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "hi").await;
        let eve = node.foreigner("eve").await;
        assert_conversation_hidden(node, &eve, &c, &ts).await;
        node.refuses(&eve, "users.info", json!({ "user": ann.id }), "user_not_found").await;
        node.refuses(&eve, "conversations.open", json!({ "users": ann.id }), "user_not_found").await;
        for channel in [ann.id.as_str(), "#tea"] {
            let post = json!({ "channel": channel, "text": "x" });
            node.refuses(&eve, "chat.postMessage", post, "channel_not_found").await;
        }
        node.refuses(&eve, "users.conversations", json!({ "user": ann.id }), "user_not_found").await;
        let listed = node.ok(&eve, "conversations.list", json!({})).await;
        assert_eq!(listed["channels"], json!([]));
        let users = node.ok(&eve, "users.list", json!({})).await;
        assert_eq!(users["members"].array().len(), 1);
        let same_name = node.channel(&eve, "tea").await;
        assert_ne!(same_name, c, "names are unique only within a workspace");
    });
}

#[test]
fn private_channels_and_direct_conversations_do_not_exist_for_others() {
    LocalNode::acme(async |node| {
        let [ann, bob, eve] = node.people(["ann", "bob", "eve"]).await;
        let private = node.private_channel(&ann, "hidden").await;
        let im = node.direct(&ann, &bob.id).await;
        for closed in [&private, &im] {
            let ts = node.post(&ann, closed, "secret").await;
            assert_conversation_hidden(node, &eve, closed, &ts).await;
            assert_conversation_hidden(node, &eve, closed, "1.000001").await;
        }
        let error = node.error(&eve, "chat.postMessage", json!({ "channel": "#hidden", "text": "x" })).await;
        assert_eq!(error, "channel_not_found");
    });
}

#[test]
fn narrowly_scoped_token_cannot_open_a_socket() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let half = node.scoped(&ann, &["chat:write"]).await;
        let app = node.token("acme", &ann.id, json!({ "kind": "app" })).await;
        let login =
            async |token: &str| auth::login_by_token(&node.context, token).await.map(|login| login.user);
        assert_eq!(login(&ann.token).await.map(|user| user.to_string()), Ok(ann.id.clone()));
        for token in [&half.token, &app] {
            assert_eq!(login(token).await, Err(Refusal::Named("missing_scope")));
        }
    });
}
