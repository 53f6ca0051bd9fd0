//! Workload files: type definitions are the schema, operations the workload. See docs/reference/workloads.md.
//!
//! Files go one way: `definitions` (syntax) -> `directive` (ours are checked and cut) -> `operation` (validated as the
//! server does) -> `flow` (values and expressions). An `Application` that exists is valid.

mod answer;
mod caller;
pub(super) mod claim;
mod definitions;
mod destination;
mod directive;
mod exported_field;
mod expression;
mod flow;
mod operation;
mod seed;
mod source;
mod variable;
mod warning;
mod webhook;

pub use answer::Export;
pub use caller::Caller;
pub use claim::Claim;
pub use destination::{Answer, Route};
pub use expression::Expression;
pub use flow::{ExportAt, Flow, Invariant, Retry, Setup, Step};
pub use operation::Operation;
pub use seed::{SEED_OPERATIONS, SeedRecord};
pub use source::{Error, Errors, Position, Source};
pub use variable::Variable;
pub use warning::Warning;
pub use webhook::Webhook;

pub(super) use answer::Selected;
pub(super) use caller::Api;
pub(super) use definitions::Definitions;
#[cfg(madsim)]
pub(super) use exported_field::ExportedField;
pub(super) use operation::{Argument, VARIABLE_MARK};
pub(super) use variable::Draw;
pub(super) use vivarium_schema::sample::to_json;

use super::init;
use flow::Compiler;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::Collection;

/// The most bytes of all files together. A saved plan embeds them.
pub const BYTES_MAX: usize = 1 << 20;
/// The most operations: with more, a run would meet few of them twice.
pub const OPERATIONS_MAX: usize = 200;
/// The definitions of the simulator's directives, as SDL.
pub const DIRECTIVES: &str = include_str!("directives.graphql");
/// The variable that holds the id of the caller's user.
pub const ME: &str = "me";

/// The name of the source that stands in for a missing workload.
pub const GENERATED: &str = "generated.graphql";

/// Values by name: those of a flow, or those of a request.
pub type Variables = serde_json::Map<String, Json>;

/// A schema with its workload.
#[derive(Clone, Debug)]
pub struct Application {
    /// The files, and the generated workload if they have no operations.
    pub sources: Vec<Source>,
    /// The SDL to apply.
    pub schema: String,
    /// What the SDL declares.
    pub catalog: Arc<Catalog>,
    /// Those that a caller with a JWT has.
    pub claims: Vec<Claim>,
    /// Those of the `.jsonl` files, which are imported before the setup.
    pub records: Vec<SeedRecord>,
    /// In file order.
    pub setup: Vec<Setup>,
    /// One for each caller that is a user.
    pub users: Vec<Users>,
    /// Queries that find the records of the setup, whose answers need not show their ids.
    pub surveys: Vec<Operation>,
    /// In the order of their first steps.
    pub flows: Vec<Flow>,
    /// In file order.
    pub invariants: Vec<Invariant>,
    /// In file order. A request takes the first that matches.
    pub routes: Vec<Route>,
    /// `tx.env`.
    pub env: BTreeMap<String, String>,
    /// `@guessed`: the calls of functions, and the answers of destinations, are guesses.
    pub is_guessed: bool,
    /// If the workload is generated: the names of the steps that the application may rightly always refuse.
    pub tentative_steps: Vec<String>,
    /// As [`Definitions::types`].
    types: BTreeMap<String, Option<String>>,
}

/// How an admin finds and creates the users of a caller.
#[derive(Clone, Debug)]
pub struct Users {
    /// A [`Caller::User`].
    pub caller: Caller,
    /// Lists them.
    pub list: Operation,
    /// Lists the newest of them, each with its roles. `None` if the API hides the roles.
    pub newest: Option<Operation>,
    /// Creates one.
    pub create: Operation,
}

impl Application {
    /// Parses and validates the files. If they have no operations, the workload is that of [`init::generate`].
    ///
    /// # Errors
    /// Those of the first stage that has any: syntax, schema, operations.
    pub fn parse(sources: &[Source]) -> Result<Application, Errors> {
        let definitions = Definitions::parse(sources)?;
        let catalog = Arc::new(definitions.catalog(None)?);
        if !definitions.lacks_workload() {
            return Application::compile(sources, &definitions, catalog);
        }
        let init::Generated { text, tentative_steps } = init::workload(&catalog, definitions.operations.len());
        let sources = [sources, &[Source { name: GENERATED.to_owned(), text }]].concat();
        let application = Application::compile(&sources, &Definitions::parse(&sources)?, catalog)?;
        Ok(Application { tentative_steps, ..application })
    }

    /// Whether the files are valid GraphQL without type definitions.
    pub fn lacks_schema(sources: &[Source]) -> bool {
        Definitions::parse(sources).is_ok_and(|definitions| definitions.schema.text.is_empty())
    }

    /// Whether the files have a valid schema that names a function.
    pub fn needs_module(sources: &[Source]) -> bool {
        let catalog = Definitions::parse(sources).and_then(|definitions| definitions.catalog(None));
        catalog.is_ok_and(|catalog| catalog.logic.named_exports().next().is_some())
    }

