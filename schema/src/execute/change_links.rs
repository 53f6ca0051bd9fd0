//! The many-to-many relations that a commit changed, for the records of a change stream or of a history.
//!
//! Invariant: a link counts only if the caller can see its other end, in the state in which the link exists.

use super::change::{Purpose, preceding};
use super::level::Resolver;
use crate::catalog::ChangeKind;
use crate::plan::change::ChangePlan;
use crate::view::{FOLLOWED_LINKS_MAX, LinkIndexes, LinkWrites};
use crate::{ApiError, Code, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::Error;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, FieldId, Version};

/// What one commit wrote of one relation.
#[derive(Debug)]
pub(crate) struct RelationWrites {
    pub(crate) field: FieldId,
    pub(crate) indexes: LinkIndexes,
    pub(crate) writes: LinkWrites,
}

/// The changed relations of each record.
pub(super) type Relinked = BTreeMap<DocumentId, Vec<FieldId>>;

/// The past of the links of one record.
#[derive(Default)]
pub(super) struct LinkHistory {
    /// The commits that may have changed them.
    pub(super) commits: BTreeMap<Version, Vec<RelationWrites>>,
    /// The error for a relation that has too many links to follow.
    pub(super) too_large: Option<ApiError>,
}

impl Resolver<'_> {
    /// The commits that may have changed the links of a record.
    pub(super) async fn link_history(
        &mut self,
        plan: &ChangePlan,
        id: DocumentId,
    ) -> Result<LinkHistory, TransactionError> {
        let view = &mut self.reader.view;
        let collection = view.collection(plan.collection);
        let mut history = LinkHistory::default();
        for field in plan.links.iter().filter_map(|(field, _)| collection.field(*field)) {
            let Some(indexes) = LinkIndexes::shown(view.policy(), collection, field) else { continue };
            let Some(page) = view.link_history(indexes, id).await? else {
                // The number of links may count hidden records, so only a caller who sees some is told.
                if !view.relatives(indexes.forward, &[id], 1).await?.concat().is_empty() {
                    let message = format!(
                        "The history cannot report the changes of {}.{}, which has more than {FOLLOWED_LINKS_MAX} links. \
                         Remove changedFields, changedLinks and {1} from its selection, and read the histories of the \
                         linked records.",
                        collection.name, field.name
                    );
                    history.too_large =
                        Some(ApiError::new(Code::QueryTooComplex, message).with("limit", FOLLOWED_LINKS_MAX));
                }
                continue;
            };
            for (version, writes) in page.commits {
                history.commits.entry(version).or_default().push(RelationWrites { field: field.id, indexes, writes });
            }
        }
        Ok(history)
    }

    /// The records whose links the commit `version` changed.
    ///
    /// # Errors
    /// `INVALID_CURSOR` for a stream, if not all of them can be found.
    pub(super) async fn relinked(
        &mut self,
        relations: &[RelationWrites],
        version: Version,
        purpose: Purpose<'_>,
    ) -> Result<Relinked, TransactionError> {
        let mut relinked = Relinked::new();
        let reports_updates = matches!(purpose, Purpose::Stream { kinds, .. } if kinds.contains(&ChangeKind::Updated));
        for RelationWrites { field, indexes, writes } in relations {
            let view = &mut self.reader.view;
            let (mut before, mut after) = (view.fork(preceding(version))?, view.fork(version)?);
            let mut changes = view.through(&mut after).links_changed_since(&mut before, *indexes, writes).await?;
            self.retain_visible(*indexes, &mut changes.removed, (preceding(version), purpose)).await?;
            self.retain_visible(*indexes, &mut changes.added, (version, purpose)).await?;
            // The links of a hidden record are no change, however many they were.
            changes.lacks_holders &= !changes.removed.is_empty();
            let mut holders = Vec::from_iter(changes.added.iter().chain(&changes.removed).map(|(holder, _)| *holder));
            if mutant("changes-omit-removed-links") {
                holders.truncate(changes.added.len());
            }
            // The links of an erased record are gone from all states, but a subscriber may have a copy.
            if matches!(purpose, Purpose::Stream { .. }) && !self.reader.view.rules_hide(indexes.forward.target) {
                if self.erases_any(*indexes, &writes.targets, version)? {
                    holders.extend(&writes.holders);
                }
                changes.lacks_holders |= self.erases_any(*indexes, &writes.unlinked_targets, version)?;
            }
            for holder in holders {
                let fields = relinked.entry(holder).or_default();
                fields.extend((!fields.contains(field)).then_some(*field));
            }
            if changes.lacks_holders && reports_updates {
                let collection = self.reader.view.collection(indexes.inverse.target);
                let name = &collection.field(*field).expect("a plan is used with its own catalog").name;
                let message = format!(
                    "The commit {version} removed too many links of {}.{name} to report every record. Query the data \
                     again, and stream from that query's version.",
                    collection.name
                );
                let oldest = format!("{:016}", version.0);
                return Err(ApiError::new(Code::InvalidCursor, message).with("oldest", oldest).into());
            }
        }
        Ok(relinked)
    }

    /// Whether the commit `version` has erased one of the targets.
    fn erases_any(
        &mut self,
        indexes: LinkIndexes,
        targets: &BTreeSet<DocumentId>,
        version: Version,
    ) -> Result<bool, TransactionError> {
        let (view, collection, next) = (&mut self.reader.view, indexes.forward.target, Version(version.0 + 1));
        for id in targets {
            if view.is_erased_since(collection, *id, version)? && !view.is_erased_since(collection, *id, next)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Drops the links to records that are hidden at a version. If that past is not retained, the present decides.
    async fn retain_visible(
        &mut self,
        indexes: LinkIndexes,
        pairs: &mut Vec<(DocumentId, DocumentId)>,
        (version, purpose): (Version, Purpose<'_>),
    ) -> Result<(), TransactionError> {
        let newest = &mut self.reader.view;
        let mut then = newest.fork(version)?;
        let retained = match purpose {
            Purpose::Stream { .. } => newest.through(&mut then).retain_visible_links(indexes, pairs).await,
            Purpose::History => newest.past(&mut then).retain_visible_links(indexes, pairs).await,
        };
        match retained {
            Err(TransactionError::Consensus(Error::NotRetained { .. })) => {
                newest.retain_visible_links(indexes, pairs).await
            }
            retained => retained,
        }
    }
}
