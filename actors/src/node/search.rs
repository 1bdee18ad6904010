//! Connects a node to its search index.

use super::Node;
use actors_admin::AdminError;
use actors_search::control::Control;
use actors_search::history_check::CheckedIndex;
use actors_search::home_index::HomeIndex;
use actors_search::index::Index;
use actors_search::service::Search;
use serde_json::{Value, json};
use std::sync::Arc;

impl Node {
    /// Starts indexing, and notifies other nodes of this node's new events. Call it at most once. A node without an
    /// index searches the store.
    pub fn start_search(&self, index: Option<Arc<dyn Index>>) {
        let (router, rpc) = (&self.context.router, self.cluster.as_ref().map(|access| access.rpc.clone()));
        rpc.iter().for_each(|rpc| router.changes().share(rpc));
        let own = index.clone().filter(|index| !index.is_forwarded()).zip(router.extensions().get());
        let checked = own.map(|(index, store)| Arc::new(CheckedIndex::new(index, store)));
        let index = checked.clone().map(|checked| checked as Arc<dyn Index>).or(index);
        if let (Some(rpc), Some(index)) = (&rpc, index.as_ref().filter(|index| !index.is_shared())) {
            HomeIndex::serve(rpc, index.clone());
        }
        let search = index.map(|index| Search::start(&self.context, index)).unwrap_or_default();
        let control = Control::start(self.me.id.clone(), search.clone(), rpc);
        router.extensions().insert(control.clone());
        if let Some((checked, indexing)) = checked.zip(search.indexing()) {
            let rebuilds = checked.rebuild_on_mismatch(router.clone(), indexing.consumer.clone(), control);
            self.context.host.spawn_critical("index rebuilds", rebuilds);
        }
    }

    /// Returns the index that a gateway in a remote region uses in place of its own. `None` in the home region.
    pub fn home_index(&self) -> Option<Arc<dyn Index>> {
        let access = self.cluster.as_ref().filter(|_| self.regions().is_remote(&self.me.id))?;
        Some(Arc::new(HomeIndex::new(self.me.id.clone(), access.rpc.clone())))
    }

    /// Handles `search.status`, `search.pause`, `search.resume` and `search.reindex`.
    pub(super) async fn operate_search(&self, verb: &str) -> Result<Value, AdminError> {
        let control = self.context.router.extensions().get::<Control>();
        let control = control.ok_or_else(|| AdminError::Usage("search is off on this node".into()))?;
        Ok(json!({ "nodes": control.run(verb.trim_start_matches("search.")).await }))
    }
}
