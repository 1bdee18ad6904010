//! Covers the errors that Slack documents for its methods (`golden/slack-errors.json`). Each error code must either
//! appear in the server's source or be listed here with the reason why it cannot occur.

use crate::prelude::*;
use crate::tidy::tree::{File, Tree};
use actors::methods::METHODS;

const ERRORS: &str = include_str!("../../golden/slack-errors.json");

/// Errors that Waggle never returns, grouped by reason.
const NEVER_RETURNED: [(&str, &str); 5] = [
    (
        "policies of organisations and their administrators",
        "cannot_update_admin_user compliance_exports_prevent_deletion \
         file_uploads_except_images_disabled not_app_admin permission_denied posting_to_general_channel_denied \
         restricted_action_non_threadable_channel \
         restricted_action_thread_only_channel ura_max_channels user_does_not_own_channel user_is_ultra_restricted",
    ),
    (
        "another error covers the same case",
        "bad_token cannot_add_others_recurring cannot_add_slackbot cannot_complete_others cannot_find_service \
         cannot_prompt file_deleted file_not_shared invalid_user_combination is_inactive no_channel not_enough_users \
         not_supported",
    ),
    (
        "failures of components that Waggle does not have",
        "fetch_members_failed limit_required profile_set_failed snooze_end_failed timezone_count_failed unknown_error",
    ),
    ("file comments are thread replies", "file_comment_not_found"),
    (
        "the last member may leave, and reactions have no separate per-user limit",
        "last_member too_many_reactions",
    ),
];

#[test]
fn each_documented_slack_error_is_implemented_or_explained() {
    let documented: BTreeMap<&str, BTreeSet<&str>> = serde_json::from_str(ERRORS).unwrap();
    assert!(documented.keys().all(|name| METHODS.iter().any(|method| method.name == *name)));
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let sources = Tree::read(top).unwrap().files.into_iter();
    let of_server =
        |file: &File| ["actors", "cells", "proto"].contains(&file.top_dir()) && file.path.contains("/src/");
    let source: String = sources.filter(of_server).map(|file| file.text).collect();
    // A declaration alone does not show that a code is returned.
    let constants = source.split("code::").skip(1);
    let names =
        constants.filter_map(|rest| rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
    let used: BTreeSet<String> = names.map(str::to_ascii_lowercase).collect();
    let never: BTreeSet<&str> =
        NEVER_RETURNED.iter().flat_map(|(_, errors)| errors.split_whitespace()).collect();
    let all: BTreeSet<&str> = documented.into_values().flatten().collect();
    let silent: BTreeSet<&str> = all.into_iter().filter(|error| !used.contains(*error)).collect();
    assert_eq!(silent, never);
}
