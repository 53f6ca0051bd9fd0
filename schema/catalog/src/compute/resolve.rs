//! Resolves a syntax tree to an expression: binds names to fields, and infers types and nullability.

use super::operand::{Names, PathTarget, ResolvedPath};
use super::parse::{Syntax, parse};
use super::{Expression, Function, ListAggregate};
use crate::catalog::TypeId;
use crate::scalar::{Operators, Representation, Scalar};

/// The deepest operator nesting. Each level takes three in the catalog's JSON, whose parser has a depth limit.
const DEPTH_MAX: usize = 32;
/// The most operators and operands. Only the computed fields that it names can make an expression that long.
const PARTS_MAX: usize = 2_000;
/// The maximum scale of a Decimal.
const SCALE_MAX: u32 = 28;

/// The type of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Type {
    /// The type of the literal `null`.
    Null,
    Boolean,
    Whole,
    Decimal,
    Float,
    Text,
    /// Only compared for equality.
    Enum(TypeId),
    /// Opaque values, which can only be compared and passed through.
    Other(Scalar),
}

struct TypedExpression {
    expression: Expression,
    of: Type,
    nullable: bool,
}

/// Resolves an expression for a field that holds a scalar or an enum, and returns whether its value may be null.
///
/// # Errors
/// A message fragment that describes the problem.
pub(crate) fn resolve(syntax: &Syntax, holds: PathTarget, names: &Names<'_>) -> Result<(Expression, bool), String> {
    let resolver = Resolver { names };
    let typed = resolver.checked(syntax)?;
    let scalar = match holds {
        PathTarget::Scalar(scalar) => scalar,
        PathTarget::Enum(id) => {
            let typed = resolver.beside(Type::Enum(id), typed)?;
            if common_type(typed.of, Type::Enum(id)).is_none() {
                return Err(format!("it is {}, and the field has another enum as its type", name(typed.of)));
            }
            return Ok((typed.expression, typed.nullable));
        }
        other => unreachable!("{other:?} is not computed"),
    };
    // Computed values bypass input validation, so a scalar that restricts a representation, such as Email, is only copied.
    let fits = match typed.of {
        Type::Null => true,
        Type::Boolean => scalar == Scalar::Boolean,
        Type::Whole => matches!(scalar, Scalar::Int | Scalar::BigInt | Scalar::Decimal | Scalar::Float),
        Type::Decimal => matches!(scalar, Scalar::Decimal | Scalar::Float),
        Type::Float => scalar == Scalar::Float,
        Type::Text => scalar == Scalar::String || resolver.copies(syntax, scalar),
        Type::Enum(_) => false,
        Type::Other(found) => found == scalar,
    };
    if !fits {
        return Err(format!("it is {}, and the field has the type {}", name(typed.of), scalar.name()));
    }
    Ok((typed.expression, typed.nullable))
}

/// Parses and resolves an expression that belongs to no field. Also returns the widest scalar of its type, which the
/// literal `null` lacks.
///
/// # Errors
/// As [`resolve`].
pub fn infer(
    text: &str,
    path: &dyn Fn(&[String]) -> Result<ResolvedPath, String>,
) -> Result<(Expression, Option<Scalar>), String> {
    let enum_value = |_: TypeId, name: &str| Err(format!("there is no enum with the value {name}"));
    let typed = Resolver { names: &Names { path, enum_value: &enum_value } }.checked(&parse(text)?)?;
    let scalar = match typed.of {
        Type::Null | Type::Enum(_) => None,
        Type::Boolean => Some(Scalar::Boolean),
        Type::Whole => Some(Scalar::BigInt),
        Type::Decimal => Some(Scalar::Decimal),
        Type::Float => Some(Scalar::Float),
        Type::Text => Some(Scalar::String),
        Type::Other(scalar) => Some(scalar),
    };
    Ok((typed.expression, scalar))
}

