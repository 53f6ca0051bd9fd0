//! `DEFERRABLE` foreign keys and `SET CONSTRAINTS`.
//!
//! Invariant: a deferred reference leads to the row that has its key, and to a placeholder only while no row has it.

use super::Cells;
use super::target::Target;
use super::unchecked::unless_skipped;
use super::violation::{dangling, still_referenced};
use crate::scan::TableSource;
use crate::session::sqlstate::of_failure;
use crate::tables::{Column, Content, Deferral, ForeignKey, ReferentialAction, Start, Table};
use std::collections::BTreeSet;
use vivarium_schema::catalog::ColumnType;
use vivarium_schema::interactive::{AbsentKey, Dangling, Placeholder};
use vivarium_sql_engine::{Error, Result, Row, SqlState, Type, Utc, Value};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// A foreign key to the table that a statement writes.
struct Referrer<'a> {
    table: &'a Table,
    key: &'a ForeignKey,
    /// The collection and the field of its reference.
    field: (CollectionId, FieldId),
    /// The positions of the columns that it refers to.
    shown: Vec<usize>,
}

/// `SET CONSTRAINTS`, for those of these names or for all.
pub(crate) fn set_constraints(source: &TableSource, names: Option<&[String]>, mode: Deferral) -> Result<()> {
    let mut named = Vec::new();
    for name in names.unwrap_or_default() {
        let found = source.schema.tables.tables.iter().flat_map(|table| {
            let keys = table.indexes.iter().filter(|it| it.is_constraint).map(|it| (&it.name, it.deferral));
            let references = table.all_foreign_keys().map(|it| (&it.name, it.deferral));
            let all = keys.chain(references).chain(table.checks.iter().map(|it| (&it.name, Deferral::Never)));
            all.filter(|(each, _)| *each == name).map(move |(_, deferral)| (table.collection, deferral))
        });
        let found = Vec::from_iter(found);
        if found.is_empty() {
            return Err(Error::new(SqlState::UNDEFINED_OBJECT, format!("constraint \"{name}\" does not exist")));
        }
        if mode == Deferral::Deferred && found.iter().any(|(_, deferral)| !deferral.is_deferrable()) {
            return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("constraint \"{name}\" is not deferrable")));
        }
        named.extend(found.into_iter().map(|(collection, _)| ((collection, name.clone()), mode)));
    }
    source.with(|open| {
        let modes = &mut open.references().modes;
        if names.is_none() {
            modes.all = Some(mode);
            modes.named.clear();
        }
        modes.named.extend(named);
        Ok(())
    })?;
    for each in source.wait(async |open| open.dangling().await)? {
        let (table, key) = foreign_key_of(source, each)?;
        if !is_deferred(source, table, &key.name, key.deferral)? {
            return Err(violation(source, each)?);
        }
    }
    Ok(())
}

/// Checks the foreign keys that have waited.
pub(crate) fn check_references(source: &TableSource) -> Result<()> {
    if source.with(|open| Ok(open.references().is_settled()))? {
        return Ok(());
    }
    match source.wait(async |open| open.dangling().await)?.first() {
        Some(first) => Err(violation(source, *first)?),
        None => Ok(()),
    }
}

/// Refuses DDL while a deferred foreign key is violated: a schema change needs every reference to lead to a row.
pub(crate) fn refuse_pending_references(source: &TableSource) -> Result<()> {
    check_references(source).map_err(|error| match error.code {
        SqlState::FOREIGN_KEY_VIOLATION => Error::unsupported("DDL while a deferred foreign key is violated")
            .with_detail(error.detail.unwrap_or(error.message))
            .with_hint("Write the missing rows first."),
        _ => error,
    })
}

/// The error for a violation that cannot wait for the commit: 0A000 where PostgreSQL would let it wait.
pub(super) fn undeferred(
    source: &TableSource,
    table: &Table,
    (name, declared): (&str, Deferral),
    error: Error,
) -> Error {
    let is_in_block = source.with(|open| Ok(open.references().is_in_block));
    if !(is_in_block.unwrap_or(false) && is_deferred(source, table, name, declared).unwrap_or(false)) {
        return error;
    }
    Error { detail: error.detail, ..Error::unsupported(format_args!("deferring this violation of \"{name}\"")) }
        .with_hint("Write the rows in an order that satisfies the constraint, or in one statement.")
}

