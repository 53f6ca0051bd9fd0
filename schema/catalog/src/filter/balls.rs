//! The bounds that a predicate puts on the distances of vectors.

use super::{Operator, Predicate};
use crate::search::vector::Ball;
use vivarium_storage::FieldId;

impl Predicate {
    /// A ball that holds a vector of every matching record, and the path to that vector through embedded values.
    pub fn ball(&self) -> Option<(Vec<FieldId>, &Ball)> {
        match self {
            Predicate::All(parts) => parts.iter().find_map(Predicate::ball),
            Predicate::Embedded { field, predicate } => {
                predicate.ball().map(|(path, ball)| ([&[*field], path.as_slice()].concat(), ball))
            }
            Predicate::Value { field, test } => test.operators.iter().find_map(|operator| match operator {
                Operator::Near(ball) => Some((vec![*field], &**ball)),
                _ => None,
            }),
            _ => None,
        }
    }

    /// As [`Predicate::ball`], or else balls of one path of which one holds the vector. There is at least one.
    pub fn balls(&self) -> Option<(Vec<FieldId>, Vec<&Ball>)> {
        if let Some((path, ball)) = self.ball() {
            return Some((path, vec![ball]));
        }
        match self {
            Predicate::All(parts) => parts.iter().find_map(Predicate::balls),
            Predicate::Any(parts) => {
                let found = parts.iter().map(Predicate::ball).collect::<Option<Vec<_>>>()?;
                let (paths, balls): (Vec<Vec<FieldId>>, Vec<&Ball>) = found.into_iter().unzip();
                let path = paths.first()?;
                paths.iter().all(|other| other == path).then(|| (path.clone(), balls))
            }
            _ => None,
        }
    }

    /// Fields of the record itself that are null in every matching record.
    pub fn null_fields(&self) -> Vec<FieldId> {
        match self {
            Predicate::All(parts) => parts.iter().flat_map(Predicate::null_fields).collect(),
            Predicate::Value { field, test }
                if test.operators.iter().any(|it| matches!(it, Operator::IsNull(true))) =>
            {
                vec![*field]
            }
            _ => Vec::new(),
        }
    }

    /// Whether it measures a vector of the record's own document anywhere.
    pub fn has_ball(&self) -> bool {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().any(Predicate::has_ball),
            Predicate::Not(predicate)
            | Predicate::Embedded { predicate, .. }
            | Predicate::Elements { predicate, .. } => predicate.has_ball(),
            Predicate::Value { test, .. } => test.operators.iter().any(|it| matches!(it, Operator::Near(_))),
            _ => false,
        }
    }

    /// Whether it is one or more such bounds, and nothing else.
    pub fn is_only_balls(&self) -> bool {
        match self {
            Predicate::All(parts) => !parts.is_empty() && parts.iter().all(Predicate::is_only_balls),
            Predicate::Embedded { predicate, .. } => predicate.is_only_balls(),
            Predicate::Value { .. } => self.has_ball(),
            _ => false,
        }
    }
}
