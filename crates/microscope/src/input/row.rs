//! One line of a dump: an offset, cells, and perhaps the same bytes as text.

use super::plain::push_hex;
use super::string::control_character;

/// `xxd -c 256 -g1` prints the longest lines.
const LONGEST_LINE_BYTES: usize = 1_100;
/// `hexdump -x` has the widest gaps between cells.
const WIDEST_GAP: usize = 4;
/// The columns of a cell of `od -c`.
const CHARACTER_COLUMNS: usize = 4;

/// A line that begins like an offset.
pub(super) struct Row<'a> {
    pub(super) is_indented: bool,
    /// Digits in a radix that only the other lines show.
    pub(super) offset: &'a str,
    /// A colon or a bar sets the offset apart.
    pub(super) is_marked: bool,
    pub(super) rest: &'a str,
}

/// How cells are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Notation {
    Hex,
    /// `hexdump`, `od -x`, `xxd -e`.
    HexWords,
    /// `xxd -b`.
    Bits,
    /// `od -b`.
    Octal,
    /// `od`.
    OctalWords,
    /// `od -tu1`, `od -td1`.
    Decimal,
    /// `hexdump -d`.
    DecimalWords,
    /// `od -c`.
    Characters,
}

/// The bytes of a row.
pub(super) struct Cells {
    pub(super) bytes: Vec<u8>,
    /// The characters of a whole cell.
    pub(super) width: usize,
    /// Whether the column of text shows these bytes; none without such a column.
    pub(super) text_agrees: Option<bool>,
}

impl Row<'_> {
    pub(super) fn split(line: &str) -> Option<Row<'_>> {
        let start = Some(line.trim_start()).filter(|start| start.len() <= LONGEST_LINE_BYTES)?;
        let after_bar = start.strip_prefix('|').map(str::trim_start);
        let digits = after_bar.unwrap_or(start);
        let digits = digits.strip_prefix("0x").unwrap_or(digits);
        let (offset, rest) = digits.split_at(digits.bytes().take_while(u8::is_ascii_hexdigit).count());
        let after_mark = rest.strip_prefix([':', '|']);
        let rest = after_mark.unwrap_or(rest);
        let shortest = if after_mark.is_some() { 2 } else { 4 };
        let is_offset =
            (shortest..=16).contains(&offset.len()) && rest.chars().next().is_none_or(char::is_whitespace);
        let is_marked = after_bar.is_some() || after_mark.is_some();
        is_offset.then_some(Row { is_indented: start.len() < line.len(), offset, is_marked, rest })
    }
}

impl Notation {
    pub(super) const ALL: [Notation; 8] = [
        Notation::Hex,
        Notation::HexWords,
        Notation::Bits,
        Notation::Octal,
        Notation::OctalWords,
        Notation::Decimal,
        Notation::DecimalWords,
        Notation::Characters,
    ];

    /// Reads what follows an offset. `width` is that of the cells in the rows above.
    ///
    /// Text such as `cafe` looks like cells. So the cells end where the rest of the line shows them as text.
    pub(super) fn cells(self, mut rest: &str, width: Option<usize>) -> Option<Cells> {
        if self == Notation::Characters {
            return characters(rest);
        }
        let width = width.or_else(|| rest.split_whitespace().next().map(str::len))?;
        let mut bytes = Vec::new();
        // Where a column of text may begin that differs, because the user edited the cells.
        let mut before_text = None;
        let mut is_complete = false;
        loop {
            let text = rest.trim();
            if text.is_empty() {
                return Some(Cells { bytes, width, text_agrees: None });
            }
            let gap = &rest[..rest.len() - rest.trim_start().len()];
            if !bytes.is_empty() && (gap != " " || text.starts_with(['|', '>'])) {
                if shows(text, &bytes) {
                    return Some(Cells { bytes, width, text_agrees: Some(true) });
                }
                let is_as_long = (bytes.len() / 2..=bytes.len() * 9 / 8 + 3).contains(&text.chars().count());
                before_text = (is_as_long || text.starts_with('|')).then_some(bytes.len()).or(before_text);
            }
            let cell = text.split_whitespace().next()?;
            // `xxd -e` aligns an incomplete word to the right.
            let is_short = cell.len() < width && matches!(self, Notation::Hex | Notation::HexWords);
            let is_near = bytes.is_empty() || gap.len() <= WIDEST_GAP || is_short;
            if is_complete || !is_near || self.push(cell, width, &mut bytes).is_none() {
                bytes.truncate(before_text?);
                return Some(Cells { bytes, width, text_agrees: Some(false) });
            }
            is_complete = is_short;
            rest = &text[cell.len()..];
        }
    }

    fn push(self, cell: &str, width: usize, bytes: &mut Vec<u8>) -> Option<()> {
        let number = |digits: usize, radix: u32| {
            u16::from_str_radix(cell, radix).ok().filter(|_| cell.len() == digits)
        };
        match self {
            Notation::Hex | Notation::HexWords => {
                let start = bytes.len();
                let digits = cell.strip_prefix("0x").unwrap_or(cell);
                push_hex((cell.len() <= width).then_some(digits)?, bytes)?;
                if self == Notation::HexWords {
                    bytes[start..].reverse();
                }
            }
            Notation::Bits => bytes.push(u8::try_from(number(8, 2)?).ok()?),
            Notation::Octal => bytes.push(u8::try_from(number(3, 8)?).ok()?),
            Notation::OctalWords => bytes.extend(number(6, 8)?.to_le_bytes()),
            Notation::DecimalWords => bytes.extend(number(5, 10)?.to_le_bytes()),
            Notation::Decimal => bytes.push(decimal_byte(cell)?),
            Notation::Characters => bytes.push(match cell.as_bytes() {
                [] => b' ',
                [character] => *character,
                b"\\0" => 0,
                [b'\\', letter] => control_character(char::from(*letter))?,
                _ => u8::try_from(number(3, 8)?).ok()?,
            }),
        }
        Some(())
    }
}

/// A signed or unsigned byte. No tool prints one with a leading zero, so `08` is hex.
pub(super) fn decimal_byte(number: &str) -> Option<u8> {
    let byte = number.parse().ok().or_else(|| number.parse().ok().map(i8::cast_unsigned));
    byte.filter(|_| number == "0" || !number.starts_with('0'))
}

fn characters(rest: &str) -> Option<Cells> {
    let mut bytes = Vec::new();
    for cell in rest.as_bytes().chunks(CHARACTER_COLUMNS) {
        let cell = str::from_utf8(cell).ok().filter(|cell| cell.len() == CHARACTER_COLUMNS)?;
        Notation::Characters.push(cell.strip_prefix(' ')?.trim_start(), CHARACTER_COLUMNS, &mut bytes)?;
    }
    Some(Cells { bytes, width: CHARACTER_COLUMNS, text_agrees: None })
}

/// Whether `text` is these bytes as characters. Blanks do not count, and an unprintable byte may be any sign.
fn shows(text: &str, bytes: &[u8]) -> bool {
    let equals = |text: &str| {
        let mut characters = text.chars().filter(|c| *c != ' ');
        let is_shown = |byte: &u8| match characters.next() {
            Some(character) if byte.is_ascii_graphic() => character == char::from(*byte),
            other => other.is_some_and(|character| !character.is_ascii_alphanumeric()),
        };
        bytes.iter().filter(|byte| **byte != b' ').all(is_shown) && characters.next().is_none()
    };
    let inside = |(open, close): (&str, &str)| text.strip_prefix(open)?.strip_suffix(close);
    [("", ""), ("|", "|"), (">", "<"), ("", "|")].into_iter().filter_map(inside).any(equals)
}
