//! The access methods that are not ordered: their operator classes, and the parameters of pgvector's.
//!
//! Invariant: such an index is only declared. It stores nothing itself, and changes no answer.

use super::namespace::own_name;
use super::schema::{Schema, list, texts};
use crate::tables::names;
use sqlparser::ast::{BinaryOperator, Expr, ObjectName};
use std::ops::RangeInclusive;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, hint, identifier};

pub(super) const GIN: &str = "gin";
pub(super) const UNORDERED: [&str; 5] = [GIN, "gist", "spgist", "hnsw", "ivfflat"];
pub(super) const TRIGRAM_CLASS: &str = "gin_trgm_ops";

/// Each with its method, its values and its default. None has an effect.
const PARAMETERS: [(&str, &str, RangeInclusive<i64>, i64); 3] =
    [("hnsw", "m", 2..=100, 16), ("hnsw", "ef_construction", 4..=1_000, 64), ("ivfflat", "lists", 1..=32_768, 100)];

/// Whether it is a method of pgvector.
pub(super) fn is_of_vectors(method: &str) -> bool {
    matches!(method, "hnsw" | "ivfflat")
}

/// Checks the operator class of an element, and returns its name unless it is the default.
pub(super) fn operator_class(method: &str, class: Option<&str>, ty: Type) -> Result<String> {
    let accepted = |fits: bool| match (class, fits) {
        (Some(class), false) => {
            let message = format!("operator class \"{class}\" does not accept data type {ty}");
            Err(Error::new(SqlState::DATATYPE_MISMATCH, message))
        }
        _ => Ok(class.unwrap_or_default().to_owned()),
    };
    match (method, class, ty) {
        (GIN, None | Some("jsonb_ops"), Type::Jsonb)
        | (GIN, None | Some("array_ops"), Type::Array(_))
        | ("gist", None | Some("point_ops"), Type::Point)
        | ("spgist", None | Some("quad_point_ops"), Type::Point)
        | ("ivfflat", None | Some("vector_l2_ops"), Type::Vector) => Ok(String::new()),
        (GIN, Some("jsonb_path_ops"), _) => accepted(ty == Type::Jsonb),
        (GIN, Some(TRIGRAM_CLASS), _) => accepted(matches!(ty, Type::Text | Type::Varchar)),
        ("gist" | "spgist", ..) => Err(Error::unsupported(format_args!("this index USING {method} over type {ty}"))
            .with_hint("Leave USING out. For LIKE, write USING gin (column gin_trgm_ops).")),
        (GIN, Some(class), _) => {
            Err(Error::unsupported(format_args!("operator class \"{class}\" for type {ty}"))
                .with_hint(hint::TEXT_SEARCH))
        }
        (GIN, None, _) => Err(no_default_class(ty).with_hint(hint::TEXT_SEARCH)),
        (_, None, _) => Err(no_default_class(ty).with_hint("Name one, such as vector_cosine_ops.")),
        (_, Some(class), _) => match class.strip_suffix("_ops").and_then(|stem| stem.split_once('_')) {
            Some((own @ ("vector" | "halfvec"), metric))
                if matches!((method, metric), (_, "l2" | "ip" | "cosine") | ("hnsw", "l1")) =>
            {
                accepted(own == ty.name())
            }
            _ => {
                let message = format!("operator class \"{class}\" does not exist for access method \"{method}\"");
                Err(Error::new(SqlState::UNDEFINED_OBJECT, message))
            }
        },
    }
}

/// Whether an index that does not fit a column's new type is dropped. Migrations have relied on these changes of type.
pub(super) fn gives_way(index: &Directive, ty: Type) -> bool {
    let has = |argument: &str, test: fn(&str) -> bool| texts(index.argument(argument)).iter().any(|it| test(it));
    has("using", is_of_vectors) && index.argument("predicate").is_none() && !ty.is_vector()
        || has("options", |class| class == "jsonb_path_ops") && ty.element().is_some()
}

pub(super) fn no_default_class(ty: Type) -> Error {
    let message = format!("data type {ty} has no default operator class for this access method");
    Error::new(SqlState::UNDEFINED_OBJECT, message)
}

