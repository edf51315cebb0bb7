//! Numbers of rules, such as T-22: each one that a file cites, or that the name of a test begins with, has one text in
//! docs/spec. There a rule is an item of a list, or a row of a table, that begins with its number in bold.

use super::Finding;
use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

const SPECIFICATIONS: &str = "docs/spec/";
/// Folders of recorded answers and of inputs of tests. They cite no rule, and have times and patterns of the same form.
const DATA_FOLDERS: [&str; 2] = ["e2e/conformance/transcripts/", "/tests/data/"];
/// The letters of transactions, security, quotas, administration, groups and the cluster.
const FAMILIES: &str = "TSQAGC";
const MAX_DIGITS: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RuleNumber {
    family: char,
    number: u16,
}

impl RuleNumber {
    fn new(letter: &str, digits: &str) -> Option<RuleNumber> {
        let family = letter.parse().ok().filter(|family| FAMILIES.contains(*family))?;
        let number = digits.parse().ok().filter(|_| digits.len() <= MAX_DIGITS)?;
        Some(RuleNumber { family, number })
    }

    fn parse(word: &str) -> Option<RuleNumber> {
        let (letter, digits) = word.split_once('-')?;
        RuleNumber::new(letter, digits)
    }
}

impl fmt::Display for RuleNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:02}", self.family, self.number)
    }
}

struct TextFile<'a> {
    path: &'a str,
    text: String,
}

pub(super) fn check(root: &Path, files: &[String]) -> Result<Vec<Finding>, String> {
    let mut texts = Vec::new();
    let is_data = |path: &str| DATA_FOLDERS.iter().any(|folder| path.contains(folder));
    for path in files.iter().filter(|path| !is_data(path)) {
        let bytes = std::fs::read(root.join(path)).map_err(|e| format!("{path}: {e}"))?;
        if let Ok(text) = String::from_utf8(bytes) {
            texts.push(TextFile { path, text });
        }
    }
    Ok(findings(&texts))
}

fn findings(files: &[TextFile<'_>]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut defined = BTreeSet::new();
    for file in files.iter().filter(|file| file.path.starts_with(SPECIFICATIONS)) {
        for (number, line) in (1..).zip(file.text.lines()) {
            if let Some(rule) = definition(line)
                && !defined.insert(rule)
            {
                let what = format!("{rule} has a text already");
                findings.push(Finding { place: format!("{}:{number}", file.path), what });
            }
        }
    }
    for file in files {
        for (number, line) in (1..).zip(file.text.lines()) {
            let rules = citations(line).chain(rules_of_test(line));
            for rule in rules.filter(|rule| !defined.contains(rule)) {
                let what = format!("{rule} has no text in {SPECIFICATIONS}: write the rule there");
                findings.push(Finding { place: format!("{}:{number}", file.path), what });
            }
        }
    }
    findings
}

/// The rule whose text begins in this line.
fn definition(line: &str) -> Option<RuleNumber> {
    let item = line.strip_prefix("- **").or_else(|| line.strip_prefix("| **"))?;
    let (word, text) = item.split_once("**")?;
    RuleNumber::parse(word).filter(|_| text.contains(char::is_alphabetic))
}

/// The numbers that are whole words. A part of a longer one, as in a token in base64, is none.
fn citations(line: &str) -> impl Iterator<Item = RuleNumber> {
    let words = line.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '_');
    words.filter_map(RuleNumber::parse)
}

/// The rules that the name of a function begins with. Numbers of bug reports may stand between them.
fn rules_of_test(line: &str) -> Vec<RuleNumber> {
    let line = line.trim_start();
    let Some(name) = line.strip_prefix("async ").unwrap_or(line).strip_prefix("fn ") else {
        return Vec::new();
    };
    let name = name.to_ascii_uppercase();
    let words: Vec<&str> = name.split(['_', '(']).collect();
    let is_number = |pair: &&[&str; 2]| pair[0].len() == 1 && pair[1].parse::<u16>().is_ok();
    let pairs = words.as_chunks().0.iter().take_while(is_number);
    pairs.filter_map(|pair| RuleNumber::new(pair[0], pair[1])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The findings for a specification and one other file.
    fn found(specification: &str, other: &str) -> Vec<String> {
        let files = [
            TextFile { path: "docs/spec/page.md", text: specification.to_owned() },
            TextFile { path: "other", text: other.to_owned() },
        ];
        let first_words = |finding: &Finding| {
            let words: Vec<&str> = finding.what.split(' ').take(4).collect();
            format!("{} {}", finding.place, words.join(" "))
        };
        findings(&files).iter().map(first_words).collect()
    }

    const PAGE: &str = "- **G-20** A text.\n| **S-301** | Produce |\n";

    #[test]
    fn a_number_without_a_text_is_found_in_any_file() {
        assert!(found(PAGE, "// (G-20, S-301).").is_empty());
        assert_eq!(
            found(PAGE, "G-20\n\"G-21\" and S-20."),
            ["other:2 G-21 has no text", "other:2 S-20 has no text"]
        );
        assert_eq!(found("- **G-20** See T-01.", ""), ["docs/spec/page.md:1 T-01 has no text"]);
    }

    #[test]
    fn a_number_without_a_text_is_found_in_the_name_of_a_test() {
        assert!(found(PAGE, "fn g_20_s_301_a_name() {}\nfn a_name_c_01() {}").is_empty());
        assert_eq!(found(PAGE, "    async fn g_20_b_03_q_01_a_name() {"), ["other:1 Q-01 has no text"]);
    }

    #[test]
    fn a_rule_has_one_text_and_only_in_a_specification() {
        assert_eq!(found("", "- **G-20** A text."), ["other:1 G-20 has no text"]);
        assert_eq!(found("- **G-20**", ""), ["docs/spec/page.md:1 G-20 has no text"]);
        assert_eq!(found("- **G-20** One.\n- **G-20** Two.", ""), ["docs/spec/page.md:2 G-20 has a text"]);
    }

    #[test]
    fn other_words_with_a_hyphen_are_no_numbers() {
        assert!(found("", "SHA-256 KAFKA-20357 RSA-2048 B-03 P-521 x_A-12 q-C-12-z A-1234").is_empty());
    }
}
