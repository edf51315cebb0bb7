//! The users of PLAIN on one listener: those of `sasl.jaas.config`, and those of a file that can change while the
//! broker runs (S-123).

use crate::observe::loggers::AUDIT_TARGET;
use crate::security::text_file;
use ottla_auth::plain::PlainUsers;
use ottla_sync::{Mutex, RwLock};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The setting with the path of the file.
pub(crate) const USER_FILE_KEY: &str = "ottla.sasl.plain.users.location";

/// The users that can log in now.
#[derive(Debug, Default)]
pub(crate) struct LivePlainUsers {
    current: RwLock<Arc<PlainUsers>>,
    file: Option<UserFile>,
}

struct UserFile {
    path: PathBuf,
    /// The users of `sasl.jaas.config`.
    configured: PlainUsers,
    /// The result of the last read. The lock is held during a reload, so an older text cannot replace a newer one.
    last_read: Mutex<Result<String, String>>,
}

impl fmt::Debug for UserFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.display())
    }
}

impl LivePlainUsers {
    /// Reads the file, unless `location` is empty.
    ///
    /// # Errors
    /// The file cannot be read, or has a wrong line.
    pub(crate) fn load(configured: PlainUsers, location: &str) -> Result<LivePlainUsers, String> {
        if location.is_empty() {
            return Ok(LivePlainUsers { current: RwLock::new(Arc::new(configured)), file: None });
        }
        let text = text_file::read(Path::new(location));
        let file = UserFile { path: location.into(), configured, last_read: Mutex::new(text.clone()) };
        Ok(LivePlainUsers { current: RwLock::new(Arc::new(file.users(text)?)), file: Some(file) })
    }

    pub(crate) fn current(&self) -> Arc<PlainUsers> {
        Arc::clone(&self.current.read())
    }

    pub(crate) fn has_file(&self) -> bool {
        self.file.is_some()
    }

    /// Reads the file again. A file that cannot be used is logged once, and the previous users stay in force.
    pub(crate) fn reload(&self, listener: &str) {
        let Some(file) = &self.file else { return };
        let mut last_read = file.last_read.lock();
        let text = text_file::read(&file.path);
        if text == *last_read {
            return;
        }
        last_read.clone_from(&text);
        match file.users(text) {
            Ok(users) => {
                *self.current.write() = Arc::new(users);
                tracing::info!(target: AUDIT_TARGET, listener, ?file, "PLAIN users loaded");
            }
            Err(why) => {
                tracing::error!(listener, "{why}; the previous users remain in effect")
            }
        }
    }
}

impl UserFile {
    fn users(&self, text: Result<String, String>) -> Result<PlainUsers, String> {
        text.and_then(|text| self.configured.with_file(&text).map_err(|error| error.to_string()))
            .map_err(|why| format!("{USER_FILE_KEY}: {}: {why}", self.path.display()))
    }
}
