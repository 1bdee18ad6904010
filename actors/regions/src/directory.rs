//! Finds and creates workspaces in any region. Only a home and its standby store a name, so the others ask for it.

use crate::peer::{LOOKUP_TIMEOUT, Request};
use crate::plan::Home;
use crate::region::Region;
use actors_admin::AdminError;
use actors_admin::regions::{Directory, ambiguous, create_here};
use actors_channel::extensions::Service;
use actors_store::StoreError;
use cluster::node::RegionId;
use futures::future::{BoxFuture, join_all};
use proto::code;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use std::sync::Arc;

pub(crate) fn install(region: &Region) {
    region
        .context
        .router
        .extensions()
        .register::<Arc<dyn Directory>>(Service::RegionDirectory, Arc::new(region.clone()));
}

/// A workspace to which a name leads.
pub(crate) struct Found {
    pub(crate) id: WorkspaceId,
    pub(crate) home: RegionId,
    /// Whether the name has the same case.
    pub(crate) is_exact: bool,
}

impl Region {
    /// Finds the workspaces in this region's store that have this id, or this name or domain in any case.
    pub(crate) async fn find_here(&self, name: &str) -> Result<Vec<Found>, StoreError> {
        let store = &self.context.store;
        if let Ok(id) = WorkspaceId::parse(name) {
            let home = self.home(&id).await?.record.home;
            if home != *self.id() || store.workspace(&id).await?.is_some() {
                return Ok(vec![Found { id, home, is_exact: true }]);
            }
        }

        let mut found = Vec::new();
        for (id, row) in store.workspaces_named(name).await? {
            let home = self.home(&id).await?.record.home;
            found.push(Found { id, home, is_exact: row.name == name || row.domain == name });
        }
        Ok(found)
    }
}

impl Directory for Region {
    fn region(&self) -> &RegionId {
        self.id()
    }

    fn locate<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(WorkspaceId, RegionId), AdminError>> {
        Box::pin(async move {
            let mut found = self.find_here(name).await?;
            found.retain(|workspace| workspace.is_exact);
            // Regions that were apart can each have a workspace of this name. Each then means its own.
            if found.iter().any(|workspace| workspace.home == *self.id()) {
                found.retain(|workspace| workspace.home == *self.id());
            }

            match &found[..] {
                [] => {
                    let elsewhere = self.find_in_peers(name).await;
                    elsewhere.ok_or_else(|| AdminError::NotFound { kind: "workspace", name: name.to_owned() })
                }
                [only] => Ok((only.id.clone(), only.home.clone())),
                _ => Err(ambiguous(name)),
            }
        })
    }

    fn find_in_peers<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Option<(WorkspaceId, RegionId)>> {
        let peers = self.replication.peers();
        let calls: Vec<_> = peers.iter().map(|peer| self.find_in(peer, name)).collect();
        Box::pin(async move {
            let answers = join_all(calls).await;
            answers.into_iter().zip(peers).find_map(|(answer, peer)| Some((answer.ok()??, peer.clone())))
        })
    }

    fn create_in<'a>(
        &'a self,
        region: &'a str,
        name: &'a str,
        id: &'a WorkspaceId,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            if region == self.id().as_str() {
                return create_here(&self.context, name, id).await;
            }
            let peer = self.peer(region)?;
            self.require_reachable(&peer).await?;
            let request = Request::Create { workspace: id.to_string(), name: name.to_owned() };
            match self.ask::<Option<String>>(&peer, request).await.map_err(|_| Refusal::Unknown)? {
                None => Ok(()),
                Some(code) if code == code::NAME_TAKEN => Err(Refusal::Named(code::NAME_TAKEN).into()),
                Some(code) => {
                    Err(AdminError::Usage(format!("the region {peer} refused the workspace: {code}")))
                }
            }
        })
    }

    fn has_records(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async move {
            // On empty disks, only the peers know of this region's workspaces.
            let pull = |peer| self.context.host.timeout(LOOKUP_TIMEOUT, self.replication.pull(peer));
            let pulls: Vec<_> = self.replication.peers().iter().map(pull).collect();
            join_all(pulls).await;
            Ok(!self.replication.records(None, 1).await?.rows.is_empty())
        })
    }

    fn find_token<'a>(
        &'a self,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Option<(WorkspaceId, RegionId)>, Refusal>> {
        Box::pin(async move {
            let mut result = Ok(None);
            for peer in self.replication.peers() {
                match self.ask::<Option<String>>(peer, Request::FindToken(key.to_owned())).await {
                    Ok(None) => {}
                    Ok(Some(id)) => return Ok(WorkspaceId::parse(&id).ok().map(|id| (id, peer.clone()))),
                    Err(error) => {
                        let own = self.id();
                        let why = format!(
                            "{own} does not have the token, and cannot ask {peer}; give the command there"
                        );
                        result = Err(Refusal::Unavailable(format!("{why}: {error}")));
                    }
                }
            }
            result
        })
    }

    fn apply_default<'a>(&'a self, id: &'a WorkspaceId) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let default = self.default_protection().await?;
            let records = self.records_of(vec![id.clone()]).await?;
            let order = |home: &mut Home| {
                home.want(default.wanted.clone());
                home.plan.overridden = default.overridden;
            };
            self.update(self.id(), records, &order).await.map(drop)
        })
    }
}
