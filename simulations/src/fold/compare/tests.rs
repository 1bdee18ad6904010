//! Tests the comparisons with views as the product writes them, and with one corruption of each view.

use super::*;
use crate::fold::losses::Failover;
use crate::fold::samples::{channel, conversation_events, us, user_events, user_id, workspace_events};
use crate::fold::{UserFold, WorkspaceFold};
use actors_model::aggregate::Aggregate;
use actors_model::conversation::{Conversation, ConversationLimits};
use actors_model::user_log::UserLog as Own;
use actors_model::workspace_log::WorkspaceLog as Workspace;
use actors_regions::recovery::Entry;
use actors_store::memory::MemoryStore;
use actors_store::{Append, Appended, BatchId, ViewWrite};
use cluster::ownership::slots::Slot;
use futures::future::FutureExt;
use proto::id::{ChannelId, WorkspaceId};
use proto::v1::{
    ConversationRow, Event, JoinedRow, MarkRow, MemberRow, MessageRow, TokenRow, UserRow, WorkspaceRow,
};
use std::collections::BTreeSet;

fn workspace() -> WorkspaceId {
    WorkspaceId::parse("T1").unwrap()
}

fn log(channel: ChannelId) -> LogId {
    LogId::new(workspace(), channel)
}

fn conversation_log() -> LogId {
    log(channel("C1").into())
}

/// Appends a log with the views that the product derives from it, followed by the writes in `bent`.
fn append_log(store: &MemoryStore, log: &LogId, events: Vec<Event>, followed: u64, bent: Vec<ViewWrite>) {
    let limits =
        ConversationLimits { text_chars_max: 99, json_bytes_max: 99, message_edits_max: 9, rows_max: 99 };
    let mut subject = match &log.channel {
        ChannelId::Conversation(id) => {
            let conversation = Conversation::new(id.clone(), false, None, BTreeSet::new(), limits);
            Aggregate::Conversation(Box::new(conversation))
        }
        ChannelId::User(user) => {
            let own = Own::new(workspace(), user.clone(), BTreeMap::new(), BTreeMap::new());
            Aggregate::User(Box::new(own))
        }
        ChannelId::Workspace(_) => Aggregate::Workspace(Box::<Workspace>::default()),
    };
    let mut views: Vec<ViewWrite> = events.iter().flat_map(|event| subject.apply(event).views).collect();
    views.extend(bent);
    let slot = Slot::new(1).unwrap();
    let batch = BatchId([7; 16]);
    let log = log.clone();
    let append = Append { log, slot, bucket: 0, tail: 0, epoch: 1, batch, followed, events, views };
    assert_eq!(now(store.append(append)), Ok(Appended::Applied));
}

/// Returns the output of a call to the reference store, which completes immediately.
fn now<T>(answer: impl Future<Output = T>) -> T {
    answer.now_or_never().expect("the reference store responds immediately")
}

fn both_efforts(bent: &[ViewWrite]) -> [Result<(), String>; 2] {
    let store = MemoryStore::new();
    let log = conversation_log();
    append_log(&store, &log, conversation_events(), 0, bent.to_vec());
    let fold = ConversationFold::of(&conversation_events()).unwrap();
    let rng = Entropy::from_u64(7);
    [Effort::Pass, Effort::Exhaustive].map(|effort| now(conversation(&store, &log, &fold, &rng, effort)))
}

/// Corrupts one of a conversation's views, asserts that both efforts detect it, and returns the error.
fn error_with(view: ViewWrite) -> String {
    let [pass, exhaustive] = both_efforts(&[view]);
    let pass = pass.expect_err("a single pass detects the corruption");
    assert!(exhaustive.is_err(), "an exhaustive comparison detects the corruption");
    pass
}

fn message(seq: u64, corrupt: impl FnOnce(&mut MessageRow)) -> MessageRow {
    let mut row = ConversationFold::of(&conversation_events()).unwrap().message(us(seq)).unwrap();
    corrupt(&mut row);
    row
}

