//! Invitation links.

use crate::fixtures::browser::{PASSWORD, code, member};
use crate::prelude::*;

pub(super) fn acceptance(invitation: &Value, name: &str) -> Value {
    json!({ "code": code(&text(&invitation["url"])), "name": name, "password": PASSWORD })
}

#[tokio::test]
async fn an_invitation_survives_bad_input_and_creates_one_member_of_general() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let invitation = ann.ok("invitations/create", json!({})).await?;
    assert_eq!(text(&invitation["url"]), format!("{}{}", ann.origin(), text(&invitation["path"])));
    assert_eq!(node.get(&text(&invitation["path"])).await?.status, 200);
    let mut newcomer = Browser::at(&node.base_url);
    let about = newcomer.ok("invitation/check", acceptance(&invitation, "")).await?;
    assert_eq!((&about["inviter"]["name"], &about["team"]["name"]), (&json!("ann"), &json!("demo")));
    for (field, value, error) in [
        ("name", "ANN", "name_taken"),
        ("name", "", "invalid_name"),
        ("name", "here", "invalid_name"),
        ("name", "<b>bob</b>", "invalid_name"),
        ("name", "bob\u{202e}", "invalid_name"),
        ("name", "ann@example.org", "invalid_name"),
        ("name", &"b".repeat(81), "invalid_name"),
        ("real_name", "Bob\nLee", "invalid_real_name"),
        ("real_name", &"b".repeat(256), "invalid_real_name"),
        ("password", "short", "password_too_short"),
        ("code", "T1-0", "invalid_invitation"),
    ] {
        let mut body = acceptance(&invitation, "bob");
        body[field] = value.into();
        assert_eq!(newcomer.error("invitation/accept", body).await?, format!("400 {error}"), "{value}");
    }
    let mut body = acceptance(&invitation, " Bob ");
    body["real_name"] = "Bob Lee".into();
    body["admin"] = true.into();
    let user = newcomer.ok("invitation/accept", body).await?["user"].clone();
    assert_eq!(json!([user["name"], user["real_name"], user["is_admin"]]), json!(["bob", "Bob Lee", false]));
    assert_eq!(newcomer.ok("boot", json!({})).await?["conversations"][0]["name"], "general");

    let mut another = Browser::at(&node.base_url);
    for name in ["bob", "eve"] {
        let again = another.error("invitation/accept", acceptance(&invitation, name)).await?;
        assert_eq!(again, "400 invalid_invitation");
    }
    another.ok("signin", json!({ "name": "bob", "password": PASSWORD })).await?;
    assert_eq!(ann.ok("invitations/list", json!({})).await?["invitations"], json!([]));
    Ok(())
}

#[tokio::test]
async fn inviters_and_administrators_manage_invitations_and_guests_make_none() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let mut bob = member(&node, "bob").await?;
    let mut admin = Browser::signed_in(&node, "admin").await?;
    node.operate("user create --guest gus").await?;
    let mut guest = Browser::signed_in(&node, "gus").await?;
    assert_eq!(guest.error("invitations/create", json!({})).await?, "403 not_allowed");
    let long = json!({ "note": "x".repeat(201) });
    assert_eq!(ann.error("invitations/create", long).await?, "400 note_too_long");

    let mut made = Vec::new();
    for _ in 0..100 {
        made.push(ann.ok("invitations/create", json!({ "note": "for Eve" })).await?);
    }
    assert_eq!(ann.error("invitations/create", json!({})).await?, "400 too_many_invitations");
    for (browser, count) in [(&mut ann, 100), (&mut admin, 100), (&mut bob, 0)] {
        assert_eq!(browser.count("invitations").await?, count);
    }
    let id = |at: usize| json!({ "id": made[at]["id"] });
    assert_eq!(bob.error("invitations/revoke", id(0)).await?, "400 invitation_not_found");
    ann.ok("invitations/revoke", id(0)).await?;
    admin.ok("invitations/revoke", id(1)).await?;
    bob.ok("invitation/check", acceptance(&made[2], "")).await?;
    assert_eq!(bob.error("invitation/check", acceptance(&made[0], "")).await?, "400 invalid_invitation");
    assert_eq!(bob.error("invitation/check", acceptance(&made[1], "")).await?, "400 invalid_invitation");
    node.operate("user deactivate ann").await?;
    assert_eq!(bob.error("invitation/accept", acceptance(&made[2], "eve")).await?, "400 invalid_invitation");
    Ok(())
}
