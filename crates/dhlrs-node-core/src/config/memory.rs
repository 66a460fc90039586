//! The memory that Linux allows this process, and the default limit that follows from it.

use std::cell::Cell;
use std::fs::read_to_string;
use std::io::ErrorKind;
use std::path::Path;

/// The resident memory of a busy node without data.
const EMPTY_BYTES: u64 = 64 << 20;
/// The address space of the libraries and threads that each node has.
const MAPPED_BYTES: u64 = 64 << 20;
/// The stack of a thread. The runtime has one for each core.
const STACK_BYTES: u64 = 2 << 20;
const DEFAULT_BYTES_MIN: u64 = 8 << 20;

/// The limit for the memory of all stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryLimit {
    /// This many bytes.
    Fixed(u64),
    /// Half of the memory that the system allows the process for data. The other half is for requests in flight,
    /// snapshots and the allocator.
    System,
}

impl MemoryLimit {
    /// Returns the current size of the limit. `None`: the system does not report its memory at present.
    #[must_use]
    pub fn bytes(self) -> Option<u64> {
        if let Self::Fixed(bytes) = self {
            return Some(bytes);
        }
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        // A lack of file descriptors or of memory must not hide the lowest bound.
        let has_failed = Cell::new(false);
        let read = |path: &Path| {
            let text = read_to_string(path);
            let is_lasting = |kind| {
                matches!(
                    kind,
                    ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::PermissionDenied
                )
            };
            if text.as_ref().is_err_and(|error| !is_lasting(error.kind())) {
                has_failed.set(true);
            }
            text.ok()
        };
        default_limit(read, cores as u64).filter(|_| !has_failed.get())
    }
}

/// Returns the resident memory of this process. `None`: the system is not Linux.
#[must_use]
pub fn resident_bytes() -> Option<u64> {
    Some(number_after(&read_to_string("/proc/self/status").ok()?, "VmRSS:")? << 10)
}

fn default_limit(read: impl Fn(&Path) -> Option<String>, cores: u64) -> Option<u64> {
    let text = |path: &str| read(Path::new(path)).unwrap_or_default();
    // A sandbox may hide this file.
    let machine = number_after(&text("/proc/meminfo"), "MemTotal:").map(|kib| kib << 10);
    // The constants and tables of a program are at most as large as its code.
    let program_bytes = 2 * (number_after(&text("/proc/self/status"), "VmExe:").unwrap_or(0) << 10);
    let limits = text("/proc/self/limits");
    let of_process = ["Max address space", "Max data size"]
        .into_iter()
        .filter_map(|name| number_after(&limits, name));
    let of_process = of_process
        .map(|bytes| bytes.saturating_sub(program_bytes + MAPPED_BYTES + cores * STACK_BYTES));
    let groups = text("/proc/self/cgroup");
    let of_groups = groups.lines().filter_map(|line| group_limit(line, &read));
    // Version 1 of cgroups spells "unlimited" as a huge number.
    let bounds = of_process.chain(of_groups).chain(machine);
    let lowest = bounds.filter(|bytes| *bytes < 1 << 60).min()?;
    Some((lowest.saturating_sub(EMPTY_BYTES) / 2).max(DEFAULT_BYTES_MIN))
}

/// Returns the lowest limit of a cgroup and its ancestors. A container may have its own cgroup mounted as the root.
fn group_limit(line: &str, read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
    // Each file, with the text before its number.
    let (mount, files) = match controllers {
        // Above `memory.high`, which is `MemoryHigh` of systemd, the process is throttled.
        "" => ("/sys/fs/cgroup", [("memory.max", ""), ("memory.high", "")]),
        // Only the statistics show the limit of an ancestor that is not mounted.
        _ if controllers.split(',').any(|name| name == "memory") => (
            "/sys/fs/cgroup/memory",
            [
                ("memory.limit_in_bytes", ""),
                ("memory.stat", "hierarchical_memory_limit"),
            ],
        ),
        _ => return None,
    };
    let limits = Path::new(group).ancestors().flat_map(|group| {
        files.map(|(file, name)| {
            number_after(&read(&Path::new(mount).join(group).join(file))?, name)
        })
    });
    limits.flatten().min()
}

fn number_after(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: &str = "1073741824\n";
    const HALF: u64 = 480 << 20;

    /// The limit on a machine with 4 GiB and these files.
    fn limit(files: &[(&str, &str)]) -> u64 {
        let files = [files, &[("/proc/meminfo", "MemTotal:   4194304 kB\n")]].concat();
        let read = |path: &Path| {
            Some(
                files
                    .iter()
                    .find(|(name, _)| Path::new(name) == path)?
                    .1
                    .to_owned(),
            )
        };
        default_limit(read, 2).unwrap()
    }

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_counts() {
        let service = [
            ("/proc/self/cgroup", "0::/a.slice/b.service\n"),
            ("/sys/fs/cgroup/a.slice/b.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/a.slice/memory.max", GIB),
        ];
        assert_eq!(limit(&service), HALF);
        let container = [
            ("/proc/self/cgroup", "5:cpu:/x\n4:memory:/docker/1f\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", GIB),
        ];
        assert_eq!(limit(&container), HALF);
    }

    #[test]
    fn throttling_and_the_limit_of_a_hidden_parent_count() {
        let throttled = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/sys/fs/cgroup/memory.max", "2147483648\n"),
            ("/sys/fs/cgroup/memory.high", GIB),
        ];
        assert_eq!(limit(&throttled), HALF);
        let child = [
            ("/proc/self/cgroup", "4:memory:/\n"),
            (
                "/sys/fs/cgroup/memory/memory.stat",
                "rss 4096\nhierarchical_memory_limit 1073741824\n",
            ),
        ];
        assert_eq!(limit(&child), HALF);
    }

    #[test]
    fn code_and_stacks_take_their_part_of_the_address_space() {
        let limits = "Max data size   unlimited   unlimited   bytes\nMax address space   1073741824   unlimited   bytes\n";
        assert_eq!(
            limit(&[
                ("/proc/self/limits", limits),
                ("/proc/self/status", "VmExe:\t16384 kB\n")
            ]),
            430 << 20
        );
    }

    #[test]
    fn without_another_bound_the_machine_counts() {
        let unlimited = [
            ("/proc/self/cgroup", "4:memory:/\n"),
            (
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
        ];
        assert_eq!(limit(&unlimited), 2016 << 20);
    }
}
