//! The SDL under edit, with the SQL names of its parts.
//!
//! Invariant: the names start as those of [`Tables`], and every edit keeps them in sync with the text.

use super::steps::Fill;
use super::{DraftCache, Emptiness, Protections, invalid_schema};
use crate::tables::{self, IndexKind, SearchPath, Start, Table, Tables, names};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::Arc;
use vivarium_schema::catalog::{Module, RootFunction};
use vivarium_schema::sdl::outline::{Item, Outline};
use vivarium_schema::{Catalog, Input, sdl};
use vivarium_sql_engine::{self as engine, Error, Result, SqlState};
use vivarium_storage::CollectionId;

#[derive(Clone, Debug, Default)]
pub(super) struct Schema {
    pub(super) outline: Outline,
    /// By [`names::key`], which is how all of `ddl` names a table or an enum. Copies share the unchanged ones.
    pub(super) tables: BTreeMap<String, Arc<Entry>>,
    /// The SDL's name of each enum, by its name in SQL.
    pub(super) enums: BTreeMap<String, String>,
    /// The fields of `Query` and `Mutation`, which no statement changes.
    pub(super) functions: Arc<[RootFunction]>,
    /// The text before the first edit.
    pub(super) first_text: Arc<String>,
    /// Earlier SDL texts that must be applied before the current one.
    pub(super) steps: Vec<Arc<String>>,
    /// The types and fields, as `Type` and `Type.field`, that the last step still has.
    pub(super) dropped: BTreeSet<String>,
    /// The tables whose rows could make the current step fail, if it is not the first.
    pub(super) refusing: BTreeSet<CollectionId>,
    /// The same for `steps`.
    pub(super) refusing_earlier: BTreeSet<CollectionId>,
    /// By type and field.
    pub(super) fills: BTreeMap<(String, String), Fill>,
    /// The fields whose values get another type, by type and field.
    pub(super) converted: BTreeSet<(String, String)>,
    /// The session's time zone, unless it is UTC, in which the SDL converts times.
    pub(super) zone: Option<engine::TimeZone>,
    pub(super) search_path: SearchPath,
    pub(super) must_be_empty: Vec<Emptiness>,
    /// See [`super::SchemaChangeStep::unconvertible`].
    pub(super) unconvertible: Option<Error>,
    pub(super) casts: Vec<super::TextCast>,
    /// The name of its database; `None` for that of a dump.
    pub(super) database: Option<String>,
    /// The code of its triggers.
    pub(super) module: Option<Module>,
    /// The notices of the current statement.
    pub(super) notices: Vec<String>,
    /// The filters of the checks that the current statement may declare again.
    pub(super) redeclared_filters: Vec<Input>,
    /// What the current statement restarts.
    pub(super) restarts: Vec<super::Restart>,
    pub(super) protections: Protections,
    pub(super) makes_links: bool,
    /// See [`super::Draft::with_keys_by_value`].
    pub(super) makes_keys_by_value: bool,
    /// Its steps are applied in one transaction, so any of them may fail.
    pub(super) is_atomic: bool,
}

/// A table.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    pub(super) type_name: String,
    /// For a link table, the field of that type that determines its name.
    pub(super) links: Option<String>,
    /// `None` for a table that this draft has created, and that therefore has no rows.
    pub(super) stored: Option<CollectionId>,
    /// Its stored collection has `@history`, `@hidden` or `@readOnly`.
    pub(super) is_protected: bool,
    pub(super) columns: Vec<Slot>,
    pub(super) indexes: Vec<IndexEntry>,
    pub(super) foreign_keys: Vec<ReferenceEntry>,
    pub(super) checks: Vec<CheckEntry>,
}

/// A column.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    /// An enum is `text` here: a new one has no OID yet.
    pub(super) sql: engine::Column,
    /// The names of its field, and of the embedded values around it. Empty for the id.
    pub(super) path: Vec<String>,
    /// No row has a value in it.
    pub(super) is_empty: bool,
}

