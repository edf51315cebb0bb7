//! One connection. The thread that sends a request also reads its response, so no other thread has to wake up.

use super::address::{Address, Server};
use super::error::explain;
use super::tls::{Stream, Tls};
use crate::wal::database::Commit;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::time::timeout;
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Error, Row, Socket};

/// Unless the URL has `connect_timeout`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const CANCEL_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

pub(super) struct Connection {
    client: Client,
    socket: tokio_postgres::Connection<Socket, Stream>,
    tls: Tls,
    executor: Executor,
}

impl Connection {
    pub(super) fn open(address: &Address, server: &Server) -> io::Result<Connection> {
        let mut config = server.config.clone();
        let database = config.get_dbname().unwrap_or_default();
        let login = [&server.host, &server.port.to_string(), database, config.get_user().unwrap_or_default()];
        if let Some(password) = address.password.find(login)? {
            config.password(password);
        }
        let limit = config.get_connect_timeout().copied().unwrap_or(CONNECT_TIMEOUT);
        let executor = Executor(Some(tokio::runtime::Builder::new_current_thread().enable_all().build()?));
        let (client, socket) = executor.run(async {
            let connected = timeout(limit, config.connect(address.tls.clone())).await;
            connected.map_err(|_| timed_out(format!("no connection within {limit:?}")))?.map_err(explain)
        })?;
        let mut connection = Connection { client, socket, tls: address.tls.clone(), executor };
        // Takes the warnings of the login, which are about no commit.
        connection.script("")?;
        Ok(connection)
    }

    /// Runs one statement. None if a table or function does not exist.
    pub(super) fn query(
        &mut self,
        sql: &str,
        parameters: &[Parameter<'_>],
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
        let Commit { value, warning } = self.executor.run(in_time(exchange, &self.client, &self.tls))?;
        Ok(value.map(|value| Commit { value, warning }))
    }

    /// Runs statements without parameters. After an error, the connection may be inside a transaction.
    pub(super) fn script(&mut self, sql: &str) -> io::Result<Commit<()>> {
        let exchange = exchange(&mut self.socket, self.client.batch_execute(sql));
        self.executor.run(in_time(exchange, &self.client, &self.tls))
    }
}

/// Serves the socket until the request has its response. A warning precedes the response that it belongs to.
async fn exchange<T>(
    socket: &mut tokio_postgres::Connection<Socket, Stream>,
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

/// A server that waits for its standby does not notice a closed connection. Without the cancellation, repeated
/// requests would use up its connections.
async fn in_time<T>(
    exchange: impl Future<Output = io::Result<T>>,
    client: &Client,
    tls: &Tls,
) -> io::Result<T> {
    let mut exchange = pin!(exchange);
    if let Ok(result) = timeout(REQUEST_TIMEOUT, &mut exchange).await {
        return result;
    }
    // A pooler passes the cancellation on only while this connection is open.
    let cancellation = async {
        client.cancel_token().cancel_query(tls.clone()).await.map_err(explain)?;
        exchange.await
    };
    drop(timeout(CANCEL_TIMEOUT, cancellation).await);
    Err(timed_out(format!(
        "PostgreSQL has not answered within {REQUEST_TIMEOUT:?}; it may wait for its standby"
    )))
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
