//! SCIM's groups are the workspace's enabled user groups. Deleting one empties and disables it.

use super::error::Error;
use super::query::Page;
use super::schema::Kind;
use super::{Change, Tenant, items, text};
use crate::lock::Lock;
use crate::people;
use crate::records::Records;
use actors_api::items::ITEMS_MAX;
use actors_channel::channel::load;
use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::item_table::{ITEM_ID_BYTES_MAX, PutCondition};
use actors_model::names;
use actors_store::StoreError;
use futures::future::BoxFuture;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Usergroup};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// Number of groups in one read.
const PAGE_ROWS: usize = 100;
/// A lock whose holder has not released it is void after this time.
const LOCK_TTL: Duration = Duration::from_secs(30);
/// A request waits for a lock for this long, and then gets status 429.
const LOCK_WAIT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Group {
    pub(crate) id: String,
    pub(crate) group: Usergroup,
    created_us: Micros,
    updated_us: Micros,
}

impl Group {
    fn of((id, row): (String, ItemRow)) -> Option<Self> {
        let Some(What::Usergroup(group)) = row.what else { return None };
        Some(Self { id, group, created_us: row.created_us, updated_us: row.updated_us })
    }

    /// Returns a new group, whose handle none of `all` has.
    pub(crate) fn new(context: &Context, name: &str, all: &[Self]) -> Self {
        let handle = people::handle(name, |handle| all.iter().all(|other| other.group.handle != handle));
        let group = Usergroup { name: name.to_owned(), handle, ..Usergroup::default() };
        Self { id: context.mint('S'), group, ..Self::default() }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.group.disabled_us == 0
    }

    pub(crate) fn is_named(&self, name: &str) -> bool {
        names::fold(&self.group.name) == names::fold(name)
    }

    fn render(&self, tenant: Tenant<'_>, external_id: Option<&String>) -> Value {
        let member = |user: &String| json!({ "value": user, "$ref": tenant.location(Kind::User, user) });
        let mut attributes = json!({ "displayName": self.group.name });
        attributes["members"] = self.group.users.iter().map(member).collect();
        if let Some(external_id) = external_id {
            attributes["externalId"] = external_id.as_str().into();
        }
        tenant.resource(Kind::Group, &self.id, attributes, self.created_us, self.updated_us)
    }
}

