//! Schemas, tables, indexes, sequences, constraints and types, each with an OID.
//!
//! Invariant: the OID of a table or an enum derives from its ID, and survives schema changes. Others are sequential.

use super::layout::Layout;
use crate::tables::names::{self, Scope};
use crate::tables::{
    Check, Column, Enum, Filled, ForeignKey, INFORMATION_SCHEMA, Index, IndexKind, PG_CATALOG, SCHEMA, Table, Tables,
    quote,
};
use std::collections::BTreeMap;
use vivarium_sql_engine::{self as engine, Type};

pub(super) const PG_CATALOG_OID: u32 = 11;
pub(super) const PUBLIC_OID: u32 = 2200;
const INFORMATION_SCHEMA_OID: u32 = 13_000;
/// The only role that can sign in.
pub(super) const USER_OID: u32 = 10;
/// The owner of `public`, as in PostgreSQL. For any other, `pg_dump` writes statements that change that schema.
pub(super) const DATABASE_OWNER: (u32, &str) = (6171, "pg_database_owner");
pub(super) const DATABASE_OID: u32 = 5;
/// PostgreSQL's first OID for user objects. Clients use it to recognise system objects.
const FIRST_OID: u32 = 16_384;
/// Far above the OIDs derived from IDs, and within the `int` in which JDBC stores OIDs.
const FIRST_COUNTED_OID: u32 = 1 << 30;
/// Shown as the default of a record's id, which the server generates. ORMs then omit the column, and PostgreSQL can
/// load a dump.
const ID_DEFAULT: &str = "(gen_random_uuid())::text";

#[derive(Default)]
pub(super) struct Objects {
    /// The OID of each schema.
    pub(super) namespaces: BTreeMap<String, u32>,
    pub(super) relations: BTreeMap<u32, Relation>,
    pub(super) constraints: BTreeMap<u32, Constraint>,
    pub(super) types: BTreeMap<u32, HostType>,
    /// Both by [`names::key`].
    relation_oids: BTreeMap<String, u32>,
    type_oids: BTreeMap<String, u32>,
    counted: u32,
}

/// A row of `pg_class`.
pub(super) struct Relation {
    pub(super) oid: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) attributes: Vec<Attribute>,
    pub(super) description: Option<String>,
}

pub(super) enum Kind {
    /// `at` is its position in [`Tables::tables`].
    Table {
        at: usize,
        row_type: u32,
    },
    SystemTable,
    SystemView,
    Index {
        table: u32,
        columns: Vec<i16>,
        is_constraint: bool,
        declared: Index,
    },
    Sequence {
        table: u32,
        column: i16,
        ty: Type,
        start: i64,
    },
}

/// A row of `pg_attribute`.
pub(super) struct Attribute {
    /// From 1; negative for a hidden column.
    pub(super) number: i16,
    pub(super) sql: engine::Column,
    pub(super) not_null: bool,
    pub(super) default: Option<AttributeDefault>,
    /// The start value, if it is an identity column.
    pub(super) identity: Option<i64>,
    pub(super) description: Option<String>,
}

/// A row of `pg_attrdef`.
pub(super) struct AttributeDefault {
    pub(super) oid: u32,
    pub(super) text: String,
}

/// A row of `pg_constraint`.
pub(super) struct Constraint {
    pub(super) name: String,
    pub(super) table: u32,
    pub(super) columns: Vec<i16>,
    pub(super) rule: Rule,
}

pub(super) enum Rule {
    Key { index: u32, declared: Index },
    Reference { target: u32, columns: Vec<i16>, index: u32, declared: ForeignKey },
    Check(Check),
}

/// A row of `pg_type` that the engine does not know.
pub(super) struct HostType {
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) shape: Shape,
}

pub(super) enum Shape {
    /// `at` is its position in [`Tables::enums`].
    Enum {
        at: usize,
        array: u32,
    },
    Array {
        element: u32,
    },
    Row {
        table: u32,
    },
}

