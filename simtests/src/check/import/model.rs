//! The reference model of imports: one tenant's records in plain maps, with batches applied serially.

use crate::workload::import::{Batch, Collection, OnConflict, Row, Stage};
use std::collections::{BTreeMap, BTreeSet};

/// A station or a ride.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    /// Its zone or fare.
    pub value: i64,
    /// The station that it refers to.
    pub to: Option<u64>,
    /// An import has written it, but not yet its reference.
    pub begun: bool,
}

/// All records of a tenant, by number.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tenant {
    /// Stations.
    pub stations: BTreeMap<u64, Record>,
    /// Rides.
    pub rides: BTreeMap<u64, Record>,
}

/// The response to an import.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportResult {
    /// Records that are new.
    pub created: u64,
    /// Records that already existed.
    pub there: u64,
    /// Those of them that differ from their rows.
    pub differ: u64,
    /// Records whose values were updated.
    pub updated: u64,
    /// Rejected rows, with their error codes.
    pub refused: BTreeMap<u64, String>,
    /// Rows with a missing reference target, and whether their own record exists.
    pub waiting: BTreeMap<u64, bool>,
}

const NOT_FOUND: &str = "NOT_FOUND";
const BAD: &str = "BAD_USER_INPUT";
const DUPLICATE: &str = "UNIQUE_VIOLATION";

impl Tenant {
    /// The records of a collection.
    pub fn all(&mut self, collection: Collection) -> &mut BTreeMap<u64, Record> {
        match collection {
            Collection::Station => &mut self.stations,
            Collection::Ride => &mut self.rides,
        }
    }

    /// Makes a record refer to a station. A station is the next of at most one other, so its old referrer is unlinked.
    fn refer(&mut self, (collection, number): (Collection, u64), to: Option<u64>) {
        let Some(to) = to else { return };
        if collection == Collection::Station {
            for other in self.stations.values_mut() {
                other.to.take_if(|there| *there == to);
            }
        }
        if let Some(record) = self.all(collection).get_mut(&number) {
            record.to = Some(to);
        }
    }

    /// Removes a station from all records that refer to it.
    pub fn close(&mut self, number: u64) -> bool {
        for other in self.stations.values_mut().chain(self.rides.values_mut()) {
            other.to.take_if(|to| *to == number);
        }
        self.stations.remove(&number).is_some()
    }

    /// Writes a batch: first the rows whose records exist, then the others, each in order.
    pub fn import(&mut self, batch: &Batch) -> ImportResult {
        let mut import = Import {
            tenant: self,
            batch,
            result: ImportResult::default(),
            begun: Vec::new(),
            counted: BTreeSet::new(),
        };
        let rows = (0..).zip(&batch.rows);
        let (there, new): (Vec<_>, Vec<_>) = rows.partition(|(_, row)| import.exists(row));
        for (at, row) in there.into_iter().chain(new) {
            if import.exists(row) {
                import.merge(at, row);
            } else if !row.begun {
                import.create(at, row);
            } else if batch.stage != Stage::Last {
                import.result.waiting.insert(at, true);
            }
        }
        for at in std::mem::take(&mut import.begun) {
            import.complete(at, &batch.rows[at as usize]);
        }
        import.result
    }
}

/// A batch that is being written.
struct Import<'t> {
    tenant: &'t mut Tenant,
    batch: &'t Batch,
    result: ImportResult,
    /// Rows whose records this batch has written without their references.
    begun: Vec<u64>,
    /// Records already counted as new, so that a repeated row is not counted twice.
    counted: BTreeSet<u64>,
}

