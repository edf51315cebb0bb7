//! What has become of a program, and how its output differs from the input.

use std::collections::BTreeSet;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Running,
    Exited,
    /// The process runs, but has stopped committing.
    Hung,
}

/// The values in which an output topic differs from the input.
pub(super) struct Comparison {
    pub(super) missing: Vec<String>,
    /// Second copies, and values that the input lacks.
    surplus: Vec<String>,
}

impl Comparison {
    /// The values of the input are unique.
    pub(super) fn new(input: &[String], output: &[String]) -> Comparison {
        let mut missing = BTreeSet::from_iter(input);
        let surplus = output.iter().filter(|value| !missing.remove(value)).cloned().collect();
        Comparison { missing: missing.into_iter().cloned().collect(), surplus }
    }
}

pub(super) struct Outcome {
    pub(super) state: State,
    /// The number of input records after the offsets of the group. A restarted program would still copy them.
    pub(super) lag: i64,
    /// By topic.
    pub(super) outputs: Vec<(String, Comparison)>,
}

impl Outcome {
    pub(super) fn is_exact(&self) -> bool {
        self.problems().is_empty()
    }

    fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        match self.state {
            State::Running => {}
            State::Exited => problems.push(format!("exited with a lag of {}", self.lag)),
            State::Hung => problems.push(format!("hung with a lag of {}", self.lag)),
        }
        for (topic, Comparison { missing, surplus }) in &self.outputs {
            let lost = missing.len() as i64 - self.lag;
            match missing.first() {
                Some(value) if self.lag == 0 => {
                    problems.push(format!("lost {lost} records of {topic}, such as {value}"));
                }
                _ if lost > 0 => problems.push(format!("lost {lost} records of {topic}")),
                _ => {}
            }
            if let Some(value) = surplus.first() {
                problems.push(format!("wrote {} surplus records to {topic}, such as {value}", surplus.len()));
            }
        }
        problems
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_exact() {
            formatter.write_str("exact")
        } else {
            formatter.write_str(&self.problems().join(" and "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(state: State, lag: i64, output: &str) -> String {
        let values = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let comparison = Comparison::new(&values("a b c"), &values(output));
        Outcome { state, lag, outputs: vec![("out".to_owned(), comparison)] }.to_string()
    }

    #[test]
    fn only_one_copy_of_each_record_is_exact() {
        assert_eq!(describe(State::Running, 0, "c a b"), "exact");
        assert_eq!(describe(State::Running, 0, "a c"), "lost 1 records of out, such as b");
        assert_eq!(describe(State::Running, 0, "a b b c d"), "wrote 2 surplus records to out, such as b");
    }

    #[test]
    fn records_after_the_committed_offsets_are_not_lost() {
        assert_eq!(describe(State::Exited, 2, "a"), "exited with a lag of 2");
        assert_eq!(describe(State::Hung, 1, "a"), "hung with a lag of 1 and lost 1 records of out");
    }
}
