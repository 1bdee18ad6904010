//! Tests the folds with valid logs, and with one corruption for each way in which a log can be invalid.

use super::samples::*;
use super::*;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{self, Content, ConversationKind, MessageKind};

/// Replaces one event's sender and body, and returns the fold's error.
fn error_with<T>(
    of: impl Fn(&[Event]) -> Result<T, String>,
    mut events: Vec<Event>,
    seq: usize,
    sender: &str,
    body: Body,
) -> String {
    let event = &mut events[seq - 1];
    event.sender = sender.to_owned();
    event.body = Some(body);
    of(&events).err().expect("the corrupt log is rejected")
}

#[test]
fn folds_valid_conversation_log() {
    let events = conversation_events();
    let fold = ConversationFold::of(&events).unwrap();
    assert_eq!(fold.check_redactions(&events), Ok(()));
    let row = &fold.row;
    assert_eq!((row.name.as_str(), &row.previous_names[..]), ("lounge", &["general".to_owned()][..]));
    assert_eq!((row.topic.as_str(), row.topic_us, row.purpose_by.as_str()), ("tea", us(14), "UANN"));
    assert!(!row.archived);
    assert_eq!(fold.members.keys().collect::<Vec<_>>(), [&user_id("UANN"), &user_id("UBOB")]);
    assert_eq!(fold.moves[&user_id("UEVE")], (9, Some(16)));
    assert_eq!(fold.redacted.iter().copied().collect::<Vec<_>>(), [11, 19]);
    assert_eq!(fold.tail(), 21);
    let shown: Vec<u64> = fold.timeline().iter().map(|row| row.seq).collect();
    assert_eq!(shown, [2, 4, 9, 10, 13, 14, 15, 16, 17, 18, 19]);
    let first = fold.message(us(2)).unwrap();
    assert_eq!((first.content, first.reply_count, first.latest_reply_us), (content("hello all"), 2, us(4)));
    assert_eq!(first.body_seqs, [2, 8]);
    assert_eq!(fold.thread(us(2)).iter().map(|row| row.seq).collect::<Vec<_>>(), [3, 4]);
    assert_eq!(fold.reactions(us(2))["tada"], [user_id("UBOB")]);
    assert_eq!(fold.message(us(19)).unwrap().kind(), MessageKind::Tombstone);
    assert_eq!(fold.message(us(11)), None);
}

#[test]
fn unread_counts_include_deleted_messages() {
    let fold = ConversationFold::of(&conversation_events()).unwrap();
    let counted = |seq| (unread(&fold, seq), broadcasts(&fold, seq));
    assert_eq!(
        [0, 2, 3, 4, 10, 11, 21].map(counted),
        [(5, 3), (4, 3), (4, 3), (3, 2), (2, 1), (1, 0), (0, 0)]
    );
}

#[test]
fn rejects_bad_seqs_timestamps_and_counts() {
    let broken = |corrupt: fn(&mut Vec<Event>)| {
        let mut events = conversation_events();
        corrupt(&mut events);
        ConversationFold::of(&events).unwrap_err()
    };
    assert_eq!(broken(|events| drop(events.remove(4))), "seq 6 appears where seq 5 is expected");
    assert_eq!(broken(|events| events[5].us = 1005), "seq 6 has timestamp 1005, which is not after 1005");
    assert_eq!(broken(|events| events[5].body = None), "seq 6 has no body");
    assert_eq!(broken(|events| events[3].countable = 1), "seq 4 has message count 1, expected 2");
    assert_eq!(broken(|events| events[3].broadcast = 0), "seq 4 has broadcast count 0, expected 1");
    assert_eq!(broken(|events| events[10].broadcast = 4), "seq 11 has broadcast count 4, expected 3");
}

