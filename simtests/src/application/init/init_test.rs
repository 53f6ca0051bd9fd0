//! The generated workload.

use super::generate;
use crate::application::file::{Application, OPERATIONS_MAX, Source};

fn sources(schema: &str) -> [Source; 1] {
    [Source { name: "schema.graphql".to_owned(), text: schema.to_owned() }]
}

#[test]
fn the_workloads_of_the_example_schemas_are_valid() {
    for schema in [
        include_str!("../../../../examples/shop/schema.graphql"),
        include_str!("../../../../examples/teams/schema.graphql"),
        include_str!("../../../../schema/tests/golden/everything.graphql"),
    ] {
        let text = generate(&sources(schema)).unwrap();
        let application = Application::parse(&sources(schema)).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
        assert_eq!(application.sources[1].text, text);
        assert!(application.flows.len() > 4 * application.catalog.collections.len(), "{text}");
    }
}

#[test]
fn a_caller_gets_only_the_operations_that_a_rule_can_allow() {
    let application = Application::parse(&sources(include_str!("../../../../examples/todos/schema.graphql"))).unwrap();
    let names = application.flows.iter().filter_map(|flow| flow.name.strip_suffix("AsUser"));
    assert_eq!(
        names.collect::<Vec<_>>().join(" "),
        "ReadUser ListUsers WatchUsers CreateTodo UpdateTodo ReadTodo DeleteTodo ListTodos WatchTodos \
         ListTodosByOwner ListTodosByOwnerAndCreatedAt"
    );
    assert!(application.flows.iter().all(|flow| !flow.name.ends_with("AsPublic")));
}

#[test]
fn a_large_schema_keeps_the_most_important_operations() {
    let schema: String = (0..40).map(|at| format!("type T{at} @collection {{ id: ID! n: Int! }}\n")).collect();
    let text = generate(&sources(&schema)).unwrap();
    assert_eq!(text.lines().filter(|line| *line == "}").count(), OPERATIONS_MAX);
    assert!(text.contains("mutation CreateT39(") && text.contains("leaves out 80 more operations"), "{text}");
}
