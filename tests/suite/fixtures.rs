//! The fixtures that several areas share. The fixture for real processes is [`tests::harness::Node`].

pub(crate) mod author;
pub(crate) mod browser;
pub(crate) mod files;
pub(crate) mod json;
pub(crate) mod local_api;
pub(crate) mod local_client;
pub(crate) mod local_node;
pub(crate) mod machines;
pub(crate) mod mock_server;
pub(crate) mod operations;
pub(crate) mod raw_socket;
pub(crate) mod read_faults;
pub(crate) mod services;
