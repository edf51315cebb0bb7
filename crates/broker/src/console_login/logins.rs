//! Logins at the web console. It has no users of its own: a password or a token is checked by playing the SASL exchange
//! of a listener inside the process, so the rules are those of the Kafka port.

use super::settings::ConsoleSettings;
use super::user::LocalUser;
use crate::context::Context;
use crate::limits::FrameBounds;
use crate::security::listeners::ServedListener;
use crate::security::login::{Login, LoginOptions, SaslMechanism, TokenContext, TokenOutcome};
use ottla_auth::scram::ClientExchange;
use ottla_auth::secret::Secret;
use ottla_auth::{oauthbearer, plain};
use ottla_wire::{ApiKey, Text};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::SystemTime;
use tokio::sync::{Mutex, Semaphore};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// The most threads that hash passwords or verify signatures at the same time.
const HASHING_THREADS: usize = 2;
/// Addresses are spread over this many queues by a hash.
const QUEUES: usize = 64;
/// Both sides of the exchange are in this process, so no message can be replayed and the nonces need not be random.
const NONCE: &str = "console";

/// What a user of the console presents.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// None for a token.
    user: Option<String>,
    secret: Secret,
}

impl Credentials {
    /// A user of SCRAM or PLAIN.
    pub fn password(user: &str, password: &[u8]) -> Credentials {
        Credentials { user: Some(user.to_owned()), secret: Secret::new(password) }
    }

    /// A token of OAUTHBEARER.
    pub fn token(token: &str) -> Credentials {
        Credentials { user: None, secret: Secret::new(token) }
    }

    fn fits(&self, mechanism: SaslMechanism) -> bool {
        self.user.is_none() == (mechanism == SaslMechanism::OauthBearer)
    }
}

/// How credentials have reached the console.
#[derive(Clone, Copy, Debug)]
pub struct Channel {
    /// Through the console's own TLS.
    pub has_tls: bool,
    /// From a program on this machine, other than a proxy.
    pub is_local: bool,
}

/// A successful login. It holds no password.
#[derive(Debug)]
pub struct ConsoleLogin {
    principal: Text,
    login: Login,
    /// It counts only for requests from this machine.
    is_local_only: bool,
}

/// Why there is no login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginRefusal {
    /// The credentials are wrong.
    Invalid,
    /// Only listeners on loopback accept such credentials, and the request may come from another machine.
    NotLocal,
    /// The signing keys are unavailable, so a token cannot be judged (S-163).
    NoKeys,
}

impl ConsoleLogin {
    /// Who has logged in, as `Type:name`.
    pub fn principal(&self) -> &str {
        &self.principal
    }

    /// False once the token has expired or the credential was revoked.
    pub fn is_valid(&self, ctx: &Context) -> bool {
        self.login.admit(ApiKey::METADATA, ctx, Instant::now()).is_ok()
    }

    /// Whether the login counts for a request that has arrived this way.
    pub fn counts_on(&self, channel: Channel) -> bool {
        channel.is_local || !self.is_local_only
    }
}

/// Checks the credentials of the console's users.
#[derive(Debug)]
pub struct ConsoleLogins {
    methods: Vec<LoginMethod>,
    hashing: Arc<Semaphore>,
    /// Logins from one address run one at a time, and a failed login blocks its queue for the failure delay. So a
    /// single address can neither guess quickly nor monopolize the hashing threads.
    queues: [Arc<Mutex<()>>; QUEUES],
    hasher: RandomState,
}

/// One mechanism of one listener.
#[derive(Clone, Debug)]
struct LoginMethod {
    served: ServedListener,
    mechanism: SaslMechanism,
    /// The listener's options, restricted to this mechanism. Revocation ends a login, but `connections.max.reauth.ms`
    /// does not.
    options: Arc<LoginOptions>,
    /// The listener wants a client certificate too.
    needs_tls: bool,
    /// The listener's users count only on this machine, or its tokens have no signature (S-152).
    is_local_only: bool,
}

impl ConsoleLogins {
    /// The logins of the listeners that the settings choose.
    pub fn new(settings: &ConsoleSettings) -> ConsoleLogins {
        let mut methods = Vec::new();
        for served in &settings.listeners {
            let Some(options) = &served.listener.login else { continue };
            let needs_tls = settings.requires_certificate(served);
            // Only the listener whose TLS configuration the console uses can verify such a certificate.
            if needs_tls && settings.tls_listener().is_none_or(|lender| lender.name() != served.name()) {
                continue;
            }
            methods.extend(options.mechanisms.keys().map(|&mechanism| LoginMethod {
                served: served.clone(),
                mechanism,
                options: Arc::new(LoginOptions {
                    mechanisms: [(mechanism, None)].into(),
                    ends_with_password: true,
                    ..LoginOptions::clone(options)
                }),
                needs_tls,
                is_local_only: settings.is_local_only(served)
                    || (mechanism == SaslMechanism::OauthBearer && settings.has_unsigned_tokens()),
            }));
        }
        // If several listeners accept a user, the login must not be that of a local one.
        methods.sort_by_key(|method| method.is_local_only);
        ConsoleLogins {
            methods,
            hashing: Arc::new(Semaphore::new(HASHING_THREADS)),
            queues: std::array::from_fn(|_| Arc::default()),
            hasher: RandomState::new(),
        }
    }

    /// Whether a listener has SCRAM or PLAIN.
    pub fn accepts_passwords(&self) -> bool {
        self.methods.iter().any(|method| method.mechanism != SaslMechanism::OauthBearer)
    }

