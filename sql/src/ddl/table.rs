//! `CREATE`, `ALTER` and `DROP TABLE`, and `COMMENT`.

use super::Dropping;
use super::column::ENCRYPTED;
use super::column_type::enum_column_type;
use super::namespace::{own_name, schema_argument};
use super::numbering::Numbering;
use super::schema::{Entry, Schema, Slot, has_dependents, list};
use crate::tables::{Tables, names};
use sqlparser::ast::{
    self, AlterTableOperation as Operation, CommentDef, CommentObject, DropBehavior, ObjectName, SqlOption,
};
use sqlparser::tokenizer::Token;
use std::collections::BTreeSet;
use vivarium_schema::Input;
use vivarium_schema::catalog::FieldKind;
use vivarium_schema::catalog::snake_case;
use vivarium_sql_engine::{
    self as engine, Error, Result, SequenceChange, SqlState, Type, hint, identifier, object_name,
};

/// The SDL's limit on types.
const TYPES_MAX: usize = 1_000;

impl Schema {
    pub(super) fn create_table(&mut self, create: &ast::CreateTable) -> Result<()> {
        refuse_variants(create)?;
        if create.query.is_some() {
            return Err(Error::unsupported("CREATE TABLE AS without a session").with_hint("Send it to the SQL port."));
        }
        let table = self.new_key(&create.name)?;
        if create.if_not_exists && self.has_relation(&table) {
            self.notices.push(format!("relation \"{table}\" already exists, skipping"));
            return Ok(());
        }
        self.refuse_taken(&table)?;
        if self.makes_links && self.create_links(&table, create)? {
            return Ok(());
        }
        self.refuse_more_types()?;
        let mut item = self.new_collection(&table)?;
        item.set_argument("table", "key", Some(list(&[])));
        let id = Slot {
            sql: engine::Column { hidden: true, ..engine::Column::new("_id", Type::Text) },
            path: Vec::new(),
            is_empty: true,
        };
        let entry = Entry { type_name: item.name.clone(), columns: vec![id], ..Entry::default() };
        self.tables.insert(table.clone(), entry.into());
        self.outline.push(item);
        self.name_table(&table);
        let numbering = self.table_options(&table, create)?;
        create.columns.iter().try_for_each(|column| self.add_column(&table, column, numbering.clone()))?;
        self.add_constraints(&table, &create.columns, &create.constraints)?;
        create.columns.iter().try_for_each(|it| self.add_sign_check(&table, &identifier(&it.name), &it.data_type))
    }

    pub(super) fn alter_table(&mut self, alter: &ast::AlterTable) -> Result<()> {
        if alter.table_type == Some(ast::AlterTableType::Foreign) {
            return Err(Error::unsupported("a foreign table"));
        }
        let mut table = self.relation_key(&alter.name)?;
        // `pg_dump` names the owner of a sequence so.
        if matches!(alter.operations[..], [Operation::OwnerTo { .. }]) && self.has_sequence(&table) {
            return Ok(());
        }
        if let [Operation::RenameTable { table_name: ast::RenameTableNameKind::To(new) }] = &alter.operations[..]
            && !self.tables.contains_key(&table)
            && self.has_relation(&table)
        {
            if !self.has_sequence(&table) {
                return self.rename_index(&alter.name, new);
            }
            let rename = SequenceChange::RenameTo(ast::Ident::with_quote('"', own_name(new)?));
            return self.alter_sequence(&table, false, &[rename]);
        }
        if alter.if_exists && !self.tables.contains_key(&table) {
            self.notices.push(format!("relation \"{table}\" does not exist, skipping"));
            return Ok(());
        }
        self.table(&table)?;
        // PostgreSQL takes a rename only alone. With other actions it is MySQL's, which runs them as they are written.
        let is_rename = |operation: &Operation| {
            matches!(
                operation,
                Operation::RenameTable { .. } | Operation::RenameColumn { .. } | Operation::RenameConstraint { .. }
            )
        };
        if !alter.operations.iter().any(is_rename) {
            return self.alter_in_passes(&table, &alter.operations);
        }
        for operation in &alter.operations {
            match operation {
                Operation::RenameTable {
                    table_name: ast::RenameTableNameKind::To(name) | ast::RenameTableNameKind::As(name),
                } => {
                    table = self.rename_table(&table, names::key(names::split(&table).0, &own_name(name)?))?;
                }
                other => self.alter_in_passes(&table, std::slice::from_ref(other))?,
            }
        }
        Ok(())
    }

