//! Serves one accepted socket, with or without TLS, until it closes or its node takes over.

use super::connection::CloseReason;
use super::handshake::{HandshakeError, TlsHandshakes};
use super::reset::{PlainSink, Reset};
use super::takeover::{KeptConnection, KeptState, KeptStream, Relocation, Takeover, on_this_runtime};
use super::{
    Connection, ConnectionEvent, ConnectionInfo, RequestBudget, RequestHandler, RequestReader, ResponseWriter,
};
use crate::Limits;
use crate::security::crypto::DuplexStream;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;

/// A connection is kept for the next role of its node, or closed for a reason.
pub(super) type Ending<S> = Result<Box<KeptConnection<S>>, CloseReason>;

/// Where a connection comes from.
enum Origin<S> {
    Accepted(ConnectionInfo),
    PreviousRole(Box<KeptState<S>>),
}

/// What serves a connection that was accepted.
pub(super) struct Acceptance<H> {
    pub(super) handler: Arc<H>,
    pub(super) limits: Arc<Limits>,
    pub(super) budget: Arc<RequestBudget>,
    pub(super) stopping: watch::Receiver<bool>,
    pub(super) takeover: Takeover,
    pub(super) reset: Reset,
}

impl<H: RequestHandler> Acceptance<H> {
    /// Serves a new connection. The handshake says who the client is if it presents a certificate.
    pub(super) async fn serve_new(
        self,
        tls: Option<TlsHandshakes>,
        info: ConnectionInfo,
        socket: TcpStream,
    ) -> Ending<H::Session> {
        let Some(tls) = tls else { return Box::pin(self.serve_plain(Origin::Accepted(info), socket)).await };
        let relocation = Relocation::default();
        let mut stopping = self.stopping.clone();
        let accepted = tokio::select! {
            accepted = Box::pin(tls.accept_client(socket, self.reset.clone(), relocation.clone())) => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => {
                return Err(CloseReason::Normal("the broker is shutting down"));
            }
        };
        let serving = match accepted {
            Ok(connection) => {
                let info = ConnectionInfo { certificate: connection.certificate, ..info };
                // The state of a served connection is large. It is allocated only after the handshake.
                Box::pin(self.serve_encrypted(Origin::Accepted(info), connection.stream, relocation))
            }
            Err(HandshakeError::HungUp) => {
                return Err(CloseReason::Normal("the client closed the connection"));
            }
            Err(error) => {
                self.handler.connection_event(ConnectionEvent::HandshakeFailed);
                return Err(CloseReason::Refused(error.to_string()));
            }
        };
        serving.await
    }

    /// Continues to serve a connection of the previous role.
    pub(super) async fn serve_kept(
        self,
        stream: KeptStream,
        state: KeptState<H::Session>,
    ) -> Ending<H::Session> {
        let origin = Origin::PreviousRole(Box::new(state));
        match stream {
            KeptStream::Plain(previous) => {
                let socket =
                    on_this_runtime(&previous).map_err(|error| CloseReason::Reading(error.into()))?;
                drop(previous);
                Box::pin(self.serve_plain(origin, socket)).await
            }
            KeptStream::Encrypted(stream, relocation) => {
                relocation.request();
                Box::pin(self.serve_encrypted(origin, stream, relocation)).await
            }
        }
    }

    async fn serve_plain(self, origin: Origin<H::Session>, socket: TcpStream) -> Ending<H::Session> {
        let (source, sink) = socket.into_split();
        let mut sink = PlainSink::new(sink, self.reset.clone());
        let (source, state) = self.serve(origin, source, sink.half()).await?;
        let stream = KeptStream::Plain(sink.reunite(source));
        Ok(Box::new(KeptConnection { stream, reset: self.reset, state }))
    }

    async fn serve_encrypted(
        self,
        origin: Origin<H::Session>,
        stream: Box<dyn DuplexStream>,
        relocation: Relocation,
    ) -> Ending<H::Session> {
        let (source, mut sink) = tokio::io::split(stream);
        let (source, state) = self.serve(origin, source, &mut sink).await?;
        let stream = KeptStream::Encrypted(source.unsplit(sink), relocation);
        Ok(Box::new(KeptConnection { stream, reset: self.reset, state }))
    }

    /// The sink is only borrowed, so that the socket stays open until the reason for closing it is known.
    async fn serve<R, W>(
        &self,
        origin: Origin<H::Session>,
        source: R,
        sink: &mut W,
    ) -> Result<(R, KeptState<H::Session>), CloseReason>
    where
        R: AsyncRead + Unpin + Send + 'static,
        W: AsyncWrite + Unpin,
    {
        // Set this up front, because a node that shuts down drops this future.
        self.reset.set_wanted(true);
        let connection = self.open(origin, source, sink).with_reset(self.reset.clone());
        let ending = connection.serve_or_keep(self.stopping.clone()).await;
        self.reset.set_wanted(ending.as_ref().err().is_none_or(CloseReason::is_interruption));
        ending
    }

    fn open<R, W>(&self, origin: Origin<H::Session>, source: R, sink: W) -> Connection<H, R, W>
    where
        R: AsyncRead + Unpin + Send + 'static,
        W: AsyncWrite + Unpin,
    {
        let handler = Arc::clone(&self.handler);
        let limits = Arc::clone(&self.limits);
        let reader =
            RequestReader::new(source, Arc::clone(&self.budget), Arc::clone(&limits), handler.frame_bounds())
                .interrupted_by(self.takeover.clone());
        let writer = ResponseWriter::new(sink);
        match origin {
            Origin::Accepted(info) => Connection::new(handler, limits, info, reader, writer),
            Origin::PreviousRole(state) => {
                let KeptState { info, session, bounds, unanswered } = *state;
                let session = handler.reopen(session);
                Connection::with_session(handler, info, session, reader.resuming(bounds, unanswered), writer)
            }
        }
    }
}
