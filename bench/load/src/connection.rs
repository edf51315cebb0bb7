//! A blocking connection to a broker, or to the null broker, whose answers are empty.

use crate::stream::Stream;
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use ottla_wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use std::fmt::Display;
use std::net::ToSocketAddrs;
use std::time::Duration;

/// The longest wait for an answer, unless the broker hangs.
const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) struct Connection {
    inner: BlockingConnection<Stream>,
    /// The other end is the null broker.
    null: bool,
}

impl Connection {
    /// Connects to `HOST:PORT`. The address may have a prefix: `null@` for the null broker, `tls:CA_FILE@` for TLS, or
    /// `sasl:USER:PASSWORD@` for a login with PLAIN.
    pub(crate) fn open(address: &str) -> Result<Connection, String> {
        let (prefix, address) = address.rsplit_once('@').unwrap_or(("", address));
        let (kind, argument) = prefix.split_once(':').unwrap_or((prefix, ""));
        let failed = |e: &dyn Display| format!("{address}: {e}");
        let broker = address.to_socket_addrs().map_err(|e| failed(&e))?.next();
        let broker = broker.ok_or_else(|| failed(&"it has no address"))?;
        let socket =
            BlockingConnection::open(broker, "bench", PATIENCE).map_err(|e| failed(&e))?.into_stream();
        let stream = match kind {
            "" | "null" | "sasl" => Stream::Plain(socket),
            "tls" => Stream::encrypt(socket, argument).map_err(|e| failed(&e))?,
            _ => return Err(failed(&"its prefix is none of null, tls, sasl")),
        };
        let mut connection =
            Connection { inner: BlockingConnection::over(stream, "bench"), null: kind == "null" };
        if kind == "sasl" {
            connection.log_in(argument).map_err(|e| failed(&e))?;
        }
        Ok(connection)
    }

    fn log_in(&mut self, credentials: &str) -> Result<(), String> {
        let (user, password) = credentials.split_once(':').ok_or("sasl: needs USER:PASSWORD")?;
        let check =
            |code| if code == 0 { Ok(()) } else { Err(format!("the login failed with error {code}")) };
        let handshake = SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() };
        check(self.call(&handshake, 1)?.error_code)?;
        let auth_bytes = format!("\0{user}\0{password}").into();
        check(self.call(&SaslAuthenticateRequest { auth_bytes, ..Default::default() }, 2)?.error_code)
    }

    /// Sends a request and waits for its answer; that of the null broker counts as one without errors.
    pub(crate) fn call<R: Request>(&mut self, ask: &R, version: i16) -> Result<R::Response, String> {
        self.ask(ask, version)?;
        self.hear::<R>(version)
    }

    /// Sends a request.
    pub(crate) fn ask<R: Request>(&mut self, ask: &R, version: i16) -> Result<(), String> {
        self.inner.send(ask, version).map_err(|e| format!("{}: {e}", R::KEY.name()))
    }

    /// Waits for the answer to a request of that kind.
    pub(crate) fn hear<R: Request>(&mut self, version: i16) -> Result<R::Response, String> {
        let answer = match self.null {
            true => self.inner.receive_bytes().map(|_| R::Response::default()),
            false => self.inner.receive::<R>(version),
        };
        answer.map_err(|e| format!("{}: {e}", R::KEY.name()))
    }

    /// As [`Connection::call`], with the null sink too, whose answers to this request are complete.
    pub(crate) fn exchange<R: Request>(&mut self, ask: &R, version: i16) -> Result<R::Response, String> {
        let null = std::mem::replace(&mut self.null, false);
        let answer = self.call(ask, version);
        self.null = null;
        answer
    }

    /// The stream, for a caller that continues without this type.
    pub(crate) fn into_stream(self) -> Stream {
        self.inner.into_stream()
    }

    /// Whether the other end is the null broker.
    pub(crate) fn is_null(&self) -> bool {
        self.null
    }
}
