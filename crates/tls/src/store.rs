//! A file or a text with keys and certificates. Its first bytes decide how it is read (S-21, S-24).

mod encrypted_key;
mod jks;
mod pem;
mod pkcs12;

use crate::certificate;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use zeroize::Zeroizing;

/// Forty times the size of a system's bundle of roots.
const MAX_BYTES: u64 = 8 << 20;

/// Why keys or certificates cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{store}: {why}")]
pub struct StoreError {
    store: String,
    why: String,
}

impl StoreError {
    pub(crate) fn new(store: impl fmt::Display, why: impl fmt::Display) -> StoreError {
        StoreError { store: store.to_string(), why: why.to_string() }
    }
}

/// The passwords of a keystore. An empty one is not given.
#[derive(Clone, Copy, Default)]
pub struct Passwords<'a> {
    /// `ssl.keystore.password`.
    pub store: &'a str,
    /// `ssl.key.password`. The default is the password of the store, as in Kafka.
    pub key: &'a str,
}

impl Passwords<'_> {
    fn of_key(&self) -> &str {
        if self.key.is_empty() { self.store } else { self.key }
    }
}

/// A private key, and the certificates that a store has for it, in any order.
pub(crate) struct KeyEntry {
    pub(crate) alias: String,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
}

/// The bytes of a keystore or of a truststore.
pub struct Store {
    name: String,
    bytes: Zeroizing<Vec<u8>>,
}

enum Format {
    Pem,
    /// One certificate or one key, without the armour of PEM.
    Der,
    Pkcs12,
    Jks,
}

impl Store {
    /// A store that errors call `name`.
    pub fn new(name: &str, bytes: &[u8]) -> Store {
        Store { name: name.to_owned(), bytes: Zeroizing::new(bytes.to_vec()) }
    }

    /// Reads a file, which may be a pipe.
    ///
    /// # Errors
    /// It cannot be read, or is larger than 8 MiB.
    pub fn read(path: &Path) -> Result<Store, StoreError> {
        let mut store = Store::new(&path.display().to_string(), &[]);
        let read = File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut store.bytes));
        match read {
            Ok(size) if size as u64 > MAX_BYTES => {
                Err(store.error("it is larger than 8 MiB; check that this is the right file"))
            }
            Ok(_) => Ok(store),
            Err(error) => Err(store.error(error)),
        }
    }

    /// The certificates that it holds as a truststore. As in Java, those of private keys are among them.
    ///
    /// # Errors
    /// It is damaged, or `ssl.truststore.password` is wrong.
    pub fn certificates(&self, password: &str) -> Result<Vec<CertificateDer<'static>>, StoreError> {
        let certificates = match self.format()? {
            Format::Pem => pem::certificates(&self.bytes),
            Format::Der => Ok(Vec::from_iter(self.as_certificate())),
            Format::Pkcs12 => pkcs12::trusted(&self.bytes, password),
            Format::Jks => jks::trusted(&self.bytes, password),
        };
        certificates.map_err(|why| self.error(why))
    }

    pub(crate) fn key_entries(&self, passwords: Passwords<'_>) -> Result<Vec<KeyEntry>, StoreError> {
        let entries = match self.format()? {
            Format::Pem => pem::key_entry(&self.bytes, passwords.of_key()).map(Vec::from_iter),
            Format::Der if self.as_certificate().is_some() => Ok(Vec::new()),
            Format::Der => self.as_key(passwords.of_key()).map(|entry| vec![entry]),
            Format::Pkcs12 => pkcs12::key_entries(&self.bytes, passwords.store),
            Format::Jks => jks::key_entries(&self.bytes, passwords),
        };
        entries.map_err(|why| self.error(why))
    }

    pub(crate) fn error(&self, why: impl fmt::Display) -> StoreError {
        StoreError::new(&self.name, why)
    }

    fn format(&self) -> Result<Format, StoreError> {
        match self.bytes.as_slice() {
            [0xfe, 0xed, 0xfe, 0xed, ..] => Ok(Format::Jks),
            [0xce, 0xce, 0xce, 0xce, ..] => Err(self.error(
                "the JCEKS format is not supported; convert the file: `keytool -importkeystore -srcstoretype \
                 JCEKS -srckeystore FILE -destkeystore new.p12`",
            )),
            // A sequence that begins with the version 3, after a length of any form.
            [0x30, 0x80, 2, 1, 3, ..]
            | [0x30, 0x81, _, 2, 1, 3, ..]
            | [0x30, 0x82, _, _, 2, 1, 3, ..]
            | [0x30, 0x83, _, _, _, 2, 1, 3, ..]
            | [0x30, _, 2, 1, 3, ..] => Ok(Format::Pkcs12),
            [0x30, 0x81..=0x83, ..] | [0x30, _, 2, 1, ..] => Ok(Format::Der),
            _ => Ok(Format::Pem),
        }
    }

    fn as_certificate(&self) -> Option<CertificateDer<'static>> {
        let der = CertificateDer::from(self.bytes.as_slice());
        certificate::parse(&der).is_some().then(|| der.clone().into_owned())
    }

    fn as_key(&self, password: &str) -> Result<KeyEntry, String> {
        let key = match PrivateKeyDer::try_from(self.bytes.as_slice()) {
            Ok(key) => key.clone_key(),
            Err(_) => encrypted_key::decrypt_pkcs8(&self.bytes, password)?,
        };
        Ok(KeyEntry { alias: String::new(), key, certificates: Vec::new() })
    }
}

/// The message for a password that does not open something.
fn wrong_password(setting: &str, password: &str, what: &str) -> String {
    if password.is_empty() {
        format!("{what} needs a password; set {setting}")
    } else {
        format!("{setting} is not the correct password for {what}")
    }
}
