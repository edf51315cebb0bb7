//! Why a pattern is refused, or cannot be matched.

use thiserror::Error;

/// Why a pattern is refused. The text shows at most one character of the pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PatternError {
    /// The dialect lacks the construct, or Ottla would not match it as Java does.
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// The character after a backslash.
    #[error("the escape `\\{0}` is not supported")]
    Escape(char),
    /// The pattern ends within an escape.
    #[error("the pattern ends with a backslash")]
    LastBackslash,
    /// The digits of an escape.
    #[error("a character escape is missing its digits")]
    CodePoint,
    /// The name after `\p`, or in `[:name:]`.
    #[error("unknown character class name")]
    ClassName,
    /// A `[` without `]`.
    #[error("a character class is unclosed or empty")]
    UnclosedClass,
    /// A range in a class.
    #[error("a character range is out of order, or one of its ends is not a character")]
    Range,
    /// A `(` or a `)`.
    #[error("unmatched parenthesis")]
    Parenthesis,
    /// A quantifier at the start, or after another one.
    #[error("a quantifier has nothing to repeat; use .* to match any text")]
    DanglingQuantifier,
    /// The form or the numbers of a quantifier in braces, and the greatest number of the dialect.
    #[error("a quantifier in braces must be {{n}}, {{n,}} or {{n,m}}, with n up to m and m up to {0}")]
    Braces(u32),
    /// The name of a group.
    #[error("a group name is not alphanumeric, or appears twice")]
    GroupName,
    /// What follows `(?`.
    #[error("`(?` is followed by an unknown flag")]
    Flag,
    /// The pattern needs more memory or work than is allowed.
    #[error("the pattern is too large or nested too deeply: use a shorter one, or fewer repetitions")]
    TooLarge,
}

/// Matching a name takes more steps than are allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("matching the pattern takes too many steps")]
pub struct StepLimit;
