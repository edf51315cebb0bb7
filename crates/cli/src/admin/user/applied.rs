//! The passwords that `ottla user add --if-changed` was last given. They are kept as salted hashes in a file of the
//! data directory, so the record disappears together with the users.

use crate::failure::Failure;
use ottla_auth::scram::{Credential, Mechanism, SALT_RANDOM_BYTES};
use ottla_node::NewUser;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

const FILE_NAME: &str = "applied-passwords.json";

pub(super) struct AppliedPasswords {
    path: PathBuf,
    by_user: BTreeMap<String, PasswordHash>,
}

/// As hard to reverse as the credential in the log.
#[derive(Deserialize, PartialEq, Serialize)]
struct PasswordHash {
    salt: Vec<u8>,
    iterations: u32,
    stored_key: Vec<u8>,
}

impl AppliedPasswords {
    /// The caller must hold the lock of the data directory.
    pub(super) fn read(folder: &Path) -> Result<AppliedPasswords, Failure> {
        let path = folder.join(FILE_NAME);
        let by_user = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
            bytes => bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
        };
        let by_user =
            by_user.map_err(|error| Failure::new(format!("cannot read {}: {error}", path.display())))?;
        Ok(AppliedPasswords { path, by_user })
    }

    /// Whether this is the user's last password; none if there is no record of one.
    pub(super) fn matches(&self, user: &NewUser) -> Option<bool> {
        let last = self.by_user.get(&user.name)?;
        Some(*last == PasswordHash::of(user, last.salt.clone(), last.iterations))
    }

    pub(super) fn record(&mut self, user: &NewUser) -> Result<(), Failure> {
        // A full volume must not prevent a start.
        if self.matches(user) == Some(true) {
            return Ok(());
        }
        let mut salt = vec![0; SALT_RANDOM_BYTES];
        getrandom::fill(&mut salt)
            .map_err(|error| Failure::new(format!("cannot get random bytes: {error}")))?;
        self.by_user.insert(user.name.clone(), PasswordHash::of(user, salt, user.iterations));
        self.write().map_err(|error| Failure::new(format!("cannot write {}: {error}", self.path.display())))
    }

    fn write(&self) -> io::Result<()> {
        let next = self.path.with_extension("next");
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&next)?;
        file.write_all(&serde_json::to_vec(&self.by_user)?)?;
        file.sync_all()?;
        fs::rename(&next, &self.path)?;
        File::open(self.path.with_file_name("."))?.sync_all()
    }
}

impl PasswordHash {
    fn of(user: &NewUser, salt: Vec<u8>, iterations: u32) -> PasswordHash {
        let keys = Credential::from_password(Mechanism::Sha512, &user.password, salt, iterations);
        PasswordHash { stored_key: keys.stored_key.bytes().to_vec(), salt: keys.salt, iterations }
    }
}
