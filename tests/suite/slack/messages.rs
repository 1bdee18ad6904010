//! Posting, updating and deleting messages, reactions and search.

use crate::prelude::in_process::*;

#[test]
fn a_post_answers_with_the_message_as_it_is_stored() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let message = json!({ "channel": channel, "text": "a &amp; b <@U1>", "client_msg_id": "c-1" });
        let answer = node.ok(&ann, "chat.postMessage", message.clone()).await;
        assert_eq!(answer["channel"], *channel);
        assert_eq!(answer["message"]["ts"], answer["ts"]);
        assert_fields(&answer["message"], json!({ "text": "a &amp; b <@U1>", "user": ann.id }));
        assert_eq!(answer["message"].get("bot_id"), None);
        let again = node.ok(&ann, "chat.postMessage", message).await;
        assert_eq!(again["ts"], answer["ts"], "a retry under the same client_msg_id");
        assert_eq!(again["message"], answer["message"]);
        let other = json!({ "channel": channel, "text": "other", "client_msg_id": "c-1" });
        node.refuses(&ann, "chat.postMessage", other, "idempotency_key_reused").await;
        assert_eq!(node.history(&ann, &channel).await.array().len(), 1);
    });
}

#[test]
fn bot_post_identifies_the_bot_and_may_override_its_name() {
    LocalNode::acme(async |node| {
        let bot = node.bot("helper").await;
        let channel = node.channel(&bot, "tea").await;
        let plain = node.ok(&bot, "chat.postMessage", json!({ "channel": channel, "text": "hi" })).await;
        let identity = node.ok(&bot, "auth.test", json!({})).await;
        assert!(identity["bot_id"].as_str().is_some_and(|id| id.starts_with('B')), "{identity}");
        assert_eq!(plain["message"]["bot_id"], identity["bot_id"]);
        assert_eq!(plain["message"]["bot_profile"]["name"], "helper");
        assert_eq!(plain["message"].get("subtype"), None);
        let args = json!({ "channel": channel, "text": "ho", "username": "Santa", "icon_emoji": ":santa:" });
        let disguised = node.ok(&bot, "chat.postMessage", args.clone()).await;
        assert_fields(&disguised["message"], json!({ "subtype": "bot_message", "username": "Santa" }));
        let modest = node.scoped(&bot, &["chat:write"]).await;
        let answer = node.answer(&modest, "chat.postMessage", args).await;
        assert_eq!(answer["warning"], "argument_ignored");
        let ignored = &answer["message"];
        assert_eq!(ignored["text"], "ho");
        assert_eq!(["subtype", "username", "icons"].map(|name| ignored.get(name)), [None; 3]);
    });
}

#[test]
fn blocks_and_attachments_come_back_as_they_were_sent() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let blocks =
            json!([{ "type": "section", "block_id": "b", "text": { "type": "mrkdwn", "text": "*b*" } }]);
        let attachments = json!([{ "fallback": "f", "color": "good" }]);
        for args in [
            json!({ "channel": channel, "blocks": blocks, "attachments": attachments }),
            json!({ "channel": channel, "blocks": blocks.to_string(), "attachments": attachments.to_string() }),
        ] {
            let message = node.ok(&ann, "chat.postMessage", args).await["message"].clone();
            assert_fields(&message, json!({ "blocks": blocks, "attachments": attachments, "text": "*b*" }));
        }
    });
}

#[test]
fn invalid_blocks_are_refused_with_a_json_pointer() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let args = json!({ "channel": channel, "blocks": [{ "type": "divider" }, { "type": "header" }] });
        let answer = node.answer(&ann, "chat.postMessage", args).await;
        let fault = "missing required field: text [json-pointer:/blocks/1/text]";
        assert_fields(&answer, json!({ "error": "invalid_blocks", "errors": [fault] }));
        assert_eq!(answer["response_metadata"]["messages"], json!([format!("[ERROR] {fault}")]));
    });
}