#[derive(Clone, Debug)]
pub(super) struct IndexEntry {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    pub(super) kind: IndexKind,
    pub(super) is_constraint: bool,
    pub(super) include: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct ReferenceEntry {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    pub(super) target: String,
    pub(super) target_columns: Vec<String>,
    /// Its hidden reference, if other fields hold its columns. These are then in the order of its definition.
    pub(super) by_value: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct CheckEntry {
    pub(super) name: String,
    pub(super) columns: Vec<String>,
    /// The field that carries its directive; `None` if the type does.
    pub(super) field: Option<String>,
    /// The directive's `expr`.
    pub(super) filter: Input,
    /// Its condition in SQL, unless the directive has it.
    pub(super) condition: String,
    /// How many directives with the same `expr` come before it there.
    pub(super) twins: usize,
}

impl Schema {
    /// `shown` are the tables of `catalog`.
    pub(super) fn of(catalog: &Catalog, shown: &Tables, cache: &mut DraftCache) -> Result<Schema> {
        let outline = cache
            .compiler
            .outline(catalog)
            .map_err(|errors| Error { code: SqlState::INTERNAL_ERROR, ..invalid_schema(&errors) })?;
        let all = with_unlisted(catalog);
        let tables = all.as_ref().unwrap_or(shown);
        let enum_name = |each: &tables::Enum| {
            Some((names::key(&each.schema, &each.name), catalog.enum_type(each.id)?.name.clone()))
        };
        Ok(Schema {
            first_text: text_of(&outline, &catalog.sdl).into(),
            outline,
            tables: cache.entries(catalog, tables),
            enums: tables.enums.iter().filter_map(enum_name).collect(),
            functions: catalog.logic.functions.as_slice().into(),
            module: catalog.logic.module.clone(),
            ..Schema::default()
        })
    }

    /// A table that a statement names.
    pub(super) fn table(&self, name: &str) -> Result<&Entry> {
        self.tables
            .get(name)
            .map(|entry| &**entry)
            .ok_or_else(|| Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")))
    }

    /// The record table (not a link table) that a statement names.
    pub(super) fn records(&self, name: &str) -> Result<&Entry> {
        let entry = self.table(name)?;
        match &entry.links {
            None => Ok(entry),
            Some(field) => Err(Error::unsupported(format_args!("this change of \"{name}\""))
                .with_detail(format!("It is the many-to-many relation {}.{field}.", entry.type_name))),
        }
    }

    /// A table that is known to exist.
    pub(super) fn entry(&mut self, name: &str) -> &mut Entry {
        Arc::make_mut(self.tables.get_mut(name).expect("the table was looked up"))
    }

    /// The references to a table, to be changed.
    pub(super) fn references_to_mut(&mut self, table: &str) -> impl Iterator<Item = &mut ReferenceEntry> {
        let holders = self.tables.values_mut().filter(move |it| it.foreign_keys.iter().any(|key| key.target == table));
        holders.flat_map(|entry| &mut Arc::make_mut(entry).foreign_keys).filter(move |key| key.target == table)
    }

    pub(super) fn column(&self, table: &str, name: &str) -> Result<&Slot> {
        let found = self.table(table)?.columns.iter().find(|slot| slot.sql.name == name);
        found.ok_or_else(|| {
            Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" of relation \"{table}\" does not exist"))
        })
    }

    /// A column that is known to exist.
    pub(super) fn slot(&mut self, table: &str, name: &str) -> &mut Slot {
        self.entry(table).columns.iter_mut().find(|slot| slot.sql.name == name).expect("the column was looked up")
    }

    /// The field of a column that is to be changed.
    pub(super) fn own_field(&self, table: &str, column: &str) -> Result<String> {
        let refusal =
            |what: &str| Error::unsupported(format_args!("this change of column \"{column}\"")).with_detail(what);
        self.records(table)?;
        match self.column(table, column)?.path.as_slice() {
            [field] => Ok(field.clone()),
            [] => Err(refusal("It is the id that every record has.")),
            _ => Err(refusal("It is part of an embedded value, whose type only the SDL can change.")),
        }
    }

    pub(super) fn definition(&self, name: &str) -> Option<&Item> {
        self.outline.items().find(|item| item.name == name)
    }

    pub(super) fn definition_mut(&mut self, name: &str) -> &mut Item {
        self.outline.definitions.iter_mut().find(|item| item.name == name).expect("names are in sync with the SDL")
    }

    /// The type of a table that is known to exist.
    pub(super) fn item(&mut self, table: &str) -> &mut Item {
        let name = self.tables[table].type_name.clone();
        self.definition_mut(&name)
    }

    /// A field that is known to exist.
    pub(super) fn member(&mut self, table: &str, field: &str) -> &mut Item {
        self.item(table).members.iter_mut().find(|member| member.name == field).expect("names are in sync with the SDL")
    }

    /// The fields that have a type or a list of it, to be changed.
    pub(super) fn members_of_type_mut(&mut self, type_name: &str) -> impl Iterator<Item = &mut Item> {
        let has_type = move |member: &Item| named_type(member) == type_name;
        let owners = self.outline.definitions.iter_mut().filter(move |item| item.members.iter().any(has_type));
        owners.flat_map(|item| &mut item.members).filter(move |member| has_type(member))
    }

    pub(super) fn remove_definition(&mut self, name: &str) {
        let at = self.outline.definitions.iter().position(|item| item.name == name);
        self.outline.remove(at.expect("names are in sync with the SDL"));
        self.dropped.insert(name.to_owned());
    }

    pub(super) fn remove_member(&mut self, type_name: &str, field: &str) {
        let item = self.definition_mut(type_name);
        let at = item.members.iter().position(|member| member.name == field);
        item.remove(at.expect("names are in sync with the SDL"));
        self.dropped.insert(format!("{type_name}.{field}"));
    }

    /// Rejects `what` if the table turns out to have rows.
    pub(super) fn require_empty(&mut self, table: &str, what: &str, hint: &str) {
        let error = Error::unsupported(names::readable(&format!("{what} while \"{table}\" has rows"))).with_hint(hint);
        self.must_be_empty.extend(self.tables[table].stored.map(|collection| Emptiness { collection, error }));
    }

    /// Tables, indexes and sequences share one namespace.
    pub(super) fn has_relation(&self, name: &str) -> bool {
        let (schema, own) = names::split(name);
        let mut with_index = self.tables.iter().filter(|(_, entry)| entry.index(own).is_some());
        self.tables.contains_key(name)
            || with_index.any(|(table, _)| names::split(table).0 == schema)
            || self.has_sequence(name)
    }

    pub(super) fn refuse_taken(&self, name: &str) -> Result<()> {
        if self.has_relation(name) {
            return Err(Error::new(SqlState::DUPLICATE_TABLE, format!("relation \"{name}\" already exists")));
        }
        self.require_place(name)
    }

    /// The references to a table, each with the table that has it.
    pub(super) fn references_to<'s>(
        &'s self,
        table: &'s str,
    ) -> impl Iterator<Item = (&'s String, &'s ReferenceEntry)> {
        let all = self.tables.iter().flat_map(|(name, entry)| entry.foreign_keys.iter().map(move |key| (name, key)));
        all.filter(move |(_, key)| key.target == table)
    }

