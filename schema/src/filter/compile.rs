//! Input to predicate: every name resolved, every operand given its stored type, every mistake located.

use super::comparison::{Operator, Test, TextOperator, folded, folded_text, sorted};
use super::json::JsonTest;
use super::predicate::{Condition, ListTest, Predicate, Quantifier, Relation, RelationKind};
use super::{Filter, json};
use crate::catalog::{Catalog, Collection, Embedded, Field, FieldKind, Scalar};
use crate::{Code, Failure, GlobalId, Input, PathItem, scalar};
use regex::RegexBuilder;
use vivarium_storage::{CollectionId, FieldId, Value};

/// Objects within objects. Deeper ones would cost stack for nothing that a person writes.
const DEPTH_MAX: usize = 32;
/// Bytes that a compiled regex may take: linear in its text unless repetitions are nested.
const REGEX_BYTES_MAX: usize = 1 << 20;
/// Characters of a regex.
const REGEX_LENGTH_MAX: usize = 1000;
/// Regexes of one filter: together they take no more than some megabytes.
const REGEXES_MAX: usize = 16;
/// What who compares with null is told.
const TEST_FOR_NULL: &str = ", or test for null with { isNull: true }";
/// Operands of one list.
const OPERANDS_MAX: usize = 10_000;

/// What is done with a condition that says nothing: an empty object, a null, a list of none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gaps {
    /// It is refused: where a filter says what is changed, one that is left out by mistake would change too much.
    Refused,
    /// It is as if it was not written: forms send what was not filled in.
    Ignored,
}

/// Compiles one predicate, and remembers where in the input it is.
pub(super) struct Compiler<'a> {
    catalog: &'a Catalog,
    gaps: Gaps,
    path: Vec<PathItem>,
    /// Places of the input whose values came in variables.
    supplied: &'a [Vec<PathItem>],
    /// Within an odd number of negations, where what matches nothing lets everything through.
    negated: bool,
    relations: Vec<Relation>,
    depth: usize,
    regexes: usize,
}

type Compiled<T> = Result<T, Failure>;
/// A part of a filter; `None` where it says nothing.
type Part = Compiled<Option<Predicate>>;
type Fields = [(String, Input)];

