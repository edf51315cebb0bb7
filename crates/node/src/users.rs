//! The users of a data folder or a bucket whose broker does not run: how the first administrator is made, without a
//! moment in which clients could connect without a password.

use crate::config::{Config, Storage};
use crate::error::StartError;
use crate::offline::OfflineLog;
use crate::storage::first_user::credential;
use ottla_auth::scram::Mechanism;
use ottla_auth::secret::Secret;
use ottla_core::users::{AlterScram, ScramChange};
use ottla_types::record::{ScramCredential, ScramMechanism};
use std::path::Path;

/// A SCRAM credential to store.
#[derive(Clone, Debug)]
pub struct NewUser {
    /// The user's name: printable ASCII, so that clients can log in with it.
    pub name: String,
    /// The mechanism.
    pub mechanism: Mechanism,
    /// Rounds of hashing, from 4096 to 16384.
    pub iterations: u32,
    /// The password.
    pub password: Secret,
}

/// A user with the mechanisms by which it may log in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserView {
    /// The name.
    pub name: String,
    /// SASL's names of the mechanisms, each with its iterations.
    pub mechanisms: Vec<(&'static str, i32)>,
}

/// The users of a folder or a bucket. No broker can write to it while this exists, and no client can connect.
#[derive(Debug)]
pub struct UserFolder {
    log: OfflineLog,
}

impl UserFolder {
    /// Opens a folder, and creates it if it does not exist.
    ///
    /// # Errors
    /// A broker runs on the folder, or its data cannot be read.
    pub fn open(folder: &Path) -> Result<UserFolder, StartError> {
        UserFolder::open_storage(&Config {
            storage: Storage::Folder(folder.to_path_buf()),
            ..Config::default()
        })
    }

    /// Opens the folder, the bucket or both that a broker with this configuration uses, and creates a log if there is
    /// none. Nothing expires meanwhile, whatever the other settings are.
    ///
    /// # Errors
    /// A broker runs there, or the data cannot be read.
    pub fn open_storage(config: &Config) -> Result<UserFolder, StartError> {
        Ok(UserFolder { log: OfflineLog::open(config)? })
    }

    /// Stores a credential; it is durable when this returns.
    ///
    /// # Errors
    /// The system gives no random bytes, or the folder cannot be written.
    pub async fn store(&self, user: &NewUser) -> Result<(), StartError> {
        let credential = credential(&user.name, user.mechanism, &user.password, user.iterations)?;
        self.alter(vec![ScramChange::Store(credential)]).await.map(drop)
    }

    /// Removes all credentials of a user. False if it has none.
    ///
    /// # Errors
    /// The folder cannot be written.
    pub async fn remove(&self, name: &str) -> Result<bool, StartError> {
        let mechanisms = [ScramMechanism::Sha256, ScramMechanism::Sha512];
        let changes = mechanisms.map(|mechanism| ScramChange::Remove(name.to_owned(), mechanism));
        Ok(self.alter(changes.into()).await?.iter().any(Result::is_ok))
    }

    /// The users, by name.
    ///
    /// # Errors
    /// The log has failed.
    pub async fn users(&self) -> Result<Vec<UserView>, StartError> {
        let look = self.log.host.read(|shard, _| {
            let view = |(name, credentials): (&str, &std::collections::BTreeMap<_, ScramCredential>)| {
                let mechanisms = credentials.values().map(|one| (one.mechanism.name(), one.iterations));
                UserView { name: name.to_owned(), mechanisms: mechanisms.collect() }
            };
            shard.users().all().map(view).collect()
        });
        look.await.map_err(|error| self.gone(error))
    }

    async fn alter(
        &self,
        changes: Vec<ScramChange>,
    ) -> Result<ottla_core::users::AlterScramReply, StartError> {
        self.log.host.submit(AlterScram { changes }).await.map_err(|error| self.gone(error))
    }

    fn gone(&self, error: ottla_broker::host::HostError) -> StartError {
        StartError::Data { place: self.log.place.clone(), source: error.into() }
    }
}

impl Drop for UserFolder {
    /// The log then waits until the host has ended. This impl is part of the public interface.
    fn drop(&mut self) {
        self.log.host.stop();
    }
}
