//! SCIM, as scim2-tester checks it and in the forms that Entra ID and Okta use.

use super::{Directory, audited};
use crate::prelude::*;
use tokio::process::Command;

async fn set_up() -> Result<(Node, Browser, Directory)> {
    let (node, mut owner) = with_admin().await?;
    let directory = Directory::new(&mut owner).await?;
    Ok((node, owner, directory))
}

fn filtered(endpoint: &str, filter: &str) -> String {
    format!("{endpoint}?filter={}", form_urlencoded::byte_serialize(filter.as_bytes()).collect::<String>())
}

#[tokio::test]
async fn scim2_tester_finds_no_fault() -> Result<()> {
    let (_node, _, directory) = set_up().await?;
    let mut tester = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/servers/sso/run"));
    tester.arg("scim").args([&directory.url, &directory.token]).kill_on_drop(true);
    let output = step("scim2-tester", tester.output()).await??;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout)?;
    assert!(report["others"] == json!([]) && report["passed"].as_u64() >= Some(60), "{report:#}");
    Ok(())
}

#[tokio::test]
async fn parallel_changes_of_one_user_all_take_effect() -> Result<()> {
    let (_node, _, directory) = set_up().await?;
    let path = format!("Users/{}", directory.add("ann").await?);
    let attributes = ["title", "externalId", "displayName"];

    let add = |name: &str| directory.patch(200, &path, json!([{ "op": "add", "path": name, "value": name }]));
    try_join_all(attributes.map(add)).await?;

    let user = directory.get(&path).await?;
    assert_eq!(attributes.map(|name| text(&user[name])), attributes);
    Ok(())
}

