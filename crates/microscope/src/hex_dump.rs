//! Bytes of an unknown format as rows of hex digits with a text column.

use crate::grid::ROW;
use std::fmt::Write;

/// Characters of the hex digits of a full row, with the blanks between them.
const DIGITS_WIDTH: usize = 3 * ROW + 1;

/// A line for every 16 bytes, as `hexdump -Cv` prints it: the position, the hex digits, and the printable ASCII
/// characters between bars. Each line ends with a line feed. [`crate::input`] reads the text back.
pub fn hex_dump(bytes: &[u8]) -> String {
    let mut dump = String::new();
    for (index, row) in bytes.chunks(ROW).enumerate() {
        let mut digits = String::new();
        for (column, byte) in row.iter().enumerate() {
            let gap = if column == ROW / 2 { " " } else { "" };
            // Writing to a String cannot fail.
            let _ = write!(digits, "{gap}{byte:02x} ");
        }
        let text: String = row.iter().copied().map(printable).collect();
        let _ = writeln!(dump, "{:08x}  {digits:DIGITS_WIDTH$} |{text}|", index * ROW);
    }
    dump
}

fn printable(byte: u8) -> char {
    if byte == b' ' || byte.is_ascii_graphic() { char::from(byte) } else { '.' }
}
