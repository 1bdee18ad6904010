//! SCIM's users are the workspace's people. The attributes that the directory has sent are kept as they are, and those
//! that it changes are copied to the profile.

use super::error::Error;
use super::query::Page;
use super::schema::Kind;
use super::{Change, Tenant, groups, items, text};
use crate::people;
use crate::records::Records;
use actors_access::{auth, deactivation};
use actors_channel::channel::load;
use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::command::{Command, Operation};
use actors_model::names;
use actors_model::time_zone::{self, Zone};
use actors_model::workspace_log::profile;
use actors_notifications::account;
use actors_slack::failure::Failure;
use actors_store::READ_ROWS_MAX;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::UserRow;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const USER_NAME: &str = "userName";
const EXTERNAL_ID: &str = "externalId";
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

/// Finds a person, deleted or not, by one of the [`KEYS`].
async fn find_by(tenant: Tenant<'_>, key: &str, value: &str) -> Result<Option<User>, Failure> {
    let name = index_name(key, value);
    let mut candidates = Vec::from_iter(index(tenant).user(&name).await?);
    if key == USER_NAME {
        edge_cache::current(tenant.context, tenant.workspace).await?.read(|directory| {
            let found = directory.users_by_email(value).into_iter().chain(directory.users_by_handle(value));
            candidates.extend(found.map(|(id, _)| id.clone()));
        });
    }
    for id in candidates {
        if let Some(user) = read(tenant, id).await?
            && index_name(key, text(&user.attributes()[key])) == name
        {
            return Ok(Some(user));
        }
    }
    Ok(None)
}

