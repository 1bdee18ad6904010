//! The browsers that a user has subscribed to Web Push. Each subscription ends with the session that made it.

use super::{Notifier, directory, logs};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::login::Login;
use actors_store::{READ_ROWS_MAX, StoreError};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, PushDevice};

/// Maximum number of subscriptions per user. A further one removes the oldest.
const DEVICES_MAX: usize = 10;
/// Maximum length of an endpoint, in bytes.
const ENDPOINT_BYTES_MAX: usize = 2048;
const INVALID: Refusal = Refusal::Named(code::INVALID_SUBSCRIPTION);

/// Stores a subscription, whose keys are in URL-safe Base64. Refusals: `push_disabled`, `invalid_subscription`.
#[cluster::boxed]
pub async fn subscribe(
    context: &Context,
    login: &Login,
    endpoint: &str,
    public_key: &str,
    auth: &str,
) -> Result<(), Refusal> {
    let pusher = Notifier::of(context).and_then(|notifier| notifier.0.settings.pusher.clone());
    let pusher = pusher.ok_or(Refusal::Named(code::PUSH_DISABLED))?;

    let decode = |text: &str| BASE64.decode(text.trim_end_matches('=')).map_err(|_| INVALID);
    let public_key = decode(public_key)?;
    let auth = decode(auth)?;
    let session = login.token_hash.clone();
    let device = PushDevice { endpoint: endpoint.to_owned(), public_key, auth, session };
    if endpoint.len() > ENDPOINT_BYTES_MAX || !pusher.is_valid(&device) {
        return Err(INVALID);
    }

    let log = logs::user_log(&login.workspace, &login.user);
    let id = logs::short_hash(endpoint);
    logs::put(context, &log, &id, What::PushDevice(device), PutCondition::Either).await?;

    let mut devices = list(context, &login.workspace, &login.user).await?;
    devices.sort_by_key(|(_, item)| item.updated_us);
    devices.truncate(devices.len().saturating_sub(DEVICES_MAX));
    for (id, _) in devices {
        logs::remove(context, &log, ItemKind::PushDevice, &id).await?;
        count_removal("limit");
    }

    directory::refresh(context, &login.workspace, &login.user).await.map(drop)
}

/// Removes a subscription, if it exists.
#[cluster::boxed]
pub async fn unsubscribe(context: &Context, login: &Login, endpoint: &str) -> Result<(), Refusal> {
    remove(context, &login.workspace, &login.user, &logs::short_hash(endpoint)).await
}

/// Returns a user's subscriptions by id.
pub async fn list(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<Vec<(String, ItemRow)>, StoreError> {
    let log = logs::user_log(workspace, user);
    Ok(context.store.items(&log, ItemKind::PushDevice, None, READ_ROWS_MAX).await?.rows)
}

/// Removes a subscription by its id.
pub(super) async fn remove(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
    id: &str,
) -> Result<(), Refusal> {
    logs::remove(context, &logs::user_log(workspace, user), ItemKind::PushDevice, id).await?;
    directory::refresh(context, workspace, user).await.map(drop)
}

pub(super) fn count_removal(cause: &'static str) {
    metrics::counter!("waggle_push_subscriptions_removed_total", "cause" => cause).increment(1);
}

/// Returns a subscription if it exists and its session is valid. Otherwise removes what is left of it.
pub(super) async fn find(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
    id: &str,
) -> Result<Option<PushDevice>, Refusal> {
    let item = context.item(&logs::user_log(workspace, user), ItemKind::PushDevice, id).await?;
    if let Some(What::PushDevice(device)) = item {
        let is_issued = context.store.token(&device.session).await?.is_some_and(|token| !token.revoked);
        let log = Context::user(workspace, user);
        let name = format!("session:{}", device.session);
        let session = context.store.item(&log, ItemKind::Credential, &name).await?.and_then(|item| item.what);
        let now_us = context.router.clock().trusted_us();
        if is_issued && matches!(session, Some(What::Credential(own)) if own.until_us > now_us) {
            return Ok(Some(device));
        }
        count_removal("signed_out");
    }
    remove(context, workspace, user, id).await.map(|()| None)
}
