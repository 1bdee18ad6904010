//! Dispatches a Web API request: looks up the method, authenticates the caller, checks limits and runs the handler.

use crate::methods::{self, ignored};
use actors_access::{auth, session_key};
use actors_api::method::{Method, MethodHandler};
use actors_api::{ApiResult, Call, Request, Response, add_warnings, args, respond};
use actors_context::Context;
use actors_context::changes;
use actors_slack::failure::Failure;
use proto::code;
use proto::refusal::Refusal;
use proto::v1::TokenKind;

/// Handles one call.
#[cluster::boxed]
pub async fn call(context: &Context, request: Request) -> Response {
    let method = methods::find(&request.method);
    let mut scopes = None;
    let answer = match method {
        None => Err(Failure::named(code::UNKNOWN_METHOD).with("req_method", request.method.as_str())),
        Some(method) => match changes::track(run(context, method, &request, &mut scopes)).await {
            // The call has already changed something, so its failure must not suggest that it had no effect.
            (Err(failure), true) if failure.is_retryable() => Err(Refusal::Unknown.into()),
            (answer, _) => answer,
        },
    };

    let error = answer.as_ref().err().map_or("", |failure| &failure.code);
    let name = method.map_or("unknown", |method| method.name);
    let ok = if error.is_empty() { "true" } else { "false" };
    metrics::counter!("waggle_api_calls_total", "method" => name, "ok" => ok).increment(1);
    if matches!(error, code::SERVICE_UNAVAILABLE | code::INTERNAL_ERROR) {
        metrics::counter!("waggle_api_failures_total").increment(1);
    }
    tracing::debug!(request_id = %request.request_id, method = name, error, "api call");

    let mut response = respond(answer, &request.request_id);
    if let Some(method) = method {
        response.headers.push(("X-Accepted-OAuth-Scopes", method.scopes.join(",")));
    }
    if let Some(scopes) = scopes {
        response.headers.push(("X-OAuth-Scopes", scopes));
    }
    response
}

/// Checks the caller and the arguments, and runs the handler. Sets `scopes` once the caller is authenticated.
async fn run(
    context: &Context,
    method: &Method,
    request: &Request,
    scopes: &mut Option<String>,
) -> ApiResult {
    let handler = match method.run {
        MethodHandler::Open(handler) => {
            let response = handler(context, &request.args).await?;
            return Ok(add_warnings(response, &ignored::warnings(method.name, &request.args, None)));
        }
        MethodHandler::Known(handler) => handler,
    };
    let token = request.bearer.clone().or_else(|| args::text(&request.args, "token"));
    let token = token.ok_or_else(|| Failure::named(code::NOT_AUTHED))?;
    let me = auth::identify(context, &token).await?;
    *scopes = Some(me.login.scopes.joined());
    if token.starts_with(session_key::TOKEN_PREFIX) {
        context.rates.web_client(&me.login)?;
    } else {
        context.rates.call(method, &me.login, args::text(&request.args, "channel").as_deref())?;
    }
    if me.kind == TokenKind::App && !method.apps {
        return Err(Failure::named(code::NOT_ALLOWED_TOKEN_TYPE));
    }
    let mut call = Call::new(context, me, request.args.clone()).with_verbatim_json();
    if let Some(key) = &request.key {
        let caller = format!("{}/{}", call.workspace(), call.user());
        call.context = context
            .with_idempotency_key((&caller, method.name), &request.args, key)
            .map_err(Refusal::from)?;
    }
    if let Some(first) = method.scopes.first()
        && !method.scopes.iter().any(|scope| call.has(scope))
    {
        return Err(Failure::scope(first, &call.me.login.scopes));
    }
    for name in method.required {
        args::required(&call.args, name)?;
    }
    ignored::check_filters(method.name, &call.args)?;

    let response = call.run_until_known(method.name, || handler(&call)).await?;
    for (code, message) in ignored::warnings(method.name, &call.args, Some(call.workspace())) {
        call.advise(code, message);
    }
    Ok(call.with_warnings(response))
}
