//! The methods of indexes and their operator classes: `pg_am` and `pg_opclass`.

use super::layout::Rows;
use super::objects::{PG_CATALOG_OID, USER_OID};
use vivarium_sql_engine::Type;

pub(super) const HEAP: u32 = 2;
/// With PostgreSQL's OIDs.
const METHODS: [(u32, &str); 3] = [(403, "btree"), (405, "hash"), (3580, "brin")];
/// Clients find a class by its name. PostgreSQL too assigns most of their OIDs from here on.
const FIRST_CLASS_OID: u32 = 10_000;
const ANY_ARRAY: u32 = 2277;
const ANY_ENUM: u32 = 3500;
/// The classes that a statement has to name.
const OPTIONAL: [(&str, Type); 4] = [
    ("varchar_ops", Type::Text),
    ("text_pattern_ops", Type::Text),
    ("varchar_pattern_ops", Type::Text),
    ("bpchar_pattern_ops", Type::Bpchar),
];

struct Class {
    oid: u32,
    method: u32,
    name: String,
    /// The OID of the type that it indexes.
    input: u32,
    is_default: bool,
}

/// The OID of a method that an index can have.
pub(super) fn method_oid(name: &str) -> u32 {
    METHODS.iter().find(|(_, each)| *each == name).map_or(0, |(oid, _)| *oid)
}

/// The OID of the class with this name, or else of the type's default class.
pub(super) fn class_oid(method: &str, name: Option<&str>, ty: Type) -> u32 {
    let input = match ty {
        Type::Array(_) => ANY_ARRAY,
        Type::Varchar => Type::Text.oid(),
        Type::Enum(_) => ANY_ENUM,
        _ => ty.oid(),
    };
    let fits = |class: &Class| name.map_or(class.is_default && class.input == input, |name| class.name == name);
    all().filter(|class| class.method == method_oid(method)).find(fits).map_or(0, |class| class.oid)
}

pub(super) fn methods(rows: &mut Rows) {
    rows.add().set("oid", HEAP).set("amname", "heap").set("amtype", "t");
    METHODS.into_iter().for_each(|(oid, name)| _ = rows.add().set("oid", oid).set("amname", name).set("amtype", "i"));
}

pub(super) fn classes(rows: &mut Rows) {
    for class in all() {
        rows.add().set("oid", class.oid).set("opcmethod", class.method).set("opcname", class.name);
        rows.set("opcnamespace", PG_CATALOG_OID).set("opcowner", USER_OID);
        rows.set("opcintype", class.input).set("opcdefault", class.is_default);
    }
}

fn all() -> impl Iterator<Item = Class> {
    use Type as T;
    let numbers = [T::Int2, T::Int4, T::Int8, T::Float4, T::Float8, T::Numeric];
    let times = [T::Date, T::Time, T::Timestamp, T::TimestampTz, T::Interval];
    let others = [T::Bool, T::Text, T::Bpchar, T::Bytea, T::Uuid, T::Jsonb];
    let of_method = move |(method, method_name): (u32, &str)| {
        let suffix = if method_name == "brin" { "minmax_ops" } else { "ops" };
        let plain = numbers.into_iter().chain(times).chain(others).map(|ty| (ty.name(), ty.oid()));
        let defaults = plain.chain([("array".to_owned(), ANY_ARRAY), ("enum".to_owned(), ANY_ENUM)]);
        let defaults = defaults.map(move |(stem, input)| (method, format!("{stem}_{suffix}"), input, true));
        defaults.chain(OPTIONAL.map(|(name, ty)| (method, name.to_owned(), ty.oid(), false)))
    };
    let numbered = (FIRST_CLASS_OID..).zip(METHODS.into_iter().flat_map(of_method));
    numbered.map(|(oid, (method, name, input, is_default))| Class { oid, method, name, input, is_default })
}
