//! The variables of an operation, their `@draw`, and what is known of a flow's values before it runs.

use super::directive::Use;
use super::expression::Expression;
use super::flow::ExportAt;
use super::operation::VARIABLE_MARK;
use super::source::{Error, Source};
use apollo_compiler::ast::{Type, Value as Literal, VariableDefinition};
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::{Node, Schema};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::catalog::Scalar;
use vivarium_schema::{Input, did_you_mean, scalar};
use vivarium_storage::Value;

/// A declared variable.
#[derive(Clone, Debug)]
pub struct Variable {
    /// Without `$`.
    pub name: String,
    /// False if only expressions and later steps read it.
    pub is_sent: bool,
    pub(crate) of: Type,
    pub(crate) default: Option<Json>,
    pub(crate) draw: Option<Draw>,
}

/// `@draw`.
#[derive(Clone, Debug)]
pub(crate) enum Draw {
    /// Never empty.
    Of(Vec<Json>),
    /// Numbers, dates, times or durations of one scalar, the least first.
    Range(Value, Value),
    Unique,
    Computed(Expression),
}

/// The values of a flow at one of its steps.
#[derive(Default)]
pub(super) struct Scope {
    pub(super) known: BTreeMap<String, Known>,
    /// The names that get a value later, each with the words that say where.
    pub(super) later: BTreeMap<String, String>,
}

/// A value of a flow.
#[derive(Clone, Default)]
pub(super) struct Known {
    /// Its type, without list and `!`.
    pub(super) of: String,
    pub(super) is_list: bool,
    pub(super) is_object: bool,
    /// The exports that it is, or is computed from.
    pub(super) exports: BTreeSet<ExportAt>,
}

impl Variable {
    /// Checks a declaration, and adds the variable to the scope. It is not yet marked as sent.
    pub(super) fn compile(
        source: &Source,
        node: &Node<VariableDefinition>,
        api: &Schema,
        scope: &mut Scope,
    ) -> Result<Variable, Error> {
        let (name, of) = (node.name.as_str(), node.ty.inner_named_type().as_str());
        let refuse = |message: String| source.error(node.location(), message);
        if Scalar::named(of).is_none() && !api.is_input_type(&node.ty) {
            let types = api.types.keys().map(|name| name.as_str()).chain(Scalar::ALL.map(Scalar::name));
            return Err(refuse(format!("There is no input type {of}.{}", did_you_mean(of, types))));
        }
        let draw = Use::find(source, &node.directives, "draw");
        let draw = draw.map(|draw| Draw::compile(draw, &node.ty, api, scope)).transpose()?;
        let exports = match (scope.known.get(name), &draw) {
            (Some(known), _) if !fits(&known.of, of, api) => {
                return Err(refuse(format!("${name} has the type {of}, but the flow's value has {}.", known.of)));
            }
            (Some(known), _) => known.exports.clone(),
            (None, Some(Draw::Computed(expression))) => {
                expression.variables().flat_map(|name| &scope.known[name].exports).copied().collect()
            }
            (None, _) => BTreeSet::new(),
        };
        // The value keeps its own type where a variable of a wider one takes it.
        let own = scope.known.get(name).map_or(of, |known| &known.of).to_owned();
        let is_object = api.get_input_object(of).is_some();
        scope.known.insert(name.to_owned(), Known { of: own, is_list: node.ty.is_list(), is_object, exports });
        let default = node.default_value.as_ref().map(|value| template(value));
        Ok(Variable { name: name.to_owned(), is_sent: false, of: Type::clone(&node.ty), default, draw })
    }
}