#[test]
fn rejects_unauthorized_senders() {
    let bent = |seq, sender, body| error_with(ConversationFold::of, conversation_events(), seq, sender, body);
    assert_eq!(bent(2, "UEVE", post("x", 0, false)), "seq 2 is from non-member UEVE");
    assert_eq!(bent(9, "UEVE", join("UTOM", "UEVE")), "seq 9 is from non-member UEVE");
    assert_eq!(bent(18, "UANN", react(2)), "seq 18 is from UANN in an archived conversation");
    assert_eq!(bent(18, "UANN", leave("UBOB")), "seq 18 is from UANN in an archived conversation");
    assert_eq!(bent(2, "", post("x", 0, false)), "seq 2 is a message without a sender");
    assert_eq!(bent(8, "UBOB", edit(2, "x")), "seq 8 is an edit by UBOB of a message by UANN");
    assert_eq!(bent(12, "UBOB", delete(11)), "seq 12 is a deletion by UBOB of a message by UANN");
    let mut kicked = conversation_events()[..15].to_vec();
    kicked.extend(log(vec![("UANN", leave("UEVE"))], &[]));
    kicked[15].seq = 16;
    kicked[15].us = us(16);
    kicked[15].countable = 4;
    kicked[15].broadcast = 3;
    assert!(ConversationFold::of(&kicked).is_ok(), "a member may remove another member");
    let invalid_user = bent(9, "", join("eve", ""));
    assert!(
        invalid_user.starts_with("seq 9 has an invalid user ID: \"eve\" is not a user id"),
        "{invalid_user}"
    );
    let mut closed = conversation_events();
    let Some(Body::Created(created)) = &mut closed[0].body else { panic!("expected a creation event") };
    created.kind = ConversationKind::Private.into();
    assert_eq!(ConversationFold::of(&closed).unwrap_err(), "seq 9 is from non-member UEVE");
}

#[test]
fn rejects_invalid_conversation_events() {
    let bent = |seq, sender, body| error_with(ConversationFold::of, conversation_events(), seq, sender, body);
    let again = Body::Created(v1::Created::default());
    assert_eq!(bent(5, "", again), "seq 5 repeats or precedes the conversation's creation");
    assert_eq!(bent(1, "", react(2)), "seq 1 repeats or precedes the conversation's creation");
    assert_eq!(bent(3, "UBOB", post("x", 1, false)), "seq 3 replies to a missing message");
    assert_eq!(bent(4, "UBOB", post("x", 3, true)), "seq 4 has a reply as its thread parent");
    assert_eq!(bent(13, "UANN", edit(11, "x")), "seq 13 edits a missing message");
    assert_eq!(bent(13, "UEVE", edit(9, "x")), "seq 13 edits a system message or tombstone");
    assert_eq!(bent(13, "UANN", delete(11)), "seq 13 deletes a missing message");
    assert_eq!(bent(13, "UANN", react(11)), "seq 13 reacts to a missing message");
    assert_eq!(bent(7, "UBOB", react(2)), "seq 7 duplicates a reaction by UBOB");
    assert_eq!(bent(8, "UANN", unreact(2)), "seq 8 removes a missing reaction");
    assert_eq!(bent(8, "UANN", unreact(3)), "seq 8 removes a missing reaction");
    assert_eq!(bent(9, "UANN", join("UBOB", "UANN")), "seq 9 adds existing member UBOB");
    assert_eq!(bent(16, "", leave("UTOM")), "seq 16 removes non-member UTOM");
    assert_eq!(bent(18, "", Body::Archived(v1::Archived {})), "seq 18 archives an archived conversation");
    assert_eq!(bent(16, "", Body::Unarchived(v1::Unarchived {})), "seq 16 unarchives an active conversation");
    assert_eq!(bent(16, "", mark(1, 0, 0)), "seq 16 is not valid in a conversation log");
    let mut late = conversation_events();
    late.extend(log(vec![("UANN", post("x", 19, false)), ("UANN", delete(19))], &[]));
    late[21].seq = 22;
    late[21].us = us(22);
    let mut emptied = late[..22].to_vec();
    emptied.insert(
        21,
        v1::Event { seq: 22, us: us(22), sender: "UANN".into(), body: Some(delete(20)), ..late[20].clone() },
    );
    emptied[22].seq = 23;
    emptied[22].us = us(23);
    assert_eq!(ConversationFold::of(&emptied).unwrap_err(), "seq 23 replies to a tombstone without replies");
    late.remove(21);
    late[21].seq = 22;
    late[21].us = us(22);
    late[21].sender = "UBOB".into();
    assert_eq!(ConversationFold::of(&late).unwrap_err(), "seq 22 deletes a missing message");
}

#[test]
fn rejects_wrong_redactions() {
    let mut events = conversation_events();
    let fold = ConversationFold::of(&events).unwrap();
    events[10].body = Some(post("oops", 0, false));
    assert_eq!(fold.check_redactions(&events).unwrap_err(), "seq 11 still has deleted content");
    let mut events = conversation_events();
    let gone = Some(Content { redacted: true, ..Content::default() });
    events[7].body =
        Some(Body::Edited(v1::Edited { target_us: us(2), content: gone, unfurled: false, edited_us: 0 }));
    assert_eq!(fold.check_redactions(&events).unwrap_err(), "seq 8 is redacted but was not deleted");
    events[1].body = Some(post("hello", 0, false));
    assert_eq!(fold.check_redactions(&events).unwrap_err(), "seq 2 still has an earlier version");
}

