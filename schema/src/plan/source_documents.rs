//! Validates the documents that the files of an app pass to `graphql`, with the fragments that they take from each
//! other. It also finds the operations of an app or a module that the server rejects whatever their variables are,
//! or when a variable is omitted, and notes what may fail once there is more data.
//!
//! The app's other documents may be for another API. They count only if they are valid, and only their variables can be errors.
//!
//! A fragment is found by its name. Where that does not tell which one is meant, it is left out, and causes no error.

use super::document::PreparedDocument;
use super::lines::Lines;
use super::literals::Rehearsal;
use super::variables::Variables;
use super::{Limits, normal_form, unset, unsized_list};
use crate::access::USER_ID;
use crate::api::{self, Problem, parse_document};
use crate::javascript::{Literal, documents, file_definitions, literals, possible_documents};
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
/// Replaces it for an update of the login, where a rule would let any session take the account over.
const PROTECTED_LOGIN: &str = ". Leave the login out, and change it with /auth/email (changeEmail in the client)";

/// The text of a file of an app.
#[derive(Clone, Copy)]
pub enum AppSource<'s> {
    /// JavaScript, TypeScript or a component.
    Script(&'s str),
    /// GraphQL.
    Graphql(&'s str),
}

/// Whether a document is known to be sent to this API.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    Ours,
    Unknown,
}

/// What the check of an app has found.
pub struct AppReport {
    /// How many documents it has checked.
    pub documents: usize,
    /// The errors of each source, in the order of the text.
    pub errors: Vec<Vec<SchemaError>>,
    /// The same for the lists without a size, which are valid.
    pub notes: Vec<Vec<SchemaError>>,
}

/// An operation of an app.
pub(super) struct SourceOperation {
    /// The index of its source.
    pub(super) source: usize,
    pub(super) line: u32,
    /// In its normal form.
    pub(super) text: String,
}

/// What the check of a valid operation has found.
#[derive(Default)]
struct Findings {
    /// False for a text that is no valid operation, and so was not checked.
    is_operation: bool,
    errors: Vec<Problem>,
    notes: Vec<Problem>,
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

impl SourceChecker<'_> {
    /// Checks the sources of an app. A document that is not valid GraphQL gives one error.
    pub fn app(self, sources: &[AppSource<'_>]) -> AppReport {
        let schema = LazyCell::new(|| api::compile(&api::generate(self.api)));
        let (all, ours) = find_documents(sources);

        let mut checked = ours;
        let mut errors = vec![Vec::new(); sources.len()];
        let mut notes = errors.clone();
        for at in 0..all.len() {
            let joined = Joined::at(at, &all, ours);
            let findings = if at < ours {
                joined.findings(self, &schema)
            } else {
                self.findings(&schema, &joined.text(), Destination::Unknown)
            };
            checked += usize::from(at >= ours && findings.is_operation);
            for problem in findings.errors {
                let (source, error) = joined.locate(problem);
                errors[source].push(error);
            }
            for problem in findings.notes {
                let message = problem.text.clone();
                let (source, place) = joined.locate(problem);
                notes[source].push(SchemaError { message, ..place });
            }
        }

        for found in errors.iter_mut().chain(&mut notes) {
            // Each document that has a fragment finds its error.
            found.sort_by_key(|error| (error.line, error.column));
            found.dedup();
        }
        AppReport { documents: checked, errors, notes }
    }

    /// The errors of the operations of a module that are valid GraphQL, but that the server rejects.
    pub fn module(self, module: &str) -> Vec<SchemaError> {
        let mut errors = Vec::new();
        for (literal, findings) in self.module_findings(module) {
            errors.extend(findings.errors.iter().map(|problem| problem.within(&literal, SchemaError::MODULE)));
        }
        errors
    }

    /// The lists without a size in the operations of a module.
    pub fn module_notes(self, module: &str) -> Vec<SchemaError> {
        let mut notes = Vec::new();
        for (literal, findings) in self.module_findings(module) {
            for problem in findings.notes {
                let place = problem.within(&literal, SchemaError::MODULE);
                notes.push(SchemaError { message: problem.text, ..place });
            }
        }
        notes
    }

    /// Why the server rejects an operation that is valid GraphQL.
    pub(super) fn first_error(self, schema: &Valid<Schema>, text: &str) -> Option<String> {
        self.findings(schema, text, Destination::Ours).errors.into_iter().next().map(|problem| problem.text)
    }

    fn module_findings(self, module: &str) -> Vec<(Literal<'_>, Findings)> {
        let schema = LazyCell::new(|| api::compile(&api::generate(self.api)));
        let mut all = Vec::new();
        for literal in literals(module).into_iter().filter(|literal| literal.is_operation) {
            let findings = self.findings(&schema, &literal.value, Destination::Ours);
            all.push((literal, findings));
        }
        all
    }

    /// What the server may reject of a valid operation. The variables of `@skip` and `@include` are tried all true, and all
    /// false.
    fn findings(self, schema: &Valid<Schema>, text: &str, destination: Destination) -> Findings {
        let SourceChecker { whole, api, limits } = self;
        let mut findings = Findings::default();
        let sent = text.replace(UNMASK, &" ".repeat(UNMASK.len()));
        let Ok(prepared) = &PreparedDocument::new(schema, limits, &sent, None) else { return findings };
        findings.is_operation = true;
        let is_ours = destination == Destination::Ours;

        // The planner needs the fields that a role's catalog hides.
        let rehearsal = (is_ours && !whole.is_restricted).then_some(Rehearsal {
            whole,
            catalog: api,
            schema,
            limits,
            prepared,
            text,
        });
        findings.errors.extend(rehearsal.and_then(|it| it.refused_literal()));

        let lines = Lines::of(text);
        let add = |problems: &mut Vec<Problem>, location: (u32, u32), message: String| {
            let offset =
                text.char_indices().map(|(at, _)| at).find(|at| lines.place(*at) == location).unwrap_or_default();
            if !problems.iter().any(|known| known.offset == offset && known.text == message) {
                problems.push(Problem { text: message, offset });
            }
        };
        let definitions = &prepared.operation.variables;
        for holds in [true, false] {
            let fewest = Variables::fewest(definitions, &Input::Bool(holds));
            let Ok(plan) = prepared.plan(schema, api, limits, &fewest) else { continue };
            for unset in unset::find(&plan, &fewest) {
                add(&mut findings.errors, unset.location, unset.problem(definitions));
            }

            let always = unsized_list::find(&plan, &Variables::all(definitions, &Input::Bool(holds)), limits);
            for list in unsized_list::find(&plan, &fewest, limits) {
                let is_always = always.iter().any(|each| each.slot == list.slot);
                if is_always && is_ours && api.is_strict {
                    add(
                        &mut findings.errors,
                        list.location,
                        list.strict_error().message.trim_end_matches('.').to_owned(),
                    );
                } else if is_always {
                    list.note().into_iter().for_each(|note| add(&mut findings.notes, list.location, note));
                } else {
                    add(&mut findings.notes, list.location, list.note_of_variable());
                }
            }
        }
        findings
    }
}

/// The operations of an app, whether or not they are valid.
pub(super) fn operations(sources: &[AppSource<'_>]) -> Vec<SourceOperation> {
    let (all, ours) = find_documents(sources);
    let mut operations = Vec::new();
    for (at, Document { source, literal, .. }) in all.iter().enumerate() {
        let found = normal_form::operations(&Joined::at(at, &all, ours).text());
        // A document that lends a fragment may have an operation too.
        for (offset, text) in found.into_iter().filter(|(offset, _)| *offset < literal.value.len()) {
            let line = Problem { text: String::new(), offset }.within(literal, "operation").line;
            operations.push(SourceOperation { source: *source, line, text });
        }
    }
    operations
}

/// All documents, and the number of those at the start that are passed to `graphql`.
fn find_documents<'s>(sources: &[AppSource<'s>]) -> (Vec<Document<'s>>, usize) {
    let mut all = Vec::new();
    let mut others = Vec::new();
    for (source, text) in sources.iter().enumerate() {
        let (ours, unknown) = match *text {
            AppSource::Script(text) => (documents(text), possible_documents(text)),
            AppSource::Graphql(text) => (Vec::new(), file_definitions(text)),
        };
        all.extend(ours.into_iter().map(|literal| Document::new(source, literal)));
        others.extend(unknown.into_iter().map(|literal| Document::new(source, literal)));
    }
    let ours = all.len();
    all.append(&mut others);
    (all, ours)
}

