//! The ids under which an export's server knew its people in the directory. They find an imported account whose address
//! has changed since.

use super::person::Person;
use crate::records::Records;
use crate::scim::Tenant;
use actors_access::auth;
use actors_context::Context;
use actors_model::names::fold;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;

/// Number of bytes of a UUID.
const UUID_BYTES: usize = 16;

/// Returns the imported accounts, by the key of their id.
pub(super) fn records(tenant: Tenant<'_>) -> Records<'_, String> {
    Records::of_workspace(tenant.context, tenant.workspace, "ldap-import:")
}

/// Returns the key of each account that was imported with a UUID, by the account's id.
pub(super) fn uuids(tenant: Tenant<'_>) -> Records<'_, String> {
    Records::of_workspace(tenant.context, tenant.workspace, "ldap-import-uuid:")
}

/// Returns the digits of a UUID, whether it is written with dashes, with escapes or with neither.
fn uuid_digits(id: &str) -> Option<String> {
    let digits = id.replace(['-', '\\'], "");
    let is_uuid = digits.len() == 2 * UUID_BYTES && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_uuid.then_some(digits)
}

fn key(id: &str) -> String {
    auth::hash(&fold(uuid_digits(id).as_deref().unwrap_or(id)))
}

/// Returns whether an entry's id is a UUID, so that it can be compared with an imported one.
pub(super) fn has_uuid(person: &Person) -> bool {
    let id = person.raw_id();
    match String::from_utf8(id) {
        Ok(text) => uuid_digits(&text).is_some(),
        Err(binary) => binary.as_bytes().len() == UUID_BYTES,
    }
}

/// Returns whether an account was imported with the UUID of another entry.
pub(super) async fn is_anothers(tenant: Tenant<'_>, user: &UserId, person: &Person) -> Result<bool, Refusal> {
    let Some(imported) = uuids(tenant).get(user.as_str()).await? else { return Ok(false) };
    Ok(has_uuid(person) && keys(person).iter().all(|(key, _)| *key != imported))
}

/// Returns the keys that an export may have for a person, each with whether it stands for the immutable id.
pub(super) fn keys(person: &Person) -> Vec<(String, bool)> {
    let id = person.raw_id();
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let mut spellings = Vec::from_iter(String::from_utf8(id.clone()).ok());

    if id.len() == UUID_BYTES {
        // Windows shows the first three parts of a GUID with their bytes reversed.
        let mut shown = id.clone();
        [0..4, 4..6, 6..8].into_iter().for_each(|part| shown[part].reverse());
        spellings.extend([hex(&id), hex(&shown)]);
    }

    // An id attribute such as uid is a name like any other.
    spellings.retain(|spelling| fold(spelling) != fold(&person.login));
    let mut keys: Vec<_> = spellings.iter().map(|spelling| (key(spelling), true)).collect();
    if !person.login.is_empty() {
        keys.push((key(&person.login), false));
    }
    keys
}

/// Records the directory's id of an account that an import is about to create. An earlier account keeps its id.
#[cluster::boxed]
pub async fn remember<'a>(
    context: &'a Context,
    (workspace, user): (&'a WorkspaceId, &'a UserId),
    id: &'a str,
) -> Result<(), Refusal> {
    let tenant = Tenant { context, workspace };
    if uuid_digits(id).is_some() {
        uuids(tenant).about(user).add(user.as_str(), &key(id)).await?;
    }
    records(tenant).about(user).add(&key(id), &user.to_string()).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    #[test]
    fn each_spelling_of_a_guid_is_found() {
        let bytes: Vec<u8> = (0xf0..=0xff).collect();
        let person = Person { id: STANDARD.encode(bytes), login: "a-b".to_owned(), ..Person::default() };
        let keys = keys(&person);
        for (id, expected) in [
            ("f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff", Some(true)),
            (r"\f0\f1\f2\f3\f4\f5\f6\f7\f8\f9\fa\fb\fc\fd\fe\ff", Some(true)),
            ("F3F2F1F0-F5F4-F7F6-F8F9-FAFBFCFDFEFF", Some(true)),
            ("A-B", Some(false)),
            ("ab", None),
        ] {
            let found = keys.iter().find(|(own, _)| *own == key(id));
            assert_eq!(found.map(|(_, is_immutable)| *is_immutable), expected, "{id}");
        }
    }
}
