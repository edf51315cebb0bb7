//! Dumps with offsets: xxd, hexdump, od, tcpdump, Wireshark, Netty, `strace -e write`, Go's `hex.Dump`.
//!
//! The text is read in each notation. The offsets show which notations are possible, and that no line is missing. Lines
//! without an offset, such as headings and borders, are skipped.

use super::row::{Cells, Notation, Row};
use super::{Block, Candidate, Candidates, Form, InputOptions};

/// The radixes of offsets: that of most tools, that of `od`, and that of `od -Ad`.
const RADIXES: [u32; 3] = [16, 8, 10];
/// The most bytes with which a tool fills its last line: the blanks of `hexdump -c`.
const MOST_PADDING_BYTES: u64 = 15;

/// One attempt to read the text.
struct Scan {
    notation: Notation,
    radix: u32,
    max_bytes: usize,
    /// The side and the bytes of each block.
    blocks: Vec<(usize, Vec<u8>)>,
    /// The next offset of each side. Wireshark's Follow Stream indents the lines of the second side.
    next: [Option<u64>; 2],
    width: Option<usize>,
    last_row_bytes: usize,
    /// A line `*` says that the last row repeats up to the next offset.
    repeats: bool,
    repeated_bytes: usize,
    rows: usize,
    /// The text has a sign of a dump that plain hex lacks.
    is_dump: bool,
    /// Whether every column of text showed the bytes; none without such columns.
    text_agrees: Option<bool>,
    error: Option<String>,
}

pub(super) fn read(text: &str, options: &InputOptions) -> Candidates {
    let scan = |notation| {
        let mut furthest: Option<Scan> = None;
        for radix in RADIXES {
            let scan = Scan::new(notation, radix, options.max_bytes).run(text);
            if scan.error.is_none() {
                return Some(scan);
            }
            furthest = furthest.filter(|furthest| furthest.rows >= scan.rows).or(Some(scan));
        }
        furthest
    };
    let mut scans: Vec<Scan> = Notation::ALL.into_iter().filter_map(scan).collect();
    scans.retain(|scan| scan.is_dump || (options.form == Some(Form::Dump) && scan.rows > 0));
    let best = scans.iter().map(|scan| (scan.rows, scan.error.is_none())).max();
    scans.retain(|scan| Some((scan.rows, scan.error.is_none())) == best);
    if options.form.is_none() && scans.iter().any(|scan| scan.text_agrees == Some(true)) {
        scans.retain(|scan| scan.text_agrees == Some(true));
    }
    if scans.is_empty() && text.lines().any(|line| line == "*") && text.starts_with(' ') {
        return Err(
            "a `*` line stands for repeated lines, but there are no offsets to show how many; run od with -v"
                .into(),
        );
    }
    scans.into_iter().map(Scan::candidate).collect()
}

impl Scan {
    fn new(notation: Notation, radix: u32, max_bytes: usize) -> Scan {
        Scan {
            notation,
            radix,
            max_bytes,
            blocks: Vec::new(),
            next: [None; 2],
            width: None,
            last_row_bytes: 0,
            repeats: false,
            repeated_bytes: 0,
            rows: 0,
            is_dump: false,
            text_agrees: None,
            error: None,
        }
    }

    fn run(mut self, text: &str) -> Scan {
        let read = text.lines().zip(1_usize..).try_for_each(|(line, number)| {
            self.line(line).map_err(|reason| format!("line {number} of the dump {reason}"))
        });
        let unfinished =
            || "the dump ends with `*`, and the offset that should follow it is missing".to_owned();
        self.error = read.err().or_else(|| self.repeats.then(unfinished));
        self
    }

    fn candidate(self) -> Result<Candidate, String> {
        let form = if self.notation == Notation::HexWords { Form::DumpLe } else { Form::Dump };
        let blocks = self.blocks.into_iter().map(|(side, bytes)| Block::new(side, bytes));
        self.error.map_or_else(|| Ok(Candidate { form, blocks: blocks.collect() }), Err)
    }

