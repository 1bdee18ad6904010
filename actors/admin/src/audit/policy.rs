//! Decides which requests the audit log records, and which of their arguments. A verb that no list names is recorded,
//! and a text argument that no list names is treated as a secret.

use serde_json::Value;

/// Verbs that change nothing.
const READ_ONLY: &[&str] = &[
    "app.list",
    "archive.check_conversation",
    "archive.check_files",
    "archive.check_messages",
    "archive.check_reactions",
    "archive.check_users",
    "archive.history",
    "archive.list",
    "archive.list_users",
    "archive.members",
    "audit.list",
    "channel.list",
    "channel.show",
    "cluster.health",
    "cluster.latency",
    "cluster.moves",
    "cluster.placement",
    "cluster.ring",
    "cluster.slots",
    "cluster.status",
    "cluster.trace",
    "limits.show",
    "retention.show",
    "search.status",
    "store.stat",
    "token.list",
    "user.list",
    "user.show",
    "workspace.list",
    "workspace.show",
    "write_behind.show",
];

/// Verbs that change nothing if `dry_run` is true. Other verbs ignore that argument, so it must not hide them.
const HAS_DRY_RUN: &[&str] = &["cluster.drain", "cluster.rebalance", "cluster.undrain", "store.migrate"];

/// Verbs that one command sends many times.
const BATCHED: &[&str] = &[
    "archive.conversation",
    "archive.file_content",
    "archive.files",
    "archive.messages",
    "archive.reactions",
    "archive.settle",
    "archive.users",
];

/// Arguments whose text is never a secret.
const PLAIN_ARGUMENTS: &[&str] = &[
    "alias_for",
    "bytes",
    "cell",
    "channel",
    "client_id",
    "fan_out",
    "kind",
    "member",
    "messages",
    "message",
    "name",
    "node",
    "period",
    "reason",
    "scope",
    "target",
    "user",
    "workspace",
];

/// How a request is recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recording {
    /// Not at all, because it changes nothing.
    Never,
    /// In an entry of its own.
    Always,
    /// In one entry for a series of such requests, unless it fails.
    PerSeries,
}

/// Returns how a request is recorded.
pub fn recording(verb: &str, args: &Value) -> Recording {
    if READ_ONLY.contains(&verb) || (HAS_DRY_RUN.contains(&verb) && args["dry_run"] == true) {
        Recording::Never
    } else if BATCHED.contains(&verb) {
        Recording::PerSeries
    } else {
        Recording::Always
    }
}

/// Returns whether the text of this argument may be stored.
pub(super) fn is_plain(argument: &str) -> bool {
    PLAIN_ARGUMENTS.contains(&argument)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn undeclared_verbs_are_recorded_even_if_they_claim_a_dry_run() {
        let dry_run = json!({ "dry_run": true });
        assert_eq!(recording("some.future_verb", &Value::Null), Recording::Always);
        assert_eq!(recording("user.create", &dry_run), Recording::Always);
        assert_eq!(recording("cluster.drain", &json!({ "dry_run": false })), Recording::Always);
        assert_eq!(recording("cluster.drain", &dry_run), Recording::Never);
    }
}
