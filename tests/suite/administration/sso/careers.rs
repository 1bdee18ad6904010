//! One person has one account, from the first sign-in or the directory's first run to leaving and returning.

use super::provider::Provider;
use super::sign_in::{set_up, verified};
use super::{Directory, with_private_outbound};
use crate::prelude::*;

async fn company() -> Result<(Node, Provider, Browser, Directory)> {
    let (node, provider, mut owner) = set_up(with_private_outbound()).await?;
    node.operate("sso set --create-accounts true").await?;
    let directory = Directory::new(&mut owner).await?;
    Ok((node, provider, owner, directory))
}

/// Signs in, and returns the browser and the user's id.
async fn join(node: &Node, provider: &Provider, claims: Value) -> Result<(Browser, String)> {
    let mut browser = Browser::at(&node.base_url);
    provider.sign_in_with(&mut browser, "", claims).await?;
    let id = text(&browser.ok("token", json!({})).await?["user"]["id"]);
    Ok((browser, id))
}

fn person(user_name: &str, external_id: &str, address: &str) -> Value {
    json!({ "userName": user_name, "externalId": external_id, "emails": [{ "value": address }] })
}

async fn duplicates(owner: &mut Browser) -> Result<Vec<String>> {
    let page = owner.ok("admin/sso.duplicates", json!({})).await?;
    let line = |row: &Value| ["name", "other_name", "reason"].map(|field| text(&row[field])).join(" ");
    let mut lines: Vec<String> = elements(&page["duplicates"]).map(line).collect();
    lines.sort();
    Ok(lines)
}

#[tokio::test]
async fn a_leaver_who_signed_in_before_the_directory_ran_is_locked_out() -> Result<()> {
    let (node, provider, mut owner, directory) = company().await?;
    for (name, claims) in [
        ("ann", json!({ "sub": "x-ann", "email": "ann@example.org" })),
        ("bob", json!({ "sub": "pairwise", "oid": "x-bob", "email": "bob@example.org" })),
    ] {
        let (mut browser, id) = join(&node, &provider, claims.clone()).await?;
        assert_eq!(directory.add(name).await?, id);
        directory.set(&id, json!({ "active": false })).await?;
        assert_eq!(browser.error("token", json!({})).await?, "401 not_signed_in");
        assert_eq!(provider.sign_in(&node.base_url, claims).await?, "account_inactive");
    }

    // An unverified address and a name join no accounts.
    let (mut cy, id) = join(&node, &provider, json!({ "sub": "c", "email": "cy@example.org" })).await?;
    let second = directory.add("cy").await?;
    assert_ne!(second, id);
    node.operate("user create di").await?;
    directory.add("di").await?;
    assert_eq!(duplicates(&mut owner).await?, ["cy cy2 address", "di di2 name"]);
    directory.set(&second, json!({ "active": false })).await?;
    directory.set(&second, json!({ "externalId": "c" })).await?;
    assert_eq!(duplicates(&mut owner).await?, ["cy cy2 id", "di di2 name"]);
    cy.token().await?;
    directory.set(&second, json!({ "active": false })).await?;
    assert_eq!(cy.error("token", json!({})).await?, "401 not_signed_in", "the id reaches both accounts");
    assert_eq!(duplicates(&mut owner).await?, ["di di2 name"]);

    let (_, id) = join(&node, &provider, json!({ "sub": "e", "oid": "x-eve" })).await?;
    owner.ok("admin/sso.unlink", json!({ "user": id })).await?;
    assert_ne!(directory.add("eve").await?, id, "an id counts only while it is linked");
    Ok(())
}

#[tokio::test]
async fn a_deactivation_applies_although_the_rest_of_the_request_is_refused() -> Result<()> {
    let (_node, _, _, directory) = company().await?;
    let ann = directory.add("ann").await?;
    directory.add("bob").await?;
    let path = format!("Users/{ann}");
    let off = json!({ "op": "Replace", "path": "active", "value": "False" });
    for (status, method, body) in [
        (400, "PUT", json!({ "userName": "ann", "title": "a\tb", "active": false })),
        (400, "PUT", json!({ "Active": "False" })),
        (409, "PUT", json!({ "userName": "bob@example.org", "active": false })),
        (400, "PATCH", json!({ "Operations": [{ "op": "add", "path": "title", "value": 1 }, off] })),
        (400, "PATCH", json!({ "Operations": [off, { "op": "move" }] })),
        (
            400,
            "PATCH",
            json!({ "Operations": [{ "op": "add", "value": { "active": false, "emails[": 1 } }] }),
        ),
    ] {
        directory.set(&ann, json!({ "active": true })).await?;
        let error = directory.expect(status, method, &path, body.clone()).await?;
        assert!(text(&error["detail"]).ends_with("The account is deactivated."), "{error}");
        assert_eq!(directory.get(&path).await?["active"], false, "{body}");
    }
    directory.expect(400, "PUT", &path, json!({ "userName": "ann", "title": 1, "active": true })).await?;
    assert_eq!(directory.get(&path).await?["active"], false, "a reactivation needs a valid request");
    Ok(())
}

#[tokio::test]
async fn the_directory_adopts_an_account_by_its_own_address() -> Result<()> {
    let (node, provider, _, directory) = company().await?;
    let kai = node.operate("user create kai --email kai@example.org").await?;
    assert_eq!(directory.create("Users", person("kberg", "k", "Kai@example.org")).await?, kai);
    assert_eq!(provider.sign_in(&node.base_url, json!({ "sub": "k" })).await?, "sso_not_linked");
    directory.expect(409, "POST", "Users", person("other", "o", "kai@example.org")).await?;

    node.operate("user create lea --email lea@example.org").await?;
    node.operate("user deactivate lea").await?;
    directory.expect(409, "POST", "Users", person("lvoss", "l", "lea@example.org")).await?;
    Ok(())
}

#[tokio::test]
async fn a_deleted_user_blocks_nobody_and_only_the_same_id_restores_the_account() -> Result<()> {
    let (node, provider, mut owner, directory) = company().await?;
    let address = "lea@example.org";
    let claims = verified("s", "lea@example.org");
    let delete = async |id: &str| directory.expect(204, "DELETE", &format!("Users/{id}"), Value::Null).await;
    let first = directory.create("Users", person("lea", "1", address)).await?;
    assert_eq!(join(&node, &provider, claims.clone()).await?.1, first);
    delete(&first).await?;
    assert_eq!(directory.create("Users", person("lvoss", "1", address)).await?, first);
    delete(&first).await?;
    assert_eq!(provider.sign_in(&node.base_url, claims.clone()).await?, "account_inactive");

    let second = directory.create("Users", person("lvoss", "2", address)).await?;
    assert_ne!(second, first);
    let old = owner.ok("admin/user.account", json!({ "user": first })).await?;
    assert!(old["email"] == "" && old["mail_to"] == "", "{old}");
    assert_eq!(join(&node, &provider, claims).await?.1, second, "the link follows the person");
    delete(&second).await?;
    assert_eq!(directory.create("Users", person("lea", "1", address)).await?, first);
    assert_eq!(owner.ok("admin/user.account", json!({ "user": first })).await?["email"], address);
    Ok(())
}
