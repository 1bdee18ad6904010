//! Finds the home region for a routing key: in the cache, in this region's store, or by asking all other regions.

use super::Forwarder;
use super::questions::Question;
use super::routing_key::RoutingKey;
use actors_channel::home::Standing;
use actors_slack::failure::Failure;
use cluster::cache::{Cache, Expiring};
use cluster::region::RegionId;
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use proto::code;
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// The maximum number of keys in the cache.
const KEYS_MAX: usize = 65_536;
/// How long a token or an id is cached. An outdated home rejects the request, which corrects the entry.
const PLACE_TTL: Duration = Duration::from_secs(300);
/// The same for a name, which can pass to another workspace, and for a key that no region knows.
const SHORT_TTL: Duration = Duration::from_secs(1);

/// The region that serves a request.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) enum Home {
    #[default]
    Here,
    Peer(RegionId),
    /// The workspace exists, but no region that has answered is its home.
    Changing,
}

/// A key's workspace and home. The default is for an unknown key, which the local route refuses.
#[derive(Clone, Default)]
pub(super) struct Place {
    pub(super) workspace: Option<WorkspaceId>,
    pub(super) home: Home,
    pub(super) generation: u32,
}

/// One region's knowledge of a workspace that matches a key.
#[derive(Serialize, Deserialize)]
pub(super) struct Match {
    /// Empty for a ticket's issuer.
    workspace: String,
    generation: u32,
    is_home: bool,
}

impl Match {
    fn place(&self, answered_by: Home) -> Place {
        let home = if self.is_home { answered_by } else { Home::Changing };
        Place { workspace: WorkspaceId::parse(&self.workspace).ok(), home, generation: self.generation }
    }
}

/// The places of recent keys.
pub(super) struct PlaceCache(Mutex<Cache<RoutingKey, Expiring<Place>>>);

impl Default for PlaceCache {
    fn default() -> Self {
        Self(Mutex::new(Cache::new(KEYS_MAX)))
    }
}

impl PlaceCache {
    fn insert(&self, key: &RoutingKey, place: &Place, now: Duration) {
        let is_lasting =
            place.workspace.is_some() && matches!(key, RoutingKey::Token(_) | RoutingKey::Workspace(_));
        let until = now + if is_lasting { PLACE_TTL } else { SHORT_TTL };
        self.0.lock().insert_until(key.clone(), place.clone(), until);
    }

    pub(super) fn forget(&self, key: &RoutingKey) {
        self.0.lock().remove(key);
    }
}

