//! Lists of numbers: arrays of C, Java, Go, Rust, Python and JavaScript, and Node's `<Buffer 00 01>`.

use super::row::decimal_byte;
use super::{Block, Candidate, Candidates, Form, InputOptions, QUOTED_CHARS};

const OPENING: [char; 3] = ['[', '{', '<'];
const CLOSING: [char; 3] = [']', '}', '>'];

/// The text between two brackets.
struct List<'a> {
    side: usize,
    items: &'a str,
}

pub(super) fn read(text: &str, _: &InputOptions) -> Candidates {
    let text = without_comments(text).replace("(byte)", "");
    // A string may contain what looks like a list.
    if text.contains('\\') {
        return Ok(Vec::new());
    }
    let mut lists = bracketed(&text);
    let has_brackets = !lists.is_empty();
    if !has_brackets {
        lists.push(List { side: 0, items: &text });
    }
    let candidate = |form: Form, byte: fn(&str) -> Option<u8>| {
        let bytes = |list: &List<'_>| items(list.items).map(byte).collect::<Option<Vec<u8>>>();
        let blocks = lists.iter().map(|list| Some(Block::new(list.side, bytes(list)?)));
        Some(Candidate { form, blocks: blocks.collect::<Option<_>>()? })
    };
    let has_decimals = lists.iter().flat_map(|list| items(list.items)).any(|item| prefixed(item).is_none());
    let as_decimal = candidate(Form::Decimal, decimal).filter(|_| has_decimals && !text.contains("<Buffer "));
    let candidates: Vec<_> = [as_decimal, candidate(Form::Hex, hex)].into_iter().flatten().collect();
    if candidates.is_empty() && has_brackets {
        return Err(fault(&lists));
    }
    Ok(candidates)
}

/// The innermost brackets that begin with bytes. A single number in brackets is a length, as in `pkt1[74]`.
fn bracketed(text: &str) -> Vec<List<'_>> {
    let mut lists = Vec::new();
    let mut side = 0;
    for (at, bracket) in text.match_indices(OPENING) {
        // Wireshark's Follow Stream calls its arrays peer0_0 and peer1_0.
        let mut name = text[..at].rsplit(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        if let Some(peer) = name.next().and_then(|name| name.strip_prefix("peer")) {
            side = peer.starts_with('1').into();
        }
        let rest = &text[at + 1..];
        let end = rest.find(|c| OPENING.contains(&c) || CLOSING.contains(&c)).unwrap_or(rest.len());
        let inside = rest[..end].strip_prefix("Buffer ").unwrap_or(&rest[..end]);
        let bytes = items(inside).take(2).filter(|item| decimal(item).or(hex(item)).is_some()).count();
        if bytes == 2 || (bracket == "{" && items(inside).map(prefixed).map(|item| item.is_some()).eq([true]))
        {
            lists.push(List { side, items: inside });
        }
    }
    lists
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    let items = list.split(|c: char| c.is_whitespace() || c == ',' || c == ';');
    items.map(|item| item.trim_matches(['\'', '"'])).filter(|item| !item.is_empty())
}

fn prefixed(item: &str) -> Option<&str> {
    item.strip_prefix("0x").or_else(|| item.strip_prefix("0X"))
}

fn hex(item: &str) -> Option<u8> {
    let digits = prefixed(item).unwrap_or(item);
    u8::from_str_radix(digits, 16).ok().filter(|_| digits.len() <= 2 && !digits.starts_with('+'))
}

/// Source code mixes `0x80` with decimal numbers.
fn decimal(item: &str) -> Option<u8> {
    if prefixed(item).is_some() { hex(item) } else { decimal_byte(item) }
}

fn fault(lists: &[List<'_>]) -> String {
    let mut all = lists.iter().flat_map(|list| items(list.items));
    match all.find(|item| decimal(item).or(hex(item)).is_none()) {
        Some(item) if item.contains("...") || item.contains('…') => {
            "the list was truncated with `...`; print all the bytes (in Node.js, use buffer.toString('hex'))"
                .to_owned()
        }
        Some(item) => {
            let item: String = item.chars().take(QUOTED_CHARS).collect();
            format!("the list contains {item:?}, which is not a byte")
        }
        None => "the list mixes hex and decimal numbers; write 0x before the hex ones".to_owned(),
    }
}

/// Removes comments. Wireshark's C arrays have the text of each line in one, which may itself contain `*/`.
fn without_comments(text: &str) -> String {
    let mut kept = String::with_capacity(text.len());
    for line in text.lines() {
        let start = ["/*", "//", "# "].iter().filter_map(|mark| line.find(mark)).min();
        let (code, comment) = line.split_at(start.unwrap_or(line.len()));
        kept.push_str(code);
        let mut rest = comment;
        while let Some((_, after)) = rest.strip_prefix("/*").and_then(|inside| inside.split_once("*/")) {
            let (code, next) = after.split_at(after.find("/*").unwrap_or(after.len()));
            if !code.contains("*/") {
                kept.push_str(code);
            }
            rest = next;
        }
        kept.push('\n');
    }
    kept
}
