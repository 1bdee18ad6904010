//! Posting, updating and deleting messages, reactions and search.

use super::fixture::{SlackFixture, body};
use actors_channel::config::Config;
use serde_json::{Value, json};

#[test]
fn a_post_answers_with_the_message_as_it_is_stored() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let channel = fixture.channel(&ann, "tea").await;
        let message = json!({ "channel": channel, "text": "a &amp; b <@U1>", "client_msg_id": "c-1" });
        let answer = fixture.ok(&ann, "chat.postMessage", message.clone()).await;
        assert_eq!(answer["channel"], *channel);
        assert_eq!(answer["message"]["ts"], answer["ts"]);
        assert_eq!(answer["message"]["text"], "a &amp; b <@U1>");
        assert_eq!(answer["message"]["user"], *ann.id);
        assert_eq!(answer["message"].get("bot_id"), None);
        let again = fixture.ok(&ann, "chat.postMessage", message).await;
        assert_eq!(again["ts"], answer["ts"], "a retry under the same client_msg_id");
        assert_eq!(again["message"], answer["message"]);
        let other = json!({ "channel": channel, "text": "other", "client_msg_id": "c-1" });
        assert_eq!(fixture.error(&ann, "chat.postMessage", other).await, "idempotency_key_reused");
        let history = fixture.ok(&ann, "conversations.history", json!({ "channel": channel })).await;
        assert_eq!(history["messages"].as_array().unwrap().len(), 1);
    });
}

#[test]
fn bot_post_identifies_the_bot_and_may_override_its_name() {
    SlackFixture::run(async |fixture| {
        let bot = fixture.bot("helper").await;
        let channel = fixture.channel(&bot, "tea").await;
        let plain = fixture.ok(&bot, "chat.postMessage", json!({ "channel": channel, "text": "hi" })).await;
        let identity = fixture.ok(&bot, "auth.test", json!({})).await;
        assert!(identity["bot_id"].as_str().is_some_and(|id| id.starts_with('B')), "{identity}");
        assert_eq!(plain["message"]["bot_id"], identity["bot_id"]);
        assert_eq!(plain["message"]["bot_profile"]["name"], "helper");
        assert_eq!(plain["message"].get("subtype"), None);
        let args = json!({ "channel": channel, "text": "ho", "username": "Santa", "icon_emoji": ":santa:" });
        let disguised = fixture.ok(&bot, "chat.postMessage", args.clone()).await;
        assert_eq!(disguised["message"]["subtype"], "bot_message");
        assert_eq!(disguised["message"]["username"], "Santa");
        let modest = fixture.scoped(&bot, &["chat:write"]).await;
        let ignored = fixture.ok(&modest, "chat.postMessage", args).await["message"].clone();
        assert_eq!(ignored["text"], "ho");
        assert_eq!(["subtype", "username", "icons"].map(|name| ignored.get(name)), [None; 3]);
    });
}

#[test]
fn blocks_and_attachments_come_back_as_they_were_sent() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let channel = fixture.channel(&ann, "tea").await;
        let blocks =
            json!([{ "type": "section", "block_id": "b", "text": { "type": "mrkdwn", "text": "*b*" } }]);
        let attachments = json!([{ "fallback": "f", "color": "good" }]);
        for args in [
            json!({ "channel": channel, "blocks": blocks, "attachments": attachments }),
            json!({ "channel": channel, "blocks": blocks.to_string(), "attachments": attachments.to_string() }),
        ] {
            let message = fixture.ok(&ann, "chat.postMessage", args).await["message"].clone();
            assert_eq!((&message["blocks"], &message["attachments"]), (&blocks, &attachments));
            assert_eq!(message["text"], "*b*");
        }
    });
}

#[test]
fn invalid_blocks_are_refused_with_a_json_pointer() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let channel = fixture.channel(&ann, "tea").await;
        let args = json!({ "channel": channel, "blocks": [{ "type": "divider" }, { "type": "header" }] });
        let answer = body(&fixture.call("chat.postMessage", Some(&ann.token), args).await);
        let fault = "missing required field: text [json-pointer:/blocks/1/text]";
        assert_eq!((&answer["error"], &answer["errors"]), (&json!("invalid_blocks"), &json!([fault])));
        assert_eq!(answer["response_metadata"]["messages"], json!([format!("[ERROR] {fault}")]));
    });
}

