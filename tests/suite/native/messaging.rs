//! Two native clients exchange messages through a real server. One uses protobuf and the other JSON, and both see the
//! same events.

use crate::prelude::*;
use proto::frame::WireForm;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Content, Event};
use tests::client::ClientError;

/// Two clients in one channel. Ada uses protobuf and Bob uses JSON.
pub(super) struct ClientPair {
    pub(super) node: Node,
    pub(super) channel: String,
    pub(super) ada: TestUser,
    pub(super) bob: TestUser,
    pub(super) ada_client: Client,
    pub(super) bob_client: Client,
    pub(super) keys: KeyGenerator,
}

impl ClientPair {
    pub(super) async fn start() -> Result<Self> {
        let node = Node::acme(&[]).await?;
        let (ada, bob, channel) = node.pair_in(["ada", "bob"], "team").await?;
        let ada_client = node.client_in(&ada, WireForm::Proto).await?;
        let bob_client = node.client_in(&bob, WireForm::Json).await?;
        Ok(Self { node, channel, ada, bob, ada_client, bob_client, keys: KeyGenerator::default() })
    }

    /// Waits until both clients have a channel's events up to `seq`, checks that they are equal, and returns them.
    async fn common_events(&self, channel: &str, seq: u64) -> Result<Vec<Event>> {
        let clients = [self.ada_client.clone(), self.bob_client.clone()];
        delivered(&clients, channel, seq).await?;
        let [ada, bob] = clients.map(|client| client.events(channel));
        ensure!(ada == bob, "ada saw {ada:#?}, bob saw {bob:#?}");
        Ok(ada)
    }
}

fn refused<T: std::fmt::Debug>(result: Result<T, ClientError>) -> Result<(String, String)> {
    match result {
        Err(ClientError::Refused(refused)) => Ok((refused.code, refused.state)),
        other => anyhow::bail!("not refused: {other:?}"),
    }
}

#[tokio::test]
async fn two_people_who_post_at_once_see_one_dense_order() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let posts: Vec<_> = (0..200).map(|n| (n, format!("post {n}"), pair.keys.make())).collect();
    let acks = try_join_all(posts.iter().map(|(n, text, key)| {
        let client = if n % 2 == 0 { &pair.ada_client } else { &pair.bob_client };
        client.post(&pair.channel, text, key)
    }));
    let acks = step("200 acks", acks).await??;
    let last = acks.iter().map(|ack| ack.seq).max().unwrap_or_default();
    let events = pair.common_events(&pair.channel, last).await?;
    assert_eq!(events.len(), 200);
    assert!(events.windows(2).all(|two| two[1].seq == two[0].seq + 1 && two[1].us > two[0].us));
    for (ack, (n, sent_text, key)) in acks.iter().zip(&posts) {
        let event = events.iter().find(|event| event.seq == ack.seq).expect("an acknowledged post is seen");
        let sender = if n % 2 == 0 { &pair.ada.id } else { &pair.bob.id };
        assert_eq!((event.us, &event.key, &event.sender), (ack.us, key, sender));
        assert_eq!(text_of(event).as_ref(), Some(sent_text));
        assert_eq!((&ack.ts, ack.retried), (&proto::ts::format(ack.us), false));
    }
    Ok(())
}

#[tokio::test]
async fn replies_edits_reactions_and_deletions_are_seen_by_both_in_the_order_they_were_made() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let ada = pair.ada_client.clone();
    let bob = pair.bob_client.clone();
    let c = pair.channel.clone();
    let mut key = || pair.keys.make();
    let exchange = async {
        let post = ada.post(&c, "Good morning", &key()).await?;
        let reply = bob.reply(&c, post.us, "Morning!", &key()).await?;
        ada.edit(&c, post.us, "Good morning, Bob", &key()).await?;
        bob.react(&c, post.us, "wave", &key()).await?;
        bob.unreact(&c, post.us, "wave", &key()).await?;
        bob.delete(&c, reply.us, &key()).await?;
        let foreign = refused(bob.edit(&c, post.us, "mine now", &key()).await)?;
        let missing = refused(ada.delete(&c, reply.us, &key()).await)?;
        anyhow::Ok((post, reply, foreign, missing))
    };
    let (post, reply, foreign, missing) = step("the talk", exchange).await??;
    assert_eq!(foreign, ("cant_update_message".to_owned(), "not_applied".to_owned()));
    assert_eq!(missing, ("message_not_found".to_owned(), "not_applied".to_owned()));
    let events = pair.common_events(&c, post.seq + 5).await?;
    let content = |text: &str| Some(Content { text: text.into(), ..Content::default() });
    let bodies: Vec<_> = events.iter().filter_map(|event| event.body.clone()).collect();
    let posted =
        |text, thread_us| proto::v1::Posted { content: content(text), thread_us, ..Default::default() };
    let reacted = proto::v1::Reacted { target_us: post.us, name: "wave".into() };
    let unreacted = proto::v1::Unreacted { target_us: post.us, name: "wave".into() };
    let edited = proto::v1::Edited {
        target_us: post.us,
        content: content("Good morning, Bob"),
        unfurled: false,
        edited_us: 0,
    };
    let expected = [
        Body::Posted(posted("Good morning", 0)),
        Body::Posted(posted("Morning!", post.us)),
        Body::Edited(edited),
        Body::Reacted(reacted),
        Body::Unreacted(unreacted),
        Body::Deleted(proto::v1::Deleted { target_us: reply.us, ..Default::default() }),
    ];
    assert_eq!(bodies, expected);
    Ok(())
}

