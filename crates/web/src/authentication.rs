//! Finds out who has sent a request to a secured broker: by `Authorization`, a session cookie, or a client certificate,
//! in this order.

use crate::cookie;
use crate::error::HttpError;
use crate::peer::{Peer, has_passed_proxy};
use crate::sessions::Sessions;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_broker::{
    Channel, ConsoleLogin, ConsoleLogins, ConsoleSettings, ConsoleTls, Context, Credentials, LocalUser,
    LoginRefusal,
};
use std::sync::Arc;
use std::time::{Duration, Instant};

const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 3600);
const SESSION_MAX_IDLE: Duration = Duration::from_secs(3600);
/// How long a correct `Authorization` header is accepted without hashing its password or verifying its signature again.
const HEADER_LIFETIME: Duration = Duration::from_secs(60);
/// The most headers of one principal that are remembered. Each process of a service may have a token of its own.
const HEADERS_OF_PRINCIPAL: usize = 1024;

/// The logins of a console.
pub(crate) struct Authenticator {
    broker: Arc<Context>,
    pub(crate) settings: ConsoleSettings,
    pub(crate) logins: ConsoleLogins,
    pub(crate) tls: Option<Arc<ConsoleTls>>,
    cookies: Sessions<ConsoleLogin>,
    /// By the digest of the header.
    headers: Sessions<ConsoleLogin>,
}

/// A client that has proved who it is.
pub(crate) struct Identity {
    pub(crate) principal: String,
    pub(crate) has_cookie: bool,
}

impl Authenticator {
    pub(crate) fn new(broker: &Arc<Context>) -> Authenticator {
        let settings = ConsoleSettings::of(broker);
        Authenticator {
            broker: Arc::clone(broker),
            logins: ConsoleLogins::new(&settings),
            tls: ConsoleTls::new(broker, &settings).map(Arc::new),
            cookies: Sessions::new(SESSION_LIFETIME, SESSION_MAX_IDLE),
            headers: Sessions::new(HEADER_LIFETIME, HEADER_LIFETIME)
                .with_max_of_principal(HEADERS_OF_PRINCIPAL),
            settings,
        }
    }

    /// How a request has arrived.
    ///
    /// # Errors
    /// The broker has no users, or credentials must not be sent this way.
    pub(crate) fn channel(&self, peer: &Peer, headers: &HeaderMap) -> Result<Channel, HttpError> {
        let is_local = peer.address.ip().to_canonical().is_loopback() && !has_passed_proxy(headers);
        let allows_cleartext = self.settings.allows_cleartext_login;
        let why = if !self.has_users() {
            "the broker is secured, but no listener uses SASL or client certificates, so no user can log \
             in; set ottla.http.anonymous.read=true to show all pages and records without a login"
        } else if peer.has_tls || is_local || allows_cleartext {
            return Ok(Channel { has_tls: peer.has_tls, is_local: is_local && !allows_cleartext });
        } else if self.tls.is_some() {
            "logging in from another machine requires TLS: use https:// with the same port; behind a \
             TLS-terminating proxy, set ottla.http.allow.cleartext.login=true"
        } else {
            "logging in from another machine requires TLS, but no listener has it: add an SSL or SASL_SSL \
             listener; behind a TLS-terminating proxy or on a trusted network, set \
             ottla.http.allow.cleartext.login=true"
        };
        Err(HttpError::new(StatusCode::FORBIDDEN, why))
    }

    pub(crate) fn has_users(&self) -> bool {
        self.logins.accepts_passwords()
            || self.logins.accepts_tokens()
            || self.settings.accepts_certificates()
    }

