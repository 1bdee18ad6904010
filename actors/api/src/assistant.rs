//! Agents. `assistant.threads.*` sets the title, suggested prompts and status of a thread, and `client.agentThreads`
//! reads them. `actors_apps::agent` tells an app what the user does in its view.

pub mod session;
mod streams;
mod thread;
pub mod view;

use crate::args::{Json, Required, RequiredText, TextList, Time};
use crate::{ApiResult, Call, access};
use actors_access::auth;
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::ts;
use proto::v1::{Asked, AskedKind, MessageKind, MessageRow};
use serde_json::{Value, json};
pub use thread::AgentThread;
pub(crate) use thread::SessionStatus;
use thread::{Look, Part};

const INVALID_THREAD: &str = code::INVALID_THREAD_TS;
/// Maximum length of each text, in characters.
const TEXT_CHARS_MAX: usize = 1000;
/// Maximum numbers of prompts and loading messages, and the lifetime of a status in seconds (Slack's limits).
const PROMPTS_MAX: usize = 4;
const LOADING_MESSAGES_MAX: usize = 10;
const STATUS_TTL_S: u64 = 120;
/// Maximum number of threads whose state one call reads.
const THREADS_MAX: usize = 20;
/// Number of random bytes in the secret of an event. Nobody receives it, so nobody can respond to the event.
const SECRET_BYTES: usize = 16;

crate::api_args! {
    /// A thread with an agent, or its whole conversation.
    pub struct Place<'a> {
        channel_id: RequiredText<'a>,
        thread_ts: Time,
    }

    /// The name and icon that replace the bot's own.
    pub(crate) struct Identity<'a> {
        username: String,
        icon_emoji: String,
        icon_url: String,
    }

    /// The arguments of `assistant.threads.setStatus`.
    pub struct Status<'a> {
        place: Place<'a>,
        #[allow(dead_code, reason = "only makes an argument of `place` required")]
        thread_ts: Required<Time>,
        status: String,
        loading_messages: TextList<'a>,
        identity: Identity<'a>,
    }

    /// The arguments of `assistant.threads.setTitle`.
    pub struct Title<'a> {
        place: Place<'a>,
        #[allow(dead_code, reason = "only makes an argument of `place` required")]
        thread_ts: Required<Time>,
        title: RequiredText<'a>,
    }

    /// The arguments of `assistant.threads.setSuggestedPrompts`.
    pub struct Prompts<'a> {
        place: Place<'a>,
        prompts: Required<Json<'a>>,
        title: String,
    }

    /// The arguments of `client.agentThreads`.
    pub struct Threads<'a> {
        channel: RequiredText<'a>,
        threads: TextList<'a>,
    }
}

/// `assistant.threads.setStatus`: an empty status clears it. It also ends with the bot's next reply, or expires.
pub async fn set_status(call: &Call) -> ApiResult {
    let args = Status::parse(&call.args);
    let loading_messages = args.loading_messages.read()?;
    if loading_messages.len() > LOADING_MESSAGES_MAX || !loading_messages.iter().all(|message| fits(message))
    {
        let limit =
            format!("must be at most {LOADING_MESSAGES_MAX} texts of up to {TEXT_CHARS_MAX} characters");
        return Err(Failure::argument("loading_messages", &limit));
    }
    let status = bounded("status", args.status)?;
    let expires = call.context.called_us() / 1_000_000 + STATUS_TTL_S;
    put(
        call,
        &args.place,
        Part::Status { status, loading_messages, expires, look: look(call, &args.identity)? },
    )
    .await
}

/// `assistant.threads.setTitle`.
pub async fn set_title(call: &Call) -> ApiResult {
    let args = Title::parse(&call.args);
    put(call, &args.place, Part::Title { title: bounded("title", args.title.get()?.to_owned())? }).await
}

/// `assistant.threads.setSuggestedPrompts`: without `thread_ts`, the prompts are for the whole conversation.
pub async fn set_suggested_prompts(call: &Call) -> ApiResult {
    let args = Prompts::parse(&call.args);
    let given = args.prompts.read().ok().flatten().unwrap_or_default();
    let prompts = serde_json::from_value::<Vec<view::Prompt>>(given).ok();
    let prompts = prompts.filter(|prompts| view::prompts_fit(prompts)).ok_or_else(|| {
        Failure::argument(
            "prompts",
            &format!("must be at most {PROMPTS_MAX} objects with a title and a message"),
        )
    })?;
    put(call, &args.place, Part::Prompts { title: bounded("title", args.title)?, prompts }).await
}

