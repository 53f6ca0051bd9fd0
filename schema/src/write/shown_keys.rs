//! The constraints that read the keys which a record's references show: references by value, and checks of such keys.
//!
//! Invariant: a record whose values or shown keys have changed is in [`super::Deferred::unsettled`] until it is tested.
//! Meanwhile its references by value are null rather than wrong, so no delete follows an outdated one.

use super::referenced::referenced_documents;
use super::working_set::WorkingSet;
use super::{Origin, violation};
use crate::catalog::{Collection, Field, key_values};
use crate::error::ApiErrorCollector;
use crate::input_path::InputPath;
use crate::view::Policy;
use crate::{ApiError, TransactionError};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value};

const ROOT: InputPath<'static> = InputPath::Root(&[]);

/// A record whose keys are read. It need not be written yet.
#[derive(Clone, Copy)]
pub(super) struct KeyHolder<'h> {
    pub(super) collection: &'h Collection,
    pub(super) id: DocumentId,
    pub(super) cell: &'h Cell,
}

impl KeyHolder<'_> {
    fn value(&self, field: FieldId) -> Value {
        Document::trusted(&self.cell.value).field(field).to_value()
    }

    /// Its references by value that have yet to be looked up.
    pub(super) fn unlinked(&self) -> Vec<&Field> {
        self.collection.fields.iter().filter(|field| field.is_by_value() && self.value(field.id).is_null()).collect()
    }
}

