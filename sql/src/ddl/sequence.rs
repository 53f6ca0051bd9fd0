//! Sequences: serial and identity columns, and `CREATE`, `ALTER` and `DROP SEQUENCE`.
//!
//! Invariant: a sequence has one `@sequence`: on the field that owns it, or on `extend schema` while no column does.
//! The field has `@autoIncrement` while the sequence fills it.

use super::Dropping;
use super::column::drop_default;
use super::default::{Constant, constant};
use super::namespace::schema_argument;
use super::numbering::{Numbering, identity_kind, integer, invalid};
use super::schema::{Schema, has_dependents, texts};
use crate::tables::{SCHEMA, SequenceKind, names};
use sqlparser::ast::{Expr, Ident, ObjectName, SequenceOptions};
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::parser::Parser;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, SequenceChange, SqlState, Type, identifier, object_name};

/// A sequence whose position a statement sets. That is data, which a draft does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restart {
    /// The sequence, as it is after the statement.
    pub sequence: Restarted,
    /// Where it goes on.
    pub position: Position,
}

/// A sequence, by the place of its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restarted {
    /// The schema and the name of a table, and the column that owns it.
    Column([String; 2], String),
    /// The schema and the name of one that no column owns.
    Unowned([String; 2]),
}

/// Where a sequence goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Position {
    /// At this number, or else at its start.
    Given(Option<i64>),
    /// It is new, but a dropped one may have left a position under its name.
    New,
    /// Where it was under this schema and name, when no column owned it.
    Kept([String; 2]),
}

/// Where a sequence is declared.
enum Holder {
    /// A table and its column.
    Column(String, String),
    /// The position of an `extend schema` among the definitions.
    Nobody(usize),
}

