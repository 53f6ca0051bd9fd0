//! A document that was parsed, validated and measured, and the plans for one of its operations.

use super::build::{Builder, Conditions};
use super::hints::{Hints, Rank, sentence, short, word};
use super::lines::Lines;
use super::rules::{self, ERRORS_MAX, Refusal, Violation};
use super::variables::Variables;
use super::{Limits, Plan};
use crate::suggest::did_you_mean;
use crate::{ApiError, Catalog, Code, Input};
use apollo_compiler::diagnostic::{Diagnostic, ToCliReport};
use apollo_compiler::executable::{Operation, Selection, SelectionSet};
use apollo_compiler::parser::Parser;
use apollo_compiler::validation::{DiagnosticData, DiagnosticList, Valid};
use apollo_compiler::{ExecutableDocument, Node, Schema, introspection};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use vivarium_storage::memory::Reservation;
use vivarium_storage::meter;

/// Maximum nesting of objects, lists and selections in a document. Guards the parser's stack.
const RECURSION_MAX: usize = 128;
/// Maximum plans per document: one for each combination of its `@skip` and `@include` variables seen so far.
const VARIANTS_MAX: usize = 64;
/// Introspection types are recursive. Their depth limit is not configurable.
const INTROSPECTION_TOO_DEEP: &str = "Introspection selects fields, interfaces, possibleTypes or inputFields three levels \
    within each other: select at most two, and ask for the types that they name by themselves.";

/// Validates a document of one operation as a request does, without a database.
///
/// # Errors
/// Those of a request that is refused before it is planned.
pub fn validate(
    schema: &Valid<Schema>,
    limits: &Limits,
    query: &str,
) -> Result<Valid<ExecutableDocument>, Vec<ApiError>> {
    PreparedDocument::new(schema, limits, query, None).map(|prepared| prepared.document)
}

/// One operation of a valid document.
pub(crate) struct PreparedDocument {
    pub(crate) document: Valid<ExecutableDocument>,
    pub(crate) operation: Node<Operation>,
    lines: Lines,
    /// The indexes of the variables that `@skip` and `@include` read.
    conditions: Vec<usize>,
    /// Plans, keyed by the values of those variables.
    variants: Mutex<BTreeMap<Vec<bool>, Variant>>,
    /// Its own memory in a cache. Its plans count in the same budget, and are not kept without one.
    pub(crate) reservation: Option<Reservation>,
}

/// A cached plan.
struct Variant {
    plan: Arc<Plan>,
    _reservation: Reservation,
}

impl PreparedDocument {
    /// Parses and validates a document and picks the operation.
    ///
    /// # Errors
    /// `GRAPHQL_PARSE_FAILED`, `GRAPHQL_VALIDATION_FAILED`, `OPERATION_RESOLUTION_FAILURE`, `QUERY_TOO_COMPLEX`.
    pub(crate) fn new(
        schema: &Valid<Schema>,
        limits: &Limits,
        query: &str,
        operation_name: Option<&str>,
    ) -> Result<PreparedDocument, Vec<ApiError>> {
        if query.trim().is_empty() {
            return Err(vec![ApiError::new(Code::GraphqlParseFailed, "The query is empty.")]);
        }
        let mut parser = Parser::new().token_limit(limits.tokens_max).recursion_limit(RECURSION_MAX);
        let lines = Lines::of(query);
        let mistaken = |code: Code, mistake: Violation| {
            located(ApiError::new(code, short(&mistake.message)), mistake.offset, &lines)
        };
        rules::check_grammar(query, limits.tokens_max)
            .map_err(|mistake| vec![mistaken(Code::GraphqlParseFailed, mistake)])?;
        let ast = parser.parse_ast(rules::without_commas(query), "query").map_err(|error| {
            if parser.tokens_reached() >= limits.tokens_max {
                vec![too_many("tokens", limits.tokens_max, limits.setting_of_tokens())]
            } else if parser.recursion_reached() >= RECURSION_MAX {
                vec![too_many("levels of nesting", RECURSION_MAX, "")]
            } else {
                syntax_error(&error.errors, &lines)
            }
        })?;
        let refused = |refusal: Refusal| match refusal {
            Refusal::TooComplex(failure) => vec![failure],
            Refusal::Invalid(failed) => {
                let hints = Hints { schema, text: query, ast: &ast, typed: &failed.partial };
                validation_errors(&failed.errors, &hints, &lines)
            }
        };
        if let Some(stricter) = rules::without_null_defaults(&ast) {
            rules::validate(schema, limits, query, &stricter).map_err(refused)?;
        }
        let document = rules::validate(schema, limits, query, &ast).map_err(refused)?;
        let mistakes = rules::check(schema, &document);
        if !mistakes.is_empty() {
            let reported = mistakes.into_iter().take(ERRORS_MAX);
            return Err(reported.map(|mistake| mistaken(Code::GraphqlValidationFailed, mistake)).collect());
        }
        let operation = operation_named(&document, operation_name).map_err(|failure| vec![failure])?;
        check_size(&document, &operation, limits).map_err(|failure| vec![failure])?;
        introspection::check_max_depth(&document, &operation)
            .map_err(|_| vec![ApiError::new(Code::QueryTooComplex, INTROSPECTION_TOO_DEEP)])?;
        let conditions = condition_variables(&document, &operation);
        Ok(PreparedDocument { document, operation, lines, conditions, variants: Mutex::default(), reservation: None })
    }