    /// The SDL of the schema that follows this one.
    ///
    /// # Errors
    /// It is invalid, or the file has operations.
    pub fn migration(&self, next: &Source) -> Result<String, Errors> {
        let definitions = self.next_definitions(next)?;
        if let Some(operation) = definitions.operations.first() {
            let message = "The file of a migration holds only the next schema: move this operation to the workload.";
            return Err(operation.error(message).into());
        }
        definitions.catalog(Some(&self.catalog))?;
        Ok(definitions.schema.text)
    }

    /// The catalog after a migration, if that is valid.
    pub fn next_catalog(&self, next: &Source) -> Option<Catalog> {
        self.next_definitions(next).ok()?.catalog(Some(&self.catalog)).ok()
    }

    /// The collections with a `@ttl`, before a migration and after it, each with its lifetime in microseconds.
    pub fn expiring(&self, next: Option<&Source>) -> Vec<(Collection, u64)> {
        let next = next.and_then(|next| self.next_catalog(next));
        let all = self.catalog.collections.iter().chain(next.iter().flat_map(|next| &next.collections));
        all.filter_map(|each| each.ttl.as_ref().map(|ttl| (each.clone(), ttl.after_micros.unsigned_abs()))).collect()
    }

    /// The steps of all flows.
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.flows.iter().flat_map(|flow| &flow.steps)
    }

    /// True if a step calls a hook.
    pub fn has_webhooks(&self) -> bool {
        self.steps().any(|step| step.webhook.is_some())
    }

    /// True if an invariant is checked at the end.
    pub fn has_final_invariants(&self) -> bool {
        self.invariants.iter().any(|invariant| invariant.is_final)
    }

    /// Under `@guessed`, each function with the names of the steps that call it.
    pub fn guessed_calls(&self) -> BTreeMap<&str, Vec<String>> {
        let mut calls: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for Step { operation, .. } in self.steps().filter(|_| self.is_guessed) {
            for root in operation.selected.iter().filter(|root| self.catalog.logic.function(&root.field).is_some()) {
                calls.entry(&root.field).or_default().push(operation.name.clone());
            }
        }
        calls
    }

    /// The operations of all steps and invariants.
    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        let steps = self.steps().map(|step| &step.operation);
        steps.chain(self.invariants.iter().map(|invariant| &invariant.operation))
    }

    /// Those of the next schema, which keeps the collections of destinations.
    fn next_definitions<'a>(&self, next: &'a Source) -> Result<Definitions<'a>, Errors> {
        let mut definitions = Definitions::parse(std::slice::from_ref(next))?;
        let lacking = self.types.iter().filter(|(name, _)| !definitions.types.contains_key(*name));
        for sdl in lacking.filter_map(|(_, sdl)| sdl.as_deref()) {
            definitions.schema.text.extend(["\n", sdl]);
        }
        Ok(definitions)
    }

    fn compile(sources: &[Source], definitions: &Definitions<'_>, catalog: Arc<Catalog>) -> Result<Self, Errors> {
        let routes = definitions.routes(&catalog)?;
        let mut compiler = Compiler::new(&catalog);
        let workload = compiler.workload(definitions)?;
        let api = compiler.api(&Caller::Admin);
        let steps = workload.flows.iter().map(|flow| &flow.steps[0].operation);
        let mut operations: Vec<_> = steps.chain(workload.invariants.iter().map(|each| &each.operation)).collect();
        // Plain users come first: those with a role would count as such.
        operations.sort_by_key(|operation| &operation.caller);
        let mut seen = BTreeSet::new();
        let mut users = Vec::new();
        for operation in operations.into_iter().filter(|operation| seen.insert(&operation.caller)) {
            let Caller::User(role) = &operation.caller else { continue };
            let [list, create] = init::users(&catalog, &api, role.as_deref()).map(|text| compiler.generated(text));
            let refused = |errors: Errors| {
                let message = "Users are listed and created through the API of the @account collection, which fails:";
                Error::new(&operation.position, format!("{message} {}", errors.0[0].message))
            };
            let (list, create) = (list.map_err(refused)?, create.map_err(refused)?);
            let newest = init::newest_users(&catalog, &api, role.as_deref()).map(|text| compiler.generated(text));
            let newest = newest.transpose().map_err(refused)?;
            users.push(Users { caller: operation.caller.clone(), list, newest, create });
        }
        let surveys = init::surveys(&catalog, &api).into_iter().map(|text| compiler.generated(text));
        let surveys = surveys.collect::<Result<_, _>>()?;
        Ok(Application {
            sources: sources.to_vec(),
            schema: definitions.schema.text.clone(),
            routes,
            env: definitions.env.clone(),
            is_guessed: definitions.is_guessed,
            tentative_steps: Vec::new(),
            records: seed::records(sources, &catalog)?,
            types: definitions.types.clone(),
            claims: Claim::all(&catalog),
            catalog,
            setup: workload.setup,
            users,
            surveys,
            flows: workload.flows,
            invariants: workload.invariants,
        })
    }
}

impl Users {
    /// The ids in an answer of [`Users::list`].
    pub fn ids(data: &Json) -> Vec<String> {
        let nodes = data["users"]["nodes"].as_array().into_iter().flatten();
        nodes.filter_map(|node| node["id"].as_str().map(str::to_owned)).collect()
    }

    /// The roles of a user in an answer of [`Users::newest`].
    pub fn roles(record: &Json) -> &[Json] {
        match &record[init::ROLES_ALIAS] {
            Json::Null => &[],
            Json::Array(roles) => roles,
            role => std::slice::from_ref(role),
        }
    }
}

#[cfg(test)]
mod file_test;
