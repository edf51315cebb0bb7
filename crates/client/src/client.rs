//! The client: connections to every broker, the choice of the broker for a request, and retries.

use crate::backoff::{Backoff, FIRST_PAUSE, LONGEST_PAUSE};
use crate::cluster::{Node, View};
use crate::connection::Connection;
use crate::error::ClientError;
use crate::security::Security;
use futures_util::future::try_join_all;
use ottla_sync::{Mutex, MutexGuard};
use ottla_wire::{Request, Versions};
use std::collections::HashMap;
use std::future::Future;
use std::net::Ipv6Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Every version that the schema has.
pub(crate) const ANY_VERSION: Versions = Versions::new(0, i16::MAX);

/// The options of a client.
#[derive(Clone, Debug)]
pub struct Options {
    /// Client id, which appears in the broker's logs and in descriptions of groups.
    pub client_id: String,
    /// How long to wait for one response.
    pub request_timeout: Duration,
    /// How long to retry after retriable errors.
    pub patience: Duration,
    /// TLS and SASL.
    pub security: Security,
    /// If set, a call that reaches no broker retries for up to `patience`, and this function is notified. Otherwise
    /// the call fails at once.
    pub wait_for_broker: Option<fn(Outage<'_>)>,
}

/// An event of a period in which no broker can be reached.
#[derive(Clone, Copy, Debug)]
pub enum Outage<'a> {
    /// The first attempt failed with this error. The client retries for at most this duration.
    Start(&'a ClientError, Duration),
    /// A broker answers.
    End,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            client_id: "ottla".to_owned(),
            request_timeout: Duration::from_secs(30),
            patience: Duration::from_secs(60),
            security: Security::default(),
            wait_for_broker: None,
        }
    }
}

/// A handle on a cluster; clones share connections and the cached metadata.
#[derive(Clone)]
pub struct Client(Arc<Inner>);

struct Inner {
    options: Options,
    bootstrap: Vec<String>,
    slots: Mutex<HashMap<String, Arc<Slot>>>,
    view: Mutex<View>,
}

/// A slot for one connection; locked while the connection is opened, so that it is opened once.
type Slot = tokio::sync::Mutex<Option<Arc<Connection>>>;

impl Client {
    /// Connects to the first of the addresses (`host:port`, separated by commas) that accepts the connection.
    ///
    /// Fails with [`ClientError::Unreachable`] if none does.
    pub async fn connect(bootstrap: &str) -> Result<Client, ClientError> {
        Client::connect_with(bootstrap, Options::default()).await
    }

    /// As [`Client::connect`], with options.
    pub async fn connect_with(bootstrap: &str, options: Options) -> Result<Client, ClientError> {
        let client = Client(Arc::new(Inner {
            options,
            bootstrap: addresses(bootstrap)?,
            slots: Mutex::default(),
            view: Mutex::default(),
        }));
        client.connection(Node::Any).await?;
        Ok(client)
    }

    /// A client of the same cluster with connections of its own. A broker responds to the requests of one connection in
    /// order, so send requests that the broker may delay (Fetch, JoinGroup) over a connection of their own.
    #[must_use]
    pub fn apart(&self) -> Client {
        let view = View { brokers: self.view().brokers.clone(), ..View::default() };
        Client(Arc::new(Inner {
            options: self.0.options.clone(),
            bootstrap: self.0.bootstrap.clone(),
            slots: Mutex::default(),
            view: Mutex::new(view),
        }))
    }

    /// The addresses that the caller gave, each with its port.
    pub fn bootstrap(&self) -> &[String] {
        &self.0.bootstrap
    }

    /// The options of this client.
    pub fn options(&self) -> &Options {
        &self.0.options
    }

    /// Sends one request in the newest common version and waits for its response. Nothing is retried, and the caller
    /// must check the error codes inside the response.
    pub async fn call<R: Request>(&self, node: Node, request: R) -> Result<R::Response, ClientError> {
        self.call_within(node, request, ANY_VERSION).await
    }

    /// As [`Client::call`], in a version within `versions`.
    pub async fn call_within<R: Request>(
        &self,
        node: Node,
        request: R,
        versions: Versions,
    ) -> Result<R::Response, ClientError> {
        self.call_patiently(node, request, versions, Duration::ZERO).await
    }

