//! DDL as edits of the SDL, and the SDL as DDL.
//!
//! Invariant: an edit changes only the declarations that its statement names, and a statement that fails changes nothing.
//! No edit loses values that PostgreSQL would keep: one that cannot carry them over requires an empty table.

mod by_value;
mod cache;
mod check;
mod column;
mod column_cast;
mod column_type;
mod constraint;
mod constraint_comment;
mod default;
mod enum_type;
mod extension;
mod foreign_key;
mod formula;
mod index;
mod index_condition;
mod index_method;
mod index_parts;
mod index_servant;
mod links;
mod namespace;
mod naming;
mod numbering;
mod passes;
mod print;
mod protection;
mod reference_fields;
mod relabel;
mod retype;
mod schema;
mod sequence;
mod spatial;
mod steps;
mod table;

pub use cache::DraftCache;
pub use print::print;
pub use protection::Protections;
pub use retype::TextCast;
pub use sequence::{Position, Restart, Restarted};
pub(crate) use table::table_of_query;

use crate::tables::{SearchPath, Tables, names};
use schema::Schema;
use sqlparser::ast::{self, ObjectType, Statement};
use vivarium_schema::Catalog;
use vivarium_schema::sdl::{self, SchemaError};
use vivarium_sql_engine::{Command, Error, Result, SqlState, TimeZone, hint};
use vivarium_storage::CollectionId;

/// A schema that DDL statements are editing.
#[derive(Clone, Debug)]
pub struct Draft {
    schema: Schema,
}

/// The result of a DDL statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DdlResult {
    /// Its command tag, such as `CREATE TABLE`.
    pub tag: &'static str,
    /// Notices about parts that were skipped or applied differently.
    pub notices: Vec<String>,
    /// The sequences that the caller has yet to set, in this order.
    pub restarts: Vec<Restart>,
}

/// One schema change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaChangeStep {
    /// The SDL to apply. Its breaking changes are intended, but none may be forced.
    pub sdl: String,
    /// The tables that must be empty when it is applied.
    pub must_be_empty: Vec<Emptiness>,
    /// The error for a value that does not fit a column's new type, where that is not for being malformed or too long.
    pub unconvertible: Option<Error>,
    /// The columns whose texts get another type.
    pub casts: Vec<TextCast>,
}

/// A table whose values an edit would lose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Emptiness {
    /// Its collection in the catalog that the draft began with.
    pub collection: CollectionId,
    /// The error to return if it has a record.
    pub error: Error,
}

impl Draft {
    /// Starts from a database's complete catalog.
    ///
    /// # Errors
    /// XX000 if its SDL cannot be read.
    pub fn new(catalog: &Catalog) -> Result<Draft> {
        Draft::with(catalog, &Tables::of(catalog), &mut DraftCache::default())
    }

    /// As [`Draft::new`], for a caller that has the catalog's tables, and edits it again and again.
    ///
    /// # Errors
    /// As [`Draft::new`].
    pub fn with(catalog: &Catalog, tables: &Tables, cache: &mut DraftCache) -> Result<Draft> {
        Schema::of(catalog, tables, cache).map(|schema| Draft { schema })
    }

    /// Begins with nothing, for the statements of a dump. A table that is created with two foreign keys, a primary key
    /// over both, and nothing else, becomes a many-to-many relation.
    pub fn for_dump() -> Draft {
        Draft { schema: Schema::default() }.linking()
    }

    /// Makes many-to-many relations as [`Draft::for_dump`] does.
    #[must_use]
    pub fn linking(mut self) -> Draft {
        self.schema.makes_links = true;
        self
    }

    /// Runs `edit` with foreign keys by value, which a draft without a database refuses otherwise.
    pub fn with_keys_by_value<T>(&mut self, edit: impl FnOnce(&mut Draft) -> T) -> T {
        self.schema.makes_keys_by_value = true;
        let result = edit(self);
        self.schema.makes_keys_by_value = false;
        result
    }