    /// The plan for these values of the condition variables.
    ///
    /// # Errors
    /// Errors in the operation that GraphQL validation does not cover.
    pub(crate) fn plan(
        &self,
        schema: &Valid<Schema>,
        catalog: &Catalog,
        limits: &Limits,
        variables: &Variables,
    ) -> Result<Arc<Plan>, Vec<ApiError>> {
        let holds = |variable: &usize| variables.get(*variable) == Some(&Input::Bool(true));
        let held: Vec<bool> = self.conditions.iter().map(holds).collect();
        // A panic while planning leaves the map as it was.
        let lock = || self.variants.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(variant) = lock().get(&held) {
            return Ok(variant.plan.clone());
        }

        let conditions = Conditions { operation: &self.operation, variables };
        let (plan, bytes) = meter::weigh(|| {
            Builder::new(schema, catalog, limits, (&self.document, &self.lines), conditions).plan(&self.operation)
        });
        let mut plan = plan?;
        let Some(reservation) = self.reserve(size_of::<Plan>() + bytes) else { return Ok(Arc::new(plan)) };

        plan.cache_selects(reservation.budget());
        let plan = Arc::new(plan);
        let mut variants = lock();
        if variants.len() == VARIANTS_MAX {
            variants.clear();
        }
        variants.insert(held, Variant { plan: plan.clone(), _reservation: reservation });
        Ok(plan)
    }

    /// Reserves so much more for a document that is cached, if there is room.
    fn reserve(&self, bytes: usize) -> Option<Reservation> {
        let mut reservation = self.reservation.as_ref()?.budget().reserve();
        reservation.resize(bytes).ok()?;
        Some(reservation)
    }
}

/// The error for an exceeded limit, naming its setting if there is one.
fn too_many(what: &str, limit: usize, setting: &str) -> ApiError {
    let setting = if setting.is_empty() { String::new() } else { format!(" ({setting})") };
    let message = format!("The document has more than {limit} {what}{setting}: request less in one operation.");
    ApiError::new(Code::QueryTooComplex, message).with("limit", limit)
}

/// The first syntax error. Later ones are usually its consequences.
fn syntax_error(errors: &DiagnosticList, lines: &Lines) -> Vec<ApiError> {
    let one = |error: Diagnostic<'_, DiagnosticData>| {
        let message = error.error.to_string();
        let quotes = if message.ends_with("\"'\"") { " Write text in double quotes." } else { "" };
        let failure = ApiError::new(Code::GraphqlParseFailed, sentence(&message) + quotes);
        located(failure, ToCliReport::location(error.error).map(|place| place.offset()), lines)
    };
    errors.iter().take(1).map(one).collect()
}

/// The validation errors of a document.
fn validation_errors(errors: &DiagnosticList, hints: &Hints<'_>, lines: &Lines) -> Vec<ApiError> {
    let one = |error: Diagnostic<'_, DiagnosticData>| {
        let message = error.error.to_string();
        let offset = ToCliReport::location(error.error).map(|place| place.offset());
        let (text, hint) = hints.describe(&message, offset.unwrap_or_default());
        let mut failure = ApiError::new(Code::GraphqlValidationFailed, short(&text)).with_hint(&short(&hint));
        if let Some((owner, member)) = crate::api::unknown_member(&message) {
            failure = failure.of_coordinate(owner, member);
        }
        let offset = offset.map(|offset| word(hints.text, offset, &message));
        (hints.weight(&message), located(failure, offset, lines))
    };
    let mut failures: Vec<(Rank, ApiError)> = errors.iter().take(ERRORS_MAX).map(one).collect();
    failures.sort_by_key(|(weight, _)| *weight);
    let causes = failures.iter().filter(|(weight, _)| *weight < Rank::Follows).count();
    failures.truncate(causes.max(1));
    failures.into_iter().map(|(_, failure)| failure).collect()
}

fn located(mut failure: ApiError, offset: Option<usize>, lines: &Lines) -> ApiError {
    failure.locations = offset.map(|offset| lines.place(offset)).into_iter().collect();
    failure
}

