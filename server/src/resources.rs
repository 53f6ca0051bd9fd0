//! Detects the process's file and memory limits and divides them among the components.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::path::Path;
use std::process::Command;
use vivarium_http::config::{MemoryBudgets, Settings};

/// Files for the log, other nodes, imports, exports, and tables that are being written.
const FILES_RESERVED: u64 = 64;
/// The open tables of a store of a few hundred gigabytes.
const STORE_FILES_MAX: u64 = 1024;
/// Assumed when the memory size cannot be detected.
const MEMORY_BYTES_DEFAULT: u64 = 4 << 30;

/// The resources available to the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resources {
    /// Files that may be open at once.
    pub files: u64,
    /// Memory that the process may take.
    pub memory_bytes: u64,
}

/// Each component's share of the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Budgets {
    /// Files of tables that stay open between reads.
    store_files: usize,
    /// Connections of clients.
    connections: usize,
}

impl Resources {
    /// Raises the open-file limit as far as is useful and allowed, and detects the limits that no setting gives.
    pub fn detect(settings: &Settings) -> Resources {
        let wanted = settings.http.connections_max.saturating_add(settings.sql.sockets_max()) as u64 + STORE_FILES_MAX;
        let wanted = (wanted + FILES_RESERVED) * 8 / 7 + 1;
        let memory_bytes = settings.limits.available_memory_bytes.or_else(memory_bytes).unwrap_or(MEMORY_BYTES_DEFAULT);
        Resources { files: raise_files(wanted), memory_bytes }
    }

    /// Caps the settings at the available resources and logs the result.
    pub fn apply_limits(self, settings: &mut Settings) {
        let shares = self.divide(settings);
        let wanted = settings.http.connections_max;
        settings.storage.files_max = shares.store_files;
        settings.http.connections_max = shares.connections;
        let Resources { files, memory_bytes } = self;
        let Budgets { store_files, connections } = shares;
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        let budgets = settings.fit_memory(memory_bytes, cores);
        crate::allocator::fit(memory_bytes.min(budgets.total()));
        if let Some(threads) = crate::allocator::threads_max() {
            vivarium_storage::meter::limit_threads(threads);
        }
        crate::allocator::watch_process(ceiling_bytes(memory_bytes, budgets.total(), self::memory_bytes()));
        let (answers_bytes, long_queries) = (budgets.answers, settings.http.long_queries_max);
        tracing::info!(files, store_files, connections, memory_bytes, answers_bytes, long_queries, "resource limits");
        log_budgets(budgets, memory_bytes);
        if connections < wanted {
            tracing::warn!(
                connections,
                wanted,
                files,
                "connections are limited to fewer than http.connections_max: raise the open file limit (ulimit -n)"
            );
        }
    }

    /// The store gets its files first, because it stops without them; connections get the rest.
    fn divide(self, settings: &Settings) -> Budgets {
        let free = self.files.saturating_sub(FILES_RESERVED + self.files / 8);
        let store = (free * 2 / 5).min(STORE_FILES_MAX);
        let connections = usize::try_from(free - store).unwrap_or(usize::MAX);
        // The SQL port takes at most half, so that HTTP stays reachable.
        let connections = connections - settings.sql.sockets_max().min(connections / 2);
        Budgets {
            store_files: usize::try_from(store).expect("it is bounded above"),
            connections: connections.clamp(1, settings.http.connections_max),
        }
    }
}

/// The memory at which the process is full. Budgets that were set beyond the available memory overrule that setting,
/// since full caches would otherwise keep the process full for good.
fn ceiling_bytes(available_bytes: u64, budgeted_bytes: u64, detected_bytes: Option<u64>) -> u64 {
    if budgeted_bytes <= available_bytes {
        return available_bytes;
    }
    detected_bytes.unwrap_or(0).max(available_bytes)
}

