//! Idempotency records: the stored outcomes of mutations that carried a key, their lookup and their expiry.
//!
//! Only the state machine writes them, deterministically, so all replicas hold the same records.

use crate::conflict_check::{WriteSet, uncommitted_cell};
use std::path::PathBuf;
use vivarium_storage::engine::{
    Bytes, FeatureLevel, OUTCOME_HEADER_BYTES, OUTCOME_PREFIX, Quoted, REQUIRED_LEVEL_KEY, Scan, Snapshot,
};
use vivarium_storage::key::successor;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, Error, Key, KeyRange, Mutation, Result, Space, Version};

/// The first byte of the keys of outcomes in [`Space::Meta`].
const PREFIX: u8 = OUTCOME_PREFIX;
const FORMAT: u8 = 1;
/// Format, version, expiry.
const HEADER_BYTES: usize = OUTCOME_HEADER_BYTES;
/// Records that each insert checks for expiry. One would not keep up with the inserts.
const SWEEP_ROWS: usize = 4;
/// Records that one commit of the periodic sweep examines.
const PAGE_ROWS: usize = 1_000;
/// The maximum length of an idempotency key.
pub(crate) const KEY_BYTES_MAX: usize = 64;

/// The minimum retention of an idempotency record.
pub const IDEMPOTENCY_MINUTES: u64 = 24 * 60;

/// Identifies a mutation across retries, so that a retry returns the first answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IdempotencyKey(
    /// Scope and key as the client gave it, hashed by the caller to at most 64 bytes.
    pub Vec<u8>,
);

/// The result of a commit, which is stored if it carried an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitOutcome {
    /// The commit version.
    pub version: Version,
    /// See [`crate::CommitOptions::answer`]. Empty once a record that it quotes was erased.
    pub answer: Vec<u8>,
}

/// A stored outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IdempotencyRecord {
    pub outcome: CommitOutcome,
    /// The first version at which it has expired.
    pub expiry: Version,
}

/// The result of checking an entry's idempotency key.
pub(crate) enum Deduplication {
    /// The key is new: apply these mutations along with the entry's writes.
    First(Vec<Mutation>),
    /// The key is known: skip the entry's writes and return this outcome.
    Duplicate(CommitOutcome),
}

impl IdempotencyRecord {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + self.outcome.answer.len());
        bytes.push(FORMAT);
        bytes.extend_from_slice(&self.outcome.version.0.to_le_bytes());
        bytes.extend_from_slice(&self.expiry.0.to_le_bytes());
        bytes.extend_from_slice(&self.outcome.answer);
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<IdempotencyRecord> {
        let (version, expiry) = IdempotencyRecord::decode_header(bytes)?;
        let mut outcome = CommitOutcome { version, answer: bytes[HEADER_BYTES..].to_vec() };
        Quoted::strip(&mut outcome.answer);
        Ok(IdempotencyRecord { outcome, expiry })
    }

    fn has_expired(bytes: &[u8], now: Version) -> Result<bool> {
        IdempotencyRecord::decode_header(bytes).map(|(_, expiry)| expiry <= now)
    }

    /// The version and the expiry.
    fn decode_header(bytes: &[u8]) -> Result<(Version, Version)> {
        let header = bytes.get(..HEADER_BYTES).filter(|header| header[0] == FORMAT).ok_or_else(|| Error::Corrupt {
            what: "outcome",
            path: PathBuf::from("store"),
            detail: format!("{} bytes in format {:?}", bytes.len(), bytes.first()),
        })?;
        let number = |at: usize| u64::from_le_bytes(header[at..at + 8].try_into().expect("the header is complete"));
        Ok((Version(number(1)), Version(number(9))))
    }
}

/// Looks up the record of a key.
///
/// # Errors
/// Storage errors.
pub(crate) fn find(snapshot: &Snapshot, key: &IdempotencyKey) -> Result<Option<IdempotencyRecord>> {
    let cells = snapshot.get_many(Space::Meta, &[key_of(key)], snapshot.version())?;
    cells.into_iter().flatten().next().map(|cell| IdempotencyRecord::decode(&cell.value)).transpose()
}

