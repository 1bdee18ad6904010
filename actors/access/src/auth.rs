//! Token creation, hashing and lookup. A token's text is shown once and never stored; the store holds only its SHA-256.

use crate::session_key::{self, SessionKey};
use actors_channel::views::STALE_MAX;
use actors_context::Context;
use actors_context::dormancy::Dormancy;
use actors_context::identity_cache::IdentityCache;
use actors_context::resume_cache::{ResumePosition, ResumeState};
use actors_model::access;
use actors_model::login::{Login, app_id, refusal};
use actors_model::scopes::Scopes;
use actors_store::{LoginSnapshot, MembershipSnapshot};
use proto::code;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{TokenKind, TokenRow, UserRow};
use sha2::{Digest, Sha256};

/// Maximum length of a token, in bytes. A longer one is rejected without hashing.
pub(crate) const TOKEN_BYTES_MAX: usize = 256;
/// Number of random bytes in a token.
const TOKEN_RANDOM_BYTES: usize = 24;
/// Length of a webhook's token (Slack's value). That many letters and digits hold 142 random bits.
const WEBHOOK_TOKEN_CHARS: usize = 24;

/// The refusal for an unknown token.
pub(crate) const INVALID_AUTH: Refusal = Refusal::Named(code::INVALID_AUTH);
/// The refusal for a revoked token.
pub const REVOKED: Refusal = Refusal::Named(code::TOKEN_REVOKED);

/// An authenticated caller.
#[derive(Debug, Clone, PartialEq)]
pub struct Identity {
    /// The tenant, user and scopes.
    pub login: Login,
    /// The kind of token: user, bot or app.
    pub kind: TokenKind,
    /// The user's current row in the workspace.
    pub user: UserRow,
}

impl Identity {
    /// Returns the caller as the access policy sees them.
    pub fn actor(&self) -> access::Actor {
        access::Actor::of(&self.user)
    }
}

/// Returns a new token and its hash. Show the token only to its owner; commands carry only the hash.
pub fn new_token(context: &Context, kind: TokenKind) -> (String, String) {
    let token = format!("{}{}", prefix(kind), secret::<TOKEN_RANDOM_BYTES>(context));
    let hash = hash(&token);
    (token, hash)
}

/// Like [`new_token`], for a webhook's URL. The token has only letters and digits, because senders check that shape.
pub fn new_webhook_token(context: &Context) -> (String, String) {
    const ALPHABET: &[u8] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    let draw = |_| char::from(ALPHABET[context.host.entropy().below(ALPHABET.len() as u64) as usize]);
    let token: String = (0..WEBHOOK_TOKEN_CHARS).map(draw).collect();
    let hash = hash(&token);
    (token, hash)
}

