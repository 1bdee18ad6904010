//! The routes that the web client calls with its session cookie. The actors implement the accounts.

pub(super) mod assets;
pub(super) mod console;
pub(super) mod cookie;
mod workspaces;

use crate::forwarding::routing_key::RoutingKey;
use crate::request_body::RequestBody;
use crate::{Gateway, HttpResponse, api, page, surroundings};
use actors_accounts::CookieChange;
use actors_context::Context;
use actors_model::language::Language;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use cookie::Site;
use hyper::{
    Request, StatusCode,
    header::{self, HeaderValue},
};
use proto::code;
use serde_json::json;
use std::net::IpAddr;

/// The actions that take a secret from someone who is not signed in.
const SIGN_INS: [&str; 4] = ["signin", "challenge/answer", "link/confirm", "invitation/accept"];
/// Their failures that a guess causes.
const WRONG_SECRETS: [&str; 4] =
    [code::INVALID_CREDENTIALS, code::WRONG_CODE, code::INVALID_LINK, code::INVALID_INVITATION];
/// The actions that mail someone who is not signed in. They get the request's language as the argument `locale`.
const ANONYMOUS_MAILS: [&str; 2] = ["password/reset", "invitation/request"];

/// Where a request comes from.
#[derive(Clone, Copy)]
pub(super) struct Client {
    /// Its address, unless that is loopback or a trusted proxy's.
    pub(super) address: Option<IpAddr>,
    /// The same, if the limits per address apply to it.
    pub(super) limited: Option<IpAddr>,
}

/// Handles `POST /web/ACTION`. Signing in is origin-checked too, so that another site cannot choose the account.
pub(super) async fn call(
    gateway: &Gateway,
    action: &str,
    request: Request<RequestBody>,
    client: Client,
) -> HttpResponse {
    if let Some(action) = action.strip_prefix("console/") {
        return Box::pin(console::call(gateway, action, request, client.address)).await;
    }

    let language = page::accepted_language(request.headers());
    if gateway.node().is_none() {
        return failure(language, &Failure::named(code::SERVICE_UNAVAILABLE));
    }
    let site = Site::of(gateway);
    if !site.is_own_page(request.headers()) {
        return failure(language, &Failure::named(code::BAD_ORIGIN));
    }

    let headers = request.headers().clone();
    let user_agent = request.headers().get(header::USER_AGENT).map(HeaderValue::as_bytes);
    let user_agent = String::from_utf8_lossy(user_agent.unwrap_or_default()).into_owned();
    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, mut args| {
        if ANONYMOUS_MAILS.contains(&action) {
            args.insert("locale".into(), language.locale().into());
        }
        let key = match Box::pin(workspaces::select(context, &site, &headers)).await {
            Ok(key) => key,
            Err(why) => return failure(language, &why),
        };

        let request =
            actors_accounts::Request { action, args, key, user_agent: &user_agent, address: client.limited };
        let answer = match action.strip_prefix("admin/") {
            Some(verb) => administer(context, verb, &request).await,
            None if action == "workspaces" => {
                let keys = site.session_keys(&headers);
                let channel = request.text("channel");
                let listed = match gateway.forwarder() {
                    Some(forwarder) => Ok(Box::pin(forwarder.list_sessions(&keys, &channel)).await),
                    None => Box::pin(actors_accounts::overview::workspaces(context, &keys, &channel)).await,
                };
                listed.map(|listed| (listed, CookieChange::Keep))
            }
            None if action.starts_with("sso/") => {
                Box::pin(actors_sso::call(&gateway.0.accounts, context, &request)).await
            }
            None => gateway.0.accounts.call(context, &request).await,
        };
        let (mut body, change) = match answer.inspect_err(|why| log_failed_sign_in(action, why, client)) {
            Ok(done) => done,
            Err(why) => return failure(language, &why),
        };

        if action == "info" && has_other_workspaces(gateway).await {
            body.insert("workspace".into(), serde_json::Value::Null);
        }
        if matches!(action, "boot" | "token") {
            compare_clocks(gateway, &request, &mut body);
            if !site.region_origins.is_empty() {
                body.insert("region_origins".into(), site.regions_with_session(&headers).into());
            }
        }

        let workspace = body.get("team").and_then(|team| team["id"].as_str()).unwrap_or_default();
        let session = (request.key.as_ref(), workspace);
        let cookies = workspaces::apply(gateway, context, &site, &headers, change, session).await;
        body.insert("ok".into(), true.into());
        let mut answer = page::json(StatusCode::OK, &body.into());
        answer.headers_mut().extend(cookies);
        answer
    });

    let answer = Box::pin(answer).await;
    answer.unwrap_or_else(|why| why.finish(failure(language, &Failure::named(why.error().to_owned()))))
}

