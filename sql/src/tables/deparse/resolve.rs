//! Gives an expression the types and the implicit casts that PostgreSQL's operators and functions would give it.

use super::node::{Form, Node};
use sqlparser::ast::{
    self, BinaryOperator, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, InTarget, UnaryOperator,
};
use vivarium_sql_engine::{
    self as engine, Column, NO_MODIFIER, Type, Utc, Value, identifier, object_name, quote_identifier, scalar_signature,
};

/// Bounds the recursion here and in the printer.
const DEPTH_MAX: usize = 64;
/// Bounds the tree, in which `BETWEEN` repeats its operand.
const NODES_MAX: usize = 100_000;
/// The numeric types, each of which converts implicitly to those after it.
const NUMBERS: [Type; 6] = [Type::Int2, Type::Int4, Type::Int8, Type::Numeric, Type::Float4, Type::Float8];

pub(super) struct Resolver<'a> {
    columns: &'a [Column],
    depth: usize,
    nodes_left: usize,
    /// The positions of the columns so far.
    pub(super) read: Vec<usize>,
    pub(super) is_mutable: bool,
}

impl<'a> Resolver<'a> {
    pub(super) fn new(columns: &'a [Column]) -> Resolver<'a> {
        Resolver { columns, depth: 0, nodes_left: NODES_MAX, read: Vec::new(), is_mutable: false }
    }

    pub(super) fn node(&mut self, expr: &Expr) -> Option<Node> {
        self.nodes_left = self.nodes_left.checked_sub(1)?;
        self.depth = Some(self.depth + 1).filter(|depth| *depth <= DEPTH_MAX)?;
        let node = self.term(expr);
        self.depth -= 1;
        node
    }

    fn term(&mut self, expr: &Expr) -> Option<Node> {
        match expr {
            Expr::Nested(inner) => self.node(inner),
            Expr::Identifier(name) => self.column(identifier(name)),
            Expr::Value(value) => constant(&value.value),
            Expr::TypedString(typed) => cast(constant(&typed.value.value)?, &typed.data_type),
            Expr::Interval(ast::Interval { value, leading_field: None, .. }) => {
                Some(coerce(self.node(value)?, Type::Interval))
            }
            Expr::Cast { expr, data_type, .. } => cast(self.node(expr)?, data_type),
            Expr::Array(array) => {
                let items = self.nodes(&array.elem)?;
                array_of(common_type(&items)?, items)
            }
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => {
                let operand = self.node(expr)?;
                match (&operand.form, &**expr) {
                    (Form::Constant(Some(digits)), Expr::Value(_)) => number(&format!("-{digits}")),
                    _ => Some(Node::new(Form::Operator("-".to_owned()), operand.ty, vec![operand])),
                }
            }
            Expr::BinaryOp { op: op @ (BinaryOperator::And | BinaryOperator::Or), .. } => self.chain(expr, op),
            Expr::BinaryOp { left, op, right } => operator(self.node(left)?, &op.to_string(), self.node(right)?),
            Expr::Trim {
                expr,
                trim_where: None | Some(ast::TrimWhereField::Both),
                trim_what: None,
                trim_characters: None,
            } => {
                let text = coerce(self.node(expr)?, Type::Text);
                Some(Node::new(Form::Call("TRIM(BOTH FROM ".to_owned()), Type::Text, vec![text]))
            }
            Expr::AtTimeZone { timestamp, time_zone } => {
                let operands = vec![self.node(timestamp)?, coerce(self.node(time_zone)?, Type::Text)];
                Some(Node::new(Form::Operator("AT TIME ZONE".to_owned()), in_zone(operands[0].ty)?, operands))
            }
            Expr::Function(function) => self.function(function),
            _ => self.condition(expr),
        }
    }

    fn condition(&mut self, expr: &Expr) -> Option<Node> {
        let not = |negated: bool| if negated { "!" } else { "" };
        let (form, operands) = match expr {
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => (Form::Not, vec![self.node(expr)?]),
            Expr::IsNull(expr) => (Form::Test("IS NULL"), vec![self.node(expr)?]),
            Expr::IsNotNull(expr) => (Form::Test("IS NOT NULL"), vec![self.node(expr)?]),
            Expr::IsTrue(expr) => (Form::Test("IS TRUE"), vec![self.node(expr)?]),
            Expr::IsNotTrue(expr) => (Form::Test("IS NOT TRUE"), vec![self.node(expr)?]),
            Expr::IsFalse(expr) => (Form::Test("IS FALSE"), vec![self.node(expr)?]),
            Expr::IsNotFalse(expr) => (Form::Test("IS NOT FALSE"), vec![self.node(expr)?]),
            Expr::IsDistinctFrom(left, right) => return self.distinct(left, right),
            Expr::IsNotDistinctFrom(left, right) => (Form::Not, vec![self.distinct(left, right)?]),
            Expr::Between { expr, negated, low, high } => {
                let (form, below, above) = if *negated { (Form::Or, "<", ">") } else { (Form::And, ">=", "<=") };
                (
                    form,
                    vec![
                        operator(self.node(expr)?, below, self.node(low)?)?,
                        operator(self.node(expr)?, above, self.node(high)?)?,
                    ],
                )
            }
            Expr::Like { negated, expr, pattern, escape_char: None, any: false } => {
                return operator(self.node(expr)?, &format!("{}~~", not(*negated)), self.node(pattern)?);
            }
            Expr::ILike { negated, expr, pattern, escape_char: None, any: false } => {
                return operator(self.node(expr)?, &format!("{}~~*", not(*negated)), self.node(pattern)?);
            }
            Expr::In { expr, target: InTarget::List(list), negated, global: false } => {
                let (symbol, word) = if *negated { ("<>", "ALL") } else { ("=", "ANY") };
                return self.among(expr, list, (symbol, word));
            }
            Expr::AnyOp { left, compare_op, right, .. } => {
                return quantified(self.node(left)?, (&compare_op.to_string(), "ANY"), self.node(right)?);
            }
            Expr::AllOp { left, compare_op, right } => {
                return quantified(self.node(left)?, (&compare_op.to_string(), "ALL"), self.node(right)?);
            }
            _ => return None,
        };
        Some(Node::new(form, Type::Bool, operands))
    }

    fn nodes(&mut self, exprs: &[Expr]) -> Option<Vec<Node>> {
        exprs.iter().map(|expr| self.node(expr)).collect()
    }

    fn column(&mut self, name: String) -> Option<Node> {
        let at = self.columns.iter().position(|column| column.name == name)?;
        if !self.read.contains(&at) {
            self.read.push(at);
        }
        Some(Node::new(Form::Column(name), self.columns[at].ty, Vec::new()))
    }

    /// `a AND b AND c` is one node, also with parentheses around its beginning.
    fn chain(&mut self, mut expr: &Expr, operator: &BinaryOperator) -> Option<Node> {
        let mut parts = Vec::new();
        loop {
            match expr {
                Expr::Nested(inner) => expr = inner,
                Expr::BinaryOp { left, op, right } if op == operator => {
                    parts.push(&**right);
                    expr = left;
                }
                _ => break,
            }
        }
        parts.push(expr);
        let operands = parts.into_iter().rev().map(|part| self.node(part)).collect::<Option<_>>()?;
        Some(Node::new(if *operator == BinaryOperator::And { Form::And } else { Form::Or }, Type::Bool, operands))
    }

    fn distinct(&mut self, left: &Expr, right: &Expr) -> Option<Node> {
        let equal = operator(self.node(left)?, "=", self.node(right)?)?;
        Some(Node { form: Form::Operator("IS DISTINCT FROM".to_owned()), ..equal })
    }

    /// `IN` over constants.
    fn among(&mut self, expr: &Expr, list: &[Expr], test: (&str, &str)) -> Option<Node> {
        let (value, mut items) = (self.node(expr)?, self.nodes(list)?);
        if items.iter().any(reads_column) {
            return None;
        }
        if items.len() == 1 {
            return operator(value, test.0, items.pop()?);
        }
        let ty = common_type(&[std::slice::from_ref(&value), &items].concat())?;
        quantified(value, test, array_of(ty, items)?)
    }

    fn function(&mut self, function: &ast::Function) -> Option<Node> {
        let name = object_name(&function.name).ok()?.pop().filter(|_| function.over.is_none())?;
        let keyword = match name.as_str() {
            "current_timestamp" => Some(Type::TimestampTz),
            "localtimestamp" => Some(Type::Timestamp),
            "current_date" => Some(Type::Date),
            "localtime" => Some(Type::Time),
            "current_user" | "session_user" => Some(Type::Name),
            _ => None,
        };
        if let Some(ty) = keyword {
            self.is_mutable = true;
            // The arguments are the digits of a second. MySQL also writes empty parentheses.
            let word = name.to_uppercase() + function.args.to_string().trim_end_matches("()");
            return Some(Node::new(Form::Keyword(word), ty, Vec::new()));
        }
        let FunctionArguments::List(list) = &function.args else { return None };
        let arguments = list.args.iter().map(|argument| match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => self.node(expr),
            _ => None,
        });
        let arguments: Vec<Node> = arguments.collect::<Option<_>>()?;
        if name == "nullif" {
            // It converts its operands as `=` does.
            let [left, right] = <[Node; 2]>::try_from(arguments).ok()?;
            let operands = operator(left, "=", right)?.operands;
            return Some(Node::new(Form::Call("NULLIF(".to_owned()), operands[0].ty, operands));
        }

        let (parameters, ty) = signature(&name, &arguments)?;
        let is_construct = ["coalesce", "greatest", "least"].contains(&name.as_str());
        let ignores_time_zone = is_construct || ["timezone", "num_nulls", "num_nonnulls"].contains(&name.as_str());
        let reads_time_zone = parameters.contains(&Type::TimestampTz) && !ignores_time_zone;
        self.is_mutable |= arguments.is_empty() || reads_time_zone;

        let arguments = arguments.into_iter().zip(parameters).map(|(argument, ty)| coerce(argument, ty)).collect();
        let name = if is_construct { name.to_uppercase() } else { quote_identifier(&name) };
        Some(Node::new(Form::Call(name + "("), ty, arguments))
    }
}