    pub(super) fn drop_tables(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        let mut tables = Vec::new();
        for name in names {
            let name = self.relation_key(name)?;
            if self.tables.contains_key(&name) {
                tables.push(name);
            } else if options.if_exists {
                self.notices.push(format!("table \"{name}\" does not exist, skipping"));
            } else {
                return Err(Error::new(SqlState::UNDEFINED_TABLE, format!("table \"{name}\" does not exist")));
            }
        }
        for table in &tables {
            self.refuse_returned(table)?;
            let others = self.references_to(table).filter(|(from, _)| !tables.contains(from));
            for (from, key) in Vec::from_iter(others.map(|(from, key)| (from.clone(), key.name.clone()))) {
                let dependent = format!("constraint {key} on table {from}");
                if !options.cascade {
                    return Err(
                        has_dependents(&format!("table {table}"), &dependent).with_hint("Drop that table first.")
                    );
                }
                self.notices.push(format!("drop cascades to {dependent}"));
                match self.tables.get(&from).map(|entry| entry.links.is_some()) {
                    Some(true) => self.drop_links(&from),
                    Some(false) => self.drop_foreign_key(&from, &key)?,
                    None => {}
                }
            }
        }
        // Links are fields of the other tables' types.
        for table in &tables {
            if self.tables.get(table).is_some_and(|entry| entry.links.is_some()) {
                self.drop_links(table);
            }
        }
        for table in &tables {
            let Some(entry) = self.tables.remove(table) else { continue };
            entry.stored.into_iter().for_each(|collection| self.forget_rows(collection));
            self.remove_definition(&entry.type_name);
            self.remove_other_sides(&entry.type_name);
        }
        Ok(())
    }

    /// Not even `CASCADE` drops a function: clients call it, and SQL could not declare it again.
    fn refuse_returned(&self, table: &str) -> Result<()> {
        let stored = self.tables.get(table).filter(|entry| entry.links.is_none()).and_then(|entry| entry.stored);
        let returns = |kind: &FieldKind| matches!(kind, FieldKind::ToOne { target, .. } if Some(*target) == stored);
        match self.functions.iter().find(|function| returns(&function.field.kind)) {
            None => Ok(()),
            Some(function) => {
                Err(has_dependents(&format!("table {table}"), &format!("function {}", function.coordinate()))
                    .with_hint("Remove the function with `vivarium schema apply` first."))
            }
        }
    }

    pub(super) fn comment(&mut self, kind: &CommentObject, name: &ObjectName, comment: Option<&str>) -> Result<()> {
        let (path, comment) = (object_name(name)?, comment.filter(|text| !text.is_empty()));
        let item = match (kind, path.split_last()) {
            (CommentObject::Table, _) => {
                let table = self.relation_key_of(&path)?;
                match self.table(&table)?.links.clone() {
                    Some(field) => self.member(&table, &field),
                    None => self.item(&table),
                }
            }
            (CommentObject::Column, Some((column, table))) => {
                let table = self.relation_key_of(table)?;
                let field = self.own_field(&table, column)?;
                self.member(&table, &field)
            }
            (CommentObject::Type, _) => {
                let type_name = self.enum_type(&self.type_key(name)?)?;
                self.definition_mut(&type_name)
            }
            _ => return Err(Error::unsupported(format_args!("COMMENT ON {kind}"))),
        };
        item.describe(comment);
        Ok(())
    }

