//! A broker must not warn about the correct applications of the kill tests and the ecosystem checks. `cargo xtask
//! false-alarms control` proves that this search finds a real warning.

use std::path::{Path, PathBuf};

/// The warnings about applications in the logs of all nodes below a folder. It is an error if there is no log.
pub(crate) fn find(folder: &Path) -> Result<Vec<String>, String> {
    find_in_logs(&logs_below(folder)?).map_err(|why| format!("{}: {why}", folder.display()))
}

/// The warnings about applications in these logs. It is an error if one is missing, or if none has any content.
pub(crate) fn find_in_logs(logs: &[PathBuf]) -> Result<Vec<String>, String> {
    let mut warnings = Vec::new();
    let mut has_content = false;
    for path in logs {
        let log = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        has_content |= !log.is_empty();
        // A kill can cut a character in two.
        let log = String::from_utf8_lossy(&log);
        // A refused commit is the broker's doing, so that warning blames no application.
        let is_blame = |line: &&str| line.contains("WARN ottla::doctor:") && !line.contains("refused-commit");
        warnings.extend(log.lines().filter(is_blame).map(str::to_owned));
    }
    if has_content {
        Ok(warnings)
    } else {
        Err("there is no broker log to search for false alarms".to_owned())
    }
}

fn logs_below(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let unreadable = |error| format!("cannot list {}: {error}", folder.display());
    let mut logs = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        if path.is_dir() {
            logs.extend(logs_below(&path)?);
        } else if path.ends_with("server.log") {
            logs.push(path);
        }
    }
    Ok(logs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files;

    #[test]
    fn a_search_without_a_log_is_an_error() {
        let folder = files::fresh_folder("false-alarms/test-no-log").unwrap();
        files::write(&folder.join("node-1/renamed.log"), "a line\n").unwrap();
        find(&folder).unwrap_err();

        let log = folder.join("node-1/server.log");
        files::write(&log, "").unwrap();
        find(&folder).unwrap_err();

        files::write(&log, "a line\n").unwrap();
        assert_eq!(find(&folder), Ok(Vec::new()));
        find_in_logs(&[log, folder.join("missing.log")]).unwrap_err();
    }
}
