//! One connection. The thread that sends a request also reads its response, so no other thread has to wake up.

use crate::address::Address;
use crate::commit::Commit;
use crate::error::explain;
use crate::server::Server;
use crate::tls::{Stream, Tls};
use crate::transport::{Activity, Peer, Transport};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::time::{timeout, timeout_at};
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Error, Row};

/// How long a request may make no progress. A response that keeps arriving may take any time.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A write gets more time for its bytes, which may wait in buffers and must also reach the standby.
const SLOWEST_BYTES_PER_SECOND: f64 = 1e6;
const CANCEL_TIMEOUT: Duration = Duration::from_secs(1);

/// The value of a placeholder, and its type in SQL.
pub type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

/// All methods block, and fail if the server stalls.
pub struct Connection {
    client: Client,
    socket: tokio_postgres::Connection<Transport, Stream>,
    watchdog: Watchdog,
    executor: Executor,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection").field("host", &self.watchdog.host).finish_non_exhaustive()
    }
}

/// What is needed to notice a stalled request, and to cancel it.
struct Watchdog {
    activity: Activity,
    peer: Peer,
    host: String,
    tls: Tls,
}

impl Connection {
    /// Logs in to one of the servers of the address.
    pub fn open(address: &Address, server: &Server) -> io::Result<Connection> {
        let mut config = server.config.clone();
        if let Some(password) = address.password_for(server)? {
            config.password(password);
        }
        let limit = address.connect_timeout;
        let executor = Executor(Some(tokio::runtime::Builder::new_current_thread().enable_all().build()?));
        let connect = async {
            let (transport, peer) = Transport::connect(server, address.socket)
                .await
                .map_err(|error| io::Error::other(format!("PostgreSQL: cannot connect: {error}")))?;
            let activity = transport.activity.clone();
            let watchdog = Watchdog { activity, peer, host: server.host.clone(), tls: address.tls.clone() };
            let (client, socket) =
                config.connect_raw(transport, address.tls.handshake(&server.host)).await.map_err(explain)?;
            Ok((client, socket, watchdog))
        };
        let (client, socket, watchdog) = executor.run(async {
            timeout(limit, connect).await.map_err(|_| timed_out(format!("no connection within {limit:?}")))?
        })?;
        let mut connection = Connection { client, socket, watchdog, executor };
        // Takes the warnings of the login, which are about no commit.
        connection.script("")?;
        Ok(connection)
    }

    /// Runs one statement. None if a table or function does not exist.
    pub fn query(&mut self, sql: &str, parameters: &[Parameter<'_>]) -> io::Result<Option<Commit<Vec<Row>>>> {
        self.write(sql, parameters, 0)
    }

    /// As [`Connection::query`], for a statement that stores this many bytes.
    pub fn write(
        &mut self,
        sql: &str,
        parameters: &[Parameter<'_>],
        bytes: usize,
    ) -> io::Result<Option<Commit<Vec<Row>>>> {
        let request = async {
            match self.client.query_typed(sql, parameters).await {
                Err(error)
                    if matches!(
                        error.code(),
                        Some(&SqlState::UNDEFINED_TABLE | &SqlState::UNDEFINED_FUNCTION)
                    ) =>
                {
                    Ok(None)
                }
                result => result.map(Some),
            }
        };
        let exchange = exchange(&mut self.socket, request);
        let Commit { value, warning } =
            self.executor.run(self.watchdog.watch(exchange, &self.client, bytes))?;
        Ok(value.map(|value| Commit { value, warning }))
    }

    /// Runs statements without parameters. After an error, the connection may be inside a transaction.
    pub fn script(&mut self, sql: &str) -> io::Result<Commit<()>> {
        let exchange = exchange(&mut self.socket, self.client.batch_execute(sql));
        self.executor.run(self.watchdog.watch(exchange, &self.client, 0))
    }
}

/// Serves the socket until the request has its response. A warning precedes the response that it belongs to.
async fn exchange<T>(
    socket: &mut tokio_postgres::Connection<Transport, Stream>,
    request: impl Future<Output = Result<T, Error>>,
) -> io::Result<Commit<T>> {
    let mut request = pin!(request);
    let mut warning = None;
    let value = poll_fn(|cx| {
        loop {
            if let Poll::Ready(result) = request.as_mut().poll(cx) {
                return Poll::Ready(result.map_err(explain));
            }
            match std::task::ready!(socket.poll_message(cx)) {
                Some(Ok(AsyncMessage::Notice(notice)))
                    if notice.parsed_severity() == Some(Severity::Warning) =>
                {
                    warning = Some(notice.message().to_owned());
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => return Poll::Ready(Err(explain(error))),
                None => return Poll::Ready(Err(ErrorKind::ConnectionAborted.into())),
            }
        }
    });
    Ok(Commit { value: value.await?, warning })
}

impl Watchdog {
    /// A server that waits for its standby does not notice a closed connection. Without the cancellation, repeated
    /// requests would use up its connections.
    async fn watch<T>(
        &self,
        exchange: impl Future<Output = io::Result<T>>,
        client: &Client,
        written_bytes: usize,
    ) -> io::Result<T> {
        let limit = STALL_TIMEOUT + Duration::from_secs_f64(written_bytes as f64 / SLOWEST_BYTES_PER_SECOND);
        let mut exchange = pin!(exchange);
        self.activity.note();
        while self.activity.last().elapsed() < limit {
            if let Ok(result) = timeout_at(self.activity.last() + limit, &mut exchange).await {
                return result;
            }
        }
        // A pooler passes the cancellation on only while this connection is open.
        let cancellation = async {
            let transport = Transport::for_cancellation(&self.peer).await?;
            client
                .cancel_token()
                .cancel_query_raw(transport, self.tls.handshake(&self.host))
                .await
                .map_err(explain)?;
            exchange.await
        };
        drop(timeout(CANCEL_TIMEOUT, cancellation).await);
        Err(timed_out(format!(
            "PostgreSQL did not respond within {limit:.0?}; it may be waiting for its standby"
        )))
    }
}

fn timed_out(text: String) -> io::Error {
    io::Error::new(ErrorKind::TimedOut, text)
}

/// A runtime that may be used and dropped inside another one.
struct Executor(Option<Runtime>);

impl Executor {
    fn run<T: Send>(&self, work: impl Future<Output = io::Result<T>> + Send) -> io::Result<T> {
        let runtime = self.0.as_ref().ok_or(ErrorKind::NotConnected)?;
        if Handle::try_current().is_err() {
            return runtime.block_on(work);
        }
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, || runtime.block_on(work))?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

impl Drop for Executor {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
