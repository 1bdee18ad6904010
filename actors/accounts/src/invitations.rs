//! Invitation links. Each one creates one user, whose id is chosen when the invitation is made. The workspace's log
//! adds an id only once, so an invitation cannot be used twice, and a refused name does not use it up.

use crate::credentials::{Credentials, SECRET_BYTES, Stored, expiry};
use crate::{Accounts, Request, active_person, after_change, passwords, person_json, sessions, team_json};
use actors_access::auth;
use actors_access::session_key::SessionKey;
use actors_api::{ApiResult, Call, account, args, provision};
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::names;
use actors_model::workspace_log::{NAME_CHARS_MAX, profile};
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{ConversationKind, Credential, UserRow};
use serde_json::json;
use std::time::Duration;

/// Lifetime of an invitation.
const INVITATION_TTL: Duration = Duration::from_secs(7 * 24 * 3600);
/// Maximum number of open invitations per inviter. Concurrent calls may exceed it by their number.
const PER_INVITER_MAX: usize = 100;
/// Maximum number of open invitations per workspace.
const PER_WORKSPACE_MAX: usize = 5000;
/// Maximum number of expired invitations that one call removes.
const REMOVALS_MAX: usize = 16;
/// Maximum length of the inviter's note, in characters.
const NOTE_CHARS_MAX: usize = 200;
/// The channel that new users join.
const DEFAULT_CHANNEL: &str = "general";

/// An invitation that has not been used and has not expired.
struct OpenInvitation {
    workspace: WorkspaceId,
    hash: String,
    invitee: UserId,
    inviter: (UserId, UserRow),
}

fn invitations<'a>(context: &'a Context, workspace: &WorkspaceId) -> Credentials<'a> {
    Credentials { context, log: Context::workspace(workspace), prefix: "invitation:" }
}

/// Creates an invitation. Only a hash of its secret is stored.
pub(crate) async fn create(call: &Call) -> ApiResult {
    call.require(InWorkspace::InvitePeople)?;
    let (context, note) = (&call.context, args::text(&call.args, "note").unwrap_or_default());
    if note.chars().count() > NOTE_CHARS_MAX {
        return Err(Failure::named("note_too_long"));
    }
    let invitations = invitations(context, call.workspace());
    let (expired, open): (Vec<_>, Vec<_>) =
        invitations.all().await?.into_iter().partition(|stored| stored.is_expired(context));
    for stored in expired.iter().take(REMOVALS_MAX) {
        invitations.remove(&stored.name).await?;
    }
    let own = open.iter().filter(|stored| stored.credential.inviter == call.user().as_str()).count();
    if own >= PER_INVITER_MAX || open.len() >= PER_WORKSPACE_MAX {
        return Err(Failure::named("too_many_invitations"));
    }
    let (secret, until_us) = (auth::secret::<SECRET_BYTES>(context), expiry(context, INVITATION_TTL));
    let (id, inviter, invitee) = (auth::hash(&secret), call.user().to_string(), context.mint('U'));
    let invitation = Credential { until_us, note, inviter, invitee, ..Credential::default() };
    invitations.put(&id, invitation, PutCondition::Absent).await?;
    let path = format!("invite/{}-{secret}", call.workspace());
    let url = format!("{}{path}", account::base_url(context));
    Ok(json::object(json!({ "id": id, "url": url, "path": format!("/{path}"), "expires_us": until_us })))
}

/// Returns the open invitations that the caller made, or all of them for an administrator.
async fn managed_by(call: &Call) -> Result<Vec<Stored>, Failure> {
    let mut all = invitations(&call.context, call.workspace()).all().await?;
    let manages_all = call.require(InWorkspace::Administer).is_ok();
    all.retain(|stored| manages_all || stored.credential.inviter == call.user().as_str());
    all.retain(|stored| !stored.is_expired(&call.context));
    Ok(all)
}

pub(crate) async fn list(call: &Call) -> ApiResult {
    let shown = |stored: &Stored| {
        let Credential { note, inviter, until_us, .. } = &stored.credential;
        json!({
            "id": stored.name, "note": note, "inviter": inviter,
            "created_us": stored.created_us, "expires_us": until_us,
        })
    };
    let invitations: Vec<_> = managed_by(call).await?.iter().map(shown).collect();
    Ok(json::object(json!({ "invitations": invitations })))
}