    /// Sets the time zone of the statements that follow.
    pub fn set_zone(&mut self, zone: &TimeZone) {
        self.schema.zone = Some(zone.clone()).filter(|zone| !zone.to_fixed_offset().is_ok_and(|it| it.is_zero()));
    }

    /// Sets the schemas in which the statements that follow look names up, and create objects.
    pub fn set_search_path(&mut self, search_path: SearchPath) {
        self.schema.search_path = search_path;
    }

    /// Sets the name of the database, with which the names of the statements that follow may begin.
    pub fn set_database(&mut self, name: &str) {
        self.schema.database = Some(name.to_owned());
    }

    /// Applies a statement.
    ///
    /// # Errors
    /// The error that PostgreSQL would return, or 0A000 with a hint. The draft is then unchanged.
    pub fn apply(&mut self, statement: &Statement) -> Result<DdlResult> {
        let mut edited = self.clone();
        edited.apply_in_place(statement).inspect(|_| *self = edited)
    }

    /// As [`Draft::apply`] without a copy, for a caller that drops the draft after an error.
    pub(crate) fn apply_in_place(&mut self, statement: &Statement) -> Result<DdlResult> {
        let schema = &mut self.schema;
        let before = schema.is_guarded().then(|| schema.clone());
        let tag = apply(schema, statement).map_err(namespace::readable)?;
        schema.forget_comments_of_dropped();
        schema.redeclared_filters.clear();
        if let Some(before) = &before {
            schema.check_protections(before).map_err(namespace::readable)?;
            schema.note_fields_of_triggers(before);
        }
        let notices = schema.notices.drain(..).map(|notice| names::readable(&notice)).collect();
        let restarts = std::mem::take(&mut schema.restarts);
        Ok(DdlResult { tag, notices, restarts })
    }

    /// The SDL so far, which [`Draft::finish`] has yet to check.
    pub fn sdl(&self) -> String {
        schema::text_of(&self.schema.outline, &self.schema.first_text)
    }

    /// The SDL before its first statement.
    pub(crate) fn first_sdl(&self) -> &str {
        &self.schema.first_text
    }

    /// How many schema changes come before [`Draft::sdl`]. A statement can add one and leave the text as it was.
    pub fn earlier_steps(&self) -> usize {
        self.schema.steps.len()
    }

    /// The schema changes to apply, in order. There are several if a name is dropped and used again, because a type or a
    /// field that keeps its name keeps its data.
    pub fn steps(&self) -> Vec<SchemaChangeStep> {
        let filling = (!self.schema.fills.is_empty()).then(|| self.schema.filling_text());
        let earlier = self.schema.steps.iter().map(ToString::to_string);
        let mut texts = Vec::from_iter(earlier.chain(filling).chain([self.sdl()]));
        texts.dedup();
        let step = |sdl: String| SchemaChangeStep {
            sdl,
            must_be_empty: self.schema.must_be_empty.clone(),
            unconvertible: self.schema.unconvertible.clone(),
            casts: self.schema.casts.clone(),
        };
        texts.into_iter().map(step).collect()
    }

    /// [`Draft::steps`], each of which is known to compile.
    ///
    /// # Errors
    /// 42P16 if the rest of the SDL does not fit the edits, such as a rule that names a dropped column.
    pub fn finish(&self) -> Result<Vec<SchemaChangeStep>> {
        let steps = self.steps();
        for step in &steps {
            sdl::declare_edited(&step.sdl, self.first_sdl()).map_err(|errors| invalid_schema(&errors))?;
        }
        Ok(steps)
    }
}

