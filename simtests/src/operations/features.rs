//! Asks for features that raise the level which the data requires.

use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::levels::LevelHistory;
use crate::node::NodeHandle;
use crate::plan::Feature;
use crate::releases;
use madsim::time::sleep;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::database::{ApplyOptions, Error, MAIN_NAME, ModuleSource, Quotas};
use vivarium_schema::{Code, Databases, Session, TransactionError};
use vivarium_storage::runtime::{now, sometimes};

/// The database of [`Feature::Expiry`], and its schema.
const EXPIRING: &str = "expiring";
const EXPIRING_SCHEMA: &str = "type Lease @collection @ttl(field: \"expiresAt\") { id: ID! expiresAt: DateTime! }";
/// The same for [`Feature::Functions`].
const SCRIPTED: &str = "scripted";
const SCRIPTED_SCHEMA: &str = "type Note @collection @trigger(run: \"changed\") { id: ID! text: String }";
const SCRIPTED_MODULE: &str = "export function changed() {}";
/// The same for [`Feature::TextIndex`].
const INDEXED: &str = "indexed";
const INDEXED_SCHEMA: &str = r#"type Note @collection {
  id: ID! text: String @search number: Int! @autoIncrement @sequence(cycle: true)
  cites: [Note!]! @relation(inverse: "citedBy") citedBy: [Note!]! @relation(inverse: "cites") @access(to: [READ, LINK])
}
type User @collection @account(login: "email", verified: "verifiedAt", pendingSignUps: true) {
  id: ID! email: Email! @unique verifiedAt: DateTime
}"#;
/// A quota that restricts nothing.
const AMPLE: u32 = 1_000_000;
/// How long a node may take to apply a commit that it has acknowledged.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
enum Answer {
    /// With the level that the node's store requires once it has the commit, if that can be read.
    Granted(Option<u8>),
    Refused,
    Unknown,
}

/// Asks one node once. True if the feature was granted.
pub(super) async fn try_to_use(nodes: &Nodes, feature: Feature) -> Result<bool, Violation> {
    let handle = nodes.any().await;
    let answer = handle.run(move |databases| async move { ask(&databases, feature).await }).await;
    note(&format!("{feature:?} through n{}: {answer:?}", handle.number));
    match answer {
        Some(Answer::Granted(Some(stored))) => {
            releases::check(|history| history.grant(feature.level(), stored))?;
            return Ok(true);
        }
        Some(Answer::Granted(None)) => {
            releases::with_history(|history| history.defer_grant(feature.level()));
            return Ok(true);
        }
        Some(Answer::Refused) => sometimes("a feature is refused until all members are upgraded"),
        Some(Answer::Unknown) | None => {}
    }
    Ok(false)
}

/// Returns once the newest features are granted, as they must be when all members have this release.
pub(super) async fn use_newest(nodes: &Nodes) -> Result<(), Violation> {
    // First, because a newer feature raises the level for an older one too.
    judge_deferred(nodes).await?;
    for feature in [Feature::SessionQuota, Feature::Functions, Feature::TextIndex] {
        while !try_to_use(nodes, feature).await? {
            sleep(RETRY_DELAY).await;
        }
        judge_deferred(nodes).await?;
    }
    Ok(())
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

async fn ask(databases: &Databases, feature: Feature) -> Answer {
    // An older release has no such command.
    if releases::of_caller() < feature.level() {
        return Answer::Unknown;
    }
    let admin = Session::admin();
    let quotas = match feature {
        Feature::Quota => Quotas { requests_per_second: Some(AMPLE), ..Quotas::default() },
        Feature::SessionQuota => Quotas { sessions: Some(AMPLE), ..Quotas::default() },
        Feature::Expiry => return declare(databases, feature, (EXPIRING, EXPIRING_SCHEMA), None).await,
        Feature::TextIndex => return declare(databases, feature, (INDEXED, INDEXED_SCHEMA), None).await,
        Feature::Functions => {
            let module = ModuleSource { name: "app.js".to_owned(), text: SCRIPTED_MODULE.to_owned() };
            return declare(databases, feature, (SCRIPTED, SCRIPTED_SCHEMA), Some(module)).await;
        }
    };
    match databases.set_quotas(&admin, MAIN_NAME, move |_| quotas).await {
        Ok(_) => Answer::Granted(stored_level(databases, feature.level()).await),
        Err(TransactionError::Failed(failure)) if failure.code == Code::PreconditionFailed => Answer::Refused,
        Err(_) => Answer::Unknown,
    }
}

/// Applies a schema in a database of its own.
async fn declare(
    databases: &Databases,
    feature: Feature,
    (name, sdl): (&str, &str),
    functions: Option<ModuleSource>,
) -> Answer {
    // It may exist already; any other failure shows below.
    let _ = databases.create(&Session::admin(), name, Quotas::default()).await;
    let Ok(Some(database)) = databases.get(name).await else { return Answer::Unknown };
    match database.apply_schema(sdl, ApplyOptions { functions, ..ApplyOptions::default() }).await {
        Ok(_) => Answer::Granted(stored_level(databases, feature.level()).await),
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