#[test]
fn rejects_too_many_blocks() {
    let config = Config { json_bytes_max: 1 << 20, ..SlackFixture::config() };
    SlackFixture::with(config, async |fixture| {
        let ann = fixture.person("ann").await;
        let c = fixture.channel(&ann, "tea").await;
        let blocks = vec![json!({ "type": "divider" }); 10_000];
        let post = json!({ "channel": c, "blocks": blocks });
        assert_eq!(fixture.error(&ann, "chat.postMessage", post).await, "invalid_blocks");
    });
}

#[test]
fn names_become_links_only_on_request() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let channel = fixture.channel(&ann, "tea").await;
        let hidden =
            fixture.ok(&bob, "conversations.create", json!({ "name": "plot", "is_private": true })).await;
        assert_eq!(hidden["ok"], true);
        let made = fixture.ok(&ann, "usergroups.create", json!({ "name": "Crew", "handle": "crew" })).await;
        let crew = made["usergroup"]["id"].as_str().unwrap();
        let text = "@Bob @eve @crew @here: #tea, not #plot; http://x.org.";
        let named =
            format!("<@{}> @eve <!subteam^{crew}|@crew> <!here>: <#{channel}|tea>, not #plot; ", bob.id);
        for (how, message) in [
            (json!({}), text.replace("http://x.org", "<http://x.org>")),
            (json!({ "parse": "none" }), text.to_owned()),
            (json!({ "link_names": true }), format!("{named}<http://x.org>.")),
            (json!({ "parse": "full" }), format!("{named}<http://x.org>.")),
        ] {
            let mut args = json!({ "channel": channel, "text": text });
            args.as_object_mut().unwrap().extend(how.as_object().unwrap().clone());
            assert_eq!(fixture.ok(&ann, "chat.postMessage", args).await["message"]["text"], message, "{how}");
        }
        let both = json!({ "channel": channel, "text": "x", "markdown_text": "x" });
        assert_eq!(fixture.error(&ann, "chat.postMessage", both).await, "markdown_text_conflict");
        let marked = json!({ "channel": channel, "markdown_text": "**x**" });
        assert_eq!(fixture.ok(&ann, "chat.postMessage", marked).await["message"]["text"], "*x*");
    });
}

#[test]
fn update_changes_only_given_fields_and_delete_removes_the_message() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let channel = fixture.channel(&ann, "tea").await;
        fixture.ok(&bob, "conversations.join", json!({ "channel": channel })).await;
        let blocks = json!([{ "type": "divider", "block_id": "b" }]);
        let args = json!({ "channel": channel, "text": "one", "blocks": blocks });
        let ts = fixture.ok(&ann, "chat.postMessage", args).await["ts"].clone();
        let edit = json!({ "channel": channel, "ts": ts, "text": "two" });
        let answer = fixture.ok(&ann, "chat.update", edit.clone()).await;
        assert_eq!((&answer["text"], &answer["ts"]), (&json!("two"), &ts));
        assert_eq!(answer["message"]["edited"]["user"], *ann.id);
        assert_eq!(answer["message"].get("blocks"), None, "new text removes the old blocks");
        let only_blocks = json!({ "channel": channel, "ts": ts, "blocks": blocks });
        let answer = fixture.ok(&ann, "chat.update", only_blocks).await;
        assert_eq!(answer["message"]["blocks"][0]["type"], "divider");
        assert_eq!(answer["text"], "two", "omitted text is kept");
        let bare = json!({ "channel": channel, "ts": ts, "text": "three", "blocks": [] });
        assert_eq!(fixture.ok(&ann, "chat.update", bare).await["message"].get("blocks"), None);
        assert_eq!(fixture.error(&bob, "chat.update", edit.clone()).await, "cant_update_message");
        let gone = json!({ "channel": channel, "ts": ts });
        assert_eq!(fixture.error(&bob, "chat.delete", gone.clone()).await, "cant_delete_message");
        let answer = fixture.ok(&ann, "chat.delete", gone.clone()).await;
        assert_eq!((&answer["channel"], &answer["ts"]), (&json!(channel), &ts));
        assert_eq!(fixture.error(&ann, "chat.delete", gone).await, "message_not_found");
        assert_eq!(fixture.error(&ann, "chat.update", edit).await, "message_not_found");
        let history = fixture.ok(&ann, "conversations.history", json!({ "channel": channel })).await;
        let texts: Vec<_> = history["messages"].as_array().unwrap().iter().map(|m| &m["subtype"]).collect();
        assert_eq!(texts, ["channel_join"], "only bob's join notice remains");
    });
}

