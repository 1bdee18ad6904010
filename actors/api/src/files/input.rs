//! The files in a modal's `file_input`.
//!
//! A stored submission has only their ids. The rest is added on delivery, so a client cannot choose the URL to which an
//! app sends its token, and a deleted file leaves no name in the bot's log.

use crate::Call;
use actors_context::Context;
use actors_files::access;
use actors_model::login::Login;
use actors_slack::blocks::find_element;
use actors_slack::failure::Failure;
use actors_slack::json::file;
use actors_store::StoreError;
use proto::code;
use proto::id::{FileId, UserId};
use proto::v1::File;
use serde_json::{Value, json};

/// Maximum number of files in one input (Slack's limit).
const INPUT_FILES_MAX: u64 = 10;
/// Maximum number of files in one submission.
const FILES_MAX: usize = 100;

/// The `files` of one element in a view's state.
struct Input<'a> {
    block_id: &'a str,
    action_id: &'a str,
    files: &'a mut Value,
}

fn inputs(state: &mut Value) -> Vec<Input<'_>> {
    let mut inputs = Vec::new();
    for (block_id, elements) in state.get_mut("values").and_then(Value::as_object_mut).into_iter().flatten() {
        for (action_id, entry) in elements.as_object_mut().into_iter().flatten() {
            inputs.extend(entry.get_mut("files").map(|files| Input { block_id, action_id, files }));
        }
    }
    inputs
}

impl Input<'_> {
    /// Empties the input. Returns the id of each entry that it had, if that is valid.
    fn take(&mut self) -> Vec<Option<FileId>> {
        let given = std::mem::replace(self.files, json!([]));
        given.as_array().into_iter().flatten().map(|file| file["id"].as_str()?.parse().ok()).collect()
    }
}

/// Removes the files from a state that is not being submitted.
pub fn clear(state: &mut Value) {
    inputs(state).into_iter().for_each(|input| *input.files = json!([]));
}

/// Checks that a state's files are the caller's own and fit the view, and lets the bot read them.
pub async fn submit(call: &Call, view: &Value, state: &mut Value, bot: &UserId) -> Result<(), Failure> {
    let mut accepted = Vec::new();
    for mut input in inputs(state) {
        let ids = input.take();
        let start = accepted.len();
        let block_id = input.block_id;
        let element = find_element(view, block_id, input.action_id);
        let Some(element) = element.filter(|element| element["type"] == "file_input") else { continue };
        let refusal = |code: &'static str| Failure::named(code).with("block_id", block_id);
        let limit = element["max_files"].as_u64().unwrap_or(INPUT_FILES_MAX).min(INPUT_FILES_MAX);
        if ids.len() as u64 > limit || start + ids.len() > FILES_MAX {
            return Err(refusal(code::TOO_MANY_FILES));
        }

        for id in ids {
            call.require_scope("files:read")?;
            let id = id.filter(|id| id.owner().as_ref() == Some(call.user()));
            let id = id.ok_or_else(|| refusal(code::FILE_NOT_FOUND))?;
            let stored = access::stored_metadata(&call.context, call.workspace(), &id).await?;
            if !has_type(
                element,
                &stored.and_then(|kept| kept.file).ok_or_else(|| refusal(code::FILE_NOT_FOUND))?,
            ) {
                return Err(refusal(code::INVALID_FILE_TYPE));
            }
            accepted.push(id);
        }
        *input.files = accepted[start..].iter().map(|id| json!({ "id": id.as_str() })).collect();
    }

    // Every input is checked first, so that the bot gets no file if one of them is invalid.
    for id in &accepted {
        access::grant(&call.context, &call.me.login, id, bot).await?;
    }
    Ok(())
}

fn has_type(element: &Value, file: &File) -> bool {
    let Some(types) = element["filetypes"].as_array().filter(|types| !types.is_empty()) else { return true };
    let mut types =
        types.iter().filter_map(Value::as_str).map(|kind| kind.trim_start_matches('.').to_lowercase());
    types.any(|kind| kind == file.filetype || file.name.to_lowercase().ends_with(&format!(".{kind}")))
}

/// Replaces the ids in a submitted state by the files that the bot may still read.
pub async fn describe(context: &Context, bot: &Login, state: &mut Value) -> Result<(), StoreError> {
    for mut input in inputs(state) {
        let mut files = Vec::new();
        for id in input.take().into_iter().flatten() {
            let found = access::find(context, bot, &id).await?;
            files
                .extend(found.map(|found| file::file(&context.public_url(&bot.workspace).file(&found.file))));
        }
        *input.files = files.into();
    }
    Ok(())
}
