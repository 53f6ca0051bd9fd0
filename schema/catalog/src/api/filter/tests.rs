//! Other crates and languages repeat the names of the operators as text, where no compiler misses a new one.

use super::*;

/// The operators whose operand is a list or an object.
const WITHOUT_PLAIN_OPERAND: &str = "in notIn hasAny hasAll containedIn length path near within";

/// Checks that a file has every operator except those in `omitted`, and none of these.
#[track_caller]
fn assert_has_operators(file: &str, omitted: &str, has: impl Fn(&str) -> bool) {
    let names: Vec<String> = Scalar::ALL.into_iter().flat_map(operators).chain(list_operators()).collect();
    let omitted: Vec<&str> = omitted.split_whitespace().collect();

    for name in &names {
        assert!(has(name) || omitted.contains(&name.as_str()), "{file} lacks the operator {name}");
    }
    for name in omitted {
        assert!(names.iter().any(|known| known == name), "{name} is not an operator");
        assert!(!has(name), "{file} has the operator {name}: remove it from the exceptions");
    }
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

#[test]
fn sql_prints_each_operator_of_a_check() {
    let source = include_str!("../../../../../sql/src/tables/condition.rs");
    // A check with an operator of lists, JSON or places is not printed as SQL.
    let omitted = "has hasAny hasAll containedIn isEmpty path hasKey near within";
    assert_has_operators("sql/src/tables/condition.rs", omitted, |name| source.contains(&format!("\"{name}\"")));
}

#[test]
fn the_python_client_has_a_keyword_for_each_operator() {
    let source = include_str!("../../../../../clients/python/src/vivarium_db/_filters.py");
    // A keyword names the length, and the path into a JSON value, as it names a field: `name__length__lte`.
    let omitted = "length path";
    assert_has_operators("_filters.py", omitted, |name| source.contains(&format!("\"{}\"", snake_case(name))));
}

#[test]
fn the_playground_translates_each_operator_to_sql() {
    let source = include_str!("../../../../../playground/src/pages/app/condition.ts");
    // `notIn` is the other branch of `in`, and `ignoreCase` is a variable. The rest have no exact form in SQL.
    let omitted = "notIn ignoreCase regex path hasKey near within";
    assert_has_operators("app/condition.ts", omitted, |name| {
        let spellings = [format!("'{name}'"), format!(" {name}: '"), format!(" {name}: [")];
        spellings.iter().any(|spelling| source.contains(spelling.as_str()))
    });
}

#[test]
fn the_playground_offers_each_operator_with_a_plain_operand_in_its_table() {
    let source = include_str!("../../../../../playground/src/pages/data/conditions.ts");
    // The table sets `ignoreCase` by itself, and offers only conditions that need no syntax.
    let omitted = format!("{WITHOUT_PLAIN_OPERAND} ignoreCase regex");
    assert_has_operators("data/conditions.ts", &omitted, |name| source.contains(&format!("name: '{name}'")));
}

#[test]
fn the_playground_offers_each_operator_with_a_plain_operand_in_its_query_builder() {
    let source = include_str!("../../../../../playground/src/pages/query/Arguments.tsx");
    // The builder leaves the rarer operators to the editor beside it.
    let omitted = format!("{WITHOUT_PLAIN_OPERAND} ignoreCase regex hasKey isEmpty");
    assert_has_operators("query/Arguments.tsx", &omitted, |name| source.contains(&format!("\n  {name}: '")));
}
