//! Opens a node's write-behind journal.

use super::BootError;
use actors::node::Node;
use cells_store_redb::RedbJournal;
use std::path::Path;
use std::sync::Arc;

/// The journal's file in the data directory.
const JOURNAL_FILE: &str = "journal.redb";

/// Gives the node its journal, and starts to append the posts that an earlier process left there.
pub(super) async fn open(node: &Node, directory: &Path) -> Result<(), BootError> {
    let path = directory.join(JOURNAL_FILE);
    let journal = RedbJournal::in_file(node.context.host.clone(), path.clone());
    node.gateway.open_journal(Arc::new(journal)).await.map_err(|error| BootError::Journal(path, error))
}
