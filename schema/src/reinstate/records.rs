//! Creates the missing records of a page, with their ids, their creation and their values.
//!
//! A reference whose target is gone becomes null under `SET_NULL`, unless an access rule tests for that null.
//! Otherwise its record stays away. A reference by value needs any record with its values.

use super::copy::{Copier, Holder, global};
use super::job::{Mark, Patience, RecordId};
use super::report::Cause;
use super::source::Row;
use crate::auth::account::Revival;
use crate::catalog::{Collection, ForeignKey, OnDelete, foreign_keys};
use crate::field_path::referenced_ids;
use crate::spelling;
use crate::write::Rejection;
use crate::write::delete::clear_below;
use crate::{GlobalId, TransactionError, compute};
use vivarium_catalog::reinstate::{Reach, absence_tests};
use vivarium_storage::runtime::{self, mutant};
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value};

/// What becomes of a record in one round.
enum Outcome {
    Restored,
    /// A record that it refers to may still come.
    Waits,
    Lost(Cause),
}

impl Copier<'_> {
    /// `is_cycle` says whether the collection is read in rounds.
    pub(super) async fn records(
        &mut self,
        (old, new): (&Collection, &Collection),
        is_cycle: bool,
        rows: &[&Row],
    ) -> Result<(), TransactionError> {
        let mut keys = foreign_keys(self.transfer.today);
        keys.retain(|key| key.collection.id == new.id && new.field(key.path[0]).is_some_and(|it| !it.is_by_value()));
        // Closed declarations have no rules yet. Their records come back, and they stay closed after such a loss.
        let mut tests = absence_tests(self.transfer.today);
        tests.retain(|test| test.place.holder.id == new.id && test.place.reach != Reach::Denying);
        let tested = Vec::from_iter(tests.into_iter().map(|test| test.place.path));
        let mut missing = Vec::new();
        for row in rows {
            let record = (new.id, row.id);
            match self.holder(record).await? {
                _ if self.marks.contains_key(&record) => {}
                Holder::Same(_) => self.report.existing += u64::from(self.position.is_first_round()),
                Holder::Other => missing.push((row, Err(Cause::new(format!("a newer {} has the id", new.name))))),
                Holder::Nobody => missing.push((row, self.document((old, new), row))),
            }
        }
        let documents = missing.iter().filter_map(|(row, document)| Some((row.id, document.as_deref().ok()?)));
        let documents = Vec::from_iter(documents);
        self.reviver.load_keys(new, &documents).await?;
        for (row, document) in missing {
            let record = (new.id, row.id);
            let outcome = match document {
                Ok(document) => self.record(new, (&keys, &tested), row, &document).await?,
                Err(cause) => Outcome::Lost(cause),
            };
            match outcome {
                Outcome::Waits => {
                    self.position.round.has_waiting = true;
                    continue;
                }
                Outcome::Restored => {
                    self.report.records += 1;
                    if !self.is_restored(record) {
                        self.mark(record, Mark::Restored);
                    }
                }
                Outcome::Lost(cause) => {
                    self.report.lose(&new.name, cause, global(record));
                    if is_cycle {
                        self.mark(record, Mark::Lost);
                    }
                }
            }
            self.position.round.has_decided = true;
        }
        Ok(())
    }

    /// A record as a document of today's collection.
    fn document(&self, (old, new): (&Collection, &Collection), row: &Row) -> Result<Vec<u8>, Cause> {
        let stored = Document::trusted(&row.document);
        // A field that was computed then may be a plain one today.
        let seen = compute::read(old, stored);
        let seen = seen.as_deref().map_or(stored, Document::trusted);
        let mut fields = DocumentBuilder::new();
        let values = self.transfer.fields(self.objects(new.id), &|id| seen.field(id));
        values.map_err(|problem| Cause::unfit(&problem))?.into_iter().for_each(|(id, value)| fields.set(id, value));
        let (then, today) = self.objects(new.id);
        for (from, to) in old.fields.iter().filter_map(|from| Some((from.id, then.counterpart(from, today)?.id))) {
            spelling::apply(&mut fields, &spelling::moved(stored, from, to));
        }
        let document = self.transfer.conform((new, row.id), fields, row.written, self.now_micros);
        let document = document.map_err(|problem| Cause::unfit(&problem))?;
        let is_expired = old.expiry(stored).is_some_and(|expiry| expiry <= runtime::micros(self.version))
            || new.expiry(Document::trusted(&document)).is_some_and(|expiry| expiry <= self.now_micros);
        if is_expired { Err(Cause::new("it has expired")) } else { Ok(document) }
    }

    /// Writes a record, if its references allow it. `tested` has the paths of those whose absence a rule tests.
    async fn record(
        &mut self,
        collection: &Collection,
        (keys, tested): (&[ForeignKey<'_>], &[Vec<FieldId>]),
        row: &Row,
        document: &[u8],
    ) -> Result<Outcome, TransactionError> {
        let (today, own) = (self.transfer.today, (collection.id, row.id));
        let mut fields = DocumentBuilder::from_document(Document::trusted(document));
        let (mut waits, mut cleared) = (false, Vec::new());
        for key in keys {
            let is_required = collection.field_at(today, &key.path).is_some_and(|field| field.required);
            let name = || format!("{}.{}", collection.name, collection.path_names(today, &key.path).join("."));
            for id in referenced_ids(Document::trusted(document), &key.path) {
                let target = (key.target, id);
                let Some(cause) = self.absence(target).await?.filter(|_| target != own) else { continue };
                let is_late = self.plan.is_in_cycle(collection.id, key.target);
                let may_come = is_late && self.marks.get(&target) != Some(&Mark::Lost);
                if key.on_delete == OnDelete::SetNull
                    && !may_come
                    && tested.contains(&key.path)
                    && !mutant("restore-clears-a-tested-reference")
                {
                    let advice = today.collection(key.target).map(|target| {
                        format!("An access rule tests whether it is null: add --collection {}.", target.name)
                    });
                    let cause = Cause::new(format!("the target of {} is gone", name()));
                    return Ok(Outcome::Lost(cause.with_detail(advice)));
                }
                match self.position.round.patience {
                    // The check might refuse the record without it.
                    Patience::All | Patience::Required if may_come && collection.is_checked_at(today, &key.path) => {
                        waits = true;
                    }
                    // The task for values sets a late one, or reports it.
                    _ if key.on_delete == OnDelete::SetNull => cleared.extend((!is_late).then(|| (name(), cause))),
                    _ if !may_come => {
                        return Ok(Outcome::Lost(Cause::new(format!("the target of {} is gone", name()))));
                    }
                    Patience::All if may_come => waits = true,
                    Patience::Required if is_required => waits = true,
                    Patience::None if is_required => {
                        return Ok(Outcome::Lost(Cause::new(format!("the required {} leads into a cycle", name()))));
                    }
                    Patience::All | Patience::Required | Patience::None => {}
                }
                clear(&mut fields, key, id);
            }
        }
        if waits {
            return Ok(Outcome::Waits);
        }
        let cell = match self.create(collection, row, fields).await? {
            Ok(cell) => cell,
            Err(outcome) => return Ok(outcome),
        };
        for (name, cause) in cleared {
            self.report.lose(&name, cause, global(own));
        }
        if today.account.is_some_and(|account| account.collection == collection.id) {
            let keeps_password = self.plan.selection.dropped_collections.contains(&collection.id);
            let revival = Revival { keeps_password, is_blocked: row.is_blocked };
            self.users.push((GlobalId { collection: collection.id, document: row.id }, cell, revival));
            let passwords = if keeps_password { "the passwords that were still stored" } else { "no passwords" };
            self.report.note(format!("The users that came back are signed out, and have {passwords}."));
        }
        Ok(Outcome::Restored)
    }

    /// Writes a record, if its references by value allow it. To close a cycle, it leaves one of their values to the
    /// task for values.
    async fn create(
        &mut self,
        collection: &Collection,
        row: &Row,
        mut fields: DocumentBuilder,
    ) -> Result<Result<Cell, Outcome>, TransactionError> {
        let created = Document::trusted(&row.document).created().unwrap_or(row.written).min(self.version);
        // Each turn makes another reference null.
        loop {
            let rejection = match self.reviver.create((collection, row.id), fields.clone(), created).await? {
                Ok(cell) => return Ok(Ok(cell)),
                Err(rejection) => rejection,
            };
            let Rejection::Dangling { reference, .. } = rejection else {
                return Ok(Err(Outcome::Lost(rejection.into())));
            };
            let reference = collection.field(reference).expect("it is one of its fields");
            let (target, _) = reference.relation().expect("it is a reference");
            // It has none if the key was added later. Then nothing tells a cycle from a target that never was.
            let earlier = fields.get(reference.id).and_then(|value| match value {
                Value::Uuid(id) => Some((target, *id)),
                _ => None,
            });
            let mut may_come = self.plan.is_in_cycle(collection.id, target);
            if let Some(earlier) = earlier.filter(|_| may_come) {
                may_come = self.marks.get(&earlier) != Some(&Mark::Lost)
                    && (self.is_restored(earlier) || self.absence(earlier).await?.is_some());
            }
            let late = collection.optional_sources(self.transfer.today, reference).pop().filter(|_| earlier.is_some());
            match (self.position.round.patience, late) {
                (Patience::Required | Patience::None, Some(source)) if may_come => fields.set(source.id, Value::Null),
                (Patience::All | Patience::Required, _) if may_come => return Ok(Err(Outcome::Waits)),
                _ => return Ok(Err(Outcome::Lost(rejection.into()))),
            }
        }
    }

    fn mark(&mut self, record: RecordId, mark: Mark) {
        self.marks.insert(record, mark);
        self.new_marks.push((record, mark));
    }
}

/// Sets the references to one target to null.
fn clear(fields: &mut DocumentBuilder, key: &ForeignKey<'_>, target: DocumentId) {
    let mut value = fields.get(key.path[0]).cloned().unwrap_or(Value::Null);
    clear_below(&mut value, &key.path[1..], &[target].into());
    fields.set(key.path[0], value);
}
