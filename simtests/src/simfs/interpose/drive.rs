//! The harness's handle of one recorded folder, and the resulting recording.

use super::recorder::Recorder;
use super::registry::with_registry;
use crate::simfs::faults::IoFault;
use crate::simfs::model::{Disk, Ino, Op};
use std::collections::BTreeMap;
use std::path::Path;

/// One recorded folder, from its start to its end. Its number is never reused within a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Drive(u64);

/// What was recorded between [`Drive::start`] and [`Drive::stop`].
#[derive(Clone, Debug)]
pub struct Recording {
    /// The moment at which the recording began.
    pub began: u64,
    /// The disk when the recording began.
    pub before: Disk,
    /// The disk when it ended, or when the power was cut.
    pub after: Disk,
    /// Every operation in between.
    pub ops: Vec<Op>,
    /// The moment of each operation: one count over the disks of all drives.
    pub stamps: Vec<u64>,
    /// True if the power was cut before the recording ended: later changes to the folder were not recorded.
    pub cut: bool,
    /// Faults that fired.
    pub fired: u64,
    /// Calls that the model does not know, below the folder.
    pub escaped: Vec<String>,
}

impl Drive {
    /// Starts recording everything below `root`, whose contents must equal `disk`. `subject` names it in the trace.
    pub fn start(subject: &str, root: &Path, disk: Disk) -> Drive {
        with_registry(|registry| {
            registry.drives += 1;
            let drive = registry.drives;
            registry.recorders.insert(drive, Recorder::new(drive, subject, root.to_owned(), disk));
            Drive(drive)
        })
    }

    /// Ends the recording. `None` when it has ended before.
    pub fn stop(self) -> Option<Recording> {
        let recorder = with_registry(|registry| {
            registry.files.retain(|_, (drive, _)| *drive != self.0);
            registry.recorders.remove(&self.0)
        })?;
        Some(Recording {
            began: recorder.began,
            before: recorder.before,
            after: recorder.disk,
            ops: recorder.ops,
            stamps: recorder.stamps,
            cut: recorder.cut,
            fired: recorder.faults.fired,
            escaped: recorder.escaped,
        })
    }

    fn with<R>(self, act: impl FnOnce(&mut Recorder) -> R) -> Option<R> {
        with_registry(|registry| registry.recorders.get_mut(&self.0).map(act))
    }

    /// Cuts the power now: nothing after this moment reaches the record.
    pub fn cut(self) {
        self.with(Recorder::cut_now);
    }

    /// Cuts the power right after the `changes`-th operation from now.
    pub fn cut_after(self, changes: u64) {
        let changes = usize::try_from(changes).unwrap_or(usize::MAX);
        self.with(|recorder| recorder.cut_at = Some(recorder.ops.len().saturating_add(changes)));
    }

    /// Sets a callback for the moment of a cut. It must not touch any drive.
    pub fn when_cut(self, act: impl FnOnce() + Send + 'static) {
        self.with(|recorder| recorder.on_cut = Some(Box::new(act)));
    }

    /// Cancels a cut that has not fired yet.
    pub fn cancel_cut(self) {
        self.with(|recorder| recorder.cut_at = None);
    }

    /// True when the power is cut, or the recording has ended.
    pub fn is_cut(self) -> bool {
        self.with(|recorder| recorder.cut).unwrap_or(true)
    }

    /// Arms a fault.
    pub fn arm(self, fault: IoFault) {
        self.with(|recorder| recorder.faults.arm(fault));
    }

    /// Marks the drive as damaged, so errors are expected.
    pub fn expect_errors(self) {
        self.with(|recorder| recorder.faults.was_armed = true);
    }

    /// Cancels all faults that have not fired, and the space limit.
    pub fn disarm(self) {
        self.with(|recorder| recorder.faults.disarm());
    }

    /// Limits the space of all files to their current size plus `bytes_more`.
    pub fn limit_space(self, bytes_more: u64) {
        self.with(|recorder| recorder.limit_space(bytes_more));
    }

    /// Limits the open files to those that are open now and `files_more` others.
    pub fn limit_files(self, files_more: u64) {
        let (open, ..) = self.open_files();
        self.expect_errors();
        self.with(|recorder| recorder.faults.open_files_max = Some(files_more.saturating_add(open as u64)));
    }

    /// True when faults were armed or the space was limited since it started: errors are then to be expected.
    pub fn expects_errors(self) -> bool {
        self.with(|recorder| recorder.faults.was_armed).unwrap_or(false)
    }

    /// The operations from the `seen`-th on.
    pub fn ops_since(self, seen: usize) -> Vec<Op> {
        self.with(|recorder| recorder.ops.get(seen..).unwrap_or_default().to_vec()).unwrap_or_default()
    }

    /// How many faults fired.
    pub fn fired(self) -> u64 {
        self.with(|recorder| recorder.faults.fired).unwrap_or(0)
    }

    /// The number of open files, how many of them are unlinked, and the most handles of any one. Folders do not count:
    /// the C library closes those of a directory stream internally.
    pub fn open_files(self) -> (usize, usize, usize) {
        with_registry(|registry| {
            let mut handles: BTreeMap<Ino, usize> = BTreeMap::new();
            let Some(Recorder { disk, .. }) = registry.recorders.get(&self.0) else { return (0, 0, 0) };
            let files = registry.files.values().filter(|(drive, ino)| *drive == self.0 && !disk.is_folder(*ino));
            for (_, ino) in files {
                *handles.entry(*ino).or_default() += 1;
            }
            let is_nameless = |ino: &Ino| disk.path(*ino).is_empty();
            let nameless = handles.iter().filter(|(ino, _)| is_nameless(ino)).map(|(_, count)| count).sum();
            (handles.values().sum(), nameless, handles.values().max().copied().unwrap_or(0))
        })
    }

    /// How many fsyncs failed.
    pub fn failed_syncs(self) -> usize {
        let failed =
            |recorder: &mut Recorder| recorder.ops.iter().filter(|op| matches!(op, Op::SyncFailed { .. })).count();
        self.with(failed).unwrap_or(0)
    }

    /// The number of log and store files with a failed fsync.
    pub fn failed_critical_syncs(self) -> usize {
        self.with(|recorder| recorder.failed_critical_syncs()).unwrap_or(0)
    }

    /// Where a file is now; empty when it has no name.
    pub fn path(self, ino: Ino) -> String {
        self.with(|recorder| recorder.disk.path(ino)).unwrap_or_default()
    }

    /// What a file at the root holds now; empty when there is none.
    pub fn root_file(self, name: &str) -> Vec<u8> {
        self.with(|recorder| recorder.disk.root_file(name)).unwrap_or_default()
    }

    /// The disk as it is now, and the calls so far that the model does not know.
    pub fn snapshot(self) -> (Disk, Vec<String>) {
        self.with(|recorder| (recorder.disk.clone(), recorder.escaped.clone())).unwrap_or_default()
    }
}
