use super::*;
use crate::relay_message::RelayMessage;
use actors_store::LogId;
use proto::id::{ChannelId, UserId, WorkspaceId};
use tokio::sync::mpsc;

fn log() -> LogId {
    let channel = ChannelId::User(UserId::parse("UANN").unwrap());
    LogId::new(WorkspaceId::parse("T1").unwrap(), channel)
}

/// A gateway and the notifications that it has received.
struct Gateway {
    sink: GatewaySink,
    mailbox: mpsc::Receiver<RelayMessage>,
}

impl Gateway {
    fn new(name: &str, capacity: usize) -> Self {
        let (relay, mailbox) = mpsc::channel(capacity);
        Self { sink: GatewaySink::new(name, relay), mailbox }
    }
    fn received(&mut self) -> Vec<Presence> {
        let presence = |message| match message {
            RelayMessage::Presence(of, presence) if of == log() => presence,
            _ => panic!("expected only presence messages"),
        };
        std::iter::from_fn(|| self.mailbox.try_recv().ok()).map(presence).collect()
    }
}

const fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Returns a user who has not manually set away, watched by one gateway.
fn watched(is_connected: bool, gateway: &Gateway, known: Presence) -> WatchedUser {
    let mut watched = WatchedUser::new(is_connected, at(0));
    watched.watch(gateway.sink.clone(), known);
    watched.init_manual_away(false);
    watched
}

#[test]
fn user_is_active_on_connect_and_away_a_second_after_disconnect() {
    let mut gateway = Gateway::new("g", 9);
    let mut ann = watched(false, &gateway, Presence::Unknown);
    assert_eq!((ann.notify_watchers(&log(), at(0)), gateway.received()), (None, vec![Presence::Away]));
    ann.set_connected(true, at(10));
    assert_eq!((ann.notify_watchers(&log(), at(10)), gateway.received()), (None, vec![Presence::Active]));
    ann.set_connected(false, at(5000));
    assert_eq!((ann.notify_watchers(&log(), at(5000)), gateway.received()), (Some(DISCONNECT_GRACE), vec![]));
    assert_eq!((ann.notify_watchers(&log(), at(6000)), gateway.received()), (None, vec![Presence::Away]));
}

#[test]
fn quick_reconnects_never_make_a_user_away() {
    let mut gateway = Gateway::new("g", 9);
    let mut ann = watched(true, &gateway, Presence::Unknown);
    let mut checks = 0;
    for round in 0..20 {
        ann.set_connected(false, at(1000 + round * 500));
        checks += u32::from(ann.notify_watchers(&log(), at(1000 + round * 500)).is_some());
        ann.set_connected(true, at(1400 + round * 500));
        ann.notify_watchers(&log(), at(1400 + round * 500));
    }
    assert_eq!(gateway.received(), [Presence::Active]);
    assert!(checks <= 10, "expected one pending check at a time, but {checks} were scheduled");
}

#[test]
fn manual_away_overrides_connections_and_an_older_stored_row() {
    let mut gateway = Gateway::new("g", 9);
    let mut ann = WatchedUser::new(true, at(0));
    ann.watch(gateway.sink.clone(), Presence::Unknown);
    assert_eq!(
        (ann.notify_watchers(&log(), at(0)), gateway.received()),
        (None, vec![]),
        "the row is still being read"
    );
    ann.set_manual_away(true);
    ann.init_manual_away(false);
    assert_eq!((ann.notify_watchers(&log(), at(1)), gateway.received()), (None, vec![Presence::Away]));
    ann.set_manual_away(false);
    assert_eq!((ann.notify_watchers(&log(), at(2)), gateway.received()), (None, vec![Presence::Active]));
}

#[test]
fn new_owner_waits_for_resubscriptions_before_reporting_away() {
    let mut gateway = Gateway::new("g", 9);
    let mut ann = watched(false, &gateway, Presence::Active);
    assert_eq!((ann.notify_watchers(&log(), at(0)), gateway.received()), (Some(TAKEOVER_GRACE), vec![]));
    ann.set_connected(true, at(3000));
    assert_eq!(
        (ann.notify_watchers(&log(), at(3000)), gateway.received()),
        (None, vec![]),
        "the presence is unchanged"
    );
    let mut bob = watched(false, &gateway, Presence::Active);
    bob.notify_watchers(&log(), at(0));
    assert_eq!(
        (bob.notify_watchers(&log(), TAKEOVER_GRACE), gateway.received()),
        (None, vec![Presence::Away])
    );
}

#[test]
fn full_gateway_is_retried_without_notifying_others_twice() {
    let mut full = Gateway::new("full", 1);
    let mut free = Gateway::new("free", 9);
    full.sink.presence(&log(), Presence::Away);
    let mut ann = watched(true, &full, Presence::Unknown);
    ann.watch(free.sink.clone(), Presence::Unknown);
    assert_eq!(ann.notify_watchers(&log(), at(0)), Some(NOTIFY_RETRY_DELAY));
    assert_eq!((full.received(), free.received()), (vec![Presence::Away], vec![Presence::Active]));
    assert_eq!(ann.notify_watchers(&log(), NOTIFY_RETRY_DELAY), None);
    assert_eq!((full.received(), free.received()), (vec![Presence::Active], vec![]));
    ann.unwatch("full");
    assert!(!ann.is_idle());
    ann.unwatch("free");
    assert!(ann.is_idle());
}
