//! Links of many-to-many relations: written and removed one by one, or hidden all at once by a tombstone.
//!
//! Invariant: a tombstone is written only when every node understands it and no schema change is running.

use super::revision::ENTRY_BYTES;
use super::violation;
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::input_path::InputPath;
use crate::view::{LinkIndexes, TombstoneObstacle, View};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{buggify, mutant};

/// Links of one record above which a tombstone is preferred.
pub(super) const LINKS_EACH_MAX: usize = 1_000;
/// Links that one write removes one by one: each is two keys in one log entry.
const LINKS_MAX: usize = 20_000;

/// Unlinks a record from `remove`, then links it to `add`. Links that are already as requested are not written.
pub(super) async fn update(
    working_set: &mut WorkingSet<'_>,
    indexes: LinkIndexes,
    id: DocumentId,
    remove: &[DocumentId],
    add: &[DocumentId],
) -> Result<(), TransactionError> {
    let database = working_set.database;
    let keys = remove.iter().chain(add).flat_map(|other| indexes.entries(database, id, *other)).collect();
    working_set.load_entries(keys).await?;
    for (others, linked) in [(remove, false), (add, true)] {
        for other in others {
            let sides = if mutant("link-written-on-one-side") { 1 } else { 2 };
            for (entry, target) in indexes.entries(database, id, *other).into_iter().zip([*other, id]).take(sides) {
                match (working_set.entry(&entry.key).is_some(), linked) {
                    (false, true) => working_set.put_entry(entry.key, Vec::new(), target),
                    (true, false) => working_set.delete_entry(entry.key),
                    (true, true) | (false, false) => {}
                }
            }
        }
    }
    working_set.view.charge(2 * (remove.len() + add.len()) * ENTRY_BYTES).await
}

/// As [`update`], under the caller's rules at both ends.
pub(super) async fn update_checked(
    working_set: &mut WorkingSet<'_>,
    (indexes, id): (LinkIndexes, DocumentId),
    remove: &[DocumentId],
    add: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let mut permits = Vec::new();
    if working_set.is_restricted() && !mutant("link-change-not-authorized") {
        for (others, linked) in [(remove, false), (add, true)] {
            for other in others {
                let [forward, _] = indexes.entries(working_set.database, id, *other);
                working_set.load_entries(vec![forward.clone()]).await?;
                if working_set.entry(&forward.key).is_some() != linked {
                    permits.push(working_set.permit(AccessOperation::Link, (forward.target, *other), &[], path).await?);
                }
            }
        }
    }
    update(working_set, indexes, id, remove, add).await?;
    for permit in &permits {
        working_set.confirm(permit, path).await?;
    }
    working_set.reconfirm((indexes.inverse.target, id), path).await
}

/// How all links of a record in one relation are removed.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// The records at the other ends.
    OneByOne(Vec<DocumentId>),
    Tombstone,
}

/// Chooses the [`Removal`] for each record of one write.
#[derive(Default)]
pub(super) struct RemovalPlanner {
    /// Links that the write already removes one by one.
    pub(super) removed: usize,
    /// The view's result, cached after the first call.
    obstacle: Option<Option<TombstoneObstacle>>,
}

