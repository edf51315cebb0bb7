//! Indents JSON. It works on the text, because parsing and printing would round large numbers and drop repeated keys.

use std::borrow::Cow;

/// What a piece of indented JSON is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonPiece {
    /// Brackets, separators and white space.
    Punctuation,
    /// The name of a field.
    Name,
    /// Any other string.
    String,
    /// A number, `true`, `false`, `null`, or an empty object or array.
    Literal,
}

/// The pieces of the indented text. Nothing is validated. Levels below `max_depth` are not indented further.
pub fn indent_json(text: &str, max_depth: usize) -> impl Iterator<Item = (JsonPiece, Cow<'_, str>)> {
    let line = move |depth: usize| format!("\n{}", "  ".repeat(depth.min(max_depth)));
    let mut rest = text.trim();
    let mut depth = 0_usize;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (token, after) = rest.split_at(token_length(rest));
        rest = after.trim_start();
        Some(match token {
            "{" | "[" if rest.starts_with(['}', ']']) => {
                let (end, after) = rest.split_at(1);
                rest = after.trim_start();
                (JsonPiece::Literal, [token, end].concat().into())
            }
            "{" | "[" => {
                depth += 1;
                (JsonPiece::Punctuation, (token.to_owned() + &line(depth)).into())
            }
            "}" | "]" => {
                depth = depth.saturating_sub(1);
                (JsonPiece::Punctuation, (line(depth) + token).into())
            }
            "," => (JsonPiece::Punctuation, (token.to_owned() + &line(depth)).into()),
            ":" => (JsonPiece::Punctuation, ": ".into()),
            _ if rest.starts_with(':') => (JsonPiece::Name, token.into()),
            _ if token.starts_with('"') => (JsonPiece::String, token.into()),
            _ => (JsonPiece::Literal, token.into()),
        })
    })
}

fn token_length(text: &str) -> usize {
    let end = match text.as_bytes() {
        [b'{' | b'}' | b'[' | b']' | b',' | b':', ..] => Some(1),
        [b'"', string @ ..] => {
            let mut is_escaped = false;
            let is_end = |byte: &u8| {
                let is_end = *byte == b'"' && !is_escaped;
                is_escaped = *byte == b'\\' && !is_escaped;
                is_end
            };
            string.iter().position(is_end).map(|at| at + 2)
        }
        _ => text.find(|c: char| matches!(c, ',' | ']' | '}') || c.is_whitespace()),
    };
    end.unwrap_or(text.len())
}