fn assert_contains_in_order(outcome: &str, with: &[&str]) {
    let mut rest = outcome;
    for part in with {
        let at =
            rest.find(part).unwrap_or_else(|| panic!("{part:?} is missing or out of order in {outcome:?}"));
        rest = &rest[at + part.len()..];
    }
}

#[test]
fn a_comparison_may_run_in_a_task() {
    fn task(_: impl Future<Output = Result<(), String>> + Send) {}
    let store = MemoryStore::new();
    let log = conversation_log();
    let user = user_id("UANN");
    let rng = Entropy::from_u64(7);
    let fold = ConversationFold::default();
    let user_fold = UserFold::default();
    let workspace_fold = WorkspaceFold::default();
    task(conversation(&store, &log, &fold, &rng, Effort::Pass));
    task(joined(&store, &log, &fold));
    task(unread(&store, &log, &user, &fold));
    task(user_views(&store, &workspace(), &user, &user_fold));
    task(workspace_views(&store, &workspace(), &workspace_fold));
    task(names(&store, &workspace(), &workspace_fold));
}

#[test]
fn product_views_match_the_fold() {
    assert_eq!(both_efforts(&[]), [Ok(()), Ok(())]);
}

#[test]
fn nonexistent_conversation_passes() {
    let store = MemoryStore::new();
    let fold = ConversationFold::of(&[]).unwrap();
    let rng = Entropy::from_u64(7);
    let outcome = now(conversation(&store, &conversation_log(), &fold, &rng, Effort::Exhaustive));
    assert_eq!(outcome, Ok(()));
}

#[test]
fn reports_corrupt_message() {
    let edited = message(2, |row| row.content = Some(Default::default()));
    let outcome = error_with(ViewWrite::Message(edited));
    assert_contains_in_order(
        &outcome,
        &[
            "messages of C1",
            "first, row ",
            "the store has Some(MessageRow",
            "the log implies Some(MessageRow",
        ],
    );
    let outcome = error_with(ViewWrite::MessageGone { bucket: 0, us: us(10) });
    assert_contains_in_order(&outcome, &["messages of C1", "the store has", "the log implies", "it is me"]);
    let back = MessageRow { us: us(11), seq: 11, ..MessageRow::default() };
    let outcome = error_with(ViewWrite::Message(back));
    assert_contains_in_order(&outcome, &["messages of C1", "the store has", "1011", "the log implies"]);
    let summary = message(2, |row| row.reply_count = 3);
    let outcome = error_with(ViewWrite::Message(summary));
    assert_contains_in_order(&outcome, &["messages of C1", "reply_count: 3", "reply_count: 2"]);
}

#[test]
fn reports_corrupt_thread() {
    let outcome = error_with(ViewWrite::Reply(message(3, |row| row.edited_us = 5)));
    assert_contains_in_order(&outcome, &["thread 1002 of C1", "edited_us: 5", "edited_us: 0"]);
    let outcome = error_with(ViewWrite::ReplyGone { parent_us: us(19), us: us(20) });
    assert_contains_in_order(
        &outcome,
        &["thread 1019 of C1", "row 0 of", "the store has None, the log implies Some"],
    );
}

#[test]
fn reports_orphaned_reply() {
    let stray = message(3, |row| (row.us, row.thread_us) = (us(11), us(14)));
    let [_, exhaustive] = both_efforts(&[ViewWrite::Reply(stray)]);
    assert_contains_in_order(
        &exhaustive.unwrap_err(),
        &["thread 1014 of C1", "row 0 of", "the log implies None"],
    );
    let stray = message(3, |row| (row.us, row.thread_us) = (us(12), us(11)));
    let [pass, exhaustive] = both_efforts(&[ViewWrite::Reply(stray)]);
    for outcome in [pass, exhaustive] {
        assert_contains_in_order(&outcome.unwrap_err(), &["message 1012 of C1", "the log implies None"]);
    }
}