/// Logs the budgets in MiB, and warns if they do not fit.
fn log_budgets(budgets: MemoryBudgets, memory_bytes: u64) {
    let (total_mib, memory_mib) = (budgets.total().div_ceil(1 << 20), memory_bytes >> 20);
    tracing::info!(
        cache = budgets.cache >> 20,
        memtables = budgets.memtables >> 20,
        log_cache = budgets.log_cache >> 20,
        answers = budgets.answers >> 20,
        long_queries = budgets.long_queries >> 20,
        subscriptions = budgets.subscriptions >> 20,
        hashes = budgets.hashes >> 20,
        conflict_window = budgets.conflict_window >> 20,
        total = total_mib,
        "memory budgets in MiB"
    );
    if budgets.total() > memory_bytes {
        tracing::warn!(
            total_mib,
            memory_mib,
            "the memory budgets add up to more than there is, so the system may kill the server under load: lower the \
             settings that raise them, or add memory"
        );
    }
}

/// The limit of open files, after an attempt to make it at least `wanted`.
fn raise_files(wanted: u64) -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let Some(current) = current else { return wanted };
    let set = |files: u64| setrlimit(Resource::Nofile, Rlimit { current: Some(files), maximum }).is_ok();
    raise(current, maximum.map_or(wanted, |maximum| maximum.min(wanted)), set)
}

/// The highest limit up to `wanted` that `set` accepts, which is also the last. macOS reports no maximum, and refuses
/// what is above a limit of its kernel.
fn raise(current: u64, wanted: u64, mut set: impl FnMut(u64) -> bool) -> u64 {
    if wanted <= current || set(wanted) {
        return wanted.max(current);
    }
    let (mut accepted, mut refused) = (current, wanted);
    while refused - accepted > 1 {
        let middle = accepted.midpoint(refused);
        if set(middle) { accepted = middle } else { refused = middle }
    }
    accepted
}

/// The minimum of the machine's memory, the cgroup limits and the process's own limits.
fn memory_bytes() -> Option<u64> {
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    let machine = read(Path::new("/proc/meminfo")).as_deref().and_then(total).or_else(total_by_sysctl);
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let groups = cgroup_files(&groups).into_iter().filter_map(|path| cgroup_limit(&read(Path::new(&path))?));
    let own = [Resource::Data, Resource::As].into_iter().filter_map(|resource| getrlimit(resource).current);
    machine.into_iter().chain(groups).chain(own).min()
}

/// `MemTotal` of `/proc/meminfo`, in bytes.
fn total(meminfo: &str) -> Option<u64> {
    listed_bytes(meminfo, "MemTotal:")
}

/// The size after `label` in a file of `/proc` that lists sizes in kB.
pub fn listed_bytes(file: &str, label: &str) -> Option<u64> {
    let line = file.lines().find_map(|line| line.strip_prefix(label))?;
    line.trim().strip_suffix(" kB")?.parse::<u64>().ok()?.checked_mul(1024)
}

/// The machine's memory on macOS and the BSDs, which have no `/proc`.
fn total_by_sysctl() -> Option<u64> {
    let ask = |(program, name): (&str, &str)| {
        let output = Command::new(program).args(["-n", name]).output().ok()?;
        str::from_utf8(&output.stdout).ok()?.trim().parse().ok()
    };
    [("/usr/sbin/sysctl", "hw.memsize"), ("/sbin/sysctl", "hw.physmem")].into_iter().find_map(ask)
}

/// The limit in one of the [`cgroup_files`]. Only `memory.stat` tells of a group above those that a container sees.
fn cgroup_limit(file: &str) -> Option<u64> {
    let inherited = file.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    inherited.unwrap_or(file).trim().parse().ok()
}

