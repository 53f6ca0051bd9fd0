//! Translates a cursor into a key of an index or a collection.
//!
//! Its record need not have a row there: the filter of this page may exclude it.

use super::Reader;
use super::ordered_range::OrderedRange;
use crate::TransactionError;
use crate::query::order::{Order, OrderKey};
use crate::query::planner::access_path::{Access, AccessPath, Element, ElementBound};
use std::cmp::Ordering;
use vivarium_storage::key::successor;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, DocumentId, FieldId, Key, KeyRange, Value, key};

/// A cursor's position in key order.
#[derive(Clone, Debug)]
pub(super) struct CursorPosition {
    /// The first key at or after it.
    pub(super) at: Key,
    /// The first key after it.
    pub(super) behind: Key,
    /// The row at this place may be that of another record with the same key.
    shared: bool,
}

impl Reader<'_> {
    /// The sort keys that are constant over an index access, with their values.
    pub(super) fn fixed_keys(
        &self,
        access_path: &AccessPath,
        elements: &[Element],
        order: &Order,
    ) -> Vec<(usize, Value)> {
        let Access::Index { index, .. } = &access_path.access else { return Vec::new() };
        let collection = self.view.collection(access_path.collection);
        let index = collection.index(*index).expect("a choice is used with its own catalog");
        let value = |path: &[FieldId]| {
            let (_, element) = index
                .elements
                .iter()
                .zip(elements)
                .find(|(element, _)| element.json.is_empty() && element.path == path)?;
            match &element.bound {
                ElementBound::Values(values) => values.first().cloned(),
                _ => None,
            }
        };
        let keys = order.keys.iter().map_while(OrderKey::own_path).enumerate();
        keys.filter_map(|(at, path)| Some((at, value(&path)?))).collect()
    }

    /// Finds a cursor's position in a range.
    pub(super) async fn seek(
        &mut self,
        ordered: &OrderedRange,
        access_path: &AccessPath,
        fixed: &[(usize, Value)],
        order: &Order,
        position: &[u8],
    ) -> Result<CursorPosition, TransactionError> {
        let place = ordered.seek(self.view.database(), access_path, fixed, order, position);
        if !place.shared {
            return Ok(place);
        }
        // The unique key may now belong to a different record than the cursor's.
        let found = self.view.unique(access_path.index(), std::slice::from_ref(&place.at)).await?;
        let ids: Vec<DocumentId> = found.into_iter().flatten().collect();
        let records = self.records(access_path.collection, &ids).await?;
        let keys = self.sort_keys(order, &records).await?;
        Ok(match keys.first().map(|key| key.as_slice().cmp(position)) {
            None | Some(Ordering::Equal) => place,
            Some(found) => place.beside_row((found == Ordering::Less) != ordered.reverse),
        })
    }
}

impl OrderedRange {
    /// Maps a sort key to a position in the range. Its record need not have a row there. If ties are not in order, the
    /// position spans them.
    pub(super) fn seek(
        &self,
        database: DatabaseId,
        access_path: &AccessPath,
        fixed: &[(usize, Value)],
        order: &Order,
        position: &[u8],
    ) -> CursorPosition {
        let (values, id) = order.split(position).expect("a bound cursor belongs to its order");
        let mut bytes = self.prefix.clone();
        let mut with_id = true;
        match &access_path.access {
            Access::Documents { .. } => {
                return CursorPosition::row(key::document(database, access_path.collection, id));
            }
            Access::Index { unique, rest, keys, .. } => {
                let mut null = self.null;
                let mut serving = rest.iter().zip(keys);
                for (at, value) in values.iter().enumerate() {
                    if let Some((_, all)) = fixed.iter().find(|(key, _)| *key == at) {
                        let encoded = |value: &Value| {
                            let mut bytes = Vec::new();
                            let value = value.scalar().expect("records are sorted by scalars");
                            order.keys[at].encode(value, &mut bytes);
                            bytes
                        };
                        match encoded(all).cmp(&encoded(value)) {
                            Ordering::Equal => {}
                            order => return CursorPosition::beside(&bytes, (order == Ordering::Less) != self.reverse),
                        }
                        continue;
                    }
                    let Some((direction, key)) = serving.next() else { break };
                    assert!(*key == at, "keys of the order are served in turn");
                    null |= value.is_null();
                    key::encode_value(value, *direction, &mut bytes);
                }
                if access_path.sorts_ties {
                    let KeyRange { start, end } = KeyRange::prefix(&bytes);
                    return CursorPosition { at: start, behind: end, shared: false };
                }
                with_id = !*unique || null;
            }
            _ => {}
        }
        if with_id && mutant("cursor-skips-equal-sort-keys") {
            // A planted bug: all rows with the same values are skipped.
            return CursorPosition::beside(&bytes, !self.reverse);
        }
        if with_id {
            key::push_id(&mut bytes, id);
        }
        CursorPosition { shared: !with_id, ..CursorPosition::row(bytes.into()) }
    }
}

impl CursorPosition {
    #[expect(clippy::disallowed_methods, reason = "it is the bound of a page, and continues no scan")]
    fn row(key: Key) -> CursorPosition {
        CursorPosition { behind: successor(&key), at: key, shared: false }
    }

    /// The position after, or before, all rows with a prefix.
    fn beside(prefix: &[u8], behind: bool) -> CursorPosition {
        let range = KeyRange::prefix(prefix);
        let key = if behind { range.end } else { range.start };
        CursorPosition { at: key.clone(), behind: key, shared: false }
    }

    /// The position just after, or just before, the row at this key.
    fn beside_row(&self, behind: bool) -> CursorPosition {
        let key = if behind { &self.behind } else { &self.at };
        CursorPosition { at: key.clone(), behind: key.clone(), shared: false }
    }
}
