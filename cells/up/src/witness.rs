//! The witness of the storing regions on one machine.

use super::plan::{CERTIFICATE_DAYS, CONFIG_FILE, NodeSpec, PlanError, remove_if_exists};
use cells_config::WITNESS_ROLE;
use cells_transport::credentials::folder;
use cluster::node::NodeId;
use proto::ts::Micros;
use std::{fs, path::Path};

/// The name of the process, of its folder and of its region.
pub(super) const NAME: &str = "witness";

/// Writes the witness's certificate and configuration. Of the settings for all nodes, it gets those of the log.
pub(super) fn prepare(
    root: &Path,
    listen: &str,
    sets: &[String],
    now: Micros,
) -> Result<NodeSpec, PlanError> {
    let credentials = root.join("credentials");
    let data = root.join(NAME);
    for extension in ["pem", "key"] {
        remove_if_exists(&credentials.join(NAME).with_extension(extension))?;
    }
    let roles = [WITNESS_ROLE.to_owned()];
    folder::create_node_credentials(
        &credentials,
        &NodeId::parse(NAME)?,
        None,
        &roles,
        now,
        CERTIFICATE_DAYS,
    )?;

    let [credentials, directory] = [&credentials, &data].map(|path| path.display().to_string());
    let table = toml::toml! {
        [node]
        name = NAME
        cell = NAME
        region = NAME
        roles = [WITNESS_ROLE]
        data = directory
        shards = 1
        workers = 1
        [gateway]
        listen = "127.0.0.1:0"
        [replication]
        listen = listen
        credentials = credentials
    };

    let file = data.join(CONFIG_FILE);
    let written = fs::create_dir_all(&data).and_then(|()| fs::write(&file, table.to_string()));
    written.map_err(|error| PlanError::File(file.clone(), error))?;

    // The environment may hold these settings for the other nodes.
    let own =
        ["gateway.metrics_listen=", "cassandra.url=", "postgres.url=", "mysql.url=", "node.region=witness"]
            .map(String::from);
    let sets = sets.iter().filter(|set| set.starts_with("log.")).cloned().chain(own).collect();
    Ok(NodeSpec { name: NAME.to_owned(), file, sets })
}
