//! Copies the directory's attributes to a person's profile.

use super::{User, email, full_names, primary};
use crate::scim::error::Error;
use crate::scim::{Tenant, text};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::names;
use actors_model::time_zone::{self, Zone};
use actors_model::workspace_log::profile;
use actors_notifications::account;
use serde_json::{Value, json};

/// Returns the zone that the directory has newly set. An unknown name, such as one of Windows, is not copied, because
/// refusing it would stop the rest of the change.
fn new_zone<'a>(before: &Value, wanted: &'a Value) -> Option<&'a str> {
    wanted["timezone"].as_str().filter(|name| before["timezone"] != *name && Zone::named(name).is_some())
}

/// Returns the profile's fields that the directory has changed. A person's own edits of the others stay.
fn changed_fields(before: &Value, wanted: &Value) -> Vec<(String, String)> {
    let mut names = full_names(before).into_iter().zip(full_names(wanted));
    let name = names.find(|(old, new)| old != new && !new.is_empty() && profile::is_valid_real_name(new));
    let others = [
        ("email", email(before), email(wanted)),
        ("title", text(&before["title"]), text(&wanted["title"])),
        (time_zone::FIELD, "", new_zone(before, wanted).unwrap_or_default()),
        ("phone", primary(&before["phoneNumbers"]), primary(&wanted["phoneNumbers"])),
    ];
    let others = others
        .into_iter()
        .filter(|(_, old, new)| old != new)
        .map(|(field, _, new)| (field.into(), new.into()));
    others.chain(name.map(|(_, new)| ("real_name".to_owned(), new))).collect()
}

/// Once an account has been used, a new address changes only its profile. Links still go to the previous address.
#[cluster::boxed]
pub(super) async fn copy(
    tenant: Tenant<'_>,
    user: &User,
    before: &Value,
    wanted: &Value,
) -> Result<(), Error> {
    let context = tenant.context;
    let person = (tenant.workspace, &user.id);
    let address = email(wanted);
    let is_moved = address != email(before) && address != user.row.email;
    if is_moved {
        account::pin(context, person, &user.row).await?;
    }
    set_fields(tenant, user, changed_fields(before, wanted)).await?;
    if new_zone(before, wanted).is_some() {
        actors_api::time_zone::follow(context, tenant.workspace, &user.id).await?;
    }
    if is_moved && user.record.is_provisioned && actors_accounts::is_unused(context, person).await? {
        account::mark_verified(context, person, address).await?;
    } else if is_moved {
        Box::pin(account::announce_change(context, person, &user.row, address)).await;
    }
    Ok(())
}

/// Takes the address from a deleted user, so that another one can have it. If the account is ever reactivated, its
/// sign-in links must not go to that other person.
#[cluster::boxed]
pub(super) async fn release_address(tenant: Tenant<'_>, user: &User) -> Result<(), Error> {
    let context = tenant.context;
    let person = (tenant.workspace, &user.id);
    tenant.audit("scim.user.update", json!({ "user": user.id.as_str() })).await?;
    let mail_to = Box::pin(account::address(context, person, &user.row)).await?.text;
    if names::fold(&mail_to) == names::fold(&user.row.email) {
        account::mark_verified(context, person, "").await?;
    }
    set_fields(tenant, user, vec![("email".to_owned(), String::new())]).await
}

async fn set_fields(tenant: Tenant<'_>, user: &User, fields: Vec<(String, String)>) -> Result<(), Error> {
    let change = Command::system("", Operation::ChangeUser { user: user.id.clone(), fields });
    tenant.context.execute(Context::workspace(tenant.workspace), change).await?;
    Ok(())
}
