//! Lists a workspace's users, channels and tokens. Each response is one page. If more follow, `next` holds the value
//! for the next request's `after`.

use crate::{AdminError, AdminRequest, find};
use actors_model::access::may_use_credential;
use actors_model::scopes::Scopes;
use actors_store::ListPage;
use proto::id::UserId;
use proto::v1::{ConversationKind, ConversationRow, TokenKind, UserRow};
use serde_json::{Value, json};
use std::str::FromStr;

/// Number of rows read for one page. A full page fits the operator socket's line limit.
const PAGE_ROWS: usize = 250;
/// A token's id is this prefix and the first digits of its hash. It cannot be used to authenticate.
const TOKEN_ID_PREFIX: &str = "id-";
const TOKEN_ID_DIGITS: usize = 16;

/// Lists users and bots, including deactivated ones.
pub(super) async fn users(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    let page = admin.context.store.users(&workspace, after(admin)?, PAGE_ROWS).await?;
    let rows = page.rows.iter().map(|(id, row)| {
        json!({
            "id": id.as_str(), "name": row.name, "real_name": row.real_name, "email": row.email,
            "role": role(row), "deactivated": row.deactivated,
        })
    });
    Ok(response("users", rows.collect(), &page))
}

pub(super) fn role(user: &UserRow) -> &'static str {
    let roles = [(user.bot, "bot"), (user.guest, "guest"), (user.admin, "admin")];
    roles.into_iter().find(|(has, _)| *has).map_or("member", |(_, role)| role)
}

/// Lists public and private channels, including archived ones. Direct conversations are omitted.
pub(super) async fn channels(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    let page = admin.context.store.conversations(&workspace, after(admin)?, PAGE_ROWS).await?;
    let is_channel =
        |row: &ConversationRow| matches!(row.kind(), ConversationKind::Public | ConversationKind::Private);
    let rows = page.rows.iter().filter(|(_, row)| is_channel(row)).map(|(id, row)| {
        json!({
            "id": id.as_str(), "name": row.name, "private": row.kind() == ConversationKind::Private,
            "archived": row.archived, "members": row.members,
        })
    });
    Ok(response("channels", rows.collect(), &page))
}

/// Lists the tokens of a workspace or of one user, including revoked ones. The store holds no secrets.
pub(super) async fn tokens(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (store, workspace) = (&admin.context.store, admin.workspace().await?);
    let only = match admin.optional("user")?.as_str() {
        "" => None,
        name => Some(find::user(admin.context, &workspace, name).await?),
    };
    let page = store.tokens(after(admin)?, PAGE_ROWS).await?;
    let mut rows = Vec::new();
    for (hash, row) in page.rows.iter().filter(|(_, row)| row.workspace == workspace.as_str()) {
        let Ok(user) = UserId::parse(&row.user) else { continue };
        if only.as_ref().is_some_and(|only| *only != user) {
            continue;
        }
        let scopes = match Scopes::of(row.kind(), row.scopes.clone()) {
            Scopes::Default(_) => "default".to_owned(),
            named => named.joined(),
        };
        let kind = match row.kind() {
            TokenKind::Bot => "bot",
            TokenKind::App => "app",
            _ => "user",
        };
        let owner = store.user(&workspace, &user).await?.unwrap_or_default();
        let is_revoked = row.revoked || may_use_credential(&owner, row.created_us).is_err();
        rows.push(json!({
            "id": token_id(hash),
            "name": owner.name,
            "user": user.as_str(), "kind": kind, "scopes": scopes,
            "created": row.created_us / 1_000_000, "revoked": is_revoked,
        }));
    }
    Ok(response("tokens", rows, &page))
}

/// Returns the id of the token with this hash.
pub(super) fn token_id(hash: &str) -> String {
    format!("{TOKEN_ID_PREFIX}{}", hash.get(..TOKEN_ID_DIGITS).unwrap_or(hash))
}

/// Returns a token's hash if the `token` argument is its id.
pub(super) async fn hash_of_id(admin: &AdminRequest<'_>) -> Result<Option<String>, AdminError> {
    let id = admin.required("token")?;
    let digits = id.strip_prefix(TOKEN_ID_PREFIX).filter(|digits| digits.len() == TOKEN_ID_DIGITS);
    let Some(digits) = digits else { return Ok(None) };
    let page = admin.context.store.tokens(Some(digits.to_owned()), 1).await?;
    Ok(page.rows.into_iter().map(|(hash, _)| hash).find(|hash| hash.starts_with(digits)))
}

fn after<K: FromStr>(admin: &AdminRequest<'_>) -> Result<Option<K>, AdminError> {
    let invalid = |_| AdminError::Usage("after must be the `next` of the previous page".to_owned());
    match admin.optional("after")?.as_str() {
        "" => Ok(None),
        key => key.parse().map(Some).map_err(invalid),
    }
}

fn response<K: ToString, V>(name: &str, rows: Vec<Value>, page: &ListPage<K, V>) -> Value {
    let mut response = json!({ name: rows });
    if let Some((last, _)) = page.rows.last().filter(|_| page.more) {
        response["next"] = last.to_string().into();
    }
    response
}