impl Schema {
    /// Makes a column a serial or an identity, with a new sequence.
    pub(super) fn number(&mut self, table: &str, column: &str, mut numbering: Numbering) -> Result<()> {
        let (field, schema) = (self.own_field(table, column)?, names::split(table).0);
        let is_free = |name: &String| !self.has_relation(&names::key(schema, name));
        let suffixes = ["seq".to_owned()].into_iter().chain((1..).map(|number| format!("seq{number}")));
        let mut derived = suffixes.map(|suffix| names::constraint(table, [column], &suffix));
        let name = numbering.name.take().or_else(|| derived.find(is_free)).expect("there is no last name");
        self.refuse_taken(&names::key(schema, &name))?;
        if self.member(table, &field).directive("sequence").is_some() {
            let message = format!("column \"{column}\" of relation \"{table}\" already has a sequence");
            return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        drop_default(self.member(table, &field));
        self.require(table, column)?;
        numbering.name = Some(name);
        self.own_sequence(table, column, &numbering)?;
        count(self.member(table, &field));
        Ok(())
    }

    /// `DEFAULT nextval(name)`.
    pub(super) fn use_sequence(&mut self, table: &str, column: &str, arguments: &[&Expr]) -> Result<()> {
        let written = if let [name] = arguments { constant(name) } else { None };
        let Some(Constant::Text(written)) = written else { return Err(Error::unsupported("this call of nextval")) };
        let name =
            Parser::new(&PostgreSqlDialect {}).try_with_sql(&written).and_then(|mut it| it.parse_object_name(false));
        let key = self.relation_key(&name.map_err(|_| Error::new(SqlState::INVALID_NAME, "invalid name syntax"))?)?;
        self.change_owner(&key, Some((table, column)))?;
        let field = self.own_field(table, column)?;
        count(self.member(table, &field));
        Ok(())
    }

    /// Refuses to set or drop the default of an identity. An earlier release's may have been declared as a serial.
    pub(super) fn refuse_identity(&mut self, table: &str, column: &str) -> Result<()> {
        let field = self.own_field(table, column)?;
        if Numbering::of(self.member(table, &field))
            .is_some_and(|it| it.name.is_some() && it.kind != SequenceKind::Serial)
        {
            return Err(Error::syntax(format!("column \"{column}\" of relation \"{table}\" is an identity column")));
        }
        Ok(())
    }

    pub(super) fn create_sequence(
        &mut self,
        name: &ObjectName,
        if_not_exists: bool,
        options: &[SequenceOptions],
    ) -> Result<()> {
        let key = self.new_key(name)?;
        if if_not_exists && self.has_relation(&key) {
            self.notices.push(format!("relation \"{key}\" already exists, skipping"));
            return Ok(());
        }
        self.refuse_taken(&key)?;
        self.refuse_more_types()?;
        let mut numbering = Numbering::identity(None, Some(options))?.serial();
        numbering.name = Some(names::split(&key).1.to_owned());
        self.disown_sequence(names::split(&key).0, &numbering)?;
        let owned_by = options.iter().rfind(|option| matches!(option, SequenceOptions::OwnedBy(_)));
        if let Some(SequenceOptions::OwnedBy(Some(owner))) = owned_by {
            self.owned_by(&key, Some(owner))?;
        }
        self.restarts = match self.sequence(&key)?.0 {
            Holder::Column(..) => Vec::new(),
            Holder::Nobody(_) => vec![Restart { sequence: Restarted::Unowned(path(&key)), position: Position::New }],
        };
        Ok(())
    }

    pub(super) fn alter_sequence(&mut self, key: &str, if_exists: bool, changes: &[SequenceChange]) -> Result<()> {
        if if_exists && !self.has_sequence(key) {
            self.notices.push(format!("relation \"{key}\" does not exist, skipping"));
            return Ok(());
        }
        let ((holder, mut numbering), schema) = (self.sequence(key)?, names::split(key).0);
        let cycle = numbering.cycle().filter(|_| matches!(holder, Holder::Column(..)));
        let mut is_changed = false;
        for change in changes {
            match change {
                SequenceChange::Option(option) => numbering.set(option)?,
                SequenceChange::As(data_type) => numbering.set_type(data_type)?,
                SequenceChange::Generated(generated) => numbering.kind = identity_kind(Some(generated)),
                SequenceChange::RenameTo(name) => {
                    self.refuse_taken(&names::key(schema, &identifier(name)))?;
                    numbering.name = Some(identifier(name));
                }
                _ => continue,
            }
            is_changed = true;
        }
        // Its stored position counts all rounds, and would stand for another number.
        let is_restarted = changes.iter().any(|change| matches!(change, SequenceChange::Restart(_)));
        if cycle.is_some() && cycle != numbering.cycle() && !is_restarted {
            return Err(Error::unsupported("changing the cycle of a sequence without RESTART")
                .with_hint("Add RESTART WITH and its next number to the statement."));
        }
        match holder {
            _ if !is_changed => {}
            Holder::Column(table, column) => self.own_sequence(&table, &column, &numbering)?,
            Holder::Nobody(_) => {
                self.remove_sequence(&holder)?;
                self.disown_sequence(schema, &numbering)?;
                let new = names::key(schema, numbering.name.as_deref().unwrap_or_default());
                if new != key {
                    self.restart(&new, Position::Kept(path(key)))?;
                }
            }
        }
        for change in changes {
            if let SequenceChange::OwnedBy(owner) = change {
                self.owned_by(key, owner.as_ref())?;
            }
        }
        changes.iter().try_for_each(|change| match change {
            SequenceChange::Restart(next) => {
                self.restart(key, Position::Given(next.as_ref().map(integer).transpose()?))
            }
            _ => Ok(()),
        })
    }

    /// `ALTER COLUMN` with `DROP IDENTITY`, `SET GENERATED`, `RESTART` or an option.
    pub(super) fn alter_identity(
        &mut self,
        (table, if_exists): (&ObjectName, bool),
        column: &Ident,
        changes: &[SequenceChange],
    ) -> Result<()> {
        let (table, column) = (self.relation_key(table)?, identifier(column));
        if if_exists && !self.tables.contains_key(&table) {
            self.notices.push(format!("relation \"{table}\" does not exist, skipping"));
            return Ok(());
        }
        let field = self.own_field(&table, &column)?;
        let identity = Numbering::of(self.member(&table, &field)).filter(|it| it.kind != SequenceKind::Serial);
        let missing = format!("column \"{column}\" of relation \"{table}\" is not an identity column");
        match (identity, changes) {
            (None, [SequenceChange::DropIdentity { if_exists: true }]) => self.notices.push(missing + ", skipping"),
            (None, _) => return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, missing)),
            (Some(_), [SequenceChange::DropIdentity { .. }]) => drop_default(self.member(&table, &field)),
            (Some(identity), _) => {
                let name = identity.name.unwrap_or_else(|| names::constraint(&table, [column.as_str()], "seq"));
                self.alter_sequence(&names::key(names::split(&table).0, &name), false, changes)?;
            }
        }
        Ok(())
    }

    pub(super) fn drop_sequences(&mut self, names: &[ObjectName], options: Dropping) -> Result<()> {
        for name in names {
            let key = self.relation_key(name)?;
            if options.if_exists && !self.has_sequence(&key) {
                self.notices.push(format!("sequence \"{key}\" does not exist, skipping"));
                continue;
            }
            let (holder, numbering) = self.sequence(&key)?;
            if let Holder::Column(table, column) = &holder {
                let field = self.own_field(table, column)?;
                let is_used = self.member(table, &field).directive("autoIncrement").is_some();
                let is_identity = numbering.kind != SequenceKind::Serial
                    && self.member(table, &field).directive("sequence").is_some();
                if is_identity || is_used && !options.cascade {
                    return Err(has_dependents(
                        &format!("sequence {key}"),
                        &format!("column {column} of table {table}"),
                    ));
                }
            }
            self.remove_sequence(&holder)?;
        }
        Ok(())
    }

    /// Takes its sequence from a column that gets a type other than an integer.
    pub(super) fn release_sequence(&mut self, table: &str, column: &str) -> Result<()> {
        let field = self.own_field(table, column)?;
        let Some(mut numbering) = Numbering::of(self.member(table, &field)) else { return Ok(()) };
        if numbering.kind != SequenceKind::Serial {
            return Err(invalid("identity column type must be smallint, integer, or bigint"));
        }
        if self.member(table, &field).directive("autoIncrement").is_some() {
            return Err(Error::unsupported(format_args!("this type for \"{column}\", which a sequence fills,"))
                .with_hint("Drop its default first."));
        }
        let name = numbering.name.get_or_insert_with(|| names::constraint(table, [column], "seq"));
        self.notices.push(format!("sequence \"{name}\" no longer belongs to column \"{column}\", and starts again"));
        numbering.ty = numbering.ty.or(Some(self.column(table, column)?.sql.ty));
        self.member(table, &field).remove_directive("sequence");
        let schema = names::split(table).0;
        self.disown_sequence(schema, &numbering)?;
        self.restart(&names::key(schema, numbering.name.as_deref().unwrap_or_default()), Position::New)
    }

    pub(super) fn has_sequence(&self, key: &str) -> bool {
        self.sequence(key).is_ok()
    }

    /// A sequence that a statement names. Its name is set.
    fn sequence(&self, key: &str) -> Result<(Holder, Numbering)> {
        let (schema, name) = names::split(key);
        let is_named = |item: &Item| matches!(item.argument("sequence", "name"), Some(Input::String(it)) if it == name);
        let has_suffix = name.ends_with("_seq");
        let may_be_derived = |item: &Item| has_suffix && item.argument("sequence", "name").is_none();
        for (at, item) in self.outline.definitions.iter().enumerate() {
            if !has_suffix && !item.names_sequence(name) {
                continue;
            }
            if is_named(item)
                && texts(item.argument("sequence", "schema")).pop().as_deref().unwrap_or(SCHEMA) == schema
                && let Some(numbering) = Numbering::of(item)
            {
                return Ok((Holder::Nobody(at), numbering));
            }
            for member in item.members.iter().filter(|member| is_named(member) || may_be_derived(member)) {
                let Some(mut numbering) = Numbering::of(member) else { continue };
                let mut tables = self
                    .tables
                    .iter()
                    .filter(|(table, entry)| entry.type_name == item.name && names::split(table).0 == schema);
                let found = tables.find_map(|(table, entry)| {
                    let column = &entry.columns.iter().find(|slot| slot.path == [member.name.as_str()])?.sql.name;
                    let is_it = is_named(member) || names::constraint(table, [column.as_str()], "seq") == name;
                    is_it.then(|| Holder::Column(table.clone(), column.clone()))
                });
                if let Some(holder) = found {
                    numbering.name = Some(name.to_owned());
                    return Ok((holder, numbering));
                }
            }
        }
        Err(Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{key}\" does not exist")))
    }

    fn owned_by(&mut self, key: &str, owner: Option<&ObjectName>) -> Result<()> {
        let parts = owner.map(object_name).transpose()?.unwrap_or_default();
        match parts.split_last() {
            Some((column, table)) => self.change_owner(key, Some((&self.relation_key_of(table)?, column))),
            None => self.change_owner(key, None),
        }
    }

    /// Gives a sequence to a column of a table. Its position is kept with its column, so it cannot go on to another.
    fn change_owner(&mut self, key: &str, owner: Option<(&str, &str)>) -> Result<()> {
        let (holder, mut numbering) = self.sequence(key)?;
        match (&holder, owner) {
            (Holder::Nobody(_), None) => Ok(()),
            (Holder::Column(table, column), Some(owner)) if owner == (table.as_str(), column.as_str()) => Ok(()),
            (Holder::Column(..), _) => Err(Error::unsupported("using a sequence apart from its column")
                .with_hint("Create a sequence for each column.")),
            (Holder::Nobody(_), Some((table, column))) => {
                let field = self.own_field(table, column)?;
                if names::split(table).0 != names::split(key).0 || Numbering::of(self.member(table, &field)).is_some() {
                    return Err(Error::unsupported("a second sequence of a column, or one in another schema,"));
                }
                self.remove_sequence(&holder)?;
                numbering.ty = numbering.ty.or(Some(Type::Int8));
                self.own_sequence(table, column, &numbering)?;
                self.restart(key, Position::Kept(path(key)))
            }
        }
    }

    fn restart(&mut self, key: &str, position: Position) -> Result<()> {
        let sequence = match self.sequence(key)?.0 {
            Holder::Column(table, column) => Restarted::Column(path(&table), column),
            Holder::Nobody(_) => Restarted::Unowned(path(key)),
        };
        self.restarts.push(Restart { sequence, position });
        Ok(())
    }

    /// Declares a sequence on the field of a column, in place of the one that it has.
    fn own_sequence(&mut self, table: &str, column: &str, numbering: &Numbering) -> Result<()> {
        let (field, ty) = (self.own_field(table, column)?, self.column(table, column)?.sql.ty);
        if !ty.is_integer() {
            return Err(invalid("identity column type must be smallint, integer, or bigint"));
        }
        if self.tables[table].foreign_key(column).is_some() {
            return Err(Error::unsupported("numbering a foreign key"));
        }
        let (directive, member) = (numbering.directive(ty)?, self.member(table, &field));
        member.remove_directive("sequence");
        member.directives.insert(0, directive);
        if member.directive("autoIncrement").is_some() {
            count(member);
        }
        Ok(())
    }

    fn disown_sequence(&mut self, schema: &str, numbering: &Numbering) -> Result<()> {
        let (mut item, mut directive) = (Item::schema_extension(), numbering.directive(Type::Int8)?);
        directive.set("kind", None);
        directive.set("schema", schema_argument(&names::key(schema, "")));
        item.directives.push(directive);
        self.outline.push(item);
        Ok(())
    }

    fn remove_sequence(&mut self, holder: &Holder) -> Result<()> {
        match holder {
            Holder::Column(table, column) => {
                let field = self.own_field(table, column)?;
                ["autoIncrement", "sequence"].iter().for_each(|name| self.member(table, &field).remove_directive(name));
            }
            Holder::Nobody(at) if self.outline.definitions[*at].directives.len() == 1 => self.outline.remove(*at),
            Holder::Nobody(at) => self.outline.definitions[*at].remove_directive("sequence"),
        }
        Ok(())
    }
}

/// The schema and the name of a key.
fn path(key: &str) -> [String; 2] {
    <[&str; 2]>::from(names::split(key)).map(str::to_owned)
}

/// Lets the sequence of a field fill it.
fn count(member: &mut Item) {
    let mut counted = Directive::new("autoIncrement");
    counted.set("start", member.argument("sequence", "start").cloned());
    member.set_argument("sequence", "start", None);
    member.remove_directive("autoIncrement");
    member.directives.insert(0, counted);
}

/// The inverse of [`count`]. The sequence of an identity does not outlive that.
pub(super) fn stop_counting(member: &mut Item) {
    let Some(counted) = member.directive("autoIncrement").cloned() else { return };
    match Numbering::of(member) {
        Some(numbering) if numbering.kind == SequenceKind::Serial => {
            member.set_argument("sequence", "start", counted.argument("start").cloned());
        }
        _ => member.remove_directive("sequence"),
    }
    member.remove_directive("autoIncrement");
}
