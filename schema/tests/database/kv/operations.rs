//! The operations on a bucket, their conditions and their limits.

use super::{Bucket, add, put};
use crate::live::fixture::*;
use vivarium_schema::database::{Quotas, verify};
use vivarium_schema::kv::{Change, Condition, VALUE_BYTES_MAX};
use vivarium_storage::Space;

async fn open() -> (Host, Bucket) {
    let host = Host::open(TASKS).await;
    let bucket = Bucket::new(&host.main, Session::admin(), "cart");
    (host, bucket)
}

#[tokio::test]
async fn conditions_decide_a_write() {
    let (_host, cart) = open().await;
    let (failed, exact) = (Err(Code::PreconditionFailed), "{ \"b\": 1.10,\n \"a\": 1e400 }");
    assert_eq!(cart.write_if("k", put("0"), Condition::Present).await, failed);
    let first = cart.write_if("k", put("1"), Condition::Absent).await.unwrap();
    assert_eq!(cart.write_if("k", put("2"), Condition::Absent).await, failed);
    let second = cart.write_if("k", put(exact), Condition::Version(first)).await.unwrap();
    assert_eq!(cart.write_if("k", Change::Delete, Condition::Version(first)).await, failed);
    assert_eq!(cart.get("k").await.unwrap(), exact);
    cart.write_if("k", Change::Delete, Condition::Version(second)).await.unwrap();
    assert_eq!(cart.write_if("k", put("3"), Condition::Version(second)).await, failed);
    cart.write("k", Change::Delete).await.unwrap();
    assert_eq!(cart.get("k").await.unwrap(), "");
}

#[tokio::test]
async fn a_scan_pages_in_byte_order_within_its_bucket() {
    let (host, cart) = open().await;
    for key in ["b", "é", "a/2", "a", "Z", "a/10"] {
        cart.write(key, put("null")).await.unwrap();
    }
    Bucket::new(&host.main, Session::admin(), "carts").write("next", put("1")).await.unwrap();
    assert_eq!(cart.pages("", 3).await.unwrap(), "Z a a/10 | a/2 b é");
    assert_eq!(cart.pages("a/", 1).await.unwrap(), "a/10 | a/2");
    assert_eq!(cart.pages("c", 1).await.unwrap(), "");
}

// The simulator's runtime has no `JoinSet`; its kv workload covers this case.
#[cfg(not(madsim))]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_increments_count_once_for_each_idempotency_key() {
    let (_host, cart) = open().await;
    let with_key = |key: usize| Bucket { idempotency_key: Some(key.to_string()), ..cart.clone() };
    let callers = (0..20).map(|number| with_key(number / 2)).chain(vec![cart.clone(); 10]);
    let calls = callers.map(|caller| async move { caller.write("n", add(1)).await.unwrap() });
    let versions = tokio::task::JoinSet::from_iter(calls).join_all().await;
    assert_eq!(std::collections::BTreeSet::from_iter(versions).len(), 20);
    assert_eq!(with_key(0).write("n", add(2)).await, Err(Code::BadUserInput));
    assert_eq!(cart.get("n").await.unwrap(), "20");
}

#[tokio::test]
async fn bad_names_keys_and_values_are_refused() {
    let (host, cart) = open().await;
    for name in ["", "a/b", "a\0", &"b".repeat(10_000)] {
        assert_eq!(Bucket::new(&host.main, Session::admin(), name).get("k").await, Err(Code::BadUserInput));
    }
    cart.write("text", put("\"7\"")).await.unwrap();
    cart.write("full", add(i64::MAX)).await.unwrap();
    let cases = [
        ("", put("1")),
        (&"k".repeat(1_025), put("1")),
        ("k", put("")),
        ("k", put("1,\"injected\":2")),
        ("k", Change::Put { value: b"\"\xff\"".into(), ttl: None }),
        ("k", put(&("[".repeat(10_000) + &"]".repeat(10_000)))),
        ("k", put(&"1".repeat(VALUE_BYTES_MAX + 1))),
        ("k", Change::Increment { by: 1, ttl: Some(std::time::Duration::ZERO) }),
        ("k", Change::Increment { by: 1, ttl: Some(DAY * 40_000) }),
        ("text", add(1)),
        ("full", add(1)),
    ];
    for (at, (key, change)) in cases.into_iter().enumerate() {
        assert_eq!(cart.write(key, change).await, Err(Code::BadUserInput), "case {at}");
    }
    assert_eq!(cart.pages("", 1_001).await, Err(Code::PageTooLarge));
    assert_eq!(cart.pages("", 1_000).await.unwrap(), "full text");
    let largest = Change::Put { value: vec![b'1'; VALUE_BYTES_MAX], ttl: Some(DAY) };
    Bucket::new(&host.main, Session::admin(), &"b".repeat(64)).write(&"k".repeat(1_024), largest).await.unwrap();
}

#[tokio::test]
async fn a_put_replaces_the_expiry_and_an_increment_keeps_it() {
    let (host, cart) = open().await;
    for key in ["counted", "deleted", "forever", "prolonged", "untouched"] {
        cart.write(key, Change::Increment { by: 1, ttl: Some(DAY / 24) }).await.unwrap();
    }
    cart.write("counted", Change::Increment { by: 1, ttl: Some(DAY) }).await.unwrap();
    cart.write("deleted", Change::Delete).await.unwrap();
    cart.write("forever", put("1")).await.unwrap();
    cart.write("prolonged", Change::Put { value: "1".into(), ttl: Some(DAY) }).await.unwrap();
    assert_eq!(verify(host.node(), host.main.id()).await.unwrap().problems, [""; 0]);
    host.travel_to(DAY / 12);
    host.main.expire().await.unwrap();
    assert_eq!(cart.pages("", 9).await.unwrap(), "forever prolonged");
    assert_eq!(host.cells(Space::KeyValue, &[0]).len(), 3, "two pairs and one row of the expiry queue");
}

#[tokio::test]
async fn pairs_belong_to_their_database_and_its_quota() {
    let ((host, cart), admin) = (open().await, &Session::admin());
    let other = Bucket::new(&host.create("other", FILES).await, Session::admin(), "cart");
    other.write("k", put("12345")).await.unwrap();
    assert_eq!(cart.get("k").await.unwrap(), "");
    host.databases.set_quotas(admin, "other", |quotas| Quotas { bytes: Some(1), ..quotas }).await.unwrap();
    other.database.measure().await.unwrap();
    assert_eq!(other.write("more", put("1")).await, Err(Code::Forbidden));
    other.write("k", put("1")).await.unwrap();
    host.databases.drop_database(admin, "other").await.unwrap();
    assert_eq!(other.get("k").await, Err(Code::NotFound));
    host.databases.purge(admin, "other").await.unwrap();
    host.databases.clean_up().await.unwrap();
    assert_eq!(host.cells(Space::KeyValue, &[0]), []);
    for retention_or_catalogs in [0x11, 0x18] {
        assert_eq!(host.cells(Space::Meta, &[retention_or_catalogs, 0, 0, 0, 2]), []);
    }
}
