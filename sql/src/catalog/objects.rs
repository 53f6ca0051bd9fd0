//! Tables, indexes, sequences, constraints and types, each with an OID.
//!
//! Invariant: the OID of a table or an enum derives from its ID, and survives schema changes. Others are sequential.

use super::layout::Layout;
use crate::tables::names::{self, Scope};
use crate::tables::{Column, Filled, Index, IndexKind, SCHEMA, Table, Tables, quote};
use std::collections::BTreeMap;
use vivarium_schema::catalog::OnDelete;
use vivarium_sql_engine::{self as engine, Type};

/// A schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Namespace {
    pub(super) oid: u32,
    pub(super) name: &'static str,
}

pub(super) const PG_CATALOG: Namespace = Namespace { oid: 11, name: "pg_catalog" };
pub(super) const PUBLIC: Namespace = Namespace { oid: 2200, name: SCHEMA };
pub(super) const INFORMATION_SCHEMA: Namespace = Namespace { oid: 13_000, name: "information_schema" };
pub(super) const NAMESPACES: [Namespace; 3] = [PG_CATALOG, PUBLIC, INFORMATION_SCHEMA];

/// The only role.
pub(super) const USER_OID: u32 = 10;
pub(super) const DATABASE_OID: u32 = 5;
/// PostgreSQL's first OID for user objects. Clients use it to recognise system objects.
const FIRST_OID: u32 = 16_384;
/// Far above the OIDs derived from IDs, and within the `int` in which JDBC stores OIDs.
const FIRST_COUNTED_OID: u32 = 1 << 30;

pub(super) struct Objects {
    pub(super) relations: BTreeMap<u32, Relation>,
    pub(super) constraints: BTreeMap<u32, Constraint>,
    /// Each enum's position in [`Tables::enums`], by OID.
    pub(super) enums: BTreeMap<u32, usize>,
    by_name: BTreeMap<(u32, String), u32>,
    next_oid: u32,
}

/// A row of `pg_class`.
pub(super) struct Relation {
    pub(super) oid: u32,
    pub(super) name: String,
    pub(super) namespace: Namespace,
    pub(super) kind: Kind,
    pub(super) attributes: Vec<Attribute>,
    pub(super) description: Option<String>,
}

pub(super) enum Kind {
    /// With its position in [`Tables::tables`].
    Table(usize),
    SystemTable,
    SystemView,
    Index {
        table: u32,
        columns: Vec<i16>,
        kind: IndexKind,
    },
    Sequence {
        table: u32,
        column: i16,
        ty: Type,
        start: i64,
    },
}

/// A row of `pg_attribute`.
#[derive(Clone)]
pub(super) struct Attribute {
    /// From 1; negative for a hidden column.
    pub(super) number: i16,
    pub(super) sql: engine::Column,
    pub(super) not_null: bool,
    pub(super) default: Option<String>,
    /// The start value, if it is an identity column.
    pub(super) identity: Option<i64>,
    pub(super) description: Option<String>,
}

/// A row of `pg_constraint`.
pub(super) struct Constraint {
    pub(super) name: String,
    pub(super) table: u32,
    pub(super) columns: Vec<i16>,
    pub(super) rule: Rule,
}

pub(super) enum Rule {
    Key { index: u32, is_primary: bool },
    Reference { target: u32, columns: Vec<i16>, index: u32, on_delete: OnDelete, definition: String },
    Check { condition: String, pretty: String },
}

impl Objects {
    pub(super) fn new(tables: &Tables) -> Objects {
        let (relations, constraints, by_name) = Default::default();
        let enums = tables.enums.iter().enumerate().map(|(at, each)| (FIRST_OID + 3 * each.id + 2, at)).collect();
        let mut objects = Objects { relations, constraints, enums, by_name, next_oid: FIRST_COUNTED_OID };
        Layout::all().iter().for_each(|layout| objects.add_system_table(layout));
        let mut scope = Scope::default();
        for table in &tables.tables {
            [&table.name]
                .into_iter()
                .chain(table.indexes.iter().map(|it| &it.name))
                .for_each(|it| drop(scope.take(it)));
        }
        for (at, table) in tables.tables.iter().enumerate() {
            objects.add_table(at, table, &mut scope);
        }
        tables.tables.iter().for_each(|table| objects.add_foreign_keys(tables, table));
        objects
    }

    pub(super) fn relation_named(&self, namespace: Namespace, name: &str) -> Option<&Relation> {
        self.relations.get(self.by_name.get(&(namespace.oid, name.to_owned()))?)
    }

    /// The tables and views.
    pub(super) fn tables(&self) -> impl Iterator<Item = &Relation> {
        self.relations.values().filter(|it| matches!(it.kind, Kind::Table(_) | Kind::SystemTable | Kind::SystemView))
    }

    /// `CREATE INDEX`, as `pg_get_indexdef` returns it.
    pub(super) fn index_definition(&self, index: &Relation, schema: &str) -> Option<String> {
        let Kind::Index { table, kind, .. } = &index.kind else { return None };
        let unique = if *kind <= IndexKind::Unique { "UNIQUE " } else { "" };
        let (name, table) = (quote(&index.name), quote(&self.relations[table].name));
        Some(format!("CREATE {unique}INDEX {name} ON {schema}{table} USING btree ({})", index.column_list()))
    }

