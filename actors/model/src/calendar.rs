//! Converts between timestamps and calendar dates in UTC.

use jiff::ToSpan;
use jiff::civil::Date;
use proto::ts::Micros;
use std::ops::{Range, RangeInclusive};

/// Length of a day.
pub const DAY_US: Micros = proto::ts::DAY_US;
/// The years that a date may have.
const YEARS: RangeInclusive<i16> = 1970..=9999;
/// The Gregorian calendar repeats after this many years.
const CYCLE_YEARS: u64 = 400;
/// Number of days in [`CYCLE_YEARS`].
const CYCLE_DAYS: u64 = 146_097;
const EPOCH: Date = Date::constant(1970, 1, 1);

/// Returns the times of a day, or `None` if the date does not exist or is not in the years 1970 to 9999.
pub fn day(year: u64, month: u64, day: u64) -> Option<Range<Micros>> {
    let date = date(year, month, day)?;
    span(date, date)
}

/// Returns the times of a month, or `None` as for [`day`].
pub fn month(year: u64, month: u64) -> Option<Range<Micros>> {
    let first = date(year, month, 1)?;
    span(first, first.last_of_month())
}

/// Returns the times of a year, or `None` as for [`day`].
pub fn year(year: u64) -> Option<Range<Micros>> {
    span(date(year, 1, 1)?, date(year, 12, 31)?)
}

/// Formats the day that contains this time as `YYYY-MM-DD`.
pub fn format_day(us: Micros) -> String {
    // `Date` ends with the year 9999 and timestamps do not, so whole cycles are counted separately.
    let cycles = us / DAY_US / CYCLE_DAYS;
    let days = us / DAY_US % CYCLE_DAYS;
    let date = EPOCH.saturating_add((days as i64).days());
    format!("{:04}-{:02}-{:02}", date.year() as u64 + cycles * CYCLE_YEARS, date.month(), date.day())
}

fn date(year: u64, month: u64, day: u64) -> Option<Date> {
    let year = i16::try_from(year).ok().filter(|year| YEARS.contains(year))?;
    Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok()
}

/// Returns the times from the start of `first` to the end of `last`.
fn span(first: Date, last: Date) -> Option<Range<Micros>> {
    let start = |date: Date| Micros::try_from(date.duration_since(EPOCH).as_micros()).ok();
    Some(start(first)?..start(last)? + DAY_US)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_dates_that_do_not_exist() {
        for (y, m, d) in
            [(2026, 2, 31), (2024, 2, 30), (2026, 4, 31), (2026, 1, 0), (2026, 13, 1), (2026, 257, 1)]
        {
            assert_eq!(day(y, m, d), None, "{y}-{m}-{d}");
        }
        assert_eq!([year(1969), year(10_000), year(u64::MAX)], [None, None, None]);
    }

    #[test]
    fn february_has_29_days_only_in_leap_years() {
        let days = |span: Option<Range<Micros>>| span.map(|span| (span.end - span.start) / DAY_US);
        for (number, is_leap) in [(2000, true), (2024, true), (2026, false), (2100, false)] {
            assert_eq!(day(number, 2, 29).is_some(), is_leap, "{number}");
            assert_eq!(days(month(number, 2)), Some(28 + u64::from(is_leap)), "{number}");
            assert_eq!(days(year(number)), Some(365 + u64::from(is_leap)), "{number}");
        }
    }

    #[test]
    fn formats_every_timestamp() {
        let end = year(9999).unwrap().end;
        assert_eq!(end, 253_402_300_800_000_000);
        let days = [0, end - 1, end, Micros::MAX].map(format_day);
        assert_eq!(days, ["1970-01-01", "9999-12-31", "10000-01-01", "586524-01-19"]);
    }
}