    /// Whether a listener has OAUTHBEARER.
    pub fn accepts_tokens(&self) -> bool {
        self.methods.iter().any(|method| method.mechanism == SaslMechanism::OauthBearer)
    }

    /// Checks a client's credentials and audits the result.
    ///
    /// # Errors
    /// Wrong credentials are refused after the failure delay. An unknown user takes as long as a wrong password
    /// (S-134).
    pub async fn log_in(
        &self,
        client: &LocalUser,
        credentials: Credentials,
        channel: Channel,
    ) -> Result<ConsoleLogin, LoginRefusal> {
        let applies = |method: &&LoginMethod| {
            credentials.fits(method.mechanism) && (channel.has_tls || !method.needs_tls)
        };
        let (methods, local_methods): (Vec<_>, Vec<_>) = self
            .methods
            .iter()
            .filter(applies)
            .cloned()
            .partition(|method| channel.is_local || !method.is_local_only);
        let refusal = if methods.is_empty() && !local_methods.is_empty() {
            LoginRefusal::NotLocal
        } else if await_keys(&methods, &credentials).await {
            LoginRefusal::Invalid
        } else {
            LoginRefusal::NoKeys
        };
        let delay = methods.iter().map(|method| method.options.failure_delay).max().unwrap_or_default();
        let queue = &self.queues[self.hasher.hash_one(client.session.host()) as usize % QUEUES];
        let turn = Arc::clone(queue).lock_owned().await;
        let thread = Arc::clone(&self.hashing).acquire_owned().await.map_err(|_| refusal)?;
        let client = client.clone();
        // Spawn a task, so that a client cannot release its queue early or avoid the audit log by disconnecting.
        let attempt = tokio::spawn(async move {
            let login = spawn_blocking(move || try_all(&methods, &client, &credentials)).await.ok().flatten();
            drop(thread);
            if login.is_none() {
                sleep(delay).await;
            }
            drop(turn);
            login
        });
        attempt.await.ok().flatten().ok_or(refusal)
    }
}

/// Waits for the signing keys that a token needs. False if those of a listener are unavailable.
async fn await_keys(methods: &[LoginMethod], credentials: &Credentials) -> bool {
    if credentials.user.is_some() {
        return true;
    }
    let token = String::from_utf8_lossy(credentials.secret.bytes());
    let mut has_all = true;
    for verifier in methods.iter().filter_map(|method| method.options.tokens.as_ref()) {
        has_all &= verifier.await_key(&token).await.is_ok();
    }
    has_all
}

fn try_all(methods: &[LoginMethod], client: &LocalUser, credentials: &Credentials) -> Option<ConsoleLogin> {
    let mut reasons = Vec::new();
    for method in methods {
        match method.attempt(&client.ctx, credentials) {
            Ok(login) => {
                method.served.metrics().successful_authentications.add(1);
                let user = client.clone().authenticated_as(login.principal());
                user.audit("logged in to the console", method.mechanism.name());
                return Some(login);
            }
            Err(reason) if !reasons.contains(&reason) => reasons.push(reason),
            Err(_) => {}
        }
    }
    match methods.first() {
        Some(first) => first.served.metrics().failed_authentications.add(1),
        None => reasons.push("no listener accepts such credentials on this connection".to_owned()),
    }
    let kind = if credentials.user.is_some() { "password" } else { "token" };
    let user = credentials.user.as_deref().unwrap_or_default();
    client.ctx.login_audit.login_failure(client.session.caller(), kind, user, &reasons.join("; "));
    None
}

impl LoginMethod {
    /// Plays the client's side of the exchange. The error is the reason for the audit log.
    fn attempt(&self, ctx: &Context, credentials: &Credentials) -> Result<ConsoleLogin, String> {
        let user = credentials.user.as_deref().unwrap_or_default();
        let secret = &credentials.secret;
        let login = Login::new(Arc::clone(&self.options), Arc::new(FrameBounds::of_requests()));
        login.handshake(self.mechanism.name(), false, Instant::now());
        match self.mechanism {
            SaslMechanism::Plain => send(ctx, &login, plain::initial_response(user, secret))?,
            SaslMechanism::OauthBearer => {
                send(ctx, &login, oauthbearer::initial_response(&String::from_utf8_lossy(secret.bytes())))?
            }
            SaslMechanism::Scram(scram) => {
                let (mut exchange, first) = ClientExchange::begin(scram, user, secret.clone(), NONCE, false);
                let challenge = send(ctx, &login, first)?;
                send(ctx, &login, exchange.answer(&challenge).map_err(|error| error.to_string())?)?
            }
        };
        let principal = login.principal().ok_or("the authentication exchange did not complete")?;
        Ok(ConsoleLogin { principal, login, is_local_only: self.is_local_only })
    }
}

/// Passes a client message to the login. Returns the response, or the reason for the failure.
fn send(ctx: &Context, login: &Login, message: Vec<u8>) -> Result<Vec<u8>, String> {
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let context = TokenContext {
        accounts: ctx,
        nonce: NONCE,
        // No client sees the salt of an unknown user.
        decoy_secret: NONCE.as_bytes(),
        wall_seconds: wall.as_secs_f64(),
    };
    let mut reason = None;
    let outcome = login.token(Secret::new(message).bytes(), &context, Instant::now(), |_, failure| {
        reason = Some(failure.reason.clone());
    });
    match (outcome, reason) {
        (TokenOutcome::Challenge(answer) | TokenOutcome::Done(answer, _), None) => Ok(answer),
        (_, reason) => Err(reason.unwrap_or_default()),
    }
}
