//! Tells an app what a user does in its agent view. A conversation with an agent is a thread in a direct conversation.
//!
//! With `assistant_view`, the server posts the thread's parent, so that the app can greet the user. With `agent_view`,
//! the user's first message is the parent. The *context* is the conversation that is open beside the view.

use actors_api::app_home::{active_bot, bot_in_conversation};
use actors_api::args::{RequiredText, Time};
use actors_api::assistant::{AgentThread, notify, view};
use actors_api::{ApiResult, Call};
use actors_context::Context;
use actors_context::items::set_value;
use actors_conversations::create_conversation::check_reachable;
use actors_model::login::Login;
use actors_model::message_text::ASSISTANT_PARENT_SUBTYPE;
use actors_model::unread;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use actors_store::{LogId, MessageRange, StoreError};
use proto::code;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Content, ConversationKind, Event, MessageRow, Origin};
use serde_json::{Value, json};

/// The id of the item in a direct conversation that holds the context's id, as a JSON string or null.
const CONTEXT_ITEM: &str = "agent_context";
/// An assistant's thread counts as used once its conversation has had more events than this since its parent.
const UNUSED_EVENTS_MAX: usize = 200;

actors_api::api_args! {
    /// The arguments of `client.agentContext`.
    pub struct ChangeContext<'a> {
        channel_id: RequiredText<'a>,
        thread_ts: Time,
        context_channel_id: String,
    }
}

/// The caller's open view of an agent.
pub(crate) struct OpenView {
    bot: UserId,
    channel: ConversationId,
    is_assistant: bool,
    context: Option<ConversationId>,
}

impl OpenView {
    /// Returns `None` if the bot's app has no view. The context is dropped unless both the caller and the bot see it.
    #[cluster::boxed]
    pub(crate) async fn of(
        call: &Call,
        bot: &UserId,
        channel: &ConversationId,
        context: &str,
    ) -> Result<Option<Self>, Failure> {
        let Some(declared) = view::read(&call.context, call.workspace(), bot).await? else { return Ok(None) };
        let mut view = Self {
            bot: bot.clone(),
            channel: channel.clone(),
            is_assistant: declared.is_assistant,
            context: None,
        };
        if let Ok(id) = ConversationId::parse(context)
            && id != *channel
            && call.visible(id.clone()).await?.is_some()
        {
            let login = Login::of_bot(call.workspace(), bot, &active_bot(call, bot.as_str()).await?.1);
            view.context =
                actors_access::visibility::visible(&call.context, &login, id).await?.map(|seen| seen.id);
        }
        Ok(Some(view))
    }

    /// Handles the opening of the view. Returns the thread in which an assistant awaits the user, if one is wanted.
    #[cluster::boxed]
    pub(crate) async fn opened(&self, call: &Call, wants_thread: bool) -> Result<Option<Micros>, Failure> {
        if !self.is_assistant {
            return self.store_context(call).await.map(|()| None);
        }
        if !wants_thread {
            return Ok(None);
        }
        let unused = self.unused_thread(call).await?;
        let us = match &unused {
            Some(parent) => parent.us,
            None => self.post_parent(call).await?,
        };
        // An earlier call may have failed after it posted the parent. If it did not, the key drops this event.
        if unused.as_ref().is_none_or(|parent| parent.reply_count == 0) {
            let key = format!("assistant-{}-{us}", self.channel);
            self.notify_assistant(call, "assistant_thread_started", us, key).await?;
        }
        if unused.is_some() {
            self.notify_assistant(call, "assistant_thread_context_changed", us, String::new()).await?;
        }
        Ok(Some(us))
    }

    /// Returns the newest message if it starts a thread in which the user has not written yet.
    async fn unused_thread(&self, call: &Call) -> Result<Option<MessageRow>, Failure> {
        let log = call.log(&self.channel);
        let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: 1 };
        let newest = call.context.store.message_page(&log, 0, range).await?.pop();
        let Some(parent) = newest.filter(|row| {
            let origin = row.content.as_ref().and_then(|content| content.origin.as_ref());
            origin.is_some_and(|origin| origin.subtype == ASSISTANT_PARENT_SUBTYPE)
        }) else {
            return Ok(None);
        };
        // The thread's summary forgets a deleted reply, but the log keeps its event.
        let page = call.context.store.log(&log, parent.seq, UNUSED_EVENTS_MAX).await?;
        let is_complete = parent.seq + page.events.len() as u64 == page.tail;
        let is_question = |event: &Event| {
            event.sender != self.bot.as_str()
                && matches!(&event.body, Some(Body::Posted(posted)) if posted.thread_us == parent.us)
        };
        let is_unused = is_complete && !page.events.iter().any(is_question);
        Ok(is_unused.then_some(parent))
    }

    /// Posts a parent in the user's name, so that it is not unread and the user follows its thread.
    async fn post_parent(&self, call: &Call) -> Result<Micros, Failure> {
        let origin = Some(Origin { subtype: ASSISTANT_PARENT_SUBTYPE.to_owned(), user: String::new() });
        let content = Content { text: "New conversation".to_owned(), origin, ..Content::default() };
        let post = unread::deferred_post(content, 0, false);
        Ok(call.execute_in(&self.channel, post).await?.us)
    }

    async fn notify_assistant(
        &self,
        call: &Call,
        event_type: &str,
        us: Micros,
        key: String,
    ) -> Result<(), Failure> {
        // Bolt for Python fails on a context that has fields but no channel.
        let context = match &self.context {
            Some(id) => {
                json!({ "channel_id": id.as_str(), "team_id": call.workspace().as_str(), "enterprise_id": null })
            }
            None => json!({}),
        };
        let thread = json!({
            "user_id": call.user().as_str(),
            "channel_id": self.channel.as_str(),
            "thread_ts": ts::format(us),
            "context": context,
        });

        notify(
            call,
            &self.bot,
            &self.channel,
            &json!({ "type": event_type, "assistant_thread": thread }),
            key,
        )
        .await
    }

    /// Stores the context for the user's next messages, and tells the app if it has changed.
    async fn store_context(&self, call: &Call) -> Result<(), Failure> {
        let log = call.log(&self.channel);
        let id = self.context.as_ref().map(ConversationId::as_str);
        if stored_context(&call.context, &log).await?.as_deref() == id {
            return Ok(());
        }
        let event = json!({
            "type": "app_context_changed",
            "channel": self.channel.as_str(),
            "user": call.user().as_str(),
            "context": app_context(call.workspace(), id),
        });
        // The event comes first, because a retry stops above once the item is stored.
        notify(call, &self.bot, &self.channel, &event, String::new()).await?;
        call.execute(log, set_value(CONTEXT_ITEM, json!(id).to_string())).await?;
        Ok(())
    }
}

