//! The login of a connection on a listener with SASL: who the client is, and until when (S-100 to S-119).
//!
//! ```text
//!   Fresh ──SaslHandshake──▶ Tokens ──last token──▶ Open ──lifetime over, SaslHandshake──▶ Tokens
//!                              │
//!                              └──wrong token──▶ Failed: the connection closes
//! ```

mod credential;
mod mechanisms;
mod options;
mod plain_users;

pub(crate) use credential::Accounts;
pub(crate) use mechanisms::{LoginFailure, TokenContext};
pub(crate) use options::{LoginOptions, SaslMechanism};
pub(crate) use plain_users::{LivePlainUsers, USER_FILE_KEY};

use crate::limits::FrameBounds;
use credential::LoginCredential;
use mechanisms::{Exchange, LoginSuccess, Progress};
use ottla_auth::oauthbearer;
use ottla_sync::{Mutex, MutexGuard};
use ottla_wire::{ApiKey, Text};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A client may begin to authenticate again this long after it began the last time (S-117).
const REAUTHENTICATION_PAUSE: Duration = Duration::from_secs(1);

/// The login of one connection.
#[derive(Debug)]
pub(crate) struct Login {
    options: Arc<LoginOptions>,
    bounds: Arc<FrameBounds>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    phase: Phase,
    /// `User:name`, once the client has authenticated.
    principal: Option<Text>,
    /// The mechanism with which the client has authenticated.
    mechanism: Option<SaslMechanism>,
    /// The credential of the login; none for an unsecured token.
    credential: Option<LoginCredential>,
    /// When the client began to authenticate the last time.
    began: Option<Instant>,
    /// When the client has to have authenticated again.
    expires: Option<Instant>,
}

#[derive(Debug)]
enum Phase {
    Fresh,
    Tokens { mechanism: SaslMechanism, is_raw: bool, exchange: Option<Exchange> },
    Open,
    Failed,
}

/// Why a request is not served now. The connection closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Inadmissible {
    /// The client is not authenticated (S-101).
    NotAuthenticated,
    /// The client is in the middle of its authentication (S-105).
    Authenticating,
    /// The lifetime of the login is over (S-116), or its credential was revoked (S-135).
    Expired,
}

impl fmt::Display for Inadmissible {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Inadmissible::NotAuthenticated => "the client must authenticate with SASL first",
            Inadmissible::Authenticating => "the client must finish authenticating first",
            Inadmissible::Expired => {
                "the session has expired or was revoked, so the client must re-authenticate"
            }
        })
    }
}

/// The outcome of a SaslHandshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Handshake {
    /// Tokens of the mechanism may follow.
    Begun,
    /// The mechanism is not enabled; these are.
    Unsupported(Vec<&'static str>),
    /// The client has no reason to authenticate now.
    Illegal,
}

/// The outcome of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TokenOutcome {
    /// The exchange continues after this token.
    Challenge(Vec<u8>),
    /// The client has authenticated. The last token, and how long the login lasts.
    Done(Vec<u8>, Option<Duration>),
    /// The client has not; the text is for the client. The connection closes after the delay.
    Failed(String, Duration),
    /// No token is expected.
    Illegal,
}

impl Login {
    /// The login of a new connection.
    pub(crate) fn new(options: Arc<LoginOptions>, bounds: Arc<FrameBounds>) -> Login {
        let state = State {
            phase: Phase::Fresh,
            principal: None,
            mechanism: None,
            credential: None,
            began: None,
            expires: None,
        };
        Login { options, bounds, state: Mutex::new(state) }
    }

    /// The client's principal, once it has authenticated.
    pub(crate) fn principal(&self) -> Option<Text> {
        self.lock().principal.clone()
    }

    /// The client's mechanism, once it has authenticated.
    pub(crate) fn mechanism(&self) -> Option<SaslMechanism> {
        self.lock().mechanism
    }

    /// Whether the client has authenticated with a delegation token (S-111).
    pub(crate) fn is_by_token(&self) -> bool {
        matches!(self.lock().credential, Some(LoginCredential::DelegationToken(_)))
    }

    /// Whether the next frame is a token without a request header (S-104).
    pub(crate) fn expects_raw_token(&self) -> bool {
        matches!(self.lock().phase, Phase::Tokens { is_raw: true, .. })
    }

    /// Whether a request of this API may be served now.
    pub(crate) fn admit(
        &self,
        key: ApiKey,
        accounts: &dyn Accounts,
        now: Instant,
    ) -> Result<(), Inadmissible> {
        let state = self.lock();
        match &state.phase {
            Phase::Fresh if [ApiKey::API_VERSIONS, ApiKey::SASL_HANDSHAKE].contains(&key) => Ok(()),
            Phase::Fresh | Phase::Failed => Err(Inadmissible::NotAuthenticated),
            Phase::Tokens { .. } if key == ApiKey::SASL_AUTHENTICATE => Ok(()),
            Phase::Tokens { .. } => Err(Inadmissible::Authenticating),
            Phase::Open => {
                let expired = state.expires.is_some_and(|expires| now >= expires)
                    || state.is_revoked(&self.options, accounts);
                if expired && key != ApiKey::SASL_HANDSHAKE { Err(Inadmissible::Expired) } else { Ok(()) }
            }
        }
    }

    /// Whether the credential was revoked after the login (S-135).
    pub(crate) fn is_revoked(&self, accounts: &dyn Accounts) -> bool {
        self.lock().is_revoked(&self.options, accounts)
    }

