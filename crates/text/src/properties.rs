//! The format of `java.util.Properties`, which Kafka's brokers and clients use for their configuration files.

use crate::whole::NOT_UNICODE;
use crate::{TextError, decode_lossy};
use std::collections::BTreeMap;

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];
const SEPARATORS: [char; 2] = ['=', ':'];
/// It does not quote the text, which may hold a password.
const MALFORMED_ESCAPE: &str = r"\u needs the four hex digits of a character; write a backslash as \\";

/// Reads a properties file. Unlike Java, it reads UTF-8, and takes Latin-1 only in comments.
///
/// # Errors
/// Those of [`decode_lossy`] and [`parse_properties`].
pub fn read_properties(source: &str, bytes: &[u8]) -> Result<BTreeMap<String, String>, TextError> {
    parse_properties(source, &decode_lossy(source, bytes)?)
}

/// Reads a text as Java's `Properties.load` does: `=`, `:` or a blank ends a name, `#` and `!` begin comments, and a
/// backslash begins an escape or continues the line.
///
/// # Errors
/// A `\u` escape is malformed, or is half of a surrogate pair; or an entry has U+FFFD from [`decode_lossy`]. The
/// message names `source` and the line.
pub fn parse_properties(source: &str, text: &str) -> Result<BTreeMap<String, String>, TextError> {
    let entry = |(number, line): (usize, String)| {
        if line.contains(char::REPLACEMENT_CHARACTER) {
            return Err(TextError::new(source, format!("line {number}: {NOT_UNICODE}")));
        }
        let (name, value) = split_entry(&line);
        let malformed = || TextError::new(source, format!("line {number}: {MALFORMED_ESCAPE}"));
        unescape(name).zip(unescape(value)).ok_or_else(malformed)
    };
    logical_lines(text.strip_prefix('\u{feff}').unwrap_or(text)).into_iter().map(entry).collect()
}

/// Reads the value of one entry, with the escapes and continuation lines of [`parse_properties`]. A line break without
/// a backslash, which would end the entry in a file, stays in the value.
///
/// # Errors
/// A `\u` escape is malformed, or is half of a surrogate pair.
pub fn parse_property_value(source: &str, text: &str) -> Result<String, TextError> {
    let mut joined = String::new();
    let mut is_continued = true;
    for line in text.lines() {
        if is_continued {
            joined.push_str(line.trim_start_matches(BLANKS));
        } else {
            joined.extend(["\n", line]);
        }
        is_continued = continues(line);
        if is_continued {
            joined.pop();
        }
    }
    unescape(&joined).ok_or_else(|| TextError::new(source, MALFORMED_ESCAPE))
}

/// Whether a line ends with a backslash that is not escaped itself.
fn continues(line: &str) -> bool {
    !(line.len() - line.trim_end_matches('\\').len()).is_multiple_of(2)
}

/// The entries with their continuation lines joined, each with the number of its first line.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut entries = Vec::new();
    let mut entry = String::new();
    let mut first = 0;
    // The empty line at the end completes an entry whose last line ends with a backslash.
    for (index, line) in text.replace("\r\n", "\n").split(['\n', '\r']).chain([""]).enumerate() {
        let line = line.trim_start_matches(BLANKS);
        if entry.is_empty() {
            if line.is_empty() || line.starts_with(['#', '!']) {
                continue;
            }
            first = index + 1;
        }
        entry.push_str(line);
        if continues(line) {
            entry.pop();
        } else {
            entries.push((first, std::mem::take(&mut entry)));
        }
    }
    entries
}

/// The name and the value of an entry, both still escaped.
fn split_entry(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|c: char| {
        let ends_name = !is_escaped && (SEPARATORS.contains(&c) || BLANKS.contains(&c));
        is_escaped = !is_escaped && c == '\\';
        ends_name
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANKS);
    (name, rest.strip_prefix(SEPARATORS).unwrap_or(rest).trim_start_matches(BLANKS))
}

fn unescape(text: &str) -> Option<String> {
    // A `\u` escape is a UTF-16 code unit, so two of them may form one character.
    let mut units = Vec::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let character = match character {
            '\\' => match characters.next()? {
                'u' => {
                    let unit =
                        (0..4).try_fold(0, |unit, _| Some(unit * 16 + characters.next()?.to_digit(16)?))?;
                    units.push(u16::try_from(unit).ok()?);
                    continue;
                }
                't' => '\t',
                'n' => '\n',
                'f' => '\u{c}',
                'r' => '\r',
                other => other,
            },
            other => other,
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).ok()
}

