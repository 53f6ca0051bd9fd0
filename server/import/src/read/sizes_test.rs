//! A record with too many values is rejected alone, and no other is.

use super::*;
use std::io::Cursor;
use vivarium_catalog::scalar::JSON_VALUES_MAX;

const SCHEMA: &str = "type Region @collection { id: ID! name: String shape: JSON data: JSON sizes: [Int!] }";
/// More than the tree that every reader builds.
const BEYOND_MEMORY: usize = 1_500_000;

/// A list that is so many values, itself included.
fn list(values: usize) -> String {
    format!("[{}0]", "0,".repeat(values - 2))
}

/// For each row, "ok" or its line, its field and its reason.
fn outcomes(name: &str, text: String, options: &ReadOptions) -> Vec<String> {
    let catalog = vivarium_catalog::sdl::declare(SCHEMA, None).unwrap();
    let open = || Ok(Box::new(Cursor::new(text.clone())) as Box<dyn Read + Send>);
    let reading = Reading::of(&open, name, (&catalog, catalog.collection_named("Region").unwrap()), options).unwrap();
    let outcome = |row: NextRow| match row {
        Ok(_) => "ok".to_owned(),
        Err(RowError::Invalid(RowProblem { line, field, reason, .. }, _)) => format!("{line} {field}: {reason}"),
        Err(error) => panic!("{error:?}"),
    };
    reading.rows(Box::new(Cursor::new(text))).unwrap().map(outcome).collect()
}

#[test]
fn a_json_field_takes_exactly_its_limit_in_every_format() {
    let shapes = [JSON_VALUES_MAX + 1, JSON_VALUES_MAX].map(list);
    let objects = shapes.clone().map(|shape| format!(r#"{{"name":"a","shape":{shape}}}"#));
    let cells = shapes.map(|shape| format!("a,\"{shape}\""));
    let files = [
        ("a.jsonl", format!("\n{}", objects.join("\n"))),
        ("a.json", format!("[\n{}]", objects.join(",\n"))),
        ("a.csv", format!("name,shape\n{}", cells.join("\n"))),
    ];
    for (name, text) in files {
        let expected = ["2 shape: JSON takes at most 200000 values in one field.", "ok"];
        assert_eq!(outcomes(name, text, &ReadOptions::default()), expected, "{name}");
    }
}

#[test]
fn more_values_pass_where_no_json_field_gets_them_all() {
    let half = list(JSON_VALUES_MAX / 2 + 1);
    let more = list(JSON_VALUES_MAX + 1);
    let skipping = ReadOptions { columns: vec!["other=".to_owned()], memory_bytes_max: Some(0), ..Default::default() };
    let records = [
        format!(r#"{{"shape":{half},"data":{half}}}"#),
        format!(r#"{{"name":"a","sizes":{more}}}"#),
        format!(r#"{{"name":"a","other":{more}}}"#),
        format!(r#"{{"ref":{{"@ref":{{"id":"1"}}}},"ts":1,"data":{{"sizes":{more}}}}}"#),
    ];
    for (number, record) in records.into_iter().enumerate() {
        assert_eq!(outcomes("a.jsonl", record, &skipping), ["ok"], "record {number}");
    }
}

#[test]
fn a_node_rejects_a_record_that_exceeds_its_memory() {
    let options = ReadOptions { memory_bytes_max: Some(0), ..ReadOptions::default() };
    let sizes = list(BEYOND_MEMORY);
    let files = [
        ("a.jsonl", format!("{{\"name\":\"a\"}}\n{{\"sizes\":{sizes}}}\n")),
        ("a.csv", format!("name,sizes\na,[]\nb,\"{sizes}\"\n")),
    ];
    for (name, text) in files {
        let found = outcomes(name, text, &options);
        assert!(found.len() == 2 && found[0] == "ok", "{name}: {found:?}");
        assert!(found[1].contains("limits.node_memory_bytes_max"), "{name}: {found:?}");
    }
}
