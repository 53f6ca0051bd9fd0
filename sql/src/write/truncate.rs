//! `TRUNCATE`: a `DELETE` of all rows of each table, referencing tables first.

use super::Memory;
use super::target::Target;
use crate::scan::{TableScan, TableSource};
use crate::tables::Table;
use sqlparser::ast::{CascadeOption, Truncate, TruncateIdentityOption};
use vivarium_sql_engine::{Error, Result, Scan, SqlState, object_name};

pub(crate) fn truncate(statement: &Truncate, source: &TableSource) -> Result<()> {
    if statement.partitions.is_some() {
        return Err(Error::unsupported("TRUNCATE with this clause"));
    }
    let named = statement.table_names.iter().map(|each| source.schema.table(&object_name(&each.name)?));
    let mut tables: Vec<&Table> = named.collect::<Result<_>>()?;
    let is_outside = |table: &&Table, tables: &[&Table]| {
        tables.iter().all(|each| each.name != table.name) && tables.iter().any(|each| refers(table, each))
    };
    while let Some(other) = source.schema.tables.tables.iter().find(|table| is_outside(table, &tables)) {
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
    while !tables.is_empty() {
        let unreferenced = tables.iter().position(|table| !tables.iter().any(|other| refers(other, table)));
        let table = tables.remove(unreferenced.unwrap_or(0));
        let scan = Scan { columns: (0..table.columns.len()).collect(), ..Scan::default() };
        let (mut rows, mut memory) = (Vec::new(), Memory::new(Some(Box::new(source.context.work()))));
        for batch in TableScan::new(source, table, &scan)? {
            let batch = batch?;
            batch.iter().try_for_each(|row| memory.add(row))?;
            rows.extend(batch);
        }
        let (target, count) = (Target { source, table }, rows.len());
        if target.delete(rows)?.len() < count {
            return Err(target.denied());
        }
    }
    Ok(())
}

fn refers(table: &Table, to: &Table) -> bool {
    table.name != to.name && table.foreign_keys.iter().any(|key| key.target_table == to.name)
}
