//! What is built in here, and an extension in PostgreSQL: pgvector, `pg_trgm` and `uuid-ossp`.
//!
//! Invariant: `pg_extension` lists one only while the schema uses it, so `pg_dump` writes it just where a restore needs it.
//! pgvector's types are then in `public`. Otherwise they are in `pg_catalog`, of which `pg_dump` writes nothing.

use super::SystemCatalog;
use super::built_in::as_oid;
use super::layout::{Layout, Rows};
use super::objects::{EXTENSION_OID, PG_CATALOG_OID, PUBLIC_OID, Relation, USER_OID};
use super::pg_catalog::PG_TYPE;
use crate::tables::{Index, PG_CATALOG, SCHEMA};
use vivarium_sql_engine::{Comparison, Filter, Row, Scan, Type, Value};

const PG_EXTENSION: u32 = 3079;
const VECTOR_OID: u32 = EXTENSION_OID - 1;
const TRIGRAM_OID: u32 = EXTENSION_OID - 2;
/// What `CREATE EXTENSION` accepts, with the versions that the catalogs show.
const VERSIONS: [(&str, &str); 5] =
    [("pg_trgm", "1.6"), ("pgcrypto", "1.3"), ("plpgsql", "1.0"), ("uuid-ossp", "1.1"), ("vector", "0.8.0")];
const VECTOR_TYPES: [Type; 2] = [Type::Vector, Type::HalfVec];

/// The version of an extension, if it is built in.
pub(crate) fn extension_version(name: &str) -> Option<&'static str> {
    VERSIONS.into_iter().find(|(each, _)| *each == name).map(|(_, version)| version)
}

/// Whether it is a type of pgvector, or an array of one.
pub(super) fn is_vector_type(oid: u32) -> bool {
    vector_oids().any(|each| each == oid)
}

/// The rows of `pg_available_extensions`. What is built in is always installed.
pub(super) fn available_extensions(rows: &mut Rows) {
    for (name, version) in VERSIONS {
        rows.add().set("name", name).set("default_version", version).set("installed_version", version);
    }
}

impl SystemCatalog {
    /// The rows of `pg_extension`.
    pub(super) fn extensions(&self, rows: &mut Rows) {
        let mut defaults = self.objects().tables().flat_map(Relation::columns).filter_map(|it| it.default.as_ref());
        let has_uuids = defaults.any(|default| default.text.contains("uuid_generate_v4()"));
        let used = [
            (has_uuids, EXTENSION_OID, "uuid-ossp", PG_CATALOG_OID),
            (self.has_vectors(), VECTOR_OID, "vector", self.vector_namespace()),
            (self.indexes().any(Index::has_trigrams), TRIGRAM_OID, "pg_trgm", PUBLIC_OID),
        ];
        for (_, oid, name, namespace) in used.into_iter().filter(|each| each.0) {
            let version = extension_version(name).expect("each has a version");
            rows.add().set("oid", oid).set("extname", name).set("extversion", version);
            rows.set("extowner", USER_OID).set("extnamespace", namespace).set("extrelocatable", true);
        }
    }

    /// The rows of `pg_depend` that keep `pg_dump` from writing pgvector's types.
    pub(super) fn extension_members(&self, rows: &mut Rows) {
        for oid in vector_oids().filter(|_| self.has_vectors()) {
            rows.add().set("classid", PG_TYPE).set("objid", oid).set("deptype", "e");
            rows.set("refclassid", PG_EXTENSION).set("refobjid", VECTOR_OID);
        }
    }

    /// The schema of pgvector's types.
    pub(super) fn vector_schema(&self) -> &'static str {
        if self.has_vectors() && !self.hides_vectors() { SCHEMA } else { PG_CATALOG }
    }

    pub(super) fn vector_namespace(&self) -> u32 {
        if self.vector_schema() == SCHEMA { PUBLIC_OID } else { PG_CATALOG_OID }
    }

    /// What precedes the name of an object of an extension in this schema, so that the session's search path finds it.
    pub(super) fn qualifier(&self, schema: &str) -> String {
        if self.search_path.searched().any(|each| each == schema) { String::new() } else { format!("{schema}.") }
    }

    /// The row of one of pgvector's types in its other schema, for a scan of `pg_type` that asks for that name and reads
    /// the schema. Clients look for it in `public` before any table has it, and those of earlier releases in `pg_catalog`.
    pub(super) fn vector_alias(&self, layout: &Layout, rows: &[Row], scan: &Scan) -> Option<Row> {
        let conjuncts = match scan.filter.as_ref().filter(|_| layout.oid == PG_TYPE)? {
            Filter::And(filters) => filters.as_slice(),
            only => std::slice::from_ref(only),
        };
        let (name, namespace) = (layout.column("typname"), layout.column("typnamespace"));
        let is_asked =
            |ty: &Type| conjuncts.contains(&Filter::Compare(name, Comparison::Equal, Value::text(ty.name())));
        let ty = VECTOR_TYPES.into_iter().find(is_asked).filter(|_| scan.columns.contains(&namespace))?;
        let mut row = rows.iter().find(|row| as_oid(&row[0]) == ty.oid()).filter(|_| !self.hides_vectors())?.clone();
        row[namespace] = if self.vector_namespace() == PUBLIC_OID { PG_CATALOG_OID } else { PUBLIC_OID }.into();
        Some(row)
    }

    fn has_vectors(&self) -> bool {
        *self.has_vectors.get_or_init(|| {
            let mut columns = self.tables.all().flat_map(|table| &table.columns);
            columns.any(|column| column.sql.ty.is_vector()) || self.indexes().any(Index::is_of_vectors)
        })
    }

    /// Whether a table or an enum of `public` has the name of one of pgvector's types.
    fn hides_vectors(&self) -> bool {
        VECTOR_TYPES.iter().any(|ty| self.objects().type_named(SCHEMA, &ty.name()).is_some())
    }

    fn indexes(&self) -> impl Iterator<Item = &Index> {
        self.tables.all().flat_map(|table| &table.indexes)
    }
}

fn vector_oids() -> impl Iterator<Item = u32> {
    VECTOR_TYPES.into_iter().flat_map(|ty| [Some(ty), ty.array()]).flatten().map(Type::oid)
}
