//! `ottla user`: the users that log in with SCRAM.

mod applied;
mod store;

use crate::arguments::password;
use crate::arguments::wal::WalFlags;
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use applied::AppliedPasswords;
use clap::{Args, Subcommand, ValueEnum};
use ottla_admin::users;
use ottla_auth::scram::Mechanism;
use ottla_auth::secret::Secret;
use ottla_node::{Config, NewUser, UserView};
use serde_json::{Value, json};
use std::path::PathBuf;
use store::UserStore;

/// Add, delete and list SCRAM users, either in a running cluster or offline with --data or --bucket.
#[derive(Args)]
pub(crate) struct User {
    /// Work on a stopped broker's data directory instead of a running cluster; created if it does not exist.
    #[arg(long, global = true, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Work on the bucket of a cluster whose nodes are all stopped; a new prefix is initialized with an empty log.
    #[arg(long, global = true, value_name = "s3://BUCKET/PREFIX")]
    bucket: Option<String>,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, global = true, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    /// Treat the bucket as the data directory's archive, as in `ottla serve`.
    #[arg(long, global = true)]
    archive: bool,
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Subcommand)]
enum UserCommand {
    Add(Add),
    /// Remove all of a user's credentials.
    Delete {
        /// Name of the user.
        name: String,
    },
    /// List the users and their SCRAM mechanisms.
    #[command(visible_alias = "ls")]
    List,
}

/// Add a SCRAM user, or replace its password. Only keys derived from the password are stored.
#[derive(Args)]
struct Add {
    /// Name of the user.
    name: String,
    /// File containing the password; if omitted, the password is read from standard input.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Set the password only for this SASL mechanism [default: SCRAM-SHA-512, and SCRAM-SHA-256 if the user has it]
    #[arg(long, value_enum)]
    mechanism: Option<ScramName>,
    /// Do nothing unless the password differs from the last one given with this flag. Use it with --data in a script
    /// that runs before every start, so that the script undoes no later change or deletion of the user.
    #[arg(long)]
    if_changed: bool,
    /// Number of hash iterations. More iterations slow down an attacker who has stolen the data directory, but also
    /// slow down every login.
    #[arg(long, value_name = "N", default_value_t = users::DEFAULT_ITERATIONS, value_parser = clap::value_parser!(u32).range(4096..=16384))]
    iterations: u32,
}

/// A SCRAM mechanism by its name in SASL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ScramName {
    #[value(name = "SCRAM-SHA-256")]
    ScramSha256,
    #[value(name = "SCRAM-SHA-512")]
    ScramSha512,
}

impl User {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let (document, text) = match &self.command {
            UserCommand::Add(add) => self.add(add).await?,
            UserCommand::Delete { name } => {
                let store = self.open().await?;
                if !store.remove(name).await? {
                    let known = store.users().await.unwrap_or_default();
                    return Err(Failure::new(format!("user {name} does not exist"))
                        .remedy("Run `ottla user list` to see the users.")
                        .suggest(name, known.iter().map(|user| &user.name)));
                }
                (json!({ "user": name, "deleted": true }), format!("user {name} deleted"))
            }
            UserCommand::List => {
                return list(&self.open().await?.users().await?, self.connect.is_json(), out);
            }
        };
        Ok(if self.connect.is_json() { out.json(&document) } else { out.line(text) }?)
    }

    /// Returns the result as JSON and as text.
    async fn add(&self, add: &Add) -> Result<(Value, String), Failure> {
        let user = add.user()?;
        if add.if_changed && self.data.is_none() {
            return Err(Failure::usage("--if-changed requires --data"));
        }
        let store = self.open().await?;
        let existing = store.mechanisms_of(&user.name).await?;
        let mut applied =
            self.data.as_deref().filter(|_| add.if_changed).map(AppliedPasswords::read).transpose()?;
        // Without a record, as in a restored backup, an existing user may have a newer password than this one.
        let is_kept =
            applied.as_ref().is_some_and(|applied| applied.matches(&user).unwrap_or(!existing.is_empty()));
        let others: Vec<_> = existing.into_iter().filter(|other| *other != user.mechanism).collect();
        let mut mechanisms = vec![user.mechanism];
        let mut text = format!("user {} can log in with {}", user.name, user.mechanism.name());
        for other in others {
            if add.mechanism.is_none() {
                mechanisms.push(other);
                text += &format!(" and {}", other.name());
            } else {
                text += &format!("; the password for {} is unchanged", other.name());
            }
        }
        if !is_kept {
            store.store(&user, mechanisms).await?;
        }
        if let Some(applied) = &mut applied {
            applied.record(&user)?;
        }
        Ok(if is_kept {
            (json!({ "user": user.name, "changed": false }), format!("user {} is unchanged", user.name))
        } else {
            (
                json!({ "user": user.name, "mechanism": user.mechanism.name(), "iterations": user.iterations }),
                text,
            )
        })
    }

    async fn open(&self) -> Result<UserStore, Failure> {
        if self.data.is_none() && self.bucket.is_none() && !self.archive {
            return Ok(UserStore::Cluster(self.connect.client().await?));
        }
        let mut config = Config::default();
        config.bucket.clone_from(&self.bucket);
        config.bucket_endpoint.clone_from(&self.bucket_endpoint);
        config.archive = self.archive;
        if self.bucket.is_some() {
            self.wal.apply(&mut config);
        }
        match &self.data {
            Some(folder) => config.set_folder("--data", folder.clone()),
            None if self.archive => return Err(Failure::usage("--archive requires --data and --bucket")),
            None => {}
        }
        UserStore::open_offline(&config)
    }
}

impl Add {
    fn user(&self) -> Result<NewUser, Failure> {
        users::check_name(&self.name).map_err(Failure::new)?;
        let password = Secret::new(password::read(self.password_file.as_deref())?);
        let mechanism = match self.mechanism {
            Some(ScramName::ScramSha256) => Mechanism::Sha256,
            Some(ScramName::ScramSha512) | None => Mechanism::Sha512,
        };
        Ok(NewUser { name: self.name.clone(), mechanism, iterations: self.iterations, password })
    }
}

fn list(users: &[UserView], json: bool, out: &mut Out) -> Result<(), Failure> {
    let credentials = users.iter().flat_map(|user| {
        user.mechanisms.iter().map(|(mechanism, iterations)| (&user.name, *mechanism, *iterations))
    });
    if json {
        let object = |(user, name, count)| json!({ "user": user, "mechanism": name, "iterations": count });
        return Ok(out.json(&Value::Array(credentials.map(object).collect()))?);
    }
    let rows = credentials.map(|(user, mechanism, iterations)| {
        vec![user.clone(), mechanism.to_owned(), iterations.to_string()]
    });
    Ok(out.table(&["USER", "MECHANISM", "ITERATIONS"], &rows.collect::<Vec<_>>())?)
}
