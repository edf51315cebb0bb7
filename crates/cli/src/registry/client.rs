//! Requests to a registry: its addresses in turn, logins, retries, and what its errors mean for a command.

use super::settings::Login;
use crate::connection::console::{asks_for_login, root_cause};
use crate::failure::Failure;
use crate::output::terminal::say;
use futures_util::{StreamExt, TryStreamExt, stream};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Method, Response, StatusCode, Url};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::cell::Cell;
use std::error::Error;
use std::io;
use std::time::{Duration, Instant};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const LARGEST_BODY_MIB: usize = 64;
/// A longer message of a registry is cut.
const LONGEST_MESSAGE_CHARS: usize = 4000;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Each takes a connection, of which Ottla accepts at least 256.
const CALLS_AT_ONCE: usize = 128;

/// Values of `error_code`.
pub(crate) mod code {
    pub(crate) const INCOMPATIBLE: u32 = 409;
    pub(crate) const NO_SUBJECT: u32 = 40401;
    pub(crate) const NO_VERSION: u32 = 40402;
    pub(crate) const SUBJECT_SOFT_DELETED: u32 = 40404;
    pub(crate) const VERSION_SOFT_DELETED: u32 = 40406;
    pub(crate) const INVALID_SCHEMA: u32 = 42201;
    pub(crate) const NO_LEADER: u32 = 50004;
}

/// One way to reach the registry.
pub(super) struct Endpoint {
    pub(super) root: Url,
    pub(super) http: reqwest::Client,
    /// Every request carries it.
    pub(super) login: Option<Login>,
    /// The login for the broker. Requests carry it only after the server has identified itself as Ottla.
    pub(super) broker_login: Option<Login>,
    pub(super) is_ottla: Cell<bool>,
}

/// A schema registry.
pub(crate) struct RegistryClient {
    endpoints: Vec<Endpoint>,
    /// The index of the endpoint that answered last.
    current: Cell<usize>,
    /// How long a request is repeated while the registry starts or elects a leader.
    patience: Duration,
}

/// A request, before it has an address.
pub(crate) struct Request {
    method: Method,
    path: Vec<String>,
    query: Vec<(&'static str, String)>,
    body: Option<String>,
}

/// Why a request failed.
pub(crate) struct RegistryError {
    pub(super) kind: ErrorKind,
    failure: Failure,
    is_unknown_route: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorKind {
    /// It has not executed the request, and may soon be able to.
    NotReady,
    /// It has not received the request.
    NoConnection,
    /// It fails, or is no registry.
    Unusable,
    /// It wants another login.
    Login,
    /// It works, and refuses this request with this `error_code`.
    Refusal(u32),
}

impl Request {
    /// Each element of `path` is one segment, whatever it contains.
    pub(crate) fn new(method: Method, path: &[&str]) -> Request {
        let path = path.iter().map(|segment| (*segment).to_owned()).collect();
        Request { method, path, query: Vec::new(), body: None }
    }

    pub(crate) fn get(path: &[&str]) -> Request {
        Request::new(Method::GET, path)
    }

    pub(crate) fn query(mut self, name: &'static str, value: &str) -> Request {
        self.query.push((name, value.to_owned()));
        self
    }

    /// Adds `name=true` if `is_set`.
    pub(crate) fn flag(self, name: &'static str, is_set: bool) -> Request {
        if is_set { self.query(name, "true") } else { self }
    }

    pub(crate) fn body(self, body: &Value) -> Request {
        Request { body: Some(body.to_string()), ..self }
    }
}

impl RegistryError {
    pub(super) fn new(kind: ErrorKind, failure: Failure) -> RegistryError {
        RegistryError { kind, failure, is_unknown_route: false }
    }

    /// Whether the status is 404 without an `error_code`, as some registries answer for a route that they lack.
    pub(crate) fn is_unknown_route(&self) -> bool {
        self.is_unknown_route
    }

    /// The `error_code`, if the registry works and has refused the request.
    pub(crate) fn code(&self) -> Option<u32> {
        if let ErrorKind::Refusal(code) = self.kind { Some(code) } else { None }
    }

