//! Conversation tests: permissions and the resulting rows.

mod deletion;
mod files;
mod import;
mod threads;

use super::*;
use crate::aggregate::MissingRow;
use actors_store::ViewWrite;
use proto::v1::Event;
use std::collections::BTreeMap;

/// A conversation with a map-based store that serves the rows it requests.
struct ConversationFixture {
    conversation: Conversation,
    seq: u64,
    /// The seq up to which events are durable.
    durable: u64,
    rows: BTreeMap<Micros, MessageRow>,
    reactions: BTreeMap<(Micros, String, UserId), u64>,
    /// The conversation's row, as last written by the workspace log or the conversation log.
    row: Option<ConversationRow>,
    /// The number of message rows that were requested.
    read: usize,
}

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn limits(rows_max: usize) -> ConversationLimits {
    ConversationLimits { text_chars_max: 20, json_bytes_max: 20, message_edits_max: 2, rows_max }
}

impl ConversationFixture {
    fn new(kind: ConversationKind, rows_max: usize) -> Self {
        let mut fixture = Self::uncreated(rows_max);
        fixture.create(kind);
        fixture
    }
    /// Returns a conversation that was activated before it was created.
    fn uncreated(rows_max: usize) -> Self {
        let channel = proto::id::ConversationId::parse("C1").unwrap();
        Self {
            conversation: Conversation::new(channel, false, None, BTreeSet::new(), limits(rows_max)),
            seq: 0,
            durable: 0,
            rows: BTreeMap::new(),
            reactions: BTreeMap::new(),
            row: None,
            read: 0,
        }
    }
    fn create(&mut self, kind: ConversationKind) {
        let members = vec![user("UANN"), user("UBOB")];
        self.system(Operation::Create { name: "team".into(), kind, members }).unwrap();
    }
    fn public() -> Self {
        Self::new(ConversationKind::Public, 100)
    }
    fn system(&mut self, verb: Operation) -> Result<Micros, &'static str> {
        self.run(Command::system("", verb))
    }
    /// Runs a user's command and returns the time of its event, or 0 if it was a no-op.
    fn run_as(&mut self, name: &str, verb: Operation) -> Result<Micros, &'static str> {
        self.run(Command::by(&user(name), verb))
    }
    fn run(&mut self, command: Command) -> Result<Micros, &'static str> {
        for _ in 0..10 {
            let deletion = self.conversation.decide_deletion(&command);
            match deletion.unwrap_or_else(|| self.conversation.decide(&command)) {
                Decision::Append(draft) => return Ok(self.append(&command, *draft)),
                Decision::Nothing(_) => return Ok(0),
                Decision::Refuse(refusal) => return Err(refusal.code()),
                Decision::Need(need) => self.load(need),
            }
        }
        panic!("{command:?} never stops requesting rows");
    }
    /// Posts this many unrelated messages, to evict untouched rows from a small cache.
    fn post_filler(&mut self, messages: usize) {
        (0..messages).for_each(|_| _ = self.run_as("UANN", post("other")).unwrap());
    }
    fn append(&mut self, command: &Command, draft: EventDraft) -> Micros {
        self.seq += 1;
        let now = if draft.at_us == 0 { 1_000_000 + self.seq } else { draft.at_us };
        let us = proto::ts::next(now, self.conversation.last_us);
        let seq = self.seq;
        let sender = command.sender_str().to_owned();
        let past = draft.at_us != 0;
        let event = Event { seq, us, sender, past, body: Some(draft.body), ..Event::default() };
        let deletion = self.conversation.apply_deletion(&event);
        for view in deletion.unwrap_or_else(|| self.conversation.apply(&event).views) {
            self.write_view(view);
        }
        self.mark_durable();
        us
    }
    fn mark_durable(&mut self) {
        self.durable = self.seq;
        self.conversation.durable(self.seq);
    }
    fn write_view(&mut self, view: ViewWrite) {
        match view {
            ViewWrite::Message(row) | ViewWrite::Reply(row) => _ = self.rows.insert(row.us, row),
            ViewWrite::MessageGone { us, .. } | ViewWrite::ReplyGone { us, .. } => _ = self.rows.remove(&us),
            ViewWrite::Reaction { us, name, user, seq, .. } => {
                self.reactions.insert((us, name, user), seq);
            }
            ViewWrite::ReactionGone { us, name, user, .. } => _ = self.reactions.remove(&(us, name, user)),
            ViewWrite::ReactionsGone { us, .. } => self.reactions.retain(|key, _| key.0 != us),
            ViewWrite::Conversation { row, .. } => self.row = Some(row),
            _ => {}
        }
    }
    fn load(&mut self, need: MissingRow) {
        self.read += usize::from(need != MissingRow::Conversation);
        let loaded = match need {
            MissingRow::Message(us) | MissingRow::Past(us) => {
                LoadedRow::Message(us, self.rows.get(&us).cloned().map(Box::new))
            }
            MissingRow::Reaction(us, name, user) => {
                let is = self.reactions.contains_key(&(us, name.clone(), user.clone()));
                LoadedRow::Reaction(us, name, user, is)
            }
            MissingRow::LastReplies { parent_us, durable } => {
                assert!(durable <= self.durable);
                let replies = self.rows.values().rev().filter(|row| row.thread_us == parent_us);
                LoadedRow::LastReplies(parent_us, durable, replies.take(2).map(|row| row.us).collect())
            }
            MissingRow::Conversation => LoadedRow::Conversation(self.row.clone().map(Box::new)),
            MissingRow::Item(kind, id) => LoadedRow::Item(kind, id, None),
            MissingRow::Keys(_) | MissingRow::Token(_) | MissingRow::Due => {
                panic!("a conversation must not request this row")
            }
        };
        self.conversation.loaded(loaded);
    }
    fn parent(&self, us: Micros) -> (u32, Micros) {
        (self.rows[&us].reply_count, self.rows[&us].latest_reply_us)
    }
}

