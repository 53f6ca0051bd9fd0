//! Applies operations to the tables serially, and predicts the response or the error codes of each.

use super::expected::Expected;
use super::tables::{Row, Tables};
use crate::check::model::Refusal;
use crate::workload::rows::filter::{Datum, Filter, target};
use crate::workload::rows::table::{Kind, Table};
use crate::workload::rows::{Change, NewRow, OnConflict, Operation, Part, RelationWrite};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use vivarium_oracle::relation::{self, Deletion, OnDelete, Reference, Relink};

const DUPLICATE: Refusal = Refusal(&["UNIQUE_VIOLATION"]);
const MISSING: Refusal = Refusal(&["NOT_FOUND", "REFERENCE_VIOLATION"]);
const PRECONDITION: Refusal = Refusal(&["PRECONDITION_FAILED"]);
const RESTRICTED: Refusal = Refusal(&["REFERENCE_VIOLATION"]);
/// Several errors in one input: which comes first is unspecified.
const SEVERAL: Refusal = Refusal(&["UNIQUE_VIOLATION", "NOT_FOUND", "REFERENCE_VIOLATION"]);

/// Another error while a duplicate key is pending: the response reports both.
const PENDING_DUPLICATE: Refusal =
    Refusal(&["UNIQUE_VIOLATION", "NOT_FOUND", "REFERENCE_VIOLATION", "PRECONDITION_FAILED"]);

impl Tables {
    /// Applies an operation that commits at `version`, and returns the expected response to each part.
    ///
    /// # Errors
    /// [`Refusal`]; the tables must then be discarded.
    pub fn run(&mut self, operation: &Operation, version: u64) -> Result<Vec<Expected>, Refusal> {
        if operation.reads_first() && self.row(Table::Gate, crate::workload::rows::GATE).is_none() {
            return Err(MISSING);
        }
        let mut answers = Vec::with_capacity(operation.parts.len());
        for part in &operation.parts {
            let open = self.has_duplicate_key();
            let done = self.part(part, version);
            answers.push(
                done.map_err(|refusal| if open || self.has_duplicate_key() { PENDING_DUPLICATE } else { refusal })?,
            );
        }
        // Unique constraints are deferred to the end of the operation.
        let has_duplicate_key = self.has_duplicate_key();
        self.written.clear();
        if has_duplicate_key { Err(DUPLICATE) } else { Ok(answers) }
    }

    /// True while two records have one unique value.
    fn has_duplicate_key(&self) -> bool {
        let is_shared = |(of, name): &(Table, String)| {
            self.row(*of, name).is_some_and(|row| self.duplicate_of(*of, name, row).is_some())
        };
        self.written.iter().any(is_shared)
    }

    fn part(&mut self, part: &Part, version: u64) -> Result<Expected, Refusal> {
        Ok(match part {
            Part::Create { of, rows } => {
                self.create_all(*of, rows, version)?;
                let (_, many) = of.root_fields();
                let shown: Vec<Value> = rows.iter().map(|row| self.show(*of, &row.name)).collect();
                Expected::Payload(json!({ many: shown, "affectedCount": rows.len() }))
            }
            Part::CreateOnConflict { of, rows, on_conflict } => {
                let outcomes = self.create_on_conflict(*of, rows, on_conflict, version)?;
                let (_, many) = of.root_fields();
                let shown: Vec<Value> = outcomes.iter().map(|(name, _)| self.show(*of, name)).collect();
                let affected = outcomes.iter().filter(|(_, written)| *written).count();
                Expected::Payload(json!({ many: shown, "affectedCount": affected }))
            }
            Part::Upsert { of, by, row, fields } => {
                let there = self.conflicting_row(*of, by, row);
                let name = there.clone().unwrap_or_else(|| row.name.clone());
                match &there {
                    Some(name) => {
                        self.change(&Change { fields: fields.clone(), ..Change::of(*of, name.as_str()) }, version)?;
                    }
                    None => self.create(*of, row, version)?,
                }
                let (one, _) = of.root_fields();
                Expected::Payload(json!({ "created": there.is_none(), one: self.show(*of, &name) }))
            }
            Part::Change(change) => {
                self.change(change, version)?;
                let (one, _) = change.of.root_fields();
                Expected::Payload(json!({ one: self.show(change.of, &change.name) }))
            }
            Part::Delete { of, name } => {
                self.row(*of, name).ok_or(MISSING)?;
                let (one, _) = of.root_fields();
                let shown = json!({ one: self.show(*of, name) });
                self.delete(*of, std::slice::from_ref(name), version)?;
                Expected::Payload(shown)
            }
            Part::Get { of, by, value } => {
                let found = match value {
                    Datum::Text(name) if by == "name" => self.row(*of, name).map(|_| name),
                    value => self.find_by_key(*of, by, value),
                };
                Expected::Record(found.map_or(Value::Null, |name| self.show(*of, name)))
            }
            Part::List(query) => self.list(query),
            Part::Aggregate(aggregate) => self.aggregate(aggregate),
            Part::Walk(walk) => self.page(walk),
        })
    }