    /// Whether the subject, the version, the id or the route does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self.code(), Some(404 | 40400..40500))
    }
}

/// None if the subject, the version, the id or the route does not exist.
pub(crate) fn if_found<T>(result: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}

/// The results of the calls, in their order. The REST API takes no lists, so several calls are in flight.
pub(crate) async fn call_all<T, E>(
    calls: impl IntoIterator<Item: Future<Output = Result<T, E>>>,
) -> Result<Vec<T>, E> {
    stream::iter(calls).buffered(CALLS_AT_ONCE).try_collect().await
}

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Failure {
        error.failure
    }
}

impl RegistryClient {
    pub(super) fn new(endpoints: Vec<Endpoint>, patience: Duration) -> RegistryClient {
        RegistryClient { endpoints, current: Cell::new(0), patience }
    }

    pub(crate) async fn call<T: DeserializeOwned>(&self, request: Request) -> Result<T, RegistryError> {
        let started = Instant::now();
        let mut is_first = true;
        loop {
            match self.call_any(&request).await {
                Err(error) if error.kind == ErrorKind::NotReady && started.elapsed() < self.patience => {
                    if std::mem::take(&mut is_first) {
                        say(format!(
                            "{}; retrying for up to {} s",
                            error.failure.what(),
                            self.patience.as_secs()
                        ));
                    }
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    /// As [`RegistryClient::call`]; none if the registry works and refuses the request.
    pub(crate) async fn try_call<T: DeserializeOwned>(
        &self,
        request: Request,
    ) -> Result<Option<T>, RegistryError> {
        match self.call(request).await {
            Err(error) if error.code().is_some() => Ok(None),
            result => result.map(Some),
        }
    }

    /// Tries each endpoint until one executes the request. If none does, the error is that of the first.
    async fn call_any<T: DeserializeOwned>(&self, request: &Request) -> Result<T, RegistryError> {
        let mut first_error = None;
        let endpoints = self.endpoints.iter().enumerate().cycle();
        for (index, endpoint) in endpoints.skip(self.current.get()).take(self.endpoints.len()) {
            match endpoint.call(request).await {
                Err(error) if matches!(error.kind, ErrorKind::NotReady | ErrorKind::NoConnection) => {
                    first_error.get_or_insert(error);
                }
                result => {
                    self.current.set(index);
                    return result;
                }
            }
        }
        let no_address = || Failure::new("the schema registry has no address");
        Err(first_error.unwrap_or_else(|| RegistryError::new(ErrorKind::Unusable, no_address())))
    }
}

impl Endpoint {
    async fn call<T: DeserializeOwned>(&self, request: &Request) -> Result<T, RegistryError> {
        let mut response = self.send(request).await?;
        if self.broker_login.is_some() && asks_for_login(&response) && !self.is_ottla.replace(true) {
            response = self.send(request).await?;
        }
        let status = response.status();
        let body = self.read(response).await?;
        if !status.is_success() {
            return Err(self.refusal(status, &serde_json::from_slice(&body).unwrap_or_default()));
        }
        serde_json::from_slice(&body)
            .map_err(|_| self.not_a_registry("its response has an unexpected format"))
    }

    fn current_login(&self) -> Option<&Login> {
        self.login.as_ref().or(self.broker_login.as_ref().filter(|_| self.is_ottla.get()))
    }

    async fn send(&self, request: &Request) -> Result<Response, RegistryError> {
        let mut url = self.root.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(&request.path);
        }
        if !request.query.is_empty() {
            url.query_pairs_mut().extend_pairs(&request.query);
        }
        let accepted = format!("{MEDIA_TYPE}, application/json");
        let mut builder = self.http.request(request.method.clone(), url).header(ACCEPT, accepted);
        if let Some(body) = &request.body {
            builder = builder.header(CONTENT_TYPE, MEDIA_TYPE).body(body.clone());
        }
        if let Some(login) = self.current_login() {
            builder = login.apply(builder);
        }
        builder.send().await.map_err(|error| self.unreachable(&error))
    }

    async fn read(&self, mut response: Response) -> Result<Vec<u8>, RegistryError> {
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|error| self.unreachable(&error))? {
            if body.len() + chunk.len() > LARGEST_BODY_MIB << 20 {
                return Err(self.not_a_registry(&format!("its response exceeds {LARGEST_BODY_MIB} MiB")));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }

    fn unreachable(&self, error: &reqwest::Error) -> RegistryError {
        let socket = socket_error(error);
        let is_tls = socket.and_then(io::Error::get_ref).is_some_and(|inner| inner.is::<rustls::Error>());
        let (cause, remedy) = match socket {
            _ if error.is_timeout() => {
                ("it does not respond".to_owned(), "Check its address, and whether it is overloaded.")
            }
            Some(socket) if is_tls => (
                ottla_tls::explain(socket),
                "Check the URL scheme, and --registry-ca or schema.registry.ssl.* in the client properties.",
            ),
            _ => (root_cause(error), "Start it, or point --registry URL at a running one."),
        };
        let kind = match socket.map(io::Error::kind) {
            Some(io::ErrorKind::ConnectionRefused) => ErrorKind::NotReady,
            _ if error.is_connect() => ErrorKind::NoConnection,
            _ => ErrorKind::Unusable,
        };
        let failure = Failure::new(format!("cannot reach the schema registry at {}: {cause}", self.root));
        let failure = failure.remedy(remedy);
        RegistryError::new(kind, if is_tls { failure } else { failure.into_outage() })
    }

    fn not_a_registry(&self, why: &str) -> RegistryError {
        let failure = Failure::new(format!("{} does not respond like a schema registry: {why}", self.root))
            .remedy("Check --registry; on Ottla's console address, the URL ends in /registry.");
        RegistryError::new(ErrorKind::Unusable, failure)
    }

    fn refusal(&self, status: StatusCode, body: &Value) -> RegistryError {
        let code = body["error_code"].as_u64().and_then(|code| u32::try_from(code).ok());
        let message = body["message"].as_str().or(body["error"].as_str());
        let message =
            message.map_or(status.to_string(), |text| text.chars().take(LONGEST_MESSAGE_CHARS).collect());
        let failure = Failure::new(format!("the schema registry at {} responded: {message}", self.root));
        let kind = match (status.as_u16(), code) {
            (401, _) => return RegistryError::new(ErrorKind::Login, self.needs_login(&message)),
            (429 | 503, _) | (_, Some(code::NO_LEADER)) => ErrorKind::NotReady,
            (500.., _) => ErrorKind::Unusable,
            (400.., Some(code)) => {
                return RegistryError::new(ErrorKind::Refusal(code), Failure::new(message));
            }
            (status @ (403 | 405 | 409 | 413 | 422), None) => ErrorKind::Refusal(status.into()),
            (status, _) => {
                return RegistryError { is_unknown_route: status == 404, ..self.not_a_registry(&message) };
            }
        };
        let is_refusal = matches!(kind, ErrorKind::Refusal(_));
        RegistryError::new(kind, if is_refusal { failure } else { failure.into_outage() })
    }

    fn needs_login(&self, message: &str) -> Failure {
        if self.current_login().is_some() {
            return Failure::new(format!(
                "the schema registry at {} rejected the login: {message}",
                self.root
            ));
        }
        Failure::new(format!("the schema registry at {} requires a login", self.root)).remedy(
            "Add USER:PASSWORD@ to its URL, or pass --command-config a file that sets schema.registry.url \
             and one of basic.auth.user.info, bearer.auth.token or \
             basic.auth.credentials.source=SASL_INHERIT.",
        )
    }
}

/// The innermost error of the socket or of TLS.
fn socket_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a io::Error> {
    let mut causes = std::iter::successors(Some(error), |error| (*error).source());
    let outermost = causes.find_map(|cause| cause.downcast_ref::<io::Error>());
    std::iter::successors(outermost, |error| error.get_ref()?.downcast_ref()).last()
}
