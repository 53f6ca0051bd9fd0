//! What rules read: the fields, also through computed fields, and the values that they are compared with.

use super::parameter::{Parameter, parameters};
use crate::Input;
use crate::catalog::{Catalog, Collection, Expression, Field, FieldKind, Owner, Rule, Scalar};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::{CollectionId, FieldId};

/// Operators whose operand is no value of the field.
const INDIRECT: [&str; 5] = ["length", "matches", "near", "regex", "within"];
/// Operators that hold for their operand, and for other texts that contain it.
const SUBSTRING: [&str; 3] = ["contains", "endsWith", "startsWith"];

/// What the rules of some collections read.
#[derive(Debug, Default)]
pub struct RuleReads {
    /// The fields that are not computed.
    pub fields: BTreeMap<(CollectionId, FieldId), FieldTests>,
    /// The collections that the rules reach through a relation.
    pub related: BTreeSet<CollectionId>,
    /// Those of them in which a new record is reached without a reference to it.
    pub listed: BTreeSet<CollectionId>,
    /// Whether a rule can begin to hold because a record or a link is removed.
    pub has_negation: bool,
}

/// How rules test one field.
#[derive(Clone, Debug, Default)]
pub struct FieldTests {
    /// The constants that it is compared with.
    pub constants: Vec<Input>,
    /// The caller's values that it is compared with, such as `$user.email`.
    pub parameters: BTreeSet<String>,
    /// A rule can hold because the field is null, or has no relatives.
    pub tests_absence: bool,
    /// A rule reads the field in a record that is not chosen by the caller's values.
    pub is_read_of_others: bool,
    /// A rule tests something that `constants` does not describe: a pattern, a sum, or a part of the value.
    pub is_indirect: bool,
}

/// Where in a rule a filter stands.
#[derive(Clone, Copy, Default)]
struct Position {
    is_negated: bool,
    /// Below a `some` whose filter has a value of the caller.
    is_of_caller: bool,
}

impl RuleReads {
    /// What the rules of these collections and of their fields read.
    pub fn of<'c>(catalog: &Catalog, collections: impl IntoIterator<Item = &'c Collection>) -> RuleReads {
        let mut reader = Reader { catalog, reads: RuleReads::default() };
        for collection in collections {
            let rules = collection.rules.iter().chain(collection.all_fields().flat_map(|field| &field.rules));
            rules.for_each(|rule| reader.rule(collection, rule));
        }
        reader.reads
    }

    /// What one rule of a collection or of its fields reads.
    pub fn of_rule(catalog: &Catalog, collection: &Collection, rule: &Rule) -> RuleReads {
        let mut reader = Reader { catalog, reads: RuleReads::default() };
        reader.rule(collection, rule);
        reader.reads
    }

    /// `None` if no rule reads the field.
    pub fn tests(&self, collection: &Collection, field: &Field) -> Option<&FieldTests> {
        self.fields.get(&(collection.id, field.id))
    }
}

impl FieldTests {
    fn add_operands(&mut self, input: &Input) {
        match input {
            Input::Object(members) => {
                for (operator, operand) in members {
                    match operator.as_str() {
                        "ignoreCase" => {}
                        "isNull" | "isEmpty" => self.tests_absence = true,
                        operator if INDIRECT.contains(&operator) => self.is_indirect = true,
                        operator => {
                            self.is_indirect |= SUBSTRING.contains(&operator);
                            self.add_operands(operand);
                        }
                    }
                }
            }
            Input::List(items) => items.iter().for_each(|item| self.add_operands(item)),
            Input::String(text) if text.starts_with("$$") => self.add_constant(Input::String(text[1..].to_owned())),
            Input::String(text) if text.starts_with('$') => {
                self.parameters.insert(text.clone());
            }
            constant => self.add_constant(constant.clone()),
        }
    }

    fn add_constant(&mut self, constant: Input) {
        if !self.constants.contains(&constant) {
            self.constants.push(constant);
        }
    }

    fn add(&mut self, other: &FieldTests) {
        other.constants.iter().for_each(|constant| self.add_constant(constant.clone()));
        self.parameters.extend(other.parameters.iter().cloned());
        self.tests_absence |= other.tests_absence;
        self.is_read_of_others |= other.is_read_of_others;
        self.is_indirect |= other.is_indirect;
    }
}

struct Reader<'c> {
    catalog: &'c Catalog,
    reads: RuleReads,
}

