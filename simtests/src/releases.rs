//! Older releases on simulated machines, and the levels that their stores require.
//!
//! A node of an older release runs today's code and announces a lower feature level. It never raises the level to the floor.

use crate::check::levels::LevelHistory;
use crate::check::{Violation, muted_checkers};
use crate::client::Shared;
use madsim::task::NodeId;
use madsim::time::sleep;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use vivarium_consensus::{FeatureLevel, Node};
use vivarium_storage::Space;
use vivarium_storage::engine::{FORMAT_MAX, REQUIRED_LEVEL_KEY};

/// The level of this release.
pub const CURRENT: u8 = FORMAT_MAX as u8;
/// How often a node's store is looked at.
const WATCH_INTERVAL: Duration = Duration::from_millis(20);

/// Set while a run has releases.
static RELEASES: Mutex<Option<Releases>> = Mutex::new(None);

struct Releases {
    machines: BTreeMap<NodeId, Release>,
    history: LevelHistory,
    shared: Shared,
}

#[derive(Clone, Copy)]
struct Release {
    /// The level of the process that runs, or that ran last.
    running: u8,
    /// The level of its next start.
    installed: u8,
}

fn with<R>(act: impl FnOnce(&mut Releases) -> R) -> Option<R> {
    RELEASES.lock().unwrap_or_else(PoisonError::into_inner).as_mut().map(act)
}

/// From now on, nodes that open report what their stores require. Violations go to `shared`.
pub fn begin(shared: &Shared) {
    FeatureLevel::simulate_releases(|| Some(of_caller()));
    let releases = Releases { machines: BTreeMap::new(), history: LevelHistory::default(), shared: shared.clone() };
    *RELEASES.lock().unwrap_or_else(PoisonError::into_inner) = Some(releases);
}

/// Forgets all releases and observations: another timeline begins.
pub fn end() {
    *RELEASES.lock().unwrap_or_else(PoisonError::into_inner) = None;
}

/// Whether the run has releases.
pub fn are_mixed() -> bool {
    with(|_| ()).is_some()
}

/// Gives a machine a release at once. No other node may have heard of it yet.
pub fn set(machine: NodeId, level: u8) {
    with(|releases| releases.machines.insert(machine, Release { running: level, installed: level }));
}

/// Installs this release for a machine's next start. True if it ran an older one.
pub fn upgrade(machine: NodeId) -> bool {
    with(|releases| releases.machines.get_mut(&machine).map(|release| release.installed = CURRENT));
    of(machine) < CURRENT
}

/// A machine starts what is installed.
pub fn boot(machine: NodeId) {
    with(|releases| releases.machines.get_mut(&machine).map(|release| release.running = release.installed));
}

/// The level of the node whose task calls.
pub fn of_caller() -> u8 {
    of(madsim::plugin::node())
}

/// The level that a machine runs, or ran last.
pub fn of(machine: NodeId) -> u8 {
    with(|releases| releases.machines.get(&machine).map(|release| release.running)).flatten().unwrap_or(CURRENT)
}

/// Lets the checker of levels judge, if the run has releases.
///
/// # Errors
/// Its violation, unless it is muted.
pub fn check(judge: impl FnOnce(&mut LevelHistory) -> Result<(), Violation>) -> Result<(), Violation> {
    muted_checkers::unless_muted(with(|releases| judge(&mut releases.history)).unwrap_or(Ok(()))).map(drop)
}

/// Acts on the history of levels, if the run has releases.
pub fn with_history<R>(act: impl FnOnce(&mut LevelHistory) -> R) -> Option<R> {
    with(|releases| act(&mut releases.history))
}

/// The version of a node's store, and the level that it requires. `None` if it cannot be read now.
pub fn required(node: &Node) -> Option<(u64, u8)> {
    let snapshot = node.store().ok()?.snapshot();
    let cell = snapshot.get_many(Space::Meta, &[REQUIRED_LEVEL_KEY.into()], snapshot.version()).ok()?.pop()?;
    Some((snapshot.version().0, cell.and_then(|cell| cell.value.last().copied()).unwrap_or(0)))
}

/// Reports what a node's store requires, for as long as the run has releases.
pub async fn watch(node: Node) {
    let mut seen = None;
    while let Some(shared) = with(|releases| releases.shared.clone()) {
        let version = node.store().ok().map(|store| store.snapshot().version());
        if std::mem::replace(&mut seen, version) != version
            && let Some((version, level)) = required(&node)
            && let Err(violation) = check(|history| history.observe(version, level))
        {
            shared.report(violation);
        }
        sleep(WATCH_INTERVAL).await;
    }
}
