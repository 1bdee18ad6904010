//! The attributes of users and groups. One table gives both the discovery documents and the validation. Pure.

use super::error::Error;
use super::query::{RESULTS_MAX, list_response};
use super::{field, items, text};
use serde_json::{Map, Value, json};

const CORE: &str = "urn:ietf:params:scim:schemas:core:2.0";
/// Maximum length of a text attribute, in characters.
const TEXT_CHARS_MAX: usize = 255;
/// Maximum number of a user's addresses, and of phone numbers.
const CONTACTS_MAX: usize = 10;
/// Maximum number of a group's members, as in `usergroups.users.update`.
const MEMBERS_MAX: usize = 1000;

#[derive(Clone, Copy)]
pub(super) enum Type {
    /// The required, unique name of a resource.
    Name,
    Text,
    Boolean,
    UserUrl,
    Object(&'static [Attribute]),
    /// A list of objects, and its maximum length.
    List(&'static [Attribute], usize),
}

pub(super) type Attribute = (&'static str, Type);

const CONTACT: &[Attribute] = &[("value", Type::Text), ("type", Type::Text), ("primary", Type::Boolean)];
const USER: &[Attribute] = &[
    ("userName", Type::Name),
    ("externalId", Type::Text),
    (
        "name",
        Type::Object(&[("formatted", Type::Text), ("givenName", Type::Text), ("familyName", Type::Text)]),
    ),
    ("displayName", Type::Text),
    ("title", Type::Text),
    ("timezone", Type::Text),
    ("active", Type::Boolean),
    ("emails", Type::List(CONTACT, CONTACTS_MAX)),
    ("phoneNumbers", Type::List(CONTACT, CONTACTS_MAX)),
];
const GROUP: &[Attribute] = &[
    ("displayName", Type::Name),
    ("externalId", Type::Text),
    ("members", Type::List(&[("value", Type::Text), ("$ref", Type::UserUrl)], MEMBERS_MAX)),
];

/// A type of resource.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    User,
    Group,
}

impl Kind {
    pub(super) const ALL: [Self; 2] = [Self::User, Self::Group];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::User => "User",
            Self::Group => "Group",
        }
    }

    pub(super) fn urn(self) -> String {
        format!("{CORE}:{}", self.name())
    }

    pub(super) fn attributes(self) -> &'static [Attribute] {
        match self {
            Self::User => USER,
            Self::Group => GROUP,
        }
    }

    /// Returns the known attributes of a resource, in their standard spelling. Directories send many others.
    pub(super) fn validate(self, resource: &Value) -> Result<Value, Error> {
        if !resource.is_object() {
            return Err(Error::invalid("invalidSyntax", "The body must be a JSON object."));
        }
        validate((self.name(), Type::Object(self.attributes())), resource)
    }
}

pub(super) fn find(attributes: &[Attribute], name: &str) -> Option<Attribute> {
    attributes.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).copied()
}

/// Removes the URN of a core schema from the start of an attribute's path.
pub(super) fn without_urn(path: &str) -> &str {
    let strip = |kind: Kind| {
        let urn = kind.urn();
        let (start, rest) = path.split_at_checked(urn.len())?;
        if start.eq_ignore_ascii_case(&urn) { rest.strip_prefix(':') } else { None }
    };
    Kind::ALL.into_iter().find_map(strip).unwrap_or(path)
}

