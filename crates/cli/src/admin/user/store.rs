//! Reads and changes SCRAM credentials, in a data folder or a bucket, or by the APIs of KIP-554.

use crate::failure::{Failure, refused};
use ottla_admin::users::{self, MECHANISMS, Mechanism, SALT_RANDOM_BYTES};
use ottla_client::{Client, Node};
use ottla_node::{Config, NewUser, StartError, UserFolder, UserView};
use ottla_wire::ErrorCode;
use ottla_wire::messages::AlterUserScramCredentialsRequest;

/// Where the credentials are.
pub(super) enum UserStore {
    Folder(Box<UserFolder>),
    Cluster(Client),
}

impl UserStore {
    pub(super) fn open_offline(config: &Config) -> Result<UserStore, Failure> {
        let remedy = match config.is_cluster() {
            true => {
                "If nodes are running on this bucket, stop them all, or use --bootstrap-server instead of --bucket."
            }
            false => "If a broker is running on this directory, use --bootstrap-server instead of --data.",
        };
        let folder = UserFolder::open_storage(config).map_err(|error| match error {
            StartError::Config(error) => Failure::usage(error.to_string()),
            StartError::Bucket { .. } => folder_failure(error),
            _ => folder_failure(error).remedy(remedy),
        })?;
        Ok(UserStore::Folder(Box::new(folder)))
    }

    /// Gives the user its password for each of the mechanisms.
    pub(super) async fn store(&self, user: &NewUser, mut mechanisms: Vec<Mechanism>) -> Result<(), Failure> {
        if let UserStore::Cluster(client) = self {
            // Replacing the credential that this command has logged in with closes its connection.
            let own = client.options().security.mechanism();
            mechanisms.sort_by_key(|mechanism| own == Some(mechanism.name()));
        }
        for mechanism in mechanisms {
            let user = NewUser { mechanism, ..user.clone() };
            match self {
                UserStore::Folder(folder) => folder.store(&user).await.map_err(folder_failure)?,
                UserStore::Cluster(client) => upsert(client, &user).await?,
            }
        }
        Ok(())
    }

    /// The mechanisms for which a user has a credential.
    pub(super) async fn mechanisms_of(&self, name: &str) -> Result<Vec<Mechanism>, Failure> {
        let user = self.users().await?.into_iter().find(|user| user.name == name);
        let names = user.map(|user| user.mechanisms).unwrap_or_default();
        Ok(MECHANISMS.into_iter().filter(|one| names.iter().any(|(name, _)| *name == one.name())).collect())
    }

    /// Removes all credentials of a user. False if it has none.
    pub(super) async fn remove(&self, name: &str) -> Result<bool, Failure> {
        match self {
            UserStore::Folder(folder) => folder.remove(name).await.map_err(folder_failure),
            UserStore::Cluster(client) => delete(client, name).await,
        }
    }

    /// The users, sorted by name.
    pub(super) async fn users(&self) -> Result<Vec<UserView>, Failure> {
        match self {
            UserStore::Folder(folder) => folder.users().await.map_err(folder_failure),
            UserStore::Cluster(client) => describe(client).await,
        }
    }
}

fn folder_failure(error: StartError) -> Failure {
    Failure::new(error.to_string())
}

async fn upsert(client: &Client, user: &NewUser) -> Result<(), Failure> {
    let mut random = [0; SALT_RANDOM_BYTES];
    getrandom::fill(&mut random)
        .map_err(|error| Failure::new(format!("cannot get random bytes: {error}")))?;
    let request = users::store(&user.name, user.mechanism, user.iterations, &user.password, random);
    alter(client, request).await.map(drop)
}

async fn delete(client: &Client, name: &str) -> Result<bool, Failure> {
    let security = &client.options().security;
    if security.credentials().is_some_and(|(user, _)| user == Some(name))
        && security.mechanism().is_some_and(|mechanism| mechanism.starts_with("SCRAM"))
    {
        return Err(Failure::new(users::OWN_DELETION));
    }
    let mut existed = false;
    for mechanism in MECHANISMS {
        existed |= alter(client, users::delete(name, mechanism)).await?;
    }
    Ok(existed)
}

/// Sends one change. False if it deletes a credential that does not exist.
async fn alter(client: &Client, request: AlterUserScramCredentialsRequest) -> Result<bool, Failure> {
    let answer = client.call(Node::Any, request).await?;
    let result =
        answer.results.first().ok_or_else(|| Failure::new("the broker sent no result for the user"))?;
    if ErrorCode(result.error_code) == ErrorCode::RESOURCE_NOT_FOUND {
        return Ok(false);
    }
    let about = || format!("user {:?}", &*result.user);
    refused(result.error_code, "AlterUserScramCredentials", about, result.error_message.as_deref())?;
    Ok(true)
}

async fn describe(client: &Client) -> Result<Vec<UserView>, Failure> {
    const API: &str = "DescribeUserScramCredentials";
    let answer = client.call(Node::Any, users::describe_all()).await?;
    refused(answer.error_code, API, || "all users".to_owned(), answer.error_message.as_deref())?;
    let mut users = Vec::new();
    for result in answer.results {
        refused(
            result.error_code,
            API,
            || format!("user {:?}", &*result.user),
            result.error_message.as_deref(),
        )?;
        users.push(UserView { name: result.user.to_string(), mechanisms: users::credentials(&result) });
    }
    users.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(users)
}
