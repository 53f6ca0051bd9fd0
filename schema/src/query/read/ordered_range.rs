//! The key range of an access path whose rows come in the requested order.

use crate::query::planner::access_path::{Access, AccessPath, Element, ElementBound};
use crate::query::planner::key_ranges::key_ranges;
use crate::view::{ScanSource, relation_prefix};
use vivarium_storage::{DatabaseId, DocumentId, KeyRange, Value, key};

/// The single key range of an ordered access, and the common prefix of its keys.
pub(super) struct OrderedRange {
    pub(super) source: ScanSource,
    pub(super) prefix: Vec<u8>,
    pub(super) range: KeyRange,
    pub(super) reverse: bool,
    /// The prefix contains a null, so unique entries have ids in their keys.
    pub(super) null: bool,
}

impl OrderedRange {
    /// `elements` are those of the access with subqueries resolved. `None` if the range is empty.
    pub(super) fn of(
        database: DatabaseId,
        access_path: &AccessPath,
        elements: &[Element],
        parent: Option<DocumentId>,
    ) -> Option<OrderedRange> {
        match &access_path.access {
            Access::Documents { reverse } => {
                let range = key::documents(database, access_path.collection);
                Some(OrderedRange {
                    source: ScanSource::Collection(access_path.collection),
                    prefix: Vec::new(),
                    range,
                    reverse: *reverse,
                    null: false,
                })
            }
            Access::Links { index, reverse } => {
                let parent = parent.expect("nested connections have parents");
                let prefix = relation_prefix(database, *index, parent);
                let range = KeyRange::prefix(&prefix);
                Some(OrderedRange {
                    source: ScanSource::Index(access_path.index()),
                    prefix,
                    range,
                    reverse: *reverse,
                    null: false,
                })
            }
            Access::Index { index, reverse, .. } => {
                let bounded =
                    |element: &Element| matches!(element.bound, ElementBound::Range { .. } | ElementBound::Prefix(_));
                let fixed = elements.iter().position(bounded).unwrap_or(elements.len());
                let prefix =
                    key_ranges(key::index(database, *index), &elements[..fixed], parent).pop()?.start.into_vec();
                let range = key_ranges(prefix.clone(), &elements[fixed..], parent).pop()?;
                let is_null = |element: &Element| matches!(&element.bound, ElementBound::Values(all) if all.contains(&Value::Null));
                let null = elements[..fixed].iter().any(is_null);
                Some(OrderedRange {
                    source: ScanSource::Index(access_path.index()),
                    prefix,
                    range,
                    reverse: *reverse,
                    null,
                })
            }
            Access::Ids(_)
            | Access::Route(_)
            | Access::SemiJoin { .. }
            | Access::Intersection(_)
            | Access::Union { .. } => {
                unreachable!("these come in no order, or in several streams")
            }
        }
    }
}