fn content(text: &str) -> Content {
    Content { text: text.into(), ..Content::default() }
}
fn post(text: &str) -> Operation {
    reply(0, text)
}
fn reply(thread_us: Micros, text: &str) -> Operation {
    let content = content(text);
    Operation::Post { content, thread_us, reply_broadcast: false, client_msg_id: String::new() }
}
fn edit(target_us: Micros, text: &str) -> Operation {
    Operation::Edit { target_us, content: content(text) }
}
fn delete(target_us: Micros) -> Operation {
    Operation::Delete { target_us }
}
fn react(target_us: Micros, name: &str) -> Operation {
    Operation::React { target_us, name: name.into() }
}

#[test]
fn early_request_does_not_lose_the_creator() {
    let mut fixture = ConversationFixture::uncreated(100);
    assert_eq!(fixture.run_as("UEVE", post("hello?")), Err("channel_not_found"));
    // The workspace log writes the row and then notifies the conversation.
    let born = ConversationRow { creator: "UANN".into(), created_us: 7, ..ConversationRow::default() };
    fixture.row = Some(ConversationRow { kind: ConversationKind::Im.into(), ..born });
    fixture.create(ConversationKind::Im);
    let row = fixture.row.clone().unwrap();
    assert_eq!((row.creator.as_str(), row.created_us, row.members), ("UANN", 7, 2));
    assert_eq!(
        fixture.system(Operation::Create { name: "x".into(), kind: ConversationKind::Im, members: vec![] }),
        Ok(0)
    );
}

#[test]
fn non_members_can_join_public_and_cannot_see_private() {
    let invite = Operation::Invite { user: user("UZED") };
    let kick = Operation::Kick { user: user("UANN") };
    let verbs = [
        post("x"),
        reply(1, "x"),
        edit(1, "x"),
        delete(1),
        react(1, "tada"),
        invite,
        kick,
        Operation::SetTopic { topic: "x".into() },
        Operation::Archive,
        Operation::Unarchive,
        Operation::Rename { name: "x".into(), by: String::new() },
    ];
    for verb in verbs {
        assert_eq!(
            ConversationFixture::public().run_as("UEVE", verb.clone()),
            Err("not_in_channel"),
            "{verb:?}"
        );
        let mut closed = ConversationFixture::new(ConversationKind::Private, 100);
        assert_eq!(closed.run_as("UEVE", verb.clone()), Err("channel_not_found"), "{verb:?}");
        assert_eq!(closed.run_as("UEVE", Operation::Join), Err("channel_not_found"));
        assert_eq!(closed.run_as("UEVE", Operation::Leave), Err("channel_not_found"));
    }
    let mut fixture = ConversationFixture::public();
    assert_eq!(fixture.run_as("UEVE", Operation::Leave), Ok(0), "the user is not a member");
    assert!(fixture.run_as("UEVE", Operation::Join).unwrap() > 0);
    assert_eq!(fixture.run_as("UEVE", Operation::Join), Ok(0));
    assert!(fixture.run_as("UEVE", post("hello")).is_ok());
    assert!(fixture.run_as("UEVE", Operation::Leave).is_ok());
    assert_eq!(fixture.run_as("UEVE", post("again")), Err("not_in_channel"));
}

