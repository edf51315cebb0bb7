//! Adds and deletes SCRAM users, and changes their passwords.

use crate::actions::field::{Control, Field};
use crate::actions::proposal::ChangeTable;
use crate::admin::{self, CredentialRow, UserRow};
use crate::error::HttpError;
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use axum::http::StatusCode;
use ottla_admin::users::{
    self, DEFAULT_ITERATIONS, ITERATIONS, MECHANISMS, Mechanism, SALT_RANDOM_BYTES, Secret,
};
use ottla_broker::LocalUser;
use ottla_wire::messages::AlterUserScramCredentialsRequest;
use serde::{Deserialize, Serialize};

const MECHANISM_OPTIONS: &[(&str, &str)] =
    &[("SCRAM-SHA-512", "SCRAM-SHA-512"), ("SCRAM-SHA-256", "SCRAM-SHA-256")];

/// It never holds a password.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::actions) enum UserChange {
    SetPassword { user: String, credentials: Vec<CredentialRow> },
    Delete { user: String },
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
    Ok(set_password(UserRow { name: name.to_owned(), credentials }))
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
    find(&request.user.local, &request.text("user")).await.map(set_password)
}

pub(super) async fn propose_deletion(request: &PageRequest) -> Result<(UserChange, ChangeTable), HttpError> {
    let user = find(&request.user.local, &request.text("user")).await?;
    check_not_own(&request.user.local, &user.name)?;
    let table = table(&user);
    Ok((UserChange::Delete { user: user.name }, table))
}

fn set_password(user: UserRow) -> (UserChange, ChangeTable) {
    let table = table(&user);
    (UserChange::SetPassword { user: user.name, credentials: user.credentials }, table)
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

    pub(super) fn remarks(&self, request: &PageRequest) -> Vec<String> {
        let UserChange::SetPassword { credentials, .. } = self else { return Vec::new() };
        let listeners = request.app.broker.listeners();
        let is_offered =
            |one: &CredentialRow| listeners.iter().any(|listener| listener.offers_mechanism(&one.mechanism));
        if credentials.iter().any(is_offered) {
            return Vec::new();
        }
        let names = Vec::from_iter(credentials.iter().map(|one| one.mechanism.as_str())).join(" or ");
        vec![format!("no listener of this node offers {names}, so the user cannot log in yet")]
    }

    pub(super) async fn apply(&self, caller: &LocalUser, form: &Form) -> Result<(), HttpError> {
        match self {
            UserChange::SetPassword { user, credentials } => {
                for credential in credentials {
                    alter(caller, upsertion(user.clone(), credential, password(form)?).await?).await?;
                }
            }
            UserChange::Delete { user } => {
                for credential in find(caller, user).await?.credentials {
                    alter(caller, users::delete(user, mechanism(&credential.mechanism)?)).await?;
                }
            }
        }
        Ok(())
    }
}

pub(in crate::actions) fn password(form: &Form) -> Result<Secret, HttpError> {
    let why = match form.text("password")? {
        "" => "the password is empty",
        password if password == form.text("repeated")? => return Ok(Secret::new(password)),
        _ => "the passwords do not match",
    };
    Err(HttpError::bad_request(format!("{why}, so nothing was changed")))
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
