//! A gateway's WebSocket limits, and the tungstenite settings derived from them.

use cluster::host::Host;
use std::time::Duration;
use tungstenite::protocol::{Role, WebSocketConfig, WebSocketContext};

/// tungstenite itself writes only pongs and close frames. This fits one of each, with headers.
const CONTROL_OUT_BYTES_MAX: usize = 512;
/// The initial size of tungstenite's read buffer, which fits a short message.
const READ_BUFFER_BYTES: usize = 512;

/// The limits shared by all WebSockets of a gateway.
pub struct SocketLimits {
    /// The clock for the close timeout and the rate limit.
    pub host: Host,
    /// Maximum payload of one message, in bytes.
    pub frame_bytes_max: usize,
    /// Maximum number of pings and pongs that a peer may send per second.
    pub control_frames_per_s_max: u32,
    /// How long the peer may take to answer a close frame.
    pub close_timeout: Duration,
}

impl SocketLimits {
    fn config(&self) -> WebSocketConfig {
        WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER_BYTES)
            .write_buffer_size(0)
            .max_write_buffer_size(CONTROL_OUT_BYTES_MAX)
            .max_message_size(Some(self.frame_bytes_max))
            .max_frame_size(Some(self.frame_bytes_max))
    }
    /// Creates tungstenite's state for the next frames.
    pub(crate) fn context(&self) -> Box<WebSocketContext> {
        Box::new(WebSocketContext::new(Role::Server, Some(self.config())))
    }
}

/// Counts the pings and pongs in the current second.
#[derive(Default)]
pub(super) struct ControlFrameCounter {
    since: Duration,
    count: u32,
}

impl ControlFrameCounter {
    /// Counts one frame and returns true if the limit is exceeded. The limit stops a client from keeping a shard busy
    /// with replies.
    pub(super) fn too_many(&mut self, limits: &SocketLimits) -> bool {
        let now = limits.host.monotonic();
        if now.saturating_sub(self.since) >= Duration::from_secs(1) {
            *self = Self { since: now, count: 0 };
        }
        self.count += 1;
        self.count > limits.control_frames_per_s_max
    }
}
