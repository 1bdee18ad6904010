//! Renders rows as Slack's JSON objects, with Slack's field names and types. Unknown values are omitted, never null.

pub mod conversation;
pub mod file;
pub mod message;
pub mod stored;

use actors_model::access::Role;
use actors_model::login;
use actors_model::time_zone::{self, Zone};
use proto::id::{UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{Emoji, ItemRow, Preference, UserProfile, UserRow, Usergroup, View, WorkspaceRow};
use serde_json::{Map, Value, json};
use stored::StoredJson;

/// A JSON object under construction.
pub type Object = Map<String, Value>;

/// Unwraps the object built by `json!({…})`.
pub fn object(value: Value) -> Object {
    match value {
        Value::Object(map) => map,
        other => unreachable!("not an object: {other}"),
    }
}

/// The caller's permissions and the current time, which affect how a user is rendered.
#[derive(Debug, Clone, Copy)]
pub struct Viewer {
    /// Whether the viewer may see email addresses.
    pub email: bool,
    /// The current time. A status that has expired by then is hidden.
    pub now_us: Micros,
}

/// Renders a workspace.
pub fn team(id: &WorkspaceId, row: &WorkspaceRow, url: &str) -> Value {
    json!({
        "id": id.as_str(),
        "name": row.name,
        "domain": row.domain,
        "email_domain": "",
        "icon": { "image_default": true },
        "url": url,
    })
}

/// Renders a user.
pub fn user(workspace: &WorkspaceId, id: &UserId, row: &UserRow, viewer: Viewer) -> Object {
    let base = object(json!({
        "id": id.as_str(),
        "team_id": workspace.as_str(),
        "name": row.name,
        "deleted": row.deactivated,
        "profile": profile(workspace, row, viewer),
        "is_bot": row.bot,
        "is_app_user": false,
        "updated": row.updated_us / 1_000_000,
    }));
    if row.deactivated {
        return base;
    }

    let mut user = base;
    let zone = Zone::of(row);
    let name = time_zone::name_of(row);
    let offset_s = zone.offset_s(viewer.now_us);
    // An archive's label applies in the season of its offset.
    let imported =
        row.profile.as_ref().filter(|profile| !profile.tz_label.is_empty() && profile.tz_offset == offset_s);
    user.extend(object(json!({
        "color": "9f69e7",
        "real_name": real_name(row),
        "tz": if name.is_empty() { "Etc/UTC" } else { name },
        "tz_label": imported.map_or_else(|| zone.label(viewer.now_us), |profile| profile.tz_label.clone()),
        "tz_offset": offset_s,
        "is_admin": row.admin,
        "is_owner": Role::of(row) == Role::Owner,
        "is_primary_owner": false,
        "is_restricted": row.guest,
        "is_ultra_restricted": false,
        "is_email_confirmed": !row.email.is_empty(),
        "who_can_share_contact_card": "EVERYONE",
    })));
    user
}

/// Renders a user's profile.
pub fn profile(workspace: &WorkspaceId, row: &UserRow, viewer: Viewer) -> Object {
    let display = row.display_name.as_str();
    let mut details = row.profile.clone().unwrap_or_default();
    if details.status_until_us != 0 && details.status_until_us <= viewer.now_us {
        details = UserProfile {
            status_text: String::new(),
            status_emoji: String::new(),
            status_until_us: 0,
            ..details
        };
    }

    let mut profile = object(json!({
        "real_name": real_name(row),
        "real_name_normalized": real_name(row),
        "display_name": display,
        "display_name_normalized": display,
        "first_name": details.first_name,
        "last_name": details.last_name,
        "title": details.title,
        "phone": details.phone,
        "pronouns": details.pronouns,
        "skype": "",
        "status_text": details.status_text,
        "status_emoji": details.status_emoji,
        "status_expiration": details.status_until_us / 1_000_000,
        "avatar_hash": "",
        "fields": {},
        "team": workspace.as_str(),
    }));

    profile.extend(photo(&details.photo_url));
    if viewer.email && !row.email.is_empty() {
        profile.insert("email".into(), row.email.as_str().into());
    }
    if !row.bot_id.is_empty() {
        profile.insert("bot_id".into(), row.bot_id.as_str().into());
        profile.insert("api_app_id".into(), login::app_id(row).into());
    }
    profile
}

/// Renders the `bot_profile` that accompanies a bot's messages.
pub fn bot_profile(workspace: &WorkspaceId, user: &UserId, row: &UserRow) -> Value {
    json!({
        "id": row.bot_id,
        "app_id": login::app_id(row),
        "user_id": user.as_str(),
        "name": real_name(row),
        "deleted": row.deactivated,
        "updated": row.updated_us / 1_000_000,
        "team_id": workspace.as_str(),
    })
}

/// The side lengths at which profile photos are served, in pixels (Slack's sizes).
pub const PHOTO_SIDES: [u32; 7] = [24, 32, 48, 72, 192, 512, 1024];

/// Renders the profile fields of the photo whose sizes are below this URL. An empty URL gives no fields.
pub fn photo(url: &str) -> Object {
    let Some((_, hash)) = url.rsplit_once('/') else { return Object::new() };
    let mut fields = object(json!({ "avatar_hash": hash, "is_custom_image": true }));
    for side in PHOTO_SIDES {
        fields.insert(format!("image_{side}"), format!("{url}/{side}.png").into());
    }
    fields.insert("image_original".into(), fields["image_1024"].clone());
    fields
}

/// Returns the user's real name, or the user name if none is set.
pub fn real_name(row: &UserRow) -> &str {
    if row.real_name.is_empty() { &row.name } else { &row.real_name }
}

/// Renders a user's Do Not Disturb status. An `until_us` of 0 means that it is off.
pub fn dnd(now_us: Micros, until_us: Micros) -> Value {
    let start = if until_us == 0 { 0 } else { now_us / 1_000_000 };
    json!({ "dnd_enabled": until_us != 0, "next_dnd_start_ts": start, "next_dnd_end_ts": until_us / 1_000_000 })
}

/// Returns a setting's value as the client supplied it.
pub fn preference(set: &Preference) -> Value {
    serde_json::from_str(&set.value).unwrap_or_default()
}

/// Renders a user group with its members.
pub fn usergroup(workspace: &WorkspaceId, id: &str, row: &ItemRow, group: &Usergroup) -> Object {
    let mut fields = object(json!({
        "id": id,
        "team_id": workspace.as_str(),
        "is_usergroup": true,
        "is_subteam": true,
        "is_external": false,
        "auto_provision": false,
        "name": group.name,
        "handle": group.handle,
        "description": group.description,
        "date_create": row.created_us / 1_000_000,
        "date_update": row.updated_us / 1_000_000,
        "date_delete": group.disabled_us / 1_000_000,
        "created_by": row.creator,
        "updated_by": row.updater,
        "enterprise_subteam_id": "",
        "prefs": { "channels": group.channels, "groups": [] },
        "channel_count": group.channels.len(),
        "users": group.users,
        "user_count": group.users.len(),
    }));

    if !group.disabled_by.is_empty() {
        fields.insert("deleted_by".into(), group.disabled_by.as_str().into());
    }
    fields
}

/// Returns an emoji's value in Slack's format.
pub fn emoji_value(row: &ItemRow) -> Option<String> {
    match &row.what {
        Some(What::Emoji(Emoji { url, alias_for })) if alias_for.is_empty() => Some(url.clone()),
        Some(What::Emoji(Emoji { alias_for, .. })) => Some(format!("alias:{alias_for}")),
        _ => None,
    }
}

/// Renders a view without its app and bot ids.
pub fn view_without_app(workspace: &WorkspaceId, id: &str, view: &View) -> Object {
    view_as(StoredJson::Parsed, workspace, id, view)
}

/// Like [`view_without_app`], with the view's blocks and other structured fields in this form.
pub fn view_as(form: StoredJson, workspace: &WorkspaceId, id: &str, view: &View) -> Object {
    let mut fields = form.fields(&view.body).unwrap_or_default();
    let non_empty = |id: &str| Some(id.to_owned()).filter(|id| !id.is_empty());
    fields.extend(object(json!({
        "id": id,
        "team_id": workspace.as_str(),
        "app_installed_team_id": workspace.as_str(),
        "hash": view.hash,
        "previous_view_id": non_empty(&view.previous),
        "root_view_id": non_empty(&view.root).unwrap_or_else(|| id.to_owned()),
        "state": { "values": {} },
    })));
    for (key, value) in
        [("callback_id", json!("")), ("private_metadata", json!("")), ("external_id", json!(""))]
    {
        fields.entry(key).or_insert(value);
    }
    fields
}
