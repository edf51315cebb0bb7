//! Regular expressions, and the work that they cause.
//!
//! The crate `jsonschema` translates them from ECMA-262 and runs them. It reports no cost, so the size of a pattern is
//! estimated from its text before it is compiled. Work has the unit of [`super::meter`].

use jsonschema::error::ValidationErrorKind;
use jsonschema::{FancyRegex, PatternOptions};
use serde_json::{Value, json};
use std::str::Chars;
use std::sync::OnceLock;

/// The largest sum of the sizes of a schema's distinct patterns.
pub(super) const MAX_PATTERN_STATES: u64 = 1 << 19;
/// The size of the smallest pattern, which stands for the fixed cost of compiling one.
const BASE_STATES: u64 = 256;
/// The size of a class of several Unicode properties, which overlap or adjoin.
const MAX_CLASS_STATES: u64 = 400;
/// A match that backtracks is tried with each of these limits, so that its price follows its real work.
const BACKTRACK_LIMITS: [usize; 3] = [1 << 7, 1 << 12, 1 << 17];

#[derive(Debug)]
pub(super) struct Pattern {
    pub(super) text: String,
    /// An estimate of the size of its automaton.
    pub(super) states: u64,
    work_per_byte: u64,
    /// It has a lookaround or a backreference.
    pub(super) backtracks: bool,
    matchers: [OnceLock<Option<jsonschema::Validator>>; BACKTRACK_LIMITS.len()],
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        self.text == other.text
    }
}

impl Pattern {
    pub(super) fn new(text: &str) -> Pattern {
        let text = &strict_syntax(text);
        let shape = Shape::of(text);
        let is_deterministic = text.starts_with('^') && shape.repetitions <= 1 && !text.contains(['|', '(']);
        // The translation may parse the text again for each escape and lookaround.
        let translation = text.len() as u64 * (shape.escapes + shape.backtracking) / 16;
        Pattern {
            text: text.to_owned(),
            states: shape.size.states.saturating_add(BASE_STATES + translation + text.len() as u64),
            work_per_byte: if is_deterministic { 1 } else { 1 + shape.size.atoms / 4 },
            backtracks: shape.backtracking > 0,
            matchers: Default::default(),
        }
    }

    /// The same pattern, which is never compiled.
    pub(super) fn disabled(self) -> Pattern {
        Pattern { states: 0, matchers: std::array::from_fn(|_| OnceLock::from(None)), ..self }
    }

    /// Whether it can be run. Compiles it.
    pub(super) fn is_usable(&self) -> bool {
        self.matcher(0).is_some()
    }

    /// The work of a match without backtracking.
    pub(super) fn linear_work(&self, text: &str) -> u64 {
        self.work_per_byte.saturating_mul(text.len() as u64).saturating_add(16)
    }

    /// None if the pattern cannot be run, or if `pay` refuses the work.
    pub(super) fn matches(&self, text: &str, mut pay: impl FnMut(u64) -> bool) -> Option<bool> {
        for (tier, limit) in BACKTRACK_LIMITS.into_iter().enumerate() {
            // After each step back, a lookaround may read the whole text.
            let backtracking = if self.backtracks { limit as u64 * (16 + text.len() as u64 / 4) } else { 0 };
            if !pay(self.linear_work(text).saturating_add(backtracking)) {
                return None;
            }
            match self.matcher(tier)?.validate(&Value::from(text)) {
                Err(error) if matches!(error.kind(), ValidationErrorKind::BacktrackLimitExceeded { .. }) => {}
                result => return Some(result.is_ok()),
            }
        }
        None
    }

    /// Whether no text matches both, because they demand different first characters.
    pub(super) fn excludes(&self, other: &Pattern) -> bool {
        self.prefix().bytes().zip(other.prefix().bytes()).any(|(left, right)| left != right)
    }

    /// A text with which every match begins.
    fn prefix(&self) -> &str {
        let Some(rest) = self.text.strip_prefix('^').filter(|rest| !rest.contains('|')) else { return "" };
        let length =
            rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte)).count();
        let last_is_optional = rest[length..].starts_with(['?', '*', '{']);
        &rest[..length.saturating_sub(usize::from(last_is_optional))]
    }

    fn matcher(&self, tier: usize) -> Option<&jsonschema::Validator> {
        let build = || {
            let options = engine_options().backtrack_limit(BACKTRACK_LIMITS[tier]);
            let schema = json!({ "pattern": self.text });
            jsonschema::draft202012::options().offline().with_pattern_options(options).build(&schema).ok()
        };
        self.matchers[tier].get_or_init(build).as_ref()
    }
}

/// Rewrites what JavaScript accepts and the engine does not: `[\w-.]`, `[^]`, and a `{` that begins no count.
fn strict_syntax(text: &str) -> String {
    let is_set =
        |text: &str| ["\\w", "\\W", "\\d", "\\D", "\\s", "\\S"].iter().any(|set| text.starts_with(set));
    let mut result = String::with_capacity(text.len());
    let mut in_class = false;
    let mut follows_set = false;
    let mut rest = text;
    while !rest.is_empty() {
        let token = first_token(rest);
        rest = &rest[token.len()..];
        match token {
            "[" if !in_class && rest.starts_with("^]") => {
                result.push_str("[\\s\\S");
                rest = &rest[1..];
            }
            "-" if in_class && (follows_set || is_set(rest)) => result.push_str("\\-"),
            "{" if !in_class && count_length(rest).is_none() => result.push_str("\\{"),
            _ => result.push_str(token),
        }
        in_class = token == "[" || (in_class && token != "]");
        follows_set = is_set(token);
    }
    result
}