impl Reader<'_> {
    fn rule(&mut self, collection: &Collection, rule: &Rule) {
        for condition in rule.conditions() {
            self.filter(collection, condition, Position::default());
            self.user_fields(condition);
        }
    }

    fn filter(&mut self, collection: &Collection, input: &Input, position: Position) {
        match input {
            Input::List(parts) => parts.iter().for_each(|part| self.filter(collection, part, position)),
            Input::Object(members) => {
                for (name, member) in members {
                    match collection.any_field_named(name) {
                        Some(field) => self.member(collection, field, member, position),
                        None if name == "not" => {
                            self.reads.has_negation = true;
                            self.filter(collection, member, Position { is_negated: true, ..position });
                        }
                        None if name == "and" || name == "or" => self.filter(collection, member, position),
                        None => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn member(&mut self, collection: &Collection, field: &Field, input: &Input, position: Position) {
        let mut tests = FieldTests { is_read_of_others: !position.is_of_caller, ..FieldTests::default() };
        match field.relation().and_then(|(target, _)| self.catalog.collection(target)) {
            Some(target) if field.is_to_many() => self.relatives(target, input, position, &mut tests),
            Some(target) => {
                let is_unnamed = parameters(input).is_empty();
                tests.tests_absence = input.field("isNull").is_some() || (position.is_negated && is_unnamed);
                self.filter(target, input, position);
            }
            None if matches!(field.kind, FieldKind::Embedded(_) | FieldKind::Scalar(Scalar::Json)) => {
                tests.is_indirect = true;
            }
            None => tests.add_operands(input),
        }
        self.reads.has_negation |= tests.tests_absence;
        self.field(collection, field, &tests);
    }

    fn relatives(&mut self, target: &Collection, input: &Input, position: Position, tests: &mut FieldTests) {
        let Input::Object(operators) = input else { return };
        let names_caller = !parameters(input).is_empty();
        for (operator, operand) in operators {
            let is_plain = operator == "some" && !position.is_negated;
            self.reads.has_negation |= !is_plain;
            tests.tests_absence |= !is_plain && (!names_caller || operator == "every");
            match operator.as_str() {
                "having" => tests.is_indirect = true,
                "count" => tests.is_indirect |= !tells_only_none_from_some(operand),
                _ => self.filter(target, operand, Position { is_of_caller: names_caller, ..position }),
            }
        }
    }

    /// Notes a field, or those that it is computed from.
    fn field(&mut self, collection: &Collection, field: &Field, tests: &FieldTests) {
        let Some(computed) = &field.computed else { return self.stored(collection, field, tests) };
        let mut tests = tests.clone();
        computed.expression.for_each_part(&mut |part| match part {
            Expression::Whole(number) => tests.add_constant(Input::Int(*number)),
            Expression::Text(text) => tests.add_constant(Input::String(text.clone())),
            Expression::Decimal { digits, scale } => tests.add_constant(Input::Number(format!("{digits}e-{scale}"))),
            _ => {}
        });
        if !field.is_derived() {
            return collection.sources(field).into_iter().for_each(|source| self.field(collection, source, &tests));
        }

        let catalog = self.catalog;
        self.reads.has_negation = true;
        if let Some(relation) = field.computed_relation()
            && let Some(filter) = &relation.filter
        {
            for target in relation.branches.iter().filter_map(|branch| catalog.collection(branch.target)) {
                self.filter(target, filter, Position::default());
            }
        }
        for (owner, source) in catalog.fields_read_by(collection.id, field) {
            let Owner::Collection(owner) = owner else { continue };
            let owner = catalog.collection(owner).expect("a catalog resolves its own relations");
            let is_counted = source.is_to_many() && field.relation().is_none();
            self.field(
                owner,
                source,
                &FieldTests { tests_absence: tests.tests_absence || is_counted, ..tests.clone() },
            );
        }
    }

    fn stored(&mut self, collection: &Collection, field: &Field, tests: &FieldTests) {
        self.reads.fields.entry((collection.id, field.id)).or_default().add(tests);
        let Some((target, inverse)) = field.relation() else { return };
        self.reads.related.insert(target);
        if !field.is_stored() {
            self.reads.listed.insert(target);
        }
        if let Some(inverse) = inverse {
            self.reads.fields.entry((target, inverse)).or_default();
        }
    }

    /// Notes the fields that `$user.field` reads.
    fn user_fields(&mut self, condition: &Input) {
        let Some(users) = self.catalog.users() else { return };
        for text in parameters(condition) {
            if let Some(Parameter::UserField(name)) = Parameter::parse(&text)
                && let Some(field) = users.field_named(name)
            {
                self.field(users, field, &FieldTests::default());
            }
        }
    }
}

/// Whether the filter of a count has no other operands than 0 and 1.
fn tells_only_none_from_some(filter: &Input) -> bool {
    let mut tests = FieldTests::default();
    tests.add_operands(filter);
    tests.constants.iter().all(|constant| matches!(constant, Input::Int(0 | 1)))
}
