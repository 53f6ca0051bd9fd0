//! SQL expressions as `@computed` fields: generated columns, and the parts of checks and unique indexes that a filter
//! cannot express.
//!
//! Invariant: a formula has the value of its SQL expression for every row, or the expression is refused. Only the last
//! digits of a float in a generated column may differ.

mod enums;
mod float;

use super::check::unnested;
use super::default::{DEPTH_MAX, call};
use super::naming::camel_case;
use super::schema::Schema;
use crate::tables::deparse::source_of;
use crate::tables::names::literal;
use crate::tables::value::MODIFIER_OFFSET;
use sqlparser::ast::{self, BinaryOperator as Operator, Expr, InTarget, UnaryOperator};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, SqlState, Type, Utc, Value, identifier};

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
        self.translate(table, expr, None)
    }

    /// Makes a column `GENERATED ALWAYS AS (expr)`.
    pub(super) fn compute(&mut self, table: &str, column: &str, expr: &Expr) -> Result<()> {
        let field = self.own_field(table, column)?;
        self.own_expression(table, expr)?;
        let sql = &self.column(table, column)?.sql;
        let formula = self.translate(table, expr, Some(sql.ty).filter(|ty| *ty != Type::Bool));
        let Formula { mut text, mut fields, references } = formula.map_err(for_generated_column)?;
        if !references.is_empty() {
            return Err(for_generated_column(unsupported().with_detail("It reads a foreign key.")));
        }
        // SQL rounds a value to its column's scale, whereas `@precision` would reject it.
        if sql.ty == Type::Numeric && sql.modifier != NO_MODIFIER {
            text = format!("round({text}, {})", (sql.modifier - MODIFIER_OFFSET) & 0xffff);
        }
        let computed = Directive::new("computed").with("expr", Input::String(text)).with("stored", Input::Bool(true));
        fields.push(field.clone());
        let probed = self.probe(table, &fields, |item| {
            let member = item.members.iter_mut().find(|member| member.name == field);
            member.expect("the probe has the field").directives.push(computed.clone());
        });
        probed.map_err(|detail| for_generated_column(unsupported().with_detail(detail)))?;
        self.member(table, &field).directives.push(computed.with("sql", Input::String(source_of(expr))));
        self.slot(table, column).is_empty = false;
        Ok(())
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

    fn translate(&self, table: &str, expr: &Expr, shown_as: Option<Type>) -> Result<Formula> {
        let mut translator = Translator { schema: self, table, shown_as, fields: Vec::new(), references: Vec::new() };
        let text = translator.assigned(expr, DEPTH_MAX)?;
        Ok(Formula { text, fields: translator.fields, references: translator.references })
    }
}

struct Translator<'a> {
    schema: &'a Schema,
    table: &'a str,
    /// The type of the column that shows the value. `None` where something is decided by it: a condition, a key, or
    /// the direction of a rounding.
    shown_as: Option<Type>,
    fields: Vec<String>,
    references: Vec<String>,
}