/// Whether a constraint is checked at the commit.
fn is_deferred(source: &TableSource, table: &Table, name: &str, declared: Deferral) -> Result<bool> {
    if !declared.is_deferrable() {
        return Ok(false);
    }
    source.with(|open| {
        let modes = &open.references().modes;
        let said = modes.named.get(&(table.collection, name.to_owned())).copied().or(modes.all);
        Ok(said.unwrap_or(declared) == Deferral::Deferred)
    })
}

impl<'a> Target<'a> {
    /// The placeholder for a key that no row has, if the foreign key is deferred.
    pub fn defer(&self, key: &ForeignKey, values: &[Value]) -> Result<Option<DocumentId>> {
        if !self.may_be_absent(key)? {
            return Ok(None);
        }
        self.source.context.note_miss();
        self.placeholder(key.target, absent_key(self.table, key, values)?, false).map(Some)
    }

    /// Whether a foreign key may have a key that no row has when the statement ends.
    pub fn may_be_absent(&self, key: &ForeignKey) -> Result<bool> {
        Ok(self.is_unchecked()?
            || can_dangle(self.source, self.table, key)?
                && is_deferred(self.source, self.table, &key.name, key.deferral)?)
    }

    /// Before rows are deleted, points their deferred references to placeholders.
    pub fn detach_deleted(&self, rows: &[&Row]) -> Result<()> {
        let is_unchecked = self.is_unchecked()?;
        for referrer in self.referrers() {
            if is_unchecked || referrer.key.on_delete == ReferentialAction::NoAction && self.defers(&referrer)? {
                let going = rows.iter().filter(|_| referrer.field.0 == self.table.collection).map(|row| self.id(row));
                self.detach(&referrer, rows, &going.collect())?;
            }
        }
        Ok(())
    }

    /// The same before keys change. `NO ACTION` is also satisfied if the statement gives the key to another row.
    pub fn detach_rekeyed(&self, rows: &[Row], changes: &[Cells]) -> Result<()> {
        let is_unchecked = self.is_unchecked()?;
        for referrer in self.referrers().filter(|it| is_unchecked || it.key.on_update == ReferentialAction::NoAction) {
            let is_rekeyed = |(_, cells): &(&Row, &Cells)| referrer.shown.iter().any(|at| cells[*at].is_some());
            let rekeyed = Vec::from_iter(rows.iter().zip(changes).filter(is_rekeyed));
            if rekeyed.is_empty() || !can_dangle(self.source, referrer.table, referrer.key)? {
                continue;
            }
            let new_key = |(row, cells): &(&Row, &Cells)| referrer.new_key_of(row, cells);
            let (taken, defers) =
                (BTreeSet::from_iter(rekeyed.iter().map(new_key)), is_unchecked || self.defers(&referrer)?);
            let detached =
                rekeyed.iter().map(|(row, _)| *row).filter(|row| defers || taken.contains(&referrer.key_of(row)));
            self.detach(&referrer, &Vec::from_iter(detached), &BTreeSet::new())?;
        }
        Ok(())
    }

