//! Event visibility: an event reaches only users who were members at its `seq`, and deleted content reaches no one.

use super::{follow, mentions, ping, post_and_receive, unfollow};
use crate::prelude::in_process::*;
use actors_conversations::create_conversation;
use proto::v1::JoinedRow;
use proto::v1::server_frame::Frame as Say;

pub(super) fn content_of(event: &Event) -> Option<Content> {
    match &event.body {
        Some(Body::Posted(posted)) => posted.content.clone(),
        Some(Body::Edited(edited)) => edited.content.clone(),
        _ => None,
    }
}

#[test]
fn a_deleted_message_is_not_replayed_though_its_channel_is_hot() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let secret = node.post_as("ann", &channel, "secret").await;
        node.apply("ann", &channel, edit_op(secret.us, "still secret")).await;
        node.post_as("ann", &channel, "no secret").await;
        let gone = node.apply("ann", &channel, Operation::Delete { target_us: secret.us }).await;
        let mut bob = node.connect("bob", &[(&channel, 1)]).await;
        let events = bob.events(&channel, gone.seq).await;
        assert_eq!(seqs_of(&events), [2, 3, 4, 5], "redacted events keep their positions");
        let contents: Vec<_> = events.iter().filter_map(content_of).collect();
        let redacted = Content { redacted: true, ..Content::default() };
        assert_eq!(contents[..2], [redacted.clone(), redacted]);
        assert_eq!(contents[2].text, "no secret");
    });
}

#[test]
fn a_hot_channel_replays_no_earlier_version_in_any_event_or_context() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let target_us = node.post_as("ann", &channel, "secret").await.us;
        let preview = |text| format!(r#"[{{"from_url":"https://a/","text":"{text}"}}]"#);
        let unfurl = |text| Operation::Unfurl { target_us, attachments: preview(text) };
        for verb in [
            Operation::React { target_us, name: "eyes".into() },
            reply_op(target_us, "reply", true),
            edit_op(target_us, "another secret"),
            edit_op(target_us, "public"),
            unfurl("secret"),
            unfurl("preview"),
        ] {
            node.apply("ann", &channel, verb).await;
        }
        let cached = node.context.router.read(&node.log(&channel), 1, 100).await.unwrap().events;
        assert!(!format!("{cached:?}").contains("secret"), "{cached:?}");
        let stored = node.store.log(&node.log(&channel), 1, 100).await.unwrap().events;
        let current = Content { attachments: preview("preview"), ..text_content("public") };
        let gone = Content { redacted: true, ..Content::default() };
        // The author's last edit remains, because it marks the message as edited.
        let expected =
            [&current, &text_content("reply"), &gone, &current, &gone, &current].map(Content::clone);
        assert_eq!(Vec::from_iter(stored.iter().filter_map(content_of)), expected);
        let replayed = Vec::from_iter(cached.iter().filter_map(|delivery| content_of(&delivery.event)));
        assert_eq!(replayed, expected);
    });
}

/// Waits until bob's user log has a membership row that matches `of`. Returns the log's name and tail.
async fn wait_for_membership(node: &LocalNode, of: impl Fn(&JoinedRow) -> bool) -> (String, u64) {
    let has_row = async || node.joined("bob").await.iter().any(|(_, row)| of(row));
    node.until("bob's user log has the membership", has_row).await;
    let own = node.user_log("bob");
    let (_, head) = node.store.head(&own).await.unwrap().unwrap();
    (own.channel.to_string(), head.tail)
}
pub(super) async fn wait_for_leave(node: &LocalNode) -> (String, u64) {
    wait_for_membership(node, |row| row.left).await
}

/// Removes bob's member row with a post, so that the conversation's log has no event of his leave. A failover to a
/// standby can leave a log like that.
#[derive(Clone)]
struct LeaveWithoutEvent;

impl StoreHook for LeaveWithoutEvent {
    fn append(
        &self,
        append: &Append,
        store: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        let mut append = append.clone();
        if append.events.iter().filter_map(content_of).any(|content| content.text == "bob is gone") {
            append.views.push(ViewWrite::MemberGone { user: user_id("bob") });
        }
        store.append(append).map(Some).boxed()
    }
}

