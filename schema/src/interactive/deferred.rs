//! Deferred foreign keys: a reference to a key that no record has yet holds the id of a placeholder.
//!
//! Invariant: a transaction commits only if no record refers to a placeholder. Only a caller without rules has any.

use super::Interactive;
use crate::catalog::{Deferral, FieldKind, foreign_keys};
use crate::view::IndexRef;
use crate::write::{CASCADE_MAX, Deferred};
use crate::{ApiError, Code, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// Bounds the memory of a transaction's placeholders.
const PLACEHOLDER_BYTES_MAX: usize = 16 << 20;
/// What one takes beside its key.
const PLACEHOLDER_BYTES: usize = 256;

/// The parts of a key, ascending: the fields that lead to each from its record, and its text.
pub type AbsentKey = Vec<(Vec<FieldId>, String)>;

/// A record that does not exist, and that references may lead to.
#[derive(Clone, Debug)]
pub struct Placeholder {
    /// The key that it stands for.
    pub key: AbsentKey,
    /// A record had the key earlier in the transaction.
    pub was_removed: bool,
}

/// What `SET CONSTRAINTS` and `DISABLE TRIGGER` have said.
#[derive(Clone, Debug, Default)]
pub struct ConstraintModes {
    /// For those that it has not named since.
    pub all: Option<Deferral>,
    /// By collection and name.
    pub named: BTreeMap<(CollectionId, String), Deferral>,
    /// Whether the foreign keys of a collection are disabled, where the catalog has yet to say so.
    pub disabled: BTreeMap<CollectionId, bool>,
}

/// The deferred references of a transaction.
#[derive(Default)]
pub struct DeferredReferences {
    /// The current modes.
    pub modes: ConstraintModes,
    /// The transaction goes on after the running statement, so a later one could mend a violation.
    pub is_in_block: bool,
    /// The running statement checks no foreign key.
    pub is_replica: bool,
    /// A write has left out the checks of foreign keys.
    pub has_skipped_checks: bool,
    /// The modes at each savepoint.
    earlier_modes: Vec<ConstraintModes>,
    /// Never shrinks, because a rollback to a savepoint can bring references back.
    placeholders: BTreeMap<(CollectionId, DocumentId), Placeholder>,
    by_key: BTreeMap<(CollectionId, AbsentKey), DocumentId>,
    /// The placeholders that may be referred to.
    open: Arc<BTreeSet<(CollectionId, DocumentId)>>,
    bytes: usize,
}

/// A reference field that leads to a placeholder in some record.
#[derive(Clone, Copy, Debug)]
pub struct Dangling {
    /// The collection of the field.
    pub holder: CollectionId,
    /// The field.
    pub field: FieldId,
    /// The placeholder, of the field's target.
    pub placeholder: DocumentId,
}

impl DeferredReferences {
    /// Whether a placeholder of the collection may be referred to.
    pub fn has_open(&self, collection: CollectionId) -> bool {
        self.open_of(collection).next().is_some()
    }

    /// Whether nothing refers to a placeholder.
    pub fn is_settled(&self) -> bool {
        self.open.is_empty()
    }

    /// The placeholder with an id.
    pub fn get(&self, collection: CollectionId, id: DocumentId) -> Option<&Placeholder> {
        self.placeholders.get(&(collection, id))
    }

    /// The placeholder for a key, if it may be referred to.
    pub fn find(&self, collection: CollectionId, key: AbsentKey) -> Option<DocumentId> {
        self.by_key.get(&(collection, key)).copied().filter(|id| self.open.contains(&(collection, *id)))
    }

    /// Notes that nothing refers to a placeholder any more.
    pub fn close(&mut self, collection: CollectionId, id: DocumentId) {
        Arc::make_mut(&mut self.open).remove(&(collection, id));
    }

    pub(super) fn set_savepoint(&mut self, depth: usize) {
        self.earlier_modes.truncate(depth);
        self.earlier_modes.push(self.modes.clone());
    }

    pub(super) fn roll_back_to(&mut self, depth: usize) {
        self.modes = self.earlier_modes[depth].clone();
        if self.open.len() < self.placeholders.len() && !mutant("rollback-forgets-deferred-references") {
            self.open = Arc::new(self.placeholders.keys().copied().collect());
        }
    }

    /// The writer's state for one call.
    pub(super) fn for_writer(&self) -> Deferred {
        Deferred::for_sql(self.open.clone())
    }

    fn open_of(&self, collection: CollectionId) -> impl Iterator<Item = DocumentId> {
        let from = self.open.range((collection, DocumentId([0; 16]))..);
        from.take_while(move |(each, _)| *each == collection).map(|(_, id)| *id)
    }
}

impl Interactive {
    /// Its deferred references.
    pub fn references(&mut self) -> &mut DeferredReferences {
        &mut self.references
    }

    /// Whether it can have placeholders. Rules could not be evaluated through them.
    pub fn can_defer(&self) -> bool {
        self.caller.policy().is_none()
    }

    /// The id that references to an absent key hold.
    ///
    /// # Errors
    /// `FORBIDDEN` unless it [can defer](Interactive::can_defer); `AFFECTED_LIMIT_EXCEEDED`.
    pub fn placeholder(&mut self, collection: CollectionId, placeholder: Placeholder) -> Result<DocumentId, ApiError> {
        if !self.can_defer() {
            return Err(ApiError::new(Code::Forbidden, "Access rules need every reference to lead to a record."));
        }
        let (references, place) = (&mut self.references, (collection, placeholder.key.clone()));
        if !references.by_key.contains_key(&place) {
            references.bytes += PLACEHOLDER_BYTES + 2 * place.1.iter().map(|(_, text)| text.len()).sum::<usize>();
            if references.bytes > PLACEHOLDER_BYTES_MAX {
                let message = "too many deferred references lead to missing rows: write those rows first";
                return Err(ApiError::new(Code::AffectedLimitExceeded, message));
            }
        }
        let runtime = self.database.node().runtime();
        let id = *references.by_key.entry(place).or_insert_with(|| runtime.document_id());
        references.placeholders.insert((collection, id), placeholder);
        Arc::make_mut(&mut references.open).insert((collection, id));
        Ok(id)
    }

    /// The records whose reference `field` leads to each of `targets`.
    ///
    /// # Errors
    /// `AFFECTED_LIMIT_EXCEEDED` for more than [`CASCADE_MAX`] to one; transaction errors.
    pub fn referrers<'f>(
        &'f mut self,
        (holder, field): (CollectionId, FieldId),
        targets: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<Vec<Vec<DocumentId>>, TransactionError>> {
        Box::pin(async move {
            let kind = self.catalog().collection(holder).and_then(|each| each.field(field)).map(|field| field.kind);
            let Some(FieldKind::ToOne { index: Some(index), .. }) = kind else {
                return Ok(vec![Vec::new(); targets.len()]);
            };
            let found = self.view().relatives(IndexRef::new(index, holder), targets, CASCADE_MAX + 1).await?;
            if found.iter().any(|ids| ids.len() > CASCADE_MAX) {
                let message = format!("more than {CASCADE_MAX} rows refer to one whose key is absent or removed");
                return Err(ApiError::new(Code::AffectedLimitExceeded, message).into());
            }
            Ok(found)
        })
    }

    /// Points a field of each record to another record that has the same key, or to its placeholder. References by
    /// value are looked up after the last, since the key of their target may need one of the others.
    ///
    /// # Errors
    /// `UNIQUE_VIOLATION`; transaction errors.
    pub fn repoint<'f>(
        &'f mut self,
        moves: &'f [((CollectionId, FieldId), DocumentId, DocumentId)],
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            let mut deferred = self.references.for_writer();
            let mut writer = self.writer(&mut deferred)?;
            writer.repoint(moves).await?;
            writer.check_deferred().await?;
            Ok(self.check_bounds()?)
        })
    }

    /// Each field that still leads to a placeholder.
    ///
    /// # Errors
    /// Transaction errors.
    pub fn dangling(&mut self) -> BoxFuture<'_, Result<Vec<Dangling>, TransactionError>> {
        Box::pin(async move {
            if self.references.is_settled() {
                return Ok(Vec::new());
            }
            let (catalog, mut dangling) = (self.whole_catalog().clone(), Vec::new());
            for key in foreign_keys(&catalog) {
                let (holder, open) = (key.collection.id, Vec::from_iter(self.references.open_of(key.target)));
                if open.is_empty() {
                    continue;
                }
                let mut view = self.view();
                let found = view.including_hidden().relatives(IndexRef::new(key.index.id, holder), &open, 1).await?;
                let referred = open.into_iter().zip(found).find(|(_, holders)| !holders.is_empty());
                dangling.extend(referred.map(|(placeholder, _)| Dangling { holder, field: key.path[0], placeholder }));
            }
            if dangling.is_empty() {
                self.references.open = Arc::default();
            }
            Ok(dangling)
        })
    }

    /// Fails while a record refers to a placeholder.
    pub(super) async fn refuse_dangling(&mut self) -> Result<(), TransactionError> {
        if self.dangling().await?.is_empty() {
            return Ok(());
        }
        Err(ApiError::new(Code::ReferenceViolation, "A deferred reference leads to no record.").into())
    }
}
