//! Validates the documents that the files of an app pass to `graphql`, with the fragments that they take from each
//! other. It also finds the operations of an app or a module that the server refuses whatever their variables are.
//!
//! A fragment is found by its name. Where that does not tell which one is meant, it is left out, and causes no error.

use super::Limits;
use super::document::PreparedDocument;
use super::lines::Lines;
use super::literals::Rehearsal;
use super::pitfalls::PitfallFinder;
use super::variables::Variables;
use crate::api::{self, Problem, parse_document};
use crate::javascript::{Literal, documents, literals};
use crate::sdl::SchemaError;
use crate::{Catalog, Input};
use apollo_compiler::ast::{self, Definition, Selection};
use apollo_compiler::validation::Valid;
use apollo_compiler::{Name, Schema};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// The directive of gql.tada, which removes it before the document is sent.
const UNMASK: &str = "@_unmask";
/// Follows the problem of an operation that only an admin can run.
const MISSING_RULE: &str =
    ". The schema has this name, but no @access rule allows it for the app's role. Add a rule to the schema";

/// What the check of an app has found.
pub struct AppReport {
    /// How many documents it has checked.
    pub documents: usize,
    /// The errors of each source, in the order of the text.
    pub errors: Vec<Vec<SchemaError>>,
}

/// The server that the operations of some sources are for.
#[derive(Clone, Copy)]
pub struct SourceChecker<'a> {
    /// The catalog of the database.
    pub whole: &'a Catalog,
    /// The catalog of the API that the operations are sent to.
    pub api: &'a Catalog,
    /// The server's limits.
    pub limits: &'a Limits,
}

struct Document<'s> {
    /// The index of its source.
    source: usize,
    literal: Literal<'s>,
    /// The fragments that it defines, and those that it spreads.
    defined: BTreeSet<Name>,
    spread: BTreeSet<Name>,
}

/// A document as it is sent.
struct Joined<'d, 's> {
    /// The document itself, and then those with its fragments.
    parts: Vec<&'d Document<'s>>,
    /// The fragments that several other files define.
    ambiguous: BTreeSet<&'d Name>,
}

/// As [`SourceChecker::app`], for the API of a catalog under the default limits.
pub fn check_app(catalog: &Catalog, sources: &[&str]) -> AppReport {
    SourceChecker { whole: catalog, api: catalog, limits: &Limits::default() }.app(sources)
}

/// As [`SourceChecker::module`], under the default limits.
pub fn check_module(catalog: &Catalog, module: &str) -> Vec<SchemaError> {
    SourceChecker { whole: catalog, api: catalog, limits: &Limits::default() }.module(module)
}

impl SourceChecker<'_> {
    /// Checks the sources of an app. Each invalid document gives one error.
    pub fn app(self, sources: &[&str]) -> AppReport {
        let schema = LazyCell::new(|| api::compile(&api::generate(self.api)));
        let mut all = Vec::new();
        for (source, text) in sources.iter().enumerate() {
            all.extend(documents(text).into_iter().map(|literal| Document::new(source, literal)));
        }
        let mut errors = vec![Vec::new(); sources.len()];
        for (source, error) in all.iter().filter_map(|document| Joined::of(document, &all).error(self, &schema)) {
            errors[source].push(error);
        }
        for errors in &mut errors {
            // Each document that has a fragment finds its error.
            errors.sort_by_key(|error| (error.line, error.column));
            errors.dedup();
        }
        AppReport { documents: all.len(), errors }
    }

    /// One error for each operation of a module that is valid, but that the server refuses.
    pub fn module(self, module: &str) -> Vec<SchemaError> {
        let schema = LazyCell::new(|| api::compile(&api::generate(self.api)));
        let operations = literals(module).into_iter().filter(|literal| literal.is_operation);
        let error = |literal: Literal<'_>| {
            self.refusal(&schema, &literal.value).map(|problem| problem.within(&literal, SchemaError::MODULE))
        };
        operations.filter_map(error).collect()
    }

    /// Why the server refuses a valid operation whatever its variables are.
    fn refusal(self, schema: &Valid<Schema>, text: &str) -> Option<Problem> {
        let SourceChecker { whole, api, limits } = self;
        let sent = text.replace(UNMASK, &" ".repeat(UNMASK.len()));
        let prepared = &PreparedDocument::new(schema, limits, &sent, None).ok()?;

        // The planner needs the fields that a role's catalog hides.
        let rehearsal =
            (!whole.is_restricted).then_some(Rehearsal { whole, catalog: api, schema, limits, prepared, text });
        rehearsal.and_then(|it| it.refused_literal()).or_else(|| self.strict_refusal(schema, prepared, text))
    }

    /// Why a strict schema refuses an operation even if each variable has a value. The variables of `@skip` and
    /// `@include` are tried all true, and all false.
    fn strict_refusal(self, schema: &Valid<Schema>, prepared: &PreparedDocument, text: &str) -> Option<Problem> {
        let SourceChecker { api: catalog, limits, .. } = self;
        if !catalog.is_strict {
            return None;
        }
        let definitions = &prepared.operation.variables;
        let refusal = [true, false].into_iter().find_map(|holds| {
            let variables = &Variables::all(definitions, &Input::Bool(holds));
            let plan = prepared.plan(schema, catalog, limits, variables).ok()?;
            PitfallFinder { catalog, limits, definitions, variables }.find(&plan).err()
        })?;
        let lines = Lines::of(text);
        let offset = text.char_indices().map(|(at, _)| at).find(|at| refusal.locations.contains(&lines.place(*at)));
        Some(Problem { text: refusal.message.trim_end_matches('.').to_owned(), offset: offset.unwrap_or_default() })
    }
}

