//! The web client's calls under `/web/sso/`.

use crate::claims::Claims;
use crate::decision::{self, Decision, Denial};
use crate::flow::{self, Flow};
use crate::identities::{self, Identity};
use crate::people::{self, Person};
use crate::provider::{self, Answer};
use crate::scim::Tenant;
use crate::settings::{self, Settings};
use crate::{aliases, failure, ldap, tickets, trial};
use actors_accounts::{Accounts, CookieChange, Request, signed_in};
use actors_context::Context;
use actors_notifications::account;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use proto::code;
use proto::id::{UserId, WorkspaceId};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The actions that [`call`] serves. It refuses any other, and the simulator calls each of these.
pub const ACTIONS: &[&str] = &[
    "sso/finish",
    "sso/info",
    "sso/ldap/link",
    "sso/ldap/status",
    "sso/link",
    "sso/start",
    "sso/status",
    "sso/test/finish",
    "sso/test/start",
    "sso/unlink",
];

/// Maximum number of sign-ins on a node that wait for providers. Slow providers must not use up the node's calls.
const EXCHANGES_MAX: usize = 64;
const LINKED: &str = "sso.linked";
/// The detail of a failure that has its real cause. It goes to the log, and not to the browser.
const CAUSE: &str = "cause";

#[derive(Clone)]
struct Exchanges(Arc<Semaphore>);

impl Default for Exchanges {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(EXCHANGES_MAX)))
    }
}

