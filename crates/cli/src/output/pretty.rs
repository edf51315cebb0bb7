//! Indents and colours JSON values for a terminal.

use super::terminal::escape_json;
use clap::builder::styling::{AnsiColor, Style};
use ottla_text::{JsonPiece, indent_json};
use serde_json::Value;

/// The indented text, safe for a terminal; none if the bytes are not JSON.
pub(crate) fn indent(bytes: &[u8], colour: bool) -> Option<String> {
    // This also limits the depth.
    serde_json::from_slice::<Value>(bytes).ok()?;
    let painted = indent_json(str::from_utf8(bytes).ok()?, usize::MAX).map(|(piece, text)| {
        let style = match piece {
            JsonPiece::Name if colour => AnsiColor::Cyan.on_default(),
            JsonPiece::String if colour => AnsiColor::Green.on_default(),
            _ => Style::new(),
        };
        format!("{style}{}{style:#}", escape_json(&text))
    });
    Some(painted.collect())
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
