//! The requests that regions send each other for orders, and their handlers. All are safe to repeat, and all but the
//! recovery's are JSON.

use crate::region::Region;
use crate::{files, logs, recovery};
use actors_admin::AdminError;
use actors_store::{LogId, StoreError};
use bytes::Bytes;
use cluster::jobs::JobError;
use cluster::node::RegionId;
use futures::future::BoxFuture;
use proto::id::{ChannelId, WorkspaceId};
use proto::refusal::Refusal;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;

/// Finds a workspace by its name. Gateways may call it too.
const FIND_SERVICE: &str = "regions.find";
const ORDERS_SERVICE: &str = "regions.orders";
const TAILS_SERVICE: &str = "regions.tails";
/// A region that does not answer a look-up within this time counts as unreachable.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// Creates a workspace. The response is null, or the code of a refusal.
    Create { workspace: String, name: String },
    /// Returns one of these ids under which the region has a workspace of its own, or null.
    FindOwn(Vec<String>),
    /// Returns the workspace of the token with this hash or id, if it is homed in the region, or null.
    FindToken(String),
    /// Returns a page of a workspace's logs, and the next cursor.
    Logs { workspace: String, cursor: String },
    /// Removes a workspace's files and a page of its logs, and returns the next cursor.
    Remove { workspace: String, cursor: String },
}

pub(crate) fn register(region: &Region) {
    for service in [FIND_SERVICE, ORDERS_SERVICE, TAILS_SERVICE] {
        let own = region.clone();
        region.replication.services().register(service, move |_, request: Bytes| {
            let own = own.clone();
            Box::pin(async move {
                own.serve(service, &request).await.map(Bytes::from).map_err(|error| error.to_string())
            })
        });
    }
}

impl Region {
    #[cluster::boxed]
    async fn serve(&self, service: &str, request: &[u8]) -> Result<Vec<u8>, JobError> {
        let response = match service {
            TAILS_SERVICE => return recovery::answer(&self.context, request).await,
            FIND_SERVICE => self.answer_find(&serde_json::from_slice::<String>(request)?).await?,
            _ => self.answer(serde_json::from_slice(request)?).await?,
        };
        Ok(response.to_string().into_bytes())
    }

    async fn answer_find(&self, name: &str) -> Result<Value, StoreError> {
        let found = self.find_here(name).await?;
        let homed_here = found.into_iter().filter(|workspace| workspace.home == *self.id());
        let best = homed_here.min_by_key(|workspace| !workspace.is_exact);
        Ok(best.map(|workspace| workspace.id.to_string()).into())
    }

    #[cluster::boxed]
    async fn answer(&self, request: Request) -> Result<Value, JobError> {
        let store = &**self.replication.store();
        match request {
            Request::Create { workspace, name } => {
                let id = WorkspaceId::parse(&workspace)?;
                if store.workspace(&id).await?.is_some() {
                    return Ok(Value::Null);
                }
                match actors_admin::regions::create_here(&self.context, &name, &id).await {
                    Err(AdminError::Refused(Refusal::Named(code))) => return Ok(code.into()),
                    created => created?,
                }
                self.audit("workspace.create", json!({ "workspace": workspace })).await;
                Ok(Value::Null)
            }
            Request::FindOwn(ids) => {
                for text in ids {
                    let id = WorkspaceId::parse(&text)?;
                    if store.workspace(&id).await?.is_some()
                        && self.home(&id).await?.record.home == *self.id()
                    {
                        return Ok(text.into());
                    }
                }
                Ok(Value::Null)
            }
            Request::FindToken(key) => {
                let Some(id) = actors_admin::regions::workspace_of_token(&self.context, &key).await? else {
                    return Ok(Value::Null);
                };
                Ok((self.home(&id).await?.record.home == *self.id()).then(|| id.to_string()).into())
            }
            Request::Logs { workspace, cursor } => {
                let (page, next) = logs::page(store, &WorkspaceId::parse(&workspace)?, &cursor).await?;
                let names: Vec<_> =
                    page.iter().map(|log| (log.workspace.as_str(), log.channel.to_string())).collect();
                Ok(json!([names, next]))
            }
            Request::Remove { workspace, cursor } => {
                let id = WorkspaceId::parse(&workspace)?;
                let (page, next) = logs::page(store, &id, &cursor).await?;
                if cursor.is_empty() {
                    Box::pin(self.replication.check_removable(&id)).await?;
                    Box::pin(files::remove(&self.context, &id)).await?;
                }
                Box::pin(self.replication.remove_logs(&id, page)).await?;
                Ok(next.into())
            }
        }
    }

    async fn call<T: DeserializeOwned>(
        &self,
        peer: &RegionId,
        service: &str,
        request: Value,
    ) -> Result<T, StoreError> {
        let response = self.replication.call(peer, service, request.to_string().into()).await?;
        serde_json::from_slice(&response).map_err(|error| {
            StoreError::Unavailable(format!("the region {peer} sent an invalid response: {error}"))
        })
    }

    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        peer: &RegionId,
        request: Request,
    ) -> Result<T, StoreError> {
        self.call(peer, ORDERS_SERVICE, json!(request)).await
    }

    /// Asks a region for its workspace with this name, domain or id.
    pub(crate) async fn find_in(
        &self,
        peer: &RegionId,
        name: &str,
    ) -> Result<Option<WorkspaceId>, StoreError> {
        let call = Box::pin(self.call::<Option<String>>(peer, FIND_SERVICE, name.into()));
        let found = self.context.host.timeout(LOOKUP_TIMEOUT, call).await;
        let found =
            found.map_err(|_| StoreError::Unavailable(format!("the region {peer} does not answer")))??;
        Ok(found.and_then(|id| WorkspaceId::parse(&id).ok()))
    }

    /// Returns whether a region answers, and can read its store.
    pub(crate) async fn reaches(&self, peer: &RegionId) -> bool {
        self.find_in(peer, "-").await.is_ok()
    }

    /// Refuses a command that needs an unreachable region.
    pub(crate) async fn require_reachable(&self, peer: &RegionId) -> Result<(), AdminError> {
        if self.reaches(peer).await {
            return Ok(());
        }
        let hint = format!("If it is lost, see: waggle admin region override --lost {peer}");
        Err(Refusal::Unavailable(format!("the region {peer} is unreachable, so nothing was changed. {hint}"))
            .into())
    }

    pub(crate) async fn logs_in(
        &self,
        peer: &RegionId,
        id: &WorkspaceId,
        cursor: &str,
    ) -> Result<(Vec<LogId>, Option<String>), JobError> {
        let request = Request::Logs { workspace: id.to_string(), cursor: cursor.to_owned() };
        let (names, next): (Vec<(String, String)>, Option<String>) = self.ask(peer, request).await?;
        let mut page = Vec::new();
        for (workspace, channel) in names {
            page.push(LogId::new(WorkspaceId::parse(&workspace)?, ChannelId::parse(&channel)?));
        }
        Ok((page, next))
    }
}

/// A former home that is reachable again.
pub(crate) struct Returned(pub(crate) Region, pub(crate) RegionId);

impl recovery::OldHome for Returned {
    fn ask(&self, request: Vec<u8>) -> BoxFuture<'_, Result<Vec<u8>, JobError>> {
        Box::pin(async move {
            Ok(self.0.replication.call(&self.1, TAILS_SERVICE, request.into()).await?.to_vec())
        })
    }
}
