//! A write that grows by the product of two sizes is refused while it is built.

use crate::peak::{peak_during, run_alone};
use crate::server::Server;
use serde_json::{Value, json};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::plan::Limits;

/// Each of the refused writes would take more than 200 MB.
const PEAK_BYTES_MAX: usize = 160 << 20;
const SCHEMA: &str = r#"
type Post @collection @index(fields: ["category", "tags"]) { id: ID! no: Int @unique category: String tags: [String!] }
type Page @collection { id: ID! site: String body: String @search(per: "site") }
type Section { no: Int text: String! @default(value: "TEXT") }
type Contract @collection { id: ID! no: Int @unique sections: [Section!] }"#;

fn schema() -> String {
    SCHEMA.replace("TEXT", &"x".repeat(50_000))
}

fn create(collection: &str) -> String {
    format!("mutation($d: {collection}Create!) {{ create{collection}(data: $d) {{ __typename }} }}")
}

async fn assert_refused(server: &Server, operation: &str, data: Value, code: &str, words: &str) {
    let (error, peak) = peak_during(server.error(operation, json!({ "d": data }))).await;
    assert!(error["extensions"]["code"] == code && error["message"].as_str().unwrap().contains(words), "{error}");
    assert!(peak < PEAK_BYTES_MAX, "{operation} took {peak} bytes");
}

#[test]
fn index_entries_stop_at_the_size_of_a_commit() {
    run_alone(async {
        let server = Server::open(&schema()).await;
        let numbers = Vec::from_iter((0..130_000).map(|number| number.to_string()));
        let long = "c".repeat(60_000);
        let fitting = "c".repeat(4_000);
        let words = numbers.join(",");
        for (collection, data, code, words) in [
            ("Post", json!({ "category": long, "tags": numbers[..10_000] }), "BAD_USER_INPUT", "at most 4096 bytes"),
            ("Post", json!({ "category": fitting, "tags": numbers }), "QUERY_TOO_COMPLEX", "Index entries count"),
            ("Page", json!({ "site": fitting, "body": words }), "QUERY_TOO_COMPLEX", "Index entries count"),
        ] {
            assert_refused(&server, &create(collection), data, code, words).await;
        }

        let repeated = json!({ "category": fitting, "tags": vec!["same"; 10_000] });
        server.data(&create("Post"), json!({ "d": repeated })).await;
    });
}

#[test]
fn a_text_without_a_break_is_analysed_in_portions() {
    run_alone(async {
        let server = Server::open(&schema()).await;
        let operation = create("Page");
        let data = json!({ "d": { "body": "a-".repeat(300_000) } });
        let (_, peak) = peak_during(server.data(&operation, data)).await;
        assert!(peak < 16 << 20, "{peak} bytes");
    });
}

#[test]
fn a_record_whose_entries_have_grown_beyond_a_commit_can_be_changed_and_verified() {
    run_alone(async {
        let server = Server::open(&schema()).await;
        let tags = |half: usize| Vec::from_iter((0..2_500).map(|number| format!("{half}-{number}")));
        let post = json!({ "no": 1, "category": "c".repeat(4_000), "tags": tags(0) });
        server.data(&create("Post"), json!({ "d": post })).await;
        let change = |how| {
            format!("mutation($t: [String!]) {{ updatePost(by: {{ no: 1 }}, {how}: {{ tags: $t }}) {{ __typename }} }}")
        };
        server.data(&change("push"), json!({ "t": tags(1) })).await;

        let report = server.database.verify().await.unwrap();
        assert!(report.problems.is_empty() && report.entries > 5_000, "{report:?}");
        server.data(&change("data"), json!({ "t": tags(1) })).await;
        server.data("mutation { deletePost(by: { no: 1 }) { __typename } }", json!({})).await;
        assert_eq!(server.database.verify().await.unwrap().entries, 0);
    });
}

