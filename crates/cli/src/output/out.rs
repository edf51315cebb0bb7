//! Standard output: lines, aligned tables, JSON.

use super::terminal::{escape_coloured, escape_json};
use clap::builder::styling::{AnsiColor, Style};
use clap::{Args, ValueEnum};
use ottla_wire::explain::{escape_line, escape_lines};
use serde_json::Value;
use std::borrow::Cow;
use std::env;
use std::io::{self, BufWriter, IsTerminal, Write};
use unicode_width::UnicodeWidthStr;

/// What a pipe holds on Linux.
const BUFFER_BYTES: usize = 64 << 10;

/// The flags that choose between text and JSON.
#[derive(Args)]
pub(crate) struct OutputFlags {
    /// Output format: text, or JSON for scripts.
    #[arg(short, long, global = true, value_enum, default_value_t = Output::Text, help_heading = "Output")]
    output: Output,
    /// Same as --output json.
    #[arg(long, global = true, help_heading = "Output")]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    /// Aligned text.
    Text,
    /// JSON: one document, or one object per line for a stream of records or frames.
    Json,
}

impl OutputFlags {
    pub(crate) fn is_json(&self) -> bool {
        self.json || self.output == Output::Json
    }
}

/// Whether standard output gets colours: on a terminal or with CLICOLOR_FORCE, and never with NO_COLOR.
pub(crate) fn wants_colour() -> bool {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    let is_capable = io::stdout().is_terminal() && variable("TERM").is_none_or(|name| name != "dumb");
    variable("NO_COLOR").is_none()
        && (is_capable || variable("CLICOLOR_FORCE").is_some_and(|value| value != "0"))
}

/// The output of a command. If the reader closes it, as `head` does, further output is discarded: the command completes
/// its work, and its exit status is that of the work.
pub(crate) struct Out {
    to: BufWriter<Destination>,
}

struct Destination {
    reports_closing: bool,
    is_closed: bool,
}

impl Destination {
    /// Runs an operation on standard output. After the reader has closed it, the result is `discarded`.
    fn attempt<T>(&mut self, discarded: T, operation: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        if self.is_closed {
            return Ok(discarded);
        }
        match operation() {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe && !self.reports_closing => {
                self.is_closed = true;
                Ok(discarded)
            }
            result => result,
        }
    }
}

impl Write for Destination {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.attempt(bytes.len(), || io::stdout().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.attempt((), || io::stdout().flush())
    }
}

impl Out {
    pub(crate) fn stdout() -> Out {
        Out {
            to: BufWriter::with_capacity(
                BUFFER_BYTES,
                Destination { reports_closing: false, is_closed: false },
            ),
        }
    }

    /// Makes printing fail when the reader has closed the output, which ends the command without a message. This is for
    /// commands whose work is to print a stream.
    pub(crate) fn fail_when_closed(&mut self) {
        self.to.get_mut().reports_closing = true;
    }

    /// Prints one line, control characters escaped.
    pub(crate) fn line(&mut self, text: impl AsRef<str>) -> io::Result<()> {
        writeln!(self.to, "{}", escape_line(text.as_ref()))
    }

    /// Prints text with its own line ends, other control characters escaped. Line ends in values must be escaped
    /// already.
    pub(crate) fn text(&mut self, text: &str) -> io::Result<()> {
        self.to.write_all(escape_lines(text).as_bytes())
    }

    /// As [`Out::text`], but colours stay too.
    pub(crate) fn coloured(&mut self, text: &str) -> io::Result<()> {
        self.to.write_all(escape_coloured(text).as_bytes())
    }

    /// Prints bytes as they are: for files and programs, not for terminals.
    pub(crate) fn raw(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.to.write_all(bytes)
    }

    /// Prints a JSON document, indented.
    pub(crate) fn json(&mut self, value: &Value) -> io::Result<()> {
        let text = serde_json::to_string_pretty(value)?;
        writeln!(self.to, "{}", escape_json(&text))
    }

    /// Prints a JSON document as one line.
    pub(crate) fn json_line(&mut self, value: &Value) -> io::Result<()> {
        self.json_text(&value.to_string())
    }

    /// Prints text that is JSON, and a line end.
    pub(crate) fn json_text(&mut self, text: &str) -> io::Result<()> {
        writeln!(self.to, "{}", escape_json(text))
    }

    /// Prints rows below their headings, columns aligned.
    pub(crate) fn table(&mut self, headings: &[&str], rows: &[Vec<String>]) -> io::Result<()> {
        self.to.write_all(styled_table(headings, rows, wants_colour()).as_bytes())
    }

    /// Prints objects as a JSON array, or the fields named in `columns` as a table.
    pub(crate) fn objects(&mut self, json: bool, columns: &[&str], objects: &[Value]) -> io::Result<()> {
        if json {
            return self.json(&Value::from(objects));
        }
        let headings: Vec<String> = columns.iter().map(|key| key.to_uppercase().replace('_', "-")).collect();
        let rows = objects.iter().map(|object| columns.iter().map(|key| cell(&object[key])).collect());
        self.table(&headings.iter().map(String::as_str).collect::<Vec<_>>(), &rows.collect::<Vec<_>>())
    }