    /// The type that declares a table.
    pub(super) fn table_definition(&self, table: &str) -> &Item {
        self.definition(&self.tables[table].type_name).expect("names are in sync with the SDL")
    }

    /// Declares a type with only these fields of a table, without directives, plus what `edit` adds. Declaring the
    /// whole SDL for each statement would be too slow.
    pub(super) fn probe(&self, table: &str, fields: &[String], edit: impl FnOnce(&mut Item)) -> Result<(), String> {
        let original = self.table_definition(table);
        let mut outline = Outline::default();
        let mut item = collection(&original.name);
        for form in ["name", "plural"] {
            item.directives[0].set(form, original.argument("collection", form).cloned());
        }
        for member in original.members.iter().filter(|member| fields.contains(&member.name)) {
            item.push(Item::member(&member.name, &member.field_type));
            let declared = self.definition(named_type(member)).filter(|declared| declared.keyword == "enum");
            if let Some(declared) = declared.filter(|each| outline.definitions.iter().all(|it| it.name != each.name)) {
                let mut copy = declared.clone();
                copy.set_argument("sql", "schema", None);
                outline.push(copy);
            }
        }
        edit(&mut item);
        outline.push(item);
        let errors = sdl::declare(&outline.to_string(), None).err().unwrap_or_default();
        errors.first().map_or(Ok(()), |error| Err(error.message.clone()))
    }

