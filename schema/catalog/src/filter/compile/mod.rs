//! Compiles an input to a predicate: resolves names, coerces operands to their stored types, and locates errors.

mod having;
mod operators;
mod related;
mod spatial;

use super::Filter;
use super::predicate::{ListTest, Predicate, Quantifier, Relation, RelationKind};
use crate::catalog::{Catalog, Collection, Embedded, Field, FieldKind, Scalar};
use crate::{ApiError, Code, Input, PathItem};
use operators::Operand;
use vivarium_storage::{CollectionId, meter};

/// The maximum nesting depth, which bounds the stack.
const DEPTH_MAX: usize = 32;
/// The hint for a comparison with null.
const TEST_FOR_NULL: &str = ", or test for null with { isNull: true }";

/// The remedy for an empty condition in a read.
const MAKE_OPTIONAL: &str =
    "To ignore empty conditions, pass them in a GraphQL variable that is declared with @optional.";

/// The policy for empty conditions: `{}`, null or `[]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EmptyConditions {
    /// An error: in the filter of a write, a condition that is dropped by mistake would change too much.
    Refused,
    /// An error too, unless it is the whole filter of a read or comes from an `@optional` variable.
    Optional,
}

/// Where a predicate comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FilterOrigin {
    Client,
    /// An access rule. An id of another collection is an error, because under `ne` it would match every record.
    Rule,
    /// An access rule that is being validated: a claim fits every operand.
    RuleTemplate,
}

/// Compiles one predicate, and tracks the current input path.
pub(super) struct Compiler<'a> {
    catalog: &'a Catalog,
    empty: EmptyConditions,
    source: FilterOrigin,
    path: Vec<PathItem>,
    /// The input paths whose values came from variables.
    supplied: &'a [Vec<PathItem>],
    /// The input paths of `@optional` variables, with or without a value.
    optional: &'a [Vec<PathItem>],
    /// The length of the path of the innermost `where`.
    root_length: usize,
    /// Within an odd number of negations, where an empty match becomes a match of everything.
    negated: bool,
    relations: Vec<Relation>,
    depth: usize,
    regexes: usize,
    /// `some: {}` and `none: {}` test for existence, although other empty conditions are refused.
    pub(super) tests_existence: bool,
}

type Compiled<T> = Result<T, ApiError>;
/// A compiled condition; `None` if it is empty.
type Part = Compiled<Option<Predicate>>;
type Fields = [(String, Input)];

impl<'a> Compiler<'a> {
    pub(super) fn new(catalog: &'a Catalog, empty: EmptyConditions, path: &[PathItem]) -> Compiler<'a> {
        let (relations, path) = (Vec::new(), path.to_vec());
        Compiler {
            catalog,
            empty,
            source: FilterOrigin::Client,
            root_length: path.len(),
            path,
            supplied: &[],
            optional: &[],
            negated: false,
            relations,
            depth: 0,
            regexes: 0,
            tests_existence: false,
        }
    }

    pub(super) fn for_read(catalog: &'a Catalog, path: &[PathItem], optional: &'a [Vec<PathItem>]) -> Compiler<'a> {
        Compiler { optional, tests_existence: true, ..Compiler::new(catalog, EmptyConditions::Optional, path) }
    }

