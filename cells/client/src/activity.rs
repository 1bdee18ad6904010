//! Reports the user's activity, with a heartbeat that slows down while the user gives no input.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a client has no Host")]

use super::{Client, Shared};
use proto::v1::client_frame::Frame as Command;
use proto::v1::{Activity, Limits};
use std::time::Duration;
use tokio::time::Instant;

/// A report, and the time at which it was true.
#[derive(Debug, Clone, Copy)]
struct TimedReport {
    report: Activity,
    at: Instant,
}

/// What the program has reported, and what the server has received.
#[derive(Debug, Default)]
pub(super) struct ActivityState {
    reported: Option<TimedReport>,
    sent: Option<TimedReport>,
    /// The limits of the current connection, once it has been welcomed.
    pub(super) limits: Limits,
}

impl ActivityState {
    /// Returns the report to send now, if the program reports activity.
    pub(super) fn report(&mut self) -> Option<Activity> {
        self.report_at(Instant::now())
    }

    fn report_at(&mut self, at: Instant) -> Option<Activity> {
        let reported = self.reported?;
        let report = Activity::new(reported.report.idle() + (at - reported.at));
        self.sent = Some(TimedReport { report, at });
        Some(report)
    }

    /// Returns the time of the next report. Input brings it forward, but not to within 5 s of the previous one.
    fn due(&self) -> Option<Instant> {
        let reported = self.reported?;
        let Some(sent) = self.sent else { return Some(reported.at) };
        if let Some(interval) = sent.report.offered_interval(&self.limits) {
            return Some(sent.at + interval);
        }
        let interval = sent.report.interval();
        Some(
            sent.at + if reported.at > sent.at { interval.min(reported.report.interval()) } else { interval },
        )
    }
}

impl Client {
    /// Reports that the user's last input was `idle` ago. Call it with zero on each input, which is cheap, or with the
    /// operating system's idle time. From the first call on, the user becomes away when they are idle.
    pub fn report_activity(&self, idle: Duration) {
        let reported = TimedReport { report: Activity::new(idle), at: Instant::now() };
        self.shared.state().activity.reported = Some(reported);
        self.shared.input.notify_one();
    }
}

/// Queues each report when it is due. Never returns.
pub(super) async fn heartbeat(shared: &Shared) {
    loop {
        let due = shared.state().activity.due();
        match due {
            None => shared.input.notified().await,
            Some(due) if Instant::now() < due => {
                _ = tokio::time::timeout_at(due, shared.input.notified()).await
            }
            Some(_) => {
                let mut state = shared.state();
                if let Some(report) = state.activity.report() {
                    state.outbox.push(Command::Activity(report), None);
                }
                shared.outgoing.notify_one();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends the next report when it is due, and returns the seconds since the previous one.
    fn beat(state: &mut ActivityState) -> u64 {
        let previous = state.sent.unwrap().at;
        let due = state.due().unwrap();
        state.report_at(due);
        (due - previous).as_secs()
    }

    #[test]
    fn the_heartbeat_slows_down_without_input_and_input_speeds_it_up() {
        let mut state = ActivityState::default();
        let start = Instant::now();
        assert_eq!((state.report(), state.due()), (None, None), "the program reports no activity");
        let input =
            |seconds| TimedReport { report: Activity::default(), at: start + Duration::from_secs(seconds) };
        state.reported = Some(input(0));
        state.report_at(start);
        assert_eq!([(); 14].map(|()| beat(&mut state)), [5, 5, 5, 5, 5, 5, 15, 15, 15, 15, 15, 15, 60, 60]);
        assert_eq!(state.sent.unwrap().report.idle_ms, 240_000);
        state.reported = Some(input(241));
        assert_eq!([beat(&mut state), beat(&mut state)], [5, 5]);
        state.limits.activity_interval_ms = proto::activity::offered_interval_ms(Duration::from_secs(600));
        state.reported = Some(input(251));
        assert_eq!([(); 8].map(|()| beat(&mut state)), [20, 20, 20, 20, 20, 20, 20, 60]);
        state.reported = Some(input(451));
        assert_eq!([beat(&mut state), beat(&mut state)], [5, 20], "a user who may be away returns promptly");
    }
}
