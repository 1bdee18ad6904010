//! The fixtures, and the few other names that most tests need.

pub(crate) mod in_process;

pub(crate) use crate::fixtures::author::Author;
pub(crate) use crate::fixtures::browser::{Browser, with_admin};
pub(crate) use crate::fixtures::files::{
    files_below, golden_data, sample_bytes, server_command, unpacked, zip_of,
};
pub(crate) use crate::fixtures::local_api::{SlackSocket, SlackUser, api_call, api_request, args_of, body};
pub(crate) use crate::fixtures::local_node::{AppendOverride, LocalNode, post_op, text_of, user_id};
pub(crate) use crate::fixtures::mock_server::MockServer;
pub(crate) use crate::fixtures::raw_socket::RawSocket;
pub(crate) use anyhow::{Context as _, Result, bail, ensure};
pub(crate) use futures::future::{join_all, try_join_all};
pub(crate) use serde_json::{Value, json};
pub(crate) use std::collections::{BTreeMap, BTreeSet};
pub(crate) use std::fs;
pub(crate) use std::path::{Path, PathBuf};
pub(crate) use std::sync::Arc;
pub(crate) use std::time::Duration;
pub(crate) use tests::client::{Client, ClientOptions, KeyGenerator};
pub(crate) use tests::harness::commands::{Exited, failed_start, run_at, run_waggle, waggle, waggle_ok};
pub(crate) use tests::harness::port::stable_port;
pub(crate) use tests::harness::up::{Process, cell_total, readiness, until_unready};
pub(crate) use tests::harness::values::{arg, assert_fields, column, elements, string, text, utf8};
pub(crate) use tests::harness::values::{assert_contains, assert_refused};
pub(crate) use tests::harness::workspace::{TestUser, WORKSPACE, client_at, connected, serve_options};
pub(crate) use tests::harness::workspace::{acked, burst, delivered, subscriber_at, subscribers};
pub(crate) use tests::harness::{HttpReply, LaunchMode, Node, ScratchDir, ServeOptions, StartingNode};
pub(crate) use tests::harness::{eventually, http, metrics, poll, send_signal, sleep, step, wait_for_exit};
