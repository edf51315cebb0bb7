//! The connections of a process to the primary.

use super::address::Address;
use super::connection::Connection;
use super::status::Status;
use ottla_sync::{Condvar, Mutex};
use std::io;

/// Each has connections of its own, so that no read delays a write.
#[derive(Clone, Copy, Debug)]
pub(super) enum Lane {
    Writes,
    Others,
}

/// By lane. A leader has eight slots in flight.
const MAX_CONNECTIONS: [usize; 2] = [8, 4];

pub(super) struct Pool {
    pub(super) address: Address,
    state: Mutex<State>,
    has_room: Condvar,
}

#[derive(Default)]
struct State {
    primary: Option<Status>,
    /// Counts the searches for the primary. Connections from before the last one are not used again.
    generation: u64,
    idle: Vec<Connection>,
    busy: [usize; 2],
}

impl Pool {
    pub(super) fn new(address: Address) -> Pool {
        Pool { address, state: Mutex::default(), has_room: Condvar::new() }
    }

    /// Sends later requests to this server. Returns whether its status is new.
    pub(super) fn set_primary(&self, status: &Status, connection: Connection) -> bool {
        let mut state = self.state.lock();
        state.generation += 1;
        state.idle = vec![connection];
        state.primary.replace(status.clone()).as_ref() != Some(status)
    }

    /// A connection on which `work` fails is closed.
    pub(super) fn with<T>(
        &self,
        lane: Lane,
        work: impl FnOnce(&mut Connection) -> io::Result<T>,
    ) -> io::Result<T> {
        let lane = lane as usize;
        let mut state = self.state.lock();
        while state.busy[lane] == MAX_CONNECTIONS[lane] {
            state = self.has_room.wait(state);
        }
        let server = &self.address.servers[state.primary.as_ref().ok_or(io::ErrorKind::NotConnected)?.index];
        let generation = state.generation;
        let idle = state.idle.pop();
        state.busy[lane] += 1;
        drop(state);

        let connection = idle.map_or_else(|| Connection::open(&self.address, server), Ok);
        let result = connection.and_then(|mut connection| Ok((work(&mut connection)?, connection)));

        let mut state = self.state.lock();
        if state.busy[lane] == MAX_CONNECTIONS[lane] {
            self.has_room.notify_all();
        }
        state.busy[lane] -= 1;
        let (value, connection) = result?;
        if state.generation == generation {
            state.idle.push(connection);
        }
        Ok(value)
    }
}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.address.url)
    }
}