    /// Flushes the output.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// A wider cell shifts the rest of its row. It does not widen its column, which would pad every other row.
const MAX_COLUMN_WIDTH: usize = 120;

/// Formats a table: numbers right-aligned, other cells left-aligned, no blanks at line ends, control characters
/// escaped.
pub(crate) fn table(headings: &[&str], rows: &[Vec<String>]) -> String {
    styled_table(headings, rows, false)
}

fn styled_table(headings: &[&str], rows: &[Vec<String>], colour: bool) -> String {
    let rows: Vec<Vec<Cow<'_, str>>> =
        rows.iter().map(|row| row.iter().map(|cell| escape_line(cell)).collect()).collect();
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.width());
        cells.filter(|width| *width <= MAX_COLUMN_WIDTH).chain([headings[column].len()]).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..headings.len()).map(width).collect();
    let numeric = |column: usize| {
        let mut cells = rows.iter().filter_map(|row| row.get(column)).filter(|cell| **cell != "-").peekable();
        cells.peek().is_some() && cells.all(|cell| cell.parse().is_ok_and(f64::is_finite))
    };
    let numeric: Vec<bool> = (0..headings.len()).map(numeric).collect();
    let mut text = String::new();
    let headings: Vec<Cow<'_, str>> = headings.iter().map(|heading| (*heading).into()).collect();
    for (line, row) in std::iter::once(&headings).chain(&rows).enumerate() {
        let cells = row.iter().zip(&widths).enumerate().map(|(column, (cell, width))| {
            let style = match line {
                _ if !colour || cell.is_empty() => Style::new(),
                0 => Style::new().bold(),
                _ => cell_style(&headings[column], cell),
            };
            let padding = " ".repeat(width.saturating_sub(cell.width()));
            match numeric[column] {
                true => format!("{padding}{style}{cell}{style:#}"),
                false => format!("{style}{cell}{style:#}{padding}"),
            }
        });
        text.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        text.push('\n');
    }
    text
}

fn cell_style(heading: &str, cell: &str) -> Style {
    match (heading, cell) {
        (_, "-") | ("STATE", "Empty") | ("SOURCE", "default") => Style::new().dimmed(),
        ("STATE", "Stable" | "CompleteCommit" | "live") | ("LAG", "0") | ("PERMISSION", "ALLOW") => {
            AnsiColor::Green.on_default()
        }
        ("STATE", "Dead" | "CompleteAbort" | "unreachable") | ("PERMISSION", "DENY") => {
            AnsiColor::Red.on_default()
        }
        ("STATE" | "LAG", _) => AnsiColor::Yellow.on_default(),
        _ => Style::new(),
    }
}

/// A JSON value as the cell of a table; null is a dash.
pub(crate) fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// A count with its noun, which gets an `s` unless the count is 1.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Numbers separated by commas.
pub(crate) fn numbers(numbers: &[i32]) -> String {
    numbers.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::{escape_json, table};
    use serde_json::{Value, json};

    #[test]
    fn json_stays_what_it_is_and_has_nothing_that_a_terminal_acts_on() {
        let value = json!({ "\u{9b}a": ["\u{202e}x\u{7f}", "\u{1b}\n", "é漢😀"] });
        let text = escape_json(&serde_json::to_string_pretty(&value).unwrap());
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
        assert!(!text.chars().any(|c| c != '\n' && ottla_wire::explain::is_unprintable(c)), "{text:?}");
        assert!(text.contains("é漢😀"), "{text}");
    }

    #[test]
    fn a_cell_cannot_forge_a_row() {
        let rows = [vec!["a\nb  Stable".to_owned()], vec!["\u{1b}]0;x\u{7}".to_owned()]];
        assert_eq!(table(&["GROUP"], &rows), "GROUP\na\\nb  Stable\n\\u{1b}]0;x\\u{7}\n");
    }

    #[test]
    fn columns_are_aligned_and_numbers_stand_right() {
        let rows = [["a", "1", "x"], ["long-name", "-", ""], ["b", "1000", "y z"]];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let expected = [
            "NAME        LAG  NOTE", //
            "a             1  x",
            "long-name     -",
            "b          1000  y z",
        ];
        assert_eq!(table(&["NAME", "LAG", "NOTE"], &rows).lines().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn one_very_long_cell_does_not_pad_the_other_rows() {
        let long = "x".repeat(5000);
        let rows = [vec![long.clone(), "y".to_owned()], vec!["short".to_owned(), "z".to_owned()]];
        assert_eq!(table(&["A", "B"], &rows), format!("A      B\n{long}  y\nshort  z\n"));
    }

    #[test]
    fn wide_characters_take_two_columns() {
        assert_eq!(table(&["A", "B"], &[vec!["漢字".to_owned(), "x".to_owned()]]), "A     B\n漢字  x\n");
    }

    #[test]
    fn an_empty_table_is_its_headings() {
        assert_eq!(table(&["NAME", "LAG"], &[]), "NAME  LAG\n");
    }
}