/// The types of the parameters and of the result.
fn signature(name: &str, arguments: &[Node]) -> Option<(Vec<Type>, Type)> {
    use Type::*;
    let given = Vec::from_iter(arguments.iter().map(|argument| argument.ty));
    match (name, &given[..]) {
        // The session has these, and not the engine.
        ("statement_timestamp" | "clock_timestamp", []) => Some((given, TimestampTz)),
        // The engine casts the argument to text, which PostgreSQL does not.
        ("length" | "char_length" | "character_length", [Bpchar]) => Some((given, Int4)),
        ("coalesce", [_, ..]) => common_type(arguments).map(|ty| (vec![ty; given.len()], ty)),
        _ => scalar_signature(name, &given),
    }
}

/// The type of `AT TIME ZONE`.
fn in_zone(ty: Type) -> Option<Type> {
    match ty {
        Type::Timestamp => Some(Type::TimestampTz),
        Type::TimestampTz => Some(Type::Timestamp),
        _ => None,
    }
}

fn operator(left: Node, symbol: &str, right: Node) -> Option<Node> {
    let (one, other, ty) = operator_types(left.ty, symbol, right.ty)?;
    Some(Node::new(Form::Operator(symbol.to_owned()), ty, vec![coerce(left, one), coerce(right, other)]))
}

