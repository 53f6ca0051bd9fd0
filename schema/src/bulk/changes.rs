//! Replays another database's changes through the checks of all writes.
//!
//! Invariant: the steps of a batch and its position are one commit, so a follower that crashes applies nothing twice.

use super::change_batch::{Action, ChangeBatch, ChangeStep, ChangesWritten, POSITIONS, Position, duplicate};
use super::{Bulk, line, read, references, row, sql_texts};
use crate::catalog::{Collection, Field, FieldKind};
use crate::commit::TransactOptions;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::input_path::InputPath;
use crate::spelling;
use crate::view::View;
use crate::write::{Deferred, Edit, Origin, Writer};
use crate::{ApiError, Code, GlobalId, Input, TransactionError, kv};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeSet;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::BoxFuture;

type Fields = Map<String, Value>;

impl<'f> Bulk<'f> {
    /// Applies the steps and advances the position, if it has the expected value. Returns when they are durable.
    ///
    /// # Errors
    /// The first step that is invalid, or an error of the node. A batch with a position can be sent again.
    pub fn change(self, batch: &'f ChangeBatch) -> BoxFuture<'f, Result<ChangesWritten, ApiError>> {
        Box::pin(async move {
            let options = TransactOptions::until(self.database.default_deadline()).without_triggers();
            self.database
                .transact(options, |attempt| Box::pin(self.try_bulk_change(attempt, batch)))
                .await
                .map_err(response::failure)
        })
    }

    async fn try_bulk_change(
        self,
        attempt: &mut Attempt<'_>,
        batch: &ChangeBatch,
    ) -> Result<ChangesWritten, TransactionError> {
        attempt.has_diagnostics = true;
        let mut deferred = Deferred::default();
        deferred.outdated_references = Some(BTreeSet::new());
        let writer = Writer {
            view: View::new(self.database.node(), self.database.id(), &attempt.catalog, &mut attempt.transaction),
            runtime: self.database.node().runtime(),
            sequences: self.database.sequences(),
            now_micros: i64::try_from(attempt.now).unwrap_or(i64::MAX),
            deferred: &mut deferred,
            origin: Origin::Copy,
        };
        Replay { writer, written: ChangesWritten::default() }.batch(batch).await
    }
}

/// One attempt at a batch.
pub(super) struct Replay<'a> {
    pub(super) writer: Writer<'a>,
    pub(super) written: ChangesWritten,
}

impl<'a> Replay<'a> {
    async fn batch(&mut self, batch: &ChangeBatch) -> Result<ChangesWritten, TransactionError> {
        if let Some(Position { key, expected, .. }) = &batch.position {
            let entry = kv::get(&mut self.writer.view, POSITIONS, key).await?;
            let position = entry.and_then(|entry| serde_json::from_slice(&entry.value).ok()).unwrap_or_default();
            if position != *expected {
                return Ok(ChangesWritten { position, ..ChangesWritten::default() });
            }
        }
        let mut steps = Vec::with_capacity(batch.steps.len());
        for step in &batch.steps {
            steps.push(self.with_copied(step).await?);
        }
        let moved = batch.position.as_ref().filter(|moved| moved.next != moved.expected);
        for run in steps.chunk_by(|one, next| is_same_run(one, next)) {
            let collection = self.collection(&run[0].collection)?;
            self.run(collection, run).await.map_err(|abort| within(collection, abort))?;
            // The next step may depend on the whole of this one, and would fail for another reason.
            if moved.is_some() && self.written.after.is_some() {
                let message = "The collection has more records than one step clears.";
                return Err(ApiError::new(Code::QueryTooComplex, message).into());
            }
        }
        self.writer.check_deferred().await?;
        if let Some(Position { key, next, .. }) = moved {
            self.check_outdated_references(batch)?;
            let change = kv::Change::Put { value: next.to_string().into_bytes(), ttl: None };
            let write = kv::Write { key: key.clone(), change, condition: kv::Condition::Always };
            kv::write(&mut self.writer.view, POSITIONS, &write, self.writer.now_micros).await?;
        }
        let position = batch.position.as_ref().map(|position| position.next.clone()).unwrap_or_default();
        Ok(ChangesWritten { applied: true, position, ..std::mem::take(&mut self.written) })
    }

