//! The memory and the cores that the system grants this process: the defaults of the memory limit and of threads.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// The cores that were `given`, else those that the affinity mask and the CPU quota of the cgroup allow. A build for
/// tests replaces both with `OTTLA_TEST_CORES`, which so also reaches brokers that start without an environment.
pub(super) fn cores(given: Option<usize>) -> usize {
    static CORES: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    option_env!("OTTLA_TEST_CORES").and_then(|cores| cores.parse().ok()).or(given).unwrap_or_else(|| *CORES)
}

/// The default of the memory limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SystemMemory {
    /// Practically unlimited if the system does not tell.
    pub bytes: u64,
    /// Where the number comes from, for the log.
    pub source: &'static str,
}

/// The limit of the process's cgroup, else half of the machine's memory.
pub fn system_memory() -> SystemMemory {
    static MEMORY: LazyLock<SystemMemory> = LazyLock::new(|| memory_below(Path::new("/")));
    *MEMORY
}

fn memory_below(root: &Path) -> SystemMemory {
    let read = |path: &Path| fs::read_to_string(root.join(path)).unwrap_or_default();
    let machine = machine_bytes(&read(Path::new("proc/meminfo"))).unwrap_or(u64::MAX);
    let memberships = read(Path::new("proc/self/cgroup"));
    let limits = memberships.lines().filter_map(hierarchy).flat_map(|(mount, files, group)| {
        // A container sees its own cgroup at the mount point, whatever its path is. The limit may be a parent's.
        group.ancestors().flat_map(move |group| {
            let folder = mount.join(group);
            let inherited = inherited_limit(&read(&folder.join("memory.stat")));
            files.iter().map(move |file| read(&folder.join(file)).trim().parse().ok()).chain([inherited])
        })
    });
    // Version 1 writes a huge number for no limit.
    match limits.flatten().min().filter(|limit| *limit < machine) {
        Some(bytes) => SystemMemory { bytes, source: "the cgroup" },
        None => SystemMemory { bytes: machine / 2, source: "half of the machine" },
    }
}

/// Version 1 also shows the limit of a parent that the container cannot see, such as that of a task on Amazon ECS.
fn inherited_limit(stat: &str) -> Option<u64> {
    stat.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit ")?.parse().ok())
}

fn machine_bytes(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// For a line of `/proc/self/cgroup` that concerns memory: the mount point, the files with limits, and the group.
fn hierarchy(line: &str) -> Option<(&'static Path, &'static [&'static str], &Path)> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    let group = Path::new(group.trim_start_matches('/'));
    if controllers.is_empty() {
        // The kernel throttles a process above `memory.high`, and kills it above `memory.max`.
        return Some((Path::new("sys/fs/cgroup"), &["memory.max", "memory.high"], group));
    }
    let has_memory = controllers.split(',').any(|name| name == "memory");
    has_memory.then_some((Path::new("sys/fs/cgroup/memory"), &["memory.limit_in_bytes"], group))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn memory(cgroup: &str, limits: &[(&str, &str)]) -> u64 {
        let root = tempfile::tempdir().unwrap();
        let system = [("proc/meminfo", "MemTotal:        8388608 kB\n"), ("proc/self/cgroup", cgroup)];
        for (path, text) in system.iter().chain(limits) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        memory_below(root.path()).bytes
    }

    #[test]
    fn the_lowest_limit_of_the_cgroup_and_its_parents_counts() {
        let service = [
            ("sys/fs/cgroup/system.slice/ottla.service/memory.max", "max\n"),
            ("sys/fs/cgroup/system.slice/memory.max", "1073741824\n"),
        ];
        assert_eq!(memory("0::/system.slice/ottla.service\n", &service), GIB);
        assert_eq!(memory("0::/\n", &[("sys/fs/cgroup/memory.max", "6442450944\n")]), 6 * GIB);
        let container = [("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n")];
        assert_eq!(memory("5:cpu,cpuacct:/docker/1f\n4:memory:/docker/1f\n", &container), GIB);
    }

    #[test]
    fn the_limit_for_throttling_counts_too() {
        for (max, high) in [("max", "1073741824"), ("2147483648", "1073741824"), ("1073741824", "max")] {
            let files = [("sys/fs/cgroup/memory.max", max), ("sys/fs/cgroup/memory.high", high)];
            assert_eq!(memory("0::/\n", &files), GIB);
        }
    }

    #[test]
    fn without_a_limit_it_is_half_of_the_machine() {
        assert_eq!(memory("0::/\n", &[("sys/fs/cgroup/memory.max", "max\n")]), 4 * GIB);
        let unlimited = [("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n")];
        assert_eq!(memory("4:memory:/\n", &unlimited), 4 * GIB);
        assert_eq!(memory("", &[]), 4 * GIB);
    }

    #[test]
    fn the_limit_of_an_invisible_parent_counts() {
        let task = [
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("sys/fs/cgroup/memory/memory.stat", "cache 0\nhierarchical_memory_limit 1073741824\n"),
        ];
        assert_eq!(memory("4:memory:/ecs/task/1f\n", &task), GIB);
    }
}
