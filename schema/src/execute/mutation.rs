//! Root fields of a mutation: one after the other in one transaction, each payload read right after its write.

use super::call::Returned;
use super::json::{JsonWriter, Null};
use super::level::{Child, Level, Resolver};
use super::roots::{RootLevel, read_roots};
use super::weights::Weights;
use crate::catalog::Collection;
use crate::plan::bind::AFFECTED_MAX;
use crate::plan::bind_write::BoundWrite;
use crate::plan::bound::Bound;
use crate::plan::hints::path_item;
use crate::plan::tree::*;
use crate::query::Reader;
use crate::query::read::sort::SortKeys;
use crate::record_key::RecordKey;
use crate::view::{Record, UNCOMMITTED, View};
use crate::write::{Deferred, Origin, Sequences, Writer};
use crate::{ApiError, Code, ErrorKind, GlobalId, Input, PathItem, TransactionError, scalar};
use serde_json::Value;
use std::borrow::Cow;
use vivarium_storage::runtime::{Instant, Runtime, mutant};
use vivarium_storage::{CollectionId, DocumentId, Version};

/// One attempt at a mutation, in one transaction.
pub(crate) struct MutationAttempt<'a> {
    pub(crate) view: View<'a>,
    pub(crate) runtime: &'a Runtime,
    pub(crate) sequences: &'a Sequences,
    pub(crate) now_micros: i64,
    pub(crate) bound: &'a Bound,
    pub(crate) deadline: Instant,
    pub(crate) memory_bytes_max: usize,
    pub(crate) deferred: &'a mut Deferred,
    /// The caller's name in the audit log.
    pub(crate) actor: &'a str,
}

/// What a root field needs beside its plan.
pub(crate) enum RootWork<'a> {
    Write(&'a BoundWrite<'a>),
    /// The outcome of its function, which has run.
    Returned(Returned),
    None,
}

