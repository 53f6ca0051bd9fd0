//! A short document that expands to much is answered or refused within its limit, and leaves little behind.

use crate::peak::{held_bytes, peak_during, run_alone};
use crate::server::{Server, json, request};
use serde_json::{Value, json};
use vivarium_schema::Code;
use vivarium_schema::plan::Limits;

const MIB: usize = 1 << 20;
const LIMIT_BYTES: usize = 4 * MIB;
const BOUND_BYTES: usize = 3 * LIMIT_BYTES;
/// An eighth of the node's budget.
const PLAN_BYTES_MAX: usize = 4 * MIB;
const SCHEMA: &str = r#"type Folder @collection {
  id: ID! name: String size: Int parent: Folder @relation(inverse: "children")
  children: [Folder!]! @relation(inverse: "parent") product: Int @computed(expr: "size * parent.size") }"#;

async fn open() -> Server {
    let limits = Limits {
        memory_bytes_max: LIMIT_BYTES,
        answer_bytes_max: LIMIT_BYTES / 2,
        node_memory_bytes_max: 8 * PLAN_BYTES_MAX,
        ..Limits::default()
    };
    let server = Server::with(SCHEMA, limits).await;
    let create = "mutation($name: String, $children: [FolderCreateWithoutParent!]) {
        createFolder(data: { name: $name, size: 2000000000, children: { create: $children } }) { __typename } }";
    server.data(create, json!({ "name": "x".repeat(100_000), "children": vec![json!({ "size": 2 }); 500] })).await;
    server
}

fn repeated(count: usize, one: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(one)).join(" ")
}

fn aliases(count: usize, field: &str) -> String {
    repeated(count, |at| format!("a{at}: {field}"))
}

/// A document whose plan has `leaf` 4 to the power of `levels` times.
fn tree(name: &str, levels: usize, leaf: &str) -> String {
    let level =
        |at: usize| format!("fragment F{at} on Folder {{ {} }}", aliases(4, &format!("parent {{ ...F{} }}", at + 1)));
    let fragments = repeated(levels, level);
    format!(
        "query {name} {{ folders(first: 1) {{ nodes {{ ...F0 }} }} }} {fragments} fragment F{levels} on Folder {{ {leaf} }}"
    )
}

/// Each path through `a` and `b` merges another set of fragments, so there are 2 to the power of `levels` sets.
fn merged_sets(levels: usize) -> String {
    let fragment = |level: usize, state: usize| {
        let next = |state: usize| format!("...S{}_{state}", level + 1);
        let body = match state {
            _ if level == levels => "name".to_owned(),
            0 => format!("a: parent {{ {} {} }} b: parent {{ {} }}", next(0), next(1), next(0)),
            _ => format!("a: parent {{ {0} }} b: parent {{ {0} }}", next(state + 1)),
        };
        format!("fragment S{level}_{state} on Folder {{ {body} }}")
    };
    let fragments = repeated(levels + 1, |level| repeated(level + 1, |state| fragment(level, state)));
    format!("{{ folders {{ nodes {{ ...S0_0 }} }} }} {fragments}")
}

fn operations(count: usize, fragment: &str) -> String {
    format!("{} fragment F on Query {{ {fragment} }}", repeated(count, |at| format!("query q{at} {{ ...F }}")))
}

/// The response to the first operation of a document, if it stays within the bound.
async fn bounded(server: &Server, query: &str) -> Value {
    let mut request = request(query, json!({}));
    request.operation_name = query.starts_with("query q0").then(|| "q0".to_owned());
    let (response, peak_bytes) = peak_during(server.send(request)).await;
    assert!(peak_bytes <= BOUND_BYTES, "{peak_bytes} bytes for {query:.200}");
    json(&response)
}

async fn assert_too_complex(server: &Server, query: &str, limit: &str) {
    let error = &bounded(server, query).await["errors"][0];
    assert_eq!(error["extensions"]["code"], "QUERY_TOO_COMPLEX", "{query:.200}\n{:.300}", error.to_string());
    assert!(error["message"].as_str().unwrap().contains(limit), "{query:.200}\n{error}");
}

#[test]
fn a_plan_counts_against_the_limit_of_its_operation() {
    run_alone(async {
        let server = open().await;
        assert_eq!(bounded(&server, &tree("Short", 6, "name")).await["errors"], Value::Null);
        let long = tree("Long", 6, &format!("{}: name", "a".repeat(5_000)));
        assert_too_complex(&server, &long, "limits.memory_bytes_max").await;
    });
}

