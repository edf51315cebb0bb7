//! The TLS handshake of a new connection (S-31).
//!
//! Handshakes run on threads of their own, so private key operations do not delay other connections. A handshake holds
//! up to 64 KiB of its client's messages, so it needs one of [`SLOTS`] slots. A connection takes a slot when its first
//! byte has arrived. While connections wait for a slot, slow handshakes are ended early.

use super::read_ahead::{BUFFERS, ReadAheadSocket};
use super::request_reader::HANDSHAKE_RECORD;
use super::reset::Reset;
use super::takeover::Relocation;
use crate::security::crypto::{ListenerTls, TlsConnection};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Time from the start of a connection to the end of its handshake.
const DEADLINE: Duration = Duration::from_secs(10);
/// Handshakes in progress, of all listeners together.
const SLOTS: usize = 512;
/// Time that a handshake may hold its slot while no slot is free.
const CONTENDED_DEADLINE: Duration = Duration::from_secs(2);
/// Time that a connection waits for a slot. The queue that a burst of connections leaves is gone after it.
const SLOT_WAIT: Duration = Duration::from_secs(3);

/// Why a connection has no TLS session.
#[derive(Debug, Error)]
pub(crate) enum HandshakeError {
    /// Health checks of load balancers do this.
    #[error("the client closed the connection before sending anything")]
    HungUp,
    #[error("this listener uses TLS, but the client does not: check its security.protocol")]
    NotTls,
    #[error("the TLS handshake took more than {} s", DEADLINE.as_secs())]
    Timeout,
    #[error("the TLS handshake was aborted because {SLOTS} handshakes are in progress")]
    Overload,
    #[error("the TLS handshake failed: {0}")]
    Io(#[from] io::Error),
}

/// The threads of handshakes. They end when this is dropped.
#[derive(Debug)]
pub(crate) struct HandshakeThread {
    runtime: Option<Runtime>,
    handle: Handle,
    slots: Arc<Semaphore>,
    read_buffers: Arc<Semaphore>,
}

impl HandshakeThread {
    /// Starts the threads.
    ///
    /// # Errors
    /// The system refuses a thread.
    pub(crate) fn start(threads: usize) -> io::Result<HandshakeThread> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .thread_name("ottla-tls")
            .enable_time()
            .build()?;
        Ok(HandshakeThread {
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
            slots: Arc::new(Semaphore::new(SLOTS)),
            read_buffers: Arc::new(Semaphore::new(BUFFERS)),
        })
    }

    /// Runs the handshakes of one listener on these threads.
    pub(crate) fn handshakes(&self, tls: Arc<dyn ListenerTls>) -> TlsHandshakes {
        TlsHandshakes {
            tls,
            thread: self.handle.clone(),
            slots: Arc::clone(&self.slots),
            read_buffers: Arc::clone(&self.read_buffers),
        }
    }
}

impl Drop for HandshakeThread {
    fn drop(&mut self) {
        // A runtime may not be dropped inside another one in the usual way.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// How new connections of a listener with TLS are accepted.
#[derive(Clone, Debug)]
pub(crate) struct TlsHandshakes {
    tls: Arc<dyn ListenerTls>,
    thread: Handle,
    slots: Arc<Semaphore>,
    read_buffers: Arc<Semaphore>,
}

impl TlsHandshakes {
    /// Makes the handshake. If TLS refuses the client, the client has received the alert that says why (S-29).
    pub(crate) async fn accept(&self, stream: TcpStream) -> Result<TlsConnection, HandshakeError> {
        self.accept_client(stream, Reset::default(), Relocation::default()).await
    }

    /// The same, for a socket whose closing `reset` decides, and which `relocation` can move to another runtime.
    pub(super) async fn accept_client(
        &self,
        stream: TcpStream,
        reset: Reset,
        relocation: Relocation,
    ) -> Result<TlsConnection, HandshakeError> {
        let deadline = Instant::now() + DEADLINE;
        let mut first = [0];
        let peeked =
            timeout_at(deadline, stream.peek(&mut first)).await.map_err(|_| HandshakeError::Timeout)?;
        if !matches!(peeked, Ok(1)) {
            return Err(HandshakeError::HungUp);
        }
        let _slot = timeout(SLOT_WAIT, self.slots.acquire()).await.map_err(|_| HandshakeError::Overload)?;
        let stream = ReadAheadSocket::new(stream, reset, relocation, Arc::clone(&self.read_buffers));
        match self.thread.spawn(self.clone().negotiate(stream, deadline)).await.map_err(io::Error::other)? {
            Err(_) if first != [HANDSHAKE_RECORD] => Err(HandshakeError::NotTls),
            result => result,
        }
    }

    async fn negotiate(
        self,
        stream: ReadAheadSocket,
        deadline: Instant,
    ) -> Result<TlsConnection, HandshakeError> {
        tokio::select! {
            biased;
            accepted = timeout_at(deadline, self.tls.accept(Box::new(stream))) => {
                Ok(accepted.map_err(|_| HandshakeError::Timeout)??)
            }
            () = self.contended() => Err(HandshakeError::Overload),
        }
    }

    /// Waits until a handshake has to release its slot for another one.
    async fn contended(&self) {
        sleep(CONTENDED_DEADLINE).await;
        while self.slots.available_permits() > 0 {
            sleep(CONTENDED_DEADLINE / 8).await;
        }
    }
}
