//! The routes that the web client calls with its session cookie. The actors implement the accounts.

pub(super) mod assets;
pub(super) mod console;
pub(super) mod cookie;
mod workspaces;

use crate::forwarding::routing_key::RoutingKey;
use crate::request_body::RequestBody;
use crate::{Gateway, HttpResponse, api, page};
use actors_accounts::CookieChange;
use actors_context::Context;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use cookie::Site;
use hyper::{
    Request, StatusCode,
    header::{self, HeaderValue},
};
use serde_json::json;
use std::net::IpAddr;

/// Handles `POST /web/ACTION`. Signing in is origin-checked too, so that another site cannot choose the account.
pub(super) async fn call(
    gateway: &Gateway,
    action: &str,
    request: Request<RequestBody>,
    address: Option<IpAddr>,
) -> HttpResponse {
    if let Some(action) = action.strip_prefix("console/") {
        return Box::pin(console::call(gateway, action, request, address)).await;
    }
    if gateway.node().is_none() {
        return failure(&Failure::named("service_unavailable"));
    }
    let site = Site::of(gateway);
    if !site.is_own_page(request.headers()) {
        return failure(&Failure::named("bad_origin"));
    }
    let headers = request.headers().clone();
    let user_agent = request.headers().get(header::USER_AGENT).map(HeaderValue::as_bytes);
    let user_agent = String::from_utf8_lossy(user_agent.unwrap_or_default()).into_owned();
    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, args| {
        let key = match Box::pin(workspaces::select(context, &site, &headers)).await {
            Ok(key) => key,
            Err(why) => return failure(&why),
        };
        let request = actors_accounts::Request { action, args, key, user_agent: &user_agent, address };
        let answer = match action.strip_prefix("admin/") {
            Some(verb) => Box::pin(administer(context, verb, &request)).await,
            None if action == "workspaces" => {
                let (keys, channel) = (site.session_keys(&headers), request.text("channel"));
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
        let (mut body, change) = match answer {
            Ok(done) => done,
            Err(why) => return failure(&why),
        };
        if action == "info" && has_other_workspaces(gateway).await {
            body.insert("workspace".into(), serde_json::Value::Null);
        }
        if matches!(action, "boot" | "token") && !site.region_origins.is_empty() {
            body.insert("region_origins".into(), site.regions_with_session(&headers).into());
        }
        let workspace = body.get("team").and_then(|team| team["id"].as_str()).unwrap_or_default();
        let session = (request.key.as_ref(), workspace);
        let cookies = Box::pin(workspaces::apply(gateway, context, &site, &headers, change, session)).await;
        body.insert("ok".into(), true.into());
        let mut answer = page::json(StatusCode::OK, &body.into());
        answer.headers_mut().extend(cookies);
        answer
    });
    let answer = Box::pin(answer).await;
    answer.unwrap_or_else(|why| why.finish(failure(&Failure::named(why.error().to_owned()))))
}

/// Returns whether there are several storing regions, which do not have exactly one workspace between them.
async fn has_other_workspaces(gateway: &Gateway) -> bool {
    let Some(forwarder) = gateway.forwarder() else { return false };
    forwarder.workspace_of(RoutingKey::Only).await.is_none()
}

/// Handles `POST /web/admin/VERB`.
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

pub(super) fn failure(failure: &Failure) -> HttpResponse {
    let status = match failure.code.as_ref() {
        "not_signed_in" => StatusCode::UNAUTHORIZED,
        "two_factor_required" | "sso_required" => StatusCode::FORBIDDEN,
        "bad_origin" | "not_allowed" | "not_admin" | "not_owner" => StatusCode::FORBIDDEN,
        "not_found" => StatusCode::NOT_FOUND,
        "ratelimited" => StatusCode::TOO_MANY_REQUESTS,
        "service_unavailable" => StatusCode::SERVICE_UNAVAILABLE,
        // Load balancers repeat a request after a 503, which is safe only if nothing was changed.
        "internal_error" => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::BAD_REQUEST,
    };
    let message = failure.detail.get("message").and_then(|message| message.as_str());
    let message = message.unwrap_or_else(|| actors_accounts::message(&failure.code));
    let mut answer = page::json(status, &json!({ "ok": false, "error": failure.code, "message": message }));
    if matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
        answer.headers_mut().insert(header::RETRY_AFTER, failure.retry_after_ms.div_ceil(1000).max(1).into());
    }
    answer
}
