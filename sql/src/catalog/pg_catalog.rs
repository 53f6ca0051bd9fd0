//! The rows of `pg_catalog`. Its other tables are empty, as they are in a database without views, functions or triggers.

use super::SystemCatalog;
use super::built_in::BuiltIn;
use super::extension::{available_extensions, is_vector_type};
use super::functions::Style;
use super::layout::Rows;
use super::objects::{DATABASE_OID, DATABASE_OWNER, Kind, Objects, PUBLIC_OID, Relation, Rule, Shape};
use super::operator_class::{HEAP, method_oid};
use super::pg_type::{self, stored_like};
use super::{pg_depend, pg_index};
use crate::tables::{IndexKind, SequenceKind};
use vivarium_schema::catalog::Deferral;
use vivarium_sql_engine::{Type, Value};

pub(super) const PG_ATTRDEF: u32 = 2604;
pub(super) const PG_CLASS: u32 = 1259;
pub(super) const PG_CONSTRAINT: u32 = 2606;
pub(super) const PG_NAMESPACE: u32 = 2615;
pub(super) const PG_TYPE: u32 = 1247;
/// That of a new database of PostgreSQL. `pg_dump` would write any other, or its absence, as a change.
pub(super) const PUBLIC_DESCRIPTION: &str = "standard public schema";
/// The columns of `pg_attribute` that repeat one of `pg_type`.
const OF_TYPE: [(&str, &str); 4] = [
    ("attbyval", "typbyval"),
    ("attalign", "typalign"),
    ("attstorage", "typstorage"),
    ("attcollation", "typcollation"),
];

pub(super) fn fill(catalog: &SystemCatalog, table: &str, rows: &mut Rows) {
    let (objects, session_user) = (catalog.objects(), &catalog.session_user);
    let (user, is_admin) = (&*session_user.name, session_user.is_admin);
    for built_in in BuiltIn::all(table) {
        rows.add_copy(built_in.row);
        if table == "pg_type" && is_vector_type(built_in.oid("oid")) {
            rows.set("typnamespace", catalog.vector_namespace());
        }
    }
    let mut add_named = |column: &str, named: &[(u32, &str)]| {
        named.iter().for_each(|(oid, name)| _ = rows.add().set("oid", *oid).set(column, *name));
    };
    match table {
        "pg_database" => add_named("datname", &[(DATABASE_OID, &session_user.database)]),
        "pg_tablespace" => add_named("spcname", &[(1663, "pg_default")]),
        "pg_namespace" => namespaces(objects, rows),
        "pg_extension" => catalog.extensions(rows),
        "pg_available_extensions" => available_extensions(rows),
        "pg_roles" => {
            rows.add().set("rolname", user).set("rolsuper", is_admin).set("rolbypassrls", is_admin);
            rows.add().set("oid", DATABASE_OWNER.0).set("rolname", DATABASE_OWNER.1).set("rolcanlogin", false);
            rows.set("rolsuper", false).set("rolbypassrls", false);
        }
        "pg_user" => _ = rows.add().set("usename", user).set("usesuper", is_admin).set("usebypassrls", is_admin),
        "pg_class" => objects.relations.values().for_each(|relation| class(catalog, relation, rows)),
        "pg_attribute" => objects.relations.values().for_each(|relation| attributes(relation, rows)),
        "pg_attrdef" => defaults(catalog, rows),
        "pg_index" => objects.relations.values().for_each(|relation| pg_index::add(catalog, relation, rows)),
        "pg_constraint" => constraints(catalog, rows),
        "pg_description" => descriptions(catalog, rows),
        "pg_type" => pg_type::declared_types(catalog, rows),
        "pg_enum" => pg_type::labels(catalog, rows),
        "pg_depend" => {
            pg_depend::dependencies(objects, rows);
            catalog.extension_members(rows);
        }
        _ => objects.relations.values().for_each(|relation| listed(catalog, table, relation, rows)),
    }
}

