//! Completes a search with what the other arguments of its list say: its order, its first page, and the records that decide typos.

use super::bind::Binder;
use super::order_by;
use super::tree::ListSlot;
use crate::catalog::Index;
use crate::filter::Filter;
use crate::query::order::OrderLeaf;
use crate::query::{Order, Window};
use crate::search::{Search, TypoScope};
use crate::{ApiError, Code, Input};

impl Binder<'_> {
    /// The order of each collection of one list, with its search unless it lists all records.
    pub(super) fn orders(&self, slots: &[ListSlot]) -> Result<Vec<(Order, Option<Search>)>, ApiError> {
        let Some(input) = self.value(slots[0].search.as_ref()) else {
            return slots.iter().map(|slot| Ok((self.order(slot)?, None))).collect();
        };
        let collections = Vec::from_iter(slots.iter().map(|slot| self.collection(slot.collection)));
        let searches = Search::compile_each(self.catalog, &collections, &input)?;
        slots.iter().zip(searches).map(|(slot, search)| self.ordered(slot, search)).collect()
    }

    fn ordered(&self, slot: &ListSlot, search: Search) -> Result<(Order, Option<Search>), ApiError> {
        let collection = self.collection(slot.collection);
        let optional = self.optional(slot.order.as_ref(), "orderBy");
        let mut keys = order_by::keys(self.catalog, collection, self.value(slot.order.as_ref()).as_deref(), &optional)?;
        let is_ordered = !keys.is_empty();
        if search.lists_all() {
            keys.retain(|key| key.leaf != OrderLeaf::Score);
            return Ok((if is_ordered { Order::new(collection, keys) } else { self.order(slot)? }, None));
        }
        Ok((Order::of_search(collection, is_ordered.then(|| Order::new(collection, keys)), &search), Some(search)))
    }

    /// The search of a list with this window.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if a cursor carries statistics that the search cannot have.
    pub(super) fn placed(&self, search: Search, slot: &ListSlot, window: &Window) -> Result<Search, ApiError> {
        let cursor = window.after.as_ref().or(window.before.as_ref());
        let placed = match cursor {
            Some(cursor) => search.continued(&cursor.carried),
            None => Some(search),
        };
        let Some(mut search) = placed else {
            let message = "The cursor does not fit the search: start again from the first page.";
            let argument = if window.after.is_some() { "after" } else { "before" };
            return Err(ApiError::new(Code::InvalidCursor, message).with("inputPath", vec![argument]));
        };
        if search.looks_for_typos_widely() {
            search.typo_scope = self.typo_scope(&search, slot)?;
        }
        Ok(search)
    }

    /// The list without its `where`, apart from the conditions on a `per`, outside which the indexes are not read.
    fn typo_scope(&self, search: &Search, slot: &ListSlot) -> Result<TypoScope, ApiError> {
        let given = slot.filter.as_ref().and_then(|filter| filter.bind_condition(self.variables));
        let whole = self.planner.catalog.collection(slot.collection).expect("a plan is bound with its own catalog");
        let per = |index: &Index| match &index.elements[..] {
            [per, words] if words.kind.is_words() && search.fields.iter().any(|it| it.path == words.path) => {
                whole.field(per.path[0])
            }
            _ => None,
        };
        let names = Vec::from_iter(whole.indexes.iter().filter_map(per).map(|field| field.name.as_str()));
        let mut all = Vec::new();
        given.iter().for_each(|given| add_conditions(given, &mut all));
        let is_on_per = |condition: &&(String, Input)| names.contains(&condition.0.as_str());
        let kept = Vec::from_iter(all.iter().copied().filter(is_on_per).map(|it| Input::Object(vec![it.clone()])));
        if kept.len() == all.len() {
            return Ok(TypoScope::Candidates);
        }
        let mut filter = None;
        if !kept.is_empty() {
            let collection = self.catalog.collection(slot.collection).expect("the caller may read the list");
            let input = Input::Object(vec![("and".to_owned(), Input::List(kept))]);
            // The whole filter has been compiled, so each of its empty conditions is optional.
            filter = Filter::of_query(self.catalog, collection, &input, &[], &[Vec::new()])?;
        }
        let declared = slot.declared.as_ref().and_then(|declared| declared.filter.clone());
        Ok(TypoScope::Wider(declared.into_iter().chain(filter).reduce(Filter::and)))
    }
}

/// Adds the members of a filter, and those within its `and`.
fn add_conditions<'i>(filter: &'i Input, all: &mut Vec<&'i (String, Input)>) {
    match filter {
        Input::List(parts) => parts.iter().for_each(|part| add_conditions(part, all)),
        Input::Object(members) => {
            for member in members {
                if member.0 == "and" { add_conditions(&member.1, all) } else { all.push(member) }
            }
        }
        _ => {}
    }
}
