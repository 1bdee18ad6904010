//! `waggle admin workspace limit`: shows or changes a workspace's rate limits.

use clap::Args;
use serde_json::{Value, json};

/// Show or change a workspace's rate limits. A RATE is a number per second and node, `unlimited` or `default`. A limit
/// that you set always applies; a default applies only while another workspace is waiting.
#[derive(Debug, Args)]
pub(super) struct Limit {
    /// Workspace name or id.
    #[arg(long)]
    workspace: String,
    /// Posts, edits, reactions and other commands.
    #[arg(long, value_name = "RATE")]
    messages: Option<String>,
    /// Bytes of message content.
    #[arg(long, value_name = "RATE")]
    bytes: Option<String>,
    /// Deliveries. A command counts once for each member of its conversation.
    #[arg(long, value_name = "RATE")]
    fan_out: Option<String>,
}

impl Limit {
    pub(super) fn request(self) -> (&'static str, Value) {
        let Self { workspace, messages, bytes, fan_out } = self;
        let is_change = messages.is_some() || bytes.is_some() || fan_out.is_some();
        let args =
            json!({ "workspace": workspace, "messages": messages, "bytes": bytes, "fan_out": fan_out });
        (if is_change { "limits.set" } else { "limits.show" }, args)
    }
}
