//! Orders net changes as steps, each of which leaves all references valid, so a long plan can be committed in parts.
//!
//! Invariant: the order depends only on the changes and on the source's tables. A follower resumes a plan by counting steps.

use super::decoding::Datum;
use super::mapping::{Mapping, Shape};
use super::net_changes::NetChanges;
use std::collections::BTreeMap;
use vivarium_schema::bulk::{Action, CLEAR_MAX, Step};
use vivarium_storage::DocumentId;

/// The steps that apply net changes.
pub struct Plan<'m> {
    changes: NetChanges<'m>,
    /// Each with its table. Their values are converted when they are sent.
    steps: Vec<(usize, Planned)>,
    /// For each step, whether it has to be committed with the one before it.
    is_joined: Vec<bool>,
}

/// A step. References are identified by their index in the table's mapping.
enum Planned {
    Clear(Option<usize>),
    /// Without these references, whose targets come later.
    Put(DocumentId, Vec<usize>),
    /// Writes such references.
    Complete(DocumentId, Vec<usize>),
    /// Clears these references of a record that is about to be deleted after their targets.
    Detach(DocumentId, Vec<usize>),
    Delete(DocumentId),
    Add(DocumentId),
    Remove(DocumentId),
    Link([DocumentId; 2], bool),
}

