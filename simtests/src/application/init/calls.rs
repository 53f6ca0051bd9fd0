//! Writes the steps that call a function or an action.
//!
//! A schema does not say what arguments mean. One that is named after a collection or a key is taken to find a record,
//! so a function gets one step with values that exist, and one with new values.

use super::shape::free_name;
use super::writer::{Draft, Writer, exporting_list};
use crate::application::file::{Api, Caller, ME};
use apollo_compiler::ast::{FieldDefinition, InputValueDefinition};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, FieldKind, RootFunction, Scalar, capitalize};

/// The call of one function.
struct Call<'a> {
    catalog: &'a Catalog,
    function: &'a RootFunction,
    api: &'a Api,
    names: BTreeSet<String>,
    variables: Vec<Variable<'a>>,
}

struct Variable<'a> {
    name: String,
    argument: &'a InputValueDefinition,
    /// The collection in which the argument, as its `id` or as a key, seems to find a record.
    finds: Option<&'a Collection>,
}

/// The steps of a function, each with its caller. `callers` begins with the admin.
pub(super) fn steps<'a>(
    catalog: &'a Catalog,
    function: &'a RootFunction,
    callers: &'a [(Api, Caller)],
) -> Vec<(Draft, &'a Caller)> {
    let has_role = |(_, caller): &&(Api, Caller)| function.rule.roles.iter().any(|role| role == caller.role());
    let own = callers.iter().rfind(has_role).unwrap_or(&callers[0]);
    let (api, caller) = own;
    let root = if function.is_mutation { "Mutation" } else { "Query" };
    let Ok(field) = api.0.type_field(root, &function.field.name) else { return Vec::new() };
    let mut call = Call { catalog, function, api, names: BTreeSet::from([ME.to_owned()]), variables: Vec::new() };
    let body = call.body(field);
    let draft = Draft {
        kind: if function.is_mutation { "mutation" } else { "query" },
        name: capitalize(&function.field.name),
        variables: call.variables.iter().map(Variable::declaration).collect(),
        body,
        preparation: None,
    };
    // An admin looks for the records that the function's own role cannot list.
    let found = [own, &callers[0]].into_iter().find_map(|(api, caller)| Some((call.lookup(api, caller)?, caller)));
    let Some((lookup, finder)) = found else { return vec![(draft, caller)] };
    let with_new_values = Draft {
        name: format!("{}WithNewValues", draft.name),
        variables: call.variables.iter().map(Variable::new_declaration).collect(),
        ..draft.clone()
    };
    vec![(Draft { preparation: Some(Box::new(lookup)), ..draft }, finder), (with_new_values, caller)]
}

impl<'a> Call<'a> {
    /// The field with its required arguments.
    fn body(&mut self, field: &'a FieldDefinition) -> String {
        let required = field.arguments.iter().filter(|argument| argument.is_required());
        let arguments = Vec::from_iter(required.map(|argument| self.argument(argument)));
        let arguments = if arguments.is_empty() { String::new() } else { format!("({})", arguments.join(", ")) };
        let result = field.ty.inner_named_type();
        let selection = if self.api.0.type_field(result, "id").is_ok() {
            " { id }"
        } else if self.api.0.types.get(result).is_some_and(|result| !result.is_leaf()) {
            " { __typename }"
        } else {
            ""
        };
        format!("{}{arguments}{selection}", field.name)
    }

    /// An input object is written out, because its members may find records too.
    fn argument(&mut self, argument: &'a InputValueDefinition) -> String {
        let api = self.api;
        let Some(input) = api.0.get_input_object(argument.ty.inner_named_type()) else { return self.declare(argument) };
        let required = input.fields.values().filter(|member| member.is_required());
        let object = format!("{{ {} }}", Vec::from_iter(required.map(|member| self.declare(member))).join(", "));
        format!("{}: {}", argument.name, if argument.ty.is_list() { format!("[{object}]") } else { object })
    }

    /// Returns the argument or the member with its variable.
    fn declare(&mut self, argument: &'a InputValueDefinition) -> String {
        let name = free_name(&argument.name, &mut self.names);
        let text = format!("{}: ${name}", argument.name);
        self.variables.push(Variable { name, argument, finds: self.collection_of(argument) });
        text
    }

    /// That of the function's result comes first.
    fn collection_of(&self, argument: &InputValueDefinition) -> Option<&'a Collection> {
        let catalog = self.catalog;
        let name = argument.name.as_str();
        let of = argument.ty.inner_named_type().as_str();
        let result = self.function.field.relation().and_then(|(target, _)| catalog.collection(target));
        let mut all = result.into_iter().chain(&catalog.collections);
        if of == "ID" && name == "id" {
            return result.or_else(|| all.find(|each| self.function.field.name.ends_with(&each.name)));
        }
        if of == "ID" {
            let stem = name.trim_end_matches("Ids").trim_end_matches("Id");
            return all.find(|each| each.singular == stem || each.plural == stem);
        }
        let fits = |scalar: Scalar| scalar.name() == of || scalar == Scalar::Email && of == "String";
        all.find(|each| {
            let field = each.fields.iter().find(|field| field.name == name);
            let field = field.filter(|field| matches!(field.kind, FieldKind::Scalar(scalar) if fits(scalar)));
            field.is_some_and(|field| each.keys().any(|key| matches!(&key.elements[..], [it] if it.path == [field.id])))
        })
    }

    /// The query that exports values for the arguments that find records, if there are any and the caller can list all.
    fn lookup(&self, api: &Api, caller: &Caller) -> Option<Draft> {
        let mut lists = Vec::new();
        for variable in &self.variables {
            let Variable { name, argument, finds: Some(collection) } = variable else { continue };
            let field = if variable.is_id() { "id" } else { argument.name.as_str() };
            if !Writer::new(self.catalog, collection, caller, api).can_list(field) {
                return None;
            }
            lists.push(exporting_list(collection, field, name));
        }
        let name = format!("Prepare{}", capitalize(&self.function.field.name));
        (!lists.is_empty()).then(|| Draft { kind: "query", name, body: lists.join("\n  "), ..Draft::default() })
    }
}

impl Variable<'_> {
    fn declaration(&self) -> String {
        format!("${}: {}", self.name, self.argument.ty)
    }

    /// A key gets a value that no record has. An id is that of any record.
    fn new_declaration(&self) -> String {
        let is_key = self.finds.is_some() && !self.is_id();
        let is_unique = is_key && !self.argument.ty.is_list() && self.argument.ty.inner_named_type() != "Boolean";
        self.declaration() + if is_unique { " @draw(unique: true)" } else { "" }
    }

    fn is_id(&self) -> bool {
        self.argument.ty.inner_named_type() == "ID"
    }
}