    /// Creates records, and collects the errors of all rows.
    fn create_all(&mut self, of: Table, rows: &[NewRow], version: u64) -> Result<(), Refusal> {
        combine_errors(rows.iter().map(|row| self.create(of, row, version)).collect())
    }

    fn create(&mut self, of: Table, new: &NewRow, version: u64) -> Result<(), Refusal> {
        let missing = new.fields.iter().any(|(field, value)| !self.targets_exist(of, field, value));
        let taken = of.has_unique_name() && self.row(of, &new.name).is_some();
        let row = Row { fields: new.fields.clone(), version };
        Tables::check_input(taken, missing)?;
        self.put(of, &new.name, normalize(of, &new.name, row));
        self.written.push((of, new.name.clone()));
        Ok(())
    }

    /// The record that has the value of a unique field that a new one would have. Nulls are not equal.
    fn conflicting_row(&self, of: Table, by: &str, row: &NewRow) -> Option<String> {
        if by == "name" {
            return self.row(of, &row.name).map(|_| row.name.clone());
        }
        let value = row.fields.get(by).filter(|value| **value != Datum::Null)?;
        self.find_by_key(of, by, value).cloned()
    }

    /// The record with a value; while several have it, the one that was written last.
    fn find_by_key(&self, of: Table, by: &str, value: &Datum) -> Option<&String> {
        let having = self.of(of).filter(|(_, row)| row.field(by) == value).map(|(name, _)| name);
        having.max_by_key(|name| self.written.iter().rposition(|(table, written)| (*table, written) == (of, *name)))
    }

    /// Creates records with `onConflict`. Returns each row's record, and whether it was written.
    fn create_on_conflict(
        &mut self,
        of: Table,
        rows: &[NewRow],
        on_conflict: &OnConflict,
        version: u64,
    ) -> Result<Vec<(String, bool)>, Refusal> {
        let mut outcomes = Vec::new();
        for row in rows {
            let Some(name) = self.conflicting_row(of, &on_conflict.by, row) else {
                self.create(of, row, version)?;
                outcomes.push((row.name.clone(), true));
                continue;
            };
            let matches = |filter: &Filter| self.matches(of, &name, filter);
            let overwritten =
                on_conflict.overwrites.as_ref().filter(|_| on_conflict.filter.as_ref().is_none_or(matches));
            if let Some(fields) = overwritten {
                // Create inputs omit null fields.
                let is_given = |value: &Datum| *value != Datum::Null;
                let given = row.fields.iter().filter(|(field, value)| fields.contains(field) && is_given(value));
                let fields = given.map(|(field, value)| (field.clone(), value.clone())).collect();
                self.change(&Change { fields, ..Change::of(of, name.as_str()) }, version)?;
            }
            outcomes.push((name, overwritten.is_some()));
        }
        Ok(outcomes)
    }

    /// Rejects duplicate names and dangling references.
    fn check_input(taken: bool, missing: bool) -> Result<(), Refusal> {
        match (taken, missing) {
            (true, true) => Err(SEVERAL),
            (true, false) => Err(DUPLICATE),
            (false, true) => Err(MISSING),
            (false, false) => Ok(()),
        }
    }

    /// Another record that has the unique values of this one.
    fn duplicate_of(&self, of: Table, name: &str, row: &Row) -> Option<&String> {
        let same = |fields: &&&[&str], other: &Row| {
            fields.iter().all(|field| *row.field(field) != Datum::Null && row.field(field) == other.field(field))
        };
        let mut others = self.of(of).filter(|(other, _)| *other != name);
        others.find(|(_, other)| of.unique().iter().any(|fields| same(&fields, other))).map(|(name, _)| name)
    }

