//! Tests the candidates of an index on columns once most of them have been rejected, so that only the matches are fetched.
//!
//! Invariant: it drops only candidates that are hidden or do not match, and keeps the order of the others. The test is an
//! attempt, and a scan reads no more entries ahead than the test has spared it records. So a limit on rows refuses nothing
//! that it would allow without columns.

use super::Reader;
use crate::TransactionError;
use crate::filter::Filter;
use crate::view::Tried;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId};

/// The index entries that are read for one test. Each test passes all segments, so larger tests are cheaper.
const READ_AHEAD_MAX: usize = 32_000;

/// What a read has learned about its candidates.
#[derive(Clone, Copy, Default)]
pub(super) struct Sieve {
    /// The candidates that were fetched or dropped.
    examined: usize,
    matched: usize,
    /// The candidates that were dropped without a fetch.
    dropped: usize,
    /// Columns cannot test the filter and the rule, or have exceeded a limit.
    has_given_up: bool,
}

impl Sieve {
    pub(super) fn count_fetched(&mut self, candidates: usize) {
        self.examined += candidates;
    }

    pub(super) fn count_matched(&mut self, records: usize) {
        self.matched += records;
    }

    /// How many index entries the read may take at once, if that is more than its batch.
    pub(super) fn read_ahead(&self) -> usize {
        if self.has_given_up { 0 } else { self.dropped.min(READ_AHEAD_MAX) }
    }
}

impl Reader<'_> {
    /// Whether so many further candidates should be tested on columns. Those that were examined count too, so the
    /// columns are built only after the fetches have cost a comparable time.
    pub(super) fn should_sift(&self, sieve: &Sieve, collection: CollectionId, candidates: usize) -> bool {
        sieve.examined > 0
            && !sieve.has_given_up
            && self.is_selective(sieve.matched, sieve.examined)
            && self.view.prefers_columns_for(collection, sieve.examined + candidates)
    }

    /// Those of the candidates that are visible and match, in the same order; `None` if all must be fetched.
    pub(super) async fn sift(
        &mut self,
        sieve: &mut Sieve,
        collection: CollectionId,
        filter: Option<&Filter>,
        candidates: &[DocumentId],
    ) -> Result<Option<Vec<DocumentId>>, TransactionError> {
        let tried = match self.view.attempt() {
            Some(attempt) => {
                let found = self.ids_matching_on_columns(collection, filter, candidates).await;
                attempt.finish(&mut self.view, found)?
            }
            None => Tried::GaveUp,
        };
        let Tried::Done(matching) = tried else {
            sieve.has_given_up = true;
            return Ok(None);
        };

        let mut kept = Vec::from_iter(candidates.iter().copied().filter(|id| matching.binary_search(id).is_ok()));
        if mutant("sifted-candidates-lose-their-order") {
            kept.sort_unstable();
        }
        let dropped = candidates.len() - kept.len();
        sieve.examined += dropped;
        sieve.dropped += dropped;
        Ok(Some(kept))
    }

    /// The candidates that are visible and match, ascending.
    async fn ids_matching_on_columns(
        &mut self,
        collection: CollectionId,
        filter: Option<&Filter>,
        candidates: &[DocumentId],
    ) -> Result<Tried<Vec<DocumentId>>, TransactionError> {
        // The sorted copy, and the result.
        self.memory.check(2 * size_of_val(candidates))?;
        let mut ids = candidates.to_vec();
        ids.sort_unstable();
        ids.dedup();
        let matching = self.view.matching_on_columns(collection, filter, &ids).await?;
        Ok(matching.map_or(Tried::GaveUp, Tried::Done))
    }
}