impl<'s> Document<'s> {
    fn new(source: usize, literal: Literal<'s>) -> Document<'s> {
        let parsed = ast::Document::parse(&literal.value, "operation").unwrap_or_else(|invalid| invalid.partial);
        let mut defined = BTreeSet::new();
        let mut ahead = Vec::new();
        for definition in &parsed.definitions {
            match definition {
                Definition::OperationDefinition(operation) => ahead.extend(&operation.selection_set),
                Definition::FragmentDefinition(fragment) => {
                    defined.insert(fragment.name.clone());
                    ahead.extend(&fragment.selection_set);
                }
                _ => {}
            }
        }
        let mut spread = BTreeSet::new();
        while let Some(selection) = ahead.pop() {
            match selection {
                Selection::Field(field) => ahead.extend(field.selection_set.iter().flatten()),
                Selection::InlineFragment(fragment) => ahead.extend(&fragment.selection_set),
                Selection::FragmentSpread(each) => spread.extend([each.fragment_name.clone()]),
            }
        }
        Document { source, literal, defined, spread }
    }
}

impl<'d, 's> Joined<'d, 's> {
    fn of(document: &'d Document<'s>, all: &'d [Document<'s>]) -> Joined<'d, 's> {
        let mut joined = Joined { parts: vec![document], ambiguous: BTreeSet::new() };
        let mut next = 0;
        while let Some(&part) = joined.parts.get(next) {
            next += 1;
            for name in &part.spread {
                if joined.parts.iter().any(|known| known.defined.contains(name)) {
                    continue;
                }
                let mut holders = Vec::from_iter(all.iter().filter(|other| other.defined.contains(name)));
                if holders.iter().any(|holder| holder.source == part.source) {
                    holders.retain(|holder| holder.source == part.source);
                }
                match holders[..] {
                    [] => {}
                    [holder] => joined.parts.push(holder),
                    _ => joined.ambiguous.extend([name]),
                }
            }
        }
        joined
    }

    /// Its first error, and the index of the source that has it.
    fn error(&self, checker: SourceChecker<'_>, schema: &Valid<Schema>) -> Option<(usize, SchemaError)> {
        let text = Vec::from_iter(self.parts.iter().map(|part| part.literal.value.as_str())).join("\n");
        let problems = parse_document(schema, &text).err().unwrap_or_default();
        let mut invalid = problems.into_iter().find(|problem| self.counts(problem));
        if let Some(problem) = &mut invalid
            && self.needs_rule(checker, &text)
        {
            problem.text.push_str(MISSING_RULE);
        }
        let mut problem = invalid.or_else(|| checker.refusal(schema, &text))?;
        for part in &self.parts {
            let length = part.literal.value.len();
            if problem.offset <= length {
                return Some((part.source, problem.within(&part.literal, "operation")));
            }
            problem.offset -= length + 1;
        }
        unreachable!("an error is within its text")
    }

    /// Whether `text`, which is not valid for the app's roles, is valid for an admin.
    fn needs_rule(&self, checker: SourceChecker<'_>, text: &str) -> bool {
        if !checker.api.is_restricted {
            return false;
        }

        let admin_schema = api::compile(&api::generate(checker.whole));
        let problems = parse_document(&admin_schema, text).err().unwrap_or_default();
        !problems.iter().any(|problem| self.counts(problem))
    }

    /// A fragment may be for other documents. A directive that begins with `_`, such as gql.tada's `@_unmask`, is for the
    /// client.
    fn counts(&self, problem: &Problem) -> bool {
        let is_missing = |name: &&Name| problem.text.starts_with(&format!("cannot find fragment `{name}`"));
        let is_of_left_out =
            self.ambiguous.iter().any(is_missing) || (problem.is_unused_variable() && !self.ambiguous.is_empty());
        !(is_of_left_out || problem.is_unused_fragment() || problem.text.starts_with("cannot find directive `@_"))
    }
}
