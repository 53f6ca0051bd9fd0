//! Expiry queues: the index of a `@ttl`, or the queue rows of all buckets, read in the order of expiry.

use crate::TransactionError;
use crate::catalog::{Catalog, Ttl};
use crate::horizon::Expiring;
use crate::kv::layout;
use crate::view::{IndexRef, View};
use vivarium_consensus::Transaction;
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, KeyRange, Space, Value, ValueRef};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::database) enum Queue {
    Records(CollectionId, Ttl),
    Buckets,
}

/// A row of a queue.
pub(in crate::database) struct Item {
    pub(super) key: Key,
    pub(super) expiry: i64,
    /// `None` for a key-value entry.
    pub(in crate::database) record: Option<DocumentId>,
}

impl Queue {
    pub(in crate::database) fn all(catalog: &Catalog) -> Vec<Queue> {
        let records = catalog.collections.iter().filter_map(|each| Some(Queue::Records(each.id, each.ttl?)));
        records.chain([Queue::Buckets]).collect()
    }

    pub(in crate::database) fn data(self) -> Expiring {
        match self {
            Queue::Records(collection, _) => Expiring::Collection(collection),
            Queue::Buckets => Expiring::Buckets,
        }
    }

    pub(in crate::database) fn space(self) -> Space {
        match self {
            Queue::Records(..) => Space::Index,
            Queue::Buckets => Space::KeyValue,
        }
    }

    /// The key before all items, which is after the entries of null.
    pub(in crate::database) fn start(self, database: DatabaseId) -> Key {
        self.after(database, i64::MIN)
    }

    /// The key between the items that expire up to `time` and the later ones.
    pub(in crate::database) fn after(self, database: DatabaseId, time: i64) -> Key {
        let time = time.saturating_add(1);
        let Queue::Records(_, ttl) = self else { return layout::queue_prefix(database, time) };
        let mut bound = key::index(database, ttl.index);
        key::encode(ValueRef::DateTime(time.saturating_sub(ttl.after_micros)), Direction::Ascending, &mut bound);
        bound.into()
    }

    /// The first `limit` items from `start` on that expire up to `until`.
    pub(in crate::database) async fn items(
        self,
        view: &mut View<'_>,
        start: Key,
        until: i64,
        limit: usize,
    ) -> Result<Vec<Item>, TransactionError> {
        let scan = Scan { range: KeyRange { start, end: self.after(view.database(), until) }, reverse: false, limit };
        let mut items = Vec::new();
        match self {
            _ if scan.range.is_empty() => {}
            Queue::Records(collection, ttl) => {
                let database = view.database();
                for entry in view
                    .including_hidden()
                    .entries(IndexRef::new(ttl.index, collection), &[scan])
                    .await?
                    .iter()
                    .flatten()
                {
                    items.push(Item {
                        key: entry.key().into(),
                        expiry: self.expiry_of(database, entry.key())?,
                        record: Some(entry.id()?),
                    });
                }
            }
            Queue::Buckets => {
                for (row, _) in view.scan_kv(&scan).await? {
                    items.push(Item { key: Key::from(&*row), expiry: layout::split_queue_key(&row)?.0, record: None });
                }
            }
        }
        Ok(items)
    }

    /// The first expiry after `time`. It needs no catalog.
    pub(in crate::database) async fn next_expiry(
        self,
        transaction: &mut Transaction,
        database: DatabaseId,
        time: i64,
    ) -> Result<Option<i64>, TransactionError> {
        let range = KeyRange { start: self.after(database, time), end: self.after(database, i64::MAX) };
        let first = transaction.scan_rows(self.space(), &Scan { range, reverse: false, limit: 1 }).await?.pop();
        first.map(|(row, _)| self.expiry_of(database, &row)).transpose()
    }

    fn expiry_of(self, database: DatabaseId, row: &[u8]) -> Result<i64, TransactionError> {
        let Queue::Records(_, ttl) = self else { return Ok(layout::split_queue_key(row)?.0) };
        let prefix = key::index(database, ttl.index).len();
        let Value::DateTime(time) = key::decode(&mut &row[prefix..], Direction::Ascending)? else {
            unreachable!("the range lies between two times")
        };
        Ok(time.saturating_add(ttl.after_micros))
    }
}