impl Objects {
    pub(super) fn new(tables: &Tables) -> Objects {
        let mut objects = Objects::default();
        let built_in =
            [(PG_CATALOG, PG_CATALOG_OID), (SCHEMA, PUBLIC_OID), (INFORMATION_SCHEMA, INFORMATION_SCHEMA_OID)];
        objects.namespaces.extend(built_in.map(|(name, oid)| (name.to_owned(), oid)));
        for name in &tables.schemas {
            let oid = objects.take_oid();
            objects.namespaces.insert(name.clone(), oid);
        }
        Layout::all().iter().for_each(|layout| objects.add_system_table(layout));
        tables.enums.iter().enumerate().for_each(|(at, each)| objects.add_enum(at, each));
        let mut scope = Scope::default();
        for table in &tables.tables {
            let own = [&table.name].into_iter().chain(table.indexes.iter().map(|index| &index.name));
            own.for_each(|name| drop(scope.take(&names::key(&table.schema, name))));
        }
        for (at, table) in tables.tables.iter().enumerate() {
            objects.add_table(at, table, &mut scope);
        }
        tables.tables.iter().for_each(|table| objects.add_foreign_keys(tables, table));
        objects
    }

    pub(super) fn relation_named(&self, schema: &str, name: &str) -> Option<&Relation> {
        self.relations.get(self.relation_oids.get(&names::key(schema, name))?)
    }

    pub(super) fn type_named(&self, schema: &str, name: &str) -> Option<u32> {
        self.type_oids.get(&names::key(schema, name)).copied()
    }

    /// The tables and views.
    pub(super) fn tables(&self) -> impl Iterator<Item = &Relation> {
        self.relations
            .values()
            .filter(|it| matches!(it.kind, Kind::Table { .. } | Kind::SystemTable | Kind::SystemView))
    }

    fn take_oid(&mut self) -> u32 {
        self.counted += 1;
        FIRST_COUNTED_OID + self.counted
    }

    fn add(&mut self, relation: Relation) {
        self.relation_oids.insert(names::key(&relation.schema, &relation.name), relation.oid);
        self.relations.insert(relation.oid, relation);
    }

    /// An enum of the SDL can have the name of a table. The type that was added first keeps it.
    fn add_type(&mut self, oid: u32, schema: &str, name: String, shape: Shape) {
        self.type_oids.entry(names::key(schema, &name)).or_insert(oid);
        self.types.insert(oid, HostType { schema: schema.to_owned(), name, shape });
    }

    fn add_enum(&mut self, at: usize, each: &Enum) {
        let oid = FIRST_OID + 3 * each.id + 2;
        let array = self.take_oid();
        self.add_type(oid, &each.schema, each.name.clone(), Shape::Enum { at, array });
        self.add_type(array, &each.schema, format!("_{}", each.name), Shape::Array { element: oid });
    }

    fn add_constraint(&mut self, table: &Table, name: &str, columns: &[usize], rule: Rule) {
        let constraint = Constraint { name: name.to_owned(), table: table_oid(table), columns: numbers(columns), rule };
        let oid = self.take_oid();
        self.constraints.insert(oid, constraint);
    }

    fn add_system_table(&mut self, layout: &Layout) {
        let shown = layout.table.columns.iter().filter(|sql| !sql.hidden);
        self.add(Relation {
            oid: layout.oid,
            schema: layout.table.schema.clone(),
            name: layout.table.name.clone(),
            kind: if layout.is_view { Kind::SystemView } else { Kind::SystemTable },
            attributes: shown.enumerate().map(|(at, sql)| Attribute::plain(at, sql)).collect(),
            description: None,
        });
    }

    fn add_table(&mut self, at: usize, table: &Table, scope: &mut Scope) {
        let (oid, row_type) = (table_oid(table), self.take_oid());
        let attributes = Vec::from_iter(table.columns.iter().enumerate().map(|(at, it)| self.attribute(at, it)));
        for attribute in &attributes {
            let Some(start) = attribute.identity else { continue };
            let name = names::constraint(&table.name, [attribute.sql.name.as_str()], "seq");
            let name = names::split(&scope.take(&names::key(&table.schema, &name))).1.to_owned();
            let kind = Kind::Sequence { table: oid, column: attribute.number, ty: attribute.sql.ty, start };
            let (oid, schema) = (self.take_oid(), table.schema.clone());
            self.add(Relation { oid, schema, name, kind, attributes: Vec::new(), description: None });
        }
        let declared = table.indexes.iter().filter(|index| index.kind <= IndexKind::Plain);
        declared.for_each(|index| self.add_index(table, index));
        for check in &table.checks {
            self.add_constraint(table, &check.name, &check.columns, Rule::Check(check.clone()));
        }
        self.add_type(row_type, &table.schema, table.name.clone(), Shape::Row { table: oid });
        let ([schema, name], description) = (table.path(), table.description.clone());
        self.add(Relation { oid, schema, name, kind: Kind::Table { at, row_type }, attributes, description });
    }

