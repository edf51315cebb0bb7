//! Indents and colours JSON values for display, within limits.

use ottla_text::{JsonPiece, indent_json};
use serde::de::IgnoredAny;

/// Deeper levels are not indented further, which bounds the size of the result.
const MAX_DEPTH: usize = 12;
/// Larger values are shown as they are.
const MAX_BYTES: usize = 256 << 10;
/// Avro needs three levels for each nested record.
const MAX_SCHEMA_DEPTH: usize = 48;
const MAX_INDENTED_SCHEMA_BYTES: usize = 12 << 20;

/// A piece of indented JSON.
pub(crate) struct Token {
    /// The CSS class of its colour; empty for punctuation and white space.
    pub(crate) class: &'static str,
    pub(crate) text: String,
}

/// Indents an object or an array; none for any other text. With `is_cut`, the text may end early.
pub(crate) fn indent(text: &str, is_cut: bool) -> Option<Vec<Token>> {
    let is_json =
        || serde_json::from_str::<IgnoredAny>(text).err().is_none_or(|error| is_cut && error.is_eof());
    let is_indented = text.len() <= MAX_BYTES && text.trim_start().starts_with(['{', '[']) && is_json();
    is_indented.then(|| tokens(text, MAX_DEPTH).collect())
}

/// Indents the JSON of a schema. A large one is a single token without colours. None if the result is too large.
pub(crate) fn indent_schema(text: &str) -> Option<Vec<Token>> {
    let mut indented = String::new();
    for token in tokens(text, MAX_SCHEMA_DEPTH) {
        indented.push_str(&token.text);
        if indented.len() > MAX_INDENTED_SCHEMA_BYTES {
            return None;
        }
    }
    let has_colours = text.len() <= MAX_BYTES;
    Some(if has_colours {
        tokens(text, MAX_SCHEMA_DEPTH).collect()
    } else {
        vec![Token { class: "", text: indented }]
    })
}

fn tokens(text: &str, max_depth: usize) -> impl Iterator<Item = Token> {
    indent_json(text, max_depth).map(|(piece, text)| {
        let class = match piece {
            JsonPiece::Punctuation => "",
            JsonPiece::Name => "name",
            JsonPiece::String => "string",
            JsonPiece::Literal => "literal",
        };
        Token { class, text: text.into_owned() }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(json: &str, is_cut: bool) -> Option<String> {
        Some(indent(json, is_cut)?.into_iter().map(|token| token.text).collect())
    }

    #[test]
    fn only_white_space_changes() {
        let json = r#"{"a":123456789012345678901.10, "a":["é\",{\\",{}]}"#;
        let indented =
            "{\n  \"a\": 123456789012345678901.10,\n  \"a\": [\n    \"é\\\",{\\\\\",\n    {}\n  ]\n}";
        assert_eq!(text(json, false).unwrap(), indented);
    }

    #[test]
    fn a_large_schema_is_indented_without_colours_and_within_a_limit() {
        let nested = |depth, items| "[".repeat(depth) + &vec!["1"; items].join(",") + &"]".repeat(depth);
        let tokens = indent_schema(&nested(1, MAX_BYTES / 2)).unwrap();
        assert!(tokens.len() == 1 && tokens[0].text.starts_with("[\n  1,\n  1,"));
        assert!(indent_schema(&nested(MAX_SCHEMA_DEPTH, MAX_BYTES)).is_none());
    }

    #[test]
    fn only_a_cut_value_may_end_early() {
        assert_eq!(text("[\"ab", true).unwrap(), "[\n  \"ab");
        assert_eq!([text("[\"ab", false), text("[INFO] up", true), text("12", false)], [None, None, None]);
    }
}