#[test]
fn folds_valid_user_log() {
    let user_fold = UserFold::of(&user_events()).unwrap();
    assert_eq!(user_fold.owner.as_deref(), Some("UANN"));
    let first = user_fold.joined[&channel("C1")];
    let second = user_fold.joined[&channel("C2")];
    assert_eq!((first.seq, first.left, first.left_seq), (20, false, 0));
    assert_eq!((second.seq, second.left, second.left_seq), (7, true, 7));
    assert_eq!(user_fold.marks[&channel("C1")].seq, 4);
    assert_eq!(user_fold.mentions[&channel("C1")].iter().collect::<Vec<_>>(), [&us(10)]);
    assert_eq!((user_fold.tokens["h"].revoked, user_fold.tokens["i"].revoked), (true, false));
}

#[test]
fn rejects_invalid_user_events() {
    let events = user_events();
    let of = |seq: usize| events[seq - 1].body.clone().unwrap();
    let bent = |seq, sender, body| error_with(UserFold::of, user_events(), seq, sender, body);
    assert_eq!(bent(3, "UBOB", of(3)), "seq 3 is from UBOB in the log of UANN");
    assert_eq!(bent(7, "", of(1)), "seq 7 joins C1 at 1, but 16 is already recorded");
    assert_eq!(bent(7, "", of(5)), "seq 7 leaves C1 twice");
    let early = Body::ConversationLeft(v1::ConversationLeft { channel: "C1".into(), seq: 1 });
    assert_eq!(bent(5, "", early), "seq 5 leaves C1 at 1, not after the join at 1");
    assert_eq!(bent(1, "", of(2)), "seq 1 marks C1 for a non-member");
    assert_eq!(bent(6, "UANN", of(2)), "seq 6 marks C1 for a non-member");
    assert_eq!(bent(3, "UANN", of(2)), "seq 3 marks C1 at its current position");
    assert_eq!(bent(4, "", of(3)), "seq 4 duplicates the mention at 1010 of C1");
    assert_eq!(bent(5, "", of(4)), "seq 5 issues an existing token");
    assert_eq!(bent(2, "UANN", of(8)), "seq 2 revokes a token that was never issued");
    assert_eq!(bent(2, "UANN", react(1)), "seq 2 is not valid in a user log");
    let nowhere = Body::Mentioned(v1::Mentioned { channel: "c1".into(), target_us: 1 });
    assert!(bent(3, "", nowhere).starts_with("seq 3 has an invalid conversation ID"));
    let mut counted = user_events();
    counted[2].countable = 1;
    assert_eq!(
        UserFold::of(&counted).unwrap_err(),
        "seq 3 has unread counts (1, 0) in a log that tracks none"
    );
}

#[test]
fn folds_valid_workspace_log() {
    let workspace_fold = WorkspaceFold::of(&workspace_events()).unwrap();
    assert_eq!(workspace_fold.workspace.as_ref().map(|row| row.name.as_str()), Some("Test"));
    assert_eq!(workspace_fold.users.len(), 2);
    let names: Vec<(&str, &str)> =
        workspace_fold.names.iter().map(|(name, id)| (name.as_str(), id.as_str())).collect();
    assert_eq!(names, [("general", "C3"), ("lounge", "C1"), ("random", "C2")]);
    let first = &workspace_fold.conversations[&channel("C1")];
    assert_eq!((first.name(), first.creator.as_str(), first.created_us), ("lounge", "UANN", us(4)));
    for (followed, names) in [(0, &["general", "lounge"][..]), (5, &["general", "lounge"]), (6, &["lounge"])]
    {
        assert_eq!(first.names_after(followed).collect::<Vec<_>>(), names, "after {followed}");
    }
}

