//! The computed fields of `Item`, each as a Rust function: the model has no expression evaluator.

use crate::schema::Object;
use crate::value::{Document, Value, field};
use vivarium_oracle::scalar::{self, Comparable};

/// Sets the computed fields of a record.
pub fn compute(object: &Object, record: &mut Document) {
    if object.name != "Item" {
        return;
    }
    let values = [
        ("summary", summary(record)),
        ("shout", shout(record)),
        ("total", total(record)),
        ("costs", costs(record)),
        ("known", known(record)),
        ("level", level(record)),
        ("best", best(record)),
    ];
    record.extend(values.map(|(name, value)| (name.to_owned(), value)));
}

fn text(value: &Value) -> Option<&str> {
    match value {
        Value::Scalar(scalar) => match &scalar.comparable {
            Comparable::Text(text) => Some(text),
            other => panic!("{other:?} is no text"),
        },
        _ => None,
    }
}

fn integer(value: &Value) -> Option<i64> {
    match value {
        Value::Scalar(scalar) => match scalar.comparable {
            Comparable::Int(number) => Some(number),
            ref other => panic!("{other:?} is no whole number"),
        },
        _ => None,
    }
}

fn inside<'v>(value: &'v Value, name: &str) -> &'v Value {
    match value {
        Value::Object(fields) => field(fields, name),
        _ => &Value::Null,
    }
}

fn items(value: &Value) -> &[Value] {
    match value {
        Value::List(items) => items,
        _ => &[],
    }
}

fn boolean(value: bool) -> Value {
    Value::scalar(scalar::boolean(value))
}

/// `name + '/' + coalesce(label, '-') + '#' + count`
fn summary(record: &Document) -> Value {
    let name = text(field(record, "name")).unwrap();
    let label = text(field(record, "label")).unwrap_or("-");
    Value::scalar(scalar::text(&format!("{name}/{label}#{}", integer(field(record, "count")).unwrap())))
}

/// `upper(trim(code))`
fn shout(record: &Document) -> Value {
    text(field(record, "code")).map_or(Value::Null, |code| Value::scalar(scalar::text(&code.trim().to_uppercase())))
}

/// `count * 3 + coalesce(rank, -1) - sum(parts.size)`
fn total(record: &Document) -> Value {
    let mut total = integer(field(record, "count")).unwrap() * 3 + integer(field(record, "rank")).unwrap_or(-1);
    for part in items(field(record, "parts")) {
        total -= integer(inside(part, "size")).unwrap_or(0);
    }
    Value::scalar(scalar::big_int(total))
}

/// `cost * 2 + count(tags)`: with scale 2, like `cost`.
fn costs(record: &Document) -> Value {
    let Value::Scalar(cost) = field(record, "cost") else { panic!("cost is required") };
    let kept = cost.json.as_str().unwrap();
    let hundredths: i64 = kept.replace('.', "").parse().unwrap();
    let sum = hundredths * 2 + 100 * i64::try_from(items(field(record, "tags")).len()).unwrap();
    let sign = if sum < 0 { "-" } else { "" };
    let digits = format!("{sign}{}.{:02}", sum.abs() / 100, sum.abs() % 100);
    Value::scalar(scalar::decimal(&digits))
}

/// `maybe and not flag or rank > 2`
fn known(record: &Document) -> Value {
    let maybe = integer(field(record, "maybe")).map(|maybe| maybe == 1);
    let flag = integer(field(record, "flag")).unwrap() == 1;
    let high = integer(field(record, "rank")).map(|rank| rank > 2);
    let both = match maybe {
        Some(maybe) => Some(maybe && !flag),
        None if flag => Some(false),
        None => None,
    };
    match (both, high) {
        (Some(true), _) | (_, Some(true)) => boolean(true),
        (Some(false), Some(false)) => boolean(false),
        _ => Value::Null,
    }
}

/// `if(place.inside.floor < 1000, place.inside.floor + 1, 0)`
fn level(record: &Document) -> Value {
    let floor = integer(inside(inside(field(record, "place"), "inside"), "floor"));
    Value::scalar(scalar::int(floor.filter(|floor| *floor < 1000).map_or(0, |floor| floor + 1)))
}

/// `max(prices)`: the first of equal maxima, in its stored form.
fn best(record: &Document) -> Value {
    let mut best: Option<&Value> = None;
    for price in items(field(record, "prices")) {
        let (Value::Scalar(scalar), before) = (price, best) else { panic!("prices are never null") };
        let greater = match before {
            Some(Value::Scalar(before)) => scalar.comparable.compare(&before.comparable).is_gt(),
            _ => true,
        };
        if greater {
            best = Some(price);
        }
    }
    best.cloned().unwrap_or(Value::Null)
}
