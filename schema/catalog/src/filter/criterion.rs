//! Conditions on field ids and stored values, for front ends that have no GraphQL input.
//!
//! Invariant: a criterion compiles only if it uses fields that the catalog lets its caller filter by.

use super::Filter;
use super::case_fold::fold;
use super::comparison::{Operator, Test, TextOperator, sorted};
use super::predicate::{Condition, Predicate, Quantifier, Relation, RelationKind};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Scalar};
use crate::search::TextMatch;
use crate::{ApiError, Code};
use std::sync::Arc;
use vivarium_storage::{DocumentId, FieldId, Value};

/// A condition on the records of one collection. It has no negation, so an unknown result (from a null) counts as
/// false. Paths lead through embedded values.
#[derive(Clone, Debug)]
pub enum Criterion {
    /// Each of them holds.
    All(Vec<Criterion>),
    /// One of them holds.
    Any(Vec<Criterion>),
    /// The id is one of these.
    Ids(Vec<DocumentId>),
    /// The id is none of these.
    OtherIds(Vec<DocumentId>),
    /// A scalar or an enum passes the operator, whose operands are not null.
    Value(Vec<FieldId>, Operator),
    /// A text has this part, as with `ignoreCase`.
    ContainsFolded(Vec<FieldId>, String),
    /// A field with `@search` passes `matches`.
    Words(FieldId, Arc<TextMatch>),
    /// The same for the field at a path.
    WordsAt(Vec<FieldId>, Arc<TextMatch>),
    /// A relation leads to a visible record that satisfies the criterion.
    Related(Vec<FieldId>, Box<Criterion>),
    /// A reference leads to no visible record.
    Unrelated(Vec<FieldId>),
}

impl Criterion {
    /// Compiles it against the catalog of the caller's API.
    ///
    /// # Errors
    /// `FORBIDDEN` for a field that the caller may not filter by; `BAD_USER_INPUT` for a null operand.
    pub fn compile(&self, catalog: &Catalog, collection: &Collection) -> Result<Filter, ApiError> {
        let mut compiler = Compiler { catalog, collection, relations: Vec::new() };
        let root = compiler.predicate(self)?;
        Ok(Filter { collection: collection.id, root, relations: compiler.relations, requires: None })
    }

    /// Whether it is known to fail wherever the value at `path` is null.
    pub fn rejects_null(&self, path: &[FieldId]) -> bool {
        match self {
            Criterion::All(parts) => parts.iter().any(|part| part.rejects_null(path)),
            Criterion::Value(at, operator) => at == path && !matches!(operator, Operator::IsNull(true)),
            _ => false,
        }
    }
}

impl Collection {
    /// The field at the end of a path, if filters and orders may use each field on the way.
    pub fn queryable_field<'a>(&'a self, catalog: &'a Catalog, path: &[FieldId]) -> Option<&'a Field> {
        if self.path_names(catalog, path).len() < path.len() {
            return None;
        }
        let is_queryable = |field: &&Field| field.is_queryable() && field.list.is_none();
        (1..=path.len())
            .try_fold(None, |_, length| self.field_at(catalog, &path[..length]).filter(is_queryable).map(Some))?
    }
}

struct Compiler<'a> {
    catalog: &'a Catalog,
    collection: &'a Collection,
    relations: Vec<Relation>,
}

impl<'a> Compiler<'a> {
    fn predicate(&mut self, criterion: &Criterion) -> Result<Predicate, ApiError> {
        Ok(match criterion {
            Criterion::All(parts) => self.conjunction(parts)?,
            Criterion::Any(parts) => {
                Predicate::Any(parts.iter().map(|part| self.predicate(part)).collect::<Result<_, _>>()?)
            }
            Criterion::Ids(ids) | Criterion::OtherIds(ids) => {
                let mut ids = ids.clone();
                ids.sort_unstable();
                ids.dedup();
                Predicate::Id { ids, among: matches!(criterion, Criterion::Ids(_)) }
            }
            Criterion::Value(path, operator) => self.value(path, vec![operator.clone()])?,
            Criterion::ContainsFolded(path, part) => {
                let test = Test { operators: vec![Operator::Text(TextOperator::Contains(fold(part)))], folded: true };
                within(path, Predicate::Value { field: self.field(path)?.id, test })
            }
            Criterion::Words(id, test) => self.words(&[*id], test)?,
            Criterion::WordsAt(path, test) => self.words(path, test)?,
            Criterion::Related(path, inner) => {
                let (field, kind, target) = self.relation(path)?;
                let inner = Box::new(inner.compile(self.catalog, target)?);
                let condition = match field.is_to_many() {
                    true => Condition::Quantified(Quantifier::Some, inner),
                    false => Condition::Matches(inner),
                };
                self.follow(path, Relation::new(kind, target.id, condition))
            }
            Criterion::Unrelated(path) => {
                let (_, kind, target) = self.relation(path)?;
                if !matches!(kind, RelationKind::Reference { .. }) {
                    return Err(self.refusal());
                }
                self.follow(path, Relation::new(kind, target.id, Condition::Exists(false)))
            }
        })
    }

