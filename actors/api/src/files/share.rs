//! Completing uploads. Each upload becomes a file of its owner, and a message shares it in each target conversation.

use super::{ITEM_ERRORS, attach, file_json, store, upload_metadata};
use crate::args::{Flag, Json, Required, TextList, Time};
use crate::{ApiResult, Call, access, chat};
use actors_context::Context;
use actors_files::upload::{FileUpload, FileUploadError, sanitize_name};
use actors_files::{BlobNames, access as files, pipeline, thumbs};
use actors_model::command::{Command, Operation};
use actors_model::conversation::files::CONVERSATIONS_MAX;
use actors_model::conversation::files::message_copy;
use actors_model::item_table::PutCondition;
use actors_model::markup;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::{json, rtm};
use proto::code;
use proto::id::FileId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{Content, File, ItemKind, KeptFile};
use serde_json::{Value, json};

/// Maximum number of uploads that one call completes.
const FILES_MAX: usize = 20;

/// An upload's id and its optional title.
type TitledUpload = (FileId, Option<String>);

crate::api_args! {
    /// The messages that share an upload.
    pub(crate) struct Sharing<'a> {
        channels: TextList<'a>,
        thread_ts: Time,
        reply_broadcast: Flag<false>,
        initial_comment: String,
        blocks: Json<'a>,
        linking: chat::Linking<'a>,
    }

    /// The arguments of `files.completeUploadExternal`.
    pub struct Complete<'a> {
        files: Required<Json<'a>>,
        channel_id: Option<String>,
        client_msg_id: String,
        sharing: Sharing<'a>,
    }

    /// The arguments of `files.upload`.
    pub struct Upload<'a> {
        file: Option<String>,
        content: Option<String>,
        title: Option<String>,
        filetype: String,
        description: super::Description<'a>,
        sharing: Sharing<'a>,
    }
}

/// `files.completeUploadExternal`. A retry after a lost response does not share the files twice. With the same
/// `client_msg_id`, neither does one that has uploaded them again.
pub async fn complete_upload_external(call: &Call) -> ApiResult {
    let args = Complete::parse(&call.args);
    let malformed = || Failure::argument("files", "must be a list of objects with an id");
    let list = args.files.read().map_err(|_| malformed())?;
    let Some(Value::Array(list)) = list else { return Err(malformed()) };
    if list.is_empty() || list.len() > FILES_MAX {
        return Err(malformed());
    }
    let named = |entry: &Value| {
        let id = FileId::parse(entry["id"].as_str()?).ok()?;
        let title = entry["title"].as_str().filter(|title| !title.is_empty());
        Some((id, title.map(str::to_owned)))
    };
    let named: Option<Vec<TitledUpload>> = list.iter().map(named).collect();
    let mut channels = args.sharing.channels.read()?;
    channels.extend(args.channel_id);
    let named = named.ok_or_else(malformed)?;
    let files = share(call, &args.sharing, named, &channels, &args.client_msg_id).await?;
    Ok(json::object(json!({ "files": files })))
}

/// `files.upload`: the single-call upload used by older clients. `content` holds a snippet's text. If the request
/// carried a file, `file` holds the id under which its content was stored.
pub async fn upload(call: &Call) -> ApiResult {
    let args = Upload::parse(&call.args);
    let id = match (args.file, args.content) {
        (Some(id), _) => FileId::parse(&id).map_err(|_| Failure::named(ITEM_ERRORS.missing))?,
        (None, Some(content)) => {
            let metadata = upload_metadata(args.description, args.filetype);
            let uploaded = async {
                let mut intake = FileUpload::for_identity(&call.context, &call.me, metadata).await?;
                intake.write(content.into()).await?;
                intake.finish().await
            };
            uploaded.await.map_err(FileUploadError::failure)?.0
        }
        (None, None) => return Err(Failure::named(code::NO_FILE_DATA)),
    };
    let title = args.title;
    let files = share(call, &args.sharing, vec![(id, title)], &args.sharing.channels.read()?, "").await?;
    Ok(json::object(json!({ "file": files.into_iter().next() })))
}