#[test]
fn a_leave_that_only_the_users_log_holds_ends_the_subscription() {
    LocalNode::run_with_hook(LocalNode::config(), &LeaveWithoutEvent, async |node| {
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        // The session's cursor is either at the leave or beyond it.
        for (name, posts_after_leave) in [("at", 0), ("beyond", 1)] {
            let channel = node.channel_of(name, &["ann", "bob"]).await;
            let mut ann = node.connect("ann", &[]).await;
            let mut bob = node.connect("bob", &[]).await;
            let seq = node.post_as("ann", &channel, "bob is gone").await.seq;
            for _ in 0..posts_after_leave {
                node.post_as("ann", &channel, "before the session can know").await;
            }
            let cursor = seq + posts_after_leave;
            bob.events(&channel, cursor).await;

            let own = node.user_log("bob");
            let leave = Operation::NoteLeft { channel: channel.parse().unwrap(), seq };
            let noted = node.context.execute(own.clone(), Command::system(name, leave)).await.unwrap();
            bob.events(&own.channel.to_string(), noted.seq).await;

            post_and_receive(node, &mut ann, &channel, "not for bob").await;
            post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
            assert_eq!(bob.received(&channel).last().map(|event| event.seq), Some(cursor), "{name}");
        }
    });
}

#[test]
fn former_member_replays_only_their_membership_period() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.post_as("ann", &channel, "before").await;
        let joined = node.apply("ann", &channel, Operation::Invite { user: user_id("bob") }).await;
        node.post_as("ann", &channel, "with bob").await;
        let left = node.apply("bob", &channel, Operation::Leave).await;
        node.post_as("ann", &channel, "after").await;
        wait_for_leave(node).await;
        let mut bob = node.connect("bob", &[(&channel, 0)]).await;
        assert_eq!(seqs_of(&bob.events(&channel, left.seq).await), Vec::from_iter(joined.seq..=left.seq));
        let mut ann = node.connect("ann", &[]).await;
        post_and_receive(node, &mut ann, &channel, "long after").await;
        post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
        assert_eq!(bob.received(&channel).last().map(|event| event.seq), Some(left.seq));
    });
}

#[test]
fn lagging_user_who_rejoined_gets_both_membership_periods_and_nothing_between() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let mut bob = node.connect("bob", &[]).await;
        bob.stop_reading();
        for _ in 0..1000 {
            node.post_as("ann", &channel, "flood").await;
        }
        let left = node.apply("bob", &channel, Operation::Leave).await;
        node.post_as("ann", &channel, "not for bob").await;
        let back = node.apply("bob", &channel, Operation::Join).await;
        let last = node.post_as("ann", &channel, "for bob").await;
        wait_for_membership(node, |row| !row.left && row.seq == back.seq).await;
        bob.read_again();
        let seqs = seqs_of(&bob.events(&channel, last.seq).await);
        assert_eq!(seqs, (2..=left.seq).chain(back.seq..=last.seq).collect::<Vec<_>>());
        assert!(bob.lagged > 0, "the queue was bounded, so it must have overflowed");
    });
}

#[test]
fn former_member_who_subscribes_twice_gets_events_once() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let mut bob = node.connect("bob", &[]).await;
        let began = node.post_as("ann", &channel, "heard at once").await.seq;
        bob.events(&channel, began).await;
        bob.send(unfollow(&channel)).await;
        ping(&mut bob).await;
        node.post_as("ann", &channel, "missed").await;
        let left = node.apply("bob", &channel, Operation::Leave).await.seq;
        wait_for_leave(node).await;
        bob.request(follow(&channel, began)).await;
        bob.events(&channel, left).await;
        let again = bob.request(follow(&channel, began)).await;
        assert!(matches!(&again, Say::Following(following) if following.tails.is_empty()), "{again:?}");
        post_and_receive(node, &mut bob, &fence, "heard later than anything of the other").await;
        let seqs = seqs_of(&bob.received(&channel));
        assert!(seqs.is_sorted_by(|one, next| one < next), "{seqs:?}");
        // After unsubscribing, the client may request the same events again.
        bob.send(unfollow(&channel)).await;
        bob.request(follow(&channel, began)).await;
        node.until("it is shown again", async || {
            ping(&mut bob).await;
            bob.received(&channel).iter().filter(|event| event.seq == left).count() == 2
        })
        .await;
    });
}

