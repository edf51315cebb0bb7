//! What it costs to free the batches of one topic among those of another, and what that does to the volume.

use super::traffic::Traffic;
use super::{LIMIT, Setup, finished, start_clients};
use crate::figures::Sample;
use crate::{brokers, system};
use ottla_harness::process;
use ottla_harness::throttled_volume::{Device, FileSystem};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// The size of the volume that is aged, in multiples of `--megabytes`.
pub(super) const AGED_VOLUME: u64 = 6;
/// A smaller volume has no room for the open segments and the reserves beside its records.
const MIN_AGED_UNIT: u64 = 1_000_000_000;
const AGING_ROUNDS: u32 = 3;
const SEGMENT_BYTES: u64 = 128 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Setup {
    fn produce(&self, topics: &str, bytes: u64) -> Result<Sample, String> {
        finished(&start_clients(&self.broker.address, topics, bytes, 0)?.ask("go", "done ", LIMIT)?)
    }

    /// While the broker works on the deletion, a third topic is deleted that has segments of its own.
    pub(super) fn delete_one_of_two(self, unit: u64) -> Result<Sample, String> {
        self.broker.create("whole", 1, &format!("segment.bytes:{SEGMENT_BYTES}"))?;
        self.produce("whole", unit)?;
        let mut whole_files = self.full_segments();
        // The next topic may continue in the last one.
        whole_files.pop_last();
        ["keep", "drop"].iter().try_for_each(|topic| self.broker.create(topic, 12, ""))?;
        self.produce("keep,drop", 2 * unit)?;
        self.await_idle()?;
        rustix::fs::sync();
        system::files_below(&self.broker.data()).iter().for_each(|path| system::evict_from_page_cache(path));

        let used_before = self.used_bytes()?;
        let mut sample = self.count(|| {
            let mut sample = Sample::default();
            sample.add("bytes", unit as f64);
            self.broker.delete("drop")?;
            self.await_work(used_before)?;
            self.broker.delete("whole")?;
            let begun = Instant::now();
            while !self.full_segments().is_disjoint(&whole_files) && begun.elapsed() < LIMIT {
                std::thread::sleep(POLL_INTERVAL);
            }
            sample.add("freed_after", begun.elapsed().as_secs_f64());
            self.await_delayed_work()?;
            Ok(sample)
        })?;
        sample.add("returned", used_before as f64 - self.used_bytes()? as f64 - unit as f64);
        Ok(sample)
    }

    /// The name and the inode of each full segment. Kafka renames the folder of a deleted topic before it frees
    /// anything, and Ottla reuses files under new names.
    fn full_segments(&self) -> BTreeSet<(String, u64)> {
        let segment = |path: PathBuf| {
            let name = path.file_name()?.to_string_lossy().into_owned();
            let file = path.metadata().ok().filter(|file| file.len() > SEGMENT_BYTES / 8 * 7)?;
            (name.starts_with("segment-") || name.ends_with(".log")).then_some((name, file.ino()))
        };
        system::files_below(&self.broker.data()).into_iter().filter_map(segment).collect()
    }

    /// Waits until the broker has begun to free a good part of a segment.
    fn await_work(&self, used_before: u64) -> Result<(), String> {
        let begun = Instant::now();
        while self.used_bytes()?.abs_diff(used_before) < SEGMENT_BYTES / 4
            && begun.elapsed() < Duration::from_secs(45)
        {
            std::thread::sleep(10 * POLL_INTERVAL);
        }
        Ok(())
    }

    fn used_bytes(&self) -> Result<u64, String> {
        // btrfs counts freed space only after a commit.
        rustix::fs::sync();
        let stat = rustix::fs::statvfs(self.broker.data()).map_err(|error| format!("statvfs: {error}"))?;
        Ok((stat.f_blocks - stat.f_bfree) * stat.f_frsize)
    }

    pub(super) fn age(self, unit: u64) -> Result<Sample, String> {
        if unit < MIN_AGED_UNIT {
            return Err(format!("this case needs --megabytes {} or more", MIN_AGED_UNIT / 1_000_000));
        }
        let fresh = self.fill_and_count("fresh", unit)?;
        for round in 0..AGING_ROUNDS {
            let [long, short] = ["long", "short"].map(|kind| format!("{kind}-{round}"));
            self.broker.create(&long, 12, "")?;
            self.broker.create(&short, 12, "retention.ms:86400000")?;
            self.produce(&format!("{long},{short}"), 3 * unit)?;
            // A deletion stands in for the end of each retention.
            self.broker.delete(&short)?;
            if let Some(previous) = round.checked_sub(1) {
                self.broker.delete(&format!("long-{previous}"))?;
            }
            self.await_delayed_work()?;
        }
        let mut sample = self.fill_and_count("aged", unit)?;
        sample.add("fresh_seconds", fresh.get("seconds").ok_or("the producer has no duration")?);
        if let Some(operations) = self.back_up(unit)? {
            sample.add("backup_operations", operations);
            sample.add("backup_bytes", 1.5 * unit as f64);
        }
        Ok(sample)
    }

    /// Fills most of the free space of the aged volume, and frees it again.
    fn fill_and_count(&self, topic: &str, unit: u64) -> Result<Sample, String> {
        self.broker.create(topic, 12, "")?;
        let mut clients = start_clients(&self.broker.address, topic, 3 * unit, 0)?;
        let sample = self.count(|| finished(&clients.ask("go", "done ", LIMIT)?))?;
        self.broker.delete(topic)?;
        self.await_delayed_work()?;
        Ok(sample)
    }

    /// The operations of `ottla backup` on both volumes. None for Kafka, which has no such command.
    fn back_up(&self, unit: u64) -> Result<Option<f64>, String> {
        let Some(program) = self.broker.ottla().filter(|_| self.device.is_some()) else { return Ok(None) };
        let mount_point = brokers::folder("volume-backup");
        Device::remove_leftover(&mount_point);
        let target = Device::mount(&mount_point, AGED_VOLUME * unit, FileSystem::Ext4)?;
        system::files_below(&self.broker.data()).iter().for_each(|path| system::evict_from_page_cache(path));
        let target_before = Traffic::of_device(&target)?;
        let mut sample = self.count(|| {
            let mut command = Command::new(program);
            command.arg("backup").arg(mount_point.join("backup")).arg("--data").arg(self.broker.data());
            process::output(&mut command, LIMIT).map(|_| Sample::default())
        })?;
        Traffic::of_device(&target)?.add_since(target_before, &mut sample);
        Ok(sample.get("operations"))
    }
}