impl MutationAttempt<'_> {
    fn resolver(&mut self) -> Resolver<'_> {
        Resolver::new(Reader::new(self.view.reborrow(), self.deadline, self.memory_bytes_max), self.bound)
    }

    fn writer(&mut self) -> Writer<'_> {
        Writer {
            view: self.view.reborrow(),
            runtime: self.runtime,
            sequences: self.sequences,
            now_micros: self.now_micros,
            deferred: self.deferred,
            origin: Origin::Application,
        }
    }

    /// Runs one root field, and writes its payload.
    ///
    /// # Errors
    /// The first error, with the path of its root field. Nothing may be committed.
    pub(crate) async fn root(
        &mut self,
        root: &Selected<Root>,
        work: RootWork<'_>,
        out: &mut JsonWriter<'_>,
    ) -> Result<(), TransactionError> {
        out.answer.data.extend_from_slice(&root.prefix);
        let written = match (&root.kind, work) {
            (Root::Write(plan), RootWork::Write(bound)) => self.write(root, (plan, bound), out).await?,
            (Root::Function(plan), RootWork::Returned(returned)) => {
                let level = self.resolver().call(plan, returned).await.map_err(|abort| abort_at_root(abort, root))?;
                if let RootLevel::Function(Err(failure)) = level {
                    return Err(abort_at_root(TransactionError::Failed(failure), root));
                }
                self.view.compute(|| out.root(root, &level))?
            }
            (Root::Kv(plan), _) => Box::pin(self.kv(plan, out)).await.map_err(|abort| abort_at_root(abort, root))?,
            (Root::Typename(name), _) => out.raw(name),
            _ => out.null(),
        };
        // Any error rolls the mutation back, even one in reading the payload.
        if written.is_err() || !out.answer.failures.is_empty() {
            let failure = std::mem::take(&mut out.answer.failures).into_iter().next();
            let failure = failure.unwrap_or_else(|| ApiError::new(Code::InternalServerError, "a payload is null"));
            return Err(abort_at_root(failure.into(), root));
        }
        Ok(())
    }

    /// Checks the constraints that earlier root fields have left open.
    pub(crate) async fn check_deferred(&mut self) -> Result<(), TransactionError> {
        self.writer().check_deferred().await
    }

    async fn write(
        &mut self,
        root: &Selected<Root>,
        (plan, bound): (&WritePlan, &BoundWrite<'_>),
        out: &mut JsonWriter<'_>,
    ) -> Result<Result<(), Null>, TransactionError> {
        let (mark, open) = (self.deferred.mark(), self.deferred.check().err());
        let written = self.field(plan, bound, out).await;
        self.deferred.since(mark, |failure| locate_at_root(failure, root));
        if self.deferred.is_broken() {
            let (broken, last) = (self.deferred.check(), written.err().map(|abort| abort_at_root(abort, root)));
            return Err(match (broken, last) {
                (Err(broken), Some(TransactionError::Failed(last))) => broken.and(*last).into(),
                (_, Some(abort @ TransactionError::Consensus(_))) => abort,
                (broken, _) => broken.expect_err("it is broken").into(),
            });
        }
        written.map_err(|abort| match (open, abort_at_root(abort, root)) {
            // Deferred violations of earlier fields can no longer be resolved, so report them too.
            (Some(open), TransactionError::Failed(failure)) => open.and(*failure).into(),
            (_, abort) => abort,
        })
    }

    async fn field(
        &mut self,
        plan: &WritePlan,
        bound: &BoundWrite<'_>,
        out: &mut JsonWriter<'_>,
    ) -> Result<Result<(), Null>, TransactionError> {
        let collection = self.view.collection(plan.collection);
        let path = |argument: &str| [PathItem::Name(argument.to_owned())];
        let ids = |records: &[Record]| records.iter().map(|record| record.id).collect::<Vec<_>>();
        let touched = match plan.action {
            Action::Create => {
                let data = bound.data.first().expect("a create has its data");
                AffectedRecords::created(self.writer().create_one(collection, data, &path("data")).await?)
            }
            Action::CreateMany => {
                let conflict = bound.conflict.as_ref();
                let created = self.writer().create_unless(collection, &bound.data, conflict, &path("data")).await?;
                AffectedRecords { ids: created.ids, affected: created.affected, created: true, along: Vec::new() }
            }
            Action::Restore => {
                let (ids, version) = bound.restore.as_ref().expect("a restore has its arguments");
                let restored = self.writer().restore(collection, ids, *version).await?;
                restored.warnings.into_iter().for_each(|warning| out.answer.warn(warning));
                AffectedRecords { ids: restored.ids, affected: restored.affected, created: false, along: Vec::new() }
            }
            Action::Erase => self.erase(collection, &bound.erased).await?,
            Action::Upsert => match self.find_target(collection, bound).await? {
                Some(record) => {
                    let touched = AffectedRecords::existing(vec![record.id]);
                    self.writer().update_read(collection, vec![record], &bound.edit).await?;
                    touched
                }
                None => AffectedRecords::created(self.create_at(collection, bound).await?),
            },
            Action::Update => {
                let record = self.target(collection, bound).await?;
                let touched = AffectedRecords::existing(vec![record.id]);
                self.writer().update_read(collection, vec![record], &bound.edit).await?;
                touched
            }
            Action::UpdateMany => {
                let records = Box::pin(self.bulk_targets(plan)).await?;
                let touched = AffectedRecords::existing(ids(&records));
                self.writer().update_read(collection, records, &bound.edit).await?;
                touched
            }
            Action::Delete => {
                let record = self.target(collection, bound).await?;
                let touched = AffectedRecords::existing(vec![record.id]);
                // The payload shows the record before the delete; its `query` field sees the state after it.
                let before = self.levels(plan, &touched.ids).await?;
                self.writer().delete_or_hide(collection, vec![record], &path("by")).await?;
                return self.write_payload(plan, &touched, before, out).await;
            }
            Action::DeleteMany => {
                let records = Box::pin(self.bulk_targets(plan)).await?;
                let touched = AffectedRecords::existing(ids(&records));
                self.writer().delete_or_hide(collection, records, &path("where")).await?;
                touched
            }
        };
        let levels = self.levels(plan, &touched.ids).await?;
        self.write_payload(plan, &touched, levels, out).await
    }

    async fn erase(
        &mut self,
        collection: &Collection,
        ids: &[DocumentId],
    ) -> Result<AffectedRecords, TransactionError> {
        let actor = self.actor;
        let mut along = self.writer().erase(collection.id, ids, actor).await?;
        let affected = along.len();
        let ids = along.extract_if(.., |id| id.collection == collection.id).map(|id| id.document).collect();
        Ok(AffectedRecords { ids, affected, created: false, along })
    }

    /// The record that a write's key identifies, if there is one.
    async fn find_target(
        &mut self,
        collection: &Collection,
        bound: &BoundWrite<'_>,
    ) -> Result<Option<Record>, TransactionError> {
        let key = bound.by.as_ref().unwrap_or(&RecordKey::NoMatch);
        let Some(id) = self.view.resolve(collection.id, key).await? else { return Ok(None) };
        let found =
            self.view.unless_mutant(mutant("upsert-matches-hidden-record")).records(collection.id, &[id]).await?;
        Ok(found.into_iter().flatten().next())
    }

    /// Creates the record of an upsert, which must match the upsert's key.
    async fn create_at(
        &mut self,
        collection: &Collection,
        bound: &BoundWrite<'_>,
    ) -> Result<DocumentId, TransactionError> {
        let mut data = Cow::Borrowed(bound.data.first().expect("an upsert has what it creates"));
        if let Some(RecordKey::Id(id)) = &bound.by
            && data.field("id").is_none()
            && let Input::Object(fields) = data.to_mut()
        {
            let id = GlobalId { collection: collection.id, document: *id }.to_string();
            fields.push(("id".to_owned(), Input::String(id)));
        }
        let id = self.writer().create_one(collection, &data, &[PathItem::Name("create".to_owned())]).await?;
        // A nested record may have taken the same key. The deferred check reports that.
        let shares_key = bound.by.iter().flat_map(RecordKey::entries).any(|key| self.deferred.is_shared_by(key, id));
        if shares_key
            || self.view.resolve(collection.id, bound.by.as_ref().unwrap_or(&RecordKey::NoMatch)).await? == Some(id)
        {
            return Ok(id);
        }
        let message = format!("The created {} does not match \"by\": give both the same key.", collection.name);
        Err(ApiError::new(Code::BadUserInput, message).with("inputPath", vec!["create"]).into())
    }

    /// The targets of a bulk write, in id order.
    async fn bulk_targets(&mut self, plan: &WritePlan) -> Result<Vec<Record>, TransactionError> {
        let bound = self.bound;
        let list = bound.list(plan.bulk_targets.expect("a write of several says which"));
        let found = self.resolver().reader.root_page(list, list.outputs).await?;
        let limit = list.window.count;
        if found.pages[0].next {
            // Clients show the number in a confirmation, so count exactly, up to what one operation could write.
            let all = list.with_limit(AFFECTED_MAX + 1);
            let matching = self.resolver().reader.root_page(&all, all.outputs).await?.records.len();
            let (more, shown) = if matching > AFFECTED_MAX { ("More than ", AFFECTED_MAX) } else { ("", matching) };
            let found = if shown == 1 { "1 record matches".to_owned() } else { format!("{more}{shown} records match") };
            let message = format!("{found}, and maxAffected allows {limit}: nothing was written.");
            let failure = ApiError::new(Code::AffectedLimitExceeded, message).with("affected", matching);
            return Err(failure.with("limit", limit).with("inputPath", vec!["maxAffected"]).into());
        }
        bound.count(found.records.len() as f64)?;
        Ok(found.records)
    }

    /// The target of a write, after checking its preconditions.
    async fn target(&mut self, collection: &Collection, bound: &BoundWrite<'_>) -> Result<Record, TransactionError> {
        let Some(record) = self.find_target(collection, bound).await? else {
            let message = format!("There is no {} with this key.", collection.name);
            let failure = ApiError::new(Code::NotFound, message).with("type", collection.name.as_str());
            let failure = failure.with("key", bound.key.clone()).with("inputPath", vec!["by"]);
            let key = bound.by.as_ref().unwrap_or(&RecordKey::NoMatch);
            return Err(Box::pin(self.view.explain_not_found(failure, collection, key)).await.into());
        };
        let failed = |message: &str, name: &str, version: Version| {
            let mut current = Vec::new();
            if version != UNCOMMITTED {
                scalar::write_version(version, &mut current);
            }
            let current = String::from_utf8(current).expect("digits are text");
            let failure = ApiError::new(Code::PreconditionFailed, message).with("inputPath", vec![name]);
            let current = if current.is_empty() { Value::Null } else { Value::String(current) };
            TransactionError::from(failure.with("currentVersion", current))
        };
        let version = record.version();
        if bound.version.is_some_and(|wanted| wanted != version) {
            return Err(failed("The record is at another version.", "ifVersion", version));
        }
        if let Some(changed) = self.changed_since(collection, &record, bound).await? {
            return Err(failed(&format!("{changed} has changed since it was read."), "ifUnchangedSince", version));
        }
        if let Some(condition) = &bound.condition {
            let asked = std::slice::from_ref(&record);
            let holds = self.view.matches(condition, asked).await?;
            if holds != [true] {
                return Err(failed("The record does not satisfy the condition.", "if", version));
            }
        }
        Ok(record)
    }

    /// Reads what a payload selects of its records.
    async fn levels(&mut self, plan: &WritePlan, ids: &[DocumentId]) -> Result<Vec<PayloadLevel>, TransactionError> {
        let bound = self.bound;
        let mut levels = Vec::with_capacity(plan.payload.len());
        for field in &plan.payload {
            levels.push(match &field.kind {
                PayloadField::Record(record) | PayloadField::Records(record) => {
                    let mut resolver = self.resolver();
                    let records = resolver.payload_records(record.collection, ids).await?;
                    let weights = Weights::shared(bound, records.len(), records.len());
                    PayloadLevel::Records(resolver.level(record, records, &weights).await?)
                }
                PayloadField::Edge { views, order, .. } => {
                    let mut resolver = self.resolver();
                    let records = resolver.payload_records(plan.collection, ids).await?;
                    let keys = resolver.reader.sort_keys(bound.order(*order), &records).await?;
                    let weights = Weights::shared(bound, records.len(), records.len());
                    let mut below = Vec::with_capacity(views.len());
                    for view in views {
                        below.push(resolver.level(view, records.clone(), &weights).await?.children);
                    }
                    PayloadLevel::Edge { records, keys, views: below }
                }
                _ => PayloadLevel::Plain,
            });
        }
        Ok(levels)
    }

    async fn write_payload(
        &mut self,
        plan: &WritePlan,
        AffectedRecords { ids, affected, created, along }: &AffectedRecords,
        mut levels: Vec<PayloadLevel>,
        out: &mut JsonWriter<'_>,
    ) -> Result<Result<(), Null>, TransactionError> {
        for (field, level) in plan.payload.iter().zip(&mut levels) {
            if let PayloadField::Query(roots) = &field.kind {
                *level = PayloadLevel::Query(read_roots(&mut self.resolver(), roots, Vec::new()).await?);
            }
        }
        let bound = self.bound;
        let write_field =
            |out: &mut JsonWriter<'_>, at: usize, field: &Selected<PayloadField>| match (&field.kind, &levels[at]) {
                (PayloadField::Typename(name), _) => out.raw(name),
                (PayloadField::Record(plan), PayloadLevel::Records(level)) => {
                    let record = level.records.first().ok_or(Null)?;
                    out.record(plan, record, &level.children, 0)
                }
                (PayloadField::Records(plan), PayloadLevel::Records(level)) => {
                    let records = level.records.iter().enumerate();
                    out.list(records, |out, (at, record)| out.record(plan, record, &level.children, at))
                }
                (PayloadField::Edge { fields, views, order }, PayloadLevel::Edge { records, keys, views: below }) => {
                    let record = records.first().ok_or(Null)?;
                    out.object(fields, |out, _, field| match &field.kind {
                        EdgeField::Typename(name) => out.raw(name),
                        EdgeField::Cursor => out.cursor(bound.order(*order), &keys[0]),
                        EdgeField::Distance => out.distance(bound.order(*order), &keys[0]),
                        EdgeField::Score | EdgeField::Depth => out.null(),
                        EdgeField::Highlights { .. } => out.raw(b"[]"),
                        EdgeField::Node { view } => out.record(&views[*view], record, &below[*view], 0),
                    })
                }
                (PayloadField::Created, _) => out.boolean(*created),
                (PayloadField::AffectedCount, _) => out.raw(affected.to_string().as_bytes()),
                (PayloadField::DeletedId, _) => out.id(plan.collection, ids.first().copied().ok_or(Null)?),
                (PayloadField::DeletedIds, _) => {
                    let own = ids.iter().map(|id| GlobalId { collection: plan.collection, document: *id });
                    out.list(own.chain(along.iter().copied()), |out, id| out.id(id.collection, id.document))
                }
                (PayloadField::Commit(fields), _) => out.commit(fields, UNCOMMITTED),
                (PayloadField::Query(roots), PayloadLevel::Query(levels)) => out.query(roots, levels),
                _ => unreachable!("each field was read as it was planned"),
            };
        self.view.compute(|| out.object(&plan.payload, write_field))
    }
}

