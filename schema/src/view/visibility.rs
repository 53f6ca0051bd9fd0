//! Screening: drops the rows of records that are hidden for a reason that no plan can foresee, which is an expiry
//! horizon or, in historical reads, their newest version. It reads the record of every row, so it runs only while such
//! a reason exists.

use super::gate::{BATCH, Evaluation};
use super::{IndexRef, ScanSource, View};
use crate::TransactionError;
use std::collections::BTreeSet;
use vivarium_consensus::RangeCursor;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, CollectionId, DocumentId};

/// The entries of each scan that are screened together with those of the other scans.
const FIRST_ENTRIES_MAX: usize = 64;

impl View<'_> {
    /// Whether the rows that point to the collection's records must be screened.
    pub(super) async fn screens(&mut self, collection: CollectionId) -> Result<bool, TransactionError> {
        Ok(self.newest_may_hide(collection)
            || self.backlog(collection).await?.is_some() && !mutant("index-count-includes-expired"))
    }

    /// Those of the ids that pass screening and were not erased later, in the same order.
    pub(crate) async fn screened(
        &mut self,
        collection: CollectionId,
        mut ids: Vec<DocumentId>,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        ids = self.without_erased_later(collection, ids)?;
        if self.screens(collection).await? {
            let passing = self.passing(collection, &ids).await?;
            ids.retain(|id| passing.contains(id));
        }
        Ok(ids)
    }

    /// The entries of each scan of an index. Only those that pass screening count towards its limit.
    pub(super) async fn rows(
        &mut self,
        index: IndexRef,
        scans: &[Scan],
    ) -> Result<Vec<Vec<(Bytes, Cell)>>, TransactionError> {
        let source = ScanSource::Index(index);
        if !self.screens(source.collection()).await? {
            return Ok(self.transaction.scan_many(source.space(), scans).await?);
        }
        Box::pin(self.screened_entries(source, scans)).await
    }

    /// Reads and screens the beginnings of all scans together, because each read may be a round trip to another node. A
    /// search for a typo has hundreds of scans, and most of them find nothing.
    async fn screened_entries(
        &mut self,
        source: ScanSource,
        scans: &[Scan],
    ) -> Result<Vec<Vec<(Bytes, Cell)>>, TransactionError> {
        let beginning = |scan: &Scan| Scan { limit: scan.limit.min(FIRST_ENTRIES_MAX), ..scan.clone() };
        let mut rests: Vec<Scan> = scans.iter().map(beginning).collect();
        let beginnings = self.transaction.scan_many(source.space(), &rests).await?;
        let ids = beginnings.iter().flatten().map(|(key, cell)| source.id(key, cell));
        let ids = ids.collect::<Result<Vec<_>, TransactionError>>()?;
        let passing = self.passing(source.collection(), &ids).await?;
        let mut passes = ids.iter().map(|id| passing.contains(id));

        let mut found = Vec::with_capacity(scans.len());
        for ((scan, rest), mut rows) in scans.iter().zip(&mut rests).zip(beginnings) {
            #[expect(clippy::disallowed_methods, reason = "a cursor continues from here")]
            rest.advance_over(&rows);
            rows.retain(|_| passes.next() == Some(true));
            if rows.len() < scan.limit && !rest.range.is_empty() {
                let mut cursor = source.cursor(rest.range.clone(), scan.reverse);
                rows.extend(self.screened_rows(source, &mut cursor, scan.limit - rows.len()).await?);
            }
            found.push(rows);
        }
        Ok(found)
    }

    pub(super) fn passing<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
    ) -> Evaluation<'f, BTreeSet<DocumentId>> {
        Box::pin(async move {
            let mut view = if self.newest_may_hide(collection) { self.reborrow() } else { self.without_rules() };
            let mut passing = BTreeSet::new();
            let mut rest = ids;
            while !rest.is_empty() {
                passing.extend(view.take_visible(collection, &mut rest).await?.iter().map(|record| record.id));
            }
            Ok(passing)
        })
    }

    /// The next rows of a cursor that pass screening: `limit` of them, unless the range ends or they are large documents.
    pub(super) async fn screened_rows(
        &mut self,
        source: ScanSource,
        cursor: &mut RangeCursor,
        limit: usize,
    ) -> Result<Vec<(Bytes, Cell)>, TransactionError> {
        let mut ahead = cursor.clone();
        let mut kept: Vec<(Bytes, Cell)> = Vec::new();
        let mut document_bytes = 0;
        let mut rows_max = limit.min(BATCH);
        while kept.len() < limit && document_bytes < RangeCursor::BYTES_MAX {
            let Some(rows) = ahead.next(self.transaction, rows_max).await? else { break };
            rows_max = BATCH.min(2 * rows_max);
            let ids =
                rows.iter().map(|(key, cell)| source.id(key, cell)).collect::<Result<Vec<_>, TransactionError>>()?;
            let passing = self.passing(source.collection(), &ids).await?;
            for (row, _) in rows.into_iter().zip(&ids).filter(|(_, id)| passing.contains(id)) {
                if let ScanSource::Collection(_) = source {
                    document_bytes += row.1.value.len();
                }
                kept.push(row);
            }
        }
        kept.truncate(limit);
        match kept.last() {
            Some((last, _)) if kept.len() == limit => cursor.skip_through(last),
            _ => *cursor = ahead,
        }
        Ok(kept)
    }
}
