//! Counts the clients that a gateway loses, and detects a mass disconnect.
//!
//! Only clients that had signed in count. A disconnect is planned if the gateway asked the client to leave.

use actors_context::Context;
use parking_lot::Mutex;
use std::collections::VecDeque;
use tokio::sync::Notify;

/// The length of the period over which disconnects are counted.
const WINDOW_SECONDS: u64 = 60;

/// One gateway's recent unplanned disconnects.
#[derive(Default)]
pub struct Disconnects {
    window: Mutex<Window>,
    exceeded: Notify,
}

impl Disconnects {
    pub(crate) fn record(&self, context: &Context, is_planned: bool) {
        if is_planned {
            return metrics::counter!("waggle_disconnects_total", "cause" => "planned").increment(1);
        }
        metrics::counter!("waggle_disconnects_total", "cause" => "unplanned").increment(1);
        if context.config.gateway_auto_drain {
            let second = context.host.monotonic().as_secs();
            let limit = context.config.gateway_auto_drain_disconnects;
            if self.window.lock().add(second, limit) {
                self.exceeded.notify_one();
            }
        }
    }

    /// Waits until there were more than `gateway_auto_drain_disconnects` unplanned disconnects within a minute. The
    /// count then starts again.
    pub async fn wait_for_mass_disconnect(&self) {
        self.exceeded.notified().await;
    }
}

/// The seconds of the last minute that had disconnects, oldest first, each with their number.
#[derive(Default)]
struct Window(VecDeque<(u64, u64)>);

impl Window {
    /// Counts one disconnect. Returns true, and forgets all, if there are now more than `limit`.
    fn add(&mut self, second: u64, limit: u64) -> bool {
        self.0.retain(|(earlier, _)| earlier + WINDOW_SECONDS > second);
        match self.0.back_mut() {
            Some((last, count)) if *last >= second => *count += 1,
            _ => self.0.push_back((second, 1)),
        }
        let is_exceeded = self.0.iter().map(|(_, count)| count).sum::<u64>() > limit;
        if is_exceeded {
            self.0.clear();
        }
        is_exceeded
    }
}
