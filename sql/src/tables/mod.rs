//! Collections as tables: the one mapping that the SQL port, its catalogs, DDL and imports share.
//!
//! Invariant: a name depends on the whole catalog only, so it is the same for every role. Where two derived names are
//! equal, the later one gets a number; nothing is left out for its name.

mod build;
pub(crate) mod condition;
pub(crate) mod names;
pub(crate) mod value;

pub use names::quote;
pub use value::input_json;

use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Field, OnDelete, Operations, TypeId};
use vivarium_sql_engine as engine;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// The schema that holds all tables.
pub const SCHEMA: &str = "public";

/// The tables that one role sees.
#[derive(Clone, Debug, Default)]
pub struct Tables {
    /// Ascending by name.
    pub tables: Vec<Table>,
    /// Ascending by name. Their columns are of type `text`.
    pub enums: Vec<Enum>,
}

/// The records of a collection, or the links of a many-to-many relation.
#[derive(Clone, Debug)]
pub struct Table {
    /// Its name in SQL.
    pub name: String,
    /// The collection of the records; of links, the one that has the field [`Links::field`].
    pub collection: CollectionId,
    /// Set for a table of links.
    pub links: Option<Links>,
    /// What the role may do with the collection. It may always list it.
    pub operations: Operations,
    /// The SDL's description.
    pub description: Option<String>,
    /// In the order of the SDL. Hidden ones come last.
    pub columns: Vec<Column>,
    /// The column with the record's id: `id`, or the hidden `_id` where `@table(key:)` is given. `None` for links.
    pub id_column: Option<usize>,
    /// The primary key first, if there is one. Only indexes that are ready, and whose columns the role can filter by.
    pub indexes: Vec<Index>,
    /// One for each reference, and for each end of links.
    pub foreign_keys: Vec<ForeignKey>,
    /// The `@check`s that SQL can express, and that no column's type implies.
    pub checks: Vec<Check>,
}

/// A many-to-many relation, from a side that the role can read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Links {
    /// The `ManyToMany` field of [`Table::collection`].
    pub field: FieldId,
    /// The collection at the other end.
    pub target: CollectionId,
    /// The lower of the relation's two index IDs, which identifies it from both sides.
    pub id: IndexId,
}

/// A column. Its stored value is found by taking [`Column::start`], and then each of [`Column::steps`].
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name and type.
    pub sql: engine::Column,
    /// Whether it can read as null.
    pub nullable: bool,
    /// The SDL's description.
    pub description: Option<String>,
    /// Where its value, or the first id on the way to it, is in a row.
    pub start: Start,
    /// The lookups of a foreign key that shows a key and not an id. Empty for all other columns.
    pub steps: Vec<Step>,
    /// What the stored value at the end is.
    pub content: Content,
    /// The GraphQL names from the record down to the value, as a `Where` nests them: `["address", "city"]`,
    /// `["author", "userId"]`, `["id"]`. In a table of links they begin at the record of the column's end.
    pub filter_path: Vec<String>,
    /// Whether a `Where` may test the value, and finds equal what SQL finds equal.
    pub is_queryable: bool,
    /// Whether, besides, `lt`, `gt` and an order by it agree with SQL's.
    pub is_ordered: bool,
    /// An SQL expression that an `INSERT` must evaluate if it leaves the column out. The writer knows nothing of it.
    pub insert_default: Option<String>,
    /// What the writer fills in.
    pub filled: Filled,
}

/// Where in a row a column begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Start {
    /// The record's id; of a link, that of the record of [`Table::collection`].
    Id,
    /// The id at a link's other end.
    Linked,
    /// A field of the record, through embedded values.
    Field(Vec<FieldId>),
}

/// Fetches the record whose id is at hand, and takes one of its fields. Null stays null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The record's collection.
    pub collection: CollectionId,
    /// The field.
    pub field: FieldId,
}

/// What a column's stored value is.
#[derive(Clone, Debug)]
pub enum Content {
    /// A `Value::Uuid`, shown as the global id of a record of this collection.
    Id(CollectionId),
    /// A value of this field: a scalar, an enum, a list of them, or a list of embedded values.
    Value(Box<Field>),
}