#[test]
fn cached_plans_stay_within_their_limit_and_are_weighed_truly() {
    run_alone(async {
        let server = open().await;
        let before = held_bytes();
        let planned_before = server.database.plan_bytes();
        let mut most_bytes = 0;
        for number in 0..60 {
            let query = tree(&format!("Q{number}"), 3, "name children(first: 1) { totalCount }");
            for is_known in [false, true] {
                assert_eq!(server.send(request(&query, json!({}))).await.timing.unwrap().known, is_known);
            }
            let held = held_bytes().saturating_sub(before) + planned_before;
            let counted = server.database.plan_bytes();
            assert!(counted <= PLAN_BYTES_MAX && held.abs_diff(counted) < MIB / 2, "{counted} counted, {held} held");
            most_bytes = most_bytes.max(counted);
        }
        assert!(most_bytes > PLAN_BYTES_MAX * 3 / 4, "the cache has held only {most_bytes} bytes");
    });
}

#[test]
fn every_kind_of_field_counts_towards_the_size_of_the_response() {
    run_alone(async {
        let server = open().await;
        let order = "{ name: ASC } ".repeat(4);
        let named = format!("folders(first: 1, where: {{ size: {{ gt: 2 }} }}, orderBy: [{order}])");
        for query in [
            format!("{{ __schema {{ types {{ fields {{ {}: name }} }} }} }}", "a".repeat(100_000)),
            format!(
                "{{ {} }} fragment S on __Schema {{ {} }} fragment T on __Type {{ {} }}",
                aliases(10, "__schema { ...S }"),
                aliases(10, "types { ...T }"),
                aliases(10, "fields { name description }")
            ),
            format!("{{ {} }} fragment S on _Service {{ {} }}", aliases(15, "_service { ...S }"), aliases(15, "sdl")),
            format!("{{ {named} {{ edges {{ {} }} }} }}", aliases(30, "cursor")),
            format!("{{ {named} {{ pageInfo {{ {} }} }} }}", aliases(30, "endCursor")),
        ] {
            assert_too_complex(&server, &query, "limits.answer_bytes_max").await;
        }
    });
}

#[test]
fn a_chain_of_fragments_cannot_overflow_the_stack() {
    run_alone(async {
        let server = open().await;
        let chain = |count: usize, end: &str| {
            let opened = "...{".repeat(115);
            let closed = "}".repeat(115);
            let links = repeated(count, |at| format!("fragment F{at} on Query{{{opened}...F{}{closed}}}", at + 1));
            format!("{links} fragment F{count} on Query {{ {end} }}")
        };
        let shallow = format!("{{ ...F0 }} {}", chain(2, "__typename"));
        assert_eq!(bounded(&server, &shallow).await["data"]["__typename"], "Query");

        // In this order, a walk that visits each fragment once stays shallow.
        let backwards = repeated(36, |at| format!("...F{}", 35 - at));
        for root in ["...F0", backwards.as_str()] {
            let deep = format!("{{ {root} }} {}", chain(36, "__typename"));
            assert_too_complex(&server, &deep, "500 levels of nesting").await;
        }

        let wide = "...{__typename}".repeat(600);
        let cyclic = format!("{{ ...F0 }} {}", chain(1, &format!("{wide} ...F0")));
        assert_eq!(bounded(&server, &cyclic).await["errors"][0]["message"], "`F0` fragment cannot reference itself.");
    });
}

#[test]
fn errors_count_with_their_paths() {
    run_alone(async {
        let server = open().await;
        let few = bounded(&server, "{ folders(first: 1000) { nodes { product } } }").await;
        assert_eq!(few["errors"].as_array().unwrap().len(), 500);
        assert_eq!(few["errors"][499]["path"].as_array().unwrap().len(), 4);

        let many = format!(
            "{{ {} }} fragment F on Folder {{ {} }}",
            aliases(4, "folders(first: 1000) { nodes { ...F } }"),
            aliases(20, "product")
        );
        assert_too_complex(&server, &many, "limits.memory_bytes_max").await;
        let long = format!("{{ {}: folders(first: 1000) {{ nodes {{ product }} }} }}", "a".repeat(100_000));
        assert_too_complex(&server, &long, "limits.answer_bytes_max").await;
    });
}

