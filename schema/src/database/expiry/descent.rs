//! Deletes a hidden record whose cascade does not fit into a commit, from the leaves of that cascade.
//!
//! 1. A step lists some dependents of the last record of a path, and deletes as many of them as fit.
//! 2. If not even the first one fits, it joins the path.
//! 3. A record leaves the path when one of its references has no more holders. Its parent then tries it again.
//! 4. If a record's only dependents are on the path, it is part of a cycle. It is passed over, and goes with the cycle.
//! 5. If a record has no dependents and still cannot be deleted, the descent is blocked, and ends.
//!
//! The path only saves reads. Every commit checks that its records are still due.

use super::commit::{Action, Candidates, Cause, Committer};
use crate::TransactionError;
use crate::write::{DEPENDENTS_MAX, Dependents, RecordId};
use vivarium_consensus::Error;
use vivarium_storage::{CollectionId, DocumentId, Key, Version};

/// The most records on the path and passed over. Only a long cycle, or a chain of so many times [`DEPENDENTS_MAX`]
/// records, needs more.
const PATH_MAX: usize = 64;

/// The position in one cascade.
#[derive(Default)]
pub(super) struct Descent {
    path: Vec<Level>,
    /// Records whose deletion would take along one of the path.
    passed_over: Vec<RecordId>,
    /// The catalog that the path belongs to.
    catalog_version: Option<Version>,
    /// Why the last deletion was refused.
    obstacle: String,
}

/// A record that cannot be deleted.
pub(super) struct Blocked {
    /// The record at which its descent began.
    pub(super) root: (CollectionId, DocumentId),
    pub(super) obstacle: String,
}

#[derive(Clone)]
struct Level {
    collection: CollectionId,
    id: DocumentId,
    /// The index entry of the last dependent that is done.
    start: Option<Key>,
}

impl Descent {
    /// Whether [`Descent::resume`] has something to do.
    pub(super) fn is_under_way(&self, committer: &Committer<'_>) -> bool {
        !self.path.is_empty() && self.catalog_version == Some(committer.catalog_version)
    }

    /// Commits a first step for records whose deletion in one commit was refused with `obstacle`.
    pub(super) async fn begin(
        &mut self,
        committer: &Committer<'_>,
        roots: Candidates<'_>,
        obstacle: String,
    ) -> Result<Option<Blocked>, TransactionError> {
        *self = Descent { catalog_version: Some(committer.catalog_version), obstacle, ..Descent::default() };
        let half = Candidates { ids: &roots.ids[..roots.ids.len() / 2], ..roots };
        if self.delete_first(committer, half).await? > 0 {
            return Ok(None);
        }

        self.path.push(Level { collection: roots.collection, id: roots.ids[0], start: None });
        self.resume(committer, roots.cause).await
    }

    /// Commits the next step of a descent that is under way.
    pub(super) async fn resume(
        &mut self,
        committer: &Committer<'_>,
        cause: Cause,
    ) -> Result<Option<Blocked>, TransactionError> {
        while self.path.len() + self.passed_over.len() <= PATH_MAX {
            let level = self.path.last().expect("a descent that is under way has a path").clone();
            let record = Candidates { collection: level.collection, ids: &[level.id], cause };
            let on_path = self.path.iter().map(|level| (level.collection, level.id));
            let left_out = Vec::from_iter(on_path.chain(self.passed_over.iter().copied()));
            let action = Action::Detach { record, start: level.start.as_ref(), left_out: &left_out };
            let dependents = match committer.commit(action).await {
                Ok(effect) => effect.dependents,
                Err(error) => {
                    self.obstacle = as_obstacle(error)?;
                    break;
                }
            };

            let (entries, done) = match dependents {
                None => (Vec::new(), 0),
                Some(last @ (Dependents::None | Dependents::LeftOut)) => {
                    if self.delete_first(committer, record).await? == 0 && level.start.is_none() {
                        if matches!(last, Dependents::None) || self.path.len() == 1 {
                            break;
                        }
                        self.path.pop();
                        self.passed_over.push((level.collection, level.id));
                        continue;
                    }
                    (Vec::new(), 0)
                }
                Some(Dependents::Detached { entries, done }) => (entries, done),
                Some(Dependents::Cascading { holder, ids, entries }) => {
                    let done =
                        self.delete_first(committer, Candidates { collection: holder, ids: &ids, cause }).await?;
                    if done == 0 {
                        self.path.push(Level { collection: holder, id: ids[0], start: None });
                        continue;
                    }
                    (entries, done)
                }
            };

            self.path.pop();
            if done < entries.len() || entries.len() == DEPENDENTS_MAX {
                self.path.push(Level { start: Some(entries[done - 1].clone()), ..level });
            }
            return Ok(None);
        }

        let root = std::mem::take(&mut self.path).swap_remove(0);
        Ok(Some(Blocked { root: (root.collection, root.id), obstacle: std::mem::take(&mut self.obstacle) }))
    }

    /// Deletes the candidates, or else the first half of them, and so on. Returns how many it has deleted.
    async fn delete_first(
        &mut self,
        committer: &Committer<'_>,
        mut candidates: Candidates<'_>,
    ) -> Result<usize, TransactionError> {
        while !candidates.ids.is_empty() {
            match committer.commit(Action::DeleteRecords(candidates)).await {
                Ok(_) => break,
                Err(error) => self.obstacle = as_obstacle(error)?,
            }
            candidates.ids = &candidates.ids[..candidates.ids.len() / 2];
        }
        Ok(candidates.ids.len())
    }
}

/// The message of an error that a retry of the same deletion would hit again. Other errors are propagated.
pub(super) fn as_obstacle(error: TransactionError) -> Result<String, TransactionError> {
    match error {
        TransactionError::Failed(failure) => Ok(failure.message),
        TransactionError::Consensus(error @ Error::TooLarge { .. }) => Ok(error.to_string()),
        transient => Err(transient),
    }
}
