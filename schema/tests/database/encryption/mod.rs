//! Encrypted fields: what is stored, what is answered, and what happens to keys.

mod keys;
mod schema_changes;
mod storage;

use crate::auth::fixture::{Host, ask, mutate};
use serde_json::{Value, json};
use vivarium_storage::Space;
use vivarium_storage::cipher::{MasterKeys, Sealed};

const CLINIC: &str = r#"
    type Patient @collection @history {
      id: ID! ssn: String! @unique @encrypted  note: String @encrypted  ward: Int @index
    }
    type Ward @collection { id: ID! name: String! }"#;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "encryption::";
        confidential_cell_not_sealed: "storage::no_encrypted_value_is_stored_in_clear",
        import_sources_are_not_keyed: "storage::an_import_finds_its_rows_across_encryption_and_rotation",
        unsealing_keeps_dropped_values: "schema_changes::a_dropped_value_is_never_decrypted",
    }
}

pub fn keys(numbers: &[u8]) -> MasterKeys {
    MasterKeys::parse(&numbers.iter().map(|number| format!("{number:064x}\n")).collect::<String>()).unwrap()
}

async fn admit(host: &Host, numbers: std::ops::Range<u8>) {
    for n in numbers {
        mutate(&host.main, &format!(r#"createPatient(data: {{ ssn: "canary-{n}", note: "canary", ward: {n} }})"#))
            .await;
    }
}

async fn data(host: &Host, query: &str) -> Value {
    let mut answer = ask(&host.main, query).await;
    assert_eq!(answer.get("errors"), None, "{query}");
    answer["data"].take()
}

/// Reads the first `count` patients by key, by equality, by range and in order.
async fn assert_readable(host: &Host, when: &str, count: u8) {
    let query = r#"{ one: patient(by: { ssn: "canary-0" }) { note } all: patients(orderBy: { ssn: DESC }) { nodes { ward } }
        some: patients(where: { ssn: { in: ["canary-1", "canary-0", "x"] } }) { totalCount }
        later: patients(where: { ssn: { gt: "canary-0" } }) { totalCount } }"#;
    let all = Vec::from_iter((0..count).rev().map(|ward| json!({ "ward": ward })));
    let expected = json!({ "one": { "note": "canary" }, "all": { "nodes": all }, "some": { "totalCount": 2 }, "later": { "totalCount": count - 1 } });
    assert_eq!(data(host, &format!("query {when} {query}")).await, expected);
    let report = host.main.verify().await.unwrap();
    assert!(report.problems.is_empty() && report.skipped.is_empty(), "{report:?}");
}

fn as_of_now(host: &Host) -> String {
    format!(r#"@asOf(version: "{:016}")"#, host.node().status().version.0)
}

fn has_canary(bytes: &[u8]) -> bool {
    bytes.windows(6).any(|window| window.eq_ignore_ascii_case(b"canary"))
}

/// Whether any row has a canary, history included.
fn has_ever_stored_canary(host: &Host) -> bool {
    host.node().store().unwrap().snapshot().export().any(|chunk| has_canary(&chunk.unwrap()))
}

/// The generation of each document of the first collection.
fn generations(host: &Host) -> Vec<Option<u16>> {
    let documents = host.cells(Space::Document, &[0, 0, 0, 1, 0, 0, 0, 1]);
    documents.iter().map(|(_, value)| Some(Sealed::document(value)?.generation().0)).collect()
}