#[test]
fn reports_corrupt_reactions() {
    let reaction = |target, name: &str| {
        let name = name.to_owned();
        ViewWrite::Reaction { bucket: 0, us: us(target), name, user: user_id("UANN"), seq: 9 }
    };
    assert_contains_in_order(
        &error_with(reaction(2, "tada")),
        &["reactions to 1002 of C1, \"tada\"", "(2, ", "(1, "],
    );
    assert_contains_in_order(
        &error_with(reaction(2, "wave")),
        &["reactions to 1002 of C1, \"wave\"", "the log implies None"],
    );
    assert_contains_in_order(
        &error_with(reaction(11, "tada")),
        &["reactions of C1, 1011", "the log implies None"],
    );
    let gone = ViewWrite::ReactionsGone { bucket: 0, us: us(2) };
    assert_contains_in_order(&error_with(gone), &["reactions to 1002 of C1", "the store has None"]);
}

#[test]
fn reports_corrupt_members_and_rows() {
    let member = |user: &str, seq| ViewWrite::Member {
        user: user_id(user),
        row: MemberRow { seq, inviter: "".into() },
    };
    assert_contains_in_order(
        &error_with(member("UEVE", 9)),
        &["members of C1, UEVE: the store has Some", "the log implies None"],
    );
    assert_contains_in_order(&error_with(member("UANN", 2)), &["members of C1, UANN", "seq: 2", "seq: 1"]);
    let gone = ViewWrite::MemberGone { user: user_id("UBOB") };
    assert_contains_in_order(
        &error_with(gone),
        &["members of C1, UBOB: the store has None", "the log implies Some"],
    );
    let row = |corrupt: fn(&mut ConversationRow)| {
        let mut row = ConversationFold::of(&conversation_events()).unwrap().row;
        row.members = 2;
        corrupt(&mut row);
        ViewWrite::Conversation { channel: channel("C1"), row }
    };
    assert_eq!(
        error_with(row(|row| row.members = 3)),
        "the row of C1, member count: the store has 3, the log implies 2"
    );
    assert_contains_in_order(
        &error_with(row(|row| row.archived = true)),
        &["the row of C1", "archived: true", "archived: false"],
    );
}

#[test]
fn reports_corrupt_user_views() {
    let user = user_id("UANN");
    let fold = UserFold::of(&user_events()).unwrap();
    let outcome = |view: Option<ViewWrite>| {
        let store = MemoryStore::new();
        append_log(&store, &log(ChannelId::User(user.clone())), user_events(), 0, view.into_iter().collect());
        now(user_views(&store, &workspace(), &user, &fold))
    };
    let bent = |view| outcome(Some(view)).expect_err("the corruption is detected");
    assert_eq!(outcome(None), Ok(()));
    let joined = |id: &str| ViewWrite::Joined { channel: channel(id), row: JoinedRow::default() };
    assert_contains_in_order(&bent(joined("C1")), &["conversations of UANN, C1: ", "seq: 0", "seq: 20"]);
    assert_contains_in_order(&bent(joined("C3")), &["conversations of UANN, C3: ", "the log implies None"]);
    let mark = ViewWrite::Mark { channel: channel("C1"), row: MarkRow::default() };
    assert_contains_in_order(&bent(mark), &["marks of UANN, C1: ", "us: 0", "us: 1004"]);
    let token = |hash: &str| ViewWrite::Token { hash: hash.into(), row: TokenRow::default() };
    assert_contains_in_order(&bent(token("h")), &["the token h of UANN", "revoked: false", "revoked: true"]);
    assert_contains_in_order(
        &bent(token("i")),
        &["the token i of UANN", "workspace: \"\"", "workspace: \"T1\""],
    );
    let store = MemoryStore::new();
    append_log(&store, &log(ChannelId::User(user_id("UBOB"))), user_events(), 0, Vec::new());
    let outcome = now(user_views(&store, &workspace(), &user_id("UBOB"), &fold));
    assert_contains_in_order(&outcome.unwrap_err(), &["the log of UBOB", "written by UANN"]);
}

