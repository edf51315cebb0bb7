//! CPU time and disk writes of processes, as Linux counts them.

use std::fs;

/// Seconds of CPU that a process has used with all its threads; 0 without a process id.
pub(crate) fn cpu(process: u32) -> f64 {
    if process == 0 { 0.0 } else { read(&process.to_string()).unwrap_or(0.0) }
}

/// Seconds of CPU of this program.
pub(crate) fn own() -> f64 {
    read("self").unwrap_or(0.0)
}

fn read(process: &str) -> Option<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The name, in brackets, may hold blanks; user and system time are the 12th and 13th word behind it, in hundredths.
    let mut words = stat.rsplit(')').next()?.split_whitespace().skip(11);
    let mut ticks = || words.next()?.parse::<f64>().ok();
    Some((ticks()? + ticks()?) / 100.0)
}

/// Bytes that a process has sent to the disk, or has left in the page cache for it.
fn written_bytes(process: u32) -> Option<u64> {
    let io = fs::read_to_string(format!("/proc/{process}/io")).ok()?;
    io.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok())
}

/// The CPU time that broker and client had used at a moment.
pub(crate) struct Mark {
    process: u32,
    broker: f64,
    client: f64,
    written_bytes: Option<u64>,
}

impl Mark {
    pub(crate) fn now(process: u32) -> Mark {
        Mark { process, broker: cpu(process), client: own(), written_bytes: written_bytes(process) }
    }

    /// What was used since, as a part of a line of figures.
    pub(crate) fn figures(&self) -> String {
        let written = written_bytes(self.process).zip(self.written_bytes);
        let written = written.map_or(String::new(), |(now, then)| format!(" written={}", now - then));
        format!(
            "broker_cpu={:.3} client_cpu={:.3}{written}",
            cpu(self.process) - self.broker,
            own() - self.client
        )
    }
}
