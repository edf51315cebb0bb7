//! The last step of `ottla restore`. A folder has no data objects, so their batches are written to runs.

use super::replica::{record_position, replay};
use super::rewrite::write_runs;
use ottla_core::config::Settings;
use ottla_core::maintenance::Task;
use ottla_core::partitions::{PartitionCommand, TailPlan};
use ottla_core::{Effect, Effects, Input, Shard};
use ottla_store::{Callbacks, DataObjects, Log, Medium, OpenError, Options};
use ottla_types::Millis;
use std::io;
use std::sync::Arc;

/// Makes a restored folder independent of the data objects of its bucket.
///
/// # Errors
/// The folder or the bucket fails, or the leader has deleted an object meanwhile.
pub fn import_data_objects(folder: Arc<dyn Medium>, objects: Arc<DataObjects>) -> Result<(), OpenError> {
    let failed = |error: String| OpenError::Medium {
        file: "the data objects".to_owned(),
        doing: "copying",
        source: io::Error::other(error),
    };
    let mut shard = Shard::new(Settings::default());
    let options = Options { threads: false, ..Options::disk() };
    let mut log = Log::open(folder, options, Callbacks::none(), &mut |item| replay(&mut shard, &item))?.log;
    let mut plan = TailPlan::new(log.durable(), usize::MAX);
    while !shard.plan_tail(&mut plan, usize::MAX) {}
    let reader = log.reader().with_data_objects(objects);
    let buffer = shard.catalog().settings().rewrite_buffer;
    let parts =
        write_runs(reader, Task::Tail(plan.ranges), buffer).map_err(|error| failed(error.to_string()))?;
    let mut effects = Effects::default();
    shard.step(Millis(0), Input::Partitions(PartitionCommand::InstallParts(parts)), &mut effects);
    for effect in effects.drain() {
        if let Effect::Append(record) = effect {
            let at = log.append(&record).map_err(|error| failed(error.to_string()))?;
            shard.apply(record_position(at), &record);
        }
    }
    log.close().map_err(|error| failed(error.to_string()))
}
