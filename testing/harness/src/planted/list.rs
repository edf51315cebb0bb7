//! The list of planted bugs, and the division of it into parts.

use crate::{files, process};
use serde::Deserialize;
use std::str::FromStr;

pub(super) const LIST: &str = "testing/sim/planted/bugs.toml";

#[derive(Deserialize)]
struct List {
    bug: Vec<Bug>,
}

/// A bug that the simulator must find.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Bug {
    pub(super) name: String,
    pub(super) says: String,
    /// The first seed to try, which selects the kind of simulation.
    #[serde(default)]
    pub(super) from: u64,
    /// A part of the message of the `debug_check!` that must fail first when the assertions are on.
    pub(super) assertion: Option<String>,
    pub(super) change: Vec<Change>,
}

/// A text of a file, and what is there instead; `{planted}` in it asks whether the bug is awake.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Change {
    pub(super) file: String,
    pub(super) find: String,
    pub(super) put: String,
}

pub(super) fn read() -> Result<Vec<Bug>, String> {
    let text = files::read(&process::root().join(LIST))?;
    let list: List = toml::from_str(&text).map_err(|error| format!("{LIST}: {error}"))?;
    Ok(list.bug)
}

/// One of several parts of the list. The bugs are dealt out in turn, because neighbours take a similar time.
#[derive(Clone, Copy)]
pub(crate) struct Part {
    /// From 1.
    number: usize,
    count: usize,
}

impl Part {
    pub(super) fn contains(self, index: usize) -> bool {
        index % self.count + 1 == self.number
    }
}

impl FromStr for Part {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Part, Self::Err> {
        let parse = |(number, count): (&str, &str)| {
            Some(Part { number: number.parse().ok()?, count: count.parse().ok()? })
        };
        let part = text.split_once('/').and_then(parse);
        part.filter(|part| (1..=part.count).contains(&part.number)).ok_or("expected a part such as 1/8")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_is_in_exactly_one_part() {
        let parts = ["1/3", "2/3", "3/3"].map(|text| text.parse::<Part>().unwrap());
        assert!((0..10).all(|index| parts.iter().filter(|part| part.contains(index)).count() == 1));
        assert!(["0/3", "4/3", "1/0", "3"].iter().all(|text| text.parse::<Part>().is_err()));
    }
}
