//! Regular expressions of clients. Kafka matches them against a whole name, not against a part of it.

use regex_lite::{Error, Regex, RegexBuilder};

/// The memory of a compiled pattern, in bytes. The time of a match is proportional to it.
const MAX_PROGRAM_BYTES: usize = 1 << 20;

/// Compiles a pattern that must match the whole text.
pub(crate) fn compile(pattern: &str) -> Result<Regex, Error> {
    let build = |pattern: &str| RegexBuilder::new(pattern).size_limit(MAX_PROGRAM_BYTES).build();
    let pattern = escape_quotations(pattern);
    // A pattern such as `a)(b` is legal only inside the group that is added below.
    build(&pattern)?;
    build(&format!("^(?:{pattern})$"))
}

/// Replaces `\Q…\E`, which Java's `Pattern.quote` writes, with escaped characters (G-59).
fn escape_quotations(mut pattern: &str) -> String {
    let mut result = String::with_capacity(pattern.len());
    while let Some((before, after)) = pattern.split_once('\\') {
        result.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (literal, rest) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            result.push_str(&regex_lite::escape(literal));
            pattern = rest;
        } else {
            let (escaped, rest) = after.split_at(after.ceil_char_boundary(1));
            result.extend(["\\", escaped]);
            pattern = rest;
        }
    }
    result + pattern
}

#[cfg(test)]
mod tests {
    use super::compile;

    #[test]
    fn g_59_patterns_match_whole_names_and_may_quote() {
        for (pattern, matching, other) in [
            ("a|b", "a", "ab"),
            ("(^a.*)|(^b)", "ax", "bx"),
            (r"\Qa.b\E.", "a.bc", "axbc"),
            (r"\\Q.", r"\Qx", "Qx"),
            (r"\Q[", "[", "Q"),
        ] {
            let regex = compile(pattern).unwrap();
            assert!(regex.is_match(matching) && !regex.is_match(other), "{pattern}");
        }
        for illegal in ["a)(b", "(?=a)", r"(a)\1", "a\\", "(a{1000}){1000}"] {
            assert!(compile(illegal).is_err(), "{illegal}");
        }
    }
}
