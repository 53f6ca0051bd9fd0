//! Range reads: read in bounded pieces, merged with the transaction's writes, and added to its read set.

use super::Transaction;
use super::cluster_snapshot::{ReadPurpose, RoutedReader, Rows};
use super::read_budget::{PIECE_BYTES, ROWS_AT_ONCE, SCANS_AT_ONCE, StartedRead, VISITED_AT_ONCE};
use super::scan_share;
use super::tombstone::{self, Tombstones};
use crate::{Error, Result};
use vivarium_storage::engine::{Bytes, Scan, ScanRows};
use vivarium_storage::key::successor;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, DatabaseId, KeyRange, Space, Version};

/// What a scan adds to the read set.
#[derive(Clone, Copy, Debug)]
pub(super) enum Recorded {
    /// The part of its range that it has covered.
    Range,
    /// Only the rows that it has found.
    Rows,
}

/// The first rows of a scan.
pub(super) struct Batch {
    pub rows: Rows,
    /// Their bytes have ended them, so more rows may follow even if they are fewer than the limit.
    pub is_cut: bool,
}

impl Transaction {
    /// The rows of each scan, own writes included. Only the range actually scanned joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub async fn scan_many(&mut self, space: Space, scans: &[Scan]) -> Result<Vec<Vec<(Bytes, Cell)>>> {
        match self.start_scans(space, scans)? {
            StartedRead::Done(rows) => Ok(rows),
            StartedRead::Waiting(rest) => rest.await,
        }
    }

    fn start_scans<'a>(&'a mut self, space: Space, scans: &'a [Scan]) -> Result<StartedRead<'a, Vec<Rows>>> {
        self.node.progress.check_reads()?;
        self.batches += 1;
        self.prepare_reads(space, scans.first().map(|scan| &*scan.range.start))?;
        let is_one_local_piece = (1..=SCANS_AT_ONCE).contains(&scans.len())
            && self.routed(space).is_none()
            && self.writes.is_untouched(space)
            && scans.iter().all(|scan| scan.limit <= rows_per_piece(scans) && !self.may_hide(space, scan));
        if !is_one_local_piece {
            return Ok(StartedRead::Waiting(Box::pin(self.scan_in_pieces(space, scans))));
        }
        let mut all = self.snapshot.scan_many(space, scans, self.version).map_err(|error| self.read_error(error))?;
        all.iter_mut().try_for_each(|rows| self.open_rows(space, rows))?;
        self.record_scans(space, scans, &all);
        self.budget.charge_for(all.iter().map(Vec::len).sum(), all)
    }

    async fn scan_in_pieces(&mut self, space: Space, scans: &[Scan]) -> Result<Vec<Rows>> {
        let mut all = Vec::with_capacity(scans.len());
        for scans in scans.chunks(SCANS_AT_ONCE) {
            let most = rows_per_piece(scans);
            let shortened: Vec<Scan>;
            let pieces = if scans.iter().all(|scan| scan.limit <= most) {
                scans
            } else {
                shortened = scans.iter().map(|scan| Scan { limit: scan.limit.min(most), ..scan.clone() }).collect();
                &shortened
            };
            let found = self.scan_chunks(space, pieces).await?;
            for (mut rows, scan) in found.into_iter().zip(scans) {
                if rows.len() == most && scan.limit > most {
                    self.continue_scan(space, scan, &mut rows).await?;
                }
                all.push(rows);
            }
        }
        self.record_scans(space, scans, &all);
        Ok(all)
    }

    fn record_scans(&mut self, space: Space, scans: &[Scan], found: &[Rows]) {
        if self.recording && !mutant("read-ranges-not-checked") {
            for (scan, rows) in scans.iter().zip(found) {
                self.read_set.range(space, scanned_range(scan, rows));
            }
        }
    }

    /// As [`Transaction::scan_many`] for one scan of documents, but long documents end it early. Returns whether they
    /// have. A [`super::RangeCursor`] also continues the scan.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn scan_first<'f>(&'f mut self, scan: &'f Scan) -> BoxFuture<'f, Result<(Rows, bool)>> {
        Box::pin(async move {
            let batch = self.scan_batch(Space::Document, scan, PIECE_BYTES, Recorded::Range).await?;
            Ok((batch.rows, batch.is_cut))
        })
    }

    /// The rows of a scan, up to the row that takes their values to `bytes_max`.
    pub(super) async fn scan_batch(
        &mut self,
        space: Space,
        scan: &Scan,
        bytes_max: usize,
        recorded: Recorded,
    ) -> Result<Batch> {
        if space == Space::Index {
            let rows = match recorded {
                Recorded::Range => self.scan_many(space, std::slice::from_ref(scan)).await?.pop().unwrap_or_default(),
                Recorded::Rows => self.scan_rows(space, scan).await?,
            };
            return Ok(Batch { rows, is_cut: false });
        }
        self.node.progress.check_reads()?;
        self.batches += 1;
        self.prepare_reads(space, Some(&scan.range.start))?;
        let bytes_max = bytes_max.min(self.budget.claim.batch_bytes_max());
        let mut batch = if self.routed(space).is_some() {
            self.routed_batch(space, scan, bytes_max).await?
        } else {
            self.local_batch(space, scan, bytes_max).map_err(|error| self.read_error(error))?
        };
        self.open_rows(space, &mut batch.rows)?;
        let found = std::slice::from_ref(&batch.rows);
        match recorded {
            Recorded::Range if batch.is_cut => {
                self.record_scans(space, &[Scan { limit: batch.rows.len(), ..scan.clone() }], found);
            }
            Recorded::Range => self.record_scans(space, std::slice::from_ref(scan), found),
            Recorded::Rows => self.record_rows(space, &batch.rows),
        }
        self.budget.charge(batch.rows.len()).await?;
        Ok(batch)
    }

    fn local_batch(&self, space: Space, scan: &Scan, bytes_max: usize) -> vivarium_storage::Result<Batch> {
        if self.writes.is_untouched(space) {
            return first_rows(self.snapshot.scan(space, scan, self.version)?, bytes_max);
        }
        let stored = self.snapshot.scan(space, &self.writes.widened(space, scan), self.version)?;
        first_rows(self.writes.merge(space, scan, stored).take(scan.limit), bytes_max)
    }

    fn routed_batch<'f>(&'f self, space: Space, scan: &'f Scan, bytes_max: usize) -> BoxFuture<'f, Result<Batch>> {
        Box::pin(async move {
            let mut rest = scan.clone();
            loop {
                let widened = self.writes.widened(space, &rest);
                let read = self.reader().scan_within(space, &widened, bytes_max).await;
                let (stored, stop) = read.map_err(|error| self.routed_error(error))?;
                let covered = scan_share::through(&rest, stop.as_deref());
                let merged = self.writes.merge(space, &covered, stored.into_iter().map(Ok)).take(scan.limit);
                let batch = first_rows(merged, bytes_max).map_err(|error| self.read_error(error))?;
                match stop {
                    None => return Ok(batch),
                    // The transaction has deleted all rows up to there.
                    Some(stop) if batch.rows.is_empty() => rest.advance_past(&stop),
                    Some(_) => return Ok(Batch { is_cut: true, ..batch }),
                }
            }
        })
    }

    fn record_rows(&mut self, space: Space, rows: &[(Bytes, Cell)]) {
        if self.recording {
            rows.iter().for_each(|(key, _)| self.read_set.key(space, &(**key).into()));
        }
    }

    /// As [`Transaction::scan_many`], but only the rows found join the read set, not the range. For per-row work that
    /// phantoms do not affect.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn scan_rows<'f>(&'f mut self, space: Space, scan: &'f Scan) -> BoxFuture<'f, Result<Vec<(Bytes, Cell)>>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            self.prepare_reads(space, Some(&scan.range.start))?;
            let mut rows = self.scan_visible(space, scan).await?;
            self.open_rows(space, &mut rows)?;
            self.record_rows(space, &rows);
            Ok(rows)
        })
    }

    /// Calls `visit` with the key of each row of a scan, own writes included. Returns the last key if the scan reached
    /// its limit. The visited range joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub async fn visit_keys(
        &mut self,
        space: Space,
        scan: &Scan,
        visit: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Option<Bytes>> {
        self.node.progress.check_reads()?;
        self.batches += 1;
        self.prepare_reads(space, Some(&scan.range.start))?;
        let (mut piece, mut left) = (scan.clone(), scan.limit);
        let last = loop {
            piece.limit = left.min(VISITED_AT_ONCE);
            left -= piece.limit;
            let last = self.visit_chunk(space, &piece, visit).await?;
            match &last {
                Some(last) if left > 0 => piece.advance_past(last),
                _ => break last,
            }
        };
        if self.recording && !mutant("read-ranges-not-checked") {
            let mut range = scan.range.clone();
            match &last {
                Some(last) if scan.reverse => range.start = (**last).into(),
                Some(last) => range.end = successor(last),
                None => {}
            }
            self.read_set.range(space, range);
        }
        Ok(last)
    }

    /// Whether index entries in a range were added or removed after a version; `None` if there are more than `limit`.
    /// Own writes count. Removals older than the retained history are not detected.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn has_changed<'f>(
        &'f mut self,
        range: &'f KeyRange,
        since: Version,
        limit: usize,
    ) -> BoxFuture<'f, Result<Option<bool>>> {
        Box::pin(async move {
            let scan = Scan { range: range.clone(), reverse: false, limit: limit.saturating_add(1) };
            let rows = self.scan_many(Space::Index, std::slice::from_ref(&scan)).await?.concat();
            if rows.len() > limit {
                return Ok(None);
            }
            if rows.iter().any(|(_, cell)| cell.version > since) {
                return Ok(Some(true));
            }
            // All current rows existed then, so only a deletion can make the counts differ.
            let before = self.count_at(range, since.max(self.snapshot.watermark()), rows.len() + 1).await?;
            Ok(Some(before != rows.len()))
        })
    }

    /// Continues a scan after its first piece.
    async fn continue_scan(&mut self, space: Space, scan: &Scan, rows: &mut Vec<(Bytes, Cell)>) -> Result<()> {
        let mut rest = scan.clone();
        while let Some((last, _)) = rows.last().filter(|_| rows.len() < scan.limit) {
            rest.advance_past(last);
            rest.limit = ROWS_AT_ONCE.min(scan.limit - rows.len());
            let found = self.scan_chunks(space, std::slice::from_ref(&rest)).await?.pop().unwrap_or_default();
            let ended = found.len() < rest.limit;
            rows.extend(found);
            if ended {
                break;
            }
        }
        Ok(())
    }

    /// Runs scans that each fit into one piece.
    async fn scan_chunks(&mut self, space: Space, scans: &[Scan]) -> Result<Vec<Vec<(Bytes, Cell)>>> {
        let may_hide = scans.iter().any(|scan| self.may_hide(space, scan));
        let mut found = match self.routed(space) {
            Some(reader) if !may_hide => self.scan_replicas_over_writes(reader, space, scans).await?,
            None if !may_hide && self.writes.is_untouched(space) => {
                self.snapshot.scan_many(space, scans, self.version).map_err(|error| self.read_error(error))?
            }
            _ => return self.scan_each(space, scans).await,
        };
        found.iter_mut().try_for_each(|rows| self.open_rows(space, rows))?;
        self.budget.charge(found.iter().map(Vec::len).sum()).await?;
        Ok(found)
    }

    /// Sends all scans at once, because each round trip may cross regions, and merges own writes into their rows.
    async fn scan_replicas_over_writes(
        &self,
        reader: RoutedReader<'_>,
        space: Space,
        scans: &[Scan],
    ) -> Result<Vec<Rows>> {
        if self.writes.is_untouched(space) {
            return reader.scan_many(space, scans).await.map_err(|error| self.routed_error(error));
        }
        let widened: Vec<Scan> = scans.iter().map(|scan| self.writes.widened(space, scan)).collect();
        let stored = reader.scan_many(space, &widened).await.map_err(|error| self.routed_error(error))?;
        let mut found = Vec::with_capacity(scans.len());
        for (scan, rows) in scans.iter().zip(stored) {
            let merged = self.writes.merge(space, scan, rows.into_iter().map(Ok)).take(scan.limit);
            found.push(merged.collect::<Result<Rows>>()?);
        }
        Ok(found)
    }

    async fn scan_each(&mut self, space: Space, scans: &[Scan]) -> Result<Vec<Rows>> {
        let mut found = Vec::with_capacity(scans.len());
        for scan in scans {
            let mut rows = self.scan_visible(space, scan).await?;
            self.open_rows(space, &mut rows)?;
            found.push(rows);
        }
        Ok(found)
    }

    /// How many index entries a range had at an earlier version, without links that were dead then; at most `limit`.
    async fn count_at(&self, range: &KeyRange, at: Version, limit: usize) -> Result<usize> {
        let dead = self.tombstones_at(range, at).map_err(|error| self.read_error(error))?;
        let (mut rest, mut count) = (Scan { range: range.clone(), reverse: false, limit: limit.min(ROWS_AT_ONCE) }, 0);
        loop {
            let scans = std::slice::from_ref(&rest);
            let rows = match self.routed(Space::Index) {
                Some(reader) => {
                    match (RoutedReader { at, ..reader }).scan_many(Space::Index, scans).await {
                        // A replica's watermark is ahead of the local one.
                        Err(Error::VersionGone { .. }) => return Err(Error::Reopened),
                        found => found.map_err(|error| self.routed_error(error))?.concat(),
                    }
                }
                None => {
                    self.snapshot.scan_many(Space::Index, scans, at).map_err(|error| self.read_error(error))?.concat()
                }
            };
            count += rows.iter().filter(|(key, cell)| !dead.hides(key, cell.version)).count();
            match rows.last() {
                Some((last, _)) if count < limit && rows.len() == rest.limit => rest.advance_past(last),
                _ => return Ok(count.min(limit)),
            }
            rest.limit = ROWS_AT_ONCE;
        }
    }

    /// The tombstones of a range's database at an earlier version.
    fn tombstones_at(&self, range: &KeyRange, at: Version) -> vivarium_storage::Result<Tombstones> {
        let database = range.start.first_chunk::<4>().map(|bytes| DatabaseId(u32::from_be_bytes(*bytes)));
        let Some(database) = database.filter(|database| self.may_have_tombstoned_links(*database)) else {
            return Ok(Tombstones::default());
        };
        let scan = Scan { range: tombstone::tombstones(database), reverse: false, limit: usize::MAX };
        Tombstones::of(&self.snapshot.scan(Space::Index, &scan, at)?.collect::<vivarium_storage::Result<Vec<_>>>()?)
    }

    async fn visit_chunk(
        &mut self,
        space: Space,
        scan: &Scan,
        visit: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Option<Bytes>> {
        if !self.writes.is_untouched(space) || self.may_hide(space, scan) {
            let rows = self.scan_visible(space, scan).await?;
            rows.iter().for_each(|(key, _)| visit(key));
            return Ok(rows.last().filter(|_| rows.len() == scan.limit).map(|(key, _)| key.clone()));
        }
        let mut visited = 0;
        let mut counted = |key: &[u8]| {
            visited += 1;
            visit(key);
        };
        let last = match self.routed(space) {
            Some(reader) => reader.visit_keys(space, scan, &mut counted).await,
            None => self.snapshot.visit_keys(space, scan, self.version, &mut counted).map_err(Error::from),
        };
        let last = last.map_err(|error| self.routed_error(error))?;
        self.budget.charge(visited).await?;
        Ok(last)
    }

    fn may_hide(&self, space: Space, scan: &Scan) -> bool {
        space == Space::Index && self.tombstones.as_ref().is_some_and(|tombstones| tombstones.may_cover(&scan.range))
    }

    /// The rows of a scan without dead links, own writes included.
    async fn scan_visible(&mut self, space: Space, scan: &Scan) -> Result<Vec<(Bytes, Cell)>> {
        if !self.may_hide(space, scan) {
            let rows = self.scan_over_writes(space, scan).await?;
            self.budget.charge(rows.len()).await?;
            return Ok(rows);
        }
        let (mut visible, mut rest) = (Vec::new(), scan.clone());
        loop {
            // Any number of dead links may precede the wanted rows.
            rest.limit = (scan.limit - visible.len()).max(ROWS_AT_ONCE);
            let rows = self.scan_over_writes(space, &rest).await?;
            self.budget.charge(rows.len()).await?;
            let more = rows.len() >= rest.limit;
            if let Some((last, _)) = rows.last() {
                rest.advance_past(last);
            }
            let tombstones = self.tombstones.as_ref();
            let hidden = |key: &[u8], cell: &Cell| tombstones.is_some_and(|dead| dead.hides(key, cell.version));
            visible.extend(rows.into_iter().filter(|(key, cell)| !hidden(key, cell)));
            if !more || visible.len() >= scan.limit {
                visible.truncate(scan.limit);
                return Ok(visible);
            }
        }
    }

    async fn scan_over_writes(&self, space: Space, scan: &Scan) -> Result<Vec<(Bytes, Cell)>> {
        if scan.limit == 0 || scan.range.is_empty() {
            return Ok(Vec::new());
        }
        let stored = self.stored_rows(space, &self.writes.widened(space, scan), None).await?;
        let rows: vivarium_storage::Result<Vec<_>> = self.writes.merge(space, scan, stored).take(scan.limit).collect();
        rows.map_err(|error| self.read_error(error))
    }

    /// The rows of a scan without own writes. Those of the local store are read lazily.
    pub(super) async fn stored_rows(
        &self,
        space: Space,
        scan: &Scan,
        purpose: Option<ReadPurpose<'_>>,
    ) -> Result<ScanRows<'_>> {
        let Some(reader) = self.routed(space) else {
            return self.snapshot.scan(space, scan, self.version).map_err(|error| self.read_error(error));
        };
        let found = RoutedReader { purpose, ..reader }.scan_many(space, std::slice::from_ref(scan)).await;
        Ok(Box::new(found.map_err(|error| self.routed_error(error))?.into_iter().flatten().map(Ok)))
    }
}

/// Takes rows until their values have `bytes_max` bytes.
fn first_rows(
    all: impl Iterator<Item = vivarium_storage::Result<(Bytes, Cell)>>,
    bytes_max: usize,
) -> vivarium_storage::Result<Batch> {
    let mut rows = Vec::new();
    let mut bytes = 0;
    for row in all {
        let row = row?;
        bytes += row.1.value.len();
        rows.push(row);
        if bytes >= bytes_max {
            return Ok(Batch { rows, is_cut: true });
        }
    }
    Ok(Batch { rows, is_cut: false })
}

/// The rows that the first piece reads of each of these scans.
fn rows_per_piece(scans: &[Scan]) -> usize {
    ROWS_AT_ONCE.min(SCANS_AT_ONCE * SCANS_AT_ONCE / scans.len())
}

/// The range that a scan actually covered: up to its last row if it reached its limit.
fn scanned_range(scan: &Scan, rows: &[(Bytes, Cell)]) -> KeyRange {
    let mut range = scan.range.clone();
    if rows.len() >= scan.limit {
        match rows.last() {
            None => range.end = range.start.clone(),
            Some((last, _)) if scan.reverse => range.start = (**last).into(),
            Some((last, _)) => range.end = successor(last),
        }
    }
    range
}
