//! The commands for a workspace's settings: its access policy, language, calls and default channels.

use crate::manager::Manager;
use crate::{AdminError, arguments, define_commands, settings, usage};
use actors_access::auth::Identity;
use actors_accounts::first_channels;
use actors_api::calls::room_url;
use actors_context::Context;
use actors_model::access::InWorkspace;
use actors_model::access::settings::{Audience, EditWindow, ITEM_PREFIX, PERMISSIONS, Permission};
use actors_model::words::language::Language;
use proto::id::WorkspaceId;
use serde::Serialize;

/// The name of the setting for the language of searches.
const LANGUAGE: &str = "language";
const CALL_URL: &str = "call_url";
const DEFAULT_CHANNELS: &str = "default_channels";
/// The value of [`DEFAULT_CHANNELS`] without a channel.
const NONE: &str = "none";

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "settings.show",
        words: "settings show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Act,
        apply_takes: (Manager),
        output: Shown,
    }
    Set {
        verb: "settings.set",
        words: "settings set",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Shown,
    }
}

arguments! {
    /// List who may do what in a workspace, with the possible values.
    struct Show { ..workspace }

    /// Change a setting of a workspace, such as who may do something.
    struct Set {
        /// A name from `settings show`, such as create_channels.
        setting: String,
        /// One of the setting's choices. For edit_window: forever, never, or a time such as 15m. For call_url: off,
        /// or a URL with {room}. For default_channels: none, or channels separated by commas.
        value: String,
        ..workspace,
    }
}

impl Show {
    async fn apply(self, manager: &Manager<'_>) -> Result<Shown, AdminError> {
        show(manager).await
    }
}

impl Set {
    async fn apply(self, manager: &Manager<'_>) -> Result<Shown, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        if self.setting == LANGUAGE {
            let invalid =
                || AdminError::Usage(format!("{LANGUAGE} must be one of: {}", languages().join(", ")));
            let language = Language::parse(&self.value).ok_or_else(invalid)?;
            actors_search::language::set(context, workspace, language).await?;
            return show(manager).await;
        }
        let value = match self.setting.as_str() {
            CALL_URL => room_url::checked(&self.value).map_err(AdminError::Usage)?,
            DEFAULT_CHANNELS if self.value == NONE => String::new(),
            DEFAULT_CHANNELS => {
                let ids = first_channels::checked_defaults(context, workspace, &self.value);
                Box::pin(ids).await.map_err(crate::accounts::explained)?
            }
            _ => self.checked_value()?,
        };
        let id = format!("{ITEM_PREFIX}{}", self.setting);
        settings::put(context, workspace, &id, value.into()).await?;
        show(manager).await
    }

    fn checked_value(&self) -> Result<String, AdminError> {
        if self.setting == EditWindow::NAME {
            let why = "edit_window must be forever, never, or a time such as 30s, 15m, 12h or 7d";
            let window = EditWindow::parse(&self.value).ok_or_else(|| AdminError::Usage(why.to_owned()))?;
            return Ok(window.to_string());
        }
        let Some(permission) = PERMISSIONS.iter().find(|permission| permission.name == self.setting) else {
            let all: Vec<_> = PERMISSIONS
                .iter()
                .map(|permission| permission.name)
                .chain([LANGUAGE, EditWindow::NAME, CALL_URL, DEFAULT_CHANNELS])
                .collect();
            return usage(format!("setting must be one of: {}", all.join(", ")));
        };
        Ok(audience(permission.name, permission.choices, &self.value)?.name().to_owned())
    }
}

/// Parses the value of a setting or an argument with this name.
pub(crate) fn audience(name: &str, choices: &[Audience], value: &str) -> Result<Audience, AdminError> {
    let invalid = || AdminError::Usage(format!("{name} must be one of: {}", names(choices).join(", ")));
    Audience::choose(choices, value).ok_or_else(invalid)
}

fn languages() -> Vec<&'static str> {
    Language::all().map(Language::name).collect()
}

fn names(choices: &[Audience]) -> Vec<&'static str> {
    choices.iter().map(|choice| choice.name()).collect()
}

#[derive(Serialize)]
struct Shown {
    settings: Vec<Row>,
    #[serde(flatten)]
    caller: Option<ForCaller>,
}

/// What a client needs in order to offer only the allowed actions.
#[derive(Serialize)]
struct ForCaller {
    role: &'static str,
    edit_window_seconds: Option<u32>,
}

#[derive(Serialize)]
struct Row {
    setting: &'static str,
    value: String,
    default: &'static str,
    choices: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed: Option<bool>,
}

async fn show(manager: &Manager<'_>) -> Result<Shown, AdminError> {
    let context = manager.context;
    let workspace = &manager.workspace;
    let caller = manager.admin.map(Identity::actor);
    let stored = actors_access::settings::read(context, workspace).await?;

    let row = |permission: &Permission| Row {
        setting: permission.name,
        value: stored.audience(permission.action).unwrap_or(permission.default).name().to_owned(),
        default: permission.default.name(),
        choices: names(permission.choices),
        allowed: caller.map(|actor| actor.may_under(&stored, permission.action).is_ok()),
    };

    let edit_window_seconds = stored.edit_window().seconds();
    let edit_window = Row {
        setting: EditWindow::NAME,
        value: stored.edit_window().to_string(),
        default: "forever",
        choices: Vec::new(),
        allowed: caller.map(|_| edit_window_seconds != Some(0)),
    };

    let language = Row {
        setting: LANGUAGE,
        value: actors_search::language::read(context, workspace).await?.name().to_owned(),
        default: Language::default().name(),
        choices: languages(),
        allowed: caller.map(|_| true),
    };

    let mut settings: Vec<Row> = PERMISSIONS.iter().map(row).chain([language, edit_window]).collect();
    if caller.is_none_or(|actor| actor.may(InWorkspace::Administer).is_ok()) {
        settings.extend(administrators_rows(context, workspace).await?);
    }
    Ok(Shown {
        settings,
        caller: caller.map(|actor| ForCaller { role: actor.role().name(), edit_window_seconds }),
    })
}

#[cluster::boxed]
async fn administrators_rows(context: &Context, workspace: &WorkspaceId) -> Result<[Row; 2], AdminError> {
    let row = |setting, default: &'static str, value: String| {
        let value = if value.is_empty() { default.to_owned() } else { value };
        Row { setting, value, default, choices: Vec::new(), allowed: None }
    };
    let pattern = room_url::pattern(context, workspace).await?.unwrap_or_default();
    let channels = first_channels::defaults(context, workspace).await?;
    let names: Vec<String> = channels.into_iter().map(|(_, name)| name).collect();
    Ok([row(CALL_URL, room_url::OFF, pattern), row(DEFAULT_CHANNELS, NONE, names.join(","))])
}
