//! The `[search]` settings, and the choice of an index engine.

use actors::node::Node;
use actors_search::index::Index;
use cells_search::embedded::EmbeddedIndex;
use cells_search::opensearch::OpenSearchIndex;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The embedded index's folder in the data directory.
const FOLDER: &str = "search";

/// Search settings. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Whether to keep a search index. Without one, a search reads only the newest messages.
    pub enabled: bool,
    /// URL of an OpenSearch cluster that holds the index. If empty, each gateway keeps an index in its data
    /// directory. All nodes must have the same setting.
    pub url: String,
    /// Name of the index on OpenSearch. Each installation needs its own.
    pub index: String,
    /// User name for OpenSearch, if it requires one.
    pub username: String,
    /// File that contains that user's password.
    pub password_file: PathBuf,
}

impl Default for Config {
    fn default() -> Self {
        let (url, username, password_file) = Default::default();
        Self { enabled: true, url, index: "waggle".to_owned(), username, password_file }
    }
}

/// Starts the node's indexing. It waits for neither the disk nor OpenSearch. The error names an invalid setting.
pub(crate) fn start(node: &Node, all: &crate::config::Config) -> Result<(), String> {
    let config = &all.search;
    if !config.enabled {
        return Ok(());
    }
    let index: Option<Arc<dyn Index>> = if !config.url.is_empty() {
        let index = OpenSearchIndex::new(&config.url, &config.index, credentials(config)?);
        Some(Arc::new(index.map_err(|error| error.to_string())?))
    } else if let Some(index) = node.home_index() {
        Some(index)
    } else if all.node.has_role("gateway") {
        let index = EmbeddedIndex::new(node.context.host.clone(), all.node.data.join(FOLDER));
        let interval = Duration::from_millis(all.storage.erase_interval_ms);
        node.context.host.spawn("search expunge", index.clone().expunge_periodically(interval));
        Some(Arc::new(index))
    } else {
        None
    };
    node.start_search(index);
    Ok(())
}

fn credentials(Config { username, password_file, .. }: &Config) -> Result<Option<(String, String)>, String> {
    if username.is_empty() {
        return Ok(None);
    }
    let password = crate::text_file::read(password_file)
        .map_err(|error| format!("cannot read search.password_file {}: {error}", password_file.display()))?;
    Ok(Some((username.clone(), password.trim_end_matches(['\r', '\n']).to_owned())))
}
