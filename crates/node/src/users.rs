//! The users of a data folder or a bucket whose broker does not run: how the first administrator is made, without a
//! moment in which clients could connect without a password.

use crate::config::{Config, Storage};
use crate::error::StartError;
use crate::storage::first_user::credential;
use crate::storage::{Environment, NodeHost, start_host, storage_name};
use ottla_auth::scram::Mechanism;
use ottla_auth::secret::Secret;
use ottla_broker::host::{ClusterHost, ReplicaHost, RunningHost};
use ottla_core::users::{AlterScram, ScramChange};
use ottla_types::record::{ScramCredential, ScramMechanism};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long to wait for the lease of a leader that was killed. It is several times as long as a takeover.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(8);
const TAKEOVER_POLL_INTERVAL: Duration = Duration::from_millis(20);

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
    running: Option<RunningHost>,
    /// The folder or the bucket, for messages.
    place: String,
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
        let place = storage_name(config);
        let running = match start_host(config, &Environment::offline())? {
            NodeHost::Single(running) | NodeHost::Cluster(ClusterHost::Leader(running), _) => running,
            NodeHost::Cluster(ClusterHost::Replica(replica), _) => {
                take_over(replica).map_err(|source| StartError::Data { place: place.clone(), source })?
            }
        };
        Ok(UserFolder { running: Some(running), place })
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
        let Some(running) = &self.running else { return Ok(Vec::new()) };
        let look = running.host.read(|shard, _| {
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
        let Some(running) = &self.running else { return Ok(Vec::new()) };
        running.host.submit(AlterScram { changes }).await.map_err(|error| self.gone(error))
    }

    fn gone(&self, error: ottla_broker::host::HostError) -> StartError {
        StartError::Data { place: self.place.clone(), source: error.into() }
    }
}

/// Follows the log until its leader has been silent for its lease.
fn take_over(replica: ReplicaHost) -> Result<RunningHost, Box<dyn std::error::Error + Send + Sync>> {
    let deadline = Instant::now() + TAKEOVER_TIMEOUT;
    while !replica.thread.is_finished() && Instant::now() < deadline {
        std::thread::sleep(TAKEOVER_POLL_INTERVAL);
    }
    replica.host.stop();
    let leader = replica.thread.join().map_err(|_| "the thread that follows the log has crashed")??;
    Ok(leader.ok_or("a node of the cluster is running")?)
}

impl Drop for UserFolder {
    fn drop(&mut self) {
        if let Some(RunningHost { host, thread, .. }) = self.running.take() {
            host.stop();
            drop(thread.join());
        }
    }
}
