//! What an operation remembers about records, so that it computes a value once for each distinct record.
//!
//! The tables are the memo of the transaction, which drops them with its next write.
//! Invariant: a result is remembered only for a stored record, and only for views with the same rights. The memo is
//! bounded, and starts afresh when it is full, so it never causes a refusal.

use super::follow::Starts;
use super::gate::BATCH;
use super::{Record, View};
use crate::TransactionError;
use crate::filter::Serial;
use std::any::{Any, TypeId};
use std::collections::{BTreeMap, HashMap};
use vivarium_consensus::Transaction;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{DatabaseId, DocumentId, IndexId};

/// Room for the verdicts on about 150,000 records of a tree.
const BYTES_MAX: usize = 16 << 20;
/// The memo takes at most this part of the operation's limit on memory.
const LIMIT_PARTS: usize = 4;
/// What a table takes without its entries.
const TABLE_BYTES: usize = 256;

/// What is asked about records.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// The result of a compiled object, from where so many legs of its route are left.
    Compiled { serial: Serial, legs_left: usize },
    /// The number of visible relatives in an index.
    Count(IndexId),
}

/// A result that can be remembered.
pub(super) trait Remembered: Clone + Send + Sync + 'static {
    /// The memory that it points to.
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl Remembered for usize {}

/// The results that are remembered for some starts, and the starts that have none.
pub(super) struct Recalled<'r, T> {
    /// `None` if the missing results will not be remembered.
    subject: Option<Subject>,
    /// One for each start.
    pub(super) known: Vec<Option<T>>,
    missing_ids: Vec<DocumentId>,
    missing_records: Vec<&'r Record>,
}

#[derive(Default)]
struct Memo {
    serial: Serial,
    /// Each is a [`Table`].
    tables: BTreeMap<TableKey, Box<dyn Any + Send + Sync>>,
    bytes: usize,
}

type Table<T> = HashMap<DocumentId, T>;

/// A subject, and everything about a view that decides its results besides the transaction.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TableKey {
    subject: Subject,
    result: TypeId,
    database: DatabaseId,
    policy: Option<Serial>,
    /// In a view of the past: the memo of the newest state, which is replaced when that state changes.
    newest: Option<Serial>,
    shows_expired: bool,
}

/// The memory of what the views of a transaction remember.
pub(crate) fn remembered_bytes(transaction: &Transaction) -> usize {
    transaction.allocated_memo::<Memo>().map_or(0, |memo| memo.bytes)
}

impl View<'_> {
    /// Looks up the result of each start.
    pub(super) fn recall<'r, T: Remembered>(&mut self, subject: Subject, starts: Starts<'r>) -> Recalled<'r, T> {
        // A scan meets each record of its large batches once, and would only displace what is needed again.
        let is_worthwhile = !starts.ids.is_empty() && starts.records.len() <= BATCH && starts.unwritten().is_none();
        let mut recalled = Recalled {
            subject: is_worthwhile.then_some(subject),
            known: Vec::with_capacity(starts.ids.len()),
            missing_ids: Vec::new(),
            missing_records: Vec::new(),
        };
        let table = recalled.subject.and_then(|subject| self.table::<T>(subject));
        for (at, id) in starts.ids.iter().enumerate() {
            let known = table.and_then(|table| table.get(id)).cloned();
            if known.is_none() {
                recalled.missing_ids.push(*id);
                recalled.missing_records.extend(starts.records.get(at));
            }
            recalled.known.push(known);
        }
        if recalled.missing_ids.len() < starts.ids.len() {
            sometimes("an operation uses a result about a record again");
        }
        recalled
    }

    /// Remembers the results of the missing starts, and returns the results of all starts.
    pub(super) async fn complete<T: Remembered>(
        &mut self,
        recalled: Recalled<'_, T>,
        computed: Vec<T>,
    ) -> Result<Vec<T>, TransactionError> {
        if let Some(subject) = recalled.subject {
            self.remember(subject, &recalled.missing_ids, &computed).await?;
        }
        Ok(recalled.merged(computed))
    }

    /// Remembers the results of stored records: the first ones, as far as they fill half of the memo.
    pub(super) async fn remember<T: Remembered>(
        &mut self,
        subject: Subject,
        ids: &[DocumentId],
        results: &[T],
    ) -> Result<(), TransactionError> {
        let mut bytes = 0;
        let mut count = 0;
        for result in results {
            // A hash table may be half empty.
            let entry_bytes = 2 * size_of::<(DocumentId, T)>() + result.heap_bytes();
            if self.overfills_memo(2 * (bytes + entry_bytes)) {
                break;
            }
            bytes += entry_bytes;
            count += 1;
        }
        if count == 0 {
            return Ok(());
        }
        let known_bytes = self.memo().bytes;
        if self.overfills_memo(known_bytes + bytes) {
            self.transaction.forget_memo();
        }
        let total = self.memo().bytes + bytes;
        if total > meter::UNCOUNTED_BYTES {
            self.transaction.claim().hold(Holding::Memo, total).await?;
        }
        let key = self.table_key::<T>(subject);
        let memo = self.memo();
        memo.bytes = total + if memo.tables.contains_key(&key) { 0 } else { TABLE_BYTES };
        let table = memo.tables.entry(key).or_insert_with(|| Box::new(Table::<T>::new()));
        let table = table.downcast_mut::<Table<T>>().expect("the key has the type of the results");
        table.extend(ids.iter().copied().zip(results[..count].iter().cloned()));
        Ok(())
    }

    fn overfills_memo(&mut self, bytes: usize) -> bool {
        bytes > BYTES_MAX || self.transaction.claim().exceeds_limit(bytes * LIMIT_PARTS)
    }

    fn memo(&mut self) -> &mut Memo {
        self.transaction.memo()
    }

    fn table<T: Remembered>(&mut self, subject: Subject) -> Option<&Table<T>> {
        let key = self.table_key::<T>(subject);
        self.memo().tables.get(&key)?.downcast_ref()
    }

    fn table_key<T: Remembered>(&mut self, subject: Subject) -> TableKey {
        // The newest state hides records only through rules.
        let newest = match &mut self.newest {
            Some(newest) if self.policy.is_some() => Some(newest.memo::<Memo>().serial),
            _ => None,
        };
        TableKey {
            subject,
            result: TypeId::of::<T>(),
            database: self.database,
            policy: self.policy.map(|policy| policy.serial),
            newest,
            shows_expired: self.shows_expired,
        }
    }
}

impl<T> Recalled<'_, T> {
    /// The starts whose results have to be computed.
    pub(super) fn missing(&self) -> Starts<'_> {
        Starts { ids: &self.missing_ids, records: &self.missing_records }
    }

    /// The results of all starts, given those of the missing starts.
    pub(super) fn merged(self, computed: Vec<T>) -> Vec<T> {
        let mut computed = computed.into_iter();
        let result = |known: Option<T>| known.or_else(|| computed.next()).expect("each missing start has a result");
        self.known.into_iter().map(result).collect()
    }
}
