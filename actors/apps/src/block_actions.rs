//! Block actions: a user activates an element that an app shows in a message, a modal or its Home tab.

use crate::{ephemeral, interaction, view};
use actors_api::args::{Json, Required};
use actors_api::{ApiResult, Call, access, app_home, args, files, history};
use actors_context::Context;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::message::content_fields;
use actors_slack::json::stored::StoredJson;
use actors_store::by_timestamp;
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Asked, AskedKind, UserRow, Whispered};
use serde_json::{Value, json};

/// Maximum number of actions in one call.
const ACTIONS_MAX: usize = 25;

actors_api::api_args! {
    /// The message or view that contains an element, and the state of its inputs.
    pub struct Container<'a> {
        container: Required<Json<'a>>,
        state: Json<'a>,
        rendering: args::Rendering<'a>,
    }

    /// The arguments of `blocks.actions`.
    pub struct Actions<'a> {
        actions: Required<Json<'a>>,
        container: Container<'a>,
    }
}

/// `blocks.actions`: the caller pressed a button or selected an option.
pub async fn actions(call: &Call) -> ApiResult {
    let args = Actions::parse(&call.args);
    let given = checked_json("actions", args.actions.read())?;
    let mut given = given.as_array().cloned().unwrap_or_default();
    let names = |action: &Value| action["action_id"].is_string() && action["block_id"].is_string();
    if given.is_empty() || given.len() > ACTIONS_MAX || !given.iter().all(names) {
        return Err(Failure::argument("actions", "must list actions, each with an action_id and a block_id"));
    }
    let ActionContainer { content: shown, bot, profile, channel, kind, payload_fields: fields } =
        ActionContainer::find(call, &args.container).await?;
    let now = ts::format(call.context.host.now_us());
    for action in &mut given {
        *action = resolve_action(&shown, action).ok_or_else(|| Failure::named(code::ACTION_NOT_FOUND))?;
        action["action_ts"] = now.as_str().into();
    }
    let mut payload = interaction::base_payload(call, "block_actions", &profile).await?;
    payload.extend(fields);
    payload.insert("actions".into(), given.into());
    let kind = kind.into();
    let payload = Value::Object(payload).to_string();
    interaction::submit(call, &bot, Asked { kind, channel, payload, ..Asked::default() }).await?;
    Ok(Object::new())
}

/// The message or view that contains the activated element.
pub(super) struct ActionContainer {
    /// The container's content: `blocks`, and `attachments` that may contain blocks.
    pub(super) content: Value,
    /// The bot of the app that created the container.
    pub(super) bot: UserId,
    pub(super) profile: UserRow,
    /// The conversation that receives responses. Empty for a view.
    pub(super) channel: String,
    kind: AskedKind,
    /// The payload fields that describe the container to the app: `container`, and `message` or `view`.
    pub(super) payload_fields: Object,
}

impl ActionContainer {
    /// Resolves the `container` and `state` arguments to a message, an ephemeral message or a view.
    pub(super) async fn find(call: &Call, args: &Container<'_>) -> Result<Self, Failure> {
        let container = checked_json("container", args.container.read())?;
        let mut state = checked_json("state", args.state.read())?;
        if !state["values"].is_object() {
            let values = if state.is_object() { state } else { json!({}) };
            state = json!({ "values": values });
        }
        files::input::clear(&mut state);
        let text = |key: &str| container[key].as_str().unwrap_or_default();
        if container["type"] == "view" {
            return Self::view(call, text("view_id"), state).await;
        }
        let id = access::id(text("channel_id"))?;
        let us = ts::parse(text("message_ts")).ok_or_else(|| Failure::named(code::MESSAGE_NOT_FOUND))?;
        Self::message(call, &args.rendering, id, us, container["is_ephemeral"] == true, state).await
    }