fn quantified(left: Node, (symbol, word): (&str, &str), mut right: Node) -> Option<Node> {
    // Labels have lost their casts, and were taken for texts.
    if matches!(left.ty, Type::Enum(_)) && right.form == Form::Array && !reads_column(&right) {
        right.operands.iter_mut().for_each(|label| label.ty = left.ty);
        right.ty = left.ty.array()?;
    }
    let element = if right.ty == Type::Unknown { right.ty } else { right.ty.element()? };
    let (one, other, _) = operator_types(left.ty, symbol, element)?;
    let operands = vec![coerce(left, one), coerce(right, other.array()?)];
    Some(Node::new(Form::Quantified(format!("{symbol} {word}")), Type::Bool, operands))
}

/// The types of an operator's operands, and of its result.
fn operator_types(left: Type, symbol: &str, right: Type) -> Option<(Type, Type, Type)> {
    use Type::*;
    let (one, other) = (if left == Unknown { right } else { left }, if right == Unknown { left } else { right });
    let (are_texts, numbers) = (is_text(one) && is_text(other), number_types(one, other));
    Some(match symbol {
        "=" | "<>" | "<" | "<=" | ">" | ">=" => match numbers {
            Some((one, other, _)) => (one, other, Bool),
            None if are_texts && [one, other].contains(&Bpchar) && ![one, other].contains(&Text) => {
                (Bpchar, Bpchar, Bool)
            }
            None if are_texts => (Text, Text, Bool),
            None if one == other || one.category() == 'D' && other.category() == 'D' => (one, other, Bool),
            None => return None,
        },
        "~" | "~*" | "!~" | "!~*" | "~~" | "~~*" | "!~~" | "!~~*" if are_texts => {
            (if one == Bpchar { one } else { Text }, Text, Bool)
        }
        "||" if are_texts => (Text, Text, Text),
        "||" if is_text(left) && (NUMBERS.contains(&right) || right == Time) => (Text, right, Text),
        "||" if is_text(right) && (NUMBERS.contains(&left) || left == Time) => (left, Text, Text),
        "->" | "->>" if matches!(left, Json | Jsonb) => {
            (left, if right == Int4 { right } else { Text }, if symbol == "->" { left } else { Text })
        }
        "%" => numbers.map(|(.., ty)| (ty, ty, ty))?,
        "+" | "-" | "*" | "/" => match (left, right) {
            (Timestamp | TimestampTz | Time, Interval) | (Date, Int4) if matches!(symbol, "+" | "-") => {
                (left, right, left)
            }
            _ => numbers?,
        },
        _ => return None,
    })
}