impl Translator<'_> {
    fn term(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        let depth = depth.checked_sub(1).ok_or_else(unsupported)?;
        let negated = |text: String, negated: bool| if negated { format!("(not {text})") } else { text };
        Ok(match unnested(expr) {
            Expr::Identifier(name) if self.schema.enum_of_key(self.table, &identifier(name)).is_some() => {
                return Err(unsupported().with_detail("It reads an enum, and does not only test it for a label."));
            }
            Expr::Identifier(name) => match self.type_of(expr) {
                Some(ty) if self.would_misread(ty) => {
                    return Err(unsupported().with_detail(format!("It reads a column of type {ty}.")));
                }
                _ => self.field(name)?,
            },
            Expr::Value(value) => match &value.value {
                ast::Value::Number(digits, _) => digits.clone(),
                ast::Value::SingleQuotedString(text) => literal(text),
                ast::Value::Boolean(value) => value.to_string(),
                _ => return Err(unsupported()),
            },
            Expr::Cast { expr, data_type, .. } => self.cast(expr, data_type, depth)?,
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
            Expr::In { expr, target: InTarget::List(list), negated: not, global: false } => {
                negated(self.among(expr, list, depth)?, *not)
            }
            Expr::AnyOp { left, compare_op: Operator::Eq, right, .. } => self.among(left, items(right)?, depth)?,
            Expr::AllOp { left, compare_op: Operator::NotEq, right } => {
                negated(self.among(left, items(right)?, depth)?, true)
            }
            function @ Expr::Function(_) => self.function(function, depth)?,
            _ => return Err(unsupported()),
        })
    }

    fn among(&mut self, operand: &Expr, items: &[Expr], depth: usize) -> Result<String> {
        let tests = items.iter().map(|item| self.binary(operand, &Operator::Eq, item, depth));
        Ok(format!("({})", tests.collect::<Result<Vec<_>>>()?.join(" or ")))
    }

    /// Whether a column is stored in another form than the one that SQL computes with, and that matters here.
    fn would_misread(&self, ty: Type) -> bool {
        match ty {
            // As its shortest decimal, which only a `real` shows.
            Type::Float4 => self.shown_as != Some(ty),
            // As a text, which compares differently with a literal.
            Type::Bpchar | Type::Time => self.shown_as.is_none(),
            // As its length. Only an interval that is passed on is shown with the months and days of its column.
            Type::Interval => self.shown_as.is_some_and(|shown_as| shown_as != ty),
            Type::Json | Type::Jsonb | Type::Inet => true,
            _ => false,
        }
    }

    /// A cast that changes no value, such as those that `pg_dump` adds, that prints a number, or that makes a float exact.
    fn cast(&mut self, operand: &Expr, data_type: &ast::DataType, depth: usize) -> Result<String> {
        let to = match Type::from_ast(data_type) {
            Ok((to, NO_MODIFIER)) => to,
            Err(error) if self.shown_as.is_some() => return Err(error),
            _ => return Err(unsupported()),
        };
        let from = self.type_of(operand).ok_or_else(unsupported)?;
        let is_dropped = match to {
            Type::Text | Type::Varchar if self.is_exact(operand) && !self.may_be_negative_zero(operand, depth) => {
                return Ok(format!("('' + {})", self.term(operand, depth)?));
            }
            Type::Text | Type::Varchar if from == Type::Float8 => return self.printed(operand, depth),
            Type::Text | Type::Varchar => is_text(from),
            Type::Numeric if self.is_inexact(operand) => return self.decimal(operand, depth),
            Type::Int8 => from.is_integer(),
            Type::Numeric => self.is_exact(operand),
            Type::Float8 if self.shown_as.is_some() => from.category() == 'N',
            Type::Float8 => matches!(from, Type::Int2 | Type::Int4 | Type::Float8),
            _ => false,
        };
        if is_dropped { self.term(operand, depth) } else { Err(unsupported()) }
    }

    fn function(&mut self, function: &Expr, depth: usize) -> Result<String> {
        let (name, arguments) = call(function).ok_or_else(unsupported)?;
        match (name.as_str(), &arguments[..]) {
            ("num_nonnulls", _) => {
                let counts = arguments.iter().map(|it| Ok(format!("if({}, 1, 0)", self.is_set(it, depth)?)));
                Ok(format!("({})", counts.collect::<Result<Vec<_>>>()?.join(" + ")))
            }
            ("round", [number]) if self.is_exact(number) => Ok(format!("round({})", self.term(number, depth)?)),
            ("round", [number]) => Ok(format!("rint({})", self.double(number, depth)?)),
            ("round", [number, scale]) if self.is_exact(number) => {
                let scale = usize::from(self.term(scale, depth)?.parse::<u8>().map_err(|_| unsupported())?);
                // The sum has all those digits after the point, as in SQL.
                Ok(format!("(round({}, {scale}) + {:.scale$})", self.term(number, depth)?, 0.0))
            }
            _ => {
                let (_, name) = FUNCTIONS.iter().find(|(each, _)| *each == name).ok_or_else(unsupported)?;
                let result = self.type_of(function);
                let arguments = arguments.iter().map(|argument| self.argument(argument, result, depth));
                Ok(format!("{name}({})", arguments.collect::<Result<Vec<_>>>()?.join(", ")))
            }
        }
    }

    /// A literal in `coalesce` has the type of the result, and so needs the form in which that type is stored.
    fn argument(&mut self, argument: &Expr, result: Option<Type>, depth: usize) -> Result<String> {
        let Expr::Value(ast::ValueWithSpan { value: ast::Value::SingleQuotedString(text), .. }) = unnested(argument)
        else {
            return self.term(argument, depth);
        };
        Ok(match result {
            Some(Type::Time) => literal(&Value::from_text(text, Type::Time, &Utc)?.to_text(Type::Time, &Utc)?),
            Some(Type::Bpchar) => literal(text.trim_end_matches(' ')),
            _ => literal(text),
        })
    }

    /// `IS NOT NULL`: only null does not equal itself.
    fn is_set(&mut self, operand: &Expr, depth: usize) -> Result<String> {
        Ok(format!("coalesce({}, false)", self.binary(operand, &Operator::Eq, operand, depth)?))
    }

    fn binary(&mut self, left: &Expr, operator: &Operator, right: &Expr, depth: usize) -> Result<String> {
        if let Some(test) = self.enum_test(left, operator, right)? {
            return Ok(test);
        }
        let (one, other) = (self.type_of(left), self.type_of(right));
        let is_number = |ty: Option<Type>| ty.is_some_and(|ty| ty.category() == 'N');
        let symbol = match operator {
            Operator::And => "and".to_owned(),
            Operator::Or => "or".to_owned(),
            Operator::StringConcat if self.can_concatenate(left, right) => "+".to_owned(),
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
            _ if one != other && one.is_some_and(|ty| ty.category() == 'D') && symbol != "+" => {
                return Err(unsupported());
            }
            _ if *operator == Operator::StringConcat => {
                (self.concatenated(left, depth)?, self.concatenated(right, depth)?)
            }
            _ => (self.term(left, depth)?, self.term(right, depth)?),
        };
        bounded(format!("({left} {symbol} {right})"))
    }

    fn concatenated(&mut self, operand: &Expr, depth: usize) -> Result<String> {
        if self.is_inexact(operand) || self.may_be_negative_zero(operand, depth) {
            self.printed(operand, depth)
        } else {
            self.term(operand, depth)
        }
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

    /// Whether the operands are two texts, or a text and a number that can be printed as SQL prints it.
    fn can_concatenate(&self, left: &Expr, right: &Expr) -> bool {
        let is_printed = |operand| self.is_exact(operand) || self.type_of(operand) == Some(Type::Float8);
        match [left, right].map(|operand| self.type_of(operand).is_some_and(is_text)) {
            [true, true] => true,
            [true, false] => is_printed(right),
            [false, true] => is_printed(left),
            [false, false] => false,
        }
    }

    /// Whether it is a `numeric` or a whole number.
    fn is_exact(&self, expr: &Expr) -> bool {
        self.type_of(expr).is_some_and(|ty| ty == Type::Numeric || ty.category() == 'N' && self.is_whole(expr))
    }

    /// Whether it is an integer, or a double that is made of integers. `round` makes one of an integer.
    fn is_whole(&self, expr: &Expr) -> bool {
        let mut pending = vec![expr];
        while let Some(expr) = pending.pop() {
            match unnested(expr) {
                _ if self.type_of(expr).is_some_and(Type::is_integer) => {}
                Expr::Cast { expr, .. } | Expr::UnaryOp { expr, .. } => pending.push(expr),
                Expr::BinaryOp { left, right, .. } => pending.extend([&**left, &**right]),
                other => match call(other) {
                    Some((_, arguments)) => pending.extend(arguments),
                    None => return false,
                },
            }
        }
        true
    }
}

