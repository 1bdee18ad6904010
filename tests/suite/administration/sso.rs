//! Single sign-on and SCIM. `cells/web/browser/sso.spec.ts` signs in at providers that others have written.

mod careers;
mod provider;
mod scim;
mod sign_in;
mod tolerance;

use crate::prelude::*;

/// Returns the options of a node that may reach a provider on loopback.
fn with_private_outbound() -> ServeOptions {
    ServeOptions { env: vec![("WAGGLE_OUTBOUND__PRIVATE".into(), "true".into())], ..ServeOptions::default() }
}

/// Counts the audit entries with a verb, and checks that no entry has an address or a secret.
async fn audited(owner: &mut Browser, verb: &str) -> Result<usize> {
    let log = owner.ok("admin/workspace.audit", json!({ "limit": 100 })).await?;
    let shown = log.to_string();
    ensure!(!["@", "scim-T", provider::SECRET].iter().any(|secret| shown.contains(secret)), "{log}");
    Ok(elements(&log["entries"]).filter(|entry| entry["verb"] == verb).count())
}

/// A SCIM client.
#[derive(Clone)]
struct Directory {
    url: String,
    token: String,
}

impl Directory {
    async fn new(owner: &mut Browser) -> Result<Self> {
        let made = owner.ok("admin/scim.token.create", json!({})).await?;
        Ok(Self { url: text(&made["scim_url"]), token: text(&made["token"]) })
    }

    /// Sends a request, which must get this status.
    async fn expect(&self, status: u16, method: &str, path: &str, body: Value) -> Result<Value> {
        let bearer = format!("Bearer {}", self.token);
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/scim+json")];
        let bytes = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let reply = http::send(method, &format!("{}/{path}", self.url), &headers, bytes).await?;
        ensure!(reply.status == status, "{method} {path} {body} returned {}: {}", reply.status, reply.text());
        Ok(reply.json().unwrap_or_default())
    }

    async fn get(&self, path: &str) -> Result<Value> {
        self.expect(200, "GET", path, Value::Null).await
    }

    /// Creates a user whose name and address are NAME@example.org, and returns the id.
    async fn add(&self, name: &str) -> Result<String> {
        let address = format!("{name}@example.org");
        let emails = json!([{ "primary": true, "type": "work", "value": address }]);
        let user =
            json!({ "userName": address, "externalId": format!("x-{name}"), "emails": emails, "roles": [] });
        self.create("Users", user).await
    }

    /// Creates a user or a group, and returns the id.
    async fn create(&self, endpoint: &str, resource: Value) -> Result<String> {
        string(&self.expect(201, "POST", endpoint, resource).await?["id"])
    }

    async fn patch(&self, status: u16, path: &str, operations: Value) -> Result<Value> {
        self.expect(status, "PATCH", path, json!({ "Operations": operations })).await
    }

    /// Replaces attributes of a user, in the form that Okta uses.
    async fn set(&self, user: &str, attributes: Value) -> Result<Value> {
        self.patch(200, &format!("Users/{user}"), json!([{ "op": "replace", "value": attributes }])).await
    }
}
