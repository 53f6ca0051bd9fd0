//! `DISABLE TRIGGER ALL` and `session_replication_role = replica`, with which tools load rows in any order.
//!
//! Invariant: such a write checks no foreign key and follows none, as in PostgreSQL. Its references wait as deferred ones
//! do, and a transaction that would commit what only PostgreSQL can store is refused. The schema says which tables are
//! disabled. A transaction changes it only if it has not switched a table back by its commit, or by its next DDL.

use super::deferred::can_dangle;
use super::target::Target;
use crate::scan::TableSource;
use crate::tables::{ForeignKey, Table, quote};
use sqlparser::ast::{AlterTable, AlterTableOperation as Operation, Statement};
use vivarium_schema::catalog::Collection;
use vivarium_schema::interactive::Interactive;
use vivarium_sql_engine::{Error, Result, SqlState, hint, identifier, object_name, parse};
use vivarium_storage::CollectionId;

/// Whether an `ALTER TABLE` only disables or enables triggers.
pub(crate) fn switches_triggers(alter: &AlterTable) -> bool {
    alter.table_type.is_none()
        && matches!(alter.operations[..], [Operation::DisableTrigger { .. } | Operation::EnableTrigger { .. }])
}

/// Runs such a statement.
pub(crate) fn switch_triggers(source: &TableSource, alter: &AlterTable) -> Result<()> {
    let [operation @ (Operation::DisableTrigger { name } | Operation::EnableTrigger { name })] = &alter.operations[..]
    else {
        return Err(Error::unsupported("this ALTER TABLE"));
    };
    let table = match source.schema.table(&object_name(&alter.name)?) {
        Err(error) if alter.if_exists && error.code == SqlState::UNDEFINED_TABLE => return Ok(()),
        found => found?,
    };
    let which = identifier(name);
    if name.quote_style.is_some() || !["all", "user"].contains(&which.as_str()) {
        let message = format!("trigger \"{which}\" for table \"{}\" does not exist", table.name);
        return Err(Error::new(SqlState::UNDEFINED_OBJECT, message).with_hint(hint::FUNCTIONS));
    }
    let is_disabled = matches!(operation, Operation::DisableTrigger { .. });
    if is_disabled {
        refuse_trigger(source, table)?;
    }
    if which == "user" || is_disabled && keys_of(source, table).next().is_none() {
        return Ok(());
    }
    if is_disabled {
        refuse_immediate(source, table)?;
    }
    source.with(|open| {
        if table.links.is_none() {
            open.references().modes.disabled.insert(table.collection, is_disabled);
        }
        Ok(())
    })
}

/// The DDL that writes the transaction's switches into the schema. The transaction forgets them.
pub(crate) fn take_switches(source: &TableSource) -> Result<Vec<Statement>> {
    let changed = source.with(|open| {
        let mut switched = std::mem::take(&mut open.references().modes.disabled);
        switched.retain(|collection, is_disabled| *is_disabled != is_declared_disabled(open, *collection));
        Ok(switched)
    })?;
    let mut statements = Vec::new();
    for (collection, is_disabled) in changed {
        let Some(table) = source.schema.tables.of_collection(collection) else { continue };
        let verb = if is_disabled { "DISABLE" } else { "ENABLE" };
        let text = format!("ALTER TABLE {}.{} {verb} TRIGGER ALL", quote(&table.schema), quote(&table.name));
        statements.extend(parse(&text)?);
    }
    Ok(statements)
}

fn is_declared_disabled(open: &Interactive, collection: CollectionId) -> bool {
    open.whole_catalog().collection(collection).is_some_and(Collection::has_disabled_keys)
}

/// The error for a reference that leads to no row. PostgreSQL would keep one that was never checked.
pub(super) fn unless_skipped(source: &TableSource, violation: Error) -> Error {
    if !source.with(|open| Ok(open.references().has_skipped_checks)).unwrap_or(false) {
        return violation;
    }
    Error::unsupported("keeping a foreign key that leads to no row")
        .with_detail(violation.detail.unwrap_or(violation.message))
        .with_hint("Write the missing rows in the same transaction. ENABLE TRIGGER ALL brings back the cascades.")
}

impl Target<'_> {
    /// Whether this write checks no foreign key. Refuses one that would have to.
    pub(super) fn is_unchecked(&self) -> Result<bool> {
        let is_unchecked = self.source.with(|open| {
            let is_declared = is_declared_disabled(open, self.table.collection);
            let references = open.references();
            let switched = references.modes.disabled.get(&self.table.collection).copied();
            let is_disabled = self.table.links.is_none() && switched.unwrap_or(is_declared);
            references.has_skipped_checks |= references.is_replica || is_disabled;
            Ok(references.is_replica || is_disabled)
        })?;
        if is_unchecked {
            refuse_trigger(self.source, self.table)?;
            refuse_immediate(self.source, self.table)?;
        }
        Ok(is_unchecked)
    }
}

/// The foreign keys of a table and those to it, each with the table that has it.
fn keys_of<'s>(source: &'s TableSource, table: &'s Table) -> impl Iterator<Item = (&'s Table, &'s ForeignKey)> {
    let all = source.schema.tables.all().flat_map(|from| from.all_foreign_keys().map(move |key| (from, key)));
    let is_target = move |key: &ForeignKey| table.links.is_none() && key.target == table.collection;
    all.filter(move |(from, key)| (&from.schema, &from.name) == (&table.schema, &table.name) || is_target(key))
}

/// Refuses a table with a foreign key that cannot wait for its row.
fn refuse_immediate(source: &TableSource, table: &Table) -> Result<()> {
    for (from, key) in keys_of(source, table) {
        if !can_dangle(source, from, key)? {
            return Err(Error::unsupported(format_args!("disabling the foreign key \"{}\"", key.name))
                .with_detail(
                    "It shows the ids of records, it shares its columns, or access rules apply to the session.",
                )
                .with_hint("Enable the triggers, and write the rows in an order that satisfies it."));
        }
    }
    Ok(())
}

fn refuse_trigger(source: &TableSource, table: &Table) -> Result<()> {
    let has_trigger = source.with(|open| {
        Ok(open.whole_catalog().logic.triggers.iter().any(|trigger| trigger.collection == table.collection))
    })?;
    if has_trigger {
        return Err(Error::unsupported(format_args!("disabling the @trigger of \"{}\"", table.name))
            .with_hint("`vivarium import` loads records without running triggers."));
    }
    Ok(())
}
