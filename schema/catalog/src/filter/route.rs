//! Routes: the compiled way from a record to a set of records, through stored relations only.

use super::{Filter, SortKey};
use crate::catalog::{Branch, Catalog, Collection, ComputedRelation, Field, FieldKind, Path};
use crate::{ApiError, Input};
use vivarium_storage::{CollectionId, FieldId, IndexId, meter};

/// Leads from each record of one collection to a set of records.
#[derive(Clone, Debug)]
pub struct Route {
    /// The collection of those.
    pub target: CollectionId,
    /// Taken one after the other.
    pub legs: Vec<Leg>,
}

/// Leads from one set of records to the next.
#[derive(Clone, Debug)]
pub enum Leg {
    /// Along a stored relation.
    Hop(Hop),
    /// To the records that match.
    Keep(Filter),
    /// Along a route, repeatedly.
    Reach(Reach),
    /// Along all of these.
    Union(Vec<Route>),
    /// Along the first that leads anywhere.
    Coalesce(Vec<Route>),
    /// To the first record of a route, in this order. Without keys, in the order of the route itself.
    First(Route, Vec<SortKey>),
    /// To the records of a route, which are listed in the order of an `orderBy`: compiled, and as it is written. Only
    /// [`Route::in_order`] has this leg.
    Sorted(Route, Vec<SortKey>, Input),
}

/// See [`Path::Reach`].
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "as in the path")]
pub struct Reach {
    pub step: Route,
    pub least: u32,
    pub most: Option<u32>,
}

/// One stored relation, in one direction.
#[derive(Clone, Debug)]
pub struct Hop {
    /// The collection where it begins.
    pub from: CollectionId,
    /// The collection where it ends.
    pub target: CollectionId,
    /// How it is stored.
    pub way: Way,
}

/// How a relation is stored, seen from where a hop begins.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are described with their variants")]
pub enum Way {
    /// The record has the references at `path`, and `index` leads back.
    Forward { path: Vec<FieldId>, index: IndexId },
    /// The targets have them, and `index` leads there.
    Backward { path: Vec<FieldId>, index: IndexId },
    /// Links keyed by the record, and those keyed by the targets.
    Links { index: IndexId, inverse: IndexId },
}

impl Route {
    /// Leads each record to itself.
    pub fn itself(collection: CollectionId) -> Route {
        Route { target: collection, legs: Vec::new() }
    }

    /// The route of a stored relation, or of a computed one to one collection.
    ///
    /// # Errors
    /// Only while the schema is declared: a `where` or an `orderBy` is invalid.
    pub fn of_field(catalog: &Catalog, collection: &Collection, field: &Field) -> Result<Route, ApiError> {
        let Some(relation) = field.computed_relation() else {
            return Ok(Route::of_hop(Hop::of(collection, field, &[field.id])));
        };
        let route = Route::of_branch(catalog, collection, relation, &relation.branches[0])?;
        let Some(order) = relation.order.as_ref().filter(|_| !field.is_to_many()) else { return Ok(route) };
        let keys = SortKey::all(catalog, collection_of(catalog, route.target), order)?;
        Ok(Route { target: route.target, legs: vec![Leg::First(route, keys)] })
    }

    /// The route to the records of a branch that pass the relation's `where`: all, unless it takes the first of them.
    ///
    /// # Errors
    /// As [`Route::of_field`].
    pub fn of_branch(
        catalog: &Catalog,
        collection: &Collection,
        relation: &ComputedRelation,
        branch: &Branch,
    ) -> Result<Route, ApiError> {
        if relation.takes_first {
            return Route::to_first(catalog, collection, relation);
        }
        let filter = filter_of(catalog, relation, branch)?;
        Ok(Route::of_path(catalog, collection, &branch.path)?.keeping(filter))
    }

