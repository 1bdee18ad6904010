//! Tests that a remote store behaves like a local one, and that each transport or response failure has its own error.

use super::*;
use crate::memory::MemoryStore;
use crate::service::StoreService;
use crate::wire::samples;
use futures::future::ready;
use proptest::prelude::*;
use proptest::sample::Index;
use proto::v1::{StoreFoundToken, StoreMembership, StoreMemberships, StoreRetained};
use std::collections::HashSet;
use std::mem::discriminant;
use std::sync::Mutex;

/// Calls a service in the same process and records the calls and responses.
struct RecordingTransport {
    service: StoreService,
    calls: Mutex<Vec<Bytes>>,
    answers: Arc<Mutex<Vec<Bytes>>>,
}

impl StoreTransport for RecordingTransport {
    fn carry(&self, call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.calls.lock().expect("no panic").push(call.clone());
        let answers = self.answers.clone();
        let answer = self.service.answer(call, true);
        answer.inspect(move |answer| answers.lock().expect("no panic").push(answer.clone())).map(Ok).boxed()
    }
}

fn remote_store() -> (Arc<RecordingTransport>, RemoteStore) {
    let store = Arc::new(MemoryStore::new());
    let service = StoreService::new(store.clone(), store);
    let wire = Arc::new(RecordingTransport { service, calls: Mutex::default(), answers: Arc::default() });
    (wire.clone(), RemoteStore::new(wire))
}

/// Returns the same result for every call.
struct FixedTransport(Result<Bytes, TransportError>);

impl StoreTransport for FixedTransport {
    fn carry(&self, _call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        ready(self.0.clone()).boxed()
    }
}

fn failing(error: TransportError) -> RemoteStore {
    RemoteStore::new(Arc::new(FixedTransport(Err(error))))
}

fn answering(answer: Option<Answer>) -> RemoteStore {
    let answer = StoreAnswer { answer }.encode_to_vec();
    RemoteStore::new(Arc::new(FixedTransport(Ok(answer.into()))))
}

/// Asserts that every read, write and slot-table call fails with the given error.
fn assert_all_fail_with(store: &RemoteStore, read: &str, write: &str, claims: &str) {
    for (name, result) in samples::read(store).into_iter().chain(samples::write(store)) {
        let expected = match name {
            "claim" | "claims" | "enrol" | "cell" => format!("Err(ClaimsError(\"{claims}"),
            "append" | "retain_log" | "retain_views" => format!("Err({write}"),
            _ => format!("Err({read}"),
        };
        assert!(result.starts_with(&expected), "{name}: {result}, not {expected}");
    }
}

#[test]
fn remote_and_local_stores_agree_on_every_call() {
    let memory = MemoryStore::new();
    let (wire, remote) = remote_store();
    let empty = samples::read(&memory);
    assert_eq!(samples::read(&remote), empty);
    assert_eq!(samples::write(&remote), samples::write(&memory));
    let full = samples::read(&memory);
    for (empty, full) in empty.iter().zip(&full) {
        assert_ne!(empty, full, "this read does not depend on the writes");
    }
    assert_eq!(samples::read(&remote), full);
    assert!(!remote.is_exclusive());

    let calls = wire.calls.lock().expect("no panic");
    let requested = calls.iter().map(|call| StoreCall::decode(&**call).expect("a call").call);
    let kinds: HashSet<_> = requested.map(|call| discriminant(&call.expect("of some kind"))).collect();
    assert_eq!(kinds.len(), 36, "kinds of calls");
    let answers = wire.answers.lock().expect("no panic");
    let responses = answers.iter().map(|answer| StoreAnswer::decode(&**answer).expect("an answer").answer);
    let kinds: HashSet<_> = responses.map(|answer| discriminant(&answer.expect("of some kind"))).collect();
    assert_eq!(kinds.len(), 33, "kinds of answers");
}

#[test]
fn lost_append_is_unknown_and_unsent_append_is_unavailable() {
    let append = || samples::append("C1", 0, 0, Vec::new());
    let outcome = |error| failing(error).append(append()).now_or_never().expect("at once");
    assert_eq!(outcome(TransportError::Lost("gone".into())), Err(StoreError::Unknown("gone".into())));
    assert_eq!(outcome(TransportError::NotSent("down".into())), Err(StoreError::Unavailable("down".into())));
}

#[test]
fn lost_response_makes_writes_unknown_and_reads_unavailable() {
    let lost = failing(TransportError::Lost("gone".into()));
    assert_all_fail_with(
        &lost,
        "Unavailable(\"gone\")",
        "Unknown(\"gone\")",
        "no response was received: gone",
    );
    let unsent = failing(TransportError::NotSent("down".into()));
    let unavailable = "Unavailable(\"down\")";
    assert_all_fail_with(&unsent, unavailable, unavailable, "the call was not sent: down");
}

