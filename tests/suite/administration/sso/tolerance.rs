//! The forms in which real providers answer, the causes of refusals, and the test sign-in.

use super::provider::{SECRET, sign};
use super::sign_in::{set_up, verified};
use super::{Directory, audited, with_private_outbound};
use crate::fixtures::browser::member;
use crate::prelude::*;

#[tokio::test]
async fn claims_are_accepted_in_the_forms_that_providers_send() -> Result<()> {
    let (node, provider, _) = set_up(with_private_outbound()).await?;
    node.operate("sso set --create-accounts true").await?;
    let signed = |key: &str, subject: &str, audience: &str| {
        let mut claims = verified(subject, &format!("{subject}@example.org"));
        claims["aud"] = audience.into();
        json!({ "sub": subject, "name": subject, "user_info": sign(key, &claims) })
    };
    let info = json!({ "sub": "4", "name": "Di Roy", "updated_at": "1760000000", "address": "Main Street" });
    for (claims, expected) in [
        (json!({ "sub": "1", "email": "al@example.org", "xms_edov": true }), "al|al|al@example.org"),
        (json!({ "sub": "2", "upn": "bo@example.org", "unique_name": "OFFICE\\b" }), "bo|bo|"),
        (
            json!({ "sub": "3", "email": "cy@example.org", "given_name": "Cy", "family_name": "Li" }),
            "cy|Cy Li|",
        ),
        (
            json!({ "sub": "4", "email": "di@example.org", "email_verified": true, "user_info": info }),
            "di|Di Roy|di@example.org",
        ),
        (json!({ "sub": "5", "name": "Ed", "aud": ["project", "waggle"], "azp": "waggle" }), "ed|Ed|"),
        (
            json!({ "sub": "6", "name": "Fay", "amr": "pwd", "iat": "now", "locale": 1, "email": [] }),
            "fay|Fay|",
        ),
        (signed(SECRET, "gil", "waggle"), "gil|gil|gil@example.org"),
        (signed("another key", "hal", "waggle"), "hal|hal|"),
        (signed(SECRET, "ida", "other"), "ida|ida|"),
    ] {
        let mut browser = Browser::at(&node.base_url);
        let name = provider.sign_in_with(&mut browser, "", claims.clone()).await?;
        let me = browser.ok("token", json!({})).await?;
        let reply = node.ok("users.info", &text(&me["token"]), json!({ "user": me["user"]["id"] })).await?;
        let profile = &reply["user"]["profile"];
        let email = profile["email"].as_str().unwrap_or_default();
        assert_eq!(format!("{name}|{}|{email}", text(&profile["real_name"])), expected, "{claims}");
    }
    Ok(())
}

#[tokio::test]
async fn the_log_and_the_test_sign_in_name_the_cause_of_a_refusal() -> Result<()> {
    let (node, provider, mut owner) = set_up(with_private_outbound()).await?;
    Directory::new(&mut owner).await?.add("ann").await?;
    node.operate("sso set --create-accounts true --domain example.org").await?;
    let logged = |cause: &str| node.log().contains(cause);
    for (claims, cause) in [
        (json!({ "sub": "1" }), "sent no address"),
        (json!({ "sub": "1", "email": "bo@example.org" }), "neither email_verified nor xms_edov"),
        (json!({ "sub": "1", "upn": "ann@example.org" }), "has not verified that address"),
        (verified("1", "bo@example.com"), "not allowed for new accounts"),
        (json!({ "sub": "1", "exp": 5 }), "its expiry (exp) is 5"),
    ] {
        let finish = provider.answer(&owner.ok("sso/test/start", json!({})).await?, &claims)?;
        let report = owner.ok("sso/test/finish", finish).await?;
        assert!(report["decision"] == "refuse" && text(&report["cause"]).contains(cause), "{report}");
        assert!(!logged(cause));
        provider.sign_in(&node.base_url, claims).await?;
        eventually(cause, async || Ok(logged(cause))).await?;
    }
    let mut visitor = Browser::at(&node.base_url);
    let mut finish = provider.answer(&visitor.ok("sso/start", json!({})).await?, &json!({}))?;
    finish["error"] = "access_denied".into();
    finish["error_description"] = "not\nassigned".into();
    assert_eq!(visitor.error("sso/finish", finish).await?, "400 sso_failed");
    eventually("the provider's refusal", async || Ok(logged("access_denied not assigned"))).await?;

    let mut bob = member(&node, "bob").await?;
    assert_eq!(bob.error("sso/test/start", json!({})).await?, "403 not_owner");
    for (claims, decision, account) in [
        (verified("1", "cy@example.org"), "create", Value::Null),
        (json!({ "sub": "x-ann", "groups": ["staff"] }), "link", json!("ann")),
    ] {
        let finish = provider.answer(&owner.ok("sso/test/start", json!({})).await?, &claims)?;
        assert_eq!(bob.error("sso/test/finish", finish.clone()).await?, "403 not_owner");
        assert_eq!(visitor.error("sso/finish", finish.clone()).await?, "400 invalid_link");
        let report = owner.ok("sso/test/finish", finish).await?;
        assert!(report["decision"] == decision && report["account"] == account, "{report}");
        assert_eq!(report["answer"]["id_token"]["groups"], claims["groups"]);
    }
    for verb in ["sso.account.created", "sso.linked"] {
        assert_eq!(audited(&mut owner, verb).await?, 0, "{verb}");
    }
    Ok(())
}
