//! The sweeper's transactions. Each is decided on an earlier snapshot, so it rechecks its preconditions.

use super::clock::Clock;
use super::queue::{Item, Queue};
use crate::commit::TransactOptions;
use crate::database::Database;
use crate::database::background::{TaskKind, crashed_at};
use crate::horizon::{Expiring, Horizons};
use crate::kv::layout;
use crate::view::View;
use crate::write::{Deferred, Dependents, Origin, RecordId, Size, Writer};
use crate::{ApiError, Catalog, Code, TransactionError};
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::crashes::{FILE, Step};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, Key, Space, Version};

/// Attempts of one transaction. The leader's retry queue usually lets the second succeed.
const ATTEMPTS_MAX: u32 = 5;

/// What one transaction does.
#[derive(Clone, Copy)]
pub(super) enum Action<'a> {
    SetClock {
        old: Option<Clock>,
        new: Option<Clock>,
    },
    SetHorizon {
        data: Expiring,
        old: Option<i64>,
        new: Option<i64>,
    },
    DeleteEntries(&'a [Item]),
    DeleteRecords(Candidates<'a>),
    /// Clears some references to the one candidate, or else finds records that must be deleted before it. It skips the
    /// references before the index entry `start`.
    Detach {
        record: Candidates<'a>,
        start: Option<&'a Key>,
        left_out: &'a [RecordId],
    },
}

/// Records that seem to be due, by themselves or by a cascade.
#[derive(Clone, Copy)]
pub(super) struct Candidates<'a> {
    pub(super) collection: CollectionId,
    pub(super) ids: &'a [DocumentId],
    pub(super) cause: Cause,
}

/// Why records are due.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    /// The items of a queue have expired up to a time.
    Expiry { source: Expiring, until: i64 },
    /// A delete has left its large cascade to the sweeper.
    Deletion,
}

/// Commits the actions of one round.
pub(super) struct Committer<'a> {
    pub(super) database: &'a Database,
    /// The commit that wrote the round's catalog.
    pub(super) catalog_version: Version,
    pub(super) now: i64,
}

/// What a transaction did.
#[derive(Default)]
pub(super) struct Effect {
    pub(super) deleted: usize,
    pub(super) dependents: Option<Dependents>,
}