#[test]
fn reports_corrupt_workspace_views() {
    let fold = WorkspaceFold::of(&workspace_events()).unwrap();
    let outcome = |followed, views: Vec<ViewWrite>| {
        let store = MemoryStore::new();
        append_log(&store, &log(ChannelId::Workspace(workspace())), workspace_events(), followed, views);
        [now(workspace_views(&store, &workspace(), &fold)), now(names(&store, &workspace(), &fold))]
    };
    let bent =
        |view| outcome(0, vec![view]).into_iter().next().unwrap().expect_err("the corruption is detected");
    let row = |name: &str, created_us| {
        let name = name.to_owned();
        let creator = "UANN".to_owned();
        let kind = 1;
        let row = ConversationRow { name, kind, creator, created_us, ..ConversationRow::default() };
        ViewWrite::Conversation { channel: channel("C1"), row }
    };
    let late = "conversations of T1, the name of C1: the store has \"general\", the log implies \"lounge\"";
    assert_eq!(outcome(0, Vec::new()), [Ok(()), Err(late.to_owned())], "the follow-up may be pending");
    assert_eq!(
        outcome(6, Vec::new()),
        [Err(late.to_owned()), Err(late.to_owned())],
        "the follow-up is recorded as done"
    );
    assert_eq!(outcome(6, vec![row("lounge", us(4))]), [Ok(()), Ok(())]);
    assert_contains_in_order(&bent(row("bar", us(4))), &["the name of C1", "\"bar\"", "\"lounge\""]);
    assert_contains_in_order(&bent(row("general", us(5))), &["conversations of T1, C1: ", "1005", "1004"]);
    let other = ViewWrite::Conversation { channel: channel("C9"), row: ConversationRow::default() };
    assert_contains_in_order(&bent(other), &["conversations of T1, C9: ", "the log implies None"]);
    let user = ViewWrite::User { user: user_id("UANN"), row: UserRow::default() };
    assert_contains_in_order(&bent(user), &["users of T1, UANN: ", "the log implies"]);
    assert_contains_in_order(
        &bent(ViewWrite::Workspace(WorkspaceRow::default())),
        &["workspace T1: ", "the log implies"],
    );
}

#[test]
fn reports_wrong_unread_counts() {
    let user = user_id("UANN");
    let fold = ConversationFold::of(&conversation_events()).unwrap();
    let outcome = |view: Vec<ViewWrite>, fold: &ConversationFold| {
        let store = MemoryStore::new();
        append_log(&store, &conversation_log(), conversation_events(), 0, Vec::new());
        append_log(&store, &log(ChannelId::User(user.clone())), user_events(), 0, view);
        now(unread(&store, &conversation_log(), &user, fold))
    };
    let bent = |seq, countable, broadcast| {
        let row = MarkRow { us: us(4), seq, countable, broadcast };
        outcome(vec![ViewWrite::Mark { channel: channel("C1"), row }], &fold)
            .expect_err("the corruption is detected")
    };
    assert_eq!(outcome(Vec::new(), &fold), Ok(()));
    assert_contains_in_order(
        &bent(4, 3, 1),
        &["the mark of UANN in C1, unread after 4", "Some(2), the log implies Some(3)"],
    );
    assert_contains_in_order(
        &bent(4, 9, 1),
        &["the mark of UANN in C1, unread after 4", "None, the log implies Some(3)"],
    );
    assert_contains_in_order(
        &bent(4, 2, 0),
        &["the mark of UANN in C1, broadcasts after 4", "Some(3), the log implies Some(2)"],
    );
    assert_contains_in_order(
        &bent(5, 2, 1),
        &["the mark of UANN in C1, the time at 5", "Some(1004), the log implies Some(1005)"],
    );
    assert_contains_in_order(
        &bent(0, 0, 0),
        &["the mark of UANN in C1, the time at 0", "the log implies None"],
    );
    let shorter = ConversationFold::of(&conversation_events()[..20]).unwrap();
    assert_contains_in_order(
        &outcome(Vec::new(), &shorter).unwrap_err(),
        &["the head of C1, its tail", "21", "20"],
    );
}

