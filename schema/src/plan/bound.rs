//! A plan's slots with the variables filled in: the selects and keys that one execution reads.

use super::call::BoundCall;
use super::change::{BoundChanges, BoundHistory};
use super::cost_counter::CostCounter;
use super::kv::BoundKv;
use super::unsized_list::UnsizedList;
use crate::query::planner::aggregate::AggregatePlan;
use crate::query::read::analysis::Analysis;
use crate::query::{Cursor, Order, SelectPlan, Signature, Window};
use crate::record_key::RecordKey;
use crate::{ApiError, GlobalId, ResumeToken};
use std::sync::Arc;
use vivarium_storage::{CollectionId, Version};

/// A plan's slots, filled in.
#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) slots: Vec<BoundSlot>,
    /// The number of records in the response if all pages are full.
    pub(crate) cost: u64,
    /// Set if that estimate exceeds the limit on cost, or if a list has no size.
    pub(crate) counter: Option<Box<CostCounter>>,
    /// Filters and orders that no index serves.
    pub(crate) warnings: Vec<String>,
    /// In the order of their slots.
    pub(crate) unsized_lists: Vec<UnsizedList>,
    /// Measurements for `EXPLAIN ANALYZE`.
    pub(crate) analysis: Option<Analysis>,
    /// Cursors carry their page's version, at which the next page is read. Otherwise they hold only a position, so
    /// their text is stable while the record does not move; clients cache pages by it.
    pub(crate) keeps_version: bool,
    /// Signs that version for a caller to which rules apply.
    pub(crate) signature: Option<Signature>,
}

/// A slot, filled in.
#[derive(Debug)]
pub(crate) enum BoundSlot {
    List(Arc<SelectPlan>),
    /// One of the aggregates of the select in the slot `list`.
    Aggregate {
        list: usize,
        position: usize,
    },
    AbstractType(Box<BoundAbstractType>),
    Key(RecordKey),
    /// `None` for an id that is malformed or foreign.
    Ids(Vec<Option<GlobalId>>),
    Path(Vec<String>),
    /// The most words of a highlight.
    Words(usize),
    Order(Order),
    Changes(Box<BoundChanges>),
    History(Box<BoundHistory>),
    Kv(Box<BoundKv>),
    Call(BoundCall),
    /// A non-null argument is null. This field fails, and the others are executed.
    Null,
}

/// The selects of a connection over an abstract type.
#[derive(Debug)]
pub(crate) struct BoundAbstractType {
    /// One for each member. Its window covers the offset, the page and one extra record.
    pub(crate) lists: Vec<SelectPlan>,
    pub(crate) window: Window,
}

impl Bound {
    /// Counts records that the response gets, if the estimate leaves open whether they are too many.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` once they exceed the limit.
    pub(crate) fn count(&self, records: f64) -> Result<(), ApiError> {
        self.counter.as_ref().map_or(Ok(()), |counter| counter.add(records))
    }

    /// Checks the lengths of the lists that were read for a slot.
    ///
    /// # Errors
    /// `PAGE_TOO_LARGE` if the list has no size, and one of them is too long to be returned whole.
    pub(crate) fn check_whole(&self, slot: usize, lengths: impl IntoIterator<Item = usize>) -> Result<(), ApiError> {
        let Some(list) = self.unsized_list(slot) else { return Ok(()) };
        if lengths.into_iter().any(|length| length > list.items_max) { Err(list.too_long()) } else { Ok(()) }
    }

    /// The list in a slot, if it has no size.
    pub(crate) fn unsized_list(&self, slot: usize) -> Option<&UnsizedList> {
        self.unsized_lists.binary_search_by_key(&slot, |list| list.slot).ok().map(|at| &self.unsized_lists[at])
    }

    /// Forgets the count of an earlier attempt, or of an earlier commit of a change stream.
    pub(crate) fn reset_count(&self) {
        if let Some(counter) = &self.counter {
            counter.reset();
        }
    }

    /// How many pages of this size can be read before they must be counted.
    pub(crate) fn pages_at_once(&self, page: usize) -> usize {
        self.counter.as_ref().map_or(usize::MAX, |counter| counter.pages_at_once(page))
    }

    /// The value of `extensions.cost`: the count if there is one, and otherwise the estimate.
    pub(crate) fn reported_cost(&self) -> u64 {
        self.counter.as_ref().map_or(self.cost, |counter| counter.cost())
    }

    /// The collection and the `after` argument, if the operation is a change stream.
    pub(crate) fn change_stream(&self) -> Option<(CollectionId, Option<ResumeToken>)> {
        let BoundSlot::Changes(changes) = self.slots.first()? else { return None };
        Some((changes.collection, changes.after))
    }

    /// The snapshot versions in the operation's cursors.
    pub(crate) fn cursors(&self) -> impl Iterator<Item = Version> {
        self.versioned_cursors().map(|cursor| cursor.version)
    }

    /// The cursors that carry a version.
    pub(crate) fn versioned_cursors(&self) -> impl Iterator<Item = &Cursor> {
        let lists = self.slots.iter().flat_map(BoundSlot::selects);
        let cursors = lists.flat_map(|list| [&list.window.after, &list.window.before]).flatten();
        cursors.filter(|cursor| cursor.version.0 != 0)
    }

    /// True where null was given for an argument that is never null.
    pub(crate) fn is_null(&self, slot: usize) -> bool {
        matches!(self.slots[slot], BoundSlot::Null)
    }
    pub(crate) fn list(&self, slot: usize) -> &SelectPlan {
        match &self.slots[slot] {
            BoundSlot::List(list) => list,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn aggregate(&self, slot: usize) -> &AggregatePlan {
        match &self.slots[slot] {
            BoundSlot::Aggregate { list, position } => &self.list(*list).aggregates[*position],
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn abstract_type(&self, slot: usize) -> &BoundAbstractType {
        match &self.slots[slot] {
            BoundSlot::AbstractType(abstract_type) => abstract_type,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn changes(&self, slot: usize) -> &BoundChanges {
        match &self.slots[slot] {
            BoundSlot::Changes(changes) => changes,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn history(&self, slot: usize) -> &BoundHistory {
        match &self.slots[slot] {
            BoundSlot::History(history) => history,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn kv(&self, slot: usize) -> &BoundKv {
        match &self.slots[slot] {
            BoundSlot::Kv(kv) => kv,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn call(&self, slot: usize) -> &BoundCall {
        match &self.slots[slot] {
            BoundSlot::Call(call) => call,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn key(&self, slot: usize) -> &RecordKey {
        match &self.slots[slot] {
            BoundSlot::Key(key) => key,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn ids(&self, slot: usize) -> &[Option<GlobalId>] {
        match &self.slots[slot] {
            BoundSlot::Ids(ids) => ids,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn order(&self, slot: usize) -> &Order {
        match &self.slots[slot] {
            BoundSlot::Order(order) => order,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn words(&self, slot: usize) -> usize {
        match &self.slots[slot] {
            BoundSlot::Words(words) => *words,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
    pub(crate) fn path(&self, slot: usize) -> &[String] {
        match &self.slots[slot] {
            BoundSlot::Path(path) => path,
            _ => unreachable!("the plan numbers its slots"),
        }
    }
}

impl BoundSlot {
    /// The selects that it reads.
    pub(super) fn selects(&self) -> &[SelectPlan] {
        match self {
            BoundSlot::List(list) => std::slice::from_ref(list),
            BoundSlot::AbstractType(members) => &members.lists,
            _ => &[],
        }
    }
}