#[test]
fn rejects_invalid_workspace_events() {
    let events = workspace_events();
    let of = |seq: usize| events[seq - 1].body.clone().unwrap();
    let bent = |seq, body| error_with(WorkspaceFold::of, workspace_events(), seq, "", body);
    assert_eq!(bent(2, of(1)), "seq 2 repeats or precedes the workspace's creation");
    assert_eq!(bent(1, of(2)), "seq 1 repeats or precedes the workspace's creation");
    assert_eq!(bent(3, added("UANN", "tom", "")), "seq 3 adds UANN again");
    assert_eq!(bent(3, added("UBOB", "Ann", "")), "seq 3 gives UBOB the name Ann of UANN");
    assert_eq!(
        bent(3, added("UBOB", "bob", "ANN@example.org")),
        "seq 3 gives UBOB the email address of UANN"
    );
    let by_outsider = opened("C2", "random", PUBLIC, "UEVE");
    assert_eq!(bent(5, by_outsider), "seq 5 adds unknown user UEVE to C2");
    assert_eq!(bent(5, opened("C1", "random", PUBLIC, "UANN")), "seq 5 adds C1 again");
    let taken = opened("C2", "general", PUBLIC, "UANN");
    assert_eq!(bent(5, taken), "seq 5 gives C2 the name \"general\" of C1");
    let taken = renamed("C1", "random", PUBLIC);
    assert_eq!(bent(6, taken), "seq 6 gives C1 the name \"random\" of C2");
    assert_eq!(bent(6, renamed("C9", "x", PUBLIC)), "seq 6 renames unknown conversation C9");
    assert_eq!(bent(6, renamed("C1", "general", PUBLIC)), "seq 6 renames C1 to its current name general");
    let closed = renamed("C1", "x", ConversationKind::Private);
    assert_eq!(bent(6, closed), "seq 6 gives C1 kind Private, expected Public");
    assert_eq!(bent(6, react(1)), "seq 6 is not valid in a workspace log");
}

/// Folds the items of these events.
fn items_of(events: &[Event]) -> Result<Items, String> {
    let mut items = Items::default();
    events.iter().try_for_each(|event| items.apply(event)).map(|()| items)
}

#[test]
fn updated_item_keeps_its_creator() {
    let items = items_of(&item_log()[..3]).unwrap();
    let emoji = &items.0[&(v1::ItemKind::Emoji, "tada".to_owned())];
    assert_eq!((emoji.creator.as_str(), emoji.created_us), ("UANN", us(2)));
    assert_eq!((emoji.updater.as_str(), emoji.updated_us), ("UBOB", us(3)));
    assert_eq!(items_of(&item_log()).unwrap().0.len(), 1, "the pin remains");
}

#[test]
fn rejects_invalid_item_events() {
    let of = |seq: usize| item_log()[seq - 1].body.clone().unwrap();
    let bent = |seq, body| error_with(items_of, item_log(), seq, "UBOB", body);
    assert!(bent(3, of(2)).starts_with("seq 3 has creator (\"\", 0) for"), "{}", bent(3, of(2)));
    assert!(bent(2, of(3)).starts_with("seq 2 has creator (\"UANN\", 1002) for"));
    assert!(bent(2, of(4)).starts_with("seq 2 drops"), "{}", bent(2, of(4)));
    assert_eq!(bent(2, react(1)), "seq 2 is not an item event");
}

/// Returns a log in which Ann schedules a message for the time of the third event, and it is posted.
fn scheduled_log() -> Vec<Event> {
    let message = v1::Scheduled { post_at_us: us(3), ..v1::Scheduled::default() };
    let stored = store_item("Q1", What::Scheduled(message.clone()));
    let item = v1::ItemRow {
        creator: "UANN".into(),
        created_us: us(1),
        updater: "UANN".into(),
        updated_us: us(1),
        what: Some(What::Scheduled(message)),
    };
    let fell = v1::FellDue { id: "Q1".into(), item: Some(item), left: None };
    let settled = v1::Settled { seq: 3, ..v1::Settled::default() };
    let bodies = vec![
        ("UANN", stored),
        ("", Body::TokenIssued(v1::TokenIssued::default())),
        ("", Body::FellDue(fell)),
        ("", Body::Settled(settled)),
    ];
    log(bodies, &[])
}

#[test]
fn timer_is_pending_until_due_and_then_until_settled() {
    let due = |events: usize| {
        UserFold::of(&scheduled_log()[..events]).unwrap().due().into_iter().collect::<Vec<_>>()
    };
    assert_eq!(due(2), [("19:Q1".to_owned(), us(3))]);
    assert_eq!(due(3), [("unsettled:3".to_owned(), 0)]);
    assert_eq!(due(4), []);
    let of = |seq: usize| scheduled_log()[seq - 1].body.clone().unwrap();
    let bent = |seq, body| error_with(UserFold::of, scheduled_log(), seq, "", body);
    assert!(bent(2, of(3)).starts_with("seq 2 precedes the due time of"), "{}", bent(2, of(3)));
    assert_eq!(bent(3, of(4)), "seq 3 settles 3, which is not pending");
    assert!(bent(1, of(3)).starts_with("seq 1 fires an item that differs from"), "{}", bent(1, of(3)));
}