    /// As [`Client::call_within`], for requests whose answer the broker may delay for up to `held`.
    pub(crate) async fn call_patiently<R: Request>(
        &self,
        node: Node,
        request: R,
        versions: Versions,
        held: Duration,
    ) -> Result<R::Response, ClientError> {
        let connection = self.connection(node).await?;
        let version = connection.served().choose::<R>(connection.peer(), versions)?;
        connection.call(&request, version, self.0.options.request_timeout + held).await
    }

    /// The connection to a broker, and the newest of `versions` that the broker has.
    pub(crate) async fn connection_for<R: Request>(
        &self,
        node: Node,
        versions: Versions,
    ) -> Result<(Arc<Connection>, i16), ClientError> {
        let connection = self.connection(node).await?;
        let version = connection.served().choose_of::<R>(connection.peer(), versions)?;
        Ok((connection, version))
    }

    /// Sends requests to several brokers at once and waits for all the responses.
    pub(crate) async fn call_each<R: Request>(
        &self,
        requests: impl IntoIterator<Item = (Node, R)>,
        versions: Versions,
        held: Duration,
    ) -> Result<Vec<R::Response>, ClientError> {
        let calls =
            requests.into_iter().map(|(node, request)| self.call_patiently(node, request, versions, held));
        try_join_all(calls).await
    }

    /// Sends a request to every broker at once. Nothing is retried.
    pub async fn call_all<R: Request + Clone>(&self, request: R) -> Result<Vec<R::Response>, ClientError> {
        let requests = Vec::from_iter(self.brokers().await?.into_iter().map(|node| (node, request.clone())));
        self.call_each(requests, ANY_VERSION, Duration::ZERO).await
    }

    /// The level at which the cluster has finalized a feature; 0 if it has not.
    pub async fn finalized_feature(&self, feature: &str) -> Result<i16, ClientError> {
        Ok(self.connection(Node::Any).await?.served().finalized(feature))
    }

    /// Repeats `attempt` until it succeeds, fails with an error that is not retriable, or `patience` has passed. Cached
    /// leaders and coordinators are dropped between two attempts, so the next attempt looks them up again.
    pub async fn retrying<T, F: Future<Output = Result<T, ClientError>>>(
        &self,
        what: &str,
        attempt: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let mut backoff = Backoff::new(self.0.options.patience);
        loop {
            let error = match attempt().await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            if let Some(last) = backoff.final_error(error, || what.to_owned()) {
                return Err(last);
            }
            self.view().forget();
            backoff.pause().await;
        }
    }

