//! The parts of checks and unique indexes that a filter cannot express, as hidden `@computed` fields.
//!
//! Invariant: a formula has the value of its SQL expression for every row, or the expression is refused.

use super::check::unnested;
use super::default::{DEPTH_MAX, call};
use super::naming::camel_case;
use super::schema::Schema;
use crate::tables::names::literal;
use sqlparser::ast::{self, BinaryOperator as Operator, Expr, UnaryOperator};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, Type, identifier};

/// More than the SDL takes. `IS NULL` and `IN` repeat their operand, so a text could grow exponentially.
const TEXT_BYTES_MAX: usize = 4_000;
/// The functions that mean the same in both languages, by their names in SQL and in the SDL.
const FUNCTIONS: [(&str, &str); 7] = [
    ("lower", "lower"),
    ("upper", "upper"),
    ("length", "length"),
    ("char_length", "length"),
    ("character_length", "length"),
    ("abs", "abs"),
    ("coalesce", "coalesce"),
];

/// An expression of `@computed`.
pub(super) struct Formula {
    pub(super) text: String,
    /// The fields that it reads.
    fields: Vec<String>,
    /// Those of them that are references.
    pub(super) references: Vec<String>,
}

impl Schema {
    pub(super) fn formula(&self, table: &str, expr: &Expr) -> Result<Formula> {
        let mut translator = Translator { schema: self, table, fields: Vec::new(), references: Vec::new() };
        let text = translator.term(expr, DEPTH_MAX)?;
        Ok(Formula { text, fields: translator.fields, references: translator.references })
    }

    /// Declares a field for a formula of the constraint `owner`, and returns the field's name.
    pub(super) fn add_formula(&mut self, table: &str, owner: &str, ty: Type, formula: Formula) -> Result<String> {
        let scalar = match ty {
            Type::Bool => "Boolean",
            Type::Int2 | Type::Int4 | Type::Int8 => "BigInt",
            Type::Numeric => "Decimal",
            Type::Text | Type::Varchar => "String",
            _ => return Err(unsupported()),
        };
        let field = self.field_name(&self.tables[table].type_name, &[camel_case(owner, "constraint")]);
        let mut member = Item::member(&field, scalar);
        let computed = Directive::new("computed").with("expr", Input::String(formula.text));
        member.directives.extend([Directive::new("hidden"), computed.with("stored", Input::Bool(true))]);
        let probed = self.probe(table, &formula.fields, |item| {
            let references = item.members.iter_mut().filter(|each| formula.references.contains(&each.name));
            references.for_each(|each| "UUID".clone_into(&mut each.field_type));
            item.push(member.clone());
        });
        probed.map_err(|detail| unsupported().with_detail(detail))?;
        self.item(table).push(member);
        Ok(field)
    }
}

struct Translator<'a> {
    schema: &'a Schema,
    table: &'a str,
    fields: Vec<String>,
    references: Vec<String>,
}