impl Forwarder<'_> {
    /// Fails if no region claims the key, and the store or a region that may know it does not answer.
    pub(super) async fn locate(self, key: &RoutingKey) -> Result<Place, Failure> {
        let places = &self.state.places;
        let host = &self.context.host;
        let cached = places.0.lock().get_fresh(key, host.monotonic()).cloned();
        if self.context.router.has_outdated_homes()
            && let Some(place) = Box::pin(self.locate_without_store(key, cached.as_ref())).await
        {
            if cached.is_none_or(|cached| cached.home != place.home) {
                places.insert(key, &place, host.monotonic());
            }
            return Ok(place);
        }

        let mut is_new = cached.is_none();
        let mut place = match cached {
            Some(place) => place,
            None if *key == RoutingKey::Only => Box::pin(self.only_workspace(self.matches(key).await?)).await,
            None => Box::pin(self.search(key)).await?,
        };

        if let Some(workspace) = &place.workspace {
            // While this store is down, the cached home stands, unless it is known to be replaced.
            let own = self.describe(workspace).await;
            let known =
                own.map_or_else(|_| self.context.router.last_generation(workspace), |own| own.generation);
            if place.home == Home::Changing || known > place.generation {
                let by_id = RoutingKey::Workspace(workspace.to_string());
                let found = Box::pin(self.search_home(&by_id)).await?;
                // The home has deleted or lost the workspace. The local route would serve this region's copy.
                if found.workspace.is_none() && self.context.store.workspace(workspace).await?.is_some() {
                    return Err(Failure::named(code::SERVICE_UNAVAILABLE));
                }
                place = found;
                is_new = true;
            }
        }

        if is_new {
            places.insert(key, &place, host.monotonic());
        }
        Ok(place)
    }

    /// Finds the workspace, and perhaps its home.
    async fn search(self, key: &RoutingKey) -> Result<Place, Failure> {
        match self.matches(key).await?.first() {
            Some(own) => Ok(own.place(Home::Here)),
            None => self.ask_peers(key, 0).await,
        }
    }

    async fn search_home(self, key: &RoutingKey) -> Result<Place, Failure> {
        match self.matches(key).await?.first() {
            Some(own) if own.is_home => Ok(own.place(Home::Here)),
            own => self.ask_peers(key, own.map_or(0, |own| own.generation)).await,
        }
    }

    /// Returns the first region that is the home in `generation` or a later one.
    pub(super) async fn ask_peers(self, key: &RoutingKey, generation: u32) -> Result<Place, Failure> {
        let mut answers = FuturesUnordered::new();
        for region in &self.state.regions {
            answers.push(self.matches_in(region.clone(), key));
        }
        let mut known = None;
        let mut otherwise = Ok(Place::default());
        while let Some(answer) = answers.next().await {
            match answer.map(|mut places| places.pop()) {
                Ok(Some(place)) if place.home != Home::Changing && place.generation >= generation => {
                    return Ok(place);
                }
                Ok(Some(place)) => known = Some(Place { home: Home::Changing, ..place }),
                Ok(None) => {}
                Err(failure) => otherwise = Err(failure),
            }
        }
        known.map_or(otherwise, Ok)
    }

    /// Finds the only workspace of the regions that answer. People can still sign in while a region is down.
    pub(super) async fn only_workspace(self, own: Vec<Match>) -> Place {
        let mut all: BTreeSet<_> = own.iter().filter_map(|own| own.place(Home::Here).workspace).collect();
        for region in &self.state.regions {
            if all.len() <= 1 {
                let places = self.matches_in(region.clone(), &RoutingKey::Only).await.unwrap_or_default();
                all.extend(places.into_iter().filter_map(|place| place.workspace));
            }
        }
        let workspace = if all.len() == 1 { all.pop_first() } else { None };
        Place {
            home: if workspace.is_some() { Home::Changing } else { Home::Here },
            workspace,
            generation: 0,
        }
    }

    async fn matches_in(self, region: RegionId, key: &RoutingKey) -> Result<Vec<Place>, Failure> {
        let answer = Box::pin(self.ask(&region, &Question::Locate(key.clone()))).await?;
        let found: Vec<Match> =
            serde_json::from_value(answer).map_err(|_| Failure::named(code::SERVICE_UNAVAILABLE))?;
        Ok(found.iter().map(|found| found.place(Home::Peer(region.clone()))).collect())
    }

    /// Looks a key up in this region. There is at most one match, or two for [`RoutingKey::Only`].
    pub(super) async fn matches(self, key: &RoutingKey) -> Result<Vec<Match>, Failure> {
        let store = &self.context.store;
        let workspaces: Vec<WorkspaceId> = match key {
            RoutingKey::Issuer(node) => {
                let own = Match { workspace: String::new(), generation: 0, is_home: true };
                return Ok(Vec::from_iter(self.state.connections.transport.is_own_node(node).then_some(own)));
            }
            RoutingKey::Workspace(id) => {
                let Ok(id) = WorkspaceId::parse(id) else { return Ok(Vec::new()) };
                // A workspace without a home record counts as homed here, even if it does not exist.
                let own = self.describe(&id).await?;
                let is_known = !own.is_home || own.generation > 0 || store.workspace(&id).await?.is_some();
                return Ok(Vec::from_iter(is_known.then_some(own)));
            }
            RoutingKey::Token(hash) => Vec::from_iter(
                store.token(hash).await?.and_then(|row| WorkspaceId::parse(&row.workspace).ok()),
            ),
            RoutingKey::Name(name) => {
                Vec::from_iter(actors_accounts::find_workspace(self.context, name).await?)
            }
            RoutingKey::Only => {
                store.workspace_page(None, 2).await?.rows.into_iter().map(|(id, _)| id).collect()
            }
        };

        let mut found = Vec::new();
        for workspace in &workspaces {
            found.push(self.describe(workspace).await?);
        }
        Ok(found)
    }

    async fn describe(self, workspace: &WorkspaceId) -> Result<Match, Failure> {
        let standing = self.context.router.home_standing(workspace).await?;
        let is_home = !matches!(standing, Standing::Elsewhere { .. });
        Ok(Match { workspace: workspace.to_string(), generation: standing.generation(), is_home })
    }
}
