//! Searching a crate for doc tests takes rustdoc about a second, so crates that have none set `doctest = false`. An
//! example that is added to such a crate would never run.

use super::dependencies::Package;
use super::{Finding, Source};

pub(super) fn check(packages: &[Package], sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for package in packages.iter().filter(|package| package.skips_doc_tests) {
        let directory = format!("{}/src/", package.folder);
        for source in sources.iter().filter(|source| source.file.starts_with(&directory)) {
            if let Some(line) = first_example(&source.text) {
                let what = format!(
                    "this example never runs: remove `doctest = false` from {}/Cargo.toml",
                    package.folder
                );
                findings.push(Finding { place: format!("{}:{line}", source.file), what });
            }
        }
    }
    findings
}

/// The number of the first line that opens a code block other than plain text in a doc comment.
fn first_example(text: &str) -> Option<usize> {
    let fences = text.lines().zip(1..).filter_map(|(line, number)| {
        let line = line.trim_start();
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"))?;
        Some((comment.trim().strip_prefix("```")?, number))
    });
    // Every second fence closes a block.
    fences.step_by(2).find(|(language, _)| *language != "text").map(|(_, number)| number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_of_text_is_not_an_example() {
        let diagram = "//! ```text\n//! a -> b\n//! ```\n";
        assert_eq!(first_example(diagram), None);
        assert_eq!(first_example(&format!("{diagram}    /// ```\n    /// run();\n    /// ```\n")), Some(4));
    }
}