impl Translator<'_> {
    fn term(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        let depth = depth.checked_sub(1).ok_or_else(unsupported)?;
        let negated = |text: String, negated: bool| if negated { format!("(not {text})") } else { text };
        Ok(match unnested(expr) {
            Expr::Identifier(name) => {
                // These are stored in another form than the one that SQL computes with.
                if matches!(self.type_of(expr), Some(Type::Float4 | Type::Bpchar | Type::Time)) {
                    return Err(unsupported());
                }
                self.field(name)?
            }
            Expr::Value(value) => match &value.value {
                ast::Value::Number(digits, _) => digits.clone(),
                ast::Value::SingleQuotedString(text) => literal(text),
                ast::Value::Boolean(value) => value.to_string(),
                _ => return Err(unsupported()),
            },
            Expr::Cast { expr, data_type, .. } if self.is_lossless(expr, data_type) => self.term(expr, depth)?,
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => format!("(-{})", self.term(expr, depth)?),
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => negated(self.term(expr, depth)?, true),
            test @ (Expr::IsNull(operand) | Expr::IsNotNull(operand)) => {
                negated(self.is_set(operand, depth)?, matches!(test, Expr::IsNull(_)))
            }
            test @ (Expr::IsDistinctFrom(left, right) | Expr::IsNotDistinctFrom(left, right)) => {
                let (one, other) = (self.is_set(left, depth)?, self.is_set(right, depth)?);
                let same = format!("coalesce({}, {one} == {other})", self.binary(left, &Operator::Eq, right, depth)?);
                negated(same, matches!(test, Expr::IsDistinctFrom(..)))
            }
            Expr::IsTrue(operand) => format!("coalesce({}, false)", self.term(operand, depth)?),
            Expr::IsFalse(operand) => negated(format!("coalesce({}, true)", self.term(operand, depth)?), true),
            Expr::BinaryOp { left, op, right } => self.binary(left, op, right, depth)?,
            Expr::Between { expr, negated: not, low, high } => {
                let above = self.binary(expr, &Operator::GtEq, low, depth)?;
                negated(format!("({above} and {})", self.binary(expr, &Operator::LtEq, high, depth)?), *not)
            }
            Expr::InList { expr, list, negated: not } => {
                let tests = list.iter().map(|item| self.binary(expr, &Operator::Eq, item, depth));
                negated(format!("({})", tests.collect::<Result<Vec<_>>>()?.join(" or ")), *not)
            }
            function @ Expr::Function(_) => {
                let (name, arguments) = call(function).ok_or_else(unsupported)?;
                if name == "num_nonnulls" {
                    let counts = arguments.into_iter().map(|it| Ok(format!("if({}, 1, 0)", self.is_set(it, depth)?)));
                    return Ok(format!("({})", counts.collect::<Result<Vec<_>>>()?.join(" + ")));
                }
                let (_, name) = FUNCTIONS.iter().find(|(each, _)| *each == name).ok_or_else(unsupported)?;
                let arguments = arguments.into_iter().map(|argument| self.term(argument, depth));
                format!("{name}({})", arguments.collect::<Result<Vec<_>>>()?.join(", "))
            }
            _ => return Err(unsupported()),
        })
    }

    /// `IS NOT NULL`: only null does not equal itself.
    fn is_set(&mut self, operand: &Expr, depth: usize) -> Result<String> {
        Ok(format!("coalesce({}, false)", self.binary(operand, &Operator::Eq, operand, depth)?))
    }

    fn binary(&mut self, left: &Expr, operator: &Operator, right: &Expr, depth: usize) -> Result<String> {
        let (one, other) = (self.type_of(left), self.type_of(right));
        let is_number = |ty: Option<Type>| ty.is_some_and(|ty| ty.category() == 'N');
        let symbol = match operator {
            Operator::And => "and".to_owned(),
            Operator::Or => "or".to_owned(),
            Operator::StringConcat => "+".to_owned(),
            Operator::Plus | Operator::Minus | Operator::Multiply if is_number(one) && is_number(other) => {
                operator.to_string()
            }
            Operator::Eq => "==".to_owned(),
            Operator::NotEq => "!=".to_owned(),
            Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq => operator.to_string(),
            _ => return Err(unsupported()),
        };
        let (left, right) = match (unnested(left), unnested(right)) {
            (Expr::Identifier(left), Expr::Identifier(right))
                if matches!(operator, Operator::Eq | Operator::NotEq) && self.refer_alike(left, right) =>
            {
                (self.reference(left)?, self.reference(right)?)
            }
            // Two columns of one type compare as their stored forms do.
            (Expr::Identifier(left), Expr::Identifier(right))
                if one == other && !["+", "-", "*"].contains(&&*symbol) =>
            {
                (self.field(left)?, self.field(right)?)
            }
            // A time with a zone meets one without in the session's zone.
            _ if one != other && one.is_some_and(|ty| ty.category() == 'D') => return Err(unsupported()),
            _ => (self.term(left, depth)?, self.term(right, depth)?),
        };
        Some(format!("({left} {symbol} {right})")).filter(|text| text.len() <= TEXT_BYTES_MAX).ok_or_else(unsupported)
    }

    fn field(&mut self, column: &ast::Ident) -> Result<String> {
        let field = self.schema.own_field(self.table, &identifier(column))?;
        let entry = &self.schema.tables[self.table];
        let item = self.schema.definition(&entry.type_name).expect("names are in sync with the SDL");
        let is_computed = item.members.iter().any(|it| it.name == field && it.directive("computed").is_some());
        if is_computed || entry.foreign_key(&identifier(column)).is_some() {
            return Err(unsupported());
        }
        self.fields.push(field.clone());
        Ok(field)
    }

    /// Whether two columns are foreign keys that are equal exactly if they lead to the same record.
    fn refer_alike(&self, one: &ast::Ident, other: &ast::Ident) -> bool {
        let (entry, names) = (&self.schema.tables[self.table], [one, other].map(identifier));
        let (Some(one), Some(other)) = (entry.foreign_key(&names[0]), entry.foreign_key(&names[1])) else {
            return false;
        };
        names[0] == names[1]
            || one.columns.len() == 1 && (&one.target, &one.target_columns) == (&other.target, &other.target_columns)
    }

    fn reference(&mut self, column: &ast::Ident) -> Result<String> {
        let field = self.schema.own_field(self.table, &identifier(column))?;
        self.fields.push(field.clone());
        self.references.push(field.clone());
        Ok(field)
    }

    fn type_of(&self, expr: &Expr) -> Option<Type> {
        self.schema.deparse(self.table, expr).map(|shown| shown.ty())
    }

    /// Whether a cast is one that `pg_dump` adds.
    fn is_lossless(&self, expr: &Expr, data_type: &ast::DataType) -> bool {
        let (Some(from), Ok((to, NO_MODIFIER))) = (self.type_of(expr), Type::from_ast(data_type)) else { return false };
        match to {
            Type::Text | Type::Varchar => matches!(from, Type::Text | Type::Varchar | Type::Unknown),
            Type::Numeric | Type::Int8 => from.is_integer(),
            Type::Float8 => matches!(from, Type::Int2 | Type::Int4),
            _ => false,
        }
    }
}

fn unsupported() -> Error {
    Error::unsupported("this expression").with_hint(
        "It may use comparisons, AND, OR, NOT, IS NULL, +, -, *, ||, lower, upper, length, abs and coalesce, over \
         columns that are not enums, arrays, JSON or generated. A check can test a foreign key for null, or for being \
         equal to another.",
    )
}
