//! One operation as it is sent: its own text and that of its fragments, without our directives.
//!
//! The server's own validation checks that text, so a file gets the errors that a request would.

use super::answer::{Export, Selected, Selector};
use super::caller::{Api, Caller};
use super::definitions::{Definitions, Located};
use super::directive;
use super::source::{Error, Errors, Excerpt, Position, Source, range};
use super::variable::{Variable, template};
use super::{BYTES_MAX, Variables};
use apollo_compiler::ast::{
    self, DirectiveList, DirectiveLocation, OperationDefinition, OperationType, Selection, Value,
};
use apollo_compiler::{Node, Schema};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use vivarium_schema::plan::{self, Limits};
use vivarium_schema::{OperationKind, did_you_mean};

/// In [`Argument::value`], a variable is an object with only this key, which no name can be.
pub(crate) const VARIABLE_MARK: &str = "$";

/// The arguments whose values replace what is stored.
const REPLACING: [&str; 3] = ["data", "update", "value"];

/// A valid operation.
#[derive(Clone, Debug)]
pub struct Operation {
    /// Unique in the workload. An operation without one is called by its file and line.
    pub name: String,
    /// Query, mutation or subscription.
    pub kind: OperationKind,
    /// The document to send.
    pub text: String,
    /// Where it begins.
    pub position: Position,
    /// Who sends it.
    pub caller: Caller,
    /// If its caller has a JWT: the claims that `as` names, by their paths. The others are drawn.
    pub claims: Option<Variables>,
    /// In the order of their declarations.
    pub variables: Vec<Variable>,
    /// In the order of their fields.
    pub exports: Vec<Export>,
    /// It has `@idempotent`, whose key takes precedence over that of a request.
    pub has_key: bool,
    /// It must not be refused, so its values are neither edges nor taken.
    pub(crate) is_setup: bool,
    pub(crate) api: Arc<Api>,
    pub(crate) selected: Vec<Selected>,
    /// Those of its fields, then those of its directives.
    pub(crate) arguments: Vec<Argument>,
}

/// An argument of a field or of a directive of the server.
#[derive(Clone, Debug)]
pub(crate) struct Argument {
    /// The field, or the directive with its `@`.
    pub(crate) parent: String,
    pub(crate) name: String,
    /// Its type, without list and `!`.
    pub(crate) of: String,
    pub(crate) value: Json,
}

/// Walks over the definitions that one operation needs.
struct Cutter<'a> {
    definitions: &'a Definitions<'a>,
    api: &'a Schema,
    fragments: Vec<&'a str>,
    used: BTreeSet<String>,
    /// What to cut from the current definition.
    cuts: Vec<Range<usize>>,
    errors: Vec<Error>,
}

impl Operation {
    /// Validates an operation. Its variables are left to the flow; also returns the names of those that are sent.
    pub(super) fn compile<'a>(
        definitions: &'a Definitions<'a>,
        located: &'a Located<'a, OperationDefinition>,
        caller: &Caller,
        api: &Arc<Api>,
    ) -> Result<(Operation, BTreeSet<String>), Errors> {
        if api.0.root_operation(located.node.operation_type).is_none() {
            let kind = located.node.operation_type.name();
            return Err(located.error(format!("The schema allows \"{caller}\" no {kind} at all.")).into());
        }
        let (fragments, used, cuts, errors) = Default::default();
        let mut cutter = Cutter { definitions, api: &api.0, fragments, used, cuts, errors };
        let excerpt = cutter.excerpt(located);
        Errors::check(cutter.errors)?;
        let node = &located.node;
        let kind = match node.operation_type {
            OperationType::Query => OperationKind::Query,
            OperationType::Mutation => OperationKind::Mutation,
            OperationType::Subscription => OperationKind::Subscription,
        };
        let role = if *caller == Caller::Admin { String::new() } else { format!(" (In the API of \"{caller}\".)") };
        plan::validate(&api.0, &limits(caller, kind), &excerpt.text).map_err(|errors| {
            let error = |error: vivarium_schema::ApiError| {
                let at = error.locations.first().map(|at| excerpt.position(*at, char::len_utf16));
                Error::new(&at.unwrap_or_else(|| located.position()), error.message + &role)
            };
            Errors(errors.into_iter().map(error).collect())
        })?;
        let mut selector = Selector::new(definitions, located, &api.0);
        let selected = selector.operation()?;
        let operation = Operation {
            name: located.name(),
            kind,
            text: excerpt.text,
            position: located.position(),
            caller: caller.clone(),
            claims: None,
            variables: Vec::new(),
            exports: selector.exports,
            has_key: node.directives.has("idempotent"),
            is_setup: node.directives.has("setup"),
            api: api.clone(),
            selected,
            arguments: selector.arguments,
        };
        Ok((operation, cutter.used))
    }

    /// The names of the variables that it stores.
    pub fn stored_variables(&self) -> impl Iterator<Item = &str> {
        let replacing = self.arguments.iter().filter(|argument| REPLACING.contains(&argument.name.as_str()));
        replacing.flat_map(Argument::variables)
    }

    /// The text of a query whose root fields with these names are skipped. Its variables and fragments stay in use.
    pub fn skipping(&self, names: &[&str]) -> String {
        fn find(set: &[Selection], names: &[&str], found: &mut Vec<Range<usize>>) {
            for selection in set {
                match selection {
                    Selection::Field(field) if names.contains(&field.name.as_str()) => {
                        found.push(range(field.location()));
                    }
                    Selection::InlineFragment(fragment) => find(&fragment.selection_set, names, found),
                    _ => {}
                }
            }
        }
        let (mut text, mut found) = (self.text.clone(), Vec::new());
        let document = ast::Document::parser().parse_ast(self.text.as_str(), "query").ok();
        for definition in document.iter().flat_map(|document| &document.definitions) {
            match definition {
                ast::Definition::OperationDefinition(query) => find(&query.selection_set, names, &mut found),
                ast::Definition::FragmentDefinition(fragment) if fragment.type_condition == "Query" => {
                    find(&fragment.selection_set, names, &mut found);
                }
                _ => {}
            }
        }
        for field in found.into_iter().rev() {
            text.insert_str(field.end, "\n}");
            text.insert_str(field.start, "... @skip(if: true) { ");
        }
        text
    }
}

