//! The message indexes at the start of a payload, which say which message of the file follows.
//!
//! They are a count and one index for each level of nesting, all as zigzag varints. A single 0 means the first message.

use super::tokens::excerpt;
use super::types::{MessageType, Types};
use super::wire::{RawValue, Reader, unzigzag, zigzag};
use crate::error::ValueError;

/// The message that a payload holds, and the position of its first field.
pub(super) fn read_indexes<'a>(
    types: &'a Types,
    payload: &[u8],
) -> Result<(&'a MessageType, usize), ValueError> {
    let no_indexes =
        || ValueError::new("the payload does not begin with valid message indexes for the schema");
    let mut reader = Reader::new(payload);
    let mut next = || {
        reader.varint().ok().and_then(|value| usize::try_from(unzigzag(value)).ok()).ok_or_else(no_indexes)
    };
    let count = next()?;
    let mut message = first_message(types)?;
    let mut candidates = &types.top_level;
    for _ in 0..count {
        message = choose(types, candidates, next()?).ok_or_else(no_indexes)?;
        candidates = &message.nested;
    }
    Ok((message, reader.position()))
}

/// The same, but a payload without indexes holds the first message. kafkajs's client writes such payloads.
pub(super) fn read_optional_indexes<'a>(
    types: &'a Types,
    payload: &[u8],
) -> Result<(&'a MessageType, usize), ValueError> {
    // The lowest tag of a field is 8.
    read_indexes(types, payload).or_else(|error| match payload.first() {
        Some(0..8) => Err(error),
        _ => Ok((first_message(types)?, 0)),
    })
}

/// Python's client counts the entries of maps, and JavaScript's does not. No client writes an entry on its own, so an
/// index that meets one was counted without them.
fn choose<'a>(types: &'a Types, candidates: &[usize], index: usize) -> Option<&'a MessageType> {
    let message = &types.messages[*candidates.get(index)?];
    if !message.is_map_entry {
        return Some(message);
    }
    candidates.iter().map(|index| &types.messages[*index]).filter(|message| !message.is_map_entry).nth(index)
}

fn first_message(types: &Types) -> Result<&MessageType, ValueError> {
    let first = types.top_level.first().ok_or_else(|| ValueError::new("the schema declares no message"))?;
    Ok(&types.messages[*first])
}

/// The message with this name, which may lack the package, and its indexes. Without a name it is the first.
pub(super) fn write_indexes<'a>(
    types: &'a Types,
    name: Option<&str>,
) -> Result<(&'a MessageType, Vec<u8>), ValueError> {
    let Some(name) = name else { return Ok((first_message(types)?, vec![0])) };
    let mut indexes = Vec::new();
    let full_name =
        types.resolve(&types.package, name, |symbol| symbol.file == 0).map(|(full_name, _)| full_name);
    let message = full_name.and_then(|full_name| find(types, full_name, &mut indexes)).ok_or_else(|| {
        let names: Vec<&str> =
            types.top_level.iter().map(|index| &*types.messages[*index].full_name).collect();
        ValueError::new(format!(
            "the schema has no message {}; it has {}",
            excerpt(name),
            excerpt(&names.join(", "))
        ))
    })?;
    let mut bytes = Vec::new();
    if indexes == [0] {
        indexes.clear();
    }
    for number in [indexes.len()].into_iter().chain(indexes) {
        RawValue::Varint(zigzag(number as i64)).write(&mut bytes);
    }
    Ok((message, bytes))
}

fn find<'a>(types: &'a Types, full_name: &str, indexes: &mut Vec<usize>) -> Option<&'a MessageType> {
    let mut candidates = &types.top_level;
    loop {
        let (index, message) =
            candidates.iter().map(|index| &types.messages[*index]).enumerate().find(|(_, message)| {
                full_name
                    .strip_prefix(&message.full_name)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            })?;
        indexes.push(index);
        if message.full_name == full_name {
            return Some(message).filter(|message| !message.is_map_entry);
        }
        candidates = &message.nested;
    }
}
