//! SCIM's users are the workspace's people. The attributes that the directory has sent are kept as they are, and those
//! that it changes are copied to the profile.

mod matching;
mod profile;

pub(crate) use matching::{find_for_identity, is_deleted, known};

use super::error::Error;
use super::query::Page;
use super::schema::Kind;
use super::{Change, Tenant, groups, items, text};
use crate::lock::Lock;
use crate::records::Records;
use crate::{aliases, people};
use actors_access::{auth, deactivation};
use actors_edge::edge_cache;
use actors_model::names;
use actors_slack::failure::Failure;
use futures::future::BoxFuture;
use proto::code;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::UserRow;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const USER_NAME: &str = "userName";
const EXTERNAL_ID: &str = "externalId";
const DEACTIVATE: &str = "scim.user.deactivate";
/// The attributes that are unique and have an index.
const KEYS: [&str; 2] = [USER_NAME, EXTERNAL_ID];

/// What the directory has said about a person.
#[derive(Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    /// Null until the directory writes to the account.
    attributes: Value,
    /// Whether the directory created the account.
    is_provisioned: bool,
    is_deleted: bool,
    /// The value that `active` had when it was removed. It is shown again once it differs.
    removed_active: Option<bool>,
    /// 0 unless the directory created the account.
    created_us: Micros,
    updated_us: Micros,
}

struct User {
    id: UserId,
    row: UserRow,
    record: Record,
}

impl User {
    /// A deleted user whom an administrator has reactivated is listed again.
    fn is_listed(&self) -> bool {
        !(self.record.is_deleted && self.row.deactivated)
    }

    fn attributes(&self) -> Value {
        let UserRow { name, real_name, email, deactivated, .. } = &self.row;
        let mut attributes = match &self.record.attributes {
            Value::Null if email.is_empty() => json!({ USER_NAME: name, "displayName": real_name }),
            Value::Null => {
                let emails = json!([{ "value": email, "type": "work", "primary": true }]);
                json!({ USER_NAME: email, "displayName": real_name, "emails": emails })
            }
            stored => stored.clone(),
        };
        if self.record.removed_active != Some(!deactivated) {
            attributes["active"] = (!deactivated).into();
        }
        attributes
    }

    /// Returns the attributes that the profile reflects. A deleted user's address may have gone to another account.
    fn copied_attributes(&self) -> Value {
        let mut attributes = self.attributes();
        if self.record.is_deleted && self.row.email.is_empty() {
            attributes["emails"] = Value::Null;
        }
        attributes
    }

    fn render(&self, tenant: Tenant<'_>) -> Value {
        let updated_us = self.row.updated_us.max(self.record.updated_us);
        tenant.resource(Kind::User, self.id.as_str(), self.attributes(), self.record.created_us, updated_us)
    }
}

