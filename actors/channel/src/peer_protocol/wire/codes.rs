//! The Slack error codes that a channel can return. The list maps a code received from another node to a `&'static
//! str`.

/// All codes, sorted. Obsolete codes stay in the list, because an owner that runs an older version may return them.
pub const CODES: [&str; 58] = [
    "account_inactive",
    "already_archived",
    "already_reacted",
    "cant_archive_general",
    "cant_broadcast_message",
    "cant_delete_message",
    "cant_kick_from_general",
    "cant_leave_general",
    "cant_update_message",
    "channel_deleted",
    "channel_not_found",
    "edit_window_closed",
    "email_taken",
    "history_is_newer",
    "invalid_item_id",
    "invalid_name",
    "invalid_name_maxlength",
    "invalid_name_punctuation",
    "invalid_name_required",
    "invalid_name_specials",
    "invalid_profile",
    "is_archived",
    "item_exists",
    "item_not_found",
    "item_too_large",
    "last_owner",
    "message_not_found",
    "message_not_in_streaming_state",
    "message_not_owned_by_app",
    "method_not_supported_for_channel_type",
    "msg_blocks_too_long",
    "msg_too_long",
    "name_taken",
    "no_permission",
    "no_reaction",
    "no_text",
    "not_admin",
    "not_archived",
    "not_in_channel",
    "not_owner",
    "out_of_turn",
    "profile_status_set_failed_not_emoji_syntax",
    "profile_status_set_failed_too_long",
    "profile_too_long",
    "resent_out_of_turn",
    "reserved_name",
    "restricted_action",
    "restricted_action_read_only_channel",
    "team_not_found",
    "thread_not_found",
    "token_not_found",
    "too_long",
    "too_many_emoji",
    "too_many_files",
    "user_disabled",
    "user_erased",
    "user_is_bot",
    "user_not_found",
];

/// Returns the static string for this code, if it is in the list.
pub fn known(text: &str) -> Option<&'static str> {
    CODES.binary_search(&text).ok().map(|at| CODES[at])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;
    use std::{fs, io};

    /// The modules whose refusals an owner returns, relative to `actors/`. Their submodules count too.
    const OWNER_MODULES: [&str; 9] = [
        "channel/src/channel",
        "channel/src/router",
        "channel/src/slot",
        "model/src/aggregate",
        "model/src/command",
        "model/src/conversation",
        "model/src/item_table",
        "model/src/user_log",
        "model/src/workspace_log",
    ];
    /// The source patterns that precede an error code: a refusal, a decision, and the error for an unavailable name.
    const FORMS: [&str; 3] = ["Named(\"", "refuse(\"", "Err(\""];

    /// Collects the error codes in a Rust file, or in all files of a directory.
    fn collect_codes(path: &Path, found: &mut BTreeSet<String>) -> io::Result<()> {
        if path.is_dir() {
            return fs::read_dir(path)?.try_for_each(|entry| collect_codes(&entry?.path(), found));
        }
        let text = fs::read_to_string(path)?;
        for form in FORMS {
            let codes = text.split(form).skip(1).filter_map(|rest| rest.split('"').next());
            found.extend(codes.map(str::to_owned));
        }
        Ok(())
    }

    #[test]
    fn list_contains_every_error_code_that_channels_return() {
        let mut found = BTreeSet::new();
        let actors = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for module in OWNER_MODULES {
            collect_codes(&actors.join(format!("{module}.rs")), &mut found).expect("the module exists");
            if actors.join(module).exists() {
                collect_codes(&actors.join(module), &mut found).expect("the submodules are readable");
            }
        }
        for of_each_form in ["no_text", "is_archived", "email_taken"] {
            assert!(found.contains(of_each_form), "{of_each_form} was not found: {found:?}");
        }
        let unknown: Vec<&String> = found.iter().filter(|code| known(code).is_none()).collect();
        assert!(unknown.is_empty(), "missing from CODES, so they cannot be sent between nodes: {unknown:?}");
    }

    #[test]
    fn list_is_sorted_and_has_no_duplicates() {
        assert!(CODES.windows(2).all(|pair| pair[0] < pair[1]));
        assert_eq!((known("is_archived"), known("is"), known("")), (Some("is_archived"), None, None));
    }
}
