//! An operation reads no more than it needs, and no more than its limits allow.

use crate::access::fixture::leaves;
use crate::fixtures::server::{Server, run};
use serde_json::{Value, json};
use vivarium_schema::plan::Limits;

const SCHEMA: &str = "type Row @collection { id: ID! number: Int! @unique kind: Int! @index text: String! }";
const ROWS: usize = 2_000;
const KINDS: usize = 2;

async fn open(limits: Limits) -> Server {
    let server = Server::with(SCHEMA, limits).await;
    let create = "mutation($rows: [RowCreate!]!) { createRows(data: $rows) { affectedCount } }";
    for rows in (0..ROWS).collect::<Vec<_>>().chunks(1_000) {
        // Neither the kinds nor the ids come in the order of the numbers.
        let row = |at: &usize| {
            let number = at * 7 % ROWS;
            json!({ "number": number, "kind": number % KINDS, "text": "x".repeat(100) })
        };
        server.data(create, json!({ "rows": rows.iter().map(row).collect::<Vec<_>>() })).await;
    }
    server
}

fn numbers(list: &Value) -> Vec<usize> {
    let number = |node: &Value| usize::try_from(node["number"].as_u64().unwrap()).unwrap();
    list["nodes"].as_array().unwrap().iter().map(number).collect()
}

#[test]
fn offsets_and_counts_read_only_index_entries() {
    run(async {
        // Reading every record with its document would exceed this limit.
        let server =
            open(Limits { rows_read_max: 2 * ROWS as u64 + 50, speculative_rows_max: 0, ..Limits::default() }).await;
        let query = "query($offset: Int!) { rows(first: 10, offset: $offset, orderBy: { number: DESC }) \
            { totalCount nodes { number } } }";
        let plan = server.explain(query, json!({ "offset": 900_000 })).await;
        assert!(plan.contains("index number") && !plan.contains("warning"), "{plan}");
        let rows = &server.data(query, json!({ "offset": 1_900 })).await["rows"];
        assert_eq!(rows["totalCount"], ROWS);
        assert_eq!(numbers(rows), (90..100).rev().collect::<Vec<_>>());
    });
}

#[test]
fn a_page_of_some_records_in_another_order_reads_no_other_documents() {
    run(async {
        let of_kind = ROWS / KINDS;
        // The entries of the kind, those of the order that lead to a page, and the page.
        let server =
            open(Limits { rows_read_max: of_kind as u64 + 500, speculative_rows_max: 0, ..Limits::default() }).await;
        let expected: Vec<usize> = (0..ROWS).filter(|number| number % KINDS == 1).collect();
        let query = "query($first: Int, $last: Int, $offset: Int, $after: String, $before: String) {
            rows(where: { kind: { eq: 1 } }, orderBy: { number: ASC }, first: $first, last: $last, offset: $offset,
                after: $after, before: $before) {
                totalCount nodes { number } pageInfo { hasNextPage hasPreviousPage startCursor endCursor } } }";
        let first = &server.data(query, json!({ "first": 10 })).await["rows"];
        assert_eq!((numbers(first), &first["totalCount"]), (expected[..10].to_vec(), &json!(of_kind)));
        assert_eq!(first["pageInfo"]["hasPreviousPage"], false);
        assert_eq!(first["pageInfo"]["hasNextPage"], true);
        let after = &first["pageInfo"]["endCursor"];
        let second = &server.data(query, json!({ "first": 10, "offset": 3, "after": after })).await["rows"];
        assert_eq!(numbers(second), expected[13..23]);
        assert_eq!(second["pageInfo"]["hasPreviousPage"], true);
        let before = &second["pageInfo"]["startCursor"];
        let back = &server.data(query, json!({ "last": 5, "before": before })).await["rows"];
        assert_eq!(numbers(back), expected[8..13]);
        let last = &server.data(query, json!({ "last": 4 })).await["rows"];
        assert_eq!(numbers(last), expected[of_kind - 4..]);
        assert_eq!(last["pageInfo"]["hasNextPage"], false);
    });
}

#[test]
fn an_operation_that_reads_too_much_is_refused_with_the_limit_named() {
    run(async {
        let server = open(Limits { rows_read_max: 1_500, ..Limits::default() }).await;
        let error = server.error("{ rows(where: { text: { contains: \"y\" } }) { nodes { id } } }", json!({})).await;
        assert_eq!(
            (&error["extensions"]["code"], &error["extensions"]["limit"]),
            (&json!("QUERY_TOO_COMPLEX"), &json!(1_500))
        );
        assert!(error["message"].as_str().unwrap().contains("limits.rows_read_max"), "{error}");
        let delete = "mutation { deleteRows(where: { text: { contains: \"y\" } }) { affectedCount } }";
        assert_eq!(server.error(delete, json!({})).await["extensions"]["code"], "QUERY_TOO_COMPLEX");
        server.data("{ row(by: { number: 7 }) { id } }", json!({})).await;
    });
}

/// Most posts have the same `kind`, and all but the newest belong to the first organisation.
async fn open_posts(limits: Limits) -> Server {
    let schema = "type Org @collection { id: ID! n: Int! @unique }
        type Team @collection { id: ID! n: Int! @unique org: Org! }
        type Post @collection { id: ID! at: Int! @index rank: Int! kind: Int! @index team: Team! }";
    let server = Server::with(schema, Limits { gather_max: 1_500, ..limits }).await;
    let teams =
        "mutation { createTeams(data: [{ n: 0 org: { create: { n: 0 } } } { n: 1 org: { create: { n: 1 } } }]) {
        affectedCount } }";
    server.data(teams, json!({})).await;
    let post = |at| json!({ "at": at, "rank": at, "kind": at / 1_800, "team": { "connect": { "n": at / 1_700 } } });
    let create = "mutation($posts: [PostCreate!]!) { createPosts(data: $posts) { affectedCount } }";
    for posts in Vec::from_iter((0..ROWS).map(post)).chunks(100) {
        server.data(create, json!({ "posts": posts })).await;
    }
    server
}

