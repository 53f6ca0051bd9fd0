//! Keys, orders and filters as GraphQL input values.

use crate::query::{Key, KeyPart};
use crate::rng::Rng;
use crate::schema::Object;
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::group::Having;
use vivarium_oracle::json::JsonOperator;
use vivarium_oracle::literal::Literal;
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::order::{OrderKey, RANDOM};
use vivarium_oracle::scalar::Scalar;

/// The key of a record, as `by` and `connect` take it.
pub fn key_literal(key: &Key) -> Literal {
    match key {
        Key::Id(id) => Literal::object([("id", Literal::typed("ID!!", Literal::text(id)))]),
        Key::Unique(parts) => {
            let literal = |part: &KeyPart| match part {
                KeyPart::Scalar(scalar, form) => scalar.forms[form % scalar.forms.len()].clone(),
                KeyPart::Reference(id) => Literal::text(id),
            };
            let strict = if parts.len() == 1 { "!!" } else { "!" };
            let value =
                |(_, of, part): &(String, String, KeyPart)| Literal::typed(format!("{of}{strict}"), literal(part));
            let names: Vec<&str> = parts.iter().map(|(name, ..)| name.as_str()).collect();
            let inner = match parts.as_slice() {
                [only] => value(only),
                parts => Literal::Object(parts.iter().map(|part| (part.0.clone(), value(part))).collect()),
            };
            Literal::Object(vec![(names.join("_"), inner)])
        }
    }
}

/// A key of an order.
pub fn order_literal(collection: &str, key: &OrderKey) -> Literal {
    let (path, last) = match key.path.as_slice() {
        [name, seed] if name == RANDOM => (&key.path[..1], Literal::typed("Int!!", Literal::number(seed))),
        path => (path, Literal::typed("SortDirection!!", Literal::Enum(key.direction.name().to_owned()))),
    };
    let nested = path.iter().rev().fold(last, |inner, name| Literal::Object(vec![(name.clone(), inner)]));
    Literal::typed(format!("{collection}Order!"), nested)
}

/// A Having input.
pub fn having_literal(object: &Object, having: &Having) -> Literal {
    let of = format!("{}Having", object.name);
    let each = |parts: &[Having]| {
        let part = |part: &Having| Literal::typed(format!("{of}!"), having_literal(object, part));
        Literal::typed(format!("[{of}!]"), Literal::List(parts.iter().map(part).collect()))
    };
    Literal::object([match having {
        Having::And(parts) => ("and", each(parts)),
        Having::Or(parts) => ("or", each(parts)),
        Having::Not(part) => ("not", Literal::typed(&of, having_literal(object, part))),
        Having::Count(operators) => ("count", scalar_filter("Int", operators, None)),
        Having::Field { field, function, operators } => {
            let operators = scalar_filter(object.field(field).having_type(function), operators, None);
            (field.as_str(), Literal::object([(*function, operators)]))
        }
    }])
}

/// A Where object.
pub fn where_literal(object: &Object, filter: &Where) -> Literal {
    let of = format!("{}Where", object.name);
    let inner = |field: &str, inner: &Where| {
        let target = object.field(field).target();
        Literal::typed(format!("{}Where", target.name), where_literal(target, inner))
    };
    let each = |parts: &[Where]| {
        let part = |part: &Where| Literal::typed(format!("{of}!"), where_literal(object, part));
        Literal::typed(format!("[{of}!]"), Literal::List(parts.iter().map(part).collect()))
    };
    let predicate = |predicate: &Predicate| -> (String, Literal) {
        match predicate {
            Predicate::And(parts) => ("and".to_owned(), each(parts)),
            Predicate::Or(parts) => ("or".to_owned(), each(parts)),
            Predicate::Not(part) => ("not".to_owned(), Literal::typed(&of, where_literal(object, part))),
            Predicate::IsNull(wanted) => ("isNull".to_owned(), boolean(*wanted)),
            Predicate::Id(operators) => ("id".to_owned(), scalar_filter("ID", operators, None)),
            Predicate::Value { field, operators, ignore_case } => {
                (field.clone(), scalar_filter(object.field(field).filtered_as(), operators, *ignore_case))
            }
            Predicate::List { field, operators } => {
                let element = object.field(field).filtered_as();
                let operators = operators.iter().map(|operator| list_operator(element, operator)).collect();
                (field.clone(), Literal::typed(format!("{element}ListFilter"), Literal::Object(operators)))
            }
            Predicate::Json { field, path, operators } => {
                let mut fields: Vec<(String, Literal)> = operators.iter().map(json_operator).collect();
                if !path.is_empty() {
                    let path = path.iter().map(|step| Literal::typed("String!", Literal::text(step))).collect();
                    fields.push(("path".to_owned(), Literal::typed("[String!]", Literal::List(path))));
                }
                (field.clone(), Literal::typed("JSONFilter", Literal::Object(fields)))
            }
            Predicate::Embedded { field, inner: filter } | Predicate::ToOne { field, inner: filter } => {
                (field.clone(), inner(field, filter))
            }
            Predicate::ToMany { field, operators } => {
                let of = format!("{}ListFilter", object.field(field).of);
                let operator = |operator: &Quantifier| match operator {
                    Quantifier::Some(filter) => ("some".to_owned(), inner(field, filter)),
                    Quantifier::Every(filter) => ("every".to_owned(), inner(field, filter)),
                    Quantifier::None(filter) => ("none".to_owned(), inner(field, filter)),
                    Quantifier::Count(operators) => ("count".to_owned(), scalar_filter("Int", operators, None)),
                    Quantifier::IsNull(wanted) => ("isNull".to_owned(), boolean(*wanted)),
                };
                (field.clone(), Literal::typed(of, Literal::Object(operators.iter().map(operator).collect())))
            }
        }
    };
    Literal::Object(filter.predicates.iter().map(predicate).collect())
}

