//! Finds a literal of an operation that every request would be refused for, without a database.
//!
//! 1. The variables get sample values, and the operation is bound as a request binds it.
//! 2. An error that points at a variable is the sample's fault. That variable gets its next sample, and the operation is
//!    bound again, because the binder stops at the first error of a field.
//! 3. The errors that remain point at literals. A literal may be wrong only beside a variable, such as `last: 5` beside
//!    `first: $n`. So the steps run twice, from all optional variables unset and from all set, and an error counts only
//!    if both runs end with it.
//!
//! Invariant: where it is in doubt, it reports nothing. The server still refuses the request.

mod blame;
mod samples;

use super::bind::Binder;
use super::bind_write;
use super::document::PreparedDocument;
use super::tree::{Action, Root, WritePlan};
use super::variables::{UserIdText, Variables};
use super::{Limits, as_of};
use crate::api::Problem;
use crate::query::Planner;
use crate::view::Statistics;
use crate::write::InputErrors;
use crate::{ApiError, Catalog, PathItem};
use apollo_compiler::Schema;
use apollo_compiler::validation::Valid;
use blame::{Blame, Sites};
use samples::{Optional, Samples};
use std::collections::BTreeSet;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::Runtime;

/// No key that is made from it is ever read.
const DATABASE: DatabaseId = DatabaseId(0);

/// A valid operation, and the server that would get it.
pub(super) struct Rehearsal<'a> {
    /// The catalog of the database.
    pub(super) whole: &'a Catalog,
    /// The catalog of the caller's API, and that API.
    pub(super) catalog: &'a Catalog,
    pub(super) schema: &'a Valid<Schema>,
    pub(super) limits: &'a Limits,
    pub(super) prepared: &'a PreparedDocument,
    pub(super) text: &'a str,
}

/// An error that points at a literal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Refusal {
    /// Where the literal is in the text.
    offset: usize,
    message: String,
}

impl Rehearsal<'_> {
    /// The first literal that is refused. The variables of `@skip` and `@include` are tried all true, and all false.
    pub(super) fn refused_literal(&self) -> Option<Problem> {
        let sites = Sites::of(self.prepared, self.text);
        let Refusal { offset, message } = [true, false].into_iter().find_map(|boolean| {
            let when_set = self.refusals(&sites, Optional::Set, boolean);
            if when_set.is_empty() {
                return None;
            }
            let when_unset = self.refusals(&sites, Optional::Unset, boolean);
            when_set.into_iter().find(|refusal| when_unset.contains(refusal))
        })?;
        Some(Problem { text: message.trim_end_matches('.').to_owned(), offset })
    }

    /// The errors that no sample of a variable mends.
    fn refusals(&self, sites: &Sites<'_>, optional: Optional, boolean: bool) -> BTreeSet<Refusal> {
        let definitions = &self.prepared.operation.variables;
        let mut samples = Samples::new(self.schema, self.catalog, definitions, optional, boolean);
        loop {
            let mut refusals = BTreeSet::new();
            let mut blamed = BTreeSet::new();
            for error in self.errors(&samples.json()) {
                match sites.blame(&error) {
                    Blame::Literal { offset } => refusals.extend([Refusal { offset, message: error.message }]),
                    Blame::Variables(names) => blamed.extend(names),
                }
            }
            if !samples.advance(&blamed) {
                return refusals;
            }
        }
    }

    /// The errors of a request with these variables, as far as they need no records.
    fn errors(&self, json: &str) -> Vec<ApiError> {
        let Rehearsal { whole, catalog, schema, limits, prepared, .. } = *self;
        let operation = &prepared.operation;
        let user = whole.account.map(|account| samples::id_of(account.collection));
        let Ok(variables) = Variables::coerce(schema, operation, Some(json), user, UserIdText::Caller) else {
            return Vec::new();
        };
        let plan = match prepared.plan(schema, catalog, limits, &variables) {
            Ok(plan) => plan,
            Err(errors) => return errors,
        };

        let planner = Planner {
            catalog: whole,
            database: DATABASE,
            statistics: &Statistics::unknown(),
            gather_max: limits.gather_max,
            lists_are_keys: false,
            refuses_scans: false,
            is_past: false,
            policy: None,
        };
        let binder = Binder { catalog, planner, limits, variables: &variables };
        let mut errors = binder.bind(&plan).err().unwrap_or_default();
        for root in &plan.roots {
            let Root::Write(write) = &root.kind else { continue };
            let located = |error| ApiError { locations: vec![root.location], ..error };
            errors.extend(write_errors(&binder, write).into_iter().map(located));
        }

        let age_max = plan.consistency.as_ref().and_then(|asked| asked.age_max(&variables).err());
        errors.extend(age_max.map(|error| blame::of_directive(error, "consistency")));
        let moment = as_of::moment(&operation.directives, &operation.variables, Some(json)).err();
        errors.extend(moment.map(|error| blame::of_directive(error, "asOf")));
        errors.into_iter().flat_map(ApiError::all).collect()
    }
}

fn write_errors(binder: &Binder<'_>, write: &WritePlan) -> Vec<ApiError> {
    let bound = match bind_write::bind(binder, write, binder.variables) {
        Ok(bound) => bound,
        Err(error) => return error.all(),
    };

    let whole = binder.planner.catalog;
    let collection = whole.collection(write.collection).expect("an API has only collections of its database");
    let runtime = Runtime::frozen_at(0, 0);
    let mut errors = InputErrors::new(whole, DATABASE, &runtime);
    for (at, input) in bound.data.iter().enumerate() {
        let path = match write.action {
            Action::CreateMany => vec![PathItem::Name("data".to_owned()), PathItem::Index(at)],
            Action::Upsert => vec![PathItem::Name("create".to_owned())],
            _ => vec![PathItem::Name("data".to_owned())],
        };
        errors.create(collection, input, &path);
    }
    errors.update(collection, &bound.edit);
    errors.found
}
