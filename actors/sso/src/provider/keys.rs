//! A provider's public keys (RFC 7517), and the signature algorithms of its tokens (RFC 7518). Pure.

use aws_lc_rs::hmac;
use aws_lc_rs::signature::{
    self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey,
};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine, alphabet};
use serde::Deserialize;
use serde_json::Value;

/// The encoding of a key's numbers. Not every provider writes it canonically.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
/// The byte that precedes the two coordinates of a point on a curve (SEC 1).
const UNCOMPRESSED_POINT: u8 = 4;

/// A signature algorithm.
#[derive(Clone, Copy)]
pub(super) enum Algorithm {
    /// Its key is the client secret.
    Hmac(hmac::Algorithm),
    Rsa(&'static RsaParameters),
    /// The text is the name of its curve.
    Ecdsa(&'static str, &'static EcdsaVerificationAlgorithm),
    Ed25519,
}

impl Algorithm {
    /// Returns the algorithm that a token's header names. `none` is not one.
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "HS256" => Self::Hmac(hmac::HMAC_SHA256),
            "HS384" => Self::Hmac(hmac::HMAC_SHA384),
            "HS512" => Self::Hmac(hmac::HMAC_SHA512),
            // Refusing a provider's short key would lock its users out.
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "EdDSA" => Self::Ed25519,
            _ => return None,
        })
    }
}

/// The document at a provider's `jwks_uri`.
#[derive(Deserialize)]
pub(super) struct KeySet {
    keys: Vec<Value>,
}

impl KeySet {
    /// Returns the readable keys. An unreadable one must not prevent sign-in with the others.
    pub(super) fn readable(&self) -> Vec<PublicKey> {
        self.keys.iter().filter_map(|key| PublicKey::deserialize(key).ok()).collect()
    }
}

/// A published key. An RSA key has `n` and `e`; a key on a curve has `crv`, `x` and possibly `y`.
#[derive(Deserialize)]
pub(crate) struct PublicKey {
    pub(super) kid: Option<String>,
    kty: String,
    #[serde(rename = "use")]
    purpose: Option<String>,
    alg: Option<String>,
    n: Option<String>,
    e: Option<String>,
    crv: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

impl PublicKey {
    /// Returns whether this key may sign with the named algorithm, and has signed the message.
    pub(super) fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        if self.purpose.as_ref().is_some_and(|purpose| purpose != "sig")
            || self.alg.as_ref().is_some_and(|own| own != algorithm)
        {
            return false;
        }
        let checked = match (Algorithm::named(algorithm), self.kty.as_str(), self.crv.as_deref()) {
            (Some(Algorithm::Rsa(parameters)), "RSA", _) => {
                let n = integer(self.n.as_deref());
                let e = integer(self.e.as_deref());
                RsaPublicKeyComponents { n, e }.verify(parameters, message, signature)
            }
            (Some(Algorithm::Ecdsa(curve, parameters)), "EC", Some(own)) if own == curve => {
                let point = [vec![UNCOMPRESSED_POINT], bytes(self.x.as_deref()), bytes(self.y.as_deref())];
                UnparsedPublicKey::new(parameters, point.concat()).verify(message, signature)
            }
            (Some(Algorithm::Ed25519), "OKP", Some("Ed25519")) => {
                UnparsedPublicKey::new(&signature::ED25519, bytes(self.x.as_deref()))
                    .verify(message, signature)
            }
            _ => return false,
        };
        checked.is_ok()
    }
}

/// Decodes a part of a key. A missing or damaged part is empty, which makes the key invalid.
fn bytes(part: Option<&str>) -> Vec<u8> {
    part.and_then(|text| BASE64.decode(text).ok()).unwrap_or_default()
}

/// Decodes a number without its leading zeros, which Java's libraries add and aws-lc-rs refuses.
fn integer(part: Option<&str>) -> Vec<u8> {
    bytes(part).into_iter().skip_while(|byte| *byte == 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Keys, and their signatures of "signed", from Node.js's `crypto`.
    fn samples() -> Vec<(String, Value, String)> {
        serde_json::from_str(include_str!("../../../../tests/golden/signatures.json")).unwrap()
    }

    fn verifies(key: &Value, algorithm: &str, message: &str, signature: &str) -> bool {
        let set = KeySet { keys: vec![json!({ "kty": 7 }), json!({ "kty": "future" }), key.clone()] };
        set.readable().iter().any(|key| key.verifies(algorithm, message.as_bytes(), &bytes(Some(signature))))
    }

    #[test]
    fn a_signature_holds_only_for_its_message_and_algorithm() {
        assert_eq!(samples().len(), 10);
        for (algorithm, key, signature) in samples() {
            assert!(!verifies(&key, &algorithm, "changed", &signature), "{algorithm}");
            assert!(!verifies(&key, &algorithm, "signed", ""), "{algorithm}");
            for other in samples().iter().map(|sample| sample.0.as_str()).chain(["HS256", "none"]) {
                assert_eq!(
                    verifies(&key, other, "signed", &signature),
                    other == algorithm,
                    "{algorithm} {other}"
                );
            }
        }
    }

    #[test]
    fn a_key_serves_only_its_declared_use() {
        for (algorithm, key, signature) in samples() {
            let number = if key["kty"] == "RSA" { "n" } else { "x" };
            for (field, value, is_valid) in [
                ("use", "sig", true),
                ("alg", &algorithm, true),
                ("use", "enc", false),
                ("alg", "RSA-OAEP", false),
                ("kty", "oct", false),
                (number, "not base64", false),
            ] {
                let mut key = key.clone();
                key[field] = value.into();
                assert_eq!(verifies(&key, &algorithm, "signed", &signature), is_valid, "{key}");
            }
        }
    }

    #[test]
    fn a_modulus_may_have_a_leading_zero_and_padding() {
        let (algorithm, mut key, signature) = samples().remove(0);
        key["n"] = BASE64.encode([vec![0], bytes(key["n"].as_str())].concat()).into();
        assert!(verifies(&key, &algorithm, "signed", &signature));
    }
}
