//! The shape of an operation's answer, with fragments expanded, and what is read from an answer by it.

use super::caller::Api;
use super::definitions::{Definitions, Located};
use super::directive::Use;
use super::operation::{Argument, Operation};
use super::source::{Error, Position, Source, range};
use super::{ME, Variables};
use apollo_compiler::ast::{DirectiveList, Field, FieldDefinition, OperationDefinition, Selection};
use apollo_compiler::{Node, Schema};
use serde_json::Value as Json;
use vivarium_schema::OperationKind;
use vivarium_schema::plan::Limits;

/// The most selections of an operation with its fragments expanded, which can be exponentially many.
const SELECTIONS_MAX: usize = 20_000;
/// The deepest nesting of fields and fragments together. It guards the stack.
const DEPTH_MAX: usize = 128;

/// A field of an answer.
#[derive(Clone, Debug)]
pub(crate) struct Selected {
    /// Its alias, or its name.
    pub(crate) key: String,
    /// The type that has the field.
    pub(crate) owner: String,
    pub(crate) field: String,
    /// Its type, without list and `!`.
    pub(crate) of: String,
    pub(crate) is_list: bool,
    /// The size of its page, if it has one.
    page: Option<(usize, Position)>,
    pub(crate) arguments: Vec<Argument>,
    pub(crate) below: Vec<Selected>,
}

/// `@export`.
#[derive(Clone, Debug)]
pub struct Export {
    /// The name of the value.
    pub name: String,
    /// The keys that lead to it in an answer.
    pub path: Vec<String>,
    pub(super) position: Position,
    pub(super) of: String,
    /// The path ends at a list, or passes through one.
    pub(super) is_list: bool,
}

/// Collects the fields, exports and arguments of a valid operation.
pub(super) struct Selector<'a> {
    definitions: &'a Definitions<'a>,
    operation: &'a Located<'a, OperationDefinition>,
    api: &'a Schema,
    /// The keys of the enclosing fields, and whether each is a list.
    path: Vec<(String, bool)>,
    count: usize,
    depth: usize,
    pub(super) exports: Vec<Export>,
    pub(super) arguments: Vec<Argument>,
}

impl Operation {
    /// Adds the exports of an answer to the flow's values. False if one is null, which ends the flow.
    pub fn export(&self, data: &Json, scope: &mut Variables) -> bool {
        scope.extend(self.exports.iter().map(|export| (export.name.clone(), export.read(data))));
        self.exports.iter().all(|export| !scope[&export.name].is_null())
    }

    /// The error for a page that is full, so that an invariant may not have seen all records.
    pub fn full_page(&self, data: &Json) -> Option<Error> {
        full_page(&self.selected, data)
    }

    /// Whether an answer shows no data: it has only nulls, empty lists and aggregates that are zero.
    pub fn is_empty(&self, data: &Json) -> bool {
        is_empty(&self.selected, data)
    }

    /// Whether it is a mutation that `api` has, but selects what that API lacks. Its refusal says nothing about the write.
    pub(super) fn has_closed_payload(&self, api: &Api) -> bool {
        fn has(api: &Api, field: &Selected) -> bool {
            api.0.type_field(&field.owner, &field.field).is_ok()
        }
        fn lacks_any(api: &Api, fields: &[Selected]) -> bool {
            fields.iter().any(|field| !has(api, field) || lacks_any(api, &field.below))
        }
        self.kind == OperationKind::Mutation && self.selected.iter().any(|it| has(api, it) && lacks_any(api, &it.below))
    }

    /// The error for an export where no step can follow.
    pub(super) fn refuse_exports(&self) -> Result<(), Error> {
        let what = if self.kind == OperationKind::Subscription { "in a subscription" } else { "outside of flows" };
        let message = format!("@export keeps a value for the later steps of a flow, so it has no use {what}.");
        self.exports.first().map_or(Ok(()), |export| Err(Error::new(&export.position, message)))
    }
}

impl Export {
    /// Whether it names a record, and is no value that a later step computes with.
    pub fn is_id(&self) -> bool {
        self.of == "ID"
    }

