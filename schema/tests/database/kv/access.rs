//! Bucket rules.

use super::{Bucket, add, put};
use crate::live::fixture::*;
use vivarium_schema::kv::Change;

const SCHEMA: &str = r#"
    type User @collection @account(login: "name") { id: ID! name: String! @unique team: String }
    extend schema
      @bucket(name: "flags", to: [READ], role: "public")
      @bucket(name: "inbox", to: [CREATE], role: "public")
      @bucket(name: "teams", to: [READ, CREATE, UPDATE, DELETE], role: "user", owner: "$user.team")"#;

#[tokio::test]
async fn each_operation_needs_its_rule() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let [flags, inbox, closed] = ["flags", "inbox", "closed"].map(|name| Bucket::new(db, role("public"), name));
    Bucket::new(db, Session::admin(), "flags").write("k", put("true")).await.unwrap();
    assert_eq!(flags.get("k").await.unwrap(), "true");
    inbox.write("k", put("1")).await.unwrap();
    for bucket in [&flags, &inbox, &closed] {
        for (key, change) in [("k", put("2")), ("k", Change::Delete), ("new", add(1))] {
            assert_eq!(bucket.write(key, change).await, Err(Code::Forbidden));
        }
    }
    for bucket in [&inbox, &closed] {
        assert_eq!([bucket.get("k").await.err(), bucket.pages("", 9).await.err()], [Some(Code::Forbidden); 2]);
    }
}

#[tokio::test]
async fn an_owner_has_its_own_key_and_those_below_it() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    for key in ["blue", "red", "red-x", "red/a", "red/b", "redder"] {
        Bucket::new(db, Session::admin(), "teams").write(key, put("1")).await.unwrap();
    }
    let ann = Bucket::new(db, user(db, "ann", "red").await, "teams");
    assert_eq!(ann.pages("", 2).await.unwrap(), "red red/a | red/b");
    assert_eq!(ann.pages("blue", 2).await.unwrap(), "");
    assert_eq!(ann.get("redder").await, Err(Code::Forbidden));
    assert_eq!(ann.write("blue/a", put("1")).await, Err(Code::Forbidden));
    for (name, team) in [("eve", "red/a"), ("joe", "")] {
        assert_eq!(Bucket::new(db, user(db, name, team).await, "teams").get("red/a").await, Err(Code::Forbidden));
    }
    let (keys, bob) = (r#"kvs(bucket: "teams") { entries { key } }"#, user(db, "bob", "blue").await);
    let mut red = subscribe_as(db, &ann.session, keys, "red red/a red/b").await;
    subscribe_as(db, &bob, keys, "blue").await;
    ann.write("red/a", Change::Delete).await.unwrap();
    assert_eq!(red.next().await, "red red/b");
}