impl<'a> Compiler<'a> {
    pub(super) fn new(catalog: &'a Catalog, gaps: Gaps, path: &[PathItem]) -> Compiler<'a> {
        let (relations, path) = (Vec::new(), path.to_vec());
        Compiler { catalog, gaps, path, supplied: &[], negated: false, relations, depth: 0, regexes: 0 }
    }

    /// The same, of an input some of whose values came in variables.
    pub(super) fn supplied(self, supplied: &'a [Vec<PathItem>]) -> Compiler<'a> {
        Compiler { supplied, ..self }
    }

    /// A filter of a collection, with relations of its own; `None` where it says nothing.
    pub(super) fn filter(&mut self, collection: &Collection, input: &Input) -> Compiled<Option<Filter>> {
        let outer = std::mem::take(&mut self.relations);
        let root = self.predicate(&Owner::Collection(collection), input);
        let relations = std::mem::replace(&mut self.relations, outer);
        Ok(root?.map(|root| Filter { collection: collection.id, root, relations }))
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
                    let message = "isNull stands directly under a relation: a record that is here is never null.";
                    Err(self.failure(message))
                }
            },
            _ => {
                let Some(field) = owner.field(name) else {
                    return Err(self.failure(format!("{} has no field \"{name}\".", owner.name())));
                };
                self.field(field, value)
            }
        }
    }

    /// The conditions of a list that say something; `None` where there are none.
    fn predicates(&mut self, owner: &Owner<'_>, input: &Input) -> Compiled<Option<Vec<Predicate>>> {
        let one = std::slice::from_ref(input);
        let list = if let Input::List(list) = input { list.as_slice() } else { one };
        let or = self.path.last() == Some(&PathItem::Name("or".to_owned()));
        if list.is_empty() && (or || self.gaps == Gaps::Refused) {
            return Err(self.failure("The list is empty: give at least one condition, or leave it out."));
        }
        let mut parts = Vec::with_capacity(list.len());
        for (at, element) in list.iter().enumerate() {
            if *element == Input::Null && self.gaps == Gaps::Ignored {
                continue;
            }
            parts.extend(self.within(PathItem::Index(at), |compiler| compiler.predicate(owner, element))?);
        }
        Ok(Some(parts).filter(|parts| !parts.is_empty()))
    }

    fn field(&mut self, field: &Field, input: &Input) -> Part {
        let id = field.id;
        match (&field.kind, field.list.is_some()) {
            (FieldKind::Scalar(Scalar::Json), false) => self.json(field, input),
            (FieldKind::Scalar(_) | FieldKind::Enum(_), false) => {
                Ok(self.test(&Operand::Field(field), input)?.map(|test| Predicate::Value { field: id, test }))
            }
            (FieldKind::Scalar(_) | FieldKind::Enum(_), true) => self.list(field, input),
            (FieldKind::Embedded(type_id), list) => {
                let catalog = self.catalog;
                let embedded = catalog.embedded(*type_id).expect("a catalog resolves its own types");
                if list { self.elements(field, embedded, input) } else { self.embedded_value(field, embedded, input) }
            }
            (
                FieldKind::ToOne { .. }
                | FieldKind::OneToOne { .. }
                | FieldKind::OneToMany { .. }
                | FieldKind::ManyToMany { .. },
                _,
            ) => {
                let (kind, target) = RelationKind::of(field).expect("these fields are relations");
                if field.is_to_many() {
                    self.many_related(kind, target, input)
                } else {
                    self.one_related(kind, target, input)
                }
            }
        }
    }

    fn id(&mut self, collection: CollectionId, input: &Input) -> Part {
        // An id of something else is an id that no record here has.
        let own = |text: &str| GlobalId::parse(text).filter(|id| id.collection == collection).map(|id| id.document);
        let parts = self.each_field(input, |compiler, name, value| {
            let among = matches!(name, "eq" | "in");
            let values = match name {
                "eq" | "ne" => std::slice::from_ref(value),
                "in" | "notIn" => {
                    compiler.refuse_all(name, value)?;
                    compiler.operands(value)?
                }
                "isNull" => {
                    let wanted = compiler.boolean(value)?;
                    return Ok(Some(if wanted { Predicate::Any(Vec::new()) } else { Predicate::All(Vec::new()) }));
                }
                _ => return Err(compiler.unknown_operator(name)),
            };
            let mut ids = Vec::with_capacity(values.len());
            for value in values {
                let text = match value {
                    Input::String(text) => own(text),
                    Input::Int(_) => None,
                    other => return Err(compiler.failure(format!("Expected an ID, found {}.", kind(other)))),
                };
                ids.extend(text);
            }
            ids.sort_unstable();
            ids.dedup();
            Ok(Some(Predicate::Id { ids, among }))
        })?;
        Ok(all(parts))
    }

    /// The operators of a scalar's or an enum's filter; `None` where it has none.
    fn test(&mut self, operand: &Operand<'_>, input: &Input) -> Compiled<Option<Test>> {
        let fold = match input.field("ignoreCase") {
            None => false,
            Some(Input::Null) if self.gaps == Gaps::Ignored => false,
            Some(Input::Bool(fold)) => *fold,
            Some(_) => {
                return self
                    .within_name("ignoreCase", |compiler| Err(compiler.failure("ignoreCase is true or false.")));
            }
        };
        let mut operators = self.each_field(input, |compiler, name, value| {
            if name == "ignoreCase" { Ok(None) } else { compiler.operator(operand, name, value, fold).map(Some) }
        })?;
        operators.retain(Option::is_some);
        if operators.is_empty() {
            return self.says_nothing("The filter has no operator: give one, or leave the filter out.");
        }
        Ok(Some(Test { operators: operators.into_iter().flatten().collect(), folded: fold }))
    }

    /// What a part that has no condition is.
    fn says_nothing<T>(&self, message: &str) -> Compiled<Option<T>> {
        match self.gaps {
            Gaps::Refused => Err(self.failure(message)),
            Gaps::Ignored => Ok(None),
        }
    }

    fn operator(&mut self, operand: &Operand<'_>, name: &str, value: &Input, fold: bool) -> Compiled<Operator> {
        let one = |compiler: &Self| Ok::<_, Failure>(folded(compiler.operand(operand, value)?, fold));
        Ok(match name {
            "eq" => Operator::Equal(one(self)?),
            "ne" => Operator::NotEqual(one(self)?),
            "lt" => Operator::Less(one(self)?),
            "lte" => Operator::LessOrEqual(one(self)?),
            "gt" => Operator::Greater(one(self)?),
            "gte" => Operator::GreaterOrEqual(one(self)?),
            "in" | "notIn" => {
                self.refuse_all(name, value)?;
                let values = self.values(operand, value)?;
                let values = sorted(values.into_iter().map(|value| folded(value, fold)).collect());
                if name == "in" { Operator::In(values) } else { Operator::NotIn(values) }
            }
            "isNull" => Operator::IsNull(self.boolean(value)?),
            "contains" | "startsWith" | "endsWith" | "regex" => Operator::Text(self.text(name, value, fold)?),
            _ => return Err(self.unknown_operator(name)),
        })
    }

    fn text(&mut self, name: &str, value: &Input, fold: bool) -> Compiled<TextOperator> {
        let Input::String(text) = value.source() else {
            return Err(self.failure(format!("Expected a String, found {}.", kind(value))));
        };
        self.refuse_all(name, value)?;
        let part = folded_text(text, fold).into_owned();
        Ok(match name {
            "contains" => TextOperator::Contains(part),
            "startsWith" => TextOperator::StartsWith(part),
            "endsWith" => TextOperator::EndsWith(part),
            _ => {
                if text.chars().count() > REGEX_LENGTH_MAX {
                    return Err(self.failure(format!("The regex is longer than {REGEX_LENGTH_MAX} characters.")));
                }
                self.regexes += 1;
                if self.regexes > REGEXES_MAX {
                    return Err(self.failure(format!("The filter has more than {REGEXES_MAX} regexes.")));
                }
                let mut builder = RegexBuilder::new(text);
                let limited = builder.size_limit(REGEX_BYTES_MAX).dfa_size_limit(REGEX_BYTES_MAX);
                let regex = limited.case_insensitive(fold).build();
                TextOperator::Matches(
                    regex.map_err(|error| self.failure(format!("The regex cannot be compiled: {error}")))?,
                )
            }
        })
    }

    fn list(&mut self, field: &Field, input: &Input) -> Part {
        let operand = Operand::Field(field);
        let id = field.id;
        let parts = self.each_field(input, |compiler, name, value| {
            if matches!(name, "hasAny" | "hasAll") {
                compiler.refuse_all(name, value)?;
            }
            let test = match name {
                "has" => ListTest::HasAll(vec![compiler.operand(&operand, value)?]),
                "hasAny" => ListTest::HasAny(compiler.values(&operand, value)?),
                "hasAll" => ListTest::HasAll(compiler.values(&operand, value)?),
                "containedIn" => ListTest::ContainedIn(sorted(compiler.values(&operand, value)?)),
                "isEmpty" => ListTest::IsEmpty(compiler.boolean(value)?),
                "length" => return compiler.length(id, value),
                "isNull" => ListTest::IsNull(compiler.boolean(value)?),
                _ => return Err(compiler.unknown_operator(name)),
            };
            Ok(Some(Predicate::List { field: id, test }))
        })?;
        Ok(all(parts))
    }

    fn length(&mut self, field: FieldId, input: &Input) -> Part {
        let test = self.test(&Operand::Scalar(Scalar::Int), input)?;
        Ok(test.map(|test| Predicate::List { field, test: ListTest::Length(test) }))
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
            let predicate = compiler.negating(none, |compiler| compiler.predicate(&owner, value))?;
            Ok(Some(match (predicate, quantifier) {
                (Some(predicate), _) => Predicate::Elements { field: id, quantifier, predicate: Box::new(predicate) },
                (None, Quantifier::Every) => return Ok(None),
                (None, _) if !is_empty(value) => return Ok(None),
                // Some of whatever kind are there, or none.
                (None, _) => Predicate::List { field: id, test: ListTest::IsEmpty(none) },
            }))
        })?;
        Ok(all(parts))
    }

    fn json(&mut self, field: &Field, input: &Input) -> Part {
        let path = match input.field("path") {
            None => Vec::new(),
            Some(Input::Null) if self.gaps == Gaps::Ignored => Vec::new(),
            Some(path) => self.within_name("path", |compiler| compiler.names(path))?,
        };
        let operand = Operand::Scalar(Scalar::Json);
        let id = field.id;
        let mut parts = self.each_field(input, |compiler, name, value| {
            let compare = |operator| JsonTest::Compare(Test::of(operator));
            let test = match name {
                "path" => return Ok(None),
                "eq" => JsonTest::Equal(compiler.operand(&operand, value)?),
                "ne" => JsonTest::NotEqual(compiler.operand(&operand, value)?),
                "contains" => {
                    if !matches!(value.source(), Input::String(_)) {
                        compiler.refuse_all(name, value)?;
                    }
                    JsonTest::Contains(compiler.operand(&operand, value)?)
                }
                "hasKey" => match value {
                    Input::String(key) => JsonTest::HasKey(key.clone()),
                    other => return Err(compiler.failure(format!("Expected a String, found {}.", kind(other)))),
                },
                "lt" => compare(Operator::Less(compiler.operand(&operand, value)?)),
                "lte" => compare(Operator::LessOrEqual(compiler.operand(&operand, value)?)),
                "gt" => compare(Operator::Greater(compiler.operand(&operand, value)?)),
                "gte" => compare(Operator::GreaterOrEqual(compiler.operand(&operand, value)?)),
                "isNull" => JsonTest::IsNull(compiler.boolean(value)?),
                _ => return Err(compiler.unknown_operator(name)),
            };
            Ok(Some(test))
        })?;
        parts.retain(Option::is_some);
        if parts.is_empty() {
            return self.says_nothing("The filter has no operator: give one, or leave the filter out.");
        }
        let part = |test: json::JsonTest| Some(Predicate::Json { field: id, path: path.clone(), test });
        Ok(all(parts.into_iter().flatten().map(part).collect()))
    }

    fn one_related(&mut self, relation: RelationKind, target: CollectionId, input: &Input) -> Part {
        let collection = self.target(target);
        let Input::Object(fields) = input else { return Err(self.not_an_object(input)) };
        let mut parts = Vec::new();
        let mut rest: Vec<(String, Input)> = Vec::new();
        for (name, value) in fields {
            if name == "isNull" && collection.field_named(name).is_none() {
                if *value == Input::Null && self.gaps == Gaps::Ignored {
                    continue;
                }
                let absent = self.within_name(name, |compiler| compiler.boolean(value))?;
                parts.push(Some(self.related(relation, target, Condition::Exists(!absent))));
            } else {
                rest.push((name.clone(), value.clone()));
            }
        }
        if !rest.is_empty() || parts.is_empty() {
            let filter = self.filter(collection, &Input::Object(rest))?;
            parts.push(filter.map(|filter| self.related(relation, target, Condition::Matches(Box::new(filter)))));
        }
        Ok(all(parts))
    }

    fn many_related(&mut self, relation: RelationKind, target: CollectionId, input: &Input) -> Part {
        let collection = self.target(target);
        let parts = self.each_field(input, |compiler, name, value| {
            let quantifier = match name {
                "some" => Quantifier::Some,
                "every" => Quantifier::Every,
                "none" => Quantifier::None,
                "count" => {
                    let test = compiler.test(&Operand::Scalar(Scalar::Int), value)?;
                    return Ok(test.map(|test| compiler.related(relation, target, Condition::Count(test))));
                }
                _ => return Err(compiler.unknown_operator(name)),
            };
            let none = Value::Int(0);
            let negating = quantifier == Quantifier::None;
            let filter = compiler.negating(negating, |compiler| compiler.filter(collection, value))?;
            let condition = match (filter, quantifier) {
                (Some(filter), _) => Condition::Quantified(quantifier, Box::new(filter)),
                (None, Quantifier::Every) => return Ok(None),
                (None, _) if !is_empty(value) => return Ok(None),
                // Some of whatever kind are there, or none.
                (None, Quantifier::Some) => Condition::Count(Test::of(Operator::Greater(none))),
                (None, Quantifier::None) => Condition::Count(Test::of(Operator::Equal(none))),
            };
            Ok(Some(compiler.related(relation, target, condition)))
        })?;
        Ok(all(parts))
    }

    fn related(&mut self, kind: RelationKind, target: CollectionId, condition: Condition) -> Predicate {
        self.relations.push(Relation { kind, target, condition });
        Predicate::Related(self.relations.len() - 1)
    }

    fn target(&self, target: CollectionId) -> &'a Collection {
        self.catalog.collection(target).expect("a catalog resolves its own relations")
    }

    /// Compiles what is inside a negation, if it is one.
    fn negating<T>(&mut self, negates: bool, inner: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.negated;
        self.negated = outer != negates;
        let result = inner(self);
        self.negated = outer;
        result
    }

    /// Refuses an empty operand that lets every value through, where the filter says what is changed and the operand came in a
    /// variable: an empty text box does not mean all records. One that stands in the document was written as it is meant.
    fn refuse_all(&self, name: &str, operand: &Input) -> Compiled<()> {
        let (is_empty, shown) = match operand.source() {
            Input::String(text) => (text.is_empty(), "\"\""),
            Input::List(list) => (list.is_empty(), "[]"),
            Input::Object(fields) => (fields.is_empty(), "{}"),
            _ => (false, ""),
        };
        let is_all = matches!(name, "in" | "hasAny") == self.negated;
        let is_supplied = || self.supplied.iter().any(|place| self.path.starts_with(place));
        if !is_empty || !is_all || self.gaps == Gaps::Ignored || !is_supplied() {
            return Ok(());
        }
        let message = format!(
            "A variable gives \"{name}\" the value {shown}, which lets every record through: give it something, or leave the \
             condition out. To mean all, write {name}: {shown} in the document itself."
        );
        Err(self.failure(message))
    }

    fn operand(&self, operand: &Operand<'_>, input: &Input) -> Compiled<Value> {
        operand.coerce(self.catalog, input).map_err(|message| self.failure(message))
    }

    fn values(&mut self, operand: &Operand<'_>, input: &Input) -> Compiled<Vec<Value>> {
        let list = self.operands(input)?;
        let mut values = Vec::with_capacity(list.len());
        for (at, element) in list.iter().enumerate() {
            let one = |compiler: &mut Self| match element {
                Input::Null => Err(compiler.failure("An operand cannot be null.")),
                element => compiler.operand(operand, element),
            };
            values.push(self.within(PathItem::Index(at), one)?);
        }
        Ok(values)
    }

    fn operands<'i>(&self, input: &'i Input) -> Compiled<&'i [Input]> {
        match input {
            Input::List(list) if list.len() > OPERANDS_MAX => {
                Err(self.failure(format!("The list has more than {OPERANDS_MAX} values.")))
            }
            Input::List(list) => Ok(list),
            one => Ok(std::slice::from_ref(one)),
        }
    }

    fn names(&self, input: &Input) -> Compiled<Vec<String>> {
        let name = |step: &Input| match step {
            Input::String(name) => Ok(name.clone()),
            other => Err(self.failure(format!("Expected a String, found {}.", kind(other)))),
        };
        self.operands(input)?.iter().map(name).collect()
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

    /// Compiles each field of an object. `instead` says what helps who gives null.
    fn each_field_but<T>(
        &mut self,
        input: &Input,
        instead: impl Fn(&str) -> &'static str,
        mut each: impl FnMut(&mut Self, &str, &Input) -> Compiled<T>,
    ) -> Compiled<Vec<T>> {
        let Input::Object(fields) = input else { return Err(self.not_an_object(input)) };
        let fields: &Fields = fields;
        if fields.is_empty() && self.gaps == Gaps::Refused {
            return Err(self.failure("The filter is empty: give a condition, or leave the filter out."));
        }
        let mut compiled = Vec::with_capacity(fields.len());
        for (name, value) in fields {
            // What is compared with null may be meant as a test for it, which is written otherwise.
            let meant = matches!(name.as_str(), "eq" | "ne" | "has");
            if *value == Input::Null && !meant && self.gaps == Gaps::Ignored {
                continue;
            }
            let one = |compiler: &mut Self| match value {
                Input::Null => Err(compiler.failure(format!("\"{name}\" is null: leave it out{}.", instead(name)))),
                value => each(compiler, name, value),
            };
            compiled.push(self.within_name(name, one)?);
        }
        Ok(compiled)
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

    fn failure(&self, message: impl Into<String>) -> Failure {
        let path = serde_json::to_value(&self.path).expect("names and numbers are JSON");
        Failure::new(Code::BadUserInput, message).with("inputPath", path)
    }

    fn not_an_object(&self, found: &Input) -> Failure {
        self.failure(format!("Expected an object, found {}.", kind(found)))
    }

    fn unknown_operator(&self, name: &str) -> Failure {
        self.failure(format!("There is no operator \"{name}\" here."))
    }
}

impl Test {
    /// The operators of a scalar's filter in a query, which stands at `path`; `None` where it has none.
    ///
    /// # Errors
    /// As [`Filter::of_query`].
    pub(crate) fn of_query(
        catalog: &Catalog,
        scalar: Scalar,
        input: &Input,
        path: &[PathItem],
    ) -> Compiled<Option<Test>> {
        Compiler::new(catalog, Gaps::Ignored, path).test(&Operand::Scalar(scalar), input)
    }
}

/// What a Where object speaks of.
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
    /// What helps who gives null for one of its fields.
    fn instead_of_null(&self, name: &str) -> &'static str {
        match self.field(name).map(|field| field.kind) {
            Some(FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. }) => {
                ", or ask for those that have none with { count: { eq: 0 } }"
            }
            Some(_) => TEST_FOR_NULL,
            None => "",
        }
    }
    fn field(&self, name: &str) -> Option<&'a Field> {
        match self {
            Owner::Collection(collection) => collection.field_named(name),
            Owner::Embedded(embedded) => embedded.fields.iter().find(|field| field.name == name),
        }
    }
}

