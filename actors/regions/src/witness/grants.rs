//! The witness's consent to a change of records. The job and the operators' commands need the same.

use crate::plan::Home;
use crate::region::Region;
use actors_replication::{Term, Verdict};
use actors_store::StoreError;
use cluster::node::RegionId;
use std::collections::BTreeMap;

/// The terms of some workspaces, and whether each is granted to this region. There is usually one.
pub(crate) struct Grants(BTreeMap<Term, bool>);

impl Grants {
    pub(crate) fn needed_by<'a>(homes: impl Iterator<Item = &'a Home>) -> Self {
        Self(homes.filter_map(|home| Some((home.plan.term?, false))).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Claims all terms. The error tells why one of them was not granted.
    pub(crate) async fn claim(
        &mut self,
        region: &Region,
        peer: &RegionId,
        dry_run: bool,
    ) -> Result<(), String> {
        let mut result = Ok(());
        for (term, is_granted) in &mut self.0 {
            match region.replication.claim_term(peer, *term, dry_run).await {
                Ok(Verdict::Granted) => *is_granted = true,
                Ok(Verdict::Taken) => result = Err(format!("the witness has let {peer} continue alone")),
                Ok(_) => {
                    result = Err(format!("the witness has restarted, and may have let {peer} continue alone"))
                }
                Err(StoreError::Unavailable(why)) => {
                    return Err(format!("the witness does not answer ({why})"));
                }
                Err(error) => return Err(error.to_string()),
            }
        }
        result
    }

    /// Returns whether a workspace has a term that was granted.
    pub(crate) fn covers(&self, home: &Home) -> bool {
        home.plan.term.is_some_and(|term| self.0.get(&term) == Some(&true))
    }
}
