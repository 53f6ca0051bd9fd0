//! Screening: drops the rows of records that are hidden for a reason that no plan can foresee, which is an expiry
//! horizon or, in historical reads, their newest version. It reads the record of every row, so it runs only while such
//! a reason exists.

use super::gate::{BATCH, Evaluation};
use super::{ScanSource, View};
use crate::TransactionError;
use std::collections::BTreeSet;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, CollectionId, DocumentId, key};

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

    /// The rows of each scan. Only those that pass screening count towards its limit.
    pub(super) async fn rows(
        &mut self,
        source: ScanSource,
        scans: &[Scan],
    ) -> Result<Vec<Vec<(Bytes, Cell)>>, TransactionError> {
        if !self.screens(source.collection()).await? {
            return Ok(self.transaction.scan_many(source.space(), scans).await?);
        }
        let mut found = Vec::with_capacity(scans.len());
        for scan in scans {
            found.push(Box::pin(self.screened_rows(source, scan)).await?);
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
            for ids in ids.chunks(BATCH) {
                passing.extend(view.visible(collection, ids).await?.iter().map(|record| record.id));
            }
            Ok(passing)
        })
    }

    async fn screened_rows(&mut self, source: ScanSource, scan: &Scan) -> Result<Vec<(Bytes, Cell)>, TransactionError> {
        let (mut kept, mut rest) = (Vec::new(), Scan { limit: scan.limit.min(BATCH), ..scan.clone() });
        while kept.len() < scan.limit && !rest.range.is_empty() {
            let rows = self.transaction.scan_many(source.space(), std::slice::from_ref(&rest)).await?.concat();
            match rows.last().filter(|_| rows.len() == rest.limit) {
                Some((last, _)) if scan.reverse => rest.range.end = (**last).into(),
                Some((last, _)) => rest.range.start = key::successor(last),
                None => rest.range.start = rest.range.end.clone(),
            }
            rest.limit = BATCH.min(2 * rest.limit);
            let ids =
                rows.iter().map(|(key, cell)| source.id(key, cell)).collect::<Result<Vec<_>, TransactionError>>()?;
            let passing = self.passing(source.collection(), &ids).await?;
            kept.extend(rows.into_iter().zip(&ids).filter(|(_, id)| passing.contains(id)).map(|(row, _)| row));
        }
        kept.truncate(scan.limit);
        Ok(kept)
    }
}
