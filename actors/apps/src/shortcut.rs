//! Lists the slash commands and shortcuts of apps, and runs shortcuts. The methods and JSON formats are those of
//! Slack's web client.

use crate::interaction;
use actors_api::args::{Json, RequiredText};
use actors_api::{ApiResult, Call, access, app_home, args, history, items};
use actors_context::Context;
use actors_model::access::InConversation;
use actors_model::login;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::stored::StoredJson;
use proto::code;
use proto::ts;
use proto::v1::item_row::What;
use proto::v1::{Asked, AskedKind, ItemKind, SlashCommand, UserRow};
use serde_json::{Value, json};
use std::collections::BTreeMap;

actors_api::api_args! {
    /// The arguments of `apps.actions.v2.execute`.
    pub struct Run<'a> {
        action_id: RequiredText<'a>,
        context: Json<'a>,
        rendering: args::Rendering<'a>,
    }
}

/// `client.appCommands`: returns all commands and shortcuts, grouped by app, and the agents.
pub async fn list(call: &Call) -> ApiResult {
    let all = items::all(call, &Context::workspace(call.workspace()), ItemKind::Command).await?;
    let mut by_bot: BTreeMap<String, Vec<(String, SlashCommand)>> = BTreeMap::new();
    for (id, row) in all {
        let Some(What::Command(known)) = row.what else { continue };
        by_bot.entry(known.bot.clone()).or_default().push((id, known));
    }

    let mut commands = Vec::new();
    let mut shortcuts = Vec::new();
    for (bot, known) in by_bot {
        // Skip apps whose bot is deactivated.
        let Ok((_, bot)) = app_home::active_bot(call, &bot).await else { continue };
        let (words, lines): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|(_, known)| known.callback_id.is_empty());
        commands.extend(words.iter().map(|(word, known)| command(word, known, &bot)));
        if !lines.is_empty() {
            let actions: Vec<Value> = lines.iter().map(|(id, known)| action(id, known)).collect();
            shortcuts.push(json!({
                "app_id": login::app_id(&bot),
                "app_name": json::real_name(&bot),
                "team_id": call.workspace().as_str(),
                "actions": actions,
            }));
        }
    }

    let agents = crate::agent::offered(call).await?;
    Ok(json::object(json!({ "commands": commands, "app_actions": shortcuts, "agents": agents })))
}

fn command(word: &str, known: &SlashCommand, bot: &UserRow) -> Value {
    json!({
        "name": word,
        "desc": known.description,
        "usage": known.usage_hint,
        "type": "app",
        "app": login::app_id(bot),
        "app_name": json::real_name(bot),
    })
}

fn action(id: &str, known: &SlashCommand) -> Value {
    json!({
        "action_id": id,
        "name": known.title,
        "desc": known.description,
        "callback_id": known.callback_id,
        "type": if known.of_message { "message_action" } else { "global_action" },
    })
}

/// `apps.actions.v2.execute`: runs a shortcut. A message shortcut requires `context`, which identifies the message.
pub async fn run(call: &Call) -> ApiResult {
    let args = Run::parse(&call.args);
    let id = args.action_id.get()?;
    let item = call.context.item(&Context::workspace(call.workspace()), ItemKind::Command, id).await?;
    let known = match item {
        Some(What::Command(known)) if !known.callback_id.is_empty() => known,
        _ => return Err(Failure::named(code::ACTION_NOT_FOUND)),
    };
    let (bot, profile) = app_home::active_bot(call, &known.bot).await?;
    let kind = if known.of_message { "message_action" } else { "shortcut" };
    let mut payload = interaction::base_payload(call, kind, &profile).await?;
    payload.insert("callback_id".into(), known.callback_id.into());
    payload.insert("action_ts".into(), ts::format(call.context.host.now_us()).into());
    let mut asked = Asked { kind: AskedKind::Shortcut.into(), ..Asked::default() };
    if known.of_message {
        let (channel, about) = message(call, &args).await?;
        payload.extend(about);
        asked = Asked { kind: AskedKind::Action.into(), channel, ..asked };
    }
    asked.payload = Value::Object(payload).to_string();
    interaction::submit(call, &bot, asked).await?;
    Ok(Object::new())
}

/// Returns the conversation of a message shortcut, and the payload fields that describe it and the message.
async fn message(call: &Call, args: &Run<'_>) -> Result<(String, Object), Failure> {
    let context = args.context.read().ok().flatten().unwrap_or_default();
    let text = |key: &str| context[key].as_str().unwrap_or_default();
    let conversation =
        call.visible(access::id(text("channel_id"))?).await?.ok_or_else(Failure::channel_not_found)?;
    call.require_in(&conversation, InConversation::Attend)?;
    call.require_scope(&access::scope(conversation.row.kind(), "history"))?;
    let us = ts::parse(text("message_ts")).ok_or_else(|| Failure::named(code::MESSAGE_NOT_FOUND))?;
    let (_, message) =
        history::read_message(call, &args.rendering, StoredJson::Parsed, &conversation, us).await?;
    let channel = conversation.id.to_string();
    let about = json!({
        "message_ts": ts::format(us),
        "channel": { "id": channel, "name": interaction::channel_name(&conversation.row) },
        "message": crate::message_content::removed(message),
    });
    Ok((channel, json::object(about)))
}