    /// Its value in an answer. Through lists, that is the list of all values that are not null.
    pub fn read(&self, data: &Json) -> Json {
        let mut found = Vec::new();
        if self.is_list {
            collect(data, &self.path, &mut found);
            return found.into_iter().cloned().collect();
        }
        self.path.iter().fold(data, |value, key| &value[key]).clone()
    }
}

/// The values at a path that are not null, through all lists.
pub(super) fn collect<'a>(value: &'a Json, path: &[String], found: &mut Vec<&'a Json>) {
    match (value, path) {
        (Json::Null, _) => {}
        (Json::Array(items), _) => items.iter().for_each(|item| collect(item, path, found)),
        (_, [key, rest @ ..]) => collect(&value[key], rest, found),
        (_, []) => found.push(value),
    }
}

fn full_page(selected: &[Selected], parent: &Json) -> Option<Error> {
    if let Json::Array(items) = parent {
        return items.iter().find_map(|item| full_page(selected, item));
    }
    selected.iter().find_map(|each| {
        let value = &parent[&each.key];
        let lists = each.below.iter().filter(|below| below.field == "nodes" || below.field == "edges");
        let length =
            lists.map(|below| &value[&below.key]).chain([value]).filter_map(Json::as_array).map(Vec::len).max();
        let Some((size, position)) = each.page.as_ref().filter(|(size, _)| length >= Some(*size)) else {
            return full_page(&each.below, value);
        };
        let advice = if *size < Limits::default().page_max { "raise `first`" } else { "use `aggregate` or `where`" };
        let message =
            format!("The page of {} is full at {size}, so the invariant may miss records: {advice}.", each.key);
        Some(Error::new(position, message))
    })
}

/// Whether a list without a size certainly has all its items: nothing pages or ranks it.
fn is_whole(list: &Field) -> bool {
    let may_rank = list.arguments.iter().any(|argument| argument.name == "search" || argument.name == "orderBy");
    let may_page = |selection: &Selection| match selection {
        Selection::Field(field) => field.name == "pageInfo" || field.name == "hasMore",
        Selection::FragmentSpread(_) | Selection::InlineFragment(_) => true,
    };
    !may_rank && !list.selection_set.iter().flatten().any(may_page)
}

fn is_empty(selected: &[Selected], parent: &Json) -> bool {
    selected.iter().filter(|each| each.field != "__typename" && each.of != "PageInfo").all(|each| {
        let is_count = each.owner.ends_with("Aggregate") || each.field == "totalCount";
        match &parent[&each.key] {
            Json::Null => true,
            Json::Array(items) => items.iter().all(Json::is_null),
            value if !each.below.is_empty() => is_empty(&each.below, value),
            value => is_count && value.to_string().trim_matches('"').parse::<f64>() == Ok(0.0),
        }
    })
}