#[test]
fn archived_conversation_accepts_only_leave_and_unarchive() {
    let mut fixture = ConversationFixture::public();
    let message_us = fixture.run_as("UANN", post("x")).unwrap();
    assert_eq!(fixture.run_as("UANN", Operation::Unarchive), Err("not_archived"));
    fixture.run_as("UANN", Operation::Archive).unwrap();
    assert_eq!(fixture.run_as("UANN", Operation::Archive), Err("already_archived"));
    for verb in [
        post("y"),
        edit(message_us, "y"),
        delete(message_us),
        react(message_us, "tada"),
        Operation::Invite { user: user("UZED") },
    ] {
        assert_eq!(fixture.run_as("UANN", verb.clone()), Err("is_archived"), "{verb:?}");
    }
    assert_eq!(fixture.run_as("UEVE", Operation::Join), Err("is_archived"));
    assert!(fixture.run_as("UBOB", Operation::Leave).unwrap() > 0);
    assert!(
        fixture.run_as("UANN", Operation::Unarchive).is_ok() && fixture.run_as("UANN", post("y")).is_ok()
    );
}

#[test]
fn rename_to_current_name_is_a_no_op() {
    let mut fixture = ConversationFixture::public();
    let rename = |name: &str| Operation::Rename { name: name.into(), by: String::new() };
    assert_eq!(fixture.run_as("UANN", rename("team")), Ok(0), "it has that name already");
    assert!(fixture.run_as("UANN", rename("random")).unwrap() > 0);
    assert_eq!(fixture.row.as_ref().unwrap().name, "random");
    assert_eq!(fixture.run_as("UANN", rename("random")), Ok(0));
}

#[test]
fn a_row_that_is_read_late_does_not_replace_what_memory_has() {
    let mut fixture = ConversationFixture::public();
    let before = fixture.row.clone().unwrap();
    fixture.run_as("UANN", Operation::SetTopic { topic: "new".into() }).unwrap();
    fixture.conversation.loaded(LoadedRow::Conversation(Some(Box::new(before))));
    fixture.run_as("UANN", Operation::SetPurpose { purpose: "kept".into() }).unwrap();
    assert_eq!(fixture.row.unwrap().topic, "new");
}

#[test]
fn new_message_is_cached() {
    let mut fixture = ConversationFixture::public();
    let message_us = fixture.run_as("UANN", post("x")).unwrap();
    assert_eq!(*fixture.conversation.message(message_us).unwrap(), fixture.rows[&message_us]);
    fixture.run_as("UANN", delete(message_us)).unwrap();
    assert_eq!(fixture.conversation.message(message_us), None);
}

#[test]
fn direct_conversations_have_the_members_they_were_made_with() {
    for kind in [ConversationKind::Im, ConversationKind::Mpim] {
        let mut fixture = ConversationFixture::new(kind, 100);
        for verb in [
            Operation::Leave,
            Operation::Invite { user: user("UEVE") },
            Operation::Kick { user: user("UBOB") },
        ] {
            let refused = fixture.run_as("UANN", verb);
            assert_eq!(refused, Err("method_not_supported_for_channel_type"));
        }
        assert!(fixture.run_as("UANN", post("hi")).is_ok());
    }
    let mut fixture = ConversationFixture::new(ConversationKind::Im, 100);
    let topic = Operation::SetTopic { topic: "x".into() };
    assert_eq!(fixture.run_as("UANN", topic), Err("method_not_supported_for_channel_type"));
}

#[test]
fn nothing_comes_before_the_event_that_makes_a_conversation() {
    let row = ConversationRow { kind: ConversationKind::Public.into(), ..ConversationRow::default() };
    let channel = proto::id::ConversationId::parse("C1").unwrap();
    let mut early = Conversation::new(channel, false, Some(row), BTreeSet::new(), limits(100));
    let join = Command::by(&user("UEVE"), Operation::Join);
    assert!(matches!(early.decide(&join), Decision::Refuse(Refusal::Busy { .. })));
    let rename = Command::system("", Operation::Rename { name: "x".into(), by: String::new() });
    assert!(matches!(early.decide(&rename), Decision::Refuse(Refusal::Busy { .. })));
    let members = vec![user("UANN")];
    let create = Operation::Create { name: "x".into(), kind: ConversationKind::Public, members };
    assert!(matches!(early.decide(&Command::system("", create.clone())), Decision::Append(_)));
    let mut fixture = ConversationFixture::public();
    assert_eq!(fixture.system(create), Ok(0), "it is created only once");
}