/// `client.agentContext`: the caller has opened another conversation, or none, beside an agent's view.
pub async fn change_context(call: &Call) -> ApiResult {
    let args = ChangeContext::parse(&call.args);
    let no_agent = || Failure::named(code::APP_NOT_FOUND);
    let thread =
        AgentThread::writable(call, args.channel_id.get()?, args.thread_ts.get(code::INVALID_THREAD_TS)?)
            .await?;
    let direct = call.visible(thread.channel).await?.filter(|found| found.row.kind() == ConversationKind::Im);
    let direct = direct.ok_or_else(no_agent)?;
    let (bot, _) = bot_in_conversation(call, &direct).await?.ok_or_else(no_agent)?;
    let view = OpenView::of(call, &bot, &direct.id, &args.context_channel_id).await?.ok_or_else(no_agent)?;
    if !view.is_assistant {
        view.store_context(call).await?;
    } else if thread.us != 0 {
        view.notify_assistant(call, "assistant_thread_context_changed", thread.us, String::new()).await?;
    }
    Ok(Object::new())
}

/// Returns the views of the installed apps that the caller may write to, each with its bot as `user_id`.
#[cluster::boxed]
pub(crate) async fn offered(call: &Call) -> Result<Vec<Object>, Failure> {
    let mut agents = Vec::new();
    for (bot, declared) in view::all(&call.context, call.workspace()).await? {
        let (id, _) = match active_bot(call, &bot).await {
            Err(failure) if failure.code == code::APP_NOT_FOUND => continue,
            found => found?,
        };
        match check_reachable(&call.context, &call.me.login, &[id]).await {
            Err(Refusal::Named(code::USER_NOT_VISIBLE)) => continue,
            checked => checked?,
        }
        let mut agent = json::object(json!(declared));
        agent.insert("user_id".into(), bot.into());
        agents.push(agent);
        if agents.len() == view::LISTED_MAX {
            break;
        }
    }
    Ok(agents)
}

/// Adapts the events of a user's direct message to the app's view.
#[cluster::boxed]
pub(crate) async fn adapt_message(
    context: &Context,
    bot: &Login,
    log: &LogId,
    events: &mut Vec<Object>,
) -> Result<(), StoreError> {
    // The user did not write the parent, so an app must not answer it.
    events.retain(|event| event.get("subtype").is_none_or(|subtype| subtype != ASSISTANT_PARENT_SUBTYPE));
    let Some(message) = events.first_mut() else { return Ok(()) };
    let Some(declared) = view::read(context, &log.workspace, &bot.user).await? else { return Ok(()) };
    if declared.is_assistant {
        // Bolt's `Assistant` ignores a message outside a thread, so such a message starts its own.
        let own = message.get("ts").cloned().unwrap_or_default();
        message.entry("thread_ts").or_insert(own);
    } else if let Some(id) = stored_context(context, log).await?
        && let Ok(channel) = ConversationId::parse(&id)
        && actors_access::visibility::visible(context, bot, channel).await?.is_some()
    {
        message.insert("app_context".into(), app_context(&log.workspace, Some(&id)));
    }
    Ok(())
}

async fn stored_context(context: &Context, log: &LogId) -> Result<Option<String>, StoreError> {
    Ok(context.value(log, CONTEXT_ITEM).await?.and_then(|value| serde_json::from_str(&value).ok()))
}

fn app_context(workspace: &WorkspaceId, channel: Option<&str>) -> Value {
    let Some(id) = channel else { return json!({}) };
    json!({ "entities": [{ "type": "slack#/types/channel_id", "value": id, "team_id": workspace.as_str() }] })
}