impl Draw {
    fn compile(draw: Use<'_>, of: &Type, api: &Schema, scope: &Scope) -> Result<Draw, Error> {
        let mut given: Vec<&str> = draw.node.arguments.iter().map(|argument| argument.name.as_str()).collect();
        given.sort_unstable();
        let name = of.inner_named_type().as_str();
        let scalar = Scalar::named(name).filter(|_| !of.is_list());
        let checked = |literal: &Node<Literal>| {
            let value = template(literal);
            check(api, of, &value).map(|()| value).map_err(|message| draw.source.error(literal.location(), message))
        };
        match given[..] {
            ["of"] => match draw.given("of").and_then(|list| list.as_list()).unwrap_or_default() {
                [] => Err(draw.error("of", "The list is empty, so no value can be picked from it.")),
                choices => choices.iter().map(checked).collect::<Result<_, _>>().map(Draw::Of),
            },
            ["max", "min"] => {
                let bound = |argument: &str| -> Result<Value, Error> {
                    let mut value = checked(draw.given(argument).expect("it is given"))?;
                    match scalar.map(|scalar| scalar::coerce(scalar, None, &Input::from_json(&mut value))) {
                        Some(Ok(value)) if scalar != Some(Scalar::Json) && is_ranged(&value) => Ok(value),
                        _ => Err(draw.error(argument, format!("A range is of numbers, dates or times, not of {of}."))),
                    }
                };
                let (min, max) = (bound("min")?, bound("max")?);
                if min.compare(&max).is_gt() {
                    return Err(draw.error("min", "The range is empty: min is greater than max."));
                }
                Ok(Draw::Range(min, max))
            }
            ["unique"] if draw.given("unique").and_then(|value| value.to_bool()) == Some(true) => match scalar {
                None | Some(Scalar::Boolean) => Err(draw.error("unique", format!("{of} has no unique values."))),
                Some(_) => Ok(Draw::Unique),
            },
            ["expr"] => {
                let expression = Expression::compile(draw, "expr", &[], scope)?.expect("it is given");
                let is_text = |to: &str| api.get_enum(to).is_some() || to == "UUID" || is_text(to);
                let fits = match expression.scalar {
                    None => !of.is_non_null(),
                    Some(Scalar::String) => is_text(name),
                    Some(Scalar::BigInt) => fits("Int", name, api),
                    Some(Scalar::Decimal) if name == "Float" => true,
                    Some(other) => other.name() == name,
                };
                if !fits || of.is_list() {
                    let message =
                        format!("The expression is {}, and the variable has the type {of}.", expression.type_words());
                    return Err(draw.error("expr", message));
                }
                Ok(Draw::Computed(expression))
            }
            _ => Err(draw.error("", "@draw takes one of these: of, both min and max, unique: true, or expr.")),
        }
    }
}

/// A literal as JSON, with its variables marked.
pub(super) fn template(literal: &Literal) -> Json {
    let number = |digits: &str| serde_json::from_str(digits).unwrap_or(Json::Null);
    match literal {
        Literal::Null => Json::Null,
        Literal::Enum(name) => name.as_str().into(),
        Literal::Variable(name) => json!({ VARIABLE_MARK: name.as_str() }),
        Literal::String(text) => text.as_str().into(),
        Literal::Float(digits) => number(digits.as_str()),
        Literal::Int(digits) => number(digits.as_str()),
        Literal::Boolean(value) => (*value).into(),
        Literal::List(items) => items.iter().map(|item| template(item)).collect(),
        Literal::Object(members) => members.iter().map(|(name, value)| (name.to_string(), template(value))).collect(),
    }
}

/// Whether the server takes a value for a variable of this type.
fn check(api: &Schema, of: &Type, value: &Json) -> Result<(), String> {
    let name = of.inner_named_type().as_str();
    match (value, api.types.get(name), Scalar::named(name)) {
        (Json::Null, ..) if of.is_non_null() => Err(format!("A value of {of} cannot be null.")),
        (Json::Null, ..) => Ok(()),
        (Json::Object(members), ..) if members.contains_key(VARIABLE_MARK) => {
            Err("A variable cannot stand here: use expr.".to_owned())
        }
        (Json::Array(items), ..) if of.is_list() => items.iter().try_for_each(|item| check(api, of.item_type(), item)),
        (_, _, Some(scalar)) => scalar::coerce(scalar, None, &Input::from_json(&mut value.clone())).map(drop),
        (Json::String(given), Some(ExtendedType::Enum(each)), _) if !each.values.contains_key(given.as_str()) => {
            let meant = did_you_mean(given, each.values.keys().map(|name| name.as_str()));
            Err(format!("{name} has no value {given}.{meant}"))
        }
        (Json::String(_), Some(ExtendedType::Enum(_) | ExtendedType::Scalar(_)), _) => Ok(()),
        (Json::Object(members), Some(ExtendedType::InputObject(input)), _) => {
            if let Some(given) = members.keys().find(|key| !input.fields.contains_key(key.as_str())) {
                let meant = did_you_mean(given, input.fields.keys().map(|name| name.as_str()));
                return Err(format!("{name} has no field {given}.{meant}"));
            }
            input.fields.values().try_for_each(|field| match members.get(field.name.as_str()) {
                None if field.is_required() => Err(format!("{name} needs the field {}.", field.name)),
                member => member.map_or(Ok(()), |member| check(api, &field.ty, member)),
            })
        }
        _ => Err(format!("{value} is not a value of {of}.")),
    }
}

/// Whether the values of one type can be sent as another.
fn fits(from: &str, to: &str, api: &Schema) -> bool {
    let is_string = is_text(from) || api.get_enum(from).is_some() || matches!(from, "UUID" | "CommitVersion");
    from == to
        || to == "JSON"
        || (is_string && is_text(to))
        || matches!((from, to), ("Int", "BigInt" | "Decimal" | "Float") | ("BigInt", "Decimal"))
}

fn is_text(of: &str) -> bool {
    matches!(of, "String" | "ID" | "Email" | "CountryCode")
}

fn is_ranged(value: &Value) -> bool {
    use Value::{Date, DateTime, Decimal, Duration, Float, Int};
    matches!(value, Int(_) | Float(_) | Decimal(_) | Date(_) | DateTime(_) | Duration(_))
}
