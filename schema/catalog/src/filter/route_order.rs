//! The order of the records at the end of a path.
//!
//! Invariant: a path with exactly one to-many relation has the order of that relation: its `orderBy`, or the distance of
//! a `reach`. Every other path has the order of ids.

use super::route::{collection_of, filter_of};
use super::{Leg, Route, SortKey};
use crate::catalog::{Catalog, Collection, ComputedRelation, Path};
use crate::{ApiError, Input};

/// The default order of the list of a computed relation.
#[derive(Debug)]
pub enum ListOrder {
    /// By id.
    Ids,
    /// By an `orderBy` of the listed records: that of the relation, or of one that it names.
    Keys(Input),
    /// By the distance in a `reach`.
    Depths,
    /// By the place of each record in the order of this route, which the record alone does not tell.
    Places(Route),
}

impl ListOrder {
    /// The order of one of the collection's computed relations.
    ///
    /// # Errors
    /// As [`Route::of_field`].
    pub fn of(catalog: &Catalog, collection: &Collection, relation: &ComputedRelation) -> Result<ListOrder, ApiError> {
        if let Some(order) = &relation.order {
            return Ok(ListOrder::Keys(order.clone()));
        }
        if relation.abstract_type.is_some() || relation.takes_first {
            return Ok(ListOrder::Ids);
        }
        let branch = &relation.branches[0];
        let Some(route) = Route::in_order(catalog, collection, &branch.path)? else { return Ok(ListOrder::Ids) };
        Ok(match route.split_filter().0 {
            [Leg::Reach(_)] => ListOrder::Depths,
            [.., Leg::Sorted(_, _, order)] => ListOrder::Keys(order.clone()),
            _ => ListOrder::Places(route.keeping(filter_of(catalog, relation, branch)?)),
        })
    }
}

impl Route {
    /// The route of a path, if that has an order other than that of ids.
    pub(crate) fn in_order(catalog: &Catalog, collection: &Collection, path: &Path) -> Result<Option<Route>, ApiError> {
        if !may_have_order(collection, path) {
            return Ok(None);
        }
        let route = Route::with_orders(catalog, collection, path)?;
        Ok(route.has_order(catalog).then_some(route))
    }

    /// Whether one of its legs has an order, and each of the others leads to one record.
    pub fn has_order(&self, catalog: &Catalog) -> bool {
        let mut to_many = self.legs.iter().filter(|leg| !leg.is_to_one(catalog));
        matches!((to_many.next(), to_many.next()), (Some(Leg::Reach(_) | Leg::Sorted(..)), None))
    }

    /// The route of a relation that [takes the first](ComputedRelation::takes_first) record of its path.
    pub(super) fn to_first(
        catalog: &Catalog,
        collection: &Collection,
        relation: &ComputedRelation,
    ) -> Result<Route, ApiError> {
        let branch = &relation.branches[0];
        let route = Route::with_orders(catalog, collection, &branch.path)?;
        let Route { target, mut legs } = route.keeping(filter_of(catalog, relation, branch)?);
        // The legs before the list stay outside, so that the records that they lead to the same record share the choice.
        let before = legs.iter().take_while(|leg| leg.is_to_one(catalog)).count();
        let among = Route { target, legs: legs.split_off(before) };
        legs.push(match among.split_filter() {
            ([Leg::Sorted(all, keys, _)], filter) => Leg::First(all.clone().keeping(filter.cloned()), keys.clone()),
            _ => Leg::First(among, Vec::new()),
        });
        Ok(Route { target, legs })
    }

    /// As [`Route::of_path`], with a sorted leg for each list that has an `orderBy`.
    fn with_orders(catalog: &Catalog, collection: &Collection, path: &Path) -> Result<Route, ApiError> {
        if let Path::Chain(paths) = path {
            return paths.iter().try_fold(Route::itself(collection.id), |route, path| {
                let next = Route::with_orders(catalog, collection_of(catalog, route.target), path)?;
                Ok(route.then(next))
            });
        }
        let Some(relation) = named_list(collection, path) else { return Route::of_path(catalog, collection, path) };
        let branch = &relation.branches[0];
        let Some(order) = &relation.order else {
            let route = Route::with_orders(catalog, collection, &branch.path)?;
            return Ok(route.keeping(filter_of(catalog, relation, branch)?));
        };
        let among = Route::of_branch(catalog, collection, relation, branch)?;
        let keys = SortKey::all(catalog, collection_of(catalog, branch.target), order)?;
        Ok(Route { target: branch.target, legs: vec![Leg::Sorted(among, keys, order.clone())] })
    }
}

/// The computed list that a path of one step names.
fn named_list<'c>(collection: &'c Collection, path: &Path) -> Option<&'c ComputedRelation> {
    let Path::Field(ids) = path else { return None };
    collection.derived_field(ids[0]).filter(|field| field.is_to_many())?.computed_relation()
}

/// False for the common paths that need not be compiled to tell.
fn may_have_order(collection: &Collection, path: &Path) -> bool {
    matches!(path, Path::Chain(_) | Path::Reach { .. }) || named_list(collection, path).is_some()
}