fn external_ids(tenant: Tenant<'_>) -> Records<'_, String> {
    Records::of_workspace(tenant.context, tenant.workspace, "scim-group:")
}

/// Returns all groups, disabled ones included.
pub(crate) async fn all(tenant: Tenant<'_>) -> Result<Vec<Group>, StoreError> {
    let log = Context::workspace(tenant.workspace);
    let rows =
        load::all_pages(|after| tenant.context.store.items(&log, ItemKind::Usergroup, after, PAGE_ROWS))
            .await?;
    Ok(rows.into_iter().filter_map(Group::of).collect())
}

async fn find(tenant: Tenant<'_>, id: &str) -> Result<Group, Error> {
    if id.len() > ITEM_ID_BYTES_MAX {
        return Err(Error::not_found());
    }
    let row =
        tenant.context.store.item(&Context::workspace(tenant.workspace), ItemKind::Usergroup, id).await?;
    row.and_then(|row| Group::of((id.to_owned(), row))).filter(Group::is_enabled).ok_or_else(Error::not_found)
}

pub(super) async fn get(tenant: Tenant<'_>, id: &str) -> Result<Value, Error> {
    let group = find(tenant, id).await?;
    Ok(group.render(tenant, external_ids(tenant).get(id).await?.as_ref()))
}

pub(super) async fn list(tenant: Tenant<'_>, page: &mut Page<'_>) -> Result<(), Error> {
    let groups = all(tenant).await?;
    let external_ids = external_ids(tenant).all().await?;
    let name = page.required("displayName");
    for group in
        groups.iter().filter(|group| group.is_enabled() && name.is_none_or(|name| group.is_named(name)))
    {
        page.offer(|| group.render(tenant, external_ids.get(&group.id)));
    }
    Ok(())
}

/// Creates a group, or enables the disabled one that has its name.
pub(super) async fn create(tenant: Tenant<'_>, body: &Value) -> Result<Value, Error> {
    let wanted = Kind::Group.validate(body)?;
    let work = async {
        let name = text(&wanted["displayName"]);
        let mut all = all(tenant).await?;
        if all.iter().any(|group| group.is_enabled() && group.is_named(name)) {
            return Err(Error::taken("displayName"));
        }
        let group = match all.iter().position(|group| group.is_named(name)) {
            Some(at) => all.swap_remove(at),
            None if all.len() >= ITEMS_MAX => {
                return Err(Error::value(format!("A workspace may have at most {ITEMS_MAX} groups.")));
            }
            None => Group::new(tenant.context, name, &all),
        };
        save(tenant, "scim.group.create", group, &wanted, Vec::new()).await
    };
    locked(tenant, Box::pin(work)).await
}

#[cluster::boxed]
pub(super) async fn change(tenant: Tenant<'_>, id: &str, change: Change<'_>) -> Result<Value, Error> {
    let work = async {
        let group = find(tenant, id).await?;
        let before = group.render(tenant, external_ids(tenant).get(id).await?.as_ref());
        let wanted = change.apply(Kind::Group, &before)?;
        let name = text(&wanted["displayName"]);
        let mut namesakes = if group.is_named(name) { Vec::new() } else { all(tenant).await? };
        namesakes.retain(|other| other.is_named(name));
        if namesakes.iter().any(Group::is_enabled) {
            return Err(Error::taken("displayName"));
        }
        save(tenant, "scim.group.update", group, &wanted, namesakes).await
    };
    locked(tenant, Box::pin(work)).await
}

#[cluster::boxed]
pub(super) async fn delete(tenant: Tenant<'_>, id: &str) -> Result<(), Error> {
    let work = async {
        let Group { group, .. } = find(tenant, id).await?;
        tenant.audit("scim.group.delete", json!({ "usergroup": id })).await?;
        external_ids(tenant).remove(id).await?;
        store(tenant, id, Usergroup { users: Vec::new(), disabled_us: tenant.context.host.now_us(), ..group })
            .await
    };
    locked(tenant, Box::pin(work)).await
}

/// Removes a user from all groups.
#[cluster::boxed]
pub(super) async fn remove_member(tenant: Tenant<'_>, user: &UserId) -> Result<(), Error> {
    let work = async {
        for Group { id, mut group, .. } in all(tenant).await? {
            if group.users.contains(&user.to_string()) {
                group.users.retain(|member| member != user.as_str());
                store(tenant, &id, group).await?;
            }
        }
        Ok(())
    };
    locked(tenant, Box::pin(work)).await
}

/// Stores a group. The disabled groups that have its new name get another one, because they can be enabled again.
async fn save(
    tenant: Tenant<'_>,
    verb: &str,
    before: Group,
    wanted: &Value,
    namesakes: Vec<Group>,
) -> Result<Value, Error> {
    let mut users: Vec<String> =
        items(&wanted["members"]).iter().map(|item| text(&item["value"]).into()).collect();
    let mut seen = BTreeSet::new();
    users.retain(|user| seen.insert(user.clone()));
    let snapshot = edge_cache::current(tenant.context, tenant.workspace).await?;
    if let Some(unknown) = snapshot.read(|directory| users.iter().find(|user| directory.user(user).is_none()))
    {
        return Err(Error::value(format!("The member {unknown:?} is not a user of this workspace.")));
    }

    let id = before.id;
    let name = text(&wanted["displayName"]).to_owned();
    tenant.audit(verb, json!({ "usergroup": id })).await?;
    for Group { id, group, .. } in namesakes {
        tenant.audit("scim.group.update", json!({ "usergroup": id })).await?;
        store(tenant, &id, Usergroup { name: format!("{} ({id})", group.name), ..group }).await?;
    }

    if let Value::String(external_id) = &wanted["externalId"] {
        external_ids(tenant).put(&id, external_id).await?;
    } else {
        external_ids(tenant).remove(&id).await?;
    }
    store(tenant, &id, Usergroup { name, users, disabled_us: 0, disabled_by: String::new(), ..before.group })
        .await?;
    get(tenant, &id).await
}

async fn store(tenant: Tenant<'_>, id: &str, group: Usergroup) -> Result<(), Error> {
    let log = Context::workspace(tenant.workspace);
    Ok(tenant.context.put_item(&log, id, What::Usergroup(group), PutCondition::Either).await?)
}

/// Returns the lock that allows one change of the workspace's groups at a time, on all nodes. A group is stored as a
/// whole, and directories add members in parallel requests, which would otherwise undo each other.
pub(crate) fn lock(tenant: Tenant<'_>) -> Lock<'_> {
    Lock { tenant, id: "scim-lock", key: "", ttl: LOCK_TTL, wait: LOCK_WAIT }
}

async fn locked<T>(tenant: Tenant<'_>, work: BoxFuture<'_, Result<T, Error>>) -> Result<T, Error> {
    lock(tenant).hold(work).await?
}
