//! Splits the edits of a draft into schema changes.
//!
//! Invariant: a failure leaves everything unchanged. Unless the changes are made in one transaction, existing rows can
//! therefore only make the first one fail.
//!
//! A schema change backfills the default into required fields only; SQL backfills it into new columns only. So a first
//! step declares the defaults that SQL's backfill needs, and a second, which is applied in the same commit, declares
//! the final ones.

use super::Draft;
use super::default::is_sql_only;
use super::schema::{Entry, Schema, is_required, named_type, text_of};
use std::sync::Arc;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, SqlState};
use vivarium_storage::CollectionId;

/// Each step is a separate schema change, and holds a copy of the text.
const STEPS_MAX: usize = 200;

/// The value to backfill into existing rows that have none in a field.
#[derive(Clone, Debug)]
pub(super) struct Fill {
    field_type: String,
    /// `None` leaves them null.
    default: Option<Directive>,
}

impl Draft {
    /// For steps that are applied in one transaction. No row was written since `earlier` added its columns.
    #[must_use]
    pub fn atomic(mut self, earlier: Option<&Draft>) -> Draft {
        self.schema.is_atomic = true;
        let own = &self.schema.tables;
        if earlier.is_some_and(|it| own.values().map(Arc::as_ptr).eq(it.schema.tables.values().map(Arc::as_ptr))) {
            return self;
        }
        let has_empty = |entry: &Entry| entry.columns.iter().any(|slot| slot.is_empty);
        for (name, entry) in &mut self.schema.tables {
            let Some(known) = earlier.and_then(|earlier| earlier.schema.tables.get(name)) else { continue };
            if Arc::ptr_eq(known, entry) || !has_empty(known) && !has_empty(entry) {
                continue;
            }
            for slot in &mut Arc::make_mut(entry).columns {
                slot.is_empty = known.columns.iter().any(|each| each.is_empty && each.sql.name == slot.sql.name);
            }
        }
        self
    }
}

impl Schema {
    /// Backfills a new column's default into a table's existing rows.
    pub(super) fn fill_rows(&mut self, table: &str, column: &str) -> Result<()> {
        let field = self.own_field(table, column)?;
        let default = self
            .member(table, &field)
            .directive("default")
            .filter(|it| it.argument("key").is_none() && !is_sql_only(it))
            .cloned();
        // An earlier entry under this name was for a field that a foreign key has replaced, or predates the default.
        self.fills.remove(&(self.tables[table].type_name.clone(), field.clone()));
        self.note_fill(table, &field, default);
        Ok(())
    }

    /// Records a field's backfill value, unless an earlier edit of this step has set it.
    pub(super) fn note_fill(&mut self, table: &str, field: &str, default: Option<Directive>) {
        if self.tables[table].stored.is_some() {
            let field_type = named_type(self.member(table, field)).to_owned();
            let place = (self.tables[table].type_name.clone(), field.to_owned());
            self.fills.entry(place).or_insert(Fill { field_type, default });
        }
    }

    /// A schema change would number the nulls of a field that this step has added or made required.
    pub(super) fn refuse_numbered_nulls(&mut self, table: &str, field: &str) {
        let is_noted = self.fills.contains_key(&(self.tables[table].type_name.clone(), field.to_owned()));
        if is_noted && self.member(table, field).directive("autoIncrement").is_some() {
            let hint = "Fill the column and make it NOT NULL in an earlier transaction.";
            self.require_empty(table, "numbering a column that may hold nulls", hint);
        }
    }

    /// Ends the step if it is to fill this field with a default, which would not fit another type.
    pub(super) fn fill_now(&mut self, table: &str, field: &str) -> Result<()> {
        let place = (self.tables[table].type_name.clone(), field.to_owned());
        if self.fills.get(&place).is_some_and(|fill| fill.default.is_some()) {
            return self.end_step();
        }
        Ok(())
    }

    /// The SDL text with the defaults to backfill.
    pub(super) fn filling_text(&self) -> String {
        let mut outline = self.outline.clone();
        for ((type_name, field), fill) in &self.fills {
            let item = outline.definitions.iter_mut().find(|item| item.name == *type_name);
            let member = item.and_then(|item| item.members.iter_mut().find(|member| member.name == *field));
            let fits = |member: &&mut Item| fill.default.is_none() || named_type(member) == fill.field_type;
            let Some(member) = member.filter(fits) else { continue };
            if member.directive("autoIncrement").is_some() || fill.default.is_none() && !is_required(member) {
                continue;
            }
            if member.directive("default").map(ToString::to_string) != fill.default.as_ref().map(ToString::to_string) {
                member.remove_directive("default");
                member.directives.extend(fill.default.clone());
            }
            if !is_required(member) {
                member.field_type.push('!');
            }
        }
        text_of(&outline, &self.first_text)
    }

    /// Ends the step if it has dropped the name of a new type or field. The text must be valid at this point.
    pub(super) fn free_name(&mut self, coordinate: &str) -> Result<()> {
        if self.dropped.contains(coordinate) { self.end_step() } else { Ok(()) }
    }

    /// Records an edit that could fail on existing rows. After the first step, the failure would come too late.
    pub(super) fn note_refusable(&mut self, table: &str) {
        if !self.steps.is_empty() && !self.is_atomic {
            let hint = "Make this change in a transaction of its own.";
            self.require_empty(table, "a constraint or a new type in a transaction's second schema change,", hint);
            self.refusing.extend(self.tables[table].stored);
        }
    }

    /// The rows of a dropped table no longer matter, unless a step that still has the table could fail too late.
    pub(super) fn forget_rows(&mut self, collection: CollectionId) {
        if !self.refusing_earlier.contains(&collection) {
            self.must_be_empty.retain(|each| each.collection != collection);
        }
    }

    pub(super) fn end_step(&mut self) -> Result<()> {
        if self.steps.len() >= STEPS_MAX {
            let message = format!("the transaction needs more than {STEPS_MAX} schema changes");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).with_hint("Commit in between."));
        }
        let filling = self.filling_text();
        // Online, the last text before the next backfill is served during it, and so must have the declared defaults.
        let declared = (!self.is_atomic).then(|| self.outline.to_string()).filter(|declared| *declared != filling);
        self.steps.push(filling.into());
        self.steps.extend(declared.map(Into::into));
        self.refusing_earlier.append(&mut self.refusing);
        self.dropped.clear();
        self.fills.clear();
        Ok(())
    }
}
