//! `ottla backup`: a consistent and verified copy of a data folder or a bucket, which nothing will write to.

use super::copy::{self, Purpose};
use super::source::{BucketFlags, Source};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use bytesize::ByteSize;
use ottla_store::DiskMedium;
use ottla_text::shell_word;
use serde_json::json;
use std::path::PathBuf;

/// Back up the data directory or the bucket of a running or stopped broker, and verify the copy.
///
/// The backup contains everything that was acknowledged before the command started. No broker starts on it: use `ottla
/// restore` to create a directory from it. A running broker keeps serving, but does not free disk space while its
/// files are being copied.
#[derive(clap::Args)]
pub(crate) struct Backup {
    /// A new or empty directory for the backup.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// The broker's data directory.
    #[arg(long, value_name = "DIR", env = "OTTLA_DATA", default_value = "ottla-data")]
    data: PathBuf,
    /// Back up the bucket of a cluster or an archive instead. An archive may lack the last second.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    bucket: Option<String>,
    #[command(flatten)]
    bucket_flags: BucketFlags,
    #[command(flatten)]
    output: OutputFlags,
}

impl Backup {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let (bytes, purpose) = match &self.bucket {
            Some(url) => (self.copy_bucket(url)?, Purpose::Backup),
            None => self.copy_folder()?,
        };
        let target = self.target.display().to_string();
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": target, "bytes": bytes }))?);
        }
        if purpose != Purpose::Backup {
            return copy::print_start_advice(&self.target, bytes, purpose, "", out);
        }
        let command = format!("ottla restore {} DIRECTORY", shell_word(target));
        Ok(out.line(format!("copied and verified {}; restore with: {command}", ByteSize(bytes)))?)
    }

    fn copy_folder(&self) -> Result<(u64, Purpose), Failure> {
        let source = DiskMedium::open_for_backup(&self.data).map_err(|error| {
            Failure::new(format!(
                "{error}; use --data to specify the broker's data directory, or use --bucket"
            ))
        })?;
        // Copying a backup is a way to restore it, so the result must be able to serve.
        let purpose =
            if ottla_store::has_backup_end(&source)? { Purpose::WorkingCopy } else { Purpose::Backup };
        Ok((copy::from_folder(source, &self.target, purpose)?, purpose))
    }

    fn copy_bucket(&self, url: &str) -> Result<u64, Failure> {
        let source = Source { place: url.to_owned(), flags: self.bucket_flags.clone() };
        Ok(copy::from_bucket(&source, &self.target, Purpose::Backup)?.bytes)
    }
}