#[tokio::test]
async fn direct_conversation_is_shared_by_both_users_and_hidden_from_others() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let carol = pair.node.person("carol").await?;
    let carol_client = pair.node.client(&carol).await?;
    let exchange = async {
        let by_ada = pair.ada_client.open(&[&pair.bob.id]).await?.channel;
        let by_bob = pair.bob_client.open(&[&pair.ada.id]).await?.channel;
        ensure!(by_ada == by_bob && by_ada.starts_with('D'), "{by_ada} {by_bob}");
        let first = pair.ada_client.post(&by_ada, "just us", &pair.keys.make()).await?;
        let last = pair.bob_client.post(&by_ada, "yes", &pair.keys.make()).await?;
        let seen = pair.common_events(&by_ada, last.seq).await?;
        let texts: Vec<_> = seen.iter().filter_map(text_of).collect();
        ensure!(texts == ["just us", "yes"] && first.seq < last.seq, "{texts:?}");
        let tried = [
            refused(carol_client.post(&by_ada, "hello?", &pair.keys.make()).await)?,
            refused(carol_client.range(&by_ada, 0, 10).await)?,
        ];
        let nothing = carol_client.follow(&[(&by_ada, 0)]).await?;
        ensure!(nothing.tails.is_empty(), "{nothing:?}");
        ensure!(carol_client.events(&by_ada).is_empty(), "carol saw something");
        anyhow::Ok(tried.map(|(code, _)| code))
    };
    let codes = step("the talk", exchange).await??;
    for code in codes {
        assert!(["channel_not_found", "not_in_channel"].contains(&&code[..]), "{code}");
    }
    Ok(())
}

#[tokio::test]
async fn typing_is_seen_by_others_and_leaves_no_trace() -> Result<()> {
    let pair = ClientPair::start().await?;
    (0..5).for_each(|_| pair.ada_client.typing(&pair.channel));
    let typed = |frame: &Say| matches!(frame, Say::Typed(_));
    let seen = step("typed", pair.bob_client.notices(1, typed)).await??;
    let expected =
        proto::v1::Typed { channel: pair.channel.clone(), user: pair.ada.id.clone(), thread_us: 0 };
    assert_eq!(seen, [Say::Typed(expected)]);
    assert_eq!(step("a pong", pair.ada_client.ping("after")).await??, "after");
    assert_eq!(step("a pong", pair.bob_client.ping("after")).await??, "after");
    let all = pair.bob_client.notices(1, typed).await?;
    assert_eq!(all.len(), 1, "the other four came too soon after the first");
    let none = pair.ada_client.range(&pair.channel, 0, 100).await?;
    assert!(none.events.iter().all(|event| matches!(event.body, Some(Body::Joined(_) | Body::Created(_)))));
    let own = pair.ada_client.notices(0, typed).await?;
    assert_eq!(own, [], "users do not receive their own typing indicators");
    Ok(())
}

#[tokio::test]
async fn a_read_mark_reaches_every_device_of_its_user_and_nobody_else() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let phone = pair.node.client_in(&pair.ada, WireForm::Json).await?;
    let own_log = format!("user:{}", pair.ada.id);
    let one = pair.keys.make();
    let two = pair.keys.make();
    let mark = async {
        let post = pair.bob_client.post(&pair.channel, "read me", &one).await?;
        pair.ada_client.mark(&pair.channel, post.us, &two).await?;
        let marked = |events: Vec<Event>| {
            events.into_iter().find_map(|event| match event.body {
                Some(Body::Marked(marked)) => Some(marked),
                _ => None,
            })
        };
        let mut devices = [phone.clone(), pair.ada_client.clone()];
        for device in &mut devices {
            while marked(device.events(&own_log)).is_none() {
                device.next_event().await?;
            }
            let marked = marked(device.events(&own_log));
            let position = marked.map(|marked| (marked.channel, marked.target_us, marked.seq));
            ensure!(position == Some((pair.channel.clone(), post.us, post.seq)), "{position:?}");
        }
        pair.common_events(&pair.channel, post.seq).await?;
        anyhow::Ok(())
    };
    step("the mark", mark).await??;
    assert_eq!(pair.bob_client.events(&own_log), []);
    Ok(())
}