    /// Checks that a step has written or deleted each record that referred to a key before it changed. Otherwise its row
    /// still has the old value at the source, where another row has taken that key.
    fn check_outdated_references(&mut self, batch: &ChangeBatch) -> Result<(), ApiError> {
        let mut outdated = self.writer.deferred.outdated_references.take().unwrap_or_default();
        if outdated.is_empty() {
            return Ok(());
        }

        for step in &batch.steps {
            if let Action::Put { id, .. } | Action::Update { id, .. } | Action::Delete { id } = &step.action {
                outdated.remove(&(self.collection(&step.collection)?.id, document(id)?));
            }
        }
        let Some((holder, _)) = outdated.first() else { return Ok(()) };
        let holder = &self.writer.view.collection(*holder).name;
        let message = format!("The source has changed a key, but not a {holder} that refers to it.");
        Err(ApiError::new(Code::ReferenceViolation, message))
    }

    /// Reads the fields that a put copies, before any step changes them.
    async fn with_copied<'s>(&mut self, step: &'s ChangeStep) -> Result<Cow<'s, ChangeStep>, TransactionError> {
        let Action::Put { id, fields, copied: Some((from, names)) } = &step.action else {
            return Ok(Cow::Borrowed(step));
        };
        let (catalog, collection) = (self.writer.view.catalog(), self.collection(&step.collection)?);
        let Some(record) = self.writer.view.visible(collection.id, &[document(from)?]).await?.pop() else {
            let message =
                format!("The {} {from}, whose {} is needed, does not exist.", collection.name, names.join(", "));
            return Err(ApiError::new(Code::NotFound, message).into());
        };
        let mut fields = fields.clone();
        let mut texts = fields.get(spelling::MEMBER).and_then(Value::as_object).cloned().unwrap_or_default();
        for name in names {
            let field = field_named(collection, name)?;
            fields.insert(name.clone(), read::value(catalog, field, record.document().field(field.id)));
            sql_texts::of_field(catalog, (collection, field), record.document(), &mut texts);
        }
        fields.insert(spelling::MEMBER.to_owned(), texts.into());
        let action = Action::Put { id: id.clone(), fields, copied: None };
        Ok(Cow::Owned(ChangeStep { collection: step.collection.clone(), action }))
    }

    /// Applies steps that [`is_same_run`] has joined.
    async fn run(&mut self, collection: &'a Collection, run: &[Cow<'_, ChangeStep>]) -> Result<(), TransactionError> {
        let actions = run.iter().map(|step| &step.action);
        match &run[0].action {
            Action::Put { .. } => {
                let puts = actions.filter_map(|action| match action {
                    Action::Put { id, fields, .. } => Some(document(id).map(|id| (id, fields))),
                    _ => None,
                });
                self.put(collection, &puts.collect::<Result<Vec<_>, _>>()?).await
            }
            Action::Delete { .. } => {
                let ids = actions.filter_map(|action| match action {
                    Action::Delete { id } => Some(document(id)),
                    _ => None,
                });
                let ids = Vec::from_iter(self.existing(collection, &ids.collect::<Result<Vec<_>, _>>()?).await?);
                self.check_unreferenced(collection, &ids).await?;
                self.writer.delete(collection, &ids, &[]).await
            }
            Action::Link { id, field, .. } | Action::Unlink { id, field, .. } => {
                let others = actions.filter_map(|action| match action {
                    Action::Link { other, .. } | Action::Unlink { other, .. } => Some(document(other)),
                    _ => None,
                });
                let (id, others) = (document(id)?, others.collect::<Result<Vec<_>, _>>()?);
                let field = field_named(collection, field)?;
                if matches!(run[0].action, Action::Link { .. }) {
                    self.writer.update(collection, &[id], &relation_edit(field, "connect", &others)?).await
                } else {
                    self.unlink(collection, field, id, &others).await
                }
            }
            Action::Update { id, fields } => {
                let ids = Vec::from_iter(self.existing(collection, &[document(id)?]).await?);
                let input = self.input(collection, fields).await?;
                self.writer.update(collection, &ids, &Edit::of(input)).await
            }
            Action::Add { id, fields } => {
                let id = GlobalId { collection: collection.id, document: document(id)? };
                let count = self.duplicates(collection, id).await?;
                self.put(collection, &[(duplicate(id, count).document, fields)]).await
            }
            Action::Remove { id } => {
                let id = GlobalId { collection: collection.id, document: document(id)? };
                let last = self.duplicates(collection, id).await?.checked_sub(1);
                let last = last.map(|last| duplicate(id, last).document);
                self.check_unreferenced(collection, last.as_slice()).await?;
                self.writer.delete(collection, last.as_slice(), &[]).await
            }
            Action::Clear { field, after, first } => {
                let field = field.as_deref().map(|name| field_named(collection, name)).transpose()?;
                let records = self.page(collection, after.as_deref(), *first).await?;
                self.clear(collection, field, records).await
            }
            Action::Sweep { fields, after, first } => {
                let records = self.page(collection, after.as_deref(), *first).await?;
                self.sweep(collection, fields, records).await
            }
            Action::Skip { field, number } => self.skip(collection, field_named(collection, field)?, *number).await,
            Action::Release { ids } => {
                let ids = ids.iter().map(|id| document(id)).collect::<Result<Vec<_>, _>>()?;
                let ids = Vec::from_iter(self.existing(collection, &ids).await?);
                self.release(collection, ids).await
            }
            Action::Count { field, after, first } => {
                let field = field.as_deref().map(|name| field_named(collection, name)).transpose()?;
                let records = self.page(collection, after.as_deref(), *first).await?;
                self.count(field, &records).await
            }
        }
    }

    /// Creates or updates records in order. Consecutive new records are created together, which is fastest.
    async fn put(&mut self, collection: &Collection, puts: &[(DocumentId, &Fields)]) -> Result<(), TransactionError> {
        let mut there = self.existing(collection, &Vec::from_iter(puts.iter().map(|(id, _)| *id))).await?;
        let mut fresh = Vec::new();
        for (id, fields) in puts {
            let mut input = self.input(collection, fields).await?;
            if there.insert(*id) {
                if let Input::Object(fields) = &mut input {
                    let id = GlobalId { collection: collection.id, document: *id };
                    fields.push(("id".to_owned(), Input::String(id.to_string())));
                }
                fresh.push(input);
            } else {
                self.create(collection, &std::mem::take(&mut fresh)).await?;
                self.writer.update(collection, &[*id], &Edit::of(input)).await?;
            }
        }
        self.create(collection, &fresh).await
    }

    async fn create(&mut self, collection: &Collection, inputs: &[Input]) -> Result<(), TransactionError> {
        if !inputs.is_empty() {
            self.writer.create(collection, inputs, &[]).await?;
        }
        // The writer skips a list once the transaction is bound to fail, and later steps would miss its records.
        if self.writer.deferred.is_broken() { self.writer.check_deferred().await } else { Ok(()) }
    }

    async fn unlink(
        &mut self,
        collection: &Collection,
        field: &Field,
        id: DocumentId,
        others: &[DocumentId],
    ) -> Result<(), TransactionError> {
        let target = self.writer.view.collection(field.relation().map_or(collection.id, |(target, _)| target));
        let others = Vec::from_iter(self.existing(target, others).await?);
        let ids = Vec::from_iter(self.existing(collection, &[id]).await?);
        self.writer.update(collection, &ids, &relation_edit(field, "disconnect", &others)?).await
    }

    async fn skip(&mut self, collection: &Collection, field: &Field, number: i64) -> Result<(), TransactionError> {
        if field.auto_increment.is_none() {
            return Err(ApiError::new(Code::BadUserInput, format!("{} is not @autoIncrement.", field.name)).into());
        }
        self.writer.view.skip_number(self.writer.sequences, (collection.id, field), number).await
    }

    /// How many duplicates of an id exist. Their numbers have no gaps, so a galloping search finds the end.
    async fn duplicates(&mut self, collection: &Collection, id: GlobalId) -> Result<u32, TransactionError> {
        let (mut low, mut high) = (0_u32, None::<u32>);
        while high != Some(low) {
            let probe = high.map_or(low.saturating_mul(2), |high| low.midpoint(high));
            if probe == u32::MAX || self.existing(collection, &[duplicate(id, probe).document]).await?.is_empty() {
                high = Some(probe);
            } else {
                low = probe + 1;
            }
        }
        Ok(low)
    }

    async fn existing(
        &mut self,
        collection: &Collection,
        ids: &[DocumentId],
    ) -> Result<BTreeSet<DocumentId>, TransactionError> {
        Ok(self.writer.view.records(collection.id, ids).await?.into_iter().flatten().map(|record| record.id).collect())
    }

    async fn input(&mut self, collection: &Collection, fields: &Fields) -> Result<Input, TransactionError> {
        let catalog = self.writer.view.catalog();
        let mut fields = line::plain_object(fields);
        references::resolve_nested_keys(&mut self.writer.view, collection, &mut fields).await?;
        Ok(row::members(catalog, collection, &fields, &InputPath::Root(&[]))?)
    }

    fn collection(&self, name: &str) -> Result<&'a Collection, ApiError> {
        let found = self.writer.view.catalog().collection_named(name);
        found.ok_or_else(|| ApiError::new(Code::BadUserInput, format!("There is no collection {name}.")))
    }
}

