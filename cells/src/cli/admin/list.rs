//! The `list` commands, whose results can span several responses.

use crate::cli::request::request_or_exit_code;
use cells_operator::Request;
use serde_json::Value;
use std::{path::PathBuf, process::ExitCode};

/// Sends a request. While the result names a `next` page, requests that page too and joins the lists.
pub(super) fn request_all_pages(node: Option<PathBuf>, mut request: Request) -> Result<Value, ExitCode> {
    let mut result = request_or_exit_code(node.clone(), &request)?;
    while let Some(next) = result.as_object_mut().and_then(|fields| fields.remove("next")) {
        request.args["after"] = next;
        let Value::Object(page) = request_or_exit_code(node.clone(), &request)? else { break };
        for (name, value) in page {
            match (&mut result[&name], value) {
                (Value::Array(rows), Value::Array(more)) => rows.extend(more),
                (field, value) => *field = value,
            }
        }
    }
    Ok(result)
}
