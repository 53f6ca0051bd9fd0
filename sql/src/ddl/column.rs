//! Adds, changes and drops columns.

use super::Dropping;
use super::default::is_sql_only;
use super::naming::camel_case;
use super::numbering::Numbering;
use super::schema::{Schema, Slot, check_name, is_required, one_or_list};
use super::sequence::stop_counting;
use sqlparser::ast::{AlterColumnOperation, ColumnDef, ColumnOption};
use sqlparser::tokenizer::Token;
use vivarium_schema::Input;
use vivarium_schema::catalog::{capitalize, snake_case};
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{self as engine, Error, Result, SqlState, identifier};

/// The SDL's limit on fields, which includes the id and the inverse sides of relations.
pub(super) const FIELDS_MAX: usize = 500;
/// The option with which `CREATE TABLE AS` marks a column. The parser never gives it.
pub(super) const ENCRYPTED: &str = "ENCRYPTED";

impl Schema {
    /// Adds a column with its type, default and nullability. The caller adds its constraints.
    pub(super) fn add_column(&mut self, table: &str, definition: &ColumnDef, numbering: Numbering) -> Result<()> {
        let (name, type_name) = (identifier(&definition.name), self.records(table)?.type_name.clone());
        self.refuse_column(table, &name)?;
        let field_type = self.field_type((table, &name), &definition.data_type)?;
        let field = self.column_field(table, &name)?;
        self.free_name(&format!("{type_name}.{field}"))?;
        let mut member = Item::member(&field, &field_type.name);
        field_type.apply(&mut member);
        self.item(table).push(member);
        let sql = engine::Column { modifier: field_type.modifier, ..engine::Column::new(&name, field_type.ty) };
        let columns = &mut self.entry(table).columns;
        let at = columns.iter().take_while(|slot| !slot.sql.hidden).count();
        columns.insert(at, Slot { sql, path: vec![field.clone()], is_empty: true });
        self.name_columns(table, &field);
        if field_type.is_serial {
            self.number(table, &name, numbering.clone().serial())?;
        }
        for option in &definition.options {
            self.column_option((table, &name, &field), &option.option, numbering.clone())?;
        }
        self.note_values(table, &name, &field);
        Ok(())
    }

    pub(super) fn alter_column(&mut self, table: &str, column: &str, operation: &AlterColumnOperation) -> Result<()> {
        let field = self.own_field(table, column)?;
        let changes_null = matches!(operation, AlterColumnOperation::SetNotNull | AlterColumnOperation::DropNotNull);
        let entry = &self.tables[table];
        if changes_null && entry.foreign_key(column).is_some_and(|key| key.columns.len() > 1) {
            return Err(Error::unsupported("changing one column of a foreign key"));
        }
        match operation {
            AlterColumnOperation::SetNotNull => self.require(table, column),
            AlterColumnOperation::DropNotNull => {
                if entry.primary_key().is_some_and(|key| key.columns.iter().any(|each| each == column)) {
                    return Err(Error::new(
                        SqlState::INVALID_TABLE_DEFINITION,
                        format!("column \"{column}\" is in a primary key"),
                    ));
                }
                self.pin_holder(table, &field);
                set_optional(self.member(table, &field));
                Ok(())
            }
            AlterColumnOperation::SetDefault { value } => {
                self.refuse_identity(table, column)?;
                self.set_default(table, column, value)?;
                self.refuse_numbered_nulls(table, &field);
                Ok(())
            }
            AlterColumnOperation::GenericOptions { .. } => Err(Error::unsupported("OPTIONS of a column")),
            AlterColumnOperation::DropDefault => {
                self.refuse_identity(table, column)?;
                drop_default(self.member(table, &field));
                Ok(())
            }
            AlterColumnOperation::AddGenerated { generated_as, sequence_options } => {
                self.number(table, column, Numbering::identity(generated_as.as_ref(), sequence_options.as_deref())?)?;
                self.refuse_numbered_nulls(table, &field);
                Ok(())
            }
            AlterColumnOperation::SetDataType { data_type, using, .. } => {
                self.change_type((table, column, &field), data_type, using.as_ref())?;
                self.add_sign_check(table, column, data_type)
            }
        }
    }

