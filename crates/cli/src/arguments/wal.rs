//! The flags that name the WAL of a cluster.

use crate::failure::Failure;
use ottla_bucket::{Client, WalStore};
use ottla_node::Config;
use ottla_store::WalAccess;
use ottla_text::shell_flag;

#[derive(clap::Args, Clone, Debug, Default)]
pub(crate) struct WalFlags {
    /// Fast store that holds the newest part of the bucket's log: either postgres://USER@HOST/DATABASE, with the
    /// password in PGPASSWORD or PGPASSFILE, or a second bucket
    #[arg(long, global = true, value_name = "URL", env = "OTTLA_WAL", hide_env_values = true)]
    wal: Option<String>,
    /// Object store endpoint for that second bucket [default: the same as for the first]
    #[arg(long, global = true, value_name = "URL", env = "OTTLA_WAL_ENDPOINT")]
    wal_endpoint: Option<String>,
}

impl WalFlags {
    fn url(&self) -> Option<&str> {
        self.wal.as_deref().filter(|url| !url.is_empty())
    }

    /// Overrides a configuration with the flags that are given.
    pub(crate) fn apply(&self, config: &mut Config) {
        config.wal = self.url().map(str::to_owned).or(config.wal.take());
        config.wal_endpoint = self.wal_endpoint.clone().or(config.wal_endpoint.take());
    }

    pub(crate) fn connect(
        &self,
        bucket_endpoint: Option<&str>,
        may_write: bool,
    ) -> Result<Option<Box<dyn WalStore>>, Failure> {
        let endpoint = self.wal_endpoint.as_deref().or(bucket_endpoint);
        let wal = self.url().map(|url| ottla_node::connect_wal(url, endpoint, may_write));
        wal.transpose().map_err(|error| Failure::new(error.to_string()))
    }

    /// The client for the log of a bucket.
    pub(crate) fn attach(
        &self,
        bucket: &Client,
        endpoint: Option<&str>,
        access: WalAccess,
    ) -> Result<Client, Failure> {
        let wal = self.connect(endpoint, matches!(access, WalAccess::Write { .. }))?;
        let attached = ottla_store::attach_wal(bucket, wal.as_deref(), access);
        attached.map_err(|error| Failure::new(error.to_string()).within(bucket.bucket.url()))
    }

    /// The flags for a shell, each after a blank.
    pub(crate) fn text(&self) -> String {
        shell_flag("wal", self.url()) + &shell_flag("wal-endpoint", self.wal_endpoint.as_deref())
    }
}

pub(crate) fn random_number() -> Result<u64, Failure> {
    getrandom::u64()
        .map_err(|error| Failure::new(format!("cannot get random bytes from the operating system: {error}")))
}
