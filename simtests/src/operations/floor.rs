//! Raises the level that the data requires to the floor, as a server does before it serves.

use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::levels::LevelHistory;
use crate::node::NodeHandle;
use crate::releases;
use madsim::time::sleep;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, FeatureLevel};
use vivarium_schema::Databases;
use vivarium_storage::runtime::{now, sometimes};

const FLOOR: u8 = FeatureLevel::FLOOR.0;
/// How long a node may take to commit, or to apply a commit that it has acknowledged.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
enum Answer {
    /// With the level that the node's store requires once it has the commit, if that can be read.
    Granted(Option<u8>),
    Refused,
    Unknown,
}

/// Asks one node once. True if the level was raised, now or earlier.
pub(super) async fn try_to_require(nodes: &Nodes) -> Result<bool, Violation> {
    let handle = nodes.any().await;
    let answer = handle.run(move |databases| async move { ask(&databases).await }).await;
    note(&format!("the floor through n{}: {answer:?}", handle.number));
    match answer {
        Some(Answer::Granted(Some(stored))) => {
            releases::check(|history| history.grant(FLOOR, stored))?;
            return Ok(true);
        }
        Some(Answer::Granted(None)) => {
            releases::with_history(|history| history.defer_grant(FLOOR));
            return Ok(true);
        }
        Some(Answer::Refused) => sometimes("the floor is refused until all members are upgraded"),
        Some(Answer::Unknown) | None => {}
    }
    Ok(false)
}

/// Returns once the level is raised, as it must be when all members have this release.
pub(super) async fn require(nodes: &Nodes) -> Result<(), Violation> {
    // First, because another attempt would raise a level that an earlier one has not.
    judge_deferred(nodes).await?;
    while !try_to_require(nodes).await? {
        sleep(RETRY_DELAY).await;
    }
    judge_deferred(nodes).await
}

/// Judges the grants of nodes that could not be read, by a node of the healed cluster.
async fn judge_deferred(nodes: &Nodes) -> Result<(), Violation> {
    let Some(level) = releases::with_history(LevelHistory::take_deferred).flatten() else { return Ok(()) };
    let read = async |handle: NodeHandle| {
        handle.run(move |databases| async move { stored_level(&databases, level).await }).await.flatten()
    };
    let stored = nodes.insist(read).await;
    releases::check(|history| history.grant(level, stored))
}

async fn ask(databases: &Databases) -> Answer {
    // An older release has no such check.
    if releases::of_caller() < FLOOR {
        return Answer::Unknown;
    }
    match databases.main().node().require_floor(now() + CATCH_UP_TIME_MAX).await {
        Ok(()) => Answer::Granted(stored_level(databases, FLOOR).await),
        Err(Error::Refused(_)) => Answer::Refused,
        Err(_) => Answer::Unknown,
    }
}

/// A node that stops, reopens or lags may acknowledge a commit that it has not applied. So a store that requires
/// too little is judged after a strong read, which brings the commit into it.
async fn stored_level(databases: &Databases, granted: u8) -> Option<u8> {
    let node = databases.main().node();
    let stored = || releases::required(node).map(|(_, level)| level);
    if let Some(level) = stored().filter(|level| *level >= granted) {
        return Some(level);
    }
    let begun = node.begin(Consistency::Strong, now() + CATCH_UP_TIME_MAX).await;
    begun.ok().and_then(|_| stored())
}