/// Whether [`Draft::apply`] handles a statement, even if only by rejecting it with a hint.
pub fn is_ddl(statement: &Statement) -> bool {
    use Statement as S;
    advice(statement).is_some()
        || matches!(
            Command::of(statement),
            Some(
                Command::AlterSequence { .. }
                    | Command::AlterIdentity { .. }
                    | Command::AlterTypeOwner { .. }
                    | Command::RenameIndexIfExists { .. }
                    | Command::SetIndexParameters { .. }
                    | Command::Reindex { .. }
                    | Command::CommentOnConstraint { .. }
            )
        )
        || matches!(
            statement,
            S::CreateTable(_)
                | S::AlterTable(_)
                | S::CreateIndex(_)
                | S::AlterIndex { .. }
                | S::CreateType { .. }
                | S::CreateSequence { .. }
                | S::AlterType(_)
                | S::Comment { .. }
                | S::Drop { .. }
                | S::CreateExtension(_)
                | S::CreateSchema { .. }
                | S::AlterSchema(_)
        )
}

fn apply(schema: &mut Schema, statement: &Statement) -> Result<&'static str> {
    if let Some(command) = Command::of(statement) {
        return apply_command(schema, &command);
    }
    match statement {
        Statement::CreateSequence { temporary: false, if_not_exists, name, sequence_options } => {
            schema.create_sequence(name, *if_not_exists, sequence_options).map(|()| "CREATE SEQUENCE")
        }
        Statement::CreateTable(create) => schema.create_table(create).map(|()| "CREATE TABLE"),
        Statement::AlterTable(alter) => schema.alter_table(alter).map(|()| "ALTER TABLE"),
        Statement::CreateIndex(create) => schema.create_index(create).map(|()| "CREATE INDEX"),
        Statement::AlterIndex { name, operation: ast::AlterIndexOperation::RenameIndex { index_name } } => {
            schema.rename_index(name, index_name).map(|()| "ALTER INDEX")
        }
        Statement::CreateType { name, representation } => {
            schema.create_type(name, representation.as_ref()).map(|()| "CREATE TYPE")
        }
        Statement::AlterType(alter) => schema.alter_type(alter).map(|()| "ALTER TYPE"),
        Statement::Comment { object_type, object_name, comment, .. } => {
            schema.comment(object_type, object_name, comment.as_deref()).map(|()| "COMMENT")
        }
        Statement::Drop { object_type, if_exists, names, cascade, table, .. } => {
            let options = Dropping { if_exists: *if_exists, cascade: *cascade };
            match object_type {
                ObjectType::Table => schema.drop_tables(names, options).map(|()| "DROP TABLE"),
                ObjectType::Index if let Some(table) = table => {
                    schema.drop_indexes_on(table, names, options).map(|()| "DROP INDEX")
                }
                ObjectType::Index => schema.drop_indexes(names, options).map(|()| "DROP INDEX"),
                ObjectType::Type => schema.drop_types(names, options).map(|()| "DROP TYPE"),
                ObjectType::Schema => schema.drop_namespaces(names, options).map(|()| "DROP SCHEMA"),
                ObjectType::View if *if_exists => Ok(schema.skip_drop("view", "DROP VIEW")),
                ObjectType::View | ObjectType::MaterializedView => {
                    Err(Error::unsupported("a view").with_hint(hint::VIEWS))
                }
                ObjectType::Sequence => schema.drop_sequences(names, options).map(|()| "DROP SEQUENCE"),
                other => Err(Error::unsupported(format_args!("DROP {other}"))),
            }
        }
        Statement::CreateSchema { schema_name, if_not_exists, .. } => {
            schema.create_namespace(schema_name, *if_not_exists).map(|()| "CREATE SCHEMA")
        }
        Statement::AlterSchema(alter) => schema.alter_namespace(alter).map(|()| "ALTER SCHEMA"),
        Statement::CreateExtension(create) => schema.create_extension(create).map(|()| "CREATE EXTENSION"),
        other => Err(match advice(other) {
            Some((what, hint)) => Error::unsupported(what).with_hint(hint),
            None => Error::unsupported("this statement"),
        }),
    }
}