    /// A violation by a change of these columns is a refusal if `NO ACTION` would let a later row take over the old key.
    pub fn unless_key_is_taken_later(&self, changed: &[usize], error: Error) -> Error {
        let may_wait = |referrer: Referrer<'_>| {
            referrer.key.on_update == ReferentialAction::NoAction
                && referrer.shown.iter().any(|at| changed.contains(at))
        };
        if error.code != SqlState::FOREIGN_KEY_VIOLATION || !self.referrers().any(may_wait) {
            return error;
        }
        Error {
            detail: error.detail,
            ..Error::unsupported("changing a referenced key before the last row of an upsert")
        }
        .with_hint("Use a statement for each row.")
    }

    /// Refuses an update that sets a foreign key to a key which it also changes. The reference would be looked up before
    /// that change, and follow it as under `CASCADE`.
    pub fn refuse_references_to_old_keys(&self, rows: &[Row], changes: &[Cells]) -> Result<()> {
        for referrer in self.referrers().filter(|it| it.field.0 == self.table.collection) {
            let key = referrer.key;
            let is_unchecked = self.is_unchecked()?;
            if key.on_update == ReferentialAction::Cascade && !is_unchecked {
                continue;
            }
            let keys =
                rows.iter().zip(changes).map(|(row, cells)| (referrer.key_of(row), referrer.new_key_of(row, cells)));
            let (old, new): (BTreeSet<Row>, BTreeSet<Row>) = keys.filter(|(old, new)| old != new).unzip();
            let Some(values) = written_keys(key, changes).find(|values| old.contains(values)) else { continue };
            let is_violation = match key.on_update {
                ReferentialAction::NoAction => !new.contains(&values) && !self.defers(&referrer)?,
                action => action == ReferentialAction::Restrict,
            };
            if is_violation && !is_unchecked {
                return Err(still_referenced(self.table, key, Some(&values)));
            }
            return Err(refers_to_changed_key());
        }
        Ok(())
    }

    /// An absent key is a refusal, and no violation, if the same update gives that key to a row.
    pub fn unless_key_is_new(&self, rows: &[Row], changes: &[Cells], error: Error) -> Error {
        let refers_to_new_key = |referrer: Referrer<'_>| {
            let new_key = |(row, cells): (&Row, &Cells)| {
                Some(referrer.new_key_of(row, cells)).filter(|it| *it != referrer.key_of(row))
            };
            let new = BTreeSet::from_iter(rows.iter().zip(changes).filter_map(new_key));
            written_keys(referrer.key, changes).any(|values| new.contains(&values))
        };
        let mut own = self.referrers().filter(|it| it.field.0 == self.table.collection);
        if error.code == SqlState::FOREIGN_KEY_VIOLATION && own.any(refers_to_new_key) {
            return refers_to_changed_key();
        }
        error
    }

    /// Points the references that waited for the keys of these written records to them.
    pub fn settle(&self, ids: &[DocumentId]) -> Result<()> {
        let collection = self.table.collection;
        if !self.source.with(|open| Ok(open.references().has_open(collection)))? {
            return Ok(());
        }
        let (rows, mut settled) = (self.read(ids)?, Vec::new());
        let mut moves = Vec::new();
        for referrer in self.referrers() {
            let (mut placeholders, mut records) = (Vec::new(), Vec::new());
            for (row, id) in rows.iter().zip(ids).filter(|(row, _)| !referrer.key_of(row).iter().any(Value::is_null)) {
                let key = absent_key(referrer.table, referrer.key, &referrer.key_of(row))?;
                if let Some(placeholder) = self.source.with(|open| Ok(open.references().find(collection, key)))? {
                    placeholders.push(placeholder);
                    records.push(*id);
                }
            }
            let found = self.source.wait(async |open| open.referrers(referrer.field, &placeholders).await)?;
            for (holders, to) in found.into_iter().zip(records) {
                moves.extend(holders.into_iter().map(|holder| (referrer.field, holder, to)));
            }
            settled.extend(placeholders);
        }
        self.repoint(&moves)?;
        self.source.with(|open| {
            settled.into_iter().for_each(|placeholder| open.references().close(collection, placeholder));
            Ok(())
        })
    }

    fn detach(&self, referrer: &Referrer<'_>, rows: &[&Row], except: &BTreeSet<DocumentId>) -> Result<()> {
        let ids = Vec::from_iter(rows.iter().map(|row| self.id(row)));
        let (found, mut moves) =
            (self.source.wait(async |open| open.referrers(referrer.field, &ids).await)?, Vec::new());
        for (row, mut holders) in rows.iter().zip(found) {
            holders.retain(|holder| !except.contains(holder));
            let values = referrer.key_of(row);
            if !holders.is_empty() && !values.iter().any(Value::is_null) {
                let key = absent_key(referrer.table, referrer.key, &values)?;
                let placeholder = self.placeholder(self.table.collection, key, true)?;
                moves.extend(holders.into_iter().map(|holder| (referrer.field, holder, placeholder)));
            }
        }
        self.repoint(&moves)
    }

    fn repoint(&self, moves: &[((CollectionId, FieldId), DocumentId, DocumentId)]) -> Result<()> {
        if moves.is_empty() {
            return Ok(());
        }
        self.write(async |open| open.repoint(moves).await)
    }

    fn placeholder(&self, collection: CollectionId, key: AbsentKey, was_removed: bool) -> Result<DocumentId> {
        self.source.with(|open| open.placeholder(collection, Placeholder { key, was_removed }).map_err(of_failure))
    }

    fn defers(&self, Referrer { table, key, .. }: &Referrer<'_>) -> Result<bool> {
        Ok(is_deferred(self.source, table, &key.name, key.deferral)? && can_dangle(self.source, table, key)?)
    }

    fn referrers(&self) -> impl Iterator<Item = Referrer<'a>> {
        let (target, tables) = (self.table, &self.source.schema.tables);
        let keys = tables.all().flat_map(|table| table.foreign_keys.iter().map(move |key| (table, key)));
        keys.filter(move |(_, key)| key.target == target.collection).filter_map(move |(table, key)| {
            let shown = key.target_columns.iter().map(|name| target.position(name)).collect::<Option<_>>()?;
            Some(Referrer { table, key, field: (table.collection, field_of(table, key)?), shown })
        })
    }
}