#[test]
fn contents_have_limits() {
    let mut fixture = ConversationFixture::public();
    let long = "ü".repeat(20);
    let message_us = fixture.run_as("UANN", post(&long)).unwrap();
    assert_eq!(fixture.run_as("UANN", post(&format!("{long}!"))), Err("msg_too_long"));
    assert_eq!(fixture.run_as("UANN", edit(message_us, &format!("{long}!"))), Err("msg_too_long"));
    assert_eq!(fixture.run_as("UANN", post("")), Err("no_text"));
    let blocks = Content { blocks: "[".repeat(21), ..content("x") };
    let heavy = Operation::Edit { target_us: message_us, content: blocks };
    assert_eq!(fixture.run_as("UANN", heavy), Err("msg_blocks_too_long"));
    let full = Content { blocks: "[".repeat(20), ..content("x") };
    assert!(fixture.run_as("UANN", Operation::Edit { target_us: message_us, content: full }).is_ok());
    assert_eq!(fixture.run_as("UANN", Operation::SetTopic { topic: "ü".repeat(251) }), Err("too_long"));
    assert!(fixture.run_as("UANN", Operation::SetTopic { topic: "ü".repeat(250) }).is_ok());
    assert_eq!(fixture.run_as("UANN", react(message_us, &"x".repeat(101))), Err("invalid_name"));
    assert!(fixture.run_as("UANN", react(message_us, &"x".repeat(100))).is_ok());
    for name in ["", "Tada", "ta da", "tada\n"] {
        assert_eq!(fixture.run_as("UANN", react(message_us, name)), Err("invalid_name"), "{name:?}");
    }
}

#[test]
fn only_the_author_can_edit_up_to_the_limit() {
    let mut fixture = ConversationFixture::public();
    let message_us = fixture.run_as("UANN", post("x")).unwrap();
    assert_eq!(fixture.run_as("UBOB", edit(message_us, "y")), Err("cant_update_message"));
    assert_eq!(fixture.run_as("UBOB", delete(message_us)), Err("cant_delete_message"));
    assert_eq!(fixture.run_as("UANN", edit(message_us, "x")), Ok(0), "the text is unchanged");
    assert!(
        fixture.run_as("UANN", edit(message_us, "y")).is_ok()
            && fixture.run_as("UANN", edit(message_us, "z")).is_ok()
    );
    assert_eq!(fixture.run_as("UANN", edit(message_us, "x")), Err("edit_window_closed"));
    assert_eq!(fixture.rows[&message_us].body_seqs, [2, 2, 4], "the first edit is redacted, but counts");
    assert_eq!(fixture.run_as("UANN", edit(77, "y")), Err("message_not_found"));
    let joined = fixture.run_as("UEVE", Operation::Join).unwrap();
    assert_eq!(
        fixture.run_as("UEVE", edit(joined, "y")),
        Err("cant_update_message"),
        "a system message cannot be edited"
    );
    assert!(fixture.system(delete(message_us)).is_ok(), "the system may delete any message");
    assert_eq!(fixture.run_as("UANN", delete(message_us)), Err("message_not_found"));
}

#[test]
fn deleted_parent_becomes_an_immutable_tombstone() {
    let mut fixture = ConversationFixture::public();
    let parent = fixture.run_as("UANN", post("p")).unwrap();
    let first = fixture.run_as("UBOB", reply(parent, "r")).unwrap();
    fixture.run_as("UBOB", react(parent, "tada")).unwrap();
    fixture.run_as("UANN", delete(parent)).unwrap();
    let tombstone = fixture.rows[&parent].clone();
    assert_eq!(
        (tombstone.kind(), tombstone.content, tombstone.reply_count),
        (v1::MessageKind::Tombstone, None, 1)
    );
    assert!(fixture.reactions.is_empty());
    for verb in [delete(parent), react(parent, "eyes")] {
        assert_eq!(fixture.run_as("UANN", verb), Err("message_not_found"));
    }
    assert_eq!(fixture.run_as("UANN", edit(parent, "y")), Err("cant_update_message"));
    for us in [parent, first] {
        let late = fixture.run_as("UANN", reply(us, "y")).unwrap();
        assert_eq!(fixture.parent(parent), (2, late));
        fixture.run_as("UANN", delete(late)).unwrap();
    }
    assert!(fixture.run_as("UBOB", edit(first, "y")).is_ok(), "the replies remain editable");
    fixture.run_as("UBOB", delete(first)).unwrap();
    assert_eq!(fixture.parent(parent), (0, 0));
    assert_eq!(fixture.run_as("UANN", reply(parent, "y")), Err("thread_not_found"));
}

