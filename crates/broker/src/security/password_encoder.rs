//! Encrypts the passwords and private keys of the dynamic configuration, so that neither the log nor a snapshot holds
//! them in clear text.
//!
//! A stored value is the base64 of a random salt and the AES-256-GCM ciphertext. The key is derived from
//! `password.encoder.secret` and the salt with PBKDF2. The name of the configuration key is authenticated too.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::pbkdf2;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::config::{Kind, Settings, broker_key};
use std::num::NonZeroU32;
use zeroize::Zeroizing;

const SECRET_KEY: &str = "password.encoder.secret";
const SALT_BYTES: usize = 16;
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();

/// The value as it is stored: encrypted if the key is a password. The error is a text for the operator.
pub(super) fn encode(given: &Settings, name: &str, value: &str) -> Result<String, String> {
    let Some(secret) = secret_for(given, name, value)? else { return Ok(value.to_owned()) };
    encrypt(secret, name, value)
        .ok_or_else(|| format!("'{name}' cannot be encrypted: no random bytes are available"))
}

/// The inverse of [`encode`].
pub(super) fn decode(given: &Settings, name: &str, stored: &str) -> Result<String, String> {
    let Some(secret) = secret_for(given, name, stored)? else { return Ok(stored.to_owned()) };
    decrypt(secret, name, stored).ok_or_else(|| format!("'{name}' was stored with a different {SECRET_KEY}"))
}

/// The secret for a value; none if the value is stored as it is.
fn secret_for<'a>(given: &'a Settings, name: &str, value: &str) -> Result<Option<&'a str>, String> {
    if value.is_empty() || broker_key(name).is_none_or(|key| key.kind != Kind::Password) {
        return Ok(None);
    }
    let secret = given.given(SECRET_KEY).filter(|secret| !secret.is_empty());
    secret
        .map(Some)
        .ok_or_else(|| format!("'{name}' is stored encrypted: start the broker with {SECRET_KEY}"))
}

fn encrypt(secret: &str, name: &str, value: &str) -> Option<String> {
    let mut salt = [0; SALT_BYTES];
    getrandom::fill(&mut salt).ok()?;
    let (key, nonce) = derive(secret, &salt)?;
    let mut bytes = value.as_bytes().to_vec();
    key.seal_in_place_append_tag(nonce, Aad::from(name), &mut bytes).ok()?;
    Some(STANDARD.encode([&salt[..], &bytes].concat()))
}

fn decrypt(secret: &str, name: &str, stored: &str) -> Option<String> {
    let mut bytes = Zeroizing::new(STANDARD.decode(stored).ok()?);
    let (salt, ciphertext) = bytes.split_at_mut_checked(SALT_BYTES)?;
    let (key, nonce) = derive(secret, salt)?;
    String::from_utf8(key.open_in_place(nonce, Aad::from(name), ciphertext).ok()?.to_vec()).ok()
}

/// Each salt gives a new key that encrypts one value, so the nonce can be constant.
fn derive(secret: &str, salt: &[u8]) -> Option<(LessSafeKey, Nonce)> {
    let mut key = Zeroizing::new([0; 32]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, salt, secret.as_bytes(), &mut *key);
    let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &*key).ok()?);
    Some((key, Nonce::assume_unique_for_key([0; NONCE_LEN])))
}
