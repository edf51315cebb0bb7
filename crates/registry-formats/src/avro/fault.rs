//! Errors in values, and users' text in messages.

use crate::error::ValueError;
use crate::limits::MAX_DEPTH;
use serde_json::Value;
use std::fmt::Write;

/// The most characters of one name or value in a message.
const MAX_QUOTED_CHARS: usize = 120;
/// The most names in one list of a message.
const MAX_LISTED_NAMES: usize = 10;

/// The way from a value to one of its parts.
#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    Field(&'a str),
    Item(u64),
    Key(&'a str),
}

impl Step<'_> {
    /// Appends the step to a path. A field gets a dot even at the start.
    pub(super) fn append_to(self, path: &mut String) {
        let _ = match self {
            Step::Field(name) => write!(path, ".{}", excerpt(name)),
            Step::Item(index) => write!(path, "[{index}]"),
            Step::Key(key) => write!(path, "[{}]", quoted(key)),
        };
    }
}

/// An error in a value. It collects its path while it is returned, so that a correct value costs no path.
#[derive(Debug)]
pub(super) struct Fault(Box<Details>);

#[derive(Debug)]
struct Details {
    /// The innermost step first.
    steps: Vec<String>,
    message: String,
    is_limit: bool,
}

impl Fault {
    #[cold]
    pub(super) fn new(message: impl Into<String>) -> Fault {
        Fault(Box::new(Details { steps: Vec::new(), message: message.into(), is_limit: false }))
    }

    /// The value may be correct, but exceeds a limit.
    pub(super) fn limit(message: impl Into<String>) -> Fault {
        let mut fault = Fault::new(message);
        fault.0.is_limit = true;
        fault
    }

    pub(super) fn too_deep() -> Fault {
        Fault::limit(format!("the value is nested more than {MAX_DEPTH} levels deep"))
    }

    pub(super) fn expected(what: &str, found: &Value) -> Fault {
        Fault::new(format!("expected {what}, found {}", summary(found)))
    }

    #[cold]
    pub(super) fn at(mut self, step: Step<'_>) -> Fault {
        let mut text = String::new();
        step.append_to(&mut text);
        self.0.steps.push(text);
        self
    }

    pub(super) fn with_note(mut self, note: &str) -> Fault {
        if !self.0.message.ends_with(note) {
            self.0.message.push_str(note);
        }
        self
    }

    pub(super) fn is_limit(&self) -> bool {
        self.0.is_limit
    }

    pub(super) fn depth(&self) -> usize {
        self.0.steps.len()
    }
}

impl From<Fault> for ValueError {
    fn from(fault: Fault) -> ValueError {
        let path: String = fault.0.steps.into_iter().rev().collect();
        ValueError { path: path.strip_prefix('.').unwrap_or(&path).to_owned(), message: fault.0.message }
    }
}

/// The start of a text, with control characters as escapes.
pub(super) fn excerpt(text: &str) -> String {
    let mut characters = text.chars();
    let mut excerpt = String::new();
    for character in characters.by_ref().take(MAX_QUOTED_CHARS) {
        if character.is_control() {
            excerpt.extend(character.escape_default());
        } else {
            excerpt.push(character);
        }
    }
    if characters.next().is_some() {
        excerpt.push_str("...");
    }
    excerpt
}

pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", excerpt(text))
}

/// The first names, with commas between them.
pub(super) fn list<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let mut names = names.into_iter();
    let mut first: Vec<_> =
        names.by_ref().take(MAX_LISTED_NAMES).map(|name| excerpt(name.as_ref())).collect();
    first.extend(names.next().map(|_| "...".to_owned()));
    first.join(", ")
}

/// A value in a few words.
pub(super) fn summary(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        Value::Array(_) => "an array".to_owned(),
        Value::Object(_) => crate::exact::long_number(value).map_or_else(|| "an object".to_owned(), excerpt),
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}
