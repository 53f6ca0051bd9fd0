//! A filter or a read rule whose relations are all references of the record itself, as in `room: { … }`, evaluated on columns.
//!
//! 1. Its conditions on stored values decide the rows that they can.
//! 2. Each record that one of the other rows refers to gets its verdict. The operation remembers it.
//! 3. Each relation is replaced with a test of its column against those verdicts, and that predicate selects the rows.
//!
//! Invariant: it keeps the rows whose records [`View::matches`] accepts, and reads no record that is not read for those.

use super::filter_match::ascending;
use super::follow::Starts;
use super::gate::Evaluation;
use super::memo::Subject;
use super::{Verdict, View};
use crate::TransactionError;
use crate::filter::{Condition, Filter, Predicate, Relation, RelationKind};
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_storage::document::{Column, Segment};
use vivarium_storage::meter;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DocumentId, FieldId, ValueRef};

/// A filter that follows only references.
pub(super) struct ReferenceFilter {
    filter: Arc<Filter>,
    references: Vec<Reference>,
    /// Holds for the rows that match whatever their references lead to.
    surely: Predicate,
    /// Holds for the rows that may match.
    possibly: Predicate,
}

/// A relation that the filter tests.
struct Reference {
    /// Its position in [`Filter::relations`].
    number: usize,
    field: FieldId,
    /// Whether it stands under an odd number of negations.
    is_negated: bool,
}

impl ReferenceFilter {
    /// `None` if the filter follows another kind of relation, or a reference in an embedded value.
    pub(super) fn of(filter: &Arc<Filter>) -> Option<ReferenceFilter> {
        let mut used = Vec::new();
        let surely = filter.root.with_relations(&mut |number, is_negated| {
            used.push((number, is_negated));
            Predicate::constant(is_negated)
        });
        if surely.follows_relations() {
            return None;
        }
        let possibly = filter.root.with_relations(&mut |_, is_negated| Predicate::constant(!is_negated));

        let mut references = Vec::with_capacity(used.len());
        for (number, is_negated) in used {
            let RelationKind::Reference { field, .. } = filter.relations[number].kind else { return None };
            references.push(Reference { number, field, is_negated });
        }
        Some(ReferenceFilter { filter: Arc::clone(filter), references, surely, possibly })
    }

    /// Adds the fields whose columns it reads.
    pub(super) fn add_fields(&self, fields: &mut Vec<FieldId>) {
        self.surely.add_fields(fields);
        fields.extend(self.references.iter().map(|reference| reference.field));
    }

    /// Whether it reads the ids of the rows.
    pub(super) fn reads_id(&self) -> bool {
        self.surely.reads_id()
    }

    /// Clears the `rows` that do not match in this view. Boxed, because a relation's condition may scan columns in turn.
    pub(super) fn retain<'f>(
        &'f self,
        view: &'f mut View<'_>,
        segment: &'f Segment,
        rows: &'f mut [bool],
    ) -> Evaluation<'f, ()> {
        Box::pin(async move {
            sometimes("a reference is followed from columns");
            let open = view.compute(|| {
                self.possibly.retain_rows(segment, rows);
                self.open_rows(segment, rows)
            })?;

            let mut tests = BTreeMap::new();
            for reference in &self.references {
                let relation = &self.filter.relations[reference.number];
                let ids = view.compute(|| referenced_ids(segment.column(reference.field), &open))?;
                let verdicts = verdicts_on(view, relation, &ids).await?;
                tests.insert(reference.number, reference.test(relation, &ids, &verdicts));
            }

            let resolved = self.filter.root.with_relations(&mut |number, _| tests[&number].clone());
            view.compute(|| resolved.retain_rows(segment, rows))
        })
    }

    /// Those of the rows whose verdict depends on their references.
    fn open_rows(&self, segment: &Segment, rows: &[bool]) -> Vec<bool> {
        let mut admitted = rows.to_vec();
        self.surely.retain_rows(segment, &mut admitted);
        rows.iter().zip(admitted).map(|(is_asked, is_admitted)| *is_asked && !is_admitted).collect()
    }
}

impl Reference {
    /// The predicate on its column that has the relation's truth for the rows that refer to one of `ids`, or to nothing.
    fn test(&self, relation: &Relation, ids: &[DocumentId], verdicts: &[Verdict]) -> Predicate {
        // As for a record, an undecided relation works against a match.
        let holds = |verdict: Verdict| verdict == Verdict::Yes || verdict == Verdict::Undecided && self.is_negated;
        let matching = ids.iter().zip(verdicts).filter(|(_, verdict)| holds(**verdict)).map(|(id, _)| *id);
        let test = Predicate::refers_to(self.field, matching);
        if matches!(relation.condition, Condition::Exists(false)) { Predicate::Not(Box::new(test)) } else { test }
    }
}

/// The records that some rows of a column refer to, ascending and distinct.
fn referenced_ids(column: &Column, rows: &[bool]) -> Vec<DocumentId> {
    meter::charge(rows.len());
    let mut is_met = vec![false; column.code_count() as usize];
    let mut ids = Vec::new();
    for (code, is_asked) in column.codes().iter().zip(rows) {
        if *is_asked
            && !std::mem::replace(&mut is_met[*code as usize], true)
            && let ValueRef::Uuid(id) = column.value(*code)
        {
            ids.push(id);
        }
    }
    ascending(ids)
}

/// The verdict of a reference's condition on each of the ascending `ids`.
async fn verdicts_on(
    view: &mut View<'_>,
    relation: &Relation,
    ids: &[DocumentId],
) -> Result<Vec<Verdict>, TransactionError> {
    let subject = Subject::Compiled { serial: relation.serial, legs_left: 0 };
    let recalled = view.recall::<Verdict>(subject, Starts::of(ids));
    let missing = recalled.missing().ids;
    let found = view.verdicts_on_targets(relation, missing.to_vec()).await?;
    let mut computed = Vec::from_iter(missing.iter().map(|id| found.of(*id)));
    if mutant("column-rule-skips-a-verdict")
        && let Some(last) = computed.last_mut()
    {
        *last = Verdict::Yes;
    }
    view.complete(recalled, computed).await
}
