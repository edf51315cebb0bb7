//! Indents JSON values for display. It works on the text, because parsing and printing would round large numbers and
//! drop repeated keys.

use serde::de::IgnoredAny;

/// Deeper levels are not indented further, which bounds the size of the result.
const MAX_DEPTH: usize = 12;
/// Larger values are shown as they are.
const MAX_BYTES: usize = 256 << 10;

/// A piece of indented JSON.
pub(crate) struct Token {
    /// The CSS class of its colour; empty for punctuation and white space.
    pub(crate) class: &'static str,
    pub(crate) text: String,
}

/// Indents an object or an array; none for any other text. With `is_cut`, the text may end early.
pub(crate) fn indent(text: &str, is_cut: bool) -> Option<Vec<Token>> {
    let mut rest = text.trim();
    let is_json =
        || serde_json::from_str::<IgnoredAny>(text).err().is_none_or(|error| is_cut && error.is_eof());
    if text.len() > MAX_BYTES || !rest.starts_with(['{', '[']) || !is_json() {
        return None;
    }
    let line = |depth: usize| format!("\n{}", "  ".repeat(depth.min(MAX_DEPTH)));
    let (mut tokens, mut depth) = (Vec::new(), 0_usize);
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        rest = after.trim_start();
        let (class, text) = match token {
            "{" | "[" => {
                depth += 1;
                ("", token.to_owned() + &line(depth))
            }
            "}" | "]" => {
                depth = depth.saturating_sub(1);
                ("", line(depth) + token)
            }
            "," => ("", token.to_owned() + &line(depth)),
            ":" => ("", ": ".to_owned()),
            _ if rest.starts_with(':') => ("name", token.to_owned()),
            _ if token.starts_with('"') => ("string", token.to_owned()),
            _ => ("literal", token.to_owned()),
        };
        tokens.push(Token { class, text });
    }
    Some(tokens)
}

fn token_length(text: &str) -> usize {
    let end = match text.as_bytes() {
        [b'{', b'}', ..] | [b'[', b']', ..] => Some(2),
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
    fn only_a_cut_value_may_end_early() {
        assert_eq!(text("[\"ab", true).unwrap(), "[\n  \"ab");
        assert_eq!([text("[\"ab", false), text("[INFO] up", true), text("12", false)], [None, None, None]);
    }
}
