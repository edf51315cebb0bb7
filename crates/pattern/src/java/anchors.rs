//! Java's assertions about a place in the name, in the syntax of the engine.

use super::flags::Flags;
use crate::input::Input;
use crate::sets::Alphabet;

/// Without the flag `U`, words consist of `\w` and of combining marks.
const ASCII_BOUNDARY: &str =
    r"(?:(?<=[0-9A-Za-z_\p{Mn}])(?![0-9A-Za-z_\p{Mn}])|(?<![0-9A-Za-z_\p{Mn}])(?=[0-9A-Za-z_\p{Mn}]))";
const NO_ASCII_BOUNDARY: &str =
    r"(?:(?<=[0-9A-Za-z_\p{Mn}])(?=[0-9A-Za-z_\p{Mn}])|(?<![0-9A-Za-z_\p{Mn}])(?![0-9A-Za-z_\p{Mn}]))";

/// Reads an anchor, if one follows. Names of [`Alphabet::Ascii`] have no line terminators here.
pub(super) fn read(input: &mut Input<'_>, flags: Flags, alphabet: Alphabet) -> Option<&'static str> {
    let sign = ["^", "$", r"\A", r"\z", r"\Z", r"\b", r"\B"].into_iter().find(|sign| input.take(sign))?;
    let has_lines = alphabet == Alphabet::Unicode;
    let is_multiline = flags.has('m');
    let is_unix = flags.has('d');
    // In a name of ASCII, the engine's own boundaries are the same.
    let has_ascii_words = alphabet == Alphabet::Unicode && !flags.has('U');
    Some(match sign {
        // No line begins at the end of the name.
        "^" if is_multiline && is_unix => r"(?:\A|(?<=\n))(?!\z)",
        "^" if is_multiline => r"(?:\A|(?<=[\n\x{85}\x{2028}\x{2029}])|(?<=\r)(?!\n))(?!\z)",
        "^" => r"\A",
        "$" | r"\Z" if !has_lines => r"\z",
        "$" if is_multiline && is_unix => r"(?=\n|\z)",
        "$" if is_multiline => r"(?:\z|(?=[\r\x{85}\x{2028}\x{2029}])|(?<!\r)(?=\n))",
        "$" | r"\Z" if is_unix => r"(?=\n?\z)",
        "$" | r"\Z" => r"(?:\z|(?=(?:\r\n|[\r\x{85}\x{2028}\x{2029}])\z)|(?<!\r)(?=\n\z))",
        r"\b" if has_ascii_words => ASCII_BOUNDARY,
        r"\B" if has_ascii_words => NO_ASCII_BOUNDARY,
        same => same,
    })
}
