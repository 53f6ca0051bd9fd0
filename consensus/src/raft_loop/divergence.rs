//! Stops a node whose history has diverged from its cluster's, with advice for the operator.

use super::replica::{FatalError, ReplicaContext};
use crate::raft::{Divergence, Group, Message};
use vivarium_storage::runtime::{mutant, sometimes};

/// Checks a message for a contradiction with local state.
pub(super) fn find(group: &Group, message: &Message, context: &ReplicaContext) -> Option<Divergence> {
    // A planted bug: a node restored from an older copy takes part as if it had lost nothing.
    if mutant("restored-node-keeps-its-id") {
        return None;
    }
    let has_applied_all = || context.progress.is_sole_leader() || context.progress.applied() >= group.last_index();
    let knows = |peer| context.address_book.member_table().get(peer).is_some() || !has_applied_all();
    group.unknown_peer(message, knows).or_else(|| group.divergence(message))
}

/// The reason to stop. A node that lost acknowledged entries is marked for replacement; a node that has entries which
/// its leader lacks keeps its data.
pub(super) fn stop_reason(divergence: Divergence, own: u64, context: &ReplicaContext) -> FatalError {
    sometimes("a node learns that its past is not that of its cluster");
    match divergence {
        Divergence::LostEntries { last, acknowledged } => {
            let next = match context.address_book.begin_replacement(context.runtime.document_id().0) {
                Ok(true) => {
                    "Start it again: it then starts empty, under a new number, and fetches everything from the others"
                        .to_owned()
                }
                Ok(false) => format!(
                    "The directory knows of no other node that could replace what is missing: run `vivarium cluster \
                     remove {own}` where the cluster is served, and let a new, empty directory join; keep this one if \
                     it took writes"
                ),
                Err(error) => format!("It cannot be marked for replacement: {error}"),
            };
            format!(
                "node {own} had acknowledged the log up to entry {acknowledged}, and its data directory ends at entry \
                 {last}, so an older copy of the directory must have been put in its place. {next}"
            )
        }
        Divergence::ConflictingEntry { leader, index } => {
            format!(
                "entry {index} of the log is committed here, and the leader, node {leader}, has another one in its \
                 place, so an older copy of some node's data directory must have been put in its place. Acknowledged \
                 writes may be in this directory alone: keep it. To read them, run `vivarium backup --data DIR --out \
                 FILE` on it, then `vivarium restore FILE --data NEW`, and serve the new directory by itself. The \
                 cluster continues without them: run `vivarium cluster remove {own}`, and let a new directory join"
            )
        }
        Divergence::UnknownPeer { peer } => format!(
            "node {peer} is of the same cluster, and the data directory of node {own} knows of no other node, so an \
             older copy of the directory, or an empty one, must have been put in its place. Is a disk not mounted? \
             Otherwise run `vivarium cluster remove {own}` where node {peer} is served, and let a new, empty directory \
             join; keep this one if it took writes"
        ),
    }
}
