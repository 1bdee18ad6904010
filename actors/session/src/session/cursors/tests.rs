//! Tests of the cursors: live events, catching up, and remembered positions.

use super::*;

fn channel(name: &str) -> ChannelId {
    ChannelId::parse(name).unwrap()
}

#[test]
fn live_events_pass_in_order_and_once() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 5, 5);
    assert_eq!(
        [6, 6, 7, 3].map(|seq| cursors.live(&c, seq)),
        [LiveEventAction::Send, LiveEventAction::Drop, LiveEventAction::Send, LiveEventAction::Drop]
    );
    assert_eq!(cursors.next_behind(), None);
}

#[test]
fn accepts_any_cursor_ahead_of_the_tail() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 7, 5);
    assert_eq!(
        [6, 7, 8].map(|seq| cursors.live(&c, seq)),
        [LiveEventAction::Drop, LiveEventAction::Drop, LiveEventAction::Send]
    );
    cursors.follow(&c, u64::MAX, 5);
    assert_eq!((cursors.live(&c, 9), cursors.next_behind()), (LiveEventAction::Drop, None));
    cursors.lagged();
    assert_eq!(cursors.next_behind(), Some((c.clone(), u64::MAX)));
    assert!(!cursors.skip_to(&c, 9) && !cursors.read(&c, 9));
}

#[test]
fn replay_and_live_meet_without_a_gap() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 2, 4);
    assert_eq!(cursors.next_behind(), Some((c.clone(), 2)));
    assert_eq!(cursors.live(&c, 5), LiveEventAction::Drop, "live may not overtake the replay");
    assert!([3, 4].iter().all(|seq| cursors.read(&c, *seq)));
    cursors.read_to(&c, 4);
    assert_eq!(cursors.next_behind(), Some((c.clone(), 4)), "5 came while 3 and 4 were read");
    assert!(cursors.read(&c, 5));
    cursors.read_to(&c, 5);
    assert_eq!((cursors.next_behind(), cursors.live(&c, 6)), (None, LiveEventAction::Send));
}

#[test]
fn a_missing_event_makes_the_log_be_read_from_the_cursor() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 0, 0);
    assert_eq!((cursors.live(&c, 2), cursors.live(&c, 1)), (LiveEventAction::Drop, LiveEventAction::Drop));
    assert_eq!(cursors.next_behind(), Some((c.clone(), 0)));
}

#[test]
fn dropped_queue_marks_every_log_behind() {
    let mut cursors = Cursors::default();
    for name in ["C0000000001", "C0000000002"] {
        cursors.follow(&channel(name), 3, 3);
    }
    cursors.lagged();
    let (first, after) = cursors.next_behind().unwrap();
    assert_eq!(after, 3);
    cursors.read_to(&first, 3);
    assert_eq!(cursors.beacon().len(), 1);
}

#[test]
fn empty_read_is_retried_on_new_event_or_tick() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 5, 9);
    let no_progress = |cursors: &mut Cursors| {
        assert_eq!(cursors.next_behind(), Some((c.clone(), 5)));
        cursors.read_to(&c, 5);
    };
    no_progress(&mut cursors);
    assert_eq!(cursors.next_behind(), None, "the owner has no more events");
    cursors.retry_stalled_reads();
    no_progress(&mut cursors);
    assert_eq!(cursors.live(&c, 7), LiveEventAction::Drop);
    no_progress(&mut cursors);
    assert_eq!(cursors.live(&c, 6), LiveEventAction::Send, "nothing is missing before it");
    cursors.retry_stalled_reads();
    assert_eq!(cursors.next_behind(), Some((c.clone(), 6)), "the known tail is still ahead");
    assert!([7, 8, 9].iter().all(|seq| cursors.read(&c, *seq)));
    cursors.read_to(&c, 9);
    cursors.retry_stalled_reads();
    assert_eq!(cursors.next_behind(), None);
}

#[test]
fn event_during_read_triggers_another_read() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 5, 5);
    cursors.lagged();
    for seq in [6, 7] {
        assert_eq!(cursors.next_behind(), Some((c.clone(), 5)));
        assert_eq!(cursors.live(&c, seq), LiveEventAction::Drop);
        cursors.read_to(&c, 5);
    }
    assert_eq!(cursors.next_behind(), Some((c.clone(), 5)));
}

#[test]
fn queue_drop_during_read_triggers_another_read() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 5, 5);
    cursors.lagged();
    assert_eq!(cursors.next_behind(), Some((c.clone(), 5)));
    // Event 6 arrived after the read was answered, and was dropped with the queue.
    cursors.lagged();
    cursors.read_to(&c, 5);
    assert_eq!(cursors.next_behind(), Some((c.clone(), 5)));
    assert!(cursors.read(&c, 6));
    cursors.read_to(&c, 6);
    assert_eq!(cursors.next_behind(), None);
}

