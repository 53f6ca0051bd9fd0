//! What the operating system's scheduler knows of a thread. Only Linux tells, and the simulation has no threads.
//!
//! It reads only `/proc`, and so never waits for a disk.

thread_local! {
    static THREAD_ID: Option<u32> =
        std::fs::read_link("/proc/thread-self").ok().and_then(|path| path.file_name()?.to_str()?.parse().ok());
}

/// The id of the calling thread, if it is known.
pub(crate) fn thread_id() -> Option<u32> {
    if cfg!(madsim) { None } else { THREAD_ID.try_with(|id| *id).ok().flatten() }
}

/// How often a thread of this process has blocked so far. `None` unless it runs now, or waits only for a processor.
pub(crate) fn waits_if_runnable(thread: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/self/task/{thread}/status")).ok()?;
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let is_runnable = field("State:")?.starts_with('R');
    field("voluntary_ctxt_switches:").filter(|_| is_runnable)?.parse().ok()
}
