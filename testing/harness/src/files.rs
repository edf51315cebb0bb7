//! Operations on files whose errors name the path.

use crate::process;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

fn failed(verb: &str, path: &Path) -> impl FnOnce(io::Error) -> String {
    move |error| format!("cannot {verb} {}: {error}", path.display())
}

/// Reads a file as UTF-8.
pub fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(failed("read", path))
}

/// Replaces a file, and creates its folder if that is missing.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<(), String> {
    path.parent().map_or(Ok(()), create_folder)?;
    fs::write(path, content).map_err(failed("write", path))
}

/// Opens a log, which is created if it is missing.
pub fn append(path: &Path) -> Result<File, String> {
    File::options().create(true).append(true).open(path).map_err(failed("write", path))
}

/// Creates a folder with its parents, unless it exists.
pub fn create_folder(path: &Path) -> Result<(), String> {
    fs::create_dir_all(path).map_err(failed("create", path))
}

/// Removes a folder with its content, if it exists.
pub fn remove_folder(path: &Path) -> Result<(), String> {
    if path.exists() { fs::remove_dir_all(path).map_err(failed("remove", path)) } else { Ok(()) }
}

/// Makes `target/NAME` an empty folder, and returns its path.
pub fn fresh_folder(name: &str) -> Result<PathBuf, String> {
    let folder = process::root().join("target").join(name);
    remove_folder(&folder)?;
    create_folder(&folder)?;
    Ok(folder)
}

/// The last `count` lines of a log.
pub(crate) fn last_lines(text: &str, count: usize) -> String {
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(count)..].join("\n")
}
