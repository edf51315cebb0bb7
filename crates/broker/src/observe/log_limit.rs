//! Limits the log lines that clients can cause. A client that is refused usually retries at once, so one line for each
//! refusal could fill the disk.

use ottla_sync::Mutex;
use std::time::{Duration, Instant};

const DEFAULT_LINES_PER_WINDOW: u32 = 10;
const WINDOW: Duration = Duration::from_secs(10);

/// The limit of one kind of line.
#[derive(Debug)]
pub(crate) struct LogLimit {
    lines_per_window: u32,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    window_start: Option<Instant>,
    written_in_window: u32,
    /// Lines suppressed since the last one that was written.
    suppressed: u64,
}

impl Default for LogLimit {
    fn default() -> LogLimit {
        LogLimit::new(DEFAULT_LINES_PER_WINDOW)
    }
}

impl LogLimit {
    pub(crate) fn new(lines_per_window: u32) -> LogLimit {
        LogLimit { lines_per_window, state: Mutex::default() }
    }

    /// Whether a line may be written now; if so, how many were suppressed since the last one that was written.
    pub(crate) fn admit(&self, now: Instant) -> Option<u64> {
        let mut state = self.state.lock();
        if state.window_start.is_none_or(|start| now.saturating_duration_since(start) >= WINDOW) {
            state.window_start = Some(now);
            state.written_in_window = 0;
        }
        if state.written_in_window == self.lines_per_window {
            state.suppressed += 1;
            return None;
        }
        state.written_in_window += 1;
        Some(std::mem::take(&mut state.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_ten_lines_and_a_number() {
        let limit = LogLimit::default();
        let start = Instant::now();
        let written = (0..1000).filter(|_| limit.admit(start) == Some(0)).count();
        assert_eq!(written, 10);
        assert_eq!(limit.admit(start + WINDOW), Some(990));
        assert_eq!(limit.admit(start + WINDOW), Some(0));
    }
}
