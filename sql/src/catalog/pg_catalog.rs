//! The rows of `pg_catalog`. Its other tables are empty, as they are in a database without views, functions or triggers.

use super::SystemCatalog;
use super::layout::{Layout, Rows};
use super::objects::{DATABASE_OID, Kind, NAMESPACES, Objects, PG_CATALOG, PUBLIC, Relation, Rule, sequence_max};
use crate::tables::{IndexKind, SCHEMA};
use vivarium_schema::catalog::OnDelete;
use vivarium_sql_engine::{Row, Type, Value};

pub(super) const PG_CLASS: u32 = 1259;
pub(super) const PG_TYPE: u32 = 1247;
/// Nothing refers to defaults and labels by OID. Their OIDs are above all others.
const FIRST_DEFAULT_OID: u32 = 6 << 28;
const FIRST_LABEL_OID: u32 = 7 << 28;
const HEAP: u32 = 2;
const BTREE: u32 = 403;
const DEFAULT_COLLATION: u32 = 100;

pub(super) fn fill(catalog: &SystemCatalog, table: &str, rows: &mut Rows) {
    let (objects, session_user) = (catalog.objects(), &catalog.session_user);
    let mut add_named = |column: &str, named: &[(u32, &str)]| {
        named.iter().for_each(|(oid, name)| _ = rows.add().set("oid", *oid).set(column, *name));
    };
    match table {
        "pg_namespace" => add_named("nspname", &NAMESPACES.map(|each| (each.oid, each.name))),
        "pg_database" => add_named("datname", &[(DATABASE_OID, &session_user.database)]),
        "pg_tablespace" => add_named("spcname", &[(1663, "pg_default")]),
        "pg_collation" => add_named("collname", &[(DEFAULT_COLLATION, "default"), (950, "C"), (951, "POSIX")]),
        "pg_proc" => procedures().for_each(|(oid, name)| add_named("proname", &[(oid, &name)])),
        "pg_am" => {
            rows.add().set("oid", HEAP).set("amname", "heap").set("amtype", "t");
            rows.add().set("oid", BTREE).set("amname", "btree").set("amtype", "i");
        }
        "pg_roles" => {
            rows.add()
                .set("rolname", &*session_user.name)
                .set("rolsuper", session_user.is_admin)
                .set("rolbypassrls", session_user.is_admin);
        }
        "pg_user" => {
            rows.add()
                .set("usename", &*session_user.name)
                .set("usesuper", session_user.is_admin)
                .set("usebypassrls", session_user.is_admin);
        }
        "pg_class" => objects.relations.values().for_each(|relation| class(catalog, relation, rows)),
        "pg_attribute" => objects.relations.values().for_each(|relation| attributes(relation, rows)),
        "pg_attrdef" => defaults(objects, rows),
        "pg_index" => objects.relations.values().for_each(|relation| index(relation, rows)),
        "pg_constraint" => constraints(objects, rows),
        "pg_description" => descriptions(catalog, rows),
        "pg_type" => types(catalog, rows),
        "pg_enum" => labels(catalog, rows),
        "pg_sequence" | "pg_depend" => objects.relations.values().for_each(|relation| sequence(table, relation, rows)),
        "pg_tables" | "pg_views" | "pg_indexes" | "pg_stat_user_tables" => {
            objects.relations.values().for_each(|relation| listed(catalog, table, relation, rows));
        }
        _ => {}
    }
}

pub(super) fn settings(layout: &'static Layout, settings: Vec<(String, String)>) -> Vec<Row> {
    let mut rows = Rows::new(layout);
    for (name, value) in settings {
        rows.add().set("name", name).set("setting", value);
    }
    rows.finish()
}

/// The type input functions, which drivers use to distinguish arrays and enums from other types.
pub(super) fn procedures() -> impl Iterator<Item = (u32, String)> {
    let of_types = Type::all().filter(|ty| !matches!(ty, Type::Array(_))).map(Type::name);
    let stems = ["array_".to_owned(), "enum_".to_owned()].into_iter().chain(of_types);
    (9_000..).zip(stems.flat_map(|stem| [format!("{stem}in"), format!("{stem}recv")]))
}

/// Whether PostgreSQL would have triggers on a table. psql shows foreign keys only then.
fn has_foreign_keys(objects: &Objects, table: u32) -> bool {
    let mut constraints = objects.constraints.values();
    constraints.any(|it| matches!(it.rule, Rule::Reference { target, .. } if target == table || it.table == table))
}

