//! Import tests: times, threads and duplicates.

use super::*;
use proto::v1::event::Body;
use proto::v1::{Created, Joined, MessageKind, Posted, Reacted, TopicSet};

fn posted(thread_us: Micros, text: &str) -> Body {
    Body::Posted(Posted { content: Some(content(text)), thread_us, ..Posted::default() })
}

/// Returns an imported conversation that was created at time 100, with Ann and Bob as members.
fn imported_conversation(rows_max: usize) -> ConversationFixture {
    let mut fixture = ConversationFixture::uncreated(rows_max);
    fixture.row = Some(ConversationRow { created_us: 100, ..ConversationRow::default() });
    let members = vec!["UANN".into(), "UBOB".into()];
    let created = Created { name: "old".into(), kind: ConversationKind::Public.into(), members };
    assert_eq!(fixture.import("", (100, 0), Body::Created(created)), Ok(100));
    fixture
}

impl ConversationFixture {
    fn import(
        &mut self,
        by: &str,
        (at_us, after_us): (Micros, Micros),
        what: Body,
    ) -> Result<Micros, &'static str> {
        let verb = Operation::Import { at_us, after_us, what: Box::new(what) };
        self.run(Command { sender: UserId::parse(by).ok(), ..Command::system("", verb) })
    }
}

#[test]
fn imports_message_once_at_its_original_time() {
    let mut fixture = imported_conversation(1);
    assert_eq!(fixture.import("UGONE", (200, 0), posted(0, "a")), Ok(200));
    assert_eq!(fixture.import("UANN", (300, 200), posted(200, "b")), Ok(300));
    assert_eq!(fixture.parent(200), (1, 300));
    for again in [200, 300] {
        assert_eq!(fixture.import("UANN", (again, 0), posted(0, "a")), Ok(0), "already imported");
    }
    assert_eq!(fixture.import("UANN", (250, 0), posted(0, "between")), Err("history_is_newer"));
    assert_eq!(fixture.rows.len(), 2);
}

#[test]
fn a_removal_follows_the_history_until_somebody_writes() {
    let mut fixture = imported_conversation(100);
    let removal = |verb: Operation| super::super::import::after_history(&verb).unwrap();
    for us in [200, 300] {
        fixture.import("UANN", (us, 0), posted(0, "a")).unwrap();
    }
    assert!(fixture.rows[&200].imported);
    assert_eq!(fixture.system(removal(delete(200))), Ok(301));
    assert_eq!(fixture.system(removal(Operation::Kick { user: user("UBOB") })), Ok(302));
    assert_eq!(fixture.import("UANN", (400, 0), posted(0, "b")), Ok(400));
    let live = fixture.run_as("UANN", post("hello")).unwrap();
    assert!(!fixture.rows[&live].imported);
    fixture.system(removal(delete(300))).unwrap();
    assert!(fixture.conversation.ends_with_live_event, "a later import must see that the channel is in use");
}

#[test]
fn out_of_order_import_must_be_retried() {
    let mut fixture = imported_conversation(100);
    let early = fixture.import("UANN", (300, 200), posted(0, "b"));
    assert_eq!(early.err(), Some("ratelimited"));
    assert_eq!(fixture.import("UANN", (200, 0), posted(0, "a")), Ok(200));
    assert_eq!(fixture.import("UANN", (300, 200), posted(0, "b")), Ok(300));
}

#[test]
fn orphan_reply_is_top_level_and_tombstone_keeps_replies() {
    let mut fixture = imported_conversation(1);
    let tombstone = Posted { kind: MessageKind::Tombstone.into(), ..Posted::default() };
    fixture.import("", (200, 0), Body::Posted(tombstone)).unwrap();
    fixture.import("UANN", (300, 0), posted(150, "lost")).unwrap();
    fixture.import("UANN", (400, 0), posted(200, "kept")).unwrap();
    assert_eq!((fixture.rows[&300].thread_us, fixture.rows[&400].thread_us), (0, 200));
}

#[test]
fn untimed_events_follow_the_last_without_system_messages() {
    let mut fixture = imported_conversation(100);
    fixture.import("UANN", (200, 0), posted(0, "a")).unwrap();
    let tada = || Body::Reacted(Reacted { target_us: 200, name: "tada".into() });
    assert_eq!(fixture.import("UGONE", (0, 0), tada()), Ok(201));
    assert_eq!(fixture.import("UGONE", (0, 0), tada()), Ok(0), "already imported");
    let topic = || Body::TopicSet(TopicSet { topic: "soup".into(), set_us: 150 });
    assert_eq!(fixture.import("UANN", (0, 0), topic()), Ok(202));
    assert_eq!(fixture.import("UANN", (0, 0), topic()), Ok(0));
    let joined = Joined { user: "UEVE".into(), inviter: String::new() };
    assert_eq!(fixture.import("", (0, 0), Body::Joined(joined)), Ok(203));
    let row = fixture.row.clone().unwrap();
    assert_eq!(
        (row.topic.as_str(), row.topic_us, row.topic_by.as_str(), row.members),
        ("soup", 150, "UANN", 3)
    );
    assert_eq!(fixture.rows.len(), 1, "no system messages were added");
    // Normal use continues after the import.
    assert!(fixture.run_as("UEVE", reply(200, "hello")).unwrap() > 1_000_000);
}

#[test]
fn a_later_archive_reopens_an_archived_channel_once() {
    let mut fixture = imported_conversation(100);
    let reopened = || Body::Unarchived(proto::v1::Unarchived::default());
    assert_eq!(fixture.import("", (0, 0), Body::Archived(proto::v1::Archived::default())), Ok(101));
    assert_eq!(fixture.import("", (0, 0), reopened()), Ok(102));
    assert!(!fixture.row.as_ref().unwrap().archived);
    assert_eq!(fixture.import("", (0, 0), reopened()), Ok(0), "already imported");
}
