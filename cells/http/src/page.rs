//! The gateway's own pages, for users, health probes and Prometheus.

use crate::{Gateway, HttpResponse, Phase, ResponseExt, full_body};
use actors_model::language::Language;
use bytes::Bytes;
use hyper::{HeaderMap, Response, StatusCode, header};
use proto::code;

/// The pages contain only text, so the policy allows nothing else.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";
/// The content type of Prometheus's text format.
pub(super) const METRICS_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Builds a response with a body.
pub(super) fn answer(status: StatusCode, kind: &'static str, body: impl Into<Bytes>) -> HttpResponse {
    Response::new(full_body(body))
        .with_status(status)
        .with_header(header::CONTENT_TYPE, kind)
        .with_header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
}

/// Builds a JSON response.
pub(super) fn json(status: StatusCode, body: &serde_json::Value) -> HttpResponse {
    answer(status, "application/json; charset=utf-8", actors_slack::json::stored::to_text(body))
}

/// Builds an HTTP-level refusal with an error code and an optional `Retry-After` delay in seconds.
pub fn refusal(status: StatusCode, error: &str, retry_after_s: Option<u32>) -> HttpResponse {
    let mut answer = json(status, &serde_json::json!({ "ok": false, "error": error }));
    if let Some(seconds) = retry_after_s {
        answer.headers_mut().insert(header::RETRY_AFTER, seconds.into());
    }
    answer
}

/// Refuses a request whose method is not among the `allowed` ones.
pub(super) fn wrong_method(allowed: &'static str) -> HttpResponse {
    refusal(StatusCode::METHOD_NOT_ALLOWED, code::METHOD_NOT_ALLOWED, None)
        .with_header(header::ALLOW, allowed)
}

/// Returns the language that a request asks for.
pub(super) fn accepted_language(headers: &HeaderMap) -> Language {
    let accepted = headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
    Language::accepted(accepted.unwrap_or_default())
}

/// Builds a page of text and forms. `title` and `text` are HTML in that language: see [`escaped`].
pub(super) fn html(language: Language, title: &str, text: &str) -> HttpResponse {
    let tag = language.tag();
    let body = format!(
        "<!doctype html><html lang=\"{tag}\"><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width\"><title>{title}</title>\
         <style>body{{font:16px/1.5 sans-serif;margin:10vh auto;max-width:40em;padding:0 1em}}\
         .rehearsal{{position:fixed;top:0;margin:0;padding:0 .5em;background:#fc0}}</style>\
         <h1>{title}</h1>{text}</html>\n"
    );
    answer(StatusCode::OK, "text/html; charset=utf-8", body)
        .with_header(header::CONTENT_SECURITY_POLICY, POLICY)
        .with_header(header::REFERRER_POLICY, "no-referrer")
        .with_header(header::VARY, "accept-language")
}

/// Escapes text for use in HTML, including attribute values.
pub(super) fn escaped(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            '"' => html.push_str("&quot;"),
            '\'' => html.push_str("&#39;"),
            c => html.push(c),
        }
    }
    html
}

/// `/healthz`: the liveness probe.
pub(super) fn health() -> HttpResponse {
    answer(StatusCode::OK, "text/plain; charset=utf-8", "ok\n")
}

impl Gateway {
    /// `/readyz`.
    pub(super) fn ready(&self) -> HttpResponse {
        let is_drained = self.node().is_some_and(|node| node.gateway.relocations().is_drained());
        let obstacle = self.node().and_then(|node| node.unready());
        let reason = match self.phase() {
            Phase::Ready if is_drained => "drained",
            Phase::Ready => match &obstacle {
                Some(obstacle) => obstacle.reason(),
                None => return json(StatusCode::OK, &serde_json::json!({ "ready": true })),
            },
            phase => phase.name(),
        };
        let mut body = serde_json::json!({ "ready": false, "reason": reason });
        if let Some(obstacle) = obstacle {
            body["cause"] = obstacle.cause().into();
        }
        json(StatusCode::SERVICE_UNAVAILABLE, &body)
    }
    /// `/metrics`, unless it has a private address.
    pub(super) fn metrics(&self) -> HttpResponse {
        if !self.0.config.metrics_listen.is_empty() {
            return refusal(StatusCode::NOT_FOUND, code::NOT_FOUND, None);
        }
        answer(StatusCode::OK, METRICS_TYPE, (self.0.metrics)())
    }
}