fn is_webhook_token(token: &str) -> bool {
    token.len() == WEBHOOK_TOKEN_CHARS && token.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

/// Returns the hex SHA-256 of a token, which is its key in the store. Lookups compare hashes and never secrets, so
/// their timing reveals nothing about a token.
pub fn hash(token: &str) -> String {
    hex::encode(Sha256::digest(token.as_bytes()))
}

/// The scope that a token needs to open a socket.
const SOCKET_SCOPE: &str = "rtm:stream";

/// Authenticates a token. Refusals: `not_authed` (no token), `invalid_auth` (unknown token), `token_revoked`,
/// `token_expired`, `account_inactive`. A valid token may come from the [`IdentityCache`].
#[cluster::boxed]
pub async fn identify(context: &Context, token: &str) -> Result<Identity, Refusal> {
    identify_by_hash(context, hash_of(context, token)?).await
}

/// Like [`identify`], for a browser's cookie.
#[cluster::boxed]
pub async fn identify_session(context: &Context, key: &SessionKey) -> Result<Identity, Refusal> {
    identify_by_hash(context, key.unexpired_hash(context.host.now_us())?).await
}

async fn identify_by_hash(context: &Context, hash: String) -> Result<Identity, Refusal> {
    let cache = IdentityCache::of(&context.router);
    let mut read_at = context.host.monotonic();
    if let Some((row, user)) = cache.as_ref().and_then(|cache| cache.find(&hash)) {
        return identity(hash, row, Some(user))
            .inspect(|me| Dormancy::of(context).record_use(&me.login.workspace));
    }

    let mut row = None;
    let mut found = None;
    if let Some((workspace, user)) = cache.as_ref().and_then(|cache| cache.bearer(&hash)) {
        (row, found) = Box::pin(context.views().identity(&workspace, &user, &hash)).await.map_err(refusal)?;
    }
    // Rows from the cache of views may already be this old.
    if row.is_some() || found.is_some() {
        read_at = read_at.saturating_sub(STALE_MAX);
    }
    if row.is_none() {
        row = context.store.token(&hash).await.map_err(refusal)?;
    }

    let row = row.ok_or(INVALID_AUTH)?;
    check_home(context, &row.workspace).await?;
    let (workspace, user) = bearer(&row)?;
    Dormancy::of(context).record_use(&workspace);
    if found.is_none() {
        found = context.store.user(&workspace, &user).await.map_err(refusal)?;
    }

    let me = identity(hash.clone(), row.clone(), found)?;
    if let Some(cache) = cache {
        cache.offer(hash, Context::user(&workspace, &user), (row, me.user.clone()), read_at);
    }
    Ok(me)
}

/// Refuses, as unavailable, unless this region is the workspace's home. A standby's rows may lack a revocation.
async fn check_home(context: &Context, workspace: &str) -> Result<(), Refusal> {
    if context.router.has_homes() {
        let workspace = WorkspaceId::parse(workspace).map_err(|_| INVALID_AUTH)?;
        context.router.require_home(&workspace).await.map_err(refusal)?;
    }
    Ok(())
}

/// Checks a token's format and returns the hash under which its row is stored.
pub fn hash_of(context: &Context, token: &str) -> Result<String, Refusal> {
    if token.is_empty() {
        return Err(Refusal::Named(code::NOT_AUTHED));
    }
    if token.starts_with(session_key::TOKEN_PREFIX) && token.len() <= TOKEN_BYTES_MAX {
        return session_key::verify(context, token);
    }
    let has_prefix = ["xoxb-", "xoxp-", "xapp-"].iter().any(|prefix| token.starts_with(prefix));
    let is_well_formed = (has_prefix && token.len() <= TOKEN_BYTES_MAX) || is_webhook_token(token);
    if is_well_formed { Ok(hash(token)) } else { Err(INVALID_AUTH) }
}

/// Returns the workspace and user of a token, unless it is revoked.
fn bearer(row: &TokenRow) -> Result<(WorkspaceId, UserId), Refusal> {
    if is_revoked(row) {
        return Err(REVOKED);
    }
    let ids = (WorkspaceId::parse(&row.workspace), UserId::parse(&row.user));
    if let (Ok(workspace), Ok(user)) = ids { Ok((workspace, user)) } else { Err(INVALID_AUTH) }
}

/// Builds an identity from the rows of a token and its user.
fn identity(hash: String, row: TokenRow, found: Option<UserRow>) -> Result<Identity, Refusal> {
    let (workspace, user) = bearer(&row)?;
    let found = found.ok_or(INVALID_AUTH)?;
    access::may_use_credential(&found, row.created_us)?;
    let kind = row.kind();
    let bot_id = found.bot_id.clone();
    let app_id = app_id(&found);
    let scopes = Scopes::of(kind, row.scopes);
    let batches_presence = false;
    let is_guest = found.guest;
    let login =
        Login { workspace, user, token_hash: hash, scopes, bot_id, app_id, batches_presence, is_guest };
    Ok(Identity { login, kind, user: found })
}

/// Authenticates a token for a socket, which may do everything that its user may. Refusals: those of [`identify`], and
/// `missing_scope`.
///
/// A recent login is served from the resume cache, and a new one is added to it. A cached login may be stale, so the
/// session revalidates it after subscribing to the user's log and before admitting the client.
pub async fn login_by_token(context: &Context, token: &str) -> Result<Login, Refusal> {
    Ok(login_with_source(context, token).await?.0)
}

/// Where a login was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginSource {
    /// In the store, just now. The state in the resume cache is therefore recent.
    Store,
    /// Anywhere else.
    Earlier,
}