#[test]
fn rejects_duplicate_reaction_and_removal() {
    let mut fixture = ConversationFixture::public();
    let message_us = fixture.run_as("UANN", post("x")).unwrap();
    let back = Operation::Unreact { target_us: message_us, name: "tada".into() };
    assert_eq!(fixture.run_as("UBOB", back.clone()), Err("no_reaction"));
    assert!(
        fixture.run_as("UBOB", react(message_us, "tada")).is_ok()
            && fixture.run_as("UANN", react(message_us, "tada")).is_ok()
    );
    assert_eq!(fixture.run_as("UBOB", react(message_us, "tada")), Err("already_reacted"));
    assert!(fixture.run_as("UBOB", back.clone()).is_ok());
    assert_eq!(fixture.run_as("UBOB", back), Err("no_reaction"));
    assert_eq!(fixture.run_as("UBOB", react(404, "tada")), Err("message_not_found"));
}

#[test]
fn broadcast_mention_counts_only_in_the_channel() {
    let mut fixture = ConversationFixture::public();
    let parent = fixture.run_as("UANN", post("p")).unwrap();
    let counts = |fixture: &mut ConversationFixture, verb: Operation| match fixture
        .conversation
        .decide(&Command::by(&user("UANN"), verb))
    {
        Decision::Append(draft) => (draft.countable, draft.broadcast),
        other => panic!("{other:?}"),
    };
    assert_eq!(counts(&mut fixture, post("x")), (true, false));
    assert_eq!(counts(&mut fixture, post("<!here> x")), (true, true));
    assert_eq!(counts(&mut fixture, reply(parent, "<!channel> x")), (false, false));
    let mut shown = reply(parent, "<!channel> x");
    if let Operation::Post { reply_broadcast, .. } = &mut shown {
        *reply_broadcast = true;
    }
    assert_eq!(counts(&mut fixture, shown), (true, true));
    assert_eq!(counts(&mut fixture, edit(parent, "<!here> x")), (false, false));
}

#[test]
fn deleting_a_message_evicts_only_its_reactions() {
    let mut fixture = ConversationFixture::public();
    let [gone, stays] = ["x", "y"].map(|text| fixture.run_as("UANN", post(text)).unwrap());
    for us in [gone, stays] {
        fixture.run_as("UBOB", react(us, "tada")).unwrap();
    }
    fixture.run_as("UANN", delete(gone)).unwrap();
    let known = [gone, stays].map(|us| fixture.conversation.rows.reacted(us, "tada", &user("UBOB")));
    assert_eq!(known, [None, Some(true)]);
}

#[test]
fn a_command_that_needs_several_old_rows_gets_them_in_a_busy_channel() {
    let mut fixture = ConversationFixture::new(ConversationKind::Public, 8);
    let parent = fixture.run_as("UANN", post("p")).unwrap();
    let last = fixture.run_as("UBOB", reply(parent, "r")).unwrap();
    let command = Command::by(&user("UBOB"), delete(last));
    fixture.post_filler(10);
    for _ in 0..6 {
        match fixture.conversation.decide(&command) {
            Decision::Append(_) => return,
            Decision::Need(need) => fixture.load(need),
            other => panic!("{other:?}"),
        }
        // Another message is posted between any two row loads.
        fixture.post_filler(1);
    }
    panic!("the rows that the command needs are evicted before it completes");
}

#[test]
fn memory_is_bounded_by_durable_events_and_by_reads() {
    let mut fixture = ConversationFixture::new(ConversationKind::Public, 8);
    for us in 0..1000 {
        assert_eq!(fixture.run_as("UANN", react(us, "tada")), Err("message_not_found"));
    }
    let here = (0..1000)
        .filter(|us| fixture.conversation.rows.find(*us) != message_cache::MessageLookup::Unknown)
        .count();
    assert!(here <= 8, "{here} absent messages are cached");
    let read = fixture.read;
    let message_us = fixture.run_as("UANN", post("x")).unwrap();
    assert!(fixture.run_as("UANN", edit(message_us, "y")).is_ok());
    assert_eq!(fixture.read, read, "a new message is cached");
}