    fn attribute(&mut self, at: usize, column: &Column) -> Attribute {
        let default = match (&column.filled, &column.insert_default) {
            // PostgreSQL shows a literal in quotes with its type.
            (Filled::Default(text), _) if text.starts_with('\'') => Some(format!("{text}::{}", column.sql.ty)),
            (Filled::Default(text), _) | (_, Some(text)) => Some(text.clone()),
            (Filled::Id, _) if !column.sql.hidden => Some(ID_DEFAULT.to_owned()),
            _ => None,
        };
        let default = default.map(|text| AttributeDefault { oid: self.take_oid(), text });
        let identity = if let Filled::Numbered(start) = column.filled { Some(start) } else { None };
        let (not_null, description) = (!column.nullable, column.description.clone());
        Attribute { not_null, default, identity, description, ..Attribute::plain(at, &column.sql) }
    }

    fn add_index(&mut self, table: &Table, index: &Index) {
        let (oid, is_constraint) = (self.take_oid(), index.is_constraint);
        let columns = index.columns.iter().enumerate();
        self.add(Relation {
            oid,
            schema: table.schema.clone(),
            name: index.name.clone(),
            kind: Kind::Index {
                table: table_oid(table),
                columns: numbers(&index.columns),
                is_constraint,
                declared: index.clone(),
            },
            attributes: columns.map(|(at, column)| Attribute::plain(at, &table.columns[*column].sql)).collect(),
            description: None,
        });
        if is_constraint {
            self.add_constraint(table, &index.name, &index.columns, Rule::Key { index: oid, declared: index.clone() });
        }
    }

    /// Adds the foreign keys whose target table and key are visible to the role.
    fn add_foreign_keys(&mut self, tables: &Tables, table: &Table) {
        for key in &table.foreign_keys {
            let rule = tables.of_collection(key.target).and_then(|target| {
                let columns: Vec<usize> =
                    key.target_columns.iter().map(|it| target.position(it)).collect::<Option<_>>()?;
                let is_over = |index: &&Index| {
                    index.columns.len() == columns.len() && index.columns.iter().all(|it| columns.contains(it))
                };
                let index = target.indexes.iter().filter(is_over).find(|index| index.kind <= IndexKind::Unique)?;
                Some(Rule::Reference {
                    target: table_oid(target),
                    columns: numbers(&columns),
                    index: self.relation_named(&target.schema, &index.name)?.oid,
                    declared: key.clone(),
                })
            });
            if let Some(rule) = rule {
                self.add_constraint(table, &key.name, &key.columns, rule);
            }
        }
    }
}

impl Relation {
    /// Its schema and its name, as written in a statement.
    pub(super) fn full_name(&self) -> String {
        format!("{}.{}", quote(&self.schema), quote(&self.name))
    }

    pub(super) fn attribute(&self, number: i16) -> Option<&Attribute> {
        self.attributes.iter().find(|attribute| attribute.number == number)
    }

    /// The attributes that `*` selects.
    pub(super) fn columns(&self) -> impl Iterator<Item = &Attribute> {
        self.attributes.iter().filter(|attribute| attribute.number > 0)
    }

    pub(super) fn column_list(&self) -> String {
        names::list(self.columns().map(|attribute| &attribute.sql.name))
    }
}

impl Attribute {
    fn plain(at: usize, sql: &engine::Column) -> Attribute {
        let number = if sql.hidden { -1 } else { number(at) };
        Attribute { number, sql: sql.clone(), not_null: false, default: None, identity: None, description: None }
    }
}

/// The maximum value of an identity column.
pub(super) fn sequence_max(ty: Type) -> i64 {
    i64::MAX >> (64 - 8 * ty.length().clamp(2, 8))
}

fn table_oid(table: &Table) -> u32 {
    FIRST_OID + table.links.map_or(3 * table.collection.0, |links| 3 * links.id.0 + 1)
}

fn numbers(columns: &[usize]) -> Vec<i16> {
    columns.iter().map(|at| number(*at)).collect()
}

fn number(position: usize) -> i16 {
    i16::try_from(position + 1).unwrap_or(i16::MAX)
}
