//! Filter types for scalars, enums and lists of them.

use super::definition::{Definition, Form, Member};
use crate::catalog::{EnumType, Scalar};
use crate::scalar::Operators;

/// The filters of all scalars and of lists of them, except positions.
pub(super) fn definitions() -> Vec<Definition> {
    let mut filters = Vec::new();
    for scalar in Scalar::ALL {
        if scalar.filtered_as() == scalar && !scalar.is_spatial() {
            let (mut single, mut list) = (single(scalar), list(scalar.name()));
            if scalar == Scalar::Json {
                single.push(Member::new("text", single_type(Scalar::String)).described("False for other JSON types."));
            } else {
                list.push(Member::new("some", single_type(scalar)));
            }
            filters.push(Definition::new(Form::Input, single_type(scalar), single));
            filters.push(Definition::new(Form::Input, list_type(scalar), list));
        }
    }
    filters
}

/// The names of the operators that filter a scalar, without the `text` of JSON. An enum has those of `ID`.
pub fn operators(scalar: Scalar) -> Vec<String> {
    single(scalar).into_iter().map(|member| member.name).collect()
}

/// The names of the operators that filter a list of scalars or enums, without `some`.
pub fn list_operators() -> Vec<String> {
    list("").into_iter().map(|member| member.name).collect()
}

pub(super) fn single(scalar: Scalar) -> Vec<Member> {
    let name = scalar.name();
    let mut members = match scalar.info().operators {
        Operators::Equality => equality(name),
        Operators::Binary => [equality(name), vec![length("The number of bytes.")]].concat(),
        Operators::Ordered => [equality(name), comparison(name)].concat(),
        Operators::Text => [equality(name), comparison(name), patterns()].concat(),
        Operators::Json => json(),
        Operators::Place => vec![Member::new("near", "GeoNear"), Member::new("within", "GeoShape")],
        Operators::Presence => Vec::new(),
        Operators::SameAs(other) => return single(other),
    };
    members.push(is_null());
    members
}

/// `StringFilter`: the filter type for a field of this scalar.
pub(super) fn single_type(scalar: Scalar) -> String {
    format!("{}Filter", scalar.filtered_as().name())
}

/// `StringListFilter`: the filter type for a list of this scalar.
pub(super) fn list_type(scalar: Scalar) -> String {
    format!("{}ListFilter", scalar.filtered_as().name())
}

/// The filters of an enum and of a list of it.
pub(super) fn of_enum(each: &EnumType) -> [Definition; 2] {
    let mut members = equality(&each.name);
    members.push(is_null());
    let mut list = list(&each.name);
    list.push(Member::new("some", each.filter_type()));
    [
        Definition::new(Form::Input, each.filter_type(), members).by(&each.name),
        Definition::new(Form::Input, each.list_filter_type(), list).by(&each.name),
    ]
}

pub(super) fn is_null() -> Member {
    Member::new("isNull", "Boolean")
}

fn equality(of: &str) -> Vec<Member> {
    let many = format!("[{of}!]");
    vec![Member::new("eq", of), Member::new("ne", of), Member::new("in", &many), Member::new("notIn", &many)]
}

fn comparison(of: &str) -> Vec<Member> {
    ["gt", "gte", "lt", "lte"].map(|name| Member::new(name, of)).to_vec()
}

fn length(description: &str) -> Member {
    Member::new("length", "IntFilter").described(description)
}

fn patterns() -> Vec<Member> {
    let mut members = ["contains", "startsWith", "endsWith", "regex"].map(|name| Member::new(name, "String")).to_vec();
    members.push(length("The number of Unicode code points."));
    members.push(Member::new("ignoreCase", "Boolean").or("false"));
    members
}

fn json() -> Vec<Member> {
    let mut members = vec![Member::new("path", "[String!]").described("The keys that lead to what is compared.")];
    members.extend(["eq", "ne", "contains"].map(|name| Member::new(name, "JSON")));
    members.push(Member::new("hasKey", "String"));
    members.extend(comparison("JSON"));
    members
}

pub(super) fn list(of: &str) -> Vec<Member> {
    let many = format!("[{of}!]");
    vec![
        Member::new("has", of),
        Member::new("hasAny", &many),
        Member::new("hasAll", &many),
        Member::new("containedIn", &many),
        Member::new("isEmpty", "Boolean"),
        Member::new("length", "IntFilter"),
        is_null(),
    ]
}

/// Other crates and languages repeat the names of the operators as text, where no compiler misses a new one.
#[cfg(test)]
mod tests {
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
        let source = include_str!("../../../../sql/src/tables/condition.rs");
        // A check with an operator of lists, JSON or places is not printed as SQL.
        let omitted = "has hasAny hasAll containedIn isEmpty path hasKey near within";
        assert_has_operators("sql/src/tables/condition.rs", omitted, |name| source.contains(&format!("\"{name}\"")));
    }

    #[test]
    fn the_python_client_has_a_keyword_for_each_operator() {
        let source = include_str!("../../../../clients/python/src/vivarium_db/_filters.py");
        // A keyword names the length, and the path into a JSON value, as it names a field: `name__length__lte`.
        let omitted = "length path";
        assert_has_operators("_filters.py", omitted, |name| source.contains(&format!("\"{}\"", snake_case(name))));
    }

    #[test]
    fn the_playground_translates_each_operator_to_sql() {
        let source = include_str!("../../../../playground/src/pages/app/condition.ts");
        // `notIn` is the other branch of `in`, and `ignoreCase` is a variable. The rest have no exact form in SQL.
        let omitted = "notIn ignoreCase regex path hasKey near within";
        assert_has_operators("app/condition.ts", omitted, |name| {
            let spellings = [format!("'{name}'"), format!(" {name}: '"), format!(" {name}: [")];
            spellings.iter().any(|spelling| source.contains(spelling.as_str()))
        });
    }

    #[test]
    fn the_playground_offers_each_operator_with_a_plain_operand_in_its_table() {
        let source = include_str!("../../../../playground/src/pages/data/conditions.ts");
        // The table sets `ignoreCase` by itself, and offers only conditions that need no syntax.
        let omitted = format!("{WITHOUT_PLAIN_OPERAND} ignoreCase regex");
        assert_has_operators("data/conditions.ts", &omitted, |name| source.contains(&format!("name: '{name}'")));
    }

    #[test]
    fn the_playground_offers_each_operator_with_a_plain_operand_in_its_query_builder() {
        let source = include_str!("../../../../playground/src/pages/query/Arguments.tsx");
        // The builder leaves the rarer operators to the editor beside it.
        let omitted = format!("{WITHOUT_PLAIN_OPERAND} ignoreCase regex hasKey isEmpty");
        assert_has_operators("query/Arguments.tsx", &omitted, |name| source.contains(&format!("\n  {name}: '")));
    }
}
