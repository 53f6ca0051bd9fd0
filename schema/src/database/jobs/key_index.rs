//! The index from the key of a job to its row: `[1e][database][03][digest]`, whose value is the key of that row.
//!
//! Invariant: a key has at most one job, and its entry is written and deleted with the row. So a commit that replaces or
//! cancels a job conflicts with its run. A key may be personal data: where rows are sealed, its digest needs a data key.

use super::row::{self, Place};
use crate::database::hash::hash;
use crate::meta;
use vivarium_consensus::{Error, Result, Transaction};
use vivarium_storage::cipher::{DataKey, Generation};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind, Space};

/// No [`row::JobState`] has this byte.
const INDEX: u8 = 3;
const PLAIN: u8 = 0;
const BLIND: u8 = 1;

/// [`PLAIN`] or [`BLIND`], and that hash of a job's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeyDigest(pub(super) [u8; 17]);

impl KeyDigest {
    /// The key of its entry in the index.
    pub(super) fn entry(self, database: DatabaseId) -> Key {
        meta::key(MetaKind::Job, database, &[&[INDEX][..], &self.0].concat())
    }

    fn new(kind: u8, digest: &[u8]) -> KeyDigest {
        let mut bytes = [kind; 17];
        bytes[1..].copy_from_slice(&digest[..16]);
        KeyDigest(bytes)
    }

    fn blind(with: &DataKey, key: &str) -> KeyDigest {
        KeyDigest::new(BLIND, &with.blinder(b"job key").digest(key.as_bytes()))
    }
}

/// Deletes the job of a key, if there is one, without opening it. Returns the digest for the next job of that key.
pub(super) async fn release(transaction: &mut Transaction, database: DatabaseId, key: &str) -> Result<KeyDigest> {
    let digests = digests(transaction, database, key).await?;
    for digest in &digests {
        let entry = digest.entry(database);
        transaction.depend_on(Space::Meta, &entry);
        if let Some(place) = transaction.peek(&entry)?.and_then(|cell| Place::parse(&cell.value))
            && !(place.state == row::JobState::Waiting && mutant("replaced-job-stays"))
        {
            sometimes("a job is replaced or cancelled");
            place.delete(transaction, database);
        }
    }
    Ok(digests[0])
}

/// All digests that a key may have, since encryption begins and ends, and data keys are lost and found. The first is for
/// new jobs. It is under the oldest data key, so that a rotation does not change it.
async fn digests(transaction: &mut Transaction, database: DatabaseId, key: &str) -> Result<Vec<KeyDigest>> {
    let plain = KeyDigest::new(PLAIN, &hash([key.as_bytes()].into_iter()));
    let Some(keyring) = transaction.keyring(database)? else { return Ok(vec![plain]) };
    keyring.require_current()?;
    let mut digests = Vec::new();
    for generation in 0..=keyring.stored().newest().0 {
        match keyring.key(Generation(generation)) {
            Ok(with) => digests.push(KeyDigest::blind(with, key)),
            // Unless that master key was given up as lost, a job that is missed here would run once it is back.
            Err(Error::KeyMissing(master)) => {
                if keyring.stored().masters().contains(&master) && has_blind_entry(transaction, database).await? {
                    return Err(Error::KeyMissing(master));
                }
            }
            Err(error) => return Err(error),
        }
    }
    let is_sealed = keyring.stored().required_master().is_some() && !mutant("job-key-is-not-blinded");
    digests.insert(if is_sealed { digests.len() } else { 0 }, plain);
    Ok(digests)
}

async fn has_blind_entry(transaction: &mut Transaction, database: DatabaseId) -> Result<bool> {
    let range = KeyRange::prefix(&meta::key(MetaKind::Job, database, &[INDEX, BLIND]));
    Ok(!transaction.scan_rows(Space::Meta, &Scan { range, reverse: false, limit: 1 }).await?.is_empty())
}