    fn targets_exist(&self, of: Table, field: &str, value: &Datum) -> bool {
        match (of.kind(field), value) {
            (Kind::One(to, _), Datum::Text(name)) => self.row(to, name).is_some(),
            (Kind::Links(to) | Kind::Linked(to, _) | Kind::Many(to, _), Datum::Names(names)) => {
                names.iter().all(|name| self.row(to, name).is_some())
            }
            _ => true,
        }
    }

    fn change(&mut self, change: &Change, version: u64) -> Result<(), Refusal> {
        let (of, name) = (change.of, change.name.as_str());
        let row = self.row(of, name).ok_or(Refusal(&["NOT_FOUND"]))?;
        if change.version.is_some_and(|wanted| wanted != row.version) {
            return Err(PRECONDITION);
        }
        if let Some(condition) = &change.condition
            && !self.matches(of, name, condition)
        {
            return Err(PRECONDITION);
        }
        let named = |relation_write: &RelationWrite| {
            let sets = relation_write.sets.iter().flatten();
            let changed = relation_write.updates.iter().map(|row| &row.name).chain(&relation_write.deletes);
            let moved = relation_write.connects.iter().chain(&relation_write.disconnects);
            Datum::Names(moved.chain(sets).chain(changed).cloned().collect())
        };
        let missing = change.fields.iter().any(|(field, value)| !self.targets_exist(of, field, value))
            || change.relation_writes.iter().any(|each| !self.targets_exist(of, &each.field, &named(each)));
        let mut next = row.clone();
        next.fields.extend(change.fields.clone());
        for (field, by) in &change.adds {
            if let Datum::Int(number) = next.field(field) {
                next.fields.insert(field.clone(), Datum::Int(number + by));
            }
        }
        if !change.fields.is_empty() || !change.adds.is_empty() || !change.relation_writes.is_empty() {
            next.version = version;
        }
        self.put(of, name, normalize(of, name, next));
        self.written.push((of, name.to_owned()));
        // Errors of nested writes are reported together with the record's own.
        let mut done = vec![Tables::check_input(false, missing)];
        done.extend(change.relation_writes.iter().map(|relation_write| self.relink(of, name, relation_write, version)));
        combine_errors(done)
    }

    /// Applies nested writes in the database's order: update, delete, disconnect, connect, create.
    fn relink(&mut self, of: Table, name: &str, relation_write: &RelationWrite, version: u64) -> Result<(), Refusal> {
        let field = &relation_write.field;
        let target = target(of, field);
        let mut changed = relation_write.updates.iter().map(|row| &row.name).chain(&relation_write.deletes);
        let related: BTreeSet<String> = self.related(of, name, field).into_iter().map(str::to_owned).collect();
        // Nested updates and deletes reach related records only.
        let mut done = vec![Tables::check_input(false, changed.any(|other| !related.contains(other)))];
        for row in relation_write.updates.iter().filter(|row| related.contains(&row.name)) {
            let change = Change { fields: row.fields.clone(), ..Change::of(target, row.name.as_str()) };
            done.push(self.change(&change, version));
        }
        let mut deleted = relation_write.deletes.clone();
        deleted.retain(|other| related.contains(other));
        if let Some(filter) = &relation_write.deletes_all {
            let matches = |other: &&str| self.matches(target, other, filter);
            deleted.extend(self.related(of, name, field).into_iter().filter(matches).map(str::to_owned));
        }
        if !deleted.is_empty() {
            done.push(self.delete(target, &deleted, version));
        }
        done.push(self.move_links(of, name, relation_write, version));
        for row in &relation_write.creates {
            let mut row = row.clone();
            if let Kind::Many(_, there) = of.kind(field) {
                row.fields.insert(there.to_owned(), Datum::Text(name.to_owned()));
            }
            done.push(self.create(target, &row, version));
            self.link(of, name, field, &row.name, version);
        }
        combine_errors(done)
    }

    fn move_links(
        &mut self,
        of: Table,
        name: &str,
        relation_write: &RelationWrite,
        version: u64,
    ) -> Result<(), Refusal> {
        let field = &relation_write.field;
        let there: Vec<String> = self.related(of, name, field).into_iter().map(str::to_owned).collect();
        let relink = Relink {
            set: relation_write.sets.as_deref(),
            connect: &relation_write.connects,
            disconnect: &relation_write.disconnects,
        };
        for other in relink.removed(there) {
            self.unlink(of, name, field, &other, version)?;
        }
        for other in relink.added() {
            self.link(of, name, field, other, version);
        }
        Ok(())
    }

