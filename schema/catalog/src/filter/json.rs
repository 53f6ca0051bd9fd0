//! JSON filters: a path into the document, and a test of the value there.

use super::comparison::{Operator, Test};
use super::predicate::{CONDITION_STEPS, Truth};
use vivarium_storage::document::MapRef;
use vivarium_storage::meter;
use vivarium_storage::{Value, ValueRef};

/// The placeholder for any list or object in an index over a JSON path. It sorts after all other JSON values.
pub const JSON_CONTAINER: &[u8] = &[];

/// A test on a JSON field.
#[derive(Clone, Debug)]
pub enum JsonTest {
    /// It equals the value.
    Equal(Value),
    /// It differs from the value.
    NotEqual(Value),
    /// Every part of the operand is in the document.
    Contains(Value),
    /// It is an object with this key.
    HasKey(String),
    /// Order, among numbers or among strings.
    Compare(Test),
    /// It is a string that passes the test.
    Text(Test),
    /// It is (not) null.
    IsNull(bool),
}

impl JsonTest {
    pub(super) fn truth(&self, document: ValueRef<'_>, path: &[String]) -> Truth {
        meter::charge(CONDITION_STEPS + document.size());
        let found = walk(document, path);
        if let JsonTest::IsNull(wanted) = self {
            return Truth::of(found.is_null() == *wanted);
        }
        if let (JsonTest::Text(test), ValueRef::String(_) | ValueRef::Null) = (self, found) {
            return test.truth(found);
        }
        if found.is_null() {
            return Truth::Unknown;
        }
        match self {
            JsonTest::Equal(operand) => Truth::of(equal(operand, found)),
            JsonTest::NotEqual(operand) => Truth::of(!equal(operand, found)),
            JsonTest::Contains(operand) => Truth::of(contains(operand, found)),
            JsonTest::HasKey(key) => Truth::of(matches!(found, ValueRef::Map(map) if map.get(key).is_some())),
            JsonTest::Compare(test) if test.operators.iter().all(|operator| have_order(operator, found)) => {
                test.truth(found)
            }
            JsonTest::Compare(_) | JsonTest::Text(_) => Truth::False,
            JsonTest::IsNull(_) => unreachable!("answered above"),
        }
    }
}

/// True for two numbers and for two strings.
fn have_order(operator: &Operator, found: ValueRef<'_>) -> bool {
    let (Operator::Less(operand)
    | Operator::LessOrEqual(operand)
    | Operator::Greater(operand)
    | Operator::GreaterOrEqual(operand)) = operator
    else {
        return false;
    };
    match found {
        ValueRef::Int(_) | ValueRef::Float(_) | ValueRef::Decimal(_) => {
            matches!(operand, Value::Int(_) | Value::Float(_) | Value::Decimal(_))
        }
        ValueRef::String(_) => matches!(operand, Value::String(_)),
        _ => false,
    }
}

/// The value at a path: names select object members, numbers list elements. Null if the path does not exist.
pub fn walk<'a>(document: ValueRef<'a>, path: &[String]) -> ValueRef<'a> {
    let mut value = document;
    for step in path {
        meter::charge(value.size());
        value = match value {
            ValueRef::Map(map) => map.get(step).unwrap_or(ValueRef::Null),
            ValueRef::List(list) => {
                step.parse::<usize>().ok().and_then(|at| list.iter().nth(at)).unwrap_or(ValueRef::Null)
            }
            _ => return ValueRef::Null,
        };
    }
    value
}

/// Equality of JSON: objects are equal whatever the order of their members.
fn equal(operand: &Value, found: ValueRef<'_>) -> bool {
    meter::charge(CONDITION_STEPS + found.size());
    match (operand, found) {
        (Value::Map(members), ValueRef::Map(map)) => {
            map.iter().count() == members.len()
                && members.iter().all(|(key, value)| member(map, key).is_some_and(|found| equal(value, found)))
        }
        (Value::List(elements), ValueRef::List(list)) => {
            elements.len() == list.len()
                && elements.iter().zip(list.iter()).all(|(element, found)| equal(element, found))
        }
        (Value::Map(_) | Value::List(_), _) | (_, ValueRef::Map(_) | ValueRef::List(_)) => false,
        (operand, found) => operand.compare_ref(&found).is_eq(),
    }
}

/// JSON containment: the value contains each member of an object operand, and each element of a list operand.
fn contains(operand: &Value, found: ValueRef<'_>) -> bool {
    meter::charge(CONDITION_STEPS);
    match (operand, found) {
        (Value::Map(members), ValueRef::Map(map)) => {
            members.iter().all(|(key, value)| member(map, key).is_some_and(|found| contains(value, found)))
        }
        (Value::List(elements), ValueRef::List(list)) => {
            elements.iter().all(|element| list.iter().any(|found| contains(element, found)))
        }
        (operand, ValueRef::List(list)) if !matches!(operand, Value::Map(_)) => {
            list.iter().any(|found| equal(operand, found))
        }
        (operand, found) => equal(operand, found),
    }
}

/// A member of an object, which is found by reading those before it.
fn member<'a>(map: MapRef<'a>, key: &str) -> Option<ValueRef<'a>> {
    meter::charge(ValueRef::Map(map).size());
    map.get(key)
}
