//! The commands for the loss of a region. They need no other region.

use super::usage;
use crate::plan::{Home, Protection};
use crate::recovery;
use crate::region::{PAGE_WORKSPACES, Records, Region};
use actors_admin::command::{Command, Definition, Effect, Right, define};
use actors_admin::{AdminError, arguments};
use actors_context::Context;
use actors_replication::Mode;
use actors_store::StoreError;
use cluster::node::RegionId;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const COMMANDS: &[Definition<Context>] =
    &[define::<Failover>(), define::<Override>(), define::<Report>()];

/// Maximum number of workspaces that a failover lists, so that it fits a response. Its counts cover all.
const LISTED_MAX: usize = 3000;
/// Number of entries in a page of the recovery report.
const PAGE_ENTRIES: usize = 250;

arguments! {
    /// Make this region the home of the workspaces for which it is a lost region's standby, and report the possible
    /// loss. Exits with code 1 if a copy was not ready.
    struct Failover {
        /// The lost region.
        #[arg(long, value_name = "REGION")]
        from: String,
        /// Take over only this workspace.
        #[arg(long)]
        workspace: Option<String>,
        /// Show the report and change nothing.
        #[arg(long)]
        dry_run: bool,
    }

    /// Serve this region's workspaces without their lost standby. First make sure that it has not taken them over.
    /// Changes `sync` to `async`, and cancels moves to that region.
    struct Override {
        /// The lost region.
        #[arg(long, value_name = "REGION")]
        lost: String,
        /// Its data is gone for good: remove it as a standby, and give up the events that only it had.
        #[arg(long)]
        destroyed: bool,
    }

    /// List what could not be recovered after a workspace's failovers.
    struct Report {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// The `next` of the previous page.
        #[arg(skip)]
        after: Option<String>,
    }
}

impl Failover {
    /// Returns the lost region's workspaces whose standby is this region.
    async fn candidates(
        &self,
        region: &Region,
        lost: &RegionId,
    ) -> Result<BTreeMap<WorkspaceId, Home>, AdminError> {
        let is_candidate =
            |home: &Home| home.record.home == *lost && home.record.standby.as_ref() == Some(region.id());
        let mut all = BTreeMap::new();
        let Some(name) = &self.workspace else {
            region.scan(&mut |id, home| all.extend(is_candidate(&home).then_some((id, home)))).await?;
            return Ok(all);
        };
        let (id, home) = region.find_home(name).await?;
        if is_candidate(&home) {
            all.insert(id, home);
        } else if home.record.home != *region.id() {
            let (own, standby) = (region.id(), home.record.standby.as_ref().map_or("none", RegionId::as_str));
            let home = &home.record.home;
            return usage(format!(
                "{own} cannot take {id} over from {lost}: its home is {home}, and its standby {standby}"
            ));
        }
        Ok(all)
    }
}

impl Command for Failover {
    const VERB: &'static str = "region.failover";
    const WORDS: &'static str = "region failover";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::ChangeOrDryRun;
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let region = Region::required(context)?;
        let lost = region.peer(&self.from)?;
        let complete_until_us = region.replication.complete_until(&lost).await?;
        let mut left = self.candidates(&region, &lost).await?;
        let is_ready =
            |home: &Home| home.record.is_ready() && home.record.standby.as_ref() == Some(region.id());
        let promoted: Vec<_> = if self.dry_run {
            left.clone().into_iter().filter(|(_, home)| is_ready(home)).collect()
        } else {
            let records = left.iter().map(|(id, home)| (id.clone(), Some(home.record.clone()))).collect();
            let promote = |home: &mut Home| {
                if is_ready(home) {
                    home.fail_over();
                }
            };
            actors_context::changes::record();
            region.update(&lost, records, &promote).await?
        };
        for (id, _) in &promoted {
            left.remove(id);
        }
        let loss_ms =
            complete_until_us.map(|until| context.host.now_us().saturating_sub(until).div_ceil(1000));
        let mut report = json!({
            "dry_run": self.dry_run, "promoted": promoted.len(), "not_ready": left.len(),
            "complete_until_us": complete_until_us,
        });
        let not_ready = left.len();
        let listed: Vec<_> = left.into_iter().chain(promoted).take(LISTED_MAX).collect();
        report["workspaces"] = loss_rows(context, &listed, not_ready, loss_ms).await?.into();
        if self.dry_run && region.reaches(&lost).await {
            report["warnings"] =
                json!([format!("{lost} still answers. `waggle admin workspace move` loses nothing")]);
        }
        Ok(report)
    }
}

/// Describes workspaces by their records before a failover. The first `not_ready` were not promoted.
async fn loss_rows(
    context: &Context,
    listed: &[(WorkspaceId, Home)],
    not_ready: usize,
    loss_ms: Option<u64>,
) -> Result<Vec<Value>, StoreError> {
    let mut rows = Vec::new();
    for page in listed.chunks(PAGE_WORKSPACES) {
        let reads: Vec<_> = page.iter().map(|(id, _)| context.store.workspace(id)).collect();
        for (row, (id, home)) in try_join_all(reads).await?.into_iter().zip(page) {
            let is_promoted = rows.len() >= not_ready;
            let loss_ms = if home.is_lossless() { Some(0) } else { loss_ms };
            rows.push(json!({
                "workspace": id.as_str(), "name": row.map(|row| row.name), "mode": home.wanted().mode,
                "outcome": if is_promoted { "promoted" } else { "not_ready" },
                "generation": home.record.generation + u32::from(is_promoted),
                "loss_ms_max": loss_ms.filter(|_| is_promoted),
            }));
        }
    }
    Ok(rows)
}

impl Command for Override {
    const VERB: &'static str = "region.override";
    const WORDS: &'static str = "region override";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let region = Region::required(context)?;
        let lost = region.peer(&self.lost)?;
        if region.reaches(&lost).await {
            return usage(format!("nothing was changed, because the region {lost} answers"));
        }
        let mut records = Records::new();
        region.scan(&mut |id, home| records.push((id, Some(home.record)))).await?;
        actors_context::changes::record();
        if region.default_protection().await?.standby.as_ref() == Some(&lost) {
            let standby = (!self.destroyed).then(|| lost.clone());
            region.set_default_protection(&Protection { standby, mode: Mode::Async }).await?;
        }
        let change = |home: &mut Home| home.override_loss(&lost, self.destroyed);
        let changed = region.update(region.id(), records, &change).await?;
        Box::pin(region.replication.assume_heard(&lost)).await?;
        Ok(json!({ "changed": changed.len() }))
    }
}

impl Command for Report {
    const VERB: &'static str = "workspace.recovery";
    const WORDS: &'static str = "workspace recovery";
    const RIGHT: Right = Right::Operate;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let id = actors_admin::workspace(context, &self.workspace).await?;
        let (entries, next) = recovery::report(context, &id, self.after, PAGE_ENTRIES).await?;
        let mut page = json!({ "entries": entries });
        if let Some(next) = next {
            page["next"] = next.into();
        }
        Ok(page)
    }
}