fn namespaces(objects: &Objects, rows: &mut Rows) {
    for (name, oid) in &objects.namespaces {
        rows.add().set("oid", *oid).set("nspname", &**name);
        if *oid == PUBLIC_OID {
            let (oid, owner) = DATABASE_OWNER;
            let rights = [format!("{owner}=UC/{owner}"), format!("=U/{owner}")];
            rows.set("nspowner", oid).set("nspacl", Value::array(rights.into_iter().map(Value::text)));
        }
    }
}

/// Whether PostgreSQL would have triggers on a table. psql shows foreign keys only then.
fn has_foreign_keys(objects: &Objects, table: u32) -> bool {
    let mut constraints = objects.constraints.values();
    constraints.any(|it| matches!(it.rule, Rule::Reference { target, .. } if target == table || it.table == table))
}

fn class(catalog: &SystemCatalog, relation: &Relation, rows: &mut Rows) {
    let (kind, method) = match &relation.kind {
        Kind::Table { .. } | Kind::SystemTable => ("r", HEAP),
        Kind::SystemView => ("v", 0),
        Kind::Index { declared, .. } => ("i", method_oid(&declared.method)),
        Kind::Sequence { .. } => ("S", 0),
    };
    rows.add().set("oid", relation.oid).set("relname", &*relation.name);
    rows.set("relnamespace", catalog.objects().namespaces[&relation.schema]);
    rows.set("relkind", kind).set("relam", method).set("relnatts", count(relation.columns().count()));
    if let Kind::Index { declared, .. } = &relation.kind
        && !declared.parameters.is_empty()
    {
        rows.set("reloptions", Value::array(declared.parameters.iter().map(|each| Value::text(each.as_str()))));
    }
    if let Kind::Table { at, row_type } = relation.kind {
        let table = &catalog.tables.tables[at];
        rows.set("reltype", row_type);
        rows.set("relhasindex", !table.indexes.is_empty()).set("relchecks", count(table.checks.len()));
        rows.set("relhastriggers", has_foreign_keys(catalog.objects(), relation.oid)).set("relreplident", "d");
    }
}

fn attributes(relation: &Relation, rows: &mut Rows) {
    for attribute in &relation.attributes {
        let ty = attribute.sql.ty;
        rows.add().set("attrelid", relation.oid).set("attname", &*attribute.sql.name).set("attnum", attribute.number);
        rows.set("atttypid", ty.oid()).set("atttypmod", attribute.sql.modifier).set("attlen", ty.length());
        rows.set("attndims", i32::from(matches!(ty, Type::Array(_)))).set("attnotnull", attribute.not_null);
        let stored = stored_like(ty);
        OF_TYPE.iter().for_each(|(own, of_type)| _ = rows.set(own, stored.get(of_type).clone()));
        rows.set("atthasdef", attribute.default.is_some());
        let identity = attribute.identity.as_ref().map(|it| if it.kind == SequenceKind::Always { "a" } else { "d" });
        rows.set("attidentity", identity.unwrap_or_default());
        rows.set("attgenerated", if attribute.is_generated { "s" } else { "" });
    }
}

fn defaults(catalog: &SystemCatalog, rows: &mut Rows) {
    for table in catalog.objects().tables() {
        for attribute in table.columns() {
            let Some(default) = &attribute.default else { continue };
            rows.add().set("oid", default.oid).set("adrelid", table.oid).set("adnum", attribute.number);
            rows.set("adbin", catalog.requalified(&default.text));
        }
    }
}

