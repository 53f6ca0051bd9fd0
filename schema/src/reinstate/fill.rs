//! Fills nulls in existing records: with the values of the chosen fields, and with references to restored records.
//!
//! Each field is written on its own, so that a value that cannot come back does not keep the others away.

use super::copy::{Copier, Holder, global};
use super::job::RecordId;
use super::report::Cause;
use super::source::Row;
use crate::TransactionError;
use crate::catalog::{Collection, Field, ForeignKey, OnDelete, foreign_keys};
use crate::field_path::{collect, referenced_ids};
use crate::spelling;
use crate::write::delete::clear_below;
use vivarium_catalog::reinstate::{Merged, Transfer, merge};
use vivarium_storage::{Cell, Document, DocumentBuilder, FieldId, Value};

/// One field of a collection, and what is filled in it.
struct Root<'c> {
    collection: &'c Collection,
    old: &'c Field,
    new: &'c Field,
    /// The paths to the chosen fields.
    chosen: Vec<Vec<FieldId>>,
    /// The references in it.
    keys: Vec<ForeignKey<'c>>,
    /// A reference by value in a cycle is looked up by it, so restored records may lack it.
    is_late: bool,
}

/// A field's earlier value, without the references that do not come back.
struct Filling<'r> {
    value: Value,
    /// Below the field.
    paths: Vec<&'r [FieldId]>,
    /// Why references were removed that should have come back.
    causes: Vec<Cause>,
}

impl Root<'_> {
    fn is_chosen(&self, key: &ForeignKey<'_>) -> bool {
        self.chosen.iter().any(|path| key.path.starts_with(path))
    }
}

impl<'a> Copier<'a> {
    pub(super) async fn values(
        &mut self,
        (old, new): (&'a Collection, &'a Collection),
        rows: &[&Row],
    ) -> Result<(), TransactionError> {
        let (transfer, (before, after)) = (self.transfer, self.objects(new.id));
        let paths = self.plan.selection.paths(new.id, transfer.then, transfer.today);
        for field in old.fields.iter().filter(|field| field.is_stored() && !field.is_by_value()) {
            let Some(own) = before.counterpart(field, after) else { continue };
            let chosen = Vec::from_iter(paths.iter().filter(|path| path[0] == own.id).cloned());
            let mut keys = foreign_keys(transfer.today);
            keys.retain(|key| key.collection.id == new.id && key.path[0] == own.id);
            let is_wanted =
                !chosen.is_empty() || keys.iter().any(|key| self.plan.selection.collections.contains(&key.target));
            let is_late = self.is_late(new, own);
            if !is_wanted && !is_late {
                continue;
            }
            let root = Root { collection: new, old: field, new: own, chosen, keys, is_late };
            for row in rows {
                if !is_wanted && !self.is_restored((new.id, row.id)) {
                    continue;
                }
                let mut causes = self.fill(&root, row).await?;
                if causes.is_empty() {
                    causes.extend(self.lost_reference(&root, row).await?);
                }
                for cause in causes {
                    self.report.lose(&after.coordinate(own), cause, global((new.id, row.id)));
                }
            }
        }
        Ok(())
    }

    fn is_late(&self, collection: &Collection, field: &Field) -> bool {
        collection.fields.iter().any(|reference| {
            reference.relation().is_some_and(|(target, _)| self.plan.is_in_cycle(collection.id, target))
                && collection.optional_sources(self.transfer.today, reference).iter().any(|it| it.id == field.id)
        })
    }

    /// Fills one field of one record. Returns why values stay away.
    async fn fill(&mut self, root: &Root<'_>, row: &Row) -> Result<Vec<Cause>, TransactionError> {
        let (record, held) = ((root.collection.id, row.id), Document::trusted(&row.document).field(root.old.id));
        if held.is_null() {
            return Ok(Vec::new());
        }
        let mut only = DocumentBuilder::new();
        match self.transfer.value(root.old, root.new, held) {
            Ok(value) => only.set(root.new.id, value),
            Err(_) if self.is_restored(record) => return Ok(Vec::new()),
            Err(problem) => return Ok(vec![Cause::unfit(&problem)]),
        }
        let only = only.finish(self.transfer.today.version, None)?;
        let cell = match self.holder(record).await? {
            Holder::Same(cell) => cell,
            holder => {
                // The loss of a chosen record is reported already.
                let is_lost = !self.plan.selection.collections.contains(&record.0) && has_values(&only, &root.chosen);
                return Ok(Vec::from_iter(holder.absence(root.collection).filter(|_| is_lost)));
            }
        };
        let Filling { value, paths, mut causes } = self.filling(root, record, &only).await?;
        // Without the leftover bytes of dropped members, which would keep the elements of a list unpaired.
        let today = Transfer { then: self.transfer.today, ..self.transfer };
        let mut current = match today.value(root.new, root.new, Document::trusted(&cell.value).field(root.new.id)) {
            Ok(current) => current,
            Err(problem) => return Ok(vec![Cause::unfit(&problem)]),
        };
        if root.new.relation().is_some() && !current.is_null() {
            causes.clear();
        }
        let mut merged = Merged::default();
        merge(&mut current, &value, &paths, &mut merged);
        causes.extend(merged.is_partial.then(|| Cause::new("the embedded values around it have changed")));
        if merged.filled > 0 {
            match self.replace(root, (row, &cell), current).await? {
                None => self.report.values += merged.filled,
                Some(cause) => causes.push(cause),
            }
        }
        Ok(causes)
    }

