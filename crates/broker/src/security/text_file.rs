//! Reads a text file that a setting names, in any encoding that an editor saves.

use std::path::Path;

/// The text, with `\n` as the end of each line. The error does not name the file.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
    ottla_text::decode("", &bytes).map_err(|error| error.to_string())
}
