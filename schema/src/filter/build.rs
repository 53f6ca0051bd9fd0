//! Filters built from values, for callers of the query core that have no GraphQL input.

use super::Filter;
use super::comparison::{Operator, Test, sorted};
use super::predicate::{Condition, Predicate, Quantifier, Relation, RelationKind};
use crate::catalog::{Collection, FieldKind, Scalar};
use std::ops::Not;
use vivarium_storage::{DocumentId, FieldId, Value};

impl Filter {
    /// The records whose scalar or enum `field` satisfies all `operators`. `None` for any other field, and for a null operand:
    /// use [`Operator::IsNull`].
    pub fn compare(collection: &Collection, field: FieldId, mut operators: Vec<Operator>) -> Option<Filter> {
        let declared = collection.field(field)?;
        let is_value = matches!(declared.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
        if !is_value || declared.list.is_some() || declared.kind == FieldKind::Scalar(Scalar::Json) {
            return None;
        }
        for operator in &mut operators {
            let has_null = match operator {
                Operator::In(values) | Operator::NotIn(values) => {
                    *values = sorted(std::mem::take(values));
                    values.iter().any(Value::is_null)
                }
                Operator::Equal(value)
                | Operator::NotEqual(value)
                | Operator::Less(value)
                | Operator::LessOrEqual(value)
                | Operator::Greater(value)
                | Operator::GreaterOrEqual(value) => value.is_null(),
                Operator::IsNull(_) | Operator::Text(_) => false,
            };
            if has_null {
                return None;
            }
        }
        let root = Predicate::Value { field, test: Test { operators, folded: false } };
        Some(Filter { collection: collection.id, root, relations: Vec::new(), requires: None })
    }

    /// The records with these ids.
    pub fn ids(collection: &Collection, mut ids: Vec<DocumentId>) -> Filter {
        ids.sort_unstable();
        ids.dedup();
        Filter {
            collection: collection.id,
            root: Predicate::Id { ids, among: true },
            relations: Vec::new(),
            requires: None,
        }
    }

    /// The records of which some, all or no related records match `inner`. `None` unless `field` is a relation to the collection of
    /// `inner`. A relation to one record takes only [`Quantifier::Some`].
    pub fn related(collection: &Collection, field: FieldId, quantifier: Quantifier, inner: Filter) -> Option<Filter> {
        let field = collection.field(field)?;
        let (kind, target) = RelationKind::of(field).filter(|(_, target)| *target == inner.collection)?;
        let condition = match quantifier {
            _ if field.is_to_many() => Condition::Quantified(quantifier, Box::new(inner)),
            Quantifier::Some => Condition::Matches(Box::new(inner)),
            Quantifier::Every | Quantifier::None => return None,
        };
        Some(Filter {
            collection: collection.id,
            root: Predicate::Related(0),
            relations: vec![Relation { kind, target, condition }],
            requires: None,
        })
    }

    /// The records that match both filters, which must be over the same collection.
    pub fn and(self, other: Filter) -> Filter {
        self.combine(other, Predicate::All)
    }

    /// The records that match either filter. Both must be over the same collection.
    pub fn or(self, other: Filter) -> Filter {
        self.combine(other, Predicate::Any)
    }

    fn combine(mut self, mut other: Filter, connective: fn(Vec<Predicate>) -> Predicate) -> Filter {
        assert!(self.collection == other.collection, "combined filters are over one collection");
        renumber_relations(&mut other.root, self.relations.len());
        self.relations.append(&mut other.relations);
        Filter { root: connective(vec![self.root, other.root]), ..self }
    }
}

impl Not for Filter {
    type Output = Filter;

    fn not(self) -> Filter {
        Filter { root: Predicate::Not(Box::new(self.root)), ..self }
    }
}

fn renumber_relations(predicate: &mut Predicate, offset: usize) {
    match predicate {
        Predicate::Related(number) => *number += offset,
        Predicate::All(parts) | Predicate::Any(parts) => {
            parts.iter_mut().for_each(|part| renumber_relations(part, offset))
        }
        Predicate::Not(predicate) | Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => {
            renumber_relations(predicate, offset)
        }
        Predicate::Id { .. }
        | Predicate::Value { .. }
        | Predicate::List { .. }
        | Predicate::Absent(_)
        | Predicate::Json { .. } => {}
    }
}
