//! What routes and derived values read: for change streams, and for the limits of a schema.

use super::route::collection_of;
use super::{Condition, Derivation, Filter, Fold, Hop, Leg, Measure, Relation, RelationKind, Route, SortKey, Source};
use crate::ApiError;
use crate::catalog::{Catalog, Collection, Field};

/// A part of a route or of a derived value that reads records.
#[derive(Clone, Copy)]
pub enum Read<'a> {
    /// A stored relation is followed.
    Hop(&'a Hop),
    /// Records are tested. The filter's own relations are not listed.
    Filter(&'a Filter),
}

/// The relations that a derived field follows.
pub(crate) struct Extent {
    /// One after the other, without those of filters.
    pub(crate) in_a_row: usize,
    pub(crate) in_all: usize,
}

impl Relation {
    /// What its route and its condition read. A stored relation is no hop.
    pub fn reads(&self) -> Vec<Read<'_>> {
        let mut reads = Vec::new();
        if let RelationKind::Route(route) = &self.kind {
            route.add_reads(&mut reads);
        }
        match &self.condition {
            Condition::Matches(filter) | Condition::Quantified(_, filter) => reads.push(Read::Filter(filter)),
            Condition::Aggregate(measures, _) => add_measures(measures, &mut reads),
            Condition::Value(derivation, _) => derivation.add_reads(&mut reads),
            Condition::Exists(_) | Condition::Count(_) => {}
        }
        reads
    }
}

impl Route {
    /// What following it reads.
    pub fn reads(&self) -> Vec<Read<'_>> {
        let mut reads = Vec::new();
        self.add_reads(&mut reads);
        reads
    }

    fn add_reads<'a>(&'a self, reads: &mut Vec<Read<'a>>) {
        for leg in &self.legs {
            match leg {
                Leg::Hop(hop) => reads.push(Read::Hop(hop)),
                Leg::Keep(filter) => reads.push(Read::Filter(filter)),
                Leg::Reach(reach) => reach.step.add_reads(reads),
                Leg::Union(routes) | Leg::Coalesce(routes) => routes.iter().for_each(|it| it.add_reads(reads)),
                Leg::First(among, keys) | Leg::Sorted(among, keys, _) => {
                    among.add_reads(reads);
                    keys.iter().for_each(|key| key.fold.add_reads(reads));
                }
            }
        }
    }

    fn length(&self) -> usize {
        let of_leg = |leg: &Leg| match leg {
            Leg::Hop(_) => 1,
            Leg::Keep(_) => 0,
            Leg::Reach(reach) => reach.step.length(),
            Leg::Union(routes) | Leg::Coalesce(routes) => routes.iter().map(Route::length).max().unwrap_or(0),
            Leg::First(among, _) | Leg::Sorted(among, ..) => among.length(),
        };
        self.legs.iter().map(of_leg).sum()
    }
}

impl Fold {
    fn add_reads<'a>(&'a self, reads: &mut Vec<Read<'a>>) {
        self.route.add_reads(reads);
        add_measures(&self.measures, reads);
    }
}

impl Derivation {
    fn add_reads<'a>(&'a self, reads: &mut Vec<Read<'a>>) {
        self.folds.iter().for_each(|fold| fold.add_reads(reads));
    }

    fn length(&self) -> usize {
        let of_measure =
            |measure: &Measure| if let Source::Derived(inner) = &measure.source { inner.length() } else { 0 };
        let of_fold = |fold: &Fold| fold.route.length() + fold.measures.iter().map(of_measure).max().unwrap_or(0);
        self.folds.iter().map(of_fold).max().unwrap_or(0)
    }
}

fn add_measures<'a>(measures: &'a [Measure], reads: &mut Vec<Read<'a>>) {
    for measure in measures {
        if let Source::Derived(derivation) = &measure.source {
            derivation.add_reads(reads);
        }
    }
}

impl Extent {
    /// Compiles all of a derived field.
    pub(crate) fn of(catalog: &Catalog, collection: &Collection, field: &Field) -> Result<Extent, ApiError> {
        let Some(relation) = field.computed_relation() else {
            let derivation = Derivation::of(catalog, collection, field)?;
            let mut reads = Vec::new();
            derivation.add_reads(&mut reads);
            return Ok(Extent { in_a_row: derivation.length(), in_all: relations_in(&reads) });
        };
        let mut extent = Extent { in_a_row: 0, in_all: 0 };
        for branch in &relation.branches {
            let route = Route::of_branch(catalog, collection, relation, branch)?;
            let target = collection_of(catalog, branch.target);
            let keys = relation.order.as_ref().map(|order| SortKey::all(catalog, target, order)).transpose()?;
            let mut reads = route.reads();
            keys.iter().flatten().for_each(|key| key.fold.add_reads(&mut reads));
            extent.in_a_row = extent.in_a_row.max(route.length());
            extent.in_all += relations_in(&reads);
        }
        Ok(extent)
    }
}

fn relations_in(reads: &[Read<'_>]) -> usize {
    let of_relation = |relation: &Relation| {
        usize::from(!matches!(relation.kind, RelationKind::Route(_))) + relations_in(&relation.reads())
    };
    let of_read = |read: &Read<'_>| match read {
        Read::Hop(_) => 1,
        Read::Filter(filter) => filter.relations.iter().map(of_relation).sum(),
    };
    reads.iter().map(of_read).sum()
}