/// The operation that a request selects.
fn operation_named(document: &ExecutableDocument, name: Option<&str>) -> Result<Node<Operation>, ApiError> {
    let name = name.filter(|name| !name.is_empty());
    document.operations.get(name).cloned().map_err(|_| {
        let known: Vec<&str> = document.operations.named.keys().map(|name| name.as_str()).collect();
        let message = match name {
            Some(name) if known.is_empty() => {
                format!("The document's operation has no name, so there is no {name}: leave out operationName.")
            }
            Some(name) => {
                let meant = did_you_mean(name, known.iter().copied());
                format!("The document has no operation {name}, but {}.{meant}", known.join(", "))
            }
            None => {
                format!("The document has several operations: set operationName to {}.", known.join(" or "))
            }
        };
        ApiError::new(Code::OperationResolutionFailure, short(&message))
    })
}

/// Checks the limits that depend only on the operation's shape.
fn check_size(document: &ExecutableDocument, operation: &Operation, limits: &Limits) -> Result<(), ApiError> {
    let mut size = Size { directives: operation.directives.len(), ..Size::default() };
    size.add(&operation.selection_set);
    for fragment in document.fragments.values() {
        size.directives += fragment.directives.len();
        size.add(&fragment.selection_set);
    }
    let depth = Depth { document, fragments: BTreeMap::new() }.of(&operation.selection_set);
    let roots = operation.root_fields(document).count();
    let checks = [
        (depth, limits.depth_max, "levels of fields", "limits.depth_max"),
        (
            size.aliases,
            limits.aliases_max,
            "aliases",
            limits.setting_of_fields(limits.aliases_max, "limits.aliases_max"),
        ),
        (
            roots,
            limits.root_fields_max,
            "root fields",
            limits.setting_of_fields(limits.root_fields_max, "limits.root_fields_max"),
        ),
        (size.directives, limits.directives_max, "directives", "limits.directives_max"),
    ];
    match checks.into_iter().find(|(found, limit, ..)| found > limit) {
        Some((_, limit, what, setting)) => Err(too_many(what, limit, setting)),
        None => Ok(()),
    }
}

#[derive(Default)]
struct Size {
    aliases: usize,
    directives: usize,
}

impl Size {
    fn add(&mut self, set: &SelectionSet) {
        for selection in &set.selections {
            self.directives += selection.directives().len();
            match selection {
                Selection::Field(field) => {
                    self.aliases += usize::from(field.alias.is_some());
                    if let Some(below) = &field.selection_set {
                        self.add(below);
                    }
                }
                Selection::InlineFragment(fragment) => self.add(&fragment.selection_set),
                // Fragments are counted where they are defined.
                Selection::FragmentSpread(_) => {}
            }
        }
    }
}

/// Measures field depth, visiting each fragment once. Introspection has a limit of its own.
struct Depth<'d> {
    document: &'d ExecutableDocument,
    fragments: BTreeMap<&'d str, usize>,
}

impl<'d> Depth<'d> {
    fn of(&mut self, set: &'d SelectionSet) -> usize {
        set.selections.iter().map(|selection| self.of_selection(selection)).max().unwrap_or(0)
    }
    fn of_selection(&mut self, selection: &'d Selection) -> usize {
        match selection {
            Selection::Field(field) if field.name.starts_with("__") => 1,
            Selection::Field(field) => 1 + field.selection_set.as_ref().map_or(0, |below| self.of(below)),
            Selection::InlineFragment(fragment) => self.of(&fragment.selection_set),
            Selection::FragmentSpread(spread) => {
                let name = spread.fragment_name.as_str();
                if let Some(depth) = self.fragments.get(name) {
                    return *depth;
                }
                let document = self.document;
                let depth = document.fragments.get(name).map_or(0, |fragment| self.of(&fragment.selection_set));
                self.fragments.insert(name, depth);
                depth
            }
        }
    }
}

fn condition_variables(document: &ExecutableDocument, operation: &Operation) -> Vec<usize> {
    fn visit(set: &SelectionSet, names: &mut Vec<String>) {
        for selection in &set.selections {
            for name in ["skip", "include"] {
                let argument = selection.directives().get(name).and_then(|it| it.specified_argument_by_name("if"));
                if let Some(variable) = argument.and_then(|value| value.as_variable()) {
                    names.push(variable.to_string());
                }
            }
            match selection {
                Selection::Field(field) => {
                    if let Some(below) = &field.selection_set {
                        visit(below, names);
                    }
                }
                Selection::InlineFragment(fragment) => visit(&fragment.selection_set, names),
                Selection::FragmentSpread(_) => {}
            }
        }
    }
    let mut names = Vec::new();
    visit(&operation.selection_set, &mut names);
    document.fragments.values().for_each(|fragment| visit(&fragment.selection_set, &mut names));
    names.sort_unstable();
    names.dedup();
    let place = |name: String| operation.variables.iter().position(|variable| variable.name == name.as_str());
    names.into_iter().filter_map(place).collect()
}
