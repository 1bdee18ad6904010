//! Makes and audits a sync's changes. In a dry run, it only adds them to the report.

use super::plan::{Account, Plan};
use super::snapshot::Snapshot;
use super::unlinked::Unlinked;
use super::{Action, Report, Synced, synced, usergroups};
use crate::ldap::settings::Settings;
use crate::ldap::{AUDITED_AS, Error, audit};
use crate::scim::Tenant;
use crate::scim::groups;
use crate::{identities, people};
use actors_access::{deactivation, roles};
use actors_context::Context;
use actors_model::access::Role;
use actors_model::command::{Command, Operation};
use actors_model::names::fold;
use actors_notifications::account;
use actors_slack::failure::Failure;
use proto::code;
use serde_json::json;
use std::collections::BTreeSet;

pub(super) async fn all(
    tenant: Tenant<'_>,
    settings: &Settings,
    snapshot: &Snapshot,
    report: &mut Report,
) -> Result<(), Error> {
    let mut owners = people::owners(tenant.context, tenant.workspace).await?.len();
    let mut members = vec![BTreeSet::new(); snapshot.groups.len()];
    watch_unlinked(tenant, &snapshot.unlinked, report).await?;

    for account in &snapshot.accounts {
        let name = &account.row.name;
        let plan = account.plan();
        if people::is_owner(&account.row) && plan.actions.contains(&Action::Deactivate) {
            // The workspace's log has the last word. This check keeps a refused change out of the audit log.
            if owners <= 1 {
                report.warn(format!("{name} has left the directory, but stays active as the last owner"));
                report.leavers_active += 1;
                continue;
            }
            owners -= 1;
        }

        if plan.joins_groups {
            for group in &account.groups {
                members[*group].insert(account.id.as_str());
            }
        }

        let changed =
            if report.dry_run { Ok(()) } else { change_account(tenant, settings, account, &plan).await };
        if skip_refusal(changed, name, report)?.is_some() {
            plan.actions.iter().for_each(|action| report.add(*action, name));
        } else if plan.actions.contains(&Action::Deactivate) {
            report.leavers_active += 1;
        }
        if !account.lost_addresses.is_empty() && !report.dry_run {
            let redirected = redirect_mail(tenant, account).await;
            if skip_refusal(redirected, name, report)? == Some(true) {
                report.warn(format!(
                    "email for {name} no longer goes to an address that another entry has now"
                ));
            }
        }
    }

    let all: BTreeSet<&str> = snapshot.accounts.iter().map(|account| account.id.as_str()).collect();
    let absent = snapshot.accounts.iter().filter(|account| !account.plan().joins_groups);
    let absent: BTreeSet<&str> = absent.map(|account| account.id.as_str()).collect();
    for (group, members) in snapshot.groups.iter().zip(&members) {
        // Only leavers and guests are removed from a user group whose group is incomplete.
        let managed = if group.gap.is_some() { &absent } else { &all };
        let name = &group.name;
        let work = usergroups::change(tenant, group, &snapshot.groups, members, managed, report.dry_run);
        let changed = if report.dry_run { work.await } else { groups::lock(tenant).hold(work).await? };
        if let Some(Some(action)) = skip_refusal(changed, name, report)? {
            report.add(action, name);
        }
    }
    Ok(())
}

#[cluster::boxed]
async fn watch_unlinked(tenant: Tenant<'_>, accounts: &[Unlinked], report: &mut Report) -> Result<(), Error> {
    for account in accounts {
        if let Some(warning) = account.leaver_warning() {
            report.warn(warning);
            report.leavers_active += 1;
        }
        if let Some(warning) = account.doubt_warning() {
            report.warn(warning);
        }
        if !report.dry_run {
            account.remember(tenant).await?;
        }
    }
    Ok(())
}

/// Turns the refusal of one change into a warning, so that it does not keep the next leaver active.
fn skip_refusal<T>(result: Result<T, Failure>, name: &str, report: &mut Report) -> Result<Option<T>, Error> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(failure) if failure.is_retryable() || failure.code == code::INTERNAL_ERROR => Err(failure.into()),
        Err(failure) => {
            report.warn(format!(
                "the workspace refused a change of {name}: {}",
                crate::sign_in::cause(&failure)
            ));
            Ok(None)
        }
    }
}