    pub(super) fn drop_column(&mut self, table: &str, column: &str, options: Dropping) -> Result<()> {
        if options.if_exists && self.column(table, column).is_err() {
            self.notices.push(format!("column \"{column}\" of relation \"{table}\" does not exist, skipping"));
            return Ok(());
        }
        self.own_field(table, column)?;
        let has_column = |columns: &[String]| columns.iter().any(|each| each == column);
        let mut dependents = self.dependents(table, |key, index| {
            has_column(&key.target_columns) || index.is_some_and(|index| has_column(&index.include))
        });
        // Those of the column itself go with it, also without `CASCADE`.
        dependents.retain(|(from, key)| from != table || !has_column(&key.columns));
        self.drop_dependents(&format!("column {column} of table {table}"), &dependents, options)?;
        let (field, entry) = (self.own_field(table, column)?, self.tables[table].clone());
        if entry.foreign_key(column).is_some_and(|key| key.columns.len() > 1) {
            return Err(Error::unsupported("dropping one column of a foreign key").with_hint("Drop the key first."));
        }
        for key in entry.foreign_keys.iter().filter(|key| key.by_value.is_some() && has_column(&key.columns)) {
            self.drop_foreign_key(table, &key.name)?;
        }
        for index in entry.indexes.iter().filter(|index| has_column(&index.columns) || has_column(&index.include)) {
            self.remove_index(table, &index.name);
        }
        for check in entry.checks.iter().filter(|check| has_column(&check.columns)) {
            self.drop_check(table, &check.name);
        }
        self.forget_in_text_indexes(table, &field);
        self.remove_other_side(&entry.type_name, &field);
        self.remove_member(&entry.type_name, &field);
        self.entry(table).foreign_keys.retain(|key| !has_column(&key.columns));
        self.entry(table).columns.retain(|slot| slot.sql.name != column);
        Ok(())
    }

    /// The field keeps its name, so GraphQL and REST stay as they are.
    pub(super) fn rename_column(&mut self, table: &str, old: &str, new: &str) -> Result<()> {
        let field = self.own_field(table, old)?;
        self.refuse_column(table, new)?;
        self.pin_constraint_names(table, Some(old));
        self.rename_in_expressions(table, old, new);
        new.clone_into(&mut self.slot(table, old).sql.name);
        let rename = |name: &mut String| {
            if name == old {
                new.clone_into(name);
            }
        };
        for key in self.references_to_mut(table) {
            key.target_columns.iter_mut().for_each(rename);
        }
        let entry = self.entry(table);
        entry.indexes.iter_mut().flat_map(|index| &mut index.columns).for_each(rename);
        entry.foreign_keys.iter_mut().flat_map(|key| &mut key.columns).for_each(rename);
        entry.checks.iter_mut().flat_map(|check| &mut check.columns).for_each(rename);
        self.name_columns(table, &field);
        Ok(())
    }

    /// `SET NOT NULL`.
    pub(super) fn require(&mut self, table: &str, column: &str) -> Result<()> {
        let field = self.own_field(table, column)?;
        let member = self.member(table, &field);
        if is_required(member) {
            return Ok(());
        }
        let actions = [member.argument("relation", "onDelete"), member.argument("foreignKey", "onUpdate")];
        if actions.contains(&Some(&Input::Enum("SET_NULL".into()))) {
            return Err(Error::unsupported(format_args!(
                "NOT NULL on \"{column}\", which a foreign key sets to null,"
            )));
        }
        member.field_type.push('!');
        // A schema change would fill nulls with the default, but this statement must fail instead.
        self.note_fill(table, &field, None);
        self.note_refusable(table);
        Ok(())
    }

    /// Declares the names of a field's columns explicitly, unless they equal the derived ones.
    pub(super) fn name_columns(&mut self, table: &str, field: &str) {
        let entry = &self.tables[table];
        let slots = entry.columns.iter().filter(|slot| slot.path == [field]);
        let names = Vec::from_iter(slots.map(|slot| slot.sql.name.clone()));
        let suffix = if entry.foreign_key(&names[0]).is_some() { "_id" } else { "" };
        let is_derived = names == [snake_case(field) + suffix];
        self.member(table, field).set_argument("column", "name", (!is_derived).then(|| one_or_list(&names)));
    }