    /// Why a record no longer refers to one that has come back, and so is missing from that one's side of the relation.
    async fn lost_reference(&mut self, root: &Root<'_>, row: &Row) -> Result<Option<Cause>, TransactionError> {
        let record = (root.collection.id, row.id);
        let key = root.keys.first().filter(|key| root.chosen.is_empty() && self.plan.is_seen_from_target(key));
        let Some(key) = key.filter(|_| !self.is_restored(record)) else { return Ok(None) };
        let target = referenced_ids(Document::trusted(&row.document), &[root.old.id]).pop();
        let Some(target) = target.filter(|id| self.is_restored((key.target, *id))) else { return Ok(None) };
        Ok(match self.holder(record).await? {
            Holder::Same(cell) if referenced_ids(Document::trusted(&cell.value), &key.path).contains(&target) => None,
            Holder::Same(_) => Some(Cause::new("it has another value today")),
            // The loss of a chosen record is reported already.
            _ if self.plan.selection.collections.contains(&record.0) => None,
            holder => holder.absence(root.collection),
        })
    }

    /// `only` is a document with the field's earlier value. A restored record lacks only the references of a cycle. Any
    /// other gets the chosen fields, and the references that the deletion of a restored record has cleared.
    async fn filling<'r>(
        &mut self,
        root: &'r Root<'_>,
        record: RecordId,
        only: &[u8],
    ) -> Result<Filling<'r>, TransactionError> {
        let (is_restored, value) = (self.is_restored(record), Document::trusted(only).field(root.new.id).to_value());
        let chosen = root.chosen.iter().filter(|_| !is_restored).map(|path| &path[1..]);
        let mut filling = Filling { value, paths: chosen.collect(), causes: Vec::new() };
        if is_restored && root.is_late {
            filling.paths.push(&[]);
        }
        for key in &root.keys {
            let is_due = if is_restored { self.plan.is_in_cycle(record.0, key.target) } else { root.is_chosen(key) };
            let mut is_filled = false;
            for id in referenced_ids(Document::trusted(only), &key.path) {
                let was_cleared =
                    !is_restored && key.on_delete == OnDelete::SetNull && self.is_restored((key.target, id));
                let is_wanted = is_due || was_cleared;
                let cause = if is_wanted { self.absence((key.target, id)).await? } else { None };
                if !is_wanted || cause.is_some() {
                    clear_below(&mut filling.value, &key.path[1..], &[id].into());
                }
                is_filled |= is_wanted;
                filling.causes.extend(cause);
            }
            // Also those that stay as they are: they were removed from the value, and must not keep a list unpaired.
            if is_filled || !filling.paths.is_empty() || root.keys.len() > 1 {
                filling.paths.push(&key.path[1..]);
            }
        }
        if filling.paths.is_empty() {
            filling.value = Value::Null;
        }
        Ok(filling)
    }

    async fn replace(
        &mut self,
        root: &Root<'_>,
        (row, cell): (&Row, &Cell),
        value: Value,
    ) -> Result<Option<Cause>, TransactionError> {
        let (id, mut fields) = (row.id, DocumentBuilder::from_document(Document::trusted(&cell.value)));
        fields.set(root.new.id, value);
        spelling::apply(&mut fields, &spelling::moved(Document::trusted(&row.document), root.old.id, root.new.id));
        let document = match self.transfer.conform((root.collection, id), fields, cell.version, self.now_micros) {
            Ok(document) => document,
            Err(problem) => return Ok(Some(Cause::unfit(&problem))),
        };
        let expiry = |document: &[u8]| root.collection.expiry(Document::trusted(document));
        if expiry(&document) != expiry(&cell.value) && expiry(&document).is_some_and(|expiry| expiry <= self.now_micros)
        {
            return Ok(Some(Cause::new("it would make the record expire")));
        }
        let fields = DocumentBuilder::from_document(Document::trusted(&document));
        Ok(self.reviver.update((root.collection, id), cell, fields).await?.err().map(Cause::from))
    }
}

fn has_values(document: &[u8], paths: &[Vec<FieldId>]) -> bool {
    let mut values = Vec::new();
    paths.iter().for_each(|path| collect(Document::trusted(document), path, &mut values));
    values.iter().any(|value| !value.is_null())
}
