//! The format of `java.util.Properties`, which Kafka's brokers and clients use for their configuration files.

use super::BadConfig;
use ottla_text::TextError;
use std::collections::BTreeMap;

/// Reads a text as Java's `Properties.load` does: `=`, `:` or a blank ends a name, `#` and `!` begin comments, and a
/// backslash begins an escape or continues the line.
///
/// # Errors
/// A `\u` escape is malformed, or is half of a surrogate pair. The message names `source` and the line.
pub fn parse_properties(source: &str, text: &str) -> Result<BTreeMap<String, String>, BadConfig> {
    ottla_text::parse_properties(source, text).map_err(bad_text)
}

/// The error of a configuration file that cannot be read as text.
pub(super) fn bad_text(error: TextError) -> BadConfig {
    BadConfig::new(&error.name, error.reason)
}
