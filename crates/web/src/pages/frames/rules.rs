//! The titles of the rules by which the broker refuses requests. Pages show a number only after its title.

/// A line for each rule that a verdict can name: its number, a tab, its title.
const TITLES: &str = include_str!("../../../data/rules.tsv");

/// The title of the rule with this number in docs/spec.
pub(super) fn title(number: &str) -> Option<&'static str> {
    TITLES.lines().find_map(|line| line.strip_prefix(number)?.strip_prefix('\t'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    /// Adds every string in the sources below `path`, and the text between them.
    fn add_strings(path: &Path, strings: &mut BTreeSet<String>) {
        if path.is_dir() {
            path.read_dir().unwrap().for_each(|entry| add_strings(&entry.unwrap().path(), strings));
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            strings.extend(fs::read_to_string(path).unwrap().split('"').map(str::to_owned));
        }
    }

    #[test]
    fn every_rule_that_the_broker_names_has_its_title() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let mut strings = BTreeSet::new();
        add_strings(&root.join("crates/core/src"), &mut strings);
        add_strings(&root.join("crates/broker/src"), &mut strings);
        let all_rules = fs::read_to_string(root.join("xtask/data/rules.tsv")).unwrap();
        let rows = all_rules.lines().map(|line| line.split('\t').take(2).collect::<Vec<_>>());
        let expected: String =
            rows.filter(|row| strings.contains(row[0])).map(|row| row.join("\t") + "\n").collect();
        assert!(TITLES == expected, "crates/web/data/rules.tsv must be:\n{expected}");
    }
}