/// The first character or escape of a pattern.
fn first_token(text: &str) -> &str {
    if ["\\p{", "\\P{", "\\u{", "\\x{"].iter().any(|start| text.starts_with(start)) {
        return text.find('}').map_or(text, |end| &text[..=end]);
    }
    let characters = if text.starts_with('\\') { 2 } else { 1 };
    text.char_indices().nth(characters).map_or(text, |(end, _)| &text[..end])
}

/// The length of a count such as `1,5` in front of a `}`.
fn count_length(text: &str) -> Option<usize> {
    let end = text.find(|next: char| !next.is_ascii_digit() && next != ',')?;
    (text.starts_with(|first: char| first.is_ascii_digit()) && text[end..].starts_with('}')).then_some(end)
}

/// The limits of the engine.
pub(super) fn engine_options() -> PatternOptions<FancyRegex> {
    PatternOptions::fancy_regex()
        .backtrack_limit(BACKTRACK_LIMITS[2])
        .size_limit(32 << 20)
        .dfa_size_limit(256 << 10)
}

/// The size of a part of a pattern, with its counted repetitions written out.
#[derive(Clone, Copy, Default)]
struct Size {
    atoms: u64,
    states: u64,
}

impl Size {
    fn atom(states: u64) -> Size {
        Size { atoms: 1, states }
    }

    fn plus(self, other: Size) -> Size {
        Size {
            atoms: self.atoms.saturating_add(other.atoms),
            states: self.states.saturating_add(other.states),
        }
    }

    fn times(self, count: u64) -> Size {
        Size { atoms: self.atoms.saturating_mul(count), states: self.states.saturating_mul(count) }
    }
}

/// What one pass over the text of a pattern finds.
#[derive(Default)]
struct Shape {
    size: Size,
    repetitions: u64,
    escapes: u64,
    backtracking: u64,
    /// A flag such as `(?i)` has been read.
    ignores_case: bool,
}

impl Shape {
    fn of(text: &str) -> Shape {
        let mut shape = Shape::default();
        let mut enclosing = Vec::new();
        let mut last = Size::default();
        let mut rest = text.chars();
        while let Some(character) = rest.next() {
            if let Some(count) = shape.repetition(character, &mut rest) {
                last = last.times(count);
                continue;
            }
            shape.size = shape.size.plus(last);
            last = match character {
                '(' => {
                    let is_special = |start: &&str| rest.as_str().starts_with(start);
                    shape.backtracking +=
                        ["?=", "?!", "?<=", "?<!", "?>", "?("].into_iter().filter(is_special).count() as u64;
                    let flags = rest.as_str().strip_prefix('?').unwrap_or_default().chars();
                    shape.ignores_case |= flags.take_while(char::is_ascii_alphabetic).any(|flag| flag == 'i');
                    enclosing.push(std::mem::take(&mut shape.size));
                    Size::default()
                }
                ')' => std::mem::replace(&mut shape.size, enclosing.pop().unwrap_or_default())
                    .plus(Size::atom(1)),
                '[' => Size::atom(shape.class(&mut rest)),
                '\\' => Size::atom(shape.escape(&mut rest)),
                '.' => Size::atom(8),
                other => Size::atom(other.len_utf8() as u64),
            };
        }
        shape.size = enclosing.into_iter().fold(shape.size.plus(last), Size::plus);
        shape
    }

    /// If `character` begins a repetition, reads it and returns how often the automaton contains its operand.
    fn repetition(&mut self, character: char, rest: &mut Chars<'_>) -> Option<u64> {
        let mut count = 1;
        if character == '{' {
            let text = rest.as_str();
            let end = count_length(text)?;
            *rest = text[end + 1..].chars();
            count = text[..end].split(',').filter_map(|number| number.parse().ok()).fold(1, u64::max);
        } else if !matches!(character, '*' | '+' | '?') {
            return None;
        }
        self.repetitions += 1;
        // A possessive repetition is an atomic group.
        self.backtracking += u64::from(rest.as_str().starts_with('+'));
        Some(count)
    }

    /// Reads a character class after its `[`, and returns its states.
    fn class(&mut self, rest: &mut Chars<'_>) -> u64 {
        let mut states = if rest.as_str().starts_with('^') { 8 } else { 1 };
        while let Some(character) = rest.next().filter(|character| *character != ']') {
            states += if character == '\\' { self.escape(rest) } else { character.len_utf8() as u64 - 1 };
        }
        // To ignore case, the compiler visits each character of a class, which may be all of Unicode.
        if self.ignores_case && states > 1 { 2000 } else { states.min(MAX_CLASS_STATES) }
    }

    /// Reads an escape after its backslash, and returns its states.
    fn escape(&mut self, rest: &mut Chars<'_>) -> u64 {
        self.escapes += 1;
        let character = rest.next().unwrap_or_default();
        self.backtracking += u64::from(matches!(character, '1'..='9' | 'k' | 'g' | 'b' | 'B'));
        if matches!(character, 'p' | 'P' | 'u' | 'x') && rest.as_str().starts_with('{') {
            rest.find(|next| *next == '}');
        }
        match character {
            'p' | 'P' => 300,
            's' | 'S' | 'D' | 'W' => 16,
            _ => 1,
        }
    }
}