    pub(super) fn of(self, source: FilterOrigin) -> Compiler<'a> {
        Compiler { source, ..self }
    }

    /// Sets the paths whose values came from variables.
    pub(super) fn supplied(self, supplied: &'a [Vec<PathItem>]) -> Compiler<'a> {
        Compiler { supplied, ..self }
    }

    /// Compiles a filter with its own list of relations; `None` if it is empty.
    pub(super) fn filter(&mut self, collection: &Collection, input: &Input) -> Compiled<Option<Filter>> {
        let outer = std::mem::take(&mut self.relations);
        let root = self.predicate(&Owner::Collection(collection), input);
        let relations = std::mem::replace(&mut self.relations, outer);
        Ok(root?.map(|root| Filter { collection: collection.id, root, relations, requires: None }))
    }

    pub(super) fn embedded(&mut self, embedded: &Embedded, input: &Input) -> Part {
        self.predicate(&Owner::Embedded(embedded), input)
    }

    pub(super) fn into_relations(self) -> Vec<Relation> {
        self.relations
    }

    fn predicate(&mut self, owner: &Owner<'_>, input: &Input) -> Part {
        if self.depth == DEPTH_MAX {
            return Err(self.failure(format!("The filter is nested deeper than {DEPTH_MAX} levels.")));
        }
        self.depth += 1;
        let way_out = |name: &str| owner.instead_of_null(name);
        let parts = self.each_field_but(input, way_out, |compiler, name, value| compiler.member(owner, name, value));
        self.depth -= 1;
        Ok(all(parts?))
    }

    /// One field of a Where object.
    fn member(&mut self, owner: &Owner<'_>, name: &str, value: &Input) -> Part {
        match (name, owner) {
            ("and", _) => Ok(self.predicates(owner, value)?.map(Predicate::All)),
            ("or", _) => Ok(self.predicates(owner, value)?.map(Predicate::Any)),
            ("not", _) => {
                let inner = self.negating(true, |compiler| compiler.predicate(owner, value))?;
                Ok(inner.map(|inner| Predicate::Not(Box::new(inner))))
            }
            ("id", Owner::Collection(collection)) => self.id(collection.id, value),
            ("isNull", _) if owner.field(name).is_none() => match owner {
                Owner::Embedded(_) => Ok(Some(Predicate::Absent(self.boolean(value)?))),
                Owner::Collection(_) => {
                    let message = "isNull is only allowed directly under a relation: a record here is never null.";
                    Err(self.failure(message))
                }
            },
            _ => {
                let Some(field) = owner.field(name) else {
                    return Err(self.failure(format!("{} has no field \"{name}\".", owner.name())));
                };
                match owner {
                    _ if field.search.is_some() => self.searchable(field, value),
                    Owner::Collection(holder) if field.is_derived() => self.derived(holder, field, value),
                    Owner::Collection(holder) => self.field(Some(holder), field, value),
                    Owner::Embedded(_) => self.field(None, field, value),
                }
            }
        }
    }

    fn predicates(&mut self, owner: &Owner<'_>, input: &Input) -> Compiled<Option<Vec<Predicate>>> {
        self.each_element(input, |compiler, element| compiler.predicate(owner, element))
    }

    /// The non-empty conditions of a list, if there are any.
    fn each_element<T>(
        &mut self,
        input: &Input,
        mut each: impl FnMut(&mut Self, &Input) -> Compiled<Option<T>>,
    ) -> Compiled<Option<Vec<T>>> {
        let one = std::slice::from_ref(input);
        let list = if let Input::List(list) = input { list.as_slice() } else { one };
        let or = self.path.last() == Some(&PathItem::Name("or".to_owned()));
        if list.is_empty() && (or || !self.may_be_empty()) {
            return Err(self.failure("The list is empty: give at least one condition, or leave it out."));
        }
        let mut parts = Vec::with_capacity(list.len());
        for (at, element) in list.iter().enumerate() {
            let one = |compiler: &mut Self| match element {
                Input::Null if compiler.is_optional() => Ok(None),
                element => each(compiler, element),
            };
            parts.extend(self.within(PathItem::Index(at), one)?);
        }
        Ok(Some(parts).filter(|parts| !parts.is_empty()))
    }

    /// `holder` is the collection that has the field, if that may be a to-many relation.
    fn field(&mut self, holder: Option<&Collection>, field: &Field, input: &Input) -> Part {
        let id = field.id;
        match (&field.kind, field.list.is_some()) {
            (FieldKind::Scalar(Scalar::Json), false) => self.json(field, input),
            (FieldKind::Scalar(_), false) if field.is_spatial() => self.spatial(field, input),
            (FieldKind::Scalar(_) | FieldKind::Enum(_), false) => {
                Ok(self.test(&Operand::Field(field), input)?.map(|test| Predicate::Value { field: id, test }))
            }
            (FieldKind::Scalar(_) | FieldKind::Enum(_), true) => self.list(field, input),
            (FieldKind::Embedded(type_id), list) => {
                let catalog = self.catalog;
                let embedded = catalog.embedded(*type_id).expect("a catalog resolves its own types");
                if list { self.elements(field, embedded, input) } else { self.embedded_value(field, embedded, input) }
            }
            _ => {
                let (kind, target) = RelationKind::of(field).expect("the other fields are relations");
                match holder.filter(|_| field.is_to_many()) {
                    Some(holder) => self.many_related((holder, field), (kind, target), input),
                    None => self.one_related(&kind, target, input),
                }
            }
        }
    }

    /// Applies the policy for a condition without an operator.
    fn without_operator<T>(&self) -> Compiled<Option<T>> {
        match self.empty {
            EmptyConditions::Refused => {
                Err(self.failure("The filter has no operator: give one, or leave the filter out."))
            }
            EmptyConditions::Optional if self.is_optional() => Ok(None),
            EmptyConditions::Optional => Err(self.empty_in_read()),
        }
    }

    fn empty_in_read(&self) -> ApiError {
        let name = self.path.iter().rev().find_map(|item| match item {
            PathItem::Name(name) => Some(name.as_str()),
            PathItem::Index(_) => None,
        });
        let name = name.unwrap_or("where");
        self.failure(format!("The condition \"{name}\" is empty. Give it an operand, or remove it. {MAKE_OPTIONAL}"))
    }

    /// Whether the current input is in an `@optional` variable, or contains one, which may have left it empty.
    fn is_optional(&self) -> bool {
        meter::charge(self.optional.len() * self.path.len());
        self.optional.iter().any(|place| self.path.starts_with(place) || place.starts_with(&self.path))
    }

    /// Whether a member of the current input is an `@optional` variable.
    fn has_optional_member(&self, member: &str) -> bool {
        let is_member = |rest: &[PathItem]| matches!(rest, [PathItem::Name(name)] if name == member);
        self.optional.iter().any(|place| place.strip_prefix(self.path.as_slice()).is_some_and(is_member))
    }

    /// Whether `{}` or `[]` is valid here. A read may have no condition at all, also as a part of its outermost `and`.
    fn may_be_empty(&self) -> bool {
        let is_conjunct = |item: &PathItem| !matches!(item, PathItem::Name(name) if name != "and");
        let is_whole = self.path[self.root_length..].iter().all(is_conjunct);
        self.empty == EmptyConditions::Optional && (is_whole || self.is_optional())
    }

    fn embedded_value(&mut self, field: &Field, embedded: &Embedded, input: &Input) -> Part {
        let predicate = self.predicate(&Owner::Embedded(embedded), input)?;
        Ok(predicate.map(|predicate| Predicate::Embedded { field: field.id, predicate: Box::new(predicate) }))
    }

    fn elements(&mut self, field: &Field, embedded: &Embedded, input: &Input) -> Part {
        let id = field.id;
        let owner = Owner::Embedded(embedded);
        let parts = self.each_field(input, |compiler, name, value| {
            let quantifier = match name {
                "some" => Quantifier::Some,
                "every" => Quantifier::Every,
                "none" => Quantifier::None,
                "count" | "length" => return compiler.length(id, value),
                "isEmpty" => {
                    return Ok(Some(Predicate::List { field: id, test: ListTest::IsEmpty(compiler.boolean(value)?) }));
                }
                "isNull" => {
                    return Ok(Some(Predicate::List { field: id, test: ListTest::IsNull(compiler.boolean(value)?) }));
                }
                _ => return Err(compiler.unknown_operator(name)),
            };
            let none = quantifier == Quantifier::None;
            if compiler.is_test_of_existence(quantifier, value) {
                return Ok(Some(Predicate::List { field: id, test: ListTest::IsEmpty(none) }));
            }
            let predicate = compiler.negating(none, |compiler| compiler.predicate(&owner, value))?;
            Ok(predicate.map(|predicate| Predicate::Elements { field: id, quantifier, predicate: Box::new(predicate) }))
        })?;
        Ok(all(parts))
    }

    /// Whether it is `some: {}` or `none: {}`, and not a condition that an `@optional` variable has left empty.
    fn is_test_of_existence(&self, quantifier: Quantifier, condition: &Input) -> bool {
        let is_below = |place: &Vec<PathItem>| place.len() > self.path.len() && place.starts_with(&self.path);
        let is_empty = matches!(condition, Input::Object(fields) if fields.is_empty());
        self.tests_existence && quantifier != Quantifier::Every && is_empty && !self.optional.iter().any(is_below)
    }

    fn target(&self, target: CollectionId) -> &'a Collection {
        self.catalog.collection(target).expect("a catalog resolves its own relations")
    }

    /// Compiles `inner`, tracking whether it is negated.
    fn negating<T>(&mut self, negates: bool, inner: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.negated;
        self.negated = outer != negates;
        let result = inner(self);
        self.negated = outer;
        result
    }

    fn boolean(&self, input: &Input) -> Compiled<bool> {
        match input {
            Input::Bool(value) => Ok(*value),
            other => Err(self.failure(format!("Expected true or false, found {}.", kind(other)))),
        }
    }

    /// Compiles each operator of an object.
    fn each_field<T>(
        &mut self,
        input: &Input,
        each: impl FnMut(&mut Self, &str, &Input) -> Compiled<T>,
    ) -> Compiled<Vec<T>> {
        let instead = |name: &str| if matches!(name, "eq" | "ne") { TEST_FOR_NULL } else { "" };
        self.each_field_but(input, instead, each)
    }

    /// Compiles each field of an object. `instead` supplies the hint for a null.
    fn each_field_but<T>(
        &mut self,
        input: &Input,
        instead: impl Fn(&str) -> &'static str,
        mut each: impl FnMut(&mut Self, &str, &Input) -> Compiled<T>,
    ) -> Compiled<Vec<T>> {
        let Input::Object(fields) = input else { return Err(self.not_an_object(input)) };
        let fields: &Fields = fields;
        if fields.is_empty() && !self.may_be_empty() {
            if self.empty == EmptyConditions::Optional {
                return Err(self.empty_in_read());
            }
            let is_some = self.path.last() == Some(&PathItem::Name("some".to_owned()));
            return Err(self.failure(match self.source {
                FilterOrigin::Client if self.is_for_bulk_write() => {
                    "The filter is empty: give a condition. To match all records, write { id: { isNull: false } }."
                }
                FilterOrigin::Client => "The filter is empty: give a condition, or leave the filter out.",
                // Dropping the condition would grant more access.
                FilterOrigin::Rule | FilterOrigin::RuleTemplate if is_some => {
                    "The filter is empty: give a condition. For `some: {}`, write count: { gte: 1 }."
                }
                FilterOrigin::Rule | FilterOrigin::RuleTemplate => {
                    "The filter is empty: give a condition. For `none: {}`, write count: { eq: 0 }."
                }
            }));
        }
        let mut compiled = Vec::with_capacity(fields.len());
        for (name, value) in fields {
            let one = |compiler: &mut Self| match value {
                Input::Null if compiler.is_optional() => Ok(None),
                Input::Null => Err(compiler.null_condition(name, instead(name))),
                value => each(compiler, name, value).map(Some),
            };
            compiled.extend(self.within_name(name, one)?);
        }
        Ok(compiled)
    }

    fn null_condition(&self, name: &str, instead: &str) -> ApiError {
        let message = format!("\"{name}\" is null: leave it out{instead}.");
        match self.empty {
            EmptyConditions::Refused => self.failure(message),
            EmptyConditions::Optional => self.failure(format!("{message} {MAKE_OPTIONAL}")),
        }
    }

    /// Whether it is at the whole filter of a write of many records, which cannot be left out.
    fn is_for_bulk_write(&self) -> bool {
        let is_named = |item: &PathItem, wanted: &str| matches!(item, PathItem::Name(name) if name == wanted);
        match &self.path[..] {
            [only] => is_named(only, "where"),
            path => path.last().is_some_and(|last| is_named(last, "deleteMany")),
        }
    }

    fn within<T>(&mut self, item: PathItem, inner: impl FnOnce(&mut Self) -> Compiled<T>) -> Compiled<T> {
        self.path.push(item);
        let result = inner(self);
        self.path.pop();
        result
    }

    fn within_name<T>(&mut self, name: &str, inner: impl FnOnce(&mut Self) -> Compiled<T>) -> Compiled<T> {
        self.within(PathItem::Name(name.to_owned()), inner)
    }

    fn failure(&self, message: impl Into<String>) -> ApiError {
        let path = serde_json::to_value(&self.path).expect("names and numbers are JSON");
        ApiError::new(Code::BadUserInput, message).with("inputPath", path)
    }

    fn not_an_object(&self, found: &Input) -> ApiError {
        self.failure(format!("Expected an object, found {}.", kind(found)))
    }

    fn unknown_operator(&self, name: &str) -> ApiError {
        let cause = if name == "matches" { " It needs a field with @search." } else { "" };
        self.failure(format!("There is no operator \"{name}\" here.{cause}"))
    }
}