#[test]
fn missing_required_fields_count_as_errors_before_validation() {
    run_alone(async {
        let fields = repeated(30, |at| format!("f{at}: Int!"));
        let limits = Limits { memory_bytes_max: LIMIT_BYTES, ..Limits::default() };
        let server = Server::with(&format!("type Form @collection {{ id: ID! {fields} }}"), limits).await;
        let create = |data: &str| format!("createForms(data: {data}) {{ affectedCount }}");

        let few = format!("mutation {{ ...F }} fragment F on Mutation {{ {} }}", create("[{} {}]"));
        assert_eq!(bounded(&server, &few).await["errors"][0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED");

        let empty = format!("[{}]", "{}".repeat(3_000));
        for many in [
            format!("mutation {{ {} }}", create(&empty)),
            format!("mutation {{ {} }}", create(&format!("[{}]", "{}".repeat(1_000)))),
            format!("mutation($data: [FormCreate!]! = {empty}) {{ {} }}", create("$data")),
        ] {
            assert_too_complex(&server, &many, "limits.memory_bytes_max").await;
        }
    });
}

#[test]
fn the_errors_of_an_input_do_not_multiply_a_long_name() {
    run_alone(async {
        let server = open().await;
        let long = "a".repeat(200_000);
        let wrong = Value::from(vec![true; 50]);
        let names = Vec::from_iter((0..500).map(|at| format!("v{at}")));
        let many = format!(
            "query({}) {{ folders(where: {{ or: [{}] }}) {{ totalCount }} }}",
            repeated(names.len(), |at| format!("$v{at}:[Int!]")),
            repeated(names.len(), |at| format!("{{size:{{in:$v{at}}}}}"))
        );
        let create =
            format!("mutation($d: [FolderCreate!]!) {{ {long}: createFolders(data: $d) {{ affectedCount }} }}");
        let unknown = vec![json!({ "parent": { "connect": { "id": "none" } } }); 50];
        for (query, variables, code) in [
            (
                format!("query(${long}: [ID!]!) {{ nodes(ids: ${long}) {{ id }} }}"),
                json!({ &long: wrong }),
                Code::BadUserInput,
            ),
            (many, names.into_iter().map(|name| (name, wrong.clone())).collect(), Code::BadUserInput),
            (create, json!({ "d": unknown }), Code::NotFound),
        ] {
            let (response, peak_bytes) = peak_during(server.send(request(&query, variables))).await;
            assert_eq!(response.errors.first(), Some(&code), "{query:.50}");
            assert!(peak_bytes <= BOUND_BYTES, "{peak_bytes} bytes for {query:.50}");
        }
    });
}

#[test]
fn validation_is_bounded_by_what_a_document_expands_to() {
    run_alone(async {
        let server = open().await;
        let among = |values: &str| format!("folders(where: {{ size: {{ in: [{values}] }} }}) {{ totalCount }}");
        for invalid in [among(&repeated(500, |at| format!("$v{at}"))), among(&"9".repeat(100_000))] {
            let answer = bounded(&server, &operations(300, &invalid)).await;
            assert_eq!(answer["errors"][0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED");
            assert!(answer["errors"].as_array().unwrap().len() <= 20);
        }

        assert_too_complex(&server, &merged_sets(15), "The document expands to").await;
        let conflicts = format!(
            "{{ __type(name: \"{}\") {{ name }} {} }}",
            "x".repeat(100_000),
            "__type(name: \"\") { name } ".repeat(300)
        );
        assert_too_complex(&server, &conflicts, "limits.memory_bytes_max").await;
    });
}

#[test]
fn a_document_that_expands_within_the_limit_on_memory_is_answered() {
    run_alone(async {
        let server = Server::with(SCHEMA, Limits::default()).await;
        // A plan has at most 10,000 fields, but validation also compares those that are skipped.
        let skipped = aliases(15, "folders @skip(if: true) { nodes { ...F } }");
        let fragment = "name ".repeat(4_000);
        let query = format!("{{ folders {{ totalCount }} {skipped} }} fragment F on Folder {{ {fragment} }}");
        assert_eq!(server.data(&query, json!({})).await, json!({ "folders": { "totalCount": 0 } }));
    });
}

#[test]
fn operations_that_are_validated_one_by_one_obey_the_same_rules() {
    run_alone(async {
        let server = open().await;
        let valid = operations(200, "folders { totalCount }");
        assert_eq!(bounded(&server, &valid).await["data"]["folders"]["totalCount"], 501);
        for (mistake, message) in [
            ("fragment Unused on Query { ...F }", "must be used"),
            ("query q7 { ...F }", "defined multiple times"),
            ("{ ...F }", "Anonymous operation"),
            ("query last($v: Int) { ...F }", "Unused variable"),
            ("query last { ...F folders(first: 1) { totalCount } }", "conflicting"),
            ("query last { ...Missing }", "Cannot find fragment"),
            ("query last { ...Cycle } fragment Cycle on Query { ...Cycle }", "cannot reference itself"),
        ] {
            let error = &bounded(&server, &format!("{valid} {mistake}")).await["errors"][0];
            assert!(error["message"].as_str().is_some_and(|text| text.contains(message)), "{mistake}: {error}");
        }
    });
}
