//! Parses a filter.
//!
//! ```text
//!   filter    = condition, joined by `and` (`&&`) and `or` (`||`); `and` binds more tightly
//!   condition = path operator operand
//!   path      = name, .name, [0] and ["any name"]; it may begin with `.` or `$.`
//!   operand   = JSON, 'text', or text without quotes
//! ```

use super::number::ExactNumber;
use super::{Condition, FieldPath, Operand, Operator};
use serde_json::Value;

const MAX_FILTER_BYTES: usize = 16 << 10;
const MAX_CONDITIONS: usize = 200;
const MAX_STEPS: usize = 128;
const FORM: &str =
    "use PATH=VALUE, or compare with !=, <, <=, > or >=, as in customer.country=CZ or items[0].count>2";

/// The first match wins, so longer operators come before their prefixes.
const OPERATORS: [(&str, Operator); 8] = [
    ("==", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<>", Operator::NotEqual),
    ("<=", Operator::AtMost),
    (">=", Operator::AtLeast),
    ("=", Operator::Equal),
    ("<", Operator::Less),
    (">", Operator::Greater),
];

pub(super) fn parse(text: &str) -> Result<Vec<Vec<Condition>>, String> {
    if text.len() > MAX_FILTER_BYTES {
        return Err(format!("the filter is longer than {MAX_FILTER_BYTES} bytes; shorten it"));
    }
    let conjunction =
        |text| split(text, "&&", " and ").into_iter().map(condition).collect::<Result<Vec<_>, _>>();
    let alternatives =
        split(text, "||", " or ").into_iter().map(conjunction).collect::<Result<Vec<_>, _>>()?;
    if alternatives.iter().flatten().count() > MAX_CONDITIONS {
        return Err(format!("the filter has more than {MAX_CONDITIONS} conditions; use fewer"));
    }
    Ok(alternatives)
}

/// The positions of the characters outside quotes. An apostrophe within a word does not open a quote.
fn outside_quotes(text: &str) -> impl Iterator<Item = usize> {
    let mut quote = None;
    let mut is_escaped = false;
    let mut previous = ' ';
    text.char_indices().filter_map(move |(index, character)| {
        let was_outside = quote.is_none();
        match quote {
            Some(open) if character == open && !is_escaped => quote = None,
            None if "\"'".contains(character) && !previous.is_alphanumeric() => quote = Some(character),
            _ => {}
        }
        is_escaped = quote == Some('"') && character == '\\' && !is_escaped;
        previous = character;
        was_outside.then_some(index)
    })
}

/// Splits at `symbol` or `word`. The word only counts as a separator if it precedes a condition or ends the text, so
/// that `genre=rock and roll` needs no quotes.
fn split<'a>(text: &'a str, symbol: &str, word: &str) -> Vec<&'a str> {
    let mut parts = Vec::new();
    let mut start = 0;
    for index in outside_quotes(text) {
        let rest = &text[index..];
        let is_word = rest.get(..word.len()).is_some_and(|own| own.eq_ignore_ascii_case(word))
            && rest.contains(['=', '<', '>']);
        let length = if rest.starts_with(symbol) {
            symbol.len()
        } else if is_word {
            word.len()
        } else if rest.trim_end().eq_ignore_ascii_case(word.trim_end()) {
            rest.len()
        } else {
            continue;
        };
        if index >= start {
            parts.push(&text[start..index]);
            start = index + length;
        }
    }
    parts.push(&text[start..]);
    parts
}

fn condition(text: &str) -> Result<Condition, String> {
    let text = text.trim();
    let found = outside_quotes(text).find_map(|index| {
        let (spelling, operator) =
            OPERATORS.into_iter().find(|(spelling, _)| text[index..].starts_with(spelling))?;
        Some((text[..index].trim(), operator, &text[index + spelling.len()..]))
    });
    let Some((path_text, operator, rest)) = found else {
        return Err(format!("{text:?} is not a condition; {FORM}"));
    };
    let is_mistyped_order =
        rest.strip_prefix(['<', '>']).is_some_and(|next| !next.starts_with(char::is_alphabetic));
    if rest.starts_with(['=', '~']) || is_mistyped_order {
        return Err(format!(
            "{text:?} has no known operator; {FORM}. Quote a value that begins with =, ~, < or >"
        ));
    }
    let path = field_path(path_text)?;
    let operand = operand(rest.trim())?;
    let is_order = !matches!(operator, Operator::Equal | Operator::NotEqual);
    if is_order && (operand.json.is_some() || operand.text.is_empty()) {
        return Err(format!("{text:?} needs a number or a string to compare with"));
    }
    if operand.is_bare_text(rest.trim()) {
        check_bare_text(text, &operand.text, is_order)?;
    }
    Ok(Condition { path, operator, operand })
}