/// Writes the record that the fail2ban filter in `docs/operating/one-server.md` matches. It has no text from the
/// client, who could otherwise forge a record, or may have typed a password as the name.
fn log_failed_sign_in(action: &str, failure: &Failure, client: Client) {
    let error: &str = &failure.code;
    if SIGN_INS.contains(&action) && WRONG_SECRETS.contains(&error) {
        tracing::info!(client = client.address.map(tracing::field::display), action, error, "sign-in failed");
    }
}

/// Checks the time that a signed-in browser has sent, and adds the node's time to the response.
fn compare_clocks(gateway: &Gateway, request: &actors_accounts::Request<'_>, body: &mut Object) {
    if let Ok(browser_ms) = request.text("clock_ms").parse() {
        let user = body.get("user").and_then(|user| user["id"].as_str()).unwrap_or_default();
        surroundings::check_browser_clock(gateway, user, browser_ms);
        body.insert("clock_ms".into(), (gateway.0.host.now_us() / 1000).into());
    }
}

/// Returns whether there are several storing regions, which do not have exactly one workspace between them.
async fn has_other_workspaces(gateway: &Gateway) -> bool {
    let Some(forwarder) = gateway.forwarder() else { return false };
    forwarder.workspace_of(RoutingKey::Only).await.is_none()
}

/// Handles `POST /web/admin/VERB`.
#[cluster::boxed]
async fn administer(
    context: &Context,
    verb: &str,
    request: &actors_accounts::Request<'_>,
) -> Result<(Object, CookieChange), Failure> {
    let call = actors_accounts::signed_in(context, request).await?;
    let args = request.args.clone().into_iter().collect();
    let result = actors_admin::administrator::run(context, &call.me, verb, args).await?;
    Ok((object(result), CookieChange::Keep))
}

/// Returns the sentence about a failure.
fn explanation(language: Language, failure: &Failure) -> String {
    match failure.detail.get("message").and_then(|message| message.as_str()) {
        None => language.text(actors_accounts::message(&failure.code)).to_owned(),
        Some(_) if failure.code == code::RATELIMITED && language != Language::English => {
            let minutes = (failure.retry_after_ms / 60_000 + 1).to_string();
            language
                .fill("There were too many attempts. Try again in {minutes} min.", &[("minutes", &minutes)])
        }
        Some(message) => language.error(message),
    }
}

pub(super) fn failure(language: Language, failure: &Failure) -> HttpResponse {
    let status = match failure.code.as_ref() {
        code::NOT_SIGNED_IN => StatusCode::UNAUTHORIZED,
        code::TWO_FACTOR_REQUIRED | code::SSO_REQUIRED => StatusCode::FORBIDDEN,
        code::BAD_ORIGIN | code::NOT_ALLOWED | code::NOT_ADMIN | code::NOT_OWNER => StatusCode::FORBIDDEN,
        code::NOT_FOUND => StatusCode::NOT_FOUND,
        code::RATELIMITED => StatusCode::TOO_MANY_REQUESTS,
        code::SERVICE_UNAVAILABLE => StatusCode::SERVICE_UNAVAILABLE,
        // Load balancers repeat a request after a 503, which is safe only if nothing was changed.
        code::INTERNAL_ERROR => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::BAD_REQUEST,
    };
    let message = explanation(language, failure);
    let mut answer = page::json(status, &json!({ "ok": false, "error": failure.code, "message": message }));
    if matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
        answer.headers_mut().insert(header::RETRY_AFTER, failure.retry_after_ms.div_ceil(1000).max(1).into());
    }
    answer
}
