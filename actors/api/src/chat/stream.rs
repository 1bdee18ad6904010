//! `chat.startStream|appendStream|stopStream`: an app writes a message piece by piece. The handlers turn the arguments
//! into blocks, and the channel joins them ([`actors_model::conversation::stream`]).

use super::draft::{self, Draft, MARKDOWN_CHARS_MAX};
use super::{execute_message_command, stored_message, target_message};
use crate::args::{Json, RequiredText, Time};
use crate::assistant::{SessionStatus, session};
use crate::{ApiResult, Call, access, args};
use actors_model::command::{CommandResult, Operation};
use actors_model::conversation::stream::extended;
use actors_slack::failure::Failure;
use actors_slack::json;
use proto::code;
use proto::id::ConversationId;
use proto::ts::{self, Micros};
use proto::v1::Content;
use serde_json::{Value, json};

/// Maximum number of chunks in one call.
const CHUNKS_MAX: usize = 100;
const TASK_STATES: [&str; 4] = ["pending", "in_progress", "complete", "error"];

crate::api_args! {
    /// The content that one call adds to a stream.
    pub struct Piece<'a> {
        markdown_text: String,
        chunks: Json<'a>,
    }

    /// The arguments of `chat.startStream`.
    pub struct Start<'a> {
        channel: RequiredText<'a>,
        piece: Piece<'a>,
        thread_ts: Time,
        task_display_mode: Option<String>,
        appearance: draft::Appearance<'a>,
    }

    /// The arguments of `chat.appendStream`.
    pub struct Append<'a> {
        message: args::Message<'a>,
        piece: Piece<'a>,
    }

    /// The arguments of `chat.stopStream`.
    pub struct Stop<'a> {
        append: Append<'a>,
        blocks: Json<'a>,
        metadata: Json<'a>,
        session_status: Option<String>,
    }
}

/// `chat.startStream`: posts the message, which may still be empty.
pub async fn start(call: &Call) -> ApiResult {
    let args = Start::parse(&call.args);
    let mut blocks = new_blocks(call, &args.piece)?;
    if args.task_display_mode.is_some_and(|mode| mode == "plan" || mode == "dense") {
        blocks.insert(0, json!({ "type": "plan", "title": "Plan" }));
    }
    let content = extended(Draft::author(call, &args.appearance)?, &piece(blocks, true));
    let thread_us = args.thread_ts.get(code::INVALID_THREAD_TS)?.unwrap_or(0);
    let channel = access::destination(call, args.channel.get()?).await?;
    let post = Operation::Post { content, thread_us, reply_broadcast: false, client_msg_id: String::new() };
    let done = execute_message_command(call, &channel, post, String::new()).await?;
    session::follow_stream(call, &channel, done.us, SessionStatus::Processing).await?;
    Ok(json::object(json!({ "channel": channel.as_str(), "ts": ts::format(done.us) })))
}

/// `chat.appendStream`.
pub async fn append(call: &Call) -> ApiResult {
    let args = Append::parse(&call.args);
    let content = piece(new_blocks(call, &args.piece)?, true);
    let (channel, target_us) = target_message(&args.message)?;
    let edit = Operation::Edit { target_us, content };
    if let Err(refusal) = execute_message_command(call, &channel, edit, String::new()).await {
        let is_stopped = session::is_stopped(call, &channel, target_us, &refusal).await?;
        return Err(if is_stopped { Failure::named(code::STOPPED_BY_USER) } else { refusal });
    }
    Ok(json::object(json!({ "channel": channel.as_str(), "ts": ts::format(target_us) })))
}

/// `chat.stopStream`: adds the last piece, then `blocks` and `metadata`, and closes the stream. If a user has closed
/// it, only `session_status` applies.
pub async fn stop(call: &Call) -> ApiResult {
    let args = Stop::parse(&call.args);
    let status = args.session_status.map_or(Ok(SessionStatus::Active), SessionStatus::parse)?;
    let mut blocks = new_blocks(call, &args.append.piece)?;
    blocks.extend(app_blocks(call, args.blocks)?);
    let metadata = draft::metadata(call, args.metadata)?.unwrap_or_default();
    let content = Content { metadata, ..piece(blocks, false) };
    let (channel, target_us) = target_message(&args.append.message)?;
    let edit = Operation::Edit { target_us, content };
    let done = match execute_message_command(call, &channel, edit, String::new()).await {
        Err(refusal) if session::is_stopped(call, &channel, target_us, &refusal).await? => {
            CommandResult { seq: 0, us: target_us, retried: false, event: None, message: None }
        }
        done => done?,
    };
    session::follow_stream(call, &channel, target_us, status).await?;
    let message = stored_message(call, &channel, &done, target_us).await?;
    Ok(json::object(json!({ "channel": channel.as_str(), "ts": ts::format(target_us), "message": message })))
}

