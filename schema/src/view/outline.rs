//! Outlines: a caller's conditions for reading a collection, as plain data that can be compared between callers.
//!
//! Invariant: a stand-in compiles its rules from outlines alone, so equal outlines give equal rules. No question stands
//! under a negation, where it would matter whether a condition is false or unknown.

use super::{BoundRule, Policy, Sharing};
use crate::Input;
use crate::access::{USER_ID, parameters, substitute};
use crate::catalog::{AccessOperation, Catalog, Collection, FieldKind, Rule};
use crate::filter::{Condition, Filter, Predicate, Relation, RelationKind};
use serde::Serialize;
use vivarium_storage::{CollectionId, FieldId};

/// What a caller may read of one collection.
#[derive(Serialize)]
pub(super) struct Outlines {
    /// No rule lets the caller read it.
    pub(super) is_closed: bool,
    /// The visible records; `None` for all.
    pub(super) read: Option<Outline>,
    /// Fields that are null except on the records that match.
    pub(super) masks: Vec<(FieldId, Outline)>,
}

/// A condition on the records of a collection.
#[derive(Serialize)]
pub(super) enum Outline {
    /// A `where` with the caller's values filled in.
    Plain(Input),
    /// A `where` as it is written, which becomes a question.
    Asked(Input),
    /// A condition on the record that this field refers to.
    Through(FieldId, Box<Outline>),
    All(Vec<Outline>),
    Any(Vec<Outline>),
}

/// Makes the outlines of one caller.
#[derive(Clone, Copy)]
struct Outliner<'a> {
    policy: &'a Policy,
    sharing: Sharing,
}

impl Outlines {
    pub(super) fn of(policy: &Policy, id: CollectionId, sharing: Sharing) -> Outlines {
        let collection = policy.catalog().collection(id).expect("a policy is used with its own catalog");
        let compiled = policy.of(id);
        let outliner = Outliner { policy, sharing };
        let mut read = outliner.union(collection, &collection.rules, &compiled.rules);
        // Nobody else gets the answers of a caller who reads only its own records, and an index may find those.
        if read.as_ref().is_some_and(Outline::is_personal) {
            read =
                Outliner { sharing: Sharing::Values, ..outliner }.union(collection, &collection.rules, &compiled.rules);
        }
        let mask = |(field, bound): &(FieldId, Vec<BoundRule>)| {
            let written = &collection.field(*field).expect("a policy is used with its own catalog").rules;
            Some((*field, outliner.union(collection, written, bound)?))
        };
        let masked = compiled.fields.iter().filter(|(field, _)| compiled.masks.iter().any(|(id, _)| id == field));
        Outlines { is_closed: policy.hides_all(id), read, masks: masked.filter_map(mask).collect() }
    }

    pub(super) fn asks(&self) -> bool {
        self.read.iter().chain(self.masks.iter().map(|(_, outline)| outline)).any(Outline::asks)
    }
}

impl Outline {
    /// Whether it has a question.
    pub(super) fn asks(&self) -> bool {
        match self {
            Outline::Plain(_) => false,
            Outline::Asked(_) => true,
            Outline::Through(_, inner) => inner.asks(),
            Outline::All(parts) | Outline::Any(parts) => parts.iter().any(Outline::asks),
        }
    }

    /// Its filter; `None` if a part does not compile.
    pub(super) fn compile(&self, catalog: &Catalog, collection: &Collection) -> Option<Filter> {
        let related =
            |relation| Filter { root: Predicate::Related(0), relations: vec![relation], ..Filter::nothing(collection) };
        let compile_all = |parts: &[Outline]| -> Option<Vec<Filter>> {
            parts.iter().map(|part| part.compile(catalog, collection)).collect()
        };
        match self {
            Outline::Plain(condition) => Filter::of_rule(catalog, collection, condition).ok(),
            Outline::Asked(condition) => Some(related(Relation::asking(collection.id, condition.clone()))),
            Outline::Through(field, inner) => {
                let FieldKind::ToOne { target, index, .. } = collection.field(*field)?.kind else { return None };
                let inner = Box::new(inner.compile(catalog, catalog.collection(target)?)?);
                let kind = RelationKind::Reference { field: *field, index };
                Some(related(Relation::new(kind, target, Condition::Matches(inner))))
            }
            Outline::All(parts) => compile_all(parts)?.into_iter().reduce(Filter::and),
            Outline::Any(parts) => {
                Some(compile_all(parts)?.into_iter().reduce(Filter::or).unwrap_or_else(|| Filter::nothing(collection)))
            }
        }
    }

    /// Whether it holds only for the caller's own record, or for those that refer to it.
    fn is_personal(&self) -> bool {
        match self {
            Outline::Plain(_) => false,
            Outline::Asked(condition) => condition.field("id").is_some(),
            Outline::Through(_, inner) => inner.is_personal(),
            Outline::All(parts) => parts.iter().any(Outline::is_personal),
            Outline::Any(parts) => parts.iter().all(Outline::is_personal),
        }
    }
}

impl Outliner<'_> {
    /// The records that any of the bound rules lets the caller read; `None` for all.
    fn union(self, collection: &Collection, written: &[Rule], bound: &[BoundRule]) -> Option<Outline> {
        let outline = |rule: &BoundRule| {
            let source = &rule.filter.as_ref()?.source;
            let asked = written[rule.number - 1].filter.as_ref().filter(|_| self.sharing == Sharing::Answers);
            let split = asked.and_then(|condition| self.split(collection, condition));
            Some(split.unwrap_or_else(|| Outline::Plain(source.clone())))
        };
        let reading = bound.iter().filter(|rule| rule.operations.contains(&AccessOperation::Read));
        reading.map(outline).collect::<Option<_>>().map(Outline::Any)
    }

    /// A condition in which only questions have `$user.id`; `None` if there is none.
    fn split(self, collection: &Collection, condition: &Input) -> Option<Outline> {
        if !names_user(condition) {
            return self.plain(condition);
        }
        let Input::Object(members) = condition else { return None };
        let parts = members.iter().map(|(name, value)| self.split_member(collection, name, value));
        parts.collect::<Option<_>>().map(Outline::All)
    }

    fn split_member(self, collection: &Collection, name: &str, value: &Input) -> Option<Outline> {
        let alone = Input::Object(vec![(name.to_owned(), value.clone())]);
        if !names_user(value) {
            return self.plain(&alone);
        }
        let split_all = |parts: &[Input]| -> Option<Vec<Outline>> {
            parts.iter().map(|part| self.split(collection, part)).collect()
        };
        match (name, value) {
            ("and", Input::List(parts)) => return split_all(parts).map(Outline::All),
            ("or", Input::List(parts)) => return split_all(parts).map(Outline::Any),
            ("and" | "or" | "not", _) => return None,
            ("id", _) => return Some(Outline::Asked(alone)),
            _ => {}
        }
        let field = collection.field_named(name)?;
        match field.kind {
            FieldKind::ToOne { target, .. } if value.field("isNull").is_none() => {
                let inner = self.split(self.policy.catalog().collection(target)?, value)?;
                Some(Outline::Through(field.id, Box::new(inner)))
            }
            FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
                Some(Outline::Asked(alone))
            }
            _ => None,
        }
    }

    fn plain(self, condition: &Input) -> Option<Outline> {
        let arguments = self.policy.arguments();
        substitute(condition, &mut |name| arguments.get(name).cloned().ok_or(())).ok().map(Outline::Plain)
    }
}

fn names_user(condition: &Input) -> bool {
    parameters(condition).iter().any(|parameter| parameter == USER_ID)
}
