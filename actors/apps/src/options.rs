//! Menus with options supplied by the app (`external_select`). The app is asked for the options that match the user's
//! input, and the call waits for its response.

use crate::block_actions::{ActionContainer, Container, element};
use crate::install::put_item;
use crate::interaction;
use crate::response::remove_expired_responses;
use actors_api::args::{Json, RequiredText};
use actors_api::{ApiResult, Call, args};
use actors_channel::router;
use actors_context::Context;
use actors_context::app_registry::app_settings;
use actors_model::command::{Command, Operation};
use actors_model::idempotency::Args;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use actors_store::LogId;
use proto::code;
use proto::id::UserId;
use proto::v1::item_row::What;
use proto::v1::{Answered, Asked, AskedKind, ItemKind};
use serde_json::{Value, json};
use std::time::Duration;

/// Maximum time that a user waits for options (Slack's value).
const OPTIONS_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of a response, in bytes of JSON. Enough for Slack's 100 options with their longest texts.
const OPTIONS_BYTES_MAX: usize = 64 * 1024;

actors_api::api_args! {
    /// The arguments of `blocks.suggestions`.
    pub struct Suggest<'a> {
        action_id: RequiredText<'a>,
        block_id: RequiredText<'a>,
        container: Container<'a>,
        value: String,
    }

    /// An app's response to a request for options.
    pub struct Reply<'a> {
        options: Json<'a>,
        option_groups: Json<'a>,
    }
}

/// `blocks.suggestions`: returns the options that menu `action_id` in block `block_id` offers for `value`.
pub async fn suggest(call: &Call) -> ApiResult {
    let args = Suggest::parse(&call.args);
    let named = json!({ "block_id": args.block_id.get()?, "action_id": args.action_id.get()? });
    let ActionContainer { content: shown, bot, profile, channel, payload_fields: fields, .. } =
        ActionContainer::find(call, &args.container).await?;
    let is_external = |menu: &&Value| menu["type"].as_str().is_some_and(|kind| kind.contains("external"));
    element(&shown, &named).filter(is_external).ok_or_else(|| Failure::named(code::ACTION_NOT_FOUND))?;
    let mut payload = interaction::base_payload(call, "block_suggestion", &profile).await?;
    payload.extend(fields);
    payload.extend(object(named));
    payload.insert("value".into(), args.value.into());
    request(call, &bot, channel, payload).await
}

/// Asks a bot's app for options, and waits for them.
pub(super) async fn request(call: &Call, bot: &UserId, channel: String, payload: Object) -> ApiResult {
    let log = Context::user(call.workspace(), bot);
    let url = app_settings(&call.context, &log).await?.unwrap_or_default().options_url;
    let kind = AskedKind::Options.into();
    let payload = Value::Object(payload).to_string();
    let submitted =
        interaction::submit(call, bot, Asked { kind, channel, payload, url, ..Asked::default() }).await?;
    let answer =
        call.context.host.timeout(OPTIONS_TIMEOUT, wait_for_options(call, &log, submitted.seq)).await;
    answer.unwrap_or_else(|_| Err(Failure::named(code::OPERATION_TIMEOUT)))
}

/// Waits for the app's response to the interaction at this seq of the bot's log. It polls the store, because the
/// response may arrive at another node.
async fn wait_for_options(call: &Call, log: &LogId, seq: u64) -> ApiResult {
    let mut polls = 0;
    loop {
        let item = call.context.item(log, ItemKind::Answered, &id(seq)).await?;
        if let Some(What::Answered(Answered { options })) = item {
            let drop = Operation::Drop { kind: ItemKind::Answered, id: id(seq) };
            call.execute(log.clone(), Command::system("", drop)).await?;
            return match serde_json::from_str(&options) {
                Ok(Value::Object(options)) => Ok(options),
                _ => Ok(Object::new()),
            };
        }
        call.context.host.sleep(router::back_off(polls)).await;
        polls += 1;
    }
}

/// Stores the option lists of an app's response and discards its other fields.
pub(super) async fn handle_response(
    context: &Context,
    log: &LogId,
    seq: u64,
    response_args: Args,
) -> Result<(), Failure> {
    let reply = Reply::parse(&response_args);
    let lists = [("options", reply.options.read()), ("option_groups", reply.option_groups.read())];
    let lists = lists.into_iter().filter_map(|(name, list)| Some((name.to_owned(), list.ok()??)));
    let options = Value::Object(lists.filter(|(_, list)| list.is_array()).collect()).to_string();
    args::check_depth(code::INVALID_ARGUMENTS, "options", &options)?;
    if options.len() > OPTIONS_BYTES_MAX {
        return Err(Failure::argument("options", "must be no more than 64 KiB"));
    }
    put_item(context, log, &id(seq), What::Answered(Answered { options }), PutCondition::Either).await?;
    // Clean up responses that arrived after their caller stopped waiting.
    Ok(remove_expired_responses(context, log).await?)
}

/// Returns the item id under which an interaction's response is stored.
fn id(seq: u64) -> String {
    format!("{seq}.options")
}
