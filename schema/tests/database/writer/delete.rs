//! Referential actions of deletes.

use crate::fixtures::node::{DATABASE, TestNode, input, run};
use crate::fixtures::writes::{Names, SHOP, create, create_many, customer, delete, global, show, update};
use insta::assert_snapshot;
use serde_json::{Value as Json, json};
use vivarium_schema::write::Writer;
use vivarium_storage::Space;

#[test]
fn deletes_do_what_on_delete_says() {
    run(async {
        let fixture = TestNode::open(SHOP).await;
        let mut names = Names::default();
        let ann = create(&fixture, "Customer", customer(1, json!({ "email": "ann@example.com" }))).await.unwrap();
        names.add(&fixture, "Customer", ann, "(ann)");
        let by_ann = json!({ "connect": { "email": "ann@example.com" } });
        let profile = create(&fixture, "Profile", json!({ "customer": by_ann })).await.unwrap();
        let order = create(&fixture, "Order", json!({ "customer": by_ann })).await.unwrap();
        names.add(&fixture, "Order", order, "(order)");
        assert_snapshot!(names.describe(delete(&fixture, "Customer", ann).await), @r#"
ReferenceViolation: Customer (ann) cannot be deleted while Order (order) needs it for Order.customer: delete or disconnect that first, or declare another onDelete.
{"constraint":"Order.customer","fields":["customer"],"records":["(order)"],"inputPath":["by"]}
"#);
        let of_order = json!({ "connect": { "id": global(&fixture, "Order", order) } });
        let first = create(&fixture, "Note", json!({ "text": "first", "order": of_order })).await.unwrap();
        let reply = json!({ "text": "reply", "order": of_order, "replyTo": { "connect": { "id": global(&fixture, "Note", first) } } });
        let reply = create(&fixture, "Note", reply).await.unwrap();
        delete(&fixture, "Note", first).await.unwrap();
        assert_snapshot!(show(&fixture, "Note", reply).await, @r#"{"text":"reply","order":"(reference)","replyTo":null}"#);
        delete(&fixture, "Order", order).await.unwrap();
        assert_eq!(show(&fixture, "Note", reply).await, Json::Null);
        delete(&fixture, "Customer", ann).await.unwrap();
        assert_eq!(show(&fixture, "Profile", profile).await, Json::Null);
        assert_snapshot!(names.describe(delete(&fixture, "Customer", ann).await), @r#"
NotFound: There is no Customer with id: "(ann)".
{"type":"Customer","key":{"id":"(ann)"},"inputPath":["by"]}
"#);
        assert_eq!(fixture.problems().await, Vec::<String>::new());
    });
}

#[test]
fn embedded_references_and_links_restrict_deletes() {
    run(async {
        let fixture = TestNode::open(SHOP).await;
        let mut names = Names::default();
        create(&fixture, "Customer", customer(1, json!({ "email": "ann@example.com" }))).await.unwrap();
        let product = create(&fixture, "Product", json!({ "sku": "P" })).await.unwrap();
        names.add(&fixture, "Product", product, "(product)");
        let line = |id: String| json!({ "customer": { "connect": { "email": "ann@example.com" } }, "lines": [{ "product": id, "sku": "P" }] });
        let gone = create(&fixture, "Product", json!({ "sku": "gone" })).await.unwrap();
        names.add(&fixture, "Product", gone, "(gone)");
        delete(&fixture, "Product", gone).await.unwrap();
        assert_snapshot!(names.describe(create(&fixture, "Order", line(global(&fixture, "Product", gone))).await), @r#"
ReferenceViolation: There is no Product with the id (gone).
{"constraint":"Line.product","fields":["product"],"inputPath":["data","lines",0,"product"]}
"#);
        let order = create(&fixture, "Order", line(global(&fixture, "Product", product))).await.unwrap();
        names.add(&fixture, "Order", order, "(order)");
        assert_snapshot!(names.describe(delete(&fixture, "Product", product).await), @r#"
ReferenceViolation: Product (product) cannot be deleted while Order (order) needs it for Order.lines.product: delete or disconnect that first, or declare another onDelete.
{"constraint":"Order.lines.product","fields":["lines.product"],"records":["(order)"],"inputPath":["by"]}
"#);
        let category =
            create(&fixture, "Category", json!({ "slug": "c", "products": { "connect": [{ "sku": "P" }] } }))
                .await
                .unwrap();
        names.add(&fixture, "Category", category, "(category)");
        assert_snapshot!(names.describe(delete(&fixture, "Category", category).await), @r#"
ReferenceViolation: Category (category) cannot be deleted while Product (product) needs it for Category.products: delete or disconnect that first, or declare another onDelete.
{"constraint":"Category.products","fields":["products"],"records":["(product)"],"inputPath":["by"]}
"#);
        delete(&fixture, "Order", order).await.unwrap();
        delete(&fixture, "Product", product).await.unwrap();
        delete(&fixture, "Category", category).await.unwrap();
        assert_eq!(fixture.problems().await, Vec::<String>::new());
        let left = fixture.rows(Space::Index, vivarium_storage::KeyRange::prefix(&DATABASE.0.to_be_bytes())).await;
        assert_eq!(left.len(), 1 + 1 + 1 + 1, "the entries of the customer: name, email, number, status");
    });
}

#[test]
fn a_refusal_says_that_more_records_are_in_the_way_than_it_names() {
    run(async {
        let fixture = TestNode::open(SHOP).await;
        let ann = create(&fixture, "Customer", customer(1, json!({ "email": "ann@example.com" }))).await.unwrap();
        let by_ann = json!({ "connect": { "email": "ann@example.com" } });
        for (new_orders, more) in [(3, None), (1, Some(&json!(true)))] {
            create_many(&fixture, "Order", vec![json!({ "customer": by_ann }); new_orders]).await.unwrap();
            let failure = delete(&fixture, "Customer", ann).await.unwrap_err();
            let member = |name: &str| failure.extra.iter().find(|(member, _)| *member == name).map(|(_, value)| value);
            assert_eq!(member("records").and_then(Json::as_array).map(Vec::len), Some(3));
            assert_eq!(member("hasMoreRecords"), more, "{failure:?}");
            assert_eq!(failure.message.contains("and others need it"), more.is_some(), "{}", failure.message);
        }
    });
}

#[test]
fn a_cascade_has_a_bound_and_ends_in_cycles() {
    run(async {
        let fixture = TestNode::open(SHOP).await;
        let top = create(&fixture, "Category", json!({ "slug": "top" })).await.unwrap();
        let mut names = Names::default();
        names.add(&fixture, "Category", top, "(top)");
        for chunk in 0..11 {
            let child =
                |at: i32| json!({ "slug": format!("{chunk}-{at}"), "parent": { "connect": { "slug": "top" } } });
            create_many(&fixture, "Category", (0..1000).map(child).collect()).await.unwrap();
        }
        assert_snapshot!(names.describe(delete(&fixture, "Category", top).await), @r#"
AffectedLimitExceeded: Deleting Category (top) would change more than 10000 records: delete those that refer to it first, in steps, or give the type Category the directive @largeCascade.
{"affected":10001,"limit":10000}
"#);
        for chunk in 0..2 {
            let collection = fixture.collection("Category");
            let gone: Vec<_> = (0..1000).map(|at| input(json!({ "slug": format!("{chunk}-{at}") }))).collect();
            fixture
                .write(async |writer: &mut Writer<'_>| {
                    for by in &gone {
                        let id = writer.view.find(collection, by, &[]).await?.unwrap();
                        writer.delete(collection, &[id], &[]).await?;
                    }
                    Ok(())
                })
                .await
                .unwrap();
        }
        update(&fixture, "Category", json!({ "slug": "top" }), json!({ "parent": { "connect": { "slug": "5-5" } } }))
            .await
            .unwrap();
        delete(&fixture, "Category", top).await.unwrap();
        let left = fixture.rows(Space::Document, vivarium_storage::KeyRange::prefix(&DATABASE.0.to_be_bytes())).await;
        assert_eq!(left.len(), 0);
        assert_eq!(fixture.problems().await, Vec::<String>::new());
    });
}
