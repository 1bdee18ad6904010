//! Sign-in links by email: for a forgotten password, or at an administrator's request. Such a link is only a first
//! factor.

use crate::allowance::{self, Allowance, HOUR};
use crate::sessions::Person;
use crate::{Accounts, Request, active_person, admission, directory, email, links, passwords};
use actors_api::ApiResult;
use actors_context::Context;
use actors_model::language::Language;
use actors_notifications::account as mail;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use proto::code;
use proto::refusal::Refusal;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Lifetime of the link for a forgotten password.
const RESET_TTL: Duration = HOUR;
/// Emails for one person's forgotten password. When they are used up, that person has valid links.
const RESETS: Allowance = Allowance::new("limit-reset:", 3, RESET_TTL);
/// Links that administrators send to one person.
const SENT_LINKS: Allowance = Allowance::new("limit-link:", 5, HOUR);
/// Maximum number of resets that a node works on after it has answered.
const RUNNING_MAX: usize = 256;

/// A node's running resets.
pub(crate) struct Resets(Arc<Semaphore>);

impl Default for Resets {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(RUNNING_MAX)))
    }
}

struct MailedLink {
    name: String,
    address: String,
    url: String,
}

async fn prepare(
    context: &Context,
    person: Person<'_>,
    limit: Allowance,
    ttl: Duration,
) -> Result<MailedLink, Failure> {
    let row = active_person(context, person.0, person.1)
        .await?
        .ok_or_else(|| Failure::named(code::ACCOUNT_INACTIVE))?;
    admission::refuse_if_sso(context, person.0, Some(&row)).await?;
    let address = mail::address(context, person, &row).await?.text;
    if address.is_empty() {
        return Err(Failure::named(code::NO_ADDRESS));
    }
    allowance::take(context, person, limit).await?;
    let url = links::issue(context, person, ttl, Some(&address)).await?;
    Ok(MailedLink { name: row.name, address, url })
}

/// Answers before it looks for the account, so neither the answer nor its timing shows whether there is one.
pub(crate) fn request_reset(accounts: &Accounts, context: &Context, request: &Request<'_>) -> ApiResult {
    email::require_mail(context)?;
    let workspace = request.text("workspace").trim().to_owned();
    let name = passwords::typed_name(request);
    accounts.count_attempt(context, &format!("reset/{workspace}/{name}"), request.address)?;
    let place = Arc::clone(&accounts.resets.0).try_acquire_owned();
    let place = place.map_err(|_| Refusal::Busy { retry_after_ms: 1000 })?;
    let own = context.clone();
    let accepted = request.language();
    context.host.spawn("password-reset", async move {
        if let Err(failure) = reset(&own, &workspace, &name, accepted).await {
            tracing::info!(%failure, "no email was sent for a forgotten password");
        }
        drop(place);
    });
    Ok(Object::new())
}

/// `accepted` is the request's language. It serves a person whose own is unknown.
#[cluster::boxed]
async fn reset(context: &Context, workspace: &str, name: &str, accepted: Language) -> Result<(), Failure> {
    let Some(workspace) = passwords::find_workspace(context, workspace).await? else { return Ok(()) };
    let Some(user) = passwords::find_user(context, &workspace, name).await? else { return Ok(()) };
    let person = (&workspace, &user);
    let language = context.language_or(person, accepted).await;
    // The directory may have given this address to someone else, and the account has no password to reset.
    if directory::has_password_of(context, person).await? {
        return refer_to_directory(context, person, language).await;
    }
    let MailedLink { name, address, url } = prepare(context, person, RESETS, RESET_TTL).await?;
    let text = language.fill(
        "To choose a new password for your account {name}, open this link within an hour. It works once.\n\n{url}\n\n\
         If you did not ask for this, ignore this email. Your password has not changed.",
        &[("name", &name), ("url", &url)],
    );
    mail::notify(context, &workspace, &address, language.text("Reset your password"), &text);
    Ok(())
}

#[cluster::boxed]
async fn refer_to_directory(
    context: &Context,
    person: Person<'_>,
    language: Language,
) -> Result<(), Failure> {
    let Some(row) = active_person(context, person.0, person.1).await? else { return Ok(()) };
    let address = mail::address(context, person, &row).await?.text;
    allowance::take(context, person, RESETS).await?;
    let text = "You sign in with the password of your organisation's directory. To reset it, ask the people who run \
                the directory.\n\nIf you did not ask for this, ignore this email.";
    mail::notify(context, person.0, &address, language.text("Reset your password"), language.text(text));
    Ok(())
}

/// Mails a sign-in link to a person. The caller never sees it.
#[cluster::boxed]
pub async fn send_link<'a>(context: &'a Context, person: Person<'a>) -> Result<(), Failure> {
    email::require_mail(context)?;
    let MailedLink { name, address, url } = prepare(context, person, SENT_LINKS, links::LINK_TTL).await?;
    let language = context.language(person).await;
    let text = language.fill(
        "An administrator has sent you a link that signs you in as {name}. It works once, within 24 hours.\n\n\
         {url}\n\nDo not pass it on, not even to an administrator.",
        &[("name", &name), ("url", &url)],
    );
    Ok(mail::send(context, person.0, &address, language.text("Your sign-in link"), &text).await?)
}
