//! All errors of one input, reported together: values, checks, keys, and missing records.

use crate::fixtures::server::{Server, json as body, request, run};
use serde_json::{Value, json};

const SHOP: &str = r#"
type Order @collection @check(expr: { or: [{ paid: { isNull: true } }, { total: { gt: 0 } }] }) {
  id: ID! no: Int! @unique @check(expr: { gte: 1 }) total: Decimal! @precision(digits: 6, scale: 2) paid: Date
  customer: Customer! @relation(inverse: "orders") tags: [Tag!]! lines: [Line!]! @relation(inverse: "order")
}
type Customer @collection { id: ID! email: Email! @unique orders: [Order!]! @relation(inverse: "customer") }
type Tag @collection { id: ID! slug: String! @unique }
type Line @collection { id: ID! sku: String! @unique amount: Int! @check(expr: { gte: 1 }) order: Order! @relation(inverse: "lines") }
"#;

/// The code and the input path of each error.
async fn errors(server: &Server, query: &str, data: Value) -> Vec<String> {
    let response = server.send(request(query, json!({ "data": data }))).await;
    let answer = body(&response);
    let of = |error: &Value| {
        let place = error["extensions"]["inputPath"].as_array().unwrap().iter();
        let place: Vec<String> =
            place.map(|item| item.as_str().map_or_else(|| item.to_string(), str::to_owned)).collect();
        format!("{} {}", error["extensions"]["code"].as_str().unwrap(), place.join("."))
    };
    answer["errors"].as_array().unwrap().iter().map(of).collect()
}

async fn open() -> Server {
    let server = Server::open(SHOP).await;
    let order = r#"{ no: 1, total: "1", customer: { create: { email: "a@b.cd" } }, lines: { create: [{ sku: "x", amount: 1 }] } }"#;
    server.data(&format!("mutation {{ createOrder(data: {order}) {{ order {{ id }} }} }}"), json!({})).await;
    server
}

#[test]
fn a_form_that_creates_gets_all_its_errors_at_once() {
    run(async {
        let server = open().await;
        let create = "mutation($data: OrderCreate!) { createOrder(data: $data) { order { id } } }";
        let data = json!({
            "no": 0, "total": "1.234", "customer": { "connect": { "email": "no@b.cd" } },
            "tags": { "connect": [{ "slug": "p" }, { "slug": "q" }] },
            "lines": { "create": [{ "sku": "x", "amount": 0 }], "connect": [{ "sku": "y" }] },
        });
        let expected = [
            "BAD_USER_INPUT data.total",
            "NOT_FOUND data.customer.connect",
            "CHECK_VIOLATION data.no",
            "NOT_FOUND data.tags.connect.0",
            "NOT_FOUND data.tags.connect.1",
            "NOT_FOUND data.lines.connect.0",
            "CHECK_VIOLATION data.lines.create.0.amount",
            "UNIQUE_VIOLATION data.lines.create.0.sku",
        ];
        let mut found = errors(&server, create, data).await;
        found.sort_unstable();
        let mut expected = expected.map(str::to_owned);
        expected.sort_unstable();
        assert_eq!(found, expected);
    });
}

#[test]
fn a_form_that_updates_gets_all_its_errors_at_once() {
    run(async {
        let server = open().await;
        let update = "mutation($data: OrderUpdate!) { updateOrder(by: { no: 1 }, data: $data) { order { id } } }";
        let data = json!({
            "no": 0, "total": "1.234", "tags": { "connect": [{ "slug": "p" }] },
            "lines": { "update": [{ "by": { "sku": "x" }, "data": { "amount": 0 } }, { "by": { "sku": "z" }, "data": {} }] },
        });
        let mut found = errors(&server, update, data).await;
        found.sort_unstable();
        let expected = [
            "BAD_USER_INPUT data.total",
            "CHECK_VIOLATION data.lines.update.0.data.amount",
            "CHECK_VIOLATION data.no",
            "NOT_FOUND data.lines.update.1.by",
            "NOT_FOUND data.tags.connect.0",
        ];
        assert_eq!(found, expected);
    });
}

#[test]
fn a_type_level_check_names_its_fields() {
    run(async {
        let server = open().await;
        let update =
            r#"mutation { updateOrder(by: { no: 1 }, data: { total: "0", paid: "2024-02-29" }) { order { id } } }"#;
        let error = server.error(update, json!({})).await;
        assert_eq!(error["extensions"]["fields"], json!(["total", "paid"]));
        assert_eq!(error["extensions"]["inputPath"], json!(["data", "total"]));
    });
}

#[test]
fn a_condition_without_a_value_writes_nothing() {
    run(async {
        let server = open().await;
        let update =
            "mutation($if: OrderWhere) { updateOrder(by: { no: 1 }, data: { no: 2 }, if: $if) { order { no } } }";
        for variables in [json!({}), json!({ "if": null })] {
            let error = server.error(update, variables).await;
            assert_eq!(error["extensions"]["inputPath"], json!(["if"]));
        }
        let held = server.data(update, json!({ "if": { "no": { "eq": 1 } } })).await;
        assert_eq!(held["updateOrder"]["order"]["no"], 2);
    });
}
