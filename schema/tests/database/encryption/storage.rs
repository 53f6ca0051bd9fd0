//! What reaches the store.

use super::*;
use crate::auth::fixture::{apply, begin, commits, hash, run};
use crate::fixtures::server::{json, request};
use sha2::{Digest, Sha256};
use vivarium_schema::bulk::Bulk;
use vivarium_schema::control::Accounts;
use vivarium_schema::{Request, Session};

#[test]
fn no_encrypted_value_is_stored_in_clear() {
    let schema = r#"
        type User @collection @account(login: "email") @access(to: [CREATE, READ], role: "user") {
          id: ID! email: Email! @unique @encrypted @access(to: [READ, CREATE])
        }
        type Card @collection @history @index(fields: ["kind", "home.street"]) @index(fields: ["extra.pin"]) @index(fields: ["work.town"]) {
          id: ID! kind: Int  home: Place  work: Place @encrypted  tags: [String!] @index @encrypted  extra: JSON @encrypted
          loud: String @computed(expr: "upper(home.street)", stored: true) @index
        }
        type Place { street: String @encrypted  town: String }"#;
    let create = r#"mutation { createCard(data: { kind: 1, home: { street: "canary" }, work: { town: "canary" }, tags: ["a", "canary"],
        extra: { pin: "canary" } }) { card { loud } } }"#;
    run(async {
        for (schema, is_plain) in [(schema.replace("@encrypted", ""), true), (schema.to_owned(), false)] {
            let host = Host::open(&schema).await;
            for _ in 0..2 {
                let keyed = Request { idempotency_key: Some("once".to_owned()), ..request(create, json!({})) };
                let answer = json(&host.main.execute(keyed.into(), &Session::admin()).await);
                assert_eq!(answer["data"]["createCard"]["card"]["loud"], "CANARY", "{answer}");
            }
            for filter in [
                r#"kind: { eq: 1 }, home: { street: { eq: "canary" } }"#,
                r#"kind: { eq: 1 }, home: { street: { startsWith: "can" } }"#,
                r#"work: { town: { eq: "canary" } }"#,
                r#"tags: { has: "canary" }"#,
                r#"loud: { eq: "CANARY" }"#,
            ] {
                let query = format!("{{ cards(where: {{ {filter} }}) {{ totalCount }} }}");
                assert_eq!(data(&host, &query).await["cards"]["totalCount"], 1, "{filter}");
                let plan = host.main.explain(request(&query, json!({})), &Session::admin()).await.ok().unwrap();
                assert!(plan.contains(" on Card ["), "{plan}");
            }
            Accounts::of(&host.main).sign_up("Canary@example.com", &hash("canary"), None).await.unwrap();
            assert_eq!(host.password("CANARY@example.com").await.unwrap(), "canary");
            assert_eq!(has_ever_stored_canary(&host), is_plain);
        }
    });
}

#[test]
fn a_document_in_another_cell_is_damage() {
    run(async {
        let host = Host::open(CLINIC).await;
        admit(&host, 0..2).await;
        let (cells, (mut transaction, _)) = (host.cells(Space::Document, &[0, 0, 0, 1]), begin(&host.main).await);
        transaction.seal_collections(host.main.id(), Default::default()).unwrap();
        transaction.put(Space::Document, cells[0].0.clone(), cells[1].1.clone());
        assert!(commits(transaction).await);
        let answer = ask(&host.main, r#"{ patient(by: { ssn: "canary-0" }) { ward } }"#).await;
        assert_eq!(answer["errors"][0]["extensions"]["code"], "INTERNAL_SERVER_ERROR", "{answer}");
    });
}

#[test]
fn an_import_finds_its_rows_across_encryption_and_rotation() {
    run(async {
        let plain = "type Note @collection { id: ID! text: String }";
        let host = Host::open(plain).await;
        let import = async |texts: &[&str]| {
            let rows = Vec::from_iter(texts.iter().map(|text| json!({ "source": text, "record": { "text": text } })));
            let batch = serde_json::from_value(json!({ "collection": "Note", "rows": rows })).unwrap();
            Bulk::of(&host.main).write(&batch).await.unwrap();
            assert_eq!(data(&host, "{ notes { totalCount } }").await["notes"]["totalCount"], texts.len());
        };
        import(&["old"]).await;
        apply(&host.main, &plain.replace("String", "String @encrypted")).await;
        import(&["old", "new"]).await;
        let has_hash =
            |text| host.cells(Space::Meta, &[8]).iter().any(|(key, _)| key.ends_with(&Sha256::digest(text)[..16]));
        assert!(has_hash("old") && !has_hash("new"));
        let generation = host.main.rotate_encryption(&Session::admin()).await.unwrap();
        host.main.rewrite_encrypted(generation, String::new()).await.unwrap();
        apply(&host.main, plain).await;
        import(&["old", "new"]).await;
    });
}
