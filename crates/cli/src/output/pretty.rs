//! Indents JSON values. It works on the text: parsing and printing would round large numbers and drop repeated keys.

use super::terminal::escape_json;
use clap::builder::styling::{AnsiColor, Style};
use serde_json::Value;

/// The indented text, safe for a terminal; none if the bytes are not JSON.
pub(crate) fn indent(bytes: &[u8], colour: bool) -> Option<String> {
    // This also limits the depth.
    serde_json::from_slice::<Value>(bytes).ok()?;
    let mut rest = std::str::from_utf8(bytes).ok()?.trim_ascii();
    let mut text = String::new();
    let mut depth = 0;
    let mut previous = "";
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        rest = after.trim_ascii_start();
        let opened = matches!(previous, "{" | "[");
        let closes = matches!(token, "}" | "]");
        depth = depth + usize::from(opened) - usize::from(closes);
        if previous == "," || opened != closes {
            text += "\n";
            text += &"  ".repeat(depth);
        } else if previous == ":" {
            text += " ";
        }
        let style = match token.starts_with('"') && colour {
            true if rest.starts_with(':') => AnsiColor::Cyan.on_default(),
            true => AnsiColor::Green.on_default(),
            false => Style::new(),
        };
        text += &format!("{style}{}{style:#}", escape_json(token));
        previous = token;
    }
    Some(text)
}

/// The bytes of the first token of valid JSON.
fn token_length(text: &str) -> usize {
    if !text.starts_with('"') {
        return text
            .find(|c: char| "{}[],:".contains(c) || c.is_ascii_whitespace())
            .unwrap_or(text.len())
            .max(1);
    }
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return at + 1;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    #[test]
    fn numbers_and_repeated_keys_stay_as_they_are() {
        let text = indent(br#" {"a" : 123456789012345678901234567890, "a":1.10} "#, false).unwrap();
        assert_eq!(text, "{\n  \"a\": 123456789012345678901234567890,\n  \"a\": 1.10\n}");
        assert_eq!(indent(b"{]", false), None);
    }

    proptest! {
        #[test]
        fn the_layout_is_that_of_serde_json(key in ".*", text in r#"["\\,:{ \u{202e}é]*"#) {
            let value = json!([{ key: [text, -1, null, [], {}] }, [[true]]]);
            let expected = escape_json(&format!("{value:#}"));
            prop_assert_eq!(indent(value.to_string().as_bytes(), false), Some(expected));
        }
    }
}
