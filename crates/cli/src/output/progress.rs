//! A progress bar on standard error. It appears only on a terminal, and only after a second.

use indicatif::{ProgressBar, ProgressStyle};
use ottla_wire::explain::escape_line;
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

const DELAY: Duration = Duration::from_secs(1);
const REDRAW: Duration = Duration::from_millis(100);

/// The progress of one task. Dropping it erases the bar, so drop it before printing results.
pub(crate) struct Progress {
    done: Arc<AtomicU64>,
    /// The thread that draws. It ends when the sender is dropped.
    painter: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Progress {
    /// Starts a task of `total` bytes. Without a total, the bytes so far and their rate are shown.
    pub(crate) fn bytes(label: &str, total: Option<u64>) -> Progress {
        let done = Arc::<AtomicU64>::default();
        if !io::stderr().is_terminal() {
            return Progress { done, painter: None };
        }
        let bar = total.map_or_else(ProgressBar::no_length, ProgressBar::new);
        let bar = bar.with_style(style(total.is_some())).with_prefix(escape_line(label).into_owned());
        let (stop, stopped) = mpsc::channel();
        let counter = Arc::clone(&done);
        let thread = thread::Builder::new().spawn(move || draw(&bar, &counter, &stopped));
        Progress { done, painter: thread.ok().map(|thread| (stop, thread)) }
    }

    pub(crate) fn advance(&self, bytes: u64) {
        self.done.fetch_add(bytes, Ordering::Relaxed);
    }

    /// The number of bytes done, for code that advances it without knowing this type.
    pub(crate) fn counter(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.done)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.painter.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

fn style(has_total: bool) -> ProgressStyle {
    let template = match has_total {
        true => "{prefix} {wide_bar:.cyan} {bytes} of {total_bytes}, {bytes_per_sec}, {eta} remaining",
        false => "{spinner:.cyan} {prefix}: {bytes}, {bytes_per_sec}, {elapsed}",
    };
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

fn draw(bar: &ProgressBar, done: &AtomicU64, stopped: &Receiver<()>) {
    let mut wait = DELAY;
    while stopped.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
        bar.set_position(done.load(Ordering::Relaxed));
        wait = REDRAW;
    }
    bar.finish_and_clear();
}
