//! The link with which the first user signs in. It goes to the terminal and to a file that only the node's owner can
//! read. It is never logged, because logs are copied to other systems.

use super::ReadyInfo;
use actors::node::Node;
use actors_admin::sign_in::first_link;
use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
    time::Duration,
};

/// Name of the file in the data directory.
const LINK_FILE: &str = "sign-in-link";
/// A node starts without a link if creating it takes longer than this.
const LINK_TIMEOUT: Duration = Duration::from_secs(10);
/// The path of a page that explains how to get a link.
const HELP_PATH: &str = "signin/how-to-get-a-link";

/// Creates the link at the first start, and again at later starts until its user has signed in.
pub(super) async fn prepare(node: &Node, data: &Path, base_url: &str, is_seeded: bool) -> Option<String> {
    let context = &node.context;
    let file = data.join(LINK_FILE);
    if !is_seeded && !file.exists() {
        return None;
    }

    let created = context.host.timeout(LINK_TIMEOUT, first_link(context)).await;
    let link = match created
        .map_err(|_| "timed out".to_owned())
        .and_then(|link| link.map_err(|e| e.to_string()))
    {
        Ok(link) => link,
        Err(error) => {
            tracing::warn!(error, "cannot create a sign-in link; run `waggle admin user link` to get one");
            return None;
        }
    };

    match replace(&file, link.as_deref()) {
        Err(error) => tracing::warn!(%error, file = %file.display(), "cannot update the sign-in link's file"),
        Ok(()) if is_seeded => {
            let link = format!("{base_url}{HELP_PATH}");
            tracing::info!(link, file = %file.display(), "the one-time sign-in link is in this file");
        }
        Ok(()) => {}
    }
    link
}

/// Removes the file, and writes a new one if there is a link.
fn replace(file: &Path, link: Option<&str>) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let Some(link) = link else { return Ok(()) };
    writeln!(OpenOptions::new().write(true).create_new(true).mode(0o600).open(file)?, "{link}")
}

/// Returns the link that one of a local cluster's nodes has written.
pub(crate) fn of_local_cluster(ready: &ReadyInfo) -> Option<String> {
    let folders = ready.nodes.iter().filter_map(|node| Path::new(&node.operator).parent());
    let mut links = folders.filter_map(|folder| fs::read_to_string(folder.join(LINK_FILE)).ok());
    links.next().map(|link| link.trim().to_owned())
}
