//! The connections of a process to the primary. If the server refuses a new one, requests share the open ones.

use super::replication::Standby;
use super::sql::Namespace;
use super::status::Status;
use ottla_postgres::{Address, Connection};
use ottla_sync::{Condvar, Mutex};
use std::io;
use std::time::{Duration, Instant};

/// Each has connections of its own, so that no read delays a write.
#[derive(Clone, Copy, Debug)]
pub(super) enum Lane {
    Writes,
    Others,
}

/// By lane. A leader has eight slots in flight.
const MAX_CONNECTIONS: [usize; 2] = [8, 4];
/// After a refusal, the pool does not grow for this long.
const REFUSAL_PAUSE: Duration = Duration::from_secs(10);

pub(super) struct Pool {
    pub(super) address: Address,
    pub(super) standby: Standby,
    state: Mutex<State>,
    has_room: Condvar,
}

#[derive(Default)]
struct State {
    primary: Option<Status>,
    /// Counts the new connections to a primary. Those from before the last one are not used again.
    generation: u64,
    idle: Vec<Connection>,
    /// The requests that have a connection, or open one.
    busy: [usize; 2],
    /// Those of them that have one.
    in_use: usize,
    waiting: usize,
    last_refusal: Option<Instant>,
}

impl State {
    fn must_wait(&self, lane: usize) -> bool {
        let may_grow =
            self.in_use == 0 || self.last_refusal.is_none_or(|time| time.elapsed() >= REFUSAL_PAUSE);
        self.busy[lane] == MAX_CONNECTIONS[lane] || (self.idle.is_empty() && !may_grow)
    }
}

impl Pool {
    pub(super) fn new(address: Address, standby: Standby) -> Pool {
        Pool { address, standby, state: Mutex::default(), has_room: Condvar::new() }
    }

    pub(super) fn namespace(&self, id: u64, schema: &str) -> Namespace {
        Namespace::new(id, schema, self.standby)
    }

    /// Sends later requests to this server. Returns whether its status is new. A new connection replaces all others,
    /// which may have died unnoticed; one from [`Pool::take_idle`] does not.
    pub(super) fn set_primary(&self, status: &Status, connection: Connection, is_new: bool) -> bool {
        let mut state = self.state.lock();
        if is_new {
            state.generation += 1;
            state.idle.clear();
            state.last_refusal = None;
        }
        state.idle.push(connection);
        self.has_room.notify_all();
        state.primary.replace(status.clone()).as_ref() != Some(status)
    }

    /// An open connection to a server, if that is the primary.
    pub(super) fn take_idle(&self, index: usize) -> Option<Connection> {
        let mut state = self.state.lock();
        state.primary.as_ref().filter(|primary| primary.index == index)?;
        state.idle.pop()
    }

    /// A connection on which `work` fails is closed.
    pub(super) fn with<T>(
        &self,
        lane: Lane,
        work: impl FnOnce(&mut Connection) -> io::Result<T>,
    ) -> io::Result<T> {
        let lane = lane as usize;
        let (mut connection, generation) = self.acquire(lane)?;
        let result = work(&mut connection);
        let mut state = self.state.lock();
        state.in_use -= 1;
        if result.is_ok() && state.generation == generation {
            state.idle.push(connection);
        }
        self.leave(&mut state, lane);
        result
    }

    fn acquire(&self, lane: usize) -> io::Result<(Connection, u64)> {
        let mut state = self.state.lock();
        loop {
            state.waiting += 1;
            while state.must_wait(lane) {
                state = self.has_room.wait(state);
            }
            state.waiting -= 1;
            let server =
                &self.address.servers[state.primary.as_ref().ok_or(io::ErrorKind::NotConnected)?.index];
            let generation = state.generation;
            state.busy[lane] += 1;
            let connection = match state.idle.pop() {
                Some(idle) => Ok(idle),
                None => {
                    drop(state);
                    let opened = Connection::open(&self.address, server);
                    state = self.state.lock();
                    opened
                }
            };
            let error = match connection {
                Ok(connection) => {
                    state.in_use += 1;
                    return Ok((connection, generation));
                }
                Err(error) => error,
            };
            self.leave(&mut state, lane);
            let open = state.in_use + state.idle.len();
            if open == 0 {
                return Err(error);
            }
            if state.last_refusal.replace(Instant::now()).is_none_or(|time| time.elapsed() >= REFUSAL_PAUSE) {
                tracing::warn!(
                    %error,
                    %server,
                    open,
                    "the WAL refused an additional connection; continuing with the open ones"
                );
            }
        }
    }

    fn leave(&self, state: &mut State, lane: usize) {
        state.busy[lane] -= 1;
        if state.waiting > 0 {
            self.has_room.notify_all();
        }
    }
}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.address.url)
    }
}