#[tokio::test]
async fn each_mark_of_a_rapid_run_is_validated_and_gets_its_own_event() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let mut marks = Vec::new();
    for _ in 0..10 {
        let post = pair.bob_client.post(&pair.channel, "read me", &pair.keys.make()).await?;
        marks.push((post.us, pair.keys.make()));
    }
    marks[7].0 = 1;
    let ada = &pair.ada_client;
    let own_log = format!("user:{}", pair.ada.id);
    let mark = |number: usize| Box::pin(ada.mark(&pair.channel, marks[number].0, &marks[number].1));
    // The owner holds marks from the fourth on.
    let mut acks = vec![mark(0).await, mark(1).await, mark(2).await];
    acks.extend(step("the marks", futures::future::join_all((3..10).map(mark))).await?);
    assert!(format!("{:?}", acks[7]).contains("message_not_found"), "{:?}", acks[7]);
    for (number, ack) in acks.into_iter().enumerate().filter(|(number, _)| *number != 7) {
        let seq = ack?.seq;
        step("the event", ada.applied(&own_log, seq)).await??;
        let body =
            ada.events(&own_log).into_iter().find(|event| event.seq == seq).and_then(|event| event.body);
        assert!(matches!(body, Some(Body::Marked(marked)) if marked.target_us == marks[number].0));
        let again = mark(number).await?;
        assert_eq!((again.seq, again.retried), (seq, true));
    }
    Ok(())
}

#[tokio::test]
async fn member_receives_events_only_between_join_and_leave() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let carol = pair.node.person("carol").await?;
    let carol_client = pair.node.client(&carol).await?;
    let mut key = || pair.keys.make();
    let ada = &pair.ada_client;
    let c = &pair.channel;
    let exchange = async {
        let before = ada.post(c, "before", &key()).await?;
        let joined = carol_client.join(c, &key()).await?;
        let during = ada.post(c, "during", &key()).await?;
        carol_client.applied(c, during.seq).await?;
        let left = carol_client.leave(c, &key()).await?;
        ada.post(c, "after", &key()).await?;
        carol_client.applied(c, left.seq).await?;
        // Everything that the server sent before the pong has arrived when this returns.
        carol_client.ping("that was all").await?;
        ensure!(before.seq + 1 == joined.seq, "{} {}", before.seq, joined.seq);
        let seqs: Vec<u64> = carol_client.events(c).iter().map(|event| event.seq).collect();
        ensure!(seqs == [joined.seq, during.seq, left.seq], "carol saw {seqs:?}");
        let again = refused(carol_client.post(c, "let me in", &key()).await)?;
        ensure!(again.0 == "not_in_channel", "{again:?}");
        anyhow::Ok(())
    };
    step("the talk", exchange).await?
}

#[tokio::test]
async fn invalid_commands_get_specific_errors_and_change_nothing() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let ada = &pair.ada_client;
    let c = &pair.channel;
    let tail = step("a page", ada.range(c, 0, 1)).await??.tail;
    let long = "x".repeat(40_001);
    let spaced = "a key with spaces";
    let old = pair.keys.at(1_600_000_000_000);
    let one = pair.keys.make();
    let two = pair.keys.make();
    let three = pair.keys.make();
    let tried = [
        (ada.post(c, &long, &one).await, "msg_too_long"),
        (ada.post(c, "", &two).await, "no_text"),
        (ada.post("C0NOWHERE00", "hi", &three).await, "channel_not_found"),
        (ada.post("nonsense", "hi", &three).await, "channel_not_found"),
        (ada.post(c, "hi", spaced).await, "invalid_idempotency_key"),
        (ada.post(c, "hi", &old).await, "idempotency_key_too_old"),
        (ada.reply(c, 12, "hi", &three).await, "thread_not_found"),
        (ada.react(c, 12, "wave", &three).await, "message_not_found"),
    ];
    for (result, code) in tried {
        let state = if code == "idempotency_key_too_old" { "unknown" } else { "not_applied" };
        assert_eq!(refused(result)?, (code.to_owned(), state.to_owned()));
    }
    assert_eq!(step("a page", ada.range(c, 0, 1)).await??.tail, tail);
    Ok(())
}
