//! A relay in front of the store, which delays and counts requests. It does not limit their bytes.

use ottla_harness::process;
use ottla_test_support::relay::{self, Direction};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::thread::sleep;
use std::time::Duration;

/// The prices of Amazon S3 Standard, as in `ottla cost`.
const DOLLARS_PER_GET: f64 = 0.4e-6;
const DOLLARS_PER_PUT: f64 = 5e-6;

#[derive(Default)]
pub(super) struct Relay {
    /// Half of it passes before the store receives a request, and half before the node receives the answer.
    delay_micros: AtomicU64,
    gets: AtomicU32,
    response_bytes: AtomicU64,
    puts: AtomicU32,
    /// Listings and all other requests, which have the price of a PUT.
    others: AtomicU32,
}

impl Relay {
    /// Also returns the relay's port.
    pub(super) fn start(store_port: u16, delay: Duration) -> io::Result<(Arc<Relay>, u16)> {
        let relay = Arc::<Relay>::default();
        relay.set_delay(delay);
        let shared = Arc::clone(&relay);
        let address = relay::start(process::local(store_port), move |_| {
            let (relay, is_requesting) = (Arc::clone(&shared), AtomicBool::new(false));
            move |direction, chunk: &[u8]| relay.pass(direction, chunk, &is_requesting)
        })?;
        Ok((relay, address.port()))
    }

    pub(super) fn set_delay(&self, delay: Duration) {
        self.delay_micros.store(delay.as_micros() as u64, SeqCst);
    }

    /// The GETs so far, and the bytes of all responses.
    pub(super) fn downloads(&self) -> (u32, u64) {
        (self.gets.load(SeqCst), self.response_bytes.load(SeqCst))
    }

    /// The PUTs so far.
    pub(super) fn puts(&self) -> u32 {
        self.puts.load(SeqCst)
    }

    /// The price of all requests so far.
    pub(super) fn dollars(&self) -> f64 {
        f64::from(self.gets.load(SeqCst)) * DOLLARS_PER_GET
            + f64::from(self.puts() + self.others.load(SeqCst)) * DOLLARS_PER_PUT
    }

    /// In HTTP/1.1, requests and answers alternate. So each begins where the direction changes.
    fn pass(&self, direction: Direction, chunk: &[u8], is_requesting: &AtomicBool) {
        let is_request = direction == Direction::Request;
        if !is_request {
            self.response_bytes.fetch_add(chunk.len() as u64, SeqCst);
        }
        if is_requesting.swap(is_request, SeqCst) == is_request {
            return;
        }
        if is_request {
            self.counter_of(chunk).fetch_add(1, SeqCst);
        }
        sleep(Duration::from_micros(self.delay_micros.load(SeqCst) / 2));
    }

    fn counter_of(&self, request: &[u8]) -> &AtomicU32 {
        let line = String::from_utf8_lossy(request.split(|byte| *byte == b'\n').next().unwrap_or(request));
        match line.split(' ').next() {
            Some("GET" | "HEAD") if !line.contains("list-type") => &self.gets,
            Some("PUT") => &self.puts,
            _ => &self.others,
        }
    }
}
