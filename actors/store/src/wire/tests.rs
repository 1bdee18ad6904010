//! Round-trip tests of the store's wire encoding.

use super::samples;
use super::samples::{
    append, claims, conversation, conversation_views, user, user_views, workspace, workspace_views,
};
use super::*;
use crate::{Appended, KeyRecord, ListPage, LogPage, LoginSnapshot, MembershipSnapshot, ReactionCount};
use cluster::ownership::claims::ClaimOutcome;
use prost::Message;
use proto::id::UserId;
use proto::v1::{
    BucketRow, ConversationRow, Due, DueRow, Head, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    SlotRow, StoreAnswer, TokenRow, UserRow, WorkspaceRow,
};
use std::collections::HashSet;
use std::fmt::Debug;
use std::mem::discriminant;

fn round_trip<M: Message + Default>(message: M) -> M {
    M::decode(&*message.encode_to_vec()).expect("what was encoded parses")
}

#[test]
fn appends_round_trip_with_every_kind_of_view() {
    let appends = [
        append("C1", 1, 2, conversation_views()),
        append("user:U1", 0, 0, user_views()),
        append("ws:T1", 0, 0, workspace_views()),
    ];
    let mut kinds = HashSet::new();
    for append in appends {
        let region = u16::MAX;
        let generation = u32::MAX;
        let append = Append { log: LogId { region, generation, ..append.log.clone() }, ..append };
        let message = round_trip(StoreAppend::from(append.clone()));
        kinds.extend(message.views.iter().map(|view| view.view.as_ref().map(discriminant)));
        assert_eq!(Append::try_from(message), Ok(append));
    }
    assert_eq!(kinds.len(), 19, "kinds of views");
}

#[test]
fn claims_round_trip() {
    for sample in claims() {
        assert_eq!(claim(round_trip(claim_message(sample.clone()))), Ok(sample));
    }
}

#[test]
fn counts_saturate() {
    assert_eq!(count_from_wire(u64::MAX), usize::MAX);
    assert_eq!(
        (count_from_wire(count_to_wire(usize::MAX)), count_from_wire(count_to_wire(5))),
        (usize::MAX, 5)
    );
}

/// Asserts that each result survives encoding and decoding.
fn assert_round_trip<T: WireResult + Clone + PartialEq + Debug>(results: impl IntoIterator<Item = T>) {
    for result in results {
        let answer = round_trip(StoreAnswer { answer: Some(result.clone().into_answer()) });
        assert_eq!(T::from_answer(answer.answer.expect("an answer")), Ok(result));
    }
}

#[test]
fn log_and_claim_results_round_trip() {
    let head = Head { tail: 9, batch: vec![1; 16], ..Head::default() };
    assert_round_trip([
        Appended::Applied,
        Appended::Already,
        Appended::Refused(None),
        Appended::Refused(Some(Head::default())),
        Appended::Refused(Some(head.clone())),
    ]);
    assert_round_trip([0, 300, usize::MAX]);
    let row = SlotRow { epoch: 3, node: "n".into(), ..SlotRow::default() };
    let refused = [SlotRow::default(), row.clone()].map(ClaimOutcome::Refused);
    assert_round_trip([vec![], [vec![ClaimOutcome::Applied], refused.to_vec()].concat()]);

    assert_round_trip([None, Some((0, Head::default())), Some((u32::MAX, head.clone()))]);
    let events = append("C1", 0, 0, vec![]).events;
    assert_round_trip([LogPage::default(), LogPage { events, first: 1, tail: u64::MAX }]);
    assert_round_trip([vec![], vec![KeyRecord { key: 1 << 100, seq: 2, us: 3, body: u64::MAX }]]);
    assert_round_trip([
        vec![],
        vec![(0, BucketRow::default()), (7, BucketRow { first_seq: 1, ..Default::default() })],
    ]);
    let logs = ["C1", "user:U1", "ws:T1"].map(samples::log);
    assert_round_trip([vec![], logs.to_vec()]);
    let rows = logs.map(|log| (log, head.clone())).to_vec();
    assert_round_trip([ListPage::default(), ListPage { rows, more: true }]);
    assert_round_trip([vec![], vec![(Slot::new(4095).expect("a slot"), row)]]);
}

