//! Decides whether a starting node's name is free, from the seeds' responses over several rounds.
//!
//! A seed that reports a holder of the name becomes a witness. Only that seed can confirm that the holder is dead,
//! because other seeds may never have been connected to it. An incarnation reported in two rounds is alive, because the
//! links of a dead one are silent by the second round.

use super::cluster_mode::JoinError;
use cluster::node::NodeId;
use cluster::transport::link::hello::Incarnation;
use std::collections::BTreeMap;

/// The responses received so far.
#[derive(Debug, Default)]
pub(super) struct NameCheck {
    /// Seeds that reported a holder and have not since reported the name as free, keyed by address.
    witnesses: BTreeMap<String, Incarnation>,
    /// The incarnation that was reported in two rounds, and the seed that reported it the second time.
    confirmed: Option<(Incarnation, String)>,
}

/// The result of the check after a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NameStatus {
    /// No process holds the name.
    Free,
    /// Another process holds the name.
    Taken,
    /// A process held the name recently. Another round is needed.
    Unknown,
}

impl NameCheck {
    /// Records one round: for each seed that responded, the incarnation that holds the name, if any.
    pub(super) fn record_round(&mut self, reports: Vec<(Option<Incarnation>, String)>) -> NameStatus {
        let before: Vec<Incarnation> = self.witnesses.values().copied().collect();
        for (holder, seed) in reports {
            match holder {
                Some(incarnation) => {
                    if before.contains(&incarnation) {
                        self.confirmed = Some((incarnation, seed.clone()));
                    }
                    self.witnesses.insert(seed, incarnation);
                }
                None => _ = self.witnesses.remove(&seed),
            }
        }
        if self.confirmed.is_some() {
            NameStatus::Taken
        } else if self.witnesses.is_empty() {
            NameStatus::Free
        } else {
            NameStatus::Unknown
        }
    }

    /// Returns the error for a name that is not known to be free.
    pub(super) fn into_error(self, node: &NodeId) -> JoinError {
        let node = node.clone();
        if let Some((Incarnation { boot: holder, .. }, by)) = self.confirmed {
            return JoinError::Taken { node, holder, by };
        }
        let latest = self.witnesses.into_iter().max_by_key(|(_, incarnation)| *incarnation);
        let (by, incarnation) = latest.expect("a name that is not free has a witness");
        JoinError::Unknown { node, holder: incarnation.boot, by }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::node::BootId;

    /// Returns the status after each round. A response is a seed and the incarnation it reports, or 0 for none.
    fn verdicts(rounds: &[&[(&str, u64)]]) -> (NameCheck, Vec<NameStatus>) {
        let mut check = NameCheck::default();
        let reports = |(seed, incarnation): &(&str, u64)| {
            let incarnation = (*incarnation > 0)
                .then_some(Incarnation { started_us: *incarnation, boot: BootId(*incarnation) });
            (incarnation, (*seed).to_owned())
        };
        let verdicts =
            rounds.iter().map(|round| check.record_round(round.iter().map(reports).collect())).collect();
        (check, verdicts)
    }
    fn refusal(check: NameCheck) -> String {
        check.into_error(&NodeId::parse("n").unwrap()).to_string()
    }

    #[test]
    fn name_is_free_once_every_witness_has_retracted() {
        use crate::boot::name_check::NameStatus::{Free, Unknown};
        assert_eq!(verdicts(&[&[]]).1, [Free], "the first node of a cluster has no seed to ask");
        assert_eq!(verdicts(&[&[("a", 0), ("b", 0)]]).1, [Free]);
        assert_eq!(verdicts(&[&[("a", 7)], &[("a", 0)]]).1, [Unknown, Free]);
        let both: &[&[_]] = &[&[("a", 7), ("b", 8)], &[("a", 0), ("b", 9)], &[("b", 0)]];
        assert_eq!(verdicts(both).1, [Unknown, Unknown, Free], "each witness must retract its own report");
        assert_eq!(verdicts(&[&[("a", 7)], &[("b", 0)], &[("a", 0)]]).1, [Unknown, Unknown, Free]);
    }

    #[test]
    fn incarnation_reported_in_two_rounds_holds_the_name() {
        let (check, reports) = verdicts(&[&[("a", 7)], &[("a", 0), ("b", 7)]]);
        assert_eq!(
            reports,
            [NameStatus::Unknown, NameStatus::Taken],
            "the second report may come from any seed"
        );
        assert!(
            refusal(check)
                .starts_with("n is already running: b is connected to it (incarnation 0000000000000007)")
        );
        let (_, reports) = verdicts(&[&[("a", 7), ("b", 7)], &[("a", 8), ("b", 8)]]);
        assert_eq!(reports, [NameStatus::Unknown; 2], "two reports in one round count once");
    }

    #[test]
    fn status_stays_unknown_when_a_witness_stops_responding() {
        let (check, reports) = verdicts(&[&[("a", 7), ("b", 0)], &[("b", 0)], &[("b", 0)]]);
        assert_eq!(reports, [NameStatus::Unknown; 3]);
        let why = refusal(check);
        assert!(
            why.starts_with("cannot determine whether n is already running: a was connected to it"),
            "{why}"
        );
    }
}