#[test]
fn reactions_are_counted_once_per_user_and_taken_back() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let channel = fixture.channel(&ann, "tea").await;
        fixture.ok(&bob, "conversations.join", json!({ "channel": channel })).await;
        let ts = fixture.post(&ann, &channel, "hi").await;
        let wave = |name: &str| json!({ "channel": channel, "timestamp": ts, "name": name });
        fixture.ok(&ann, "reactions.add", wave("wave")).await;
        fixture.ok(&bob, "reactions.add", wave(":wave:")).await;
        fixture.ok(&bob, "reactions.add", wave("thumbsup::skin-tone-2")).await;
        assert_eq!(fixture.error(&bob, "reactions.add", wave("wave")).await, "already_reacted");
        let got = fixture.ok(&ann, "reactions.get", json!({ "channel": channel, "timestamp": ts })).await;
        let expected = json!([
            { "name": "thumbsup::skin-tone-2", "users": [bob.id], "count": 1 },
            { "name": "wave", "users": [ann.id, bob.id], "count": 2 },
        ]);
        assert_eq!((&got["type"], &got["message"]["reactions"]), (&json!("message"), &expected));
        fixture.ok(&bob, "reactions.remove", wave("wave")).await;
        assert_eq!(fixture.error(&bob, "reactions.remove", wave("wave")).await, "no_reaction");
        let history = fixture.ok(&ann, "conversations.history", json!({ "channel": channel })).await;
        assert_eq!(history["messages"][0]["reactions"][1]["users"], json!([ann.id]));
    });
}

#[test]
fn distinct_reactions_per_message_are_limited() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let c = fixture.channel(&ann, "tea").await;
        let ts = fixture.post(&ann, &c, "vote").await;
        let of = |name: &str| json!({ "channel": c, "timestamp": ts, "name": name });
        for number in 0..50 {
            fixture.ok(&ann, "reactions.add", of(&format!("n{number}"))).await;
        }
        assert_eq!(fixture.error(&ann, "reactions.add", of("more")).await, "too_many_emoji");
        fixture.ok(&ann, "reactions.remove", of("n1")).await;
        assert_eq!(fixture.error(&ann, "reactions.add", of("more")).await, "too_many_emoji");
        fixture.ok(&ann, "reactions.add", of("n1")).await;
        fixture.ok(&ann, "conversations.invite", json!({ "channel": c, "users": bob.id })).await;
        fixture.ok(&bob, "reactions.add", of("n2")).await;
    });
}

#[test]
fn a_message_may_go_to_an_id_a_name_or_a_user() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let channel = fixture.channel(&ann, "tea").await;
        for name in [channel.as_str(), "#tea", "tea"] {
            let answer = fixture.ok(&ann, "chat.postMessage", json!({ "channel": name, "text": "x" })).await;
            assert_eq!(answer["channel"], *channel, "{name}");
        }
        let direct = fixture.ok(&ann, "chat.postMessage", json!({ "channel": bob.id, "text": "psst" })).await;
        let im = direct["channel"].as_str().unwrap();
        assert!(im.starts_with('D'), "{im}");
        let back = fixture.ok(&bob, "chat.postMessage", json!({ "channel": ann.id, "text": "yes?" })).await;
        assert_eq!(back["channel"], im, "the same conversation from both ends");
        let history = fixture.ok(&bob, "conversations.history", json!({ "channel": im })).await;
        assert_eq!(history["messages"].as_array().unwrap().len(), 2);
        for nowhere in ["#nowhere", "nowhere", "", "#", "U0000000000"] {
            let error =
                fixture.error(&ann, "chat.postMessage", json!({ "channel": nowhere, "text": "x" })).await;
            let expected = if nowhere.is_empty() { "invalid_arguments" } else { "channel_not_found" };
            assert_eq!(error, expected, "{nowhere:?}");
        }
    });
}