fn depth(expression: &Expression) -> usize {
    match expression {
        Expression::Apply(_, operands) => 1 + operands.iter().map(depth).max().unwrap_or(0),
        Expression::Inlined(_, _, inner) => 1 + depth(inner),
        _ => 1,
    }
}

struct Resolver<'n> {
    names: &'n Names<'n>,
}

type Resolved = Result<TypedExpression, String>;

impl Resolver<'_> {
    fn checked(&self, syntax: &Syntax) -> Resolved {
        let typed = self.typed(syntax)?;
        if depth(&typed.expression) > DEPTH_MAX {
            return Err(format!("it is nested deeper than {DEPTH_MAX} operators"));
        }
        let mut parts = 0;
        typed.expression.for_each_part(&mut |_| parts += 1);
        if parts > PARTS_MAX {
            return Err(format!("with the computed fields that it names, it has more than {PARTS_MAX} parts"));
        }
        Ok(typed)
    }

    fn typed(&self, syntax: &Syntax) -> Resolved {
        let constant = |expression, of| Ok(TypedExpression { expression, of, nullable: false });
        match syntax {
            Syntax::Null => Ok(TypedExpression { expression: Expression::Null, of: Type::Null, nullable: true }),
            Syntax::Boolean(value) => constant(Expression::Boolean(*value), Type::Boolean),
            Syntax::Text(text) => constant(Expression::Text(text.clone()), Type::Text),
            Syntax::Number(digits) => number(digits),
            Syntax::Path(path) => self.field(path),
            Syntax::Unary("-", inner) => {
                let inner = self.typed(inner)?;
                if !is_number(inner.of) {
                    return Err(format!("\"-\" takes a number, not {}", name(inner.of)));
                }
                let of = inner.of;
                Ok(apply(Function::Negate, vec![inner], of))
            }
            Syntax::Unary(_, inner) => {
                let inner = self.truth("not", inner)?;
                Ok(apply(Function::Not, vec![inner], Type::Boolean))
            }
            Syntax::Binary(operator @ ("and" | "or"), left, right) => {
                let operands = vec![self.truth(operator, left)?, self.truth(operator, right)?];
                let function = if *operator == "and" { Function::And } else { Function::Or };
                Ok(apply(function, operands, Type::Boolean))
            }
            Syntax::Binary(operator, left, right) => self.binary(operator, self.typed(left)?, self.typed(right)?),
            Syntax::Call(function, operands) => self.call(function, operands),
        }
    }

    fn field(&self, path: &[String]) -> Resolved {
        let found = (self.names.path)(path)?;
        let written = path.join(".");
        if found.listed {
            return Err(format!("{written} is a list: aggregate it, for example sum({written}) or count({written})"));
        }
        let of = match found.holds {
            PathTarget::Scalar(scalar) => type_of(scalar),
            PathTarget::Enum(id) => Type::Enum(id),
            PathTarget::Embedded => return Err(format!("{written} is an embedded value: name one of its fields")),
            PathTarget::Record => return Err(format!("{written} is a record: name one of its fields")),
            PathTarget::Json(_) => return Err(untyped(&written)),
        };
        Ok(TypedExpression { nullable: found.nullable, expression: found.read(None), of })
    }

    /// Whether each value of an expression is null or one of a field that has this type.
    fn copies(&self, syntax: &Syntax, scalar: Scalar) -> bool {
        let all = |operands: &[Syntax]| operands.iter().all(|operand| self.copies(operand, scalar));
        match syntax {
            Syntax::Null => true,
            Syntax::Path(path) => (self.names.path)(path).is_ok_and(|found| found.holds == PathTarget::Scalar(scalar)),
            Syntax::Call(function, operands) if function == "if" => all(&operands[1..]),
            Syntax::Call(function, operands) => {
                ["coalesce", "min", "max"].contains(&function.as_str()) && all(operands)
            }
            _ => false,
        }
    }

    /// Beside a value of an enum, a literal text is the name of another.
    fn beside(&self, other: Type, mut typed: TypedExpression) -> Resolved {
        if let (Type::Enum(id), Type::Text) = (other, typed.of) {
            self.number_names(id, &mut typed.expression)?;
            typed.of = other;
        }
        Ok(typed)
    }

    fn number_names(&self, id: TypeId, expression: &mut Expression) -> Result<(), String> {
        let values = match expression {
            Expression::Null => return Ok(()),
            Expression::Text(name) => {
                *expression = Expression::Whole((self.names.enum_value)(id, name)?);
                return Ok(());
            }
            Expression::Apply(Function::If, operands) => &mut operands[1..],
            Expression::Apply(Function::Coalesce, operands) => &mut operands[..],
            _ => return Err("an enum does not go with a text: write one of its values in quotes".to_owned()),
        };
        values.iter_mut().try_for_each(|value| self.number_names(id, value))
    }

    fn pair(&self, one: TypedExpression, other: TypedExpression) -> Result<(TypedExpression, TypedExpression), String> {
        let one = self.beside(other.of, one)?;
        let other = self.beside(one.of, other)?;
        Ok((one, other))
    }

    /// `text(…)` or `number(…)` of a part of JSON; `None` for another operand.
    fn json(&self, function: &str, operands: &[Syntax]) -> Option<Resolved> {
        let [Syntax::Path(path)] = operands else { return None };
        let found = (self.names.path)(path).ok()?;
        let PathTarget::Json(keys) = found.holds else { return None };
        if found.listed {
            return Some(Err(format!("{} is a list, and {function}() takes one value", path.join("."))));
        }
        let keys = path[path.len() - keys..].iter().cloned().map(Expression::Text);
        let operands = std::iter::once(found.read(None)).chain(keys).collect();
        let (function, of) =
            if function == "text" { (Function::JsonText, Type::Text) } else { (Function::JsonNumber, Type::Float) };
        Some(Ok(TypedExpression { expression: Expression::Apply(function, operands), of, nullable: true }))
    }

    fn truth(&self, operator: &str, syntax: &Syntax) -> Resolved {
        let typed = self.typed(syntax)?;
        match typed.of {
            Type::Boolean | Type::Null => Ok(typed),
            other => Err(format!("\"{operator}\" takes a Boolean, not {}", name(other))),
        }
    }

    fn binary(&self, operator: &str, left: TypedExpression, right: TypedExpression) -> Resolved {
        const TIME: Type = Type::Other(Scalar::DateTime);
        let is_equality = matches!(operator, "==" | "!=");
        let (left, right) = if is_equality { self.pair(left, right)? } else { (left, right) };
        let (one, other) = (left.of, right.of);
        let unfit = || format!("\"{operator}\" cannot take {} and {}", name(one), name(other));
        let function = match operator {
            "+" if one == Type::Text || other == Type::Text => {
                let printed = |of| matches!(of, Type::Text | Type::Whole | Type::Decimal);
                if !printed(one) || !printed(other) {
                    return Err(unfit());
                }
                return Ok(apply(Function::Concatenate, vec![left, right], Type::Text));
            }
            "+" => Function::Add,
            "-" if one == TIME && other == TIME => {
                return Ok(apply(Function::Elapsed, vec![left, right], Type::Other(Scalar::Duration)));
            }
            "-" => Function::Subtract,
            "*" => Function::Multiply,
            "/" => Function::Divide,
            _ => {
                let function = match operator {
                    "==" => Function::Equal,
                    "!=" => Function::NotEqual,
                    "<" => Function::Less,
                    "<=" => Function::LessOrEqual,
                    ">" => Function::Greater,
                    _ => Function::GreaterOrEqual,
                };
                if common_type(one, other).is_none_or(|of| matches!(of, Type::Enum(_)) && !is_equality) {
                    return Err(unfit());
                }
                return Ok(apply(function, vec![left, right], Type::Boolean));
            }
        };
        let of = common_type(one, other).filter(|of| is_number(*of)).ok_or_else(unfit)?;
        if function == Function::Divide {
            let of = if of == Type::Whole { Type::Decimal } else { of };
            return Ok(TypedExpression { nullable: true, ..apply(function, vec![left, right], of) });
        }
        Ok(apply(function, vec![left, right], of))
    }

    fn call(&self, function: &str, operands: &[Syntax]) -> Resolved {
        let takes = |count: usize, what: &str| match operands.len() == count {
            true => Ok(()),
            false => Err(format!("{function}() takes {what}, not {}", crate::counted(operands.len(), "value"))),
        };
        match function {
            "sum" | "avg" | "min" | "max" | "count" | "join" => self.aggregate(function, operands),
            "length" => {
                takes(1, "one text, or Bytes")?;
                self.length(&operands[0])
            }
            "lower" | "upper" | "trim" => {
                takes(1, "one text")?;
                let text = self.of(function, &operands[0], "a text", |of| of == Type::Text)?;
                Ok(match function {
                    "lower" => apply(Function::Lower, vec![text], Type::Text),
                    "upper" => apply(Function::Upper, vec![text], Type::Text),
                    _ => apply(Function::Trim, vec![text], Type::Text),
                })
            }
            "abs" => {
                takes(1, "one number")?;
                let number = self.of(function, &operands[0], "a number", is_number)?;
                let of = number.of;
                Ok(apply(Function::Absolute, vec![number], of))
            }
            "floor" | "ceil" => {
                takes(1, "one number")?;
                let number = self.of(function, &operands[0], "an exact number", is_exact)?;
                let function = if function == "floor" { Function::Floor } else { Function::Ceiling };
                Ok(apply(function, vec![number], Type::Whole))
            }
            "round" => self.round(operands),
            "float" | "real" | "rint" | "decimal" => self.convert(function, operands),
            "text" => self.json(function, operands).unwrap_or_else(|| self.convert(function, operands)),
            "number" => self
                .json(function, operands)
                .unwrap_or_else(|| Err("number() takes a part of JSON: number(preferences.size)".to_owned())),
            "reach" | "union" => {
                Err(format!("{function}() gives records: declare it as a relation, and name that here"))
            }
            "if" => {
                takes(3, "a condition and two values")?;
                let condition = self.truth("if", &operands[0])?;
                let (one, other) = self.pair(self.typed(&operands[1])?, self.typed(&operands[2])?)?;
                let of = common_type(one.of, other.of).ok_or_else(|| {
                    format!("if() gives {} or {}: both must have the same type", name(one.of), name(other.of))
                })?;
                let nullable = one.nullable || other.nullable;
                Ok(TypedExpression { nullable, ..apply(Function::If, vec![condition, one, other], of) })
            }
            "coalesce" => self.coalesce(operands),
            _ => Err(format!(
                "there is no function \"{function}\"; there are sum avg min max count join lower upper trim length abs round floor ceil float real rint decimal text number if coalesce"
            )),
        }
    }

    fn coalesce(&self, operands: &[Syntax]) -> Resolved {
        if operands.is_empty() {
            return Err("coalesce() takes at least one value".to_owned());
        }
        let mut typed = Vec::with_capacity(operands.len());
        let mut of = Type::Null;
        for operand in operands {
            let each = self.beside(of, self.typed(operand)?)?;
            of = common_type(of, each.of).ok_or_else(|| {
                format!("coalesce() gives {} or {}: all must have the same type", name(of), name(each.of))
            })?;
            typed.push(each);
        }
        let nullable = typed.iter().all(|each| each.nullable);
        Ok(TypedExpression { nullable, ..apply(Function::Coalesce, typed, of) })
    }

    fn of(&self, function: &str, syntax: &Syntax, what: &str, fits: fn(Type) -> bool) -> Resolved {
        let typed = self.typed(syntax)?;
        if fits(typed.of) || typed.of == Type::Null {
            return Ok(typed);
        }
        Err(format!("{function}() takes {what}, not {}", name(typed.of)))
    }

    fn length(&self, operand: &Syntax) -> Resolved {
        const BYTES: Type = Type::Other(Scalar::Bytes);
        let value = self.of("length", operand, "a text or Bytes", |of| matches!(of, Type::Text | BYTES))?;
        let function = if value.of == BYTES { Function::ByteLength } else { Function::Length };
        Ok(apply(function, vec![value], Type::Whole))
    }

    fn round(&self, operands: &[Syntax]) -> Resolved {
        let number = |operand| self.of("round", operand, "an exact number", is_exact);
        match operands {
            [operand] => {
                let scale = TypedExpression { expression: Expression::Whole(0), of: Type::Whole, nullable: false };
                Ok(apply(Function::Round, vec![number(operand)?, scale], Type::Whole))
            }
            [operand, Syntax::Number(digits)] if digits.parse().is_ok_and(|scale: u32| scale <= SCALE_MAX) => {
                let scale = self.typed(&Syntax::Number(digits.clone()))?;
                Ok(apply(Function::Round, vec![number(operand)?, scale], Type::Decimal))
            }
            _ => Err(format!(
                "round() takes a number and the decimal places to keep, from 0 to {SCALE_MAX}: round(price, 2)"
            )),
        }
    }

    fn convert(&self, function: &str, operands: &[Syntax]) -> Resolved {
        let number = |operand| self.of(function, operand, "a number", is_number);
        let float = |operand| self.of(function, operand, "a Float", |of| of == Type::Float);
        match (function, operands) {
            ("float", [operand]) => Ok(apply(Function::Float, vec![number(operand)?], Type::Float)),
            ("real", [operand]) => Ok(apply(Function::Real, vec![number(operand)?], Type::Float)),
            ("rint", [operand]) => Ok(apply(Function::RoundToEven, vec![float(operand)?], Type::Float)),
            ("text", [operand]) => Ok(apply(Function::Text, vec![float(operand)?], Type::Text)),
            ("decimal", [operand, count @ Syntax::Number(digits)])
                if digits.parse().is_ok_and(|digits: u32| (1..=SCALE_MAX).contains(&digits)) =>
            {
                Ok(apply(Function::Decimal, vec![float(operand)?, self.typed(count)?], Type::Decimal))
            }
            ("decimal", _) => Err(format!(
                "decimal() takes a Float and the significant digits to keep, from 1 to {SCALE_MAX}: decimal(weight, 15)"
            )),
            _ => Err(format!("{function}() takes one number, not {}", crate::counted(operands.len(), "value"))),
        }
    }

    fn aggregate(&self, function: &str, operands: &[Syntax]) -> Resolved {
        let (path, between) = match (function, operands) {
            ("join", [Syntax::Path(path), Syntax::Text(between)]) => (path, between.clone()),
            ("join", _) => return Err("join() takes a list and a separator: join(tags, ', ')".to_owned()),
            (_, [Syntax::Path(path)]) => (path, String::new()),
            _ => return Err(format!("{function}() takes one list, or a path through one: {function}(lines.amount)")),
        };
        let found = (self.names.path)(path)?;
        let written = path.join(".");
        if !found.listed {
            return Err(format!("{function}() takes a list, but {written} is not one"));
        }
        let of = match found.holds {
            PathTarget::Scalar(scalar) => type_of(scalar),
            PathTarget::Enum(id) => Type::Enum(id),
            PathTarget::Json(_) => return Err(untyped(&written)),
            PathTarget::Embedded | PathTarget::Record if function == "count" => Type::Null,
            PathTarget::Record => return Err(format!("{written} has records: name one of their fields")),
            PathTarget::Embedded => return Err(format!("{written} has embedded values: name one of their fields")),
        };
        let unfit = || format!("{function}({written}) cannot be applied to {}", name(of));
        let is_ordered = !matches!(of, Type::Boolean | Type::Enum(_));
        let (aggregate, of, nullable) = match function {
            "count" => (ListAggregate::Count, Type::Whole, false),
            "sum" if is_number(of) => (ListAggregate::Sum, of, false),
            "avg" if of == Type::Float => (ListAggregate::Average, Type::Float, true),
            "avg" if is_number(of) => (ListAggregate::Average, Type::Decimal, true),
            "min" if is_ordered => (ListAggregate::Least, of, true),
            "max" if is_ordered => (ListAggregate::Greatest, of, true),
            "join" if of == Type::Text => (ListAggregate::Join(between), Type::Text, false),
            _ => return Err(unfit()),
        };
        Ok(TypedExpression { expression: found.read(Some(aggregate)), of, nullable })
    }
}