/// `client.agentThreads`: returns the parts of each thread's state by its timestamp. 0 is the whole conversation.
pub async fn threads(call: &Call) -> ApiResult {
    let args = Threads::parse(&call.args);
    let wanted = args.threads.read()?;
    if wanted.len() > THREADS_MAX {
        return Err(Failure::argument("threads", &format!("must be at most {THREADS_MAX} timestamps")));
    }
    let conversation = access::channel_with_scope(call, args.channel.get()?, "history").await?;
    access::require_readable(call, &conversation)?;
    let log = call.log(&conversation.id);
    let mut threads = Object::new();
    for name in wanted {
        let us = ts::parse(&name).ok_or_else(|| Failure::named(INVALID_THREAD))?;
        let thread = AgentThread { channel: conversation.id.clone(), us };
        let parent = if us == 0 { None } else { call.context.store.message(&log, us).await? };
        if parent.as_ref().is_some_and(|row| row.kind() == MessageKind::Tombstone) {
            let parts = streams::parts(call, &thread).await?;
            if !parts.is_empty() {
                threads.insert(name, json!(parts));
            }
        } else if us == 0 || parent.is_some() {
            threads.insert(name, json!(thread.parts(call).await?));
        }
    }
    Ok(json::object(json!({ "threads": threads })))
}

/// Sends a bot's app an event about the caller's action in a conversation. `key` is an optional idempotency key.
#[cluster::boxed]
pub async fn notify(
    call: &Call,
    bot: &UserId,
    channel: &ConversationId,
    event: &Value,
    key: String,
) -> Result<(), Failure> {
    let asked = Asked {
        // Every release delivers this kind's payload as an event, if it knows the event's type.
        kind: AskedKind::Home.into(),
        user: call.user().to_string(),
        channel: channel.to_string(),
        payload: event.to_string(),
        secret: auth::secret::<SECRET_BYTES>(&call.context),
        ..Asked::default()
    };
    call.execute(Context::user(call.workspace(), bot), Command::system(key, Operation::Ask(asked))).await?;
    Ok(())
}

fn fits(text: &str) -> bool {
    text.chars().count() <= TEXT_CHARS_MAX
}

fn bounded(name: &str, text: String) -> Result<String, Failure> {
    let too_long = || Failure::argument(name, &format!("must be at most {TEXT_CHARS_MAX} characters"));
    if fits(&text) { Ok(text) } else { Err(too_long()) }
}

/// Returns the custom name and icon. As for a message, they need the scope `chat:write.customize`.
fn look(call: &Call, args: &Identity<'_>) -> Result<Look, Failure> {
    if !call.has("chat:write.customize") {
        return Ok(Look::default());
    }
    Ok(Look {
        username: bounded("username", args.username.clone())?,
        icon_emoji: bounded("icon_emoji", args.icon_emoji.clone())?,
        icon_url: bounded("icon_url", args.icon_url.clone())?,
    })
}

fn require_bot(call: &Call) -> Result<(), Failure> {
    if call.is_bot() { Ok(()) } else { Err(Failure::named(code::NOT_ALLOWED_TOKEN_TYPE)) }
}

async fn named_thread(call: &Call, args: &Place<'_>) -> Result<AgentThread, Failure> {
    AgentThread::writable(call, args.channel_id.get()?, args.thread_ts.get(INVALID_THREAD)?).await
}

/// Stores one part of the state of the thread that the arguments name. The caller must be a bot in the conversation.
async fn put(call: &Call, args: &Place<'_>, part: Part) -> ApiResult {
    require_bot(call)?;
    named_thread(call, args).await?.put(call, part).await?;
    Ok(Object::new())
}

/// Returns the `assistant_app_thread` of a thread's parent, or `None` if no app has set anything.
pub(crate) async fn thread_state(
    call: &Call,
    channel: &ConversationId,
    parent: &MessageRow,
) -> Result<Option<Object>, Failure> {
    if parent.kind() == MessageKind::Tombstone {
        return Ok(None);
    }
    let thread = AgentThread { channel: channel.clone(), us: parent.us };
    let mut state = Object::new();
    for stored in thread.parts(call).await? {
        state.extend(json::object(match stored.part {
            Part::Title { title } => json!({ "title": title }),
            Part::Prompts { title, prompts } => {
                json!({ "suggested_prompts": { "title": title, "prompts": prompts } })
            }
            Part::Status { status, loading_messages, .. } => {
                json!({ "status": status, "loading_messages": loading_messages })
            }
            Part::Session(_) => continue,
        }));
    }
    Ok((!state.is_empty()).then_some(state))
}