pub(crate) async fn revoke(call: &Call) -> ApiResult {
    let id = args::text(&call.args, "id").unwrap_or_default();
    let is_managed = managed_by(call).await?.iter().any(|stored| stored.name == id);
    if is_managed && invitations(&call.context, call.workspace()).remove(&id).await? {
        Ok(Object::new())
    } else {
        Err(Failure::named("invitation_not_found"))
    }
}

fn invalid() -> Failure {
    Failure::named("invalid_invitation")
}

/// Finds an invitation by its code. It is valid only while its inviter could still make one.
async fn find(context: &Context, code: &str) -> Result<OpenInvitation, Failure> {
    let (workspace, secret) = code.split_once('-').ok_or_else(invalid)?;
    let (workspace, hash) = (WorkspaceId::parse(workspace).map_err(|_| invalid())?, auth::hash(secret));
    let stored = invitations(context, &workspace).get(&hash).await?.ok_or_else(invalid)?.credential;
    let (Ok(inviter), Ok(invitee)) = (UserId::parse(&stored.inviter), UserId::parse(&stored.invitee)) else {
        return Err(invalid());
    };
    let row = context.store.user(&workspace, &inviter).await?;
    let row = row.filter(|row| Actor::of(row).may(InWorkspace::InvitePeople).is_ok());
    Ok(OpenInvitation { workspace, hash, invitee, inviter: (inviter, row.ok_or_else(invalid)?) })
}

/// Returns the workspace and the inviter.
pub(crate) async fn check(context: &Context, code: &str) -> ApiResult {
    let OpenInvitation { workspace, inviter: (id, row), .. } = find(context, code).await?;
    Ok(json::object(
        json!({ "team": team_json(context, &workspace).await?, "inviter": person_json(&id, &row) }),
    ))
}

/// Creates the invited user and starts a session. A call that failed halfway can be repeated with the same name.
pub(crate) async fn accept(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<SessionKey, Failure> {
    let OpenInvitation { workspace, hash, invitee, .. } = find(context, &request.text("code")).await?;
    let (name, real_name) = checked_names(&request.text("name"), &request.text("real_name"))?;
    passwords::check_length(&request.text("password"))?;
    let password_hash = accounts.hasher.admit()?.hash(&context.host, &request.text("password")).await?;
    let (user, email, bot_id) = (invitee.clone(), String::new(), String::new());
    let add = Operation::AddUser { user, name: name.clone(), real_name, email, bot_id, admin: false };
    context.execute(Context::workspace(&workspace), Command::system("", add)).await?;
    let rest = async {
        // Of concurrent calls with different names, one adds the user. Of those with its name, one stores the password.
        active_person(context, &workspace, &invitee)
            .await?
            .filter(|row| row.name == name)
            .ok_or_else(invalid)?;
        Box::pin(join_default_channel(context, &workspace, &invitee)).await?;
        match passwords::store(context, (&workspace, &invitee), password_hash, PutCondition::Absent).await {
            Err(Refusal::Named("item_exists")) => return Err(invalid()),
            stored => stored?,
        }
        invitations(context, &workspace).remove(&hash).await?;
        Box::pin(sessions::start(context, (&workspace, &invitee), "invitation", request.user_agent)).await
    };
    rest.await.map_err(after_change)
}

/// Returns the user name in lower case and the full name, which defaults to the user name.
fn checked_names(name: &str, real_name: &str) -> Result<(String, String), Failure> {
    let name = names::fold(name.trim());
    let is_plain = names::is_plain(&name, ".-_") && name.chars().any(char::is_alphanumeric);
    if !is_plain || name.chars().count() > NAME_CHARS_MAX || !profile::is_valid_real_name(&name) {
        return Err(Failure::named("invalid_name"));
    }
    match real_name.trim() {
        "" => Ok((name.clone(), name)),
        real_name if profile::is_valid_real_name(real_name) => Ok((name, real_name.to_owned())),
        _ => Err(Failure::named("invalid_real_name")),
    }
}

async fn join_default_channel(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<(), Failure> {
    let Some(channel) = provision::find_channel(context, workspace, DEFAULT_CHANNEL).await? else {
        return Ok(());
    };
    let row = context.store.conversation(workspace, &channel).await?;
    if row.is_some_and(|row| row.kind() == ConversationKind::Public && !row.archived) {
        provision::invite(context, workspace, &channel, user).await?;
    }
    Ok(())
}
