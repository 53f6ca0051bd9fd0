//! The lists of an operation that neither state their size nor show whether more items follow.
//!
//! Invariant: unless it is ranked, such a list is returned whole, or its operation fails. A strict schema rejects it.

use super::Limits;
use super::template::Template;
use super::tree::{ListSlot, Plan, Slot};
use super::variables::Variables;
use crate::catalog::limits::BUCKET_PAGE_MAX;
use crate::{ApiError, Code};

/// A list without a size.
#[derive(Debug)]
pub(crate) struct UnsizedList {
    pub(super) slot: usize,
    /// Its response key.
    name: Box<str>,
    pub(super) location: (u32, u32),
    kind: Kind,
    /// The most items that it returns.
    pub(super) items_max: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Records,
    /// The records of a search, which keep the default page.
    Matches,
    Groups,
    GroupNodes,
    History,
    Entries,
}

impl UnsizedList {
    /// The error for more than `items_max` items.
    pub(super) fn too_long(&self) -> ApiError {
        let UnsizedList { name, items_max, .. } = self;
        let setting = if self.kind == Kind::Entries { "" } else { " (limits.page_max)" };
        let message = format!("\"{name}\" has no size and more than {items_max} items{setting}. {}", self.remedy());
        ApiError { locations: vec![self.location], ..ApiError::new(Code::PageTooLarge, message) }
            .with("limit", *items_max)
    }

    /// The error under `extend schema @strict`.
    pub(crate) fn strict_error(&self) -> ApiError {
        let message = format!("\"{}\" has no size, and the schema has @strict. {}", self.name, self.remedy());
        ApiError { locations: vec![self.location], ..ApiError::new(Code::BadUserInput, message) }
    }

    /// What the list's author should know, unless it keeps the default page.
    pub(super) fn note(&self) -> Option<String> {
        let UnsizedList { name, items_max, .. } = self;
        let effect =
            format!("\"{name}\" has no size, so it returns all items and fails if there are more than {items_max}.");
        (self.kind != Kind::Matches).then(|| format!("{effect} {}", self.remedy()))
    }

    /// The same for a list whose size is a variable that a request may omit.
    pub(super) fn note_of_variable(&self) -> String {
        format!(
            "\"{}\" has no size if its variable has no value. Give that variable a default, or add ! to its type.",
            self.name
        )
    }

    fn remedy(&self) -> &'static str {
        match self.kind {
            Kind::Records | Kind::Matches => {
                "Add first to it, or select pageInfo { hasNextPage endCursor } and read it page by page."
            }
            Kind::Groups => "Add first to it, and continue with offset.",
            Kind::GroupNodes => "Add first to it, such as first: 1 for one record of each group.",
            Kind::History => "Add first to it, and continue with before.",
            Kind::Entries => "Add first to it, or select hasMore and continue with after.",
        }
    }
}

impl ListSlot {
    /// Whether it shows records, has no size, and does not let the caller continue where its page would end.
    pub(super) fn is_unsized(&self, variables: &Variables) -> bool {
        let is_set = |argument: &Option<Template>| is_set(argument.as_ref(), variables);
        let is_backward = is_set(&self.before) && !is_set(&self.after);
        let is_paged = if is_backward { self.shown.start } else { self.shown.end };
        self.shown.records && !is_paged && !is_set(&self.first) && !is_set(&self.last)
    }

    pub(super) fn has_search(&self, variables: &Variables) -> bool {
        is_set(self.search.as_ref(), variables)
    }
}

/// How many items are read for a whole list. One more than the limit shows that the list is too long.
pub(super) fn whole_size(limits: &Limits) -> usize {
    limits.page_max.saturating_add(1)
}

/// The lists without a size, in the order of their slots.
pub(super) fn find(plan: &Plan, variables: &Variables, limits: &Limits) -> Vec<UnsizedList> {
    let of_slot = |(at, slot): (usize, &Slot)| {
        let list = |name: &str, location, kind| {
            let items_max = if kind == Kind::Entries { BUCKET_PAGE_MAX } else { limits.page_max };
            UnsizedList { slot: at, name: name.into(), location, kind, items_max }
        };
        let of_records = |slot: &ListSlot| {
            let kind = if slot.has_search(variables) { Kind::Matches } else { Kind::Records };
            slot.is_unsized(variables).then(|| list(&slot.name, slot.location, kind))
        };
        let is_unset = |first: Option<&Template>| !is_set(first, variables);

        match slot {
            Slot::List(records) => of_records(records),
            // All members have the same arguments.
            Slot::AbstractType(members) => of_records(members.first()?),
            Slot::Aggregate(aggregate) => {
                let groups = aggregate.groups.as_ref().filter(|groups| !groups.is_count)?;
                is_unset(groups.first.as_ref()).then(|| list(&aggregate.name, aggregate.location, Kind::Groups))
            }
            Slot::GroupNodes { groups, nth } => {
                let Slot::Aggregate(aggregate) = &plan.slots[*groups] else {
                    unreachable!("the plan numbers its slots")
                };
                let nodes = &aggregate.groups.as_ref()?.nodes[*nth];
                is_unset(nodes.first.as_ref()).then(|| list(&nodes.name, nodes.location, Kind::GroupNodes))
            }
            Slot::History(history) => {
                is_unset(history.first.as_ref()).then(|| list(&history.name, history.location, Kind::History))
            }
            Slot::Kv(kv) => {
                let name = kv.unpaged.as_ref()?;
                is_unset(kv.arguments.field("first")).then(|| list(name, kv.location, Kind::Entries))
            }
            _ => None,
        }
    };
    plan.slots.iter().enumerate().filter_map(of_slot).collect()
}

fn is_set(argument: Option<&Template>, variables: &Variables) -> bool {
    argument.is_some_and(|argument| argument.is_set(variables))
}
