//! The `admin.*` methods that describe the workspace, its emoji and apps, and a user group's channels.

use super::{Group, Page, list_page, run};
use actors_api::account::base_url;
use actors_api::conversations::conversation_json;
use actors_api::{ApiResult, Call, access, page};
use actors_slack::json::{Object, object};
use proto::v1::WorkspaceRow;
use serde_json::{Value, json};

/// `admin.teams.settings.info`.
pub(crate) async fn team(call: &Call) -> ApiResult {
    let own = run(call, "workspace.show", json!({})).await?;
    let [name, domain] = ["name", "domain"].map(|field| own[field].as_str().unwrap_or_default().to_owned());
    let row = WorkspaceRow { name, domain, ..WorkspaceRow::default() };
    Ok(object(json!({ "team": actors_slack::json::team(call.workspace(), &row, &base_url(&call.context)) })))
}

/// `admin.teams.list`: only the caller's workspace.
pub(crate) async fn teams(call: &Call) -> ApiResult {
    let own = run(call, "workspace.show", json!({})).await?;
    let team = json!({ "id": own["id"], "name": own["name"], "team_url": base_url(&call.context) });
    Ok(object(json!({ "teams": [team], "response_metadata": page::next(None) })))
}

/// `admin.emoji.list`.
pub(crate) async fn emoji(call: &Call) -> ApiResult {
    let args = Page::parse(&call.args);
    let (rows, next) = list_page(call, &args, "emoji.list", "emoji", json!({})).await?;
    let mut emoji = Object::new();
    for row in rows {
        let [name, url, alias] =
            ["name", "url", "alias_for"].map(|field| row[field].as_str().unwrap_or_default());
        let url = if alias.is_empty() { url.to_owned() } else { format!("alias:{alias}") };
        let shown = json!({ "url": url, "date_created": row["created"], "uploaded_by": row["creator"] });
        emoji.insert(name.to_owned(), shown);
    }
    Ok(object(json!({ "emoji": emoji, "response_metadata": next })))
}

/// `admin.apps.approved.list`: the installed apps.
pub(crate) async fn apps(call: &Call) -> ApiResult {
    let args = Page::parse(&call.args);
    let (rows, next) = list_page(call, &args, "app.list", "apps", json!({})).await?;
    let installed = rows.iter().filter(|app| app["installed"] == true);
    let apps: Value =
        installed.map(|app| json!({ "app": { "id": app["id"], "name": app["name"] } })).collect();
    Ok(object(json!({ "approved_apps": apps, "response_metadata": next })))
}

/// `admin.usergroups.listChannels`: the group's default channels that the caller may see.
pub(crate) async fn group_channels(call: &Call) -> ApiResult {
    let args = Group::parse(&call.args);
    let listed = run(call, "usergroup.list", json!({ "usergroup": args.usergroup_id.get()? })).await?;
    let mut channels = Vec::new();
    for id in listed["usergroups"][0]["channels"].as_array().cloned().unwrap_or_default() {
        if let Ok(id) = access::id(id.as_str().unwrap_or_default())
            && let Some(channel) = call.visible(id).await?
        {
            let mut shown = conversation_json(call, &channel).await?;
            // Slack has no such field. These methods give the rule in `getConversationPrefs`.
            shown.remove("posting");
            channels.push(shown);
        }
    }
    Ok(object(json!({ "channels": channels })))
}
