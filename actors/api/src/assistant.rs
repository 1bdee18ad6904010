//! `assistant.threads.*`: the title, suggested prompts and status that an app shows in a thread.
//!
//! Each is an item in the conversation's log, so only members receive it. The item's value is its RTM frame, and its id
//! starts with the thread's time.

use crate::items::ItemErrors;
use crate::{ApiResult, Call, access};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, message_pages};
use proto::ts::{self, Micros};
use proto::v1::item_row::What;
use proto::v1::{ItemKind, MessageKind, MessageRow, Preference};
use serde_json::{Value, json};

const INVALID_THREAD: &str = "invalid_thread_ts";
const ITEM_ERRORS: ItemErrors = ItemErrors { exists: INVALID_THREAD, missing: INVALID_THREAD };
/// The parts of a thread's state, which end the ids of its items.
const STATUS: &str = "status";
const TITLE: &str = "title";
const PROMPTS: &str = "prompts";
const PARTS: [&str; 3] = [PROMPTS, STATUS, TITLE];
/// Maximum length of each text, in characters.
const TEXT_CHARS_MAX: usize = 1000;
/// Maximum numbers of prompts and loading messages, and the lifetime of a status in seconds (Slack's limits).
const PROMPTS_MAX: usize = 4;
const LOADING_MESSAGES_MAX: usize = 10;
const STATUS_TTL_S: u64 = 120;

crate::method_args! {
    Place { channel_id: required text, thread_ts: time(INVALID_THREAD) }
    Status { ..Place, thread_ts: required time(INVALID_THREAD), status: text(""), loading_messages: list }
    Title { ..Place, thread_ts: required time(INVALID_THREAD), title: required text("") }
    Prompts { ..Place, prompts: required json, title: text("") }
}

/// `assistant.threads.setStatus`: an empty status clears it. It also ends with the bot's next reply, or expires.
pub async fn set_status(call: &Call) -> ApiResult {
    let loading = Status(&call.args).loading_messages()?;
    if loading.len() > LOADING_MESSAGES_MAX || !loading.iter().all(|message| fits(message)) {
        let limit =
            format!("must be at most {LOADING_MESSAGES_MAX} texts of up to {TEXT_CHARS_MAX} characters");
        return Err(Failure::argument("loading_messages", &limit));
    }
    let frame = json!({
        "type": "ai_assistant_status",
        "status": bounded("status", Status(&call.args).status())?,
        "loading_messages": loading,
        "expires": call.context.called_us() / 1_000_000 + STATUS_TTL_S,
    });
    put(call, STATUS, frame).await
}

/// `assistant.threads.setTitle`.
pub async fn set_title(call: &Call) -> ApiResult {
    let title = bounded("title", Title(&call.args).title())?;
    put(call, TITLE, json!({ "type": "ai_assistant_title", "title": title })).await
}

/// `assistant.threads.setSuggestedPrompts`: without `thread_ts`, the prompts are for the whole conversation.
pub async fn set_suggested_prompts(call: &Call) -> ApiResult {
    let malformed = || {
        Failure::argument(
            "prompts",
            &format!("must be at most {PROMPTS_MAX} objects with a title and a message"),
        )
    };
    let given = match Prompts(&call.args).prompts() {
        Ok(Some(Value::Array(given))) if given.len() <= PROMPTS_MAX => given,
        _ => return Err(malformed()),
    };
    let prompt = |prompt: &Value| {
        let field = |name: &str| prompt[name].as_str().filter(|text| fits(text));
        Some(json!({ "title": field("title")?, "message": field("message")? }))
    };
    let prompts: Vec<Value> = given.iter().map(prompt).collect::<Option<_>>().ok_or_else(malformed)?;
    let title = bounded("title", Prompts(&call.args).title())?;
    put(call, PROMPTS, json!({ "type": "ai_assistant_prompts", "title": title, "prompts": prompts })).await
}

fn fits(text: &str) -> bool {
    text.chars().count() <= TEXT_CHARS_MAX
}

fn bounded(name: &str, text: String) -> Result<String, Failure> {
    let too_long = || Failure::argument(name, &format!("must be at most {TEXT_CHARS_MAX} characters"));
    if fits(&text) { Ok(text) } else { Err(too_long()) }
}

/// Stores one part of the state of the thread that the arguments name. The caller must be a bot in the conversation.
async fn put(call: &Call, part: &str, mut frame: Value) -> ApiResult {
    if !call.is_bot() {
        return Err(Failure::named("not_allowed_token_type"));
    }
    let channel = access::writable_conversation(call, &Place(&call.args).channel_id()?).await?.id;
    let (log, mut thread_us) = (call.log(&channel), 0);
    if let Some(us) = Place(&call.args).thread_ts()? {
        let row =
            call.context.store.message(&log, us).await?.filter(|row| row.kind() != MessageKind::Tombstone);
        let row = row.ok_or_else(|| Failure::named(INVALID_THREAD))?;
        thread_us = if row.thread_us == 0 { us } else { row.thread_us };
        frame["thread_ts"] = ts::format(thread_us).into();
    }
    frame["channel_id"] = channel.as_str().into();
    frame["bot_user_id"] = call.user().as_str().into();
    let setting = What::Preference(Preference { value: frame.to_string() });
    ITEM_ERRORS.put(call, log, (format!("{thread_us}:{part}"), setting), PutCondition::Either).await?;
    Ok(Object::new())
}

/// Returns the `assistant_app_thread` of a thread's parent, or `None` if no app has set anything.
pub(crate) async fn thread_state(
    call: &Call,
    log: &LogId,
    parent: &MessageRow,
) -> Result<Option<Object>, Failure> {
    if parent.kind() == MessageKind::Tombstone {
        return Ok(None);
    }
    let prefix = format!("{}:", parent.us);
    let items =
        call.context.store.items(log, ItemKind::Preference, Some(prefix.clone()), PARTS.len()).await?;
    let mut state = Object::new();
    for (id, row) in items.rows {
        let (Some(part), Some(What::Preference(setting))) = (id.strip_prefix(&prefix), &row.what) else {
            continue;
        };
        let frame = json::preference(setting);
        let is_current = frame["expires"].as_u64() > Some(call.context.host.now_us() / 1_000_000);
        let fields = match part {
            TITLE => json!({ "title": frame["title"] }),
            PROMPTS => {
                json!({ "suggested_prompts": { "title": frame["title"], "prompts": frame["prompts"] } })
            }
            _ if frame["status"] == "" || !is_current => continue,
            _ if has_replied(call, log, parent.us, &row.updater, row.updated_us).await? => continue,
            _ => json!({ "status": frame["status"], "loading_messages": frame["loading_messages"] }),
        };
        state.extend(json::object(fields));
    }
    Ok((!state.is_empty()).then_some(state))
}

/// Returns whether a bot has replied in a thread since this time.
async fn has_replied(
    call: &Call,
    log: &LogId,
    thread_us: Micros,
    bot: &str,
    from_us: Micros,
) -> Result<bool, Failure> {
    let range = MessageRange { from_us, to_us: Micros::MAX, newest_first: false, limit: READ_ROWS_MAX };
    let by_bot = message_pages::map(&*call.context.store, log, thread_us, range, |reply| reply.sender == bot);
    Ok(by_bot.await?.contains(&true))
}
