//! The commands for the loss of a region. They need no other region, but they ask the witness if there is one.

use crate::files;
use crate::plan::{Home, Protection};
use crate::region::{PAGE_WORKSPACES, Records, Region};
use crate::results::{FailoverReport, LossRow};
use crate::witness::Grants;
use actors_admin::{AdminError, arguments, define_commands, usage};
use actors_channel::home::Standing;
use actors_context::Context;
use actors_replication::{Mode, Stage};
use actors_store::StoreError;
use cluster::node::RegionId;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

define_commands! {
    pub(super) const COMMANDS for Context;

    Failover {
        verb: "region.failover",
        words: "region failover",
        right: Operate,
        effect: ChangeOrDryRun,
        apply_takes: (Context),
        output: FailoverReport,
    }
    Override {
        verb: "region.override",
        words: "region override",
        right: Operate,
        effect: Change,
        apply_takes: (Context),
        output: Overridden,
    }
}

/// Maximum number of workspaces that a failover lists, so that it fits a response. Its counts cover all.
const LISTED_MAX: usize = 3000;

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
        /// Also take over with a copy that is not ready, or whose store was replaced or restored. It may lack any
        /// events. Use it if the home's data is lost.
        #[arg(long)]
        incomplete: bool,
        /// Take over without the witness's consent. First stop the lost region: it may have continued alone, and this
        /// copy may lack acknowledged events.
        #[arg(long)]
        ignore_witness: bool,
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
        /// Continue without the witness's consent. First stop the lost region: it may have taken over.
        #[arg(long)]
        ignore_witness: bool,
    }
}

/// Stops a command to which the witness has not consented, unless the operator ignores that.
fn require_consent(consent: Result<(), String>, lost: &RegionId, is_ignored: bool) -> Result<(), AdminError> {
    match consent {
        Err(why) if !is_ignored => usage(format!(
            "nothing was changed, because {why}. {lost} may have acknowledged events that this region lacks. To \
             continue all the same, stop all nodes of {lost}, and add --ignore-witness"
        )),
        _ => Ok(()),
    }
}

/// The workspaces that a failover concerns.
#[derive(Default)]
struct Survey {
    /// Those of the lost region whose standby is this region.
    candidates: BTreeMap<WorkspaceId, Home>,
    /// The standbys of its other workspaces.
    other_standbys: BTreeSet<RegionId>,
    /// Whether this region has taken a workspace over from it, so that the command may be a repeat.
    is_repeat: bool,
    /// Whether it is the standby of a workspace that is homed here.
    is_standby: bool,
}

impl Survey {
    fn add(&mut self, own: &RegionId, lost: &RegionId, id: WorkspaceId, home: Home) {
        let record = &home.record;
        let standby = home.record.standby.as_ref();
        if record.home == *own {
            let is_waiting = standby == Some(lost) && record.stage == Stage::Returning;
            self.is_repeat |= is_waiting || (record.failed_over && standby.is_none());
            self.is_standby |= standby == Some(lost);
        } else if record.home == *lost && standby == Some(own) {
            self.candidates.insert(id, home);
        } else if record.home == *lost {
            self.other_standbys.extend(standby.cloned());
        }
    }

    /// Returns what the operator has to do in addition, or instead.
    fn advice(&self, own: &RegionId, lost: &RegionId) -> Vec<String> {
        let others = self
            .other_standbys
            .iter()
            .map(|other| format!("{other} is a standby of {lost}: give this command there"));
        let here = format!(
            "{lost} is a standby of {own}: to go on without it, see `waggle admin region override --help`"
        );
        others.chain((self.is_standby && !self.is_repeat).then_some(here)).collect()
    }
}

impl Failover {
    /// Fails if this region has nothing to take over.
    async fn survey(&self, region: &Region, lost: &RegionId) -> Result<Survey, AdminError> {
        let own = region.id();
        let mut survey = Survey::default();
        let why = match &self.workspace {
            None => {
                region.scan(&mut |id, home| survey.add(own, lost, id, home)).await?;
                format!("this is {own}, which is the standby of no workspace of {lost}")
            }
            Some(name) => {
                let (id, home) = region.find_home(name).await?;
                let standby = home.record.standby.as_ref().map_or("none", RegionId::as_str);
                let roles = format!("its home is {}, and its standby {standby}", home.record.home);
                survey.add(own, lost, id.clone(), home);
                format!("{own} cannot take {id} over from {lost}: {roles}")
            }
        };
        if survey.candidates.is_empty() && !survey.is_repeat {
            let first = format!("nothing was changed, because {why}");
            return usage([vec![first], survey.advice(own, lost)].concat().join(". "));
        }
        Ok(survey)
    }