    pub(super) fn of_path(catalog: &Catalog, collection: &Collection, path: &Path) -> Result<Route, ApiError> {
        meter::keep(size_of::<Leg>());
        let either = |paths: &[Path], leg: fn(Vec<Route>) -> Leg| -> Result<Route, ApiError> {
            let routes =
                paths.iter().map(|it| Route::of_path(catalog, collection, it)).collect::<Result<Vec<_>, _>>()?;
            Ok(Route { target: routes[0].target, legs: vec![leg(routes)] })
        };
        match path {
            Path::Field(ids) => match collection.derived_field(ids[0]) {
                Some(field) => Route::of_field(catalog, collection, field),
                None => {
                    let field = collection.field_at(catalog, ids).expect("a catalog resolves its own paths");
                    Ok(Route::of_hop(Hop::of(collection, field, ids)))
                }
            },
            Path::Chain(paths) => paths.iter().try_fold(Route::itself(collection.id), |route, path| {
                let next = Route::of_path(catalog, collection_of(catalog, route.target), path)?;
                Ok(route.then(next))
            }),
            Path::Reach { step, least, most } => {
                let reach = Reach { step: Route::of_path(catalog, collection, step)?, least: *least, most: *most };
                Ok(Route { target: collection.id, legs: vec![Leg::Reach(reach)] })
            }
            Path::Union(paths) => either(paths, Leg::Union),
            Path::Coalesce(paths) => either(paths, Leg::Coalesce),
        }
    }

    fn of_hop(hop: Hop) -> Route {
        Route { target: hop.target, legs: vec![Leg::Hop(hop)] }
    }

    /// This route, and then another.
    pub(super) fn then(mut self, mut next: Route) -> Route {
        self.legs.append(&mut next.legs);
        Route { target: next.target, legs: self.legs }
    }

    /// The route to those of its records that match.
    pub fn keeping(mut self, filter: Option<Filter>) -> Route {
        let Some(filter) = filter else { return self };
        let filter = match self.legs.pop_if(|leg| matches!(leg, Leg::Keep(_))) {
            Some(Leg::Keep(earlier)) => earlier.and(filter),
            _ => filter,
        };
        self.legs.push(Leg::Keep(filter));
        self
    }

    /// Its legs without a last filter, and that filter.
    pub fn split_filter(&self) -> (&[Leg], Option<&Filter>) {
        match self.legs.split_last() {
            Some((Leg::Keep(filter), legs)) => (legs, Some(filter)),
            _ => (&self.legs, None),
        }
    }

    /// Whether it is one `reach`, so that its records have a depth.
    pub fn has_depths(&self) -> bool {
        matches!(self.split_filter().0, [Leg::Reach(_)])
    }

    /// The route from its targets to the records of `from` that lead to them. Where a leg chooses among records, it
    /// leads to more.
    pub fn inverse(&self, from: CollectionId) -> Route {
        let mut legs = Vec::with_capacity(self.legs.len());
        let mut at = from;
        for leg in &self.legs {
            legs.push(match leg {
                Leg::Hop(hop) => Leg::Hop(hop.inverse()),
                Leg::Keep(filter) => {
                    meter::keep(filter.bytes());
                    leg.clone()
                }
                // Other steps may shorten a distance, so only an exact step keeps the lower bound.
                Leg::Reach(reach) => {
                    let least = if reach.step.has_exact_inverse() { reach.least } else { reach.least.min(1) };
                    Leg::Reach(Reach { step: reach.step.inverse(at), least, most: reach.most })
                }
                Leg::Union(routes) | Leg::Coalesce(routes) => {
                    Leg::Union(routes.iter().map(|it| it.inverse(at)).collect())
                }
                Leg::First(among, _) | Leg::Sorted(among, ..) => Leg::Union(vec![among.inverse(at)]),
            });
            at = leg.target();
        }
        legs.reverse();
        Route { target: from, legs }
    }

    /// Whether one walk from many of its targets finds exactly the records that lead to any of them.
    pub fn has_exact_inverse(&self) -> bool {
        self.legs.iter().all(Leg::has_exact_inverse)
    }
}

