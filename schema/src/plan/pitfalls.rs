//! Finds the pitfalls of an operation, in its plan and its variables.
//!
//! Invariant: it reads no data, so every caller may see its warnings, and a refusal is the same in every database state.

use super::Limits;
use super::aggregate::AggregateSlot;
use super::template::Template;
use super::tree::{ListSlot, PageInfoUse, Plan, Root, Slot, WritePlan};
use super::variables::Variables;
use crate::catalog::Catalog;
use crate::catalog::limits::BUCKET_PAGE_DEFAULT;
use crate::strict::Pitfall;
use crate::{ApiError, Code, Input};
use apollo_compiler::Node;
use apollo_compiler::executable::VariableDefinition;

/// The pitfalls that a schema without `@strict` lets pass.
#[derive(Debug, Default)]
pub(crate) struct Pitfalls {
    /// One for each variable that drops a condition or a guard.
    pub(crate) warnings: Vec<String>,
    /// By slot. Their warnings wait until a page is full.
    unsized_lists: Vec<(usize, Pitfall)>,
}

impl Pitfalls {
    /// The pitfall of the list in a slot, if it has no size and a page of `count` items may have been cut.
    pub(crate) fn of_page(&self, slot: usize, count: usize) -> Option<&Pitfall> {
        let at = self.unsized_lists.binary_search_by_key(&slot, |(slot, _)| *slot).ok()?;
        let (_, pitfall) = &self.unsized_lists[at];
        matches!(pitfall, Pitfall::UnsizedList { size, .. } if *size == count).then_some(pitfall)
    }
}

/// One request.
pub(crate) struct PitfallFinder<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) limits: &'a Limits,
    pub(crate) definitions: &'a [Node<VariableDefinition>],
    pub(crate) variables: &'a Variables,
}

/// The state of [`PitfallFinder::find`].
struct Search<'a> {
    request: &'a PitfallFinder<'a>,
    /// The variables that are unset or null, are not `@optional`, and have no warning yet, in ascending order.
    unset: Vec<usize>,
    /// That of the field whose arguments are searched.
    location: (u32, u32),
    found: Pitfalls,
}

impl PitfallFinder<'_> {
    /// # Errors
    /// `BAD_USER_INPUT` for the first pitfall, if the schema is strict.
    pub(crate) fn find(&self, plan: &Plan) -> Result<Pitfalls, ApiError> {
        let is_unset = |at: &usize| {
            matches!(self.variables.get(*at), None | Some(Input::Null))
                && !self.definitions[*at].directives.has("optional")
        };
        let unset = (0..self.definitions.len()).filter(is_unset).collect();
        let mut search = Search { request: self, unset, location: (0, 0), found: Pitfalls::default() };
        for root in &plan.roots {
            if let Root::Write(write) = &root.kind {
                search.location = root.location;
                search.write(write)?;
            }
        }
        for (at, slot) in plan.slots.iter().enumerate() {
            search.slot(at, slot)?;
        }
        // These come last, so that a variable which is also used in a condition is refused there.
        for slot in &plan.slots {
            if let Slot::BulkWrite(bulk) = slot {
                search.max_affected(bulk.at_most.as_ref());
            }
        }
        Ok(search.found)
    }
}

