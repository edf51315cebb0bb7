//! A client program that outlasts a measurement. It reads requests and writes answers, one a line.

use ottla_harness::process::Guard;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

pub(super) struct Worker {
    pub(super) guard: Guard,
    lines: Receiver<String>,
}

impl Worker {
    pub(super) fn start(command: &mut Command) -> Result<Worker, String> {
        let mut guard = Guard::start(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let stdout = BufReader::new(guard.child().stdout.take().ok_or("the client has no output")?);
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Ok(Worker { guard, lines })
    }

    /// Writes a line, and returns the next line that begins with `answer`.
    pub(super) fn ask(&mut self, request: &str, answer: &str, limit: Duration) -> Result<String, String> {
        self.send(request)?;
        self.receive(answer, limit)
    }

    pub(super) fn send(&mut self, request: &str) -> Result<(), String> {
        let stdin = self.guard.child().stdin.as_mut().ok_or("the client has no input")?;
        writeln!(stdin, "{request}").map_err(|e| format!("the client has ended: {e}"))
    }

    pub(super) fn receive(&self, answer: &str, limit: Duration) -> Result<String, String> {
        let deadline = Instant::now() + limit;
        loop {
            let line = self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            match line.map_err(|e| format!("the client does not answer: {e}"))? {
                line if line.starts_with(answer) => return Ok(line),
                line if line.starts_with("error ") => return Err(line),
                _ => {}
            }
        }
    }
}
