//! The rows of `pg_type` and `pg_enum`, and what other catalogs repeat of a type.

use super::SystemCatalog;
use super::built_in::BuiltIn;
use super::layout::Rows;
use super::objects::Shape;
use super::pg_proc::only_function;
use vivarium_sql_engine::Type;

/// Nothing refers to a label by OID. Their OIDs are above all others.
const FIRST_LABEL_OID: u32 = 7 << 28;
/// The columns that name a type's functions, and how those names end.
const FUNCTIONS: [(&str, &str); 4] =
    [("typinput", "in"), ("typoutput", "out"), ("typreceive", "recv"), ("typsend", "send")];

/// The types of the schema: its enums, their arrays, and the rows of its tables.
pub(super) fn declared_types(catalog: &SystemCatalog, rows: &mut Rows) {
    let objects = catalog.objects();
    let [of_enums, of_rows] = ["enum", "record"].map(|stem| {
        let oid = |suffix| only_function(None, &format!("{stem}_{suffix}")).expect("the function is recorded");
        FUNCTIONS.map(|(column, suffix)| (column, oid(suffix)))
    });
    for (oid, each) in &objects.types {
        let functions = match each.shape {
            Shape::Enum { array, .. } => {
                rows.add().set("typtype", "e").set("typcategory", "E").set("typarray", array);
                rows.set("typlen", 4).set("typbyval", true).set("typstorage", "p");
                &of_enums[..]
            }
            Shape::Array { element } => {
                rows.add_copy(stored_like(Type::Array(&Type::Oid)).row).set("typelem", element);
                &[]
            }
            Shape::Row { table } => {
                rows.add().set("typtype", "c").set("typcategory", "C").set("typrelid", table);
                rows.set("typlen", -1).set("typalign", "d").set("typstorage", "x");
                &of_rows[..]
            }
        };
        rows.set("oid", *oid).set("typname", &*each.name).set("typnamespace", objects.namespaces[&each.schema]);
        functions.iter().for_each(|(column, function)| _ = rows.set(column, *function));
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

/// The row of a built-in type, or of one that is stored as this enum or array of enums is.
pub(super) fn stored_like(ty: Type) -> BuiltIn {
    let built_in = match ty {
        Type::Enum(id) if !id.is_text => Type::Oid,
        Type::Array(Type::Enum(id)) if !id.is_text => Type::Array(&Type::Oid),
        _ => ty,
    };
    BuiltIn::with_oid("pg_type", built_in.oid()).expect("every type of the engine is recorded")
}

pub(super) fn collation(ty: Type) -> u32 {
    stored_like(ty).oid("typcollation")
}
