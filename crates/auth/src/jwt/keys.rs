//! JSON Web Key Sets (RFC 7517): the public keys of those who sign tokens.

use super::json::Json;
use aws_lc_rs::digest::{Context, SHA256};
use aws_lc_rs::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::collections::BTreeMap;
use thiserror::Error;

/// The fewest bits of an RSA key (S-158).
const LEAST_RSA_BITS: usize = 2048;

/// Why a key set cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum KeySetError {
    /// It is not a JSON object with a list `keys`.
    #[error("it is not a JSON object with a list of keys")]
    NoList,
    /// None of its keys can verify a signature.
    #[error(
        "none of its {0} keys can verify signatures with RSA (2048 bits or more), elliptic curves or Ed25519"
    )]
    NoKey(usize),
}

/// The public keys of those who sign tokens.
#[derive(Clone, Debug, Default)]
pub struct KeySet {
    keys: Vec<Key>,
}

impl KeySet {
    /// Reads a key set. Keys that cannot or may not verify signatures are left out (S-158).
    ///
    /// # Errors
    /// It is no key set, or no key is left.
    pub fn parse(text: &[u8]) -> Result<KeySet, KeySetError> {
        let Some(Json::Object(set)) = Json::parse(text) else { return Err(KeySetError::NoList) };
        let Some(Json::List(listed)) = set.get("keys") else { return Err(KeySetError::NoList) };
        let keys: Vec<Key> = listed.iter().filter_map(Key::of).collect();
        if keys.is_empty() { Err(KeySetError::NoKey(listed.len())) } else { Ok(KeySet { keys }) }
    }

    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Whether the set has this key, under any id.
    pub fn contains(&self, fingerprint: &KeyFingerprint) -> bool {
        self.keys.iter().any(|key| key.fingerprint == *fingerprint)
    }

    /// The keys of this id; all without one.
    pub(super) fn with_id<'a>(&'a self, id: Option<&'a str>) -> impl Iterator<Item = &'a Key> {
        self.keys.iter().filter(move |key| id.is_none() || key.id.as_deref() == id)
    }
}

/// The SHA-256 digest of a public key. Unlike the key's id, it is never reused for another key.
pub type KeyFingerprint = [u8; 32];

/// A public key.
#[derive(Clone, Debug)]
pub(super) struct Key {
    id: Option<String>,
    /// The algorithm that the key is for, if it names one.
    algorithm: Option<String>,
    material: Material,
    pub(super) fingerprint: KeyFingerprint,
}

#[derive(Clone, Debug)]
enum Material {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    /// The name of the curve, and the point in the uncompressed form.
    Curve(String, Vec<u8>),
    Ed25519(Vec<u8>),
}

impl Key {
    fn of(json: &Json) -> Option<Key> {
        let Json::Object(members) = json else { return None };
        let text = |name: &str| members.get(name).and_then(Json::text);
        // A restriction that cannot be read must not count as no restriction.
        if ["use", "alg"]
            .iter()
            .any(|name| !matches!(members.get(*name), None | Some(Json::Null | Json::Text(_))))
        {
            return None;
        }
        if text("use").is_some_and(|of| of != "sig") {
            return None;
        }
        if let Some(operations) = members.get("key_ops")
            && !operations.texts()?.contains(&"verify")
        {
            return None;
        }
        let material = Material::of(members)?;
        let owned = |name| text(name).map(str::to_owned);
        Some(Key { id: owned("kid"), algorithm: owned("alg"), fingerprint: material.fingerprint(), material })
    }

    /// Whether the key may verify signatures of the algorithm.
    pub(super) fn is_for(&self, algorithm: Algorithm) -> bool {
        let named = self
            .algorithm
            .as_deref()
            .is_none_or(|name| Algorithm::of_name(name).is_some_and(|own| own.name() == algorithm.name()));
        let fits = match (&self.material, algorithm.0.verifier) {
            (Material::Rsa { .. }, Verifier::Rsa(_)) | (Material::Ed25519(_), Verifier::Ed25519) => true,
            (Material::Curve(curve, _), Verifier::Curve(of, _)) => curve == of,
            _ => false,
        };
        named && fits
    }

