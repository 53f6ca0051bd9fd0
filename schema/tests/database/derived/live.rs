//! Derived fields in transactions, in subscriptions and in the past.

use super::{FOLDERS, FOLDERS_DATA, MARKER, of, stream};
use crate::live::fixture::*;
use tokio::task::JoinSet;

#[tokio::test]
async fn subscriptions_and_the_past_follow_the_relatives() {
    let (Host { main: db, .. }, admin, guest) = (&Host::open(FOLDERS).await, &Session::admin(), &role("guest"));
    let start = write(db, FOLDERS_DATA).await;
    let mut total = subscribe(db, r#"folder(by: { name: "a" }) { deepTotal }"#, "23").await;
    update(db, "Note", "c1", "size: 8").await;
    assert_eq!(total.next().await, "30");
    create(db, "Folder", "e", r#"children: { connect: { name: "b" } }"#).await;
    assert_eq!(total.next().await, "17");
    update(db, "Folder", "b", "secret: false").await;
    let end = create(db, "Folder", MARKER, "").await;

    let under = |name: &str| format!(r#"ancestors: {{ some: {{ name: {{ eq: "{name}" }} }} }}"#);
    for (session, filter, changes) in [
        (admin, "notes: { having: { size: { sum: { gt: 7 } } } }".to_owned(), "ENTERED c"),
        (admin, r#"name: { eq: "a" }, deepTotal: { gt: 25 }"#.to_owned(), "ENTERED a LEFT a"),
        (admin, format!(r#"name: {{ eq: "c" }}, {}"#, under("a")), "LEFT c"),
        (guest, format!(r#"name: {{ eq: "c" }}, {}"#, under("e")), "ENTERED c"),
        (admin, r#"name: { in: ["a", "c"] }"#.to_owned(), ""),
    ] {
        let field = stream(&filter, "kind folder { name }");
        let expected = format!("{changes} CREATED {MARKER}");
        assert_eq!(replay(db, session, &field, start, end).await.join(" "), expected.trim(), "{filter}");
    }

    let past = format!(r#"query @asOf(version: "{start}") {}"#, of("a", "deepTotal subtree { totalCount }"));
    assert_eq!(values(&ask(db, admin, &past).await), "23 4");
    assert_eq!(values(&ask(db, guest, &past).await), "8 2");
    apply(db, &FOLDERS.replace(r#"type Note @collection @history(retain: "P1D")"#, "type Note @collection")).await;
    age_history(db).await;
    assert_eq!(ask(db, admin, &past).await["errors"][0]["extensions"]["code"], "INVALID_CURSOR");
}

#[tokio::test]
async fn a_mutation_reads_its_own_writes_and_conflicts_with_those_of_others() {
    let (Host { main: db, .. }, admin) = (&Host::open(FOLDERS).await, &Session::admin());
    let notes = String::from_iter((0..8).map(|at| format!(r#"{{ name: "{at}", size: {} }}"#, at / 7)));
    let data = format!(r#"name: "a", notes: {{ create: [{notes}] }}"#);
    let created = format!("mutation {{ createFolder(data: {{ {data} }}) {{ folder {{ total }} }} }}");
    assert_eq!(values(&ask(db, admin, &created).await), "1");

    let mut writers = JoinSet::new();
    for at in 0..7 {
        let arguments =
            format!(r#"by: {{ name: "{at}" }}, if: {{ folder: {{ total: {{ lt: 2 }} }} }}, data: {{ size: 1 }}"#);
        let mutation = format!("mutation {{ updateNote({arguments}) {{ note {{ size }} }} }}");
        writers.spawn(db.execute(request(&mutation, Json::Null).into(), admin));
    }
    writers.join_all().await;
    assert_eq!(values(&ask(db, admin, &of("a", "total")).await), "2");
}

#[tokio::test]
async fn a_record_leaves_a_stream_when_its_condition_cannot_be_computed() {
    let scaled = r#"extend type Note { factor: BigInt scaled: BigInt @computed(expr: "factor * (folder.rank + 1)") }"#;
    let host = Host::open(&format!("{FOLDERS} {scaled}")).await;
    let db = &host.main;
    let admin = &Session::admin();
    let start = write(db, FOLDERS_DATA).await;
    update(db, "Note", "a6", r#"factor: "9000000000000000000""#).await;
    update(db, "Note", "a6", r#"factor: "1""#).await;
    let end = create(db, "Folder", MARKER, "").await;
    for relation in ["notes", "bigNotes"] {
        let field = stream(&format!("{relation}: {{ none: {{ scaled: {{ lt: 0 }} }} }}"), "kind folder { name }");
        let changes = replay(db, admin, &field, start, end).await.join(" ");
        assert_eq!(changes, format!("LEFT a ENTERED a CREATED {MARKER}"), "{relation}");
    }
}