#[test]
fn a_backfill_is_bounded_by_what_it_builds_and_names_a_record_that_is_too_large() {
    run_alone(async {
        let before = "type Post @collection { id: ID! no: Int @unique category: String tags: [String!] }";
        let after = before.replace("@collection", r#"@collection @index(fields: ["category", "tags"])"#);
        let server = Server::open(before).await;
        let post = |no: usize, tags: usize| {
            let tags = Vec::from_iter((0..tags).map(|number| number.to_string()));
            json!({ "d": { "no": no, "category": "c".repeat(3_900), "tags": tags } })
        };
        let operation = "mutation($d: PostCreate!) { createPost(data: $d) { post { id } } }";
        let large = server.data(operation, post(0, 100_000)).await["createPost"]["post"]["id"].take();
        for no in 1..=12 {
            server.data(operation, post(no, 400)).await;
        }

        let (applied, peak) = peak_during(server.database.apply_schema(&after, ApplyOptions::default())).await;
        let error = applied.unwrap_err().to_string();
        assert!(error.contains(&format!("Post {} would take more than", large.as_str().unwrap())), "{error}");
        assert!(peak < PEAK_BYTES_MAX, "{peak} bytes");

        // Together their entries exceed a commit, and no batch may take more than two of them.
        let version = || server.database.node().store().unwrap().snapshot().version().0;
        server.data("mutation { deletePost(by: { no: 0 }) { __typename } }", json!({})).await;
        let first = version();
        server.database.apply_schema(&after, ApplyOptions::default()).await.unwrap();
        assert!(version() >= first + 6);
        let report = server.database.verify().await.unwrap();
        assert_eq!((report.problems, report.entries), (Vec::new(), 12 * 401));
    });
}

#[test]
fn a_computed_text_is_counted_before_it_is_built_in_a_write_and_in_a_read() {
    run_alone(async {
        let plain = "type Post @collection { id: ID! tags: [String!] }";
        let limits = Limits { memory_bytes_max: 16 << 20, node_memory_bytes_max: 64 << 20, ..Limits::default() };
        let server = Server::with(plain, limits).await;
        let post = json!({ "tags": vec![""; 60_000] });
        server.data(&create("Post"), json!({ "d": post })).await;
        let computed = format!(r#" all: String @computed(expr: "join(tags, '{}')") }}"#, "😀".repeat(900));
        server.database.apply_schema(&plain.replace(" }", &computed), ApplyOptions::default()).await.unwrap();

        assert_refused(&server, &create("Post"), post, "QUERY_TOO_COMPLEX", "short of memory").await;
        let (error, peak) = peak_during(server.error("{ posts { nodes { all } } }", json!({}))).await;
        assert!(error["extensions"]["code"] == "QUERY_TOO_COMPLEX" && peak < PEAK_BYTES_MAX, "{peak} bytes: {error}");
    });
}

#[test]
fn defaults_stop_at_their_limit() {
    run_alone(async {
        let server = Server::open(&schema()).await;
        server.data(&create("Contract"), json!({ "d": { "no": 1, "sections": vec![json!({}); 10] } })).await;
        let sections = json!({ "sections": vec![json!({}); 12_000] });
        let update = "mutation($d: ContractUpdate!) { updateContract(by: { no: 1 }, data: $d) { __typename } }";
        for operation in [&*create("Contract"), update] {
            assert_refused(&server, operation, sections.clone(), "QUERY_TOO_COMPLEX", "defaults of the omitted").await;
        }
    });
}

#[test]
fn a_new_default_stops_at_its_limit() {
    run_alone(async {
        let before =
            "type Section { no: Int } type Contract @collection { id: ID! no: Int @unique sections: [Section!] }";
        let server = Server::open(before).await;
        server.data(&create("Contract"), json!({ "d": { "sections": vec![json!({}); 12_000] } })).await;
        let after = schema();
        let (applied, peak) = peak_during(server.database.apply_schema(&after, ApplyOptions::default())).await;
        let error = format!("{:?}", applied.err());
        assert!(error.contains("would be too large with the default of text"), "{error}");
        assert!(peak < PEAK_BYTES_MAX, "{peak} bytes");
    });
}