#[test]
fn an_abandoned_access_path_counts_against_its_own_limit() {
    let of_first = "where: { team: { org: { n: { eq: 0 } } } } orderBy: { at: DESC }";
    for (rows_read_max, arguments, at) in
        [(2_500, "orderBy: [{ kind: ASC } { rank: DESC }]", 1_799), (2_500, of_first, 1_699), (1_200, of_first, 1_699)]
    {
        let query = format!("{{ posts({arguments} first: 1) {{ nodes {{ at }} }} }}");
        run(async {
            let server = open_posts(Limits { rows_read_max, ..Limits::default() }).await;
            assert_eq!(server.data(&query, json!({})).await["posts"]["nodes"], json!([{ "at": at }]));
            let server = open_posts(Limits { rows_read_max, speculative_rows_max: 100, ..Limits::default() }).await;
            assert_eq!(server.error(&query, json!({})).await["extensions"]["code"], "QUERY_TOO_COMPLEX");
        });
    }
}

#[test]
fn an_operation_that_holds_too_much_is_refused_with_the_limit_named() {
    run(async {
        let server = open(Limits { memory_bytes_max: 100_000, ..Limits::default() }).await;
        for query in [
            "{ rows(first: 900) { nodes { number } } }",
            "{ a: rows(first: 300) { nodes { number } } b: rows(first: 300) { nodes { id } } c: rows(first: 300) { nodes { id } } }",
            "{ rows(first: 1, offset: 900, orderBy: { text: ASC }) { nodes { number } } }",
        ] {
            let error = server.error(query, json!({})).await;
            assert_eq!(error["extensions"]["code"], "QUERY_TOO_COMPLEX", "{query}: {error}");
            assert!(error["message"].as_str().unwrap().contains("limits.memory_bytes_max"), "{error}");
        }
        // Skipped records do not count towards the limit.
        server
            .data("{ rows(first: 10, offset: 1500, orderBy: { number: ASC }) { nodes { number } } }", json!({}))
            .await;
    });
}

#[test]
fn an_existing_index_is_not_suggested() {
    run(async {
        let server = open(Limits::default()).await;
        for order in ["{ number: ASC }", "{ kind: DESC }"] {
            let query =
                format!("{{ rows(first: 1000, offset: 1000000, orderBy: {order}) {{ totalCount nodes {{ id }} }} }}");
            let answer = server.ask(&query, json!({})).await;
            assert!(answer["extensions"]["warnings"].is_null(), "{answer}");
        }
    });
}

#[test]
fn a_page_or_a_count_is_not_refused_for_the_size_of_records_that_it_passes() {
    run(async {
        let schema = r#"type Shelf @collection(plural: "shelves") { id: ID! n: Int! @unique
                docs: [Doc!]! @relation(inverse: "shelf") }
            type Doc @collection { id: ID! n: Int! @unique team: Int! @index rank: Int! body: String!
                shelf: Shelf! @relation(inverse: "docs") notes: [Note!]! @relation(inverse: "doc") }
            type Note @collection { id: ID! n: Int! doc: Doc! @relation(inverse: "notes") }"#;
        // Without columns, every filter reads the records.
        let server = Server::with_cache(schema, Limits { memory_bytes_max: 3 << 20, ..Limits::default() }, 0).await;
        server.data("mutation { createShelf(data: { n: 0 }) { shelf { n } } }", json!({})).await;
        let body = "x".repeat(70_000);
        let doc = |n| {
            json!({ "n": n, "team": 1, "rank": n, "body": body, "shelf": { "connect": { "n": 0 } },
                "notes": { "create": [{ "n": n }] } })
        };
        let create = "mutation($docs: [DocCreate!]!) { createDocs(data: $docs) { affectedCount } }";
        for first in (0..100).step_by(5) {
            server.data(create, json!({ "docs": Vec::from_iter((first..first + 5).map(doc)) })).await;
        }
        for (query, expected) in [
            ("docs(first: 2, where: { team: { eq: 1 } }, orderBy: { rank: DESC }) { nodes { n } }", "99 98"),
            ("docs(first: 2, offset: 70, orderBy: { rank: ASC }) { nodes { n } }", "70 71"),
            ("docs(first: 40, where: { rank: { in: [3, 70, 99] } }, orderBy: { n: DESC }) { nodes { n } }", "99 70 3"),
            ("docs(first: 100, where: { team: { eq: 1 }, rank: { gte: 1 } }) { totalCount }", "99"),
            ("docs(where: { team: { eq: 1 }, rank: { gte: 98 } }) { aggregate { rank { sum } } }", "197"),
            ("shelf(by: { n: 0 }) { docs(first: 2, orderBy: { rank: DESC }) { nodes { n } } }", "99 98"),
            ("shelf(by: { n: 0 }) { docs { aggregate { rank { sum } } } }", "4950"),
            ("notes(first: 2, orderBy: { doc: { rank: DESC } }) { nodes { n } }", "99 98"),
            ("shelves(where: { docs: { every: { rank: { gte: 0 } } } }) { totalCount }", "1"),
            ("shelves(where: { docs: { some: { team: { eq: 1 }, rank: { gte: 1 } } } }) { totalCount }", "1"),
        ] {
            assert_eq!(leaves(&server.data(&format!("{{ {query} }}"), json!({})).await).join(" "), expected, "{query}");
        }
    });
}
