//! The expressions of `@computed`, over an answer and the values of a flow.
//!
//! Each path becomes one field of a document that is built for the evaluation, so the evaluator is that of the database.

use super::Variables;
use super::answer::{Selected, collect};
use super::directive::Use;
use super::source::{Error, Position};
use super::to_json;
use super::variable::Scope;
use serde_json::Value as Json;
use std::cell::RefCell;
use vivarium_schema::catalog::{Expression as Tree, Function, Scalar};
use vivarium_schema::compute::{self, Origin, PathTarget, ResolvedPath};
use vivarium_schema::{Input, did_you_mean, scalar};
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value};

/// An expression whose names and types are valid.
#[derive(Clone, Debug)]
pub struct Expression {
    /// As it is written.
    pub text: String,
    /// Where it is written.
    pub position: Position,
    /// Its type; `None` for the literal `null`.
    pub(super) scalar: Option<Scalar>,
    tree: Tree,
    /// By their field ids.
    operands: Vec<Operand>,
}

/// A path in an expression.
#[derive(Clone, Debug)]
struct Operand {
    path: Vec<String>,
    is_variable: bool,
    holds: PathTarget,
    is_list: bool,
}

/// One evaluation.
struct Evaluation<'a> {
    operands: &'a [Operand],
    document: Document<'a>,
}

impl Expression {
    /// `None` if the argument is not given. `selected` is the answer that it may read.
    pub(super) fn compile(
        used: Use<'_>,
        argument: &str,
        selected: &[Selected],
        scope: &Scope,
    ) -> Result<Option<Expression>, Error> {
        let Some(text) = used.text(argument) else { return Ok(None) };
        let operands = RefCell::new(Vec::new());
        let names = |path: &[String]| -> Result<ResolvedPath, String> {
            let operand = Operand::resolve(path, selected, scope)?;
            let id = u16::try_from(operands.borrow().len()).expect("an expression has at most 1,000 characters");
            let (holds, listed) = (operand.holds, operand.is_list);
            operands.borrow_mut().push(operand);
            Ok(ResolvedPath { path: vec![FieldId(id)], holds, nullable: true, listed, origin: Origin::Own })
        };
        let (tree, scalar) = compute::infer(text, &names).map_err(|fragment| {
            let advice = match fragment.split('"').nth(1) {
                Some("$") => ". Write a variable without its $.",
                Some("=") => ". Compare with ==.",
                Some("&" | "|" | "!") => ". Write and, or and not as words.",
                Some("_") => ". Give the field an alias.",
                _ if fragment.starts_with("\"\"\"") => ". Write text in single quotes.",
                _ if fragment.ends_with(['?', '.']) => "",
                _ => ".",
            };
            used.error(argument, format!("The expression is invalid: {fragment}{advice}"))
        })?;
        let position = used.error(argument, "").position;
        Ok(Some(Expression { text: text.to_owned(), position, scalar, tree, operands: operands.into_inner() }))
    }

    /// As [`Expression::compile`], for one that is true or false.
    pub(super) fn condition(
        used: Use<'_>,
        argument: &str,
        selected: &[Selected],
        scope: &Scope,
    ) -> Result<Option<Expression>, Error> {
        match Expression::compile(used, argument, selected, scope)? {
            Some(expression) if expression.scalar != Some(Scalar::Boolean) => {
                let message = format!("The expression is {}, not true or false: compare it.", expression.type_words());
                Err(used.error(argument, message))
            }
            expression => Ok(expression),
        }
    }

    /// Succeeds if the expression is true.
    ///
    /// # Errors
    /// Why it is not, with the values in place of their names: "499 + 3 is not 500".
    pub fn check(&self, data: &Json, scope: &Variables) -> Result<(), String> {
        let bytes = self.document(data, scope)?;
        let evaluation = Evaluation { operands: &self.operands, document: Document::trusted(&bytes) };
        match compute::evaluate(&self.tree, evaluation.document)? {
            Value::Bool(true) => Ok(()),
            _ => Err(evaluation.explain(&self.tree)),
        }
    }

