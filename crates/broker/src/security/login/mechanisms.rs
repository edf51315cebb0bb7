//! One step of a SASL exchange: checks a client's token with the credentials of the broker.

use super::credential::{Accounts, LoginCredential};
use super::options::{LoginOptions, SaslMechanism, stored_mechanism};
use bytes::Bytes;
use ottla_auth::oauthbearer::{self, ClientMessage, MessageError};
use ottla_auth::plain::PlainUsers;
use ottla_auth::scram::{
    ClientFirst, Credential, Decoy, MIN_ITERATIONS, Mechanism as Scram, SALT_LENGTH, ScramError,
    ServerExchange,
};
use ottla_auth::secret::Secret;
use ottla_types::record::{ScramCredential, ScramMechanism};
use std::fmt::Display;
use std::time::Duration;

/// The longest first message of SCRAM. The exchange keeps it, outside the memory budget of requests.
const MAX_CLIENT_FIRST_BYTES: usize = 2048;

/// What a token is checked with, besides the options of the listener.
pub(crate) struct TokenContext<'a> {
    pub(crate) accounts: &'a dyn Accounts,
    /// A random text for the nonce of SCRAM.
    pub(crate) nonce: &'a str,
    /// The salts of users that do not exist are derived from it. It must survive a restart, as real salts do (S-134).
    pub(crate) decoy_secret: &'a [u8],
    /// The time, in seconds since the Unix epoch.
    pub(crate) wall_seconds: f64,
}

/// An exchange of which the first token was answered.
#[derive(Debug)]
pub(super) enum Exchange {
    /// The credential is none for a user that does not exist.
    Scram(Box<ServerExchange>, Option<LoginCredential>),
    /// The token of OAUTHBEARER was refused, which the client acknowledges (S-150).
    RefusedBearer,
}

/// The result of a token that does not end the connection.
pub(super) enum Progress {
    Challenge(Exchange, Vec<u8>),
    /// The login has failed, and the client gets a challenge that says so (S-150).
    RefusedBearer(LoginFailure),
    Success(LoginSuccess),
}

/// A client that has authenticated.
pub(super) struct LoginSuccess {
    /// As `Type:name`.
    pub(super) principal: String,
    pub(super) credential: Option<LoginCredential>,
    /// The last token of the broker.
    pub(super) last_token: Vec<u8>,
    /// The remaining lifetime of the credential, if it expires.
    pub(super) lifetime: Option<Duration>,
}

impl LoginSuccess {
    fn of_user(name: &str) -> LoginSuccess {
        LoginSuccess {
            principal: format!("User:{name}"),
            credential: None,
            last_token: Vec::new(),
            lifetime: None,
        }
    }
}

/// Why a login failed.
#[derive(Debug)]
pub(crate) struct LoginFailure {
    /// The name that the client claimed; empty if its token has none.
    pub(crate) user: String,
    /// The reason, for the audit log.
    pub(crate) reason: String,
    /// Whether the client may learn the reason (S-109).
    pub(super) is_public: bool,
}

impl LoginFailure {
    pub(super) fn public(user: &str, reason: impl Display) -> LoginFailure {
        LoginFailure { user: user.to_owned(), reason: reason.to_string(), is_public: true }
    }

    fn private(user: &str, reason: impl Display) -> LoginFailure {
        LoginFailure { is_public: false, ..LoginFailure::public(user, reason) }
    }

    fn of_scram(user: &str, error: &ScramError) -> LoginFailure {
        LoginFailure {
            is_public: matches!(error, ScramError::OtherUser),
            ..LoginFailure::public(user, error)
        }
    }
}

/// Checks the next token of a client.
pub(super) fn step(
    options: &LoginOptions,
    mechanism: SaslMechanism,
    exchange: Option<Exchange>,
    token: &[u8],
    context: &TokenContext<'_>,
) -> Result<Progress, LoginFailure> {
    match (mechanism, exchange) {
        (SaslMechanism::Plain, None) => plain(&options.plain_users.current(), token),
        (SaslMechanism::Scram(scram), None) => scram_first(scram, token, context),
        (SaslMechanism::OauthBearer, None) => bearer(options, token, context),
        (_, Some(Exchange::Scram(exchange, credential))) => {
            scram_final(options, *exchange, credential, token, context)
        }
        (_, Some(Exchange::RefusedBearer)) => {
            let is_public = token == oauthbearer::ACKNOWLEDGEMENT;
            Err(LoginFailure { is_public, ..LoginFailure::public("", oauthbearer::refusal()) })
        }
    }
}

fn plain(users: &PlainUsers, token: &[u8]) -> Result<Progress, LoginFailure> {
    let user = users.authenticate(token).map_err(|error| {
        // In a token with another number of parts, the second part may be the password.
        let parts: Vec<&[u8]> = token.splitn(4, |byte| *byte == 0).collect();
        let user = if let [_, user, _] = parts[..] { user } else { &[] };
        LoginFailure::public(&String::from_utf8_lossy(user), error)
    })?;
    let password_digest =
        users.digest_of(&user).ok_or_else(|| LoginFailure::private(&user, "the user has no password"))?;
    let success = LoginSuccess::of_user(&user);
    let credential = Some(LoginCredential::Plain { user, password_digest });
    Ok(Progress::Success(LoginSuccess { credential, ..success }))
}

