//! `CREATE`, `ALTER` and `DROP SCHEMA`, as `extend schema @sqlSchema`, and the keys that names of statements stand for.
//!
//! Invariant: the schema of every table and enum of a draft exists.

use super::Dropping;
use super::schema::{Schema, check_name, has_dependents, texts};
use crate::tables::names::{self, split};
use crate::tables::{BUILT_IN_SCHEMAS, PG_CATALOG, SCHEMA};
use sqlparser::ast::{AlterSchema, AlterSchemaOperation, Ident, ObjectName, SchemaName};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, SqlState, identifier, object_name};

const DIRECTIVE: &str = "sqlSchema";
/// The SDL's limit.
const SCHEMAS_MAX: usize = 1_000;

impl Schema {
    pub(super) fn create_namespace(&mut self, name: &SchemaName, if_not_exists: bool) -> Result<()> {
        let name = match name {
            SchemaName::Simple(name) | SchemaName::NamedAuthorization(name, _) => simple_name(name)?,
            SchemaName::UnnamedAuthorization(role) => identifier(role),
        };
        if name.starts_with("pg_") {
            return Err(Error::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
                .with_detail("The prefix \"pg_\" is reserved for system schemas."));
        }
        if self.has_namespace(&name) {
            let message = format!("schema \"{name}\" already exists");
            if !if_not_exists {
                return Err(Error::new(SqlState::DUPLICATE_SCHEMA, message));
            }
            self.notices.push(message + ", skipping");
            return Ok(());
        }
        check_name(&name)?;
        if self.namespaces().len() >= SCHEMAS_MAX {
            let message = format!("a database has at most {SCHEMAS_MAX} schemas");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let mut item = Item::schema_extension();
        item.directives.push(Directive::new(DIRECTIVE).with("name", Input::String(name)));
        self.outline.push(item);
        Ok(())
    }

    pub(super) fn alter_namespace(&mut self, alter: &AlterSchema) -> Result<()> {
        let [AlterSchemaOperation::OwnerTo { .. }] = &alter.operations[..] else {
            return Err(Error::unsupported("this ALTER SCHEMA").with_hint("Change @sqlSchema and @table in the SDL."));
        };
        self.require_namespace(&simple_name(&alter.name)?)?;
        self.notices.push("schemas have no owners: rights are @access rules in the SDL".to_owned());
        Ok(())
    }

    pub(super) fn drop_namespaces(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        let mut dropped = Vec::new();
        for name in names {
            let name = simple_name(name)?;
            if BUILT_IN_SCHEMAS.contains(&name.as_str()) {
                return Err(Error::unsupported(format_args!("dropping the schema {name}"))
                    .with_hint("Drop its tables and types, or the database."));
            }
            match self.require_namespace(&name) {
                Ok(()) => dropped.push(name),
                Err(error) if options.if_exists => self.notices.push(error.message + ", skipping"),
                Err(error) => return Err(error),
            }
        }
        let is_inside = |key: &&String| dropped.iter().any(|name| name == split(key).0);
        let tables = Vec::from_iter(self.tables.keys().filter(is_inside).cloned());
        let enums = Vec::from_iter(self.enums.keys().filter(is_inside).cloned());
        let sequences = Vec::from_iter(self.unowned_sequences().iter().filter(is_inside).cloned());
        let kinds = [("table", &tables), ("type", &enums), ("sequence", &sequences)];
        for (what, key) in kinds.into_iter().flat_map(|(what, keys)| keys.iter().map(move |key| (what, key))) {
            if !options.cascade {
                return Err(has_dependents(&format!("schema {}", split(key).0), &format!("{what} {key}"))
                    .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
            }
            self.notices.push(format!("drop cascades to {what} {key}"));
        }
        self.drop_tables(&written(&tables), options)?;
        self.drop_types(&written(&enums), options)?;
        self.drop_sequences(&written(&sequences), options)?;
        dropped.iter().for_each(|name| self.remove_namespace(name));
        Ok(())
    }

    /// The key of the table or the index that a statement names. It need not exist.
    pub(super) fn relation_key(&self, name: &ObjectName) -> Result<String> {
        self.relation_key_of(&object_name(name)?)
    }

    pub(super) fn relation_key_of(&self, path: &[String]) -> Result<String> {
        self.find_key(path, &|key| self.has_relation(key))
    }

    /// As [`Schema::relation_key`], for an enum.
    pub(super) fn type_key(&self, name: &ObjectName) -> Result<String> {
        self.find_key(&object_name(name)?, &|key| self.enums.contains_key(key))
    }

    /// The key of an object that a statement creates.
    pub(super) fn new_key(&self, name: &ObjectName) -> Result<String> {
        let path = object_name(name)?;
        let [name] = &path[..] else { return self.find_key(&path, &|_| false) };
        let schema = self.search_path.listed().find(|schema| self.has_namespace(schema));
        let missing = || Error::new(SqlState::INVALID_SCHEMA_NAME, "no schema has been selected to create in");
        Ok(names::key(schema.ok_or_else(missing)?, name))
    }

    /// The key of the first object on the search path that exists, or else one of a schema that lacks the object.
    pub(super) fn find_key(&self, path: &[String], exists: &dyn Fn(&str) -> bool) -> Result<String> {
        match path {
            [name] => {
                let schemas = || self.search_path.listed().filter(|schema| self.has_namespace(schema));
                let keys = || schemas().map(|schema| names::key(schema, name));
                let lacking = || keys().last().unwrap_or_else(|| names::key(PG_CATALOG, name));
                Ok(keys().find(|key| exists(key)).unwrap_or_else(lacking))
            }
            [schema, name] => Ok(names::key(schema, name)),
            [database, schema, name] if self.database.as_ref().is_none_or(|own| own == database) => {
                Ok(names::key(schema, name))
            }
            [_, _, _] => Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("cross-database references are not implemented: \"{}\"", path.join(".")),
            )),
            _ => Err(Error::syntax("improper qualified name")),
        }
    }

