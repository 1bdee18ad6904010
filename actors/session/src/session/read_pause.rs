//! Decides when a session leaves its socket unread, because the commands in it would only be refused. Pure.
//!
//! Reading, parsing and refusing a command costs a shard nearly as much as accepting it, and other workspaces' sessions
//! wait meanwhile. An unread socket slows its sender down instead.

use proto::refusal::Refusal;
use std::time::Duration;

/// A refusal with at least this retry time causes a pause.
const RETRY_MS_MIN: u32 = 1000;
/// The longest pause. A longer one would make the client's watchdog leave.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(1);
/// At least this many frames are read after a pause that has run its full time, so that a ping can pass.
const FRAMES_BETWEEN_PAUSES: u8 = 8;

/// What to do with the pause's timer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Timer {
    Keep,
    Start,
    Stop,
}

/// The reasons for a pause.
#[derive(Default)]
pub(super) struct ReadPause {
    /// Whether the node has just refused a command for load.
    is_refused: bool,
    /// Whether the last pause began with a full window, so that the next reply ends it.
    awaits_window: bool,
    frames_until_pause: u8,
}

impl ReadPause {
    pub(super) fn note_frame(&mut self) {
        self.frames_until_pause = self.frames_until_pause.saturating_sub(1);
    }

    pub(super) fn note_refusal(&mut self, refusal: &Refusal) {
        self.is_refused |= matches!(refusal, Refusal::Busy { retry_after_ms: RETRY_MS_MIN.. });
    }

    /// Is called before each turn. A full window alone causes no pause: it empties at the speed of the store.
    pub(super) fn decide(&mut self, is_window_full: bool, is_throttled: impl FnOnce() -> bool) -> Timer {
        let has_room_again = self.awaits_window && !is_window_full;
        if has_room_again {
            self.awaits_window = false;
            self.frames_until_pause = 0;
        }

        let is_refused = std::mem::take(&mut self.is_refused);
        if self.frames_until_pause == 0 && (is_refused || (is_window_full && is_throttled())) {
            self.awaits_window = !is_refused;
            self.frames_until_pause = FRAMES_BETWEEN_PAUSES;
            return Timer::Start;
        }
        if has_room_again { Timer::Stop } else { Timer::Keep }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_window_of_a_throttled_workspace_pauses_until_a_reply() {
        let mut pause = ReadPause::default();
        assert_eq!(pause.decide(true, || false), Timer::Keep);
        assert_eq!(pause.decide(false, || true), Timer::Keep);

        for _ in 0..2 {
            assert_eq!(pause.decide(true, || true), Timer::Start);
            assert_eq!(pause.decide(true, || true), Timer::Keep);
            assert_eq!(pause.decide(false, || true), Timer::Stop);
        }
    }

    #[test]
    fn a_reply_does_not_end_the_pause_of_a_refusal_and_some_frames_follow_it() {
        let mut pause = ReadPause::default();
        pause.note_refusal(&Refusal::Busy { retry_after_ms: RETRY_MS_MIN });
        assert_eq!(pause.decide(true, || true), Timer::Start);
        assert_eq!(pause.decide(false, || true), Timer::Keep);

        for _ in 0..FRAMES_BETWEEN_PAUSES {
            assert_eq!(pause.decide(true, || true), Timer::Keep);
            pause.note_frame();
        }
        assert_eq!(pause.decide(true, || true), Timer::Start);
    }
}