impl Operand {
    fn is_bare_text(&self, written: &str) -> bool {
        self.number.is_none() && self.json.is_none() && self.text == written
    }
}

/// Refuses text without quotes that is more likely a further condition, or a number in another notation.
fn check_bare_text(condition: &str, operand: &str, is_order: bool) -> Result<(), String> {
    let after_first_word = operand.split_once([' ', '\t', ',', ';']).map_or("", |(_, rest)| rest);
    if after_first_word.contains(['=', '<', '>']) {
        return Err(format!(
            "{condition:?} looks like several conditions; join them with `and`, or put the value in quotes"
        ));
    }
    let unsigned = operand.trim_start_matches(['+', '-', '$', '€', '£', '.', ' ']);
    // Dates and times of day are compared as text.
    let is_like_number = unsigned.starts_with(|c: char| c.is_ascii_digit()) && !unsigned.contains(['-', ':']);
    if is_order && is_like_number {
        return Err(format!(
            "{operand:?} is not a number; write it like 1500 or 1500.25, or put it in quotes to compare it as text"
        ));
    }
    Ok(())
}

pub(super) fn path_list(text: &str) -> Result<Vec<FieldPath>, String> {
    split(text, ",", ",").into_iter().map(str::trim).filter(|one| !one.is_empty()).map(field_path).collect()
}

fn field_path(text: &str) -> Result<FieldPath, String> {
    let steps = path(text).ok_or_else(|| {
        format!("{text:?} is not a path; write it as customer.address.zip, items[0].sku or [\"any name\"]")
    })?;
    Ok(FieldPath { text: text.to_owned(), steps })
}

fn path(text: &str) -> Option<Vec<String>> {
    if text == "." || text == "$" {
        return Some(Vec::new());
    }
    let is_negation = text.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("not "));
    let rooted = text.strip_prefix('$').filter(|rest| rest.starts_with(['.', '['])).unwrap_or(text);
    let mut rest = rooted.strip_prefix('.').unwrap_or(rooted);
    let mut steps = Vec::new();
    while !is_negation && steps.len() < MAX_STEPS {
        let (step, after) = match rest.strip_prefix('[') {
            Some(inside) => bracketed_step(inside)?,
            None => {
                let (name, after) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
                let is_name =
                    !name.is_empty() && !name.contains(['!', '~', ']', '(', ')', '"', '\'', '*', '&', '|']);
                (is_name.then(|| name.to_owned())?, after)
            }
        };
        steps.push(step);
        if after.is_empty() {
            return Some(steps);
        }
        rest = after.strip_prefix('.').or(after.starts_with('[').then_some(after))?;
    }
    None
}

/// Parses an array index or a quoted name, and returns it along with the text after the `]`.
fn bracketed_step(text: &str) -> Option<(String, &str)> {
    let end = outside_quotes(text).find(|index| text[*index..].starts_with(']'))?;
    let inside = text[..end].trim();
    let step =
        unquoted(inside).or_else(|| inside.parse::<usize>().ok().map(|position| position.to_string()))?;
    Some((step, &text[end + 1..]))
}

fn unquoted(text: &str) -> Option<String> {
    let in_apostrophes = text.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    in_apostrophes.map(str::to_owned).or_else(|| serde_json::from_str(text).ok())
}

fn operand(text: &str) -> Result<Operand, String> {
    if text.starts_with(['"', '\'']) {
        let unclosed =
            || format!("the value {text} does not end at its closing quote; join conditions with `and`");
        return Ok(Operand { text: unquoted(text).ok_or_else(unclosed)?, number: None, json: None });
    }
    Ok(bare_operand(text))
}

fn bare_operand(text: &str) -> Operand {
    let number = ExactNumber::parse(text);
    let json = serde_json::from_str::<Value>(text).ok().filter(|_| number.is_none());
    Operand { text: text.to_owned(), number, json }
}
