//! Finds an invariant that holds only because rules hide a reference from its filter.
//!
//! A reference to a hidden record is null in a filter, so `owner: { id: { ne: $me } }` misses the records of others.
//!
//! 1. An admin lists the records that each such filter matches.
//! 2. The caller sends the invariant again, with filters that also match those ids. Its rules still apply.
//! 3. If the invariant is false of that answer, it is blind.

use super::past::{Answer, Past};
use crate::application::file::{Caller, Invariant, Variables};
use crate::check::Violation;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;
use vivarium_schema::access::{Coverage, Roles};
use vivarium_schema::catalog::{AccessOperation, Collection, Field, FieldKind};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Catalog, Request, Session};

/// The filters of one invariant, for one of its callers, that read what rules may hide.
pub(super) struct HidingFilters {
    /// The last in the text comes first.
    filters: Vec<Filter>,
    /// What they read, as `Type.field`.
    references: BTreeSet<String>,
}

struct Filter {
    /// Where it stands in the text of the invariant.
    place: Range<usize>,
    /// Lists the ids of the records that it matches.
    list: Request,
}

/// Collects the references in a filter that rules may hide from some roles.
struct Finder<'c> {
    catalog: &'c Catalog,
    roles: Roles,
    found: BTreeSet<String>,
}

impl HidingFilters {
    /// `scope` has the values of the invariant's variables.
    pub(super) fn of(catalog: &Catalog, invariant: &Invariant, scope: &Variables) -> HidingFilters {
        let operation = &invariant.operation;
        let mut hiding = HidingFilters { filters: Vec::new(), references: BTreeSet::new() };
        if operation.caller == Caller::Admin {
            return hiding;
        }

        let mut finder = Finder { catalog, roles: operation.caller.roles(catalog), found: BTreeSet::new() };
        for (argument, place) in operation.filters().into_iter().rev() {
            let collection = catalog.collections.iter().find(|each| each.where_type() == argument.of);
            let Some(collection) = collection else { continue };
            let filter = argument.with_values(scope);
            finder.walk(&filter, &collection.name, &collection.fields);
            if !finder.found.is_empty() {
                hiding.references.append(&mut finder.found);
                hiding.filters.push(Filter { place, list: list(collection, &filter) });
            }
        }
        hiding
    }

    /// The references that they read, as a list for a sentence.
    pub(super) fn references(&self) -> String {
        Vec::from_iter(self.references.iter().map(String::as_str)).join(" or ")
    }

    /// The answer to the invariant's `request` with the records that the filters miss. `None` if they miss none.
    pub(super) async fn whole_answer(
        &self,
        past: &Past<'_>,
        version: u64,
        request: &Request,
        session: &Session,
    ) -> Result<Option<Value>, Violation> {
        let mut query = request.query.clone();
        for Filter { place, list } in &self.filters {
            let Answer::Data(listed) = past.answer(version, list, &Session::admin()).await? else { continue };
            let nodes = listed["all"]["nodes"].as_array().into_iter().flatten();
            let ids = Vec::from_iter(nodes.map(|node| node["id"].clone()));
            if !ids.is_empty() {
                query.insert_str(place.end, &format!(", {{ id: {{ in: {} }} }}] }}", Value::from(ids)));
                query.insert_str(place.start, "{ or: [");
            }
        }
        if query == request.query {
            return Ok(None);
        }

        Ok(match past.answer(version, &Request { query, ..request.clone() }, session).await? {
            Answer::Data(data) => Some(data),
            Answer::Refused { .. } | Answer::Unknown => None,
        })
    }
}

impl Finder<'_> {
    /// Operators such as `not` and `some` stay with the type `owner`.
    fn walk(&mut self, filter: &Value, owner: &str, fields: &[Field]) {
        for item in filter.as_array().into_iter().flatten() {
            self.walk(item, owner, fields);
        }

        for (name, inner) in filter.as_object().into_iter().flatten() {
            match fields.iter().find(|field| field.name == *name) {
                Some(field) => self.enter(inner, owner, field),
                None => self.walk(inner, owner, fields),
            }
        }
    }

    fn enter(&mut self, filter: &Value, owner: &str, field: &Field) {
        let catalog = self.catalog;
        if let FieldKind::Embedded(id) = field.kind
            && let Some(embedded) = catalog.embedded(id)
        {
            self.walk(filter, &embedded.name, &embedded.fields);
        }

        let Some(target) = field.relation().and_then(|(target, _)| catalog.collection(target)) else { return };
        if self.roles.coverage(&target.rules, AccessOperation::Read) != Coverage::All {
            // A filter on a list of relatives, or with `isNull`, asks whether the caller sees those very records.
            let is_reference = matches!(field.kind, FieldKind::ToOne { .. } | FieldKind::OneToOne { .. });
            if !is_reference || filter.get("isNull").is_some() {
                return;
            }
            self.found.insert(format!("{owner}.{}", field.name));
        }
        self.walk(filter, &target.name, &target.fields);
    }
}

fn list(collection: &Collection, filter: &Value) -> Request {
    let query = format!(
        "query ($where: {}) {{ all: {}(where: $where, first: {}) {{ nodes {{ id }} }} }}",
        collection.where_type(),
        collection.plural,
        Limits::default().page_max
    );
    Request { query, variables: Some(json!({ "where": filter }).to_string()), ..Request::default() }
}
