//! Finds out whether lost standbys block every write, so that a load balancer should avoid this region.

use crate::region::Region;
use actors_channel::home::Standing;
use actors_context::Context;
use actors_replication::{Mode, Stage};
use actors_store::StoreError;
use cluster::node::RegionId;
use std::collections::BTreeSet;

/// The sizes of the pages of workspaces that are examined. The first workspace usually ends the check, and those after
/// the last page are taken to be like the others.
const PAGES: [usize; 3] = [4, 124, 896];

/// Returns the cause, if a workspace that is homed here waits for its standby, and no other one can be written either.
#[cluster::boxed]
pub async fn blocked_writes(context: &Context) -> Result<Option<String>, StoreError> {
    let Some(region) = Region::of(context) else { return Ok(None) };
    let mut after = None;
    let mut unreachable = BTreeSet::<RegionId>::new();
    let mut awaited = None;

    for limit in PAGES {
        let page = context.store.workspace_page(after, limit).await?;
        for (id, _) in &page.rows {
            let Some(record) = region.replication.record(id).await? else { return Ok(None) };
            let is_shipped = matches!(record.stage, Stage::Following | Stage::Ready);
            let needed = match (context.router.home_standing(id).await?, &record.standby) {
                (Standing::Elsewhere { .. }, _) => &record.home,
                (Standing::Unconfirmed { .. }, Some(standby)) => {
                    awaited = Some(standby.clone());
                    continue;
                }
                (_, Some(standby)) if is_shipped && record.mode == Mode::Sync => {
                    awaited.insert(standby.clone())
                }
                _ => return Ok(None),
            };

            if !unreachable.contains(needed) && region.reaches(needed).await {
                return Ok(None);
            }
            unreachable.insert(needed.clone());
        }

        after = page.rows.last().map(|(id, _)| id.clone());
        if !page.more {
            break;
        }
    }

    Ok(awaited.map(|standby| {
        format!(
            "the workspaces of {} wait for their standby {standby}, so posts are refused; if it is lost, run: waggle \
             admin region override --lost {standby}",
            region.id()
        )
    }))
}
