//! Data that has expired but is still stored is absent for reads, rules and writes.

use super::*;
use vivarium_schema::bulk::Bulk;

/// Of ten documents, the cart `old` expires within an hour, and cascades to the items `old` and `part`. Returns its id.
async fn fill(db: &Database) -> String {
    create(db, "Tag", "t", "").await;
    for (name, fields) in
        [("old", format!(r#"total: 1, team: "red", {}"#, ends(db, 1))), ("kept", "total: 2".to_owned())]
    {
        let one = format!("{{ create: {{ name: {name:?} }} }}");
        create(
            db,
            "Cart",
            name,
            &format!(r#"{fields} shop: {one} items: {one} notes: {one} tags: {{ connect: {{ name: "t" }} }}"#),
        )
        .await;
    }
    create(db, "Item", "part", r#"cart: { connect: { name: "kept" } }, partOf: { connect: { name: "old" } }"#).await;
    update(db, "Item", "old", r#"partOf: { connect: { name: "part" } }"#).await;
    update(db, "Cart", "kept", r#"previous: { connect: { name: "old" } }"#).await;
    read(db, r#"cart(by: { name: "old" }) { id }"#).await
}

const READS: [(&str, &str); 20] = [
    (r#"cart(by: { name: "old" }) { id } node(id: "OLD") { id }"#, "null null"),
    ("carts { totalCount nodes { name previous { id } } }", "1 kept null"),
    ("carts { totalCount } items { totalCount }", "1 1"),
    ("carts(where: { total: { gte: 1 } }) { totalCount }", "1"),
    (r#"carts(where: { name: { in: ["old", "kept"] } }) { totalCount }"#, "1"),
    (r#"carts(where: { id: { eq: "OLD" } }) { totalCount }"#, "0"),
    ("carts(orderBy: { total: ASC }, first: 1) { nodes { name } }", "kept"),
    ("carts(orderBy: { total: DESC }, first: 1) { pageInfo { hasNextPage } }", "false"),
    ("carts(orderBy: { total: ASC }, offset: 1) { nodes { name } }", ""),
    ("carts { aggregate { count total { min sum } } }", "1 2 2"),
    (r#"carts(where: { notes: { some: { name: { eq: "old" } } } }) { totalCount }"#, "0"),
    (r#"carts(where: { tags: { some: { name: { eq: "t" } } } }) { totalCount }"#, "1"),
    ("items { nodes { name cart { name } } }", "kept kept"),
    ("notes(orderBy: { name: ASC }) { nodes { cart { name } } }", "kept null"),
    ("notes(where: { cart: { isNull: true } }) { nodes { name } }", "old"),
    (r#"notes(where: { cart: { id: { eq: "OLD" } } }) { totalCount }"#, "0"),
    ("carts { groups(by: { previous: true }) { key { previous { name } } aggregate { count } } }", "null 1"),
    ("tags { nodes { carts(first: 1) { totalCount nodes { name } } } }", "1 kept"),
    ("shops(where: { carts: { count: { eq: 0 } } }) { nodes { name } }", "old"),
    ("shops(orderBy: [{ carts: { count: ASC } }, { name: ASC }]) { nodes { name } }", "old kept"),
];

#[tokio::test]
async fn reads_are_the_same_before_and_after_the_deletion() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let old = fill(db).await;
    let check = async |documents| {
        assert_eq!(stored(db).await, documents);
        for (query, expected) in READS {
            assert_eq!(read(db, &query.replace("OLD", &old)).await, expected, "{query}");
        }
    };
    assert_eq!(read(db, "carts { totalCount } items { totalCount }").await, "2 3");
    set_clock(db, JUMP).await;
    check(10).await;
    confirm_and_sweep(db).await;
    check(7).await;
}

#[tokio::test]
async fn writes_do_not_find_an_expired_record() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let old = fill(db).await;
    set_clock(db, JUMP).await;
    for field in [
        r#"updateCart(by: { name: "old" }, data: { ends: null })"#,
        r#"deleteCart(by: { id: "OLD" })"#,
        r#"updateItem(by: { name: "part" }, data: { partOf: null })"#,
        r#"createNote(data: { cart: { connect: { id: "OLD" } } })"#,
        r#"createTag(data: { name: "u", carts: { connect: { name: "old" } } })"#,
        r#"updateNote(by: { name: "old" }, data: { cart: { update: { ends: null } } })"#,
    ] {
        let mutation = format!("mutation {{ {} {{ __typename }} }}", field.replace("OLD", &old));
        assert_error(&ask(db, &Session::admin(), &mutation).await, "NOT_FOUND", "");
    }
    let create =
        format!(r#"mutation {{ createCart(data: {{ name: "late", {} }}) {{ cart {{ name }} }} }}"#, ends(db, -1));
    assert_eq!(values(&ask(db, &Session::admin(), &create).await), "late");
    assert_eq!(read(db, "carts { nodes { name } }").await, "kept");
}

#[tokio::test]
async fn a_write_deletes_the_expired_record_in_its_way() {
    for (field, documents) in [
        (r#"createCart(data: { name: "old", items: { create: { name: "part" } } })"#, 9),
        (r#"createCart(data: { id: "OLD", name: "new" })"#, 8),
        (r#"upsertCart(by: { name: "old" }, create: { name: "old" }, update: { total: 5 })"#, 8),
        (r#"updateCart(by: { name: "kept" }, data: { name: "old" })"#, 7),
        (r#"deleteShop(by: { name: "old" })"#, 6),
    ] {
        let Host { main: db, .. } = &Host::open(SCHEMA).await;
        let old = fill(db).await;
        set_clock(db, JUMP).await;
        write(db, &field.replace("OLD", &old)).await;
        assert_eq!(stored(db).await, documents, "{field}");
        assert_eq!(read(db, r#"note(by: { name: "old" }) { cart { id } }"#).await, "null");
    }
}

#[tokio::test]
async fn an_expired_record_grants_no_access_and_holds_no_key() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    fill(db).await;
    let (ann, guest, shops) =
        (&user(db, "ann", "red").await, &user(db, "guest", "red").await, "{ shops { totalCount } }");
    update(db, "User", "guest", &ends(db, 1)).await;
    assert_eq!(values(&ask(db, guest, shops).await), "1");
    set_clock(db, JUMP).await;
    assert_eq!(values(&ask(db, ann, shops).await), "0");
    assert_error(&ask(db, guest, shops).await, "UNAUTHENTICATED", "");
    let create = r#"mutation { createCart(data: { name: "old", team: "red" }) { cart { total } } }"#;
    assert_eq!(values(&ask(db, ann, create).await), "null");
    assert_error(&ask(db, ann, create).await, "UNIQUE_VIOLATION", "");
    assert_eq!(stored(db).await, 10);
}

#[tokio::test]
async fn old_versions_keep_the_horizon_of_their_time() {
    let Host { main: db, .. } =
        &Host::open(&SCHEMA.replace("Cart @collection", r#"Cart @collection @history(retain: "P9D")"#)).await;
    create(db, "Cart", "a", &ends(db, 1)).await;
    let mut versions = vec![create(db, "Cart", "b", &ends(db, JUMP + 1)).await];
    for hours in [JUMP, JUMP + 2] {
        set_clock(db, hours).await;
        versions.push(create(db, "Tag", &hours.to_string(), "").await);
    }
    age_history(db).await;
    confirm_and_sweep(db).await;
    for (version, count) in versions.iter().zip(["2", "1", "0"]) {
        let query = format!(r#"query @asOf(version: "{version}") {{ carts {{ totalCount }} }}"#);
        assert_eq!(values(&ask(db, &Session::admin(), &query).await), count);
    }
}

#[tokio::test]
async fn live_queries_follow_the_horizon_and_streams_the_deletion() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    fill(db).await;
    let mut count = subscribe(db, "items { totalCount }", "3").await;
    let mut stream = subscribe(db, "cartChanges(kinds: [EXPIRED, DELETED]) { kind previous { name } }", "").await;
    set_clock(db, JUMP).await;
    assert_eq!(count.next().await, "1");
    confirm_and_sweep(db).await;
    assert_eq!(stream.next().await, "EXPIRED old");
}

#[tokio::test]
async fn an_expired_entry_is_absent_from_its_bucket() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    for (key, ttl) in [("a", "PT1H"), ("b", "PT1H"), ("c", "PT1H"), ("d", "P9D")] {
        write(db, &format!(r#"putKv(bucket: "x", key: "{key}", value: 5, ttl: "{ttl}")"#)).await;
    }
    set_clock(db, JUMP).await;
    let first = r#"kv(bucket: "x", key: "a") { key } kvs(bucket: "x", first: 1) { entries { key } hasMore }"#;
    assert_eq!(read(db, first).await, "null d false");
    write(db, r#"putKv(bucket: "x", key: "b", value: 7, ifAbsent: true)"#).await;
    write(db, r#"incrementKv(bucket: "x", key: "c")"#).await;
    confirm_and_sweep(db).await;
    assert_eq!(read(db, r#"kvs(bucket: "x") { entries { key value } }"#).await, "b 7 c 1 d 5");
    assert_eq!((stored(db).await, db.expiry_status().await.unwrap().deleted), (0, 1));
}

#[tokio::test]
async fn exports_and_imports_treat_an_expired_record_as_deleted() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let export = async || {
        let mut lines = Vec::new();
        for collection in ["Cart", "Item", "Note", "Tag"] {
            let mut reader = Bulk::of(db).read(collection, Default::default()).await.unwrap();
            while reader.next(&mut lines).await.unwrap() {}
        }
        String::from_utf8(lines).unwrap()
    };
    fill(db).await;
    create(db, "Cart", "again", &ends(db, 1)).await;
    set_clock(db, JUMP).await;
    let batch =
        serde_json::from_str(r#"{ "collection": "Cart", "rows": [{ "record": { "name": "again" } }] }"#).unwrap();
    assert_eq!(Bulk::of(db).write(&batch).await.unwrap().created, 1);
    let hidden = export().await;
    assert_eq!(hidden.lines().count(), 6);
    confirm_and_sweep(db).await;
    assert_eq!(hidden, export().await);
}