    /// Says in the headers of a response with the status 401 how a program can log in.
    pub(crate) fn add_challenges(&self, headers: &mut HeaderMap) {
        let basic = self.logins.accepts_passwords().then_some("Basic realm=\"Ottla\", charset=\"UTF-8\"");
        let bearer = self.logins.accepts_tokens().then_some("Bearer realm=\"Ottla\"");
        for challenge in basic.into_iter().chain(bearer) {
            headers.append(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
    }

    /// Who has sent a request; none if it has no credentials, or the cookie of a session that has ended. `digest` is a
    /// keyed hash.
    ///
    /// # Errors
    /// Its header `Authorization` is wrong, or must not be sent this way.
    pub(crate) async fn identify(
        &self,
        client: &LocalUser,
        peer: &Peer,
        headers: &HeaderMap,
        digest: impl Fn(&[u8], Channel) -> u128,
    ) -> Result<Option<Identity>, HttpError> {
        let channel = self.channel(peer, headers);
        if let Some(value) = headers.get(header::AUTHORIZATION).filter(|_| self.has_users()) {
            let channel = channel?;
            let id = digest(value.as_bytes(), channel);
            let login = match self.find(&self.headers, id) {
                Some(login) => login,
                None => {
                    let login = self.log_in(client, credentials(value)?, channel).await?;
                    self.headers.insert(id, login.principal(), Arc::clone(&login), Instant::now());
                    login
                }
            };
            return Ok(Some(Identity { principal: login.principal().to_owned(), has_cookie: false }));
        }
        let channel = channel.ok();
        let mut logins =
            cookie::session_ids(headers).into_iter().filter_map(|id| self.find(&self.cookies, id));
        if let Some(login) = channel.and_then(|channel| logins.find(|login| login.counts_on(channel))) {
            return Ok(Some(Identity { principal: login.principal().to_owned(), has_cookie: true }));
        }
        let is_local = channel.is_some_and(|channel| channel.is_local);
        let name =
            peer.certificate_name.as_ref().filter(|_| is_local || !self.settings.has_local_certificates());
        Ok(name.map(|name| Identity { principal: format!("User:{name}"), has_cookie: false }))
    }

    /// Begins the session of a browser, and returns its id.
    ///
    /// # Errors
    /// The credentials are wrong, or the system gives no random bytes.
    pub(crate) async fn begin_session(
        &self,
        client: &LocalUser,
        credentials: Credentials,
        channel: Channel,
    ) -> Result<u128, HttpError> {
        let login = self.log_in(client, credentials, channel).await?;
        let mut random = [0; 16];
        getrandom::fill(&mut random)
            .map_err(|error| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
        let id = u128::from_be_bytes(random);
        self.cookies.insert(id, login.principal(), Arc::clone(&login), Instant::now());
        Ok(id)
    }

    /// Ends the sessions whose cookies a request has.
    pub(crate) fn end_sessions(&self, headers: &HeaderMap) {
        cookie::session_ids(headers).into_iter().for_each(|id| self.cookies.remove(id));
    }

    fn find(&self, sessions: &Sessions<ConsoleLogin>, id: u128) -> Option<Arc<ConsoleLogin>> {
        sessions.get(id, Instant::now(), |login| login.is_valid(&self.broker))
    }

    async fn log_in(
        &self,
        client: &LocalUser,
        credentials: Credentials,
        channel: Channel,
    ) -> Result<Arc<ConsoleLogin>, HttpError> {
        let (status, why) = match self.logins.log_in(client, credentials, channel).await {
            Ok(login) => return Ok(Arc::new(login)),
            Err(LoginRefusal::Invalid) => {
                (StatusCode::UNAUTHORIZED, "the login failed: incorrect user name, password or token")
            }
            Err(LoginRefusal::NotLocal) => (
                StatusCode::UNAUTHORIZED,
                "the users of a loopback listener can log in only from the broker's machine, without a proxy and \
                 without ottla.http.allow.cleartext.login; to admit them from anywhere, name the listener in \
                 ottla.http.login.listeners",
            ),
            Err(LoginRefusal::NoKeys) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "the broker cannot get the token signing keys from the identity provider; try again later",
            ),
        };
        Err(HttpError::new(status, why))
    }
}

/// The credentials in a header `Authorization`: RFC 7617 or RFC 6750.
fn credentials(value: &HeaderValue) -> Result<Credentials, HttpError> {
    let parse = || {
        let (scheme, rest) = value.to_str().ok()?.split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Credentials::token(rest.trim()));
        }
        let pair = STANDARD.decode(rest.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
        let colon = pair.iter().position(|byte| *byte == b':')?;
        Some(Credentials::password(str::from_utf8(&pair[..colon]).ok()?, &pair[colon + 1..]))
    };
    let why =
        "the Authorization header must be either Basic with USER:PASSWORD in base64, or Bearer with a token";
    parse().ok_or_else(|| HttpError::new(StatusCode::UNAUTHORIZED, why))
}
