//! Finds the functions of `pg_proc` by name, for `regproc` and `regprocedure`, and writes their names.

use super::SystemCatalog;
use super::built_in::{BuiltIn, as_oid};
use crate::tables::{PG_CATALOG, quote};
use vivarium_sql_engine::{Error, Result, SqlState, Type, Value, is_postgresql_function};

impl SystemCatalog {
    /// Resolves `name(type, ...)`.
    pub(super) fn function_with_signature(&self, signature: &str) -> Result<u32> {
        let parts = signature.trim_end().strip_suffix(')').and_then(|rest| rest.split_once('('));
        let (name, parameters) = parts.ok_or_else(|| {
            Error::new(SqlState::INVALID_TEXT_REPRESENTATION, "expected the types of the parameters in parentheses")
        })?;
        let mut depth = 0;
        let separates = |letter: char| {
            depth += i32::from(letter == '(') - i32::from(letter == ')');
            letter == ',' && depth == 0
        };
        let names = parameters.split(separates).filter(|_| !parameters.trim().is_empty());
        let types = names.map(|name| self.object_id(Type::RegType, name.trim())).collect::<Result<Vec<_>>>()?;
        let (schema, name) = self.qualified_name(name)?;
        let overloads = overloads(schema.as_deref(), &name);
        match overloads.iter().find(|function| parameter_types(**function) == types) {
            Some(function) => Ok(function.oid("oid")),
            None if overloads.is_empty() => Err(unlisted(schema.as_deref(), &name)),
            None => Err(missing(signature)),
        }
    }

    /// The text form of a `regprocedure`.
    pub(super) fn function_signature(&self, oid: u32) -> Option<String> {
        let function = BuiltIn::with_oid("pg_proc", oid)?;
        let types = Vec::from_iter(parameter_types(function).into_iter().map(|ty| self.format_type(ty, -1)));
        Some(format!("{}({})", quote(function.text("proname")), types.join(",")))
    }
}

/// Resolves the name of a function that has no overloads.
pub(super) fn only_function(schema: Option<&str>, name: &str) -> Result<u32> {
    match overloads(schema, name)[..] {
        [] => Err(unlisted(schema, name)),
        [function] => Ok(function.oid("oid")),
        _ => Err(Error::new(SqlState::AMBIGUOUS_FUNCTION, format!("more than one function named \"{name}\""))),
    }
}

/// The text form of a `regproc`, which has the schema if the name has overloads.
pub(super) fn function_name(oid: u32) -> Option<String> {
    let name = BuiltIn::with_oid("pg_proc", oid)?.text("proname");
    Some(if overloads(None, name).len() > 1 { format!("{PG_CATALOG}.{}", quote(name)) } else { quote(name) })
}

fn overloads(schema: Option<&str>, name: &str) -> Vec<BuiltIn> {
    BuiltIn::named("pg_proc", "proname", name).filter(|_| schema.is_none_or(|schema| schema == PG_CATALOG)).collect()
}

fn parameter_types(function: BuiltIn) -> Vec<u32> {
    let Value::Array(types) = function.get("proargtypes") else { return Vec::new() };
    types.items.iter().map(as_oid).collect()
}

fn unlisted(schema: Option<&str>, name: &str) -> Error {
    if schema.is_none_or(|schema| schema == PG_CATALOG) && is_postgresql_function(name) {
        return Error::unsupported(format_args!("the OID of function {name}"));
    }
    missing(name)
}

fn missing(name: &str) -> Error {
    Error::new(SqlState::UNDEFINED_FUNCTION, format!("function \"{name}\" does not exist"))
}