/// Like [`login_by_token`], and also returns where the login was found.
#[cluster::boxed]
pub async fn login_with_source(context: &Context, token: &str) -> Result<(Login, LoginSource), Refusal> {
    let hash = hash_of(context, token)?;
    if let Some(cached) = context.resume_cache.find(&hash)
        && !context.router.is_known_elsewhere(&cached.login.workspace)
    {
        return Ok((cached.login.clone(), LoginSource::Earlier));
    }
    let LoginSnapshot { token, user, own, stays } =
        context.logins.look_up(hash.clone()).await.map_err(refusal)?.ok_or(INVALID_AUTH)?;
    check_home(context, &token.workspace).await?;
    let login = identity(hash, token, user)?.login;
    Dormancy::of(context).record_use(&login.workspace);
    if !login.scopes.has(SOCKET_SCOPE) {
        return Err(Refusal::Named(code::MISSING_SCOPE));
    }
    if !stays.more {
        let position =
            |(channel, MembershipSnapshot { since, tail }): (ConversationId, MembershipSnapshot)| {
                ResumePosition { channel: channel.into(), since: since.saturating_sub(1), cursor: tail }
            };
        let positions = stays.rows.into_iter().map(position).collect();
        context.resume_cache.insert(ResumeState { login: login.clone(), own, places: positions });
    }
    Ok((login, LoginSource::Store))
}

/// Checks that a login's token is still valid and its user not deactivated. A session that only now subscribes to the
/// user's log would miss an earlier revocation. Refusals: `token_revoked`, and store errors. Returns whether the user
/// is a guest now.
pub async fn revalidate(context: &Context, login: &Login) -> Result<bool, Refusal> {
    check_home(context, login.workspace.as_str()).await?;
    if login.token_hash.is_empty() {
        return Ok(login.is_guest);
    }
    let token = context.store.token(&login.token_hash);
    let user = context.store.user(&login.workspace, &login.user);
    let (token, user) = futures::future::try_join(token, user).await.map_err(refusal)?;
    check_rows(token, user)
}

/// Like [`revalidate`], also for a login without a token, and returns whether the user is a guest now. The read is
/// batched with other login lookups, because all of a node's sessions may need it at once.
#[cluster::boxed]
pub async fn confirm(context: &Context, login: &Login) -> Result<bool, Refusal> {
    check_home(context, login.workspace.as_str()).await?;
    let snapshot = match login.token_hash.as_str() {
        "" => None,
        hash => context.logins.look_up(hash.to_owned()).await.map_err(refusal)?,
    };
    match snapshot {
        Some(LoginSnapshot { token, user, .. }) => check_rows(Some(token), user),
        None => check_rows(None, context.store.user(&login.workspace, &login.user).await.map_err(refusal)?),
    }
}

fn check_rows(token: Option<TokenRow>, user: Option<UserRow>) -> Result<bool, Refusal> {
    let is_guest = user.as_ref().is_some_and(|user| user.guest);
    let issued_us = token.as_ref().map_or(u64::MAX, |token| token.created_us);
    let is_withdrawn = user.is_some_and(|user| access::may_use_credential(&user, issued_us).is_err());
    if is_withdrawn || token.as_ref().is_some_and(is_revoked) { Err(REVOKED) } else { Ok(is_guest) }
}

/// Returns a user as the access policy sees them now, or `None` if there is no such user.
#[cluster::boxed]
pub async fn actor(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<Option<access::Actor>, actors_store::StoreError> {
    Ok(context.store.user(workspace, user).await?.as_ref().map(access::Actor::of))
}

fn is_revoked(row: &TokenRow) -> bool {
    row.revoked && !cluster::planted!(RevokedLogsIn)
}

fn prefix(kind: TokenKind) -> &'static str {
    match kind {
        TokenKind::Bot => "xoxb-",
        TokenKind::App => "xapp-",
        _ => "xoxp-",
    }
}

/// Returns a secret of `BYTES` random bytes, in hexadecimal.
pub fn secret<const BYTES: usize>(context: &Context) -> String {
    let mut random = [0; BYTES];
    context.host.entropy().fill(&mut random);
    hex::encode(random)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::login::app_id;

    #[test]
    fn a_hash_is_the_published_sha256_of_the_token() {
        // NIST's test vector for "abc".
        assert_eq!(hash("abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    }

    #[test]
    fn an_app_without_an_id_takes_its_bots() {
        let bot = UserRow { bot_id: "B01".into(), ..UserRow::default() };
        assert_eq!(app_id(&bot), "A01");
        assert_eq!(app_id(&UserRow { app_id: "A77".into(), ..bot }), "A77");
        assert_eq!(app_id(&UserRow::default()), "");
    }
}