    pub(super) fn skip_drop(&mut self, what: &str, tag: &'static str) -> &'static str {
        self.notices.push(format!("there is no {what} to drop, skipping"));
        tag
    }
}

impl ReferenceEntry {
    /// The column of the target that one of its own columns refers to.
    pub(super) fn target_column(&self, column: &str) -> &str {
        let at = self.columns.iter().position(|each| each == column).expect("the key has the column");
        &self.target_columns[at]
    }
}

impl Entry {
    pub(super) fn of(catalog: &Catalog, table: &Table) -> Entry {
        let collection = catalog.collection(table.collection).expect("a table is made of a collection");
        let names = |columns: &[usize]| Vec::from_iter(columns.iter().map(|at| table.columns[*at].sql.name.clone()));
        let slot = |column: &tables::Column| {
            let depth = if let Start::Field(path) = &column.start { path.len() } else { 0 };
            let sql = engine::Column { ty: column.sql.ty.without_enum(), ..column.sql.clone() };
            Slot { sql, path: column.filter_path[..depth].to_vec(), is_empty: false }
        };
        let check = |check: &tables::Check| {
            let declared = &collection.checks[check.declared?];
            let field = declared.field.and_then(|id| collection.field(id)).map(|field| field.name.clone());
            let filter = field.as_ref().map_or(Some(&declared.predicate), |field| declared.predicate.field(field))?;
            let earlier = &collection.checks[..check.declared?];
            let twins = earlier.iter().filter(|it| (it.field, &it.predicate) == (declared.field, &declared.predicate));
            let (name, columns) = (check.name.clone(), names(&check.columns));
            Some(CheckEntry {
                name,
                columns,
                field,
                filter: filter.clone(),
                condition: check.pretty.clone(),
                twins: twins.count(),
            })
        };
        let index = |each: &tables::Index| IndexEntry {
            name: each.name.clone(),
            columns: names(&each.columns),
            kind: each.kind,
            is_constraint: each.is_constraint,
            include: each.include.clone(),
        };
        // The draft lists the columns of a key in the order of their table.
        let in_order = |key: &tables::ForeignKey| -> (Vec<usize>, Vec<String>) {
            BTreeMap::from_iter(key.columns.iter().copied().zip(key.target_columns.iter().cloned())).into_iter().unzip()
        };
        let reference = |key: &tables::ForeignKey| ReferenceEntry {
            name: key.name.clone(),
            columns: names(&in_order(key).0),
            target: names::key(
                catalog.collection(key.target).and_then(|it| it.table_schema()).unwrap_or(tables::SCHEMA),
                &key.target_table,
            ),
            target_columns: in_order(key).1,
            by_value: None,
        };
        let by_value = |(field, key): &(String, tables::ForeignKey)| ReferenceEntry {
            columns: names(&key.columns),
            target_columns: key.target_columns.clone(),
            by_value: Some(field.clone()),
            ..reference(key)
        };
        Entry {
            type_name: collection.name.clone(),
            links: table.links.and_then(|links| collection.field(links.field)).map(|field| field.name.clone()),
            stored: Some(collection.id),
            is_protected: collection.history.is_some()
                || collection.read_only_id
                || collection.all_fields().any(|field| field.hidden || field.read_only),
            columns: table.columns.iter().map(slot).collect(),
            indexes: table.indexes.iter().map(index).collect(),
            foreign_keys: table
                .foreign_keys
                .iter()
                .map(reference)
                .chain(table.keys_by_value.iter().map(by_value))
                .collect(),
            checks: table.checks.iter().filter_map(check).collect(),
        }
    }