/// Closes a stream without a further piece. Its links then share their files, as after `chat.stopStream`.
pub(crate) async fn close(call: &Call, channel: &ConversationId, target_us: Micros) -> Result<(), Failure> {
    let content = Content { streamed: true, ..Content::default() };
    execute_message_command(call, channel, Operation::Edit { target_us, content }, String::new())
        .await
        .map(drop)
}

fn piece(blocks: Vec<Value>, streaming: bool) -> Content {
    Content { blocks: Value::Array(blocks).to_string(), streamed: true, streaming, ..Content::default() }
}

/// Converts `markdown_text` and `chunks` into blocks.
fn new_blocks(call: &Call, args: &Piece<'_>) -> Result<Vec<Value>, Failure> {
    let chunks = match args.chunks.read() {
        Ok(None) => Vec::new(),
        Ok(Some(Value::Array(chunks))) if chunks.len() <= CHUNKS_MAX => chunks,
        _ => return Err(invalid_chunks(&format!("must provide an array of at most {CHUNKS_MAX} chunks"))),
    };
    let mut blocks = Vec::new();
    blocks.extend(markdown(&args.markdown_text)?);
    for chunk in &chunks {
        match chunk["type"].as_str().unwrap_or_default() {
            "markdown_text" => blocks.extend(markdown(required_text(chunk, "text")?)?),
            "plan_update" => blocks.push(json!({ "type": "plan", "title": required_text(chunk, "title")? })),
            "task_update" => blocks.push(task_card(chunk)?),
            "blocks" => blocks.extend(app_blocks(call, Json(chunk.get("blocks")))?),
            _ => {
                return Err(invalid_chunks(
                    "type must be one of: blocks, markdown_text, plan_update, task_update",
                ));
            }
        }
    }
    Ok(blocks)
}

fn markdown(text: &str) -> Result<Option<Value>, Failure> {
    if text.chars().count() > MARKDOWN_CHARS_MAX {
        return Err(Failure::named(code::MSG_TOO_LONG));
    }
    Ok((!text.is_empty()).then(|| json!({ "type": "markdown", "text": text })))
}

fn task_card(chunk: &Value) -> Result<Value, Failure> {
    let id = required_text(chunk, "id")?;
    let title = required_text(chunk, "title")?;
    let status = required_text(chunk, "status")?;
    if !TASK_STATES.contains(&status) {
        return Err(invalid_chunks(&format!("status must be one of: {}", TASK_STATES.join(", "))));
    }
    let mut card = json!({ "type": "task_card", "task_id": id, "title": title, "status": status });
    for name in ["details", "output"] {
        if let Some(text) = chunk[name].as_str() {
            let section =
                json!({ "type": "rich_text_section", "elements": [{ "type": "text", "text": text }] });
            card[name] = json!({ "type": "rich_text", "elements": [section] });
        }
    }
    for name in ["sources", "icon", "hide_title"].into_iter().filter(|name| !chunk[name].is_null()) {
        card[name] = chunk[name].clone();
    }
    // The card may end up in the tasks of a plan.
    args::check_depth(code::INVALID_CHUNKS, "chunks", &format!("[[[{card}]]]"))?;
    Ok(card)
}

/// Validates and completes an app's blocks. Each then has an id, so the channel appends it unchanged.
fn app_blocks(call: &Call, given: Json<'_>) -> Result<Vec<Value>, Failure> {
    draft::warn_of_unknown_types(call, given, &draft::BLOCKS);
    let list = draft::list_argument(given, &draft::BLOCKS, call.context.config.json_bytes_max)?;
    Ok(list.and_then(|list| serde_json::from_str(&list).ok()).unwrap_or_default())
}

fn required_text<'a>(chunk: &'a Value, name: &str) -> Result<&'a str, Failure> {
    chunk[name].as_str().ok_or_else(|| invalid_chunks(&format!("missing required field: {name}")))
}

fn invalid_chunks(why: &str) -> Failure {
    Failure::validation(code::INVALID_CHUNKS, &[format!("{why} [json-pointer:/chunks]")])
}
