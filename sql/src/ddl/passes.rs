//! The order of the actions of one `ALTER TABLE`. As in PostgreSQL, it follows from their kinds, and only within a kind
//! from the text.

use super::numbering::Numbering;
use super::schema::Schema;
use sqlparser::ast::{
    AlterColumnOperation as Change, AlterTableOperation as Operation, ColumnDef, ColumnOption, TableConstraint,
};
use vivarium_sql_engine::{Error, Result, identifier};

/// The kinds of actions, in the order in which they run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Drop,
    Type,
    Column,
    NotNull,
    Key,
    Default,
    Constraint,
    Other,
}

impl Schema {
    /// The constraints of a new column wait for the other columns, and its foreign key for the keys.
    pub(super) fn alter_in_passes(&mut self, table: &str, operations: &[Operation]) -> Result<()> {
        refuse_second_type(operations)?;
        let of = |pass: Pass| operations.iter().filter(move |operation| Pass::of(operation) == pass);
        of(Pass::Drop).chain(of(Pass::Type)).try_for_each(|operation| self.alter(table, operation))?;
        self.forget_comments_of_dropped();
        let mut added = Vec::new();
        for operation in of(Pass::Column) {
            let Operation::AddColumn { if_not_exists, column_def, .. } = operation else { continue };
            let name = identifier(&column_def.name);
            if *if_not_exists && self.column(table, &name).is_ok() {
                self.notices.push(format!("column \"{name}\" of relation \"{table}\" already exists, skipping"));
                continue;
            }
            self.add_column(table, column_def, Numbering::default())?;
            // A foreign key converts the values that the rows have by then.
            self.fill_rows(table, &name)?;
            added.push(column_def);
        }
        of(Pass::NotNull).try_for_each(|operation| self.alter(table, operation))?;
        for column in &added {
            self.add_constraints(table, &[with_options(column, is_key)], &[])?;
        }
        of(Pass::Key).try_for_each(|operation| self.alter(table, operation))?;
        added.iter().try_for_each(|column| self.complete_column(table, column))?;
        let mut rest = of(Pass::Default).chain(of(Pass::Constraint)).chain(of(Pass::Other));
        rest.try_for_each(|operation| self.alter(table, operation))
    }

    /// Adds what a new column declares beside its keys.
    fn complete_column(&mut self, table: &str, column: &ColumnDef) -> Result<()> {
        let name = identifier(&column.name);
        self.add_constraints(table, &[with_options(column, |option| !is_key(option))], &[])?;
        self.add_sign_check(table, &name, &column.data_type)?;
        let is_harmless = |option: &ColumnOption| match option {
            ColumnOption::NotNull => self.column(table, &name).is_ok_and(|slot| !slot.is_empty),
            ColumnOption::Null | ColumnOption::Default(_) | ColumnOption::ForeignKey(_) => true,
            _ => false,
        };
        if !column.options.iter().all(|option| is_harmless(&option.option)) {
            self.note_refusable(table);
        }
        self.fill_rows(table, &name)
    }
}

impl Pass {
    fn of(operation: &Operation) -> Pass {
        match operation {
            Operation::DropColumn { .. } | Operation::DropConstraint { .. } => Pass::Drop,
            Operation::AddColumn { column_position: None, .. } => Pass::Column,
            Operation::AlterColumn { op, .. } => match op {
                Change::DropDefault | Change::DropNotNull => Pass::Drop,
                Change::SetDataType { .. } => Pass::Type,
                Change::SetNotNull => Pass::NotNull,
                Change::SetDefault { .. } | Change::AddGenerated { .. } => Pass::Default,
                Change::GenericOptions { .. } => Pass::Other,
            },
            Operation::AddConstraint { constraint, .. } => match constraint {
                TableConstraint::PrimaryKey(_)
                | TableConstraint::Unique(_)
                | TableConstraint::PrimaryKeyUsingIndex(_)
                | TableConstraint::UniqueUsingIndex(_) => Pass::Key,
                _ => Pass::Constraint,
            },
            _ => Pass::Other,
        }
    }
}

fn is_key(option: &ColumnOption) -> bool {
    matches!(option, ColumnOption::PrimaryKey(_) | ColumnOption::Unique(_))
}

fn with_options(column: &ColumnDef, is_kept: fn(&ColumnOption) -> bool) -> ColumnDef {
    let mut column = column.clone();
    column.options.retain(|each| is_kept(&each.option));
    column
}

/// PostgreSQL would convert from the first type both times.
fn refuse_second_type(operations: &[Operation]) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    for operation in operations {
        if let Operation::AlterColumn { column_name, op: Change::SetDataType { .. } } = operation
            && !seen.insert(identifier(column_name))
        {
            return Err(Error::unsupported(format_args!("altering the type of column {column_name} twice")));
        }
    }
    Ok(())
}
