//! Verification finds missing and orphaned entries, links and documents.

use crate::fixtures::node::{DATABASE, TestNode, run};
use crate::fixtures::writes::{Names, SHOP, create, customer};
use insta::assert_snapshot;
use serde_json::json;
use vivarium_storage::{Space, key};

#[test]
fn verification_reports_missing_and_orphaned_rows() {
    run(async {
        let fixture = TestNode::open(SHOP).await;
        let mut names = Names::default();
        let ann = create(&fixture, "Customer", customer(1, json!({ "email": "ann@example.com" }))).await.unwrap();
        let product = create(&fixture, "Product", json!({ "sku": "P" })).await.unwrap();
        let category = create(&fixture, "Category", json!({ "slug": "c", "products": { "connect": { "sku": "P" } } }))
            .await
            .unwrap();
        for (collection, id, name) in
            [("Customer", ann, "(ann)"), ("Product", product, "(product)"), ("Category", category, "(category)")]
        {
            names.add(&fixture, collection, id, name);
        }
        let mut said = Vec::new();
        let entries = fixture.rows(Space::Index, vivarium_storage::KeyRange::prefix(&DATABASE.0.to_be_bytes())).await;
        for (key, cell) in &entries {
            let damage = async |value: Option<Vec<u8>>| fixture.write_raw(Space::Index, key, value).await;
            damage(None).await;
            said.push(format!("gone: {}", fixture.problems().await.join(" ")));
            damage(Some(vec![1; 16])).await;
            said.push(format!("wrong: {}", fixture.problems().await.join(" ")));
            damage(Some(cell.value.to_vec())).await;
            assert_eq!(fixture.problems().await, Vec::<String>::new());
        }
        for (space, collection, id) in [(Space::Document, "Product", product), (Space::Document, "Customer", ann)] {
            let key = key::document(DATABASE, fixture.collection(collection).id, id);
            fixture.write_raw(space, &key, None).await;
            said.push(format!("no document: {}", fixture.problems().await.join(" ")));
        }
        let mut said = said.join("\n");
        for (id, name) in &names.0 {
            said = said.replace(id, name);
        }
        for (id, name) in [(ann, "(ann)"), (product, "(product)"), (category, "(category)")] {
            said = said.replace(&id.0.iter().map(|byte| format!("{byte:02x}")).collect::<String>(), name);
        }
        assert_snapshot!(said, @r#"
gone: Customer (ann) has no entry in the index tenant_customerNo.
wrong: Customer (ann) has an entry in the index tenant_customerNo that leads to Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE. The index tenant_customerNo of Customer has an entry for Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE, which does not exist.
gone: Customer (ann) has no entry in the index email.
wrong: Customer (ann) has an entry in the index email that leads to Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE. The index email of Customer has an entry for Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE, which does not exist.
gone: Customer (ann) has no entry in the index status_name.
wrong: Customer (ann) has an entry in the index status_name that leads to Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE. The index status_name of Customer has an entry for Customer (ann) that its document does not have: 00000001000000031930437573746f6d6572203100(ann).
gone: Customer (ann) has no entry in the index name.
wrong: Customer (ann) has an entry in the index name that leads to Customer AAAAAQEBAQEBAQEBAQEBAQEBAQE. The index name of Customer has an entry for Customer (ann) that its document does not have: 000000010000000430437573746f6d6572203100(ann).
gone: Product (product) has no entry in the index sku.
wrong: Product (product) has an entry in the index sku that leads to Product AAAABQEBAQEBAQEBAQEBAQEBAQE. The index sku of Product has an entry for Product AAAABQEBAQEBAQEBAQEBAQEBAQE, which does not exist.
gone: Category (category) has no entry in the index parent.
wrong: Category (category) has an entry in the index parent that leads to Category AAAABgEBAQEBAQEBAQEBAQEBAQE. The index parent of Category has an entry for Category (category) that its document does not have: 000000010000000d02(category).
gone: Category (category) has no entry in the index slug.
wrong: Category (category) has an entry in the index slug that leads to Category AAAABgEBAQEBAQEBAQEBAQEBAQE. The index slug of Category has an entry for Category AAAABgEBAQEBAQEBAQEBAQEBAQE, which does not exist.
gone: Category.products links Category (category) to Product (product), but not back.
wrong: Product.categories has a link that cannot be read: 000000010000000f48(product)(category).
gone: Product.categories links Product (product) to Category (category), but not back.
wrong: Category.products has a link that cannot be read: 000000010000001048(category)(product).
no document: The index sku of Product has an entry for Product (product), which does not exist. Product.categories links Product (product), which does not exist, to Category (category). Category.products links Category (category) to Product (product), which does not exist.
no document: The index tenant_customerNo of Customer has an entry for Customer (ann), which does not exist. The index email of Customer has an entry for Customer (ann), which does not exist. The index status_name of Customer has an entry for Customer (ann), which does not exist. The index name of Customer has an entry for Customer (ann), which does not exist. The index sku of Product has an entry for Product (product), which does not exist. Product.categories links Product (product), which does not exist, to Category (category). Category.products links Category (category) to Product (product), which does not exist.
"#);
    });
}

#[test]
fn a_stray_entry_of_a_long_text_is_found_also_if_another_is_missing() {
    run(async {
        let fixture = TestNode::open("type Page @collection { id: ID! text: String! @search }").await;
        let text = String::from_iter((0..3_000).map(|number| format!("word{number} ")));
        create(&fixture, "Page", json!({ "text": text })).await.unwrap();
        assert_eq!(fixture.problems().await, [""; 0]);
        let index = key::index(DATABASE, fixture.collection("Page").indexes[0].id);
        let (entry, _) = fixture.rows(Space::Index, vivarium_storage::KeyRange::prefix(&index)).await.remove(1_500);
        let mut stray = entry.clone();
        stray[index.len() + 1] = b'l';
        fixture.write_raw(Space::Index, &stray, Some(Vec::new())).await;
        let problems = fixture.problems().await;
        assert!(problems.len() == 1 && problems[0].contains("that its document does not have"), "{problems:?}");
        fixture.write_raw(Space::Index, &entry, None).await;
        let both = fixture.problems().await;
        assert!(both.len() == 2 && both[0].contains("has no entry") && both[1] == problems[0], "{both:?}");
    });
}
