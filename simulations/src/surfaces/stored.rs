//! The checks of all stored data at the end of a run: stores, standbys, file storages and search indexes.

use super::case::{CaseResult, Stop, tolerate};
use super::markers::{self, Subject};
use super::{Client, Site, text};
use crate::fold::Privileged;
use crate::fold::losses::Losses;
use crate::harness::deployment::read_all;
use crate::invariants::{availability, durability, erasure, refusal_not_applied, views};
use crate::world::report::{Checked, Violation};
use actors_files::blobs::BlobStore;
use actors_search::condition::Condition;
use actors_search::index::{Index, Order, Request};
use actors_store::live::with_deleted;
use actors_store::{LogId, Store, audit_log, replica};
use proto::id::WorkspaceId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time within which every deletion, follow-up and copy finishes once the faults have ended.
const SETTLED_WITHIN: Duration = Duration::from_secs(180);
/// The first delay between two checks, which then doubles.
const CHECK_DELAY: Duration = Duration::from_secs(2);

/// The text of each place that stores something, by its description.
type Contents = BTreeMap<String, String>;

fn unreadable(error: impl std::fmt::Display) -> Violation {
    availability::INVARIANT.violation(format!("cannot read the stored data: {error}"))
}

fn id(workspace: &str) -> WorkspaceId {
    WorkspaceId::parse(workspace).expect("a node generates valid ids")
}

/// Returns a log's events, views and outbox.
async fn export(store: &dyn Store, log: &LogId) -> Checked<String> {
    let mut text = format!("{:?}", replica::outbox(store, log, 0, 100).await.map_err(unreadable)?);
    let mut cursor = None;
    loop {
        let (rows, next) = replica::export(store, log, cursor).await.map_err(unreadable)?;
        text = format!("{text}{rows:?}");
        cursor = next;
        if cursor.is_none() {
            return Ok(text);
        }
    }
}

impl Client {
    async fn contents(&self, site: &Site) -> Checked<Contents> {
        let store = site.store.as_deref().ok_or_else(|| unreadable("the store is down"))?;
        let mut logs = self.facts.seen_logs.clone();
        logs.extend(audit_log::indexes().chain([audit_log::log_id()]));
        let workspaces: Vec<WorkspaceId> = self.facts.workspaces.iter().map(|name| id(name)).collect();
        for workspace in workspaces.iter().chain([&audit_log::log_id().workspace]) {
            let mut cursor = Some(String::new());
            while let Some(after) = cursor {
                let (page, next) =
                    actors_regions::logs::page(store, workspace, &after).await.map_err(unreadable)?;
                logs.extend(page);
                cursor = next;
            }
        }
        let mut contents = Contents::new();
        for (log, head) in
            logs.iter().zip(store.heads(logs.iter().cloned().collect()).await.map_err(unreadable)?)
        {
            if head.is_some() {
                contents.insert(format!("the log {log:?}"), export(store, log).await?);
            }
        }
        for name in site.blobs.names() {
            if let Some(blob) = site.blobs.read(&name, None).await.map_err(unreadable)? {
                let bytes = blob.read_to_end().await.map_err(unreadable)?;
                contents.insert(format!("the blob {name}"), String::from_utf8_lossy(&bytes).into_owned());
            }
        }
        for (machine, node) in &site.nodes {
            let Some(index) = self.transport.peers.state.lock().indexes.get(machine).cloned() else {
                continue;
            };
            let found = contents.entry(format!("the index of {}", node.me.id)).or_default();
            for (number, marker) in self.markers.0.iter().enumerate() {
                let Ok(workspace) = WorkspaceId::parse(&marker.workspace) else { continue };
                let condition = Condition::Phrase(vec![markers::word(number)]);
                let request = Request { workspace, condition, order: Order::Newest, limit: 1 };
                if index.search(request).await.map_err(unreadable)?.total > 0 {
                    *found += &markers::word(number);
                }
            }
        }
        Ok(contents)
    }

    /// Checks that a place holds no marker that is erased, or whose call was refused.
    fn check_absent(&self, place: &str, content: &str) -> Checked {
        for (number, marker) in
            markers::find(content).filter_map(|number| Some((number, self.markers.0.get(number)?)))
        {
            // An unfinished upload is in no channel yet. It expires by a clock that faults may have set back.
            let is_unfinished = marker.surface == "files.upload" && marker.file.is_none();
            let has_workspace = !self.facts.fold.state.deleted_workspaces.contains(&marker.workspace);
            if is_unfinished && has_workspace && place.starts_with("the blob") {
                continue;
            }
            let describe = || {
                let subject = self.markers.subject(&self.facts.fold, number);
                format!("{place} has {subject:?} of {marker:?}: {}", markers::excerpt(content, number))
            };
            erasure::INVARIANT.check(!self.markers.is_erased(&self.facts.fold, number), describe)?;
            // Refused commands are audited.
            let has_audit = place.contains("AUDIT") || place == "the database";
            refusal_not_applied::INVARIANT.check(!marker.is_refused || has_audit, describe)?;
        }
        Ok(())
    }