impl Leg {
    /// See [`Route::has_exact_inverse`]. Such a leg never prefers one record to another.
    pub fn has_exact_inverse(&self) -> bool {
        match self {
            Leg::Hop(_) | Leg::Keep(_) => true,
            Leg::Reach(reach) => reach.least <= 1 && reach.step.has_exact_inverse(),
            Leg::Union(routes) => routes.iter().all(Route::has_exact_inverse),
            Leg::Sorted(route, ..) => route.has_exact_inverse(),
            Leg::Coalesce(_) | Leg::First(..) => false,
        }
    }

    /// Whether it leads from each record to at most one.
    pub fn is_to_one(&self, catalog: &Catalog) -> bool {
        match self {
            Leg::Hop(Hop { from, way: Way::Forward { path, .. }, .. }) => (1..=path.len()).all(|length| {
                collection_of(catalog, *from).field_at(catalog, &path[..length]).is_some_and(|it| it.list.is_none())
            }),
            Leg::Hop(Hop { target, way: Way::Backward { index, .. }, .. }) => {
                collection_of(catalog, *target).index(*index).is_some_and(|it| it.unique && it.elements.len() == 1)
            }
            Leg::Keep(_) | Leg::First(..) => true,
            Leg::Coalesce(routes) => routes.iter().flat_map(|route| &route.legs).all(|leg| leg.is_to_one(catalog)),
            Leg::Hop(_) | Leg::Reach(_) | Leg::Union(_) | Leg::Sorted(..) => false,
        }
    }

    /// The collection where it ends.
    pub fn target(&self) -> CollectionId {
        match self {
            Leg::Hop(hop) => hop.target,
            Leg::Keep(filter) => filter.collection,
            Leg::Reach(Reach { step: route, .. }) | Leg::First(route, _) | Leg::Sorted(route, ..) => route.target,
            Leg::Union(routes) | Leg::Coalesce(routes) => routes[0].target,
        }
    }
}

impl Hop {
    /// The hop along the stored relation at `path`.
    fn of(collection: &Collection, field: &Field, path: &[FieldId]) -> Hop {
        let (target, way) = match field.kind {
            FieldKind::ToOne { target, .. } => {
                let mut indexes = collection.indexes.iter();
                let index = indexes.find(|index| index.relation && index.elements[0].path == path);
                (target, Way::Forward { path: path.to_vec(), index: index.expect("a reference has an index").id })
            }
            FieldKind::OneToOne { target, field, index } | FieldKind::OneToMany { target, field, index } => {
                (target, Way::Backward { path: vec![field], index })
            }
            FieldKind::ManyToMany { target, links, inverse_links, .. } => {
                (target, Way::Links { index: links, inverse: inverse_links })
            }
            _ => unreachable!("a value leads nowhere"),
        };
        Hop { from: collection.id, target, way }
    }

    /// The same relation in the other direction.
    pub fn inverse(&self) -> Hop {
        let way = match self.way.clone() {
            Way::Forward { path, index } => Way::Backward { path, index },
            Way::Backward { path, index } => Way::Forward { path, index },
            Way::Links { index, inverse } => Way::Links { index: inverse, inverse: index },
        };
        Hop { from: self.target, target: self.from, way }
    }

    /// Whether the index that leads back along it is complete.
    pub fn can_return(&self, catalog: &Catalog) -> bool {
        let Way::Forward { index, .. } = self.way else { return true };
        catalog.collection(self.from).and_then(|from| from.index(index)).is_some_and(|index| index.ready)
    }
}

/// The `where` of a computed relation, compiled for one of its branches.
pub(super) fn filter_of(
    catalog: &Catalog,
    relation: &ComputedRelation,
    branch: &Branch,
) -> Result<Option<Filter>, ApiError> {
    let target = collection_of(catalog, branch.target);
    let filter = relation.filter.as_ref().map(|it| Filter::of_computed(catalog, target, it)).transpose()?;
    meter::keep(filter.as_ref().map_or(0, Filter::bytes));
    Ok(filter)
}

pub(super) fn collection_of(catalog: &Catalog, id: CollectionId) -> &Collection {
    catalog.collection(id).expect("a catalog resolves its own relations")
}
