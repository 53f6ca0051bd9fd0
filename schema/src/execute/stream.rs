//! The key range of an access path whose rows come in the requested order.

use crate::plan::access::{Access, AccessPath, Bound, Element};
use crate::plan::ranges::spans;
use crate::view::{ScanSource, relation_prefix};
use vivarium_storage::key;
use vivarium_storage::{DatabaseId, DocumentId, KeyRange, Value};

/// The one range of an access whose rows come in order, and what all its keys begin with.
pub(super) struct OrderedRange {
    pub(super) source: ScanSource,
    pub(super) prefix: Vec<u8>,
    pub(super) range: KeyRange,
    pub(super) reverse: bool,
    /// Something in the prefix is null, so that unique entries have ids in their keys.
    pub(super) null: bool,
}

impl OrderedRange {
    /// `elements` are those of the access, resolved. `None` when nothing can be there.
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
                let bounded = |element: &Element| matches!(element.bound, Bound::Range { .. } | Bound::Prefix(_));
                let fixed = elements.iter().position(bounded).unwrap_or(elements.len());
                let prefix = spans(key::index(database, *index), &elements[..fixed], parent).pop()?.start.into_vec();
                let range = spans(prefix.clone(), &elements[fixed..], parent).pop()?;
                let is_null =
                    |element: &Element| matches!(&element.bound, Bound::Values(all) if all.contains(&Value::Null));
                let null = elements[..fixed].iter().any(is_null);
                Some(OrderedRange {
                    source: ScanSource::Index(access_path.index()),
                    prefix,
                    range,
                    reverse: *reverse,
                    null,
                })
            }
            Access::Ids(_) | Access::SemiJoin { .. } | Access::Intersection(_) | Access::Union { .. } => {
                unreachable!("these come in no order, or in several streams")
            }
        }
    }
}
