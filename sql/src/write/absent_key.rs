//! The checks of a foreign key whose values no row has. The writer reads a key from its row, so it cannot test these.
//!
//! Invariant: as in PostgreSQL, such a check fails before the foreign key does, and is never deferred.

use super::deferred::field_of;
use super::target::Target;
use super::violation::violated;
use crate::tables::{Check, Content, ForeignKey};
use vivarium_schema::catalog::{Collection, FieldKind};
use vivarium_schema::filter::CompiledCheck;
use vivarium_schema::{compute, scalar};
use vivarium_sql_engine::{Result, Value};
use vivarium_storage::{self as storage, Cell, Document, DocumentBuilder, DocumentId, FieldId, Version};

impl Target<'_> {
    /// Tests the checks that read only the columns of a foreign key. The others wait for the row that it refers to.
    pub(super) fn check_absent_key(&self, key: &ForeignKey, values: &[Value]) -> Result<()> {
        let is_own = |check: &&Check| check.columns.iter().all(|at| key.columns.contains(at));
        let checks = Vec::from_iter(self.table.checks.iter().filter(is_own));
        let Some(field) = field_of(self.table, key).filter(|_| !checks.is_empty()) else { return Ok(()) };
        let catalog = self.source.with(|open| Ok(open.whole_catalog().clone()))?;
        let collection = catalog.collection(self.table.collection).expect("a table is made of a collection");
        let Some((holder, target)) = holder(collection, field).zip(self.target(key, values)) else { return Ok(()) };
        let targets = [(field, target)];
        let is_violated = |check: &&Check| {
            let compiled =
                check.declared.map(|at| CompiledCheck::compile(&catalog, collection, &collection.checks[at]));
            matches!(compiled, Some(Ok(compiled)) if !compiled.holds_with(Document::trusted(&holder), &targets))
        };
        let first = checks.into_iter().filter(is_violated).min_by_key(|check| &check.name);
        first.map_or(Ok(()), |check| Err(violated(self.table, check)))
    }

    /// A record with only this key; `None` if no record could have it.
    fn target(&self, key: &ForeignKey, values: &[Value]) -> Option<Cell> {
        let mut fields = DocumentBuilder::new();
        for (column, value) in key.columns.iter().map(|at| &self.table.columns[*at]).zip(values) {
            let (Content::Value(field), [_]) = (&column.content, &column.steps[..]) else { return None };
            let FieldKind::Scalar(kind) = field.kind else { return None };
            let input = column.to_input(&self.source.schema.catalog, value).ok()?;
            fields.set(field.id, scalar::coerce(kind, None, &input).ok()?);
        }
        Some(Cell { version: Version::default(), value: fields.finish(0, None).ok()?.as_slice().into() })
    }
}

/// A record with only this reference, and with what is computed from it.
fn holder(collection: &Collection, reference: FieldId) -> Option<Vec<u8>> {
    let mut fields = DocumentBuilder::new();
    fields.set(reference, storage::Value::Uuid(DocumentId([0; 16])));
    let plain = fields.finish(0, None).ok()?;
    let mut fields = DocumentBuilder::from_document(Document::trusted(&plain));
    for (field, value) in compute::stored(collection, Document::trusted(&plain)).unwrap_or_default() {
        fields.set(field, value);
    }
    fields.finish(0, None).ok()
}