#[test]
fn view_results_round_trip() {
    let shown = MessageRow { us: 5, ..MessageRow::default() };
    assert_round_trip([vec![], vec![MessageRow::default(), shown.clone()]]);
    assert_round_trip([None, Some(MessageRow::default()), Some(shown)]);
    let users = vec![user("U2"), user("U1")];
    assert_round_trip([vec![], vec![ReactionCount { us: 5, name: "a\0b".into(), count: 70, users }]]);
    assert_round_trip([true, false]);
    let member = MemberRow { seq: 4, ..MemberRow::default() };
    assert_round_trip([None, Some(MemberRow::default()), Some(member.clone())]);
    assert_round_trip([vec![], vec![None, Some(member.clone()), None, Some(MemberRow::default())]]);
    assert_round_trip([
        ListPage { rows: vec![(user("U1"), member), (user("W2"), MemberRow::default())], more: true },
        ListPage { rows: vec![], more: false },
    ]);
    let joined = (conversation("D1"), JoinedRow { seq: 1, left: true, ..JoinedRow::default() });
    assert_round_trip([ListPage { rows: vec![joined], more: true }]);
    assert_round_trip([vec![], vec![(conversation("G1"), MarkRow { us: 5, ..MarkRow::default() })]]);
    let person = UserRow { name: "ann".into(), ..UserRow::default() };
    assert_round_trip([None, Some(person.clone())]);
    assert_round_trip([ListPage { rows: vec![(user("U1"), person)], more: false }]);
    let conversation_row = ConversationRow { name: "general".into(), ..ConversationRow::default() };
    assert_round_trip([None, Some(conversation_row.clone())]);
    assert_round_trip([ListPage { rows: vec![(conversation("C1"), conversation_row)], more: true }]);
    assert_round_trip([
        vec![],
        vec![(workspace(), WorkspaceRow { name: "home".into(), ..Default::default() })],
    ]);
    assert_round_trip([None, Some(TokenRow { revoked: true, ..TokenRow::default() })]);
    let stays = ListPage {
        rows: vec![(conversation("C1"), MembershipSnapshot { since: 3, tail: u64::MAX })],
        more: true,
    };
    let user = Some(UserRow::default());
    assert_round_trip([
        None,
        Some(LoginSnapshot::default()),
        Some(LoginSnapshot { user, own: 9, stays, ..LoginSnapshot::default() }),
    ]);
    let item = ItemRow { creator: "U1".into(), ..ItemRow::default() };
    assert_round_trip([None, Some(item.clone())]);
    assert_round_trip([ListPage { rows: vec![("a".to_owned(), item)], more: true }]);
    let dues = vec![
        Due { reason: "feed".into(), ..Due::default() },
        Due { reason: "19:Q1".into(), at_us: 300, seqs: vec![7] },
    ];
    assert_round_trip([DueRow::default(), DueRow { dues }]);
    assert_round_trip([ListPage {
        rows: vec![(samples::log("user:U1"), 0), (samples::log("C1"), 300)],
        more: true,
    }]);
}

#[test]
fn rejects_a_response_of_the_wrong_type_or_with_a_missing_field() {
    use proto::v1::store_answer::Answer;
    use proto::v1::{
        StoreAppended, StoreClaimOutcome, StoreClaimed, StoreKey, StoreKeys, StoreUser, StoreUsers,
    };
    assert_eq!(Appended::from_answer(false.into_answer()), Err(MalformedMessage::OtherKind("Appended")));
    assert_eq!(
        bool::from_answer(Appended::Applied.into_answer()),
        Err(MalformedMessage::OtherKind("Reacted"))
    );
    for outcome in [0, 4, -1] {
        let answer = Answer::Appended(StoreAppended { outcome, head: None });
        assert_eq!(Appended::from_answer(answer), Err(MalformedMessage::Missing("outcome of the append")));
    }
    let claimed = |outcome, row| {
        let outcomes = vec![StoreClaimOutcome { outcome, row }];
        Vec::<ClaimOutcome>::from_answer(Answer::Claimed(StoreClaimed { outcomes }))
    };
    assert_eq!(claimed(3, None), Err(MalformedMessage::Missing("row of the refused claim")));
    assert_eq!(claimed(2, Some(SlotRow::default())), Err(MalformedMessage::Missing("outcome of the claim")));
    let key = StoreKey { key: vec![0; 15], ..StoreKey::default() };
    let keys = Vec::<KeyRecord>::from_answer(Answer::Keys(StoreKeys { keys: vec![key] }));
    assert_eq!(keys, Err(MalformedMessage::NotSixteen("key's hash", 15)));
    let listed = |user: &str, row| {
        let rows = vec![StoreUser { user: user.into(), row }];
        ListPage::<UserId, UserRow>::from_answer(Answer::Users(StoreUsers { rows, more: false }))
    };
    assert_eq!(listed("U1", None), Err(MalformedMessage::Missing("user")));
    assert!(matches!(listed("C1", Some(UserRow::default())), Err(MalformedMessage::Id(_))));
}
