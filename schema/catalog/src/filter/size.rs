//! Estimates of the memory that a copy of a filter takes. Copies share their regexes, shapes, query texts and routes.

use super::{Condition, Filter, Having, JsonTest, ListTest, Operator, Predicate, Relation, Test, TextOperator};
use vivarium_storage::Value;

impl Filter {
    /// The memory of a copy.
    pub fn bytes(&self) -> usize {
        self.root.bytes() + self.relations.iter().map(Relation::bytes).sum::<usize>()
    }
}

impl Relation {
    fn bytes(&self) -> usize {
        size_of::<Relation>()
            + match &self.condition {
                Condition::Matches(filter) | Condition::Quantified(_, filter) => filter.bytes(),
                Condition::Count(test) => of_test(test),
                Condition::Aggregate(measures, having) => size_of_val(measures.as_slice()) + of_having(having),
                Condition::Value(_, test) => test.bytes(),
                Condition::Exists(_) => 0,
            }
    }
}

impl Predicate {
    fn bytes(&self) -> usize {
        size_of::<Predicate>()
            + match self {
                Predicate::All(parts) | Predicate::Any(parts) => parts.iter().map(Predicate::bytes).sum(),
                Predicate::Not(predicate)
                | Predicate::Embedded { predicate, .. }
                | Predicate::Elements { predicate, .. } => predicate.bytes(),
                Predicate::Id { ids, .. } => size_of_val(ids.as_slice()),
                Predicate::Value { test, .. }
                | Predicate::List { test: ListTest::Length(test) | ListTest::Some(test), .. } => of_test(test),
                Predicate::List {
                    test: ListTest::HasAll(values) | ListTest::HasAny(values) | ListTest::ContainedIn(values),
                    ..
                } => values.iter().map(of_value).sum(),
                Predicate::Json { path, test, .. } => {
                    path.iter().map(|step| size_of::<String>() + step.len()).sum::<usize>() + of_json_test(test)
                }
                Predicate::List { .. } | Predicate::Words { .. } | Predicate::Absent(_) | Predicate::Related(_) => 0,
            }
    }
}

fn of_having(having: &Having) -> usize {
    size_of::<Having>()
        + match having {
            Having::All(parts) | Having::Any(parts) => parts.iter().map(of_having).sum(),
            Having::Not(part) => of_having(part),
            Having::Count(test) | Having::Aggregation { test, .. } => of_test(test),
        }
}

fn of_json_test(test: &JsonTest) -> usize {
    match test {
        JsonTest::Equal(value) | JsonTest::NotEqual(value) | JsonTest::Contains(value) => of_value(value),
        JsonTest::HasKey(key) => key.len(),
        JsonTest::Compare(test) | JsonTest::Text(test) => of_test(test),
        JsonTest::IsNull(_) => 0,
    }
}

fn of_test(test: &Test) -> usize {
    let of_operand = |operator: &Operator| match operator {
        Operator::Equal(value)
        | Operator::NotEqual(value)
        | Operator::Less(value)
        | Operator::LessOrEqual(value)
        | Operator::Greater(value)
        | Operator::GreaterOrEqual(value) => of_value(value),
        Operator::In(values) | Operator::NotIn(values) => values.iter().map(of_value).sum(),
        Operator::Text(
            TextOperator::Contains(text) | TextOperator::StartsWith(text) | TextOperator::EndsWith(text),
        ) => text.len(),
        Operator::Text(TextOperator::Length(test)) => of_test(test),
        Operator::Near(ball) => ball.heap_bytes(),
        Operator::Text(TextOperator::Matches(_)) | Operator::IsNull(_) | Operator::Within(_) => 0,
    };
    size_of_val(test.operators.as_slice()) + test.operators.iter().map(of_operand).sum::<usize>()
}

fn of_value(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::List(elements) => elements.iter().map(of_value).sum(),
            Value::Map(members) => members.iter().map(|(name, value)| name.len() + of_value(value)).sum(),
            _ => 0,
        }
}