fn constraints(catalog: &SystemCatalog, rows: &mut Rows) {
    let objects = catalog.objects();
    let array = |numbers: &[i16]| Value::array(numbers.iter().map(|number| Value::from(*number)));
    for (oid, constraint) in &objects.constraints {
        rows.add().set("oid", *oid).set("conname", &*constraint.name).set("conrelid", constraint.table);
        rows.set("connamespace", objects.namespaces[&objects.relations[&constraint.table].schema]);
        rows.set("conkey", array(&constraint.columns)).set("connoinherit", !matches!(constraint.rule, Rule::Check(_)));
        let deferral = constraint.rule.deferral();
        rows.set("condeferrable", deferral.is_deferrable()).set("condeferred", deferral == Deferral::Deferred);
        rows.set("confupdtype", " ").set("confdeltype", " ").set("confmatchtype", " ");
        match &constraint.rule {
            Rule::Key { index, declared } => {
                rows.set("contype", if declared.kind == IndexKind::Primary { "p" } else { "u" }).set("conindid", *index)
            }
            Rule::Check(check) => rows.set("contype", "c").set("conbin", catalog.requalified(&check.condition)),
            Rule::Reference { target, columns, index, declared } => {
                rows.set("contype", "f").set("confrelid", *target).set("confkey", array(columns));
                rows.set("confupdtype", declared.on_update.code()).set("confdeltype", declared.on_delete.code());
                rows.set("conindid", *index).set("confmatchtype", if declared.is_match_full { "f" } else { "s" })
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
    for (oid, each) in &catalog.objects().types {
        if let Shape::Enum { at, .. } = each.shape {
            add(PG_TYPE, *oid, 0, &catalog.tables.enums[at].description);
        }
    }
    for (oid, constraint) in &catalog.objects().constraints {
        add(PG_CONSTRAINT, *oid, 0, &constraint.description);
    }
    add(PG_NAMESPACE, PUBLIC_OID, 0, &Some(PUBLIC_DESCRIPTION.to_owned()));
}

/// The row of a relation in a catalog that lists one kind of them.
fn listed(catalog: &SystemCatalog, list: &str, relation: &Relation, rows: &mut Rows) {
    let (objects, owner) = (catalog.objects(), &*catalog.session_user.name);
    let (schema, name) = (&*relation.schema, &*relation.name);
    match (list, &relation.kind) {
        ("pg_tables", Kind::Table { .. } | Kind::SystemTable) => {
            let has_indexes =
                matches!(relation.kind, Kind::Table { at, .. } if !catalog.tables.tables[at].indexes.is_empty());
            rows.add().set("schemaname", schema).set("tablename", name).set("tableowner", owner);
            rows.set("hasindexes", has_indexes).set("hastriggers", has_foreign_keys(objects, relation.oid));
        }
        ("pg_views", Kind::SystemView) => {
            rows.add().set("schemaname", schema).set("viewname", name).set("viewowner", owner);
        }
        ("pg_indexes", Kind::Index { table, .. }) => {
            let table = &objects.relations[table];
            rows.add().set("schemaname", schema).set("tablename", &*table.name).set("indexname", name);
            rows.set("indexdef", catalog.index_definition(relation, Style::Plain));
        }
        ("pg_stat_user_tables" | "pg_statio_user_tables", Kind::Table { .. })
        | ("pg_stat_all_tables" | "pg_statio_all_tables", Kind::Table { .. } | Kind::SystemTable) => {
            rows.add().set("relid", relation.oid).set("schemaname", schema).set("relname", name);
        }
        ("pg_stat_user_indexes", Kind::Index { table, .. }) => {
            rows.add().set("relid", *table).set("schemaname", schema).set("relname", &*objects.relations[table].name);
            rows.set("indexrelid", relation.oid).set("indexrelname", name);
        }
        ("pg_sequence", Kind::Sequence { declared, .. }) => {
            rows.add().set("seqrelid", relation.oid).set("seqtypid", declared.ty.oid()).set("seqstart", declared.start);
            rows.set("seqmin", declared.min).set("seqmax", declared.max).set("seqcache", declared.cache);
            rows.set("seqcycle", declared.cycles);
        }
        _ => {}
    }
}

pub(super) fn count(count: usize) -> i16 {
    i16::try_from(count).unwrap_or(i16::MAX)
}
