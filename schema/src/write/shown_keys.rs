//! The constraints that read the keys which a record's references show: references by value, and checks of such keys.
//!
//! Invariant: a record whose values or shown keys have changed is in [`super::Deferred::unsettled`] until it is tested.
//! Meanwhile its references by value are null rather than wrong, so no delete follows an outdated one.

use super::referenced::referenced_documents;
use super::working_set::WorkingSet;
use super::{Origin, violation};
use crate::TransactionError;
use crate::catalog::{Collection, Field, key_values};
use crate::error::ApiErrorCollector;
use crate::input_path::InputPath;
use crate::view::Policy;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value};

const ROOT: InputPath<'static> = InputPath::Root(&[]);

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
                let (collection, document) = (self.collection(collection), Document::trusted(&cell.value));
                self.test_keys(collection, (id, document), policy).await?;
                for field in &collection.fields {
                    if field.is_by_value() && document.field(field.id).is_null() {
                        self.link(collection, (id, document), field).await?;
                    }
                }
            }
            self.deferred.unsettled.clear();
            Ok(())
        })
    }

    async fn test_keys(
        &mut self,
        collection: &Collection,
        (id, stored): (DocumentId, Document<'_>),
        policy: Option<&'a Policy>,
    ) -> Result<(), TransactionError> {
        let mut targets = Vec::new();
        for (field, _) in collection.checked_references() {
            let reference = collection.field(field).expect("it is one of its fields");
            targets.extend(self.target_of(reference, stored.field(field).to_value()).await?.map(|cell| (field, cell)));
        }
        if targets.is_empty() {
            return Ok(());
        }
        let seen = crate::compute::read(collection, stored);
        let shown = seen.as_deref().map_or(stored, Document::trusted);
        let mut broken = ApiErrorCollector::default();
        self.checks.evaluate((self.catalog, policy), collection, (shown, &targets), &ROOT, &mut broken)?;
        if let Err(failure) = broken.end() {
            let failure = self.deferred.about(failure, collection, id);
            self.deferred.refuse(failure);
        }
        Ok(())
    }

    /// Points a reference by value to the record that has its values, unless one of them is null.
    async fn link(
        &mut self,
        collection: &Collection,
        (id, document): (DocumentId, Document<'_>),
        field: &Field,
    ) -> Result<(), TransactionError> {
        let mut columns = Vec::new();
        for (source, part) in field.key_sources() {
            let source = collection.field(source).expect("the SDL has checked its fields");
            match self.shown_value(source, document.field(source.id).to_value(), part).await? {
                Value::Null => return Ok(()),
                value => columns.push(vec![value]),
            }
        }
        let (target, _) = field.relation().expect("it is a reference");
        let found = self.view.key_reader().references(target, field.referenced_key(self.catalog), &columns).await?;
        if let [Value::Uuid(to)] = found[..]
            && !self.is_expired(target, to).await?
        {
            return self.set_reference(collection.id, id, field, Some(to), &ROOT).await;
        }
        if !mutant("key-by-value-may-dangle") {
            let failure = violation::absent_key(collection, field, self.collection(target));
            let failure = self.deferred.about(failure, collection, id);
            self.deferred.refuse(failure);
        }
        Ok(())
    }

    /// The column at position `part` of a field with this value. It is null while the field lacks its record:
    /// repointing it settles its holder again. Nothing would if a reference further on lacks one, so that is refused.
    async fn shown_value(
        &mut self,
        source: &Field,
        mut value: Value,
        mut part: usize,
    ) -> Result<Value, TransactionError> {
        let (catalog, mut field, mut is_own) = (self.catalog, source, true);
        while let Some((target, _)) = field.relation() {
            if !is_own && matches!(value, Value::Uuid(id) if self.deferred.is_placeholder(target, id)) {
                return Err(violation::key_awaited(self.collection(target)).into());
            }
            is_own = false;
            let Some(cell) = self.target_of(field, value).await? else { return Ok(Value::Null) };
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
    async fn target_of(&mut self, reference: &Field, value: Value) -> Result<Option<Cell>, TransactionError> {
        let (Value::Uuid(id), Some((target, _))) = (value, reference.relation()) else { return Ok(None) };
        let key = (target, reference.referenced_key(self.catalog));
        let cell = referenced_documents(&mut self.view.including_hidden(), key, &[id]).await?.pop().flatten();
        self.view.charge(cell.as_ref().map_or(0, |cell| cell.value.len())).await?;
        Ok(cell)
    }
}
