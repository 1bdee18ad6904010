//! Tests that the service responds to any input, and that malformed calls change nothing.

use super::*;
use crate::memory::MemoryStore;
use crate::remote::{RemoteStore, StoreTransport, TransportError};
use crate::wire::samples;
use crate::{APPEND_BYTES_MAX, APPEND_ROWS_MAX, ViewWrite};
use proptest::prelude::*;
use proptest::sample::Index;
use proto::v1::{
    Event, SlotRow, StoreAppend, StoreClaim, StoreGetActive, StoreGetClaims, StoreGetHead, StoreGetJoined,
    StoreGetMemberships, StoreGetMessages, StoreGetUser, StoreLog, StoreMember, StoreMemberGone,
    StoreSlotClaim, StoreView, TokenRow, store_view::View,
};
use std::sync::Mutex;

/// Returns a store that holds the sample writes, and its service.
fn populated_store() -> (Arc<MemoryStore>, StoreService) {
    let store = Arc::new(MemoryStore::new());
    samples::write(&*store);
    (store.clone(), StoreService::new(store.clone(), store))
}

fn answer(service: &StoreService, call: Bytes) -> store_answer::Answer {
    let answer = service.answer(call, true).now_or_never().expect("the future is ready");
    StoreAnswer::decode(answer).expect("an answer").answer.expect("of some kind")
}

fn is_malformed(answer: &store_answer::Answer) -> bool {
    matches!(answer, store_answer::Answer::Refusal(refusal) if refusal.kind() == StoreRefusalKind::Malformed)
}

fn assert_malformed(what: &str, call: &StoreCall) {
    let (store, service) = populated_store();
    let before = samples::read(&*store);
    let answer = answer(&service, call.encode_to_vec().into());
    assert!(is_malformed(&answer), "{what}: {answer:?}");
    assert_eq!(samples::read(&*store), before, "{what}");
}

/// Returns a log's next valid append, as a peer would send it.
fn next() -> StoreAppend {
    samples::append("C1", 1, 4, Vec::new()).into()
}

fn with_events(change: impl Fn(&mut Event)) -> StoreAppend {
    let mut append = next();
    append.events.iter_mut().for_each(change);
    append
}

fn with_view(view: Option<View>) -> StoreAppend {
    StoreAppend { views: vec![StoreView { view }], ..next() }
}

fn with_log(change: impl Fn(&mut StoreLog)) -> StoreAppend {
    let mut append = next();
    append.log.iter_mut().for_each(change);
    append
}

#[test]
fn unmodified_sample_append_is_applied() {
    let (_, service) = populated_store();
    let call = StoreCall { call: Some(Call::Append(next())) };
    let answer = answer(&service, call.encode_to_vec().into());
    assert_eq!(answer, crate::Appended::Applied.into_answer());
}

#[test]
fn invalid_append_is_malformed_and_not_applied() {
    let many = (0..=APPEND_ROWS_MAX as u64).map(|n| Event {
        seq: 5 + n,
        us: u64::MAX / 2 + n,
        ..Default::default()
    });
    let large = "x".repeat(APPEND_BYTES_MAX);
    let token = ViewWrite::Token { hash: "ab".into(), row: TokenRow::default() };
    let token = StoreView::from(token).view;
    let invalid_user = StoreMemberGone { user: "nobody".into() };
    let rowless = StoreMember { user: "U1".into(), row: None };
    let appends = [
        ("no events", StoreAppend { events: Vec::new(), ..next() }),
        ("too many events", StoreAppend { events: many.collect(), ..next() }),
        ("too many bytes", with_events(|event| event.key = large.clone())),
        ("duplicate seq", with_events(|event| event.seq = 5)),
        ("skipped seq", StoreAppend { tail: 3, ..next() }),
        ("no seq left", StoreAppend { tail: u64::MAX, ..with_events(|event| event.seq = 0) }),
        ("one seq left", StoreAppend { tail: u64::MAX - 1, ..with_events(|event| event.seq = u64::MAX) }),
        ("duplicate timestamp", with_events(|event| event.us = u64::MAX)),
        ("a view of another kind of log", with_view(token)),
        ("empty view write", with_view(None)),
        ("invalid user id in a view", with_view(Some(View::MemberGone(invalid_user)))),
        ("a view without its row", with_view(Some(View::Member(rowless)))),
        ("no such slot", StoreAppend { slot: 4096, ..next() }),
        ("no such slot", StoreAppend { slot: 65536 + 1, ..next() }),
        ("batch id too short", StoreAppend { batch: vec![1; 8], ..next() }),
        ("batch id too long", StoreAppend { batch: vec![1; 17], ..next() }),
        ("no log", StoreAppend { log: None, ..next() }),
        ("region out of range", with_log(|log| log.region = 65536)),
        ("no workspace", with_log(|log| log.workspace.clear())),
        ("invalid channel id", with_log(|log| log.channel = "X1".into())),
    ];
    for (what, append) in appends {
        assert_malformed(what, &StoreCall { call: Some(Call::Append(append)) });
    }
}

