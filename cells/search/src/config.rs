//! The `[search]` settings.

use serde::{Deserialize, Serialize};
use std::path::PathBuf;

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
        Self {
            enabled: true,
            url: Default::default(),
            index: "waggle".to_owned(),
            username: Default::default(),
            password_file: Default::default(),
        }
    }
}
