//! The reasons for which a node fails to start.

use super::JoinError;
use actors::node::StartError;
use actors_admin::AdminError;
use cells_machine::data_directory::DirectoryError;
use cluster::node::NameError;
use std::{io, path::PathBuf};

/// The reason a node failed to start. Components that had started are stopped, and the data is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// The data directory cannot be used.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// Binding the listen address failed.
    #[error("cannot listen on {0}: {1}")]
    Listen(String, io::Error),
    /// The certificate for clients cannot be used.
    #[error(transparent)]
    Tls(#[from] cells_http::tls::TlsError),
    /// The store cannot be opened.
    #[error("cannot open the store: {0}")]
    Store(#[from] cells_store_redb::OpenError),
    /// The database cannot be used.
    #[error(transparent)]
    Database(#[from] cells_data::database::OpenError),
    /// The database has lost the data that this node has seen in it.
    #[error("{0}")]
    EmptyDatabase(String),
    /// A node or cell name is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
    /// Joining the cluster failed.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The actors did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// Creating the initial workspace failed.
    #[error("cannot create the initial workspace: {0}")]
    Bootstrap(#[from] AdminError),
    /// Creating the operator socket failed.
    #[error("cannot create the operator socket {0}: {1}")]
    Operator(PathBuf, io::Error),
    /// The folder for files cannot be used.
    #[error("cannot use the file storage folder {0} (files.folder): {1}")]
    Files(PathBuf, io::Error),
    /// The bucket for files cannot be used.
    #[error(transparent)]
    Bucket(#[from] cells_files::blobs::s3::BucketError),
    /// A setting for the proxy or the private certificate authorities is invalid.
    #[error("{0}")]
    Network(String),
    /// A Kafka setting is invalid.
    #[error("cannot use Kafka: {0}")]
    Events(String),
    /// A search setting is invalid.
    #[error("cannot start search: {0}")]
    Search(String),
    /// A notification setting is invalid.
    #[error("cannot start notifications: {0}")]
    Notifications(String),
    /// The write-behind journal cannot be read.
    #[error(
        "cannot read the write-behind journal {0}: {1}. It may hold accepted posts, so the node did not start. \
         Repair the disk, or move the file away to start without those posts"
    )]
    Journal(PathBuf, actors_store::StoreError),
    /// A setting for traces is invalid.
    #[error("cannot export traces: {0}")]
    Traces(String),
    /// Another process took over this node's name.
    #[error(
        "another process took over this node's name during startup. This process has accepted no clients, \
         owns no channels, and is exiting. To run this one instead, stop the other process and start this \
         one again"
    )]
    Replaced,
    /// The cluster runs a release beside which this one cannot run.
    #[error("cannot join the cluster: {0}")]
    OtherRelease(cells_transport::links::OtherRelease),
    /// The runtime shut down during startup.
    #[error("the process was shut down during startup")]
    Stopped,
}
