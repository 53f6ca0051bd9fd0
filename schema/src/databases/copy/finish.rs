//! The end of a copy: it repeats what its source has erased since its moment, and then gets its catalog.

use super::guard::{Contents, guard};
use super::job::{Copier, moment_lost, submit};
use crate::auth::audit::{self, Event};
use crate::commit::OpenTransaction;
use crate::database::Pause;
use crate::database::maintenance::erasure::erase_in_batches;
use crate::database::registry::CopyState;
use crate::database::schema_change::copied;
use crate::view::View;
use crate::write::{Deferred, Origin, Sequences, Writer};
use crate::{Catalog, Code, GlobalId, TransactionError, erasure, meta};
use vivarium_consensus::{Error, RangeCursor};
use vivarium_storage::engine::{ErasedIndexes, ErasedRecord};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DatabaseId, DocumentBuilder, KeyRange, MetaKind, Space, key};

/// The markers of erased records in one read.
const MARKERS_AT_ONCE: usize = 1_000;
/// A source that never stops erasing must not keep its copy from ending. What the last round misses counts as later.
const ERASURE_ROUNDS_MAX: usize = 10;

impl Copier<'_> {
    pub(super) async fn finish(&self) -> Result<(), TransactionError> {
        let catalog = &self.catalog().await?;
        // A planted bug: a record that was erased during the copy stays in it.
        if self.job.is_schema_only || mutant("copy-keeps-erased-records") {
            return self.publish(self.begin().await?, catalog).await;
        }
        for _ in 1..ERASURE_ROUNDS_MAX {
            let known = self.read().await?.version();
            self.repeat_erasures(catalog).await?;
            let mut transaction = self.begin().await?;
            let mut has_all = true;
            for database in self.erasing_databases() {
                let count = &meta::key(MetaKind::ErasureCount, database, &[]);
                transaction.depend_on(Space::Meta, count);
                has_all &= transaction.peek(count)?.is_none_or(|cell| cell.version <= known);
            }
            if has_all {
                match self.publish(transaction, catalog).await {
                    Err(TransactionError::Consensus(Error::Conflict)) => {}
                    published => return published,
                }
            }
        }
        self.repeat_erasures(catalog).await?;
        self.publish(self.begin().await?, catalog).await
    }

    async fn publish(&self, mut transaction: OpenTransaction, catalog: &Catalog) -> Result<(), TransactionError> {
        let job = &self.job;
        let mut info = self.entry(&mut transaction)?;
        // The master key may have been replaced meanwhile.
        let decrypted_from = if job.upload.is_some() { None } else { Some(job.source) };
        copied::seal((self.node, self.id), &mut transaction, decrypted_from, catalog).await?;
        let origin = info.origin.as_mut().expect("only a copy has a job");
        if !job.is_schema_only {
            // The source may have got another schema while it was copied.
            let is_past = job.is_chosen || transaction.peek_catalog_version(job.source) > job.version;
            let contents = Contents { source: job.source, same_tenant: &job.same_tenant, catalog, is_past };
            guard(&mut transaction, origin, contents).await?;
        }
        origin.state = CopyState::Whole(job.version);
        // A new tenant has nothing of its source to send a second time. A closed copy is no tenant yet.
        let is_new_tenant = job.is_schema_only && !origin.is_closed;
        let is_restored =
            job.is_chosen || job.upload.is_some() || copied::holds_expiry(self.node, job.source, &mut transaction)?;
        let cause = if is_restored { Pause::Restored } else { Pause::ByAdmin };
        let pause = (!is_new_tenant).then_some(cause);
        let of = if job.upload.is_some() { "a backup of " } else { "" };
        let detail = &format!("{} from {of}{} at version {}", info.name, origin.source, job.version);
        let event =
            Event { time: self.node.runtime().now_micros(), actor: &job.actor, action: "database.copy", detail };
        audit::append(&mut transaction, self.id, event)?;
        copied::install((self.node, self.id), &mut transaction, catalog, &job.actor, pause).await?;
        info.save(&mut transaction)?;
        job.delete(&mut transaction, self.id);
        submit(transaction).await?;
        tracing::info!(database = info.name, bytes = job.copied_bytes, "database copied");
        Ok(())
    }

    async fn repeat_erasures(&self, catalog: &Catalog) -> Result<(), TransactionError> {
        let mut records = Vec::new();
        for database in self.erasing_databases() {
            records.extend(self.erased_since(database, catalog).await?);
        }
        records.sort_unstable();
        records.dedup();
        // The refusal itself would quote values.
        let lost = || moment_lost("A record that was erased since its moment cannot be erased in that state.").into();
        let erased = erase_in_batches(&records, &|batch| Box::pin(self.erase(catalog, batch, &records))).await;
        match erased {
            Err(TransactionError::Failed(failure)) if failure.code != Code::Unavailable => {
                // Unless it is the copy that cannot go on.
                drop(self.begin().await?);
                Err(lost())
            }
            Err(TransactionError::Consensus(Error::TooLarge { .. })) => Err(lost()),
            erased => erased.map(drop),
        }
    }

    /// The databases whose erasures the copy repeats.
    fn erasing_databases(&self) -> Vec<DatabaseId> {
        [&[self.job.source][..], &self.job.same_tenant].concat()
    }

    /// The records that `source` has erased since the copy's moment, and the copy has not. Ascending.
    async fn erased_since(&self, source: DatabaseId, catalog: &Catalog) -> Result<Vec<GlobalId>, TransactionError> {
        let upload = &self.job.upload;
        // The log of a backup may end before the moment that it was restored to.
        let version = &upload.map_or(self.job.version, |upload| upload.newest_write.min(self.job.version));
        let mut records = Vec::new();
        let mut snapshot = self.read().await?;
        for collection in &catalog.collections {
            let range = KeyRange::prefix(&ErasedIndexes::key(source, collection.id));
            let mut cursor = RangeCursor::new(Space::Meta, range).recording_rows();
            while erasure::has_erased_since(&snapshot, (source, collection.id), *version)? {
                let Some(rows) = cursor.next(&mut snapshot, MARKERS_AT_ONCE).await? else { break };
                let later = rows
                    .iter()
                    .filter(|(_, marker)| marker.version > *version && marker.value[..] != *ErasedRecord::INCIDENTAL);
                for record in later.filter_map(|(key, _)| ErasedRecord::of_marker(key)) {
                    // A backup is whole, so nothing in it refers to a record that it lacks.
                    let key = [key::document(self.id, collection.id, record.id)];
                    if upload.is_some() && snapshot.get_many(Space::Document, &key).await?[0].is_none() {
                        continue;
                    }
                    if snapshot.erased_at(ErasedRecord { database: self.id, ..record })?.is_none() {
                        records.push(GlobalId { collection: collection.id, document: record.id });
                    }
                }
            }
        }
        Ok(records)
    }

    /// One commit, for records of one collection. They are a part of `repeated`, which is ascending.
    async fn erase(
        &self,
        catalog: &Catalog,
        records: &[GlobalId],
        repeated: &[GlobalId],
    ) -> Result<Option<Vec<GlobalId>>, TransactionError> {
        sometimes("a copy repeats an erasure of its source");
        let (collection, ids) = (records[0].collection, Vec::from_iter(records.iter().map(|record| record.document)));
        let keys = Vec::from_iter(ids.iter().map(|id| key::document(self.id, collection, *id)));
        let mut transaction = self.begin().await?;
        let stored = transaction.get_many(Space::Document, &keys).await?;
        // One that was erased before its turn is missing, though others may refer to it. An empty one stands in for it.
        for (key, _) in keys.into_iter().zip(stored).filter(|(_, cell)| cell.is_none()) {
            transaction.put(Space::Document, key, DocumentBuilder::new().finish(catalog.version, None)?);
        }
        let mut writer = Writer {
            view: View::new(self.node, self.id, catalog, &mut transaction).including_expired(),
            runtime: self.node.runtime(),
            sequences: &Sequences::new(self.node.clone(), self.id),
            now_micros: i64::try_from(self.node.runtime().now_micros()).unwrap_or(i64::MAX),
            deferred: &mut Deferred::default(),
            origin: Origin::Application,
        };
        let erased = writer.erase_or_detach(collection, &ids, &self.job.actor).await?;
        writer.check_deferred().await?;

        let incidental = Vec::from_iter(erased.iter().flatten().filter(|id| repeated.binary_search(id).is_err()));
        for id in &incidental {
            let record = ErasedRecord { database: self.id, collection: id.collection, id: id.document };
            transaction.put(Space::Meta, record.marker(), ErasedRecord::INCIDENTAL.to_vec());
        }
        if !incidental.is_empty() {
            let mut info = self.entry(&mut transaction)?;
            let origin = info.origin.as_mut().expect("only a copy has a job");
            *origin.incidental_erasures.get_or_insert(0) += incidental.len();
            info.save(&mut transaction)?;
        }
        submit(transaction).await?;
        Ok(erased)
    }
}
