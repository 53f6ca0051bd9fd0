//! Access paths: how the records of a select are located, and which filter remains to be applied to them.

use crate::catalog::ElementEncoder;
use crate::filter::{Filter, Route};
use crate::query::select::Outputs;
use crate::search::WordRange;
use crate::view::IndexRef;
use std::sync::Arc;
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, DocumentId, FieldId, IndexId, Value};

/// The most key ranges of one access. More are no cheaper than a full scan.
pub(crate) const RANGES_MAX: usize = 2_000;

/// An access method with its residual filter and its estimates.
#[derive(Clone, Debug)]
pub(crate) struct AccessPath {
    pub(crate) collection: CollectionId,
    pub(crate) access: Access,
    /// The part of the filter that the access does not guarantee. If only a rule is left, this is the filter that is always true:
    /// the records must be fetched, and the view applies the rule.
    pub(crate) residual: Option<Filter>,
    /// The whole filter, which replaces `residual` if the reader abandons part of an intersection.
    pub(crate) full_filter: Option<Filter>,
    /// Records arrive in the requested order, so reading can stop early.
    pub(crate) ordered: bool,
    /// The index has only the first sort keys, so the reader sorts the records that are equal in those.
    pub(crate) sorts_ties: bool,
    /// Every record of the collection is read, because no index serves the filter or the order.
    pub(crate) scans: bool,
    /// It is a subquery of a rule, which sees all records.
    pub(crate) is_of_rule: bool,
    /// It is tried without an estimate in its favour, so the search for its ids is an attempt of its own.
    pub(crate) is_speculative: bool,
    pub(crate) rows: f64,
    pub(crate) cost: f64,
}

/// An access method.
#[derive(Clone, Debug)]
pub(crate) enum Access {
    /// By id, ascending.
    Ids(Vec<DocumentId>),
    /// Ranges of an index.
    Index {
        index: IndexId,
        /// Its entries have no id in their key, unless something is null.
        unique: bool,
        /// The bounds on its leading elements.
        elements: Vec<Element>,
        /// The directions of the remaining elements, and in `keys` the sort keys that they serve.
        rest: Vec<Direction>,
        keys: Vec<usize>,
        reverse: bool,
    },
    /// Links, keyed by the parent.
    Links { index: IndexId, reverse: bool },
    /// The records that a route leads to from the parent.
    Route(Arc<Route>),
    /// The whole collection by id.
    Documents { reverse: bool },
    /// Selects records of another collection, then follows their relation back to this one.
    SemiJoin { relation: SemiJoinRelation, from: Box<AccessPath> },
    /// The intersection of the parts, most selective first. Their own residual filters are not applied.
    Intersection(Vec<AccessPath>),
    /// The union of the parts.
    Union {
        parts: Vec<AccessPath>,
        /// Each part has its own filter and yields a page, so that ordered parts can stop early.
        merged: bool,
    },
}

/// How a relation is followed back.
#[derive(Clone, Debug)]
pub(crate) enum SemiJoinRelation {
    /// The reference in the documents that were selected.
    Reference(FieldId),
    /// Links keyed by what was selected.
    Links(IndexId),
    /// The inverse of a route.
    Route(Arc<Route>),
}

/// One element of an index's tuple, with its bound.
#[derive(Clone, Debug)]
pub(crate) struct Element {
    pub(crate) encoder: ElementEncoder,
    pub(crate) bound: ElementBound,
}

/// What an element is bound to.
#[derive(Clone, Debug)]
pub(crate) enum ElementBound {
    /// One of these, ascending.
    Values(Vec<Value>),
    /// The id of the parent.
    Parent,
    /// The ids that a subquery over another collection returns.
    Selected(Box<AccessPath>),
    /// Between two values; excludes nulls.
    Range { lower: Option<(Value, bool)>, upper: Option<(Value, bool)> },
    /// Strings with this prefix.
    Prefix(String),
    /// In one of these inclusive intervals, which are disjoint.
    Intervals(Vec<[Value; 2]>),
    /// In one of these ranges of words, which are disjoint.
    Words(Vec<WordRange>),
}

impl AccessPath {
    /// The index that an index or link access reads.
    pub(crate) fn index(&self) -> IndexRef {
        let (Access::Index { index, .. } | Access::Links { index, .. }) = self.access else {
            unreachable!("only index and link accesses read entries")
        };
        IndexRef::new(index, self.collection)
    }

    /// True if only the read rule can still reject a row. It usually rejects few.
    pub(crate) fn leaves_only_read_rule(&self) -> bool {
        self.residual.as_ref().is_some_and(Filter::is_trivial)
    }

