//! Reads from Linux how much memory the process may use, and how much it holds. Other systems report neither.

use std::fs;
use std::path::Path;

/// The files with a control group's limits, and where their hierarchy is mounted: version 2, then version 1. Above
/// `memory.high`, the kernel stalls the process.
const LIMIT_FILES: [(&str, &str); 3] = [
    ("sys/fs/cgroup", "memory.max"),
    ("sys/fs/cgroup", "memory.high"),
    (VERSION_1_MOUNT, "memory.limit_in_bytes"),
];
const VERSION_1_MOUNT: &str = "sys/fs/cgroup/memory";

/// Returns the lowest limit of the process's control group and its ancestors, or the machine's memory if that is less.
pub fn available_bytes() -> Option<u64> {
    available_below(Path::new("/"))
}

/// Returns the resident memory that the kernel cannot take back.
pub(crate) fn resident_bytes() -> Option<u64> {
    field_bytes(Path::new("/proc/self/status"), "RssAnon:")
}

/// The same for another process.
pub(crate) fn resident_bytes_of(process: u32) -> Option<u64> {
    field_bytes(Path::new(&format!("/proc/{process}/status")), "RssAnon:")
}

fn available_below(root: &Path) -> Option<u64> {
    let mut limits = Vec::from_iter(field_bytes(&root.join("proc/meminfo"), "MemTotal:"));
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    // A container may see its own group at the mount point, whatever its path is. That is the last ancestor.
    for group in groups.lines().filter_map(memory_group).flat_map(Path::ancestors) {
        for (mount, file) in LIMIT_FILES {
            let text = fs::read_to_string(root.join(mount).join(group).join(file)).unwrap_or_default();
            // A group without a limit has `max`.
            limits.extend(text.trim().parse::<u64>().ok());
        }

        // Version 1 also reports the limit of ancestors that a container cannot see, such as that of an ECS task.
        let statistics = root.join(VERSION_1_MOUNT).join(group).join("memory.stat");
        limits.extend(field(&statistics, "hierarchical_memory_limit"));
    }
    limits.into_iter().min()
}

/// Returns the relative path in a line of `/proc/self/cgroup`, if that hierarchy can limit memory.
fn memory_group(line: &str) -> Option<&Path> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    let limits_memory = controllers.is_empty() || controllers.split(',').any(|name| name == "memory");
    limits_memory.then(|| Path::new(path.trim_start_matches('/')))
}

/// Reads a line such as `MemTotal:  1024 kB`.
fn field_bytes(file: &Path, name: &str) -> Option<u64> {
    field(file, name)?.checked_mul(1024)
}

/// Reads the number that follows a name at the start of a line.
fn field(file: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINE: u64 = 8 << 30;

    fn available(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let system =
            [("proc/meminfo", "MemTotal:  8388608 kB\nMemFree: 1 kB\n"), ("proc/self/cgroup", groups)];
        for (path, text) in system.iter().chain(files) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        available_below(root.path())
    }

    #[test]
    fn the_lowest_limit_of_a_service_and_its_slices_counts() {
        let groups = "0::/system.slice/waggle.service\n";
        let own = "sys/fs/cgroup/system.slice/waggle.service/memory.max";
        let slice = "sys/fs/cgroup/system.slice/memory.high";
        assert_eq!(available(groups, &[(own, "max\n")]), Some(MACHINE));
        assert_eq!(available(groups, &[(own, "3000\n")]), Some(3000));
        assert_eq!(available(groups, &[(own, "3000\n"), (slice, "2000\n")]), Some(2000));
    }

    #[test]
    fn a_container_sees_its_limit_at_the_mount_point() {
        assert_eq!(available("0::/\n", &[("sys/fs/cgroup/memory.max", "4096\n")]), Some(4096));
        let groups = "5:cpu,cpuacct:/docker/a1\n4:memory:/docker/a1\n";
        let file = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        assert_eq!(available(groups, &[(file, "4096\n")]), Some(4096));
        assert_eq!(available(groups, &[(file, "9223372036854771712\n")]), Some(MACHINE));

        let of_task = ("sys/fs/cgroup/memory/memory.stat", "rss 1\nhierarchical_memory_limit 8192\n");
        assert_eq!(available(groups, &[(file, "9223372036854771712\n"), of_task]), Some(8192));
    }

    #[test]
    fn another_system_reports_nothing() {
        assert_eq!(available_below(tempfile::tempdir().unwrap().path()), None);
    }
}
