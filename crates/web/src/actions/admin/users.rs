//! Adds and deletes SCRAM users, and changes their passwords.

use crate::actions::field::{ChangeTable, Control, Field};
use crate::admin::{self, CredentialRow, UserRow};
use crate::error::HttpError;
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use crate::user::Right;
use axum::http::StatusCode;
use ottla_admin::users::{
    self, DEFAULT_ITERATIONS, ITERATIONS, MECHANISMS, Mechanism, SALT_RANDOM_BYTES, Secret,
};
use ottla_broker::LocalUser;
use ottla_types::acl::Operation;
use ottla_wire::messages::AlterUserScramCredentialsRequest;
use serde::{Deserialize, Serialize};

const MECHANISM_OPTIONS: &[(&str, &str)] =
    &[("SCRAM-SHA-512", "SCRAM-SHA-512"), ("SCRAM-SHA-256", "SCRAM-SHA-256")];

/// It never holds a password.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::actions) enum UserChange {
    SetPassword {
        user: String,
        credentials: Vec<CredentialRow>,
        #[serde(default)]
        is_new: bool,
    },
    Delete {
        user: String,
    },
}

pub(super) fn fields() -> Vec<Field> {
    vec![
        Field::new("name", "Name", Control::Line, "Printable ASCII. The next page asks for the password."),
        Field::new("mechanism", "Mechanism", Control::Choice(MECHANISM_OPTIONS), ""),
    ]
}

pub(super) async fn propose_new(
    request: &PageRequest,
    form: &Form,
) -> Result<(UserChange, ChangeTable), HttpError> {
    let name = form.text("name")?.trim();
    users::check_name(name).map_err(HttpError::bad_request)?;
    let mechanism = mechanism(form.text("mechanism")?)?.name().to_owned();
    check_unused(request, name).await?;
    let credentials = vec![CredentialRow { mechanism, iterations: DEFAULT_ITERATIONS.cast_signed() }];
    Ok(set_password(UserRow { name: name.to_owned(), credentials }, true))
}

/// Another mechanism would give an existing account a second password.
async fn check_unused(request: &PageRequest, name: &str) -> Result<(), HttpError> {
    let why = if admin::users(&request.user.local).await?.iter().any(|user| user.name == name) {
        format!("user {name:?} already exists; change the password on the Users page")
    } else if request.app.broker.listeners().iter().any(|listener| listener.has_plain_user(name)) {
        format!("user {name:?} already exists, with a password for PLAIN in the broker's configuration")
    } else {
        return Ok(());
    };
    Err(HttpError::new(StatusCode::CONFLICT, why))
}

/// This ensures that one user remains who may manage the others.
fn check_not_own(caller: &LocalUser, name: &str) -> Result<(), HttpError> {
    if caller.principal().strip_prefix("User:") == Some(name) {
        return Err(HttpError::new(StatusCode::CONFLICT, users::OWN_DELETION));
    }
    Ok(())
}

/// All mechanisms of the user get the password, so that the old one ends.
pub(super) async fn propose_password(request: &PageRequest) -> Result<(UserChange, ChangeTable), HttpError> {
    find(&request.user.local, &request.text("user")).await.map(|user| set_password(user, false))
}

pub(super) async fn propose_deletion(request: &PageRequest) -> Result<(UserChange, ChangeTable), HttpError> {
    let user = find(&request.user.local, &request.text("user")).await?;
    check_not_own(&request.user.local, &user.name)?;
    let table = table(&user);
    Ok((UserChange::Delete { user: user.name }, table))
}

fn set_password(user: UserRow, is_new: bool) -> (UserChange, ChangeTable) {
    let table = table(&user);
    (UserChange::SetPassword { user: user.name, credentials: user.credentials, is_new }, table)
}

fn table(user: &UserRow) -> ChangeTable {
    let rows = user.credentials.iter().map(|credential| [user.name.clone(), credential.mechanism.clone()]);
    ChangeTable::new(["User", "Mechanism"], rows)
}

async fn find(caller: &LocalUser, name: &str) -> Result<UserRow, HttpError> {
    let found = admin::users(caller).await?.into_iter().find(|user| user.name == name);
    found.ok_or_else(|| HttpError::not_found(format!("there is no user {name:?}")))
}

fn mechanism(name: &str) -> Result<Mechanism, HttpError> {
    let found = MECHANISMS.into_iter().find(|mechanism| mechanism.name() == name);
    found.ok_or_else(|| HttpError::bad_request(format!("{name:?} is not a SCRAM mechanism")))
}

impl UserChange {
    pub(super) fn summary(&self) -> (&'static str, &str) {
        match self {
            UserChange::SetPassword { user, .. } => ("set-password", user),
            UserChange::Delete { user } => ("delete-user", user),
        }
    }

    pub(super) async fn apply(&self, request: &PageRequest, form: &Form) -> Result<(), HttpError> {
        let caller = &request.user.local;
        match self {
            UserChange::SetPassword { user, credentials, is_new } => {
                // The request checks this too, but only after the password is hashed.
                request.require(Right::Cluster(Operation::Alter), "")?;
                if !(1..=MECHANISMS.len()).contains(&credentials.len()) {
                    return Err(HttpError::bad_request("a user must have one or two mechanisms"));
                }
                // The user may have been added, changed or deleted since the confirmation was shown.
                let current;
                let credentials = if *is_new {
                    check_unused(request, user).await?;
                    credentials
                } else {
                    current = find(caller, user).await?;
                    &current.credentials
                };
                for credential in credentials {
                    alter(caller, upsertion(user.clone(), credential, password(form)?).await?).await?;
                }
            }
            UserChange::Delete { user } => {
                check_not_own(caller, user)?;
                for credential in find(caller, user).await?.credentials {
                    alter(caller, users::delete(user, mechanism(&credential.mechanism)?)).await?;
                }
            }
        }
        Ok(())
    }
}

fn password(form: &Form) -> Result<Secret, HttpError> {
    let why = match form.text("password")? {
        "" => "the password is empty",
        password if password == form.text("repeated")? => return Ok(Secret::new(password)),
        _ => "the passwords do not match",
    };
    Err(HttpError::bad_request(format!("{why}, so nothing was changed; go back and enter it again")))
}

/// Hashes the password on a thread that serves no connection.
async fn upsertion(
    name: String,
    credential: &CredentialRow,
    password: Secret,
) -> Result<AlterUserScramCredentialsRequest, HttpError> {
    let failed = |why: String| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, why);
    let mechanism = mechanism(&credential.mechanism)?;
    let iterations = credential.iterations.cast_unsigned().clamp(*ITERATIONS.start(), *ITERATIONS.end());
    let mut random = [0; SALT_RANDOM_BYTES];
    getrandom::fill(&mut random).map_err(|error| failed(format!("cannot generate random bytes: {error}")))?;
    let hash = move || users::store(&name, mechanism, iterations, &password, random);
    tokio::task::spawn_blocking(hash).await.map_err(|error| failed(error.to_string()))
}

async fn alter(caller: &LocalUser, request: AlterUserScramCredentialsRequest) -> Result<(), HttpError> {
    send(caller, request, 0, |response| response.results.first()?.error_message.as_ref()).await.map(drop)
}
