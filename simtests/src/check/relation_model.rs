//! The model of the `near` and `back` relations while schema changes alter their cardinality.
//!
//! Both fields are stored as pairs. While they are the two sides of one relation, each is the other's inverse.

use crate::workload::revision::{Feature, Revision};
use std::collections::BTreeSet;

/// Pairs of a referring and a referred record.
type Pairs = BTreeSet<(String, String)>;

/// What the fields `near` and `back` relate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are those of the schema")]
pub struct RelationModel {
    pub near: Pairs,
    pub back: Pairs,
}

/// One of the two fields.
#[derive(Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "named as the fields")]
pub enum Side {
    Near,
    Back,
}

fn inverse(pairs: &Pairs) -> Pairs {
    pairs.iter().map(|(one, other)| (other.clone(), one.clone())).collect()
}

/// True when no record is the first of several pairs.
fn is_single(pairs: &Pairs) -> bool {
    pairs.iter().zip(pairs.iter().skip(1)).all(|((one, _), (next, _))| one != next)
}

impl RelationModel {
    /// Links two things, and removes the links that the cardinality then forbids.
    pub fn connect(&mut self, revision: &Revision, side: Side, (one, other): (&str, &str)) {
        let (own, opposite, many, opposite_many) = match side {
            Side::Near => (&mut self.near, &mut self.back, Feature::Several, Feature::Backs),
            Side::Back => (&mut self.back, &mut self.near, Feature::Backs, Feature::Several),
        };
        if !revision.has(many) {
            own.retain(|(holder, _)| holder != one);
        }
        if revision.joins() && !revision.has(opposite_many) {
            own.retain(|(_, held)| held != other);
        }
        own.insert((one.to_owned(), other.to_owned()));
        if revision.joins() {
            *opposite = inverse(own);
        }
    }

    /// A thing is deleted.
    pub fn forget(&mut self, name: &str) {
        for pairs in [&mut self.near, &mut self.back] {
            pairs.retain(|(one, other)| one != name && other != name);
        }
    }

    /// What a thing is near, in order.
    pub fn near<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.near.iter().filter(move |(one, _)| one == name).map(|(_, other)| other.as_str())
    }

    /// The links under another revision; `None` if they violate its cardinality.
    pub fn under(&self, next: &Revision) -> Option<RelationModel> {
        let RelationModel { mut near, mut back } = self.clone();
        if next.joins() {
            near.extend(inverse(&back));
            back = inverse(&near);
        } else if !next.has(Feature::Back) {
            back.clear();
        }
        let fits = (next.has(Feature::Several) || is_single(&near)) && (next.has(Feature::Backs) || is_single(&back));
        fits.then_some(RelationModel { near, back })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(features: &[Feature]) -> Revision {
        Revision::default().toggled(1, features)
    }

    fn pairs(all: &[(&str, &str)]) -> Pairs {
        all.iter().map(|(one, other)| ((*one).to_owned(), (*other).to_owned())).collect()
    }

    #[test]
    fn relations_that_are_joined_have_what_both_had_and_keep_it_apart() {
        let apart = RelationModel { near: pairs(&[("a", "b")]), back: pairs(&[("a", "c"), ("b", "a")]) };
        let joined = apart.under(&revision(&Feature::RELATED)).unwrap();
        assert_eq!(joined.near, pairs(&[("a", "b"), ("c", "a")]));
        assert_eq!(joined.back, pairs(&[("a", "c"), ("b", "a")]));
        assert_eq!(joined.under(&revision(&[Feature::Back])), Some(joined.clone()));
        assert_eq!(joined.under(&revision(&[])).unwrap().back, Pairs::new());
    }

    #[test]
    fn one_that_is_narrower_takes_only_what_fits() {
        let several = RelationModel { near: pairs(&[("a", "b"), ("a", "c")]), back: Pairs::new() };
        assert_eq!(several.under(&revision(&[])), None);
        let owned = revision(&[Feature::Several, Feature::Back, Feature::Joined]);
        assert_eq!(several.under(&owned).unwrap().back, pairs(&[("b", "a"), ("c", "a")]));
        let shared = RelationModel { near: pairs(&[("a", "c"), ("b", "c")]), back: Pairs::new() };
        assert_eq!(shared.under(&owned), None);
    }

    #[test]
    fn one_to_one_lets_go_on_both_sides() {
        let one_to_one = revision(&[Feature::Back, Feature::Joined]);
        let mut relation_model = RelationModel::default();
        relation_model.connect(&one_to_one, Side::Near, ("a", "b"));
        relation_model.connect(&one_to_one, Side::Near, ("c", "d"));
        relation_model.connect(&one_to_one, Side::Back, ("b", "c"));
        assert_eq!(relation_model, RelationModel { near: pairs(&[("c", "b")]), back: pairs(&[("b", "c")]) });
    }
}
