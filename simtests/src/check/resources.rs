//! Leak check: an idle node holds few tasks, open files and snapshots, and its queues are
//! nearly empty.
//!
//! Checked once the clients have finished and the cluster is idle, so that no request holds resources.

use super::Violation;
use vivarium_consensus::QueueDepths;

/// Tasks of an idle member with only the database `main`, the harness's own included.
const NODE_TASKS: usize = 25;
/// The four background tasks of each further database, and the lane of its calls.
const TASKS_PER_DATABASE: usize = 5;
/// Tasks that end by themselves, such as the timer of a cache or the probe of an expiry.
const PASSING_TASKS_MAX: usize = 3;
/// One task for each of the two connections to a peer, and for each of the two from it.
const TASKS_PER_PEER: usize = 4;
/// Open but unlinked files, such as compacted tables that a snapshot still reads: none was measured.
const NAMELESS_FILES_MAX: usize = 2;
/// Handles of one file: one was measured.
const HANDLES_MAX: usize = 4;
/// Snapshots: one is the newest, others are what checkpoints are sent from.
const SNAPSHOTS_MAX: usize = 4;
/// Items in each queue: an idle cluster still exchanges heartbeats, so a message may be in flight.
const WAITING_MAX: usize = 2;
/// Bytes in each queue of bytes: an entry that moves the watermark, or some heartbeats.
const WAITING_BYTES_MAX: usize = 4096;

/// What a node holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResourceCount {
    /// Tasks.
    pub tasks: usize,
    /// Open databases other than `main`.
    pub further_databases: usize,
    /// Open files.
    pub files: usize,
    /// Open files that have been unlinked.
    pub nameless_files: usize,
    /// Handles of the file that has most.
    pub handles: usize,
    /// Snapshots of the store.
    pub snapshots: usize,
    /// The depths of its queues.
    pub queues: QueueDepths,
}

/// The counts that only the node itself can give.
#[derive(Clone, Copy, Debug)]
pub struct Held {
    /// Snapshots of the store.
    pub snapshots: usize,
    /// Open databases other than `main`.
    pub further_databases: usize,
}

/// Checks that an idle node with that many peers holds no more resources than it needs.
///
/// # Errors
/// The resource that exceeds its limit.
pub fn check(node: &str, peers: usize, resources: &ResourceCount) -> Result<(), Violation> {
    let QueueDepths { requests, readers, commits, waiting, unapplied_bytes, unsent_bytes } = resources.queues;
    let needed_tasks = NODE_TASKS + TASKS_PER_DATABASE * resources.further_databases + TASKS_PER_PEER * peers;
    let limits = [
        ("tasks", resources.tasks, needed_tasks + PASSING_TASKS_MAX),
        ("nameless-files", resources.nameless_files, NAMELESS_FILES_MAX),
        ("handles", resources.handles, HANDLES_MAX),
        ("snapshots", resources.snapshots, SNAPSHOTS_MAX),
        ("requests", requests, WAITING_MAX),
        ("readers", readers, WAITING_MAX),
        ("commits", commits, WAITING_MAX),
        ("waiting", waiting, WAITING_MAX),
        ("unapplied-bytes", unapplied_bytes, WAITING_BYTES_MAX),
        ("unsent-bytes", unsent_bytes, WAITING_BYTES_MAX),
    ];
    match limits.into_iter().find(|(_, count, most)| count > most) {
        Some((class, count, most)) => {
            let detail = format!("{node} at rest holds {count} {class}, at most {most} are expected: {resources:?}");
            Err(Violation::new("resources", class, detail))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_leak_is_named() {
        let fine = ResourceCount {
            tasks: 12,
            further_databases: 0,
            files: 9,
            nameless_files: 1,
            handles: 2,
            snapshots: 1,
            queues: QueueDepths::default(),
        };
        assert_eq!(check("n1", 2, &fine), Ok(()));
        let class = |resources: ResourceCount| check("n1", 2, &resources).unwrap_err().class;
        assert_eq!(class(ResourceCount { tasks: NODE_TASKS + 12, ..fine }), "tasks");
        assert_eq!(check("n1", 6, &ResourceCount { tasks: NODE_TASKS + 12, ..fine }), Ok(()));
        assert_eq!(check("n1", 2, &ResourceCount { tasks: NODE_TASKS + 12, further_databases: 1, ..fine }), Ok(()));
        assert_eq!(class(ResourceCount { nameless_files: 9, ..fine }), "nameless-files");
        assert_eq!(class(ResourceCount { handles: 50, ..fine }), "handles");
        assert_eq!(class(ResourceCount { snapshots: 9, ..fine }), "snapshots");
        let with = |queues| class(ResourceCount { queues, ..fine });
        assert_eq!(with(QueueDepths { requests: 9, ..QueueDepths::default() }), "requests");
        assert_eq!(with(QueueDepths { readers: 9, ..QueueDepths::default() }), "readers");
        assert_eq!(with(QueueDepths { commits: 9, ..QueueDepths::default() }), "commits");
        assert_eq!(with(QueueDepths { waiting: 9, ..QueueDepths::default() }), "waiting");
        assert_eq!(with(QueueDepths { unapplied_bytes: 9999, ..QueueDepths::default() }), "unapplied-bytes");
        assert_eq!(with(QueueDepths { unsent_bytes: 9999, ..QueueDepths::default() }), "unsent-bytes");
    }
}
