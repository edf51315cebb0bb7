//! Declared SCRAM users.

use super::diff::{Action, Change, Diff, Kind};
use super::target::Target;
use super::yaml::{Declared, Place, declare};
use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use crate::output::out::counted;
use futures_util::{StreamExt, TryStreamExt, stream};
use ottla_admin::users::{self, DEFAULT_ITERATIONS, MECHANISMS, Mechanism, SALT_RANDOM_BYTES, Secret};
use ottla_wire::messages::AlterUserScramCredentialsRequest;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha512};
use std::collections::BTreeMap;
use std::path::PathBuf;

const LOGINS_AT_ONCE: usize = 16;
const USERS_PER_REQUEST: usize = 500;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct UserEntry {
    name: String,
    password_file: Option<PathBuf>,
    password_env: Option<String>,
    mechanisms: Option<Vec<String>>,
}

pub(super) struct User {
    /// Without one, the user must exist, and keeps its password.
    password: Option<String>,
    mechanisms: Vec<Mechanism>,
}

pub(super) type DeclaredUsers = BTreeMap<String, Declared<User>>;

impl UserEntry {
    pub(super) fn declare(self, place: Place, all: &mut DeclaredUsers) -> Result<(), Failure> {
        users::check_name(&self.name).map_err(|why| place.error(why))?;
        let password = place.password(self.password_file.as_deref(), self.password_env.as_deref())?;
        let known = |name: &String| {
            mechanism_named(name)
                .ok_or_else(|| place.error(format!("{name:?} is neither SCRAM-SHA-256 nor SCRAM-SHA-512")))
        };
        let mechanisms = self.mechanisms.iter().flatten().map(known).collect::<Result<_, _>>()?;
        let what = format!("user {:?}", self.name);
        declare(all, self.name, &what, Declared { place, value: User { password, mechanisms } })
    }
}

fn mechanism_named(name: &str) -> Option<Mechanism> {
    MECHANISMS.into_iter().find(|mechanism| mechanism.name().eq_ignore_ascii_case(name))
}

/// The mechanisms of a user, each with its iterations.
type Credentials = Vec<(Mechanism, u32)>;

#[derive(Default)]
pub(super) struct UserPlan {
    /// Each with its password.
    stored: Vec<(String, Credentials, Secret)>,
    deleted: Vec<(String, Credentials)>,
}

impl UserPlan {
    pub(super) async fn new(
        target: &Target,
        declared: &DeclaredUsers,
        diff: &mut Diff,
    ) -> Result<UserPlan, Failure> {
        let mut live = describe(target).await?;
        let logins = stream::iter(declared)
            .map(|(name, user)| has_password(target, name, &user.value, live.get(name)));
        let verdicts: Vec<Option<bool>> = logins.buffered(LOGINS_AT_ONCE).try_collect().await?;
        let mut plan = UserPlan::default();
        let mut unverified = 0;
        for ((name, user), has_password) in declared.iter().zip(verdicts) {
            let existing = live.remove(name).unwrap_or_default();
            let object = format!("user {name}");
            if !diff.may_exist(&object, !existing.is_empty()) {
                continue;
            }
            let credentials = user.value.credentials(&existing);
            let added =
                Vec::from_iter(credentials[existing.len()..].iter().map(|(mechanism, _)| mechanism.name()))
                    .join(", ");
            let Some(password) = &user.value.password else {
                if !added.is_empty() {
                    let what =
                        format!("user {name:?} has no credential for {added}, and the entry has no password");
                    diff.conflict(user.place.error(what).remedy("Add password_file or password_env."))?;
                }
                continue;
            };
            let mechanisms = user.value.mechanisms.iter().map(|mechanism| mechanism.name());
            if !diff.may_store(&object, &Vec::from_iter(mechanisms.chain([password.as_str()]))) {
                continue;
            }
            match has_password {
                _ if existing.is_empty() => diff.add(Change::new(Action::Create, object, added)),
                _ if !added.is_empty() => {
                    diff.add(Change::new(Action::Update, object, format!("add {added}")))
                }
                Some(false) => diff.add(Change::new(Action::Update, object, "password")),
                Some(true) => continue,
                None => unverified += 1,
            }
            plan.stored.push((name.clone(), credentials, Secret::new(password.clone())));
        }
        if unverified > 0 && matches!(target, Target::Cluster { .. }) {
            let users = counted(unverified, "user");
            diff.notes.push(format!("this listener offers no SCRAM login to compare the passwords of {users}, so each run stores them"));
        }
        for (name, credentials) in live {
            if diff.prune(Kind::Users, Change::new(Action::Delete, format!("user {name}"), "")) {
                if target.principal() == Some(format!("User:{name}")) {
                    return Err(Failure::new(format!("pruning would delete your own user {name:?}"))
                        .remedy("Declare it; it needs no password."));
                }
                plan.deleted.push((name, credentials));
            }
        }
        Ok(plan)
    }

