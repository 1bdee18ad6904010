//! The times of a recurring reminder. All derive from its first local time, so that neither a skipped hour nor a short
//! month moves the later ones.

use crate::time_zone::Zone;
use jiff::civil::{Date, DateTime};
use proto::ts::Micros;
use proto::v1::Reminder;

/// Maximum number of days between two occurrences.
pub const INTERVAL_DAYS_MAX: u32 = 366;

/// Returns whether a reminder recurs.
pub fn recurs(reminder: &Reminder) -> bool {
    reminder.weekdays != 0 || reminder.every_days != 0 || reminder.every_months != 0
}

/// Returns the bit of a date's weekday in `Reminder.weekdays`.
pub fn weekday_bit(date: Date) -> u32 {
    1 << date.weekday().to_monday_zero_offset()
}

/// Returns the zone in which a reminder recurs, and its first local time.
fn origin(reminder: &Reminder) -> (Zone, DateTime) {
    let zone = Zone::named(&reminder.tz).unwrap_or(Zone::UTC);
    let first = reminder.first_local.parse().unwrap_or_else(|_| zone.local(reminder.at_us));
    (zone, first)
}

/// Returns the first occurrence after both the pending one and `now`. Missed occurrences are skipped.
pub fn next(reminder: &Reminder, now: Micros) -> Option<Micros> {
    if !recurs(reminder) {
        return None;
    }
    let (zone, first) = origin(reminder);
    let after = reminder.at_us.max(now);
    let months = |date: Date| i64::from(date.year()) * 12 + i64::from(date.month());
    let is_multiple = |count: i64, interval: u32| count.checked_rem(interval.into()) == Some(0);
    let occurs = |date: &Date| {
        reminder.weekdays & weekday_bit(*date) != 0
            || is_multiple(date.duration_since(first.date()).as_hours() / 24, reminder.every_days)
            || (is_multiple(months(*date) - months(first.date()), reminder.every_months)
                && date.day() == first.day().min(date.days_in_month()))
    };
    let days = std::iter::successors(Some(zone.local(after).date()), |date| date.tomorrow().ok());
    let days = days.take(INTERVAL_DAYS_MAX as usize + 2).filter(occurs);
    days.map(|date| zone.instant(date.to_datetime(first.time()))).find(|at_us| *at_us > after)
}

/// Moves a reminder to another zone. The pending occurrence keeps its local date and time, so none is lost or repeated.
/// If that time has passed there, it is due at once.
pub fn moved(reminder: &Reminder, tz: &str) -> Reminder {
    if tz == reminder.tz {
        return reminder.clone();
    }
    let Some(to) = Zone::named(tz) else { return reminder.clone() };
    let (from, first) = origin(reminder);
    let at_us = to.instant(from.local(reminder.at_us).date().to_datetime(first.time()));
    Reminder { at_us, tz: tz.to_owned(), ..reminder.clone() }
}