/// The words of a formula outside its strings: the fields that it reads, and the names of functions and operators.
pub(super) fn read_names(formula: &str) -> impl Iterator<Item = &str> {
    let outside_strings = formula.split('\'').step_by(2);
    outside_strings.flat_map(|part| part.split(|letter: char| !letter.is_alphanumeric() && letter != '_'))
}

/// Whether values of this type are stored as the text that SQL casts them to.
fn is_text(ty: Type) -> bool {
    matches!(ty, Type::Text | Type::Varchar | Type::Bpchar | Type::Time | Type::Unknown)
}

/// The elements of `ARRAY[...]`, as which `pg_dump` writes the list of an `IN`.
fn items(array: &Expr) -> Result<&[Expr]> {
    match unnested(array) {
        Expr::Array(array) if !array.elem.is_empty() => Ok(&array.elem),
        Expr::Cast { expr, data_type, .. }
            if Type::from_ast(data_type).is_ok_and(|(ty, _)| ty.element() == Some(Type::Text)) =>
        {
            items(expr)
        }
        _ => Err(unsupported()),
    }
}

fn bounded(text: String) -> Result<String> {
    if text.len() <= TEXT_BYTES_MAX { Ok(text) } else { Err(unsupported()) }
}

/// Says in a refusal that the expression is that of a generated column.
fn for_generated_column(error: Error) -> Error {
    if error.code != SqlState::FEATURE_NOT_SUPPORTED {
        return error;
    }
    Error { detail: error.detail, ..Error::unsupported("this generated column") }.with_hint(
        "It may use comparisons, AND, OR, NOT, IS NULL, +, -, *, ||, lower, upper, length, abs, coalesce and round. \
         @computed in the SDL has more.",
    )
}

fn unsupported() -> Error {
    Error::unsupported("this expression").with_hint(
        "It may use comparisons, AND, OR, NOT, IS NULL, +, -, *, ||, lower, upper, length, abs, coalesce and round, \
         over columns that are not arrays, JSON or generated. An enum can be tested for its labels. A check can test a \
         foreign key for null, or for being equal to another.",
    )
}
