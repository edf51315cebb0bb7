//! The value of an option as a .proto file has it. A message is in Protobuf's text format.

use super::defaults::double_text;
use super::dialect::WRAPPED_VALUE;
use super::tokens::{TokenKind, is_identifier, quote, tokens, unescape};
use prost_reflect::prost_types::UninterpretedOption;
use std::iter::Peekable;

/// The deepest nesting of messages in the value of an option.
pub(super) const MAX_OPTION_DEPTH: usize = 32;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Literal {
    /// A number with its sign, or an identifier.
    Word(String),
    Text(Vec<u8>),
    /// A repeated field has an entry for each element. The name of an extension is in brackets.
    Message(Vec<(String, Literal)>),
}

impl Literal {
    /// The value of an option, or the elements of its list. The names in it are taken from `budget`, in bytes. None if
    /// it is malformed, too deep or too large.
    pub(super) fn values_of(option: &UninterpretedOption, budget: &mut usize) -> Option<Vec<Literal>> {
        let Some(text) = &option.aggregate_value else { return Some(vec![Literal::scalar_of(option)?]) };
        let tokens = tokens(text).filter(|(kind, _)| !matches!(kind, TokenKind::Space | TokenKind::Comment));
        let is_wrapped = text.starts_with(WRAPPED_VALUE);
        match (Parser { tokens: tokens.peekable(), budget }).message("", 1)? {
            Literal::Message(entries) if is_wrapped => {
                Some(entries.into_iter().map(|(_, value)| value).collect())
            }
            message => Some(vec![message]),
        }
    }

    fn scalar_of(option: &UninterpretedOption) -> Option<Literal> {
        let word = option.identifier_value.clone().filter(|word| is_identifier(word));
        let word = word.or(option.positive_int_value.map(|number| number.to_string()));
        let word = word.or(option.negative_int_value.map(|number| number.to_string()));
        let float = option.double_value.map(|number| Literal::float(double_text(number)));
        word.map(Literal::Word).or(float).or_else(|| option.string_value.clone().map(Literal::Text))
    }

    /// A floating-point number. As an integer, a negative zero would lose its sign.
    pub(super) fn float(text: String) -> Literal {
        Literal::Word(if text == "-0" { "-0.0".to_owned() } else { text })
    }

    /// The value after `=`. Its later lines are indented by `depth` levels.
    pub(super) fn print(&self, depth: usize) -> String {
        match self {
            Literal::Word(word) => word.clone(),
            Literal::Text(bytes) => quote(bytes),
            Literal::Message(entries) if entries.is_empty() => "{}".to_owned(),
            Literal::Message(entries) => {
                let indent = "  ".repeat(depth);
                let line = |(name, value): &(String, Literal)| {
                    format!("{indent}  {name}: {}", value.print(depth + 1))
                };
                format!("{{\n{}\n{indent}}}", entries.iter().map(line).collect::<Vec<_>>().join(",\n"))
            }
        }
    }
}

struct Parser<'a, I: Iterator<Item = (TokenKind, &'a str)>> {
    tokens: Peekable<I>,
    budget: &'a mut usize,
}

impl<'a, I: Iterator<Item = (TokenKind, &'a str)>> Parser<'a, I> {
    /// Takes the token if it is next. The empty token is the end of the text.
    fn take(&mut self, token: &str) -> bool {
        match self.tokens.peek() {
            Some(_) => self.tokens.next_if(|(_, next)| *next == token).is_some(),
            None => token.is_empty(),
        }
    }

    fn message(&mut self, end: &str, depth: usize) -> Option<Literal> {
        if depth > MAX_OPTION_DEPTH {
            return None;
        }
        let mut entries = Vec::new();
        while !self.take(end) {
            let name = self.name()?;
            self.take(":");
            if self.take("[") {
                while !self.take("]") {
                    entries.push(self.entry(&name, depth)?);
                    self.take(",");
                }
            } else {
                entries.push(self.entry(&name, depth)?);
            }
            _ = self.take(",") || self.take(";");
        }
        Some(Literal::Message(entries))
    }

    fn entry(&mut self, name: &str, depth: usize) -> Option<(String, Literal)> {
        *self.budget = self.budget.checked_sub(name.len() + 2 * depth + 4)?;
        Some((name.to_owned(), self.value(depth)?))
    }

    fn name(&mut self) -> Option<String> {
        if !self.take("[") && !self.take("(") {
            return self.dotted_name();
        }
        self.take(".");
        let mut name = self.dotted_name()?;
        // The URL of the type in an `Any`.
        while self.take("/") {
            name.push('/');
            name += &self.dotted_name()?;
        }
        (self.take("]") || self.take(")")).then(|| format!("[{name}]"))
    }

    /// protox puts spaces around the dots.
    fn dotted_name(&mut self) -> Option<String> {
        let mut name = String::new();
        loop {
            name += self.tokens.next_if(|(_, word)| word.split('.').all(is_identifier))?.1;
            if !self.take(".") {
                return Some(name);
            }
            name.push('.');
        }
    }

    fn value(&mut self, depth: usize) -> Option<Literal> {
        if self.tokens.peek().is_some_and(|(_, word)| is_identifier(word)) {
            return self.dotted_name().map(Literal::Word);
        }
        match self.tokens.next()? {
            (_, "{") => self.message("}", depth + 1),
            (_, "<") => self.message(">", depth + 1),
            (_, "-") => {
                let (_, word) = self.tokens.next_if(|(kind, _)| *kind == TokenKind::Word)?;
                Some(Literal::Word(format!("-{word}")))
            }
            (TokenKind::Word, word) => Some(Literal::Word(word.to_owned())),
            (TokenKind::Text, first) => {
                let content = |text: &str| text.get(1..text.len() - 1).map(unescape);
                let mut bytes = content(first)?;
                while let Some((_, next)) = self.tokens.next_if(|(kind, _)| *kind == TokenKind::Text) {
                    bytes.extend(content(next)?);
                }
                Some(Literal::Text(bytes))
            }
            _ => None,
        }
    }
}