impl Resolver<'_> {
    /// The records that a write affected, all of which the caller must be able to read.
    async fn payload_records(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Record>, TransactionError> {
        let records =
            self.reader.records_unless_mutant(mutant("payload-shows-hidden-records"), collection, ids).await?;
        if records.len() < ids.len() && self.reader.view.hides(collection) {
            let name = self.reader.view.collection(collection).name.as_str();
            let message =
                format!("You may not read this {name} as written, so nothing was written: select commit instead.");
            let failure = ApiError::new(Code::Forbidden, message).with("type", name);
            return Err(failure.of_kind(ErrorKind::HiddenPayload).into());
        }
        Ok(records)
    }
}

/// The records that a write affected.
struct AffectedRecords {
    ids: Vec<DocumentId>,
    /// How many of them were written.
    affected: usize,
    /// They were newly created.
    created: bool,
    /// The records of other collections that an erasure took along.
    along: Vec<GlobalId>,
}

impl AffectedRecords {
    fn created(id: DocumentId) -> AffectedRecords {
        AffectedRecords { ids: vec![id], affected: 1, created: true, along: Vec::new() }
    }

    fn existing(ids: Vec<DocumentId>) -> AffectedRecords {
        AffectedRecords { affected: ids.len(), ids, created: false, along: Vec::new() }
    }
}

/// What was read for a field of a payload.
enum PayloadLevel {
    Plain,
    Records(Level),
    Edge { records: Vec<Record>, keys: SortKeys, views: Vec<Vec<Child>> },
    Query(Vec<RootLevel>),
}

/// Attributes an abort to a root field.
pub(crate) fn abort_at_root(abort: TransactionError, root: &Selected<Root>) -> TransactionError {
    match abort {
        TransactionError::Failed(mut failure) => {
            locate_at_root(&mut failure, root);
            TransactionError::Failed(failure)
        }
        other => other,
    }
}

/// Adds a root field's path and location to an error.
fn locate_at_root(failure: &mut ApiError, root: &Selected<Root>) {
    failure.each(&mut |failure| {
        failure.path.insert(0, path_item(&root.key));
        if failure.locations.is_empty() {
            failure.locations.push(root.location);
        }
    });
}