/// Handles a request whose action starts with `sso/`.
pub async fn call(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<(Object, CookieChange), Failure> {
    let answer = match request.action {
        action if !ACTIONS.contains(&action) => return Err(Failure::named(code::NOT_FOUND)),
        "sso/info" => info(context, request).await?,
        "sso/start" => start(context, request).await.inspect_err(|why| log_refusal(request, why))?,
        "sso/finish" => {
            return finish(accounts, context, request).await.inspect_err(|why| log_refusal(request, why));
        }
        "sso/test/start" => trial::start(context, request).await?,
        "sso/test/finish" => trial::finish(context, request).await?,
        "sso/ldap/link" => Box::pin(ldap::sign_in::link(accounts, context, request)).await?,
        "sso/ldap/status" => ldap::sign_in::status(context, request).await?,
        "sso/status" => status(context, request).await?,
        "sso/link" => start_linking(accounts, context, request).await?,
        "sso/unlink" => Box::pin(unlink(context, request)).await?,
        _ => return Err(Failure::named(code::NOT_FOUND)),
    };
    Ok((object(answer), CookieChange::Keep))
}

fn not_configured() -> Failure {
    failure(code::SSO_NOT_CONFIGURED, "This workspace does not use single sign-on.")
}

/// Returns the real cause of a failure.
pub(crate) fn cause(failure: &Failure) -> &str {
    let said = [CAUSE, "message"].into_iter().find_map(|name| failure.detail.get(name)?.as_str());
    said.unwrap_or(&failure.code)
}

fn log_refusal(request: &Request<'_>, failure: &Failure) {
    let workspace = WorkspaceId::parse(&request.text("workspace")).ok();
    let workspace = workspace.as_ref().map(WorkspaceId::as_str);
    let user = failure.detail.get("user").and_then(Value::as_str);
    tracing::warn!(workspace, user, code = %failure, cause = cause(failure), "refused a single sign-on");
}

fn provider_failed(why: &str) -> Failure {
    let why = provider::one_line(why);
    let message = format!("The provider did not confirm the sign-in ({why}). Try again, or tell an owner.");
    failure(code::SSO_FAILED, message).with(CAUSE, why)
}

pub(crate) fn inactive() -> Failure {
    failure(code::ACCOUNT_INACTIVE, "Your account in this workspace is deactivated.")
}

pub(crate) async fn configured(context: &Context, workspace: &WorkspaceId) -> Result<Settings, Failure> {
    settings::read(context, workspace).await?.ok_or_else(not_configured)
}

fn describe(settings: Option<&Settings>) -> Value {
    json!({ "provider": settings.map(|settings| json!({ "label": settings.label, "required": settings.required })) })
}

/// Tells the sign-in page whether to show the button.
#[cluster::boxed]
async fn info(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    Ok(match actors_accounts::find_workspace(context, request.text("workspace").trim()).await? {
        Some(workspace) => describe(settings::read(context, &workspace).await?.as_ref()),
        None => describe(None),
    })
}

#[cluster::boxed]
async fn status(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let Some(settings) = settings::read(context, call.workspace()).await? else { return Ok(describe(None)) };
    let mut answer = describe(Some(&settings));
    answer["linked"] =
        identities::is_linked(context, (call.workspace(), call.user()), &settings.issuer).await?.into();
    Ok(answer)
}

#[cluster::boxed]
async fn start(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let workspace = actors_accounts::find_workspace(context, request.text("workspace").trim()).await?;
    begin(context, workspace.ok_or_else(not_configured)?, request.text("ticket")).await
}

/// Starts an attempt that links the caller's account. A link outlasts the session, so it needs the password.
#[cluster::boxed]
async fn start_linking(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    configured(context, call.workspace()).await?;
    Box::pin(accounts.confirm_password(&call)).await?;
    let ticket = tickets::issue(context, (call.workspace(), call.user()), &call.me.login.token_hash).await?;
    begin(context, call.workspace().clone(), ticket).await
}

pub(crate) async fn begin(
    context: &Context,
    workspace: WorkspaceId,
    ticket: String,
) -> Result<Value, Failure> {
    let settings = configured(context, &workspace).await?;
    let flow = Flow::new(context, workspace.clone(), ticket);
    let url = provider::authorization_url(context, &settings, &flow).map_err(|why| provider_failed(&why))?;
    let mut answer =
        json!({ "url": url, "flow": flow.text(), "page": settings::redirect_url(context, &workspace) });
    if !flow.ticket.is_empty() && !flow.is_trial() {
        let (user, _) = Box::pin(tickets::check(context, &workspace, &flow.ticket)).await?;
        answer["account"] = context.store.user(&workspace, &user).await?.map(|row| row.name).into();
    }
    Ok(answer)
}

async fn unlink(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let workspace = call.workspace();
    let user = call.user();
    if configured(context, workspace).await?.required {
        return Err(failure(
            code::SSO_REQUIRED,
            "This workspace requires single sign-on, so the link stays.",
        ));
    }
    if !actors_accounts::passwords::exists(context, workspace, user).await? {
        return Err(failure(code::NO_PASSWORD, "Set a password first, so that you can still sign in."));
    }
    actors_audit::record(context, workspace, user, "sso.unlinked", json!({ "user": user.as_str() })).await?;
    identities::unlink(context, workspace, user).await?;
    Ok(json!({}))
}

/// Returns the attempt to which the provider has answered, and the settings of its workspace.
pub(crate) async fn resume(context: &Context, request: &Request<'_>) -> Result<(Flow, Settings), Failure> {
    let invalid = |cause: &str| flow::invalid().with(CAUSE, provider::one_line(cause));
    let flow = Flow::parse(&request.text("flow"), context.host.now_us())
        .ok_or_else(|| invalid("the attempt has expired, or began in another browser"))?;
    let settings = configured(context, &flow.workspace).await?;
    if request.text("state") != flow.derive("state", &settings) {
        return Err(invalid("the state is that of another attempt, or the provider's settings have changed"));
    }
    // `workspace` is from the URL to which the provider returned, and `iss` is from RFC 9207.
    if request.text("workspace") != flow.workspace.as_str() {
        return Err(invalid("the provider returned to the redirect URL of another workspace"));
    }
    let issuer = request.text("iss");
    if !issuer.is_empty() && issuer != settings.issuer {
        return Err(invalid(&format!("the answer is from another issuer, {issuer:?}")));
    }
    Ok((flow, settings))
}

/// Asks the provider who has signed in.
#[cluster::boxed]
pub(crate) async fn redeem(
    context: &Context,
    request: &Request<'_>,
    settings: &Settings,
    flow: &Flow,
) -> Result<Answer, Failure> {
    let error = request.text("error");
    let description = request.text("error_description");
    if !error.is_empty() {
        return Err(provider_failed(format!("it answered {error} {description}").trim_end()));
    }
    let exchanges = context.router.extensions().get_or_default::<Exchanges>();
    let busy =
        |_| Failure::named(code::RATELIMITED).with(CAUSE, "too many sign-ins are waiting for providers");
    let _permit = exchanges.0.try_acquire().map_err(busy)?;
    let answer = provider::redeem(context, settings, flow, &request.text("code")).await;
    answer.map_err(|why| provider_failed(&why))
}

#[cluster::boxed]
async fn finish(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<(Object, CookieChange), Failure> {
    let (flow, settings) = resume(context, request).await?;
    let workspace = &flow.workspace;
    accounts.count_attempt(context, &request.text("state"), request.address)?;

    let answer = redeem(context, request, &settings, &flow).await?;
    if let Some(why) = &answer.user_info_error {
        tracing::info!(%workspace, why, "cannot use the provider's UserInfo; continuing with the ID token");
    }

    let claims = answer.claims();
    let identity = Identity::new(&settings.issuer, &claims.subject);
    let (user, has_session) = match flow.ticket.as_str() {
        "" => (account_for(context, workspace, &settings, &identity, &claims).await?, false),
        ticket => Box::pin(tickets::check(context, workspace, ticket)).await?,
    };
    if !context.store.user(workspace, &user).await?.is_some_and(|row| people::may_sign_in(&row)) {
        return Err(inactive().with("user", user.as_str()));
    }

    flow.use_up(context, &user).await?;
    if !flow.ticket.is_empty() {
        link_by_ticket(context, (workspace, &user), &identity).await?;
    }
    Box::pin(aliases::remember(Tenant { context, workspace }, &user, &settings.issuer, &claims)).await?;

    if has_session {
        return Ok((object(json!({ "linked": true })), CookieChange::Keep));
    }
    Box::pin(actors_accounts::admit(context, request, (workspace, &user), "sso")).await
}

#[cluster::boxed]
async fn link_by_ticket(context: &Context, person: Person<'_>, identity: &Identity) -> Result<(), Failure> {
    let to = tickets::address(context, person).await?;
    tickets::use_up(context, person).await?;
    Box::pin(identities::link(context, person, identity, LINKED)).await?;
    let text = "Your account is now linked to single sign-on. If you did not do this, ask an owner of the workspace \
                to unlink it and to end your sessions.\n";
    let language = context.language(person).await;
    let subject = language.text("Your account is linked to single sign-on");
    account::notify(context, person.0, &to, subject, language.text(text));
    Ok(())
}

/// Returns the linked account, or links an unused one that the directory has created, or creates one.
#[cluster::boxed]
async fn account_for(
    context: &Context,
    workspace: &WorkspaceId,
    settings: &Settings,
    identity: &Identity,
    claims: &Claims,
) -> Result<UserId, Failure> {
    let user = match Box::pin(decision::decide(Tenant { context, workspace }, settings, claims)).await? {
        Decision::SignIn(user) => return Ok(user),
        Decision::Link(user) => {
            Box::pin(identities::link(context, (workspace, &user), identity, LINKED)).await?;
            return Ok(user);
        }
        Decision::Create(user) => user.unwrap_or_else(|| people::new_id(context)),
        Decision::Refuse(denial) => {
            if let Denial::NeedsTicket(user) | Denial::UnverifiedMatch(user) = &denial {
                Box::pin(tickets::mail(context, (workspace, user))).await?;
            }
            let failure = if matches!(denial, Denial::Inactive(_)) {
                inactive()
            } else {
                not_linked(context, settings)
            };
            return Err(failure
                .with(CAUSE, denial.to_string())
                .with("user", denial.user().map(UserId::as_str)));
        }
    };
    create_account(context, (workspace, &user), identity, claims, "sso.account.created").await?;
    Ok(user)
}

/// Creates the account of an identity, and audits that under `verb`.
#[cluster::boxed]
pub(crate) async fn create_account(
    context: &Context,
    person: Person<'_>,
    identity: &Identity,
    claims: &Claims,
    verb: &str,
) -> Result<(), Failure> {
    let email = claims.verified_email();
    // The link comes first and chooses the id, so that a repeated sign-in creates no second account.
    Box::pin(identities::link(context, person, identity, verb)).await?;
    Box::pin(people::add(context, person, &claims.user_name, &claims.name, email)).await?;
    if !email.is_empty() {
        account::mark_verified(context, person, email).await?;
    }
    Ok(())
}

/// The sentence is the same whether or not an account has the identity's address.
fn not_linked(context: &Context, settings: &Settings) -> Failure {
    let message = match (account::has_mail(context), settings.required) {
        (true, _) => {
            "No account is linked to this identity. If you have an account with the same address, look for an email \
             that links it. Otherwise, ask an owner."
        }
        (false, false) => {
            "No account is linked to this identity. If you have an account, sign in with your password and link it in \
             Settings. Otherwise, ask an owner."
        }
        (false, true) => {
            "No account is linked to this identity. If you are still signed in on another device, link your account \
             in Settings there. Otherwise, ask an owner."
        }
    };
    failure(code::SSO_NOT_LINKED, message)
}