    /// Whether this is the signature of a message.
    pub(super) fn verifies(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> bool {
        let verify = |by: &'static dyn VerificationAlgorithm, key: &[u8]| {
            UnparsedPublicKey::new(by, key).verify(message, signature).is_ok()
        };
        match (&self.material, algorithm.0.verifier) {
            (Material::Rsa { modulus, exponent }, Verifier::Rsa(parameters)) => {
                RsaPublicKeyComponents { n: modulus, e: exponent }
                    .verify(parameters, message, signature)
                    .is_ok()
            }
            (Material::Curve(_, point), Verifier::Curve(_, by)) => verify(by, point),
            (Material::Ed25519(key), Verifier::Ed25519) => verify(&signature::ED25519, key),
            _ => false,
        }
    }
}

impl Material {
    fn fingerprint(&self) -> KeyFingerprint {
        let mut digest = Context::new(&SHA256);
        match self {
            Material::Rsa { modulus, exponent } => {
                digest.update(modulus);
                digest.update(exponent);
            }
            Material::Curve(_, key) | Material::Ed25519(key) => digest.update(key),
        }
        let mut fingerprint = KeyFingerprint::default();
        fingerprint.copy_from_slice(digest.finish().as_ref());
        fingerprint
    }

    fn of(members: &BTreeMap<String, Json>) -> Option<Material> {
        let text = |name: &str| members.get(name).and_then(Json::text);
        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(text(name)?.trim_end_matches('=')).ok();
        match text("kty")? {
            "RSA" => {
                let modulus = without_zeros(bytes("n")?);
                let exponent = without_zeros(bytes("e")?);
                let unused = modulus.first()?.leading_zeros() as usize;
                (modulus.len() * 8 - unused >= LEAST_RSA_BITS).then_some(Material::Rsa { modulus, exponent })
            }
            "EC" => {
                let curve = text("crv")?;
                let size = match curve {
                    "P-256" => 32,
                    "P-384" => 48,
                    "P-521" => 66,
                    _ => return None,
                };
                let mut point = vec![4];
                for coordinate in [bytes("x")?, bytes("y")?] {
                    if coordinate.len() > size {
                        return None;
                    }
                    point.resize(point.len() + size - coordinate.len(), 0);
                    point.extend(coordinate);
                }
                Some(Material::Curve(curve.to_owned(), point))
            }
            "OKP" if text("crv")? == "Ed25519" => {
                bytes("x").filter(|key| key.len() == 32).map(Material::Ed25519)
            }
            // Keys of symmetric algorithms ("oct") would let everyone who can verify sign.
            _ => None,
        }
    }
}

fn without_zeros(mut number: Vec<u8>) -> Vec<u8> {
    let zeros = number.iter().take_while(|byte| **byte == 0).count();
    number.drain(..zeros);
    number
}

/// An algorithm of signatures (RFC 7518, RFC 8037).
#[derive(Clone, Copy)]
pub(super) struct Algorithm(&'static AlgorithmRow);

struct AlgorithmRow {
    name: &'static str,
    verifier: Verifier,
}

#[derive(Clone, Copy)]
enum Verifier {
    Rsa(&'static RsaParameters),
    /// With the name of the curve.
    Curve(&'static str, &'static signature::EcdsaVerificationAlgorithm),
    Ed25519,
}

static ALGORITHMS: [AlgorithmRow; 10] = [
    AlgorithmRow { name: "RS256", verifier: Verifier::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256) },
    AlgorithmRow { name: "RS384", verifier: Verifier::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384) },
    AlgorithmRow { name: "RS512", verifier: Verifier::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512) },
    AlgorithmRow { name: "PS256", verifier: Verifier::Rsa(&signature::RSA_PSS_2048_8192_SHA256) },
    AlgorithmRow { name: "PS384", verifier: Verifier::Rsa(&signature::RSA_PSS_2048_8192_SHA384) },
    AlgorithmRow { name: "PS512", verifier: Verifier::Rsa(&signature::RSA_PSS_2048_8192_SHA512) },
    AlgorithmRow { name: "ES256", verifier: Verifier::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED) },
    AlgorithmRow { name: "ES384", verifier: Verifier::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED) },
    AlgorithmRow { name: "ES512", verifier: Verifier::Curve("P-521", &signature::ECDSA_P521_SHA512_FIXED) },
    AlgorithmRow { name: "EdDSA", verifier: Verifier::Ed25519 },
];

impl Algorithm {
    pub(super) fn of_name(name: &str) -> Option<Algorithm> {
        // RFC 9864 renames EdDSA after its curve, and Ed25519 is the only such curve that is supported.
        let name = if name == "Ed25519" { "EdDSA" } else { name };
        ALGORITHMS.iter().find(|row| row.name == name).map(Algorithm)
    }

    pub(super) fn name(self) -> &'static str {
        self.0.name
    }
}