    fn line(&mut self, line: &str) -> Result<(), String> {
        if line.trim() == "*" {
            self.repeats = self.rows > 0;
        }
        let Some(row) = Row::split(line) else { return Ok(()) };
        let offset = u64::from_str_radix(row.offset, self.radix).ok();
        let cells = self.notation.cells(row.rest, self.width.filter(|_| offset != Some(0)));
        match (offset, cells.filter(|cells| !cells.bytes.is_empty())) {
            (Some(offset), Some(cells)) => self.row(&row, offset, cells),
            (Some(offset), None) if row.rest.trim().is_empty() => self.end(offset),
            // Wireshark's tree of a packet has lines such as `0000 00.. = Codepoint`.
            (_, None) if row.rest.contains(" = ") => Ok(()),
            (Some(offset), None) if offset == 0 || self.next.contains(&Some(offset)) => {
                Err("has something other than bytes after its offset; copy the dump again".to_owned())
            }
            (None, Some(_)) => Err(format!(
                "has the offset {}, which does not match the format of the offsets above it",
                row.offset
            )),
            _ => Ok(()),
        }
    }

    fn side(&self) -> usize {
        self.blocks.last().map_or(0, |(side, _)| *side)
    }

    fn row(&mut self, row: &Row<'_>, offset: u64, cells: Cells) -> Result<(), String> {
        self.is_dump |=
            row.is_marked || cells.text_agrees == Some(true) || (offset == 0 && row.rest.starts_with("  "));
        self.repeat_until(offset)?;
        // A selection often lacks the indentation of its first line, so the offset overrules the indentation.
        let indented = usize::from(row.is_indented);
        let continued = [indented, self.side()].into_iter().find(|side| self.next[*side] == Some(offset));
        let side = match continued {
            Some(side) => side,
            None if offset == 0 || self.rows == 0 => indented,
            None => return Err(self.gap()),
        };
        self.is_dump |= continued.is_some();
        self.rows += 1;
        self.next[side] = Some(offset.saturating_add(cells.bytes.len() as u64));
        self.width = Some(cells.width);
        self.last_row_bytes = cells.bytes.len();
        self.text_agrees =
            cells.text_agrees.map(|agrees| agrees && self.text_agrees != Some(false)).or(self.text_agrees);
        match self.blocks.last_mut() {
            Some((last, bytes)) if continued == Some(*last) => bytes.extend(cells.bytes),
            _ => self.blocks.push((side, cells.bytes)),
        }
        Ok(())
    }

    /// An offset alone is the length. It removes the padding of the last word or line.
    fn end(&mut self, offset: u64) -> Result<(), String> {
        self.repeat_until(offset)?;
        let side = self.side();
        let gap = self.gap();
        let (Some(next), Some((_, bytes))) = (self.next[side], self.blocks.last_mut()) else { return Ok(()) };
        let (filler, most) = match self.notation {
            Notation::Characters => (b' ', MOST_PADDING_BYTES),
            _ => (0, (self.width.unwrap_or(0) as u64 / 2).saturating_sub(1)),
        };
        let padding = next.checked_sub(offset).filter(|padding| *padding <= most);
        let length = padding.and_then(|padding| bytes.len().checked_sub(padding as usize));
        let length =
            length.filter(|length| bytes[*length..].iter().all(|byte| *byte == filler)).ok_or(gap)?;
        bytes.truncate(length);
        self.next[side] = Some(offset);
        self.last_row_bytes = 0;
        self.is_dump = true;
        Ok(())
    }

    fn repeat_until(&mut self, offset: u64) -> Result<(), String> {
        if !std::mem::take(&mut self.repeats) {
            return Ok(());
        }
        let side = self.side();
        let row_bytes = self.last_row_bytes;
        let missing = self.next[side].and_then(|next| usize::try_from(offset.checked_sub(next)?).ok());
        let missing =
            missing.filter(|missing| missing.is_multiple_of(row_bytes)).ok_or_else(|| self.gap())?;
        self.repeated_bytes = self.repeated_bytes.saturating_add(missing);
        if self.repeated_bytes > self.max_bytes {
            return Err(format!(
                "expands it to more than {} MiB; decode the original file instead",
                self.max_bytes >> 20
            ));
        }
        if let Some((_, bytes)) = self.blocks.last_mut() {
            let row = bytes[bytes.len() - row_bytes..].to_vec();
            bytes.extend(row.iter().cycle().take(missing));
        }
        self.next[side] = Some(offset);
        Ok(())
    }

    fn gap(&self) -> String {
        let next = self.next[self.side()].unwrap_or(0);
        let next = match self.radix {
            16 => format!("{next:x}"),
            8 => format!("{next:o}"),
            _ => next.to_string(),
        };
        format!("should have the offset {next}: an earlier line is missing or damaged; copy the dump again")
    }
}
