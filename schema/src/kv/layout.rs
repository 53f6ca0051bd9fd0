//! The rows of the key-value space. Every pair that expires has exactly one row in its database's expiry queue.
//!
//! - pair: `[database u32][bucket][00][key]` to `[01][expiry i64, 0 for never][JSON]`
//! - queue: `[database u32][00][expiry i64][bucket][00][key]` to nothing

use super::Entry;
use vivarium_consensus::Transaction;
use vivarium_storage::{Cell, DatabaseId, Error, Key, KeyRange, Result, Space};

const FORMAT: u8 = 1;
const DATABASE_BYTES: usize = 4;

/// The key of a pair.
pub fn pair_key(database: DatabaseId, bucket: &str, key: &str) -> Key {
    [&database.0.to_be_bytes(), bucket.as_bytes(), &[0], key.as_bytes()].concat().into()
}

/// The pairs of all buckets whose names follow `after`.
pub(crate) fn buckets_after(database: DatabaseId, after: &str) -> KeyRange {
    let database = database.0.to_be_bytes();
    KeyRange { start: [&database, after.as_bytes(), &[1]].concat().into(), end: KeyRange::prefix(&database).end }
}

/// The bucket in the key of a pair.
pub(crate) fn bucket_of(pair: &[u8]) -> Result<String> {
    let name = pair.get(DATABASE_BYTES..).and_then(|rest| rest.split(|byte| *byte == 0).next());
    name.and_then(|name| String::from_utf8(name.to_vec()).ok()).ok_or_else(|| corrupt(pair))
}

/// The value of a pair.
pub fn pair_value(entry: &Entry) -> Vec<u8> {
    [&[FORMAT][..], &entry.expires_at.unwrap_or(0).to_be_bytes(), &entry.value].concat()
}

/// Decodes a pair.
pub fn entry(pair: &[u8], cell: &Cell) -> Result<Entry> {
    let decode = || {
        let key = pair.get(DATABASE_BYTES..)?.splitn(2, |byte| *byte == 0).nth(1)?;
        let (expires_at, value) = split_value(&cell.value)?;
        Some(Entry {
            key: String::from_utf8(key.to_vec()).ok()?,
            value: value.to_vec(),
            version: cell.version,
            expires_at,
        })
    };
    decode().ok_or_else(|| corrupt(pair))
}

/// The prefix of the queue's rows with this expiry.
pub(crate) fn queue_prefix(database: DatabaseId, expiry: i64) -> Key {
    queue_key(&database.0.to_be_bytes(), expiry.max(0))
}

/// The key of a pair's row in the queue.
pub fn queue_key(pair: &[u8], expiry: i64) -> Key {
    let (database, name) = pair.split_at(DATABASE_BYTES);
    [database, &[0], &expiry.to_be_bytes(), name].concat().into()
}

/// The expiry and the pair's key in a row of the queue.
pub fn split_queue_key(row: &[u8]) -> Result<(i64, Key)> {
    let split = || {
        let (database, rest) = row.split_at_checked(DATABASE_BYTES)?;
        let (expiry, name) = rest.strip_prefix(&[0])?.split_first_chunk()?;
        Some((i64::from_be_bytes(*expiry), [database, name].concat().into()))
    };
    split().ok_or_else(|| corrupt(row))
}

/// Whether a row of either kind decodes and has its counterpart.
pub(crate) async fn is_consistent(
    transaction: &Transaction,
    key: &[u8],
    value: &[u8],
) -> vivarium_consensus::Result<bool> {
    if let Ok((expiry, pair)) = split_queue_key(key) {
        let pair = transaction.peek_in(Space::KeyValue, &pair).await?;
        return Ok(pair.and_then(|cell| split_value(&cell.value)?.0) == Some(expiry));
    }
    Ok(match split_value(value) {
        Some((Some(expiry), _)) => transaction.peek_in(Space::KeyValue, &queue_key(key, expiry)).await?.is_some(),
        decoded => decoded.is_some(),
    })
}

fn split_value(bytes: &[u8]) -> Option<(Option<i64>, &[u8])> {
    let (expiry, json) = bytes.strip_prefix(&[FORMAT])?.split_first_chunk()?;
    Some((Some(i64::from_be_bytes(*expiry)).filter(|expiry| *expiry != 0), json))
}

fn corrupt(key: &[u8]) -> Error {
    Error::Corrupt {
        what: "key-value row",
        path: "store".into(),
        detail: format!("under a key of {} bytes", key.len()),
    }
}
