//! Tickets with which a person links their account. A ticket is as strong as a sign-in link, so only the account's own
//! session, its own address or an operator gets it. An account has one ticket at a time.

use crate::people::Person;
use crate::records::Records;
use crate::{failure, settings};
use actors_access::auth;
use actors_accounts::allowance::{self, Allowance};
use actors_context::Context;
use actors_model::login::refusal;
use actors_notifications::account;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Lifetime of a ticket.
const TICKET_TTL: Duration = Duration::from_secs(3600);
/// Maximum number of tickets that are mailed to a person within [`TICKET_TTL`].
const MAILS_MAX: usize = 3;
/// Number of random bytes in a ticket.
const SECRET_BYTES: usize = 20;

#[derive(Serialize, Deserialize)]
struct Ticket {
    /// Covers the secret and the account's address, so that a change of address ends the ticket.
    hash: String,
    until_us: Micros,
    /// The hash of the session that asked for the ticket, or empty. The ticket ends with that session.
    session: String,
}

fn stored<'a>(context: &'a Context, (workspace, user): Person<'_>) -> Records<'a, Ticket> {
    Records::new(context, Context::user(workspace, user), "sso-ticket")
}

/// Returns the address to which an account's secrets may be sent. It may be empty.
pub(crate) async fn address(context: &Context, person: Person<'_>) -> Result<String, Refusal> {
    let row = context.store.user(person.0, person.1).await.map_err(refusal)?.unwrap_or_default();
    Ok(Box::pin(account::address(context, person, &row)).await?.text)
}

async fn hash(context: &Context, person: Person<'_>, secret: &str) -> Result<String, Refusal> {
    Ok(auth::hash(&format!("{secret} {}", address(context, person).await?)))
}

/// Creates a ticket and returns its URL.
#[cluster::boxed]
pub async fn create(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<String, Refusal> {
    let code = issue(context, (workspace, user), "").await?;
    Ok(format!("{}#{code}", settings::redirect_url(context, workspace)))
}

pub(crate) async fn issue(context: &Context, person: Person<'_>, session: &str) -> Result<String, Refusal> {
    let secret = auth::secret::<SECRET_BYTES>(context);
    let until_us = context.host.now_us() + TICKET_TTL.as_micros() as u64;
    let ticket =
        Ticket { hash: hash(context, person, &secret).await?, until_us, session: session.to_owned() };
    stored(context, person).put("", &ticket).await?;
    Ok(format!("{}-{secret}", person.1))
}

/// Mails a ticket, unless the account has no address or has had its share.
pub(crate) async fn mail(context: &Context, person: Person<'_>) -> Result<(), Failure> {
    let row = context.store.user(person.0, person.1).await?.unwrap_or_default();
    let to = account::address_if_intact(context, person, &row).await?.unwrap_or_default().text;
    if to.is_empty() || !account::has_mail(context) {
        return Ok(());
    }
    match Box::pin(allowance::take(context, person, Allowance::new("sso-mail:", MAILS_MAX, TICKET_TTL))).await
    {
        Err(failure) if failure.code == code::RATELIMITED => return Ok(()),
        taken => taken?,
    }
    let url = create(context, person.0, person.1).await?;
    let language = context.language(person).await;
    let text = language.fill(
        "Someone tried to sign in to your account with single sign-on, which is not linked to it.\n\n\
         If that was you, open this link within an hour:\n\n{url}\n\n\
         Otherwise, ignore this email. Do not forward it: the link gives access to your account.\n",
        &[("url", &url)],
    );
    account::notify(context, person.0, &to, language.text("Link your account to single sign-on"), &text);
    Ok(())
}

fn invalid() -> Failure {
    failure(code::INVALID_LINK, "This link has expired or has been used. Sign in again to get a new one.")
}

/// Returns the user of a valid ticket, and whether a session asked for it.
pub(crate) async fn check(
    context: &Context,
    workspace: &WorkspaceId,
    code: &str,
) -> Result<(UserId, bool), Failure> {
    let (user, secret) = code.split_once('-').ok_or_else(invalid)?;
    let user = UserId::parse(user).map_err(|_| invalid())?;
    let ticket = stored(context, (workspace, &user)).get("").await?.ok_or_else(invalid)?;
    let is_right = ticket.hash == hash(context, (workspace, &user), secret).await?;
    let has_session = !ticket.session.is_empty();
    if has_session && context.store.token(&ticket.session).await?.is_none_or(|row| row.revoked) {
        return Err(invalid());
    }
    if is_right && ticket.until_us > context.host.now_us() { Ok((user, has_session)) } else { Err(invalid()) }
}

/// Uses up a person's ticket. Of concurrent calls, one succeeds.
pub(crate) async fn use_up(context: &Context, person: Person<'_>) -> Result<(), Failure> {
    if stored(context, person).remove("").await? { Ok(()) } else { Err(invalid()) }
}