fn class(catalog: &SystemCatalog, relation: &Relation, rows: &mut Rows) {
    let (kind, method) = match relation.kind {
        Kind::Table(_) | Kind::SystemTable => ("r", HEAP),
        Kind::SystemView => ("v", 0),
        Kind::Index { .. } => ("i", BTREE),
        Kind::Sequence { .. } => ("S", 0),
    };
    rows.add().set("oid", relation.oid).set("relname", &*relation.name).set("relnamespace", relation.namespace.oid);
    rows.set("relkind", kind).set("relam", method).set("relnatts", count(relation.columns().count()));
    if let Kind::Table(at) = relation.kind {
        let table = &catalog.tables.tables[at];
        rows.set("relhasindex", !table.indexes.is_empty()).set("relchecks", count(table.checks.len()));
        rows.set("relhastriggers", has_foreign_keys(catalog.objects(), relation.oid)).set("relreplident", "d");
    }
}

fn attributes(relation: &Relation, rows: &mut Rows) {
    for attribute in &relation.attributes {
        let ty = attribute.sql.ty;
        rows.add().set("attrelid", relation.oid).set("attname", &*attribute.sql.name).set("attnum", attribute.number);
        rows.set("atttypid", ty.oid()).set("atttypmod", attribute.sql.modifier).set("attlen", ty.length());
        rows.set("attndims", i32::from(matches!(ty, Type::Array(_)))).set("attbyval", is_by_value(ty));
        rows.set("attstorage", storage(ty)).set("attcollation", collation(ty)).set("attnotnull", attribute.not_null);
        rows.set("atthasdef", attribute.default.is_some()).set("attidentity", attribute.identity.map_or("", |_| "d"));
    }
}

fn defaults(objects: &Objects, rows: &mut Rows) {
    let all = objects.tables().flat_map(|table| table.columns().map(move |attribute| (table, attribute)));
    for (oid, (table, attribute)) in (FIRST_DEFAULT_OID..).zip(all.filter(|(_, it)| it.default.is_some())) {
        rows.add().set("oid", oid).set("adrelid", table.oid).set("adnum", attribute.number);
        rows.set("adbin", attribute.default.as_deref());
    }
}

fn index(relation: &Relation, rows: &mut Rows) {
    let Kind::Index { table, columns, kind } = &relation.kind else { return };
    let zeros = Value::vector(columns.iter().map(|_| 0));
    rows.add().set("indexrelid", relation.oid).set("indrelid", *table);
    rows.set("indnatts", count(columns.len())).set("indnkeyatts", count(columns.len()));
    rows.set("indisunique", *kind <= IndexKind::Unique).set("indisprimary", *kind == IndexKind::Primary);
    rows.set("indkey", Value::vector(columns.iter().map(|number| i64::from(*number))));
    rows.set("indcollation", Value::vector(relation.columns().map(|it| i64::from(collation(it.sql.ty)))));
    rows.set("indclass", zeros.clone()).set("indoption", zeros);
}

fn constraints(objects: &Objects, rows: &mut Rows) {
    let array = |numbers: &[i16]| Value::array(numbers.iter().map(|number| Value::from(*number)));
    for (oid, constraint) in &objects.constraints {
        rows.add().set("oid", *oid).set("conname", &*constraint.name).set("conrelid", constraint.table);
        rows.set("conkey", array(&constraint.columns))
            .set("connoinherit", !matches!(constraint.rule, Rule::Check { .. }));
        rows.set("confupdtype", " ").set("confdeltype", " ").set("confmatchtype", " ");
        match &constraint.rule {
            Rule::Key { index, is_primary } => {
                rows.set("contype", if *is_primary { "p" } else { "u" }).set("conindid", *index)
            }
            Rule::Check { condition, .. } => rows.set("contype", "c").set("conbin", &**condition),
            Rule::Reference { target, columns, index, on_delete, .. } => {
                let on_delete = match on_delete {
                    OnDelete::Restrict => "a",
                    OnDelete::Cascade => "c",
                    OnDelete::SetNull => "n",
                };
                rows.set("contype", "f")
                    .set("confrelid", *target)
                    .set("confkey", array(columns))
                    .set("conindid", *index);
                rows.set("confupdtype", "a").set("confdeltype", on_delete).set("confmatchtype", "s")
            }
        };
    }
}

fn descriptions(catalog: &SystemCatalog, rows: &mut Rows) {
    let mut add = |class: u32, oid: u32, number: i16, description: &Option<String>| {
        if let Some(description) = description {
            rows.add()
                .set("classoid", class)
                .set("objoid", oid)
                .set("objsubid", number)
                .set("description", &**description);
        }
    };
    for table in catalog.objects().tables() {
        add(PG_CLASS, table.oid, 0, &table.description);
        table.columns().for_each(|attribute| add(PG_CLASS, table.oid, attribute.number, &attribute.description));
    }
    for (oid, at) in &catalog.objects().enums {
        add(PG_TYPE, *oid, 0, &catalog.tables.enums[*at].description);
    }
}

