//! Chooses the storing region for each connection attempt. It uses no socket and no clock.
//!
//! A round of attempts starts at the program's own URL, and then tries each region once.

use super::transport::keeps_tls;
use proto::code;
use proto::v1::server_frame::Frame as Answer;
use std::time::Duration;

/// Maximum number of URLs that are taken from a `welcome`.
const LEARNED_MAX: usize = 8;
/// A region that responds but writes nothing is left after this time. The failover of a node is shorter.
pub(super) const STALL_MAX: Duration = Duration::from_secs(8);

#[derive(Debug, Default)]
pub(super) struct Regions {
    /// The URLs that the program gave.
    pub(super) given: Vec<String>,
    /// The URLs of the last `welcome`.
    learned: Vec<String>,
    /// The URL in use, unless that is the program's own.
    pub(super) current: Option<String>,
    /// How long commands with a key have waited on this connection since it last decided one.
    pub(super) stalled: Duration,
}

impl Regions {
    /// Replaces the server's list.
    pub(super) fn learn(&mut self, urls: &[String]) {
        self.learned = urls.iter().take(LEARNED_MAX).cloned().collect();
    }

    /// Records a frame from the gateway.
    pub(super) fn heard(&mut self, answer: &Answer) {
        let is_progress = match answer {
            Answer::Refused(refused) => {
                !matches!(refused.code.as_str(), code::SERVICE_UNAVAILABLE | code::INTERNAL_ERROR)
            }
            _ => matches!(answer, Answer::Welcome(_) | Answer::Ack(_) | Answer::Accepted(_)),
        };
        if is_progress {
            self.stalled = Duration::ZERO;
        }
    }

    /// Returns whether the region in use seems unable to write.
    pub(super) fn is_stalled(&self) -> bool {
        self.stalled >= STALL_MAX
    }

    /// Returns the alternatives to the program's own URL, each once.
    pub(super) fn others(&self, own: &str) -> Vec<String> {
        let mut others = Vec::new();
        for url in self.given.iter().chain(&self.learned) {
            if url != own && keeps_tls(own, url) && !others.contains(url) {
                others.push(url.clone());
            }
        }
        others
    }

    /// Selects the next URL. Returns false if the round has ended, so that the program's own is next.
    pub(super) fn advance(&mut self, own: &str) -> bool {
        let mut others = self.others(own).into_iter();
        self.current = match &self.current {
            Some(current) => others.skip_while(|url| url != current).nth(1),
            None => others.next(),
        };
        self.current.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_limit_ends_a_stall_and_an_outage_does_not() {
        for (code, is_stalled) in
            [("ratelimited", false), ("internal_error", true), ("service_unavailable", true)]
        {
            let mut regions = Regions { stalled: STALL_MAX, ..Regions::default() };
            regions.heard(&Answer::Refused(proto::v1::Refused { code: code.into(), ..Default::default() }));
            assert_eq!(regions.is_stalled(), is_stalled, "{code}");
        }
    }

    #[test]
    fn a_round_tries_each_region_once_and_never_leaves_tls() {
        let mut regions = Regions { given: vec!["wss://c".into()], ..Regions::default() };
        regions.learn(&["wss://a", "wss://b", "wss://c", "ws://d"].map(String::from));
        for expected in [Some("wss://c"), Some("wss://b"), None, Some("wss://c")] {
            assert_eq!(regions.advance("wss://a"), expected.is_some());
            assert_eq!(regions.current.as_deref(), expected);
        }
        regions.learn(&[]);
        assert_eq!(regions.others("wss://a"), ["wss://c"]);
    }
}
