//! Reports the user's activity, with a heartbeat that slows down while the user gives no input.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a client has no Host")]

use super::{Client, Shared};
use proto::v1::Activity;
use proto::v1::client_frame::Frame as Command;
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
}

impl ActivityState {
    /// Returns the report to send now, if the program reports activity.
    pub(super) fn report(&mut self) -> Option<Activity> {
        let (reported, at) = (self.reported?, Instant::now());
        let report = Activity::new(reported.report.idle() + (at - reported.at));
        self.sent = Some(TimedReport { report, at });
        Some(report)
    }

    /// Returns the time of the next report. Input brings it forward, but not to within 5 s of the previous one.
    fn due(&self) -> Option<Instant> {
        let reported = self.reported?;
        let Some(sent) = self.sent else { return Some(reported.at) };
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
