//! Stored credentials keep their format, and a damaged one is an error.

use super::fixture::SlackFixture;
use actors_access::auth::hash;
use actors_accounts::credentials::Credentials;
use actors_accounts::{Accounts, Request, invitations, links, two_factor};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use proto::v1::Credential;
use serde_json::{Value, json};

const DAMAGED: &str = "service_unavailable";

async fn put(credentials: &Credentials<'_>, id: &str, data: &str) {
    let credential = Credential { data: data.to_owned(), ..Credential::default() };
    credentials.put(id, credential, PutCondition::Either).await.unwrap();
}

/// Returns the answer to a browser's request, or its error code.
async fn request(context: &Context, action: &str, args: Value) -> Value {
    let args = serde_json::from_value(args).unwrap();
    let request = Request { action, args, key: None, user_agent: "", address: None };
    let answer = Box::pin(Accounts::default().call(context, &request)).await;
    answer.map_or_else(|failure| failure.code.into(), |(answer, _)| answer.into())
}

#[test]
fn a_second_factor_keeps_its_format_and_damage_is_not_a_wrong_code() {
    SlackFixture::run(async |fixture| {
        let (context, ann) = (&fixture.context, fixture.person("ann").await);
        let (workspace, user) = (ann.workspace.parse().unwrap(), ann.id.parse().unwrap());
        let own = Credentials::new(context, Context::user(&workspace, &user), "");
        let data = async |id: &str| own.get(id).await.unwrap().unwrap().credential.data;
        let challenge = async || {
            let link = links::create(context, &workspace, &user).await.unwrap();
            request(context, "link/confirm", json!({ "code": link.rsplit('/').next() })).await
        };
        Box::pin(two_factor::policy::set(context, &workspace, true)).await.unwrap();
        let mut answer = challenge().await;
        let offer = request(context, "challenge/setup", answer.clone()).await;
        let holder = hash(answer["challenge"].as_str().unwrap().rsplit('-').next().unwrap());
        let (key, now_s) = (&offer["secret"], context.host.now_us() / 1_000_000);
        assert_eq!(data("setup-totp").await, format!(r#"{{"holder":"{holder}","key":{key}}}"#));
        let app = totp_rs::Totp::from_url(offer["url"].as_str().unwrap()).unwrap();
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
    SlackFixture::run(async |fixture| {
        let (context, ann) = (&fixture.context, fixture.person("ann").await);
        let (workspace, user) = (ann.workspace.parse().unwrap(), ann.id.parse().unwrap());
        let own = Credentials::new(context, Context::user(&workspace, &user), "");
        let shared = Credentials::new(context, Context::workspace(&workspace), "");
        let (link, invitation, id) =
            (format!("{workspace}-{user}-ab"), format!("{workspace}-ab"), hash("ab"));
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