/// Returns an attribute's value in its standard form, which is null if it is empty.
pub(super) fn validate((name, of): Attribute, value: &Value) -> Result<Value, Error> {
    let wrong = |expected: &str| Err(Error::value(format!("{name} must be {expected}.")));
    match (of, value) {
        (Type::Name, _) if text(value).trim().is_empty() => wrong("a text that is not empty"),
        (_, Value::Null) | (Type::UserUrl, _) => Ok(Value::Null),
        (Type::Name | Type::Text, Value::String(text))
            if text.chars().count() <= TEXT_CHARS_MAX && !text.trim().contains(char::is_control) =>
        {
            Ok(Some(text.trim()).filter(|text| !text.is_empty()).into())
        }
        (Type::Name | Type::Text, _) => wrong(&format!("one line of at most {TEXT_CHARS_MAX} characters")),
        // Entra ID sends "True" and "False".
        (Type::Boolean, _) => match value.as_bool().or_else(|| text(value).to_lowercase().parse().ok()) {
            Some(flag) => Ok(flag.into()),
            None => wrong("true or false"),
        },
        (Type::Object(parts), Value::Object(_)) => {
            let mut object = Map::new();
            for part in parts {
                object.insert(part.0.to_owned(), validate(*part, field(value, part.0))?);
            }
            object.retain(|_, value| !value.is_null());
            Ok(if object.is_empty() { Value::Null } else { object.into() })
        }
        (Type::Object(_), _) => wrong("an object"),
        (Type::List(_, max), _) if items(value).len() > max => {
            wrong(&format!("a list of at most {max} items"))
        }
        (Type::List(parts, _), _) => {
            let list = items(value).iter().map(|item| validate((name, Type::Object(parts)), item));
            let mut list = list.collect::<Result<Vec<_>, _>>()?;
            list.retain(|item| !item.is_null());
            Ok(if list.is_empty() { Value::Null } else { list.into() })
        }
    }
}

fn describe(attributes: &[Attribute]) -> Value {
    let one = |(name, of): &Attribute| {
        let is_name = matches!(of, Type::Name);
        let mut described = json!({
            "name": name, "type": "string", "multiValued": matches!(of, Type::List(..)), "required": is_name,
            "caseExact": false, "mutability": "readWrite", "returned": "default",
            "uniqueness": if is_name { "server" } else { "none" },
        });
        match of {
            Type::Name | Type::Text => {}
            Type::Boolean => described["type"] = "boolean".into(),
            Type::UserUrl => {
                described["type"] = "reference".into();
                described["referenceTypes"] = json!(["User"]);
            }
            Type::Object(parts) | Type::List(parts, _) => {
                described["type"] = "complex".into();
                described["subAttributes"] = describe(parts);
            }
        }
        described
    };
    // All resources have an `externalId`, so it belongs to no schema.
    attributes.iter().filter(|(name, _)| *name != "externalId").map(one).collect()
}

/// Returns a discovery document.
pub(super) fn discover(base_url: &str, endpoint: &str, id: &str) -> Option<Value> {
    let document = |resource_type: &str, mut body: Value| {
        let location = format!("{base_url}/{endpoint}/{}", text(&body["id"]));
        body["schemas"] = json!([format!("{CORE}:{resource_type}")]);
        body["meta"] = json!({ "resourceType": resource_type, "location": location.trim_end_matches('/') });
        body
    };

    let all = match endpoint {
        "ServiceProviderConfig" if id.is_empty() => return Some(document(endpoint, features())),
        "ResourceTypes" => Kind::ALL.map(|kind| {
            let name = kind.name();
            let path = format!("/{}s", kind.name());
            document(
                "ResourceType",
                json!({ "id": name, "name": name, "endpoint": path, "schema": kind.urn() }),
            )
        }),
        "Schemas" => Kind::ALL.map(|kind| {
            let attributes = describe(kind.attributes());
            document("Schema", json!({ "id": kind.urn(), "name": kind.name(), "attributes": attributes }))
        }),
        _ => return None,
    };

    match id {
        "" => Some(list_response(all.len(), 1, all.into())),
        id => all.into_iter().find(|one| one["id"] == id.replace("%3A", ":")),
    }
}

fn features() -> Value {
    json!({
        "patch": { "supported": true },
        "filter": { "supported": true, "maxResults": RESULTS_MAX },
        "bulk": { "supported": false, "maxOperations": 0, "maxPayloadSize": 0 },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [
            { "type": "oauthbearertoken", "name": "Bearer token", "description": "The workspace's SCIM token" },
        ],
    })
}