impl Referrer<'_> {
    fn key_of(&self, row: &[Value]) -> Row {
        self.shown.iter().map(|at| row[*at].clone()).collect()
    }

    fn new_key_of(&self, row: &[Value], cells: &Cells) -> Row {
        self.shown.iter().map(|at| cells[*at].as_ref().unwrap_or(&row[*at]).clone()).collect()
    }
}

/// A reference that shows ids could not show the id of a row that it does not lead to.
pub(super) fn can_dangle(source: &TableSource, table: &Table, key: &ForeignKey) -> Result<bool> {
    let shows_key = table.foreign_keys.contains(key)
        && field_of(table, key).is_some()
        && !table.columns[key.columns[0]].steps.is_empty();
    source.with(|open| Ok(shows_key && open.can_defer()))
}

/// The reference, if it is a field of the record itself.
pub(super) fn field_of(table: &Table, key: &ForeignKey) -> Option<FieldId> {
    match &table.columns[key.columns[0]].start {
        Start::Field(path) if path.len() == 1 => Some(path[0]),
        _ => None,
    }
}

fn absent_key(table: &Table, key: &ForeignKey, values: &[Value]) -> Result<AbsentKey> {
    let part = |(at, value): (&usize, &Value)| {
        let column: &Column = &table.columns[*at];
        let text = value.to_text(column.sql.ty, &Utc)?;
        // 1.50 and 1.5 are one key.
        let is_fraction = matches!(value, Value::Numeric(_)) && text.contains('.');
        let text = if is_fraction { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text };
        let key_type = if let Content::Value(field) = &column.content { field.column_type() } else { None };
        let is_padded = column.sql.ty == Type::Bpchar || matches!(key_type, Some((ColumnType::Char, _)));
        let text = if is_padded { text.trim_end_matches(' ').to_owned() } else { text };
        Ok((Vec::from_iter(column.steps.iter().map(|step| step.field)), text))
    };
    let mut parts = key.columns.iter().zip(values).map(part).collect::<Result<AbsentKey>>()?;
    parts.sort();
    Ok(parts)
}

fn foreign_key_of(source: &TableSource, dangling: Dangling) -> Result<(&Table, &ForeignKey)> {
    let found = source.schema.tables.of_collection(dangling.holder).and_then(|table| {
        Some((table, table.foreign_keys.iter().find(|key| field_of(table, key) == Some(dangling.field))?))
    });
    found.ok_or_else(|| Error::new(SqlState::FOREIGN_KEY_VIOLATION, "a deferred foreign key is violated"))
}

fn violation(source: &TableSource, found: Dangling) -> Result<Error> {
    let (table, key) = foreign_key_of(source, found)?;
    let placeholder = source.with(|open| Ok(open.references().get(key.target, found.placeholder).cloned()))?;
    let placeholder = placeholder.expect("a dangling reference has its placeholder");
    let values = key.columns.iter().map(|at| table.columns[*at].absent_value(&placeholder, 0));
    let values = values.collect::<Result<Row>>()?;
    let violation = if placeholder.was_removed {
        still_referenced(table, key, Some(&values))
    } else {
        dangling(table, key, &values)
    };
    Ok(unless_skipped(source, violation))
}

/// The values, without a null, that an update writes to the columns of a foreign key.
fn written_keys<'a>(key: &'a ForeignKey, changes: &'a [Cells]) -> impl Iterator<Item = Row> + 'a {
    let written = |cells: &Cells| -> Option<Row> {
        key.columns.iter().map(|at| cells[*at].clone().filter(|value| !value.is_null())).collect()
    };
    changes.iter().filter_map(written)
}

fn refers_to_changed_key() -> Error {
    Error::unsupported("setting a foreign key to a key that the same statement changes")
        .with_hint("Change the key and the foreign key in two statements.")
}
