//! Patterns against the recorded verdicts of RE2/J and java.util.regex. `cargo xtask logins` checks the records.
#![cfg(test)]

mod bounds;

use ottla_pattern::{Alphabet, JavaPattern, PatternError, Re2Pattern};
use ottla_test_support::verdicts::check_rows;

/// The names of `PatternVerdicts.java`.
const NAMES: [&str; 28] = [
    "", "a", "b", "A", "k", "1", "-", ".", "_", " ", "&", "]", "{", "\n", "é", "É", "\u{212a}", "α", "aa",
    "ab", "aB", "a1", "a-", "a\n", "ba", "a.b", "aab", "rx-1",
];

fn digits(row: &[String], matches: impl Fn(&str) -> bool) -> String {
    NAMES.into_iter().chain(row[1].split('~')).map(|name| if matches(name) { '1' } else { '0' }).collect()
}

#[test]
fn g_59_a_pattern_matches_the_names_that_it_matches_in_re2j() {
    check_rows("re2.tsv", |row| {
        let compiled =
            [Alphabet::Ascii, Alphabet::Unicode].map(|alphabet| Re2Pattern::compile(&row[0], alphabet));
        let own = match &compiled {
            [Ok(ascii), Ok(unicode)] => {
                assert!(
                    NAMES.iter().all(|name| !name.is_ascii() || ascii.matches(name) == unicode.matches(name))
                );
                digits(row, |name| if name.is_ascii() { ascii.matches(name) } else { unicode.matches(name) })
            }
            [Err(_), Err(_)] => "refused".to_owned(),
            other => format!("{other:?}"),
        };
        // After `(?i)`, RE2/J's small letters have only a few capitals, such as K and S. Ottla's have all.
        let folds_small_letters = row[0].contains("(?i") && row[0].contains("Ll}") && row[2] != "refused";
        (own != row[2] && (own == "refused" || !folds_small_letters)).then_some(own)
    });
}

/// Whether the documentation of the dialect lists the construct as refused.
fn is_unsupported(pattern: &str, error: PatternError) -> bool {
    match error {
        PatternError::Unsupported(_) | PatternError::Escape('G' | 'X' | 'N') => true,
        PatternError::ClassName => [r"\p{InGreek}", r"\p{javaMirrored}"].contains(&pattern),
        PatternError::TooLarge => pattern == r"[\pL\pN._-]{1,50}",
        _ => false,
    }
}

#[test]
fn s_58_a_pattern_matches_the_names_that_it_matches_in_java() {
    let mut compared = 0;
    let mut unsupported = 0;
    check_rows("java.tsv", |row| {
        let own = match JavaPattern::compile(&row[0]) {
            // Java cannot compute the length of some look-behinds that have a limit.
            Ok(_) if row[2] == "refused" && (row[0].contains("(?<=") || row[0].contains("(?<!")) => {
                return None;
            }
            Ok(pattern) => digits(row, |name| pattern.matches(name).unwrap()),
            Err(_) if row[2] == "refused" => return None,
            Err(error) if is_unsupported(&row[0], error) => {
                unsupported += 1;
                return None;
            }
            Err(error) => error.to_string(),
        };
        compared += 1;
        (own != row[2]).then_some(own)
    });
    assert!(unsupported * 5 < compared, "{unsupported} are not supported, {compared} are compared");
}
