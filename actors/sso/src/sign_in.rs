//! The web client's calls under `/web/sso/`, and the choice of the account that an identity signs in to.

use crate::flow::{self, Flow};
use crate::identities::{self, Identity};
use crate::people::{self, Person};
use crate::provider::{self, Claims};
use crate::scim::{Tenant, users};
use crate::settings::{self, Settings};
use crate::{failure, tickets};
use actors_accounts::{Accounts, CookieChange, Request, signed_in};
use actors_context::Context;
use actors_notifications::account;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use proto::id::{UserId, WorkspaceId};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Maximum number of sign-ins on a node that wait for providers. Slow providers must not use up the node's calls.
const EXCHANGES_MAX: usize = 64;
const LINKED: &str = "sso.linked";

#[derive(Clone)]
struct Exchanges(Arc<Semaphore>);

impl Exchanges {
    fn of(context: &Context) -> Self {
        context.router.extensions().get().unwrap_or_else(|| {
            let exchanges = Self(Arc::new(Semaphore::new(EXCHANGES_MAX)));
            context.router.extensions().insert(exchanges.clone());
            exchanges
        })
    }
}

/// Handles a request whose action starts with `sso/`.
pub async fn call(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<(Object, CookieChange), Failure> {
    let answer = match request.action {
        "sso/info" => Box::pin(info(context, request)).await?,
        "sso/start" => Box::pin(start(context, request)).await?,
        "sso/finish" => return Box::pin(finish(accounts, context, request)).await,
        "sso/status" => Box::pin(status(context, request)).await?,
        "sso/link" => Box::pin(start_linking(accounts, context, request)).await?,
        "sso/unlink" => Box::pin(unlink(context, request)).await?,
        _ => return Err(Failure::named("not_found")),
    };
    Ok((object(answer), CookieChange::Keep))
}

fn not_configured() -> Failure {
    failure("sso_not_configured", "This workspace does not use single sign-on.")
}

fn provider_failed(workspace: &WorkspaceId, why: &str) -> Failure {
    tracing::warn!(%workspace, why, "single sign-on failed at the provider");
    failure(
        "sso_failed",
        format!("The provider did not confirm the sign-in ({why}). Try again, or tell an owner."),
    )
}

async fn configured(context: &Context, workspace: &WorkspaceId) -> Result<Settings, Failure> {
    settings::read(context, workspace).await?.ok_or_else(not_configured)
}

fn describe(settings: Option<&Settings>) -> Value {
    json!({ "provider": settings.map(|settings| json!({ "label": settings.label, "required": settings.required })) })
}

/// Tells the sign-in page whether to show the button.
async fn info(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    Ok(match actors_accounts::find_workspace(context, request.text("workspace").trim()).await? {
        Some(workspace) => describe(settings::read(context, &workspace).await?.as_ref()),
        None => describe(None),
    })
}

async fn status(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let Some(settings) = settings::read(context, call.workspace()).await? else { return Ok(describe(None)) };
    let mut answer = describe(Some(&settings));
    answer["linked"] =
        identities::is_linked(context, (call.workspace(), call.user()), &settings.issuer).await?.into();
    Ok(answer)
}

async fn start(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let workspace = actors_accounts::find_workspace(context, request.text("workspace").trim()).await?;
    begin(context, workspace.ok_or_else(not_configured)?, request.text("ticket")).await
}

/// Starts an attempt that links the caller's account. A link outlasts the session, so it needs the password.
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

async fn begin(context: &Context, workspace: WorkspaceId, ticket: String) -> Result<Value, Failure> {
    let (settings, flow) =
        (configured(context, &workspace).await?, Flow::new(context, workspace.clone(), ticket));
    let url = provider::authorization_url(context, &settings, &flow)
        .map_err(|why| provider_failed(&workspace, &why))?;
    let mut answer =
        json!({ "url": url, "flow": flow.text(), "page": settings::redirect_url(context, &workspace) });
    if !flow.ticket.is_empty() {
        let (user, _) = Box::pin(tickets::check(context, &workspace, &flow.ticket)).await?;
        answer["account"] = context.store.user(&workspace, &user).await?.map(|row| row.name).into();
    }
    Ok(answer)
}

async fn unlink(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let (workspace, user) = (call.workspace(), call.user());
    if configured(context, workspace).await?.required {
        return Err(failure("sso_required", "This workspace requires single sign-on, so the link stays."));
    }
    if !actors_accounts::passwords::exists(context, workspace, user).await? {
        return Err(failure("no_password", "Set a password first, so that you can still sign in."));
    }
    Box::pin(actors_audit::record(
        context,
        workspace,
        user,
        "sso.unlinked",
        json!({ "user": user.as_str() }),
    ))
    .await?;
    identities::unlink(context, workspace, user).await?;
    Ok(json!({}))
}

async fn finish(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<(Object, CookieChange), Failure> {
    let flow = Flow::parse(&request.text("flow"), context.host.now_us()).ok_or_else(flow::invalid)?;
    let workspace = &flow.workspace;
    let settings = configured(context, workspace).await?;
    let (state, issuer) = (request.text("state"), request.text("iss"));
    // `workspace` is from the URL to which the provider returned, and `iss` is from RFC 9207.
    if state != flow.derive("state", &settings)
        || request.text("workspace") != workspace.as_str()
        || !(issuer.is_empty() || issuer == settings.issuer)
    {
        return Err(flow::invalid());
    }
    accounts.count_attempt(context, &state, request.address)?;
    let exchanges = Exchanges::of(context);
    let permit = exchanges.0.try_acquire().map_err(|_| Failure::named("ratelimited"))?;
    let claims = Box::pin(provider::redeem(context, &settings, &flow, request.text("code"))).await;
    drop(permit);
    let claims = claims.map_err(|why| provider_failed(workspace, &why))?;
    let identity = Identity::new(&settings.issuer, &claims.subject);
    let (user, has_session) = match flow.ticket.as_str() {
        "" => (Box::pin(account_for(context, workspace, &settings, &identity, &claims)).await?, false),
        ticket => Box::pin(tickets::check(context, workspace, ticket)).await?,
    };
    if !context.store.user(workspace, &user).await?.is_some_and(|row| people::may_sign_in(&row)) {
        return Err(failure("account_inactive", "Your account in this workspace is deactivated."));
    }
    flow.use_up(context, &user).await?;
    if !flow.ticket.is_empty() {
        Box::pin(link_by_ticket(context, (workspace, &user), &identity)).await?;
    }
    if has_session {
        return Ok((object(json!({ "linked": true })), CookieChange::Keep));
    }
    Box::pin(actors_accounts::admit(context, request, (workspace, &user), "sso")).await
}

async fn link_by_ticket(context: &Context, person: Person<'_>, identity: &Identity) -> Result<(), Failure> {
    let to = tickets::address(context, person).await?;
    tickets::use_up(context, person).await?;
    Box::pin(identities::link(context, person, identity, LINKED)).await?;
    let text = "Your account is now linked to single sign-on. If you did not do this, ask an owner of the workspace \
                to unlink it and to end your sessions.\n";
    account::notify(context, person.0, &to, "Your account is linked to single sign-on", text);
    Ok(())
}

/// Returns the linked account, or links an unused one that the directory has created, or creates one.
async fn account_for(
    context: &Context,
    workspace: &WorkspaceId,
    settings: &Settings,
    identity: &Identity,
    claims: &Claims,
) -> Result<UserId, Failure> {
    let linked = identities::user(context, workspace, identity).await?;
    if let Some(user) = &linked
        && context.store.user(workspace, user).await?.is_some()
    {
        return Ok(user.clone());
    }
    let (tenant, email) = (Tenant { context, workspace }, &claims.verified_email);
    let known = match Box::pin(users::find_for_identity(tenant, &claims.external_ids, email)).await? {
        None => people::by_address(context, workspace, &claims.email).await?.map(|user| (user, false)),
        known => known,
    };
    if let Some((user, is_provisioned)) = known {
        let person = (workspace, &user);
        if is_provisioned && people::is_unused(context, person).await? {
            Box::pin(identities::link(context, person, identity, LINKED)).await?;
            return Ok(user);
        }
        if context.store.user(workspace, &user).await?.is_some_and(|row| people::may_sign_in(&row)) {
            Box::pin(tickets::mail(context, person)).await?;
        }
        return Err(not_linked(context, settings));
    }
    let domain = email.split_once('@').map_or("", |(_, domain)| domain);
    let is_allowed =
        settings.domains.is_empty() || settings.domains.iter().any(|one| one.eq_ignore_ascii_case(domain));
    if !settings.create_accounts || !is_allowed {
        return Err(not_linked(context, settings));
    }
    // The link comes first and chooses the id, so that a repeated sign-in creates no second account.
    let user = linked.unwrap_or_else(|| people::new_id(context));
    Box::pin(identities::link(context, (workspace, &user), identity, "sso.account.created")).await?;
    Box::pin(people::add(context, (workspace, &user), &claims.user_name, &claims.name, email)).await?;
    if !email.is_empty() {
        Box::pin(account::mark_verified(context, (workspace, &user), email)).await?;
    }
    Ok(user)
}

/// The sentence is the same whether or not an account has the identity's address.
fn not_linked(context: &Context, settings: &Settings) -> Failure {
    let advice = match (account::has_mail(context), settings.required) {
        (true, _) => "If you have an account with the same address, look for an email that links it.",
        (false, false) => "If you have an account, sign in with your password and link it in Settings.",
        (false, true) => "If you are still signed in on another device, link your account in Settings there.",
    };
    failure(
        "sso_not_linked",
        format!("No account is linked to this identity. {advice} Otherwise, ask an owner."),
    )
}
