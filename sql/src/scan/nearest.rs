//! Reads the records of a scan by ascending distance, in growing rounds, and what is left of them in any order.
//!
//! Invariant: each record that matches comes once, and the engine's `Ascent` ends before one comes out of order.

use super::TableSource;
use super::distance::Measured;
use super::pushdown::{conjuncts, push_down};
use super::rows::value_at;
use crate::session::sqlstate::of_failure;
use crate::tables::Table;
use std::collections::{BTreeSet, VecDeque};
use vivarium_schema::filter::{Criterion, Operator};
use vivarium_schema::interactive::{self, Query};
use vivarium_schema::search::distance::Origin;
use vivarium_schema::search::vector::components;
use vivarium_schema::view::Record;
use vivarium_sql_engine::{Ascent, DataSource, Demand, Filter, Result, Scan, Surplus, Threshold};
use vivarium_storage::{DocumentId, ValueRef};

/// A round passes over all cached vectors, which costs as much as some dozen records do for each 100,000.
const GROWTH: usize = 4;
/// The first round under conditions that only the engine can test: so many times the limit, within these bounds.
const FILTERED_FACTOR: usize = 5;
const FILTERED_COUNT_MIN: usize = 32;
const FILTERED_COUNT_MAX: usize = 256;
/// The most that [`interactive::Interactive::scan_nearest`] returns in order.
const COUNT_MAX: usize = 10_000;
/// The records of a later round take at most this part of a request's memory.
const MEMORY_SHARE: usize = 8;
/// The records that become rows at once. The engine may stop after any of them.
const BATCH: usize = 32;

/// A scan for a sort by distance under a limit.
pub(super) struct NearestScan {
    /// It finds the records of the rounds and of the rest.
    query: Query,
    measured: Measured,
    ascent: Ascent,
    /// The first is being read, through `open`.
    stages: VecDeque<Stage>,
    open: Option<interactive::Scan>,
    /// Whether earlier stages have returned the nulls, and the vectors of zeros.
    skips_nulls: bool,
    skips_zeros: bool,
    /// The records of the rounds so far.
    seen: BTreeSet<DocumentId>,
    /// The records and index entries that the last round has read.
    rows_read: u64,
    waiting: VecDeque<Record>,
}

enum Stage {
    /// Records that all have the same distance: null, or NaN.
    Tied(Query),
    /// So many of the nearest, among which are those of the earlier rounds.
    Round(usize),
    Rest,
}

impl NearestScan {
    /// `None` if the scan asks for no distance that the database can order by.
    pub fn new(source: &TableSource, table: &Table, scan: &Scan) -> Result<Option<NearestScan>> {
        let Some(nearest) = &scan.nearest else { return Ok(None) };
        let Some(measured) = Measured::of(table, &nearest.distance) else { return Ok(None) };
        let (mut bounds, mut others) = (Vec::<&Threshold>::new(), Vec::new());
        for filter in conjuncts(scan) {
            match filter {
                Filter::Within(threshold) if threshold.distance == nearest.distance => bounds.push(threshold),
                other => others.push(other.clone()),
            }
        }
        let others = Scan { filter: Some(Filter::And(others)), ..Scan::default() };
        let pushed = push_down(&source.schema.catalog, table, &others);
        let Ok([mut query]) = <[Query; 1]>::try_from(pushed.queries) else { return Ok(None) };
        let with =
            |own: Criterion| Stage::Tied(Query { criteria: [&query.criteria[..], &[own]].concat(), ..query.clone() });

        let has_nulls = table.columns[nearest.distance.column].nullable
            && bounds.is_empty()
            && !query.criteria.iter().any(|each| each.rejects_null(&measured.path));
        let nulls = (nearest.nulls_first && has_nulls)
            .then(|| with(Criterion::Value(measured.path.clone(), Operator::IsNull(true))));
        // Without a bound, the rounds reach the vectors of zeros by themselves.
        let needs_zeros = bounds.iter().all(|it| it.admits_nan) && (nearest.nans_first || !bounds.is_empty());
        let zeros = measured.zeros.clone().filter(|_| needs_zeros).map(with);
        let (skips_nulls, skips_zeros) = (nulls.is_some(), zeros.is_some());
        let (early, late) = if nearest.nans_first { (zeros, None) } else { (None, zeros) };

        let surplus = if pushed.is_exact { nearest.demand.surplus } else { Surplus::Unknown };
        let Some(count) = first_count(&Demand { surplus, ..nearest.demand.clone() }) else { return Ok(None) };
        // The guards of the node must not refuse a query that they allow as a plain scan.
        let is_place = matches!(measured.origin, Origin::Place(_));
        let may_scan = skips_nulls || skips_zeros || is_place && (surplus != Surplus::Nothing || nearest.nans_first);
        let passes = 1 + u64::from(skips_nulls) + u64::from(skips_zeros) + u64::from(surplus != Surplus::Nothing);
        let is_too_large = || source.size(table.collection).is_some_and(|size| passes * size > source.reads_left());
        if may_scan && source.refuses_scans() || passes > 1 && is_too_large() {
            return Ok(None);
        }
        query
            .criteria
            .extend(bounds.iter().map(|it| it.distance_max).reduce(f64::min).and_then(|it| measured.within(it)));
        let mut found = NearestScan {
            query,
            measured,
            ascent: nearest.demand.ascent.clone(),
            stages: [nulls, early, Some(Stage::Round(count)), late].into_iter().flatten().collect(),
            open: None,
            skips_nulls,
            skips_zeros,
            seen: BTreeSet::new(),
            rows_read: 0,
            waiting: VecDeque::new(),
        };
        found.open = Some(found.plan(source, &found.stages[0])?);
        found.ascent.begin();
        Ok(Some(found))
    }