impl Committer<'_> {
    /// # Errors
    /// `Conflict` also if the catalog, or the value that the action replaces, has changed.
    pub(super) async fn commit(&self, action: Action<'_>) -> Result<Effect, TransactionError> {
        let timeout = Duration::from_millis(self.database.limits().timeout_ms);
        // The round holds its snapshot. Expiry must also work in a full database, where it frees space.
        let options = TransactOptions::attempts(ATTEMPTS_MAX, timeout).nested().without_quota().without_triggers();
        let effect = self.database.transact(options, |attempt| {
            Box::pin(async move {
                if attempt.schema.version != self.catalog_version {
                    return Ok(None);
                }
                attempt.has_diagnostics = true;
                let step = self.step(&attempt.catalog, action)?;
                let applied = pin!(self.apply(&attempt.catalog, &mut attempt.transaction, action));
                if let Some(step) = step { step.run(applied).await } else { applied.await }
            })
        });
        let effect = effect.await?.ok_or(Error::Conflict)?;
        self.database.inner.lasting.expired.fetch_add(effect.deleted as u64, Ordering::Relaxed);
        Ok(effect)
    }

    /// The step that counts crashes against the records of an action. Its refusal is an obstacle like any other, after
    /// which the sweeper takes fewer records, or leaves one hidden.
    fn step(&self, catalog: &Catalog, action: Action<'_>) -> Result<Option<Step>, ApiError> {
        let (Action::DeleteRecords(candidates) | Action::Detach { record: candidates, .. }) = action else {
            return Ok(None);
        };
        match TaskKind::Expiry.work(self.database.id(), 0).step(candidates.ids) {
            Some(step) if step.records == candidates.ids.len() => Ok(Some(step)),
            Some(_) => Err(ApiError::new(Code::InternalServerError, "The node has crashed at one of these records.")),
            None => {
                let collection = catalog.collection(candidates.collection).expect("the catalog is that of the round");
                let remedy = format!("stop it, give it more memory, and delete the file {FILE} in its data directory");
                Err(crashed_at(collection, candidates.ids[0], &remedy))
            }
        }
    }

    /// `None`, with nothing written, if the value that the action replaces has changed.
    async fn apply(
        &self,
        catalog: &Catalog,
        transaction: &mut Transaction,
        action: Action<'_>,
    ) -> Result<Option<Effect>, TransactionError> {
        let (database, mut effect) = (self.database, Effect::default());
        match action {
            Action::SetClock { old, new } => {
                if Clock::read(transaction, database.id())? != old {
                    return Ok(None);
                }
                Clock::write(new, transaction, database.id());
            }
            Action::SetHorizon { data, old, new } => {
                let horizons = Horizons::read(transaction, database.id()).await?;
                if horizons.get(data) != old {
                    return Ok(None);
                }
                self.set_horizon(catalog, transaction, horizons, (data, new)).await?;
            }
            Action::DeleteEntries(items) => effect.deleted = delete_entries(transaction, items).await?,
            Action::DeleteRecords(candidates) | Action::Detach { record: candidates, .. } => {
                let mut view = self.view(catalog, transaction);
                let (ids, collection) = (candidates.expired(&mut view).await?, view.collection(candidates.collection));
                let mut writer = Writer {
                    view,
                    runtime: database.node().runtime(),
                    sequences: &database.inner.lasting.sequences,
                    now_micros: self.now,
                    deferred: &mut Deferred::default(),
                    origin: Origin::Application,
                };
                if let (Action::Detach { start, left_out, .. }, [id]) = (action, &ids[..]) {
                    effect.dependents = Some(writer.next_dependents((collection.id, *id), start, left_out).await?);
                } else {
                    writer.delete_step(collection, &ids, candidates.size_max()).await?;
                    effect.deleted = ids.len();
                }
                writer.check_deferred().await?;
            }
        }
        Ok(Some(effect))
    }

    /// Replaces a horizon. It is removed only if it hides nothing.
    async fn set_horizon(
        &self,
        catalog: &Catalog,
        transaction: &mut Transaction,
        mut horizons: Horizons,
        (data, new): (Expiring, Option<i64>),
    ) -> Result<(), TransactionError> {
        let (database, old) = (self.database.id(), horizons.get(data));
        let queue = Queue::all(catalog).into_iter().find(|queue| queue.data() == data);
        if let (Some(queue), Some(old), None) = (queue, old, new)
            && !queue.items(&mut self.view(catalog, transaction), queue.start(database), old, 1).await?.is_empty()
        {
            return Ok(());
        }
        horizons.set(data, new);
        self.view(catalog, transaction).put_horizons(&horizons).await
    }

    fn view<'v>(&'v self, catalog: &'v Catalog, transaction: &'v mut Transaction) -> View<'v> {
        View::new(self.database.node(), self.database.id(), catalog, transaction).including_expired()
    }
}

impl Candidates<'_> {
    /// One expired record may take along as much as a request's delete, since no step makes a cycle or a chain shorter.
    fn size_max(&self) -> Size {
        if matches!((self.cause, self.ids), (Cause::Expiry { .. }, [_])) { Size::WHOLE } else { Size::STEP }
    }

    /// The candidates that still exist and are still due.
    async fn expired(&self, view: &mut View<'_>) -> Result<Vec<DocumentId>, TransactionError> {
        let mut horizons = Horizons::default();
        match self.cause {
            Cause::Expiry { source, until } => {
                horizons.set(source, Some(if mutant("sweeper-deletes-prolonged-record") { i64::MAX } else { until }));
            }
            Cause::Deletion => horizons = view.horizons().await?.of_deleted(),
        }

        let expired = view.expired_under(&horizons, self.collection, self.ids).await?;
        if expired.len() < self.ids.len() {
            sometimes("a record is prolonged or deleted just before it expires");
        }
        Ok(Vec::from_iter(expired))
    }
}

/// Deletes the entries whose rows are still queued: a write that changes an expiry removes its row.
async fn delete_entries(transaction: &mut Transaction, items: &[Item]) -> Result<usize, TransactionError> {
    let rows: Vec<Key> = items.iter().map(|item| item.key.clone()).collect();
    let cells = transaction.get_many(Space::KeyValue, &rows).await?;
    let mut deleted = 0;
    for (row, _) in
        rows.into_iter().zip(cells).filter(|(_, cell)| cell.is_some() || mutant("sweeper-deletes-prolonged-record"))
    {
        transaction.delete(Space::KeyValue, layout::split_queue_key(&row)?.1);
        transaction.delete(Space::KeyValue, row);
        deleted += 1;
    }
    Ok(deleted)
}