#[test]
fn a_permalink_names_the_message_and_its_thread() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let channel = fixture.channel(&ann, "tea").await;
        let ts = fixture.post(&ann, &channel, "root").await;
        let reply = json!({ "channel": channel, "text": "re", "thread_ts": ts });
        let reply = fixture.ok(&ann, "chat.postMessage", reply).await["ts"].as_str().unwrap().to_owned();
        let link = async |ts: &str| {
            let args = json!({ "channel": channel, "message_ts": ts });
            fixture.ok(&ann, "chat.getPermalink", args).await["permalink"].as_str().unwrap().to_owned()
        };
        let link_prefix = format!("{}archives/{channel}/p", super::fixture::URL);
        assert_eq!(link(&ts).await, format!("{link_prefix}{}", ts.replace('.', "")));
        let expected = format!("{link_prefix}{}?thread_ts={ts}&cid={channel}", reply.replace('.', ""));
        assert_eq!(link(&reply).await, expected);
    });
}

#[test]
fn ephemeral_message_is_visible_only_to_its_recipient() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let c = fixture.channel(&ann, "tea").await;
        let ephemeral = |user: &str| json!({ "channel": c, "user": user, "text": "psst" });
        assert_eq!(
            fixture.error(&ann, "chat.postEphemeral", ephemeral(&bob.id)).await,
            "user_not_in_channel"
        );
        fixture.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let (mut hers, mut his) = (fixture.rtm(&ann).await, fixture.rtm(&bob).await);
        let ts = fixture.ok(&ann, "chat.postEphemeral", ephemeral(&bob.id)).await["message_ts"].clone();
        let received = his.find(|frame| frame["text"] == "psst").await;
        assert_eq!(
            (&received["ts"], &received["channel"], &received["user"]),
            (&ts, &json!(c), &json!(ann.id))
        );
        fixture.post(&ann, &c, "aloud").await;
        let next = hers.find(|frame| frame["type"] == "message" && frame["subtype"].is_null()).await;
        assert_eq!(next["text"], "aloud");
        let shown = fixture.ok(&bob, "conversations.history", json!({ "channel": c })).await;
        assert!(!shown.to_string().contains("psst"));
    });
}

#[test]
fn me_message_has_its_subtype() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let c = fixture.channel(&ann, "tea").await;
        fixture.ok(&ann, "chat.meMessage", json!({ "channel": c, "text": "drinks" })).await;
        let shown = fixture.ok(&ann, "conversations.history", json!({ "channel": c })).await;
        let last = &shown["messages"][0];
        assert_eq!((&last["subtype"], &last["text"]), (&json!("me_message"), &json!("drinks")));
    });
}

#[test]
fn a_search_finds_what_the_caller_may_read_by_pages() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let tea = fixture.channel(&ann, "tea").await;
        let created =
            fixture.ok(&bob, "conversations.create", json!({ "name": "secret", "is_private": true })).await;
        let secret = created["channel"]["id"].as_str().unwrap().to_owned();
        for text in ["green tea", "black tea", "coffee"] {
            fixture.post(&ann, &tea, text).await;
        }
        fixture.post(&bob, &secret, "secret tea").await;
        let found = async |query: &str, more: Value| {
            let mut args = json!({ "query": query });
            args.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            let answer = fixture.ok(&ann, "search.messages", args).await["messages"].clone();
            let matches = answer["matches"].as_array().unwrap().clone();
            let texts: Vec<String> = matches.iter().map(|m| m["text"].as_str().unwrap().to_owned()).collect();
            (answer["total"].clone(), texts)
        };
        assert_eq!(found("TEA", json!({})).await, (json!(2), vec!["black tea".into(), "green tea".into()]));
        assert_eq!(found("tea -green in:#tea from:me", json!({})).await.1, ["black tea"]);
        let second = json!({ "count": 1, "page": 2, "sort_dir": "asc" });
        assert_eq!(found("tea", second).await, (json!(2), vec!["black tea".into()]));
        let hidden =
            fixture.call("search.messages", Some(&ann.token), json!({ "query": "tea in:secret" })).await;
        let hidden = super::fixture::body(&hidden);
        assert_eq!(
            (&hidden["messages"]["total"], &hidden["warning"]),
            (&json!(0), &json!("query_not_understood"))
        );
        let ts = fixture.post(&ann, &tea, "which one?").await;
        let reply = json!({ "channel": tea, "text": "R & D: https://tea.example", "thread_ts": ts });
        fixture.ok(&ann, "chat.postMessage", reply).await;
        for query in ["\"r & d\"", "has:link", "is:thread -which", "r after:2020"] {
            assert!(found(query, json!({})).await.1[0].starts_with("R &amp; D"), "{query}");
        }
        for query in ["tea before:2020", "r during:2020-02", "r has:file"] {
            assert_eq!(found(query, json!({})).await.0, 0, "{query}");
        }
    });
}