    /// The plan of the first round, for `EXPLAIN`.
    pub fn first_round(&self, source: &TableSource) -> Result<interactive::Scan> {
        let round = self.stages.iter().find(|stage| matches!(stage, Stage::Round(_)));
        self.plan(source, round.expect("a scan that has not begun has a round"))
    }

    /// The next records, which may be none, and whether they are the last.
    pub fn next(&mut self, source: &TableSource) -> Result<(Vec<Record>, bool)> {
        if self.waiting.is_empty() {
            self.read(source)?;
        }
        let records = Vec::from_iter(self.waiting.drain(..self.waiting.len().min(BATCH)));
        Ok((records, self.waiting.is_empty() && self.stages.is_empty()))
    }

    fn plan(&self, source: &TableSource, stage: &Stage) -> Result<interactive::Scan> {
        source.with(|open| {
            match stage {
                Stage::Tied(query) => open.scan(query),
                Stage::Rest => open.scan(&self.query),
                Stage::Round(count) => {
                    let (path, origin) = (self.measured.path.clone(), self.measured.origin.clone());
                    open.scan_nearest(&self.query, &interactive::Nearest { path, origin, count: *count as u32 })
                }
            }
            .map_err(of_failure)
        })
    }

    /// Reads a round, or a batch of another stage.
    fn read(&mut self, source: &TableSource) -> Result<()> {
        // Without the cache or an index a round reads all records, and the next would do so again. With the cache, so
        // many rows were only the index entries or the columns of a filter.
        let (collection, Measured { path, origin, .. }) = (self.query.collection, &self.measured);
        let is_cached = || source.with(|open| Ok(open.caches_vectors(collection, path, origin))).unwrap_or(false);
        let has_read_all = || source.size(collection).is_none_or(|size| self.rows_read >= size) && !is_cached();
        let stage = match self.stages.pop_front() {
            Some(Stage::Round(count)) if self.rows_read > count as u64 && has_read_all() => Stage::Rest,
            Some(stage) => stage,
            None => return Ok(()),
        };
        let mut scan = match self.open.take() {
            Some(scan) => scan,
            None => self.plan(source, &stage)?,
        };
        if let Stage::Round(count) = stage {
            return self.read_round(source, scan, count);
        }
        let mut records = source.wait(async |open| open.next(&mut scan).await)?;
        let has_ended = records.is_empty() || scan.has_ended();
        if matches!(stage, Stage::Rest) {
            self.ascent.end();
            records.retain(|record| !self.is_tied(record) && !self.seen.contains(&record.id));
        }
        self.waiting.extend(records);
        if !has_ended {
            self.stages.push_front(stage);
            self.open = Some(scan);
        }
        Ok(())
    }

    fn read_round(&mut self, source: &TableSource, mut scan: interactive::Scan, count: usize) -> Result<()> {
        let (before, mut records) = (source.rows_read(), Vec::new());
        while records.len() < count {
            let batch = source.wait(async |open| open.next(&mut scan).await)?;
            if batch.is_empty() {
                break;
            }
            records.extend(batch);
        }
        if records.len() >= count {
            let bytes: usize = records.iter().map(|record| record.document().bytes().len()).sum();
            let fits = bytes * GROWTH <= source.context.database.limits().memory_bytes_max / MEMORY_SHARE;
            let is_last = !fits || count == COUNT_MAX;
            self.rows_read = source.rows_read() - before;
            self.stages.push_front(if is_last { Stage::Rest } else { Stage::Round(COUNT_MAX.min(GROWTH * count)) });
        }
        for record in records {
            if !self.is_tied(&record) && self.seen.insert(record.id) {
                self.waiting.push_back(record);
            }
        }
        Ok(())
    }

    /// Whether a [`Stage::Tied`] returns the record.
    fn is_tied(&self, record: &Record) -> bool {
        match (value_at(record, &self.measured.path), &self.measured.origin) {
            (ValueRef::Null, _) => self.skips_nulls,
            // That stage also finds the vectors of another length.
            (ValueRef::Bytes(bytes), Origin::Vector(target)) if self.skips_zeros => {
                components(bytes).all(|component| component == 0.0) || target.distance(bytes).is_none()
            }
            _ => false,
        }
    }
}

/// The records of the first round; `None` if it is no use.
fn first_count(demand: &Demand) -> Option<usize> {
    let count = usize::try_from(demand.count).ok().filter(|count| (1..=COUNT_MAX).contains(count))?;
    let wanted = match demand.surplus {
        Surplus::Nothing => count,
        Surplus::Ties => count + 1,
        Surplus::Unknown => (FILTERED_FACTOR * count).clamp(FILTERED_COUNT_MIN, FILTERED_COUNT_MAX).max(count + 1),
    };
    Some(wanted.min(COUNT_MAX))
}