    /// Joins the operators on one field into one test, because the planner takes both ends of a range from a single test.
    fn conjunction(&mut self, parts: &[Criterion]) -> Result<Predicate, ApiError> {
        let (mut tests, mut predicates) = (Vec::<(&[FieldId], Vec<Operator>)>::new(), Vec::new());
        let mut pending: Vec<&Criterion> = parts.iter().rev().collect();
        while let Some(part) = pending.pop() {
            match part {
                Criterion::All(nested) => pending.extend(nested.iter().rev()),
                Criterion::Value(path, operator) => match tests.iter_mut().find(|(other, _)| other == path) {
                    Some((_, operators)) => operators.push(operator.clone()),
                    None => tests.push((path, vec![operator.clone()])),
                },
                other => predicates.push(self.predicate(other)?),
            }
        }
        for (path, operators) in tests {
            predicates.push(self.value(path, operators)?);
        }
        Ok(if predicates.len() == 1 { predicates.remove(0) } else { Predicate::All(predicates) })
    }

    fn words(&self, path: &[FieldId], test: &Arc<TextMatch>) -> Result<Predicate, ApiError> {
        let is_searchable = self.collection.searchable_paths(self.catalog).iter().any(|it| it.path == path);
        let (field, outer) = path.split_last().filter(|_| is_searchable).ok_or_else(|| self.refusal())?;
        if !outer.is_empty() {
            // Refuses a list on the way.
            self.field(outer)?;
        }
        Ok(within(path, Predicate::Words { field: *field, test: test.clone() }))
    }

    fn value(&self, path: &[FieldId], mut operators: Vec<Operator>) -> Result<Predicate, ApiError> {
        let field = self.field(path)?;
        if !matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_))
            || field.kind == FieldKind::Scalar(Scalar::Json)
        {
            return Err(self.refusal());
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
                Operator::IsNull(_) | Operator::Text(_) | Operator::Within(_) | Operator::Near(_) => false,
            };
            if has_null {
                return Err(ApiError::new(Code::BadUserInput, "A value cannot be compared with null."));
            }
        }
        Ok(within(path, Predicate::Value { field: field.id, test: Test { operators, folded: false } }))
    }

    fn relation(&self, path: &[FieldId]) -> Result<(&'a Field, RelationKind, &'a Collection), ApiError> {
        let field = self.field(path)?;
        let (kind, target) = RelationKind::of(field).ok_or_else(|| self.refusal())?;
        Ok((field, kind, self.catalog.collection(target).ok_or_else(|| self.refusal())?))
    }

    fn follow(&mut self, path: &[FieldId], relation: Relation) -> Predicate {
        self.relations.push(relation);
        within(path, Predicate::Related(self.relations.len() - 1))
    }

    fn field(&self, path: &[FieldId]) -> Result<&'a Field, ApiError> {
        self.collection.queryable_field(self.catalog, path).ok_or_else(|| self.refusal())
    }

    fn refusal(&self) -> ApiError {
        ApiError::new(Code::Forbidden, format!("You may not filter {} by this field.", self.collection.name))
    }
}

/// Moves a predicate on the last field of a path into the embedded values before it.
fn within(path: &[FieldId], leaf: Predicate) -> Predicate {
    let embedded = path.iter().rev().skip(1);
    embedded.fold(leaf, |inner, field| Predicate::Embedded { field: *field, predicate: Box::new(inner) })
}