/// Checks the `WITH` of an index of vectors, and returns each parameter as `name=value`.
pub(super) fn parameters(method: &str, given: &[Expr]) -> Result<Vec<String>> {
    let parameter = |expr: &Expr| match expr {
        Expr::Identifier(name) => Ok(format!("{}=true", identifier(name))),
        Expr::BinaryOp { left, op: BinaryOperator::Eq, right } if let Expr::Identifier(name) = &**left => {
            let text = if let Expr::Value(value) = &**right { value.value.clone().into_string() } else { None };
            Ok(format!("{}={}", identifier(name), text.unwrap_or_else(|| right.to_string())))
        }
        _ => Err(Error::syntax("a parameter of an index is written as name = value")),
    };
    let all = given.iter().map(parameter).collect::<Result<Vec<_>>>()?;
    check_parameters(method, &all).map(|()| all)
}

fn check_parameters(method: &str, all: &[String]) -> Result<()> {
    let invalid = |message: String| Error::new(SqlState::INVALID_PARAMETER_VALUE, message);
    let mut values = [None; PARAMETERS.len()];
    for (name, text) in all.iter().filter_map(|each| each.split_once('=')) {
        let at = PARAMETERS.iter().position(|known| (known.0, known.1) == (method, name));
        let at = at.ok_or_else(|| invalid(format!("unrecognized parameter \"{name}\"")))?;
        let (range, number) = (&PARAMETERS[at].2, text.trim().parse::<f64>().ok().filter(|it| it.is_finite()));
        let number = number.map(|it| it.round_ties_even() as i64).filter(|it| range.contains(it)).ok_or_else(|| {
            invalid(format!("invalid value for integer option \"{name}\": {text}")).with_detail(format!(
                "Valid values are between \"{}\" and \"{}\".",
                range.start(),
                range.end()
            ))
        })?;
        if values[at].replace(number).is_some() {
            return Err(invalid(format!("parameter \"{name}\" specified more than once")));
        }
    }
    let [links, candidates] = [0, 1].map(|at| values[at].unwrap_or(PARAMETERS[at].3));
    if candidates < 2 * links {
        return Err(invalid("ef_construction must be greater than or equal to 2 * m".to_owned()));
    }
    Ok(())
}

impl Schema {
    /// `ALTER INDEX` with `SET` or `RESET`.
    pub(super) fn set_index_parameters(
        &mut self,
        (name, if_exists): (&ObjectName, bool),
        changes: &[(String, Option<String>)],
    ) -> Result<()> {
        let key = self.relation_key(name)?;
        if if_exists && !self.has_relation(&key) {
            self.notices.push(format!("relation \"{key}\" does not exist, skipping"));
            return Ok(());
        }
        let (table, name) = self.existing_index(&key)?;
        let index = self.tables[&table].index(&name).expect("the index was looked up").clone();
        let directive = self.index_directive(&table, &index).map(|(directives, at)| &mut directives[at]);
        let method = directive.as_ref().and_then(|it| texts(it.argument("using")).pop()).filter(|it| is_of_vectors(it));
        let (Some(directive), Some(method)) = (directive, method) else {
            return Err(Error::unsupported("a parameter of an index that is neither hnsw nor ivfflat"));
        };
        let mut all = texts(directive.argument("parameters"));
        all.retain(|old| changes.iter().all(|(name, _)| old.split('=').next() != Some(name.as_str())));
        all.extend(changes.iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?))));
        check_parameters(&method, &all)?;
        directive.set("parameters", (!all.is_empty()).then(|| list(&all)));
        Ok(())
    }

    /// `REINDEX` only looks its object up: an index is written with its rows, and the store compacts it.
    pub(super) fn reindex(&self, kind: &str, name: &ObjectName) -> Result<()> {
        if kind == "schema" {
            return self.require_namespace(&own_name(name)?);
        }
        let key = self.relation_key(name)?;
        match kind {
            "index" => self.existing_index(&key).map(drop),
            _ if self.has_relation(&key) && !self.tables.contains_key(&key) => Err(is_no("a table", &key)),
            _ => self.table(&key).map(drop),
        }
    }

    /// As [`Schema::find_index`], with the errors of a statement that takes any relation.
    fn existing_index(&self, key: &str) -> Result<(String, String)> {
        self.find_index(key).map_err(|error| {
            if self.has_relation(key) {
                is_no("an index", key)
            } else {
                Error { code: SqlState::UNDEFINED_TABLE, ..error }
            }
        })
    }
}

fn is_no(what: &str, key: &str) -> Error {
    Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not {what}", names::split(key).1))
}
