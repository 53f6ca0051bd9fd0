//! A query over one collection, as a value.

use super::aggregate::Aggregate;
use super::order::Order;
use super::window::Window;
use crate::catalog::Collection;
use crate::filter::Filter;
use crate::search::Search;
use std::sync::Arc;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// The records to read from a collection, their order, and their aggregates.
#[derive(Debug)]
pub struct Select {
    /// The collection that is read.
    pub collection: CollectionId,
    /// Makes it a query over the related records of each of several parents, like a lateral join.
    pub via: Option<RelationPath>,
    /// `WHERE`; `None` for all records.
    pub predicate: Option<Filter>,
    /// Narrows the records that match the predicate to those with some words, and scores them.
    pub search: Option<Arc<Search>>,
    /// `ORDER BY`.
    pub order: Order,
    /// `LIMIT`, `OFFSET` and cursors.
    pub window: Window,
    /// The outputs required for the window. Nothing else is read.
    pub outputs: Outputs,
    /// Computed over all records that match the predicate, regardless of the window.
    pub aggregates: Vec<Aggregate>,
}

impl Select {
    /// A window of a collection's records in id order.
    pub fn new(collection: &Collection, window: Window) -> Select {
        let (order, outputs) = (Order::by_ids(collection), Outputs { records: true, ..Outputs::default() });
        Select {
            collection: collection.id,
            via: None,
            predicate: None,
            search: None,
            order,
            window,
            outputs,
            aggregates: Vec::new(),
        }
    }
}

/// What a select reports about its window. The default is nothing, for a select that only aggregates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outputs {
    /// The records.
    pub records: bool,
    /// A cursor for each of the records.
    pub cursors: bool,
    /// Whether records follow the window.
    pub next: bool,
    /// Whether records precede the window.
    pub previous: bool,
    /// How many records match the predicate.
    pub total: bool,
}

/// How related records are found from their parents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationPath {
    /// One-to-many: the records refer to the parent.
    Reference {
        /// An index whose first element is the reference.
        index: IndexId,
        /// The reference.
        field: FieldId,
    },
    /// Many-to-many.
    Links {
        /// The links that are keyed by the parent.
        index: IndexId,
    },
    /// A computed relation.
    Computed {
        /// The collection of the parents.
        collection: CollectionId,
        /// Its derived field.
        field: FieldId,
        /// The position among the field's branches.
        branch: usize,
    },
}