#[test]
fn rejects_too_many_blocks() {
    let config = Config { json_bytes_max: 1 << 20, ..LocalNode::api_config() };
    LocalNode::acme_with(config, async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let blocks = vec![json!({ "type": "divider" }); 10_000];
        let post = json!({ "channel": c, "blocks": blocks });
        node.refuses(&ann, "chat.postMessage", post, "invalid_blocks").await;
    });
}

#[test]
fn names_become_links_only_on_request() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.member_and_outsider(["ann", "bob"], "tea").await;
        node.private_channel(&bob, "plot").await;
        let made = node.ok(&ann, "usergroups.create", json!({ "name": "Crew", "handle": "crew" })).await;
        let crew = made["usergroup"]["id"].str();
        let text = "@Bob @eve @crew @here: #tea, not #plot; http://x.org.";
        let named =
            format!("<@{}> @eve <!subteam^{crew}|@crew> <!here>: <#{channel}|tea>, not #plot; ", bob.id);
        for (how, message) in [
            (json!({}), text.replace("http://x.org", "<http://x.org>")),
            (json!({ "parse": "none" }), text.to_owned()),
            (json!({ "link_names": true }), format!("{named}<http://x.org>.")),
            (json!({ "parse": "full" }), format!("{named}<http://x.org>.")),
        ] {
            let args = how.with(json!({ "channel": channel, "text": text }));
            assert_eq!(node.ok(&ann, "chat.postMessage", args).await["message"]["text"], message, "{how}");
        }
        let both = json!({ "channel": channel, "text": "x", "markdown_text": "x" });
        node.refuses(&ann, "chat.postMessage", both, "markdown_text_conflict").await;
        let marked = json!({ "channel": channel, "markdown_text": "**x**" });
        assert_eq!(node.ok(&ann, "chat.postMessage", marked).await["message"]["text"], "*x*");
    });
}

#[test]
fn update_changes_only_given_fields_and_delete_removes_the_message() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let blocks = json!([{ "type": "divider", "block_id": "b" }]);
        let args = json!({ "channel": channel, "text": "one", "blocks": blocks });
        let ts = node.ok(&ann, "chat.postMessage", args).await["ts"].clone();
        let edit = json!({ "channel": channel, "ts": ts, "text": "two" });
        let answer = node.ok(&ann, "chat.update", edit.clone()).await;
        assert_fields(&answer, json!({ "text": "two", "ts": ts }));
        assert_eq!(answer["message"]["edited"]["user"], *ann.id);
        assert_eq!(answer["message"].get("blocks"), None, "new text removes the old blocks");
        let only_blocks = json!({ "channel": channel, "ts": ts, "blocks": blocks });
        let answer = node.ok(&ann, "chat.update", only_blocks).await;
        assert_eq!(answer["message"]["blocks"][0]["type"], "divider");
        assert_eq!(answer["text"], "two", "omitted text is kept");
        let bare = json!({ "channel": channel, "ts": ts, "text": "three", "blocks": [] });
        assert_eq!(node.ok(&ann, "chat.update", bare).await["message"].get("blocks"), None);
        node.refuses(&bob, "chat.update", edit.clone(), "cant_update_message").await;
        let gone = json!({ "channel": channel, "ts": ts });
        node.refuses(&bob, "chat.delete", gone.clone(), "cant_delete_message").await;
        let answer = node.ok(&ann, "chat.delete", gone.clone()).await;
        assert_fields(&answer, json!({ "channel": channel, "ts": ts }));
        node.refuses(&ann, "chat.delete", gone, "message_not_found").await;
        node.refuses(&ann, "chat.update", edit, "message_not_found").await;
        let subtypes = column(&node.history(&ann, &channel).await, "subtype");
        assert_eq!(subtypes, ["channel_join"], "only bob's join notice remains");
    });
}

