//! Parses and formats the names of per-day files. Days are in UTC, but an exporter may have used another time zone.

use crate::calendar::{self, DAY_US};
use proto::ts::Micros;

/// How much earlier a day can begin in the exporter's time zone.
pub const ZONE_OFFSET_MAX_US: Micros = 14 * 3_600_000_000;
/// Length of `YYYY-MM-DD`.
const DATE_CHARS: usize = 10;

/// Returns the start of the day for a file name without a folder, such as `2026-12-18.json`, in any letter case.
/// Further files of the same day may have a suffix, as in `2026-12-18-2.json`.
pub fn start(file: &str) -> Option<Micros> {
    parse(file.to_ascii_lowercase().strip_suffix(".json")?.get(..DATE_CHARS)?)
}

/// Parses `YYYY-MM-DD` into the start of that day.
fn parse(date: &str) -> Option<Micros> {
    let mut parts = date.splitn(3, '-');
    let mut next = |chars: usize| {
        let part = parts.next().filter(|part| part.len() == chars)?;
        part.bytes().all(|byte| byte.is_ascii_digit()).then(|| part.parse::<u64>().ok()).flatten()
    };
    calendar::day(next(4)?, next(2)?, next(2)?).map(|day| day.start)
}

/// Formats the day that contains this time as `YYYY-MM-DD`.
pub fn date(us: Micros) -> String {
    calendar::format_day(us)
}

/// Returns the last microsecond of the day that contains this time.
pub fn end(us: Micros) -> Micros {
    (us / DAY_US + 1) * DAY_US - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_round_trip_for_a_century() {
        for day in 0..36_525 {
            let us = day * DAY_US;
            assert_eq!(parse(&date(us)), Some(us), "{}", date(us));
            assert_eq!(date(end(us)), date(us));
        }
        assert_eq!(date(1_503_435_956_000_247), "2017-08-22");
        assert_eq!(parse("2000-02-29"), parse("2000-03-01").map(|us| us - DAY_US));
    }

    #[test]
    fn accepts_only_the_names_of_days() {
        for name in ["2026-12-18.json", "2026-12-18-2.JSON"] {
            assert_eq!(start(name).map(date).as_deref(), Some("2026-12-18"), "{name}");
        }
        for other in ["users.json", "2026-13-18.json", "2026-02-29.json", "2026-12-18.txt", "é026-12-18.json"]
        {
            assert_eq!(start(other), None, "{other}");
        }
    }
}
