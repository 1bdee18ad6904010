//! The operator commands on storing regions. This file has those that set a standby and move a workspace.

mod failover;
mod report;
pub(crate) mod status;

use crate::peer::Request;
use crate::plan::{Home, Protection};
use crate::region::{PAGE_WORKSPACES, Records, Region};
use crate::results::HomeRow;
use actors_admin::command::Definition;
use actors_admin::regions::homed_elsewhere;
use actors_admin::{AdminError, arguments, define_commands, usage};
use actors_context::Context;
use actors_replication::{Divergence, HomeRecord, Mode};
use cluster::node::RegionId;
use proto::id::WorkspaceId;
use serde::Serialize;

define_commands! {
    const COMMANDS for Context;

    Standby {
        verb: "workspace.standby",
        words: "workspace standby",
        right: Operate,
        effect: Change,
        apply_takes: (Context),
        output: HomeRow,
    }
    RegionStandby {
        verb: "region.standby",
        words: "region standby",
        right: Operate,
        effect: Change,
        apply_takes: (Context),
        output: NewDefault,
    }
    Move {
        verb: "workspace.move",
        words: "workspace move",
        right: Operate,
        effect: ChangeOrDryRun,
        apply_takes: (Context),
        output: HomeRow,
    }
}

/// Returns the commands that this crate defines.
pub fn commands() -> impl Iterator<Item = &'static Definition<Context>> {
    static TABLES: &[&[Definition<Context>]] =
        &[status::COMMANDS, COMMANDS, failover::COMMANDS, report::COMMANDS];
    TABLES.iter().copied().flatten()
}

arguments! {
    /// Keep a copy of a workspace in another region, which can take over. The copy is made in the background.
    struct Standby {
        ..workspace,
        /// The region for the copy. It replaces any other standby.
        #[arg(long, required_unless_present = "remove")]
        region: Option<String>,
        /// With `sync`, every write waits for the standby. The default is the present mode, or `async`.
        #[arg(long, value_parser = ["async", "sync"])]
        mode: Option<String>,
        /// Remove the standby and its copy. In the state `diverged`, that deletes the events that only it has.
        #[arg(long, conflicts_with_all = ["region", "mode"])]
        remove: bool,
    }

    /// Set the standby of all workspaces that are homed in this region, and of those created here later.
    struct RegionStandby {
        /// The region for the copies. It replaces any other standby.
        #[arg(long, required_unless_present = "remove")]
        region: Option<String>,
        /// With `sync`, every write waits for the standby. The default is the present mode, or `async`.
        #[arg(long, value_parser = ["async", "sync"])]
        mode: Option<String>,
        /// Remove all standbys and their copies.
        #[arg(long, conflicts_with_all = ["region", "mode"])]
        remove: bool,
    }

    /// Move a workspace to another region, without loss. The move continues if this command is interrupted.
    struct Move {
        ..workspace,
        /// The new home. Naming the present home cancels a move.
        #[arg(long, value_name = "REGION")]
        to: String,
        /// Show the steps and change nothing.
        #[arg(long)]
        dry_run: bool,
        /// Return once the order is stored.
        #[arg(long)]
        no_wait: bool,
    }
}

/// The standby that an operator asks for.
struct Wish {
    standby: Option<RegionId>,
    mode: Option<Mode>,
}

impl Wish {
    /// Returns what follows `present`. The mode changes only on request.
    fn after(&self, present: &Protection, default: Mode) -> Protection {
        let mode = self.mode.unwrap_or(if present.standby.is_some() { present.mode } else { default });
        self.standby.clone().map_or(Protection::NONE, |standby| Protection { standby: Some(standby), mode })
    }

    /// Returns whether the operator has chosen the level of protection, and thereby accepts what an override took.
    fn is_explicit(&self) -> bool {
        self.standby.is_none() || self.mode.is_some()
    }

    fn apply(&self, home: &mut Home, default: Mode) {
        home.want(self.after(&home.wanted(), default));
        home.plan.overridden.take_if(|_| self.is_explicit());
    }
}

impl Region {
    fn wish(&self, standby: Option<&str>, mode: Option<&str>, remove: bool) -> Result<Wish, AdminError> {
        let (standby, mode) = match (standby, mode, remove) {
            (None, None, true) => return Ok(Wish { standby: None, mode: None }),
            (Some(standby), None, false) => (standby, None),
            (Some(standby), Some("async"), false) => (standby, Some(Mode::Async)),
            (Some(standby), Some("sync"), false) => (standby, Some(Mode::Sync)),
            (Some(_), Some(_), false) => return usage("mode must be async or sync"),
            _ => return usage("give either region, with an optional mode, or remove"),
        };
        Ok(Wish { standby: Some(self.peer(standby)?), mode })
    }