/// How the writer fills a column that a new row leaves out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filled {
    /// With null.
    Not,
    /// With a new id.
    Id,
    /// With the next number, from this one.
    Numbered(i64),
    /// With the value of this SQL expression.
    Default(String),
    /// From other columns, or with a value of the caller.
    Otherwise,
}

/// A key or an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// Its name, and that of its constraint. No table or other index has it.
    pub name: String,
    /// `None` for the id, and for links.
    pub id: Option<IndexId>,
    /// Positions in [`Table::columns`].
    pub columns: Vec<usize>,
    /// What it guarantees.
    pub kind: IndexKind,
}

/// What an index guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexKind {
    /// The primary key.
    Primary,
    /// A unique constraint.
    Unique,
    /// Nothing; it was declared.
    Plain,
    /// Nothing; a relation has it by itself.
    Relation,
}

/// The columns of one reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignKey {
    /// The name of its constraint.
    pub name: String,
    /// Positions in [`Table::columns`], which all have the same [`Column::start`]. They are null together or not at all.
    pub columns: Vec<usize>,
    /// The collection referred to.
    pub target: CollectionId,
    /// Its table, which [`Tables::table`] finds unless the role cannot list it.
    pub target_table: String,
    /// The column there for each column here. Together they are unique.
    pub target_columns: Vec<String>,
    /// What becomes of a row when its target is deleted.
    pub on_delete: OnDelete,
}

/// A check constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The name of its constraint.
    pub name: String,
    /// The positions of the columns that it reads.
    pub columns: Vec<usize>,
    /// Its condition in SQL, in parentheses.
    pub condition: String,
    /// The same with fewer parentheses, and none around it.
    pub pretty: String,
    /// Its position among the collection's checks; `None` if it is one of an embedded type.
    pub declared: Option<usize>,
}

/// An enum type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Enum {
    /// Its name in SQL.
    pub name: String,
    /// Its ID in the catalog.
    pub id: TypeId,
    /// The texts of its values, in the order of the SDL.
    pub labels: Vec<String>,
    /// The SDL's description.
    pub description: Option<String>,
}

impl Tables {
    /// The tables of `visible`, which is `whole` or the catalog of a set of roles that was derived from it.
    pub fn new(whole: &Catalog, visible: &Catalog) -> Tables {
        build::tables(whole, visible)
    }

    /// All tables of a catalog.
    pub fn of(catalog: &Catalog) -> Tables {
        Tables::new(catalog, catalog)
    }

    /// A table by its name.
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.binary_search_by(|table| table.name.as_str().cmp(name)).ok().map(|at| &self.tables[at])
    }

    /// The table of a collection's records.
    pub fn of_collection(&self, collection: CollectionId) -> Option<&Table> {
        self.tables.iter().find(|table| table.collection == collection && table.links.is_none())
    }

    /// An enum by the name of its type.
    pub fn enum_named(&self, name: &str) -> Option<&Enum> {
        self.enums.iter().find(|each| each.name == name)
    }
}

impl Table {
    /// The position of a column.
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.sql.name == name)
    }

    /// The primary key.
    pub fn primary_key(&self) -> Option<&Index> {
        self.indexes.first().filter(|index| index.kind == IndexKind::Primary)
    }

    /// The foreign key that a column is part of.
    pub fn foreign_key(&self, column: usize) -> Option<&ForeignKey> {
        self.foreign_keys.iter().find(|key| key.columns.contains(&column))
    }

    /// The names of columns, quoted where they need it, with commas between them.
    pub fn column_list(&self, columns: &[usize]) -> String {
        names::list(columns.iter().map(|at| &self.columns[*at].sql.name))
    }
}

impl ForeignKey {
    /// Its definition, as `pg_get_constraintdef` gives it.
    pub fn definition(&self, table: &Table) -> String {
        let on_delete = match self.on_delete {
            OnDelete::Restrict => "",
            OnDelete::Cascade => " ON DELETE CASCADE",
            OnDelete::SetNull => " ON DELETE SET NULL",
        };
        let (columns, target) = (table.column_list(&self.columns), quote(&self.target_table));
        format!("FOREIGN KEY ({columns}) REFERENCES {target}({}){on_delete}", names::list(&self.target_columns))
    }
}
