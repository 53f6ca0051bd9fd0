//! An expression with every cast spelled out, and its text.

use crate::tables::names::{literal, quote};
use vivarium_sql_engine::{NO_MODIFIER, Type};

#[derive(Clone)]
pub(super) struct Node {
    pub(super) form: Form,
    pub(super) ty: Type,
    pub(super) operands: Vec<Node>,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Form {
    Column(String),
    /// `None` is null.
    Constant(Option<String>),
    /// Such as `CURRENT_DATE`.
    Keyword(String),
    /// To the node's type, with this modifier.
    Cast(i32),
    /// With one operand or two.
    Operator(String),
    /// An operator with `ANY` or `ALL`.
    Quantified(String),
    /// Such as `IS NULL`.
    Test(&'static str),
    And,
    Or,
    Not,
    Array,
    /// What precedes the arguments, with the opening parenthesis.
    Call(String),
}

pub(super) struct Printer<'a> {
    pub(super) type_name: &'a dyn Fn(Type, i32) -> String,
    pub(super) is_pretty: bool,
}

impl Node {
    pub(super) fn new(form: Form, ty: Type, operands: Vec<Node>) -> Node {
        Node { form, ty, operands }
    }

    pub(super) fn label(&self) -> String {
        match &self.form {
            Form::Column(name) => name.clone(),
            Form::Call(opening) if opening.starts_with("TRIM") => "btrim".to_owned(),
            Form::Call(opening) => opening.trim_matches(['"', '(']).to_lowercase(),
            Form::Cast(_) => self.operands[0].label(),
            _ => "expr".to_owned(),
        }
    }

    /// How tightly an arithmetic operator binds.
    fn precedence(&self) -> Option<u8> {
        let (Form::Operator(symbol), [_, _]) = (&self.form, &self.operands[..]) else { return None };
        match symbol.as_str() {
            "+" | "-" => Some(0),
            "*" | "/" | "%" => Some(1),
            _ => None,
        }
    }

    /// Whether the pretty form needs no parentheses around an operand.
    fn is_simple(&self, at: usize) -> bool {
        let operand = &self.operands[at];
        let is_logical = matches!(self.form, Form::And | Form::Or | Form::Not);
        match &operand.form {
            Form::Column(_) | Form::Constant(_) | Form::Keyword(_) | Form::Array | Form::Call(_) => true,
            // A cast between texts calls no function, and is as simple as its operand.
            Form::Cast(_) => operand.ty.category() != 'S' || operand.is_simple(0),
            Form::Operator(_) | Form::Test(_) => match (operand.precedence(), self.precedence()) {
                (Some(inner), Some(outer)) => inner > outer || inner == outer && at == 0,
                _ => is_logical,
            },
            Form::And | Form::Not => matches!(self.form, Form::And | Form::Or),
            Form::Or => self.form == Form::Or,
            Form::Quantified(_) => false,
        }
    }
}

impl Printer<'_> {
    pub(super) fn text(&self, node: &Node) -> String {
        let operand = |at: usize| {
            let text = self.text(&node.operands[at]);
            if self.is_pretty && !node.is_simple(at) { format!("({text})") } else { text }
        };
        let enclosed = |text: String| if self.is_pretty { text } else { format!("({text})") };
        let joined = |word: &str| enclosed(Vec::from_iter((0..node.operands.len()).map(operand)).join(word));
        let list = || Vec::from_iter(node.operands.iter().map(|each| self.text(each))).join(", ");
        match &node.form {
            Form::Column(name) => quote(name),
            Form::Constant(text) => self.constant(text.as_deref(), node.ty, NO_MODIFIER),
            Form::Keyword(word) => word.clone(),
            Form::Cast(modifier) => match &node.operands[0] {
                Node { form: Form::Constant(text), ty, .. } if *ty == node.ty => {
                    self.constant(text.as_deref(), *ty, *modifier)
                }
                _ => format!("{}::{}", enclosed(operand(0)), self.type_name(node.ty, *modifier)),
            },
            Form::Operator(symbol) if node.operands.len() == 1 => enclosed(format!("{symbol} {}", operand(0))),
            Form::Operator(symbol) => joined(&format!(" {symbol} ")),
            Form::Quantified(words) => enclosed(format!("{} {words} ({})", operand(0), operand(1))),
            Form::Test(words) => enclosed(format!("{} {words}", operand(0))),
            Form::And => joined(" AND "),
            Form::Or => joined(" OR "),
            Form::Not => enclosed(format!("NOT {}", operand(0))),
            Form::Array if node.operands.is_empty() => format!("ARRAY[]::{}", self.type_name(node.ty, NO_MODIFIER)),
            Form::Array => format!("ARRAY[{}]", list()),
            Form::Call(opening) => format!("{opening}{})", list()),
        }
    }

    /// A constant has its type after it, unless it would be read back as that type anyway.
    fn constant(&self, text: Option<&str>, ty: Type, modifier: i32) -> String {
        let Some(text) = text else {
            return if ty == Type::Unknown {
                "NULL".to_owned()
            } else {
                format!("NULL::{}", self.type_name(ty, modifier))
            };
        };
        let is_unsigned = text.starts_with(|first: char| first.is_ascii_digit());
        match ty {
            Type::Bool => text.starts_with('t').to_string(),
            Type::Int4 if is_unsigned => text.to_owned(),
            Type::Numeric if is_unsigned && text.contains('.') && modifier == NO_MODIFIER => text.to_owned(),
            Type::Numeric if is_unsigned && text.contains('.') => format!("{text}::{}", self.type_name(ty, modifier)),
            Type::Unknown => literal(text),
            _ => format!("{}::{}", literal(text), self.type_name(ty, modifier)),
        }
    }

    fn type_name(&self, ty: Type, modifier: i32) -> String {
        // `character` alone would mean a length of 1.
        match (ty.element().unwrap_or(ty), modifier) {
            (Type::Bpchar, NO_MODIFIER) => format!("bpchar{}", if ty == Type::Bpchar { "" } else { "[]" }),
            _ => (self.type_name)(ty, modifier),
        }
    }
}
