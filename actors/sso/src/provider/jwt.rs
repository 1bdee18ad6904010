//! Checks the provider's signed tokens. Pure.
//!
//! Claims stay JSON, because a standard claim with an unexpected type must not invalidate the whole token.

use super::keys::{Algorithm, PublicKey};
use crate::settings::Settings;
use aws_lc_rs::hmac;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use proto::ts::Micros;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    typ: Option<String>,
    crit: Option<Value>,
}

/// What a token is checked against.
pub(super) struct Verifier<'a> {
    pub(super) settings: &'a Settings,
    pub(super) keys: &'a [PublicKey],
    /// The algorithms that the provider's metadata names.
    pub(super) algorithms: Vec<&'a str>,
}

fn decode(part: &str) -> Result<Vec<u8>, String> {
    BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|error| format!("it is malformed: {error}"))
}

impl Verifier<'_> {
    /// Returns the claims of an ID token whose signature, issuer, audience, expiry and nonce are right.
    pub(super) fn id_token(&self, token: &str, nonce: &str, now_us: Micros) -> Result<Value, String> {
        let claims = self.signed_claims(token)?;
        self.check_issuer(&claims)?;
        let client_id = &self.settings.client_id;
        let party = &claims["azp"];
        if (self.check_audience(&claims)? > 1 || !party.is_null()) && party != client_id {
            return Err(format!("its authorized party (azp) is {party}, and not the client ID"));
        }
        let now_s = now_us / 1_000_000;
        if !claims["exp"].as_f64().is_some_and(|expiry_s| expiry_s > now_s as f64) {
            return Err(format!("its expiry (exp) is {}, and this node's time is {now_s}", claims["exp"]));
        }
        if claims["nonce"] != nonce {
            return Err("its nonce is not that of this sign-in".to_owned());
        }
        if claims["sub"].as_str().is_none_or(str::is_empty) {
            return Err("its subject (sub) is missing or not a text".to_owned());
        }
        Ok(claims)
    }

    /// Returns the claims of a signed UserInfo response, in which the issuer and the audience are optional.
    pub(super) fn user_info(&self, token: &str) -> Result<Value, String> {
        let claims = self.signed_claims(token)?;
        if !claims["iss"].is_null() {
            self.check_issuer(&claims)?;
        }
        if !claims["aud"].is_null() {
            self.check_audience(&claims)?;
        }
        Ok(claims)
    }

    fn check_issuer(&self, claims: &Value) -> Result<(), String> {
        if claims["iss"] == self.settings.issuer {
            return Ok(());
        }
        Err(format!("its issuer (iss) is {}, and not {:?}", claims["iss"], self.settings.issuer))
    }

    /// Returns the number of other audiences, plus one for the client.
    fn check_audience(&self, claims: &Value) -> Result<usize, String> {
        let all = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        let others = all.iter().filter(|audience| **audience != self.settings.client_id).count();
        if others == all.len() {
            return Err(format!("its audience (aud) is {}, which lacks the client ID", claims["aud"]));
        }
        Ok(others + 1)
    }

    fn signed_claims(&self, token: &str) -> Result<Value, String> {
        let [header, payload, signature] = token.split('.').collect::<Vec<_>>()[..] else {
            return Err("it is encrypted or malformed; the provider must only sign it".to_owned());
        };
        let signed = format!("{header}.{payload}");
        let header: Header = serde_json::from_slice(&decode(header)?)
            .map_err(|error| format!("its header is invalid: {error}"))?;
        // Access tokens and logout tokens have types of their own.
        let kind = header.typ.as_deref().unwrap_or("jwt").to_ascii_lowercase();
        if !matches!(kind.trim_start_matches("application/"), "jwt" | "jose") {
            return Err(format!("its type (typ) is {kind:?}"));
        }
        if header.crit.is_some() {
            return Err("its header has critical extensions".to_owned());
        }
        self.check_signature(&header, signed.as_bytes(), &decode(signature)?)?;
        serde_json::from_slice(&decode(payload)?).map_err(|error| format!("its claims are invalid: {error}"))
    }

    fn check_signature(&self, header: &Header, signed: &[u8], signature: &[u8]) -> Result<(), String> {
        let name = header.alg.as_str();
        let algorithm = match Algorithm::named(name) {
            Some(algorithm) if self.algorithms.contains(&name) => algorithm,
            _ => return Err(format!("its signature algorithm {name:?} is not allowed")),
        };

        if let Algorithm::Hmac(algorithm) = algorithm {
            // The published keys are no secret, and neither is an empty one.
            let secret = self.settings.client_secret.as_bytes();
            let is_valid = !secret.is_empty()
                && hmac::verify(&hmac::Key::new(algorithm, secret), signed, signature).is_ok();
            return is_valid
                .then_some(())
                .ok_or_else(|| "its signature does not match the client secret".into());
        }

        let wanted = header.kid.as_deref();
        let is_named = |key: &&PublicKey| wanted.is_none() || key.kid.as_deref() == wanted;
        if self.keys.iter().filter(is_named).any(|key| key.verifies(name, signed, signature)) {
            return Ok(());
        }
        Err(format!(
            "its signature matches none of the provider's keys (kid {:?})",
            wanted.unwrap_or_default()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
    use serde_json::json;

    fn token(header: &Value, secret: &str) -> String {
        let claims = json!({ "iss": "https://id", "aud": "app", "sub": "1", "exp": 2, "nonce": "n" });
        let signed = [header, &claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), signed.as_bytes());
        format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
    }

    #[test]
    fn only_the_client_secret_or_a_public_key_signs() {
        let published = json!({ "kty": "oct", "k": BASE64_URL_SAFE_NO_PAD.encode("published") });
        let keys = [PublicKey::deserialize(&published).unwrap()];
        let check = |client_secret: &str, token: &str| {
            let issuer = "https://id".into();
            let client_id = "app".into();
            let client_secret = client_secret.into();
            let settings = Settings { issuer, client_id, client_secret, ..Settings::default() };
            let algorithms = vec!["HS256", "RS256", "none"];
            let checked = Verifier { settings: &settings, keys: &keys, algorithms }.id_token(token, "n", 0);
            checked.err().unwrap_or_else(|| "accepted".to_owned())
        };
        for (header, client_secret, key, expected) in [
            (json!({ "alg": "HS256", "typ": "JWT", "x5t": 1 }), "s", "s", "accepted"),
            (json!({ "alg": "HS256" }), "s", "published", "client secret"),
            (json!({ "alg": "HS256" }), "", "", "client secret"),
            (json!({ "alg": "RS256" }), "s", "published", "none of the provider's keys"),
            (json!({ "alg": "none" }), "s", "s", "not allowed"),
            (json!({ "alg": "HS384" }), "s", "s", "not allowed"),
            (json!({ "alg": "HS256", "typ": "at+jwt" }), "s", "s", "type"),
            (json!({ "alg": "HS256", "crit": ["b64"] }), "s", "s", "critical"),
        ] {
            let outcome = check(client_secret, &token(&header, key));
            assert!(outcome.contains(expected), "{header}: {outcome}");
        }
        assert!(check("s", "a.b.c.d.e").contains("encrypted"));
    }

    #[test]
    fn a_public_key_verifies_only_its_own_signature() {
        let key = |seed: u8| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
        let public = |seed: u8| {
            let x = BASE64_URL_SAFE_NO_PAD.encode(key(seed).public_key());
            let key = json!({ "kty": "OKP", "crv": "Ed25519", "kid": seed.to_string(), "x": x });
            PublicKey::deserialize(&key).unwrap()
        };
        let settings = Settings::default();
        let keys = [1, 2].map(public);
        let verifier = Verifier { settings: &settings, keys: &keys, algorithms: vec!["EdDSA"] };
        for (seed, kid, is_valid) in [
            (2, Some("2"), true),
            (2, None, true),
            (2, Some("1"), false),
            (3, Some("2"), false),
            (3, None, false),
        ] {
            let signed = format!(
                "{}.e30",
                BASE64_URL_SAFE_NO_PAD.encode(json!({ "alg": "EdDSA", "kid": kid }).to_string())
            );
            let signature = key(seed).sign(signed.as_bytes());
            let token = format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature));
            assert_eq!(verifier.signed_claims(&token).is_ok(), is_valid, "{seed} {kid:?}");
        }
    }
}
