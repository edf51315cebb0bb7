//! Where a crate's `tests/main.rs` lists its integration tests, Cargo ignores a file that is missing from the list.

use super::{Finding, Source};

/// The one test that needs a process of its own, and has an entry in its Cargo.toml.
const OWN_BINARY: &str = "crates/ottla/tests/threads.rs";

pub(super) fn check(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for list in sources.iter().filter(|source| source.file.ends_with("/tests/main.rs")) {
        let files = sources.iter().map(|source| source.file.as_str());
        for file in unlisted(&list.file, &list.text, files) {
            let what = format!("its tests never run: add a `mod` line to {}", list.file);
            findings.push(Finding { place: file.to_owned(), what });
        }
    }
    findings
}

fn unlisted<'a>(list: &str, text: &str, files: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let directory = list.trim_end_matches("main.rs");
    let is_unlisted = |file: &&str| {
        let module = file.strip_prefix(directory).and_then(|name| name.strip_suffix(".rs"));
        module.is_some_and(|name| !name.contains('/') && !text.contains(&format!("mod {name};")))
    };
    files.filter(|file| *file != list && *file != OWN_BINARY).filter(is_unlisted).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sibling_without_a_mod_line_is_reported() {
        let files =
            ["a/tests/main.rs", "a/tests/one.rs", "a/tests/two.rs", "a/tests/one/part.rs", "b/tests/x.rs"];
        assert_eq!(unlisted("a/tests/main.rs", "mod one;\n", files.into_iter()), ["a/tests/two.rs"]);
    }
}
