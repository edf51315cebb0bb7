//! Keeps the log off file systems that vanish with the container or the service.

use ottla_node::{BadConfig, Config, Storage};
use std::path::{Path, PathBuf};

/// The container image lists the data directories of Kafka's images here, separated by colons.
const CANDIDATES_VARIABLE: &str = "OTTLA_DATA_IF_MOUNTED";

/// A line of `/proc/self/mountinfo`.
struct Mount {
    /// The directory of its file system that is mounted.
    root: String,
    point: PathBuf,
    is_read_only: bool,
}

/// The mounts that this process sees, with later ones on top. Empty on systems other than Linux.
struct Mounts(Vec<Mount>);

/// Takes the volume of a Kafka image if no directory is set, and refuses a directory that cannot keep the log.
pub(super) fn settle_folder(config: &mut Config) -> Result<(), BadConfig> {
    let Storage::Folder(folder) = config.storage.clone() else { return Ok(()) };
    if config.is_cluster() {
        return Ok(());
    }
    let mounts =
        Mounts::parse(&String::from_utf8_lossy(&std::fs::read("/proc/self/mountinfo").unwrap_or_default()));
    let folder = resolve(&folder);
    let candidates =
        std::env::var_os(CANDIDATES_VARIABLE).filter(|_| !config.sources.contains_key("log.dirs"));
    let volumes =
        candidates.iter().flat_map(std::env::split_paths).filter(|path| mounts.has_volume_for(path));
    let volumes: Vec<PathBuf> = volumes.collect();
    if volumes.is_empty() {
        let is_service = std::env::var_os("NOTIFY_SOCKET").is_some();
        return mounts
            .check(&folder, is_service)
            .map_err(|why| BadConfig::new(folder.display().to_string(), why));
    }
    let has_data = std::fs::read_dir(&folder).is_ok_and(|mut entries| entries.next().is_some());
    match &volumes[..] {
        [volume] if !has_data => config.set_folder("the mounted volume", volume.clone()),
        _ => return Err(ambiguous(&volumes, has_data.then_some(&folder))),
    }
    Ok(())
}

fn ambiguous(volumes: &[PathBuf], with_data: Option<&Path>) -> BadConfig {
    let names: Vec<String> = volumes.iter().map(|volume| volume.display().to_string()).collect();
    let why = match with_data.map(Path::display) {
        Some(folder) => format!(
            "a volume is mounted for {}, but the data is in {folder}, which is lost with the container unless you have \
             mounted a volume for it. Copy the data to the volume, or leave it there; then set KAFKA_LOG_DIRS to the \
             directory that has it",
            names.join(" and ")
        ),
        None => format!("volumes are mounted for {}; set KAFKA_LOG_DIRS to one of them", names.join(" and ")),
    };
    BadConfig::new("the data directory", why)
}

/// The absolute path without symbolic links, although its last components may not exist yet.
fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let resolved = path.ancestors().find_map(|ancestor| {
        let rest = path.strip_prefix(ancestor).ok()?;
        Some(ancestor.canonicalize().ok()?.components().chain(rest.components()).collect())
    });
    resolved.unwrap_or(path)
}

impl Mounts {
    fn parse(mountinfo: &str) -> Mounts {
        let mount = |line: &str| {
            let mut fields = line.split(' ').skip(3);
            Some(Mount {
                root: fields.next()?.to_owned(),
                point: fields.next()?.replace(r"\040", " ").into(),
                is_read_only: fields.next()?.split(',').any(|option| option == "ro"),
            })
        };
        Mounts(mountinfo.lines().filter_map(mount).collect())
    }

    fn containing(&self, folder: &Path) -> Option<&Mount> {
        let above = self.0.iter().filter(|mount| folder.starts_with(&mount.point));
        above.max_by_key(|mount| mount.point.components().count())
    }

    /// Containers with a read-only root mount scratch space at `/tmp`, which is not meant for data.
    fn has_volume_for(&self, folder: &Path) -> bool {
        self.containing(folder).is_some_and(|mount| !["/", "/tmp"].map(Path::new).contains(&&*mount.point))
    }

    /// Refuses a directory that systemd deletes or protects.
    fn check(&self, folder: &Path, is_service: bool) -> Result<(), String> {
        match self.containing(folder) {
            Some(mount) if mount.root.contains("/systemd-private-") => Err(format!(
                "systemd deletes this service's {} whenever it stops (PrivateTmp); set log.dirs to a directory that \
                 lasts, such as /var/lib/ottla",
                mount.point.display()
            )),
            Some(mount) if mount.is_read_only && is_service => Err(format!(
                "it is read-only for this service; create it for the service's user, run `systemctl edit ottla`, and \
                 add ReadWritePaths={:?} under [Service]",
                folder.display().to_string()
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_refuses_its_private_and_its_read_only_directories() {
        let mounts = Mounts::parse(
            "90 60 8:1 / / ro,relatime shared:1 - ext4 /dev/sda1 rw
91 90 0:40 / /tmp rw,nosuid - tmpfs tmpfs rw
92 91 0:40 /systemd-private-5f-ottla.service-Ab/tmp /tmp rw,nosuid - tmpfs tmpfs rw
93 90 8:1 /var/tmp/systemd-private-5f-ottla.service-Cd/tmp /var/tmp rw,relatime - ext4 /dev/sda1 rw
94 90 8:1 /var/lib/ottla /var/lib/ottla rw,relatime - ext4 /dev/sda1 rw
95 90 8:2 / /my\\040data rw,relatime - ext4 /dev/sda2 rw",
        );
        let check = |folder: &str| mounts.check(Path::new(folder), true);
        for folder in ["/tmp/kraft-combined-logs", "/var/tmp/ottla"] {
            assert!(check(folder).unwrap_err().contains("PrivateTmp"), "{folder}");
        }
        assert!(check("/data").unwrap_err().contains("ReadWritePaths=\"/data\""));
        assert_eq!([check("/var/lib/ottla"), check("/my data/ottla")], [Ok(()), Ok(())]);
    }

    #[test]
    fn a_volume_may_be_mounted_above_the_data_directory() {
        let mounts = Mounts::parse(
            "90 60 0:50 / / rw - overlay overlay rw
91 90 0:51 / /tmp rw - tmpfs tmpfs rw
92 90 8:1 /var/lib/docker/volumes/kafka/_data /bitnami rw - ext4 /dev/sda1 rw",
        );
        let folders = ["/bitnami/kafka/data", "/var/lib/kafka/data", "/tmp/kafka-logs"];
        assert_eq!(folders.map(|folder| mounts.has_volume_for(Path::new(folder))), [true, false, false]);
    }
}