impl Import<'_> {
    fn exists(&mut self, row: &Row) -> bool {
        self.tenant.all(self.batch.collection).contains_key(&row.number)
    }

    fn record(&mut self, row: &Row) -> &mut Record {
        self.tenant.all(self.batch.collection).get_mut(&row.number).expect("its row was found to be there")
    }

    /// True when a row refers to a station that is not there.
    fn is_dangling(&self, row: &Row) -> bool {
        row.to.is_some_and(|to| !self.tenant.stations.contains_key(&to))
    }

    /// True when a row would take its station from another one, which only an update may do.
    fn is_taken(&self, row: &Row) -> bool {
        let mut others = self.tenant.stations.iter().filter(|(number, _)| **number != row.number);
        let is_exclusive = self.batch.collection == Collection::Station && row.to.is_some();
        is_exclusive && self.batch.on_conflict != OnConflict::Update && others.any(|(_, other)| other.to == row.to)
    }

    fn refuse(&mut self, at: u64, code: &str) {
        self.result.refused.insert(at, code.to_owned());
    }

    /// A row with a dangling reference waits while more rows may follow.
    fn defer(&mut self, at: u64, begun: bool) {
        match self.batch.stage {
            Stage::Last => self.refuse(at, NOT_FOUND),
            Stage::Whole | Stage::Partial => {
                self.result.waiting.insert(at, begun);
            }
        }
    }

    fn count(&mut self, row: &Row) {
        self.result.created += 1;
        self.counted.insert(row.number);
    }

    fn create(&mut self, at: u64, row: &Row) {
        let Some(value) = row.value else { return self.refuse(at, BAD) };
        let begun = self.is_dangling(row);
        if begun && self.batch.stage != Stage::Partial {
            return self.defer(at, false);
        }
        if self.is_taken(row) {
            return self.refuse(at, DUPLICATE);
        }
        self.tenant.all(self.batch.collection).insert(row.number, Record { value, to: None, begun });
        self.tenant.refer((self.batch.collection, row.number), row.to.filter(|_| !begun));
        self.count(row);
        if begun {
            self.begun.push(at);
        }
    }

    fn merge(&mut self, at: u64, row: &Row) {
        if row.begun {
            return self.complete(at, row);
        }
        let (batch, record) = (self.batch, self.record(row).clone());
        let is_counted = self.counted.contains(&row.number);
        if record.begun && !is_counted {
            let Some(value) = row.value else { return self.refuse(at, BAD) };
            self.record(row).value = value;
            self.count(row);
            return self.complete(at, row);
        }
        // A record that is identified by its source row counts as correct, whatever its current values.
        let is_right = batch.collection == Collection::Ride && batch.on_conflict == OnConflict::Refuse;
        let is_same = row.value == Some(record.value) && (record.begun || row.to.is_none() || row.to == record.to);
        match (batch.on_conflict, row.value) {
            (OnConflict::Ignore, _) => self.result.there += 1,
            _ if is_same => self.result.there += 1,
            _ if is_right => {
                self.result.there += 1;
                self.result.differ += 1;
            }
            (OnConflict::Refuse, _) => self.refuse(at, DUPLICATE),
            (OnConflict::Update, None) => self.refuse(at, BAD),
            (OnConflict::Update, Some(_)) if self.is_dangling(row) => self.defer(at, false),
            (OnConflict::Update, Some(value)) => {
                self.record(row).value = value;
                self.tenant.refer((batch.collection, row.number), row.to);
                self.result.updated += 1;
            }
        }
    }

    /// Sets a record's reference from its row. At the end, a record that cannot be completed is deleted, unless others
    /// refer to it.
    fn complete(&mut self, at: u64, row: &Row) {
        let is_taken = self.is_taken(row);
        if !self.is_dangling(row) && !is_taken {
            self.record(row).begun = false;
            return self.tenant.refer((self.batch.collection, row.number), row.to);
        }
        if self.batch.stage == Stage::Last {
            let mut others =
                self.tenant.stations.iter().filter(|(number, _)| **number != row.number).map(|(_, one)| one);
            let refers = |other: &Record| other.to == Some(row.number);
            let is_needed = others.any(refers) || self.tenant.rides.values().any(refers);
            if self.batch.collection == Collection::Ride {
                self.tenant.rides.remove(&row.number);
            } else if !is_needed {
                self.tenant.close(row.number);
            }
            if is_taken {
                return self.refuse(at, DUPLICATE);
            }
        }
        self.defer(at, true);
    }
}
