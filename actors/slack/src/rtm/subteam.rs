//! Membership changes of user groups. All users get one event, and the affected users get a second one.

use crate::json::{Object, object};
use actors_model::login::Login;
use proto::ts;
use proto::v1::Event;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use serde_json::json;
use std::collections::BTreeSet;

/// Returns the frames for an event that changes the members of an existing group.
pub fn membership_frames(login: &Login, event: &Event) -> Vec<Object> {
    let Some(Body::ItemKept(kept)) = &event.body else { return Vec::new() };
    let Some(What::Usergroup(group)) = kept.item.as_ref().and_then(|item| item.what.as_ref()) else {
        return Vec::new();
    };

    let before: BTreeSet<_> = kept.users_before.iter().collect();
    let now: BTreeSet<_> = group.users.iter().collect();
    let added: Vec<_> = now.difference(&before).collect();
    let removed: Vec<_> = before.difference(&now).collect();
    if kept.before_us == 0 || (added.is_empty() && removed.is_empty()) {
        return Vec::new();
    }

    let changed = object(json!({
        "type": "subteam_members_changed",
        "subteam_id": kept.id,
        "team_id": login.workspace.as_str(),
        "date_previous_update": kept.before_us / 1_000_000,
        "date_update": event.us / 1_000_000,
        "added_users": added,
        "added_users_count": added.len(),
        "removed_users": removed,
        "removed_users_count": removed.len(),
        "event_ts": ts::format(event.us),
    }));

    let mut frames = vec![changed];
    for (event_type, users) in [("subteam_self_added", &added), ("subteam_self_removed", &removed)] {
        if users.iter().any(|user| user.as_str() == login.user.as_str()) {
            let id = &kept.id;
            let event_ts = ts::format(event.us);
            frames.push(object(json!({ "type": event_type, "subteam_id": id, "event_ts": event_ts })));
        }
    }
    frames
}
