//! Whether records have some relative that matches a filter, without reading all their relatives.
//!
//! Relatives are read in growing portions until one matches. If the filter names records, as in "a member is this user",
//! the relation is read from their end when that is shorter.

use super::{IndexRef, Verdict, View};
use crate::TransactionError;
use crate::catalog::FieldKind;
use crate::filter::{Condition, Filter, Operator, Predicate, Quantifier, Relation, RelationKind};
use vivarium_storage::engine::Scan;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::buggify_setting;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, ValueRef};

/// The first portion, for a filter that names records and for others. Most relations end within it.
const FIRST_NAMED: usize = 8;
const FIRST: usize = 64;
const GROWTH: usize = 8;

/// A question about the relatives of records of `collection`.
#[derive(Clone, Copy)]
pub(super) struct AnyRelative<'a> {
    pub(super) collection: CollectionId,
    /// To many records.
    pub(super) relation: &'a Relation,
    pub(super) filter: &'a Filter,
}

/// Records that a filter names, and the index that leads from them towards the parents.
struct Named {
    ids: Vec<DocumentId>,
    index: IndexRef,
}

impl View<'_> {
    /// The answer for each of the parents, which ascend.
    pub(super) async fn any_relative(
        &mut self,
        question: AnyRelative<'_>,
        parents: &[DocumentId],
    ) -> Result<Vec<Verdict>, TransactionError> {
        let AnyRelative { relation, filter, .. } = question;
        let (RelationKind::Many { index, .. } | RelationKind::Links { index, .. }) = relation.kind else {
            unreachable!("a quantifier is over many records")
        };
        let (index, named) = (IndexRef::new(index, relation.target), self.named(question));
        let first = if named.is_some() { FIRST_NAMED } else { FIRST };
        let mut portion = if buggify_setting("buggify: relatives are read one at first") { 1 } else { first };
        let mut answers = vec![Verdict::No; parents.len()];
        let mut open = Vec::from_iter(0..parents.len());
        let scan = |parent: &DocumentId| Scan { range: self.relation_range(index, *parent), reverse: false, limit: 0 };
        let mut scans = Vec::from_iter(parents.iter().map(scan));
        while !open.is_empty() {
            let asked = Vec::from_iter(open.iter().map(|at| parents[*at]));
            let mut relatives = self.next_ids(index, &mut scans, portion).await?;
            let mut full = portion;
            if let Some(named) = named.as_ref().filter(|_| relatives.iter().any(|ids| ids.len() == portion))
                && let most = portion.saturating_mul(asked.len())
                && let Some(found) = Box::pin(self.relatives_through(named, relation, &asked, most)).await?
            {
                (relatives, full) = (found, usize::MAX);
            }
            let verdicts = self.verdicts_among(relation.target, filter, relatives.concat()).await?;
            let mut undecided = Vec::new();
            for ((at, scan), ids) in open.into_iter().zip(scans).zip(relatives) {
                answers[at] = answers[at].max(verdicts.over(Quantifier::Some, &ids));
                if answers[at] != Verdict::Yes && ids.len() == full {
                    undecided.push((at, scan));
                }
            }
            (open, scans) = undecided.into_iter().unzip();
            portion = portion.saturating_mul(GROWTH);
        }
        Ok(answers)
    }

    /// The records of which a matching link leads to one, or a matching relative refers to one.
    fn named(&mut self, AnyRelative { collection, relation, filter }: AnyRelative<'_>) -> Option<Named> {
        if let RelationKind::Links { inverse, .. } = relation.kind {
            return Some(Named { ids: named_ids(filter)?.to_vec(), index: IndexRef::new(inverse, collection) });
        }
        let target = self.collection(relation.target);
        let named = find_conjunct(&filter.root, &|conjunct| {
            let (field, ids) = named_targets(filter, conjunct)?;
            let FieldKind::ToOne { index, .. } = target.field(field)?.kind else { return None };
            let index = target.index(index?)?;
            let is_usable = index.ready && index.elements[0].direction == Direction::Ascending;
            is_usable.then_some(Named { ids, index: IndexRef::new(index.id, target.id) })
        })?;
        self.has_all_entries(named.index.id).then_some(named)
    }

    /// Those relatives of each parent that may match, hidden ones included; `None` if that needs `most` entries or more.
    async fn relatives_through(
        &mut self,
        named: &Named,
        relation: &Relation,
        parents: &[DocumentId],
        most: usize,
    ) -> Result<Option<Vec<Vec<DocumentId>>>, TransactionError> {
        let (mut view, each) = (self.including_hidden(), most / named.ids.len().max(1));
        if each == 0 {
            return Ok(None);
        }
        let found = view.first_related(named.index, &named.ids, each).await?;
        if found.iter().any(|ids| ids.len() == each) {
            return Ok(None);
        }
        let mut relatives = vec![Vec::new(); parents.len()];
        let mut add = |parent: &DocumentId, relative: DocumentId| {
            if let Ok(at) = parents.binary_search(parent) {
                relatives[at].push(relative);
            }
        };
        if let RelationKind::Many { field, .. } = relation.kind {
            let ids = found.concat();
            let mut rest = ids.as_slice();
            while !rest.is_empty() {
                for record in view.take_visible(relation.target, &mut rest).await? {
                    if let ValueRef::Uuid(parent) = record.document().field(field) {
                        add(&parent, record.id);
                    }
                }
            }
        } else {
            for (relative, linked) in named.ids.iter().zip(&found) {
                linked.iter().for_each(|parent| add(parent, *relative));
            }
        }
        Ok(Some(relatives))
    }
}

/// The ids, ascending, outside which no record matches the filter.
pub(super) fn named_ids(filter: &Filter) -> Option<&[DocumentId]> {
    find_conjunct(&filter.root, &|conjunct| match conjunct {
        Predicate::Id { ids, among: true } => Some(ids.as_slice()),
        _ => None,
    })
}

/// The reference that a conjunct limits to some records, and those. In a rule it compares the stored ids.
fn named_targets(filter: &Filter, conjunct: &Predicate) -> Option<(FieldId, Vec<DocumentId>)> {
    match conjunct {
        Predicate::Related(number) => match &filter.relations[*number] {
            Relation { kind: RelationKind::Reference { field, .. }, condition: Condition::Matches(inner), .. } => {
                Some((*field, named_ids(inner)?.to_vec()))
            }
            _ => None,
        },
        Predicate::Value { field, test } => {
            let [Operator::In(values)] = &test.operators[..] else { return None };
            let id = |value: &Value| if let Value::Uuid(id) = value { Some(*id) } else { None };
            Some((*field, values.iter().map(id).collect::<Option<_>>()?))
        }
        _ => None,
    }
}

fn find_conjunct<'p, T>(root: &'p Predicate, find: &impl Fn(&'p Predicate) -> Option<T>) -> Option<T> {
    match root {
        Predicate::All(parts) => parts.iter().find_map(|part| find_conjunct(part, find)),
        other => find(other),
    }
}