    pub(super) async fn create_and_update(&self, target: &Target, cluster_id: &str) -> Result<(), Failure> {
        let upsertions = |wanted: Mechanism| {
            self.stored.iter().filter_map(move |(name, credentials, password)| {
                let (_, iterations) = credentials.iter().find(|(mechanism, _)| *mechanism == wanted)?;
                Some(users::store(name, wanted, *iterations, password, salt(cluster_id, name, wanted)))
            })
        };
        let own = target.principal();
        let is_own = |request: &AlterUserScramCredentialsRequest| {
            request.upsertions.iter().any(|one| own.as_deref() == Some(&format!("User:{}", &*one.name)))
        };
        // A request may name a user only once. A new password ends the user's sessions, so the run's own comes last.
        let mut last = Vec::new();
        for mechanism in MECHANISMS {
            let (own, others): (Vec<_>, Vec<_>) = upsertions(mechanism).partition(is_own);
            alter(target, others).await?;
            last.extend(own.into_iter().map(|request| (target.logs_in_with(mechanism), request)));
        }
        last.sort_by_key(|(is_in_use, _)| *is_in_use);
        for (_, request) in last {
            alter(target, vec![request]).await?;
        }
        Ok(())
    }

    pub(super) async fn remove(&self, target: &Target) -> Result<(), Failure> {
        for wanted in MECHANISMS {
            let users = self
                .deleted
                .iter()
                .filter(|(_, credentials)| credentials.iter().any(|(mechanism, _)| *mechanism == wanted));
            alter(target, users.map(|(name, _)| users::delete(name, wanted)).collect()).await?;
        }
        Ok(())
    }
}

impl User {
    /// The existing credentials come first. They all get the password, or a former one would remain valid.
    fn credentials(&self, existing: &Credentials) -> Credentials {
        let mut credentials = existing.clone();
        for mechanism in &self.mechanisms {
            if credentials.iter().all(|(known, _)| known != mechanism) {
                credentials.push((*mechanism, DEFAULT_ITERATIONS));
            }
        }
        if credentials.is_empty() {
            credentials.push((Mechanism::Sha512, DEFAULT_ITERATIONS));
        }
        credentials
    }
}

/// Whether all existing credentials are those of the declared password; none if that cannot be found out.
async fn has_password(
    target: &Target,
    name: &str,
    user: &User,
    existing: Option<&Credentials>,
) -> Result<Option<bool>, Failure> {
    let Some((password, existing)) = user.password.as_ref().zip(existing) else { return Ok(None) };
    let mut verdict = Some(true);
    for (mechanism, _) in existing {
        match target.accepts_login(name, *mechanism, password).await? {
            Some(false) => return Ok(Some(false)),
            Some(true) => {}
            None => verdict = None,
        }
    }
    Ok(verdict)
}

/// A salt must be unique, but not secret. With this one, storing a password again yields the same credential, so the
/// user's sessions continue.
fn salt(cluster_id: &str, name: &str, mechanism: Mechanism) -> [u8; SALT_RANDOM_BYTES] {
    let digest = Sha512::digest(format!("{cluster_id}\n{}\n{name}", mechanism.name()));
    std::array::from_fn(|index| digest[index])
}

async fn describe(target: &Target) -> Result<BTreeMap<String, Credentials>, Failure> {
    let response = target.send(users::describe_all()).await?;
    refused(
        response.error_code,
        "DescribeUserScramCredentials",
        || "all users".to_owned(),
        response.error_message.as_deref(),
    )?;
    let users = response.results.iter().map(|user| {
        let credentials = users::credentials(user).into_iter();
        let known = credentials
            .filter_map(|(name, iterations)| Some((mechanism_named(name)?, iterations.try_into().ok()?)));
        (user.user.to_string(), known.collect())
    });
    Ok(users.collect())
}

/// Joins requests for different users.
async fn alter(target: &Target, requests: Vec<AlterUserScramCredentialsRequest>) -> Result<(), Failure> {
    for some in requests.chunks(USERS_PER_REQUEST) {
        let request = AlterUserScramCredentialsRequest {
            upsertions: some.iter().flat_map(|one| one.upsertions.clone()).collect(),
            deletions: some.iter().flat_map(|one| one.deletions.clone()).collect(),
            ..Default::default()
        };
        for result in target.send(request).await?.results {
            let about = || format!("user {:?}", &*result.user);
            refused(result.error_code, "AlterUserScramCredentials", about, result.error_message.as_deref())?;
        }
    }
    Ok(())
}

pub(super) async fn entries(target: &Target) -> Result<Vec<Value>, Failure> {
    let entry = |(name, credentials): (String, Credentials)| json!({ "name": name, "mechanisms": Vec::from_iter(credentials.iter().map(|(mechanism, _)| mechanism.name())) });
    Ok(describe(target).await?.into_iter().map(entry).collect())
}