    pub(super) fn refuse_more_types(&self) -> Result<()> {
        if self.outline.definitions.len() >= TYPES_MAX {
            return Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("a database has at most {TYPES_MAX} tables and types"),
            ));
        }
        Ok(())
    }

    /// Runs any action but `ADD COLUMN` and `RENAME TO`.
    pub(super) fn alter(&mut self, table: &str, operation: &Operation) -> Result<()> {
        let dropping = |if_exists: &bool, behavior: &Option<DropBehavior>| Dropping {
            if_exists: *if_exists,
            cascade: *behavior == Some(DropBehavior::Cascade),
        };
        match operation {
            Operation::DropColumn { column_names, if_exists, drop_behavior, .. } => column_names
                .iter()
                .try_for_each(|name| self.drop_column(table, &identifier(name), dropping(if_exists, drop_behavior))),
            Operation::RenameColumn { old_column_name, new_column_name } => {
                self.rename_column(table, &identifier(old_column_name), &identifier(new_column_name))
            }
            Operation::AlterColumn { column_name, op } => self.alter_column(table, &identifier(column_name), op),
            Operation::AddConstraint { constraint, .. } => {
                self.note_refusable(table);
                self.add_constraint(table, constraint)
            }
            Operation::DropConstraint { if_exists, name, drop_behavior } => {
                self.drop_constraint(table, &identifier(name), dropping(if_exists, drop_behavior))
            }
            Operation::RenameConstraint { old_name, new_name } => {
                self.rename_constraint(table, &identifier(old_name), &identifier(new_name))
            }
            // Every constraint is validated when it is added.
            Operation::ValidateConstraint { name } => self.find_constraint(table, &identifier(name)),
            Operation::DisableTrigger { name } | Operation::EnableTrigger { name }
                if name.quote_style.is_none() && identifier(name) == "all" =>
            {
                let has_keys = !self.records(table)?.foreign_keys.is_empty() || self.references_to(table).count() > 0;
                let is_disabled = has_keys && matches!(operation, Operation::DisableTrigger { .. });
                self.item(table).set_argument("table", "foreignKeysDisabled", is_disabled.then_some(Input::Bool(true)));
                Ok(())
            }
            Operation::OwnerTo { .. } => {
                self.notices.push("tables have no owners: rights are @access rules in the SDL".to_owned());
                Ok(())
            }
            Operation::EnableRowLevelSecurity
            | Operation::DisableRowLevelSecurity
            | Operation::ForceRowLevelSecurity
            | Operation::NoForceRowLevelSecurity => {
                Err(Error::unsupported("row level security").with_hint(hint::RIGHTS))
            }
            Operation::AttachPartition { .. } | Operation::DetachPartition { .. } | Operation::AddPartitions { .. } => {
                Err(Error::unsupported("a partition").with_hint(hint::PLACEMENT))
            }
            other => {
                let words = Vec::from_iter(other.to_string().split(' ').take(2).map(str::to_owned));
                Err(Error::unsupported(format_args!("ALTER TABLE ... {}", words.join(" "))))
            }
        }
    }

    /// The type keeps its name, so GraphQL and REST stay as they are.
    fn rename_table(&mut self, old: &str, new: String) -> Result<String> {
        self.refuse_taken(&new)?;
        self.pin_link_tables(old);
        self.pin_constraint_names(old, None);
        let entry = self.tables.remove(old).expect("the table was looked up");
        self.tables.insert(new.clone(), entry);
        for key in self.references_to_mut(old) {
            key.target.clone_from(&new);
        }
        self.name_table(&new);
        Ok(new)
    }

    /// Spells out a table's name unless it is the derived one.
    fn name_table(&mut self, table: &str) {
        let (entry, name) = (self.tables[table].clone(), Some(Input::String(names::split(table).1.to_owned())));
        match &entry.links {
            Some(field) => self.member(table, field).set_argument("table", "name", name),
            None => {
                let is_derived = snake_case(&self.root_names(&entry.type_name).1) == names::split(table).1;
                let item = self.item(table);
                // The name reads best in front of the key.
                let key = item.argument("table", "key").cloned();
                item.set_argument("table", "key", None);
                item.set_argument("table", "name", name.filter(|_| !is_derived));
                item.set_argument("table", "schema", schema_argument(table));
                item.set_argument("table", "key", key);
            }
        }
    }

    /// The names of a type's tables of links are derived from that of its own.
    fn pin_link_tables(&mut self, table: &str) {
        let type_name = &self.tables[table].type_name;
        let links = self.tables.iter().filter(|(_, entry)| entry.type_name == *type_name && entry.links.is_some());
        for name in Vec::from_iter(links.map(|(name, _)| name.clone())) {
            self.name_table(&name);
        }
    }

    /// Reads MySQL's options. Those about storage, and PostgreSQL's, have no meaning here.
    fn table_options(&mut self, table: &str, create: &ast::CreateTable) -> Result<Numbering> {
        let ast::CreateTableOptions::Plain(options) = &create.table_options else { return Ok(Numbering::default()) };
        let mut numbering = Numbering::default();
        for option in options {
            match option {
                SqlOption::Comment(CommentDef::WithEq(text) | CommentDef::WithoutEq(text)) => {
                    self.item(table).describe(Some(text));
                }
                SqlOption::KeyValue { key, value } if key.to_string().eq_ignore_ascii_case("AUTO_INCREMENT") => {
                    numbering = Numbering::starting(value)?;
                }
                SqlOption::KeyValue { key, value } if key.to_string().ends_with("COLLATE") => {
                    return Err(Error::unsupported(format_args!("collation {value}")).with_hint(hint::COLLATIONS));
                }
                _ => {}
            }
        }
        Ok(numbering)
    }
}

