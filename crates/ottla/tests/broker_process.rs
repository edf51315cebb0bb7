//! `ottla serve` as a child process. Every test that needs one starts it through this module.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(300);

/// A broker that is killed when this is dropped.
pub(crate) struct BrokerProcess {
    pub(crate) child: Child,
    /// The line with its addresses, which it prints when it is ready.
    pub(crate) banner: String,
}

impl BrokerProcess {
    /// Starts a broker, and waits until it is ready.
    pub(crate) fn start(command: &mut Command) -> BrokerProcess {
        let mut broker = BrokerProcess::spawn(command);
        assert!(broker.await_ready(), "{command:?} exited: {}", broker.read_log());
        broker
    }

    /// Starts a broker without waiting for it.
    pub(crate) fn spawn(command: &mut Command) -> BrokerProcess {
        let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        BrokerProcess { child, banner: String::new() }
    }

    /// Waits for the banner. Returns false if the broker exits instead.
    pub(crate) fn await_ready(&mut self) -> bool {
        let output = BufReader::new(self.child.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        // Later lines are read too, so that the broker never blocks on a full pipe.
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
        });
        let banner = lines.recv_timeout(TIMEOUT);
        assert_ne!(banner, Err(RecvTimeoutError::Timeout), "the broker neither starts nor exits");
        self.banner = banner.unwrap_or_default();
        self.banner.starts_with("Ottla serves on ")
    }

    /// The address that follows these words in the banner.
    pub(crate) fn address_after(&self, words: &str) -> String {
        self.banner.split_once(words).unwrap().1.split([',', ' ']).next().unwrap().to_owned()
    }

    /// The port of its first listener, on loopback.
    pub(crate) fn address(&self) -> SocketAddr {
        let port: u16 = self.address_after("serves on ").rsplit_once(':').unwrap().1.parse().unwrap();
        (Ipv4Addr::LOCALHOST, port).into()
    }

    /// Reads standard error to its end. The result is empty unless that is a pipe.
    pub(crate) fn read_log(&mut self) -> String {
        self.child.stderr.take().map(|pipe| io::read_to_string(pipe).unwrap()).unwrap_or_default()
    }

    /// Sends SIGTERM, and waits until the broker exits.
    pub(crate) fn terminate(&mut self) -> ExitStatus {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
        self.await_exit()
    }

    pub(crate) fn await_exit(&mut self) -> ExitStatus {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                return status;
            }
            assert!(Instant::now() < deadline, "the broker does not exit");
            thread::sleep(Duration::from_millis(5));
        }
    }
}

impl Drop for BrokerProcess {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