#[test]
fn remembers_position_until_next_follow_or_unfollow() {
    let mut cursors = Cursors::default();
    let left = channel("C0000000001");
    let other = channel("C0000000002");
    cursors.follow(&left, 5, 7);
    cursors.leave(&other);
    cursors.leave(&left);
    assert_eq!((cursors.start_cursor(&left, 1), cursors.start_cursor(&other, 1)), (5, 1));
    assert_eq!(cursors.start_cursor(&left, 6), 6);
    assert!(!cursors.follows(&left) && cursors.next_behind().is_none());
    cursors.unfollow(&left);
    assert_eq!(cursors.start_cursor(&left, 1), 1);
    cursors.follow(&other, 1, 1);
    cursors.set_requested([(left.clone(), 9), (other.clone(), 9)]);
    assert_eq!((cursors.start_cursor(&left, 1), cursors.start_cursor(&other, 1)), (9, 1));
    cursors.follow(&left, 9, 9);
    assert_eq!(cursors.start_cursor(&left, 1), 1);
}

#[test]
fn forgets_oldest_left_conversation() {
    let mut cursors = Cursors::default();
    let name = |number: usize| channel(&format!("C{number:0>10}"));
    for number in 0..=REMEMBERED_MAX {
        cursors.follow(&name(number), 3, 3);
        cursors.leave(&name(number));
    }
    let known = [0, 1, REMEMBERED_MAX].map(|number| cursors.start_cursor(&name(number), 1));
    assert_eq!(known, [1, 3, 3]);
}

#[test]
fn unsubscribe_lasts_until_rejoin_or_follow() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    let other = channel("C0000000002");
    let unsubscribed =
        |cursors: &Cursors, joined: [u64; 3]| joined.map(|joined| cursors.was_unsubscribed(&c, joined));
    cursors.unsubscribe(&c);
    assert_eq!(unsubscribed(&cursors, [1, 60, 61]), [false; 3], "the user was not a member");
    cursors.member_since(&c, 60);
    cursors.member_since(&other, 60);
    assert_eq!(unsubscribed(&cursors, [1, 60, 61]), [true, true, false]);
    cursors.follow(&c, 59, 70);
    cursors.unsubscribe(&c);
    assert_eq!(unsubscribed(&cursors, [58, 59, 60]), [true, true, false]);
    assert_eq!((cursors.was_unsubscribed(&other, 0), cursors.start_cursor(&c, 3)), (false, 3));
    cursors.follow(&c, 3, 70);
    assert_eq!(unsubscribed(&cursors, [58, 59, 60]), [false; 3]);
}

#[test]
fn deferred_follow_uses_last_requested_cursor() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 83, 83);
    cursors.unsubscribe(&c);
    assert_eq!((cursors.request_from(&c, 83), cursors.was_unsubscribed(&c, 68)), (83, false));
    assert_eq!(cursors.start_cursor(&c, 67), 83);
    assert_eq!(
        (cursors.request_from(&c, 70), cursors.start_cursor(&c, 67)),
        (70, 70),
        "an earlier cursor replaces the later one"
    );
    cursors.follow(&c, 70, 83);
    cursors.leave(&c);
    assert_eq!(
        (cursors.request_from(&c, 9), cursors.start_cursor(&c, 67)),
        (70, 70),
        "events up to there were already sent"
    );
}

#[test]
fn logs_that_are_behind_take_turns() {
    let mut cursors = Cursors::default();
    for name in ["C0000000001", "C0000000002", "C0000000003"] {
        cursors.follow(&channel(name), 1, 900);
    }
    let read: Vec<_> = (0..6).filter_map(|_| cursors.next_behind()).map(|(log, _)| log).collect();
    assert_eq!(read[..3], read[3..]);
    assert_eq!(read.iter().collect::<BTreeSet<_>>().len(), 3, "a long log does not starve the others");
    cursors.unfollow(&channel("C0000000002"));
    let left: BTreeSet<_> = (0..2).filter_map(|_| cursors.next_behind()).map(|(log, _)| log).collect();
    assert_eq!(left.len(), 2);
}

#[test]
fn skips_to_first_retained_event() {
    let mut cursors = Cursors::default();
    let c = channel("C0000000001");
    cursors.follow(&c, 10, 5000);
    assert!(cursors.skip_to(&c, 4097));
    assert!(!cursors.skip_to(&c, 4097));
    assert!(cursors.read(&c, 4097));
}