#[cluster::boxed]
async fn change_account(
    tenant: Tenant<'_>,
    settings: &Settings,
    account: &Account,
    plan: &Plan,
) -> Result<(), Failure> {
    let user = &account.id;
    let records = synced(tenant).about(user);
    // The marks of a deactivation and a promotion are stored first, so that a later sync can undo an interrupted one.
    let mut marked = Synced {
        is_admin: account.synced.is_admin || plan.synced.is_admin,
        deactivated_since_us: plan.synced.deactivated_since_us.or(account.synced.deactivated_since_us),
        ..account.synced.clone()
    };
    if !plan.synced.disabled_by.is_empty() {
        marked.disabled_by.clone_from(&plan.synced.disabled_by);
    }

    if plan.actions.is_empty() && plan.synced == account.synced {
        return Ok(());
    }
    // Reading the directory takes time, in which the person may have become an owner, or have been erased.
    let row = tenant.context.store.user(tenant.workspace, user).await?.filter(people::is_person);
    if row.is_none_or(|row| {
        Role::of(&row) != Role::of(&account.row) || row.deactivated != account.row.deactivated
    }) {
        return Err(Failure::named(code::ACCOUNT_CHANGED).with("message", "it changed during the sync"));
    }

    records.put(user.as_str(), &marked).await?;
    for action in &plan.actions {
        act(tenant, settings, account, plan, *action).await?;
    }
    Ok(records.put(user.as_str(), &plan.synced).await?)
}

#[cluster::boxed]
async fn act(
    tenant: Tenant<'_>,
    settings: &Settings,
    account: &Account,
    plan: &Plan,
    action: Action,
) -> Result<(), Failure> {
    let Tenant { context, workspace } = tenant;
    let user = &account.id;
    let subject = json!({ "user": user.as_str() });

    match (action, &account.person) {
        (Action::Link, Some(person)) => {
            let identity = person.identity(&settings.issuer);
            identities::link_as(context, (workspace, user), &identity, AUDITED_AS, "ldap.user.link").await?;
        }
        (Action::Deactivate, _) => {
            audit(tenant, "ldap.user.deactivate", subject).await?;
            deactivation::deactivate(context, workspace, user).await?;
        }
        (Action::Reactivate, _) => {
            audit(tenant, "ldap.user.reactivate", subject).await?;
            deactivation::reactivate(context, workspace, user).await?;
        }
        (Action::Update, _) => {
            audit(tenant, "ldap.user.update", subject).await?;
            update_profile(tenant, account, plan).await?;
        }
        (Action::Promote | Action::Demote, _) => {
            let role = if action == Action::Promote { Role::Admin } else { Role::Member };
            audit(tenant, "ldap.user.role", json!({ "user": user.as_str(), "role": role.name() })).await?;
            roles::assign(context, workspace, None, user, role).await?;
        }
        (Action::Link | Action::CreateGroup | Action::UpdateGroup, _) => {}
    }
    Ok(())
}

/// As with SCIM, a new address changes only the profile. Links go to the previous one until the person verifies it.
#[cluster::boxed]
async fn update_profile(tenant: Tenant<'_>, account: &Account, plan: &Plan) -> Result<(), Failure> {
    let context = tenant.context;
    let person = (tenant.workspace, &account.id);
    if plan.email.is_some() {
        account::pin(context, person, &account.row).await?;
    }
    let fields = [("real_name", &plan.name), ("email", &plan.email)].into_iter();
    let fields = fields.filter_map(|(field, value)| Some((field.to_owned(), value.clone()?))).collect();
    let change = Command::system("", Operation::ChangeUser { user: account.id.clone(), fields });
    context.execute(Context::workspace(tenant.workspace), change).await?;
    if let Some(address) = &plan.email {
        Box::pin(account::announce_change(context, person, &account.row, address)).await;
    }
    Ok(())
}

/// Keeps a person's links and messages from the new holder of their address. Returns whether their email went there.
#[cluster::boxed]
async fn redirect_mail(tenant: Tenant<'_>, account: &Account) -> Result<bool, Failure> {
    let context = tenant.context;
    let person = (tenant.workspace, &account.id);
    let current = account::address_if_intact(context, person, &account.row).await?.unwrap_or_default();
    if !account.lost_addresses.contains(&fold(&current.text)) {
        return Ok(false);
    }
    audit(tenant, "ldap.user.update", json!({ "user": account.id.as_str() })).await?;
    // Without an address of their own, the person gets no email.
    let entry = if account.may_have_address { account.person.as_ref() } else { None };
    account::mark_verified(context, person, entry.map_or("", |entry| &entry.email)).await?;
    Ok(true)
}
