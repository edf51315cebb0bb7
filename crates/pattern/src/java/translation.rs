//! Rewrites a pattern of Java for the crate fancy-regex, by recursive descent.

use super::anchors;
use super::class::ClassReader;
use super::flags::Flags;
use super::shape::Shape;
use crate::error::PatternError;
use crate::input::Input;
use crate::sets::{self, Alphabet, Budget};
use std::collections::{BTreeMap, BTreeSet};

/// How deeply groups may be nested.
const MAX_DEPTH: usize = 50;
/// The greatest number in a quantifier.
const MAX_COUNT: u32 = i32::MAX.unsigned_abs();

/// A rewritten pattern.
#[derive(Debug, Default)]
pub(super) struct Translation {
    pub(super) regex: String,
    pub(super) group_count: usize,
    pub(super) group_names: BTreeMap<String, usize>,
    pub(super) backtracks: bool,
    pub(super) has_back_reference: bool,
    /// A construct for which Java reports other captures than the engine.
    other_captures: Option<&'static str>,
}

impl Translation {
    pub(super) fn of(pattern: &str, alphabet: Alphabet) -> Result<Translation, PatternError> {
        let budget = Budget::for_pattern(pattern)?;
        let unquoted = without_quotations(pattern);
        let mut translator = Translator {
            input: Input(&unquoted),
            output: Translation::default(),
            alphabet,
            budget,
            flags: Flags::default(),
            closed_groups: BTreeSet::new(),
        };
        let backtracks = translator.alternatives(0)?.backtracks;
        if !translator.input.0.is_empty() {
            return Err(PatternError::Parenthesis);
        }
        Ok(Translation { backtracks, ..translator.output })
    }

    /// Fails if the groups of a match could differ from Java's.
    pub(super) fn check_captures(&self) -> Result<(), PatternError> {
        self.other_captures.map(PatternError::Unsupported).map_or(Ok(()), Err)
    }
}

/// Replaces `\Q...\E` with escaped characters. Java does so first, so a quotation may stand anywhere.
fn without_quotations(pattern: &str) -> String {
    let mut input = Input(pattern);
    let mut result = String::new();
    while let Some(before) = input.take_until("\\") {
        result.push_str(before);
        if input.take("Q") {
            result.extend(input.quotation().chars().map(|quoted| match quoted {
                'A'..='Z' | 'a'..='z' | '\u{80}'.. => quoted.to_string(),
                _ => format!(r"\x{:02x}", u32::from(quoted)),
            }));
        } else {
            result.extend(['\\'].into_iter().chain(input.next()));
        }
    }
    result + input.0
}

/// How often an item is repeated.
#[derive(Clone, Copy)]
struct Quantifier {
    least: u32,
    most: Option<u32>,
    /// `?` if it is lazy, `+` if it is possessive.
    mode: &'static str,
}

struct Translator<'a> {
    input: Input<'a>,
    output: Translation,
    alphabet: Alphabet,
    budget: Budget,
    flags: Flags,
    closed_groups: BTreeSet<usize>,
}