/// The files that may hold a cgroup memory limit, from the process's own group up to the root.
fn cgroup_files(groups: &str) -> Vec<String> {
    let mut files = Vec::new();
    for line in groups.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { continue };
        let (root, names) = match controllers {
            // Above `memory.high`, the kernel stalls the process.
            "" => ("/sys/fs/cgroup", ["memory.max", "memory.high"]),
            controllers if controllers.split(',').any(|one| one == "memory") => {
                ("/sys/fs/cgroup/memory", ["memory.limit_in_bytes", "memory.stat"])
            }
            _ => continue,
        };
        // In a container the group's own path may not be mounted; the root is then the container's group.
        for group in Path::new(path).ancestors() {
            let group = group.display().to_string();
            files.extend(names.map(|name| format!("{root}{}/{name}", group.trim_end_matches('/'))));
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_http::config::ServeFlags;

    #[test]
    fn files_are_divided_with_the_store_first() {
        let settings = Settings::resolve(ServeFlags::default(), "data").unwrap();
        let shares = |files| {
            let shares = Resources { files, memory_bytes: 1 << 30 }.divide(&settings);
            assert!(files < 100 || (shares.store_files + shares.connections) as u64 + FILES_RESERVED <= files);
            (shares.store_files, shares.connections)
        };
        assert_eq!(shares(256), (64, 96));
        assert_eq!(shares(1024), (332, 500));
        assert_eq!(shares(1 << 20), (1024, 20_000));
        assert_eq!(shares(20), (0, 1));
    }

    #[test]
    fn the_file_limit_rises_as_far_as_the_system_accepts() {
        for (wanted, expected) in [(100, 256), (9_000, 9_000), (24_000, 10_240)] {
            let mut limit = 256;
            let set = |files: u64| {
                limit = if files <= 10_240 { files } else { limit };
                limit == files
            };
            assert_eq!(raise(256, wanted, set), expected);
            assert_eq!(limit, expected);
        }
    }

    #[test]
    fn the_requested_file_limit_allows_all_connections() {
        let settings = Settings::resolve(ServeFlags::default(), "data").unwrap();
        let wanted = (settings.http.connections_max as u64 + STORE_FILES_MAX + FILES_RESERVED) * 8 / 7 + 1;
        let shares = Resources { files: wanted, memory_bytes: 0 }.divide(&settings);
        assert_eq!(shares.connections, settings.http.connections_max);
    }

    #[test]
    fn memory_is_read_as_the_kernel_writes_it() {
        assert_eq!(total("MemTotal:       24603528 kB\nMemFree: 1 kB\n"), Some(24_603_528 * 1024));
        assert_eq!(total("MemFree: 1 kB\n"), None);
        let files = cgroup_files("12:cpu,cpuacct:/x\n4:memory:/docker/a\n0::/system.slice/db.service\n");
        let expected = [
            "/sys/fs/cgroup/memory/docker/a/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/docker/a/memory.stat",
            "/sys/fs/cgroup/memory/docker/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/docker/memory.stat",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/memory.stat",
            "/sys/fs/cgroup/system.slice/db.service/memory.max",
            "/sys/fs/cgroup/system.slice/db.service/memory.high",
            "/sys/fs/cgroup/system.slice/memory.max",
            "/sys/fs/cgroup/system.slice/memory.high",
            "/sys/fs/cgroup/memory.max",
            "/sys/fs/cgroup/memory.high",
        ];
        assert_eq!(files, expected);
        assert!(memory_bytes().is_none_or(|bytes| bytes > 1 << 20));
    }

    #[test]
    fn a_cgroup_has_its_own_limit_or_that_of_a_group_above() {
        assert_eq!(cgroup_limit("268435456\n"), Some(256 << 20));
        assert_eq!(cgroup_limit("max\n"), None);
        let statistics = "cache 0\nhierarchical_memory_limit 536870912\nhierarchical_memsw_limit 1073741824\n";
        assert_eq!(cgroup_limit(statistics), Some(512 << 20));
        assert_eq!(cgroup_limit("cache 0\nrss 4096\n"), None);
    }

    #[test]
    fn larger_budgets_overrule_the_setting_but_not_the_detected_memory() {
        assert_eq!(ceiling_bytes(256, 240, Some(4_096)), 256);
        assert_eq!(ceiling_bytes(256, 700, Some(4_096)), 4_096);
        assert_eq!(ceiling_bytes(256, 700, Some(256)), 256);
    }

    #[test]
    fn the_setting_replaces_the_detected_memory() {
        let mut settings = Settings::resolve(ServeFlags::default(), "data").unwrap();
        for bytes in [300 << 20, 1 << 50] {
            settings.limits.available_memory_bytes = Some(bytes);
            assert_eq!(Resources::detect(&settings).memory_bytes, bytes);
        }
    }
}
