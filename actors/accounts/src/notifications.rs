//! The web client's calls about notifications. They need its session, with which a push subscription ends.

use crate::args;
use actors_api::thread_subscription::Subscription;
use actors_api::{ApiResult, Call, access};
use actors_notifications::{Notifier, account, devices};
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use serde_json::json;

/// The start of these calls' actions.
pub(crate) const PREFIX: &str = "notifications/";

/// Handles one call.
pub(crate) async fn call(call: &Call, action: &str) -> ApiResult {
    let args = args::Subscription::parse(&call.args);
    let context = &call.context;
    let login = &call.me.login;
    match action.trim_start_matches(PREFIX) {
        "info" => return info(call).await,
        "thread" => return thread(call).await,
        "subscribe" => {
            devices::subscribe(context, login, &args.endpoint, &args.p256dh, &args.auth).await?;
        }
        "unsubscribe" => devices::unsubscribe(context, login, &args.endpoint).await?,
        _ => return Err(Failure::named(code::NOT_FOUND)),
    }
    Ok(Object::new())
}

/// Describes the means by which the server can notify the caller.
#[cluster::boxed]
async fn info(call: &Call) -> ApiResult {
    let notifier = Notifier::of(&call.context).ok_or_else(|| Failure::named(code::SERVICE_UNAVAILABLE))?;
    let push_key = notifier.push_key_of(call.workspace()).await?;
    let devices = devices::list(&call.context, call.workspace(), call.user()).await?.len();
    // A browser needs the key to subscribe, so a damaged address must not fail this call.
    let address =
        account::address_if_intact(&call.context, (call.workspace(), call.user()), &call.me.user).await?;
    let email = if call.me.user.email.is_empty() { String::new() } else { address.unwrap_or_default().text };
    Ok(json::object(json!({
        "has_mail": notifier.has_mail(),
        "email": email,
        "push_key": push_key,
        "devices": devices,
    })))
}

/// Returns whether the caller follows a thread, and where its unread replies start.
#[cluster::boxed]
async fn thread(call: &Call) -> ApiResult {
    let args = args::Thread::parse(&call.args);
    let conversation = access::channel(call, args.channel.get()?).await?;
    access::require_readable(call, &conversation)?;
    let thread_us = args.thread_ts.get(code::THREAD_NOT_FOUND)?.unwrap_or(0);
    let subscription = Subscription::read(call, &conversation.id, thread_us, args.with_unread.get()?).await?;
    Ok(json::object(json!(subscription)))
}
