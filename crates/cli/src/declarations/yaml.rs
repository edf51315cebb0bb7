//! The pieces that the entries of all kinds share: their place in a file, tables of settings, and secrets.

use crate::arguments::password;
use crate::failure::Failure;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_saphyr::Spanned;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A line of a file.
#[derive(Clone, Debug)]
pub(super) struct Place {
    file: Arc<Path>,
    line: u64,
}

impl Place {
    pub(super) fn of<T>(file: &Arc<Path>, value: &Spanned<T>) -> Place {
        Place { file: Arc::clone(file), line: value.referenced.line() }
    }

    /// The place of another value in the same file.
    pub(super) fn at<T>(&self, value: &Spanned<T>) -> Place {
        Place::of(&self.file, value)
    }

    /// A relative path begins at the folder of the file.
    pub(super) fn resolve(&self, path: &Path) -> PathBuf {
        self.file.parent().unwrap_or(Path::new("")).join(path)
    }

    pub(super) fn blame(&self, failure: Failure) -> Failure {
        failure.within(&self.to_string())
    }

    pub(super) fn error(&self, what: impl Into<String>) -> Failure {
        self.blame(Failure::new(what))
    }

    /// Reads the password that an entry names with one of its two keys.
    pub(super) fn password(
        &self,
        file: Option<&Path>,
        variable: Option<&str>,
    ) -> Result<Option<String>, Failure> {
        match (file, variable) {
            (Some(_), Some(_)) => Err(self.error("password_file and password_env exclude each other")),
            (Some(path), None) => {
                password::read(Some(&self.resolve(path))).map(Some).map_err(|failure| self.blame(failure))
            }
            (None, Some(name)) => match std::env::var(name) {
                Ok(password) if !password.is_empty() => Ok(Some(password)),
                _ => Err(self.error(format!("the environment variable {name} is not set, or is empty"))),
            },
            (None, None) => Ok(None),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.file.display(), self.line)
    }
}

/// An object with the place of its entry.
pub(super) struct Declared<T> {
    pub(super) place: Place,
    pub(super) value: T,
}

/// Adds an object, unless another entry has its key. `what` names it.
pub(super) fn declare<K: Ord, T>(
    all: &mut BTreeMap<K, Declared<T>>,
    key: K,
    what: &str,
    new: Declared<T>,
) -> Result<(), Failure> {
    if let Some(first) = all.get(&key) {
        return Err(new.place.error(format!("{what} is already declared in {}", first.place)));
    }
    all.insert(key, new);
    Ok(())
}

/// Keys with their values, as they were written.
#[derive(Default)]
pub(super) struct Table(pub(super) Vec<(Spanned<String>, String)>);

impl<'de> Deserialize<'de> for Table {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Table, D::Error> {
        deserializer.deserialize_map(Table::default())
    }
}

impl<'de> Visitor<'de> for Table {
    type Value = Table;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("lines of the form KEY: VALUE")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Table, A::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}