/// Whether two steps can share one writer call. Records that are deleted together may refer to each other.
fn is_same_run(one: &ChangeStep, next: &ChangeStep) -> bool {
    one.collection == next.collection
        && match (&one.action, &next.action) {
            (Action::Put { .. }, Action::Put { .. }) | (Action::Delete { .. }, Action::Delete { .. }) => true,
            (Action::Link { id, field, .. }, Action::Link { id: next_id, field: next_field, .. }) => {
                (id, field) == (next_id, next_field)
            }
            _ => false,
        }
}

/// An update that does `verb` with these records in a many-to-many field.
pub(super) fn relation_edit(field: &Field, verb: &str, others: &[DocumentId]) -> Result<Edit<'static>, ApiError> {
    let FieldKind::ManyToMany { target, .. } = field.kind else {
        return Err(ApiError::new(Code::BadUserInput, format!("{} is not a many-to-many relation.", field.name)));
    };
    let object = |name: &str, value| Input::Object(vec![(name.to_owned(), value)]);
    let key = |id: &DocumentId| object("id", Input::String(GlobalId { collection: target, document: *id }.to_string()));
    Ok(Edit::of(object(&field.name, object(verb, Input::List(others.iter().map(key).collect())))))
}

pub(super) fn document(id: &str) -> Result<DocumentId, ApiError> {
    GlobalId::parse(id)
        .map(|id| id.document)
        .ok_or_else(|| ApiError::new(Code::BadUserInput, format!("{id} is not a valid id.")))
}

fn field_named<'c>(collection: &'c Collection, name: &str) -> Result<&'c Field, ApiError> {
    let missing = || ApiError::new(Code::BadUserInput, format!("{} has no field {name}.", collection.name));
    collection.field_named(name).ok_or_else(missing)
}

/// Adds the collection and the field to a step's error, because the sender cannot derive them from a path.
fn within(collection: &Collection, abort: TransactionError) -> TransactionError {
    let TransactionError::Failed(mut failure) = abort else { return abort };
    let path = failure.extra.iter().find(|(name, _)| *name == "inputPath").and_then(|(_, path)| path.as_array());
    let field = path.into_iter().flatten().filter_map(Value::as_str).find_map(|name| collection.field_named(name));
    let field = field.map_or_else(String::new, |field| format!(".{}", field.name));
    failure.message = format!("{}{field}: {}", collection.name, failure.message);
    TransactionError::Failed(failure)
}