    pub(super) fn index(&self, name: &str) -> Option<&IndexEntry> {
        self.indexes.iter().find(|index| index.name == name)
    }

    pub(super) fn primary_key(&self) -> Option<&IndexEntry> {
        self.indexes.iter().find(|index| index.kind == IndexKind::Primary)
    }

    /// The foreign keys whose references hold their columns.
    pub(super) fn references(&self) -> impl Iterator<Item = &ReferenceEntry> {
        self.foreign_keys.iter().filter(|key| key.by_value.is_none())
    }

    /// The one of those that has a column.
    pub(super) fn foreign_key(&self, column: &str) -> Option<&ReferenceEntry> {
        self.references().find(|key| key.columns.iter().any(|each| each == column))
    }
}

/// The tables with those that SQL does not show, if there are any. A collection that no role may list has no table,
/// but its name and references still count.
fn with_unlisted(catalog: &Catalog) -> Option<Tables> {
    if catalog.collections.iter().all(|each| each.operations.list && each.indexes.iter().all(|index| index.ready)) {
        return None;
    }
    let mut listed = catalog.clone();
    for collection in &mut listed.collections {
        collection.operations.list = true;
        collection.indexes.iter_mut().for_each(|index| index.ready = true);
    }
    Some(Tables::of(&listed))
}

/// A new collection with only its id.
pub(super) fn collection(name: &str) -> Item {
    let mut item = Item::definition("type", name);
    item.directives.push(sdl::outline::Directive::new("collection"));
    item.push(Item::member("id", "ID!"));
    item
}

/// The type of a field without `[]` and `!`.
pub(super) fn named_type(member: &Item) -> &str {
    member.field_type.trim_matches(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
}

pub(super) fn is_required(member: &Item) -> bool {
    member.field_type.ends_with('!')
}

/// The strings of an argument that takes one or a list.
pub(super) fn texts(argument: Option<&Input>) -> Vec<String> {
    match argument {
        Some(Input::String(text)) => vec![text.clone()],
        Some(Input::List(items)) => items.iter().flat_map(|item| texts(Some(item))).collect(),
        _ => Vec::new(),
    }
}

/// The inverse of [`texts`].
pub(super) fn one_or_list(texts: &[String]) -> Input {
    if let [only] = texts { Input::String(only.clone()) } else { list(texts) }
}

pub(super) fn list(texts: &[String]) -> Input {
    Input::List(texts.iter().cloned().map(Input::String).collect())
}

/// Rejects a name that `@table`, `@column` and `@sql` would reject.
pub(super) fn check_name(name: &str) -> Result<()> {
    const NAME_BYTES_MAX: usize = 255;
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains('\0') {
        return Err(Error::new(
            SqlState::INVALID_NAME,
            format!("a name has 1 to {NAME_BYTES_MAX} bytes, and no NUL character"),
        ));
    }
    Ok(())
}

/// 2BP01.
pub(super) fn has_dependents(what: &str, dependent: &str) -> Error {
    Error::new(
        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
        format!("cannot drop {what} because other objects depend on it"),
    )
    .with_detail(format!("{dependent} depends on {what}"))
}

/// Prints an outline that is about as long as an earlier text, into one allocation.
pub(super) fn text_of(outline: &Outline, earlier: &str) -> String {
    let mut text = String::with_capacity(earlier.len() + earlier.len() / 8);
    write!(text, "{outline}").expect("a string takes any text");
    text
}