/// What type an operand has.
enum Operand<'a> {
    Field(&'a Field),
    Scalar(Scalar),
}

impl Operand<'_> {
    fn coerce(&self, catalog: &Catalog, input: &Input) -> Result<Value, String> {
        let kind = match self {
            Operand::Field(field) => field.kind,
            Operand::Scalar(scalar) => FieldKind::Scalar(*scalar),
        };
        match kind {
            // An operand may have more digits than the field stores, and need not have its restricted form.
            FieldKind::Scalar(scalar) => scalar::coerce(scalar.filtered_as(), None, input),
            FieldKind::Enum(type_id) => {
                let enum_type = catalog.enum_type(type_id).expect("a catalog resolves its own types");
                let (Input::Enum(name) | Input::String(name)) = input else {
                    return Err(format!("Expected a value of {}, found {}.", enum_type.name, self::kind(input)));
                };
                let found = enum_type.values.iter().find(|value| value.name == *name);
                found
                    .map(|value| Value::Int(value.number))
                    .ok_or_else(|| format!("{} has no value {name}.", enum_type.name))
            }
            _ => unreachable!("operands are scalars and enums"),
        }
    }
}

/// `{}`, as it is written: what holds conditions without a value is none.
fn is_empty(input: &Input) -> bool {
    matches!(input, Input::Object(fields) if fields.is_empty())
}

/// What all parts say together; `None` where they say nothing.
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
