//! A proxy in front of a broker that delays only EndTxn. It shows the best that one slow write per transaction allows.

use ottla_test_support::relay::{self, Direction};
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::Duration;

const END_TXN: [u8; 2] = 26_i16.to_be_bytes();

/// Serves until the process ends, and returns its address.
pub(super) fn start(broker: SocketAddr, delay: Duration) -> io::Result<SocketAddr> {
    relay::start(broker, move |_| {
        let requests = Mutex::new(Vec::new());
        move |direction, chunk: &[u8]| {
            if direction == Direction::Request {
                let mut requests = requests.lock().unwrap_or_else(PoisonError::into_inner);
                requests.extend_from_slice(chunk);
                sleep(delay * take_commits(&mut requests));
            }
        }
    })
}

/// Removes the complete frames, and returns how many of them were EndTxn.
fn take_commits(requests: &mut Vec<u8>) -> u32 {
    let mut commits = 0;
    while let Some((size, rest)) = requests.split_first_chunk()
        && let Some(frame) = rest.get(..u32::from_be_bytes(*size) as usize)
    {
        commits += u32::from(frame.starts_with(&END_TXN));
        requests.drain(..size.len() + frame.len());
    }
    commits
}
