//! What a write costs the change streams that it does not concern, and that their shared readers miss nothing.

use super::fixture::*;
use std::time::Duration;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::{self, Runtime};

const ROOMS: &str = r#"
    type User @collection @account(login: "name") { id: ID! name: String! @unique team: String }
    type Room @collection
      @access(to: [READ], where: { members: { some: { user: { id: { eq: "$user.id" } } } } }) {
      id: ID! name: String! @unique topic: String members: [Member!]! @relation(inverse: "room")
    }
    type Member @collection { id: ID! name: String! @unique room: Room @relation(inverse: "members") user: User }
    type Post @collection
      @access(to: [READ, SUBSCRIBE], where: { room: { members: { some: { user: { id: { eq: "$user.id" } } } } } }) {
      id: ID! name: String! @unique rank: Int room: Room origin: Room
    }"#;

fn link(field: &str, name: impl std::fmt::Display) -> String {
    format!(r#"{field}: {{ connect: {{ name: "{name}" }} }} "#)
}

/// Creates a room, and returns the condition for its posts.
async fn room(db: &Database, name: &str) -> String {
    create(db, "Room", name, "").await;
    let id = values(&ask(db, &Session::admin(), &format!("{{ room(by: {{ name: {name:?} }}) {{ id }} }}")).await);
    format!("room: {{ id: {{ eq: {id:?} }} }}")
}

fn posts(condition: &str) -> String {
    format!("postChanges(where: {{ {condition} }}) {{ kind post {{ name }} }}")
}

#[tokio::test]
async fn a_write_wakes_only_the_streams_of_its_room() {
    let Host { main: db, .. } = &Host::open(ROOMS).await;
    let ann = user(db, "ann", "").await;
    let busy = room(db, "busy").await;
    let quiet = room(db, "quiet").await;
    for name in ["busy", "quiet"] {
        create(db, "Member", name, &(link("room", name) + &link("user", "ann"))).await;
    }
    let mut woken = subscribe_as(db, &ann, &posts(&busy), "").await;
    let mut asleep = subscribe_as(db, &ann, &posts(&quiet), "").await;
    let batches = db.live_metrics().stream_batches;
    for name in ["a", "b", "c"] {
        asleep.poll_idle().await;
        create(db, "Post", name, &link("room", "busy")).await;
        assert_eq!(woken.next().await, format!("CREATED {name}"));
    }
    update(db, "Room", "busy", r#"topic: "t""#).await;
    let last = delete(db, "Member", "busy").await;
    assert_eq!(woken.next().await, ["DELETED null"; 3].join(" "));
    let read = db.live_metrics().stream_batches;
    assert!(read <= batches + 5, "{read} batches after {batches}");

    // The heartbeat passes the commits of the other room, and needs no read for that.
    let heartbeat = asleep.subscription.next().await.unwrap();
    assert!(heartbeat.version >= last && heartbeat.body.starts_with(br#"{"data":{"postChanges":[]},"#));
    assert_eq!(db.live_metrics().stream_batches, read);
    let body: Json = serde_json::from_slice(&heartbeat.body).unwrap();
    update(db, "Post", "a", &link("room", "quiet")).await;
    assert_eq!(asleep.next().await, "CREATED a");
    let resumed = posts(&quiet).replace("(where", &format!("(after: {}, where", body["extensions"]["token"]));
    subscribe_as(db, &ann, &resumed, "CREATED a").await;
}

/// A stream that is opened at an earlier version reads every commit by itself, so it is the oracle of a running one.
#[tokio::test]
async fn a_running_stream_reports_what_a_resumed_one_does() {
    let Host { main: db, .. } = &Host::open(ROOMS).await;
    let admin = Session::admin();
    let ann = user(db, "ann", "").await;
    user(db, "bob", "").await;
    let first = room(db, "0").await;
    room(db, "1").await;
    for name in ["0", "1"] {
        create(db, "Member", name, &(link("room", name) + &link("user", "ann"))).await;
        create(db, "Post", name, &(link("room", "0") + &link("origin", "1") + "rank: 0")).await;
    }
    let feeds = [
        (&ann, posts(&first)),
        (&ann, posts("rank: { eq: 1 }")),
        (&admin, posts(r#"name: { in: ["0", "2"] }"#)),
        (&admin, posts(&format!(r#"{first}, origin: {{ topic: {{ eq: "1" }} }}"#))),
    ];
    let mut streams = Vec::new();
    for (session, field) in &feeds {
        streams.push(subscribe_as(db, session, field, "").await);
    }
    let runtime = Runtime::seeded(1);
    let coin = || runtime.random() % 2;
    let mut positions = Vec::from_iter(streams.iter().map(|stream| stream.version));
    for step in 0..60 {
        let name = coin().to_string();
        let commit = match runtime.random() % 8 {
            0 | 1 => update(db, "Post", &name, &link("room", coin())).await,
            2 => update(db, "Post", &name, &format!("rank: {}", coin())).await,
            3 => update(db, "Member", &name, &link("room", coin())).await,
            4 => update(db, "Member", &name, &link("user", ["ann", "bob"][coin() as usize])).await,
            5 | 6 => update(db, "Room", &name, &format!(r#"topic: "{}""#, coin())).await,
            _ if step % 2 == 0 => {
                create(db, "Post", "2", &link("room", coin())).await;
                delete(db, "Post", "2").await
            }
            _ => {
                apply(db, &format!("{ROOMS} extend type Post {{ added{step}: Int }}")).await;
                update(db, "Post", &name, &link("origin", coin())).await
            }
        };
        for (((session, field), stream), position) in feeds.iter().zip(&mut streams).zip(&mut positions) {
            // Some streams are left behind for a few commits.
            if coin() == 0 {
                continue;
            }
            let expected = replay(db, session, field, std::mem::replace(position, commit), commit).await.join(" ");
            let mut received = Vec::new();
            while received.join(" ").len() < expected.len() {
                received.extend(Some(stream.next().await).filter(|changes| !changes.is_empty()));
            }
            assert_eq!(received.join(" "), expected, "step {step} of {field}");
            // This starts its wait for the next commit. Only a heartbeat can be ready.
            if let Ok(message) = runtime::timeout(Duration::ZERO, stream.subscription.next()).await {
                assert!(message.unwrap().body.starts_with(br#"{"data":{"postChanges":[]}"#), "step {step}");
            }
        }
    }
}

#[tokio::test]
async fn a_rule_finds_its_caller_among_many_members_in_the_past_too() {
    let limits = Limits { rows_read_max: 100, speculative_rows_max: 0, ..Limits::default() };
    let Server { database: db, .. } = &Server::with(ROOMS, limits).await;
    let ann = user(db, "ann", "").await;
    room(db, "large").await;
    for batch in 0..8 {
        let member = |at| format!(r#"{{ name: "{batch}-{at}", {} }}"#, link("room", "large"));
        write(db, &format!("createMembers(data: [{}])", String::from_iter((0..20).map(member)))).await;
    }
    let start = create(db, "Member", "ann", &(link("room", "large") + &link("user", "ann"))).await;
    create(db, "Post", "a", &link("room", "large")).await;
    let end = create(db, "Room", "later", "").await;
    assert_eq!(replay(db, &ann, "postChanges { kind }", start, end).await, ["CREATED"]);
    apply(db, &format!("{ROOMS} extend type Room {{ size: Int }}")).await;
    assert_eq!(replay(db, &ann, "postChanges { kind }", start, end).await, ["CREATED"]);
}
