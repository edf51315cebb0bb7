//! A relay in front of the store, which delays and counts requests. It does not limit their bytes.

use ottla_harness::process;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::thread::{sleep, spawn};
use std::time::Duration;

/// The prices of Amazon S3 Standard, as in `ottla cost`.
const DOLLARS_PER_GET: f64 = 0.4e-6;
const DOLLARS_PER_PUT: f64 = 5e-6;

#[derive(Default)]
pub(super) struct Relay {
    pub(super) port: u16,
    /// Half of it passes before the store receives a request, and half before the node receives the answer.
    delay_micros: AtomicU64,
    gets: AtomicU32,
    response_bytes: AtomicU64,
    puts: AtomicU32,
    /// Listings and all other requests, which have the price of a PUT.
    others: AtomicU32,
}

impl Relay {
    pub(super) fn start(store_port: u16, delay: Duration) -> io::Result<Arc<Relay>> {
        let listener = TcpListener::bind(process::local(0))?;
        let relay = Arc::new(Relay { port: listener.local_addr()?.port(), ..Relay::default() });
        relay.set_delay(delay);
        let shared = Arc::clone(&relay);
        spawn(move || {
            for node in listener.incoming().flatten() {
                let relay = Arc::clone(&shared);
                spawn(move || relay.serve(&node, &TcpStream::connect(process::local(store_port))?));
            }
        });
        Ok(relay)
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
    fn serve(&self, node: &TcpStream, store: &TcpStream) -> io::Result<()> {
        let is_requesting = AtomicBool::new(false);
        let on_request = |bytes: &[u8]| {
            if !is_requesting.swap(true, SeqCst) {
                let line =
                    String::from_utf8_lossy(bytes.split(|byte| *byte == b'\n').next().unwrap_or(bytes));
                let is_get =
                    (line.starts_with("GET ") || line.starts_with("HEAD ")) && !line.contains("list-type");
                let counter = if is_get {
                    &self.gets
                } else if line.starts_with("PUT ") {
                    &self.puts
                } else {
                    &self.others
                };
                counter.fetch_add(1, SeqCst);
                sleep(Duration::from_micros(self.delay_micros.load(SeqCst) / 2));
            }
        };
        let on_answer = |bytes: &[u8]| {
            self.response_bytes.fetch_add(bytes.len() as u64, SeqCst);
            if is_requesting.swap(false, SeqCst) {
                sleep(Duration::from_micros(self.delay_micros.load(SeqCst) / 2));
            }
        };
        std::thread::scope(|scope| {
            scope.spawn(|| copy(store, node, on_answer));
            copy(node, store, on_request)
        })
    }
}

pub(super) fn copy(mut from: &TcpStream, mut to: &TcpStream, before_write: impl Fn(&[u8])) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = vec![0; 256 << 10];
    while let Ok(len @ 1..) = from.read(&mut buffer) {
        before_write(&buffer[..len]);
        to.write_all(&buffer[..len])?;
    }
    to.shutdown(Shutdown::Write)
}