/// Completes the caller's uploads, shares them in these conversations, and returns the resulting files. Without a
/// `key`, the first upload's id is the idempotency key of the messages.
async fn share(
    call: &Call,
    args: &Sharing<'_>,
    named: Vec<TitledUpload>,
    channels: &[String],
    key: &str,
) -> Result<Vec<Object>, Failure> {
    let key = if key.is_empty() { named[0].0.as_str() } else { key };
    proto::key::check(key, call.context.host.now_us()).map_err(Refusal::BadKey)?;
    let to = destinations(call, channels).await?;
    let thread_us = thread(call, args, &to).await?;
    let reply_broadcast = args.reply_broadcast.get()? && thread_us != 0;

    let text = args.initial_comment.clone();
    if text.chars().count() > call.context.config.text_chars_max {
        return Err(Failure::named(code::MSG_TOO_LONG));
    }
    let text = markup::escaped(&markup::linked(&text, call.context.config.text_chars_max));
    let (text, blocks) = chat::file_comment(call, &args.linking, text, args.blocks).await?;
    let mut content = Content { text, blocks, ..rtm::author(&call.me.login) };
    for conversation in &to {
        access::check_post(call, conversation, thread_us != 0 && !reply_broadcast, &content).await?;
    }

    let mut files = Vec::with_capacity(named.len());
    for (id, title) in &named {
        files.push(complete(call, id, title.clone(), &to).await?);
    }
    content.files = files.iter().map(message_copy).collect();

    // The pipeline may have changed these files since an earlier attempt posted them.
    let may_differ = files.iter().any(|file| file.scan != 0 || thumbs::is_image(file));
    for conversation in &to {
        let content = content.clone();
        let client_msg_id = String::new();
        let mut verb = Operation::Post { content, thread_us, reply_broadcast, client_msg_id };
        let attached = attach::prepare(call, &conversation.id, &mut verb).await?;
        // The idempotency key ensures that an upload is shared only once per conversation.
        let command = Command::by(call.user(), verb).keyed(key);
        match call.execute(call.log(&conversation.id), command).await {
            Err(failure) if may_differ && failure.code == Refusal::KeyReused.code() => {}
            Err(failure) => return Err(failure),
            Ok(done) => attach::finish(call, &conversation.id, done.us, &attached).await?,
        }
    }

    let mut shapes = Vec::with_capacity(named.len());
    for ((id, _), file) in named.iter().zip(&files) {
        pipeline::start(&call.context, store(call)?, call.workspace(), id, file).await?;
        let found = files::find(&call.context, &call.me.login, id).await?;
        shapes.push(file_json(call, &found.ok_or_else(|| Failure::named(ITEM_ERRORS.missing))?));
    }
    Ok(shapes)
}

/// Resolves the target conversations without duplicates, and checks that the caller may post in each.
async fn destinations(call: &Call, channels: &[String]) -> Result<Vec<VisibleConversation>, Failure> {
    if channels.len() > CONVERSATIONS_MAX {
        return Err(Failure::argument("channels", "must be no more than 100"));
    }
    let mut to: Vec<VisibleConversation> = Vec::new();
    for channel in channels {
        let conversation = access::writable_conversation(call, channel).await?;
        if to.iter().all(|other| other.id != conversation.id) {
            to.push(conversation);
        }
    }
    Ok(to)
}

/// Returns the requested thread, or 0 for none. A thread requires exactly one target conversation.
async fn thread(call: &Call, args: &Sharing<'_>, to: &[VisibleConversation]) -> Result<Micros, Failure> {
    let Some(us) = args.thread_ts.get(code::INVALID_THREAD_TS)? else { return Ok(0) };
    let [conversation] = to else {
        return Err(Failure::argument("thread_ts", "requires exactly one conversation"));
    };
    let parent = call.context.store.message(&call.log(&conversation.id), us).await?;
    parent.map(|_| us).ok_or_else(|| Failure::named(code::THREAD_NOT_FOUND))
}

/// Turns an upload into a file of the caller. The content is moved first, so that a file never exists without it.
#[cluster::boxed]
async fn complete(
    call: &Call,
    id: &FileId,
    title: Option<String>,
    to: &[VisibleConversation],
) -> Result<File, Failure> {
    let store = store(call)?;
    let names = BlobNames::new(call.workspace(), id);
    let not_found = || Failure::named(ITEM_ERRORS.missing);
    if id.owner().as_ref() != Some(call.user()) {
        return Err(not_found());
    }

    let channels: Vec<String> = to.iter().map(|conversation| conversation.id.to_string()).collect();
    let log = Context::user(call.workspace(), call.user());
    if let Some(row) = call.context.store.item(&log, ItemKind::File, id.as_str()).await? {
        return match row.what {
            Some(What::KeptFile(KeptFile { file: Some(file), channels: shared_in, .. }))
                if channels.iter().all(|channel| shared_in.contains(channel)) =>
            {
                pipeline::record(&call.context, store, call.workspace(), &file).await?;
                Ok(file)
            }
            _ => Err(Failure::argument("files", "the upload was already completed for other conversations")),
        };
    }

    let arrived = store.read_record(&names.arrival_record()).await?.ok_or_else(not_found)?;
    if !store.is_upload_open(id, call.context.host.now_us()) {
        return Err(not_found());
    }
    let mut file = pipeline::prepare(&call.context, store, call.workspace(), id, arrived).await?;
    file.title = title.map_or(file.title, |title| sanitize_name(&title));
    let stored = What::KeptFile(KeptFile { file: Some(file.clone()), channels, public: String::new() });
    ITEM_ERRORS.put(call, log, (id.to_string(), stored), PutCondition::Absent).await?;
    Ok(file)
}
