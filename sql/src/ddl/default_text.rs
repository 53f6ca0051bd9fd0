//! The default of a column as `pg_get_expr` returns it, which tools compare with the one that they have declared.

use super::default::{DEPTH_MAX, call};
use crate::tables::declaration::{constant, number};
use crate::tables::names::literal;
use sqlparser::ast::{self, DataType, Expr, UnaryOperator};
use vivarium_sql_engine::{NO_MODIFIER, Type, Utc, Value};

/// The functions that PostgreSQL prints as keywords.
const KEYWORDS: [&str; 6] =
    ["current_timestamp", "current_date", "localtimestamp", "localtime", "current_user", "session_user"];

/// The default of a column of this type.
pub(super) fn shown(expr: &Expr, ty: Type) -> String {
    print(expr, ty, DEPTH_MAX).map_or_else(|| expr.to_string(), |(text, _)| text)
}

/// The text of an expression, and its type if that is known. A literal without a type gets `expected`.
fn print(expr: &Expr, expected: Type, depth: usize) -> Option<(String, Type)> {
    let depth = depth.checked_sub(1)?;
    match expr {
        Expr::Nested(inner) => print(inner, expected, depth),
        Expr::Cast { expr, data_type, .. } => cast(expr, data_type, depth),
        Expr::TypedString(typed) => cast(&Expr::Value(typed.value.clone()), &typed.data_type, depth),
        Expr::Interval(ast::Interval { value, leading_field: None, .. }) => print(value, Type::Interval, depth),
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => number(&format!("-{expr}")),
        Expr::Value(value) => match &value.value {
            ast::Value::Number(digits, _) => number(digits),
            ast::Value::Boolean(value) => Some((value.to_string(), Type::Bool)),
            other => {
                let ty = if expected == Type::Unknown { Type::Text } else { expected };
                Some((constant(&Value::from_text(&other.clone().into_string()?, ty, &Utc).ok()?, ty)?, ty))
            }
        },
        Expr::Array(array) => elements(array, Type::Unknown, depth),
        Expr::Function(_) => {
            let (name, arguments) = call(expr)?;
            match &arguments[..] {
                [] if KEYWORDS.contains(&name.as_str()) => Some((name.to_uppercase(), Type::Unknown)),
                [places] if KEYWORDS.contains(&name.as_str()) => {
                    Some((format!("{}({places})", name.to_uppercase()), Type::Unknown))
                }
                [] => Some((format!("{name}()"), Type::Unknown)),
                _ => None,
            }
        }
        _ => None,
    }
}

fn cast(mut expr: &Expr, data_type: &DataType, depth: usize) -> Option<(String, Type)> {
    while let Expr::Nested(inner) = expr {
        expr = inner;
    }
    let (to, modifier) = Type::from_ast(data_type).ok()?;
    let name = to.with_modifier(modifier);
    let (text, from) = match (expr, to.element()) {
        (Expr::Array(array), _) if array.elem.is_empty() => return Some((format!("ARRAY[]::{name}"), to)),
        (Expr::Array(array), Some(element)) => elements(array, element, depth)?,
        (Expr::Value(value), _) if modifier != NO_MODIFIER && value.clone().into_string().is_some() => {
            return Some((format!("{}::{name}", literal(&value.clone().into_string()?)), to));
        }
        (Expr::Value(_), _) => print(expr, to, depth)?,
        _ => print(expr, Type::Unknown, depth)?,
    };
    Some((if from == to && modifier == NO_MODIFIER { text } else { format!("({text})::{name}") }, to))
}

fn elements(array: &ast::Array, expected: Type, depth: usize) -> Option<(String, Type)> {
    let items: Vec<_> = array.elem.iter().map(|item| print(item, expected, depth)).collect::<Option<_>>()?;
    let ty = if expected == Type::Unknown { items.first()?.1 } else { expected };
    let item = |(text, own): (String, Type)| if own == ty { text } else { format!("({text})::{ty}") };
    Some((format!("ARRAY[{}]", Vec::from_iter(items.into_iter().map(item)).join(", ")), ty.array()?))
}