#[cfg(madsim)]
impl Operation {
    /// Each argument `where`, with the place of its value in the text, in the order of those places.
    pub(crate) fn filters(&self) -> Vec<(&Argument, Range<usize>)> {
        let document = ast::Document::parser().parse_ast(self.text.as_str(), "query").ok();
        let mut filters = Vec::new();
        for definition in document.iter().flat_map(|document| &document.definitions) {
            match definition {
                ast::Definition::OperationDefinition(it) => self.find_filters(&it.selection_set, &mut filters),
                ast::Definition::FragmentDefinition(it) => self.find_filters(&it.selection_set, &mut filters),
                _ => {}
            }
        }
        filters
    }

    fn find_filters<'o>(&'o self, set: &[Selection], filters: &mut Vec<(&'o Argument, Range<usize>)>) {
        for selection in set {
            match selection {
                Selection::Field(field) => {
                    if let Some(given) = field.arguments.iter().find(|given| given.name == "where") {
                        let value = template(&given.value);
                        let is_given = |it: &&Argument| it.parent == field.name.as_str() && it.value == value;
                        filters
                            .extend(self.arguments.iter().find(is_given).map(|it| (it, range(given.value.location()))));
                    }
                    self.find_filters(field.selection_set.as_deref().unwrap_or_default(), filters);
                }
                Selection::InlineFragment(fragment) => self.find_filters(&fragment.selection_set, filters),
                Selection::FragmentSpread(_) => {}
            }
        }
    }
}

impl Argument {
    /// Its value, with the values of its variables.
    pub(crate) fn with_values(&self, scope: &Variables) -> Json {
        fn fill(template: &Json, scope: &Variables) -> Json {
            match template {
                Json::Array(items) => items.iter().map(|item| fill(item, scope)).collect(),
                Json::Object(members) => match members.get(VARIABLE_MARK).and_then(Json::as_str) {
                    Some(name) => scope.get(name).cloned().unwrap_or_default(),
                    None => members.iter().map(|(name, member)| (name.clone(), fill(member, scope))).collect(),
                },
                other => other.clone(),
            }
        }
        fill(&self.value, scope)
    }

    /// The names of the variables in its value.
    pub(super) fn variables(&self) -> Vec<&str> {
        Argument::variables_in(&self.value)
    }

    /// The names of the variables in such a value.
    pub(super) fn variables_in(value: &Json) -> Vec<&str> {
        match value {
            Json::Array(items) => items.iter().flat_map(Argument::variables_in).collect(),
            Json::Object(members) => match members.get(VARIABLE_MARK) {
                Some(name) => Vec::from_iter(name.as_str()),
                None => members.values().flat_map(Argument::variables_in).collect(),
            },
            _ => Vec::new(),
        }
    }

    /// The arguments of a valid field or directive.
    pub(super) fn all(
        parent: &str,
        given: &[Node<ast::Argument>],
        defined: &[Node<ast::InputValueDefinition>],
    ) -> Vec<Argument> {
        let argument = |given: &Node<ast::Argument>| {
            let of = defined.iter().find(|each| each.name == given.name)?.ty.inner_named_type().to_string();
            Some(Argument {
                parent: parent.to_owned(),
                name: given.name.to_string(),
                of,
                value: template(&given.value),
            })
        };
        given.iter().filter_map(argument).collect()
    }
}