    /// Waits until the broker has the signing keys to judge this message, if it is the token of OAUTHBEARER.
    ///
    /// # Errors
    /// The keys are unavailable. The client must get no verdict then, because it would not retry after a refusal
    /// (S-163).
    pub(crate) async fn await_keys(&self, message: &[u8]) -> Result<(), String> {
        let is_bearer = matches!(
            self.lock().phase,
            Phase::Tokens { mechanism: SaslMechanism::OauthBearer, exchange: None, .. }
        );
        let Some(verifier) = self.options.tokens.as_ref().filter(|_| is_bearer) else { return Ok(()) };
        let Ok(message) = oauthbearer::ClientMessage::parse(message) else { return Ok(()) };
        verifier.await_key(&message.token).await
    }

    /// The client chooses a mechanism. With `is_raw` its tokens have no request header.
    pub(crate) fn handshake(&self, mechanism: &str, is_raw: bool, now: Instant) -> Handshake {
        let mut state = self.lock();
        let pause_over = state.began.is_none_or(|began| now >= began + REAUTHENTICATION_PAUSE);
        match state.phase {
            Phase::Fresh => {}
            Phase::Open if state.expires.is_some() && pause_over => {}
            Phase::Open | Phase::Tokens { .. } | Phase::Failed => return Handshake::Illegal,
        }
        // A connection keeps its mechanism (S-118).
        let previous = state.mechanism;
        let enabled = self
            .options
            .mechanisms
            .keys()
            .filter(|enabled| previous.is_none_or(|previous| previous == **enabled));
        let Some(mechanism) = enabled.clone().find(|enabled| enabled.name() == mechanism) else {
            state.phase = Phase::Failed;
            return Handshake::Unsupported(enabled.map(|enabled| enabled.name()).collect());
        };
        state.began = Some(now);
        state.phase = Phase::Tokens { mechanism: *mechanism, is_raw, exchange: None };
        if is_raw {
            self.bounds.expect_tokens();
        }
        Handshake::Begun
    }

    /// Checks a token of the client. Calls `on_failure` once for a login that fails.
    pub(crate) fn token(
        &self,
        token: &[u8],
        context: &TokenContext<'_>,
        now: Instant,
        on_failure: impl FnOnce(SaslMechanism, &LoginFailure),
    ) -> TokenOutcome {
        let mut state = self.lock();
        let phase = std::mem::replace(&mut state.phase, Phase::Failed);
        let Phase::Tokens { mechanism, is_raw, exchange } = phase else {
            state.phase = phase;
            return TokenOutcome::Illegal;
        };
        let has_failed = matches!(exchange, Some(Exchange::RefusedBearer));
        let progress = mechanisms::step(&self.options, mechanism, exchange, token, context);
        let (exchange, challenge) = match progress.and_then(|progress| state.check_same_principal(progress)) {
            Ok(Progress::Challenge(exchange, challenge)) => (exchange, challenge),
            Ok(Progress::RefusedBearer(failure)) => {
                on_failure(mechanism, &failure);
                (Exchange::RefusedBearer, oauthbearer::refusal().into())
            }
            Ok(Progress::Success(success)) => return self.open(&mut state, mechanism, success, now),
            Err(failure) => {
                if !has_failed {
                    on_failure(mechanism, &failure);
                }
                let again = state.principal.is_some();
                let why = if failure.is_public { failure.reason } else { generic_failure(mechanism, again) };
                return TokenOutcome::Failed(why, self.options.failure_delay);
            }
        };
        state.phase = Phase::Tokens { mechanism, is_raw, exchange: Some(exchange) };
        TokenOutcome::Challenge(challenge)
    }

    fn open(
        &self,
        state: &mut State,
        mechanism: SaslMechanism,
        success: LoginSuccess,
        now: Instant,
    ) -> TokenOutcome {
        // A login lasts no longer than its credential (S-115).
        let most = self.options.mechanisms.get(&mechanism).copied().flatten();
        let lifetime = most.into_iter().chain(success.lifetime).min();
        state.principal = Some(Text::from(success.principal));
        state.mechanism = Some(mechanism);
        state.credential = success.credential;
        state.expires = lifetime.and_then(|lifetime| now.checked_add(lifetime));
        state.phase = Phase::Open;
        self.bounds.open();
        TokenOutcome::Done(success.last_token, lifetime)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    fn is_revoked(&self, options: &LoginOptions, accounts: &dyn Accounts) -> bool {
        let credential = self.credential.as_ref();
        credential
            .is_some_and(|credential| credential.is_revoked(options, accounts, options.ends_with_password))
    }

    /// Refuses a reauthentication as another principal (S-118).
    fn check_same_principal(&self, progress: Progress) -> Result<Progress, LoginFailure> {
        match (&self.principal, &progress) {
            (Some(before), Progress::Success(LoginSuccess { principal, .. })) if **before != **principal => {
                let why =
                    format!("Cannot change principals during re-authentication from {before}: {principal}");
                Err(LoginFailure::public(principal, why))
            }
            _ => Ok(progress),
        }
    }
}

fn generic_failure(mechanism: SaslMechanism, again: bool) -> String {
    let what = if again { "re-authentication" } else { "authentication" };
    let mechanism = mechanism.name();
    format!("Authentication failed during {what} due to invalid credentials with SASL mechanism {mechanism}")
}
