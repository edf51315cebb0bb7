//! Checks of where the data is kept. They look at the whole configuration, so the source of a value does not matter.

use super::{BadConfig, Config, Storage};
use std::path::Path;

impl Config {
    /// Refuses a path that is a URL, such as `s3://events/shop`: the system would take `s3:` for a folder.
    ///
    /// # Errors
    /// The reason, and what to write instead.
    pub fn check_path(path: &Path) -> Result<(), String> {
        let text = path.to_string_lossy();
        let is_scheme = |scheme: &&str| {
            scheme.len() > 1
                && scheme.starts_with(|first: char| first.is_ascii_alphabetic())
                && scheme.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-.".contains(letter))
        };
        let scheme = text.trim_start().split_once(":/").map(|(scheme, _)| scheme).filter(is_scheme);
        let advice = match scheme.map(str::to_ascii_lowercase).as_deref() {
            None => return Ok(()),
            Some("s3" | "gs" | "az") => {
                "for `serve` and `user`, pass a bucket with --bucket; `ottla restore` copies a bucket into a directory"
            }
            Some("file") => "remove the file: prefix",
            Some(_) => "specify a local file or directory",
        };
        Err(format!("it is a URL, not a path: {advice} (for a directory with that name, start with ./)"))
    }

    /// Checks that the folder, the bucket and the memory fit together. A start does this too.
    ///
    /// # Errors
    /// The folder is a URL, or a setting would have no effect because another one names another place for the data.
    pub fn check_storage(&self) -> Result<(), BadConfig> {
        let source = self.sources.get("log.dirs");
        if let Storage::Folder(folder) = &self.storage {
            let origin = source.map_or("the data directory", String::as_str);
            Config::check_path(folder)
                .map_err(|why| BadConfig::new(origin, format!("'{}': {why}", folder.display())))?;
        }
        if let Some(url) = &self.wal {
            ottla_bucket::WalKind::of(url).map_err(|why| BadConfig::new("--wal", why))?;
            if !self.is_cluster() {
                return Err(BadConfig::new(
                    "--wal",
                    "it requires --bucket and cannot be used with --archive",
                ));
            }
        }
        match (&self.storage, &self.bucket, source) {
            (_, None, _) if self.archive => Err(BadConfig::new("--archive", "it requires --bucket")),
            (Storage::Memory, Some(_), _) => {
                Err(BadConfig::new("--memory", "it cannot be used with --bucket"))
            }
            (_, Some(_), Some(source)) if !self.archive => Err(BadConfig::new(
                "--bucket",
                format!(
                    "{source} also sets a data directory: remove --data or log.dirs, or add --archive to use both"
                ),
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_no_path() {
        for url in ["s3://events/s", "S3:/events", "file:/var/lib", "https://host/x", "s3a://b", " gs://b"] {
            assert!(Config::check_path(Path::new(url)).is_err(), "{url}");
        }
        for path in ["data", "./s3://events", "/var/a://b", "C:/data", "2026-01-01T10:/x", "a:b", "-"] {
            assert_eq!(Config::check_path(Path::new(path)), Ok(()), "{path}");
        }
    }
}
