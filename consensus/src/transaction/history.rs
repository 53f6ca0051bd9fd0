//! Historical reads: forks at earlier versions, the changes of a collection or record, and their retention.

use super::Transaction;
use super::cluster_snapshot::RoutedReader;
use crate::{Error, Result};
use vivarium_storage::engine::{AmbiguousTimes, ChangePage, CommitChanges, Retention};
use vivarium_storage::runtime::{BoxFuture, CLOCK_TOLERANCE_MICROS};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, KeyRange, Space, Version, key};

/// Names a sequence of commits. Two clusters with equal lineages mean the same commit by a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lineage {
    /// The cluster's id. A restored copy has a new one.
    pub cluster: [u8; 16],
    /// The first commit after the last forced recovery or restore, or 0. The earlier commits are inherited.
    pub since: Version,
}

impl Transaction {
    /// A read-only transaction at `version`, on the same snapshot and under the same read limit. It does not see this
    /// transaction's writes, and its metadata is the snapshot's newest. Below the watermark, a read of a collection
    /// or index without enough retention fails with `NotRetained`.
    ///
    /// # Errors
    /// `VersionGone` if `version` is later than the snapshot: see [`crate::Node::close_version`].
    pub fn at(&self, version: Version) -> Result<Transaction> {
        if version > self.snapshot.version() {
            return Err(Error::VersionGone { version, oldest: self.watermark() });
        }
        let fork = Transaction::new(self.node.clone(), self.snapshot.clone(), version, false);
        Ok(Transaction { recording: false, budget: self.budget.share(), ..fork })
    }

    /// True if its snapshot has commits after its version.
    pub fn is_historical(&self) -> bool {
        self.version < self.snapshot.version()
    }

    /// Whether the rows of the index or the collection of `key` are retained at its version.
    pub fn retains(&self, space: Space, key: &[u8]) -> bool {
        self.version >= self.snapshot.oldest_readable(space, key)
    }

    /// The history in which this cluster writes now.
    ///
    /// # Errors
    /// Storage errors.
    pub fn lineage(&self) -> Result<Lineage> {
        let since = self.snapshot.last_recovery().map_err(|error| self.read_error(error))?;
        Ok(Lineage { cluster: self.node.identity.cluster.into_bytes(), since })
    }

    /// The period that has `time`, if the version of that number is the state of another moment. Until the leader has
    /// recorded a step back of its clock, that holds for all times before the newest version.
    ///
    /// # Errors
    /// Storage errors.
    pub fn ambiguity_of(&self, time: Version) -> Result<Option<AmbiguousTimes>> {
        let recorded = self.snapshot.ambiguous_times().map_err(|error| self.read_error(error))?;
        let mut periods = Vec::from_iter(recorded.into_iter().map(|(period, _)| period));
        let (now, newest) = (self.node.runtime.now_micros(), self.snapshot.version());
        let is_near = |earlier: u64, later: u64| later <= earlier.saturating_add(CLOCK_TOLERANCE_MICROS);
        let is_recorded = |period: &AmbiguousTimes| is_near(period.from.0, now) && is_near(period.until.0, newest.0);
        if !is_near(now, newest.0) && !periods.iter().any(is_recorded) {
            periods.push(AmbiguousTimes { from: Version(0), until: newest });
        }
        Ok(periods.into_iter().find(|period| period.contains(time)))
    }

    /// The oldest version at which every collection can be read.
    pub fn watermark(&self) -> Version {
        self.snapshot.watermark()
    }

    /// The oldest version at which a collection can be read.
    pub fn oldest_version(&self, database: DatabaseId, collection: CollectionId) -> Version {
        self.snapshot.oldest_version(database, collection)
    }

    /// The oldest version at which some collection of a database can be read.
    pub fn oldest_database_version(&self, database: DatabaseId) -> Version {
        self.snapshot.oldest_database_version(database)
    }

