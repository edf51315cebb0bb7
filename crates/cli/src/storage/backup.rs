//! `ottla backup`: a consistent and verified copy of a data folder, whether its broker runs or not.

use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::progress::Progress;
use bytesize::ByteSize;
use ottla_store::{DiskMedium, Medium};
use ottla_types::Millis;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Back up the data directory of a running or stopped broker, and verify the copy.
///
/// The backup contains everything that was acknowledged before the command started. To restore it, start a broker on it
/// with --data; that start aborts open transactions and makes groups rejoin. A running broker keeps serving, but does
/// not free disk space while the files are being copied.
#[derive(clap::Args)]
pub(crate) struct Backup {
    /// A new or empty directory for the backup.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// The broker's data directory.
    #[arg(long, value_name = "DIR", env = "OTTLA_DATA", default_value = "ottla-data")]
    data: PathBuf,
    #[command(flatten)]
    output: OutputFlags,
}

impl Backup {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let begun = Millis(now_ms());
        let (bytes, time_of_source) = self.copy()?;
        let target = self.target.display().to_string();
        complete(&self.target, time_of_source.unwrap_or(begun))?;
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": target, "bytes": bytes }))?);
        }
        Ok(out.line(format!(
            "copied and verified {}; restore with: ottla serve --data {target}",
            ByteSize(bytes)
        ))?)
    }

    /// Returns the number of bytes, and the time of the source if that is a backup itself.
    fn copy(&self) -> Result<(u64, Option<Millis>), Failure> {
        let source = DiskMedium::open_for_backup(&self.data);
        let source: Arc<dyn Medium> = Arc::new(source.map_err(|error| {
            Failure::new(format!("{error}; use --data to specify the broker's data directory"))
        })?);
        let progress = Progress::bytes("copying", None);
        let mut bytes = 0;
        let time = ottla_store::back_up(&source, &new_folder(&self.target)?, &mut |chunk| {
            bytes += chunk;
            progress.advance(chunk);
        })?;
        Ok((bytes, time))
    }
}

/// The first broker on it fences the clients of the original, however complete the copy is.
pub(super) fn new_folder(folder: &Path) -> Result<DiskMedium, Failure> {
    check_is_empty(folder)?;
    let medium = DiskMedium::open(folder)?;
    ottla_store::mark_as_copy(&medium)?;
    Ok(medium)
}

pub(super) fn check_is_empty(folder: &Path) -> Result<(), Failure> {
    if folder.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        let why = "the directory is not empty; each copy needs its own directory";
        return Err(Failure::new(format!("{}: {why}", folder.display())));
    }
    Ok(())
}

/// Records that a copy has everything from before `time`, and verifies it.
pub(super) fn complete(folder: &Path, time: Millis) -> Result<(), Failure> {
    let copy: Arc<dyn Medium> = Arc::new(DiskMedium::open(folder)?);
    ottla_store::record_backup_end(&copy, time)?;
    drop(copy);
    let target = folder.display();
    let progress = Progress::bytes("verifying", None);
    let report = ottla_salvage::verify(&ottla_salvage::open_counting(folder, progress.counter())?)?;
    drop(progress);
    if let Some(damage) = report.faults.first() {
        return Err(Failure::damaged(format!(
            "the copy is damaged at {}: {}. The original may be damaged too; run `ottla log verify \
             {target}` to list all damage",
            damage.location, damage.reason
        )));
    }
    Ok(())
}
