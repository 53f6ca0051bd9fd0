//! The transactions that change the member table: admit, replace, move and remove a member.

use crate::progress::RETRY_WITHOUT_LEADER;
use crate::running_node::RunningNode;
use crate::state_machine::{FeatureLevel, JoinId, MemberRecord, MemberTable, PriorJoin, member_key, member_scan};
use crate::transaction::{CommitOptions, Consistency, Transaction};
use crate::{Error, Result};
use std::sync::Arc;
use vivarium_storage::Space;
use vivarium_storage::runtime::Instant;

/// A host name has at most 253 bytes; a port follows.
const ADDRESS_BYTES_MAX: usize = 260;
/// What a node is told, or finds out, that was removed.
pub(crate) const REMOVED: &str = "this node was removed from its cluster";
/// Nodes of a cluster. Every commit waits for a majority of them.
pub const NODES_MAX: usize = 7;

/// Gives a node its number, the one that it got before when it asks again.
///
/// # Errors
/// `Refused` when the cluster is full or the node was told to go; those of a transaction.
pub(crate) async fn admit_member(
    node: &Arc<RunningNode>,
    join_id: JoinId,
    address: &str,
    level: FeatureLevel,
    deadline: Instant,
) -> Result<u64> {
    check_address(address)?;
    change(node, Some(level), deadline, |member_table| match member_table.prior_join(join_id, address) {
        Some(PriorJoin::Removed(number)) => {
            Err(Error::Refused(format!("node {number} was removed from this cluster; join with a new, empty folder")))
        }
        Some(PriorJoin::Known(number, rows)) => Ok((number, rows)),
        None if member_table.present().count() >= NODES_MAX => {
            Err(Error::Refused(format!("the cluster has {NODES_MAX} nodes, which is the most; remove one first")))
        }
        None => {
            let number = member_table.next_id();
            Ok((number, vec![(number, MemberRecord::new(join_id, address))]))
        }
    })
    .await
}

/// Gives a node that lost its log another number, the one that it got before when it asks again. In the same commit the
/// old one is told to go.
///
/// # Errors
/// `Refused` when the node, or the one that took its place, was told to go; those of a transaction.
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
            (Some(PriorJoin::Known(number, rows)), _) => Ok((number, rows)),
            (None, None) => Err(Error::Refused(format!("the cluster has no node {old}"))),
            (None, Some(row)) if row.removed => Err(Error::Refused(REMOVED.into())),
            (None, Some(row)) => {
                let number = member_table.next_id();
                let new = MemberRecord { replaces: Some(old), ..MemberRecord::new(join_id, address) };
                Ok((number, vec![(old, MemberRecord { removed: true, ..row.clone() }), (number, new)]))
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
        return Err(Error::Refused(format!("{address:?} is no address: give host:port, as the others reach the node")));
    }
    Ok(())
}

/// Fails when a node, this one or another, was removed and the group does without it. As that is final, every node that
/// has applied it may say so. It must: perhaps nobody leads who could, or will while anybody is there who can be asked.
///
/// # Errors
/// `Refused`.
pub(crate) fn check_not_removed(node: &RunningNode, number: u64) -> Result<()> {
    match node.address_book.member_table().get(number) {
        Some(row) if !row.belongs(node.raft_status.load().has(number)) => Err(Error::Refused(REMOVED.into())),
        _ => Ok(()),
    }
}

/// Says where a node is reached now.
///
/// # Errors
/// `Refused` when it was told to go; those of a transaction.
pub(crate) async fn update_address(
    node: &Arc<RunningNode>,
    number: u64,
    address: &str,
    deadline: Instant,
) -> Result<()> {
    check_not_removed(node, number)?;
    let announced = change(node, None, deadline, |member_table| match member_table.get(number) {
        // Until the group does without it, its vote may be needed: also for that.
        Some(row) if row.removed && node.raft_status.load().has(number) => {
            Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER })
        }
        Some(row) if row.removed => Err(Error::Refused(REMOVED.into())),
        Some(row) if row.address == address => Ok((number, Vec::new())),
        Some(row) => Ok((number, vec![(number, MemberRecord { address: address.into(), ..row.clone() })])),
        None => Ok((number, vec![(number, MemberRecord::new(JoinId::default(), address))])),
    });
    announced.await.map(|_| ())
}

/// Tells a node to go.
///
/// # Errors
/// `Refused` when there is no such node; those of a transaction.
pub(crate) async fn mark_removed(node: &Arc<RunningNode>, number: u64, deadline: Instant) -> Result<()> {
    let removed = change(node, None, deadline, |member_table| match member_table.get(number) {
        None => Err(Error::Refused(format!("the cluster has no node {number}"))),
        Some(row) if row.removed => Ok((number, Vec::new())),
        // Whoever was asked about it may not have known yet who else is to go.
        Some(_) if member_table.present().count() == 1 => Err(Error::Refused(format!(
            "node {number} is the only one that stays in its cluster and cannot be removed"
        ))),
        Some(row) => Ok((number, vec![(number, MemberRecord { removed: true, ..row.clone() })])),
    });
    removed.await.map(|_| ())
}

/// Reads the directory, decides, and writes what is to be written, again and again while others do the same.
async fn change(
    node: &Arc<RunningNode>,
    new_member_level: Option<FeatureLevel>,
    deadline: Instant,
    decide: impl Fn(&MemberTable) -> Result<(u64, Vec<(u64, MemberRecord)>)>,
) -> Result<u64> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let member_table = read_table(&mut transaction).await?;
        let (number, rows) = decide(&member_table)?;
        if rows.is_empty() {
            return Ok(number);
        }
        for (changed, row) in rows {
            transaction.put(Space::Meta, member_key(changed), row.encode());
        }
        if let Some(level) = new_member_level {
            transaction.put(Space::Meta, FeatureLevel::key(number), level.encode());
            // The founder never joined, so its level is first recorded here.
            transaction.put(Space::Meta, FeatureLevel::key(node.identity.node), FeatureLevel::CURRENT.encode());
        }
        match transaction.commit(CommitOptions::default(), deadline).await {
            Ok(_) => return Ok(number),
            // Whether an unknown commit is there shows when the directory is read again.
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            Err(error) => return Err(error),
        }
    }
}

async fn read_table(transaction: &mut Transaction) -> Result<MemberTable> {
    let rows = transaction.scan_many(Space::Meta, &[member_scan()]).await?;
    let mut member_table = MemberTable::default();
    for (key, cell) in rows.into_iter().flatten() {
        member_table.add(&key, &cell.value)?;
    }
    Ok(member_table)
}
