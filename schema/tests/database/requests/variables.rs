//! Custom scalars in variables are coerced once, and still behave like the literals that they stand for.

use crate::fixtures::server::{Server, run};
use serde_json::json;

const SCHEMA: &str = "type Item @collection { id: ID! price: Decimal @precision(digits: 6, scale: 2) extra: JSON }";
const CREATE: &str = "mutation($price: Decimal) { createItem(data: { price: $price, extra: { sent: $price } }) { item { price extra } } }";

#[test]
fn a_variable_takes_the_precision_and_the_type_of_each_place_it_is_used_in() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let data = server.data(CREATE, json!({ "price": "1.5" })).await;
        assert_eq!(data["createItem"]["item"], json!({ "price": "1.50", "extra": { "sent": "1.5" } }));
        let error = server.error(CREATE, json!({ "price": "1.505" })).await;
        assert!(error["message"].as_str().unwrap().contains("\"1.505\" has 3"), "{error}");
    });
}

#[test]
fn an_empty_json_variable_cannot_select_all_records_for_a_write() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let delete = "mutation($part: JSON) { deleteItems(where: { extra: { contains: $part } }, maxAffected: 9) { affectedCount } }";
        let error = server.error(delete, json!({ "part": {} })).await;
        assert!(error["message"].as_str().unwrap().contains("matches every record"), "{error}");
    });
}

#[test]
fn introspection_is_answered_whatever_the_other_root_fields_are_given() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let item = r#"__type(name: "Item") { name }"#;
        for (declarations, other, variables) in [
            ("($ids: [ID!]!)", "nodes(ids: $ids) { id }", json!({ "ids": [] })),
            ("($price: Decimal!)", "items(where: { price: { in: [$price] } }) { totalCount }", json!({ "price": 1 })),
            ("($order: ItemOrder!)", "items(orderBy: [$order]) { totalCount }", json!({ "order": { "price": "ASC" } })),
        ] {
            for selection in [format!("{other} {item}"), format!("... on Query {{ {item} {other} }}")] {
                let data = server.data(&format!("query{declarations} {{ {selection} }}"), variables.clone()).await;
                assert_eq!(data["__type"], json!({ "name": "Item" }), "{selection}");
            }
        }
    });
}

#[test]
fn an_error_of_introspection_is_reported() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let query = r#"query($with: Boolean = true) { __type(name: "Item") { name @include(if: $with) } }"#;
        let error = server.error(query, json!({ "with": null })).await;
        assert!(error["message"].as_str().unwrap().contains("null"), "{error}");
    });
}

#[test]
fn the_error_of_a_variable_has_its_kind_and_the_parts_of_its_message() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let create = "mutation($item: ItemCreate!) { createItem(data: $item) { item { id } } }";
        let error = server.error(create, json!({ "item": { "price": "much" } })).await;

        let extensions = &error["extensions"];
        assert_eq!(extensions["kind"], "INVALID_VARIABLE");
        assert_eq!(extensions["variable"], "item.price");
        assert_eq!(error["message"], format!("The variable $item.price {}", extensions["problem"].as_str().unwrap()));
    });
}
