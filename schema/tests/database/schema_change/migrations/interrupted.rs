//! Writes, copies and other commands while the functions of a migration are active.

use super::*;
use std::pin::pin;
use std::task::Poll;
use vivarium_schema::plan::Limits;
use vivarium_schema::{CopyOptions, Session};

/// More than one batch has.
const BOOKINGS: usize = 260;

/// Drops the command once it has committed a batch of bookings, as a crash would.
async fn interrupt(commit: &Commit, database: &Database) {
    let mut running = pin!(commit.force(database));
    std::future::poll_fn(|context| {
        let polled = running.as_mut().poll(context);
        assert!(polled.is_pending(), "{polled:?}");
        let progress = database.schema_progress().filter(|it| it.collection == "Booking" && it.records > 0);
        if progress.is_some() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

async fn assert_in_cents(database: &Database, prices: &[usize]) {
    let expected = Vec::from_iter(prices.iter().map(|price| (price * 100).to_string()));
    assert_eq!(listed(database, "bookings", "price").await, expected.join(" "));
    assert_eq!(database.verify().await.unwrap().problems, [""; 0]);
}

#[test]
fn an_interrupted_run_follows_all_writes_and_ends_in_a_copy_or_a_restore_too() {
    run(async {
        let host = app(1, BOOKINGS).await;
        let main = &host.main;
        // Each commit of the function on a booking leaves its own time there, and the number of its tags.
        let waypoint = WAYPOINTS[1].text().replace("cents: Int", "cents: Int seen: String");
        let code = r#"export const Booking = async ({ id, key, price, cents }, tx) => {
          if (price === 13) throw new Error("an unlucky price");
          if (key > 1 && cents === price * 100) return;
          const tags = key > 1 ? 0 : (await tx.admin(`query ($id: ID!) { booking(by: { id: $id }) { tags { totalCount } } }`, { id }))
            .booking.tags.totalCount;
          await tx.admin(`mutation ($id: ID!, $data: BookingUpdate!) { updateBooking(by: { id: $id }, data: $data) { __typename } }`,
            { id, data: { cents: price * 100, seen: `${tags} at ${tx.now}` } });
        };"#;
        let head = IN_CENTS.text().replace("kind: Kind", "kind: Kind seen: String");
        let commit = Commit::of(&head, vec![Commit::at(1).migrations.remove(0), migration(NAMES[1], &waypoint, code)]);
        let seen =
            async |key: usize| values(&ask(main, &format!("{{ booking(by: {{ key: {key} }}) {{ seen }} }}")).await);
        interrupt(&commit, main).await;
        let first = seen(0).await;

        let mut prices = Vec::from_iter((0..BOOKINGS).map(|key| key + 20).chain([7]));
        user_writes(main, &format!("createBooking(data: {{ key: {BOOKINGS}, length: 5, price: 7 }})")).await;
        user_writes(main, "updateBooking(by: { key: 2 }, data: { price: 8 })").await;
        let silent = "mutation @withoutTriggers { updateBooking(by: { key: 3 }, data: { price: 9 }) { __typename } }";
        assert_eq!(ask(main, silent).await.get("errors"), None);
        prices[2..4].copy_from_slice(&[8, 9]);
        user_writes(main, r#"updateBooking(by: { key: 1 }, data: { tags: { create: [{ name: "new" }] } })"#).await;
        assert_has(&seen(1).await, "1 at ");

        let rejected = as_user(main, "updateBooking(by: { key: 4 }, data: { price: 13 })").await;
        assert_eq!(rejected["errors"][0]["extensions"]["code"], "FUNCTION_FAILED");
        assert!(!rejected.to_string().contains("unlucky"), "{rejected}");

        let restored = host.restored(None).await;
        let options = CopyOptions { source: "main", ..CopyOptions::default() };
        host.databases.copy(&Session::admin(), "trial", options, &|quotas| quotas).await.unwrap();
        while host.databases.advance_copies().await.unwrap() {}
        let copy = host.databases.get("trial").await.unwrap().unwrap();
        mutate(&copy, "updateBooking(by: { key: 2 }, data: { price: 6 })").await;

        for database in [main, &restored.main] {
            commit.force(database).await.unwrap();
            assert_in_cents(database, &prices).await;
        }
        assert_eq!(seen(0).await, first, "its batch was not committed again");
        commit.force(&copy).await.unwrap();
        prices[2] = 6;
        assert_in_cents(&copy, &prices).await;
    });
}

#[test]
fn a_count_follows_the_children_that_are_deleted_moved_or_created_during_the_run() {
    run(async {
        let before = r#"
            type Room @collection { id: ID! key: Int! @unique bookings: [Booking!]! @relation(inverse: "room") }
            type Booking @collection { id: ID! key: Int! @unique room: Room @relation(inverse: "bookings") }"#;
        let host = Host::open(before).await;
        let main = &host.main;
        let room = |key: usize| format!("room: {{ connect: {{ key: {key} }} }}");
        let booking = |key: usize| format!("{{ key: {key} {} }}", if key < 2 { room(key) } else { String::new() });
        mutate(main, "createRooms(data: [{ key: 0 }, { key: 1 }, { key: 2 }, { key: 3 }])").await;
        mutate(main, &format!("createBookings(data: [{}])", String::from_iter((0..BOOKINGS).map(booking)))).await;

        let after = before.replace("bookings: [", "booked: Int bookings: [");
        let code = "export const Room = async ({ id }, tx) => {
          const { room } = await tx.admin(`query ($id: ID!) { room(by: { id: $id }) { bookings { totalCount } } }`, { id });
          await tx.admin(`mutation ($id: ID!, $n: Int) { updateRoom(by: { id: $id }, data: { booked: $n }) { __typename } }`,
            { id, n: room.bookings.totalCount });
        };
        export const Booking = () => {};";
        let commit = Commit::of(&after, vec![migration("0001-booked", &after, code)]);
        interrupt(&commit, main).await;
        assert_eq!(listed(main, "rooms", "booked").await, "1 1 0 0");

        mutate(main, "deleteBooking(by: { key: 0 })").await;
        mutate(main, &format!("updateBooking(by: {{ key: 1 }}, data: {{ {} }})", room(2))).await;
        mutate(main, &format!("createBooking(data: {{ key: {BOOKINGS} {} }})", room(3))).await;
        commit.force(main).await.unwrap();
        assert_eq!(listed(main, "rooms", "booked").await, "0 0 1 1");
    });
}

#[test]
#[ignore = "make long"]
fn long_another_schema_change_makes_the_scan_start_again() {
    run(async {
        let host = app(1, BOOKINGS).await;
        let main = &host.main;
        interrupt(&Commit::at(2), main).await;

        let edited = main.schema().await.unwrap().0 + "\ntype Room @collection { id: ID! }";
        main.apply_schema(&edited, ApplyOptions::default()).await.unwrap();
        user_writes(main, "updateBooking(by: { key: 0 }, data: { price: 1 })").await;
        assert!(!main.api_for(&role("user")).await.unwrap().0.contains("cents"));

        Commit::at(2).force(main).await.unwrap();
        assert_in_cents(main, &Vec::from_iter([1].into_iter().chain(21..BOOKINGS + 20))).await;
    });
}

#[test]
#[ignore = "make long"]
fn long_an_old_client_writes_until_the_head_while_two_commands_run() {
    run(async {
        let host = app(0, 2).await;
        let main = &host.main;
        let other = Database::open(host.node().clone(), main.id(), Limits::default()).await.unwrap();
        let writing = async {
            for key in 3.. {
                let response = as_user(main, &new_availability(key, "bob")).await;
                if response.get("errors").is_some() {
                    assert_eq!(response["errors"][0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED", "{response}");
                    return key;
                }
            }
            unreachable!("the head has no such input")
        };

        let commit = Commit::at(1);
        let (count, first, second) = tokio::join!(writing, commit.force(main), commit.force(&other));
        assert_eq!(first.unwrap().version, second.unwrap().version);
        assert!(count > 3, "nothing was written meanwhile");
        let expected = format!("CET UTC CET{}", " UTC".repeat(count - 3));
        assert_eq!(listed(main, "availabilities", "schedule { timeZone }").await, expected);
    });
}
