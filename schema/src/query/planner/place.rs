//! Access paths over indexes of points: the cover of a region, and growing circles for the nearest records.
//!
//! Invariant: a cover holds more than its region, so the records are always checked.

use super::Planner;
use super::access_path::{Access, AccessPath, Element, ElementBound};
use super::candidate::{Candidate, PathEnumerator};
use super::filter_to_index_range::IndexablePredicate;
use super::optimizer::{Requirements, with_rules};
use super::text::part;
use crate::catalog::{Collection, ElementKind, Index};
use crate::filter::{Operator, Test};
use crate::search::cell;
use crate::search::distance::Origin;
use crate::search::point::Point;
use crate::search::region::Region;
use vivarium_storage::meter;
use vivarium_storage::{FieldId, Value};

/// The records that circles read for each one that is wanted. A filter that leaves fewer is read directly.
const CIRCLE_ROWS: f64 = 8.0;

/// The covers of the regions that a point must be in to pass a test.
pub(super) fn of_regions(test: &Test, path: &[FieldId], conjunct: usize) -> Vec<IndexablePredicate> {
    let covers = test.operators.iter().filter_map(|operator| match operator {
        Operator::Within(region) => Some(cover(region)),
        _ => None,
    });
    covers.map(|bound| part(ElementKind::Point, bound, path, conjunct)).collect()
}

fn cover(region: &Region) -> ElementBound {
    let interval = |keys: [[u8; 8]; 2]| keys.map(|key| Value::Bytes(key.to_vec()));
    let intervals = Vec::from_iter(cell::cover(region).into_iter().map(interval));
    meter::keep(2 * size_of_val(intervals.as_slice()));
    ElementBound::Intervals(intervals)
}

/// An index that finds the records near the origin of an order.
#[derive(Clone, Debug)]
pub(crate) struct Circles {
    /// Its last bound is replaced for each circle.
    pub(crate) access_path: AccessPath,
    pub(crate) centre: Point,
}

impl Circles {
    /// The circles for a page in the order of distance, if they promise to read less than `otherwise`.
    pub(super) fn of(
        planner: &Planner<'_>,
        collection: &Collection,
        requirements: &Requirements<'_>,
        otherwise: &AccessPath,
    ) -> Option<Circles> {
        let (path, origin) = requirements.order.nearest()?;
        let Origin::Place(centre) = *origin else { return None };
        let rows = requirements.limit? as f64 * CIRCLE_ROWS;
        if requirements.via.is_some() || requirements.counted || !otherwise.scans && otherwise.rows <= rows {
            return None;
        }
        let joined = with_rules(planner, collection.id, requirements.filter);
        let with_rules = Requirements { filter: joined.as_deref(), ..*requirements };
        let enumerator = PathEnumerator::of(planner, collection, &with_rules, requirements.filter);
        let candidate = |index: &Index| {
            let last = index.elements.last().filter(|last| last.kind == ElementKind::Point && last.path == path)?;
            let mut leading = enumerator.leading(index)?;
            leading.elements.push(Element { encoder: last.encoder().ok()?, bound: ElementBound::Intervals(vec![]) });
            let (elements, rest, keys) = (leading.elements, Vec::new(), Vec::new());
            let access = Access::Index { index: index.id, unique: false, elements, rest, keys, reverse: false };
            let candidate = Candidate::new(access, leading.covered, rows);
            Some((index.elements.len(), Candidate { cost: enumerator.cost(&candidate), ..candidate }))
        };
        let candidates = collection.indexes.iter().filter(|index| index.ready).filter_map(candidate);
        let (_, narrowest) = candidates.max_by_key(|(elements, _)| *elements)?;
        Some(Circles { access_path: enumerator.access_path(narrowest), centre })
    }

    /// The access path to at least all records within a radius.
    pub(crate) fn within(&self, meters: f64) -> AccessPath {
        let mut access_path = self.access_path.clone();
        if let Access::Index { elements, .. } = &mut access_path.access
            && let Some(last) = elements.last_mut()
        {
            last.bound = cover(&Region::Circle(self.centre, meters));
        }
        access_path
    }
}