/// Checks and records an entry's key. `pending` holds the record changes of earlier entries in the batch.
///
/// # Errors
/// Storage errors.
pub(crate) fn deduplicate(
    snapshot: &Snapshot,
    pending: &mut WriteSet,
    key: &IdempotencyKey,
    outcome: CommitOutcome,
) -> Result<Deduplication> {
    let stored_key = key_of(key);
    let earlier = newest(snapshot, pending, key)?;
    let now = outcome.version;
    if let Some(earlier) = earlier
        && earlier.expiry > now
    {
        return Ok(Deduplication::Duplicate(earlier.outcome));
    }
    let mut mutations = Vec::new();
    if inserts_sweep(snapshot, pending)? {
        for expired in expired_after(snapshot, pending, &stored_key, now)? {
            pending.write(Space::Meta, expired.clone(), None);
            mutations.push(Mutation { space: Space::Meta, key: expired, value: None });
        }
    }
    // A planted bug: expiry depends on the node's batch boundaries.
    let since = if mutant("idempotency-expiry-depends-on-batch") { snapshot.version() } else { now };
    let expiry = Version(since.0.saturating_add(IDEMPOTENCY_MINUTES * 60 * 1_000_000));
    let record = IdempotencyRecord { outcome, expiry }.encode();
    pending.write(Space::Meta, stored_key.clone(), Some(record.clone()));
    mutations.push(Mutation { space: Space::Meta, key: stored_key, value: Some(record.into()) });
    Ok(Deduplication::First(mutations))
}

/// Adds an entry's write of the required feature level to `pending`, for the later entries of its batch.
pub(crate) fn note_required_level(pending: &mut WriteSet, writes: &[Mutation]) {
    for write in writes.iter().filter(|write| write.space == Space::Meta && *write.key == *REQUIRED_LEVEL_KEY) {
        pending.write(Space::Meta, write.key.clone(), write.value.as_deref().map(Vec::from));
    }
}

/// The periodic sweep suffices. But earlier releases swept at each insert too, and all replicas must apply their
/// log entries alike.
fn inserts_sweep(snapshot: &Snapshot, pending: &mut WriteSet) -> Result<bool> {
    if pending.get(Space::Meta, &REQUIRED_LEVEL_KEY.into()).is_none() {
        let stored = snapshot.get_many(Space::Meta, &[FeatureLevel::required_key()], snapshot.version())?.pop();
        pending.write(Space::Meta, FeatureLevel::required_key(), stored.flatten().map(|cell| cell.value.to_vec()));
    }
    let row = pending.get(Space::Meta, &REQUIRED_LEVEL_KEY.into()).flatten().map(uncommitted_cell);
    Ok(FeatureLevel::decode(row.as_ref())? < FeatureLevel::PERIODIC_SWEEP)
}

/// The records that have expired by `now` in one page after the key `after`, and the page's last key if more may follow.
///
/// # Errors
/// Storage errors.
pub(crate) fn expired_page(snapshot: &Snapshot, after: Option<&Key>, now: Version) -> Result<(Vec<Key>, Option<Key>)> {
    let range = KeyRange { start: after.map_or([PREFIX].into(), |key| successor(key)), end: [PREFIX + 1].into() };
    let (scan, mut expired, mut last) = (Scan { range, reverse: false, limit: PAGE_ROWS }, Vec::new(), None);
    for (nth, row) in snapshot.scan(Space::Meta, &scan, snapshot.version())?.enumerate() {
        let (key, cell) = row?;
        expired.extend(IdempotencyRecord::has_expired(&cell.value, now)?.then(|| Key::from(&*key)));
        last = (nth + 1 == PAGE_ROWS).then(|| Key::from(&*key));
    }
    Ok((expired, last))
}

