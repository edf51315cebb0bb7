//! The copy of the sources that has all bugs in it, each behind a switch.

use super::list::{Bug, Change, LIST};
use crate::{files, process};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The environment variable that wakes a bug.
pub(super) const BUG_SWITCH: &str = "OTTLA_PLANTED";
/// The environment variable that turns on `debug_check!`.
pub(super) const ASSERTIONS_SWITCH: &str = "OTTLA_PLANTED_ASSERTIONS";
/// The crate that others can ask, those that do not depend on it, and what all of them are given.
const ASKED: [&str; 3] =
    ["crates/types/src/lib.rs", "crates/bucket/src/lib.rs", "crates/postgres/src/lib.rs"];
const ASK: &str = r#"
extern crate self as ottla_types;
/// Whether the planted bug of this name is awake.
pub fn planted(name: &str) -> bool {
    static AWAKE: std::sync::OnceLock<Option<String>> = std::sync::OnceLock::new();
    AWAKE.get_or_init(|| std::env::var("OTTLA_PLANTED").ok()).as_deref() == Some(name)
}
/// Whether `debug_check!` is on.
pub fn planted_assertions() -> bool {
    static ON: std::sync::OnceLock<bool> = std::sync::OnceLock::new();
    *ON.get_or_init(|| std::env::var_os("OTTLA_PLANTED_ASSERTIONS").is_some())
}
"#;
const CHECKS: &str = "crates/types/src/debug_check.rs";
const CHECKS_CONDITION: &str = "if $crate::DEBUG_CHECKS";

/// Fails unless every bug still applies, and the result passes the compiler's checks.
pub(super) fn check(bugs: &[Bug]) -> Result<(), String> {
    cargo(bugs, &["check"]).map(drop)
}

/// Builds the simulator as the long simulations do, and returns the program.
pub(super) fn build(bugs: &[Bug]) -> Result<PathBuf, String> {
    Ok(cargo(bugs, &["build", "--profile", "checked"])?.join("checked/ottla-sim"))
}

/// Returns the target directory. It is a separate one, because Cargo would take the copy for the original.
fn cargo(bugs: &[Bug], arguments: &[&str]) -> Result<PathBuf, String> {
    let root = process::root();
    let copy = plant(&root, bugs)?;
    let target = root.join("target/planted/build");
    let status = Command::new("cargo")
        .args(arguments)
        .args(["--quiet", "--locked", "--package", "ottla-sim"])
        .current_dir(&copy)
        .env("CARGO_TARGET_DIR", &target)
        .status()
        .map_err(|error| format!("cannot run cargo: {error}"))?;
    if !status.success() {
        return Err(format!("the sources in {} do not compile with the bugs of {LIST}", copy.display()));
    }
    Ok(target)
}

/// Copies the sources to a folder below target/ with all bugs in them; returns the folder.
fn plant(root: &Path, bugs: &[Bug]) -> Result<PathBuf, String> {
    let copy = root.join("target/planted/sources");
    let mut changed = planted_files(root, bugs)?;
    for name in sources(root)? {
        let text = match changed.remove(&name) {
            Some(text) => text.into_bytes(),
            None => match fs::read(root.join(&name)) {
                Ok(bytes) => bytes,
                // A link to a folder, or a file that was removed.
                Err(_) => continue,
            },
        };
        let place = copy.join(&name);
        // What is the same keeps its time, so that it is not built again.
        if fs::read(&place).is_ok_and(|there| there == text) {
            continue;
        }
        let fail = |e: std::io::Error| format!("{}: {e}", place.display());
        fs::create_dir_all(place.parent().unwrap_or(&copy)).map_err(fail)?;
        fs::write(&place, text).map_err(fail)?;
    }
    let schemas = copy.join("crates/wire/schemas");
    if !schemas.exists() {
        std::os::unix::fs::symlink("../../schemas", &schemas)
            .map_err(|e| format!("{}: {e}", schemas.display()))?;
    }
    Ok(copy)
}

/// The texts of the files that have bugs in them.
fn planted_files(root: &Path, bugs: &[Bug]) -> Result<BTreeMap<String, String>, String> {
    let mut files = BTreeMap::new();
    let read = |name: &str| files::read(&root.join(name));
    for asked in ASKED {
        files.insert(asked.to_owned(), format!("{}{ASK}", read(asked)?));
    }
    let checks = read(CHECKS)?;
    if !checks.contains(CHECKS_CONDITION) {
        return Err(format!("{CHECKS} lacks `{CHECKS_CONDITION}`, so its assertions cannot be turned off"));
    }
    let condition = format!("{CHECKS_CONDITION} && $crate::planted_assertions()");
    files.insert(CHECKS.to_owned(), checks.replace(CHECKS_CONDITION, &condition));
    for bug in bugs {
        for Change { file, find, put } in &bug.change {
            if !files.contains_key(file) {
                files.insert(file.clone(), read(file)?);
            }
            let Some(text) = files.get_mut(file) else { continue };
            let times = text.matches(find.as_str()).count();
            if times != 1 {
                return Err(format!(
                    "{LIST}: the text of {} is in {file} {times} times, not once; plant it anew:\n{find}",
                    bug.name
                ));
            }
            let ask = format!("ottla_types::planted(\"{}\")", bug.name);
            *text = text.replacen(find.as_str(), &put.replace("{planted}", &ask), 1);
        }
    }
    Ok(files)
}

/// The files of the workspace that git knows or would take.
fn sources(root: &Path) -> Result<Vec<String>, String> {
    let words = [
        "ls-files",
        "--cached",
        "--others",
        "--exclude-standard",
        "--",
        "Cargo.*",
        "bench",
        "crates",
        "schemas",
        "testing",
        "xtask",
    ];
    let output = Command::new("git").args(words).current_dir(root).output();
    let output = output.map_err(|e| format!("cannot run git ls-files: {e}"))?;
    if !output.status.success() {
        return Err(format!("git ls-files: {}", String::from_utf8_lossy(&output.stderr)));
    }
    let mut names: Vec<String> = String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
    names.sort();
    names.dedup();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The product has moved on if a text is gone.
    #[test]
    fn every_bug_can_still_be_planted() {
        let bugs = crate::planted::list::read().unwrap();
        assert!(bugs.len() >= 15);
        planted_files(&process::root(), &bugs).unwrap();
    }
}
