//! The value of an option as a .proto file has it. A message is in Protobuf's text format.

use super::defaults::double_text;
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
    /// None if the value is malformed or nested too deeply.
    pub(super) fn of(option: &UninterpretedOption) -> Option<Literal> {
        if let Some(text) = &option.aggregate_value {
            let tokens =
                tokens(text).filter(|(kind, _)| !matches!(kind, TokenKind::Space | TokenKind::Comment));
            return Parser { tokens: tokens.peekable() }.message("", 1);
        }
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
                    entries.push((name.clone(), self.value(depth)?));
                    self.take(",");
                }
            } else {
                entries.push((name, self.value(depth)?));
            }
            _ = self.take(",") || self.take(";");
        }
        Some(Literal::Message(entries))
    }

    fn name(&mut self) -> Option<String> {
        // A list repeats the name for each element.
        const MAX_BYTES: usize = 256;
        let name = match self.tokens.next()? {
            (TokenKind::Word, word) => word.to_owned(),
            (_, "[" | "(") => {
                let mut name = String::from("[");
                while !self.take("]") && !self.take(")") {
                    name += self.tokens.next_if(|(kind, token)| *kind == TokenKind::Word || *token == "/")?.1;
                }
                name + "]"
            }
            _ => return None,
        };
        (name.len() <= MAX_BYTES && !name.contains("//")).then_some(name)
    }

    fn value(&mut self, depth: usize) -> Option<Literal> {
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
