//! The dialect of java.util.regex in JDK 25 (S-58).
//!
//! These constructs are refused, because the engine lacks them or would match them in another way:
//!
//! - `\G`, `\X`, `\N{name}`, `\b{g}`, the flag `c`, Unicode blocks such as `\p{InGreek}`, and rare `\p{java...}`
//! - `&&` with nothing on one side, and a single `&` after `&&[...]`
//! - a look-behind with a quantifier that has no limit, or with an assertion or an atomic group in it
//! - a back reference after `(?i)`, or before the end of its group
//!
//! If the groups are used, by a [`JavaSearch`] or a back reference, these are refused too, because Java reports other
//! captures: a capturing group inside an atomic group or a look-around or with a possessive quantifier, and a repeated
//! one that can match the empty text, as `(a*)*`.

mod anchors;
mod class;
mod flags;
mod property;
mod shape;
mod translation;

use crate::error::{PatternError, StepLimit};
use crate::sets::Alphabet;
use fancy_regex::{Captures, Regex, RegexBuilder};
use std::collections::BTreeMap;
use std::ops::Range;
use translation::Translation;

/// How often the engine may go back to an earlier choice in one search. It does so only for look-around, `\b`, back
/// references, atomic groups and possessive quantifiers. Other patterns take time in proportion to the name.
const MAX_STEPS: usize = 1_000_000;
/// The longest name for a pattern that goes back, in bytes. Each step may read the rest of the name.
const MAX_BACKTRACKED_BYTES: usize = 4096;
/// The size that a pattern may have when compiled, in bytes.
const MAX_PROGRAM_BYTES: usize = 1 << 20;

/// A pattern of Java that must match a whole name.
#[derive(Debug, Clone)]
pub struct JavaPattern(Engines);

/// A pattern of Java that finds its matches within a name, with their groups.
#[derive(Debug, Clone)]
pub struct JavaSearch {
    engines: Engines,
    group_count: usize,
    group_names: BTreeMap<String, usize>,
}

/// A match of a [`JavaSearch`].
#[derive(Debug)]
pub struct JavaMatch<'a>(Captures<'a, str>);

#[derive(Debug, Clone)]
struct Engines {
    /// For names of ASCII without a line terminator. In them, Java's `$` is the end of the name.
    usual: Engine,
    other: Engine,
}

#[derive(Debug, Clone)]
struct Engine {
    regex: Regex,
    backtracks: bool,
}

impl JavaPattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// Java refuses the pattern, it has a construct that is not supported, or it is too large.
    pub fn compile(pattern: &str) -> Result<JavaPattern, PatternError> {
        let whole = |alphabet| {
            let translation = Translation::of(pattern, alphabet)?;
            if translation.has_back_reference {
                translation.check_captures()?;
            }
            Engine::compile(&format!(r"\A(?:{})\z", translation.regex), translation.backtracks)
        };
        Ok(JavaPattern(Engines { usual: whole(Alphabet::Ascii)?, other: whole(Alphabet::Unicode)? }))
    }

    /// Whether the pattern matches the whole name.
    ///
    /// # Errors
    /// The pattern is too slow on this name.
    pub fn matches(&self, name: &str) -> Result<bool, StepLimit> {
        self.0.regex_for(name)?.is_match(name).map_err(|_| StepLimit)
    }
}

impl JavaSearch {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// As for [`JavaPattern::compile`], or Java would report other captures.
    pub fn compile(pattern: &str) -> Result<JavaSearch, PatternError> {
        let usual = Translation::of(pattern, Alphabet::Ascii)?;
        let other = Translation::of(pattern, Alphabet::Unicode)?;
        usual.check_captures()?;
        let engines = Engines {
            usual: Engine::compile(&usual.regex, usual.backtracks)?,
            other: Engine::compile(&other.regex, other.backtracks)?,
        };
        Ok(JavaSearch { engines, group_count: usual.group_count, group_names: usual.group_names })
    }

    /// The number of capturing groups.
    pub fn group_count(&self) -> usize {
        self.group_count
    }

    /// The number of the group with this name.
    pub fn group_named(&self, name: &str) -> Option<usize> {
        self.group_names.get(name).copied()
    }

    /// The first match that starts at byte `start` or later.
    ///
    /// # Errors
    /// The pattern is too slow on this name.
    pub fn find_from<'a>(&self, name: &'a str, start: usize) -> Result<Option<JavaMatch<'a>>, StepLimit> {
        let captures = self.engines.regex_for(name)?.captures_from_pos(name, start);
        Ok(captures.map_err(|_| StepLimit)?.map(JavaMatch))
    }
}

impl<'a> JavaMatch<'a> {
    /// The bytes of the name that were matched.
    pub fn range(&self) -> Range<usize> {
        self.0.get(0).map_or(0..0, |whole| whole.range())
    }

    /// The text of a group; 0 is the whole match. Empty for a group that took no part in the match.
    pub fn group(&self, number: usize) -> &'a str {
        self.0.get(number).map_or("", |group| group.as_str())
    }
}

impl Engines {
    fn regex_for(&self, name: &str) -> Result<&Regex, StepLimit> {
        let engine = if name.is_ascii() && !name.contains(['\n', '\r']) { &self.usual } else { &self.other };
        if engine.backtracks && name.len() > MAX_BACKTRACKED_BYTES {
            Err(StepLimit)
        } else {
            Ok(&engine.regex)
        }
    }
}

impl Engine {
    fn compile(regex: &str, backtracks: bool) -> Result<Engine, PatternError> {
        let mut builder = RegexBuilder::new(regex);
        // With its optimizations, fancy-regex 0.20.2 matches `(.+?)*` on `aab` one character long instead of three.
        builder.optimize(false).backtrack_limit(MAX_STEPS).delegate_size_limit(MAX_PROGRAM_BYTES);
        Ok(Engine { regex: builder.build().map_err(|_| PatternError::TooLarge)?, backtracks })
    }
}