fn records(tenant: Tenant<'_>) -> Records<'_, Record> {
    Records::of_workspace(tenant.context, tenant.workspace, "scim-user:")
}

/// Maps the hash of a key's value to a user. An entry counts only while that user's attributes agree with it.
fn index(tenant: Tenant<'_>) -> Records<'_, String> {
    Records::of_workspace(tenant.context, tenant.workspace, "scim-key:")
}

fn index_name(key: &str, value: &str) -> String {
    auth::hash(&format!("{key}:{}", if key == USER_NAME { names::fold(value) } else { value.to_owned() }))
}

/// Returns the primary value of a list, or else its first one.
fn primary(list: &Value) -> &str {
    let chosen = items(list).iter().find(|item| item["primary"] == true).or(items(list).first());
    chosen.map_or("", |item| text(&item["value"]))
}

fn email(attributes: &Value) -> &str {
    Some(primary(&attributes["emails"])).filter(|address| people::is_address(address)).unwrap_or_default()
}

/// Returns the forms of the full name, in order of preference.
fn full_names(attributes: &Value) -> [String; 3] {
    let name = &attributes["name"];
    let joined = format!("{} {}", text(&name["givenName"]), text(&name["familyName"]));
    [text(&attributes["displayName"]), text(&name["formatted"]), joined.trim()].map(str::to_owned)
}

/// Reads a person, deleted or not.
async fn read(tenant: Tenant<'_>, id: UserId) -> Result<Option<User>, Failure> {
    let row = tenant.context.store.user(tenant.workspace, &id).await?;
    let Some(row) = row.filter(people::is_person) else { return Ok(None) };
    let record = records(tenant).get(id.as_str()).await?.unwrap_or_default();
    Ok(Some(User { id, row, record }))
}

async fn find(tenant: Tenant<'_>, id: &str) -> Result<User, Error> {
    let id = UserId::parse(id).map_err(|_| Error::not_found())?;
    read(tenant, id).await?.filter(User::is_listed).ok_or_else(Error::not_found)
}

/// Finds a person, deleted or not, by one of the [`KEYS`]. A listed person has priority.
async fn find_by(tenant: Tenant<'_>, key: &str, value: &str) -> Result<Option<User>, Failure> {
    let name = index_name(key, value);
    let mut candidates = Vec::from_iter(index(tenant).user(&name).await?);
    if key == USER_NAME {
        edge_cache::current(tenant.context, tenant.workspace).await?.read(|directory| {
            let found = directory.users_by_email(value).into_iter().chain(directory.users_by_handle(value));
            candidates.extend(found.map(|(id, _)| id.clone()));
        });
    }
    let mut deleted = None;
    for id in candidates {
        if let Some(user) = read(tenant, id).await?
            && index_name(key, text(&user.attributes()[key])) == name
        {
            if user.is_listed() {
                return Ok(Some(user));
            }
            deleted.get_or_insert(user);
        }
    }
    Ok(deleted)
}

pub(super) async fn get(tenant: Tenant<'_>, id: &str) -> Result<Value, Error> {
    Ok(find(tenant, id).await?.render(tenant))
}

pub(super) async fn list(tenant: Tenant<'_>, page: &mut Page<'_>) -> Result<(), Error> {
    for key in KEYS {
        let Some(value) = page.required(key) else { continue };
        if let Some(user) = find_by(tenant, key, value).await?.filter(User::is_listed) {
            page.offer(|| user.render(tenant));
        }
        return Ok(());
    }
    let mut records = records(tenant).all().await?;
    let mut rows = tenant.context.all_users(tenant.workspace).await?;
    // A user whom the directory adds between two pages comes last, and so moves no other.
    rows.sort_by_key(|(id, _)| records.get(id.as_str()).map_or(0, |record| record.created_us));
    for (id, row) in rows {
        let user = User { record: records.remove(id.as_str()).unwrap_or_default(), id, row };
        if people::is_person(&user.row) && user.is_listed() {
            page.offer(|| user.render(tenant));
        }
    }
    Ok(())
}

/// Creates an account, unless the person has one that the directory does not manage or has deleted.
pub(super) async fn create(tenant: Tenant<'_>, body: &Value) -> Result<Value, Error> {
    let mut wanted = Kind::User.validate(body)?;
    wanted["active"] = (wanted["active"] != false).into();
    let user = match matching::find_for_creation(tenant, &wanted).await? {
        Some(user) => user,
        None => Box::pin(add(tenant, &wanted)).await?,
    };
    save(tenant, user, wanted, None).await
}

/// Adds an account. The index chooses its id, so concurrent and repeated requests add only one.
async fn add(tenant: Tenant<'_>, wanted: &Value) -> Result<User, Error> {
    let Tenant { context, workspace } = tenant;
    make_unique(tenant, None, &Value::Null, wanted).await?;

    let user_name = text(&wanted[USER_NAME]);
    let name = index_name(USER_NAME, user_name);
    let mut id = people::new_id(context);
    if !index(tenant).about(&id).add(&name, &id.to_string()).await?
        && let Some(chosen) = index(tenant).user(&name).await?
    {
        match context.store.user(workspace, &chosen).await? {
            None => id = chosen,
            Some(_) => make_unique(tenant, None, &Value::Null, wanted).await?,
        }
    }

    tenant.audit("scim.user.create", json!({ "user": id.as_str() })).await?;
    let attributes = without_active(wanted);
    let created_us = context.host.now_us();
    let record = Record { attributes, created_us, is_provisioned: true, ..Record::default() };
    store(tenant, &id, &Value::Null, &record).await?;

    let real_name = full_names(wanted).into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    if let Err(failure) =
        Box::pin(people::add(context, (workspace, &id), user_name, &real_name, email(wanted))).await
    {
        if failure.code == code::EMAIL_TAKEN {
            records(tenant).remove(id.as_str()).await?;
        }
        return Err(failure.into());
    }

    let user = find(tenant, id.as_str()).await?;
    profile::copy(tenant, &user, &Value::Null, wanted).await?;
    Ok(user)
}

#[cluster::boxed]
pub(super) async fn change(tenant: Tenant<'_>, id: &str, change: Change<'_>) -> Result<Value, Error> {
    let user = find(tenant, id).await?;
    if change.value_of(Kind::User, "active") != false {
        return update(tenant, &user.id, change).await;
    }
    // This comes first, so that a fault in the rest of the request cannot keep a person signed in.
    if user.row.deactivated {
        // The request may be the retry of a deactivation that was interrupted.
        deactivation::deactivate(tenant.context, tenant.workspace, &user.id).await?;
    } else {
        deactivate(tenant, &user, DEACTIVATE).await?;
    }
    for external_id in [&user.record.attributes[EXTERNAL_ID], &change.value_of(Kind::User, EXTERNAL_ID)] {
        deactivate_linked(tenant, external_id).await?;
    }
    update(tenant, &user.id, change).await.map_err(|error| error.and("The account is deactivated."))
}

#[cluster::boxed]
async fn update(tenant: Tenant<'_>, id: &UserId, change: Change<'_>) -> Result<Value, Error> {
    let work = async {
        let user = find(tenant, id.as_str()).await?;
        let wanted = change.apply(Kind::User, &user.attributes())?;
        let is_removed = matches!(change, Change::Patch(_)) && wanted["active"].is_null();
        let removed_active = is_removed.then_some(!user.row.deactivated);
        save(tenant, user, wanted, removed_active).await
    };
    locked(tenant, id, Box::pin(work)).await
}

/// Allows one change of a user's record at a time, on all nodes. It is stored as a whole, so parallel requests would
/// undo each other. No deactivation waits for this lock.
async fn locked<T>(
    tenant: Tenant<'_>,
    id: &UserId,
    work: BoxFuture<'_, Result<T, Error>>,
) -> Result<T, Error> {
    Lock { id: "scim-user-lock:", key: id.as_str(), ..groups::lock(tenant) }.hold(work).await?
}

/// Deactivates an account and hides it from the directory. Its messages stay.
#[cluster::boxed]
pub(super) async fn delete(tenant: Tenant<'_>, id: &str) -> Result<(), Error> {
    let user = find(tenant, id).await?;
    deactivate(tenant, &user, "scim.user.delete").await?;
    deactivate_linked(tenant, &user.record.attributes[EXTERNAL_ID]).await?;
    groups::remove_member(tenant, &user.id).await?;

    let hide = async {
        let record = find(tenant, id).await?.record;
        Ok(records(tenant).about(&user.id).put(id, &Record { is_deleted: true, ..record }).await?)
    };
    locked(tenant, &user.id, Box::pin(hide)).await
}

async fn deactivate(tenant: Tenant<'_>, user: &User, verb: &str) -> Result<(), Error> {
    // The workspace's log has the last word. This check keeps a refused request out of the audit log.
    if people::is_owner(&user.row) && people::owners(tenant.context, tenant.workspace).await?.len() == 1 {
        return Err(Failure::named(code::LAST_OWNER).into());
    }
    tenant.audit(verb, json!({ "user": user.id.as_str() })).await?;
    Ok(deactivation::deactivate(tenant.context, tenant.workspace, &user.id).await?)
}

/// Deactivates a second account of a leaver: the one to which the provider signs in this external id. An account to
/// which the directory has given an id of its own is left to the requests about it.
#[cluster::boxed]
async fn deactivate_linked(tenant: Tenant<'_>, external_id: &Value) -> Result<(), Error> {
    if let Some(id) = aliases::user(tenant, text(external_id)).await?
        && let Some(linked) = read(tenant, id).await?
        && linked.record.attributes[EXTERNAL_ID].is_null()
        && !linked.row.deactivated
    {
        deactivate(tenant, &linked, DEACTIVATE).await?;
    }
    Ok(())
}

#[cluster::boxed]
async fn save(
    tenant: Tenant<'_>,
    user: User,
    wanted: Value,
    removed_active: Option<bool>,
) -> Result<Value, Error> {
    let before = user.copied_attributes();
    let subject = json!({ "user": user.id.as_str() });
    if wanted["active"] == false && !user.row.deactivated {
        deactivate(tenant, &user, DEACTIVATE).await?;
    }

    let attributes = without_active(&wanted);
    let record = Record { attributes, removed_active, is_deleted: false, ..user.record.clone() };
    if record != user.record {
        make_unique(tenant, Some(&user.id), &before, &wanted).await?;
        tenant.audit("scim.user.update", subject.clone()).await?;
        profile::copy(tenant, &user, &before, &wanted).await?;
        let record = Record { updated_us: tenant.context.host.now_us(), ..record };
        store(tenant, &user.id, &user.record.attributes, &record).await?;
    }

    if wanted["active"] == true && user.row.deactivated {
        tenant.audit("scim.user.reactivate", subject).await?;
        deactivation::reactivate(tenant.context, tenant.workspace, &user.id).await?;
    }
    get(tenant, user.id.as_str()).await
}

/// Only the user's row says whether the account is active.
fn without_active(attributes: &Value) -> Value {
    let mut fields = attributes.as_object().cloned().unwrap_or_default();
    fields.remove("active");
    fields.into()
}

/// Refuses keys and an address that another listed user has. A deleted user gives the address up (RFC 7644, 3.6).
async fn make_unique(
    tenant: Tenant<'_>,
    own: Option<&UserId>,
    before: &Value,
    wanted: &Value,
) -> Result<(), Error> {
    for key in KEYS {
        if let Some(value) = wanted[key].as_str()
            && let Some(holder) = Box::pin(find_by(tenant, key, value)).await?
            && holder.is_listed()
            && Some(&holder.id) != own
        {
            return Err(Error::taken(key));
        }
    }
    if email(wanted) != email(before)
        && let Some(holder) = people::by_address(tenant.context, tenant.workspace, email(wanted)).await?
        && Some(&holder) != own
    {
        let deleted = read(tenant, holder).await?.filter(|holder| !holder.is_listed());
        let deleted = deleted.ok_or_else(|| Error::taken("email address"))?;
        profile::release_address(tenant, &deleted).await?;
    }
    Ok(())
}

/// Stores a record after its new index entries, and then removes the old ones.
async fn store(tenant: Tenant<'_>, id: &UserId, before: &Value, record: &Record) -> Result<(), Error> {
    let entries = |attributes: &Value| -> Vec<String> {
        KEYS.into_iter().filter_map(|key| Some(index_name(key, attributes[key].as_str()?))).collect()
    };
    let index = index(tenant).about(id);
    let old = entries(before);
    let new = entries(&record.attributes);
    for name in &new {
        index.put(name, &id.to_string()).await?;
    }
    records(tenant).about(id).put(id.as_str(), record).await?;
    for name in &old {
        if !new.contains(name) && index.user(name).await?.as_ref() == Some(id) {
            index.remove(name).await?;
        }
    }
    Ok(())
}
