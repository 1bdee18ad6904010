//! The fixtures that several areas share. The fixture for real processes is [`tests::harness::Node`].

pub(crate) mod author;
pub(crate) mod browser;
pub(crate) mod files;
pub(crate) mod local_api;
pub(crate) mod local_client;
pub(crate) mod local_node;
pub(crate) mod machines;
pub(crate) mod mock_server;
pub(crate) mod raw_socket;