    /// Its value over the values of a flow; null if it overflows.
    pub(crate) fn value(&self, scope: &Variables) -> Value {
        let bytes = self.document(&Json::Null, scope);
        bytes.and_then(|bytes| compute::evaluate(&self.tree, Document::trusted(&bytes))).unwrap_or(Value::Null)
    }

    /// The names of the values of the flow that it reads.
    pub(super) fn variables(&self) -> impl Iterator<Item = &str> {
        self.operands.iter().filter(|operand| operand.is_variable).map(|operand| operand.path[0].as_str())
    }

    /// Whether it reads a field of the answer.
    pub(super) fn reads_answer(&self) -> bool {
        self.operands.iter().any(|operand| !operand.is_variable)
    }

    pub(super) fn type_words(&self) -> String {
        match self.scalar {
            None => "null".to_owned(),
            Some(Scalar::BigInt) => "a whole number".to_owned(),
            Some(Scalar::String) => "a text".to_owned(),
            Some(other) => format!("a {}", other.name()),
        }
    }

    fn document(&self, data: &Json, scope: &Variables) -> Result<Vec<u8>, String> {
        let mut builder = DocumentBuilder::new();
        for (id, operand) in (0..).zip(&self.operands) {
            let mut found = Vec::new();
            match scope.get(&operand.path[0]) {
                _ if !operand.is_variable => collect(data, &operand.path, &mut found),
                Some(value) => collect(value, &[], &mut found),
                None => {}
            }
            let value = |json: &Json| match operand.holds {
                PathTarget::Scalar(of) => scalar::coerce(of, None, &Input::from_json(&mut json.clone())),
                _ => Ok(Value::Bool(true)),
            };
            let mut values = found.into_iter().map(value).collect::<Result<Vec<_>, _>>()?;
            let value = if operand.is_list { Value::List(values) } else { values.pop().unwrap_or(Value::Null) };
            builder.set(FieldId(id), value);
        }
        builder.finish(0, None).map_err(|error| error.to_string())
    }
}

impl Operand {
    fn resolve(path: &[String], selected: &[Selected], scope: &Scope) -> Result<Operand, String> {
        let (first, written) = (&path[0], path.join("."));
        let operand = |of: &str, is_variable, is_list| -> Result<Operand, String> {
            let holds = PathTarget::Scalar(match Scalar::named(of) {
                Some(Scalar::Json) => return Err(format!("{written} is JSON, whose types are not known in advance")),
                None | Some(Scalar::Id | Scalar::Uuid | Scalar::Email | Scalar::CountryCode) => Scalar::String,
                Some(scalar) => scalar,
            });
            Ok(Operand { path: path.to_vec(), is_variable, holds, is_list })
        };
        if path.len() == 1 || selected.iter().all(|each| each.key != *first) {
            match scope.known.get(first) {
                Some(known) if known.is_object => return Err(format!("${first} is an input object")),
                Some(_) if path.len() > 1 => return Err(format!("{first} has no fields")),
                Some(known) => return operand(&known.of, true, known.is_list),
                None => {}
            }
            if let Some(reason) = scope.later.get(first) {
                return Err(format!("{first} is used before {reason}"));
            }
        }
        let (mut fields, mut is_list, mut of) = (selected, false, "");
        for (depth, key) in path.iter().enumerate() {
            let Some(found) = fields.iter().find(|each| each.key == *key) else {
                let variables = scope.known.keys().filter(|_| depth == 0);
                let names: Vec<&str> =
                    fields.iter().map(|each| &each.key).chain(variables).map(String::as_str).collect();
                let place = if depth == 0 { "here".to_owned() } else { format!("in {}", path[..depth].join(".")) };
                let there = if names.is_empty() { String::new() } else { format!(", only {}", names.join(", ")) };
                return Err(format!("there is no \"{key}\" {place}{there}.{}", did_you_mean(key, names)));
            };
            (fields, is_list, of) = (&found.below, is_list || found.is_list, &found.of);
        }
        match fields.first() {
            None => operand(of, false, is_list),
            Some(_) if is_list => Ok(Operand { holds: PathTarget::Embedded, ..operand(of, false, is_list)? }),
            Some(inner) => {
                Err(format!("{written} is an object: name one of its fields, such as {written}.{}", inner.key))
            }
        }
    }
}

