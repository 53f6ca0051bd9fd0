//! The transactions that change the member table: admit, replace, move and remove a member.

use crate::progress::RETRY_WITHOUT_LEADER;
use crate::running_node::RunningNode;
use crate::state_machine::{FeatureLevel, JoinId, MemberRecord, MemberTable, PriorJoin, member_key, member_scan};
use crate::transaction::{CommitOptions, Consistency, Transaction};
use crate::{Error, Result};
use std::sync::Arc;
use vivarium_storage::Space;
use vivarium_storage::runtime::{Instant, mutant, sometimes};

/// A host name has at most 253 bytes; a port follows.
const ADDRESS_BYTES_MAX: usize = 260;
/// The stop reason of a removed node. Peers compare this text, so it is part of the protocol.
pub const REMOVED: &str = "this node was removed from its cluster";
/// The maximum cluster size. Every node logs every entry, and is connected to every other node.
pub const NODES_MAX: usize = 48;

/// Assigns an id to a joining node. A retry with the same join id gets the same node id.
///
/// # Errors
/// `Refused` if the cluster is full or the node was removed; transaction errors.
pub(crate) async fn admit_member(
    node: &Arc<RunningNode>,
    join_id: JoinId,
    address: &str,
    level: FeatureLevel,
    deadline: Instant,
) -> Result<u64> {
    check_address(address)?;
    change(node, Some(level), deadline, |member_table| match member_table.prior_join(join_id, address) {
        Some(PriorJoin::Removed(id)) => {
            Err(Error::Refused(format!("node {id} was removed from this cluster; join with a new, empty directory")))
        }
        Some(PriorJoin::Known(id, rows)) => Ok((id, rows)),
        None if member_table.present().count() >= NODES_MAX => {
            Err(Error::Refused(format!("the cluster has {NODES_MAX} nodes, which is the most; remove one first")))
        }
        None => {
            let id = member_table.next_id();
            Ok((id, vec![(id, MemberRecord::new(join_id, address))]))
        }
    })
    .await
}

/// Assigns a new id to a node that lost its log, and marks the old id removed in the same commit. Idempotent per join
/// id.
///
/// # Errors
/// `Refused` if the node or its replacement was removed; transaction errors.
pub(crate) async fn replace_member(
    node: &Arc<RunningNode>,
    old: u64,
    join_id: JoinId,
    address: &str,
    level: FeatureLevel,
    deadline: Instant,
) -> Result<u64> {
    check_address(address)?;
    change(node, Some(level), deadline, |member_table| {
        match (member_table.prior_join(join_id, address), member_table.get(old)) {
            (Some(PriorJoin::Removed(_)), _) => Err(Error::Refused(REMOVED.into())),
            (Some(PriorJoin::Known(id, rows)), _) => Ok((id, rows)),
            (None, None) => Err(Error::Refused(format!("the cluster has no node {old}"))),
            (None, Some(row)) if row.removed => Err(Error::Refused(REMOVED.into())),
            (None, Some(row)) => {
                let id = member_table.next_id();
                let new = MemberRecord { replaces: Some(old), ..MemberRecord::new(join_id, address) };
                Ok((id, vec![(old, MemberRecord { removed: true, ..row.clone() }), (id, new)]))
            }
        }
    })
    .await
}

fn check_address(address: &str) -> Result<()> {
    if address.is_empty()
        || address.len() > ADDRESS_BYTES_MAX
        || address.chars().any(|character| !character.is_ascii_graphic())
    {
        return Err(Error::Refused(format!(
            "{address:?} is not an address: specify the host:port at which the other nodes reach the node"
        )));
    }
    Ok(())
}

/// Fails if a node is marked removed and has left the Raft configuration. Removal is final, so any node that has
/// applied it may report it. That is necessary, because the removed node may never reach a leader again.
///
/// # Errors
/// `Refused`.
pub(crate) fn check_not_removed(node: &RunningNode, id: u64) -> Result<()> {
    match node.address_book.member_table().get(id) {
        Some(row) if !row.belongs(node.raft_status.load().has(id)) => Err(Error::Refused(REMOVED.into())),
        _ => Ok(()),
    }
}

