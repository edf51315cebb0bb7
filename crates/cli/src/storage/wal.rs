//! `ottla wal`: moves the log of a stopped cluster into a WAL, or out of it.

use super::bucket::client;
use crate::arguments::wal::{WalFlags, new_wal_id};
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags, counted};
use crate::output::progress::Progress;
use serde_json::json;

/// Give a stopped cluster a WAL, or take it away.
///
/// A new cluster needs neither: `ottla serve --bucket … --wal …` makes its WAL.
#[derive(clap::Args)]
pub(crate) struct Wal {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Move the newest part of the log from the bucket into a WAL; after an interruption, run it again.
    Add(Stores),
    /// Move it back into the bucket, and drop the tables of the WAL; after an interruption, run it again.
    Remove(Stores),
}

#[derive(clap::Args)]
struct Stores {
    /// The bucket of a cluster whose nodes are all stopped.
    #[arg(long, value_name = "s3://BUCKET/PREFIX", env = "OTTLA_BUCKET")]
    bucket: String,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
    #[command(flatten)]
    output: OutputFlags,
}

impl Wal {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let (Action::Add(stores) | Action::Remove(stores)) = &self.action;
        let endpoint = stores.bucket_endpoint.as_deref();
        let bucket = client(&stores.bucket, endpoint)?;
        let wal =
            stores.wal.connect(endpoint, true)?.ok_or_else(|| Failure::usage("name the WAL with --wal"))?;
        let progress = Progress::bytes("copying", None);
        let advance = |bytes| progress.advance(bytes);
        let (moved, flags) = match self.action {
            Action::Add(_) => (ottla_store::add_wal(&bucket, &*wal, new_wal_id()?, &advance), "with this"),
            Action::Remove(_) => (ottla_store::remove_wal(&bucket, &*wal, &advance), "without"),
        };
        drop(progress);
        let slots = moved.map_err(|error| Failure::new(error.to_string()).within(&stores.bucket))?;
        if stores.output.is_json() {
            return Ok(out.json(&json!({ "bucket": stores.bucket, "wal": wal.url(), "slots": slots }))?);
        }
        Ok(out.line(format!("moved {}; start each node {flags} --wal", counted(slots, "slot")))?)
    }
}