impl<'m> Plan<'m> {
    /// The plan that empties the links and the cyclic references of the imported tables. Their records can then be
    /// deleted in the reverse of their order.
    pub fn unlinking(mapping: &'m Mapping) -> Plan<'m> {
        let mut changes = NetChanges::new(mapping);
        changes.tables.iter_mut().for_each(|table| table.is_truncated = true);
        let mut steps = clears(&changes);
        steps.retain(|(_, step)| matches!(step, Planned::Clear(Some(_))));
        Plan { changes, is_joined: vec![false; steps.len()], steps }
    }

    /// The plan for these changes.
    pub fn of(changes: NetChanges<'m>) -> Plan<'m> {
        let early = early_deletes(&changes);
        let mut steps = clears(&changes);
        for (at, table) in changes.tables.iter().enumerate() {
            let unlinked = table.links.iter().filter(|(_, linked)| !**linked);
            steps.extend(unlinked.map(|(ends, _)| (at, Planned::Link(*ends, false))));
            let removed = table.copies.iter().flat_map(|(id, (more, _))| (*more..0).map(|_| Planned::Remove(*id)));
            steps.extend(removed.map(|step| (at, step)));
        }
        steps.extend(deletes(&changes, |at| early[at]));
        steps.extend(puts(&changes));
        steps.extend(deletes(&changes, |at| !early[at]));
        let is_joined = joined(&changes, &steps);
        Plan { changes, steps, is_joined }
    }

    /// How many steps there are.
    pub fn count(&self) -> usize {
        self.steps.len()
    }

    /// Whether a commit may end before this step.
    pub fn may_cut(&self, at: usize) -> bool {
        self.is_joined.get(at) != Some(&true)
    }

    /// The step with this number.
    ///
    /// # Errors
    /// A message, if a value does not fit its field.
    pub fn step(&self, number: usize) -> Result<Step, String> {
        let (at, planned) = &self.steps[number];
        let (mapping, changes) = (self.changes.mapping, &self.changes.tables[*at]);
        let table = &mapping.tables[*at];
        let text = |id: &DocumentId| table.global_id(*id).to_string();
        let field = |reference: &usize| table.references[*reference].field.clone();
        let fields = |cells: &[Datum]| {
            let wrong =
                |(column, reason)| format!("A row of {} cannot be imported, column {column}: {reason}", table.name);
            mapping.fields(*at, cells).map_err(wrong)
        };
        let cells = |id| changes.rows[id].cells.as_deref().expect("only rows that are there are put");
        let action = match planned {
            Planned::Clear(reference) => {
                Action::Clear { field: reference.as_ref().map(field), after: None, first: CLEAR_MAX }
            }
            Planned::Put(id, later) => {
                let mut fields = fields(cells(id))?;
                fields.extend(later.iter().map(|reference| (field(reference), serde_json::Value::Null)));
                let missing = || table.field_names().filter(|name| !fields.contains_key(*name)).cloned().collect();
                let copied = changes.rows[id].base.map(|base| (text(&base), missing()));
                Action::Put { id: text(id), fields, copied }
            }
            Planned::Complete(id, later) => {
                let mut fields = fields(cells(id))?;
                fields.retain(|name, _| later.iter().any(|reference| field(reference) == *name));
                Action::Update { id: text(id), fields }
            }
            Planned::Detach(id, references) => {
                let fields = references.iter().map(|reference| (field(reference), serde_json::Value::Null)).collect();
                Action::Update { id: text(id), fields }
            }
            Planned::Delete(id) => Action::Delete { id: text(id) },
            Planned::Add(id) => Action::Add { id: text(id), fields: fields(&changes.copies[id].1)? },
            Planned::Remove(id) => Action::Remove { id: text(id) },
            Planned::Link(ends, linked) => return Ok(mapping.link(*at, *ends, *linked)),
        };
        Ok(table.step(action))
    }
}

/// Clears links and cyclic references, then the tables, referencing tables first.
fn clears(changes: &NetChanges<'_>) -> Vec<(usize, Planned)> {
    let tables = changes.mapping.tables.iter().enumerate().rev().filter(|(at, _)| changes.tables[*at].is_truncated);
    let (mut relations, mut records) = (Vec::new(), Vec::new());
    for (at, table) in tables {
        if table.shape == Shape::Links {
            relations.push((at, Planned::Clear(Some(0))));
        } else {
            relations.extend(circular(changes.mapping, at).map(|(reference, _)| (at, Planned::Clear(Some(reference)))));
            records.push((at, Planned::Clear(None)));
        }
    }
    relations.into_iter().chain(records).collect()
}

/// For each table, whether its deletes can run before all puts, which frees their unique values in a plan that is
/// committed in parts. They cannot if a surviving row may reference them until it is put, or copies values from them.
fn early_deletes(changes: &NetChanges<'_>) -> Vec<bool> {
    let mut early: Vec<bool> =
        changes.tables.iter().map(|table| table.rows.values().all(|row| row.base.is_none())).collect();
    let is_updated = |at: &usize| changes.tables[*at].rows.values().any(|row| row.existed && row.cells.is_some());
    let mut open: Vec<usize> = (0..early.len()).filter(|at| !early[*at] || is_updated(at)).collect();
    while let Some(at) = open.pop() {
        for reference in &changes.mapping.tables[at].references {
            if std::mem::replace(&mut early[reference.target], false) {
                open.push(reference.target);
            }
        }
    }
    early
}

fn deletes(changes: &NetChanges<'_>, is_due: impl Fn(usize) -> bool) -> Vec<(usize, Planned)> {
    let gone = |at: usize| changes.tables[at].rows.iter().filter(|(_, row)| row.existed && row.cells.is_none());
    let (mut detached, mut deleted) = (Vec::new(), Vec::new());
    for at in (0..changes.tables.len()).rev().filter(|at| is_due(*at)) {
        let into_gone = circular(changes.mapping, at).filter(|(_, target)| gone(*target).next().is_some());
        let references: Vec<usize> = into_gone.map(|(reference, _)| reference).collect();
        for (id, _) in gone(at) {
            detached.extend((!references.is_empty()).then(|| (at, Planned::Detach(*id, references.clone()))));
            deleted.push((at, Planned::Delete(*id)));
        }
    }
    detached.into_iter().chain(deleted).collect()
}

/// Rows and links. Within a table they keep the source's order, which satisfied its unique keys.
fn puts(changes: &NetChanges<'_>) -> Vec<(usize, Planned)> {
    let (mut steps, mut completions) = (Vec::new(), Vec::new());
    for (at, table) in changes.tables.iter().enumerate() {
        let mut rows: Vec<_> =
            table.rows.iter().filter_map(|(id, row)| Some((row.changed_at, *id, row.cells.as_ref()?))).collect();
        rows.sort_unstable_by_key(|(changed_at, ..)| *changed_at);
        for (changed_at, id, cells) in rows {
            let comes_later = |(reference, target): &(usize, usize)| {
                // Only the server knows which record has a unique key, so any changed row may be the target.
                if changes.mapping.is_looked_up(at, *reference, cells) {
                    return !changes.tables[*target].rows.is_empty();
                }

                let row = changes
                    .mapping
                    .target_id(at, *reference, cells)
                    .and_then(|id| changes.tables[*target].rows.get(&id));
                row.is_some_and(|row| !row.existed && (*target > at || row.changed_at >= changed_at))
            };
            let later: Vec<usize> =
                circular(changes.mapping, at).filter(comes_later).map(|(reference, _)| reference).collect();
            completions.extend((!later.is_empty()).then(|| (at, Planned::Complete(id, later.clone()))));
            steps.push((at, Planned::Put(id, later)));
        }
        let added = table.copies.iter().flat_map(|(id, (more, _))| (0..*more).map(|_| Planned::Add(*id)));
        let linked = table.links.iter().filter(|(_, linked)| **linked).map(|(ends, _)| Planned::Link(*ends, true));
        steps.extend(added.chain(linked).map(|step| (at, step)));
    }
    steps.into_iter().chain(completions).collect()
}

/// The references of a table that lead to itself or to a later one, with their targets.
fn circular(mapping: &Mapping, at: usize) -> impl Iterator<Item = (usize, usize)> {
    let targets = mapping.tables[at].references.iter().map(|reference| reference.target).enumerate();
    targets.filter(move |(_, target)| *target >= at)
}

/// A put copies from a record as it was before the batch, so it shares a commit with an earlier put of that record.
fn joined(changes: &NetChanges<'_>, steps: &[(usize, Planned)]) -> Vec<bool> {
    let (mut put, mut needs) = (BTreeMap::new(), Vec::with_capacity(steps.len()));
    for (number, (at, step)) in steps.iter().enumerate() {
        let Planned::Put(id, _) = step else {
            needs.push(number);
            continue;
        };
        let base = changes.tables[*at].rows[id].base;
        needs.push(base.and_then(|base| put.get(&(*at, base)).copied()).unwrap_or(number));
        put.insert((*at, *id), number);
    }
    let (mut is_joined, mut earliest) = (vec![false; steps.len()], usize::MAX);
    for number in (0..steps.len()).rev() {
        earliest = earliest.min(needs[number]);
        is_joined[number] = earliest < number;
    }
    is_joined
}
