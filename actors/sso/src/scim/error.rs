//! SCIM's errors (RFC 7644, 3.12).

use super::Response;
use actors_slack::failure::Failure;
use actors_store::StoreError;
use proto::code;
use proto::refusal::Refusal;
use serde_json::json;

#[derive(Debug)]
pub(super) struct Error {
    pub(super) status: u16,
    scim_type: Option<&'static str>,
    detail: String,
}

impl Error {
    pub(super) fn new(status: u16, detail: impl Into<String>) -> Self {
        Self { status, scim_type: None, detail: detail.into() }
    }

    pub(super) fn invalid(scim_type: &'static str, detail: impl Into<String>) -> Self {
        Self { scim_type: Some(scim_type), ..Self::new(400, detail) }
    }

    pub(super) fn value(detail: impl Into<String>) -> Self {
        Self::invalid("invalidValue", detail)
    }

    pub(super) fn taken(attribute: &str) -> Self {
        let detail = format!("This {attribute} is already in use in the workspace.");
        Self { scim_type: Some("uniqueness"), ..Self::new(409, detail) }
    }

    /// Adds a sentence to the explanation.
    pub(super) fn and(self, sentence: &str) -> Self {
        Self { detail: format!("{} {sentence}", self.detail), ..self }
    }

    pub(super) fn not_found() -> Self {
        Self::new(404, "There is no such resource.")
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure.code.as_ref() {
            code::EMAIL_TAKEN => Self::taken("email address"),
            code::LAST_OWNER => Self::invalid(
                "mutability",
                "The workspace's last owner cannot be deactivated. Make another person an owner first.",
            ),
            code::RATELIMITED => Self::new(429, "The workspace is busy. Repeat the request in a moment."),
            code::INTERNAL_ERROR => Self::new(500, "The request may have taken effect in part. Repeat it."),
            _ if failure.is_retryable() => {
                Self::new(503, "The server is unavailable. Repeat the request later.")
            }
            code => Self::value(format!("The workspace refused the change: {code}.")),
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Failure::from(refusal).into()
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        Failure::from(error).into()
    }
}

impl From<Error> for Response {
    fn from(Error { status, scim_type, detail }: Error) -> Self {
        let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
        let mut body = json!({ "schemas": schemas, "status": status.to_string(), "detail": detail });
        if let Some(scim_type) = scim_type {
            body["scimType"] = scim_type.into();
        }
        Self { status, body }
    }
}