    fn link(&mut self, of: Table, name: &str, field: &str, other: &str, version: u64) {
        let (owner, at, held, value) = match of.kind(field) {
            Kind::Links(_) => (of, name, field, other),
            Kind::Linked(table, there) => (table, other, there, name),
            Kind::Many(table, there) => {
                if let Some(row) = self.row_mut(table, other) {
                    row.fields.insert(there.to_owned(), Datum::Text(name.to_owned()));
                    row.version = version;
                }
                return;
            }
            _ => unreachable!("{field} leads to one record"),
        };
        if let Some(row) = self.row_mut(owner, at) {
            let links = row.links_mut(held);
            if let Err(position) = links.binary_search_by(|link| link.as_str().cmp(value)) {
                links.insert(position, value.to_owned());
            }
        }
    }

    fn unlink(&mut self, of: Table, name: &str, field: &str, other: &str, version: u64) -> Result<(), Refusal> {
        match of.kind(field) {
            Kind::Links(_) => self.row_mut(of, name).into_iter().for_each(|row| remove_link(row, field, other)),
            Kind::Linked(table, there) => {
                self.row_mut(table, other).into_iter().for_each(|row| remove_link(row, there, name));
            }
            Kind::Many(table, there) => {
                if !matches!(table.kind(there), Kind::One(_, OnDelete::SetNull)) {
                    return Err(RESTRICTED);
                }
                if let Some(row) = self.row_mut(table, other) {
                    row.fields.remove(there);
                    row.version = version;
                }
            }
            _ => unreachable!("{field} leads to one record"),
        }
        Ok(())
    }

    fn delete(&mut self, of: Table, names: &[String], version: u64) -> Result<(), Refusal> {
        let targets = names.iter().map(|name| (of, name.clone())).collect();
        let Deletion { deleted, set_null } = relation::delete(targets, self.references()).ok_or(RESTRICTED)?;
        for Reference { from: (table, name), field, .. } in set_null {
            if let Some(row) = self.row_mut(table, &name) {
                row.fields.remove(field);
                row.version = version;
            }
        }
        for (table, name) in &deleted {
            self.remove(*table, name);
        }
        for table in Table::ALL {
            for field in table.fields() {
                let Kind::Links(to) = field.kind else { continue };
                let is_deleted = |link: &String| deleted.contains(&(to, link.clone()));
                let linked = self.of(table).filter(|(_, row)| row.links(field.name).iter().any(is_deleted));
                for name in linked.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
                    let Some(row) = self.row_mut(table, &name) else { continue };
                    row.links_mut(field.name).retain(|link| !is_deleted(link));
                }
            }
        }
        Ok(())
    }

    /// Every to-one reference in the tables.
    fn references(&self) -> Vec<Reference<'static, (Table, String)>> {
        let mut found = Vec::new();
        for table in Table::ALL {
            for field in table.fields() {
                let Kind::One(to, on_delete) = field.kind else { continue };
                found.extend(self.of(table).filter_map(|(name, row)| {
                    let to = (to, row.reference(field.name)?.to_owned());
                    Some(Reference { from: (table, name.clone()), field: field.name, to, on_delete })
                }));
            }
        }
        found
    }
}

/// Combines the results of the writes in one input, whose errors are all reported.
fn combine_errors(done: Vec<Result<(), Refusal>>) -> Result<(), Refusal> {
    let refusals: Vec<Refusal> = done.into_iter().filter_map(Result::err).collect();
    match refusals.as_slice() {
        [] => Ok(()),
        [first, rest @ ..] if rest.iter().all(|refusal| refusal == first) => Err(*first),
        _ => Err(SEVERAL),
    }
}

/// Sorts and deduplicates links, and fills in the computed fields.
fn normalize(of: Table, name: &str, mut row: Row) -> Row {
    for field in of.fields().iter().filter(|field| matches!(field.kind, Kind::Links(_))) {
        let links = row.links_mut(field.name);
        links.sort();
        links.dedup();
    }
    if of == Table::Sample {
        let number = |field| if let Datum::Int(number) = row.field(field) { *number } else { 0 };
        let (score, plain) = (number("score"), number("plain"));
        row.fields.insert("rating".into(), Datum::Int(score * 2 + plain));
        row.fields.insert("caption".into(), Datum::Text(format!("{name}/{plain}")));
    }
    row
}

fn remove_link(row: &mut Row, field: &str, other: &str) {
    row.links_mut(field).retain(|link| link != other);
}

#[cfg(test)]
#[path = "execute_test.rs"]
mod tests;
