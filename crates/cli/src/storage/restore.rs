//! `ottla restore`: a data folder from a bucket.

use super::backup::{new_folder, verify};
use super::bucket::client;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use crate::output::progress::Progress;
use bytesize::ByteSize;
use ottla_broker::host::{import_data_objects, replay};
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_store::Restore;
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Make a data folder from the log or the archive in a bucket, and verify it.
///
/// The bucket is not changed, and a broker may be using it. If the copy takes longer than that broker's
/// ottla.bucket.delete.delay.ms, an object may be deleted before it is copied; the command then fails.
#[derive(clap::Args)]
pub(crate) struct RestoreCommand {
    /// The bucket and the prefix.
    #[arg(value_name = "s3://BUCKET/PREFIX")]
    bucket: String,
    /// A new or empty folder.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// Copy only the recent log, for a broker that continues this archive.
    #[arg(long)]
    resume: bool,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    output: OutputFlags,
}

impl RestoreCommand {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let bytes = self.copy()?;
        let target = self.target.display().to_string();
        if !self.resume {
            verify(&self.target)?;
        }
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": target, "bytes": bytes }))?);
        }
        let archive =
            if self.resume { format!(" --bucket {} --archive", self.bucket) } else { String::new() };
        Ok(out
            .line(format!("copied {}; start with: ottla serve --data {target}{archive}", ByteSize(bytes)))?)
    }

    /// Returns the number of bytes.
    fn copy(&self) -> Result<u64, Failure> {
        let client = client(&self.bucket, self.bucket_endpoint.as_deref())?;
        let target = Arc::new(new_folder(&self.target)?);
        let progress = Progress::bytes("copying", None);
        let mut shard = Shard::new(Settings::default());
        let advance = |bytes| progress.advance(bytes);
        let restore =
            Restore::replay(&client, target.clone(), &advance, &mut |item| replay(&mut shard, &item))?;
        let runs = (!self.resume).then(|| shard.partitions().runs().map(|(run, _)| run).collect());
        let objects = restore.data_objects(&Vec::from_iter(shard.partitions().objects()))?;
        restore.copy(&|from, to| shard.partitions().needs_log(from, to), runs.as_ref())?;
        if shard.partitions().object_bytes() > 0 {
            import_data_objects(target, objects)?;
        }
        Ok(progress.counter().load(Relaxed))
    }
}