impl Translator<'_> {
    /// Reads up to a `)` or the end.
    fn alternatives(&mut self, depth: usize) -> Result<Shape, PatternError> {
        let mut shape = self.sequence(depth)?;
        while self.input.take("|") {
            self.output.regex.push('|');
            shape = shape.or(self.sequence(depth)?);
        }
        Ok(shape)
    }

    fn sequence(&mut self, depth: usize) -> Result<Shape, PatternError> {
        let mut shape = Shape::default();
        loop {
            self.flags.skip_ignored(&mut self.input);
            if self.input.0.is_empty() || self.input.0.starts_with(['|', ')']) {
                return Ok(shape);
            }
            let start = self.output.regex.len();
            let Some(item) = self.item(depth)? else { continue };
            shape = shape.then(match self.quantifier()? {
                Some(quantifier) => self.quantify(start, item, quantifier),
                None => item,
            });
        }
    }

    /// Reads something that a quantifier may follow. None for inline flags.
    fn item(&mut self, depth: usize) -> Result<Option<Shape>, PatternError> {
        if self.input.0.starts_with(['*', '+', '?']) {
            return Err(PatternError::DanglingQuantifier);
        }
        if self.input.0.starts_with('{') {
            // Java repeats the empty text here.
            return Ok(Some(Shape::default()));
        }
        if self.input.take("(") {
            return self.group(depth + 1);
        }
        if let Some(anchor) = anchors::read(&mut self.input, self.flags, self.alphabet) {
            self.budget.charge(anchor.len())?;
            self.output.regex.push_str(anchor);
            return Ok(Some(Shape { backtracks: ![r"\A", r"\z"].contains(&anchor), ..Shape::default() }));
        }
        if let Some(shape) = self.back_reference()? {
            return Ok(Some(shape));
        }
        if self.input.take(r"\R") {
            self.output.regex.push_str(r"(?:\r\n|[\n-\r\x{85}\x{2028}\x{2029}])");
        } else {
            let set = if self.input.take(".") {
                let excluded = if self.flags.has('s') { "" } else { self.flags.line_terminators() };
                sets::complement(sets::ranges(&excluded.chars().flat_map(|c| [c; 2]).collect::<String>()))
            } else {
                ClassReader { input: &mut self.input, budget: &mut self.budget, flags: self.flags }.atom()?
            };
            sets::write(&set, self.alphabet, &mut self.output.regex);
        }
        Ok(Some(Shape::CHARACTER))
    }

    /// Reads `\1` or `\k<name>`, if one follows. Digits belong to the number as long as it names a group.
    fn back_reference(&mut self) -> Result<Option<Shape>, PatternError> {
        let number = if self.input.take(r"\k<") {
            let name = self.input.take_until(">").unwrap_or_default();
            *self.output.group_names.get(name).ok_or(PatternError::GroupName)?
        } else if matches!(self.input.0.as_bytes(), [b'\\', b'1'..=b'9', ..]) {
            self.input.next();
            let digits = { self.input }.digits(10, 9);
            let names_group =
                |length: &usize| digits[..*length].parse().is_ok_and(|n: usize| n <= self.output.group_count);
            let length = (2..=digits.len()).take_while(names_group).last().unwrap_or(1);
            self.input.digits(10, length).parse().unwrap_or_default()
        } else {
            return Ok(None);
        };
        if self.flags.has('i') || !self.closed_groups.contains(&number) {
            return Err(PatternError::Unsupported(
                "a back reference after (?i) or before the end of its group",
            ));
        }
        self.output.regex.push_str(&format!(r"(?:\{number})"));
        self.output.has_back_reference = true;
        Ok(Some(Shape { may_consume: true, is_unbounded: true, backtracks: true, ..Shape::default() }))
    }

    /// Reads a group after its `(`. None for inline flags, which apply up to the end of the enclosing group.
    fn group(&mut self, depth: usize) -> Result<Option<Shape>, PatternError> {
        if depth > MAX_DEPTH {
            return Err(PatternError::TooLarge);
        }
        let outer_flags = self.flags;
        self.flags.skip_ignored(&mut self.input);
        let special = ["?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|start| self.input.take(start));
        let kind = match special {
            Some(kind) => kind,
            None if self.input.take("?<") => self.group_name().map(|()| "")?,
            None if !self.input.take("?") => "",
            None if self.flags.read(&mut self.input)? == ':' => "?:",
            None => return Ok(None),
        };
        self.output.group_count += usize::from(kind.is_empty());
        let number = self.output.group_count;
        self.output.regex.extend(["(", kind]);
        let inner = self.alternatives(depth)?;
        if !self.input.take(")") {
            return Err(PatternError::Parenthesis);
        }
        self.output.regex.push(')');
        self.flags = outer_flags;
        if special.is_some() && inner.has_captures {
            self.output.other_captures = Some("a capturing group inside (?>) or a look-around");
        }
        Ok(Some(match kind {
            "" => {
                self.closed_groups.insert(number);
                Shape { has_captures: true, ..inner }
            }
            "?:" => inner,
            "?>" => Shape { backtracks: true, ..inner },
            "?<=" | "?<!" if inner.is_unbounded || inner.backtracks => {
                return Err(PatternError::Unsupported(
                    "a look-behind with *, +, an assertion or an atomic group",
                ));
            }
            _ => Shape { has_captures: inner.has_captures, backtracks: true, ..Shape::default() },
        }))
    }

    fn group_name(&mut self) -> Result<(), PatternError> {
        let name = self.input.take_until(">").unwrap_or_default();
        let is_legal = name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(|character| character.is_ascii_alphanumeric());
        let earlier = self.output.group_names.insert(name.to_owned(), self.output.group_count + 1);
        if is_legal && earlier.is_none() { Ok(()) } else { Err(PatternError::GroupName) }
    }

    /// Reads a quantifier, if one follows.
    fn quantifier(&mut self) -> Result<Option<Quantifier>, PatternError> {
        self.flags.skip_ignored(&mut self.input);
        let (least, most) = match ["*", "+", "?", "{"].into_iter().find(|sign| self.input.take(sign)) {
            None => return Ok(None),
            Some("*") => (0, None),
            Some("+") => (1, None),
            Some("?") => (0, Some(1)),
            Some(_) => self.braces().ok_or(PatternError::Braces(MAX_COUNT))?,
        };
        self.flags.skip_ignored(&mut self.input);
        let mode = ["?", "+"].into_iter().find(|mode| self.input.take(mode)).unwrap_or_default();
        Ok(Some(Quantifier { least, most, mode }))
    }

    /// Reads `{n}`, `{n,}` or `{n,m}` after its first brace.
    fn braces(&mut self) -> Option<(u32, Option<u32>)> {
        let least = self.count()?;
        let has_comma = self.input.take(",");
        self.flags.skip_ignored(&mut self.input);
        let most = match has_comma {
            false => Some(least),
            true if self.input.0.starts_with('}') => None,
            true => Some(self.count().filter(|most| *most >= least)?),
        };
        self.input.take("}").then_some((least, most))
    }

    fn count(&mut self) -> Option<u32> {
        let count = self.input.digits(10, usize::MAX).parse().ok().filter(|count| *count <= MAX_COUNT);
        self.flags.skip_ignored(&mut self.input);
        count
    }

    /// Applies a quantifier to the item that begins at `start` of the output.
    fn quantify(&mut self, start: usize, item: Shape, Quantifier { least, most, mode }: Quantifier) -> Shape {
        if item.has_captures && mode == "+" {
            self.output.other_captures = Some("a capturing group with a possessive quantifier");
        }
        if item.has_captures && !item.consumes && (!item.may_consume || most.is_none_or(|most| most > 1)) {
            self.output.other_captures = Some("a repeated capturing group that can match the empty string");
        }
        if item.may_consume {
            let most = most.map(|most| most.to_string()).unwrap_or_default();
            self.output.regex.push_str(&format!("{{{least},{most}}}{mode}"));
        } else if least == 0 {
            // The engine repeats no assertion. One that may be absent always holds, and one repetition is as all.
            self.output.regex.truncate(start);
        }
        Shape {
            consumes: item.consumes && least > 0,
            is_unbounded: item.is_unbounded || most.is_none(),
            backtracks: item.backtracks || mode == "+",
            ..item
        }
    }
}
