//! Counts the bytes and operations that reach a volume.

use crate::figures::Sample;
use crate::system;
use ottla_harness::files;
use ottla_harness::throttled_volume::Device;

/// The unit of /sys/dev/block/*/stat, whatever the device's own sectors are.
const SECTOR_BYTES: f64 = 512.0;

/// What has been read from storage and written to it so far.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Traffic {
    read: f64,
    written: f64,
    /// Known only for a device.
    operations: Option<f64>,
}

impl Traffic {
    pub(super) fn of_device(device: &Device) -> Result<Traffic, String> {
        let path = format!("/sys/dev/block/{}/stat", device.number());
        Traffic::parse(&files::read(path.as_ref())?).ok_or_else(|| format!("{path} has no counters"))
    }

    /// The traffic that Linux attributes to a process. It lacks the file system's journal.
    pub(super) fn of_process(process: u32) -> Result<Traffic, String> {
        let (read, written) = system::storage_bytes(process)?;
        Ok(Traffic { read, written, operations: None })
    }

    fn parse(stat: &str) -> Option<Traffic> {
        let numbers: Vec<f64> = stat.split_whitespace().map_while(|word| word.parse().ok()).collect();
        let [reads, _merged, read_sectors, _millis, writes, _, written_sectors, ..] = numbers[..] else {
            return None;
        };
        Some(Traffic {
            read: read_sectors * SECTOR_BYTES,
            written: written_sectors * SECTOR_BYTES,
            operations: Some(reads + writes),
        })
    }

    pub(super) fn bytes(self) -> f64 {
        self.read + self.written
    }

    /// Adds the traffic since `before` to a sample.
    pub(super) fn add_since(self, before: Traffic, sample: &mut Sample) {
        let read = self.read - before.read;
        let written = self.written - before.written;
        sample.add("device_read", read);
        sample.add("device_written", written);
        sample.add("device_bytes", read + written);
        if let Some((after, before)) = self.operations.zip(before.operations) {
            sample.add("operations", after - before);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counters_of_a_device_are_sectors_and_completed_requests() {
        let traffic = Traffic::parse("  10 3 80 7  20 5 400 9 0 12 16 0 0 0 0 6 1\n");
        assert_eq!(traffic, Some(Traffic { read: 40_960.0, written: 204_800.0, operations: Some(30.0) }));
        assert_eq!(Traffic::parse("10 3 80"), None);
    }
}