#[test]
fn a_mention_reaches_members_only() {
    LocalNode::run(async |node| {
        // An event's follow-ups run in order of user id, so abe would be notified before bob.
        node.create_workspace(&node.workspace, &["abe"]).await;
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let text = format!("<@{}> <@{}>", user_id("abe"), user_id("bob"));
        let posted = node.post_as("ann", &channel, &text).await;
        node.until("bob is notified", async || mentions(node, "bob", posted.us).await > 0).await;
        assert_eq!(mentions(node, "abe", posted.us).await, 0, "abe is not in the channel");
    });
}

#[test]
fn private_conversation_names_are_visible_only_to_members() {
    LocalNode::run(async |node| {
        let channel = ConversationId::parse(&node.context.mint('C')).unwrap();
        node.open_conversation(channel.as_str(), "takeover", ConversationKind::Private, &["ann"]).await;
        let log = Context::workspace(&node.workspace);
        let rename = Operation::RenameConversation { channel: channel.clone(), name: "takeover-2".into() };
        let renamed = node.system(log.clone(), rename).await.unwrap();
        create_conversation::run_follow_ups(&node.context, log.clone(), renamed.clone()).await.unwrap();
        let own = log.channel.to_string();
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        let events = bob.events(&own, renamed.seq).await;
        assert_eq!(events.len() as u64, renamed.seq - 1, "the log stays dense for everybody");
        let text = format!("{events:?}");
        assert!(!text.contains("takeover") && !text.contains(channel.as_str()), "{text}");
        let mut ann = node.connect("ann", &[(channel.as_str(), 0)]).await;
        let events = ann.events(channel.as_str(), 2).await;
        assert!(matches!(&events[0].body, Some(Body::Renamed(renamed)) if renamed.name == "takeover-2"));
    });
}

#[test]
fn leave_applies_to_new_connections_before_the_user_log_has_it() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.connect("bob", &[]).await; // Waits until bob's user log has both joins.
        held.set_mode(AppendMode::Wait);
        let left = node.apply("bob", &channel, Operation::Leave).await;
        let mut bob = node.connect("bob", &[(&channel, left.seq)]).await;
        assert!(!bob.follows(&channel), "the member rows take precedence over bob's lagging user log");
        held.set_mode(AppendMode::Pass);
        let (own, known) = wait_for_leave(node).await;
        bob.events(&own, known).await;
        let mut ann = node.connect("ann", &[]).await;
        post_and_receive(node, &mut ann, &channel, "not for bob").await;
        post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
        assert_eq!(bob.received(&channel), []);
    });
}

/// Connects bob with the given cursors, and makes him leave while the member rows are being read. Passes the events he
/// received, his starting position and the `seq` of the leave to `check`.
fn leave_during_handshake(cursors: &[u64], check: fn(&[Event], Option<u64>, u64)) {
    let late = ReadFaults::default();
    LocalNode::run_with_hook(LocalNode::config(), &late, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.connect("bob", &[]).await; // Waits until bob's user log has both joins.
        late.set(&["memberships"], ReadFault::Wait);
        let leaves = async {
            node.until("the rows are read", async || late.was_hit()).await;
            let left = node.apply("bob", &channel, Operation::Leave).await;
            let known = wait_for_leave(node).await;
            late.clear();
            (left.seq, known)
        };
        let cursors: Vec<_> = cursors.iter().map(|seq| (channel.as_str(), *seq)).collect();
        let (mut bob, (left, (own, known))) = join(node.connect("bob", &cursors), leaves).await;
        bob.events(&own, known).await;
        // The session acts on the event before it responds to the next request.
        ping(&mut bob).await;
        node.post_as("ann", &channel, "not for bob").await;
        post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
        check(&bob.received(&channel), bob.start_position(&channel), left);
    });
}