impl Search<'_> {
    fn write(&mut self, write: &WritePlan) -> Result<(), ApiError> {
        // A new argument does not compile until it is listed here. The others protect nothing, or need their values.
        let WritePlan {
            version,
            since,
            conflict,
            collection: _,
            action: _,
            data: _,
            edits: _,
            by: _,
            condition: _,
            restore: _,
            erased: _,
            bulk_targets: _,
            payload: _,
        } = write;
        let of_conflict = |name| conflict.as_ref().and_then(|conflict| conflict.field(name));
        self.guard(version.as_ref(), "ifVersion")?;
        self.guard(since.as_ref(), "ifUnchangedSince")?;
        self.guard(of_conflict("where"), "onConflict.where")?;
        self.guard(of_conflict("update"), "onConflict.update")
    }

    fn slot(&mut self, at: usize, slot: &Slot) -> Result<(), ApiError> {
        match slot {
            Slot::List(list) => self.list(at, list),
            // All members have the same arguments.
            Slot::AbstractType(members) => members.first().map_or(Ok(()), |list| self.list(at, list)),
            Slot::Aggregate(aggregate) => self.aggregate(aggregate),
            Slot::Changes(changes) => {
                self.location = changes.location;
                changes.filter.iter().try_for_each(|filter| self.condition(filter))
            }
            Slot::History(history) if !self.has_value(history.first.as_ref()) => {
                self.location = history.location;
                self.refuse_unsized(&history.name, self.request.limits.page_default)
            }
            Slot::Kv(kv) => {
                self.location = kv.location;
                self.guard(kv.arguments.field("ifVersion"), "ifVersion")?;
                self.guard(kv.arguments.field("ifAbsent"), "ifAbsent")?;
                match &kv.unpaged {
                    Some(list) if !self.has_value(list.first.as_ref()) => {
                        self.unsized_list(at, &list.name, BUCKET_PAGE_DEFAULT, ", or select hasMore")
                    }
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    fn list(&mut self, at: usize, list: &ListSlot) -> Result<(), ApiError> {
        self.location = list.location;
        list.filter.iter().try_for_each(|filter| self.condition(filter))?;
        list.order.iter().try_for_each(|order| self.order(order))?;
        let has_size = self.has_value(list.first.as_ref()) || self.has_value(list.last.as_ref());
        if has_size || !list.outputs.records {
            return Ok(());
        }

        let size = self.request.limits.page_default;
        match list.page_info {
            PageInfoUse::None => self.unsized_list(at, &list.name, size, " or last, or select pageInfo")?,
            // This is only a warning in a strict schema too, because `@strict` refuses nothing that it has once accepted.
            PageInfoUse::StartOnly => {
                let alternatives = " or last, or select hasNextPage";
                self.found
                    .unsized_lists
                    .push((at, Pitfall::UnsizedList { name: list.name.to_string(), size, alternatives }));
            }
            PageInfoUse::Paging => {}
        }
        Ok(())
    }

    fn aggregate(&mut self, aggregate: &AggregateSlot) -> Result<(), ApiError> {
        let Some(groups) = &aggregate.groups else { return Ok(()) };
        self.location = aggregate.location;
        groups.having.iter().try_for_each(|having| self.condition(having))?;
        groups.nodes.iter().flat_map(|nodes| &nodes.order).try_for_each(|order| self.order(order))?;
        if groups.is_count || self.has_value(groups.first.as_ref()) {
            return Ok(());
        }
        self.refuse_unsized(&aggregate.name, Limits::GROUPS_DEFAULT.min(self.request.limits.page_max))
    }

    fn guard(&mut self, guard: Option<&Template>, argument: &'static str) -> Result<(), ApiError> {
        let Some(Template::Variable(at) | Template::Defaulted(at, _)) = guard else { return Ok(()) };
        let Some(variable) = self.take_unset(*at) else { return Ok(()) };
        self.warn(Pitfall::UnsetGuard { variable, argument })
    }

    /// This is only a warning in a strict schema too, because `@strict` refuses nothing that it has once accepted.
    fn max_affected(&mut self, limit: Option<&Template>) {
        let Some(Template::Defaulted(at, Input::Int(default))) = limit else { return };
        let Some(variable) = self.take_unset(*at) else { return };
        self.found.warnings.push(format!(
            "${variable} has no value, so maxAffected allows {default} records: give it a value, or declare it with \
             @optional."
        ));
    }

    fn condition(&mut self, condition: &Template) -> Result<(), ApiError> {
        match condition {
            _ if self.unset.is_empty() => Ok(()),
            // An option such as `ignoreCase` has a default, and is no condition.
            Template::Constant(_) | Template::Defaulted(..) => Ok(()),
            Template::Variable(at) => {
                self.take_unset(*at).map_or(Ok(()), |variable| self.warn(Pitfall::UnsetCondition { variable }))
            }
            Template::List(elements) => elements.iter().try_for_each(|element| self.condition(element)),
            Template::Object(fields) => fields.iter().try_for_each(|(_, field)| self.condition(field)),
        }
    }

    /// A sort key may be an aggregate of the relatives that pass a `where`.
    fn order(&mut self, order: &Template) -> Result<(), ApiError> {
        match order {
            Template::List(keys) => keys.iter().try_for_each(|key| self.order(key)),
            Template::Object(fields) => fields
                .iter()
                .try_for_each(|(name, field)| if name == "where" { self.condition(field) } else { self.order(field) }),
            _ => Ok(()),
        }
    }

    fn unsized_list(&mut self, at: usize, name: &str, size: usize, alternatives: &'static str) -> Result<(), ApiError> {
        let pitfall = self.warn_or_refuse(Pitfall::UnsizedList { name: name.to_owned(), size, alternatives })?;
        self.found.unsized_lists.push((at, pitfall));
        Ok(())
    }

    /// For groups and histories, whose own warnings say how to continue them.
    fn refuse_unsized(&self, name: &str, size: usize) -> Result<(), ApiError> {
        self.warn_or_refuse(Pitfall::UnsizedList { name: name.to_owned(), size, alternatives: "" }).map(drop)
    }

    fn warn(&mut self, pitfall: Pitfall) -> Result<(), ApiError> {
        let warning = self.warn_or_refuse(pitfall)?;
        self.found.warnings.push(warning.to_string());
        Ok(())
    }

    fn warn_or_refuse(&self, pitfall: Pitfall) -> Result<Pitfall, ApiError> {
        let refusal =
            |message| ApiError { locations: vec![self.location], ..ApiError::new(Code::BadUserInput, message) };
        pitfall.warn_or_refuse(self.request.catalog).map_err(refusal)
    }

    /// The name of a variable of [`Search::unset`], which it leaves.
    fn take_unset(&mut self, variable: usize) -> Option<String> {
        let place = self.unset.binary_search(&variable).ok()?;
        self.unset.remove(place);
        Some(self.request.definitions[variable].name.to_string())
    }

    fn has_value(&self, argument: Option<&Template>) -> bool {
        let value = match argument {
            Some(Template::Constant(input)) => Some(input),
            Some(Template::Variable(at) | Template::Defaulted(at, _)) => self.request.variables.get(*at),
            _ => None,
        };
        value.is_some_and(|value| *value != Input::Null)
    }
}