/// Whether a module has the text `$user.id` outside its operations. As the value of a variable, that is nobody's id.
pub fn passes_user_id_as_text(module: &str) -> bool {
    let in_operations: usize = literals(module).iter().map(|literal| literal.value.matches(USER_ID).count()).sum();
    module.matches(USER_ID).count() > in_operations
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
    fn at(at: usize, all: &'d [Document<'s>], ours: usize) -> Joined<'d, 's> {
        // A fragment for another API must not cause an error in one of our documents.
        let all = if at < ours { &all[..ours] } else { all };
        let mut joined = Joined { parts: vec![&all[at]], ambiguous: BTreeSet::new() };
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

    fn text(&self) -> String {
        Vec::from_iter(self.parts.iter().map(|part| part.literal.value.as_str())).join("\n")
    }

    fn findings(&self, checker: SourceChecker<'_>, schema: &Valid<Schema>) -> Findings {
        let text = self.text();
        let problems = parse_document(schema, &text).err().unwrap_or_default();
        let Some(mut invalid) = problems.into_iter().find(|problem| self.counts(problem)) else {
            return checker.findings(schema, &text, Destination::Ours);
        };
        let is_login = |(owner, field)| checker.whole.protected_login_at(owner, field).is_some();
        if checker.api.is_restricted && api::unknown_member(&invalid.text).is_some_and(is_login) {
            invalid.text.push_str(PROTECTED_LOGIN);
        } else if self.needs_rule(checker, &text) {
            invalid.text.push_str(MISSING_RULE);
        }
        Findings { errors: vec![invalid], ..Findings::default() }
    }

    /// The index of the source that has a problem, and the error there.
    fn locate(&self, mut problem: Problem) -> (usize, SchemaError) {
        for part in &self.parts {
            let length = part.literal.value.len();
            if problem.offset <= length {
                return (part.source, problem.within(&part.literal, "operation"));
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