/// Integers have operators for each pair of widths, and so have floats. A float meets any other number as a double.
fn number_types(one: Type, other: Type) -> Option<(Type, Type, Type)> {
    let wider = NUMBERS[rank(one)?.max(rank(other)?)];
    let is_float = |ty: Type| matches!(ty, Type::Float4 | Type::Float8);
    let float = |ty: Type| if is_float(ty) { ty } else { Type::Float8 };
    Some(match wider {
        _ if wider.is_integer() || is_float(one) && is_float(other) => (one, other, wider),
        Type::Numeric => (wider, wider, wider),
        _ => (float(one), float(other), Type::Float8),
    })
}

fn rank(ty: Type) -> Option<usize> {
    NUMBERS.iter().position(|each| *each == ty)
}

fn is_text(ty: Type) -> bool {
    matches!(ty, Type::Text | Type::Varchar | Type::Bpchar | Type::Unknown)
}

fn reads_column(node: &Node) -> bool {
    matches!(node.form, Form::Column(_)) || node.operands.iter().any(reads_column)
}

fn common_type(nodes: &[Node]) -> Option<Type> {
    engine::common_type(&Vec::from_iter(nodes.iter().map(|node| node.ty)))
}

fn array_of(element: Type, items: Vec<Node>) -> Option<Node> {
    Some(Node::new(Form::Array, element.array()?, items.into_iter().map(|item| coerce(item, element)).collect()))
}

fn constant(value: &ast::Value) -> Option<Node> {
    let (text, ty) = match value {
        ast::Value::Null => (None, Type::Unknown),
        ast::Value::Boolean(value) => (Some(value.to_string()), Type::Bool),
        ast::Value::Number(digits, _) => return number(digits),
        other => (Some(other.clone().into_string()?), Type::Unknown),
    };
    Some(Node::new(Form::Constant(text), ty, Vec::new()))
}

fn number(digits: &str) -> Option<Node> {
    let whole = digits.parse::<i64>().map(|whole| if i32::try_from(whole).is_ok() { Type::Int4 } else { Type::Int8 });
    let ty = whole.unwrap_or(Type::Numeric);
    Some(Node::new(Form::Constant(Some(canonical(digits, ty)?)), ty, Vec::new()))
}

fn canonical(text: &str, ty: Type) -> Option<String> {
    // These would be read at some time, which a schema does not have.
    let is_relative = ty.category() == 'D' && text.trim_start().starts_with(char::is_alphabetic);
    Value::from_text(text, ty, &Utc).ok().filter(|_| !is_relative)?.to_text(ty, &Utc).ok()
}

fn cast(node: Node, data_type: &ast::DataType) -> Option<Node> {
    let Ok((ty, modifier)) = Type::from_ast(data_type) else {
        // An enum: the literal gets it again from what it is compared with.
        return Some(node).filter(|node| node.ty == Type::Unknown);
    };
    Some(match (&node.form, ty.element()) {
        (Form::Array, Some(element)) => array_of(element, node.operands)?,
        _ if modifier == NO_MODIFIER => coerce(node, ty),
        (Form::Constant(_), _) if node.ty == Type::Unknown => {
            Node::new(Form::Cast(modifier), ty, vec![coerce(node, ty)])
        }
        _ => Node::new(Form::Cast(modifier), ty, vec![node]),
    })
}

/// A literal takes the type; all else is cast to it.
pub(super) fn coerce(node: Node, ty: Type) -> Node {
    match &node.form {
        _ if node.ty == ty => node,
        Form::Constant(text) if node.ty == Type::Unknown => {
            let shown =
                text.as_ref().map(|text| canonical(text, ty).filter(|_| !is_text(ty)).unwrap_or_else(|| text.clone()));
            Node::new(Form::Constant(shown), ty, Vec::new())
        }
        _ => Node::new(Form::Cast(NO_MODIFIER), ty, vec![node]),
    }
}