#[test]
fn invalid_response_is_reported_and_makes_writes_unknown() {
    let invalid = "invalid response from the store: ";
    let read = format!("Unavailable(\"{invalid}");
    let write = format!("Unknown(\"{invalid}");
    let garbage = RemoteStore::new(Arc::new(FixedTransport(Ok(Bytes::from_static(b"\xff")))));
    assert_all_fail_with(&garbage, &read, &write, invalid);
    assert_all_fail_with(&answering(None), &read, &write, invalid);
    let retained = answering(Some(Answer::Retained(StoreRetained { dropped: 1 })));
    let token = answering(Some(Answer::Token(StoreFoundToken { row: None })));
    let append = token.append(samples::append("C1", 0, 0, Vec::new())).now_or_never().expect("at once");
    let due = |what: &str| format!("{invalid}expected response type {what}, but got another");
    assert_eq!(append, Err(StoreError::Unknown(due("Appended"))));
    let head = retained.head(&samples::log("C1")).now_or_never().expect("at once");
    assert_eq!(head, Err(StoreError::Unavailable(due("Head"))));
}

#[test]
fn each_refusal_kind_maps_to_its_error() {
    let refusing = |kind: i32| answering(Some(Answer::Refusal(StoreRefusal { kind, text: "why".into() })));
    let of = |kind: StoreRefusalKind| refusing(kind.into());
    assert_all_fail_with(&of(StoreRefusalKind::Full), "Full(\"why\")", "Full(\"why\")", "why");
    assert_all_fail_with(&of(StoreRefusalKind::Damaged), "Damaged(\"why\")", "Damaged(\"why\")", "why");
    assert_all_fail_with(&of(StoreRefusalKind::Busy), "Busy", "Busy", "why");
    let unavailable = "Unavailable(\"why\")";
    assert_all_fail_with(&of(StoreRefusalKind::Unavailable), unavailable, unavailable, "why");
    assert_all_fail_with(&of(StoreRefusalKind::UnknownOutcome), unavailable, "Unknown(\"why\")", "why");
    let misunderstood = "Unavailable(\"the store rejected a malformed call: why\")";
    assert_all_fail_with(&of(StoreRefusalKind::Malformed), misunderstood, misunderstood, "why");
    for kind in [0, 7, -1] {
        let text = "(\"the store refused the call for a reason unknown to this version: why\")";
        let read = format!("Unavailable{text}");
        let write = format!("Unknown{text}");
        assert_all_fail_with(&refusing(kind), &read, &write, "why");
    }
}

#[test]
fn rejects_a_response_with_the_wrong_row_count() {
    let memberships = vec![StoreMembership::default()];
    let one = answering(Some(Answer::Memberships(StoreMemberships { memberships })));
    let requested = |count| {
        let channels = vec![samples::conversation("C1"); count];
        one.memberships(&samples::workspace(), &samples::user("U1"), channels)
            .now_or_never()
            .expect("at once")
    };
    assert_eq!(requested(1), Ok(vec![None]));
    for (count, text) in [(0, "got 1 rows, expected 0"), (2, "got 1 rows, expected 2")] {
        assert_eq!(
            requested(count),
            Err(StoreError::Unavailable(format!("invalid response from the store: {text}")))
        );
    }
    let none = answering(Some(Vec::<ClaimOutcome>::new().into_answer()));
    let outcomes = none.claim(samples::claims()).now_or_never().expect("at once");
    assert_eq!(outcomes, Err(ClaimsError("invalid response from the store: got 0 rows, expected 2".into())));
}

#[test]
#[should_panic(expected = "is invalid: 0 events in one append")]
fn invalid_append_panics_before_it_is_sent() {
    let append = Append { events: Vec::new(), ..samples::append("C1", 0, 0, Vec::new()) };
    drop(failing(TransportError::NotSent("the call reached the transport".into())).append(append));
}

#[test]
#[should_panic(expected = "a claim must raise the epoch of slot 4095")]
fn claim_that_does_not_raise_the_epoch_panics() {
    let mut claims = samples::claims();
    claims[0].from_epoch = claims[0].to.epoch;
    drop(failing(TransportError::NotSent("the call reached the transport".into())).claim(claims));
}

proptest! {
    #[test]
    fn arbitrary_responses_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let store = RemoteStore::new(Arc::new(FixedTransport(Ok(bytes.into()))));
        samples::read(&store);
        samples::write(&store);
    }

    #[test]
    fn corrupted_responses_never_panic(
        which in any::<Index>(), at in any::<Index>(), cut in any::<Index>(), byte: u8,
    ) {
        let (wire, remote) = remote_store();
        samples::write(&remote);
        samples::read(&remote);
        let answers = wire.answers.lock().expect("no panic");
        let mut answer = which.get(&answers).to_vec();
        let at = at.index(answer.len());
        answer[at] = byte;
        answer.truncate(cut.index(answer.len() + 1).max(at + 1));
        let store = RemoteStore::new(Arc::new(FixedTransport(Ok(answer.into()))));
        samples::read(&store);
        samples::write(&store);
    }
}
