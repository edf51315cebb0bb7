//! Times, sizes and bytes as text for people.

use bytesize::ByteSize;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use jiff::Timestamp;
use ottla_admin::times::{parse_end_field, parse_time_field};
use ottla_microscope::hex_dump::hex_dump;
use serde::Serialize;
use std::borrow::Borrow;
use std::fmt::Display;

/// Bytes of a record: as text if they are printable UTF-8, else in hex.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ByteText {
    /// The text, or the hex digits.
    pub(crate) content: String,
    /// `text` or `hex`.
    pub(crate) form: &'static str,
    /// The number of bytes, those left out included.
    pub(crate) bytes: usize,
    /// Whether the end is left out.
    pub(crate) cut: bool,
}

impl ByteText {
    /// Shows the first `max` bytes.
    pub(crate) fn new(bytes: &[u8], max: usize) -> ByteText {
        let head = &bytes[..bytes.len().min(max)];
        let cut = head.len() < bytes.len();
        // A character may be cut in two: up to three bytes of it are left out.
        let text = match std::str::from_utf8(head) {
            Ok(text) => Some(text),
            Err(error) if cut && error.error_len().is_none() => {
                std::str::from_utf8(&head[..error.valid_up_to()]).ok()
            }
            Err(_) => None,
        };
        let is_plain = |c: char| !c.is_control() || matches!(c, '\n' | '\r' | '\t');
        match text.filter(|text| text.chars().all(is_plain)) {
            Some(text) => ByteText { content: text.to_owned(), form: "text", bytes: bytes.len(), cut },
            None => ByteText { content: HEXLOWER.encode(head), form: "hex", bytes: bytes.len(), cut },
        }
    }

    /// Shows the first `max` bytes of a text, whatever its characters are.
    pub(crate) fn of_text(text: &str, max: usize) -> ByteText {
        let head = &text[..text.floor_char_boundary(max)];
        ByteText { content: head.to_owned(), form: "text", bytes: text.len(), cut: head.len() < text.len() }
    }

    /// The bytes in rows with a text column; none if they are text.
    pub(crate) fn hex_dump(&self) -> Option<String> {
        (self.form == "hex").then(|| from_hex(&self.content)).flatten().map(|bytes| hex_dump(&bytes))
    }
}

/// The bytes of hex digits, which may have `0x` in front and blanks between them; none for any other text.
pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let text = text.trim();
    let digits: Vec<u8> =
        text.strip_prefix("0x").unwrap_or(text).bytes().filter(|byte| *byte != b' ').collect();
    HEXLOWER_PERMISSIVE.decode(&digits).ok().filter(|bytes| !bytes.is_empty())
}

/// A number of bytes: `1.5 MiB`.
pub(crate) fn size(bytes: impl Borrow<u64>) -> String {
    ByteSize(*bytes.borrow()).to_string()
}

/// A duration in milliseconds: `12.3 s`, `4 min 5 s`, `3 h 20 min`, `2 d 1 h`.
pub(crate) fn span(millis: impl Borrow<i64>) -> String {
    let millis = (*millis.borrow()).max(0);
    let seconds = millis / 1000;
    match seconds {
        0..60 => format!("{}.{} s", seconds, millis % 1000 / 100),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

/// Milliseconds since 1970 as date and time in UTC: `2026-11-30 05:20:09.123`; as a number outside the years 1970 to
/// 9999.
pub(crate) fn moment(millis: impl Borrow<i64>) -> String {
    let millis = *millis.borrow();
    match Timestamp::from_millisecond(millis) {
        Ok(time) if millis >= 0 => format!("{time:.3}").replace('T', " ").replace('Z', ""),
        _ => millis.to_string(),
    }
}

/// Parses a field with a time, in the forms that the commands take.
pub(crate) fn parse_moment(text: &str) -> Result<i64, String> {
    parse_time_field(text.trim(), Timestamp::now()).map_err(|why| not_a_time(text, &why))
}

/// The same for the inclusive end of a range.
pub(crate) fn parse_last_moment(text: &str) -> Result<i64, String> {
    parse_end_field(text.trim(), Timestamp::now()).map_err(|why| not_a_time(text, &why))
}

fn not_a_time(text: &str, why: &str) -> String {
    format!("{:?} is not a time: {why}", text.trim())
}

/// A whole number with thousands separators: `2,004,209`.
pub(crate) fn number(value: impl Display) -> String {
    let mut text = value.to_string();
    let first_digit = usize::from(text.starts_with('-'));
    for at in (first_digit + 1..text.len().saturating_sub(2)).rev().step_by(3) {
        text.insert(at, ',');
    }
    text
}

/// A number with its noun: `1 member`, `2 members`.
pub(crate) fn plural(value: impl Display, noun: &str) -> String {
    let value = number(value);
    format!("{value} {noun}{}", if value == "1" { "" } else { "s" })
}

/// A text as the value of a query parameter.
pub(crate) fn url_encode(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// Makes a sentence of a phrase: a capital letter at the start and a full stop at the end.
pub(crate) fn sentence(phrase: &str) -> String {
    let mut chars = phrase.chars();
    match chars.next() {
        Some(first) => first.to_uppercase().chain(chars).chain(['.']).collect(),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_dates_in_utc() {
        assert_eq!(moment(0), "1970-01-01 00:00:00.000");
        assert_eq!(moment(951_782_400_000), "2000-02-29 00:00:00.000");
        assert_eq!(moment(1_796_016_009_123), "2026-11-30 05:20:09.123");
        assert_eq!(moment(-1), "-1");
        assert_eq!(moment(i64::MAX), i64::MAX.to_string());
    }

    #[test]
    fn moments_are_parsed_as_people_and_browsers_write_them() {
        for text in [
            "2000-02-29",
            "2000-02-29T00:00",
            "2000-02-29 00:00:00.000",
            "2000-02-29T01:00+01:00",
            "951782400000",
        ] {
            assert_eq!(parse_moment(text), Ok(951_782_400_000), "{text}");
        }
        assert!(parse_moment("-15m").unwrap() < parse_moment("now").unwrap());
        assert!(["", "-1", "2001-02-29", "noon"].iter().all(|text| parse_moment(text).is_err()));
    }

    #[test]
    fn numbers_have_separators() {
        assert_eq!([0, 999, -100, -1000, 2_004_209].map(number), ["0", "999", "-100", "-1,000", "2,004,209"]);
        assert_eq!([1, 2].map(|count| plural(count, "member")), ["1 member", "2 members"]);
    }

    #[test]
    fn spans_and_sizes_are_short() {
        assert_eq!(
            [0, 61_000, 7_260_000, 90_000_000].map(span),
            ["0.0 s", "1 min 1 s", "2 h 1 min", "1 d 1 h"]
        );
        assert_eq!([0, 1023, 1536, 5 << 30].map(size), ["0 B", "1023 B", "1.5 KiB", "5.0 GiB"]);
    }

    #[test]
    fn bytes_are_text_if_they_can_be() {
        let show = |bytes: &[u8], max| {
            let shown = ByteText::new(bytes, max);
            (shown.content, shown.form, shown.cut)
        };
        assert_eq!(show("öl".as_bytes(), 100), ("öl".to_owned(), "text", false));
        assert_eq!(show("öl".as_bytes(), 1), (String::new(), "text", true));
        assert_eq!(show(&[0, 0xff], 100), ("00ff".to_owned(), "hex", false));
        assert_eq!(show(&[b'a', 0xc3], 100), ("61c3".to_owned(), "hex", false));
    }
}
