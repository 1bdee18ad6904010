//! Stored credentials keep their format, and a damaged one is an error.

use crate::prelude::in_process::*;
use actors_access::auth::hash;
use actors_accounts::credentials::Credentials;
use actors_accounts::{Accounts, invitations, two_factor};
use actors_notifications::account as mail;
use proto::v1::{Credential, UserRow};

const DAMAGED: &str = "service_unavailable";

async fn put(credentials: &Credentials<'_>, id: &str, data: &str) {
    let credential = Credential { data: data.to_owned(), ..Credential::default() };
    credentials.put(id, credential, PutCondition::Either).await.unwrap();
}

/// Returns the answer to a browser's request, or its error code.
async fn request(context: &Context, action: &str, args: Value) -> Value {
    request_with(context, &mut String::new(), action, args).await
}

/// Like [`request`], for a browser that keeps its cookie.
async fn request_with(context: &Context, cookie: &mut String, action: &str, args: Value) -> Value {
    let answer = web_call(&Accounts::default(), context, cookie, action, args).await;
    answer.unwrap_or_else(|failure| failure.code.into())
}

#[test]
fn a_second_factor_keeps_its_format_and_damage_is_not_a_wrong_code() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let ann = node.person("ann").await;
        let (workspace, user) = ann.ids();
        let own = Credentials::new(context, ann.log(), "");
        let data = async |id: &str| own.get(id).await.unwrap().unwrap().credential.data;
        let challenge = async || request(context, "link/confirm", sign_in_link(context, &ann).await).await;
        Box::pin(two_factor::policy::set(context, &workspace, true)).await.unwrap();
        let mut answer = challenge().await;
        let offer = request(context, "challenge/setup", answer.clone()).await;
        let holder = hash(answer["challenge"].str().rsplit('-').next().unwrap());
        let key = &offer["secret"];
        let now_s = context.host.now_us() / 1_000_000;
        assert_eq!(data("setup-totp").await, format!(r#"{{"holder":"{holder}","key":{key}}}"#));
        let app = totp_rs::Totp::from_url(offer["url"].str()).unwrap();
        answer["code"] = app.generate(now_s).to_string().into();
        let codes = request(context, "challenge/answer", answer).await["recovery_codes"].take();
        let intact = data("totp").await;
        assert!(intact.starts_with(&format!(r#"{{"key":{key},"recovery":[""#)), "{intact}");
        assert_eq!(data(&format!("used:{}", hash(&format!("{key}/{}", now_s / 30)))).await, "");

        let answer = json!({ "challenge": challenge().await["challenge"], "code": codes[0] });
        // Twelve wrong codes would exceed the limit on guesses.
        for damaged in ["", "{", r#"{"key":"AA"}"#, r#"{"key":"?","recovery":[]}"#].repeat(3) {
            put(&own, "totp", damaged).await;
            assert_eq!(request(context, "challenge/answer", answer.clone()).await, DAMAGED, "{damaged}");
        }
        put(&own, "totp", &intact).await;
        assert!(request(context, "challenge/answer", answer).await["token"].is_string());
        put(&own, "totp", "{").await;
        Box::pin(two_factor::reset(context, (&workspace, &user))).await.unwrap();
    });
}

#[test]
fn damaged_links_invitations_and_sign_on_settings_admit_nobody() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let ann = node.person("ann").await;
        let (workspace, user) = ann.ids();
        let own = Credentials::new(context, ann.log(), "");
        let shared = Credentials::new(context, Context::workspace(&workspace), "");
        let link = format!("{workspace}-{user}-ab");
        let invitation = format!("{workspace}-ab");
        let id = hash("ab");
        for (credentials, id, action, code) in [
            (&shared, format!("invitation:{id}"), "invitation/check", &invitation),
            (&own, format!("link:{id}"), "link/check", &link),
            (&shared, "sso".to_owned(), "link/confirm", &link),
        ] {
            for data in ["{", r#"{"email":1,"required":1}"#, ""] {
                put(credentials, &id, data).await;
                let answer = request(context, action, json!({ "code": code })).await;
                assert_eq!(answer.as_str(), (!data.is_empty()).then_some(DAMAGED), "{id}: {data}");
            }
        }
        put(&shared, &format!("invitation:{id}"), "{").await;
        invitations::revoke(context, &workspace, None, &id).await.unwrap();
    });
}