#[test]
fn reports_membership_missing_from_user_log() {
    let fold = ConversationFold::of(&conversation_events()).unwrap();
    let store = MemoryStore::new();
    let row = |seq| JoinedRow { seq, kind: 1, ..JoinedRow::default() };
    let write_joined = |user: &str, row| {
        let bent = vec![ViewWrite::Joined { channel: channel("C1"), row }];
        append_log(&store, &log(ChannelId::User(user_id(user))), user_events()[..1].to_vec(), 0, bent);
    };
    let outcome = || now(joined(&store, &conversation_log(), &fold));
    write_joined("UANN", row(1));
    assert_contains_in_order(
        &outcome().unwrap_err(),
        &["conversations of UBOB, C1", "the store has None, the log implies Some((1, None))"],
    );
    write_joined("UBOB", row(1));
    write_joined("UEVE", row(9));
    assert_contains_in_order(
        &outcome().unwrap_err(),
        &["conversations of UEVE, C1", "Some((9, None))", "Some((9, Some(16)))"],
    );
    let store = MemoryStore::new();
    for (user, row) in
        [("UANN", row(1)), ("UBOB", row(1)), ("UEVE", JoinedRow { left: true, left_seq: 16, ..row(9) })]
    {
        let bent = vec![ViewWrite::Joined { channel: channel("C1"), row }];
        append_log(&store, &log(ChannelId::User(user_id(user))), user_events()[..1].to_vec(), 0, bent);
    }
    assert_eq!(now(joined(&store, &conversation_log(), &fold)), Ok(()));
}

fn entry(log: &str, kind: &str, target: &str, reason: &str) -> Entry {
    let mut entry = Entry::default();
    [entry.log, entry.kind, entry.target, entry.reason] = [log, kind, target, reason].map(String::from);
    entry
}

/// Asserts that a comparison passes only if the workspace's log was cut, and the report has all of these entries.
fn assert_needs_cut_and(report: &[Entry], compare: impl Fn(&Losses) -> Result<(), String>) {
    let losses = |cut: LogId| Losses {
        failovers: vec![Failover { cut: [cut].into(), ..Failover::default() }],
        report: report.to_vec(),
    };
    let complete = losses(LogId::of_workspace(&workspace()));
    assert_eq!(compare(&complete), Ok(()));
    assert!(compare(&losses(conversation_log())).is_err());
    for missing in 0..report.len() {
        let mut incomplete = complete.clone();
        incomplete.report.remove(missing);
        assert!(compare(&incomplete).is_err());
    }
}

#[test]
fn a_conversation_without_a_creation_needs_a_cut_and_a_report() {
    let fold = WorkspaceFold::of(&workspace_events()).unwrap();
    for deleted in [false, true] {
        let store = MemoryStore::new();
        let row = ConversationRow { deleted, ..ConversationRow::default() };
        let views = vec![ViewWrite::Conversation { channel: channel("C9"), row }];
        append_log(&store, &LogId::of_workspace(&workspace()), workspace_events(), 0, views);
        assert_needs_cut_and(&[entry("ws:T1", "conversationAdded", "C9", "no_effect")], |losses| {
            now(workspace_views_after(&store, &workspace(), &fold, losses))
        });
    }
}

#[test]
fn a_member_without_an_account_needs_a_cut_and_a_report() {
    let mut fold = ConversationFold::default();
    fold.moves.insert(user_id("UANN"), (1, None));
    let report = [
        entry("ws:T1", "userAdded", "UANN", "grants_access"),
        entry("C1", "inconsistency", "UANN", "user_lost"),
    ];
    assert_needs_cut_and(&report, |losses| {
        now(memberships(&MemoryStore::new(), &conversation_log(), &fold, losses))
    });
}