/// The default limits. An admin's mutation may have many more fields.
fn limits(caller: &Caller, kind: OperationKind) -> Limits {
    let limits = Limits::default();
    let writes_max = limits.admin_writes_max;
    match (caller, kind) {
        (Caller::Admin, OperationKind::Mutation) => {
            Limits { aliases_max: writes_max, root_fields_max: writes_max, tokens_max: BYTES_MAX, ..limits }
        }
        _ => limits,
    }
}

impl<'a> Cutter<'a> {
    fn excerpt(&mut self, operation: &'a Located<'a, OperationDefinition>) -> Excerpt<'a> {
        let (source, node) = (operation.source, &operation.node);
        self.directives(source, &node.directives, node.operation_type.into());
        for variable in &node.variables {
            self.directives(source, &variable.directives, DirectiveLocation::VariableDefinition);
        }
        self.selections(source, &node.selection_set);
        let mut cuts = std::mem::take(&mut self.cuts);
        let mut fragments = Vec::new();
        while let Some(name) = self.fragments.get(fragments.len()) {
            let fragment = &self.definitions.fragments[*name];
            self.directives(fragment.source, &fragment.node.directives, DirectiveLocation::FragmentDefinition);
            self.selections(fragment.source, &fragment.node.selection_set);
            fragments.push((fragment, std::mem::take(&mut self.cuts)));
        }
        cuts.extend(self.unsent(operation));
        let mut excerpt = Excerpt::default();
        excerpt.push(source, range(node.location()), cuts);
        for (fragment, cuts) in fragments {
            excerpt.push(fragment.source, range(fragment.node.location()), cuts);
        }
        excerpt
    }

    /// The declarations of variables that only expressions and later steps read. The server would refuse them.
    fn unsent(&self, operation: &Located<'_, OperationDefinition>) -> Vec<Range<usize>> {
        let (node, text) = (&operation.node, &operation.source.text);
        let with_comma =
            |cut: Range<usize>| cut.start..text.len() - text[cut.end..].trim_start_matches([',', ' ']).len();
        let is_annotated = |list: &DirectiveList| list.iter().any(|each| directive::is_ours(each));
        let unsent = node.variables.iter().filter(|variable| {
            !self.used.contains(variable.name.as_str())
                && (is_annotated(&variable.directives) || is_annotated(&node.directives))
        });
        let mut cuts: Vec<_> = unsent.map(|variable| with_comma(range(variable.location()))).collect();
        if let (Some(first), Some(last), true) = (cuts.first(), cuts.last(), cuts.len() == node.variables.len()) {
            // A parenthesis in a comment does not count.
            let is_code = |at: &usize| !text[..*at].rsplit(['\n', '\r']).next().unwrap_or_default().contains('#');
            let open = text[..first.start].rmatch_indices('(').map(|(at, _)| at).find(is_code);
            let mut closing = text[last.end..].match_indices(')').map(|(at, _)| at);
            let close =
                closing.find(|at| !text[last.end..][..*at].rsplit('\n').next().unwrap_or_default().contains('#'));
            let list = open.zip(close).map(|(open, close)| open..last.end + close + 1);
            cuts.extend(list);
        }
        cuts
    }

    fn selections(&mut self, source: &Source, selections: &'a [Selection]) {
        for selection in selections {
            match selection {
                Selection::Field(field) => {
                    field.arguments.iter().for_each(|argument| self.value(&argument.value));
                    self.directives(source, &field.directives, DirectiveLocation::Field);
                    self.selections(source, field.selection_set.as_deref().unwrap_or_default());
                }
                Selection::InlineFragment(fragment) => {
                    self.directives(source, &fragment.directives, DirectiveLocation::InlineFragment);
                    self.selections(source, &fragment.selection_set);
                }
                Selection::FragmentSpread(spread) => {
                    self.directives(source, &spread.directives, DirectiveLocation::FragmentSpread);
                    let (name, known) = (spread.fragment_name.as_str(), &self.definitions.fragments);
                    if !known.contains_key(name) {
                        let meant = did_you_mean(name, known.keys().map(String::as_str));
                        let message = format!("None of the files has a fragment {name}.{meant}");
                        self.errors.push(source.error(spread.location(), message));
                    } else if !self.fragments.contains(&name) {
                        self.fragments.push(name);
                    }
                }
            }
        }
    }

    fn directives(&mut self, source: &Source, list: &'a DirectiveList, location: DirectiveLocation) {
        self.errors.extend(directive::check(source, list, location));
        for each in list.iter() {
            if directive::is_ours(each) {
                self.cuts.push(range(each.location()));
            } else {
                self.errors.extend(directive::unknown(source, each, self.api));
                each.arguments.iter().for_each(|argument| self.value(&argument.value));
            }
        }
    }

    fn value(&mut self, value: &'a Value) {
        match value {
            Value::Variable(name) => self.used.extend([name.to_string()]),
            Value::List(items) => items.iter().for_each(|item| self.value(item)),
            Value::Object(members) => members.iter().for_each(|(_, member)| self.value(member)),
            _ => {}
        }
    }
}
