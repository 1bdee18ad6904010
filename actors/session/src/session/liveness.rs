//! Shows a native client that its gateway is alive while the session waits for the store or for an owner.
//!
//! The session reads no frames during such a wait, so it answers no pings. A client would take it for frozen and
//! reconnect, which adds load just when the store is slow.

use super::{FrameSocket, Session};
use actors_slack::native;
use proto::frame::WireForm;
use proto::v1::Beacon;
use proto::v1::server_frame::Frame as Say;
use std::time::Duration;

/// Interval between the empty beacons that show that the gateway is alive.
const BEACON_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of beacons per wait. After that, the client should try another gateway.
const BEACONS_MAX: u32 = 15;

impl Session {
    /// Runs the deferred work, and sends a native client an empty beacon for each second that it takes.
    pub(super) async fn run_deferred_showing_life<S: FrameSocket>(&mut self, socket: &mut S) {
        let host = self.context().host.clone();
        let form = self.form;
        let write_timeout = Duration::from_millis(self.context().config.write_timeout_ms);
        let mut work = self.run_deferred();
        let beacons_max = if form == WireForm::Rtm { 0 } else { BEACONS_MAX };
        for _ in 0..beacons_max {
            if host.timeout(BEACON_INTERVAL, work.as_mut()).await.is_ok() {
                return;
            }
            let beacon = [native::server_frame(0, Say::Beacon(Beacon::default()), form)];
            // After a failed write, the session ends at its next use of the socket.
            if !matches!(host.timeout(write_timeout, socket.send(&beacon)).await, Ok(Ok(()))) {
                break;
            }
        }
        work.await;
    }
}
