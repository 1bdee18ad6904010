//! Bends of what was to happen later.

use super::{
    Case, Day, case,
    day::{C1, C2, U1, content, gone, post},
};
use crate::promises::at_its_time::{self, PROMISE};
use proto::v1::{Content, FellDue, ItemKept, ItemRow, Scheduled, Settled, event::Body, item_row::What};

pub const CASES: &[Case] = &[
    case(&PROMISE, "a scheduled message is posted twice", |day| {
        schedules(day, 0);
        day.writes(C2, "U1", "s-again", post("later"));
        Ok(())
    }),
    case(&PROMISE, "a scheduled message is said to be posted and is not", |day| {
        schedules(day, 0);
        day.log(C2).pop();
        Ok(())
    }),
    case(&PROMISE, "a scheduled message is posted in another conversation", |day| {
        schedules(day, 0);
        let key = day.log(C2).pop().expect("it is posted").key;
        day.writes(C1, "U1", &key, post("later"));
        Ok(())
    }),
    case(&PROMISE, "a scheduled message comes before its time", |day| {
        schedules(day, 1_000_000_000_000);
        Ok(())
    }),
    case(&PROMISE, "a scheduled message is forgotten", |day| {
        day.oracle.put_off(U1, "Q2", C2, "later");
        Ok(())
    }),
    case(&PROMISE, "a message is posted that was taken back", |day| {
        schedules(day, 0);
        day.oracle.taken_back(U1, "Q1");
        Ok(())
    }),
    case(&PROMISE, "a message that was posted is still said in its author's log", |day| {
        schedules(day, 0);
        let seq = day.tail(U1) - 1;
        day.event(U1, seq).body = Some(fell_due(0, content("later")));
        Ok(())
    }),
];

fn item(post_at_us: u64, content: Option<Content>) -> Option<ItemRow> {
    let message = Scheduled { channel: "C2".into(), post_at_us, content, ..Scheduled::default() };
    Some(ItemRow { what: Some(What::Scheduled(message)), ..ItemRow::default() })
}

fn fell_due(post_at_us: u64, content: Option<Content>) -> Body {
    Body::FellDue(FellDue { id: "Q1".into(), item: item(post_at_us, content), left: None })
}

/// Has a message posted later, and it is.
fn schedules(day: &mut Day, post_at_us: u64) {
    day.oracle.put_off(U1, "Q1", C2, "later");
    let kept = ItemKept { id: "Q1".into(), item: item(post_at_us, gone()), ..ItemKept::default() };
    day.writes(U1, "U1", "s-schedule", Body::ItemKept(kept));
    day.writes(U1, "", "s-ring", fell_due(post_at_us, gone()));
    let seq = day.tail(U1);
    let key = at_its_time::keys(&day.logs()).pop_last().expect("it has fallen due");
    day.writes(C2, "U1", &key, post("later"));
    day.writes(U1, "", "s-settle", Body::Settled(Settled { seq, ..Settled::default() }));
}

#[test]
fn a_message_that_is_posted_once_at_its_time_breaks_nothing() {
    let mut day = Day::good();
    schedules(&mut day, 0);
    assert_eq!(day.judge(), Ok(()));
}
