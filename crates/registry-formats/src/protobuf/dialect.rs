//! Rewrites what protoc or other registries take and protox refuses, so that protox can parse it.
//!
//! | text | becomes |
//! | --- | --- |
//! | an option whose value is a list, `-inf`, or a name with dots | a message with the field [`WRAPPED_VALUE`] |
//! | a default in proto3 | the option [`PROTO3_DEFAULT`] |
//! | one number of `extensions` with options | a range |
//! | an empty oneof | nothing |
//! | an import such as `../a.proto` | a placeholder |

use super::tokens::{TokenKind, tokens, unescape};

pub(super) const WRAPPED_VALUE: &str = "__value__";
pub(super) const PROTO3_DEFAULT: &str = "__default__";

/// Returns a text with the same lines, and the paths of its imports. `text` has no comments.
pub(super) fn rewrite(text: &str) -> (String, Vec<String>) {
    let mut words = Vec::new();
    // The space before each word.
    let mut spaces = vec![""];
    for (kind, token) in tokens(text) {
        if kind == TokenKind::Space {
            spaces[words.len()] = token;
        } else {
            words.push(token);
            spaces.push("");
        }
    }
    let is_proto3 = matches!(words[..], ["syntax", "=", syntax, ..] if syntax.contains("proto3"));
    let mut rewritten = String::with_capacity(text.len());
    let mut imports = Vec::new();
    let mut index = 0;
    while index < words.len() {
        let (before, after) = words.split_at(index);
        let change = change(before, after, is_proto3);
        if change == Change::Import {
            imports.push(String::from_utf8_lossy(&unescape(&after[0][1..after[0].len() - 1])).into_owned());
        }
        let count = match change {
            Change::Wrap(count) | Change::Remove(count) => count,
            _ => 1,
        };
        let original =
            || spaces[index..].iter().zip(&after[..count]).flat_map(|(space, word)| [*space, word]);
        rewritten += &match change {
            Change::None => original().collect(),
            Change::Wrap(_) => format!("{{{WRAPPED_VALUE}:{}}}", original().collect::<String>()),
            Change::Remove(_) => spaces[index..index + count].concat(),
            Change::Range => format!("{}{1} to {1}", spaces[index], after[0]),
            Change::Default => format!("{}{PROTO3_DEFAULT}", spaces[index]),
            Change::Import => format!("{}'{}'", spaces[index], "x".repeat(after[0].len() - 2)),
        };
        index += count;
    }
    (rewritten, imports)
}

/// What happens to the next word, or to this many words.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    Wrap(usize),
    Remove(usize),
    Default,
    Range,
    Import,
}

fn change(before: &[&str], after: &[&str], is_proto3: bool) -> Change {
    let is_name = |word: &str| word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    let is_string =
        |word: &str| word.len() > 1 && word.starts_with(['"', '\'']) && word.ends_with(&word[..1]);
    match (before, after) {
        ([.., "default", "="], _) if !is_proto3 => Change::None,
        ([.., "="], ["[", ..]) => Change::Wrap(list_length(after)),
        ([.., "="], ["-", word, ..]) if is_name(word) => Change::Wrap(2),
        ([.., "="], [word, ..]) if is_name(word) && word.contains('.') => Change::Wrap(1),
        ([.., "[" | ","], ["default", "=", ..]) if is_proto3 => Change::Default,
        ([.., "extensions" | ","], [number, "[", ..]) if number.parse::<u32>().is_ok() => Change::Range,
        (_, ["oneof", _, "{", "}", ..]) if !matches!(before, [.., "message" | "enum"]) => Change::Remove(4),
        ([.., "import"] | [.., "import", "public" | "weak"], [path, ";", ..]) if is_string(path) => {
            Change::Import
        }
        _ => Change::None,
    }
}

/// The number of words up to the bracket that closes the first.
fn list_length(words: &[&str]) -> usize {
    let mut depth = 0;
    let end = words.iter().position(|word| {
        depth += i32::from(*word == "[") - i32::from(*word == "]");
        depth == 0
    });
    end.map_or(words.len(), |end| end + 1)
}