    /// Checks that each logged message that nobody has deleted is in every copy. It also tests the search for markers.
    fn check_present(&self, contents: &Contents, is_home: bool) -> Checked {
        for (number, marker) in self.markers.0.iter().enumerate() {
            let Subject::Message(channel, _) = self.markers.subject(&self.facts.fold, number) else {
                continue;
            };
            if marker.workspace != self.facts.fold.workspace
                || self.markers.is_erased(&self.facts.fold, number)
            {
                continue;
            }
            let has = |content: &String| content.contains(&markers::word(number));
            let is_stored = contents.iter().any(|(place, content)| place.contains(channel) && has(content));
            let is_indexed =
                contents.iter().all(|(place, content)| !place.starts_with("the index") || has(content));
            durability::INVARIANT.check(is_stored && (is_indexed || !is_home), || {
                format!("{} of {marker:?}: stored: {is_stored}, indexed: {is_indexed}", markers::word(number))
            })?;
        }
        Ok(())
    }

    async fn check_once(&mut self, losses: &Losses) -> Checked {
        self.observe().await?;
        Box::pin(self.check_acks(losses)).await?;

        // A message that shares an upload has the file's id as its key. If it is lost, no channel has the file.
        let lost_posts = losses.report.iter().filter(|entry| entry.kind == "posted");
        self.facts.fold.unshared_files.extend(lost_posts.map(|entry| entry.key.clone()));

        let installation = &self.transport.installation;
        for (number, site) in installation.sites().iter().enumerate() {
            let contents = Box::pin(self.contents(site)).await?;
            contents.iter().try_for_each(|(place, content)| {
                self.check_absent(&format!("{place} of site {number}"), content)
            })?;
            self.check_present(&contents, number == installation.home(&self.facts.fold.workspace))?;
            let Some(store) = site.store.as_deref().map(with_deleted) else { continue };
            for log in self.facts.fold.tails.keys() {
                if installation.home(log.workspace.as_str()) == number {
                    let (events, error) = read_all(store, log).await;
                    error.map_or(Ok(()), |error| Err(unreadable(error)))?;
                    Box::pin(views::check_log(store, log, &events, &self.privileged(), losses, &self.rng))
                        .await?;
                }
            }
        }
        self.check_absent("the database", &installation.dump())
    }

    /// Returns the users who may have written where they were no members: administrators and bots.
    fn privileged(&self) -> Privileged {
        let users = self.facts.since(Duration::ZERO).flat_map(|state| &state.users);
        let users = users.filter(|(_, user)| user.is_bot || user.role >= proto::v1::WorkspaceRole::Admin);
        let writers: BTreeSet<String> = users.map(|(id, _)| id.clone()).collect();
        Privileged { moderators: writers.clone(), writers }
    }

    async fn delete_workspace(&mut self) -> CaseResult<()> {
        let workspace = self.facts.fold.workspace.clone();
        self.observe().await?;
        if !self.facts.fold.state.deleted_workspaces.contains(&workspace) {
            let name = text(&self.operate(&workspace, "workspace.show", json!({})).await?["name"]);
            self.operate(&workspace, "workspace.delete", json!({ "confirm": name })).await?;
            return Err(Stop::Unprepared("the deletion has only begun".to_owned()));
        }
        Ok(())
    }

    /// Waits until the stored data is right. Then deletes the workspace, and waits again.
    pub(super) async fn check_stored(&mut self, losses: &Losses) -> Checked {
        for deletes in [false, true] {
            let until = self.world.now() + SETTLED_WITHIN;
            let mut delay = CHECK_DELAY;
            loop {
                let ready = if deletes { tolerate(Box::pin(self.delete_workspace()).await)? } else { Ok(()) };
                // What a user has received is wrong at once.
                self.observe().await?;
                let checked = match ready {
                    Ok(()) => Box::pin(self.check_once(losses)).await,
                    Err(why) => Err(availability::INVARIANT.violation(why)),
                };
                match checked {
                    Err(_) if self.world.now() < until => self.world.sleep(delay).await,
                    checked => break checked?,
                }
                delay = (2 * delay).min(SETTLED_WITHIN / 4);
            }
            let erased =
                (0..self.markers.0.len()).filter(|number| self.markers.is_erased(&self.facts.fold, *number));
            self.world.count("surfaces.markers_erased", if deletes { 0 } else { erased.count() as u64 });
        }
        Ok(())
    }
}