#[cfg(test)]
mod tests {
    use super::{parse_properties, parse_property_value, read_properties};

    #[test]
    fn a_value_is_read_as_in_a_file_and_keeps_its_line_breaks() {
        for value in ["x \\\n  y=\\\"u\\\";\n", "x \\ y", r"a\\\\b", " \\u0041\\t", "a\\\r\n\tb\\", ""] {
            let in_file = parse_properties("x", &format!("a={value}")).unwrap();
            assert_eq!(parse_property_value("x", value).unwrap(), in_file["a"], "{value:?}");
        }
        assert_eq!(parse_property_value("x", "BEGIN\r\n\r\n#AA\nEND\n").unwrap(), "BEGIN\n\n#AA\nEND");
        assert!(parse_property_value("x", r"C:\users").is_err());
    }

    #[test]
    fn latin_1_is_ignored_in_a_comment_and_refused_in_an_entry() {
        let read = read_properties("x", b"\xef\xbb\xbfa=\xc3\xa9\r\n# M\xfcller\r\nb=\\u00e9").unwrap();
        assert_eq!(read, [("a".into(), "é".into()), ("b".into(), "é".into())].into());
        let error = read_properties("x", b"# M\xfcller\nb=\xe9").unwrap_err().to_string();
        assert!(error.starts_with("x: line 2: it is not UTF-8"), "{error}");
    }

    /// The expected values are the output of `Properties.load` of OpenJDK 17.
    #[test]
    fn properties_are_read_as_java_reads_them() {
        let cases: &[(&str, &[(&str, &str)])] = &[
            ("a b\nc\td\ne\u{c}f", &[("a", "b"), ("c", "d"), ("e", "f")]),
            (
                "a=1\n b : 2 \nc  = = 3\nd::4\ne f=5",
                &[("a", "1"), ("b", "2 "), ("c", "= 3"), ("d", ":4"), ("e", "f=5")],
            ),
            ("alone\n=unnamed\nempty=", &[("", "unnamed"), ("alone", ""), ("empty", "")]),
            ("# a=1\n  ! b=2\nc=3 # 4", &[("c", "3 # 4")]),
            ("# comment \\\na=1", &[("a", "1")]),
            ("a=1\rb=2\r\nc=3\na=4", &[("a", "4"), ("b", "2"), ("c", "3")]),
            ("a=x \\\n   y=\"u\";\\\r\n\t#z", &[("a", "x y=\"u\";#z")]),
            ("a=1\\\\\nb=2\\\\\\\n3", &[("a", "1\\"), ("b", "2\\3")]),
            ("a=1\\\n\nb=2\\", &[("a", "1"), ("b", "2")]),
            ("na\\\n  me=1", &[("name", "1")]),
            ("\\\n#a=1\nb=2", &[("b", "2")]),
            ("a\\ b\\=c\\:d=\\ e", &[("a b=c:d", " e")]),
            ("a\\\\=b", &[("a\\", "b")]),
            ("a=\\t\\n\\f\\r\\b\\\"\\\\n", &[("a", "\t\n\u{c}\rb\"\\n")]),
            ("\\u0061=\\u00E9\\ud83d\\ude00é", &[("a", "é😀é")]),
            ("a=\\u00\\\n  41", &[("a", "A")]),
            ("\u{a0}a=\u{a0}b", &[("\u{a0}a", "\u{a0}b")]),
        ];
        for (text, expected) in cases {
            let read = parse_properties("test", text).unwrap();
            let read: Vec<_> = read.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            assert_eq!(read, *expected, "{text:?}");
        }
    }

    #[test]
    fn a_malformed_escape_is_refused_without_quoting_the_line() {
        for value in [r"\u12", r"\u+123", r"C:\users", r"\ud83d"] {
            let error = parse_properties("x", &format!("a=\\\n b\npassword=hunter2{value}")).unwrap_err();
            let error = error.to_string();
            assert!(error.starts_with("x: line 3: ") && !error.contains("hunter2"), "{error}");
        }
    }
}