    /// Refuses to copy a workspace over another one with its id, such as the `demo` of a separate installation.
    async fn check_ids(&self, peer: Option<&RegionId>, records: &Records) -> Result<(), AdminError> {
        let new: Vec<_> =
            records.iter().filter(|(_, record)| record.is_none()).map(|(id, _)| id.to_string()).collect();
        if peer.is_none() || new.is_empty() {
            return Ok(());
        }
        for other in self.replication.peers() {
            if Some(other) != peer && !self.reaches(other).await {
                continue;
            }
            if let Some(id) = self.ask::<Option<String>>(other, Request::FindOwn(new.clone())).await? {
                return usage(format!(
                    "the workspace {id} was not changed, because the region {other} has another one with that id. \
                     A new region must start with an empty store"
                ));
            }
        }
        Ok(())
    }

    /// Finds a workspace that is homed here, and checks that it can be copied to a region.
    async fn prepare(
        &self,
        name: &str,
        peer: Option<&RegionId>,
    ) -> Result<(WorkspaceId, Records), AdminError> {
        let id = actors_admin::workspace(&self.context, name).await?;
        let records = self.records_of(vec![id.clone()]).await?;
        if let Some(peer) = peer {
            self.require_reachable(peer).await?;
        }
        self.check_ids(peer, &records).await?;
        Ok((id, records))
    }
}

impl Standby {
    async fn apply(self, context: &Context) -> Result<HomeRow, AdminError> {
        let region = Region::required(context)?;
        let wish = region.wish(self.region.as_deref(), self.mode.as_deref(), self.remove)?;
        let (id, records) = region.prepare(&self.workspace, wish.standby.as_ref()).await?;

        // Only a divergence that was reported before the command is given up.
        let is_diverged = |record: &HomeRecord| record.divergence == Divergence::Found;
        let discards =
            self.remove && records.iter().any(|(_, record)| record.as_ref().is_some_and(is_diverged));
        let store = region.replication.store_id().await?;
        let order = |home: &mut Home| {
            wish.apply(home, Mode::Async);
            if discards {
                home.discard(store);
            }
        };
        let changed = region.update(region.id(), records, &order).await?;

        let home = region.home(&id).await?;
        if changed.is_empty() && home.record.home != *region.id() {
            return Err(homed_elsewhere(&id, &home.record.home));
        }
        let mut row = region.row(&id, home).await?;
        if discards {
            row.warnings.push("the standby had events that the home lacks, which are being deleted".into());
        }
        Ok(row)
    }
}

#[derive(Serialize)]
struct NewDefault {
    standby: Option<RegionId>,
    mode: Option<Mode>,
    changed: usize,
}

impl RegionStandby {
    async fn apply(self, context: &Context) -> Result<NewDefault, AdminError> {
        let region = Region::required(context)?;
        let wish = region.wish(self.region.as_deref(), self.mode.as_deref(), self.remove)?;
        let default = region.default_protection().await?;
        let wanted = wish.after(&default.wanted, Mode::Async);
        if let Some(peer) = &wanted.standby {
            region.require_reachable(peer).await?;
        }

        let overridden = if wish.is_explicit() { None } else { default.overridden };
        region.set_default_protection(wanted.clone(), overridden).await?;
        actors_context::changes::record();

        let mut after = None;
        let mut more = true;
        let mut changed = 0;
        while more {
            let page = region.replication.store().workspace_page(after, PAGE_WORKSPACES).await?;
            let ids: Vec<_> = page.rows.iter().map(|(id, _)| id.clone()).collect();
            after = ids.last().cloned();
            more = page.more;

            let mut records = region.records_of(ids).await?;
            // A deleted workspace needs no first standby, but must not keep an old one.
            records.retain(|(id, record)| {
                record.is_some() || page.rows.iter().any(|(of, row)| of == id && !row.deleted)
            });

            region.check_ids(wanted.standby.as_ref(), &records).await?;
            let order = |home: &mut Home| wish.apply(home, wanted.mode);
            changed += region.update(region.id(), records, &order).await?.len();
        }

        let mode = wanted.standby.is_some().then_some(wanted.mode);
        Ok(NewDefault { standby: wanted.standby, mode, changed })
    }
}

impl Move {
    async fn apply(self, context: &Context) -> Result<HomeRow, AdminError> {
        let region = Region::required(context)?;
        let target = (self.to != region.id().as_str()).then(|| region.peer(&self.to)).transpose()?;
        let (id, mut home) = region.find_home(&self.workspace).await?;
        // An order may be repeated after the move has ended.
        if Some(&home.record.home) == target.as_ref() {
            return Ok(region.row(&id, home).await?);
        }

        let (id, records) = region.prepare(id.as_str(), target.as_ref()).await?;
        let order = |home: &mut Home| home.move_to(target.clone());
        if !self.dry_run {
            region.update(region.id(), records, &order).await?;
            home = region.home(&id).await?;
        }

        let mut row = region.row(&id, home.clone()).await?;
        if let Some((standby, to)) =
            home.record.standby.as_ref().zip(target.as_ref()).filter(|(one, to)| one != to)
        {
            let warning =
                format!("{standby} cannot take over during a move to {to}, and gets a new copy afterwards");
            row.warnings.push(warning);
        }

        if self.dry_run {
            order(&mut home);
            row.steps = Some(home.describe_all());
        }
        Ok(row)
    }
}
