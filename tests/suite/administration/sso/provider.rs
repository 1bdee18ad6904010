//! A provider on loopback that says whatever a test wants. A code is the PKCE challenge and the ID token itself, so the
//! provider accepts it any number of times. Its UserInfo is the ID token's claim `user_info`: a text is sent as it is.
//! Like some real providers, it gives fields that a client does not need the wrong type.

use crate::fixtures::mock_server::Received;
use crate::prelude::*;
use actors_access::auth;
use aws_lc_rs::hmac;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use hyper::Response;

pub(super) const SECRET: &str = "the-secret-of-the-client";
/// The start of the year 2100.
const EXPIRY: u64 = 4_102_444_800;

pub(super) struct Provider {
    pub(super) issuer: String,
    /// The key with which it signs.
    pub(super) key: &'static str,
    _server: MockServer,
}

impl Provider {
    pub(super) async fn start() -> Result<Self> {
        let server = MockServer::start(|request| respond(request).ok().map(Response::new)).await?;
        Ok(Self { issuer: server.origin().to_owned(), key: SECRET, _server: server })
    }

    /// Returns the arguments of `sso.set`.
    pub(super) fn settings(&self) -> Value {
        json!({ "issuer": self.issuer, "client_id": "waggle", "client_secret": SECRET })
    }

    /// Answers an attempt that has started. Returns the arguments of `sso/finish`.
    pub(super) fn answer(&self, started: &Value, claims: &Value) -> Result<Value> {
        let query = form(text(&started["url"]).split_once('?').context("a query")?.1.as_bytes());
        let mut all =
            json!({ "iss": self.issuer, "aud": "waggle", "iat": 1, "exp": EXPIRY, "nonce": query["nonce"] });
        for (name, value) in claims.as_object().context("claims")? {
            all[name] = value.clone();
        }
        let code = format!("{} {}", text(&query["code_challenge"]), sign(self.key, &all));
        let page = text(&query["redirect_uri"]);
        let workspace = page.rsplit('/').next();
        Ok(json!({ "flow": started["flow"], "state": query["state"], "code": code, "workspace": workspace }))
    }

    /// Signs in with these claims and, if there is one, a ticket. Returns the user's name or the error's code.
    pub(super) async fn sign_in_with(
        &self,
        browser: &mut Browser,
        ticket: &str,
        claims: Value,
    ) -> Result<String> {
        let started = browser.ok("sso/start", json!({ "workspace": "demo", "ticket": ticket })).await?;
        let answer = browser.post("sso/finish", self.answer(&started, &claims)?).await?.json()?;
        Ok(text(answer.get("error").or(answer.get("two_factor")).unwrap_or(&answer["user"]["name"])))
    }

    pub(super) async fn sign_in(&self, base_url: &str, claims: Value) -> Result<String> {
        Box::pin(self.sign_in_with(&mut Browser::at(base_url), "", claims)).await
    }
}

pub(super) fn sign(key: &str, claims: &Value) -> String {
    let signed = format!("{}.{}", BASE64.encode(r#"{"alg":"HS256"}"#), BASE64.encode(claims.to_string()));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), signed.as_bytes());
    format!("{signed}.{}", BASE64.encode(signature))
}

fn form(bytes: &[u8]) -> Value {
    form_urlencoded::parse(bytes).into_owned().collect()
}

fn respond(request: &Received) -> Result<String> {
    let base = format!("http://{}", request.headers["host"].to_str()?);
    let sent = form(&request.body);
    let answer = match request.path.as_str() {
        "/keys" => json!({ "keys": [] }),
        "/user" => {
            let payload = request.headers["authorization"].to_str()?.split('.').nth(1).context("a token")?;
            match serde_json::from_slice::<Value>(&BASE64.decode(payload)?)?["user_info"].take() {
                Value::String(signed) => return Ok(signed),
                Value::Null => json!({ "sub": "thin", "email": "thin@example.org", "email_verified": true }),
                claims => claims,
            }
        }
        "/token" => {
            let challenge = BASE64.encode(hex::decode(auth::hash(&text(&sent["code_verifier"])))?);
            let code = text(&sent["code"]);
            let id_token = code.strip_prefix(&format!("{challenge} "));
            json!({ "access_token": id_token, "expires_in": "3599", "scope": ["openid"], "id_token": id_token })
        }
        path => {
            let (issuer, page) = match path.starts_with("/script/") {
                true => (format!("{base}/script"), "javascript:void(0)".to_owned()),
                false => (base.clone(), format!("{base}/authorize")),
            };
            json!({
                "issuer": issuer, "authorization_endpoint": page, "jwks_uri": format!("{base}/keys"),
                "token_endpoint": format!("{base}/token"), "userinfo_endpoint": format!("{base}/user"),
                "response_types_supported": "code", "registration_endpoint": "",
                "id_token_signing_alg_values_supported": ["HS256"],
            })
        }
    };
    Ok(answer.to_string())
}
