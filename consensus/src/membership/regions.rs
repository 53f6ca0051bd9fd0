//! Changes the row of regions: each node records its own, and an operator the preferred ones.

use super::{raise_to_floor, read_table};
use crate::running_node::RunningNode;
use crate::shards::Regions;
use crate::state_machine::MemberTable;
use crate::transaction::{CommitOptions, Consistency, Transaction};
use crate::{Error, Result};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::Space;
use vivarium_storage::runtime::{Instant, now};

/// How long recording a node's region may take. A failed attempt is repeated.
const RECORD_TIME_MAX: Duration = Duration::from_secs(5);

/// Records the region of this node if it has changed.
///
/// # Errors
/// `Refused` while a member is below the floor of feature levels; transaction errors.
pub(crate) async fn record_region(node: &Arc<RunningNode>) -> Result<()> {
    let id = node.identity.node;
    if node.address_book.regions().of(id) == node.region {
        return Ok(());
    }
    let record = |regions: &mut Regions| {
        regions.members.insert(id, node.region.clone());
        Ok(())
    };
    update(node, now() + RECORD_TIME_MAX, &record).await
}

/// See [`crate::Node::prefer_regions`].
pub(crate) async fn prefer_regions(node: &Arc<RunningNode>, preferred: &[String], deadline: Instant) -> Result<()> {
    if !preferred.is_empty() {
        record_region(node).await?;
    }
    let prefer = |regions: &mut Regions| {
        check_names(regions, preferred)?;
        regions.preferred = preferred.to_vec();
        Ok(())
    };
    update(node, deadline, &prefer).await
}

fn check_names(regions: &Regions, preferred: &[String]) -> Result<()> {
    let known: BTreeSet<&str> = regions.members.values().map(String::as_str).collect();
    for (position, name) in preferred.iter().enumerate() {
        let reason = if preferred[..position].contains(name) {
            format!("the region {name:?} is listed twice")
        } else if known.is_empty() {
            "no node has a region: start the nodes with --region first".to_owned()
        } else if !known.contains(name.as_str()) {
            format!(
                "no node is in the region {name:?}; the regions are {}",
                Vec::from_iter(known.iter().copied()).join(", ")
            )
        } else {
            continue;
        };
        return Err(Error::Refused(reason));
    }
    Ok(())
}

/// Changes the row, with retries, and drops the removed members from it. `change` must be idempotent.
async fn update(
    node: &Arc<RunningNode>,
    deadline: Instant,
    change: &(dyn Fn(&mut Regions) -> Result<()> + Sync),
) -> Result<()> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let (before, member_table) = (transaction.regions()?, read_table(&mut transaction).await?);
        let mut regions = before.clone();
        prune(&mut regions, &member_table);
        change(&mut regions)?;
        prune(&mut regions, &member_table);
        if regions == before {
            return Ok(());
        }
        // This runs before the node serves requests.
        raise_to_floor(node, &mut transaction).await?;
        transaction.put(Space::Meta, Regions::KEY.into(), regions.encode());
        match transaction.commit(CommitOptions::default(), deadline).await {
            // Reading the row again resolves an unknown outcome.
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            committed => return committed.map(drop),
        }
    }
}

fn prune(regions: &mut Regions, member_table: &MemberTable) {
    regions.members.retain(|id, region| !region.is_empty() && !member_table.is_removed(*id));
}
