//! The lines in which two versions of a schema differ.
#![expect(clippy::disallowed_types, reason = "the caller reads the clock and passes the deadline")]

use similar::algorithms::{Capture, Compact, Replace, myers};
use similar::udiff::UnifiedHunkHeader;
use similar::{DiffableStr, group_diff_ops};
use std::time::Instant;

/// Adjacent changes, with the unchanged lines around them.
#[derive(Debug)]
pub struct Hunk<'a> {
    /// As in a unified diff: `@@ -1,4 +1,5 @@`.
    pub header: String,
    /// Its lines.
    pub lines: Vec<DiffLine<'a>>,
}

/// A line of one version or of both.
#[derive(Debug)]
pub struct DiffLine<'a> {
    /// Its number in the old version, from 1; none if it was added.
    pub old_number: Option<usize>,
    /// Its number in the new version; none if it was removed.
    pub new_number: Option<usize>,
    /// With its line end.
    pub text: &'a str,
}

impl DiffLine<'_> {
    /// `+`, `-` or a space.
    pub fn sign(&self) -> char {
        match (self.old_number, self.new_number) {
            (None, _) => '+',
            (_, None) => '-',
            _ => ' ',
        }
    }
}

/// The text that stands for a version: its indented schema, and a line for each other thing in which versions differ.
/// A reference is its name, its subject and its version.
pub fn comparable_text<'a>(
    schema: &str,
    references: impl IntoIterator<Item = (&'a str, &'a str, i32)>,
    metadata: Option<&str>,
    rule_set: Option<&str>,
) -> String {
    let references = references.into_iter().map(|(name, subject, version)| {
        format!("reference {}: {}, version {version}", name.escape_debug(), subject.escape_debug())
    });
    let mut lines: Vec<String> = references.collect();
    lines.push(schema.trim_end_matches('\n').to_owned());
    lines.extend(metadata.map(|json| format!("metadata: {json}")));
    lines.extend(rule_set.map(|json| format!("ruleSet: {json}")));
    lines.join("\n") + "\n"
}

/// Empty for equal texts. After the deadline it settles for a difference that is correct, but longer than it need be.
pub fn hunks<'a>(
    old: &'a str,
    new: &'a str,
    context_lines: usize,
    deadline: Option<Instant>,
) -> Vec<Hunk<'a>> {
    let old = old.tokenize_lines();
    let new = new.tokenize_lines();
    // `similar::TextDiff` would compile every algorithm of the library several times.
    let mut hook = Compact::new(Replace::new(Capture::new()), &old[..], &new[..]);
    let Ok(()) = myers::diff_deadline(&mut hook, &old[..], 0..old.len(), &new[..], 0..new.len(), deadline);
    let groups = group_diff_ops(hook.into_inner().into_inner().into_ops(), context_lines);
    let hunks = groups.iter().map(|group| {
        let changes = group.iter().flat_map(|operation| operation.iter_changes(&old[..], &new[..]));
        let lines = changes.map(|change| DiffLine {
            old_number: change.old_index().map(|index| index + 1),
            new_number: change.new_index().map(|index| index + 1),
            text: change.value(),
        });
        Hunk { header: UnifiedHunkHeader::new(group).to_string(), lines: lines.collect() }
    });
    hunks.collect()
}

/// The hunks in the form of `diff -u`, without the names of the files.
pub fn unified(hunks: &[Hunk<'_>]) -> String {
    let mut text = String::new();
    for hunk in hunks {
        text.extend([hunk.header.as_str(), "\n"]);
        for line in &hunk.lines {
            text.push(line.sign());
            text.push_str(line.text);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_difference_is_that_of_the_library() {
        let numbers: String = (0..300).map(|number| format!("{number}\n")).collect();
        let texts = [String::new(), "a\rb\n".to_owned(), numbers.replace("7\n", "seven\n\n"), numbers];
        for old in &texts {
            for new in &texts {
                let expected = similar::TextDiff::from_lines(old, new).unified_diff().to_string();
                assert_eq!(unified(&hunks(old, new, 3, None)), expected);
            }
        }
    }
}