    /// The name of a new field for a column.
    pub(super) fn column_field(&self, table: &str, column: &str) -> Result<String> {
        let type_name = &self.tables[table].type_name;
        if self.definition(type_name).is_some_and(|item| item.members.len() >= FIELDS_MAX) {
            return Err(Error::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("a table has at most {} columns", FIELDS_MAX - 1),
            ));
        }
        let name = camel_case(column, "column");
        let qualified = format!("{}{}", self.root_names(type_name).0, capitalize(&name));
        Ok(self.field_name(type_name, &[name, qualified]))
    }

    fn refuse_column(&self, table: &str, name: &str) -> Result<()> {
        // The new column may take the name of the hidden one.
        if self.column(table, name).is_ok_and(|slot| !slot.sql.hidden) {
            return Err(Error::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{name}\" of relation \"{table}\" already exists"),
            ));
        }
        check_name(name)
    }

    fn column_option(&mut self, place: (&str, &str, &str), option: &ColumnOption, numbering: Numbering) -> Result<()> {
        let (table, column, field) = place;
        match option {
            ColumnOption::NotNull if !is_required(self.member(table, field)) => {
                self.member(table, field).field_type.push('!');
            }
            ColumnOption::Default(value) => self.set_default(table, column, value)?,
            ColumnOption::Generated { generation_expr: None, generated_as, sequence_options, .. } => {
                self.number(table, column, Numbering::identity(Some(generated_as), sequence_options.as_deref())?)?;
            }
            ColumnOption::DialectSpecific(tokens) if tokens.iter().any(|it| it.to_string().ends_with("INCREMENT")) => {
                self.number(table, column, numbering)?;
                // As in MySQL, it continues after the numbers that rows are given. A `@sequence` would not.
                self.member(table, field).remove_directive("sequence");
            }
            ColumnOption::DialectSpecific(tokens) if tokens[..] == [Token::make_keyword(ENCRYPTED)] => {
                self.member(table, field).directives.push(Directive::new("encrypted"));
                self.notices
                    .push(format!("column \"{column}\" is encrypted, because it may derive from encrypted values"));
            }
            ColumnOption::OnUpdate(value) if super::default::is_now(value) && self.is_timestamp(table, column) => {
                drop_default(self.member(table, field));
                self.member(table, field).directives.push(Directive::new("updatedAt"));
            }
            ColumnOption::Comment(text) => self.member(table, field).describe(Some(text)),
            ColumnOption::Collation(name) => engine::check_collation(name)?,
            ColumnOption::Null
            | ColumnOption::NotNull
            | ColumnOption::CharacterSet(_)
            | ColumnOption::PrimaryKey(_)
            | ColumnOption::Unique(_)
            | ColumnOption::ForeignKey(_)
            | ColumnOption::Check(_)
            | ColumnOption::Generated { .. } => {}
            _ => return Err(Error::unsupported(format_args!("an option of column \"{column}\""))),
        }
        Ok(())
    }

    fn is_timestamp(&self, table: &str, column: &str) -> bool {
        self.column(table, column)
            .is_ok_and(|slot| matches!(slot.sql.ty, engine::Type::Timestamp | engine::Type::TimestampTz))
    }

    /// Records whether a table's existing rows get values in a new column.
    fn note_values(&mut self, table: &str, column: &str, field: &str) {
        let is_in_utc = self.declared_default(table, column).is_some_and(|it| self.is_clock_in_utc(table, &it));
        let member = self.member(table, field);
        let has_default = member.directive("default").is_some();
        let is_now = member.argument("default", "now").is_some();
        let is_later = member.argument("default", "plus").is_some();
        let is_drawn =
            member.directive("default").is_some_and(is_sql_only) || member.directive("autoIncrement").is_some();
        // A schema change takes the local time in UTC.
        let is_instant = self.slot(table, column).sql.ty == engine::Type::TimestampTz;
        let is_local = is_now && if is_instant { is_later || is_in_utc } else { !is_in_utc };
        if is_drawn || is_local && self.zone.is_some() {
            let hint = "Add a plain column, fill it with UPDATE, and then set its default.";
            self.require_empty(table, "adding a column with this default", hint);
        }
        self.slot(table, column).is_empty = !has_default;
    }
}

fn set_optional(member: &mut Item) {
    member.field_type = member.field_type.trim_end_matches('!').to_owned();
}

/// Removes the directives that fill in a field's value.
pub(super) fn drop_default(member: &mut Item) {
    member.remove_directive("default");
    stop_counting(member);
    member.set_argument("column", "default", None);
}