/// The `CREATE TABLE` for the table of a `CREATE TABLE AS` whose query has these columns. Those at the positions
/// `encrypted` get `@encrypted`.
pub(crate) fn table_of_query(
    create: &ast::CreateTable,
    columns: &[engine::Column],
    encrypted: &BTreeSet<usize>,
    tables: &Tables,
) -> Result<ast::Statement> {
    refuse_variants(create)?;
    // The parser gives a name without a type the type `""`.
    let has_type = |column: &ast::ColumnDef| column.data_type.to_string() != "\"\"";
    if create.columns.iter().any(has_type) || !create.constraints.is_empty() {
        return Err(Error::syntax("the columns of CREATE TABLE AS have only names"));
    }
    if create.columns.len() > columns.len() {
        return Err(Error::syntax("too many column names were specified"));
    }
    let definition = |(at, column): (usize, &engine::Column)| {
        let name = create.columns.get(at).map_or_else(|| column.name.clone(), |given| identifier(&given.name));
        // `character` would stand for `character(1)`.
        let type_name = match (column.ty, column.modifier) {
            (Type::Bpchar, engine::NO_MODIFIER) => "text".to_owned(),
            (Type::Array(Type::Bpchar), engine::NO_MODIFIER) => "text[]".to_owned(),
            _ => tables.type_name(column),
        };
        format!("\"{}\" {type_name}", name.replace('"', "\"\""))
    };
    let definitions = Vec::from_iter(columns.iter().enumerate().map(definition));
    let mut statement = engine::parse(&format!("CREATE TABLE new ({})", definitions.join(", ")))?.swap_remove(0);
    if let ast::Statement::CreateTable(plain) = &mut statement {
        plain.name = create.name.clone();
        plain.if_not_exists = create.if_not_exists;
        for (definition, column) in plain.columns.iter_mut().zip(columns) {
            if let Some(data_type) = enum_column_type(column.ty, tables) {
                definition.data_type = data_type;
            }
        }
        for at in encrypted {
            let option = ast::ColumnOption::DialectSpecific(vec![Token::make_keyword(ENCRYPTED)]);
            plain.columns[*at].options.push(ast::ColumnOptionDef { name: None, option });
        }
    }
    Ok(statement)
}

fn refuse_variants(create: &ast::CreateTable) -> Result<()> {
    let refuse = |what: &str, hint: &str| Err(Error::unsupported(what).with_hint(hint));
    if create.temporary {
        return refuse("a temporary table", "Use a WITH clause, or a table that you drop afterwards.");
    }
    if create.on_commit.is_some() {
        return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, "ON COMMIT can only be used on temporary tables")
            .with_hint("Remove ON COMMIT, and drop the table when you no longer need it."));
    }
    if matches!(&create.table_options, ast::CreateTableOptions::With(options) if options.iter().any(asks_for_oids)) {
        return refuse("a table declared WITH OIDS", "Remove the option, and add an identity column.");
    }
    if create.partition_by.is_some() || create.partition_of.is_some() {
        return refuse("a partition", hint::PLACEMENT);
    }
    if create.or_replace || create.like.is_some() || create.clone.is_some() || create.inherits.is_some() {
        return refuse("a table derived from another table", "List its columns.");
    }
    // The parser takes `(LIKE other)` for a column.
    if create.columns.iter().any(|each| each.name.quote_style.is_none() && identifier(&each.name) == "like") {
        return refuse("a table derived from another table", "List its columns.");
    }
    Ok(())
}

fn asks_for_oids(option: &SqlOption) -> bool {
    let is_oids = |name: &ObjectName| object_name(name).is_ok_and(|path| path == ["oids"]);
    match option {
        SqlOption::Ident(name) => is_oids(name),
        SqlOption::KeyValue { key, value } => {
            is_oids(key) && !matches!(value.to_string().to_lowercase().trim_matches('\''), "false" | "off" | "0")
        }
        _ => false,
    }
}