/// Finds the account to which the directory has given one of these external ids, or else this verified address.
/// Also returns whether the directory created the account.
pub(crate) async fn find_for_identity(
    tenant: Tenant<'_>,
    external_ids: &[String],
    address: &str,
) -> Result<Option<(UserId, bool)>, Failure> {
    for external_id in external_ids {
        if let Some(user) = find_by(tenant, EXTERNAL_ID, external_id).await? {
            return Ok(Some((user.id, user.record.is_provisioned)));
        }
    }
    let Some(id) = people::by_address(tenant.context, tenant.workspace, address).await? else {
        return Ok(None);
    };
    // An administrator can change the address in a profile, but not the one that the directory has sent.
    let record = records(tenant).get(id.as_str()).await?.unwrap_or_default();
    Ok(email(&record.attributes).eq_ignore_ascii_case(address).then_some((id, record.is_provisioned)))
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
    let mut rows =
        load::all_pages(|after| tenant.context.store.users(tenant.workspace, after, READ_ROWS_MAX)).await?;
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

/// Creates an account, or restores the deleted one that has the same user name and external id.
pub(super) async fn create(tenant: Tenant<'_>, body: &Value) -> Result<Value, Error> {
    let mut wanted = Kind::User.validate(body)?;
    wanted["active"] = (wanted["active"] != false).into();
    let previous = find_by(tenant, USER_NAME, text(&wanted[USER_NAME])).await?;
    let is_restored =
        |user: &User| !user.is_listed() && user.record.attributes[EXTERNAL_ID] == wanted[EXTERNAL_ID];
    let user = match previous.filter(is_restored) {
        Some(user) => user,
        None => Box::pin(add(tenant, &wanted)).await?,
    };
    Box::pin(save(tenant, user, wanted, None)).await
}

/// Adds an account. The index chooses its id, so concurrent and repeated requests add only one.
async fn add(tenant: Tenant<'_>, wanted: &Value) -> Result<User, Error> {
    let Tenant { context, workspace } = tenant;
    check_unique(tenant, None, &Value::Null, wanted).await?;
    let user_name = text(&wanted[USER_NAME]);
    let (name, mut id) = (index_name(USER_NAME, user_name), people::new_id(context));
    if !index(tenant).about(&id).add(&name, &id.to_string()).await?
        && let Some(chosen) = index(tenant).user(&name).await?
    {
        match context.store.user(workspace, &chosen).await? {
            None => id = chosen,
            Some(_) => check_unique(tenant, None, &Value::Null, wanted).await?,
        }
    }
    tenant.audit("scim.user.create", json!({ "user": id.as_str() })).await?;
    let (attributes, created_us) = (without_active(wanted), context.host.now_us());
    let record = Record { attributes, created_us, is_provisioned: true, ..Record::default() };
    store(tenant, &id, &Value::Null, &record).await?;
    let real_name = full_names(wanted).into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    if let Err(failure) =
        Box::pin(people::add(context, (workspace, &id), user_name, &real_name, email(wanted))).await
    {
        if failure.code == "email_taken" {
            records(tenant).remove(id.as_str()).await?;
        }
        return Err(failure.into());
    }
    let user = find(tenant, id.as_str()).await?;
    Box::pin(copy_to_profile(tenant, &user, &Value::Null, wanted)).await?;
    Ok(user)
}

pub(super) async fn change(tenant: Tenant<'_>, id: &str, change: Change<'_>) -> Result<Value, Error> {
    let user = find(tenant, id).await?;
    let wanted = change.apply(Kind::User, &user.attributes())?;
    let is_removed = matches!(change, Change::Patch(_)) && wanted["active"].is_null();
    let removed_active = is_removed.then_some(!user.row.deactivated);
    Box::pin(save(tenant, user, wanted, removed_active)).await
}

/// Deactivates an account and hides it from the directory. Its messages stay.
pub(super) async fn delete(tenant: Tenant<'_>, id: &str) -> Result<(), Error> {
    let user = find(tenant, id).await?;
    deactivate(tenant, &user, "scim.user.delete").await?;
    Box::pin(groups::remove_member(tenant, &user.id)).await?;
    Ok(records(tenant).about(&user.id).put(id, &Record { is_deleted: true, ..user.record }).await?)
}

async fn deactivate(tenant: Tenant<'_>, user: &User, verb: &str) -> Result<(), Error> {
    // The workspace's log has the last word. This check keeps a refused request out of the audit log.
    if people::is_owner(&user.row) && people::owners(tenant.context, tenant.workspace).await?.len() == 1 {
        return Err(Failure::named("last_owner").into());
    }
    tenant.audit(verb, json!({ "user": user.id.as_str() })).await?;
    Ok(Box::pin(deactivation::deactivate(tenant.context, tenant.workspace, &user.id)).await?)
}

async fn save(
    tenant: Tenant<'_>,
    user: User,
    wanted: Value,
    removed_active: Option<bool>,
) -> Result<Value, Error> {
    let (before, subject) = (user.attributes(), json!({ "user": user.id.as_str() }));
    // This comes first, so that a conflict in another attribute cannot keep a person signed in.
    match (wanted["active"] == false, user.row.deactivated) {
        (true, false) => deactivate(tenant, &user, "scim.user.deactivate").await?,
        // The request may be the retry of a deactivation that was interrupted.
        (true, true) => {
            Box::pin(deactivation::deactivate(tenant.context, tenant.workspace, &user.id)).await?
        }
        (false, _) => {}
    }
    let attributes = without_active(&wanted);
    let record = Record { attributes, removed_active, is_deleted: false, ..user.record.clone() };
    if record != user.record {
        check_unique(tenant, Some(&user.id), &before, &wanted).await?;
        tenant.audit("scim.user.update", subject.clone()).await?;
        Box::pin(copy_to_profile(tenant, &user, &before, &wanted)).await?;
        let record = Record { updated_us: tenant.context.host.now_us(), ..record };
        store(tenant, &user.id, &user.record.attributes, &record).await?;
    }
    if wanted["active"] == true && user.row.deactivated {
        tenant.audit("scim.user.reactivate", subject).await?;
        Box::pin(deactivation::reactivate(tenant.context, tenant.workspace, &user.id)).await?;
    }
    get(tenant, user.id.as_str()).await
}

/// Only the user's row says whether the account is active.
fn without_active(attributes: &Value) -> Value {
    let mut fields = attributes.as_object().cloned().unwrap_or_default();
    fields.remove("active");
    fields.into()
}

async fn check_unique(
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
        return Err(Error::taken("email address"));
    }
    Ok(())
}

/// Stores a record after its new index entries, and then removes the old ones.
async fn store(tenant: Tenant<'_>, id: &UserId, before: &Value, record: &Record) -> Result<(), Error> {
    let entries = |attributes: &Value| -> Vec<String> {
        KEYS.into_iter().filter_map(|key| Some(index_name(key, attributes[key].as_str()?))).collect()
    };
    let (index, old, new) = (index(tenant).about(id), entries(before), entries(&record.attributes));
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
async fn copy_to_profile(
    tenant: Tenant<'_>,
    user: &User,
    before: &Value,
    wanted: &Value,
) -> Result<(), Error> {
    let (context, person, address) = (tenant.context, (tenant.workspace, &user.id), email(wanted));
    let is_moved = address != email(before) && address != user.row.email;
    if is_moved {
        Box::pin(account::pin(context, person, &user.row)).await?;
    }
    let change = Operation::ChangeUser { user: user.id.clone(), fields: changed_fields(before, wanted) };
    Box::pin(context.execute(Context::workspace(tenant.workspace), Command::system("", change))).await?;
    if new_zone(before, wanted).is_some() {
        Box::pin(actors_api::time_zone::follow(context, tenant.workspace, &user.id)).await?;
    }
    if is_moved && user.record.is_provisioned && people::is_unused(context, person).await? {
        Box::pin(account::mark_verified(context, person, address)).await?;
    } else if is_moved {
        Box::pin(account::announce_change(context, person, &user.row, address)).await;
    }
    Ok(())
}
