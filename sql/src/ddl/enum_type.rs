//! `CREATE`, `ALTER` and `DROP TYPE`, for enums.

use super::Dropping;
use super::namespace::schema_argument;
use super::naming::value_name;
use super::schema::{Schema, check_name, has_dependents, named_type, texts};
use crate::tables::names::{self, Scope};
use sqlparser::ast::{self, AlterTypeAddValuePosition as Position, AlterTypeOperation, ObjectName};
use vivarium_schema::Input;
use vivarium_schema::catalog::snake_case;
use vivarium_schema::sdl::outline::Item;
use vivarium_sql_engine::{Error, Result, SqlState, identifier};

/// The SDL's limit.
const VALUES_MAX: usize = 1_000;

impl Schema {
    pub(super) fn create_type(
        &mut self,
        name: &ObjectName,
        kind: Option<&ast::UserDefinedTypeRepresentation>,
    ) -> Result<()> {
        let Some(ast::UserDefinedTypeRepresentation::Enum { labels }) = kind else {
            return Err(
                Error::unsupported("a type other than an enum").with_hint("Use jsonb, or an embedded type of the SDL.")
            );
        };
        self.create_enum(&self.new_key(name)?, &Vec::from_iter(labels.iter().map(|label| label.value.clone())))
            .map(drop)
    }

    /// Declares the enum of a MySQL column, and returns its name in the SDL.
    pub(super) fn inline_enum(&mut self, name: &str, labels: &[String]) -> Result<String> {
        let mut scope = Scope::default();
        self.enums.keys().for_each(|taken| drop(scope.take(taken)));
        self.create_enum(&scope.take(name), labels)
    }

    pub(super) fn alter_type(&mut self, alter: &ast::AlterType) -> Result<()> {
        let name = self.type_key(&alter.name)?;
        let type_name = self.enum_type(&name)?;
        match &alter.operation {
            AlterTypeOperation::Rename(rename) => {
                let new = names::key(names::split(&name).0, &identifier(&rename.new_name));
                self.refuse_type(&new)?;
                name_enum(self.definition_mut(&type_name), &new);
                self.enums.remove(&name);
                self.enums.insert(new, type_name);
            }
            AlterTypeOperation::AddValue(add) => {
                let item = self.definition_mut(&type_name);
                if add.if_not_exists && position(item, &add.value.value).is_ok() {
                    self.notices.push(format!("enum label \"{}\" already exists, skipping", add.value.value));
                    return Ok(());
                }
                let at = match &add.position {
                    Some(Position::Before(other)) => position(item, &other.value)?,
                    Some(Position::After(other)) => position(item, &other.value)? + 1,
                    None => item.members.len(),
                };
                add_value(item, at, &add.value.value)?;
            }
            AlterTypeOperation::RenameValue(rename) => {
                let item = self.definition_mut(&type_name);
                let at = position(item, &rename.from.value)?;
                refuse_label(item, &rename.to.value)?;
                name_value(&mut item.members[at], &rename.to.value);
                self.relabel(&type_name, &rename.from.value, &rename.to.value)?;
            }
        }
        Ok(())
    }

    pub(super) fn drop_types(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        for name in names {
            let name = self.type_key(name)?;
            let type_name = match self.enum_type(&name) {
                Err(error) if options.if_exists => {
                    self.notices.push(error.message + ", skipping");
                    continue;
                }
                found => found?,
            };
            for (table, column) in self.columns_of(&type_name).into_iter().filter(|_| options.cascade) {
                self.notices.push(format!("drop cascades to column {column} of table {table}"));
                self.drop_column(&table, &column, options)?;
            }
            for item in &self.outline.definitions {
                if let Some(member) = item.members.iter().find(|member| named_type(member) == type_name) {
                    let dependent = format!("the field {}.{}", item.name, member.name);
                    let error = if options.cascade {
                        Error::unsupported(format_args!("dropping the columns of type {name} by CASCADE"))
                            .with_detail(format!("It is the type of {dependent}."))
                    } else {
                        has_dependents(&format!("type {name}"), &dependent)
                    };
                    return Err(error.with_hint("Drop its column first."));
                }
            }
            self.remove_definition(&type_name);
            self.enums.remove(&name);
        }
        Ok(())
    }

    /// The SDL's name of an enum that a statement names.
    pub(super) fn enum_type(&self, name: &str) -> Result<String> {
        self.enums
            .get(name)
            .cloned()
            .ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{name}\" does not exist")))
    }

    /// The tables and columns of a type of the SDL.
    fn columns_of(&self, type_name: &str) -> Vec<(String, String)> {
        let mut found = Vec::new();
        for (table, entry) in self.tables.iter().filter(|(_, entry)| entry.links.is_none()) {
            let members = self.definition(&entry.type_name).into_iter().flat_map(|item| &item.members);
            for member in members.filter(|member| named_type(member) == type_name) {
                let slots = entry.columns.iter().filter(|slot| slot.path == [member.name.as_str()]);
                found.extend(slots.map(|slot| (table.clone(), slot.sql.name.clone())));
            }
        }
        found
    }

    fn create_enum(&mut self, name: &str, labels: &[String]) -> Result<String> {
        self.refuse_type(name)?;
        self.refuse_more_types()?;
        if labels.is_empty() {
            return Err(Error::unsupported("an enum without values"));
        }
        let mut item = self.new_enum(name)?;
        name_enum(&mut item, name);
        labels.iter().enumerate().try_for_each(|(at, label)| add_value(&mut item, at, label))?;
        self.enums.insert(name.to_owned(), item.name.clone());
        self.outline.push(item);
        self.enum_type(name)
    }

    fn refuse_type(&self, name: &str) -> Result<()> {
        if self.enums.contains_key(name) {
            return Err(Error::new(SqlState::DUPLICATE_OBJECT, format!("type \"{name}\" already exists")));
        }
        self.require_place(name)
    }
}

/// The text of a value in SQL.
pub(super) fn label(value: &Item) -> String {
    texts(value.argument("sql", "name")).pop().unwrap_or_else(|| value.name.clone())
}

fn add_value(item: &mut Item, at: usize, label: &str) -> Result<()> {
    refuse_label(item, label)?;
    if item.members.len() >= VALUES_MAX {
        return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("an enum has at most {VALUES_MAX} values")));
    }
    let mut value = Item::member(&value_name(item, label), "");
    name_value(&mut value, label);
    item.insert(at, value);
    Ok(())
}

fn name_enum(item: &mut Item, key: &str) {
    let name = Input::String(names::split(key).1.to_owned());
    item.set_argument("sql", "name", (snake_case(&item.name) != key).then_some(name));
    item.set_argument("sql", "schema", schema_argument(key));
}

fn name_value(value: &mut Item, label: &str) {
    value.set_argument("sql", "name", (value.name != label).then(|| Input::String(label.to_owned())));
}

fn position(item: &Item, wanted: &str) -> Result<usize> {
    let found = item.members.iter().position(|value| label(value) == wanted);
    found.ok_or_else(|| {
        Error::new(SqlState::INVALID_PARAMETER_VALUE, format!("\"{wanted}\" is not an existing enum label"))
    })
}

fn refuse_label(item: &Item, label: &str) -> Result<()> {
    if position(item, label).is_ok() {
        return Err(Error::new(SqlState::DUPLICATE_OBJECT, format!("enum label \"{label}\" already exists")));
    }
    if label.is_empty() { Ok(()) } else { check_name(label) }
}
