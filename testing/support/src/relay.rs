//! A TCP relay with a hook for each chunk, which can delay it, count it, or cut its connection.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread::spawn;

/// The most bytes that a hook sees at once.
const CHUNK_BYTES: usize = 1 << 20;

/// Where a chunk is going.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// To the server.
    Request,
    /// To the client.
    Response,
}

/// A client's connection, and its twin to the server.
#[derive(Debug)]
pub struct Link {
    client: TcpStream,
    server: TcpStream,
    has_ended: AtomicBool,
}

impl Link {
    /// Closes both connections. A chunk that a hook is holding is lost.
    pub fn cut(&self) {
        self.has_ended.store(true, SeqCst);
        // Either side may have closed already.
        let _ = self.client.shutdown(Shutdown::Both);
        let _ = self.server.shutdown(Shutdown::Both);
    }

    /// Whether neither side has closed, and the link was not cut.
    pub fn is_open(&self) -> bool {
        !self.has_ended.load(SeqCst)
    }

    /// A chunk that was held back still arrives, even if its sender has given up.
    fn copy(&self, direction: Direction, hook: &impl Fn(Direction, &[u8])) -> io::Result<()> {
        let (mut from, mut to) = match direction {
            Direction::Request => (&self.client, &self.server),
            Direction::Response => (&self.server, &self.client),
        };
        to.set_nodelay(true)?;
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(len @ 1..) = from.read(&mut buffer) {
            hook(direction, &buffer[..len]);
            if to.write_all(&buffer[..len]).is_err() {
                break;
            }
        }
        self.has_ended.store(true, SeqCst);
        to.shutdown(Shutdown::Write)
    }
}

/// Relays connections to `server` until the process ends, and returns its own address on 127.0.0.1. Each connection
/// gets a hook from `new_hook`, which runs before each chunk is passed on. While the server is away, clients are
/// closed.
///
/// # Errors
/// The system has no free port.
pub fn start<H>(
    server: SocketAddr,
    new_hook: impl Fn(&Arc<Link>) -> H + Send + 'static,
) -> io::Result<SocketAddr>
where
    H: Fn(Direction, &[u8]) + Send + Sync + 'static,
{
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(server) else { continue };
            let link = Arc::new(Link { client, server, has_ended: AtomicBool::new(false) });
            let hook = Arc::new(new_hook(&link));
            for direction in [Direction::Request, Direction::Response] {
                let (link, hook) = (Arc::clone(&link), Arc::clone(&hook));
                spawn(move || link.copy(direction, &*hook));
            }
        }
    });
    Ok(address)
}
