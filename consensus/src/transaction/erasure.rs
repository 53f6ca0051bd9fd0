//! What a transaction knows of erased records, and the sweep of expired answers.

use super::Transaction;
use crate::state_machine::idempotency;
use crate::{Error, Result};
use vivarium_storage::engine::ErasedRecord;
use vivarium_storage::{Key, Space, Version};

impl Transaction {
    /// The version of the last erasure in its snapshot, of any database; 0 if there was none.
    pub fn last_erasure(&self) -> Version {
        self.snapshot.last_erasure()
    }

    /// How many markers of erased records this node has in memory.
    pub fn loaded_markers(&self) -> usize {
        self.snapshot.loaded_markers()
    }

    /// The last commit that erased a record, or [`Transaction::OWN`]. The record's marker joins the read set.
    ///
    /// # Errors
    /// `Storage`, `Reopened`.
    pub fn erased_at(&mut self, record: ErasedRecord) -> Result<Option<Version>> {
        let marker = record.marker();
        self.depend_on(Space::Meta, &marker);
        if self.writes.get(Space::Meta, &marker).is_some() {
            return Ok(Some(Transaction::OWN));
        }
        self.snapshot.erased_at(record).map_err(|error| self.read_error(error))
    }

    /// As [`Transaction::at`], with the records that were erased after `version`. No client may see their values.
    ///
    /// # Errors
    /// `VersionGone` if the store may have dropped them.
    pub fn at_including_erased(&self, version: Version) -> Result<Transaction> {
        let snapshot = self.snapshot.clone().with_erasures_through(version);
        let snapshot = snapshot.ok_or(Error::VersionGone { version, oldest: self.last_erasure() })?;
        Ok(Transaction { snapshot, ..self.at(version)? })
    }

    /// Deletes the idempotency records that have expired by `now` in one page after the key `after`. Returns the key
    /// after which the next page begins. The transaction must write nothing else.
    ///
    /// # Errors
    /// `Storage`, `Reopened`.
    pub fn sweep_outcomes(&mut self, after: Option<&Key>, now: Version) -> Result<Option<Key>> {
        let page = idempotency::expired_page(&self.snapshot, after, now);
        let (expired, last) = page.map_err(|error| self.read_error(error))?;
        expired.into_iter().for_each(|key| self.delete(Space::Meta, key));
        Ok(last)
    }
}
