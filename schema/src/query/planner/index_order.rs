//! Whether an index yields the requested order: in one stream or in several, and completely or up to ties.

use super::SelectPlan;
use super::access_path::{Element, ElementBound};
use super::candidate::PathEnumerator;
use super::cost::SELECTED_STREAMS;
use crate::catalog::{Catalog, Collection, FieldKind, Index, IndexElement};
use crate::query::order::{Order, OrderKey, OrderLeaf, OrderStep};
use vivarium_storage::FieldId;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::mutant;

/// How an index serves an order.
pub(super) struct OrderMatch {
    pub(super) reverse: bool,
    /// The sort keys that the elements after the equality prefix serve.
    pub(super) keys: Vec<usize>,
    pub(super) streams: usize,
    /// Entries that are equal in those keys are not in order.
    pub(super) sorts_ties: bool,
}

impl OrderMatch {
    /// For an index that is read in no particular order.
    pub(super) const NONE: OrderMatch = OrderMatch { reverse: false, keys: Vec::new(), streams: 1, sorts_ties: false };
}

impl PathEnumerator<'_> {
    /// How the index serves the order. Streams are merged and ties are sorted only for a page.
    pub(super) fn serves_order(&self, index: &Index, elements: &[Element]) -> Option<OrderMatch> {
        let (order, is_page) = (self.requirements.order, self.requirements.limit.is_some());
        let fixed = elements.iter().take_while(|element| element.is_equal()).count();
        let streams = count_streams(&elements[..fixed]).filter(|streams| *streams == 1 || is_page)?;
        let (fixed, rest) = index.elements.split_at(fixed);
        let is_fixed = |path: &[FieldId]| fixed.iter().any(|each| each.json.is_empty() && each.path == path);
        let mut free = Vec::with_capacity(order.keys.len());
        for (at, key) in order.keys.iter().enumerate() {
            let path = key.own_path();
            if !path.as_deref().is_some_and(is_fixed) {
                free.push((at, path, key));
            }
        }
        let (mut keys, mut reverse) = (Vec::new(), None);
        for (element, (at, path, key)) in rest.iter().zip(&free) {
            let turned = element.direction != key.direction;
            if path.as_ref() != Some(&element.path)
                || !element.json.is_empty()
                || element.blind.is_some() && !mutant("blind-index-serves-an-order")
                || !key.natural_nulls
                || *reverse.get_or_insert(turned) != turned
            {
                break;
            }
            keys.push(*at);
        }
        let ids_descend = order.ids == Direction::Descending;
        let reverse = reverse.unwrap_or(ids_descend);
        // If entries are distinct, further sort keys do not matter. Otherwise the id follows the last element.
        let is_total = keys.len() == rest.len()
            && (free.len() == rest.len() && reverse == ids_descend || self.has_distinct_entries(index));
        let sorts_ties = !is_total && !mutant("ties-keep-the-order-of-the-index");
        (is_total || is_page && !keys.is_empty()).then_some(OrderMatch { reverse, keys, streams, sorts_ties })
    }

    fn has_distinct_entries(&self, index: &Index) -> bool {
        let never_null = |path: &[FieldId]| never_null(self.planner.catalog, self.collection, path);
        index.unique && index.elements.iter().all(|element| element.json.is_empty() && never_null(&element.path))
    }
}

impl SelectPlan {
    /// For a caller that accepts ties in any order: its order, continued as in each index that has its last key.
    /// Empty if nothing is sorted anyway. Only paths that pass `is_sortable` are added.
    pub(crate) fn continued_orders(
        &self,
        collection: &Collection,
        is_sortable: impl Fn(&[FieldId]) -> bool,
    ) -> Vec<Order> {
        let Some(last) = self.order.keys.last().filter(|_| !self.access_path.needs_no_sort()) else {
            return Vec::new();
        };
        let Some(path) = last.own_path() else { return Vec::new() };
        let is_plain = |element: &IndexElement| element.json.is_empty() && !element.each && element.blind.is_none();
        let continued = |index: &Index| {
            let at = index.elements.iter().position(|element| element.path == path && is_plain(element))?;
            let is_turned = index.elements[at].direction != last.direction;
            let key = |steps, leaf, direction| {
                let descends = (direction == Direction::Descending) != is_turned;
                let direction = if descends { Direction::Descending } else { Direction::Ascending };
                OrderKey { steps, leaf, direction, natural_nulls: true, reordered: None }
            };
            let mut keys = self.order.keys.clone();
            for element in &index.elements[at + 1..] {
                let (field, embedded) =
                    element.path.split_last().filter(|_| is_plain(element) && is_sortable(&element.path))?;
                let steps = embedded.iter().copied().map(OrderStep::Embedded).collect();
                keys.push(key(steps, OrderLeaf::Field(*field), element.direction));
            }
            keys.push(key(Vec::new(), OrderLeaf::Id, Direction::Ascending));
            Some(Order::new(collection, keys))
                .filter(|order| order.keys != self.order.keys || order.ids != self.order.ids)
        };
        collection.indexes.iter().filter(|index| index.ready && !index.is_text()).filter_map(continued).collect()
    }

    /// Whether it sorts nothing, at no higher cost than `other`.
    pub(crate) fn improves_on(&self, other: &SelectPlan) -> bool {
        self.access_path.needs_no_sort() && self.access_path.cost <= other.access_path.cost
    }
}

/// The combinations of values of an equality prefix, estimated for a subquery. `None` if they cannot be merged.
fn count_streams(elements: &[Element]) -> Option<usize> {
    elements.iter().try_fold(1, |streams: usize, element| match &element.bound {
        _ if element.is_single() => Some(streams),
        ElementBound::Values(values) if !values.is_empty() => Some(streams.saturating_mul(values.len())),
        ElementBound::Selected(subquery) if !subquery.has_scan() && !mutant("selected-streams-are-not-merged") => {
            Some(streams.saturating_mul((subquery.rows as usize).clamp(2, SELECTED_STREAMS)))
        }
        _ => None,
    })
}

/// True when no record has null at the path.
fn never_null(catalog: &Catalog, collection: &Collection, path: &[FieldId]) -> bool {
    let mut fields = &collection.fields;
    for id in path {
        let Some(field) = fields.iter().find(|field| field.id == *id) else { return false };
        if !field.required {
            return false;
        }
        if let FieldKind::Embedded(type_id) = field.kind {
            fields = &catalog.embedded(type_id).expect("a catalog resolves its own types").fields;
        }
    }
    true
}
