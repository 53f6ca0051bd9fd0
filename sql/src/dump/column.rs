//! A column of the source, as its definition in a dump declares it.

use super::source::SourceSchema;
use super::tokens::{Cursor, Name};
use std::collections::BTreeSet;
use vivarium_sql_engine::{NO_MODIFIER, Type, parse_type};

/// The words that end a column's type or its default.
const CLAUSES: [&str; 7] = ["DEFAULT", "NOT NULL", "COLLATE", "GENERATED", "CONSTRAINT", "OPTIONS", "COMPRESSION"];

#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) name: String,
    /// The type as the dump writes it.
    pub(super) declared: String,
    /// `None` for a type that the engine lacks. An enum is a text.
    pub(super) ty: Option<(Type, i32)>,
    pub(super) enum_name: Option<Name>,
    pub(super) not_null: bool,
    pub(super) default: Option<String>,
    pub(super) sequence: Option<Name>,
    /// For an identity column: `ALWAYS` or `BY DEFAULT`.
    pub(super) identity: Option<&'static str>,
    /// A dump contains no values for it.
    pub(super) is_generated: bool,
    pub(super) comment: Option<String>,
    /// The start of the first value that does not fit its scalar type.
    pub(super) misfit: Option<String>,
    /// For `citext`: a hash of each value as it is spelled.
    pub(super) spellings: Option<BTreeSet<u64>>,
}

impl SourceSchema {
    /// Reads a type and the clauses after it.
    pub(super) fn column(&self, name: String, mut definition: Cursor<'_>) -> Option<Column> {
        let declared = definition.until(&CLAUSES);
        let (element, is_array) = declared.strip_suffix("[]").map_or((declared, false), |element| (element, true));
        let own = Cursor::new(element).name()?;
        let mut column = self.domains.get(&own).cloned().unwrap_or_else(|| {
            let spellings = (own.name == "citext").then(BTreeSet::new);
            let enum_name = self.enums.get(&own).is_some_and(|labels| !labels.is_empty()).then_some(own);
            let ty = if enum_name.is_some() { Some((Type::Text, NO_MODIFIER)) } else { engine_type(element) };
            Column {
                name: String::new(),
                declared: element.to_owned(),
                ty,
                enum_name,
                not_null: false,
                default: None,
                sequence: None,
                identity: None,
                is_generated: false,
                comment: None,
                misfit: None,
                spellings,
            }
        });
        if is_array {
            let single = column.ty.filter(|(ty, _)| !matches!(ty, Type::Array(_) | Type::Vector | Type::HalfVec));
            column.ty = single.and_then(|(ty, modifier)| Some((ty.array()?, modifier)));
            (column.declared, column.not_null, column.default) = (column.declared + "[]", false, None);
        }
        column.name = name;
        column.read_clauses(definition);
        Some(column)
    }
}

impl Column {
    /// Reads what follows the type.
    pub(super) fn read_clauses(&mut self, mut clauses: Cursor<'_>) {
        self.not_null |= clauses.has("NOT NULL");
        self.is_generated = clauses.has("GENERATED") && !clauses.has("IDENTITY");
        if clauses.seek("DEFAULT") {
            self.set_default(clauses.until(&CLAUSES));
        }
    }

    pub(super) fn set_default(&mut self, expression: &str) {
        let mut call = Cursor::new(expression);
        let (function, arguments) = (call.name(), call.list().filter(|_| call.is_empty()));
        (self.sequence, self.default) =
            match (function.as_ref().map(|function| function.name.as_str()), arguments.as_deref()) {
                (Some("nextval"), Some(&[argument])) if let Some(name) = sequence_name(argument) => (Some(name), None),
                // The extensions pgcrypto and uuid-ossp have it in a schema of their own.
                (Some("gen_random_uuid" | "uuid_generate_v4"), Some([])) => {
                    (None, Some("gen_random_uuid()".to_owned()))
                }
                _ => (None, (!Cursor::new(expression).sees("NULL")).then(|| expression.to_owned())),
            };
    }
}

/// The name in `'name'::regclass`, or in the older form `('name'::text)::regclass`.
fn sequence_name(mut argument: Cursor<'_>) -> Option<Name> {
    let mut constant = argument.list().and_then(|inner| inner.first().copied()).unwrap_or(argument);
    let text = constant.text()?;
    (constant.is_empty() || constant.rest().starts_with("::")).then(|| Cursor::new(&text).name())?
}

/// The type that the engine has for one of PostgreSQL's, if a scalar holds its values.
fn engine_type(declared: &str) -> Option<(Type, i32)> {
    use Type as T;
    if Cursor::new(declared).sees("interval") {
        return Some((T::Interval, NO_MODIFIER));
    }
    let (ty, modifier) = parse_type(declared).ok()?;
    let is_number = matches!(ty, T::Int2 | T::Int4 | T::Int8 | T::Float4 | T::Float8 | T::Numeric);
    let is_time = matches!(ty, T::Date | T::Time | T::Timestamp | T::TimestampTz);
    let is_other = matches!(ty, T::Bool | T::Text | T::Varchar | T::Bpchar | T::Bytea | T::Uuid | T::Json | T::Jsonb);
    (is_number || is_time || is_other || matches!(ty, T::Inet | T::Vector | T::HalfVec)).then_some((ty, modifier))
}