#[test]
fn leave_during_handshake_is_the_last_event_delivered() {
    leave_during_handshake(&[], |received, began, left| {
        assert_eq!(began, Some(left - 1), "the rows are read when the tail is known");
        assert_eq!(seqs_of(received), [left]);
    });
}

#[test]
fn leave_is_the_last_event_delivered_for_a_cursor_beyond_the_tail() {
    leave_during_handshake(&[1000], |received, began, left| {
        assert_eq!(began, Some(left - 1), "the end is read before the rows");
        assert_eq!(seqs_of(received), [left]);
    });
}

#[test]
fn late_join_event_does_not_undo_an_unsubscribe() {
    let late = ReadFaults::default();
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &late, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let (own, known) = wait_for_membership(node, |row| row.seq > 0).await;
        late.set(&["log"], ReadFault::Wait);
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        node.until("bob's own log is read", async || late.was_hit()).await;
        bob.send(unfollow(&channel)).await;
        ping(&mut bob).await;
        late.clear();
        bob.events(&own, known).await;
        ping(&mut bob).await;
        node.post_as("ann", &channel, "put aside").await;
        post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
        assert_eq!(bob.received(&channel), []);
        // A newer membership is subscribed to again.
        node.apply("bob", &channel, Operation::Leave).await;
        let back = node.apply("bob", &channel, Operation::Join).await;
        assert_eq!(bob.events(&channel, back.seq).await.len(), 1);
    });
}

#[test]
fn unsubscribe_before_the_join_event_prevents_the_subscription() {
    let late = ReadFaults::default();
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &late, async |node| {
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let channel = node.channel_of("team", &["ann"]).await;
        node.channel_of("other", &["ann", "bob"]).await;
        let heads = async || wait_for_membership(node, |row| row.seq > 0).await;
        node.until("bob's user log has both joins", async || heads().await.1 == 2).await;
        let (own, _) = heads().await;
        late.set(&["log"], ReadFault::Wait);
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        node.until("bob's own log is read", async || late.was_hit()).await;
        node.apply("bob", &channel, Operation::Join).await;
        bob.send(unfollow(&channel)).await;
        ping(&mut bob).await;
        let (own, known) = wait_for_membership(node, |row| row.seq > 1).await;
        late.clear();
        bob.events(&own, known).await;
        ping(&mut bob).await;
        node.post_as("ann", &channel, "put aside").await;
        post_and_receive(node, &mut bob, &fence, "heard later than the other").await;
        assert_eq!(bob.received(&channel), []);
    });
}

#[test]
fn many_joins_at_once_are_checked_with_one_read() {
    const JOINS: usize = 20;
    let late = ReadFaults::default();
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &late, async |node| {
        node.channel_of("first", &["ann", "bob"]).await;
        node.channel_of("second", &["ann", "bob"]).await;
        let mut channels = Vec::new();
        for number in 0..JOINS {
            channels.push(node.channel_of(&format!("team-{number}"), &["ann"]).await);
        }
        let own_log = async || wait_for_membership(node, |row| row.seq > 0).await;
        node.until("bob's user log has both joins", async || own_log().await.1 == 2).await;
        let (own, _) = own_log().await;

        // The joins pile up while the session waits for bob's own log.
        late.set(&["log"], ReadFault::Wait);
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        node.until("bob's own log is read", async || late.was_hit()).await;
        let mut joins = Vec::new();
        for channel in &channels {
            joins.push(node.apply("bob", channel, Operation::Join).await.seq);
        }
        let tail = 2 + JOINS as u64;
        node.until("bob's user log has all joins", async || own_log().await.1 == tail).await;

        late.counts.take();
        late.clear();
        bob.events(&own, tail).await;
        for (channel, seq) in channels.iter().zip(joins) {
            assert_eq!(seqs_of(&bob.events(channel, seq).await), [seq]);
        }
        let reads = late.counts.take();
        assert_eq!((reads.get("member"), reads.get("memberships")), (None, Some(&1)), "{reads:?}");
    });
}
