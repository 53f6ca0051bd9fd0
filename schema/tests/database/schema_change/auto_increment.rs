//! Adding `@autoIncrement` to a collection that has records never repeats a number, and says which records get none.

use crate::fixtures::server::{Server, run};
use serde_json::json;
use std::cell::Cell;
use vivarium_schema::database::{Applied, ApplyOptions, Error};

fn bills(field: &str) -> String {
    format!("type Bill @collection {{ id: ID! text: String {field} }}")
}

async fn apply(server: &Server, field: &str) -> Result<Applied, Error> {
    server.database.apply_schema(&bills(field), ApplyOptions { force: true, ..ApplyOptions::default() }).await
}

/// Creates a bill and returns its number.
async fn create(server: &Server, data: &str) -> i64 {
    let created =
        server.data(&format!("mutation {{ createBill(data: {{ {data} }}) {{ bill {{ no }} }} }}"), json!({})).await;
    created["createBill"]["bill"]["no"].to_string().trim_matches('"').parse().unwrap()
}

#[test]
fn a_new_required_field_is_refused_with_steps_that_work() {
    run(async {
        let server = Server::open(&bills("")).await;
        let old = server.data("mutation { createBill(data: {}) { bill { id } } }", json!({})).await;
        let refusal = apply(&server, "no: Int! @autoIncrement").await.unwrap_err().to_string();
        assert!(refusal.contains("declare the field as optional") && !refusal.contains("@default"), "{refusal}");

        apply(&server, "no: Int").await.unwrap();
        let update = "mutation ($id: ID!) { updateBill(by: { id: $id }, data: { no: 1 }) { bill { id } } }";
        server.data(update, old["createBill"]["bill"].clone()).await;
        apply(&server, "no: Int! @autoIncrement").await.unwrap();
        assert_eq!(create(&server, "").await, 2);
    });
}

#[test]
fn the_plan_says_that_existing_records_are_not_numbered() {
    run(async {
        for before in ["", "no: Int"] {
            let server = Server::open(&bills(before)).await;
            let changes = apply(&server, "no: Int @autoIncrement").await.unwrap().changes;
            assert!(changes[0].description.contains("stay null"), "{changes:?}");
        }
    });
}

#[test]
fn the_sequence_starts_after_numbers_written_during_the_change() {
    run(async {
        let server = Server::open(&bills("no: Int!")).await;
        let data: Vec<_> = (0..900).map(|no| json!({ "no": no })).collect();
        let fill = "mutation ($data: [BillCreate!]!) { createBills(data: $data) { affectedCount } }";
        server.data(fill, json!({ "data": data })).await;
        let greatest = Cell::new(1_000);
        let write = async {
            for _ in 0..20 {
                greatest.set(create(&server, &format!("no: {}", greatest.get() + 1)).await);
            }
        };
        tokio::join!(apply(&server, "no: Int! @autoIncrement"), write).0.unwrap();
        assert!(create(&server, "").await > greatest.get());
    });
}

#[test]
fn a_type_change_does_not_revive_an_abandoned_sequence() {
    run(async {
        let server = Server::open(&bills("no: BigInt @autoIncrement")).await;
        assert_eq!(create(&server, "").await, 1);
        apply(&server, "no: BigInt").await.unwrap();
        create(&server, "no: 500").await;
        apply(&server, "no: Int @autoIncrement").await.unwrap();
        assert_eq!(create(&server, "").await, 501);
    });
}

#[test]
fn a_block_reserved_before_the_directive_was_removed_is_not_used_again() {
    run(async {
        let server = Server::open(&bills("no: Int @autoIncrement")).await;
        assert_eq!(create(&server, "").await, 1);
        apply(&server, "no: Int").await.unwrap();
        create(&server, "no: 2").await;
        apply(&server, "no: Int @autoIncrement").await.unwrap();
        assert!(create(&server, "").await > 2);
    });
}
