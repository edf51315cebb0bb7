//! JKS, which keytool wrote by default up to Java 8.
//!
//! ```text
//! file         magic:4 version:4 count:4 entry* digest:20
//! entry        1:4 alias date:8 key count:4 certificate*    a private key with its chain
//!              2:4 alias date:8 certificate                 a trusted certificate
//! certificate  type (from version 2 on) length:4 DER
//! key          length:4 EncryptedPrivateKeyInfo, whose data is salt:20 ciphertext digest:20
//! ```
//!
//! Numbers are big-endian, and a text follows its length of two bytes. Passwords are hashed as UTF-16.

use super::encrypted_key::EncryptedKey;
use super::{KeyEntry, Passwords, wrong_password};
use der::Decode;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use sha1::{Digest, Sha1};

const DIGEST_BYTES: usize = 20;
const DAMAGED: &str = "the JKS file is damaged or truncated; copy it again in binary mode";

struct Entry<'a> {
    alias: &'a [u8],
    key: Option<&'a [u8]>,
    certificates: Vec<CertificateDer<'static>>,
}

/// As in Java, a truststore opens without its password, which only proves that the file is unchanged.
pub(super) fn trusted(bytes: &[u8], password: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let entries = open(bytes, "ssl.truststore.password", password)?;
    Ok(entries.into_iter().filter_map(|entry| entry.certificates.into_iter().next()).collect())
}

pub(super) fn key_entries(bytes: &[u8], passwords: Passwords<'_>) -> Result<Vec<KeyEntry>, String> {
    let mut keys = Vec::new();
    for entry in open(bytes, "ssl.keystore.password", passwords.store)? {
        let Some(encrypted) = entry.key else { continue };
        let alias = String::from_utf8_lossy(entry.alias).into_owned();
        let encrypted = EncryptedKey::from_der(encrypted).map_err(|_| DAMAGED)?;
        let key = decrypt(encrypted.data.as_bytes(), passwords.of_key());
        let key = key.ok_or_else(|| {
            wrong_password("ssl.key.password", passwords.key, &format!("the private key {alias:?}"))
        })?;
        keys.push(KeyEntry { alias, key, certificates: entry.certificates });
    }
    Ok(keys)
}

fn open<'a>(bytes: &'a [u8], setting: &str, password: &str) -> Result<Vec<Entry<'a>>, String> {
    let (content, digest) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or(DAMAGED)?;
    let entries = Reader { remaining: content }.entries().ok_or(DAMAGED)?;
    let expected = keyed(password).chain_update("Mighty Aphrodite").chain_update(content).finalize();
    if !password.is_empty() && expected[..] != digest[..] {
        return Err(wrong_password(setting, password, "this JKS file") + ", or the file is damaged");
    }
    Ok(entries)
}

/// SHA-1 that has received the password.
fn keyed(password: &str) -> Sha1 {
    password.encode_utf16().fold(Sha1::new(), |hash, unit| hash.chain_update(unit.to_be_bytes()))
}

/// The key stream is a chain of digests that begins with the salt. None if the password is wrong.
fn decrypt(data: &[u8], password: &str) -> Option<PrivateKeyDer<'static>> {
    let (salt, data) = data.split_first_chunk::<DIGEST_BYTES>()?;
    let (ciphertext, digest) = data.split_last_chunk::<DIGEST_BYTES>()?;
    let keyed = keyed(password);
    let mut key = ciphertext.to_vec();
    let mut stream = *salt;
    for chunk in key.chunks_mut(DIGEST_BYTES) {
        stream = keyed.clone().chain_update(stream).finalize().into();
        chunk.iter_mut().zip(stream).for_each(|(byte, mask)| *byte ^= mask);
    }
    (keyed.chain_update(&key).finalize()[..] == digest[..]).then(|| PrivatePkcs8KeyDer::from(key).into())
}

/// Allocates only for what it has read, so a false count or length costs nothing.
struct Reader<'a> {
    remaining: &'a [u8],
}

impl<'a> Reader<'a> {
    fn entries(mut self) -> Option<Vec<Entry<'a>>> {
        let _magic = self.take(4)?;
        let version = self.number(4).filter(|version| (1..=2).contains(version))?;
        let entries = (0..self.number(4)?).map(|_| self.entry(version)).collect::<Option<_>>()?;
        self.remaining.is_empty().then_some(entries)
    }

    fn entry(&mut self, version: usize) -> Option<Entry<'a>> {
        let kind = self.number(4).filter(|kind| (1..=2).contains(kind))?;
        let alias = self.counted(2)?;
        let _date = self.take(8)?;
        let key = if kind == 1 { Some(self.counted(4)?) } else { None };
        let count = if kind == 1 { self.number(4)? } else { 1 };
        let certificates = (0..count).map(|_| self.certificate(version)).collect::<Option<_>>()?;
        Some(Entry { alias, key, certificates })
    }

    fn certificate(&mut self, version: usize) -> Option<CertificateDer<'static>> {
        if version == 2 {
            let _type = self.counted(2)?;
        }
        Some(self.counted(4)?.to_vec().into())
    }

    fn counted(&mut self, length_bytes: usize) -> Option<&'a [u8]> {
        let length = self.number(length_bytes)?;
        self.take(length)
    }

    fn number(&mut self, bytes: usize) -> Option<usize> {
        Some(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    fn take(&mut self, bytes: usize) -> Option<&'a [u8]> {
        self.remaining.split_off(..bytes)
    }
}
