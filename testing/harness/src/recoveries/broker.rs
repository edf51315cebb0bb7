//! One broker that loses the end of its log, and comes back at the same address.

use super::LIMIT;
use crate::launch::ottla::{self, BUCKET};
use crate::launch::{Deployment, Layout, Storage};
use crate::{files, process};
use ottla_test_support::s3::Objects;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

/// An archive and the copy of a WAL have caught up after this time.
const BUCKET_LAG: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum RecoveryKind {
    /// `ottla restore` from a backup
    Backup,
    /// `ottla restore --until`
    Until,
    /// `ottla restore` from the bucket of a cluster
    Restore,
    /// `ottla restore --resume` from an archive
    Resume,
    /// `ottla import folder` from a backup
    Import,
    /// `ottla wal recover` after the loss of PostgreSQL
    Wal,
}

pub(super) struct Broker {
    kind: RecoveryKind,
    deployment: Deployment,
    /// The content of the store at the time of the copy.
    objects: Objects,
}

impl Broker {
    pub(super) fn start(kind: RecoveryKind) -> Result<Broker, String> {
        let layout = match kind {
            RecoveryKind::Backup | RecoveryKind::Import | RecoveryKind::Until => Layout::Folder,
            RecoveryKind::Resume => Layout::Archive,
            RecoveryKind::Restore => Layout::Bucket(1),
            RecoveryKind::Wal => Layout::Wal(1),
        };
        let folder = files::fresh_folder(&format!("recoveries/{kind:?}").to_lowercase())?;
        let mut deployment =
            Deployment::builder(layout, &folder).store_in_memory(Duration::ZERO).with_metrics().build()?;
        deployment.set((kind == RecoveryKind::Until).then_some(("ottla.history.ms", "10m")));
        deployment.start_all()?;
        Ok(Broker { kind, deployment, objects: Objects::default() })
    }

    pub(super) fn address(&self) -> String {
        self.deployment.nodes[0].address().to_string()
    }

    pub(super) fn folder(&self) -> &Path {
        &self.deployment.folder
    }

    /// Fixes the point to which [`Broker::recover`] returns.
    pub(super) fn copy(&mut self) -> Result<(), String> {
        match self.kind {
            RecoveryKind::Backup | RecoveryKind::Import => self.ottla("backup copy --data node-1/data"),
            RecoveryKind::Until => self.ottla("restore node-1/data copy --until now"),
            RecoveryKind::Restore | RecoveryKind::Resume | RecoveryKind::Wal => {
                sleep(BUCKET_LAG);
                self.objects = self.deployment.memory_store().objects().clone();
                Ok(())
            }
        }
    }

    pub(super) fn kill(&mut self) {
        self.deployment.nodes[0].kill();
    }

    /// After [`Broker::kill`], destroys what was written since the copy, and follows docs/guide/recovery.md.
    pub(super) fn recover(&mut self) -> Result<(), String> {
        let node = &mut self.deployment.nodes[0];
        node.wal = None;
        files::remove_folder(&node.data())?;
        self.deployment.memory_store().objects().clone_from(&self.objects);
        let bucket = Storage::Bucket(self.deployment.store_port());
        let (line, storage) = match self.kind {
            RecoveryKind::Backup | RecoveryKind::Until => {
                ("restore copy node-1/data --promote".to_owned(), Storage::Folder)
            }
            RecoveryKind::Restore => (format!("restore {BUCKET} node-1/data"), Storage::Folder),
            RecoveryKind::Resume => (format!("restore {BUCKET} node-1/data --resume"), bucket),
            RecoveryKind::Import => (format!("import folder copy --bucket {BUCKET}"), bucket),
            RecoveryKind::Wal => (format!("wal recover --bucket {BUCKET} --without-wal"), bucket),
        };
        self.ottla(&line)?;
        self.deployment.nodes[0].storage = storage;
        self.deployment.start_all()
    }

    /// Runs a command line, whose paths are relative to [`Broker::folder`].
    fn ottla(&self, line: &str) -> Result<(), String> {
        let mut command = Command::new(ottla::binary());
        command.args(line.split(' ')).current_dir(self.folder());
        let output = process::output(
            ottla::use_store_by_variables(&mut command, self.deployment.store_port()),
            LIMIT,
        )?;
        output.lines().for_each(|line| println!("  > {line}"));
        Ok(())
    }
}
