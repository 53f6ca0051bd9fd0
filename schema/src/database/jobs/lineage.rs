//! The ids of what a job queues.
//!
//! Invariant: they follow from the job's row alone, so a restored or copied database gives its requests the same
//! `Idempotency-Key`, and the runs of a schedule for two times never share one.

use super::row::{Job, Work};
use crate::database::hash::{Fingerprint, hash};
use std::collections::BTreeMap;
use vivarium_consensus::Transaction;
use vivarium_storage::{DatabaseId, DocumentId};

/// The job that an attempt runs, and how much it has queued so far.
pub(in crate::database) struct Lineage {
    parent: Fingerprint,
    /// For each export and destination, so that a further job shifts the id of no request.
    counts: BTreeMap<Fingerprint, u32>,
}

impl Lineage {
    /// Of a call, or of the `then` of a request, which keeps its id if it becomes a call.
    pub(super) fn of_job(id: DocumentId) -> Lineage {
        Lineage::of([&id.0[..]])
    }

    /// Of the call that tells of a request that was given up.
    pub(super) fn of_giving_up(id: DocumentId) -> Lineage {
        Lineage::of([&id.0[..], b"given up"])
    }

    /// Of one run of a schedule, whose id is the same at all times and wherever it is declared.
    pub(super) fn of_run(transaction: &Transaction, database: DatabaseId, id: DocumentId, run: &Job) -> Lineage {
        let cluster = run.cluster.clone().unwrap_or_else(|| transaction.cluster().to_string());
        Lineage::of([&id.0[..], &run.since_micros.to_be_bytes(), &database.0.to_be_bytes(), cluster.as_bytes()])
    }

    /// The id of the next job or request: a UUID of version 8 that ends with its ordinal.
    pub(super) fn next_id(&mut self, work: &Work) -> DocumentId {
        let is_delivery = matches!(work, Work::Delivery { .. });
        let family = hash([&self.parent[..], &[u8::from(is_delivery)], work.name().as_bytes()].into_iter());
        let count = self.counts.entry(family).or_default();
        let mut id: [u8; 16] = *family.first_chunk().expect("a digest has 32 bytes");
        id[6] = 0x80 | (id[6] & 0x0f);
        id[8] = 0x80 | (id[8] & 0x3f);
        id[12..].copy_from_slice(&count.to_be_bytes());
        *count += 1;
        DocumentId(id)
    }

    fn of<const N: usize>(parts: [&[u8]; N]) -> Lineage {
        Lineage { parent: hash(parts.into_iter()), counts: BTreeMap::new() }
    }
}
