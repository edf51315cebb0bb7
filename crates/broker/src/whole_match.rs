//! Regular expressions of clients. Kafka matches them against a whole name, not against a part of it.

use crate::work::{self, Pool, Work};
use regex_lite::{Regex, RegexBuilder};

/// The limits of the memory of a compiled pattern that are tried in turn, as powers of two. The time of a match is
/// proportional to that memory.
const PROGRAM_BITS: std::ops::RangeInclusive<u32> = 12..=20;
/// The most memory of a match, in bytes. It is the memory of the program times the number of capturing groups.
const MAX_MATCH_BYTES: usize = 16 << 20;
/// The greatest product of the bytes of a program and of a name. One match cannot be interrupted.
const MAX_MATCH_COST: usize = 256 << 20;

/// Why a pattern is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error(transparent)]
    Syntax(#[from] regex_lite::Error),
    #[error("the pattern has too many capturing groups for its size: write (?:a) in place of (a)")]
    Groups,
    #[error("matching the pattern takes too long: use a shorter one, or fewer repetitions")]
    TooSlow,
}

/// Compiles a pattern that must match the whole text.
pub(crate) fn compile(pattern: &str) -> Result<Regex, PatternError> {
    Ok(compile_with_size(pattern)?.0)
}

/// The compiled pattern, and at most how many bytes it takes.
fn compile_with_size(pattern: &str) -> Result<(Regex, usize), PatternError> {
    let build = |pattern: &str, bytes: usize| RegexBuilder::new(pattern).size_limit(bytes).build();
    let pattern = escape_quotations(pattern);
    // A pattern such as `a)(b` is legal only inside the group that is added below.
    build(&pattern, 1 << PROGRAM_BITS.end())?;
    let whole = format!("^(?:{pattern})$");
    let mut bits = *PROGRAM_BITS.start();
    let regex = loop {
        match build(&whole, 1 << bits) {
            Err(_) if bits < *PROGRAM_BITS.end() => bits += 1,
            result => break result?,
        }
    };
    if regex.captures_len() << bits > MAX_MATCH_BYTES {
        return Err(PatternError::Groups);
    }
    Ok((regex, 1 << bits))
}

/// The items whose name matches a pattern. The request continues in the pool of patterns.
pub(crate) async fn filter<T>(
    work: &Work,
    pattern: &str,
    items: Vec<T>,
    name: fn(&T) -> &str,
) -> Result<Vec<T>, PatternError> {
    work::move_to(Pool::Patterns).await;
    let mut clock = work.clock();
    let mut items = items.into_iter();
    let mut matching = Vec::new();
    loop {
        // The pattern is compiled for each slice, so that requests that wait hold no program.
        let (regex, program_bytes) = compile_with_size(pattern)?;
        while !clock.needs_pause() {
            let Some(item) = items.next() else { return Ok(matching) };
            if clock.is_exhausted() || program_bytes.saturating_mul(name(&item).len()) > MAX_MATCH_COST {
                return Err(PatternError::TooSlow);
            }
            if clock.measure(|| regex.is_match(name(&item))) {
                matching.push(item);
            }
        }
        drop(regex);
        clock.pause().await;
    }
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

    #[test]
    fn a_pattern_whose_match_would_take_gigabytes_is_refused() {
        assert!(compile(&"(a)".repeat(8000)).unwrap_err().to_string().contains("capturing groups"));
        let topics: Vec<String> = (0..100).map(|number| format!("(orders-of-shop-{number})")).collect();
        assert!(compile(&topics.join("|")).unwrap().is_match("orders-of-shop-77"));
    }
}
