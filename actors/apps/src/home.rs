//! Notifies an app that a user has opened its Home tab. `view.rs` publishes the tab, and
//! `actors_api::app_home` reads it.

use crate::agent::OpenView;
use crate::interaction;
use actors_api::app_home::{bot_in_conversation, published_view};
use actors_api::args::{Flag, RequiredText};
use actors_api::{ApiResult, Call, access};
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use proto::ts::{self, Micros};
use proto::v1::{Asked, AskedKind, ConversationKind};
use serde_json::{Value, json};

actors_api::api_args! {
    /// The arguments of `apps.home.dispatchOpenEvent`.
    pub struct Open<'a> {
        id: RequiredText<'a>,
        r#type: Option<String>,
        context_channel_id: String,
        start_thread: Flag<true>,
    }
}

/// `apps.home.dispatchOpenEvent`: the caller opened an app's Home tab, or its Messages tab if `type` is `messages`. The
/// app is notified so that it can show something there. An assistant's Messages tab starts the thread `thread_ts`.
pub async fn open(call: &Call) -> ApiResult {
    let args = Open::parse(&call.args);
    let context = args.context_channel_id;
    let start_thread = args.start_thread.get()?;
    let id = access::id(args.id.get()?)?;
    let conversation = call.visible(id).await?.ok_or_else(Failure::channel_not_found)?;
    let (bot, profile) =
        bot_in_conversation(call, &conversation).await?.ok_or_else(|| Failure::named(code::APP_NOT_FOUND))?;

    let tab = args.r#type.filter(|tab| tab == "messages").unwrap_or_else(|| "home".into());
    let mut event = json::object(json!({
        "type": "app_home_opened",
        "user": call.user().as_str(),
        "channel": conversation.id.as_str(),
        "tab": tab,
    }));
    if let Some(view) = published_view(call, &bot, &profile).await? {
        event.insert("view".into(), view);
    }
    let kind = AskedKind::Home.into();
    let payload = Value::Object(event).to_string();
    interaction::submit(call, &bot, Asked { kind, payload, ..Asked::default() }).await?;

    if tab == "messages"
        && conversation.row.kind() == ConversationKind::Im
        && let Some(view) = OpenView::of(call, &bot, &conversation.id, &context).await?
        && let Some(us) = view.opened(call, start_thread).await?
    {
        return Ok(json::object(json!({ "thread_ts": ts::format(us) })));
    }
    Ok(Object::new())
}

/// Builds the `app_home_opened` event, or one about an agent's view.
pub(super) fn home_opened_event(asked: &Asked, us: Micros) -> Option<Object> {
    let mut event: Object = serde_json::from_str(&asked.payload).ok()?;
    event.insert("event_ts".into(), ts::format(us).into());
    Some(event)
}
