//! Interactive transactions themselves reject operations that the caller's API does not offer.

use super::fixture::App;
use std::time::Duration;
use vivarium_schema::filter::{Criterion, Operator};
use vivarium_schema::interactive::{Interactive, Mode, Query, SortKey};
use vivarium_schema::{Code, Input};
use vivarium_storage::key::Direction;
use vivarium_storage::{Value, runtime};

#[test]
fn no_scan_depends_on_a_protected_field_and_no_write_lacks_its_rule() {
    let app = App::open(
        r#"type Worker @collection @access(to: [READ], role: "public", where: { n: { lt: 3 } }) {
          id: ID!
          n: Int! @unique
          closed: Int @unique @access(to: [READ], role: "boss")
          masked: Int @unique @access(to: [READ], where: { n: { eq: 1 } })
          unseen: Int @hidden
        }
        type Vault @collection { id: ID! }"#,
    );
    app.admin().write("createWorkers(data: [{ n: 1 }, { n: 2 }, { n: 3 }])");
    app.runtime.block_on(async {
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut open =
            Interactive::begin(&app.server.database, &app.public().session, Mode::ReadWrite, deadline).await.unwrap();
        let whole = open.whole_catalog().clone();
        let [workers, vaults] = ["Worker", "Vault"].map(|name| whole.collection_named(name).unwrap());
        let all = Query { collection: workers.id, criteria: Vec::new(), order: Vec::new(), limit: None };
        for field in &workers.fields {
            let criteria = vec![Criterion::Value(vec![field.id], Operator::Greater(Value::Int(0)))];
            let order = vec![SortKey { path: vec![field.id], direction: Direction::Ascending, nulls_first: false }];
            for query in [Query { criteria, ..all.clone() }, Query { order, ..all.clone() }] {
                match open.scan(&query) {
                    Ok(mut scan) => {
                        assert_eq!((field.name.as_str(), open.next(&mut scan).await.unwrap().len()), ("n", 2))
                    }
                    Err(failure) => assert!(field.name != "n" && failure.code == Code::Forbidden, "{failure:?}"),
                }
            }
        }
        assert_eq!(open.scan(&Query { collection: vaults.id, ..all }).err().unwrap().code, Code::Forbidden);
        let created = open.create(workers.id, &[Input::Object(vec![("n".into(), Input::Int(0))])]).await;
        assert_eq!(created.unwrap_err().into_failure().code, Code::Forbidden);
    });
}
