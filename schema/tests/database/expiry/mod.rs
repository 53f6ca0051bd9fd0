//! `@ttl` and the lifetimes of key-value entries. Tests step the clock; a jump keeps expired data stored behind a horizon.

mod horizon;
mod large_cascade;
mod restore_hold;
mod sweeper;

use crate::live::fixture::*;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "expiry::";
        expiry_uses_local_clock: "horizon::old_versions_keep_the_horizon_of_their_time",
        sweeper_deletes_prolonged_record: "sweeper::a_record_that_is_prolonged_during_a_round_survives",
        index_count_includes_expired: "horizon::reads_are_the_same_before_and_after_the_deletion",
        deleted_user_signs_in: "large_cascade::an_unfinished_delete_is_absent_for_writes_and_accounts",
    }
}

const HOUR: i64 = 3_600_000_000;
/// More hours than the sweeper accepts in one step.
const JUMP: i64 = 48;

const SCHEMA: &str = r#"
    type User @collection @account(login: "name") @ttl(field: "ends") { id: ID! name: String! @unique team: String ends: DateTime }
    type Cart @collection @ttl(field: "ends")
      @access(to: [READ, CREATE], where: { team: { eq: "$user.team" } }) {
      id: ID! name: String! @unique ends: DateTime total: Int @index team: String
      shop: Shop @relation(inverse: "carts", onDelete: RESTRICT)
      previous: Cart @relation(onDelete: SET_NULL)
      items: [Item!]! @relation(inverse: "cart", onDelete: CASCADE)
      notes: [Note!]! @relation(inverse: "cart", onDelete: SET_NULL)
      tags: [Tag!]! @relation(inverse: "carts")
    }
    type Item @collection {
      id: ID! name: String @unique cart: Cart! @relation(inverse: "items") partOf: Item @relation(onDelete: CASCADE)
    }
    type Note @collection { id: ID! name: String @unique cart: Cart @relation(inverse: "notes") }
    type Tag @collection { id: ID! name: String! @unique carts: [Cart!]! @relation(inverse: "tags") }
    type Shop @collection @access(to: [READ], where: { carts: { some: { team: { eq: "$user.team" } } } }) {
      id: ID! name: String! @unique carts: [Cart!]! @relation(inverse: "shop")
    }"#;

/// The field `ends`, this many hours from the node's time.
fn ends(database: &Database, hours: i64) -> String {
    let now = i64::try_from(database.node().runtime().now_micros()).unwrap();
    format!(r#"ends: "{}""#, jiff::Timestamp::from_microsecond(now + hours * HOUR).unwrap())
}

/// Sets the node's clock this many hours ahead of the real one, with a sweep before and after.
async fn set_clock(database: &Database, hours: i64) {
    database.expire().await.unwrap();
    database.node().runtime().skew(hours * HOUR);
    database.expire().await.unwrap();
}

async fn confirm_and_sweep(database: &Database) {
    assert!(database.confirm_clock(&Session::admin()).await.unwrap());
    database.expire().await.unwrap();
    assert!(!database.expiry_status().await.unwrap().has_backlog);
}

async fn read(database: &Database, fields: &str) -> String {
    values(&ask(database, &Session::admin(), &format!("{{ {fields} }}")).await)
}

/// The number of stored documents, which must be consistent.
async fn stored(database: &Database) -> u64 {
    let report = database.verify().await.unwrap();
    assert_eq!(report.problems, [""; 0]);
    report.documents
}
