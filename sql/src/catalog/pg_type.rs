//! The rows of `pg_type` and `pg_enum`, and what other catalogs repeat of a type.

use super::SystemCatalog;
use super::layout::Rows;
use super::objects::{PG_CATALOG_OID, Shape};
use vivarium_sql_engine::Type;

pub(super) const DEFAULT_COLLATION: u32 = 100;
/// No value has the type `bit`, but pgvector's clients look it up when they connect.
pub(super) const BIT_OID: u32 = 1560;
/// Nothing refers to a label by OID. Their OIDs are above all others.
const FIRST_LABEL_OID: u32 = 7 << 28;

/// The type input functions, which drivers use to distinguish arrays and enums from other types.
pub(super) fn procedures() -> impl Iterator<Item = (u32, String)> {
    let of_types = Type::all().filter(|ty| !matches!(ty, Type::Array(_))).map(Type::name);
    let stems = ["array_".to_owned(), "enum_".to_owned()].into_iter().chain(of_types);
    (9_000..).zip(stems.flat_map(|stem| [format!("{stem}in"), format!("{stem}recv")]))
}

pub(super) fn types(catalog: &SystemCatalog, rows: &mut Rows) {
    let (objects, procedures) = (catalog.objects(), Vec::from_iter(procedures()));
    let read_by = |rows: &mut Rows, stem: &str| {
        for (column, suffix) in [("typinput", "in"), ("typreceive", "recv")] {
            let found = procedures.iter().find(|(_, name)| name.strip_suffix(suffix) == Some(stem));
            rows.set(column, found.map_or(0, |(oid, _)| *oid));
        }
    };
    for ty in Type::all() {
        rows.add().set("oid", ty.oid()).set("typname", ty.name()).set("typnamespace", PG_CATALOG_OID);
        rows.set("typlen", ty.length()).set("typbyval", is_by_value(ty)).set("typcategory", ty.category().to_string());
        rows.set("typelem", ty.element().map_or(0, Type::oid)).set("typarray", ty.array().map_or(0, Type::oid));
        rows.set("typstorage", storage(ty)).set("typcollation", collation(ty));
        rows.set("typtype", if matches!(ty.category(), 'P' | 'X') { "p" } else { "b" });
        read_by(rows, &if let Type::Array(_) = ty { "array_".to_owned() } else { ty.name() });
    }
    rows.add().set("oid", BIT_OID).set("typname", "bit").set("typnamespace", PG_CATALOG_OID).set("typtype", "b");
    rows.set("typlen", -1).set("typcategory", "V").set("typstorage", "x");
    for (oid, each) in &objects.types {
        rows.add().set("oid", *oid).set("typname", &*each.name).set("typnamespace", objects.namespaces[&each.schema]);
        rows.set("typlen", -1).set("typstorage", "x");
        match each.shape {
            Shape::Enum { array, .. } => {
                rows.set("typtype", "e").set("typcategory", "E").set("typarray", array);
                read_by(rows.set("typlen", 4).set("typbyval", true).set("typstorage", "p"), "enum_");
            }
            Shape::Array { element } => read_by(rows.set("typcategory", "A").set("typelem", element), "array_"),
            Shape::Row { table } => {
                read_by(rows.set("typtype", "c").set("typcategory", "C").set("typrelid", table), "record")
            }
        }
    }
}

pub(super) fn labels(catalog: &SystemCatalog, rows: &mut Rows) {
    let mut oids = FIRST_LABEL_OID..;
    for (enum_oid, each) in &catalog.objects().types {
        let Shape::Enum { at, .. } = each.shape else { continue };
        for (order, label) in (1..).zip(&catalog.tables.enums[at].labels) {
            rows.add().set("oid", oids.next()).set("enumtypid", *enum_oid);
            rows.set("enumsortorder", f64::from(order)).set("enumlabel", &**label);
        }
    }
}

pub(super) fn is_by_value(ty: Type) -> bool {
    (1..=8).contains(&ty.length())
}

pub(super) fn storage(ty: Type) -> &'static str {
    match ty {
        Type::Numeric => "m",
        _ if ty.length() == -1 => "x",
        _ => "p",
    }
}

pub(super) fn collation(ty: Type) -> u32 {
    if ty.element().unwrap_or(ty).category() == 'S' { DEFAULT_COLLATION } else { 0 }
}