fn untyped(written: &str) -> String {
    format!("{written} is JSON, whose types are not known in advance: write text({written}) or number({written})")
}

/// Applies a null-propagating function, flattening nested calls of an associative one.
fn apply(function: Function, operands: Vec<TypedExpression>, of: Type) -> TypedExpression {
    let nullable = operands.iter().any(|operand| operand.nullable);
    let flat = matches!(function, Function::Concatenate | Function::And | Function::Or | Function::Add);
    let mut expressions = Vec::with_capacity(operands.len());
    for (at, operand) in operands.into_iter().enumerate() {
        match operand.expression {
            // Flattening the left operand preserves the evaluation order.
            Expression::Apply(inner, parts) if flat && at == 0 && inner == function => expressions = parts,
            expression => expressions.push(expression),
        }
    }
    TypedExpression { expression: Expression::Apply(function, expressions), of, nullable }
}

fn number(digits: &str) -> Resolved {
    let unfit = |_| format!("{digits} has more digits than a number in an expression may have");
    let (expression, of) = match digits.split_once('.') {
        None => (Expression::Whole(digits.parse().map_err(unfit)?), Type::Whole),
        Some((whole, fraction)) => {
            let scale = u32::try_from(fraction.len()).unwrap_or(u32::MAX);
            if scale > SCALE_MAX {
                return Err(format!("{digits} has more than {SCALE_MAX} digits after the point"));
            }
            let digits = format!("{whole}{fraction}").parse().map_err(unfit)?;
            (Expression::Decimal { digits, scale }, Type::Decimal)
        }
    };
    Ok(TypedExpression { expression, of, nullable: false })
}