/// Records the current address of a node.
///
/// # Errors
/// `Refused` if it was removed; transaction errors.
pub(crate) async fn update_address(node: &Arc<RunningNode>, id: u64, address: &str, deadline: Instant) -> Result<()> {
    check_not_removed(node, id)?;
    let announced = change(node, None, deadline, |member_table| match member_table.get(id) {
        // Its vote may be needed until it has left the configuration, even to commit that change.
        Some(row) if row.removed && node.raft_status.load().has(id) => {
            Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER })
        }
        Some(row) if row.removed => Err(Error::Refused(REMOVED.into())),
        Some(row) if row.address == address => Ok((id, Vec::new())),
        Some(row) => Ok((id, vec![(id, MemberRecord { address: address.into(), ..row.clone() })])),
        None => Ok((id, vec![(id, MemberRecord::new(JoinId::default(), address))])),
    });
    announced.await.map(|_| ())
}

/// Marks a member as removed.
///
/// # Errors
/// `Refused` if there is no such node, or it has the last copy of a shard; transaction errors.
pub(crate) async fn mark_removed(node: &Arc<RunningNode>, id: u64, deadline: Instant) -> Result<()> {
    let removed = change(node, None, deadline, |member_table| match member_table.get(id) {
        None => Err(Error::Refused(format!("the cluster has no node {id}"))),
        Some(row) if row.removed => Ok((id, Vec::new())),
        // The leader's check may have missed a concurrent removal.
        Some(_) if member_table.present().count() == 1 => {
            Err(Error::Refused(format!("node {id} is the only one that stays in its cluster and cannot be removed")))
        }
        Some(row) => Ok((id, vec![(id, MemberRecord { removed: true, ..row.clone() })])),
    });
    removed.await.map(|_| ())
}

/// Runs a read-modify-write transaction on the member table, retrying on conflict. `new_member_level` is recorded for
/// the node that `decide` returns.
async fn change(
    node: &Arc<RunningNode>,
    new_member_level: Option<FeatureLevel>,
    deadline: Instant,
    decide: impl Fn(&MemberTable) -> Result<(u64, Vec<(u64, MemberRecord)>)>,
) -> Result<u64> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let member_table = read_table(&mut transaction).await?;
        let (id, rows) = decide(&member_table)?;
        if rows.is_empty() {
            return Ok(id);
        }
        for (changed, row) in rows {
            if row.removed {
                check_dispensable(node, &mut transaction, changed).await?;
            }
            transaction.put(Space::Meta, member_key(changed), row.encode());
        }
        if let Some(level) = new_member_level {
            // A planted bug: an older release joins a cluster whose data it would misread.
            if level < transaction.required_level()? && !mutant("join-ignores-required-level") {
                sometimes("a node of an older release is not admitted");
                let reason =
                    "the cluster holds data that this release would misread; join with the release of its members";
                return Err(Error::Refused(reason.into()));
            }
            transaction.put(Space::Meta, FeatureLevel::key(id), level.encode());
            // The founder never joined, so its level is first recorded here.
            transaction.put(Space::Meta, FeatureLevel::key(node.identity.node), FeatureLevel::running().encode());
        }
        match transaction.commit(CommitOptions::default(), deadline).await {
            Ok(_) => return Ok(id),
            // Reading the table again resolves an unknown outcome.
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            Err(error) => return Err(error),
        }
    }
}

/// Fails unless every shard of a member has another replica that is up to date.
async fn check_dispensable(node: &RunningNode, transaction: &mut Transaction, id: u64) -> Result<()> {
    let Some(map) = transaction.shard_map()? else { return Ok(()) };
    if map.members.iter().all(|(other, member)| *other == id || member.is_leaving) {
        return Err(Error::Refused(format!("no node would stay to take the shards of node {id}")));
    }
    let unserved = node.shards.unserved(map.assignment(id).holds, transaction.index(), id).await?;
    if unserved.is_empty() {
        return Ok(());
    }
    sometimes("a node is not removed, because it has the last copy of a shard");
    Err(Error::Refused(format!(
        "no node but node {id} is known to have {unserved}: bring it or another replica back, or restore a backup"
    )))
}

pub(crate) async fn read_table(transaction: &mut Transaction) -> Result<MemberTable> {
    let rows = transaction.scan_many(Space::Meta, &[member_scan()]).await?;
    let mut member_table = MemberTable::default();
    for (key, cell) in rows.into_iter().flatten() {
        member_table.add(&key, &cell.value)?;
    }
    Ok(member_table)
}
