//! Reciprocal rank fusion: one score from a record's ranks by text and by distance.

use crate::catalog::Scalar;
use crate::error::bad_input;
use crate::{ApiError, Input, PathItem, scalar};
use std::collections::BTreeMap;
use vivarium_storage::{DocumentId, Value};

/// The records that each of the two rankings contributes, unless a search says otherwise.
pub const DEPTH_DEFAULT: u32 = 100;
/// As many as a page has at most, by default. All the nearest are read at once.
const DEPTH_MAX: u32 = 1_000;
/// With this ratio of the weights, the last of one ranking already outweighs the first of the other.
const WEIGHT_MAX: f64 = 1_000.0;
/// Added to each rank, so that a first place does not outweigh two good ones.
const DAMPING: u32 = 60;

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

    /// Fuses scores by text with the ids of the nearest records, nearest first. The result ascends by id.
    pub fn fuse(self, mut by_text: Vec<(DocumentId, f64)>, nearest: Vec<DocumentId>) -> Vec<(DocumentId, f64)> {
        by_text.sort_unstable_by(|(id, score), (other, other_score)| other_score.total_cmp(score).then(id.cmp(other)));
        let (mut scores, rankings) = (BTreeMap::new(), [by_text.into_iter().map(|(id, _)| id).collect(), nearest]);
        for (ranking, weight) in rankings.into_iter().zip(self.weights) {
            for (rank, id) in (1..=self.depth).zip(ranking) {
                *scores.entry(id).or_insert(0.0) += weight / f64::from(DAMPING + rank);
            }
        }
        scores.into_iter().collect()
    }
}
