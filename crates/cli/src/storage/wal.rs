//! `ottla wal`: moves the log of a stopped cluster into a WAL or out of it, and recovers from the loss of a WAL.

use super::bucket::client;
use super::copy::extent;
use super::fenced::report;
use crate::arguments::position::{now_ms, time_text};
use crate::arguments::wal::{WalFlags, random_number};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags, counted};
use crate::output::progress::Progress;
use ottla_broker::host::end_recovered_log;
use ottla_store::{BucketOptions, WalRecovery, add_wal, recover_wal, remove_wal};
use ottla_types::Millis;
use serde_json::json;

/// Add a WAL to a stopped cluster, remove it, or recover from its loss.
///
/// A new cluster does not need these commands: `ottla serve --bucket … --wal …` creates its WAL.
#[derive(clap::Args)]
pub(crate) struct Wal {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Move the newest part of the log from the bucket into a WAL. If interrupted, run it again.
    Add(Stores),
    /// Move the newest part of the log back into the bucket, and drop the WAL's tables. If interrupted, run it again.
    Remove(Stores),
    /// Rebuild a lost or outdated WAL from its copy in the bucket. If interrupted, run it again.
    ///
    /// The last few seconds before the loss may be missing. Open transactions are aborted, and groups rejoin.
    Recover(Recover),
}

#[derive(clap::Args)]
struct Recover {
    #[command(flatten)]
    stores: Stores,
    /// Continue with only the bucket, and give up any records that exist only in the WAL. Overrides --wal.
    #[arg(long)]
    without_wal: bool,
}

#[derive(clap::Args)]
struct Stores {
    /// The bucket of a cluster whose nodes are all stopped.
    #[arg(long, value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
    bucket: String,
    /// Object store endpoint [default: AWS_ENDPOINT_URL_S3, GOOGLE_BASE_URL or AZURE_STORAGE_ENDPOINT, otherwise the
    /// cloud provider's own]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    #[command(flatten)]
    output: OutputFlags,
}

impl Wal {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        match &self.action {
            Action::Add(stores) => stores.move_slots(true, out),
            Action::Remove(stores) => stores.move_slots(false, out),
            Action::Recover(Recover { stores, without_wal }) => stores.recover(*without_wal, out),
        }
    }
}

impl Stores {
    fn failure(&self, error: impl ToString) -> Failure {
        Failure::new(error.to_string()).within(&self.bucket)
    }

    fn move_slots(&self, is_into_wal: bool, out: &mut Out) -> Result<(), Failure> {
        let endpoint = self.bucket_endpoint.as_deref();
        let bucket = client(&self.bucket, endpoint)?;
        let wal =
            self.wal.connect(endpoint, true)?.ok_or_else(|| Failure::usage("specify the WAL with --wal"))?;
        let progress = Progress::bytes("copying", None);
        let advance = |bytes| progress.advance(bytes);
        let (moved, flags) = match is_into_wal {
            true => (add_wal(&bucket, &*wal, random_number()?, &advance), "with this"),
            false => (remove_wal(&bucket, &*wal, &advance), "without"),
        };
        drop(progress);
        let slots = moved.map_err(|error| self.failure(error))?;
        if self.output.is_json() {
            return Ok(out.json(&json!({ "bucket": self.bucket, "wal": wal.url(), "slots": slots }))?);
        }
        Ok(out.line(format!("moved {}; start each node {flags} --wal", counted(slots, "slot")))?)
    }

    fn recover(&self, without_wal: bool, out: &mut Out) -> Result<(), Failure> {
        let endpoint = self.bucket_endpoint.as_deref();
        let wal = if without_wal { None } else { self.wal.connect(endpoint, true)? };
        if wal.is_none() && !without_wal {
            return Err(Failure::usage(
                "specify the cluster's WAL, or an empty replacement, with --wal; to continue with only the bucket \
                 and give up any records that exist only in the WAL, add --without-wal",
            ));
        }
        let bucket = client(&self.bucket, endpoint)?;
        let progress = Progress::bytes("recovering", None);
        let advance = |bytes| progress.advance(bytes);
        let options = BucketOptions::new(bucket.clone(), random_number()?);
        let recovery =
            recover_wal(&bucket, wal.as_deref(), &advance, || end_recovered_log(options, Millis(now_ms())));
        let recovered = match recovery.map_err(|error| self.failure(error))? {
            WalRecovery::Done(log) => Some(log),
            WalRecovery::NotNeeded | WalRecovery::NoWal => None,
        };
        // This also completes a recovery that was interrupted here.
        if let Some(wal) = &wal {
            add_wal(&bucket, &**wal, random_number()?, &advance).map_err(|error| self.failure(error))?;
        }
        drop(progress);
        let fenced = recovered.as_ref().map(|log| log.fenced.clone()).unwrap_or_default();
        if self.output.is_json() {
            return Ok(out.json(&json!({
                "bucket": self.bucket,
                "wal": wal.as_ref().map(|wal| wal.url()),
                "recovered": recovered.is_some(),
                "last_write": recovered.as_ref().and_then(|log| log.last_write).map(|time| time_text(time.0)),
                "aborted_transactions": fenced.aborted,
                "emptied_groups": fenced.groups,
            }))?);
        }
        let start = format!("start each node {} --wal", if wal.is_some() { "with this" } else { "without" });
        let Some(log) = recovered else { return Ok(out.line(format!("the log is intact; {start}"))?) };
        out.line(extent(log.last_write))?;
        out.line(report(&fenced))?;
        Ok(out.line(start)?)
    }
}
