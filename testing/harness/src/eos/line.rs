//! The lines that the programs of a run write (e2e/exactly-once.md).

use serde::Deserialize;

/// One line that a program wrote to stdout: an event of its history, in the checker's format.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Line {
    pub(crate) process: String,
    /// The number of the operation within its process.
    #[serde(default)]
    pub(crate) op: u64,
    #[serde(flatten)]
    pub(crate) event: Event,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum Event {
    Begin {},
    Read {
        key: String,
        offset: i64,
        value: String,
    },
    Write {
        key: String,
        value: String,
    },
    Ack {
        value: String,
        offset: i64,
    },
    Committed {
        key: String,
        offset: Option<i64>,
    },
    Ends {
        key: String,
        high: i64,
        stable: i64,
    },
    Ending {
        ending: String,
    },
    End {
        outcome: String,
    },
    #[serde(other)]
    Other,
}

/// Reads a line.
pub(crate) fn parse(line: &str) -> Result<Line, String> {
    serde_json::from_str(line).map_err(|e| format!("not a line of the contract: {line:?}: {e}"))
}
