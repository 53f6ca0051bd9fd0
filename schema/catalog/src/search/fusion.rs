//! Reciprocal rank fusion: one score from a record's ranks by text and by distance.

use std::collections::BTreeMap;
use vivarium_storage::DocumentId;

/// The records that each of the two rankings contributes.
pub const RANKS_MAX: u32 = 100;
/// Added to each rank, so that a first place does not outweigh two good ones.
const DAMPING: u32 = 60;

/// Fuses scores by text with the ids of the nearest records, nearest first. The result ascends by id.
pub fn fuse(mut by_text: Vec<(DocumentId, f64)>, nearest: Vec<DocumentId>) -> Vec<(DocumentId, f64)> {
    by_text.sort_unstable_by(|(id, score), (other, other_score)| other_score.total_cmp(score).then(id.cmp(other)));
    let mut scores = BTreeMap::new();
    for ranking in [by_text.into_iter().map(|(id, _)| id).collect(), nearest] {
        for (rank, id) in (1..=RANKS_MAX).zip(ranking) {
            *scores.entry(id).or_insert(0.0) += 1.0 / f64::from(DAMPING + rank);
        }
    }
    scores.into_iter().collect()
}