impl<'a> Selector<'a> {
    pub(super) fn new(
        definitions: &'a Definitions<'a>,
        operation: &'a Located<'a, OperationDefinition>,
        api: &'a Schema,
    ) -> Selector<'a> {
        let (path, exports, arguments) = Default::default();
        Selector { definitions, operation, api, path, count: 0, depth: 0, exports, arguments }
    }

    pub(super) fn operation(&mut self) -> Result<Vec<Selected>, Error> {
        let Located { source, node } = self.operation;
        let root = self.api.root_operation(node.operation_type).expect("a valid operation has a root type");
        let mut selected = Vec::new();
        self.select(source, root, &node.selection_set, &mut selected)?;
        self.directives(&node.directives);
        Ok(selected)
    }

    fn select(
        &mut self,
        source: &Source,
        owner: &str,
        set: &[Selection],
        into: &mut Vec<Selected>,
    ) -> Result<(), Error> {
        self.count += set.len();
        self.depth += 1;
        if self.count > SELECTIONS_MAX || self.depth > DEPTH_MAX {
            let limits = format!("{SELECTIONS_MAX} selections or {DEPTH_MAX} levels");
            return Err(self.operation.error(format!("With its fragments, the operation has more than {limits}.")));
        }
        for selection in set {
            match selection {
                Selection::Field(field) => self.field(source, owner, field, into)?,
                Selection::InlineFragment(fragment) => {
                    let owner = fragment.type_condition.as_ref().map_or(owner, |name| name.as_str());
                    self.select(source, owner, &fragment.selection_set, into)?;
                }
                Selection::FragmentSpread(spread) => {
                    let definitions = self.definitions;
                    let Located { source, node } = &definitions.fragments[spread.fragment_name.as_str()];
                    self.select(source, &node.type_condition, &node.selection_set, into)?;
                }
            }
        }
        self.depth -= 1;
        Ok(())
    }

    fn field(
        &mut self,
        source: &Source,
        owner: &str,
        field: &Node<Field>,
        into: &mut Vec<Selected>,
    ) -> Result<(), Error> {
        let api = self.api;
        let Ok(definition) = api.type_field(owner, &field.name) else { unreachable!("a valid field is defined") };
        let (key, of) = (field.response_name().as_str(), definition.ty.inner_named_type().as_str());
        let arguments = Argument::all(&field.name, &field.arguments, &definition.arguments);
        self.arguments.extend(arguments.iter().cloned());
        let at = into.iter().position(|each| each.key == key).unwrap_or(into.len());
        if at == into.len() {
            into.push(Selected {
                key: key.to_owned(),
                owner: owner.to_owned(),
                field: field.name.to_string(),
                of: of.to_owned(),
                is_list: definition.ty.is_list(),
                page: self.page(field, definition).map(|size| (size, source.position(range(field.location()).start))),
                arguments,
                below: Vec::new(),
            });
        }
        self.path.push((key.to_owned(), definition.ty.is_list()));
        if let Some(export) = Use::find(source, &field.directives, "export") {
            self.export(export, field, of)?;
        }
        self.select(source, of, field.selection_set.as_deref().unwrap_or_default(), &mut into[at].below)?;
        self.path.pop();
        Ok(())
    }

    fn export(&mut self, export: Use<'_>, field: &Field, of: &str) -> Result<(), Error> {
        let name = export.text("as").expect("the argument is required");
        let path: Vec<String> = self.path.iter().map(|(key, _)| key.clone()).collect();
        let refuse = |message: String| Err(export.error("as", message));
        if field.selection_set.is_some() {
            return refuse(format!("{} is an object: export one of its fields.", field.name));
        }
        if !apollo_compiler::Name::is_valid_syntax(name) || name == ME {
            return refuse(format!("\"{name}\" cannot name a value: use letters and digits, without $, and not {ME}."));
        }
        match self.exports.iter().find(|other| other.name == name) {
            Some(other) if other.path == path => {}
            Some(other) => return refuse(format!("\"{name}\" is already the name of {}.", other.path.join("."))),
            None => {
                let is_list = self.path.iter().any(|(_, is_list)| *is_list);
                let position = export.source.position(range(export.node.location()).start);
                self.exports.push(Export { name: name.to_owned(), path, position, of: of.to_owned(), is_list });
            }
        }
        Ok(())
    }

    fn page(&self, field: &Field, definition: &FieldDefinition) -> Option<usize> {
        let default = definition.argument_by_name("first")?.default_value.as_ref();
        let given = field.arguments.iter().find(|each| each.name == "first" || each.name == "last");
        if given.is_none() && is_whole(field) {
            return None;
        }
        let given = given.and_then(|given| match given.value.as_variable() {
            Some(name) => self.operation.node.variables.iter().find(|each| each.name == *name)?.default_value.as_ref(),
            None => Some(&given.value),
        });
        let size = given.or(default).and_then(|size| usize::try_from(size.to_i32()?).ok());
        Some(size.unwrap_or(Limits::PAGE_DEFAULT))
    }

    fn directives(&mut self, list: &DirectiveList) {
        for directive in list.iter() {
            if let Some(definition) = self.api.directive_definitions.get(&directive.name) {
                let name = format!("@{}", directive.name);
                self.arguments.extend(Argument::all(&name, &directive.arguments, &definition.arguments));
            }
        }
    }
}
