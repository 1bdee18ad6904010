//! The failure of a Web API call: Slack's error code and any further details.

use actors_model::scopes::Scopes;
use actors_store::StoreError;
use proto::code;
use proto::refusal::Refusal;
use serde_json::{Map, Value, json};
use std::borrow::Cow;

/// The reason a method failed. It is sent as HTTP 200 with `ok: false`, except for `ratelimited`, which is HTTP 429.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{code}")]
pub struct Failure {
    /// Slack's error code.
    pub code: Cow<'static, str>,
    /// Additional fields of the response.
    pub detail: Map<String, Value>,
    /// The delay before a retry; 0 unless `ratelimited`.
    pub retry_after_ms: u32,
}

impl Failure {
    /// Creates a failure with only an error code.
    pub fn named(code: impl Into<Cow<'static, str>>) -> Self {
        Self { code: code.into(), detail: Map::new(), retry_after_ms: 0 }
    }
    /// Adds a field to the response.
    pub fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.detail.insert(key.to_owned(), value.into());
        self
    }
    /// Returns `invalid_arguments` with a message that names the argument and the reason, in the format that Slack's
    /// SDKs log.
    pub fn argument(name: &str, why: &str) -> Self {
        let line = format!("[ERROR] {why} [json-pointer:/{name}]");
        Self::named(code::INVALID_ARGUMENTS).with("response_metadata", json!({ "messages": [line] }))
    }
    /// Returns `invalid_arguments` for a missing argument.
    pub fn missing(name: &str) -> Self {
        let line = format!("[ERROR] missing required field: {name}");
        Self::named(code::INVALID_ARGUMENTS).with("response_metadata", json!({ "messages": [line] }))
    }
    /// Returns a failure with one message per validation error, in the format that Slack's SDKs log.
    pub fn validation(code: &'static str, faults: &[String]) -> Self {
        let lines: Vec<String> = faults.iter().map(|fault| format!("[ERROR] {fault}")).collect();
        Self::named(code).with("errors", faults).with("response_metadata", json!({ "messages": lines }))
    }
    /// Returns `missing_scope` with the needed scope and the token's scopes.
    pub fn scope(needed: &str, provided: &Scopes) -> Self {
        Self::named(code::MISSING_SCOPE).with("needed", needed).with("provided", provided.joined())
    }
    /// Returns whether the failure is temporary and means that nothing was applied.
    pub fn is_retryable(&self) -> bool {
        let for_now = [Refusal::Busy { retry_after_ms: 0 }, Refusal::Unavailable(String::new())];
        for_now.iter().any(|refusal| refusal.code() == self.code)
    }
    /// Returns `channel_not_found`, which also hides conversations that the caller may not know about.
    pub fn channel_not_found() -> Self {
        Self::named(code::CHANNEL_NOT_FOUND)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let retry_after_ms = match &refusal {
            Refusal::Busy { retry_after_ms } => *retry_after_ms,
            _ => 0,
        };
        let failure = Self { retry_after_ms, ..Self::named(refusal.code()) };
        match &refusal {
            // The texts of other causes can name stored rows.
            Refusal::Unavailable(why) if why.starts_with(&StoreError::Full(String::new()).to_string()) => {
                failure.with("response_metadata", json!({ "messages": [format!("[ERROR] {why}")] }))
            }
            _ => failure,
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        actors_model::login::refusal(error).into()
    }
}