#[test]
fn a_damaged_password_is_an_error_only_for_its_owner_who_can_replace_it() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let ann = node.person("ann").await;
        let own = Credentials::new(context, ann.log(), "");
        let mut by_link = String::new();
        let mut by_password = String::new();
        request_with(context, &mut by_link, "link/confirm", sign_in_link(context, &ann).await).await;
        let form = || json!({ "workspace": ann.workspace, "name": "ann", "password": "correct horse" });
        assert_eq!(request_with(context, &mut by_link, "password", form()).await, json!({}));
        assert!(request_with(context, &mut by_password, "signin", form()).await["token"].is_string());
        let intact = own.get("password").await.unwrap().unwrap().credential.password_hash;
        assert!(intact.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{intact}");

        let without_output = intact.rsplit_once('$').unwrap().0;
        let shortened = &intact[..intact.len() - 3];
        for damaged in ["", without_output, shortened, &intact.replace("argon2id", "other")] {
            let credential = Credential { password_hash: damaged.to_owned(), ..Credential::default() };
            own.put("password", credential, PutCondition::Either).await.unwrap();
            assert_eq!(request(context, "signin", form()).await, "invalid_credentials", "{damaged}");
            assert_eq!(request_with(context, &mut by_password, "password", form()).await, DAMAGED);
        }
        assert_eq!(request_with(context, &mut by_link, "password", form()).await, json!({}));
        assert!(request(context, "signin", form()).await["token"].is_string());
    });
}

#[test]
fn an_address_keeps_its_format_and_a_damaged_one_is_an_error_until_it_is_replaced() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let ann = node.person("ann").await;
        let (workspace, user) = ann.ids();
        let own = Credentials::new(context, ann.log(), "");
        let data = async || own.get("email").await.unwrap().unwrap().credential.data;
        let row = UserRow { email: "old@example.org".to_owned(), ..UserRow::default() };
        let address = async || mail::address(context, (&workspace, &user), &row).await;
        mail::pin(context, (&workspace, &user), &row).await.unwrap();
        assert_eq!(data().await, r#"{"email":"old@example.org"}"#);
        assert!(!address().await.unwrap().is_verified);
        for damaged in ["", "{}", r#"{"email":1}"#, r#"{"email":"","verified":1}"#] {
            put(&own, "email", damaged).await;
            assert_eq!(address().await.unwrap_err().code(), DAMAGED, "{damaged}");
        }

        let mut cookie = String::new();
        request_with(context, &mut cookie, "link/confirm", sign_in_link(context, &ann).await).await;
        put(&own, "new-email", &json!({ "email": "new@example.org", "hash": hash("ab") }).to_string()).await;
        request_with(context, &mut cookie, "email/confirm", json!({ "code": "ab" })).await;
        assert_eq!(data().await, r#"{"email":"new@example.org","verified":true}"#);
        assert!(address().await.unwrap().is_verified);
    });
}

#[test]
fn a_damaged_link_to_an_identity_is_not_a_missing_one() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let ann = node.person("ann").await;
        let (workspace, user) = ann.ids();
        let shared = Credentials::new(context, Context::workspace(&workspace), "");
        let unlink = async || actors_sso::identities::unlink(context, &workspace, &user).await;
        put(&shared, &format!("sso-user:{user}"), r#"{"issuer":"a","hash":"b"}"#).await;
        put(&shared, "sso-id:b", r#""?""#).await;
        assert_eq!(unlink().await.unwrap_err().code(), DAMAGED);
        put(&shared, "sso-id:b", &json!(ann.id).to_string()).await;
        unlink().await.unwrap();
    });
}
