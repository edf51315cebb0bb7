//! Copies a data directory or a bucket into a new directory, for `ottla backup` and `ottla restore`.

use super::source::Source;
use crate::arguments::position::{now_ms, time_text};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::progress::Progress;
use crate::output::terminal::say;
use bytesize::ByteSize;
use ottla_broker::host::{LastWrite, import_data_objects, replay};
use ottla_bucket::Client;
use ottla_core::config::Settings;
use ottla_core::{FencedClients, Shard};
use ottla_store::{DiskMedium, Medium, Restore};
use ottla_text::shell_word;
use ottla_types::Millis;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// What a new directory is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Nothing will write to it.
    Backup,
    /// A broker will serve it, and leave the original's outboxes alone.
    WorkingCopy,
    /// A broker will serve it instead of the original.
    Replacement,
    /// A replacement that has only the recent log, and continues the original's archive.
    ArchiveReplacement,
}

/// What a copy of a bucket has.
pub(super) struct CopiedLog {
    pub(super) bytes: u64,
    /// The time of the newest record.
    pub(super) last_write: Option<Millis>,
    pub(super) fenced: FencedClients,
}

/// Copies a directory whose broker may be running. Returns the number of bytes.
pub(super) fn from_folder(source: DiskMedium, target: &Path, purpose: Purpose) -> Result<u64, Failure> {
    let begun = Millis(now_ms());
    let source: Arc<dyn Medium> = Arc::new(source);
    let progress = Progress::bytes("copying", None);
    let time_of_source =
        ottla_store::back_up(&source, &new_folder(target)?, &mut |bytes| progress.advance(bytes))?;
    let bytes = progress.counter().load(Relaxed);
    drop(progress);
    // The source's broker frees no space until this point.
    drop(source);
    complete(target, time_of_source.unwrap_or(begun), purpose)?;
    Ok(bytes)
}

/// Copies a bucket that may be in use.
pub(super) fn from_bucket(source: &Source, target: &Path, purpose: Purpose) -> Result<CopiedLog, Failure> {
    check_is_empty(target)?;
    let begun = Millis(now_ms());
    let (client, may_be_short) = source.log()?;
    if purpose == Purpose::ArchiveReplacement {
        ottla_store::check_archive_is_idle(&client)?;
    }
    let copied = copy_log(&client, target, purpose).map_err(|failure| {
        match may_be_short && client.bucket.has_wal() {
            true => failure.also(
                "The WAL is too old for this bucket; use --without-wal to recover what is in the bucket.",
            ),
            false => failure,
        }
    })?;
    match purpose {
        // Its snapshot and its runs are in the archive, so it cannot be verified alone.
        Purpose::ArchiveReplacement => ottla_store::promote(&DiskMedium::open(target)?, false)?,
        _ => complete(target, copied.last_write.filter(|_| may_be_short).unwrap_or(begun), purpose)?,
    }
    if may_be_short {
        say(format!("the WAL has lost acknowledged writes, or was not read; {}", extent(copied.last_write)));
    }
    Ok(copied)
}

fn copy_log(client: &Client, target: &Path, purpose: Purpose) -> Result<CopiedLog, Failure> {
    let target = Arc::new(new_folder(target)?);
    let progress = Progress::bytes("copying", None);
    let mut shard = Shard::new(Settings::default());
    let advance = |bytes| progress.advance(bytes);
    let mut last_write = LastWrite::default();
    let restore = Restore::replay(client, &advance, &mut |item| {
        last_write.note(&item);
        replay(&mut shard, &item);
    })?;
    let needs_runs = purpose != Purpose::ArchiveReplacement;
    let runs = needs_runs.then(|| shard.partitions().runs().map(|(run, _)| run).collect());
    let objects = restore.data_objects(&Vec::from_iter(shard.partitions().objects()))?;
    restore.copy(target.clone(), &|from, to| shard.partitions().needs_log(from, to), runs.as_ref())?;
    if shard.partitions().object_bytes() > 0 {
        import_data_objects(target, objects)?;
    }
    let bytes = progress.counter().load(Relaxed);
    Ok(CopiedLog { bytes, last_write: last_write.time(&shard), fenced: shard.clients_to_fence() })
}

/// The first broker on it fences the clients of the original, however complete the copy is.
pub(super) fn new_folder(folder: &Path) -> Result<DiskMedium, Failure> {
    check_is_empty(folder)?;
    let medium = DiskMedium::open(folder)?;
    ottla_store::mark_as_copy(&medium)?;
    Ok(medium)
}

pub(super) fn check_is_empty(folder: &Path) -> Result<(), Failure> {
    if !DiskMedium::is_vacant(folder) {
        let why = "the directory is not empty; each copy needs its own directory";
        return Err(Failure::new(format!("{}: {why}", folder.display())));
    }
    Ok(())
}

/// Records that a copy has everything from before `time` and what it is for, and verifies it.
pub(super) fn complete(folder: &Path, time: Millis, purpose: Purpose) -> Result<(), Failure> {
    let copy: Arc<dyn Medium> = Arc::new(DiskMedium::open(folder)?);
    ottla_store::record_backup_end(&copy, time)?;
    match purpose {
        Purpose::Backup => ottla_store::mark_as_backup(&*copy)?,
        Purpose::WorkingCopy => {}
        Purpose::Replacement | Purpose::ArchiveReplacement => ottla_store::promote(&*copy, false)?,
    }
    drop(copy);
    let progress = Progress::bytes("verifying", None);
    let report = ottla_salvage::verify(&ottla_salvage::open_counting(folder, progress.counter())?)?;
    drop(progress);
    if let Some(damage) = report.faults.first() {
        return Err(Failure::damaged(format!(
            "the copy is damaged at {}: {}. The original may be damaged too; run `ottla log verify {}` to list all \
             damage",
            damage.location,
            damage.reason,
            shell_word(folder.display())
        )));
    }
    Ok(())
}

/// Says up to when a log that has lost its end reaches.
pub(super) fn extent(last_write: Option<Millis>) -> String {
    match last_write {
        Some(time) => {
            format!("the newest recovered record was written at {}; later ones are lost", time_text(time.0))
        }
        None => "no record was recovered".to_owned(),
    }
}

pub(super) fn working_copy_advice(folder: &Path) -> String {
    let folder = shell_word(folder.display());
    format!("this is a working copy; if it replaces the original, first run: ottla promote {folder}")
}

/// The last lines of a command that has made a directory to serve. `flags` follow `--data`, each after a blank.
pub(super) fn print_start_advice(
    folder: &Path,
    bytes: u64,
    purpose: Purpose,
    flags: &str,
    out: &mut Out,
) -> Result<(), Failure> {
    let role = match purpose {
        Purpose::WorkingCopy => working_copy_advice(folder),
        _ => "this copy replaces the original, which must not run again".to_owned(),
    };
    out.line(role)?;
    let command = format!("ottla serve --data {}{flags}", shell_word(folder.display()));
    Ok(out.line(format!("copied {}; start with the original's settings and: {command}", ByteSize(bytes)))?)
}