    /// Rejects the key of a new table or type unless its schema can hold it.
    pub(super) fn require_place(&self, key: &str) -> Result<()> {
        let schema = split(key).0;
        if schema != SCHEMA && BUILT_IN_SCHEMAS.contains(&schema) {
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied to create \"{key}\""))
                .with_detail("System catalog modifications are currently disallowed."));
        }
        self.require_namespace(schema)?;
        check_name(split(key).1)
    }

    pub(super) fn require_namespace(&self, name: &str) -> Result<()> {
        if self.has_namespace(name) {
            return Ok(());
        }
        Err(Error::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist")))
    }

    pub(super) fn has_namespace(&self, name: &str) -> bool {
        BUILT_IN_SCHEMAS.contains(&name) || self.namespaces().iter().any(|each| each == name)
    }

    fn namespaces(&self) -> Vec<String> {
        let directives = self.outline.definitions.iter().flat_map(|item| &item.directives);
        directives.filter(|each| each.name == DIRECTIVE).flat_map(|each| texts(each.argument("name"))).collect()
    }

    /// The keys of the sequences that no column owns.
    fn unowned_sequences(&self) -> Vec<String> {
        let key = |item: &Item| {
            let [name, schema] = ["name", "schema"].map(|argument| texts(item.argument("sequence", argument)).pop());
            Some(names::key(schema.as_deref().unwrap_or(SCHEMA), &name?))
        };
        self.outline.items().filter_map(key).collect()
    }

    fn remove_namespace(&mut self, name: &str) {
        let declares = |each: &Directive| each.name == DIRECTIVE && texts(each.argument("name")) == [name];
        let definitions = &mut self.outline.definitions;
        let Some(at) = definitions.iter().position(|item| item.directives.iter().any(declares)) else { return };
        definitions[at].directives.retain(|each| !declares(each));
        if definitions[at].directives.is_empty() {
            self.outline.remove(at);
        }
    }
}

/// The name of an object that stays in the schema of its table, or where it is.
pub(super) fn own_name(name: &ObjectName) -> Result<String> {
    match &object_name(name)?[..] {
        [name] => Ok(name.clone()),
        [schema, name] if schema == SCHEMA => Ok(name.clone()),
        _ => Err(Error::syntax("this name cannot have a schema")),
    }
}

/// The value of the argument `schema` for the object with this key.
pub(super) fn schema_argument(key: &str) -> Option<Input> {
    Some(split(key).0).filter(|schema| *schema != SCHEMA).map(|schema| Input::String(schema.to_owned()))
}

/// An error with the keys in it as a user would write them.
pub(super) fn readable(error: Error) -> Error {
    let (detail, hint) = (error.detail.as_deref().map(names::readable), error.hint.as_deref().map(names::readable));
    Error { message: names::readable(&error.message), detail, hint, ..error }
}

fn written(keys: &[String]) -> Vec<ObjectName> {
    let name = |key: &String| {
        let (schema, name) = split(key);
        ObjectName::from(vec![Ident::with_quote('"', schema), Ident::with_quote('"', name)])
    };
    keys.iter().map(name).collect()
}

fn simple_name(name: &ObjectName) -> Result<String> {
    match &object_name(name)?[..] {
        [name] => Ok(name.clone()),
        _ => Err(Error::syntax("the name of a schema has one part")),
    }
}