    fn take_oid(&mut self) -> u32 {
        self.next_oid += 1;
        self.next_oid
    }

    fn add(&mut self, relation: Relation) {
        self.by_name.insert((relation.namespace.oid, relation.name.clone()), relation.oid);
        self.relations.insert(relation.oid, relation);
    }

    fn add_constraint(&mut self, table: &Table, name: &str, columns: &[usize], rule: Rule) {
        let constraint = Constraint { name: name.to_owned(), table: table_oid(table), columns: numbers(columns), rule };
        let oid = self.take_oid();
        self.constraints.insert(oid, constraint);
    }

    fn add_system_table(&mut self, layout: &Layout) {
        self.add(Relation {
            oid: layout.oid,
            name: layout.table.name.clone(),
            namespace: if layout.table.schema == PG_CATALOG.name { PG_CATALOG } else { INFORMATION_SCHEMA },
            kind: if layout.is_view { Kind::SystemView } else { Kind::SystemTable },
            attributes: layout.table.columns.iter().enumerate().map(|(at, sql)| Attribute::plain(at, sql)).collect(),
            description: None,
        });
    }

    fn add_table(&mut self, at: usize, table: &Table, scope: &mut Scope) {
        let attributes = Vec::from_iter(table.columns.iter().enumerate().map(|(at, it)| Attribute::of(at, it)));
        for attribute in &attributes {
            let Some(start) = attribute.identity else { continue };
            let name = scope.take(&names::constraint(&table.name, [attribute.sql.name.as_str()], "seq"));
            let kind =
                Kind::Sequence { table: table_oid(table), column: attribute.number, ty: attribute.sql.ty, start };
            let oid = self.take_oid();
            self.add(Relation { oid, name, namespace: PUBLIC, kind, attributes: Vec::new(), description: None });
        }
        table.indexes.iter().for_each(|index| self.add_index(table, index));
        for check in &table.checks {
            let rule = Rule::Check { condition: check.condition.clone(), pretty: check.pretty.clone() };
            self.add_constraint(table, &check.name, &check.columns, rule);
        }
        let (oid, name, description) = (table_oid(table), table.name.clone(), table.description.clone());
        self.add(Relation { oid, name, namespace: PUBLIC, kind: Kind::Table(at), attributes, description });
    }

    fn add_index(&mut self, table: &Table, index: &Index) {
        let oid = self.take_oid();
        let columns = index.columns.iter().enumerate();
        self.add(Relation {
            oid,
            name: index.name.clone(),
            namespace: PUBLIC,
            kind: Kind::Index { table: table_oid(table), columns: numbers(&index.columns), kind: index.kind },
            attributes: columns.map(|(at, column)| Attribute::plain(at, &table.columns[*column].sql)).collect(),
            description: None,
        });
        if index.kind <= IndexKind::Unique {
            let rule = Rule::Key { index: oid, is_primary: index.kind == IndexKind::Primary };
            self.add_constraint(table, &index.name, &index.columns, rule);
        }
    }

    /// Adds the foreign keys whose target table and key are visible to the role.
    fn add_foreign_keys(&mut self, tables: &Tables, table: &Table) {
        for key in &table.foreign_keys {
            let rule = tables.table(&key.target_table).and_then(|target| {
                let columns: Vec<usize> =
                    key.target_columns.iter().map(|it| target.position(it)).collect::<Option<_>>()?;
                let is_over = |index: &&Index| {
                    index.columns.len() == columns.len() && index.columns.iter().all(|it| columns.contains(it))
                };
                let index = target.indexes.iter().filter(is_over).find(|index| index.kind <= IndexKind::Unique)?;
                Some(Rule::Reference {
                    target: table_oid(target),
                    columns: numbers(&columns),
                    index: self.relation_named(PUBLIC, &index.name)?.oid,
                    on_delete: key.on_delete,
                    definition: key.definition(table),
                })
            });
            if let Some(rule) = rule {
                self.add_constraint(table, &key.name, &key.columns, rule);
            }
        }
    }
}

impl Relation {
    /// Its name as written in a statement.
    pub(super) fn reference(&self) -> String {
        match self.namespace {
            INFORMATION_SCHEMA => format!("{}.{}", self.namespace.name, self.name),
            _ => quote(&self.name),
        }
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

    fn of(at: usize, column: &Column) -> Attribute {
        let default = match (&column.filled, &column.insert_default) {
            // PostgreSQL shows a literal in quotes with its type.
            (Filled::Default(text), _) if text.starts_with('\'') => Some(format!("{text}::{}", column.sql.ty)),
            (Filled::Default(text), _) | (_, Some(text)) => Some(text.clone()),
            // This function does not exist, but it tells an ORM that the server generates the key.
            (Filled::Id, _) if !column.sql.hidden => Some("generated_id()".to_owned()),
            _ => None,
        };
        let identity = if let Filled::Numbered(start) = column.filled { Some(start) } else { None };
        let (not_null, description) = (!column.nullable, column.description.clone());
        Attribute { not_null, default, identity, description, ..Attribute::plain(at, &column.sql) }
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
