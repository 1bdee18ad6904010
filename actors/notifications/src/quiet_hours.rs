//! The daily period of Do Not Disturb.

use actors_model::time_zone::Zone;
use jiff::ToSpan;
use jiff::civil::Time;
use proto::ts::Micros;

/// A period between two local times. It is shorter or longer on a night when the clocks change.
#[derive(Debug, Clone)]
pub(super) struct QuietHours {
    pub(super) start: Time,
    pub(super) end: Time,
    /// `None` stands for the user's zone, until that is read.
    pub(super) zone: Option<Zone>,
    /// The end of the period that the user has ended early.
    pub(super) ended_us: Micros,
}

impl QuietHours {
    /// Returns the start and end of the current or next period.
    pub(super) fn period(&self, now_us: Micros) -> Option<(Micros, Micros)> {
        let zone = self.zone.clone().unwrap_or(Zone::UTC);
        // Yesterday's period may be over, today's ended early, and tomorrow's skipped by the clocks.
        let mut days = zone.local(now_us).date().yesterday().ok()?.series(1.day()).take(4);
        days.find_map(|first| {
            let last = if self.end > self.start { first } else { first.tomorrow().ok()? };
            let start = zone.instant(first.to_datetime(self.start));
            let end = zone.instant(last.to_datetime(self.end));
            (end > now_us.max(start) && end != self.ended_us).then_some((start, end))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::language::Language;

    #[test]
    fn the_period_keeps_its_local_times_when_the_clocks_change() {
        let zone = Zone::named("Europe/Berlin").unwrap();
        for (now, start, end, begins, minutes) in [
            ("2026-03-29T07:59", "22:00", "08:00", "Sat 28 Mar, 22:00 CET", 540),
            ("2026-03-29T08:00", "22:00", "08:00", "Sun 29 Mar, 22:00 CEST", 600),
            ("2026-10-24T12:00", "22:00", "08:00", "Sat 24 Oct, 22:00 CEST", 660),
            ("2026-03-29T00:00", "02:30", "03:00", "Mon 30 Mar, 02:30 CEST", 30),
            ("2026-10-25T00:00", "02:30", "03:00", "Sun 25 Oct, 02:30 CEST", 90),
        ] {
            let start = start.parse().unwrap();
            let end = end.parse().unwrap();
            let hours = QuietHours { start, end, zone: Some(zone.clone()), ended_us: 0 };
            let (from, to) = hours.period(zone.instant(now.parse().unwrap())).unwrap();
            assert_eq!(
                (zone.format(Language::English, from).as_str(), (to - from) / 60_000_000),
                (begins, minutes)
            );
        }
    }
}
