//! A shop with a blog, and the operations that its clients send.

use crate::fixtures::server::{Server, run};
use serde_json::{Value, json};

const SCHEMA: &str = include_str!("storefront.graphql");

const CUSTOMER_PAGE: &str = r#"query CustomerPage($first: Int!, $after: String, $where: CustomerWhere) {
  customers(where: $where, orderBy: { createdAt: DESC }, first: $first, after: $after) { totalCount edges { cursor node { id name orders(first: 3, orderBy: [{ placedAt: DESC }]) { nodes { number total } } } } pageInfo { hasNextPage endCursor } aggregate { count loyaltyPoints { sum avg } } groups(by: [{ country: true }]) { key { country } aggregate { count } } }
}"#;
const ONE: &str = r#"query One { customer(by: { tenant_customerNo: { tenant: "acme", customerNo: 7 } }) { id email _meta { version } } node(id: "x") { __typename ... on Customer { name } } }"#;
const REGULARS: &str = r#"query Regulars { customers(where: { orders: { some: { total: { gt: "100.00" } }, count: { gte: 2 } }, tags: { has: "vip" } }) { nodes { id } } }"#;
const PLACE: &str = r#"mutation Place @idempotent(key: "k1") {
  createCustomer(data: { tenant: "acme", customerNo: 1, email: "a@b.c", name: "Ann", orders: { create: [{ lines: [{ product: "p1", sku: "S", qty: 1, amount: "9.90" }] }] } }) { customer { id } commit { version } }
  spend: updateCustomer(by: { email: "z@b.c" }, increment: { loyaltyPoints: -10 }, push: { tags: "big-spender" }, if: { loyaltyPoints: { gte: 10 } }) { customer { loyaltyPoints } }
}"#;

#[test]
fn typical_operations_run() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let product =
            r#"mutation { createProduct(data: { sku: "S", title: "Soap", price: "9.90" }) { product { id } } }"#;
        let product = server.data(product, json!({})).await["createProduct"]["product"]["id"].take();
        let other = r#"mutation { createCustomer(data: { tenant: "acme", customerNo: 7, email: "z@b.c", name: "Zoe", loyaltyPoints: 12, tags: ["vip"] }) { customer { id displayName } } }"#;
        let zoe = server.data(other, json!({})).await["createCustomer"]["customer"].take();
        assert_eq!(zoe["displayName"], "Zoe <z@b.c>");

        let place = PLACE.replace("\"p1\"", &product.to_string());
        let placed = server.data(&place, json!({})).await;
        assert!(placed["createCustomer"]["customer"]["id"].is_string());
        assert_eq!(placed["spend"]["customer"]["loyaltyPoints"], 2);

        let page = server.data(CUSTOMER_PAGE, json!({ "first": 10 })).await["customers"].take();
        assert_eq!(page["totalCount"], 2);
        assert_eq!(page["edges"][0]["node"]["name"], "Ann");
        assert_eq!(page["edges"][0]["node"]["orders"]["nodes"][0]["total"], "9.90");
        assert_eq!(page["aggregate"]["loyaltyPoints"], json!({ "sum": "2", "avg": 1.0 }));
        assert_eq!(page["groups"], json!([{ "key": { "country": null }, "aggregate": { "count": 2 } }]));

        let one = ONE.replace("\"x\"", &zoe["id"].to_string());
        let one = server.data(&one, json!({})).await;
        assert_eq!(one["customer"]["email"], "z@b.c");
        assert_eq!(one["node"], json!({ "__typename": "Customer", "name": "Zoe" }));

        let regulars = server.data(REGULARS, json!({})).await;
        assert_eq!(regulars, json!({ "customers": { "nodes": [] } }));
        assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
        let feed = r#"{ authoreds { totalCount } feedItems { nodes { __typename ... on Post { title } } } }"#;
        let empty = json!({ "authoreds": { "totalCount": 0 }, "feedItems": { "nodes": Value::Array(Vec::new()) } });
        assert_eq!(server.data(feed, json!({})).await, empty);
    });
}

#[test]
fn an_order_is_placed_once() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let product = r#"mutation { createProduct(data: { sku: "S", title: "Moss", price: "9.90", categories: { create: [{ slug: "moss" }] } }) { product { id } } }"#;
        let product = server.data(product, json!({})).await["createProduct"]["product"]["id"].take();
        let place = PLACE.replace("\"p1\"", &product.to_string());
        let zoe = r#"mutation { createCustomer(data: { tenant: "acme", customerNo: 2, email: "z@b.c", name: "Zoe", loyaltyPoints: 19 }) { customer { id } } }"#;
        // If one field fails, nothing is written.
        let error = server.error(&place, json!({})).await;
        assert_eq!(error["extensions"]["code"], "NOT_FOUND", "{error}");
        let asked = r#"{ customers { nodes { email tags loyaltyPoints orders { nodes { number total status lines { sku product { sku categories { nodes { slug } } } } } } } } orders { totalCount } }"#;
        let nobody = json!({ "customers": { "nodes": [] }, "orders": { "totalCount": 0 } });
        assert_eq!(server.data(asked, json!({})).await, nobody);
        server.data(zoe, json!({})).await;
        let first = server.data(&place, json!({})).await;
        assert_eq!(first["spend"], json!({ "customer": { "loyaltyPoints": 9 } }));
        assert_eq!(server.data(&place, json!({})).await, first, "a key makes it happen once");
        let data = server.data(asked, json!({})).await;
        let lines = json!([{ "sku": "S", "product": { "sku": "S", "categories": { "nodes": [{ "slug": "moss" }] } } }]);
        let order = &data["customers"]["nodes"][1]["orders"]["nodes"][0];
        assert_eq!((&order["total"], &order["status"], &order["lines"]), (&json!("9.90"), &json!("NEW"), &lines));
        assert_eq!(data["customers"]["nodes"][0]["tags"], json!(["big-spender"]));
        let again = place.replace("\"k1\"", "\"k2\"");
        let error = server.error(&again, json!({})).await;
        let at = (error["extensions"]["code"].clone(), error["extensions"]["inputPath"].clone());
        assert_eq!(at, (Value::from("UNIQUE_VIOLATION"), json!(["data"])));
        assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
    });
}
