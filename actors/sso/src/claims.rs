//! What a provider says about a person. A claim that has an unexpected type counts as missing. Pure.

use crate::people;
use serde::Serialize;
use serde_json::Value;

/// Missing claims are empty.
#[derive(Serialize)]
pub(crate) struct Claims {
    pub(crate) subject: String,
    /// Entra ID's subject differs for each application. Its directory knows a person by this id.
    pub(crate) object_id: String,
    pub(crate) email: String,
    /// Whether the provider has verified `email`.
    pub(crate) is_verified: bool,
    /// The name from which a handle is derived.
    pub(crate) user_name: String,
    /// The user principal name of AD FS and Entra ID. It has the form of an address, but is never verified.
    pub(crate) principal_name: String,
    pub(crate) name: String,
}

fn text<'a>(source: &'a Value, name: &str) -> Option<&'a str> {
    source[name].as_str().filter(|text| !text.trim().is_empty())
}

/// Returns what a source says about the verification of its own address. Entra ID sends only `xms_edov`.
fn verification(source: &Value) -> Option<bool> {
    let said =
        ["email_verified", "xms_edov"].iter().map(|name| &source[name]).find(|value| !value.is_null())?;
    let is_true = |text: &str| text == "1" || text.eq_ignore_ascii_case("true");
    Some(*said == true || *said == 1 || said.as_str().is_some_and(is_true))
}

/// Returns whether a source has an address, and says whether it is verified.
fn settles_address(source: &Value) -> bool {
    text(source, "email").is_some() && verification(source).is_some()
}

impl Claims {
    /// Returns whether UserInfo has nothing to add to an ID token.
    pub(crate) fn is_complete(token: &Value) -> bool {
        settles_address(token)
            && ["name", "preferred_username"].iter().all(|name| text(token, name).is_some())
    }

    pub(crate) fn of(token: &Value, user_info: &Value) -> Self {
        let claim = |name: &str| text(token, name).or_else(|| text(user_info, name));
        // An address and its verification must come from the same source.
        let source =
            if settles_address(token) || text(user_info, "email").is_none() { token } else { user_info };
        let email = text(source, "email").filter(|email| people::is_address(email));
        let user_name =
            ["preferred_username", "email", "upn", "unique_name", "name"].into_iter().find_map(claim);
        let parts: Vec<&str> = ["given_name", "family_name"].into_iter().filter_map(claim).collect();
        Self {
            subject: text(token, "sub").unwrap_or_default().to_owned(),
            object_id: text(token, "oid").unwrap_or_default().to_owned(),
            email: email.unwrap_or_default().to_owned(),
            is_verified: email.is_some() && verification(source) == Some(true),
            // Windows writes DOMAIN\name.
            user_name: user_name.and_then(|name| name.rsplit('\\').next()).unwrap_or_default().to_owned(),
            principal_name: claim("upn").unwrap_or_default().to_owned(),
            name: claim("name").map_or_else(|| parts.join(" "), str::to_owned),
        }
    }

    /// Returns the ids under which a directory may know the person.
    pub(crate) fn stable_ids(&self) -> Vec<&str> {
        [self.subject.as_str(), self.object_id.as_str()].into_iter().filter(|id| !id.is_empty()).collect()
    }

    /// Returns the address if the provider has verified it, or else an empty text.
    pub(crate) fn verified_email(&self) -> &str {
        if self.is_verified { &self.email } else { "" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_its_own_source_verifies_an_address() {
        let a = "a@example.org";
        let b = "b@example.org";
        for (token, user_info, expected) in [
            (json!({ "email": a, "email_verified": "true" }), json!(null), a),
            (json!({ "email": a, "xms_edov": true }), json!({ "email": b }), a),
            (json!({ "email": a, "xms_edov": "1" }), json!(null), a),
            (json!({ "email": a }), json!({ "email": b, "email_verified": true }), b),
            (json!({ "email": a, "xms_edov": "0" }), json!(null), ""),
            (json!({ "email": a, "email_verified": false, "xms_edov": true }), json!(null), ""),
            (
                json!({ "email": a, "email_verified": false }),
                json!({ "email": a, "email_verified": true }),
                "",
            ),
            (json!({ "email": a, "email_verified": [true] }), json!(null), ""),
            (json!({ "email": a }), json!({ "email_verified": true }), ""),
            (json!({ "xms_edov": true }), json!({ "email": b }), ""),
            (json!({ "upn": a, "preferred_username": a, "email_verified": true }), json!(null), ""),
        ] {
            assert_eq!(Claims::of(&token, &user_info).verified_email(), expected, "{token} {user_info}");
        }
    }

    #[test]
    fn names_come_from_the_first_claim_that_has_them() {
        for (token, user_info, expected) in [
            (json!({ "upn": "m@example.org", "unique_name": "X\\y" }), json!(null), ["m@example.org", ""]),
            (json!({ "unique_name": "OFFICE\\mira", "name": 7 }), json!(null), ["mira", ""]),
            (json!({ "given_name": "Mira" }), json!({ "family_name": "Holt" }), ["", "Mira Holt"]),
            (
                json!({ "preferred_username": "mh", "given_name": "M" }),
                json!({ "name": "Mira" }),
                ["mh", "Mira"],
            ),
        ] {
            let claims = Claims::of(&token, &user_info);
            assert_eq!([claims.user_name, claims.name], expected, "{token} {user_info}");
        }
    }
}
