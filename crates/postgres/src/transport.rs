//! The socket of a connection. It notes when bytes have last moved, so that a slow transfer differs from a stalled one.

use crate::parameters::Settings;
use crate::server::Server;
use ottla_sync::Mutex;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

/// The options of a TCP socket.
#[derive(Clone, Copy)]
pub(crate) struct SocketOptions {
    pub(crate) keepalive: Option<Keepalive>,
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux has the option"))]
    user_timeout: Option<Duration>,
}

#[derive(Clone, Copy)]
pub(crate) struct Keepalive {
    pub(crate) idle: Duration,
    interval: Duration,
    count: u32,
}

impl SocketOptions {
    /// The system's default is to probe after two hours. NAT gateways forget a connection after a few minutes.
    pub(crate) fn new(settings: &Settings) -> io::Result<SocketOptions> {
        let count = settings.number("keepalives_count")?.or(settings.number("keepalives_retries")?);
        let keepalive = Keepalive {
            idle: settings.duration("keepalives_idle", SECOND)?.unwrap_or(30 * SECOND),
            interval: settings.duration("keepalives_interval", SECOND)?.unwrap_or(10 * SECOND),
            count: count.filter(|count| *count > 0).map_or(3, i32::unsigned_abs),
        };
        Ok(SocketOptions {
            keepalive: (settings.number("keepalives")? != Some(0)).then_some(keepalive),
            user_timeout: settings.duration("tcp_user_timeout", Duration::from_millis(1))?,
        })
    }

    fn apply(&self, stream: &TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let socket = SockRef::from(stream);
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(self.user_timeout)?;
        let Some(Keepalive { idle, interval, count }) = self.keepalive else { return Ok(()) };
        socket.set_tcp_keepalive(
            &TcpKeepalive::new().with_time(idle).with_interval(interval).with_retries(count),
        )
    }
}

/// The other end of a connection. A cancellation must reach the same one, whatever the name resolves to by then.
#[derive(Clone)]
pub(crate) enum Peer {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

/// When bytes have last moved on a socket.
#[derive(Clone)]
pub(crate) struct Activity(Arc<Mutex<Instant>>);

impl Activity {
    fn new() -> Activity {
        Activity(Arc::new(Mutex::new(Instant::now())))
    }

    pub(crate) fn last(&self) -> Instant {
        *self.0.lock()
    }

    pub(crate) fn note(&self) {
        *self.0.lock() = Instant::now();
    }
}

pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

pub(crate) struct Transport {
    socket: Box<dyn Socket>,
    pub(crate) activity: Activity,
    /// A shutdown sends nothing, and waits until the other end closes the connection.
    pub(crate) awaits_close: bool,
}

impl Transport {
    pub(crate) async fn connect(server: &Server, options: SocketOptions) -> io::Result<(Transport, Peer)> {
        let (socket, peer): (Box<dyn Socket>, Peer) = if server.is_unix_socket() {
            let path = Path::new(&server.host).join(format!(".s.PGSQL.{}", server.port));
            (Box::new(UnixStream::connect(&path).await?), Peer::Unix(path))
        } else {
            let stream = match server.ip {
                Some(ip) => TcpStream::connect((ip, server.port)).await?,
                None => TcpStream::connect((server.host.as_str(), server.port)).await?,
            };
            options.apply(&stream)?;
            let peer = Peer::Tcp(stream.peer_addr()?);
            (Box::new(stream), peer)
        };
        Ok((Transport { socket, activity: Activity::new(), awaits_close: false }, peer))
    }

    /// A connection for a CancelRequest. PgBouncer 1.18 crashes if the client closes it first.
    pub(crate) async fn for_cancellation(peer: &Peer) -> io::Result<Transport> {
        let socket: Box<dyn Socket> = match peer {
            Peer::Tcp(address) => Box::new(TcpStream::connect(address).await?),
            Peer::Unix(path) => Box::new(UnixStream::connect(path).await?),
        };
        Ok(Transport { socket, activity: Activity::new(), awaits_close: true })
    }
}

impl AsyncRead for Transport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.socket).poll_read(cx, buf));
        self.activity.note();
        Poll::Ready(read)
    }
}

impl AsyncWrite for Transport {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.socket).poll_write(cx, buf));
        self.activity.note();
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.awaits_close {
            return Pin::new(&mut self.socket).poll_shutdown(cx);
        }
        loop {
            let mut bytes = [0; 512];
            let mut ignored = ReadBuf::new(&mut bytes);
            let read = ready!(Pin::new(&mut self.socket).poll_read(cx, &mut ignored));
            if read.is_err() || ignored.filled().is_empty() {
                return Poll::Ready(Ok(()));
            }
        }
    }
}
