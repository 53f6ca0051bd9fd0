//! When the sweeper deletes, and when it must not.

use super::*;
use vivarium_schema::write::CASCADE_MAX;

#[tokio::test]
async fn the_leader_deletes_by_itself_after_the_lifetime() {
    let Host { main: db, .. } =
        &Host::open(&SCHEMA.replace(r#"field: "ends""#, r#"field: "ends", after: "PT3H""#)).await;
    for (name, fields) in [("due", ends(db, -2)), ("later", ends(db, 0)), ("never", String::new())] {
        create(db, "Cart", name, &fields).await;
    }
    let mut carts = subscribe(db, "carts(orderBy: { name: ASC }) { nodes { name } }", "due later never").await;
    db.node().runtime().skew(2 * HOUR);
    assert_eq!(carts.next().await, "later never");
    assert_eq!(stored(db).await, 2);
}

#[tokio::test]
async fn more_records_than_one_commit_deletes_vanish_together() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let carts: String = (0..600).map(|name| format!(r#"{{ name: "{name}", {} }}"#, ends(db, 1))).collect();
    write(db, &format!("createCarts(data: [{carts}])")).await;
    let mut stream = subscribe(db, "cartChanges { commit { version } }", "").await;
    set_clock(db, 2).await;
    let deletions = stream.next().await;
    let query =
        format!(r#"query @asOf(version: "{}") {{ carts {{ totalCount }} }}"#, deletions.split(' ').next().unwrap());
    assert_eq!(values(&ask(db, &Session::admin(), &query).await), "0");
    let status = db.expiry_status().await.unwrap();
    assert_eq!((stored(db).await, status.deleted, status.has_backlog), (0, 600, false));
}

#[tokio::test]
async fn a_cascade_beyond_the_limit_is_deleted_in_steps() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    create(db, "Cart", "a", &ends(db, 1)).await;
    let many = "{}".repeat(CASCADE_MAX / 10);
    for relation in ["items"; 10].into_iter().chain(["notes"]) {
        update(db, "Cart", "a", &format!("{relation}: {{ create: [{many}] }}")).await;
    }
    set_clock(db, 2).await;
    assert_eq!(stored(db).await, CASCADE_MAX as u64 / 10);
}

#[tokio::test]
async fn a_cycle_of_more_bytes_than_a_step_goes_in_one_commit() {
    let schema = r#"type Link @collection @ttl(field: "ends") {
        id: ID! name: String! @unique ends: DateTime text: String previous: Link @relation(onDelete: CASCADE)
    }"#;
    let Host { main: db, .. } = &Host::open(schema).await;
    let after = |number: usize| format!(r#"previous: {{ connect: {{ name: "{number}" }} }}"#);
    create(db, "Link", "0", &ends(db, 1)).await;
    for number in 1..=40 {
        let fields = format!(r#"text: "{}" {}"#, "x".repeat(450_000), after(number - 1));
        create(db, "Link", &number.to_string(), &fields).await;
    }
    update(db, "Link", "0", &after(40)).await;

    set_clock(db, 2).await;

    assert_eq!(stored(db).await, 0);
}

#[tokio::test]
async fn a_record_that_cannot_be_deleted_stays_hidden_and_delays_no_other() {
    let schema = format!(
        "{SCHEMA} type Line {{ cart: Cart @relation(onDelete: SET_NULL) }}
        type Order @collection {{ id: ID! name: String! @unique line: Line
          due: DateTime @updatedAt @check(expr: {{ lt: LIMIT }}) }}"
    );
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    apply(db, &schema.replace("lt: LIMIT", &ends(db, 1).replace("ends", "lt"))).await;
    create(db, "Cart", "stuck", &ends(db, 1)).await;
    let stuck = read(db, "carts { nodes { id } }").await;
    create(db, "Order", "o", &format!("line: {{ cart: {stuck:?} }}")).await;
    create(db, "Cart", "next", &ends(db, 1)).await;
    create(db, "Cart", "revoked", "").await;
    set_clock(db, 2).await;
    assert_eq!((stored(db).await, db.expiry_status().await.unwrap().has_backlog), (3, true));
    assert!(db.expiry_lag().as_secs() >= 3_600, "{:?}", db.expiry_lag());
    let mut carts = subscribe(db, "carts { nodes { name } }", "revoked").await;
    // An expiry between the horizon and the sweeper's latest round.
    db.node().runtime().skew(4 * HOUR);
    db.expire().await.unwrap();
    update(db, "Cart", "revoked", &ends(db, -1)).await;
    assert_eq!(carts.next().await, "");
    delete(db, "Order", "o").await;
    db.expire().await.unwrap();
    assert_eq!((stored(db).await, db.expiry_status().await.unwrap().has_backlog), (0, false));
}

#[tokio::test]
async fn a_record_that_is_prolonged_during_a_round_survives() {
    let (Host { main: db, .. }, admin, mut prolonged) = (&Host::open(SCHEMA).await, &Session::admin(), 0);
    for name in 0..30 {
        create(db, "Cart", &name.to_string(), &ends(db, -1)).await;
        let prolong = format!(
            r#"mutation {{ updateCart(by: {{ name: "{name}" }}, data: {{ {} }}) {{ __typename }} }}"#,
            ends(db, 1)
        );
        let (response, swept) = tokio::join!(ask(db, admin, &prolong), db.expire());
        swept.unwrap();
        prolonged += u64::from(response.get("errors").is_none());
    }
    assert!(prolonged > 0);
    assert_eq!(stored(db).await, prolonged);
}

#[tokio::test]
async fn a_wrong_clock_loses_nothing() {
    let host = Host::open(SCHEMA).await;
    let db = &host.main;
    create(db, "Cart", "a", &ends(db, 1)).await;
    set_clock(db, JUMP).await;
    let jump = db.expiry_status().await.unwrap().clock_jump.unwrap();
    assert_eq!((jump.to - jump.from) / HOUR, JUMP);
    assert_eq!(read(db, "carts { totalCount }").await, "0");
    assert_eq!(host.databases.expiry_lag().as_secs() / 3_600, JUMP as u64 - 1);
    assert_eq!(db.confirm_clock(&role("user")).await.unwrap_err().into_failure().code, Code::Forbidden);
    set_clock(db, 0).await;
    assert_eq!(read(db, "carts { totalCount }").await, "1");
    assert!(!db.confirm_clock(&Session::admin()).await.unwrap());
}
