//! Outlines: a caller's conditions for reading a collection, as plain data that can be compared between callers.
//!
//! Invariant: a stand-in compiles its rules from outlines alone, so equal outlines give equal rules.

use super::{BoundRule, Policy};
use crate::Input;
use crate::catalog::{AccessOperation, Catalog, Collection};
use crate::filter::Filter;
use serde::Serialize;
use vivarium_storage::{CollectionId, FieldId};

/// What a caller may read of one collection.
#[derive(Serialize)]
pub(super) struct Outlines {
    /// No rule lets the caller read it.
    pub(super) is_closed: bool,
    /// The visible records; `None` for all.
    pub(super) read: Option<Outline>,
    /// Fields that are null except on the records that match.
    pub(super) masks: Vec<(FieldId, Outline)>,
}

/// A condition on the records of a collection.
#[derive(Serialize)]
pub(super) enum Outline {
    /// A `where` with the caller's values filled in.
    Plain(Input),
    Any(Vec<Outline>),
}

impl Outlines {
    pub(super) fn of(policy: &Policy, collection: CollectionId) -> Outlines {
        let compiled = policy.of(collection);
        let masked = compiled.fields.iter().filter(|(field, _)| compiled.masks.iter().any(|(id, _)| id == field));
        let masks = masked.filter_map(|(field, rules)| Some((*field, Outline::of(rules)?))).collect();
        Outlines { is_closed: policy.hides_all(collection), read: Outline::of(&compiled.rules), masks }
    }
}

impl Outline {
    /// The records that any of the rules lets the caller read; `None` for all.
    fn of(rules: &[BoundRule]) -> Option<Outline> {
        let reading = rules.iter().filter(|rule| rule.operations.contains(&AccessOperation::Read));
        let plain = reading.map(|rule| Some(Outline::Plain(rule.filter.as_ref()?.source.clone())));
        plain.collect::<Option<_>>().map(Outline::Any)
    }

    /// Its filter; `None` if a part does not compile.
    pub(super) fn compile(&self, catalog: &Catalog, collection: &Collection) -> Option<Filter> {
        match self {
            Outline::Plain(condition) => Filter::of_rule(catalog, collection, condition).ok(),
            Outline::Any(parts) => {
                let filters: Vec<Filter> =
                    parts.iter().map(|part| part.compile(catalog, collection)).collect::<Option<_>>()?;
                Some(filters.into_iter().reduce(Filter::or).unwrap_or_else(|| Filter::nothing(collection)))
            }
        }
    }
}
