//! The audit log: one hash chain per database and one for the cluster, written in the commits that they describe.
//!
//! Entries are numbered from 1 without gaps. Number 0 is the head: the number and hash of the newest entry.

use super::Digest;
use crate::meta;
use serde::{Deserialize, Serialize};
use vivarium_consensus::{RangeCursor, Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind, Space, Version};

/// Maximum entries per read.
const PAGE_MAX: usize = 1_000;
/// Longer details are truncated.
const DETAIL_CHARS_MAX: usize = 4_096;

/// One change of privileges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Its position in the log, from 1.
    pub sequence: u64,
    /// When it was written.
    pub time: u64,
    /// The caller's name; `local` for an admin without a credential.
    pub actor: String,
    /// The kind of change, such as `key.create`.
    pub action: String,
    /// What was changed.
    pub detail: String,
    /// Covers the other fields and the previous entry's hash.
    pub hash: Digest,
}

/// The result of checking a log's hash chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditReport {
    /// The number of intact entries, counted from the first.
    pub entries: u64,
    /// The hash of the last intact entry.
    pub newest: Option<Digest>,
    /// The first entry that is missing or altered.
    pub broken_at: Option<u64>,
}

/// The content of a new entry.
pub(crate) struct Event<'a> {
    pub time: u64,
    pub actor: &'a str,
    pub action: &'a str,
    pub detail: &'a str,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub sequence: u64,
    pub hash: Digest,
}

impl AuditEntry {
    fn hash_after(&self, previous: Digest) -> Digest {
        let mut bytes = [&previous.0[..], &self.sequence.to_be_bytes(), &self.time.to_be_bytes()].concat();
        for text in [&self.actor, &self.action, &self.detail] {
            bytes.extend_from_slice(&(text.len() as u64).to_be_bytes());
            bytes.extend_from_slice(text.as_bytes());
        }
        Digest::of(&bytes)
    }
}

pub(crate) fn append(transaction: &mut Transaction, owner: DatabaseId, event: Event<'_>) -> Result<()> {
    let head = head(transaction, owner)?;
    let mut entry = AuditEntry {
        sequence: head.sequence + 1,
        time: event.time,
        actor: actor(event.actor).to_owned(),
        action: event.action.to_owned(),
        detail: event.detail.chars().take(DETAIL_CHARS_MAX).collect(),
        hash: Digest::default(),
    };
    entry.hash = entry.hash_after(head.hash);
    meta::put(transaction, key(owner, entry.sequence), &entry);
    meta::put(transaction, key(owner, 0), &Head { sequence: entry.sequence, hash: entry.hash });
    Ok(())
}

/// The actor name of an admin. An admin without a credential has no name of its own.
pub(super) fn actor(name: &str) -> &str {
    if name.is_empty() { "local" } else { name }
}

pub(crate) fn head(transaction: &mut Transaction, owner: DatabaseId) -> Result<Head> {
    Ok(meta::get(transaction, &key(owner, 0))?.unwrap_or_default())
}

/// The entries before a sequence number, newest first.
pub(crate) async fn page(
    transaction: &mut Transaction,
    owner: DatabaseId,
    before: Option<u64>,
    limit: usize,
) -> Result<Vec<AuditEntry>> {
    let range = KeyRange { start: key(owner, 1), end: key(owner, before.unwrap_or(u64::MAX).max(1)) };
    meta::scan(transaction, Scan { range, reverse: true, limit: limit.clamp(1, PAGE_MAX) }).await
}

/// The newest commit after `since` that has logged an action.
pub(crate) async fn last_commit(
    transaction: &mut Transaction,
    owner: DatabaseId,
    action: &str,
    since: Version,
) -> Result<Option<Version>> {
    let range = KeyRange { start: key(owner, 1), end: key(owner, u64::MAX) };
    let mut cursor = RangeCursor::new(Space::Meta, range).descending().recording_rows();
    while let Some(rows) = cursor.next(transaction, PAGE_MAX).await? {
        for (_, cell) in rows.iter().filter(|(_, cell)| cell.version > since) {
            if meta::decode::<AuditEntry>(&cell.value)?.action == action {
                return Ok(Some(cell.version));
            }
        }
        if rows.last().is_some_and(|(_, oldest)| oldest.version <= since) {
            break;
        }
    }
    Ok(None)
}

pub(crate) async fn verify(transaction: &mut Transaction, owner: DatabaseId) -> Result<AuditReport> {
    let mut checked = Head::default();
    let is_intact = 'chain: loop {
        let range = KeyRange { start: key(owner, checked.sequence + 1), end: key(owner, u64::MAX) };
        let rows = transaction.scan_rows(Space::Meta, &Scan { range, reverse: false, limit: PAGE_MAX }).await?;
        if rows.is_empty() {
            break checked == head(transaction, owner)?;
        }
        for (_, cell) in rows {
            match meta::decode::<AuditEntry>(&cell.value) {
                Ok(entry) if entry.sequence == checked.sequence + 1 && entry.hash == entry.hash_after(checked.hash) => {
                    checked = Head { sequence: entry.sequence, hash: entry.hash };
                }
                _ => break 'chain false,
            }
        }
    };
    Ok(AuditReport {
        entries: checked.sequence,
        newest: (checked.sequence > 0).then_some(checked.hash),
        broken_at: (!is_intact).then_some(checked.sequence + 1),
    })
}

fn key(owner: DatabaseId, sequence: u64) -> Key {
    meta::key(MetaKind::Audit, owner, &sequence.to_be_bytes())
}
