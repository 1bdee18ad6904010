//! Keeps a user group for each of the directory's groups, also after either of them is renamed.

use super::Action;
use crate::ldap::audit;
use crate::ldap::groups::Group as DirectoryGroup;
use crate::records::Records;
use crate::scim::Tenant;
use crate::scim::groups::{self, Group};
use actors_api::items::ITEMS_MAX;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use proto::code;
use proto::v1::Usergroup;
use proto::v1::item_row::What;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of members of a user group. It fits the size of an item.
const MEMBERS_MAX: usize = 4000;

/// The directory's group that a user group follows. It is stored under the user group's id.
#[derive(PartialEq, Serialize, Deserialize)]
struct Link {
    /// The group's [id](DirectoryGroup::id).
    entry: String,
    /// The group's name at the last sync.
    name: String,
}

impl Link {
    fn leads_to(&self, source: &DirectoryGroup) -> bool {
        source.id.as_ref() == Some(&self.entry)
    }
}

fn records(tenant: Tenant<'_>) -> Records<'_, Link> {
    Records::of_workspace(tenant.context, tenant.workspace, "ldap-usergroup:")
}

fn refusal(why: &str) -> Failure {
    Failure::named(code::INVALID_ARGUMENTS).with("message", why)
}

/// Returns the position of the user group that follows `source`, or else of the one that has its name.
fn find(
    source: &DirectoryGroup,
    sources: &[DirectoryGroup],
    all: &[Group],
    links: &BTreeMap<String, Link>,
) -> Result<Option<usize>, Failure> {
    let follows = |group: &Group, source| links.get(&group.id).is_some_and(|link| link.leads_to(source));
    if let Some(at) = all.iter().position(|group| follows(group, source)) {
        return Ok(Some(at));
    }

    let Some(at) = all.iter().position(|group| group.is_named(&source.name)) else { return Ok(None) };
    if sources.iter().any(|other| follows(&all[at], other)) {
        return Err(refusal("the user group of this name follows another group; rename one of them"));
    }
    Ok(Some(at))
}

/// Gives the user group of `source` exactly these of the `managed` accounts. Its other members stay. `sources` has all
/// of the directory's groups that become user groups.
#[cluster::boxed]
pub(super) async fn change(
    tenant: Tenant<'_>,
    source: &DirectoryGroup,
    sources: &[DirectoryGroup],
    members: &BTreeSet<&str>,
    managed: &BTreeSet<&str>,
    is_dry_run: bool,
) -> Result<Option<Action>, Failure> {
    let mut all = groups::all(tenant).await?;
    let links = records(tenant).all().await?;
    let (action, before) = match find(source, sources, &all, &links)? {
        Some(at) if all[at].is_enabled() => (Action::UpdateGroup, all.swap_remove(at)),
        Some(_) => return Err(refusal("the user group is disabled")),
        None if all.len() >= ITEMS_MAX => {
            return Err(refusal(&format!("it has {ITEMS_MAX} user groups already")));
        }
        None => (Action::CreateGroup, Group::new(tenant.context, &source.name, &all)),
    };

    let old: BTreeSet<&str> = before.group.users.iter().map(String::as_str).collect();
    let new: BTreeSet<&str> = old.difference(managed).chain(members).copied().collect();
    if new != old && new.len() > MEMBERS_MAX {
        return Err(refusal(&format!("a user group may have at most {MEMBERS_MAX} members")));
    }

    // A name that was chosen here lasts until the directory's changes.
    let old_link = links.get(&before.id);
    let is_renamed = old_link.is_some_and(|link| link.name != source.name);
    let is_name_free = all.iter().all(|other| !other.is_named(&source.name));
    let name = if is_renamed && is_name_free { &source.name } else { &before.group.name };
    let is_changed = action == Action::CreateGroup || new != old || *name != before.group.name;
    if is_dry_run {
        return Ok(is_changed.then_some(action));
    }

    if is_changed {
        let verb = if action == Action::CreateGroup { "ldap.group.create" } else { "ldap.group.update" };
        audit(tenant, verb, json!({ "usergroup": before.id })).await?;
        let users = new.into_iter().map(str::to_owned).collect();
        let group = Usergroup { name: name.clone(), users, ..before.group.clone() };
        let log = Context::workspace(tenant.workspace);
        tenant.context.put_item(&log, &before.id, What::Usergroup(group), PutCondition::Either).await?;
    }

    // The link comes last, so that the next sync repeats a rename that has failed.
    if let Some(entry) = source.id.clone() {
        let link = Link { entry, name: source.name.clone() };
        if old_link != Some(&link) {
            records(tenant).put(&before.id, &link).await?;
        }
    }
    Ok(is_changed.then_some(action))
}
