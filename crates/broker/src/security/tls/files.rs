//! Where the keys and certificates of a listener come from: files, or PEM text in the settings.

use ottla_tls::{Identity, Passwords, Store, Trust};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use zeroize::Zeroizing;

const KEY: &str = "ssl.keystore.key";
const CHAIN: &str = "ssl.keystore.certificate.chain";
const CERTIFICATES: &str = "ssl.truststore.certificates";

#[derive(Clone)]
enum Keystore {
    File(PathBuf),
    Text { key: Zeroizing<String>, chain: String },
}

#[derive(Clone)]
enum Truststore {
    File(PathBuf),
    Text(String),
}

/// The sources of a listener's keys and certificates. It never shows their text.
#[derive(Clone)]
pub(super) struct TlsFiles {
    keystore: Keystore,
    truststore: Option<Truststore>,
    keystore_password: Zeroizing<String>,
    key_password: Zeroizing<String>,
    truststore_password: Zeroizing<String>,
}

impl std::fmt::Debug for TlsFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.paths()).finish()
    }
}

/// What tells whether files have changed: for each its time of modification, size and number. A symbolic link is
/// followed, so a link to another file is a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FileStamp(Vec<Option<(Option<SystemTime>, u64, u64)>>);

impl TlsFiles {
    /// Reads the settings of a listener (S-21, S-22). The content of a store decides its format, so the types are not
    /// read.
    pub(super) fn of(value: &dyn Fn(&str) -> String) -> Result<TlsFiles, String> {
        let given = |key: &str| Some(value(key)).filter(|text| !text.trim().is_empty());
        let path = |key: &str| given(key).map(|path| PathBuf::from(path.trim()));
        let keystore = match (path("ssl.keystore.location"), given(KEY), given(CHAIN)) {
            (Some(path), None, None) => Keystore::File(path),
            (None, Some(key), Some(chain)) => Keystore::Text { key: Zeroizing::new(key), chain },
            (None, None, None) => {
                return Err(format!("TLS requires ssl.keystore.location, or {KEY} and {CHAIN}"));
            }
            (Some(_), Some(_), Some(_)) => return Err(both_given("ssl.keystore.location")),
            _ => return Err(format!("{KEY} and {CHAIN} must be set together")),
        };
        let truststore = match (path("ssl.truststore.location"), given(CERTIFICATES)) {
            (Some(_), Some(_)) => return Err(both_given("ssl.truststore.location")),
            (path, text) => path.map(Truststore::File).or(text.map(Truststore::Text)),
        };
        Ok(TlsFiles {
            keystore,
            truststore,
            keystore_password: Zeroizing::new(value("ssl.keystore.password")),
            key_password: Zeroizing::new(value("ssl.key.password")),
            truststore_password: Zeroizing::new(value("ssl.truststore.password")),
        })
    }

    fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        let keystore = if let Keystore::File(path) = &self.keystore { Some(path) } else { None };
        let truststore = if let Some(Truststore::File(path)) = &self.truststore { Some(path) } else { None };
        keystore.into_iter().chain(truststore)
    }

    pub(super) fn stamp(&self) -> FileStamp {
        let stamp = |path: &PathBuf| {
            use std::os::unix::fs::MetadataExt;
            let metadata = fs::metadata(path).ok()?;
            Some((metadata.modified().ok(), metadata.len(), metadata.ino()))
        };
        FileStamp(self.paths().map(stamp).collect())
    }

    /// Reads the broker's own key and certificates.
    pub(super) fn identity(&self) -> Result<Identity, String> {
        let passwords = Passwords { store: &self.keystore_password, key: &self.key_password };
        let identity = match &self.keystore {
            Keystore::File(path) => Identity::of_store(&read(path)?, passwords),
            Keystore::Text { key, chain } => {
                let chain = Store::new(CHAIN, chain.as_bytes());
                Identity::of_parts(&chain, &Store::new(KEY, key.as_bytes()), passwords)
            }
        };
        identity.map_err(|error| error.to_string())
    }

    /// Reads the certificates that clients are verified with.
    pub(super) fn trust(&self) -> Result<Trust, String> {
        let store = self.read_truststore()?;
        let store =
            store.ok_or(format!("ssl.client.auth requires ssl.truststore.location or {CERTIFICATES}"))?;
        Trust::of_store(&store, &self.truststore_password).map_err(|error| error.to_string())
    }

    /// Checks the path and the password of a truststore that the listener does not need, as Kafka does.
    pub(super) fn check_unused_truststore(&self) -> Result<(), String> {
        if let Some(store) = self.read_truststore()?.filter(|_| !self.truststore_password.is_empty()) {
            store.certificates(&self.truststore_password).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    fn read_truststore(&self) -> Result<Option<Store>, String> {
        match &self.truststore {
            None => Ok(None),
            Some(Truststore::File(path)) => read(path).map(Some),
            Some(Truststore::Text(text)) => Ok(Some(Store::new(CERTIFICATES, text.as_bytes()))),
        }
    }
}

fn both_given(location: &str) -> String {
    format!("{location} cannot be used together with inline PEM")
}

fn read(path: &Path) -> Result<Store, String> {
    // A client may have chosen the path. A pipe or a device could block the reading thread permanently.
    if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return Err(format!("{}: it is not a regular file", path.display()));
    }
    Store::read(path).map_err(|error| error.to_string())
}
