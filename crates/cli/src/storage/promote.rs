//! `ottla promote`: the operator's word that a copy replaces its original.

use super::bucket::client;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use ottla_broker::host::replay;
use ottla_bucket::Client;
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_store::{DiskMedium, OpenError, Restore};
use ottla_text::{shell_flag, shell_word};
use serde_json::json;
use std::path::Path;

/// Declare that a copy of a data directory or a bucket replaces the original, which must not run again.
///
/// The next broker on the copy takes over the original's archive and its outboxes, except those that are already
/// held and need `ottla outbox resume`. Unless you add --moved, it also aborts open transactions and makes groups
/// rejoin, because clients may remember writes that the copy lacks. Use this command after you have rolled a directory
/// back to a file system snapshot, too.
#[derive(clap::Args)]
pub(crate) struct Promote {
    /// A working copy from `ottla restore`, or a directory or a cluster's bucket that another program has copied. No
    /// broker may be using it.
    #[arg(value_name = "COPY")]
    place: String,
    /// The original was stopped before it was copied, so nothing is missing, and clients continue where they were.
    #[arg(long)]
    moved: bool,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    output: OutputFlags,
}

impl Promote {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let place = &self.place;
        match ottla_node::Config::check_path(Path::new(place)) {
            Ok(()) => self.promote_folder()?,
            Err(_) => self.promote_bucket()?,
        }
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": place, "moved": self.moved }))?);
        }
        let clients = match self.moved {
            true => "its clients continue where they were",
            false => "its next start aborts open transactions and makes groups rejoin",
        };
        out.line(format!("{place} replaces its original; {clients}"))?;
        Ok(out
            .line("if it has already run as a working copy, its outboxes also need `ottla outbox resume`")?)
    }

    fn promote_folder(&self) -> Result<(), Failure> {
        let folder = Path::new(&self.place);
        if let Ok(false) = folder.join("identity").try_exists() {
            return Err(Failure::new(format!("{} is not an Ottla data directory", self.place)));
        }
        let promoted = DiskMedium::open(folder).and_then(|medium| ottla_store::promote(&medium, self.moved));
        promoted.map_err(|error| Failure::new(error.to_string()))
    }

    /// The objects of a running cluster were copied at different times, and only a restore verifies that they fit.
    fn promote_bucket(&self) -> Result<(), Failure> {
        let endpoint = self.bucket_endpoint.as_deref();
        let restore = format!(
            "To use a copy that may lack the original's last writes, run `ottla restore {} DIRECTORY --promote{}`, and \
             `ottla import folder` into a new bucket.",
            shell_word(&self.place),
            shell_flag("bucket-endpoint", endpoint)
        );
        if !self.moved {
            return Err(Failure::usage("a bucket can only be promoted with --moved").remedy(restore));
        }
        let bucket = client(&self.place, endpoint)?;
        let failed = |error: OpenError| Failure::new(error.to_string()).within(&self.place);
        if ottla_store::has_wal(&bucket).map_err(failed)? {
            return Err(Failure::new("a bucket with a WAL cannot be moved")
                .remedy("Run `ottla wal remove` on the original, and copy it again."));
        }
        check_is_whole(&bucket).map_err(|error| {
            failed(error).remedy(format!(
                "Copy the original again, after its nodes were stopped with SIGTERM. {restore}"
            ))
        })?;
        ottla_store::declare_moved(&bucket).map_err(failed)
    }
}

fn check_is_whole(bucket: &Client) -> Result<(), OpenError> {
    let mut shard = Shard::new(Settings::default());
    let log = Restore::replay(bucket, &|_| {}, &mut |item| replay(&mut shard, &item))?;
    let partitions = shard.partitions();
    let runs = partitions.runs().map(|(run, _)| run);
    log.check_is_whole(&|from, to| partitions.needs_log(from, to), runs, partitions.objects())
}