/// Adds conditions that must be ignored, like those that a form sends for its empty fields.
pub fn pad_with_empty_conditions(filter: &mut Literal, rng: &mut Rng) {
    let empty = || Literal::object([]);
    match filter {
        Literal::Typed(_, inner) => pad_with_empty_conditions(inner, rng),
        Literal::List(parts) => {
            parts.iter_mut().for_each(|part| pad_with_empty_conditions(part, rng));
            if rng.percent(50) {
                parts.push(Literal::object([("id", Literal::object([("in", Literal::Null)]))]));
            }
        }
        Literal::Object(fields) => {
            for (_, inner) in fields.iter_mut().filter(|(name, _)| ["and", "or", "not"].contains(&name.as_str())) {
                pad_with_empty_conditions(inner, rng);
            }
            let nested = Literal::List(vec![empty(), Literal::object([("not", empty())])]);
            for (name, value) in
                [("and", Literal::List(Vec::new())), ("and", nested), ("id", empty()), ("or", Literal::Null)]
            {
                if rng.percent(25) && fields.iter().all(|(other, _)| other != name) {
                    fields.push((name.to_owned(), value));
                }
            }
        }
        other => panic!("{other:?} is not a filter"),
    }
}

fn boolean(value: bool) -> Literal {
    Literal::typed("Boolean", Literal::Bool(value))
}

fn operands(operands: &[Scalar], of: &str) -> Literal {
    let item = |operand: &Scalar| Literal::typed(format!("{of}!"), operand.literal());
    Literal::typed(format!("[{of}!]"), Literal::List(operands.iter().map(item).collect()))
}

fn scalar_filter(of: &str, operators: &[Operator], ignore_case: Option<bool>) -> Literal {
    let text = |text: &str| Literal::typed("String", Literal::text(text));
    let operand = |operand: &Scalar| Literal::typed(of, operand.literal());
    let operator = |operator: &Operator| -> (&str, Literal) {
        match operator {
            Operator::Eq(one) => ("eq", operand(one)),
            Operator::Ne(one) => ("ne", operand(one)),
            Operator::In(many) => ("in", operands(many, of)),
            Operator::NotIn(many) => ("notIn", operands(many, of)),
            Operator::Gt(one) => ("gt", operand(one)),
            Operator::Gte(one) => ("gte", operand(one)),
            Operator::Lt(one) => ("lt", operand(one)),
            Operator::Lte(one) => ("lte", operand(one)),
            Operator::Contains(part) => ("contains", text(part)),
            Operator::StartsWith(part) => ("startsWith", text(part)),
            Operator::EndsWith(part) => ("endsWith", text(part)),
            Operator::Regex(pattern) => ("regex", text(pattern)),
            Operator::Length(operators) => ("length", scalar_filter("Int", operators, None)),
            Operator::IsNull(wanted) => ("isNull", boolean(*wanted)),
        }
    };
    let mut fields: Vec<(String, Literal)> =
        operators.iter().map(operator).map(|(name, value)| (name.to_owned(), value)).collect();
    if let Some(ignore_case) = ignore_case {
        fields.push(("ignoreCase".to_owned(), boolean(ignore_case)));
    }
    Literal::typed(format!("{of}Filter"), Literal::Object(fields))
}

fn list_operator(element: &str, operator: &ListOperator) -> (String, Literal) {
    let (name, value) = match operator {
        ListOperator::Has(one) => ("has", Literal::typed(element, one.literal())),
        ListOperator::HasAny(many) => ("hasAny", operands(many, element)),
        ListOperator::HasAll(many) => ("hasAll", operands(many, element)),
        ListOperator::ContainedIn(many) => ("containedIn", operands(many, element)),
        ListOperator::Some(operators) => ("some", scalar_filter(element, operators, None)),
        ListOperator::IsEmpty(wanted) => ("isEmpty", boolean(*wanted)),
        ListOperator::Length(operators) => ("length", scalar_filter("Int", operators, None)),
        ListOperator::IsNull(wanted) => ("isNull", boolean(*wanted)),
    };
    (name.to_owned(), value)
}

fn json_operator(operator: &JsonOperator) -> (String, Literal) {
    let typed = |scalar: &Scalar| Literal::typed("JSON", scalar.forms[0].clone());
    let (name, value) = match operator {
        JsonOperator::Eq(scalar) => ("eq", typed(scalar)),
        JsonOperator::Ne(scalar) => ("ne", typed(scalar)),
        JsonOperator::Contains(scalar) => ("contains", typed(scalar)),
        JsonOperator::HasKey(key) => ("hasKey", Literal::typed("String", Literal::text(key))),
        JsonOperator::Compare(name, scalar) => (*name, typed(scalar)),
        JsonOperator::Text(operators) => ("text", scalar_filter("String", operators, None)),
        JsonOperator::IsNull(wanted) => ("isNull", boolean(*wanted)),
    };
    (name.to_owned(), value)
}