#[test]
fn reactions_are_counted_once_per_user_and_taken_back() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &channel, "hi").await;
        let wave = |name: &str| json!({ "channel": channel, "timestamp": ts, "name": name });
        node.ok(&ann, "reactions.add", wave("wave")).await;
        node.ok(&bob, "reactions.add", wave(":wave:")).await;
        node.ok(&bob, "reactions.add", wave("thumbsup::skin-tone-2")).await;
        node.refuses(&bob, "reactions.add", wave("wave"), "already_reacted").await;
        let got = node.ok(&ann, "reactions.get", json!({ "channel": channel, "timestamp": ts })).await;
        let expected = json!([
            { "name": "wave", "users": [ann.id, bob.id], "count": 2 },
            { "name": "thumbsup::skin-tone-2", "users": [bob.id], "count": 1 },
        ]);
        assert_eq!((&got["type"], &got["message"]["reactions"]), (&json!("message"), &expected));
        node.ok(&bob, "reactions.remove", wave("wave")).await;
        node.refuses(&bob, "reactions.remove", wave("wave"), "no_reaction").await;
        assert_eq!(node.history(&ann, &channel).await[0]["reactions"][0]["users"], json!([ann.id]));
    });
}

#[test]
fn reactions_keep_the_order_of_their_first_use() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &channel, "vote").await;
        let named = |name: &str| json!({ "channel": channel, "timestamp": ts, "name": name });
        let args = json!({ "channel": channel, "flag_removed_reactions": true });
        let shown =
            async || node.answer(&ann, "conversations.history", args.clone()).await["messages"][0].take();
        let poll = ["one", "two", "three", "four"];
        for name in poll {
            node.ok(&ann, "reactions.add", named(name)).await;
        }

        node.ok(&bob, "reactions.add", named("one")).await;
        node.ok(&ann, "reactions.remove", named("one")).await;
        node.ok(&ann, "chat.update", json!({ "channel": channel, "ts": ts, "text": "vote now" })).await;
        assert_eq!(column(&shown().await["reactions"], "name"), poll);
        assert_eq!(shown().await.get("has_removed_reactions"), None);

        node.ok(&ann, "reactions.remove", named("two")).await;
        assert_eq!(shown().await["has_removed_reactions"], true);
        node.ok(&bob, "reactions.add", named("two")).await;
        assert_eq!(column(&shown().await["reactions"], "name"), poll);
    });
}

#[test]
fn distinct_reactions_per_message_are_limited() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &c, "vote").await;
        let of = |name: &str| json!({ "channel": c, "timestamp": ts, "name": name });
        for number in 0..50 {
            node.ok(&ann, "reactions.add", of(&format!("n{number}"))).await;
        }
        node.refuses(&ann, "reactions.add", of("more"), "too_many_emoji").await;
        node.ok(&ann, "reactions.remove", of("n1")).await;
        node.refuses(&ann, "reactions.add", of("more"), "too_many_emoji").await;
        node.ok(&ann, "reactions.add", of("n1")).await;
        node.invite(&ann, &c, &bob.id).await;
        node.ok(&bob, "reactions.add", of("n2")).await;
    });
}

#[test]
fn a_message_may_go_to_an_id_a_name_or_a_user() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.member_and_outsider(["ann", "bob"], "tea").await;
        for name in [channel.as_str(), "#tea", "tea"] {
            let answer = node.ok(&ann, "chat.postMessage", json!({ "channel": name, "text": "x" })).await;
            assert_eq!(answer["channel"], *channel, "{name}");
        }
        let direct = node.ok(&ann, "chat.postMessage", json!({ "channel": bob.id, "text": "psst" })).await;
        let im = direct["channel"].str();
        assert!(im.starts_with('D'), "{im}");
        let back = node.ok(&bob, "chat.postMessage", json!({ "channel": ann.id, "text": "yes?" })).await;
        assert_eq!(back["channel"], im, "the same conversation from both ends");
        assert_eq!(node.history(&bob, im).await.array().len(), 2);
        for nowhere in ["#nowhere", "nowhere", "", "#", "U0000000000"] {
            let error =
                node.error(&ann, "chat.postMessage", json!({ "channel": nowhere, "text": "x" })).await;
            let expected = if nowhere.is_empty() { "invalid_arguments" } else { "channel_not_found" };
            assert_eq!(error, expected, "{nowhere:?}");
        }
    });
}