#[test]
fn call_with_invalid_arguments_is_malformed() {
    let to = Some(SlotRow { epoch: 2, ..SlotRow::default() });
    let claim = |slot, from_epoch, to| {
        let fine =
            StoreSlotClaim { slot: 1, from_epoch: 0, to: Some(SlotRow { epoch: 1, ..Default::default() }) };
        Call::Claim(StoreClaim { claims: vec![fine, StoreSlotClaim { slot, from_epoch, to }] })
    };
    let workspace = String::from("T1");
    let user = String::from("U1");
    let joined = StoreGetJoined { workspace: workspace.clone(), user, after: "U1".into(), limit: 1 };
    let channels = vec!["C1".into(), "T1".into()];
    let calls = [
        ("slot out of range", claim(4096, 0, to.clone())),
        ("a claim that keeps the epoch", claim(2, 2, to)),
        ("a claim without a row", claim(2, 0, None)),
        ("no such partition", Call::Claims(StoreGetClaims { partition: 64 })),
        ("no such partition", Call::Claims(StoreGetClaims { partition: 65536 })),
        ("no such slot", Call::Active(StoreGetActive { slot: u32::MAX, minute: 1 })),
        ("no log", Call::Head(StoreGetHead { log: None })),
        ("no range", Call::Messages(StoreGetMessages { log: next().log, range: None })),
        ("page cursor of the wrong id type", Call::Joined(joined)),
        (
            "invalid conversation id",
            Call::Memberships(StoreGetMemberships {
                workspace: workspace.clone(),
                user: "U1".into(),
                channels,
            }),
        ),
        ("no user", Call::User(StoreGetUser { workspace, user: String::new() })),
    ];
    for (what, call) in calls {
        assert_malformed(what, &StoreCall { call: Some(call) });
    }
}

#[test]
fn empty_and_unknown_calls_are_malformed() {
    assert_malformed("nothing", &StoreCall { call: None });
    let (_, service) = populated_store();
    let number_99 = Bytes::from_static(&[0x9a, 0x06, 0x00]);
    assert!(is_malformed(&answer(&service, number_99)));
}

/// Returns the same response for every call.
struct FixedTransport(Bytes);

impl StoreTransport for FixedTransport {
    fn carry(&self, _call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        ready(Ok(self.0.clone())).boxed()
    }
}

#[test]
fn store_errors_round_trip() {
    let why = || String::from("why");
    let errors = [
        StoreError::Unknown(why()),
        StoreError::Full(why()),
        StoreError::Damaged(why()),
        StoreError::Busy,
        StoreError::Unavailable(why()),
    ];
    for error in errors {
        let answer = StoreAnswer { answer: Some(refused(error.clone())) };
        let remote = RemoteStore::new(Arc::new(FixedTransport(answer.encode_to_vec().into())));
        let outcome = remote.append(samples::append("C1", 0, 0, Vec::new())).now_or_never();
        assert_eq!(outcome, Some(Err(error)));
    }
    let claims = ready(Err::<Vec<_>, _>(ClaimsError(why()))).boxed();
    let answer = respond_to_claims::<Vec<cluster::ownership::claims::ClaimOutcome>>(claims).now_or_never();
    let answer = StoreAnswer { answer }.encode_to_vec();
    let remote = RemoteStore::new(Arc::new(FixedTransport(answer.into())));
    assert_eq!(remote.claim(samples::claims()).now_or_never(), Some(Err(ClaimsError(why()))));
}

/// Records calls without sending them.
#[derive(Default)]
struct RecordingTransport(Mutex<Vec<Bytes>>);

impl StoreTransport for RecordingTransport {
    fn carry(&self, call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.0.lock().expect("no panic").push(call);
        ready(Err(TransportError::NotSent("only recording".into()))).boxed()
    }
}

fn calls() -> Vec<Bytes> {
    let listener = Arc::new(RecordingTransport::default());
    let remote = RemoteStore::new(listener.clone());
    samples::write(&remote);
    samples::read(&remote);
    std::mem::take(&mut *listener.0.lock().expect("no panic"))
}

proptest! {
    #[test]
    fn arbitrary_bytes_get_a_response(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let (store, service) = populated_store();
        let before = samples::read(&*store);
        if is_malformed(&answer(&service, bytes.into())) {
            prop_assert_eq!(samples::read(&*store), before);
        }
    }

    #[test]
    fn corrupted_call_gets_a_response_and_changes_nothing_if_malformed(
        which in any::<Index>(), at in any::<Index>(), cut in any::<Index>(), byte: u8, whole: bool,
    ) {
        let (store, service) = populated_store();
        let before = samples::read(&*store);
        let mut call = which.get(&calls()).to_vec();
        let at = at.index(call.len());
        call[at] = byte;
        if !whole {
            call.truncate(cut.index(call.len()) + 1);
        }
        if is_malformed(&answer(&service, call.into())) {
            prop_assert_eq!(samples::read(&*store), before);
        }
    }
}