impl<'a> WorkingSet<'a> {
    /// Clears a reference by value if the values that it is looked up by change. Otherwise only the writer itself may change it.
    pub(super) fn unlink(&self, field: &Field, before: Option<Document<'_>>, fields: &mut DocumentBuilder) {
        let is_kept = |before: &Document<'_>| {
            let is_same = |id: FieldId| before.field(id).to_value() == fields.get(id).cloned().unwrap_or(Value::Null);
            field.key_sources().into_iter().all(|(id, _)| is_same(id))
        };
        match before.filter(|before| self.keeps_keys || is_kept(before)) {
            None => fields.set(field.id, Value::Null),
            Some(before) if !self.keeps_keys => fields.set(field.id, before.field(field.id).to_value()),
            Some(_) => {}
        }
    }

    /// Looks up the references by value of the unsettled records, and tests their checks. It is the last use of the
    /// working set.
    pub(super) fn settle_keys(&mut self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let policy = self.view.replace_policy(None);
            (self.origin, self.keeps_keys) = (Origin::Copy, true);
            for (collection, id) in std::mem::take(&mut self.deferred.unsettled) {
                if self.deferred.is_broken() {
                    break;
                }
                let Some(cell) = self.document(collection, id).await? else { continue };
                let holder = KeyHolder { collection: self.collection(collection), id, cell: &cell };
                if let Some(failure) = self.broken_checks(holder, policy).await? {
                    let failure = self.deferred.about(failure, holder.collection, id);
                    self.deferred.refuse(failure);
                }
                for field in holder.unlinked() {
                    self.link(holder, field).await?;
                }
            }
            self.deferred.unsettled.clear();
            Ok(())
        })
    }

    /// The checks that a record violates with the keys that its references show.
    pub(super) async fn broken_checks(
        &mut self,
        holder: KeyHolder<'_>,
        policy: Option<&'a Policy>,
    ) -> Result<Option<ApiError>, TransactionError> {
        let (collection, stored) = (holder.collection, Document::trusted(&holder.cell.value));
        let mut targets = Vec::new();
        for (field, _) in collection.checked_references() {
            let reference = collection.field(field).expect("it is one of its fields");
            targets.extend(self.target_of(holder, reference, holder.value(field)).await?.map(|cell| (field, cell)));
        }
        if targets.is_empty() {
            return Ok(None);
        }
        let seen = crate::compute::read(collection, stored);
        let shown = seen.as_deref().map_or(stored, Document::trusted);
        let mut broken = ApiErrorCollector::default();
        self.checks.evaluate((self.catalog, policy), collection, (shown, &targets), &ROOT, &mut broken)?;
        Ok(broken.end().err())
    }

    /// Points a reference by value to the record that has its values, unless one of them is null.
    async fn link(&mut self, holder: KeyHolder<'_>, field: &Field) -> Result<(), TransactionError> {
        let KeyHolder { collection, id, .. } = holder;
        let Some(columns) = self.shown_columns(holder, field.key_sources()).await? else { return Ok(()) };
        if let Some(to) = self.look_up(field, &columns).await? {
            return self.set_reference(collection.id, id, field, Some(to), &ROOT).await;
        }
        let (target, _) = field.relation().expect("it is a reference");
        let failure = violation::absent_key(collection, field, self.collection(target));
        let failure = self.deferred.about(failure, collection, id);
        self.deferred.refuse(failure);
        Ok(())
    }

    /// Whether a reference by value would lack its target once its record is written.
    pub(super) async fn would_dangle(
        &mut self,
        holder: KeyHolder<'_>,
        field: &Field,
    ) -> Result<bool, TransactionError> {
        let Some(columns) = self.shown_columns(holder, field.key_sources()).await? else { return Ok(false) };
        let (catalog, (target, _)) = (self.catalog, field.relation().expect("it is a reference"));
        if target == holder.collection.id {
            let mut own_key = Vec::new();
            for id in field.referenced_key(catalog) {
                own_key.extend((0..key_values(catalog, target, &[*id]).len()).map(|part| (*id, part)));
            }
            if self.shown_columns(holder, own_key).await?.as_ref() == Some(&columns) {
                return Ok(false);
            }
        }
        Ok(self.look_up(field, &columns).await?.is_none())
    }

    /// The record that has these values in the key that a reference shows, unless it has expired.
    async fn look_up(&mut self, field: &Field, columns: &[Vec<Value>]) -> Result<Option<DocumentId>, TransactionError> {
        let (target, _) = field.relation().expect("it is a reference");
        let found = self.view.key_reader().references(target, field.referenced_key(self.catalog), columns).await?;
        let [Value::Uuid(to)] = found[..] else { return Ok(None) };
        Ok((!self.is_expired(target, to).await?).then_some(to))
    }

    /// One column for each field and position, unless one of them is null.
    async fn shown_columns(
        &mut self,
        holder: KeyHolder<'_>,
        sources: Vec<(FieldId, usize)>,
    ) -> Result<Option<Vec<Vec<Value>>>, TransactionError> {
        let mut columns = Vec::new();
        for (source, part) in sources {
            let source = holder.collection.field(source).expect("the SDL has checked its fields");
            match self.shown_value(holder, source, part).await? {
                Value::Null => return Ok(None),
                value => columns.push(vec![value]),
            }
        }
        Ok(Some(columns))
    }

    /// The column at position `part` of a field. It is null while the field lacks its record:
    /// repointing it settles its holder again. Nothing would if a reference further on lacks one, so that is refused.
    async fn shown_value(
        &mut self,
        holder: KeyHolder<'_>,
        source: &Field,
        mut part: usize,
    ) -> Result<Value, TransactionError> {
        let (catalog, mut field, mut is_own) = (self.catalog, source, true);
        let mut value = holder.value(source.id);
        while let Some((target, _)) = field.relation() {
            if !is_own && matches!(value, Value::Uuid(id) if self.deferred.is_placeholder(target, id)) {
                return Err(violation::key_awaited(self.collection(target)).into());
            }
            is_own = false;
            let Some(cell) = self.target_of(holder, field, value).await? else { return Ok(Value::Null) };
            for id in field.referenced_key(catalog) {
                let width = key_values(catalog, target, &[*id]).len();
                if part < width {
                    field = catalog.collection(target).and_then(|it| it.field(*id)).expect("a key has its fields");
                    break;
                }
                part -= width;
            }
            value = Document::trusted(&cell.value).field(field.id).to_value();
        }
        Ok(value)
    }

    /// The record that a reference with this value leads to. The transaction depends only on its key.
    async fn target_of(
        &mut self,
        holder: KeyHolder<'_>,
        reference: &Field,
        value: Value,
    ) -> Result<Option<Cell>, TransactionError> {
        let (Value::Uuid(id), Some((target, _))) = (value, reference.relation()) else { return Ok(None) };
        if (target, id) == (holder.collection.id, holder.id) {
            return Ok(Some(holder.cell.clone()));
        }
        let key = (target, reference.referenced_key(self.catalog));
        let cell = referenced_documents(&mut self.view.including_hidden(), key, &[id]).await?.pop().flatten();
        self.view.charge(cell.as_ref().map_or(0, |cell| cell.value.len())).await?;
        Ok(cell)
    }
}