fn apply_command(schema: &mut Schema, command: &Command) -> Result<&'static str> {
    match command {
        Command::AlterSequence { name, if_exists, changes } => {
            schema.alter_sequence(&schema.relation_key(name)?, *if_exists, changes).map(|()| "ALTER SEQUENCE")
        }
        Command::AlterIdentity { table, if_exists, column, changes } => {
            schema.alter_identity((table, *if_exists), column, changes).map(|()| "ALTER TABLE")
        }
        Command::RenameIndexIfExists { name, new_name } => {
            schema.rename_index_if_exists(name, new_name).map(|()| "ALTER INDEX")
        }
        Command::SetIndexParameters { name, if_exists, parameters } => {
            schema.set_index_parameters((name, *if_exists), parameters).map(|()| "ALTER INDEX")
        }
        Command::Reindex { kind, name } => schema.reindex(kind, name).map(|()| "REINDEX"),
        Command::CommentOnConstraint { name, table, comment } => {
            schema.comment_on_constraint(table, name, comment.as_deref()).map(|()| "COMMENT")
        }
        Command::AlterTypeOwner { name, .. } => schema.enum_type(&schema.type_key(name)?).map(|_| "ALTER TYPE"),
        _ => Err(Error::unsupported("this statement")),
    }
}

/// The name of an unsupported statement, and a hint at an alternative.
fn advice(statement: &Statement) -> Option<(&'static str, &'static str)> {
    use Statement as S;
    Some(match statement {
        S::CreateView(_) | S::AlterView(_) | S::RefreshMaterializedView(_) => ("a view", hint::VIEWS),
        S::CreateDomain(_) => ("CREATE DOMAIN", "Use its base type, and a CHECK on each column."),
        S::DropExtension(_) => ("DROP EXTENSION", hint::EXTENSIONS),
        S::CreateFunction(_)
        | S::AlterFunction(_)
        | S::DropFunction(_)
        | S::CreateProcedure { .. }
        | S::DropProcedure { .. }
        | S::CreateTrigger(_)
        | S::AlterTrigger(_)
        | S::DropTrigger(_) => ("a function or a trigger", hint::FUNCTIONS),
        S::CreateTextSearch(_) | S::AlterTextSearch(_) => ("PostgreSQL's text search", hint::TEXT_SEARCH),
        S::CreatePolicy(_)
        | S::AlterPolicy(_)
        | S::DropPolicy(_)
        | S::Grant(_)
        | S::GrantRole(_)
        | S::Revoke(_)
        | S::RevokeRole(_)
        | S::AlterDefaultPrivileges(_) => ("a grant or a policy", hint::RIGHTS),
        S::CreateRule(_) | S::DropRule(_) => ("a rule", hint::FUNCTIONS),
        S::CreateRole(_) | S::AlterRole { .. } | S::CreateUser(_) => ("a role", hint::USERS),
        _ => return None,
    })
}

/// The options of a `DROP`.
#[derive(Clone, Copy)]
struct Dropping {
    if_exists: bool,
    cascade: bool,
}

pub(crate) fn invalid_schema(errors: &[SchemaError]) -> Error {
    /// The number of errors to report; clients display more poorly.
    const SHOWN_MAX: usize = 5;
    let sentences = Vec::from_iter(errors.iter().take(SHOWN_MAX).map(|error| error.message.as_str()));
    // PostgreSQL keeps such a default, as that of a foreign key whose key becomes a foreign key too.
    if errors.iter().all(|error| error.rule == "default") {
        return Error::unsupported("keeping a column's default through this statement")
            .with_detail(sentences.join("\n"))
            .with_hint("Drop that default first, with ALTER COLUMN ... DROP DEFAULT.");
    }
    Error::new(SqlState::INVALID_TABLE_DEFINITION, "the statement does not fit the rest of the schema")
        .with_detail(sentences.join("\n"))
        .with_hint("Change the SDL itself: `vivarium schema print` shows it.")
}