    pub(crate) fn view(&self) -> MutexGuard<'_, View> {
        self.0.view.lock()
    }

    async fn connection(&self, node: Node) -> Result<Arc<Connection>, ClientError> {
        match node {
            Node::Any => self.any_connection().await,
            Node::Id(id) => {
                let Some(address) = self.view().brokers.get(&id).cloned() else {
                    return Err(ClientError::Misuse(format!("no broker with id {id} is known")));
                };
                match self.connection_to(&address).await {
                    // If no broker answers at all, the advertised address is not the cause.
                    Err(error) if self.first_connection().await.is_ok() => {
                        Err(advertised(error, id, &address))
                    }
                    result => result,
                }
            }
        }
    }

    /// Only calls to any broker wait. A call to one broker fails, so that its caller can look for a new leader.
    async fn any_connection(&self) -> Result<Arc<Connection>, ClientError> {
        let Options { wait_for_broker: Some(notify), patience, .. } = self.0.options else {
            return self.first_connection().await;
        };
        let started = Instant::now();
        let mut pause = FIRST_PAUSE;
        loop {
            let result = self.first_connection().await;
            let is_first = pause == FIRST_PAUSE;
            let remaining = patience.saturating_sub(started.elapsed());
            match &result {
                Err(error @ ClientError::Unreachable { .. }) if !remaining.is_zero() => {
                    if is_first {
                        notify(Outage::Start(error, patience));
                    }
                }
                Ok(_) if !is_first => {
                    notify(Outage::End);
                    return result;
                }
                _ => return result,
            }
            sleep(pause.min(remaining)).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// Tries each known address once. The error is `Unreachable` only if another attempt may succeed.
    async fn first_connection(&self) -> Result<Arc<Connection>, ClientError> {
        let known: Vec<String> = self.view().brokers.values().cloned().collect();
        let mut failures = Vec::new();
        for address in self.0.bootstrap.iter().chain(known.iter().filter(|a| !self.0.bootstrap.contains(a))) {
            match self.connection_to(address).await {
                Ok(connection) => return Ok(connection),
                Err(error) => failures.push(error),
            }
        }
        if !failures.iter().any(ClientError::is_retriable)
            && let Some(error) = failures.pop()
        {
            return Err(error);
        }
        let reasons = failures.iter().map(|error| match error {
            ClientError::ConnectionLost { peer, reason } => format!("{peer}: {reason}"),
            other => other.to_string(),
        });
        Err(ClientError::Unreachable { reason: reasons.collect::<Vec<_>>().join("; ") })
    }

    async fn connection_to(&self, address: &str) -> Result<Arc<Connection>, ClientError> {
        let slot = {
            let mut slots = self.0.slots.lock();
            slots.entry(address.to_owned()).or_default().clone()
        };
        let mut slot = slot.lock().await;
        if let Some(connection) = slot.as_ref().filter(|connection| connection.is_open()) {
            return Ok(connection.clone());
        }
        let options = &self.0.options;
        let opened =
            Connection::open(address, &options.client_id, options.request_timeout, &options.security).await?;
        let opened = Arc::new(opened);
        *slot = Some(opened.clone());
        Ok(opened)
    }
}

/// Adds to the error of a failed connection that the address is an advertised one, because a wrong advertised address
/// is hard to find otherwise.
fn advertised(error: ClientError, id: i32, address: &str) -> ClientError {
    match error {
        ClientError::ConnectionLost { peer, reason } if peer == address => {
            ClientError::ConnectionLost { peer: format!("{peer}, where broker {id} says it is"), reason }
        }
        other => other,
    }
}

/// Splits a list of addresses; an address without a port gets Kafka's, 9092.
fn addresses(list: &str) -> Result<Vec<String>, ClientError> {
    let parts = list.split(',').map(str::trim).filter(|part| !part.is_empty());
    let addresses: Vec<String> = parts.map(with_port).collect::<Result<_, _>>()?;
    if addresses.is_empty() {
        return Err(ClientError::Misuse("no broker address was given; expected HOST:PORT".to_owned()));
    }
    Ok(addresses)
}

fn with_port(address: &str) -> Result<String, ClientError> {
    let is_ipv6 = |text: &str| text.split('%').next().is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok());
    if is_ipv6(address) {
        return Ok(format!("[{address}]:9092"));
    }
    let wrong = |why: &str| Err(ClientError::Misuse(format!("{address:?} is not a broker address: {why}")));
    let (host, port) =
        address.rsplit_once(':').filter(|_| !address.ends_with(']')).unwrap_or((address, "9092"));
    let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let is_name =
        !host.contains([':', '/', '[', ']', ' ']) && !host.bytes().all(|byte| byte.is_ascii_digit());
    if address.contains("://") {
        wrong("expected HOST:PORT without a protocol prefix")
    } else if !is_name && !in_brackets.is_some_and(is_ipv6) {
        wrong("expected HOST:PORT, such as localhost:9092 or [::1]:9092")
    } else if !matches!(port.parse::<u16>(), Ok(1..)) {
        wrong("the port must be a number from 1 to 65535")
    } else {
        Ok(format!("{host}:{port}"))
    }
}

/// A duration in milliseconds as an int32, saturating at the largest value.
pub(crate) fn millis(span: Duration) -> i32 {
    i32::try_from(span.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::addresses;

    #[test]
    fn addresses_get_a_port_when_they_have_none() {
        let parsed = |text: &str| addresses(text).unwrap().join(" ");
        assert_eq!(parsed("localhost"), "localhost:9092");
        assert_eq!(parsed("a:1, b:2,,c"), "a:1 b:2 c:9092");
        assert_eq!(parsed("[::1]:5,::1,[::1]"), "[::1]:5 [::1]:9092 [::1]:9092");
        assert!(addresses(" , ").is_err());
    }
}
