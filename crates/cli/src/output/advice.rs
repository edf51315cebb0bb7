//! Makes the commands that messages recommend reach the same cluster as the running command.
//!
//! A message writes a command between backticks. Many come from the broker, which does not know the client's flags, so
//! the flags are added when the message is printed.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use ottla_text::shell_word;
use std::ffi::OsStr;
use std::sync::OnceLock;

/// The flags under these headings of the help say where a cluster is, and how to log in.
const HEADINGS: [&str; 3] = ["Cluster", "Security", "Schema registry"];
const OPENING: &str = "`ottla ";

static INVOCATION: OnceLock<Invocation> = OnceLock::new();

/// How this process was called.
pub(crate) struct Invocation {
    /// Builds the table of all commands.
    pub(crate) program: fn() -> Command,
    pub(crate) matches: ArgMatches,
    /// Returns an argument without its secret, if it has one.
    pub(crate) mask: fn(&OsStr) -> Option<String>,
}

/// Sets the command line whose flags advice repeats.
pub(crate) fn remember(invocation: Invocation) {
    INVOCATION.get_or_init(|| invocation);
}

/// A name as the last argument of a command, for a shell.
pub(crate) fn last_argument(name: &str) -> String {
    let end_of_flags = if name.starts_with('-') { "-- " } else { "" };
    format!("{end_of_flags}{}", shell_word(name))
}

/// Adds this process's connection flags to each command in the text that takes them.
pub(crate) fn with_connection(text: &str) -> String {
    let Some(invocation) = INVOCATION.get().filter(|_| text.contains(OPENING)) else {
        return text.to_owned();
    };
    let mut program = (invocation.program)();
    // This copies the global flags to the subcommands.
    program.build();
    let mut pieces = text.split(OPENING);
    let mut completed = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (command, rest) = split_subcommands(&program, piece);
        let names = &piece[..piece.len() - rest.len()];
        completed.extend([OPENING, names, &invocation.flags_for(command), rest]);
    }
    completed
}

/// The subcommand that the text begins with, and the text after its name.
fn split_subcommands<'c, 't>(command: &'c Command, text: &'t str) -> (&'c Command, &'t str) {
    let words = text.trim_start();
    let (name, rest) = words.split_at(words.find([' ', '`']).unwrap_or(words.len()));
    command.find_subcommand(name).map_or((command, text), |subcommand| split_subcommands(subcommand, rest))
}

impl Invocation {
    /// Each flag follows a blank.
    fn flags_for(&self, command: &Command) -> String {
        if !command.get_arguments().any(|flag| flag.get_id() == "bootstrap_server") {
            return String::new();
        }
        let is_for_connection = |flag: &&Arg| {
            flag.get_help_heading().is_some_and(|heading| HEADINGS.contains(&heading))
                && flag.get_id() != "timeout"
        };
        command.get_arguments().filter(is_for_connection).filter_map(|flag| self.repeat(flag)).collect()
    }

    /// None unless the flag is on the command line. The shell still has the variables.
    fn repeat(&self, flag: &Arg) -> Option<String> {
        let innermost =
            std::iter::successors(Some(&self.matches), |matches| Some(matches.subcommand()?.1)).last()?;
        let id = flag.get_id().as_str();
        let value = innermost.try_get_raw(id).ok()??.next()?;
        if innermost.value_source(id) != Some(ValueSource::CommandLine) {
            return None;
        }
        let name = flag.get_long()?;
        if !flag.get_action().takes_values() {
            return Some(format!(" --{name}"));
        }
        let value = (self.mask)(value).unwrap_or_else(|| value.to_string_lossy().into_owned());
        Some(format!(" --{name}={}", shell_word(value)))
    }
}
