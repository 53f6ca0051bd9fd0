//! The keys of a change stream: equalities of its filter and rules, which tell the writes that can concern it.
//!
//! Invariant: where a collection has keys, the write of a record that has none of them, before or after the commit,
//! causes no change in the stream.

use super::dependency::Dependency;
use crate::catalog::{Collection, Field};
use crate::database::hash::hash;
use crate::filter::{Condition, Filter, Operator, Predicate, Relation, RelationKind};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, ValueRef, Version};

/// A condition with more values than this gives no key.
const LABELS_MAX: usize = 16;

/// A value in a fixed size. Equal values have equal labels, and others rarely.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Label([u8; 16]);

/// The part of a record that a key compares.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Selector {
    Id,
    Field(FieldId),
}

/// The records whose selected part has one of some values.
#[derive(Clone)]
struct Key {
    selector: Selector,
    labels: Vec<Label>,
}

/// The keys of one stream. Any write of a collection without keys may concern it.
#[derive(Default, PartialEq)]
pub(super) struct StreamKeys {
    /// The commit that wrote the catalog of the fields.
    pub(super) schema: Version,
    pub(super) labels: BTreeMap<(CollectionId, Selector), BTreeSet<Label>>,
}

/// What a stream reads to decide which records it reports.
pub(super) struct Conditions<'a> {
    pub(super) collection: &'a Collection,
    /// A record is reported only if it satisfies all of these on one side of a commit.
    pub(super) required: Vec<&'a Filter>,
    pub(super) dependencies: &'a [Dependency<'a>],
    /// Collections of which it needs every write.
    pub(super) whole: &'a BTreeSet<CollectionId>,
}

impl Label {
    /// `None` for a null, and for the types whose equal values can have different bytes.
    pub(super) fn of(value: ValueRef<'_>) -> Option<Label> {
        let number = |number: i64| Label(i128::from(number).to_be_bytes());
        match value {
            ValueRef::Uuid(id) => Some(id.into()),
            ValueRef::Int(int) => Some(number(int)),
            ValueRef::Bool(bool) => Some(number(bool.into())),
            ValueRef::String(text) => hash([text.as_bytes()].into_iter()).first_chunk().copied().map(Label),
            _ => None,
        }
    }

    fn of_operand(operand: &Value) -> Option<Label> {
        Label::of(match operand {
            Value::Uuid(id) => ValueRef::Uuid(*id),
            Value::Int(int) => ValueRef::Int(*int),
            Value::Bool(bool) => ValueRef::Bool(*bool),
            Value::String(text) => ValueRef::String(text),
            _ => return None,
        })
    }
}

impl From<DocumentId> for Label {
    fn from(id: DocumentId) -> Label {
        Label(id.0)
    }
}

impl StreamKeys {
    /// Takes one equality of the stream's own records, and carries it along the relations that it narrows.
    pub(super) fn of(conditions: &Conditions<'_>, schema: Version) -> StreamKeys {
        let Some(own) = conditions.own_key() else { return StreamKeys::default() };
        let mut keys = StreamKeys { schema, labels: BTreeMap::new() };
        keys.add(conditions.collection.id, &own);
        let mut whole = conditions.whole.clone();
        let mut found: Vec<Option<Key>> = Vec::new();
        for dependency in conditions.dependencies {
            let holders = dependency.parent.map_or(Some(&own), |parent| found[parent].as_ref());
            let key = holders.and_then(|holders| holders.along(dependency.relation));
            match &key {
                Some(key) => keys.add(dependency.relation.target, key),
                None => whole.extend(dependency.targets()),
            }
            found.push(key);
        }
        keys.labels.retain(|(collection, _), _| !whole.contains(collection));
        keys
    }

    /// Whether the collection has keys.
    pub(super) fn narrows(&self, collection: CollectionId) -> bool {
        self.labels.keys().any(|(keyed, _)| *keyed == collection)
    }

    fn add(&mut self, collection: CollectionId, key: &Key) {
        self.labels.entry((collection, key.selector)).or_default().extend(&key.labels);
    }
}

impl Conditions<'_> {
    /// Prefers an id, then a reference: those have the most values, and narrow relations.
    fn own_key(&self) -> Option<Key> {
        let mut keys = Vec::new();
        self.required.iter().for_each(|filter| add_keys(filter, &filter.root, &mut keys));
        let is_plain = |field: &&Field| field.computed.is_none() && field.list.is_none() && !field.encrypted;
        let rank = |key: &Key| match key.selector {
            Selector::Id => Some(0),
            Selector::Field(id) => {
                let field = self.collection.field(id).filter(is_plain)?;
                Some(if field.relation().is_some() { 1 } else { 2 })
            }
        };
        keys.into_iter().filter(|key| rank(key).is_some()).min_by_key(rank)
    }
}

impl Key {
    /// The key of the records to which a relation leads from those with this key.
    fn along(&self, relation: &Relation) -> Option<Key> {
        let selector = match (self.selector, &relation.kind) {
            // A reference without an index is the field of an embedded value.
            (Selector::Field(own), RelationKind::Reference { field, index: Some(_) })
                if own == *field || mutant("stream-key-follows-any-reference") =>
            {
                Selector::Id
            }
            (Selector::Id, RelationKind::Many { field, .. } | RelationKind::Unique { field, .. }) => {
                Selector::Field(*field)
            }
            _ => return None,
        };
        Some(Key { selector, labels: self.labels.clone() })
    }
}

/// Adds the equalities that every record which satisfies a part of a filter has.
fn add_keys(filter: &Filter, part: &Predicate, keys: &mut Vec<Key>) {
    match part {
        Predicate::All(parts) => parts.iter().for_each(|part| add_keys(filter, part, keys)),
        Predicate::Id { ids, among: true } if ids.len() <= LABELS_MAX => {
            keys.push(Key { selector: Selector::Id, labels: ids.iter().copied().map(Label::from).collect() });
        }
        Predicate::Value { field, test } if !test.folded => {
            let labels = test.operators.iter().find_map(|operator| match operator {
                Operator::Equal(operand) => Some(vec![Label::of_operand(operand)?]),
                Operator::In(operands) if operands.len() <= LABELS_MAX => {
                    operands.iter().map(Label::of_operand).collect()
                }
                _ => None,
            });
            keys.extend(labels.map(|labels| Key { selector: Selector::Field(*field), labels }));
        }
        Predicate::Related(number) => {
            let Relation { kind, condition, .. } = &filter.relations[*number];
            if let (RelationKind::Reference { field, .. }, Condition::Matches(inner)) = (kind, condition) {
                let mut targets = Vec::new();
                add_keys(inner, &inner.root, &mut targets);
                let by_id = targets.into_iter().find(|key| key.selector == Selector::Id);
                keys.extend(by_id.map(|key| Key { selector: Selector::Field(*field), ..key }));
            }
        }
        _ => {}
    }
}