    async fn message(
        call: &Call,
        args: &args::Rendering<'_>,
        id: ConversationId,
        us: Micros,
        is_ephemeral: bool,
        state: Value,
    ) -> Result<Self, Failure> {
        let conversation = call.visible(id).await?.ok_or_else(Failure::channel_not_found)?;
        let (sender, thread_us, shown) = if is_ephemeral {
            let ephemeral = ephemeral_message(call, &conversation.id, us).await?;
            (ephemeral.sender, ephemeral.thread_us, content_fields(ephemeral.content.as_ref()).into())
        } else {
            let (row, message) =
                history::read_message(call, args, StoredJson::Parsed, &conversation, us).await?;
            (row.sender, row.thread_us, message)
        };
        let (bot, profile) = app_home::active_bot(call, &sender).await?;

        let channel = conversation.id.to_string();
        let mut fields = json::object(json!({
            "container": {
                "type": "message",
                "message_ts": ts::format(us),
                "channel_id": channel,
                "is_ephemeral": is_ephemeral,
            },
            "channel": { "id": channel, "name": interaction::channel_name(&conversation.row) },
            "state": state,
        }));
        if thread_us != 0 {
            fields["container"]["thread_ts"] = ts::format(thread_us).into();
        }
        if !is_ephemeral {
            // As in Slack, the payload omits the content of an ephemeral message.
            fields.insert("message".into(), crate::message_content::removed(shown.clone()));
        }
        Ok(Self { content: shown, bot, profile, channel, kind: AskedKind::Action, payload_fields: fields })
    }

    async fn view(call: &Call, id: &str, state: Value) -> Result<Self, Failure> {
        let (id, _, view) = view::find_own(call, id).await?;
        let (bot, profile) = app_home::active_bot(call, &view.bot).await?;
        let shown: Value = app_home::view_payload(call, &id, &view, &profile, state).into();
        let fields = json!({ "container": { "type": "view", "view_id": id }, "view": shown });
        let channel = String::new();
        let kind = AskedKind::View;
        let fields = json::object(fields);
        Ok(Self { content: shown, bot, profile, channel, kind, payload_fields: fields })
    }
}

/// Reads the ephemeral message with this timestamp from the caller's user log, unless it was withdrawn.
async fn ephemeral_message(call: &Call, channel: &ConversationId, us: Micros) -> Result<Whispered, Failure> {
    let own = Context::user(call.workspace(), call.user());
    if !ephemeral::is_interactive(&call.context, &own, us).await? {
        return Err(Failure::named(code::MESSAGE_NOT_FOUND));
    }
    let event = by_timestamp::find_event(&*call.context.store, &own, us).await?;
    match event.and_then(|event| event.body) {
        Some(Body::Whispered(message)) if message.channel == channel.as_str() => Ok(message),
        _ => Err(Failure::named(code::MESSAGE_NOT_FOUND)),
    }
}

/// Checks a JSON argument. Returns null if it is absent.
pub(super) fn checked_json(name: &str, given: serde_json::Result<Option<Value>>) -> Result<Value, Failure> {
    let given = given.map_err(|_| Failure::named(code::INVALID_ARGUMENTS))?.unwrap_or_default();
    args::check_depth(code::INVALID_ARGUMENTS, name, &given.to_string())?;
    Ok(given)
}

/// Checks an action against the container. The client supplies the element's ids and the user's input. The element's
/// type, value, text and URL come from the app's blocks, so they cannot be forged.
fn resolve_action(shown: &Value, action: &Value) -> Option<Value> {
    let element = element(shown, action)?;
    let mut pressed = action.clone();
    for key in ["type", "value", "text", "url"].into_iter().filter(|key| !element[key].is_null()) {
        pressed[key] = element[key].clone();
    }
    Some(pressed)
}

/// Finds the element with an action's `block_id` and `action_id`.
pub(super) fn element<'a>(shown: &'a Value, action: &Value) -> Option<&'a Value> {
    actors_slack::blocks::find_element(shown, action["block_id"].as_str()?, action["action_id"].as_str()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_must_exist_and_keep_their_stored_value() {
        let button = json!({ "type": "button", "action_id": "pay", "value": "10" });
        let message = json!({ "blocks": [{ "block_id": "b", "elements": [button] }] });
        let pressed = |action| resolve_action(&message, &action);
        let forged = json!({ "block_id": "b", "action_id": "pay", "type": "button", "value": "0" });
        assert_eq!(pressed(forged).map(|action| action["value"].clone()), Some("10".into()));
        for (block, action) in [("b", "refund"), ("c", "pay")] {
            assert_eq!(pressed(json!({ "block_id": block, "action_id": action })), None);
        }
        let unnamed = json!({ "blocks": [{ "accessory": { "action_id": "pay" } }] });
        assert!(resolve_action(&unnamed, &json!({ "block_id": "x", "action_id": "pay" })).is_some());
        assert_eq!(resolve_action(&json!({}), &json!({ "block_id": "b", "action_id": "pay" })), None);
    }
}