#[test]
fn a_permalink_names_the_message_and_its_thread() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &channel, "root").await;
        let reply = node.reply(&ann, &channel, &ts, "re").await;
        let link = async |ts: &str| {
            let args = json!({ "channel": channel, "message_ts": ts });
            node.ok(&ann, "chat.getPermalink", args).await["permalink"].str().to_owned()
        };
        let link_prefix = format!("{}archives/{channel}/p", crate::fixtures::local_api::URL);
        assert_eq!(link(&ts).await, format!("{link_prefix}{}", ts.replace('.', "")));
        let expected = format!("{link_prefix}{}?thread_ts={ts}&cid={channel}", reply.replace('.', ""));
        assert_eq!(link(&reply).await, expected);
    });
}

#[test]
fn ephemeral_message_is_visible_only_to_its_recipient() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let ephemeral = |user: &str| json!({ "channel": c, "user": user, "text": "psst" });
        node.refuses(&ann, "chat.postEphemeral", ephemeral(&bob.id), "user_not_in_channel").await;
        node.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let mut hers = node.rtm(&ann).await;
        let mut his = node.rtm(&bob).await;
        let ts = node.ok(&ann, "chat.postEphemeral", ephemeral(&bob.id)).await["message_ts"].clone();
        let received = his.find(|frame| frame["text"] == "psst").await;
        assert_fields(&received, json!({ "ts": ts, "channel": c, "user": ann.id }));
        node.post(&ann, &c, "aloud").await;
        let next = hers.find(|frame| frame["type"] == "message" && frame["subtype"].is_null()).await;
        assert_eq!(next["text"], "aloud");
        let shown = node.ok(&bob, "conversations.history", json!({ "channel": c })).await;
        assert!(!shown.to_string().contains("psst"));
    });
}

#[test]
fn me_message_has_its_subtype() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        node.ok(&ann, "chat.meMessage", json!({ "channel": c, "text": "drinks" })).await;
        assert_fields(&node.history(&ann, &c).await[0], json!({ "subtype": "me_message", "text": "drinks" }));
    });
}

#[test]
fn a_search_finds_what_the_caller_may_read_by_pages() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let secret = node.private_channel(&bob, "secret").await;
        for text in ["green tea", "black tea", "coffee"] {
            node.post(&ann, &tea, text).await;
        }
        node.post(&bob, &secret, "secret tea").await;
        let found = async |query: &str, more: Value| {
            let answer = node.ok(&ann, "search.messages", more.with(json!({ "query": query }))).await;
            let texts = answer["messages"]["matches"].array().iter().map(|one| one["text"].str().to_owned());
            (answer["messages"]["total"].clone(), Vec::from_iter(texts))
        };
        assert_eq!(found("TEA", json!({})).await, (json!(2), vec!["black tea".into(), "green tea".into()]));
        assert_eq!(found("tea -green in:#tea from:me", json!({})).await.1, ["black tea"]);
        let second = json!({ "count": 1, "page": 2, "sort_dir": "asc" });
        assert_eq!(found("tea", second).await, (json!(2), vec!["black tea".into()]));
        let hidden = node.answer(&ann, "search.messages", json!({ "query": "tea in:secret" })).await;
        assert_eq!(hidden["messages"]["total"], 0);
        assert_eq!(hidden["warning"], "query_not_understood");
        let ts = node.post(&ann, &tea, "which one?").await;
        node.reply(&ann, &tea, &ts, "R & D: https://tea.example").await;
        for query in ["\"r & d\"", "has:link", "is:thread -which", "r after:2020"] {
            assert!(found(query, json!({})).await.1[0].starts_with("R &amp; D"), "{query}");
        }
        for query in ["tea before:2020", "r during:2020-02", "r has:file"] {
            assert_eq!(found(query, json!({})).await.0, 0, "{query}");
        }
    });
}
