//! A restored database hides what its backup's `@ttl` lets expire, and waits before it deletes that.

use super::*;
use crate::auth::fixture::NOTES;
use crate::functions::fixture::apply as apply_with_module;
use crate::idle::close;
use vivarium_schema::database::ApplyOptions;
use vivarium_storage::Space;

const TTL: &str = r#"@ttl(field: "ends")"#;
const CARTS: &str = r#"
    type Cart @collection @ttl(field: "ends") {
      id: ID! name: String! @unique ends: DateTime
      shop: Shop @relation(onDelete: RESTRICT) buyer: Buyer @relation(onDelete: CASCADE)
    }
    type Shop @collection { id: ID! name: String! @unique }
    type Buyer @collection { id: ID! name: String! @unique }"#;
const FUNCTION: &str = r#"type Query { answer: Int @function(role: "public") }"#;
const MODULE: &str = "export const answer = () => 42;";
const NAMES: &str = "carts { nodes { name } }";

/// A restored copy in which the only cart expired an hour ago.
async fn restore_with_an_expired_cart() -> Host {
    let host = Host::open(CARTS).await;
    create(&host.main, "Cart", "a", &ends(&host.main, 1)).await;

    let copy = host.restored(None).await;
    set_clock(&copy.main, 2).await;
    assert_eq!(read(&copy.main, NAMES).await, "");
    assert_eq!(stored(&copy.main).await, 1);
    copy
}

#[tokio::test]
async fn a_corrected_lifetime_brings_back_what_the_backup_let_expire() {
    for corrected in ["", r#"@ttl(field: "ends", after: "P7D")"#] {
        let Host { main: db, .. } = &restore_with_an_expired_cart().await;
        db.apply_schema(&CARTS.replace(TTL, corrected), ApplyOptions::default()).await.unwrap();
        db.resume_jobs(&Session::admin()).await.unwrap();
        db.expire().await.unwrap();
        assert_eq!(read(db, NAMES).await, "a", "{corrected}");
    }
}

#[tokio::test]
async fn only_an_erasure_deletes_a_held_record() {
    let host = Host::open(CARTS).await;
    let owners = r#"shop: { create: { name: "s" } } buyer: { create: { name: "b" } }"#;
    create(&host.main, "Cart", "a", &format!("{} {owners}", ends(&host.main, 1))).await;
    create(&host.main, "Cart", "x", &format!(r#"{} buyer: {{ create: {{ name: "x" }} }}"#, ends(&host.main, 1))).await;
    let Host { main: db, .. } = &host.restored(None).await;
    set_clock(db, 2).await;

    let admin = &Session::admin();
    let writes =
        [r#"createCart(data: { name: "a" })"#, r#"deleteShop(by: { name: "s" })"#, r#"deleteBuyer(by: { name: "b" })"#];
    for field in writes {
        let response = ask(db, admin, &format!("mutation {{ {field} {{ __typename }} }}")).await;
        assert_error(&response, "PRECONDITION_FAILED", "vivarium jobs resume");
    }
    create(db, "Shop", "empty", "").await;
    write(db, r#"deleteShop(by: { name: "empty" })"#).await;
    assert_eq!(stored(db).await, 5);

    let buyer = read(db, r#"buyer(by: { name: "x" }) { id }"#).await;
    write(db, &format!(r#"eraseBuyers(ids: ["{buyer}"])"#)).await;
    assert_eq!(stored(db).await, 3);

    assert!(db.resume_jobs(admin).await.unwrap() && !db.resume_jobs(admin).await.unwrap());
    for field in writes {
        write(db, field).await;
    }
}

#[tokio::test]
async fn a_schema_that_a_held_record_does_not_fit_is_rejected_with_the_remedy() {
    let Host { main: db, .. } = &restore_with_an_expired_cart().await;
    let next = CARTS.replace("ends: DateTime", "ends: DateTime total: Int!");
    let forced = || ApplyOptions { force: true, ..ApplyOptions::default() };
    let reason = db.apply_schema(&next, forced()).await.unwrap_err().to_string();
    assert!(reason.contains("has no total") && reason.contains("run `vivarium jobs resume`"), "{reason}");

    db.resume_jobs(&Session::admin()).await.unwrap();
    until("the cart is deleted", async || stored(db).await == 0).await;
    db.apply_schema(&next, forced()).await.unwrap();
}

#[tokio::test]
async fn a_new_database_of_a_restored_cluster_has_no_hold() {
    let restored = Host::open(NOTES).await.restored(None).await;
    let shop = restored.create("shop", CARTS).await;
    create(&shop, "Cart", "a", &ends(&shop, 1)).await;
    set_clock(&shop, 2).await;
    assert_eq!(stored(&shop).await, 0);
}

#[tokio::test]
async fn the_deletion_begins_when_the_jobs_are_resumed() {
    let Host { main: db, .. } = &restore_with_an_expired_cart().await;
    db.resume_jobs(&Session::admin()).await.unwrap();
    until("the cart is deleted", async || stored(db).await == 0).await;
}

#[tokio::test]
async fn the_deletion_begins_after_a_day_if_nobody_resumes_the_jobs() {
    let Host { main: db, .. } = &restore_with_an_expired_cart().await;
    set_clock(db, 23).await;
    assert_eq!(stored(db).await, 1);

    set_clock(db, 25).await;
    assert_eq!(stored(db).await, 0);
}

#[tokio::test]
async fn a_database_closes_during_its_hold_and_opens_for_the_deletion() {
    let host = Host::open(NOTES).await;
    let shop = host.create("shop", NOTES).await;
    apply_with_module(&shop, &format!("{NOTES} {CARTS} {FUNCTION}"), Some(MODULE)).await.unwrap();
    create(&shop, "Cart", "a", &ends(&shop, 1)).await;

    let copy = host.restored(None).await;
    set_clock(&copy.databases.get("shop").await.unwrap().unwrap(), 2).await;
    close(&copy.databases).await;
    let documents = || copy.cells(Space::Document, &shop.id().0.to_be_bytes()).len();
    assert_eq!(documents(), 1);

    // A step of a whole day would be a jump of the clock, so the clock is renewed in between.
    set_clock(&copy.databases.get("shop").await.unwrap().unwrap(), 20).await;
    close(&copy.databases).await;
    copy.node().runtime().skew(25 * HOUR);
    until("the cart is deleted", async || documents() == 0).await;
}