impl Evaluation<'_> {
    /// Why a condition is false or null.
    fn explain(&self, tree: &Tree) -> String {
        let is_true = |tree: &Tree| self.value(tree) == Value::Bool(true);
        let verb = |function| match function {
            Function::Equal => "is not",
            Function::NotEqual => "equals",
            Function::Less => "is not less than",
            Function::LessOrEqual => "is greater than",
            Function::Greater => "is not greater than",
            _ => "is less than",
        };
        match tree {
            Tree::Apply(Function::And, parts) => {
                self.explain(parts.iter().find(|part| !is_true(part)).expect("one part is not true"))
            }
            Tree::Apply(Function::Or, parts) => {
                parts.iter().map(|part| self.explain(part)).collect::<Vec<_>>().join(", and ")
            }
            Tree::Apply(Function::If, parts) => self.explain(&parts[if is_true(&parts[0]) { 1 } else { 2 }]),
            Tree::Apply(_, parts) if parts.contains(&Tree::Null) && self.value(tree).is_null() => {
                "a comparison with null is never true: use coalesce".to_owned()
            }
            _ if self.value(tree).is_null() => format!("{} is null", self.null(tree)),
            Tree::Apply(Function::Not, parts) => format!("{} is true", self.name(&parts[0])),
            Tree::Apply(function, parts) if sign(*function).is_some() => {
                format!("{} {} {}", self.shown(&parts[0]), verb(*function), self.shown(&parts[1]))
            }
            _ => format!("{} is false", self.name(tree)),
        }
    }

    /// The innermost part that makes an expression null.
    fn null(&self, tree: &Tree) -> String {
        let Tree::Apply(_, parts) = tree else { return self.name(tree) };
        parts.iter().find(|part| self.value(part).is_null()).map_or_else(|| self.shown(tree), |part| self.null(part))
    }

    fn name(&self, tree: &Tree) -> String {
        let path = |ids: &[FieldId]| self.operands[usize::from(ids[0].0)].path.join(".");
        match tree {
            Tree::Field(ids) => path(ids),
            Tree::ListAggregate(_, ids) => format!("the aggregate of {}", path(ids)),
            Tree::Apply(function, _) if sign(*function).is_some() => self.shown(tree),
            _ => "the expression".to_owned(),
        }
    }

    /// Its operators, with values in place of everything else.
    fn shown(&self, tree: &Tree) -> String {
        let operator = |tree: &Tree| if let Tree::Apply(function, _) = tree { sign(*function) } else { None };
        if let (Tree::Apply(_, parts), Some(sign)) = (tree, operator(tree)) {
            let part = |part: &Tree| match operator(part) {
                Some(_) => format!("({})", self.shown(part)),
                None => self.shown(part),
            };
            return parts.iter().map(part).collect::<Vec<_>>().join(&format!(" {sign} "));
        }
        match self.value(tree) {
            Value::String(text) => format!("'{text}'"),
            value => to_json(Scalar::Int, &value).to_string().replace('"', ""),
        }
    }

    /// A part that overflows is one that the whole did not need.
    fn value(&self, tree: &Tree) -> Value {
        compute::evaluate(tree, self.document).unwrap_or(Value::Null)
    }
}

fn sign(function: Function) -> Option<&'static str> {
    Some(match function {
        Function::Add => "+",
        Function::Subtract => "-",
        Function::Multiply => "*",
        Function::Divide => "/",
        Function::Equal => "==",
        Function::NotEqual => "!=",
        Function::Less => "<",
        Function::LessOrEqual => "<=",
        Function::Greater => ">",
        Function::GreaterOrEqual => ">=",
        Function::And => "and",
        Function::Or => "or",
        _ => return None,
    })
}