    /// Returns the candidates of which this region has any copy, if the operator accepts incomplete ones.
    async fn accepted(
        &self,
        context: &Context,
        survey: &Survey,
    ) -> Result<BTreeSet<WorkspaceId>, StoreError> {
        if !self.incomplete {
            return Ok(BTreeSet::new());
        }
        let mut accepted = BTreeSet::new();
        for id in survey.candidates.keys() {
            accepted.extend(context.store.workspace(id).await?.map(|_| id.clone()));
        }
        Ok(accepted)
    }

    /// Asks the witness and promotes the candidates. Removes those whose records no longer allow it.
    #[cluster::boxed]
    async fn promote(
        &self,
        region: &Region,
        lost: &RegionId,
        store: u64,
        candidates: &mut Vec<(WorkspaceId, Home)>,
    ) -> Result<Grants, AdminError> {
        if candidates.iter().any(|(_, home)| home.plan.is_suspended) {
            require_consent(Err(format!("{lost} has continued alone")), lost, self.ignore_witness)?;
        }
        let own = region.id();
        let mut grants = Grants::needed_by(candidates.iter().map(|(_, home)| home));
        require_consent(grants.claim(region, lost, self.dry_run).await, lost, self.ignore_witness)?;

        if !self.dry_run {
            let records = candidates.drain(..).map(|(id, home)| (id, Some(home.record))).collect();
            let promote = |home: &mut Home| {
                let is_proved = home.record.is_ready() && home.record.is_for_store(own, store);
                let is_allowed = self.ignore_witness || home.plan.term.is_none() || grants.covers(home);
                if home.record.standby.as_ref() == Some(own) && (self.incomplete || is_proved) && is_allowed {
                    home.fail_over(store);
                }
            };
            actors_context::changes::record();
            *candidates = region.update(lost, records, &promote).await?;
        }
        Ok(grants)
    }

    async fn apply(self, context: &Context) -> Result<FailoverReport, AdminError> {
        let region = Region::required(context)?;
        let own = region.id();
        if self.from == own.as_str() {
            return usage(format!(
                "nothing was changed, because this is {own}; give the command in its standby"
            ));
        }
        let lost = region.peer(&self.from)?;

        let survey = self.survey(&region, &lost).await?;
        let mut warnings = survey.advice(own, &lost);
        if let Err(error) = files::check_storage(context).await {
            warnings.push(format!("the file storage could not be checked: {error}"));
        }

        let store = region.replication.store_id().await?;
        let accepted = self.accepted(context, &survey).await?;
        let is_proved = |home: &Home| home.record.is_ready() && home.record.is_for_store(own, store);
        let mut left = survey.candidates;
        let mut promoted: Vec<_> =
            left.clone().into_iter().filter(|(id, home)| is_proved(home) || accepted.contains(id)).collect();
        let grants = self.promote(&region, &lost, store, &mut promoted).await?;
        for (id, _) in &promoted {
            left.remove(id);
        }

        let complete_until_us = region.replication.complete_until(&lost).await?;
        let lag_ms =
            complete_until_us.map(|until| context.host.now_us().saturating_sub(until).div_ceil(1000));
        let has_heard = region.replication.has_heard(&lost);
        if !has_heard && !promoted.is_empty() {
            warnings.push(format!(
                "{own} has not heard from {lost} since it started, so the possible loss covers a return to a snapshot"
            ));
        }
        if left.values().any(|home| !home.record.is_for_store(own, store)) {
            warnings.push(format!(
                "the store of {own} was replaced or restored, so its copies do not count as ready"
            ));
        }
        if self.dry_run && region.reaches(&lost).await {
            warnings.push(format!("{lost} still answers. `waggle admin workspace move` loses nothing"));
        }

        let loss_ms = |home: &Home| {
            if !is_proved(home) {
                return None;
            }
            let is_current = has_heard && (home.plan.term.is_none() || grants.covers(home));
            if is_current && home.is_lossless() { Some(0) } else { lag_ms }
        };
        let dry_run = self.dry_run;
        let not_ready = left.len();
        let count = promoted.len();
        let listed: Vec<_> = left.into_iter().chain(promoted).take(LISTED_MAX).collect();
        let workspaces = loss_rows(context, &listed, not_ready, &loss_ms).await?;
        Ok(FailoverReport { dry_run, promoted: count, not_ready, complete_until_us, workspaces, warnings })
    }
}

