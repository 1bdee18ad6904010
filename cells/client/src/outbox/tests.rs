//! Tests which commands the outbox resends.

use super::*;
use proto::v1;

fn post(key: &str) -> Command {
    Command::Post(v1::Post { key: key.to_owned(), ..Default::default() })
}

fn range() -> Command {
    Command::Range(v1::Range::default())
}

fn ids(outbox: &mut Outbox<&'static str>, in_flight_max: usize) -> Vec<u64> {
    std::iter::from_fn(|| outbox.next(in_flight_max)).map(|frame| frame.id).collect()
}

#[test]
fn limits_commands_in_flight() {
    let mut outbox = Outbox::default();
    for key in ["a", "b", "c", "d"] {
        outbox.push(post(key), Some(key));
    }
    assert_eq!(ids(&mut outbox, 2), [1, 2]);
    assert_eq!(outbox.complete(1).and_then(|w| w.waiter), Some("a"));
    assert_eq!(ids(&mut outbox, 2), [3]);
    assert!(outbox.complete(1).is_none(), "a response counts once");
    assert_eq!(outbox.len(), 3);
}

#[test]
fn disconnect_resends_keyed_commands_and_reads_and_fails_the_rest() {
    let mut outbox = Outbox::default();
    outbox.push(post("a"), Some("a"));
    outbox.push(range(), Some("range"));
    outbox.push(post(""), Some("keyless"));
    outbox.push(post("b"), Some("b"));
    assert_eq!(ids(&mut outbox, 3), [1, 2, 3]);
    outbox.push(range(), Some("unsent range"));
    assert_eq!(outbox.on_disconnect(), ["keyless"]);
    assert_eq!(ids(&mut outbox, 9), [1, 2, 4, 5], "numbers are kept, and unsent commands are included");
    assert_eq!(outbox.resent(), 2);
}

#[test]
fn read_fails_when_its_resends_are_used_up() {
    let mut outbox = Outbox::default();
    outbox.push(Command::Query(v1::DirectoryQuery::default()), Some("query"));
    for _ in 0..READ_RESENDS_MAX {
        assert_eq!(ids(&mut outbox, 9), [1]);
        assert!(outbox.on_disconnect().is_empty());
        assert!(outbox.on_disconnect().is_empty(), "a connection that never sent it does not count");
    }
    assert_eq!(ids(&mut outbox, 9), [1]);
    assert_eq!(outbox.on_disconnect(), ["query"]);
    assert_eq!(outbox.len(), 0);
}

#[test]
fn disconnect_drops_a_read_that_the_client_issued_itself() {
    let mut outbox = Outbox::default();
    outbox.push(range(), None);
    assert_eq!(ids(&mut outbox, 9), [1]);
    assert!(outbox.on_disconnect().is_empty());
    assert_eq!(outbox.len(), 0);
}

#[test]
fn parked_command_is_not_in_flight_and_is_resent_once() {
    let mut outbox = Outbox::default();
    outbox.push(post("a"), Some("a"));
    outbox.push(post("b"), Some("b"));
    assert_eq!(ids(&mut outbox, 1), [1]);
    assert!(outbox.park(1));
    assert_eq!(ids(&mut outbox, 1), [2]);
    outbox.unpark(1);
    outbox.unpark(1);
    assert_eq!(ids(&mut outbox, 9), [1]);
    assert_eq!(outbox.resent(), 1);
}

#[test]
fn keyless_command_is_not_parked() {
    let mut outbox = Outbox::default();
    outbox.push(post(""), Some("keyless"));
    assert_eq!(ids(&mut outbox, 9), [1]);
    assert!(!outbox.park(1));
    assert!(!outbox.park(77), "an unknown command is not parked");
}

#[test]
fn typing_is_sent_without_a_number_and_forgotten() {
    let mut outbox: Outbox<&str> = Outbox::default();
    outbox.push(Command::Typing(v1::Typing::default()), None);
    assert_eq!(ids(&mut outbox, 0), [0]);
    assert_eq!(outbox.len(), 0);
}

#[test]
fn end_returns_all_waiters() {
    let mut outbox = Outbox::default();
    outbox.push(post("a"), Some("a"));
    outbox.push(range(), None);
    outbox.push(post("b"), Some("b"));
    assert_eq!(ids(&mut outbox, 1), [1]);
    assert_eq!(outbox.end(), ["a", "b"]);
    assert_eq!(outbox.len(), 0);
}
