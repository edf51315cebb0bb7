//! Output on standard error, and escaping for terminals. All output goes through this module or `out`.

use super::advice::with_connection;
use ottla_wire::explain::{escape_line, escape_lines, is_unprintable};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use std::io::{self, IsTerminal, Write};
use std::sync::mpsc;
use std::time::Duration;

/// How long the last output of a process may take.
const LAST_WAIT: Duration = Duration::from_secs(2);

/// Prints a sentence of this program on standard error.
pub(crate) fn say(text: impl AsRef<str>) {
    print_line(&sentence(text.as_ref()));
}

/// Prints the sentence with which a process ends, and gives up if standard error is not read.
pub(crate) fn say_last(text: &str) {
    // Advice is slow to complete on a starved CPU, so that must not count against the time limit.
    let line = sentence(text);
    last_output(move || print_line(&line));
}

fn sentence(text: &str) -> String {
    format!("ottla: {}", escape_line(&with_connection(text)))
}

fn print_line(line: &str) {
    // `eprintln!` panics if the reader has closed standard error.
    let _ = writeln!(io::stderr(), "{line}");
}

/// Asks the user at the terminal whether to continue. False without a terminal.
pub(crate) fn confirm(warning: &str) -> bool {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return false;
    }
    say(format!("{warning}. Type yes to continue"));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && answer.trim().eq_ignore_ascii_case("yes")
}

/// Does the last output of a process on a thread of its own, and gives up after two seconds: standard output or error
/// may be a pipe without a reader.
pub(crate) fn last_output(output: impl FnOnce() + Send + 'static) {
    let (done, ended) = mpsc::channel();
    std::thread::spawn(move || {
        output();
        // The other end may have given up.
        let _ = done.send(());
    });
    let _ = ended.recv_timeout(LAST_WAIT);
}

/// Escapes text of several lines, but not line ends, tabs, and the sequences that set colours.
pub(crate) fn escape_coloured(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\u{1b}') {
        let (before, from) = rest.split_at(at);
        out.push_str(&escape_lines(before));
        let length = colour(from);
        if length == 0 {
            // An escape character that begins no such sequence.
            out.push_str(&escape_lines(&from[..1]));
            rest = &from[1..];
        } else {
            out.push_str(&from[..length]);
            rest = &from[length..];
        }
    }
    out.push_str(&escape_lines(rest));
    out
}

/// Escapes characters that JSON allows in strings and a terminal acts on. Outside of strings, JSON text has only line
/// ends of that kind.
pub(crate) fn escape_json(text: &str) -> String {
    // Most text is printable ASCII. Without an early exit, the compiler checks many bytes at once.
    if text.bytes().fold(true, |is_plain, byte| is_plain & (b' '..=b'~').contains(&byte)) {
        return text.to_owned();
    }
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c != '\n' && is_unprintable(c) {
            out.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            out.push(c);
        }
    }
    out
}

/// Bytes of the sequence that sets colours at the start of a text; 0 if there is none.
fn colour(text: &str) -> usize {
    let Some(parameters) = text.strip_prefix("\u{1b}[") else { return 0 };
    let end = parameters.find(|c: char| !c.is_ascii_digit() && c != ';');
    match end {
        Some(end) if parameters[end..].starts_with('m') => 2 + end + 1,
        _ => 0,
    }
}

/// While it exists, the terminal does not show what is typed.
pub(crate) struct HiddenInput(Option<Termios>);

impl HiddenInput {
    pub(crate) fn begin() -> HiddenInput {
        let original = tcgetattr(std::io::stdin()).ok();
        if let Some(mut hidden) = original.clone() {
            hidden.local_modes.remove(LocalModes::ECHO);
            hidden.local_modes.insert(LocalModes::ECHONL);
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &hidden);
        }
        HiddenInput(original)
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        if let Some(original) = &self.0 {
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, original);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_and_line_ends_stay_and_nothing_else() {
        for (text, escaped) in [
            ("\u{1b}[1;31mred\u{1b}[0m\n", "\u{1b}[1;31mred\u{1b}[0m\n"),
            ("\u{1b}[2J", "\\u{1b}[2J"),
            ("\u{1b}]0;title\u{7}", "\\u{1b}]0;title\\u{7}"),
            ("\u{1b}", "\\u{1b}"),
            ("\u{1b}\u{1b}[m\u{1b}[1", "\\u{1b}\u{1b}[m\\u{1b}[1"),
            ("a\r\n\u{202e}b", "a\\r\n\\u{202e}b"),
        ] {
            assert_eq!(escape_coloured(text), escaped, "{text:?}");
        }
    }
}
