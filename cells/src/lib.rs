//! The `waggle` binary: its command line, configuration, startup and shutdown, operator socket and telemetry.
//!
//! [`boot`] assembles a node from `actors` and the `cells-*` crates, which provide the runtime, the store engine, the
//! links and the HTTP server. This crate adds file storage and the outbound HTTP client. It implements no Slack
//! behaviour.

pub mod archive;
mod backup;
pub mod blobs;
pub mod boot;
mod capacity;
pub mod cli;
mod compat;
pub mod config;
pub mod events;
mod file_pipeline;
pub mod http_client;
pub mod notifications;
pub mod operator;
pub mod search;
mod store_copy;
mod store_identity;
pub mod telemetry;
mod text_file;
pub mod traces;
pub mod up;

#[doc(hidden)]
pub use compat::*;
