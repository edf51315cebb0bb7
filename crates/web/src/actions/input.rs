//! Reads the fields of a form.

use crate::error::HttpError;
use crate::guard::Form;
use ottla_admin::units::in_words;
use std::str::FromStr;

pub(super) fn optional<T: FromStr>(form: &Form, name: &str) -> Result<Option<T>, HttpError> {
    form.text(name).is_ok_and(|text| !text.trim().is_empty()).then(|| form.number(name)).transpose()
}

/// Parses a field with one `name=value` per line.
pub(super) fn pairs(form: &Form, name: &str) -> Result<Vec<(String, String)>, HttpError> {
    let pair = |line: &str| match line.split_once('=') {
        Some((name, value)) => Ok((name.trim().to_owned(), value.trim().to_owned())),
        None => Err(HttpError::bad_request(format!("the line {line:?} is not in the form name=value"))),
    };
    form.text(name).unwrap_or_default().lines().filter(|line| !line.trim().is_empty()).map(pair).collect()
}

pub(super) fn lines(pairs: &[(String, String)]) -> String {
    pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("\n")
}

/// The value of a configuration key, followed by its meaning if it is a duration or a size.
pub(super) fn setting_text(name: &str, value: &str) -> String {
    in_words(name, value).map_or_else(|| value.to_owned(), |words| format!("{value} ({words})"))
}

/// Returns `value`, or `None` if the checkbox overrides it. `initial` is the prefilled value, which the user does not
/// have to clear.
pub(super) fn unless_ticked(
    form: &Form,
    checkbox: &str,
    value: String,
    initial: &str,
) -> Result<Option<String>, HttpError> {
    if form.text(checkbox).is_err() {
        Ok(Some(value))
    } else if value.is_empty() || value == initial {
        Ok(None)
    } else {
        Err(HttpError::bad_request("the value would be ignored; clear it, or untick the box below it"))
    }
}