fn scram_first(scram: Scram, token: &[u8], context: &TokenContext<'_>) -> Result<Progress, LoginFailure> {
    if token.len() > MAX_CLIENT_FIRST_BYTES {
        return Err(LoginFailure::private("", "the first SCRAM message is too long"));
    }
    let first = ClientFirst::parse(token).map_err(|error| LoginFailure::of_scram("", &error))?;
    let mechanism = stored_mechanism(scram);
    let found = if first.is_token {
        let found = context.accounts.access().tokens().login(&first.user, scram);
        found.map(|(token, keys)| (keys, LoginCredential::DelegationToken(Box::new(token))))
    } else {
        let found = context.accounts.access().scram_credential(&first.user, mechanism);
        let stored = found.unwrap_or_else(|| placeholder(scram, mechanism));
        Some((scram_keys(&stored), LoginCredential::Scram(Box::new(stored))))
    };
    let (keys, stored) = found.unzip();
    let usual = context.accounts.access().usual_iterations(mechanism).filter(|_| !first.is_token);
    let iterations = usual.and_then(|count| u32::try_from(count).ok()).unwrap_or(MIN_ITERATIONS);
    let decoy = Decoy { secret: context.decoy_secret, iterations };
    let (exchange, challenge) = ServerExchange::begin(first, scram, keys, context.nonce, decoy);
    Ok(Progress::Challenge(Exchange::Scram(Box::new(exchange), stored), challenge))
}

/// Is copied and wiped in place of the credential of an unknown user, so that the answer takes the same time (S-134).
/// It has no iterations, so the exchange answers with the decoy and refuses every proof.
fn placeholder(scram: Scram, mechanism: ScramMechanism) -> ScramCredential {
    let zeros = |length: usize| Bytes::from_static(&[0; 64]).slice(..length);
    ScramCredential {
        user: "\0".to_owned(),
        mechanism,
        salt: zeros(SALT_LENGTH),
        iterations: 0,
        stored_key: zeros(scram.hash_length()),
        server_key: zeros(scram.hash_length()),
    }
}

fn scram_keys(stored: &ScramCredential) -> Credential {
    Credential {
        salt: stored.salt.to_vec(),
        iterations: u32::try_from(stored.iterations).unwrap_or(0),
        stored_key: Secret::new(stored.stored_key.to_vec()),
        server_key: Secret::new(stored.server_key.to_vec()),
    }
}

fn scram_final(
    options: &LoginOptions,
    exchange: ServerExchange,
    credential: Option<LoginCredential>,
    token: &[u8],
    context: &TokenContext<'_>,
) -> Result<Progress, LoginFailure> {
    let user = exchange.first().user.clone();
    let last_token = exchange.finish(token).map_err(|error| LoginFailure::of_scram(&user, &error))?;
    // A client can wait between its two messages (S-01).
    if credential.as_ref().is_none_or(|credential| credential.is_revoked(options, context.accounts, true)) {
        return Err(LoginFailure::private(&user, "the credential was revoked during login"));
    }
    let mut success = LoginSuccess { credential, last_token, ..LoginSuccess::of_user(&user) };
    if let Some(LoginCredential::DelegationToken(token)) = &success.credential {
        success.principal.clone_from(&token.owner);
        success.lifetime = Some(remaining(&user, token.expires.0 as f64 / 1000.0, context)?);
    }
    Ok(Progress::Success(success))
}

fn bearer(
    options: &LoginOptions,
    token: &[u8],
    context: &TokenContext<'_>,
) -> Result<Progress, LoginFailure> {
    let message = ClientMessage::parse(token).map_err(|error| match error {
        MessageError::Scheme => LoginFailure::public("", error),
        MessageError::Malformed(why) => LoginFailure::private("", why),
    })?;
    let verifier =
        options.tokens.as_ref().ok_or_else(|| LoginFailure::private("", "no signing keys are available"))?;
    let accepted = match verifier.verify(&message.token, context.wall_seconds) {
        Ok(accepted) => accepted,
        Err(error) => return Ok(Progress::RefusedBearer(LoginFailure::private("", error))),
    };
    if !message.authorization_id.is_empty() && message.authorization_id != accepted.subject {
        let why = "Authentication failed: the authorization id is not the user of the token";
        return Err(LoginFailure::public(&accepted.subject, why));
    }
    let lifetime = Some(remaining(&accepted.subject, accepted.expires, context)?);
    let credential = accepted.signer.map(LoginCredential::SigningKey);
    Ok(Progress::Success(LoginSuccess { lifetime, credential, ..LoginSuccess::of_user(&accepted.subject) }))
}

/// The time until a token expires. Less than a millisecond would reach the client as 0, which means no limit (S-119).
fn remaining(user: &str, expiry_seconds: f64, context: &TokenContext<'_>) -> Result<Duration, LoginFailure> {
    let remaining = Duration::try_from_secs_f64(expiry_seconds - context.wall_seconds).ok();
    remaining
        .filter(|time| time.as_millis() > 0)
        .ok_or_else(|| LoginFailure::private(user, "the token has expired"))
}