#[tokio::test]
async fn users_are_found_changed_and_deleted() -> Result<()> {
    let (node, mut owner, directory) = set_up().await?;
    let ann = directory.add("ann").await?;
    let bob = directory.add("bob").await?;
    let path = format!("Users/{ann}");
    for zone in ["Asia/Tokyo", "Pacific Standard Time"] {
        directory.patch(200, &path, json!([{ "op": "add", "path": "timezone", "value": zone }])).await?;
        let reply = node.ok("users.info", &owner.token().await?, json!({ "user": ann })).await?;
        assert_eq!(reply["user"]["tz"], "Asia/Tokyo");
    }
    let department = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:department";
    let operations = json!([
        { "op": "Add", "path": "emails[type eq \"work\"].value", "value": "lee@example.org" },
        { "op": "Replace", "path": "phoneNumbers[type eq \"mobile\"].value", "value": "555" },
        { "op": "replace", "value": { "name.givenName": "Ann", "NAME.familyName": "Lee", "title": "Chef" } },
        { "op": "Add", "path": department, "value": "Kitchen" },
        { "op": "Replace", "path": "active", "value": "False" },
    ]);
    directory.patch(200, &path, operations).await?;
    let user = node.ok("users.info", &owner.token().await?, json!({ "user": ann })).await?["user"].take();
    let profile = ["real_name", "email", "phone", "title"].map(|field| text(&user["profile"][field]));
    assert_eq!(profile, ["Ann Lee", "lee@example.org", "555", "Chef"]);
    assert_eq!(user["deleted"], true);
    for (filter, count) in [
        (r#"USERNAME Eq "ANN@example.org""#, 1),
        (r#"userName eq "admin""#, 1),
        (r#"userName eq "ann""#, 0),
        (r#"externalId eq "x-ann""#, 1),
        (r#"externalId eq "X-ANN""#, 0),
        (r#"externalId eq "x-ann" and active eq true"#, 0),
        (r#"emails[type eq "work"].value eq "lee@example.org""#, 1),
        (r#"userName eq "admin" or emails co "@" and not (title pr)"#, 2),
        (r#"meta.lastModified gt "2020-01-01T00:00:00Z""#, 3),
    ] {
        assert_eq!(directory.get(&filtered("Users", filter)).await?["totalResults"], count, "{filter}");
    }
    for filter in ["userName", "a eq \"b", "a is 1", "a pr b", "(".repeat(500).as_str()] {
        let error = directory.expect(400, "GET", &filtered("Users", filter), Value::Null).await?;
        assert_eq!(error["scimType"], "invalidFilter");
    }
    for (query, count) in [("count=2", 2), ("startIndex=3&count=2", 1), ("count=-1", 0), ("startIndex=9", 0)]
    {
        let page = directory.get(&format!("Users?{query}")).await?;
        assert!(page["totalResults"] == 3 && page["itemsPerPage"] == count, "{query}: {page}");
    }
    for (status, user) in [
        (409, json!({ "userName": "Bob@example.org" })),
        (409, json!({ "userName": "new", "externalId": "x-bob" })),
        (409, json!({ "userName": "new", "emails": [{ "value": "bob@example.org" }] })),
        (400, json!({ "userName": "two\nlines" })),
        (400, json!({ "userName": "new", "active": "perhaps" })),
        (400, json!([])),
    ] {
        directory.expect(status, "POST", "Users", user.clone()).await?;
        directory.expect(status, "PUT", &path, user).await?;
    }
    assert_eq!(directory.expect(200, "PUT", &path, json!({ "userName": "lee" })).await?["active"], false);
    assert_ne!(directory.add("ann").await?, ann, "the old name and id are free");
    directory.expect(204, "DELETE", &format!("Users/{bob}"), Value::Null).await?;
    directory.expect(404, "GET", &format!("Users/{bob}"), Value::Null).await?;
    assert_eq!(directory.add("bob").await?, bob, "the same person gets the same account");
    assert_eq!(audited(&mut owner, "scim.user.create").await?, 3);
    Ok(())
}

#[tokio::test]
async fn groups_are_user_groups() -> Result<()> {
    let (node, mut owner, directory) = set_up().await?;
    let ann = directory.add("ann").await?;
    let bob = directory.add("bob").await?;
    let both = json!([{ "value": ann, "display": "Ann" }, { "value": bob, "$ref": null }]);
    let id = directory.create("Groups", json!({ "displayName": "Sales & Co" })).await?;
    directory.expect(409, "POST", "Groups", json!({ "displayName": "sales & co" })).await?;
    let path = format!("Groups/{id}");
    let token = owner.token().await?;
    for (status, operation, users) in [
        (200, json!({ "op": "add", "path": "members", "value": both }), json!([ann, bob])),
        (200, json!({ "op": "Add", "path": "members", "value": [{ "value": bob }] }), json!([ann, bob])),
        (200, json!({ "op": "Remove", "path": "members", "value": [{ "value": ann }] }), json!([bob])),
        (200, json!({ "op": "remove", "path": "members", "value": [] }), json!([bob])),
        (400, json!({ "op": "add", "path": "members", "value": [{ "value": "U0000000001" }] }), json!([bob])),
        (200, json!({ "op": "remove", "path": format!("members[value eq \"{bob}\"]") }), json!([])),
        (200, json!({ "op": "replace", "path": "members", "value": both }), json!([ann, bob])),
        (200, json!({ "op": "replace", "value": { "id": id, "displayName": "Sales" } }), json!([ann, bob])),
    ] {
        directory.patch(status, &path, json!([operation])).await?;
        let group = node.ok("usergroups.list", &token, json!({})).await?["usergroups"][0].take();
        assert!(group["handle"] == "sales-co" && group["users"] == users, "{operation}: {group}");
    }
    let query = filtered("Groups", &format!("displayName eq \"Sales\" and members[value eq \"{ann}\"]"));
    let found = directory.get(&format!("{query}&excludedAttributes=members")).await?["Resources"][0].take();
    assert!(found["id"] == id && found["members"].is_null(), "{found}");
    directory.expect(204, "DELETE", &format!("Users/{ann}"), Value::Null).await?;
    assert_eq!(directory.get(&query).await?["totalResults"], 0);
    directory.expect(204, "DELETE", &path, Value::Null).await?;
    assert_eq!(node.ok("usergroups.list", &token, json!({})).await?["usergroups"], json!([]));
    assert_eq!(directory.expect(201, "POST", "Groups", json!({ "displayName": "Sales" })).await?["id"], id);

    let next = directory.create("Groups", json!({ "displayName": "New" })).await?;
    let rename = json!([{ "op": "Replace", "path": "displayName", "value": "Sales" }]);
    directory.patch(409, &format!("Groups/{next}"), rename.clone()).await?;
    directory.expect(204, "DELETE", &path, Value::Null).await?;
    directory.patch(200, &format!("Groups/{next}"), rename).await?;
    let enabled = node.ok("usergroups.enable", &token, json!({ "usergroup": id })).await?;
    assert_eq!(enabled["usergroup"]["name"], format!("Sales ({id})"), "names stay unique");
    Ok(())
}

#[tokio::test]
async fn a_token_reaches_neither_the_last_owner_nor_bots_nor_other_workspaces() -> Result<()> {
    let (node, mut owner, directory) = set_up().await?;
    let me = owner.ok("token", json!({})).await?;
    let path = format!("Users/{}", text(&me["user"]["id"]));
    directory.expect(400, "DELETE", &path, Value::Null).await?;
    directory.patch(400, &path, json!([{ "op": "replace", "path": "active", "value": false }])).await?;
    assert_eq!(audited(&mut owner, "scim.user.deactivate").await?, 0);
    let other = node.admin(&["workspace", "create", "other"]).await?;
    let stranger = node.admin(&["user", "create", "--workspace", "other", "sam"]).await?;
    node.admin(&["scim", "create-token", "--workspace", "other"]).await?;
    for user in [stranger, node.operate("user create robot --bot").await?] {
        directory.expect(404, "DELETE", &format!("Users/{user}"), Value::Null).await?;
    }
    let newer = Directory::new(&mut owner).await?;
    let moved = newer.token.replace(&text(&me["team"]["id"]), &other);
    for token in [directory.token, moved, text(&me["token"]), String::new()] {
        Directory { token, ..newer.clone() }.expect(401, "GET", "Users", Value::Null).await?;
    }
    assert_eq!(node.api("auth.test", &newer.token, json!({})).await?["error"], "invalid_auth");
    owner.ok("admin/user.role", json!({ "user": newer.add("ann").await?, "role": "owner" })).await?;
    newer.expect(204, "DELETE", &path, Value::Null).await?;
    node.operate("scim revoke-token").await?;
    newer.expect(401, "GET", "Users", Value::Null).await?;
    Ok(())
}