/// The type that a Where object filters.
enum Owner<'a> {
    Collection(&'a Collection),
    Embedded(&'a Embedded),
}

impl<'a> Owner<'a> {
    fn name(&self) -> &'a str {
        match self {
            Owner::Collection(collection) => &collection.name,
            Owner::Embedded(embedded) => &embedded.name,
        }
    }
    /// The hint for a null in place of a field's condition.
    fn instead_of_null(&self, name: &str) -> &'static str {
        match self.field(name) {
            Some(field) if field.is_to_many() => ", or ask for those that have none with { count: { eq: 0 } }",
            Some(_) => TEST_FOR_NULL,
            None => "",
        }
    }
    fn field(&self, name: &str) -> Option<&'a Field> {
        match self {
            Owner::Collection(collection) => collection.any_field_named(name),
            Owner::Embedded(embedded) => embedded.fields.iter().find(|field| field.name == name),
        }
    }
}

/// An object without one of its members.
fn without(object: &Input, member: &str) -> Input {
    let Input::Object(members) = object else { unreachable!("it has a member") };
    meter::keep(object.bytes());
    Input::Object(members.iter().filter(|(name, _)| name != member).cloned().collect())
}

/// The conjunction of the non-empty parts, if there are any.
fn all(parts: Vec<Option<Predicate>>) -> Option<Predicate> {
    let mut parts: Vec<Predicate> = parts.into_iter().flatten().collect();
    match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(Predicate::All(parts)),
    }
}

fn kind(input: &Input) -> &'static str {
    match input {
        Input::Coerced(coerced) => kind(&coerced.source),
        Input::Null => "null",
        Input::Bool(_) => "a Boolean",
        Input::Int(_) | Input::Number(_) => "a number",
        Input::String(_) => "a String",
        Input::Enum(_) => "an enum value",
        Input::List(_) => "a list",
        Input::Object(_) => "an object",
    }
}
