//! A loop device with the limits of a cloud's default volume.

use crate::{files, process};
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The limits of AWS's gp3. There, reads and writes share them; here, each direction has its own.
const BYTES_PER_SECOND: u64 = 125_000_000;
const OPERATIONS_PER_SECOND: u64 = 3000;
/// The root of version 1 of the controller. Unlike a group of the broker's own, it also limits the kernel's writeback.
const CONTROLLER: &str = "/sys/fs/cgroup/blkio";
const COMMAND_LIMIT: Duration = Duration::from_secs(300);

/// A varied device takes these shares of its bandwidth in turn, in percent.
const VARIED_SPEEDS: [u64; 7] = [100, 72, 144, 88, 120, 76, 100];
const VARIATION_INTERVAL: Duration = Duration::from_secs(7);

/// The file system of a volume.
#[derive(Clone, Copy, Debug)]
pub enum FileSystem {
    /// ext4.
    Ext4,
    /// ext4 that tells the device about every block that it frees.
    Ext4WithDiscard,
    /// XFS.
    Xfs,
    /// btrfs.
    Btrfs,
}

impl FileSystem {
    /// The Debian package, and the command that formats a device.
    fn formatter(self) -> (&'static str, &'static [&'static str]) {
        match self {
            // Otherwise the kernel would initialize the tables during the measurement.
            FileSystem::Ext4 | FileSystem::Ext4WithDiscard => {
                ("e2fsprogs", &["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0"])
            }
            FileSystem::Xfs => ("xfsprogs", &["mkfs.xfs", "-q"]),
            FileSystem::Btrfs => ("btrfs-progs", &["mkfs.btrfs", "-q"]),
        }
    }
}

/// A file system on a throttled device. It is removed with its content when this is dropped.
pub struct Device {
    mount_point: PathBuf,
    number: String,
}

impl Device {
    /// Mounts an empty file system of this size. That needs root.
    pub fn mount(mount_point: &Path, bytes: u64, file_system: FileSystem) -> Result<Device, String> {
        // The limits of a group don't apply to the groups below it.
        if !files::read("/proc/self/cgroup".as_ref())?.lines().any(|line| line.ends_with(":blkio:/")) {
            return Err(
                "this process is not in the root group of version 1 of the controller blkio".to_owned()
            );
        }
        files::create_folder(mount_point)?;
        let image = mount_point.with_extension("img");
        let created = File::create(&image).and_then(|file| file.set_len(bytes));
        created.map_err(|error| format!("cannot create {}: {error}", image.display()))?;
        let attached = run(Command::new("losetup").args(["--find", "--show", "--direct-io=on"]).arg(&image));
        // The open device keeps the image, and its space is freed when that is detached.
        fs::remove_file(&image).map_err(|error| format!("cannot remove {}: {error}", image.display()))?;
        let path = attached?;
        let mounted = format_and_mount(path.trim(), mount_point, file_system);
        // A mounted device is only marked, and detaches itself after the unmount.
        let detached = run(Command::new("losetup").args(["--detach", path.trim()]));
        mounted?;
        let device = Device::at(mount_point).ok_or("the volume is not mounted")?;
        detached?;
        // Neither broker accepts a foreign folder among its data.
        files::remove_folder(&mount_point.join("lost+found"))?;
        device.limit(BYTES_PER_SECOND, OPERATIONS_PER_SECOND)?;
        Ok(device)
    }

    /// Removes the device that an interrupted run has left at this folder.
    pub fn remove_leftover(mount_point: &Path) {
        drop(Device::at(mount_point));
    }

    /// The loop device that is mounted exactly there.
    fn at(mount_point: &Path) -> Option<Device> {
        // The files of btrfs don't carry the number of their device.
        let mut findmnt = Command::new("findmnt");
        let source =
            run(findmnt.args(["--noheadings", "--output=SOURCE", "--mountpoint"]).arg(mount_point)).ok()?;
        let id = Path::new(source.trim()).metadata().ok()?.rdev();
        let number = format!("{}:{}", rustix::fs::major(id as _), rustix::fs::minor(id as _));
        let is_loop = Path::new(&format!("/sys/dev/block/{number}/loop")).exists();
        is_loop.then(|| Device { mount_point: mount_point.to_owned(), number })
    }

    /// Sets the limits of this device alone; 0 removes them.
    fn limit(&self, bytes: u64, operations: u64) -> Result<(), String> {
        for direction in ["read", "write"] {
            for (unit, limit) in [("bps", bytes), ("iops", operations)] {
                let rule = format!("{CONTROLLER}/blkio.throttle.{direction}_{unit}_device");
                fs::write(&rule, format!("{} {limit}", self.number))
                    .map_err(|error| format!("cannot write {rule}: {error}"))?;
            }
        }
        Ok(())
    }

    /// Sets the bandwidth that a device whose speed varies twofold has after this time.
    pub fn vary(&self, elapsed: Duration) -> Result<(), String> {
        let phase = (elapsed.as_secs() / VARIATION_INTERVAL.as_secs()) as usize % VARIED_SPEEDS.len();
        self.limit(BYTES_PER_SECOND / 100 * VARIED_SPEEDS[phase], OPERATIONS_PER_SECOND)
    }

    /// The device's number, as `MAJOR:MINOR`.
    pub fn number(&self) -> &str {
        &self.number
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // The limits would apply to the next user of the device's number.
        let lifted = self.limit(0, 0);
        let unmounted = run(Command::new("umount").arg(&self.mount_point));
        if let Err(error) = lifted.and(unmounted) {
            eprintln!("bench: cannot remove the volume at {}: {error}", self.mount_point.display());
        }
    }
}

fn format_and_mount(device: &str, mount_point: &Path, file_system: FileSystem) -> Result<(), String> {
    let (package, words) = file_system.formatter();
    if !Path::new("/sbin").join(words[0]).exists() {
        process::install_package(package)?;
    }
    run(Command::new(words[0]).args(&words[1..]).arg(device))?;
    let options = if matches!(file_system, FileSystem::Ext4WithDiscard) { "discard" } else { "defaults" };
    run(Command::new("mount").args(["-o", options, device]).arg(mount_point)).map(drop)
}

fn run(command: &mut Command) -> Result<String, String> {
    process::output(command, COMMAND_LIMIT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ordinary_folder_is_no_leftover() {
        assert!(Device::at(&process::root().join("bench")).is_none());
    }
}
