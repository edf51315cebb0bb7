//! The path of a field in an error, such as `customer.addresses[1].zip`. It grows as the error passes outwards.

use crate::error::ValueError;

/// Puts the name of a field, or an index in brackets, in front of the path.
pub(super) fn within(step: &str, mut error: ValueError) -> ValueError {
    // The name of an extension is in brackets too, and begins with a letter.
    let is_index = error
        .path
        .strip_prefix('[')
        .is_some_and(|rest| rest.starts_with(|c: char| c == '"' || c.is_ascii_digit()));
    let dot = if error.path.is_empty() || is_index { "" } else { "." };
    error.path = format!("{step}{dot}{}", error.path);
    error
}
