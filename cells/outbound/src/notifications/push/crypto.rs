//! The encryption (RFC 8291) and the signature (RFC 8292) of a Web Push message.
//!
//! All primitives are those of aws-lc-rs. The Web Push libraries would each add a second cryptography stack.

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{self, ECDH_P256, ParsedPublicKey, PrivateKey, UnparsedPublicKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, KeyType, Salt};
use aws_lc_rs::rand::{SystemRandom, fill};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};

/// The sizes of a browser's secret, of a salt, and of an uncompressed point, in bytes.
const AUTH_BYTES: usize = 16;
const SALT_BYTES: usize = 16;
const POINT_BYTES: usize = 65;
/// The record size in the header. A message is one record.
const RECORD_BYTES: usize = 4096;
/// Follows the content of the last record (RFC 8188).
const DELIMITER: u8 = 2;

/// Returns the uncompressed public key of a private P-256 key.
pub(super) fn public_key(key: &[u8; 32]) -> Option<Vec<u8>> {
    Some(PrivateKey::from_private_key(&ECDH_P256, key).ok()?.compute_public_key().ok()?.as_ref().to_vec())
}

/// Signs a message with ES256.
pub(super) fn sign(key: &[u8; 32], message: &[u8]) -> Option<Vec<u8>> {
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
    let pair = EcdsaKeyPair::from_private_key_and_public_key(algorithm, key, &public_key(key)?).ok()?;
    Some(pair.sign(&SystemRandom::new(), message).ok()?.as_ref().to_vec())
}

/// The keys of a browser's subscription.
pub(super) struct Recipient {
    point: [u8; POINT_BYTES],
    key: ParsedPublicKey,
    auth: [u8; AUTH_BYTES],
}

impl Recipient {
    /// Returns `None` unless `point` is an uncompressed point on P-256, and `auth` has the right size.
    pub(super) fn new(point: &[u8], auth: &[u8]) -> Option<Self> {
        let key = UnparsedPublicKey::new(&ECDH_P256, point).try_into().ok()?;
        Some(Self { point: point.try_into().ok()?, key, auth: auth.try_into().ok()? })
    }

    /// Encrypts a message with a new key and salt. Returns `None` if it does not fit one record.
    pub(super) fn encrypt(self, message: Vec<u8>) -> Option<Vec<u8>> {
        let mut salt = [0; SALT_BYTES];
        fill(&mut salt).ok()?;
        self.encrypt_with(&PrivateKey::generate(&ECDH_P256).ok()?, salt, message)
    }

    fn encrypt_with(
        self,
        sender: &PrivateKey,
        salt: [u8; SALT_BYTES],
        mut record: Vec<u8>,
    ) -> Option<Vec<u8>> {
        let own = sender.compute_public_key().ok()?;
        let info: [&[u8]; 3] = [b"WebPush: info\0", &self.point, own.as_ref()];
        let material = |shared: &[u8]| derive::<32>(&self.auth, shared, &info).ok_or(());
        let material = agreement::agree(sender, self.key, (), material).ok()?;
        let key = derive::<16>(&salt, &material, &[b"Content-Encoding: aes128gcm\0"])?;
        let nonce = Nonce::assume_unique_for_key(derive(&salt, &material, &[b"Content-Encoding: nonce\0"])?);
        record.push(DELIMITER);
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key).ok()?);
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;
        let size = (RECORD_BYTES as u32).to_be_bytes();
        (record.len() <= RECORD_BYTES)
            .then(|| [&salt[..], &size, &[POINT_BYTES as u8], own.as_ref(), &record].concat())
    }
}

/// The size of a derived key.
struct Length(usize);

impl KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

/// Derives a key with HKDF-SHA-256.
fn derive<const BYTES: usize>(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Option<[u8; BYTES]> {
    let mut key = [0; BYTES];
    Salt::new(HKDF_SHA256, salt).extract(secret).expand(info, Length(BYTES)).ok()?.fill(&mut key).ok()?;
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_point_on_the_curve_with_a_whole_secret_is_a_recipient() {
        let mut point = public_key(&[7; 32]).unwrap();
        assert!(Recipient::new(&point, &[0; 15]).is_none());
        let encrypt = |bytes| Recipient::new(&point, &[0; 16]).unwrap().encrypt(vec![0; bytes]);
        assert_ne!(encrypt(10).unwrap()[..SALT_BYTES], encrypt(10).unwrap()[..SALT_BYTES]);
        assert_eq!(encrypt(RECORD_BYTES), None);
        point[64] ^= 1;
        assert!(Recipient::new(&point, &[0; 16]).is_none());
        assert_eq!(public_key(&[0; 32]), None);
    }
}