/// Drops a sweep's deletions of records that are valid at its commit `now`: their keys may have been used again.
///
/// # Errors
/// Storage errors.
pub(crate) fn confirm_sweep(
    snapshot: &Snapshot,
    pending: &mut WriteSet,
    writes: &mut Vec<Mutation>,
    now: Version,
) -> Result<()> {
    let is_swept =
        |write: &Mutation| write.space == Space::Meta && write.key.first() == Some(&PREFIX) && write.value.is_none();
    if !writes.first().is_some_and(is_swept) {
        return Ok(());
    }
    for write in std::mem::take(writes) {
        if is_swept(&write) {
            if newest(snapshot, pending, &IdempotencyKey(write.key[1..].to_vec()))?.is_some_and(|it| it.expiry > now) {
                continue;
            }
            pending.write(Space::Meta, write.key.clone(), None);
        }
        writes.push(write);
    }
    Ok(())
}

fn newest(snapshot: &Snapshot, pending: &WriteSet, key: &IdempotencyKey) -> Result<Option<IdempotencyRecord>> {
    match pending.get(Space::Meta, &key_of(key)) {
        Some(written) => written.map(IdempotencyRecord::decode).transpose(),
        None => find(snapshot, key),
    }
}

/// Deletes all records; used only by a planted bug.
///
/// # Errors
/// Storage errors.
pub(crate) fn forget_all(snapshot: &Snapshot, pending: &mut WriteSet) -> Result<Vec<Mutation>> {
    let range = KeyRange { start: [PREFIX].into(), end: [PREFIX + 1].into() };
    let all = rows(snapshot, pending, Scan { range, reverse: false, limit: usize::MAX })?;
    let forget = |(key, _): (Bytes, Cell)| {
        let key: Key = (*key).into();
        pending.write(Space::Meta, key.clone(), None);
        Mutation { space: Space::Meta, key, value: None }
    };
    Ok(all.into_iter().map(forget).collect())
}

/// The expired records among the next few after `key`, wrapping around. Keys are hashes, so inserts sweep the key space
/// uniformly.
fn expired_after(snapshot: &Snapshot, pending: &WriteSet, key: &Key, now: Version) -> Result<Vec<Key>> {
    let all = KeyRange { start: [PREFIX].into(), end: [PREFIX + 1].into() };
    let after = KeyRange { start: successor(key), end: all.end };
    let before = KeyRange { start: all.start, end: key.clone() };
    let mut expired = Vec::new();
    let mut left = SWEEP_ROWS;
    for range in [after, before] {
        if left == 0 {
            break;
        }
        for (key, cell) in rows(snapshot, pending, Scan { range, reverse: false, limit: left })? {
            left -= 1;
            if IdempotencyRecord::has_expired(&cell.value, now)? {
                expired.push((*key).into());
            }
        }
    }
    Ok(expired)
}

fn rows(snapshot: &Snapshot, pending: &WriteSet, scan: Scan) -> Result<Vec<(Bytes, Cell)>> {
    // The rows are read lazily, and counting those that `pending` hides would take a pass over the batch.
    let (limit, scan) = (scan.limit, Scan { limit: usize::MAX, ..scan });
    let stored = snapshot.scan(Space::Meta, &scan, snapshot.version())?;
    pending.merge(Space::Meta, &scan, stored).take(limit).collect()
}

/// The key in [`Space::Meta`] under which an outcome is kept.
pub(crate) fn key_of(key: &IdempotencyKey) -> Key {
    assert!(key.0.len() <= KEY_BYTES_MAX, "an idempotency key is hashed to at most {KEY_BYTES_MAX} bytes");
    let mut bytes = Vec::with_capacity(1 + key.0.len());
    bytes.push(PREFIX);
    bytes.extend_from_slice(&key.0);
    bytes.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_encoding_is_stable() {
        let outcome = CommitOutcome { version: Version(3), answer: b"yes".to_vec() };
        let record = IdempotencyRecord { outcome, expiry: Version(0x0201) };
        let bytes = record.encode();
        let expected = [&[1, 3, 0, 0, 0, 0, 0, 0, 0][..], &[1, 2, 0, 0, 0, 0, 0, 0], b"yes"];
        assert_eq!(bytes, expected.concat());
        assert_eq!(IdempotencyRecord::decode(&bytes).unwrap(), record);
        assert!(IdempotencyRecord::decode(&bytes[..16]).is_err());
        assert!(IdempotencyRecord::decode(&[7; 20]).is_err());
    }
}
