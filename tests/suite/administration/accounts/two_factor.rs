//! Second factors: no way around them, one use of each code in a cluster, and a workspace's requirement.

use super::link_in;
use crate::fixtures::browser::{PASSWORD, link};
use crate::prelude::*;
use std::time::UNIX_EPOCH;

/// Returns the code that an app shows, this many steps from now.
fn totp(offer: &Value, steps: u64) -> Result<String> {
    let app = totp_rs::Totp::from_url(text(&offer["url"])).ok().context("an otpauth URL")?;
    Ok(app.generate(UNIX_EPOCH.elapsed()?.as_secs() + 30 * steps).to_string())
}

/// Returns the offered key and the recovery codes.
async fn enrol(browser: &mut Browser) -> Result<(Value, Value)> {
    let offer = browser.ok("two-factor/setup", json!({})).await?;
    assert_eq!(browser.error("two-factor/enable", json!({ "code": "" })).await?, "400 wrong_code");
    let codes =
        browser.ok("two-factor/enable", json!({ "code": totp(&offer, 0)? })).await?["recovery_codes"].take();
    Ok((offer, codes))
}

/// Uses a sign-in link, which must give no session, and returns the request that answers with this code.
async fn challenge(node: &Node, name: &str, code: &str) -> Result<Value> {
    let mut browser = Browser::at(&node.base_url);
    let answer = browser.confirm(&link(node, name).await?).await?;
    assert!(answer["token"].is_null(), "{answer}");
    assert_eq!(browser.error("token", json!({})).await?, "401 not_signed_in");
    Ok(json!({ "challenge": answer["challenge"], "code": code }))
}

#[tokio::test]
async fn codes_work_once_and_guesses_are_limited_across_nodes() -> Result<()> {
    let node = Node::serve(ServeOptions::default().up(2)).await?;
    let at = |number: usize| Browser::at(&text(&node.ready["nodes"][number % 2]["base_url"]));
    let mut own = Browser::signed_in(&node, "admin").await?;
    let mut earlier = Browser::signed_in(&node, "admin").await?;
    let (offer, codes) = enrol(&mut own).await?;
    assert_eq!(earlier.error("token", json!({})).await?, "401 not_signed_in");
    for code in [totp(&offer, 1)?, text(&codes[0]).to_uppercase()] {
        let answers = [challenge(&node, "admin", &code).await?, challenge(&node, "admin", &code).await?];
        let raced =
            join_all((0..2).map(async |n: usize| at(n).ok("challenge/answer", answers[n].clone()).await))
                .await;
        assert_eq!(raced.iter().flatten().count(), 1, "{raced:?}");
    }
    assert_eq!(own.ok("account", json!({})).await?["recovery_codes_left"], 9);
    let waiting = challenge(&node, "admin", &text(&codes[1])).await?;
    assert_eq!(at(0).error("challenge/setup", waiting.clone()).await?, "400 invalid_challenge");
    own.ok("password", json!({ "password": PASSWORD })).await?;
    assert_eq!(at(1).error("challenge/answer", waiting).await?, "400 invalid_challenge");
    for route in ["setup", "disable", "recovery-codes"] {
        assert_eq!(own.error(&format!("two-factor/{route}"), json!({})).await?, "400 wrong_code");
    }
    own.error("admin/user.reset_two_factor", json!({ "user": "admin" })).await?;
    let renewed = own.ok("two-factor/recovery-codes", json!({ "code": codes[1] })).await?;

    let by_password = json!({ "name": "admin", "password": PASSWORD });
    let mut guess = at(0).ok("signin", by_password.clone()).await?;
    guess["code"] = codes[2].clone();
    let guesses = join_all((0..16).map(async |n| at(n).error("challenge/answer", guess.clone()).await)).await;
    let count = |code: &str| guesses.iter().flatten().filter(|error| *error == code).count();
    assert_eq!([count("400 wrong_code"), count("429 ratelimited")], [10, 6]);
    guess["code"] = renewed["recovery_codes"][0].clone();
    assert_eq!(at(1).error("challenge/answer", guess).await?, "429 ratelimited");
    node.operate("user reset-two-factor admin").await?;
    assert_eq!(own.error("token", json!({})).await?, "401 not_signed_in");
    assert!(at(1).ok("signin", by_password).await?["token"].is_string());

    let (_, codes) = enrol(&mut Browser::signed_in(&node, "admin").await?).await?;
    at(1).ok("challenge/answer", challenge(&node, "admin", &text(&codes[0])).await?).await?;
    let mut waiting = challenge(&node, "admin", &text(&codes[0])).await?;
    send_signal(node.ready["nodes"][1]["pid"].as_u64().context("a pid")? as u32, libc::SIGKILL)?;
    let is_refused = async || Ok(at(0).error("challenge/answer", waiting.clone()).await? == "400 wrong_code");
    eventually("the surviving node to refuse the used code", is_refused).await?;
    waiting["code"] = codes[1].clone();
    at(0).ok("challenge/answer", waiting).await?;
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn a_requirement_stops_existing_sessions_until_they_enrol() -> Result<()> {
    let (node, mut owner) = with_admin().await?;
    node.operate("user create ann --guest").await?;
    let mut ann = Browser::signed_in(&node, "ann").await?;
    let mut other_device = Browser::signed_in(&node, "ann").await?;
    let token = ann.token().await?;
    let required = json!({ "mode": "required" });
    assert_eq!(owner.error("admin/two_factor.set", required.clone()).await?, "400 invalid_arguments");
    let (_, codes) = enrol(&mut owner).await?;
    owner.ok("admin/two_factor.set", required).await?;
    assert_eq!(node.api("auth.test", &token, json!({})).await?["error"], "token_revoked");
    assert_eq!(ann.error("boot", json!({})).await?, "403 two_factor_required");
    assert_eq!(ann.error("password", json!({ "password": PASSWORD })).await?, "401 not_signed_in");
    let offer = ann.ok("challenge/setup", json!({})).await?;
    assert!(
        ann.ok("challenge/answer", json!({ "code": totp(&offer, 0)? })).await?["recovery_codes"].is_array()
    );
    ann.ok("boot", json!({})).await?;
    assert_eq!(other_device.error("challenge/setup", json!({})).await?, "400 invalid_challenge");

    owner.ok("admin/user.reset_two_factor", json!({ "user": "ann" })).await?;
    assert_eq!(ann.error("boot", json!({})).await?, "401 not_signed_in");
    let mut answer = challenge(&node, "ann", &totp(&offer, 1)?).await?;
    assert_eq!(ann.error("challenge/answer", answer.clone()).await?, "400 setup_expired");
    answer["code"] = totp(&ann.ok("challenge/setup", answer.clone()).await?, 0)?.into();
    ann.ok("challenge/answer", answer).await?;
    let mut joining = link_in(&node.operate("invitation create").await?);
    joining["name"] = "bob".into();
    joining["password"] = PASSWORD.into();
    assert_eq!(other_device.ok("invitation/accept", joining).await?["two_factor"], "setup");

    let code = json!({ "code": codes[0] });
    assert_eq!(owner.error("two-factor/disable", code.clone()).await?, "403 two_factor_required");
    node.operate("two-factor set optional").await?;
    owner.ok("two-factor/disable", code).await?;
    Browser::signed_in(&node, "admin").await?.ok("boot", json!({})).await?;
    Ok(())
}
