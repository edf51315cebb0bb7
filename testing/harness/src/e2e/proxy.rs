//! A TCP proxy between clients and broker that can lose an answer or cut every connection when a client program asks
//! for it. Its control port takes one word a line: `lose`, `drop`, `hits`; e2e/README.md says what they do.

use ottla_test_support::relay::{self, Direction, Link};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

/// A running proxy; its threads end with the process.
pub(crate) struct Proxy {
    /// Where clients connect.
    pub(crate) port: u16,
    /// Where client programs send control words.
    pub(crate) control: u16,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    connections: Mutex<Vec<Arc<Connection>>>,
    /// Answers swallowed so far.
    hits: AtomicUsize,
}

struct Connection {
    link: Arc<Link>,
    /// Whether the next answer is to be swallowed.
    armed: AtomicBool,
}

impl State {
    fn open_connections(&self) -> MutexGuard<'_, Vec<Arc<Connection>>> {
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        connections.retain(|connection| connection.link.is_open());
        connections
    }

    /// Calls `act` on each connection that is open now and returns how many there were.
    fn each(&self, act: impl Fn(&Connection)) -> usize {
        let connections = self.open_connections();
        connections.iter().for_each(|connection| act(connection));
        connections.len()
    }

    fn obey(&self, word: &str) -> String {
        match word {
            "lose" => format!("armed {}", self.each(|one| one.armed.store(true, Ordering::SeqCst))),
            "drop" => format!("dropped {}", self.each(|one| one.link.cut())),
            "hits" => format!("hits {}", self.hits.load(Ordering::SeqCst)),
            other => format!("unknown word {other}"),
        }
    }
}

impl Proxy {
    /// Listens on two free ports; connections to the first are passed to `broker`.
    pub(crate) fn start(broker: SocketAddr) -> Result<Proxy, String> {
        let control = listen()?;
        let state = Arc::new(State::default());
        let proxy = Proxy {
            port: start_relay(&state, broker)?,
            control: port_of(&control)?,
            state: Arc::clone(&state),
        };
        thread::spawn(move || {
            for stream in control.incoming().flatten() {
                let state = Arc::clone(&state);
                thread::spawn(move || serve_control(&state, stream));
            }
        });
        Ok(proxy)
    }

    /// Returns the port for another broker of the cluster. Control words apply to the connections of all brokers.
    pub(crate) fn add(&self, broker: SocketAddr) -> Result<u16, String> {
        start_relay(&self.state, broker)
    }
}

fn start_relay(state: &Arc<State>, broker: SocketAddr) -> Result<u16, String> {
    let state = Arc::clone(state);
    let address = relay::start(broker, move |link| {
        let connection = Arc::new(Connection { link: Arc::clone(link), armed: AtomicBool::new(false) });
        state.open_connections().push(Arc::clone(&connection));
        let state = Arc::clone(&state);
        move |direction, _: &[u8]| {
            if direction == Direction::Response && connection.armed.swap(false, Ordering::SeqCst) {
                state.hits.fetch_add(1, Ordering::SeqCst);
                connection.link.cut();
            }
        }
    });
    address.map(|address| address.port()).map_err(|e| format!("the proxy cannot listen: {e}"))
}

fn listen() -> Result<TcpListener, String> {
    TcpListener::bind(("127.0.0.1", 0)).map_err(|e| format!("the proxy cannot listen: {e}"))
}

fn port_of(listener: &TcpListener) -> Result<u16, String> {
    let address = listener.local_addr().map_err(|e| format!("the proxy cannot listen: {e}"))?;
    Ok(address.port())
}

fn serve_control(state: &State, mut stream: TcpStream) {
    let Ok(input) = stream.try_clone() else {
        return;
    };
    for line in BufReader::new(input).lines().map_while(Result::ok) {
        let answer = state.obey(line.trim());
        if writeln!(stream, "{answer}").is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn an_armed_connection_loses_its_next_answer_after_the_request_arrived() {
        let broker = listen().unwrap();
        let address = broker.local_addr().unwrap();
        let proxy = Proxy::start(address).unwrap();
        let mut client = TcpStream::connect(("127.0.0.1", proxy.port)).unwrap();
        let (mut peer, _) = broker.accept().unwrap();
        let control = TcpStream::connect(("127.0.0.1", proxy.control)).unwrap();
        let mut answers = BufReader::new(control.try_clone().unwrap()).lines();
        let mut say = |word: &str| {
            writeln!(&control, "{word}").unwrap();
            answers.next().unwrap().unwrap()
        };
        // The relay lists a connection before it passes its first byte on.
        client.write_all(b"h").unwrap();
        peer.read_exact(&mut [0]).unwrap();
        assert_eq!(say("lose"), "armed 1");
        client.write_all(b"q").unwrap();
        let mut byte = [0];
        peer.read_exact(&mut byte).unwrap();
        peer.write_all(b"a").unwrap();
        assert!(!matches!(client.read(&mut byte), Ok(n) if n > 0));
        assert_eq!(say("hits"), "hits 1");
        assert_eq!(say("drop"), "dropped 0");
    }
}