impl RemovalPlanner {
    /// `first` holds all records that `id` is linked to, or more than [`LINKS_EACH_MAX`] of them.
    ///
    /// # Errors
    /// `AFFECTED_LIMIT_EXCEEDED` if there are too many links to remove one by one and no tombstone may be written.
    pub(super) async fn plan(
        &mut self,
        view: &mut View<'_>,
        indexes: LinkIndexes,
        id: DocumentId,
        first: Vec<DocumentId>,
        path: &InputPath<'_>,
    ) -> Result<Removal, TransactionError> {
        let many = first.len() > LINKS_EACH_MAX || self.removed > LINKS_MAX;
        if first.is_empty() || !(many || buggify("buggify: few links are left to a sweep")) {
            return Ok(Removal::OneByOne(first));
        }
        let obstacle = match &self.obstacle {
            Some(known) => known,
            None => self.obstacle.insert(Box::pin(view.tombstone_obstacle()).await?),
        };
        let collection = view.collection(indexes.inverse.target);
        let failure = match obstacle {
            None => return Ok(Removal::Tombstone),
            Some(_) if !many => return Ok(Removal::OneByOne(first)),
            Some(TombstoneObstacle::SchemaChange) => violation::too_many_links(collection, id),
            Some(TombstoneObstacle::OutdatedNodes(nodes)) => {
                let left = LINKS_MAX.saturating_sub(self.removed);
                let all = view.relatives(indexes.forward, &[id], left + 1).await?.concat();
                if all.len() <= left {
                    return Ok(Removal::OneByOne(all));
                }
                violation::links_need_upgrade(collection, id, LINKS_MAX, nodes)
            }
        };
        Err(path.blame(failure).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Code, sdl};
    use std::time::Duration;
    use vivarium_consensus::{Consistency, Node, NodeOptions};
    use vivarium_storage::runtime::{self, Runtime};
    use vivarium_storage::{DatabaseId, StoreOptions, WalOptions};

    const SCHEMA: &str = "type Tag @collection { id: ID! name: String posts: [Post!]! @relation(inverse: \"tags\") }
        type Post @collection { id: ID! title: String tags: [Tag!]! @relation(inverse: \"posts\") }";

    /// Plans the removal of a tag's links on a single node.
    fn plan(planner: &mut RemovalPlanner, links: usize) -> Result<Removal, TransactionError> {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let dir = tempfile::tempdir().unwrap();
            let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
            let store = StoreOptions { workers: 0, ..StoreOptions::default() };
            let options =
                NodeOptions { dir: dir.path().join("data"), store, wal, runtime: Runtime::seeded(7), cluster: None };
            let node = Node::open(options).await?;
            let mut transaction =
                crate::commit::begin(&node, Consistency::Strong, runtime::now() + Duration::from_secs(30)).await?;
            let catalog = sdl::declare(SCHEMA, None).unwrap();
            let mut view = View::new(&node, DatabaseId(1), &catalog, &mut transaction);
            let tags = catalog.collection_named("Tag").unwrap();
            let (indexes, tag) = (LinkIndexes::of(tags.id, tags.field_named("posts").unwrap()), DocumentId([9; 16]));
            for post in 0..links as u128 {
                for entry in indexes.entries(view.database(), tag, DocumentId(post.to_be_bytes())) {
                    view.put_entry(entry.key, Vec::new());
                }
            }
            let first = view.relatives(indexes.forward, &[tag], LINKS_EACH_MAX + 1).await?.concat();
            planner.plan(&mut view, indexes, tag, first, &InputPath::Root(&[])).await
        })
    }

    #[test]
    fn the_cluster_is_asked_only_when_a_tombstone_is_due() {
        let mut planner = RemovalPlanner::default();
        assert!(matches!(plan(&mut planner, LINKS_EACH_MAX), Ok(Removal::OneByOne(_))));
        assert_eq!(planner.obstacle, None);
        assert_eq!(plan(&mut planner, LINKS_EACH_MAX + 1).unwrap(), Removal::Tombstone);
    }

    #[test]
    fn with_outdated_nodes_links_are_removed_one_by_one_up_to_the_limit() {
        let obstacle = Some(Some(TombstoneObstacle::OutdatedNodes(vec![2, 5])));
        let mut planner = RemovalPlanner { removed: LINKS_MAX - 1_500, obstacle };
        assert!(matches!(plan(&mut planner, 1_500), Ok(Removal::OneByOne(all)) if all.len() == 1_500));
        let Err(TransactionError::Failed(failure)) = plan(&mut planner, 1_501) else {
            panic!("one link too many is refused")
        };
        assert_eq!(failure.code, Code::AffectedLimitExceeded);
        assert!(failure.message.contains("upgrade nodes 2, 5"), "{}", failure.message);
    }
}
