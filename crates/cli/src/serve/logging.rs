//! The log of `ottla serve`: lines on standard error, written by a thread of their own.
//!
//! A thread that serves clients never waits for the reader of standard error. It puts its line into a bounded queue;
//! when the queue is full the line is dropped and counted, and [`Logging::report_dropped`] logs how many were dropped.

use crate::output::terminal::{escape_coloured, escape_json, last_output};
use ottla_broker::{AUDIT_TARGET, LogLevels, Loggers};
use ottla_node::BadConfig;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;
use tracing_appender::non_blocking::{ErrorCounter, NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;
use tracing_subscriber::{Registry, fmt, reload};

/// Lines that wait to be written.
const QUEUED_LINES: usize = 1024;
/// How often dropped lines are reported.
const REPORT_EVERY: Duration = Duration::from_secs(1);

/// The form of the lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum LogFormat {
    #[default]
    Text,
    Json,
}

/// The log while the broker runs. Dropping it writes the queued lines, and gives up if standard error is not read.
pub(crate) struct Logging {
    /// The levels of the start.
    levels: LogLevels,
    filter: reload::Handle<Targets, Registry>,
    dropped: Vec<ErrorCounter>,
    writers: Vec<WorkerGuard>,
}

impl Drop for Logging {
    fn drop(&mut self) {
        let writers = std::mem::take(&mut self.writers);
        // It waits for the writer, and prints that it gave up; either can block.
        last_output(move || drop(writers));
    }
}

impl Logging {
    /// Starts to log what `filter` lets through. With `audit_file`, the audit log is appended to it as JSON lines too.
    ///
    /// # Errors
    /// The filter is malformed, or the file cannot be opened.
    pub(crate) fn start(
        filter: &str,
        format: LogFormat,
        audit_file: Option<&Path>,
    ) -> Result<Logging, BadConfig> {
        let mut levels = parse_levels(filter)?;
        if audit_file.is_some() {
            levels.targets.entry(AUDIT_TARGET.to_owned()).or_insert(LevelFilter::INFO);
        }
        let (targets, filter) = reload::Layer::new(targets(&levels));
        let mut logging = Logging { levels, filter, dropped: Vec::new(), writers: Vec::new() };
        let queue = logging.start_writer(io::stderr());
        let lines = match format {
            LogFormat::Text => fmt::layer()
                .with_ansi(io::stderr().is_terminal())
                .with_writer(move || Lines { queue: queue.clone(), escape: line })
                .boxed(),
            LogFormat::Json => fmt::layer()
                .json()
                .flatten_event(true)
                .with_writer(move || Lines { queue: queue.clone(), escape: json_line })
                .boxed(),
        };
        let audit = audit_file.map(open_audit_file).transpose()?.map(|file| {
            let queue = logging.start_writer(file);
            let writer = move || Lines { queue: queue.clone(), escape: json_line };
            let writer = writer.with_filter(|event| event.target() == AUDIT_TARGET);
            fmt::layer().json().flatten_event(true).with_target(false).with_writer(writer)
        });
        tracing_subscriber::registry().with(targets).with(lines).with(audit).init();
        Ok(logging)
    }

    /// Lets the clients of a broker change the levels.
    pub(crate) fn attach(&self, loggers: &Loggers) {
        let filter = self.filter.clone();
        // Reloading fails only if the subscriber is gone, and the global one stays.
        loggers.attach(self.levels.clone(), move |levels| drop(filter.reload(targets(levels))));
    }

    fn start_writer(&mut self, sink: impl Write + Send + 'static) -> NonBlocking {
        let builder = NonBlockingBuilder::default().lossy(true).buffered_lines_limit(QUEUED_LINES);
        let (queue, writer) = builder.thread_name("ottla-log-lines").finish(sink);
        self.dropped.push(queue.error_counter());
        self.writers.push(writer);
        queue
    }

    fn dropped_lines(&self) -> usize {
        self.dropped.iter().map(ErrorCounter::dropped_lines).sum()
    }

    /// Logs every second how many lines were dropped since the last report, if any were. Never returns.
    pub(crate) async fn report_dropped(&self) {
        let mut reported = 0;
        loop {
            tokio::time::sleep(REPORT_EVERY).await;
            let dropped = self.dropped_lines();
            if dropped == reported {
                continue;
            }
            let lines = dropped - reported;
            tracing::warn!(lines, "log lines were dropped: standard error or the audit file was too slow");
            // The report can be dropped itself: then the next one has its lines too.
            if self.dropped_lines() == dropped {
                reported = dropped;
            }
        }
    }
}

fn parse_levels(filter: &str) -> Result<LogLevels, BadConfig> {
    let mut levels = LogLevels { root: LevelFilter::INFO, targets: Default::default() };
    for directive in filter.split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        match directive.split_once('=') {
            Some((target, level)) => drop(levels.targets.insert(target.to_owned(), parse_level(level)?)),
            None => levels.root = parse_level(directive)?,
        }
    }
    Ok(levels)
}

fn parse_level(word: &str) -> Result<LevelFilter, BadConfig> {
    let level = if word.eq_ignore_ascii_case("warning") { "warn" } else { word };
    let why = || {
        format!("'{word}' is not a log level; use error, warn, info, debug, trace or off, or TARGET=LEVEL")
    };
    level.parse().map_err(|_| BadConfig::new("--log", why()))
}

fn targets(levels: &LogLevels) -> Targets {
    Targets::new().with_default(levels.root).with_targets(levels.targets.clone())
}

fn open_audit_file(path: &Path) -> Result<File, BadConfig> {
    let file = File::options().create(true).append(true).mode(0o600).open(path);
    file.map_err(|error| BadConfig::new("--audit-log", format!("{}: {error}", path.display())))
}

/// Takes one event at a time, and queues it as one line without control characters.
struct Lines {
    queue: NonBlocking,
    escape: fn(&[u8]) -> String,
}

impl Write for Lines {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.queue.write_all((self.escape)(event).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.queue.flush()
    }
}

/// An event as one line; only the sequences that set colours stay.
fn line(event: &[u8]) -> String {
    let text = String::from_utf8_lossy(event);
    let text = text.strip_suffix('\n').unwrap_or(&text);
    let mut line = escape_coloured(text).replace('\n', "\\n");
    line.push('\n');
    line
}

/// An event in JSON, with `\u` escapes for the characters that a terminal acts on.
fn json_line(event: &[u8]) -> String {
    escape_json(&String::from_utf8_lossy(event))
}

#[cfg(test)]
mod tests {
    use super::line;

    #[test]
    fn an_event_is_one_line_whatever_a_client_chose() {
        let event = "\u{1b}[32m INFO\u{1b}[0m client=a\n2026 INFO forged \u{202e}\u{1b}]0;x\u{7}\n";
        let expected = "\u{1b}[32m INFO\u{1b}[0m client=a\\n2026 INFO forged \\u{202e}\\u{1b}]0;x\\u{7}\n";
        assert_eq!(line(event.as_bytes()), expected);
        assert_eq!(line(b"a\xff\n"), "a\u{fffd}\n");
    }
}