fn types(catalog: &SystemCatalog, rows: &mut Rows) {
    let procedures = Vec::from_iter(procedures());
    let read_by = |rows: &mut Rows, stem: &str| {
        for (column, suffix) in [("typinput", "in"), ("typreceive", "recv")] {
            let found = procedures.iter().find(|(_, name)| name.strip_suffix(suffix) == Some(stem));
            rows.set(column, found.map_or(0, |(oid, _)| *oid));
        }
    };
    for ty in Type::all() {
        rows.add().set("oid", ty.oid()).set("typname", ty.name()).set("typnamespace", PG_CATALOG.oid);
        rows.set("typlen", ty.length()).set("typbyval", is_by_value(ty)).set("typcategory", ty.category().to_string());
        rows.set("typelem", ty.element().map_or(0, Type::oid)).set("typarray", ty.array().map_or(0, Type::oid));
        rows.set("typstorage", storage(ty)).set("typcollation", collation(ty));
        rows.set("typtype", if matches!(ty.category(), 'P' | 'X') { "p" } else { "b" });
        read_by(rows, &if let Type::Array(_) = ty { "array_".to_owned() } else { ty.name() });
    }
    for (oid, at) in &catalog.objects().enums {
        rows.add().set("oid", *oid).set("typname", &*catalog.tables.enums[*at].name).set("typnamespace", PUBLIC.oid);
        rows.set("typlen", 4).set("typbyval", true).set("typtype", "e").set("typcategory", "E").set("typstorage", "p");
        read_by(rows, "enum_");
    }
}

fn labels(catalog: &SystemCatalog, rows: &mut Rows) {
    let mut oids = FIRST_LABEL_OID..;
    for (enum_oid, at) in &catalog.objects().enums {
        for (order, label) in (1..).zip(&catalog.tables.enums[*at].labels) {
            rows.add().set("oid", oids.next()).set("enumtypid", *enum_oid);
            rows.set("enumsortorder", f64::from(order)).set("enumlabel", &**label);
        }
    }
}

fn sequence(catalog_table: &str, relation: &Relation, rows: &mut Rows) {
    let Kind::Sequence { table, column, ty, start } = relation.kind else { return };
    if catalog_table == "pg_sequence" {
        rows.add().set("seqrelid", relation.oid).set("seqtypid", ty.oid()).set("seqstart", start);
        rows.set("seqmin", start.min(1)).set("seqmax", sequence_max(ty));
    } else {
        rows.add().set("classid", PG_CLASS).set("objid", relation.oid).set("deptype", "i");
        rows.set("refclassid", PG_CLASS).set("refobjid", table).set("refobjsubid", column);
    }
}

/// The row of a relation in one of the views.
fn listed(catalog: &SystemCatalog, view: &str, relation: &Relation, rows: &mut Rows) {
    let (objects, name, owner) = (catalog.objects(), &*relation.name, &*catalog.session_user.name);
    match (view, &relation.kind) {
        ("pg_tables", Kind::Table(_) | Kind::SystemTable) => {
            let has_indexes = matches!(relation.kind, Kind::Table(at) if !catalog.tables.tables[at].indexes.is_empty());
            rows.add().set("schemaname", relation.namespace.name).set("tablename", name).set("tableowner", owner);
            rows.set("hasindexes", has_indexes).set("hastriggers", has_foreign_keys(objects, relation.oid));
        }
        ("pg_views", Kind::SystemView) => {
            rows.add().set("schemaname", relation.namespace.name).set("viewname", name).set("viewowner", owner);
        }
        ("pg_indexes", Kind::Index { table, .. }) => {
            rows.add().set("tablename", &*objects.relations[table].name).set("indexname", name);
            rows.set("indexdef", objects.index_definition(relation, &format!("{SCHEMA}.")));
        }
        ("pg_stat_user_tables", Kind::Table(_)) => _ = rows.add().set("relid", relation.oid).set("relname", name),
        _ => {}
    }
}

fn is_by_value(ty: Type) -> bool {
    (1..=8).contains(&ty.length())
}

fn storage(ty: Type) -> &'static str {
    match ty {
        Type::Numeric => "m",
        _ if ty.length() == -1 => "x",
        _ => "p",
    }
}

fn collation(ty: Type) -> u32 {
    if ty.element().unwrap_or(ty).category() == 'S' { DEFAULT_COLLATION } else { 0 }
}

fn count(count: usize) -> i16 {
    i16::try_from(count).unwrap_or(i16::MAX)
}
