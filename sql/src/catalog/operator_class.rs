//! The methods of indexes and their operator classes, as `pg_am` and `pg_opclass` list them.

use super::built_in::BuiltIn;
use vivarium_sql_engine::{Type, Value};

pub(super) const HEAP: u32 = 2;
const ANY_ARRAY: u32 = 2277;
const ANY_ENUM: u32 = 3500;

/// The OID of a method that an index can have.
pub(super) fn method_oid(name: &str) -> u32 {
    BuiltIn::named("pg_am", "amname", name).next().map_or(0, |method| method.oid("oid"))
}

/// The OID of the class with this name, or else of the type's default class. 0 if PostgreSQL has none.
pub(super) fn class_oid(method: &str, name: Option<&str>, ty: Type) -> u32 {
    let input = match ty {
        Type::Array(_) => ANY_ARRAY,
        Type::Varchar => Type::Text.oid(),
        Type::Enum(_) => ANY_ENUM,
        _ => ty.oid(),
    };
    let fits = |class: &BuiltIn| match name {
        Some(name) => class.text("opcname") == name,
        None => class.oid("opcintype") == input && *class.get("opcdefault") == Value::Bool(true),
    };
    let method = method_oid(method);
    let mut classes = BuiltIn::all("pg_opclass").filter(|class| class.oid("opcmethod") == method);
    classes.find(fits).map_or(0, |class| class.oid("oid"))
}
