//! `TRUNCATE`: one marker for each large table, or else a `DELETE` of all rows of each table, referencing tables first.

use super::Memory;
use super::target::Target;
use crate::scan::{TableScan, TableSource};
use crate::tables::{ForeignKey, Table};
use sqlparser::ast::{CascadeOption, Truncate, TruncateIdentityOption};
use vivarium_sql_engine::{Error, Result, Row, Scan, SqlState, Value, local_name};

pub(crate) fn truncate(statement: &Truncate, source: &TableSource) -> Result<()> {
    if statement.partitions.is_some() {
        return Err(Error::unsupported("TRUNCATE with this clause"));
    }
    let named = statement.table_names.iter().map(|each| source.schema.table(&local_name(&each.name, source)?));
    let mut tables: Vec<&Table> = named.collect::<Result<_>>()?;
    let is_outside = |table: &&Table, tables: &[&Table]| {
        tables.iter().all(|each| each.path() != table.path()) && tables.iter().any(|each| keys(table, each).count() > 0)
    };
    while let Some(other) = source.schema.tables.all().find(|table| is_outside(table, &tables)) {
        if statement.cascade != Some(CascadeOption::Cascade) {
            let error = Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "cannot truncate a table referenced in a foreign key constraint",
            );
            return Err(error.with_hint(format!(
                "Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.",
                other.name
            )));
        }
        tables.push(other);
    }
    if statement.identity == Some(TruncateIdentityOption::Restart) {
        tables.iter().try_for_each(|table| source.restart_sequences(table))?;
    }

    let collections = Vec::from_iter(tables.iter().map(|table| table.collection));
    if let Some(table) = tables.first().filter(|_| tables.iter().all(|table| table.links.is_none()))
        && (Target { source, table }).write(async |transaction| transaction.truncate(&collections).await)?
    {
        return Ok(());
    }
    delete_rows(source, tables).map_err(|error| match error.code {
        SqlState::PROGRAM_LIMIT_EXCEEDED => error.with_hint(
            "Delete the rows in several transactions. TRUNCATE deletes each row where there are access rules, triggers, \
             files, links or @history, and after DDL in the same transaction.",
        ),
        _ => error,
    })
}

fn delete_rows<'s>(source: &'s TableSource, mut tables: Vec<&'s Table>) -> Result<()> {
    let mut detaches = false;
    while !tables.is_empty() {
        let refers = |table: &Table, to: &Table| keys(table, to).any(|key| !detaches || !is_nullable(table, key));
        let unreferenced = tables.iter().position(|table| !tables.iter().any(|other| refers(other, table)));
        if unreferenced.is_none() && !detaches {
            tables.iter().try_for_each(|table| detach(source, table, &tables)).map_err(refuse_cycle)?;
            detaches = true;
            continue;
        }
        let target = Target { source, table: tables.remove(unreferenced.unwrap_or(0)) };
        let (rows, _memory) = all_rows(source, target.table)?;
        if rows.is_empty() {
            source.context.note_miss();
        }
        if rows.len() > target.delete(rows).map_err(refuse_cycle)?.len() {
            return Err(target.denied());
        }
    }
    Ok(())
}

/// Breaks cycles: sets a table's nullable foreign keys to the other tables to null.
fn detach(source: &TableSource, table: &Table, others: &[&Table]) -> Result<()> {
    let mut nulls = vec![None; table.columns.len()];
    for key in others.iter().flat_map(|to| keys(table, to)).filter(|key| is_nullable(table, key)) {
        key.columns.iter().for_each(|at| nulls[*at] = Some(Value::Null));
    }
    if nulls.iter().all(Option::is_none) {
        return Ok(());
    }
    let (rows, _memory) = all_rows(source, table)?;
    Target { source, table }.update(&rows, vec![nulls; rows.len()]).map(drop)
}

/// PostgreSQL checks no constraint among tables that it empties together.
fn refuse_cycle(error: Error) -> Error {
    if ![SqlState::FOREIGN_KEY_VIOLATION, SqlState::CHECK_VIOLATION].contains(&error.code) {
        return error;
    }
    Error::unsupported("TRUNCATE of rows that cannot be deleted one table after another")
        .with_detail(error.message)
        .with_hint("Drop that constraint first, and add it again.")
}

fn all_rows(source: &TableSource, table: &Table) -> Result<(Vec<Row>, Memory)> {
    let scan = Scan { columns: (0..table.columns.len()).collect(), ..Scan::default() };
    let (mut rows, mut memory) = (Vec::new(), Memory::new(Some(Box::new(source.context.work()))));
    for batch in TableScan::new(source, table, &scan)? {
        let batch = batch?;
        batch.iter().try_for_each(|row| memory.add(row))?;
        rows.extend(batch);
    }
    Ok((rows, memory))
}

/// The foreign keys from a table to another one.
fn keys<'t>(table: &'t Table, to: &'t Table) -> impl Iterator<Item = &'t ForeignKey> {
    let is_other = table.path() != to.path() && to.links.is_none();
    table.all_foreign_keys().filter(move |key| is_other && key.target == to.collection)
}

fn is_nullable(table: &Table, key: &ForeignKey) -> bool {
    key.columns.iter().all(|at| table.columns[*at].nullable)
}
