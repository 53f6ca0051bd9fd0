//! Compiles the conditions on relations and on derived values.

use super::having::Aggregated;
use super::operators::Operand;
use super::{Compiled, Compiler, EmptyConditions, Part, all, without};
use crate::Input;
use crate::catalog::{Collection, Field, Scalar};
use crate::filter::{
    Condition, Derivation, Filter, Having, Measure, Operator, Predicate, Quantifier, Relation, RelationKind, Route,
    Test,
};
use std::sync::Arc;
use vivarium_storage::{CollectionId, Value, meter};

/// A to-many relation, and the `where` that narrows its records.
struct Listed<'a> {
    holder: &'a Collection,
    field: &'a Field,
    kind: RelationKind,
    target: &'a Collection,
    narrowing: Option<Filter>,
}

impl Compiler<'_> {
    /// A condition on a derived field.
    pub(super) fn derived(&mut self, holder: &Collection, field: &Field, input: &Input) -> Part {
        if let Some(name) = field.abstract_type() {
            return Err(self.failure(format!("{} is a {name}: filter by the relations behind it.", field.name)));
        }
        let Some((target, _)) = field.relation() else {
            let Some(test) = self.field(None, field, input)? else { return Ok(None) };
            let condition = Condition::Value(Arc::new(Derivation::of(self.catalog, holder, field)?), Box::new(test));
            let itself = RelationKind::Route(Arc::new(Route::itself(holder.id)));
            return Ok(Some(self.related(itself, holder.id, condition)));
        };
        let kind = RelationKind::Route(Arc::new(Route::of_field(self.catalog, holder, field)?));
        if field.is_to_many() {
            self.many_related((holder, field), (kind, target), input)
        } else {
            self.one_related(&kind, target, input)
        }
    }

    pub(super) fn one_related(&mut self, relation: &RelationKind, target: CollectionId, input: &Input) -> Part {
        let collection = self.target(target);
        let Input::Object(fields) = input else { return Err(self.not_an_object(input)) };
        let mut parts = Vec::new();
        let mut rest = Vec::new();
        for (name, value) in fields {
            if name == "isNull" && collection.any_field_named(name).is_none() {
                let absent = self.within_name(name, |compiler| match value {
                    Input::Null if compiler.is_optional() => Ok(None),
                    Input::Null => Err(compiler.null_condition(name, "")),
                    value => compiler.boolean(value).map(Some),
                })?;
                let Some(absent) = absent else { continue };
                parts.push(Some(self.related(relation.clone(), target, Condition::Exists(!absent))));
            } else {
                rest.push((name, value));
            }
        }
        if !rest.is_empty() || parts.is_empty() {
            let copy = |(name, value): (&String, &Input)| {
                meter::keep(value.bytes());
                (name.clone(), value.clone())
            };
            let without_null_test =
                (rest.len() < fields.len()).then(|| Input::Object(rest.into_iter().map(copy).collect()));
            let filter = self.filter(collection, without_null_test.as_ref().unwrap_or(input))?;
            parts.push(filter.map(|it| self.related(relation.clone(), target, Condition::Matches(Box::new(it)))));
        }
        Ok(all(parts))
    }

    pub(super) fn many_related(
        &mut self,
        (holder, field): (&Collection, &Field),
        (kind, target): (RelationKind, CollectionId),
        input: &Input,
    ) -> Part {
        if self.empty == EmptyConditions::Optional && input.field("where") == Some(&Input::Null) {
            return self.many_related((holder, field), (kind, target), &without(input, "where"));
        }

        let target = self.target(target);
        let listed = Listed { holder, field, kind, target, narrowing: self.narrowing(target, input)? };
        let parts = self.each_field(input, |compiler, name, value| match name {
            "where" => Ok(None),
            "some" => compiler.quantified(&listed, Quantifier::Some, value),
            "every" => compiler.quantified(&listed, Quantifier::Every, value),
            "none" => compiler.quantified(&listed, Quantifier::None, value),
            "count" => match compiler.test(&Operand::Scalar(Scalar::Int), value)? {
                Some(test) => compiler.counted(&listed, test),
                None => Ok(None),
            },
            "having" => compiler.aggregated(&listed, value),
            _ => Err(compiler.unknown_operator(name)),
        })?;
        Ok(all(parts))
    }

    /// The member `where` of the filter of a list.
    fn narrowing(&mut self, target: &Collection, input: &Input) -> Compiled<Option<Filter>> {
        let Input::Object(members) = input else { return Ok(None) };
        let Some(filter) = input.field("where").filter(|filter| **filter != Input::Null) else { return Ok(None) };
        self.within_name("where", |compiler| {
            if members.len() == 1 {
                let message = "where only narrows the records: give some, every, none, count or having beside it.";
                return Err(compiler.failure(message));
            }
            // Fewer records satisfy `none` and `every` more often.
            let negates = input.field("none").or(input.field("every")).is_some();
            let outer_length = std::mem::replace(&mut compiler.root_length, compiler.path.len());
            let narrowing = compiler.negating(negates, |compiler| compiler.filter(target, filter));
            compiler.root_length = outer_length;
            narrowing
        })
    }

    fn quantified(&mut self, listed: &Listed<'_>, quantifier: Quantifier, input: &Input) -> Part {
        let negating = quantifier == Quantifier::None;
        let mut filter = None;
        if !self.is_test_of_existence(quantifier, input) {
            filter = self.negating(negating, |compiler| compiler.filter(listed.target, input))?;
            if filter.is_none() {
                return Ok(None);
            }
        }
        let narrowing = listed.narrowing.as_ref().map(copy);
        let (kind, filter) = match (quantifier, narrowing, filter) {
            (Quantifier::Every, Some(_), Some(filter)) => (self.narrowed(listed)?, filter),
            (Quantifier::Every, _, Some(filter)) | (_, None, Some(filter)) | (_, Some(filter), None) => {
                (listed.kind.clone(), filter)
            }
            (_, Some(narrowing), Some(filter)) => (listed.kind.clone(), narrowing.and(filter)),
            // `some: {}` and `none: {}` test for existence.
            (_, None, None) => {
                let test = if negating { Operator::Equal(Value::Int(0)) } else { Operator::Greater(Value::Int(0)) };
                return self.counted(listed, Test::of(test));
            }
        };
        Ok(Some(self.related(kind, listed.target.id, Condition::Quantified(quantifier, Box::new(filter)))))
    }

    fn counted(&mut self, listed: &Listed<'_>, test: Test) -> Part {
        let (kind, condition) = match (&listed.kind, &listed.narrowing) {
            (RelationKind::Route(_), _) | (_, Some(_)) => {
                (self.narrowed(listed)?, Condition::Aggregate(Vec::new(), Having::Count(test)))
            }
            (stored, None) => (stored.clone(), Condition::Count(test)),
        };
        Ok(Some(self.related(kind, listed.target.id, condition)))
    }

    fn aggregated(&mut self, listed: &Listed<'_>, input: &Input) -> Part {
        let (catalog, collection) = (self.catalog, listed.target);
        let mut measures = Vec::new();
        let mut of = Aggregated {
            collection,
            require: &mut |field, statistic| {
                let measure = Measure::of_statistic(catalog, collection, field, statistic)?;
                Ok(measure.add_to(&mut measures))
            },
        };
        let Some(having) = self.having(&mut of, input)? else { return Ok(None) };
        let kind = self.narrowed(listed)?;
        Ok(Some(self.related(kind, collection.id, Condition::Aggregate(measures, having))))
    }

    /// The way to the records that pass the `where`.
    fn narrowed(&self, listed: &Listed<'_>) -> Compiled<RelationKind> {
        let route = Route::of_field(self.catalog, listed.holder, listed.field)?;
        Ok(RelationKind::Route(Arc::new(route.keeping(listed.narrowing.as_ref().map(copy)))))
    }

    fn related(&mut self, kind: RelationKind, target: CollectionId, condition: Condition) -> Predicate {
        self.relations.push(Relation::new(kind, target, condition));
        Predicate::Related(self.relations.len() - 1)
    }
}

/// Each sibling of a `where` has its own copy, so nested ones multiply.
fn copy(filter: &Filter) -> Filter {
    meter::keep(filter.bytes());
    filter.clone()
}
