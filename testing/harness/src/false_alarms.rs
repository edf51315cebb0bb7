//! A broker must not warn about the correct applications of the kill tests.

use std::path::Path;

/// The warnings about applications in the logs of all nodes below a folder.
pub(crate) fn find(folder: &Path) -> Result<Vec<String>, String> {
    let unreadable = |error| format!("cannot list {}: {error}", folder.display());
    let mut warnings = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        if path.is_dir() {
            warnings.extend(find(&path)?);
        } else if path.ends_with("server.log") {
            // A kill can cut a character in two.
            let log =
                std::fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            let log = String::from_utf8_lossy(&log);
            warnings
                .extend(log.lines().filter(|line| line.contains("WARN ottla::doctor:")).map(str::to_owned));
        }
    }
    Ok(warnings)
}