    /// The commits of a collection after `after`, up to this transaction's version. The page ends with the commit that
    /// brings it to `limit` changes. The whole collection joins the read set.
    ///
    /// # Errors
    /// `VersionGone` if some of these changes are not kept, or `after` is later than the transaction; `VersionLost`;
    /// the errors of [`Transaction::get_many`].
    pub fn changes(
        &mut self,
        database: DatabaseId,
        collection: CollectionId,
        after: Version,
        limit: usize,
    ) -> BoxFuture<'_, Result<ChangePage>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            if after > self.version {
                return Err(Error::VersionGone { version: after, oldest: self.oldest_version(database, collection) });
            }
            if let Some(lost) = self.snapshot.lost_around(after).map_err(|error| self.read_error(error))? {
                return Err(Error::VersionLost { version: after, kept: lost.kept });
            }
            if self.recording {
                self.read_set.range(Space::Document, key::documents(database, collection));
            }
            let page = match self.routed(Space::Document) {
                Some(reader) => reader.changes((database, collection), after, limit).await,
                None => self.snapshot.changes((database, collection), after, self.version, limit).map_err(Error::from),
            };
            let page = page.map_err(|error| self.routed_error(error))?;
            self.budget.charge(page.commits.len()).await?;
            Ok(page)
        })
    }

    /// As [`Transaction::changes`], for a range of one index of links or of their tombstones. Each change has the id at
    /// the end of its key; a write that changed nothing may be among them. The range joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`] at the version `after`.
    pub fn link_changes<'f>(
        &'f mut self,
        range: &'f KeyRange,
        after: Version,
        limit: usize,
    ) -> BoxFuture<'f, Result<ChangePage>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            if self.recording {
                self.read_set.range(Space::Index, range.clone());
            }
            // A reader that keeps up need not walk the range.
            if let Some(writes) = self.node.watches.recent_links(range, after, self.version) {
                return Ok(ChangePage::of_links(writes, self.version, limit));
            }
            self.at(after)?.prepare_reads(Space::Index, Some(&range.start))?;
            self.reader().link_changes(range, after, limit).await.map_err(|error| self.routed_error(error))
        })
    }

    /// As [`Transaction::link_changes`], for a range of any index: all commits after `after` that are still retained.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn entry_writes<'f>(&'f mut self, range: &'f KeyRange, after: Version) -> BoxFuture<'f, Result<ChangePage>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            if self.recording {
                self.read_set.range(Space::Index, range.clone());
            }
            let mut after = after.max(self.snapshot.oldest_readable(Space::Index, &range.start));
            let page = loop {
                let read = self.reader().link_changes(range, after, usize::MAX).await;
                match read.map_err(|error| self.routed_error(error)) {
                    // A replica's history may have ended a little earlier than this snapshot's.
                    Err(Error::VersionGone { oldest, .. }) if after < oldest && oldest <= self.version => {
                        after = oldest
                    }
                    page => break page?,
                }
            };
            self.budget.charge(1 + page.commits.len()).await?;
            Ok(page)
        })
    }

    /// At most `limit` committed changes of a record up to `through`, newest first, as far back as its history is
    /// kept. The record joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn versions(
        &mut self,
        database: DatabaseId,
        collection: CollectionId,
        id: DocumentId,
        through: Version,
        limit: usize,
    ) -> BoxFuture<'_, Result<Vec<CommitChanges>>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            let key = key::document(database, collection, id);
            self.depend_on(Space::Document, &key);
            let at = through.min(self.version);
            let found = match self.routed(Space::Document) {
                Some(reader) => RoutedReader { at, ..reader }.versions(key, limit).await,
                None => self.snapshot.versions(&key, at, limit).map_err(Error::from),
            };
            let found = found.map_err(|error| self.routed_error(error))?;
            self.budget.charge(found.len()).await?;
            Ok(found)
        })
    }

    /// Sets the retention of a collection from this commit on; `None` releases its retained history permanently. Writes
    /// nothing if nothing changes.
    ///
    /// # Errors
    /// As [`Transaction::peek`].
    pub fn set_retention(
        &mut self,
        database: DatabaseId,
        collection: CollectionId,
        retention: Option<Retention>,
    ) -> Result<()> {
        let key = Retention::key(database, collection);
        self.depend_on(Space::Meta, &key);
        let stored = self.peek_stored(&key)?;
        let value = retention.map(|retention| retention.encode(stored.as_ref())).transpose()?;
        if value.as_deref() == stored.as_ref().map(|cell| &*cell.value) {
            // The cell's version is part of its meaning, so even an equal value must not be written.
            self.writes.restore(Space::Meta, key, None);
        } else {
            self.write(Space::Meta, key, value);
        }
        Ok(())
    }

    /// Prepares a batch of reads that begins with `first`. The store checks the retention of every key; this check
    /// names the collection or index.
    pub(super) fn prepare_reads(&mut self, space: Space, first: Option<&[u8]>) -> Result<()> {
        if self.version < self.watermark()
            && let (Space::Document | Space::Index, Some(key)) = (space, first)
            && let Some(id) = key.as_chunks().0.get(1)
        {
            let (version, oldest) = (self.version, self.snapshot.oldest_readable(space, key));
            if version < oldest {
                let owner = key::document_owner(key).filter(|_| space == Space::Document);
                let id = owner.map_or(u32::from_be_bytes(*id), |owner| owner.collection.0);
                return Err(Error::NotRetained { version, oldest, space, id });
            }
        }
        self.load_tombstones(space, first)
    }
}
