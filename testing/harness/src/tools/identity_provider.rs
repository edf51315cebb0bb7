//! The files that an identity provider would serve for OAUTHBEARER: a key set, and tokens that are signed with ES256.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use std::error::Error;
use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

pub(super) const ISSUER: &str = "https://idp.example";
pub(super) const AUDIENCE: &str = "kafka";
const KEY_ID: &str = "e2e";
const LIFETIME_SECONDS: u64 = 24 * 3600;

/// Writes `keys.json`, and two tokens of the user `olivia`: `valid.jwt`, and `forged.jwt`, which another key signed.
pub(super) fn write_files(folder: &Path) -> Result<(), Box<dyn Error>> {
    let generate = || EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING);
    let key = generate()?;
    // An uncompressed point is one byte for the format and the two coordinates.
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let public = json!({"kty": "EC", "crv": "P-256", "kid": KEY_ID, "x": encode(x), "y": encode(y)});
    fs::write(folder.join("keys.json"), json!({"keys": [public]}).to_string())?;
    fs::write(folder.join("valid.jwt"), sign_token(&key)?)?;
    fs::write(folder.join("forged.jwt"), sign_token(&generate()?)?)?;
    Ok(())
}

fn sign_token(key: &EcdsaKeyPair) -> Result<String, Box<dyn Error>> {
    let now = UNIX_EPOCH.elapsed()?.as_secs();
    let header = json!({"alg": "ES256", "kid": KEY_ID});
    let claims =
        json!({"sub": "olivia", "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + LIFETIME_SECONDS});
    let message = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
    let signature = key.sign(&SystemRandom::new(), message.as_bytes())?;
    Ok(format!("{message}.{}", encode(signature)))
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}