/// Describes workspaces by their records before a failover. The first `not_ready` were not promoted.
async fn loss_rows(
    context: &Context,
    listed: &[(WorkspaceId, Home)],
    not_ready: usize,
    loss_ms: &(dyn Fn(&Home) -> Option<u64> + Sync),
) -> Result<Vec<LossRow>, StoreError> {
    let mut rows = Vec::new();
    for page in listed.chunks(PAGE_WORKSPACES) {
        let reads: Vec<_> = page.iter().map(|(id, _)| context.store.workspace(id)).collect();
        for (row, (id, home)) in try_join_all(reads).await?.into_iter().zip(page) {
            let is_promoted = rows.len() >= not_ready;
            rows.push(LossRow {
                workspace: id.to_string(),
                name: row.map(|row| row.name),
                mode: Some(home.wanted().mode),
                outcome: if is_promoted { "promoted" } else { "not_ready" }.to_owned(),
                generation: home.record.generation + u32::from(is_promoted),
                loss_ms_max: if is_promoted { loss_ms(home) } else { None },
            });
        }
    }
    Ok(rows)
}

#[derive(Serialize)]
struct Overridden {
    changed: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Override {
    async fn apply(self, context: &Context) -> Result<Overridden, AdminError> {
        let region = Region::required(context)?;
        let lost = region.peer(&self.lost)?;
        if region.reaches(&lost).await {
            return usage(format!("nothing was changed, because the region {lost} answers"));
        }

        let mut homes = Vec::new();
        region.scan(&mut |id, home| homes.push((id, home))).await?;
        let needs_grant = |Home { record, plan }: &Home| {
            let is_shared = record.home == *region.id() && record.standby.as_ref() == Some(&lost);
            is_shared && !plan.is_suspended && (plan.term.is_some() || plan.is_term_unshared)
        };

        if homes.iter().any(|(_, home)| needs_grant(home) && home.plan.is_term_unshared) {
            let why = format!("{lost} was lost during a change of the witness's term");
            require_consent(Err(why), &lost, self.ignore_witness)?;
        }
        let mut grants =
            Grants::needed_by(homes.iter().map(|(_, home)| home).filter(|home| needs_grant(home)));
        require_consent(grants.claim(&region, &lost, false).await, &lost, self.ignore_witness)?;

        let records: Records = homes.into_iter().map(|(id, home)| (id, Some(home.record))).collect();
        actors_context::changes::record();
        let default = region.default_protection().await?;
        if default.wanted.standby.as_ref() == Some(&lost) {
            let standby = (!self.destroyed).then(|| lost.clone());
            let overridden = default.overridden.or(Some(default.wanted.mode));
            region.set_default_protection(Protection { standby, mode: Mode::Async }, overridden).await?;
        }

        // A workspace that has only waited to hear from the standby is served again without a new record.
        let mut changed = BTreeSet::new();
        for (id, _) in records.iter().filter(|(_, record)| {
            record.as_ref().is_some_and(|record| record.standby.as_ref() == Some(&lost))
        }) {
            if matches!(context.router.home_standing(id).await?, Standing::Unconfirmed { .. }) {
                changed.insert(id.clone());
            }
        }

        let store = region.replication.store_id().await?;
        let change = |home: &mut Home| {
            if needs_grant(home) {
                let is_granted = grants.covers(home) && !home.plan.is_term_unshared;
                if !is_granted && !self.ignore_witness {
                    return;
                }
                home.suspend();
            }
            home.override_loss(&lost, self.destroyed, store);
        };
        changed.extend(region.update(region.id(), records, &change).await?.into_iter().map(|(id, _)| id));
        Box::pin(region.replication.assume_heard(&lost)).await?;
        Ok(Overridden { changed: changed.len(), warnings: region.lost_protection().await })
    }
}
