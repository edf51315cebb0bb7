//! Makes the only broker of a deployment lose the end of its log, and come back at the same address.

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
pub(crate) enum RecoveryKind {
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

pub(crate) struct Recovery {
    kind: RecoveryKind,
    /// The content of the store at the time of the copy.
    objects: Objects,
}

impl RecoveryKind {
    /// A deployment that can be recovered in this way. It has not started.
    pub(crate) fn deployment(self, folder: &Path) -> Result<Deployment, String> {
        let layout = match self {
            RecoveryKind::Backup | RecoveryKind::Import | RecoveryKind::Until => Layout::Folder,
            RecoveryKind::Resume => Layout::Archive,
            RecoveryKind::Restore => Layout::Bucket(1),
            RecoveryKind::Wal => Layout::Wal(1),
        };
        let mut deployment =
            Deployment::builder(layout, folder).store_in_memory(Duration::ZERO).with_metrics().build()?;
        deployment.set((self == RecoveryKind::Until).then_some(("ottla.history.ms", "10m")));
        Ok(deployment)
    }

    /// Fixes the point to which the recovery returns.
    pub(crate) fn copy(self, deployment: &Deployment) -> Result<Recovery, String> {
        match self {
            RecoveryKind::Backup | RecoveryKind::Import => {
                run_ottla(deployment, "backup copy --data node-1/data")?
            }
            RecoveryKind::Until => run_ottla(deployment, "restore node-1/data copy --until now")?,
            RecoveryKind::Restore | RecoveryKind::Resume | RecoveryKind::Wal => sleep(BUCKET_LAG),
        }
        Ok(Recovery { kind: self, objects: deployment.memory_store().objects().clone() })
    }
}

impl Recovery {
    /// After the broker was killed, destroys what was written since the copy, and follows docs/guide/recovery.md.
    pub(crate) fn run(&self, deployment: &mut Deployment) -> Result<(), String> {
        let node = &mut deployment.nodes[0];
        node.wal = None;
        files::remove_folder(&node.data())?;
        deployment.memory_store().objects().clone_from(&self.objects);
        let bucket = Storage::Bucket(deployment.store_port());
        let (line, storage) = match self.kind {
            RecoveryKind::Backup | RecoveryKind::Until => {
                ("restore copy node-1/data --promote".to_owned(), Storage::Folder)
            }
            RecoveryKind::Restore => (format!("restore {BUCKET} node-1/data"), Storage::Folder),
            RecoveryKind::Resume => (format!("restore {BUCKET} node-1/data --resume"), bucket),
            RecoveryKind::Import => (format!("import folder copy --bucket {BUCKET}"), bucket),
            RecoveryKind::Wal => (format!("wal recover --bucket {BUCKET} --without-wal"), bucket),
        };
        run_ottla(deployment, &line)?;
        deployment.nodes[0].storage = storage;
        deployment.start_all()
    }
}

/// Runs a command line, whose paths are relative to the deployment's folder.
fn run_ottla(deployment: &Deployment, line: &str) -> Result<(), String> {
    let mut command = Command::new(ottla::binary());
    command.args(line.split(' ')).current_dir(&deployment.folder);
    let output =
        process::output(ottla::use_store_by_variables(&mut command, deployment.store_port()), LIMIT)?;
    output.lines().for_each(|line| println!("  > {line}"));
    Ok(())
}
