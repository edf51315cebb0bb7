//! The keys of SCRAM, derived from a password.

use crate::secret::Secret;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256, Sha512};
use std::fmt;

/// The fewest rounds of hashing that are accepted (S-131).
pub const MIN_ITERATIONS: u32 = 4096;

/// The most bytes of a new salt.
pub const SALT_LENGTH: usize = 26;

/// The number of random bytes from which a salt is made.
pub const SALT_RANDOM_BYTES: usize = 17;

/// A number of 130 random bits as text in base 36, without leading zeros.
///
/// Kafka's tools make their salts in this way. With another distribution of lengths or first characters, a salt would
/// show whether its user exists (S-134).
pub fn salt(random: [u8; SALT_RANDOM_BYTES]) -> Vec<u8> {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    let mut number = random;
    number[0] &= 0b11;
    let mut text = [0; SALT_LENGTH];
    for digit in text.iter_mut().rev() {
        *digit = DIGITS[usize::from(divide(&mut number, 36))];
    }
    let zeros = text[..SALT_LENGTH - 1].iter().take_while(|digit| **digit == b'0').count();
    text[zeros..].to_vec()
}

/// Divides a big-endian number in place, and returns the remainder.
fn divide(number: &mut [u8], divisor: u16) -> u16 {
    let mut remainder = 0;
    for byte in number {
        let dividend = remainder * 256 + u16::from(*byte);
        [_, *byte] = (dividend / divisor).to_be_bytes();
        remainder = dividend % divisor;
    }
    remainder
}

/// The salt that follows from pseudorandom bytes, of which the first are taken.
pub(crate) fn salt_of(pseudorandom: &[u8]) -> Vec<u8> {
    let mut random = [0; SALT_RANDOM_BYTES];
    random.iter_mut().zip(pseudorandom).for_each(|(to, byte)| *to = *byte);
    salt(random)
}

/// A SCRAM mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mechanism {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl Mechanism {
    /// The name in SASL.
    pub const fn name(self) -> &'static str {
        match self {
            Mechanism::Sha256 => "SCRAM-SHA-256",
            Mechanism::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// The length of hashes and keys, in bytes.
    pub const fn hash_length(self) -> usize {
        match self {
            Mechanism::Sha256 => 32,
            Mechanism::Sha512 => 64,
        }
    }

    pub(super) fn hash(self, data: &[u8]) -> Secret {
        match self {
            Mechanism::Sha256 => Secret::new(Sha256::digest(data).to_vec()),
            Mechanism::Sha512 => Secret::new(Sha512::digest(data).to_vec()),
        }
    }

    pub(crate) fn hmac(self, key: &[u8], data: &[u8]) -> Secret {
        match self {
            Mechanism::Sha256 => Secret::new(hmac::<Hmac<Sha256>>(key, data)),
            Mechanism::Sha512 => Secret::new(hmac::<Hmac<Sha512>>(key, data)),
        }
    }

    /// The salted password of RFC 5802, the result of `iterations` rounds.
    pub fn salted_password(self, password: &Secret, salt: &[u8], iterations: u32) -> Secret {
        let mut salted = vec![0; self.hash_length()];
        match self {
            Mechanism::Sha256 => {
                pbkdf2::pbkdf2_hmac::<Sha256>(password.bytes(), salt, iterations, &mut salted);
            }
            Mechanism::Sha512 => {
                pbkdf2::pbkdf2_hmac::<Sha512>(password.bytes(), salt, iterations, &mut salted);
            }
        }
        Secret::new(salted)
    }
}

fn hmac<M: Mac + KeyInit>(key: &[u8], data: &[u8]) -> Vec<u8> {
    let Ok(mut mac) = <M as KeyInit>::new_from_slice(key) else {
        // HMAC takes keys of every length.
        return Vec::new();
    };
    mac.update(data);
    mac.finalize().into_bytes().to_vec()
}

/// Combines the client's signature with its key to the proof, or with the proof to the key.
pub(super) fn xor(bytes: &[u8], signature: &Secret) -> Secret {
    Secret::new(bytes.iter().zip(signature.bytes()).map(|(a, b)| a ^ b).collect::<Vec<u8>>())
}

/// What a broker keeps of a password (S-135). The keys are wiped when it is dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct Credential {
    /// Salt of the password.
    pub salt: Vec<u8>,
    /// Rounds of hashing.
    pub iterations: u32,
    /// Verifies the client's proof.
    pub stored_key: Secret,
    /// Signs the broker's answer.
    pub server_key: Secret,
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credential {{ {} iterations, keys hidden }}", self.iterations)
    }
}

impl Credential {
    /// The credential of a password.
    pub fn from_password(
        mechanism: Mechanism,
        password: &Secret,
        salt: Vec<u8>,
        iterations: u32,
    ) -> Credential {
        let salted = mechanism.salted_password(password, &salt, iterations);
        Credential::from_salted_password(mechanism, &salted, salt, iterations)
    }

    /// The credential of a salted password, which is what KIP-554 sends.
    pub fn from_salted_password(
        mechanism: Mechanism,
        salted_password: &Secret,
        salt: Vec<u8>,
        iterations: u32,
    ) -> Credential {
        let salted = salted_password.bytes();
        let stored_key = mechanism.hash(mechanism.hmac(salted, b"Client Key").bytes());
        let server_key = mechanism.hmac(salted, b"Server Key");
        Credential { salt, iterations, stored_key, server_key }
    }
}