    /// True if its rows arrive as sorted streams that can be read lazily.
    pub(crate) fn streams(&self) -> bool {
        let streams = match &self.access {
            Access::Index { .. } | Access::Documents { .. } | Access::Links { .. } => true,
            Access::Union { merged, .. } => *merged,
            Access::Ids(_) | Access::Route(_) | Access::SemiJoin { .. } | Access::Intersection(_) => false,
        };
        self.ordered && streams
    }

    /// True if it streams in exactly the requested order.
    pub(crate) fn needs_no_sort(&self) -> bool {
        self.streams() && !self.sorts_ties
    }

    /// True if it streams for a page with these outputs: the matches of a filter can be counted only by reading all.
    pub(crate) fn streams_for(&self, outputs: Outputs) -> bool {
        self.streams() && !(outputs.total && self.residual.is_some())
    }

    /// Whether an ordered access is one range in exactly the requested order, given its elements with subqueries resolved.
    pub(crate) fn is_one_stream(&self, elements: &[Element]) -> bool {
        let is_list = |element: &Element| matches!(&element.bound, ElementBound::Values(values) if values.len() > 1);
        !self.sorts_ties && !elements.iter().any(is_list)
    }

    /// Whether it or one of its parts reads a whole collection.
    pub(super) fn has_scan(&self) -> bool {
        self.scans || self.parts().into_iter().any(AccessPath::has_scan)
    }

    /// The filter that candidates must still pass, depending on whether the access was read completely.
    pub(crate) fn remaining_filter(&self, followed: bool) -> Option<&Filter> {
        if followed { self.residual.as_ref() } else { self.full_filter.as_ref() }
    }

    /// The number of sorted streams that an index access yields, for each record of its subqueries.
    pub(crate) fn width(&self) -> usize {
        let Access::Index { elements, .. } = &self.access else { return 1 };
        let values = |element: &Element| match &element.bound {
            ElementBound::Values(values) => values.len(),
            _ => 1,
        };
        elements.iter().map(values).product()
    }

    /// Its child access paths.
    pub(crate) fn parts(&self) -> Vec<&AccessPath> {
        match &self.access {
            Access::SemiJoin { from, .. } => vec![from],
            Access::Intersection(parts) | Access::Union { parts, .. } => parts.iter().collect(),
            Access::Index { elements, .. } => elements.iter().filter_map(Element::selected).collect(),
            Access::Ids(_) | Access::Links { .. } | Access::Route(_) | Access::Documents { .. } => Vec::new(),
        }
    }

    /// At most one record.
    pub(super) fn is_point(&self) -> bool {
        match &self.access {
            Access::Ids(ids) => ids.len() <= 1,
            Access::Index { unique: true, elements, rest, .. } => {
                rest.is_empty() && elements.iter().all(Element::is_single)
            }
            _ => false,
        }
    }
}

impl Access {
    /// Whether it first collects ids, whose number is not known before.
    pub(crate) fn has_open_size(&self) -> bool {
        match self {
            Access::Index { elements, .. } => elements.iter().filter_map(Element::selected).any(|it| !it.is_point()),
            Access::Union { parts, .. } => parts.iter().any(|part| !part.streams() || part.access.has_open_size()),
            Access::Route(_) | Access::SemiJoin { .. } | Access::Intersection(_) => true,
            Access::Ids(_) | Access::Links { .. } | Access::Documents { .. } => false,
        }
    }

    /// Whether it reads one key of a unique index.
    pub(crate) fn is_point_lookup(&self) -> bool {
        let Access::Index { unique: true, elements, rest, .. } = self else { return false };
        let is_value = |element: &Element| match &element.bound {
            ElementBound::Values(values) => values.len() == 1 && !values[0].is_null(),
            _ => false,
        };
        rest.is_empty() && elements.iter().all(is_value)
    }
}

impl ElementBound {
    /// Whether it excludes only nulls.
    pub(crate) fn is_not_null(&self) -> bool {
        matches!(self, ElementBound::Range { lower: None, upper: None })
    }
}

impl Element {
    pub(crate) fn is_single(&self) -> bool {
        match &self.bound {
            ElementBound::Values(values) => values.len() == 1,
            ElementBound::Parent => true,
            ElementBound::Selected(access_path) => access_path.is_point(),
            ElementBound::Range { .. }
            | ElementBound::Prefix(_)
            | ElementBound::Intervals(_)
            | ElementBound::Words(_) => false,
        }
    }

    pub(super) fn is_equal(&self) -> bool {
        matches!(self.bound, ElementBound::Values(_) | ElementBound::Parent | ElementBound::Selected(_))
    }

    /// The subquery that it is bound to.
    fn selected(&self) -> Option<&AccessPath> {
        match &self.bound {
            ElementBound::Selected(access_path) => Some(access_path),
            _ => None,
        }
    }
}
