//! Reciprocal rank fusion: one score from a record's ranks by text and by distance.
//!
//! Invariant: later pages give each record its ranks of the first page. A cursor only chooses among the records that
//! the list finds now, so it cannot name a hidden one.

use super::Search;
use super::word_order::{best_first, overtaken};
use crate::catalog::Scalar;
use crate::error::bad_input;
use crate::{ApiError, Input, PathItem, scalar};
use std::collections::BTreeMap;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, Value};

/// The records that each of the two rankings contributes, unless a search says otherwise.
pub const DEPTH_DEFAULT: u32 = 100;
/// As many as a page has at most, by default. All the nearest are read at once.
const DEPTH_MAX: u32 = 1_000;
/// With this ratio of the weights, the last of one ranking already outweighs the first of the other.
const WEIGHT_MAX: f64 = 1_000.0;
/// Added to each rank, so that a first place does not outweigh two good ones.
const DAMPING: u32 = 60;
/// A later page reads so many more of the nearest, since new records may have come before those of the first.
const NEARER_MAX: u32 = 250;

/// A hash of an id. With whole ids, a cursor would be too long for many a URL.
type Fingerprint = [u8; 6];

/// The two rankings of a first page.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Ranks {
    /// By text and by distance, the best first.
    rankings: [Vec<Fingerprint>; 2],
    /// The last of the nearest, with its distance.
    farthest: (DocumentId, f64),
}

/// How the two rankings of a search with `near` count.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Fusion {
    /// The records that each contributes.
    pub depth: u32,
    /// That of the text, and that of the distance.
    weights: [f64; 2],
}

impl Fusion {
    const DEFAULT: Fusion = Fusion { depth: DEPTH_DEFAULT, weights: [1.0; 2] };

    /// Reads its members of the argument `search`.
    pub(super) fn compile(search: &Input) -> Result<Fusion, ApiError> {
        let number = |name: &str, of: Scalar, (default, most): (f64, f64)| {
            let Some(given) = search.field(name).filter(|given| **given != Input::Null) else { return Ok(default) };
            let number = match scalar::coerce(of, None, given) {
                Ok(Value::Int(number)) => number as f64,
                Ok(Value::Float(number)) => number,
                _ => f64::NAN,
            };
            if number > 0.0 && number <= most {
                return Ok(number);
            }
            let message = format!("{name} is more than 0 and at most {most}, not {}.", scalar::found(given));
            Err(bad_input(&message, &["search", name].map(|name| PathItem::Name(name.to_owned()))))
        };
        let depth = number("depth", Scalar::Int, (DEPTH_DEFAULT.into(), DEPTH_MAX.into()))? as u32;
        let weight = |name: &str| number(name, Scalar::Float, (1.0, WEIGHT_MAX));
        Ok(Fusion { depth, weights: [weight("textWeight")?, weight("nearWeight")?] })
    }

    /// Differs between fusions that rank differently. Empty for the default, whose cursors earlier releases wrote.
    pub(super) fn identity(self) -> String {
        if self == Fusion::DEFAULT { String::new() } else { format!("fused {} {:?} ", self.depth, self.weights) }
    }
}

impl Search {
    /// How many of the nearest records [`Search::fuse`] needs.
    pub fn nearest_wanted(&self) -> u32 {
        self.fusion.depth + if self.first_ranks.is_some() { NEARER_MAX } else { 0 }
    }

    /// Fuses the scores of `hits` with the nearest records and their distances, nearest first. The hits then ascend by
    /// id. Returns what cursors carry before the statistics.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if the nearest no longer reach as far as those of the first page.
    pub fn fuse(&self, hits: &mut Vec<(DocumentId, f64)>, nearest: &[(DocumentId, f64)]) -> Result<Vec<u8>, ApiError> {
        hits.sort_unstable_by(best_first);
        let lists = [&hits[..], nearest];
        let first = self.first_ranks.clone().filter(|_| !mutant("later-page-fuses-anew"));
        let ranks = first.unwrap_or_else(|| Ranks::of(lists, self.fusion.depth));
        let last = nearest.get(self.nearest_wanted() as usize - 1);
        if last.is_some_and(|(id, distance)| (*distance, *id) < (ranks.farthest.1, ranks.farthest.0)) {
            return Err(overtaken());
        }
        let mut scores = BTreeMap::new();
        for ((list, ranking), weight) in lists.into_iter().zip(&ranks.rankings).zip(self.fusion.weights) {
            let mut unmet = BTreeMap::from_iter(ranking.iter().copied().zip(1_u32..));
            for (id, _) in list {
                if let Some(rank) = unmet.remove(&fingerprint(*id)) {
                    *scores.entry(*id).or_insert(0.0) += weight / f64::from(DAMPING + rank);
                }
            }
        }
        *hits = scores.into_iter().collect();
        Ok(ranks.to_bytes())
    }
}

impl Ranks {
    fn of(lists: [&[(DocumentId, f64)]; 2], depth: u32) -> Ranks {
        let best = lists.map(|list| &list[..list.len().min(depth as usize)]);
        let rankings = best.map(|list| list.iter().map(|(id, _)| fingerprint(*id)).collect());
        Ranks { rankings, farthest: best[1].last().copied().unwrap_or((DocumentId::MIN, f64::MIN)) }
    }

    /// Takes them from the front of what a cursor carries; `None` if they are malformed or too deep.
    pub(super) fn read(bytes: &mut &[u8], depth: u32) -> Option<Ranks> {
        let mut ranking = || {
            let count = take(bytes).map(u32::from_be_bytes).filter(|count| *count <= depth)?;
            (0..count).map(|_| take(bytes)).collect::<Option<Vec<Fingerprint>>>()
        };
        let rankings = [ranking()?, ranking()?];
        Some(Ranks { rankings, farthest: (DocumentId(take(bytes)?), f64::from_be_bytes(take(bytes)?)) })
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for ranking in &self.rankings {
            bytes.extend((ranking.len() as u32).to_be_bytes());
            bytes.extend(ranking.as_flattened());
        }
        bytes.extend(self.farthest.0.0.into_iter().chain(self.farthest.1.to_be_bytes()));
        bytes
    }
}

/// Fibonacci hashing. Cursors hold it, so it never changes.
fn fingerprint(id: DocumentId) -> Fingerprint {
    let product = u128::from_be_bytes(id.0).wrapping_mul(0x9E37_79B9_7F4A_7C15_F39C_C060_5CED_C835);
    *product.to_be_bytes().first_chunk().expect("it has 16 bytes")
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_are_read_back_unless_they_are_cut_or_too_deep() {
        let records = [1_u128, 2, 3].map(|number| (DocumentId(number.to_be_bytes()), 0.5));
        let ranks = Ranks::of([&records[..1], &records], 2);
        let bytes = ranks.to_bytes();
        assert_eq!((bytes.len(), &bytes[..10]), (50, &[0, 0, 0, 1, 0x9E, 0x37, 0x79, 0xB9, 0x7F, 0x4A][..]));
        assert_eq!(Ranks::read(&mut &bytes[..], 2), Some(ranks));
        assert_eq!([Ranks::read(&mut &bytes[..], 1), Ranks::read(&mut &bytes[..49], 2)], [None, None]);
    }
}