/// The common type that both convert to.
fn common_type(one: Type, other: Type) -> Option<Type> {
    match (one, other) {
        (Type::Null, of) | (of, Type::Null) => Some(of),
        (one, other) if one == other => Some(one),
        (one, other) if is_number(one) && is_number(other) => {
            Some(if one == Type::Float || other == Type::Float { Type::Float } else { Type::Decimal })
        }
        _ => None,
    }
}

fn is_number(of: Type) -> bool {
    matches!(of, Type::Whole | Type::Decimal | Type::Float)
}

fn is_exact(of: Type) -> bool {
    matches!(of, Type::Whole | Type::Decimal)
}

fn type_of(scalar: Scalar) -> Type {
    match scalar.representation() {
        Representation::Boolean => Type::Boolean,
        Representation::Int32 | Representation::Int64 => Type::Whole,
        Representation::Decimal => Type::Decimal,
        Representation::Float => Type::Float,
        Representation::String if matches!(scalar.filtered_as().info().operators, Operators::Text) => Type::Text,
        Representation::String
        | Representation::DateTime
        | Representation::Date
        | Representation::Duration
        | Representation::Uuid
        | Representation::Bytes
        | Representation::Json
        | Representation::GeoPoint
        | Representation::Vector => Type::Other(scalar),
    }
}

fn name(of: Type) -> String {
    match of {
        Type::Null => "null".to_owned(),
        Type::Boolean => "true or false".to_owned(),
        Type::Whole => "a whole number".to_owned(),
        Type::Decimal => "a Decimal".to_owned(),
        Type::Float => "a Float".to_owned(),
        Type::Text => "a text".to_owned(),
        Type::Enum(_) => "a value of an enum".to_owned(),
        Type::Other(scalar) => format!("a {}", scalar.name()),
    }
}
