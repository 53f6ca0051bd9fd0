//! Sharing is access control. For drawn rules, users and writes, every result of a live query equals its subscriber's
//! own query at that version, with its errors and extensions, and the last result is the newest.

use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use vivarium_schema::Message;
use vivarium_schema::file::{Content, Uploads};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};
use vivarium_storage::runtime::timeout;

const LAW: &str = "properties::shared_results::every_live_result_is_that_of_its_subscriber";
const ROUNDS: u64 = 10;
const PATIENCE: Duration = Duration::from_secs(60);
/// Each user with its team. The last one has diagnostics, so its results have warnings.
const USERS: [(&str, &str); 5] = [("ann", "red"), ("bob", "red"), ("cat", "red"), ("eve", "blue"), ("dev", "red")];
const ROOMS: [&str; 2] = ["hall", "den"];
const MESSAGES: usize = 4;

/// Conditions on a room, in which `ME` is the caller. Each lets in a member who is active, a guest, and of its team.
const ADMITTING: [&str; 6] = [
    "{ members: { some: { user: ME } } }",
    "{ members: { some: { user: ME, active: { eq: true } } } }",
    "{ guests: { some: ME } }",
    "{ or: [{ owner: ME }, { members: { some: { user: ME } } }] }",
    "{ or: [{ open: { eq: true } }, { guests: { some: ME } }] }",
    r#"{ team: { eq: "$user.team" }, members: { some: { user: ME } } }"#,
];
const OTHERS: [&str; 7] = [
    r#"{ team: { eq: "$user.team" } }"#,
    r#"{ members: { some: { user: { team: { eq: "$user.team" } } } } }"#,
    "{ guests: { none: ME } }",
    "{ not: { members: { some: { user: ME } } } }",
    "{ members: { where: { active: { eq: true } }, every: { user: ME } } }",
    "{ owner: ME }",
    "{ open: { eq: true } }",
];

/// The page of a room, on which the law shows that results are shared.
const PAGE: &str = r#"messages(where: { room: { id: { eq: "HALL" } } }, orderBy: { rank: DESC }, first: 3) {
    totalCount nodes { name rank secret scan { url } author { name mail } } }"#;
/// Open to all, until it refers to a message.
const NOTICE: &str = r#"notice(by: { name: "board" }) { name message { name rank } }"#;
const QUERIES: [&str; 10] = [
    r#"room(by: { name: "hall" }) { name messages(first: 3) { edges { cursor node { name secret } } } }"#,
    r#"room(by: { name: "hall" }) { name total }"#,
    r#"members(where: { room: { id: { eq: "HALL" } } }) { nodes { active user { name mail } } }"#,
    r#"message(by: { name: "0" }) { rank room { name owner { name } } }"#,
    "messages(orderBy: { rank: ASC }) { nodes { name rank } aggregate { count } }",
    "messages(where: { rank: { gte: 2 } }) { totalCount }",
    "rooms { nodes { name } }",
    "users { nodes { name mail } }",
    "me { name memberships { nodes { room { name } } } }",
    r#"kvs(bucket: "teams") { entries { key } }"#,
];

/// One user's subscription.
struct Follower {
    user: usize,
    field: String,
    subscription: Subscription,
    /// The response to the user's own query, after each commit. It is null while the schema is being changed.
    truths: BTreeMap<Version, Json>,
    last: Json,
    version: Version,
    /// The bodies that it has received. Subscribers of one evaluation get the same allocation.
    bodies: Vec<Arc<[u8]>>,
}

struct Chat {
    host: Host,
    sessions: Vec<Session>,
    followers: Vec<Follower>,
    /// The names of the memberships that exist.
    members: BTreeSet<String>,
    newest: Version,
    /// What has happened, for the message of a failure.
    story: String,
}

#[tokio::test]
async fn every_live_result_is_that_of_its_subscriber() {
    for seed in law_seeds(2, ROUNDS) {
        let rng = &mut Rng::new(seed);
        let mut chat = Chat::open(seed, rng).await;
        let hall = values(&ask(&chat.host.main, &Session::admin(), r#"{ room(by: { name: "hall" }) { id } }"#).await);
        for field in [PAGE, NOTICE, *rng.pick(&QUERIES), *rng.pick(&QUERIES)] {
            for user in 0..USERS.len() {
                chat.follow(user, field.replace("HALL", &hall)).await;
            }
        }
        chat.play_opening().await;
        for round in 0..ROUNDS {
            if round == ROUNDS / 2 {
                chat.change_rules(rng).await;
            }
            for _ in 0..rng.between(1, 3) {
                chat.draw_write(rng).await;
            }
            let Follower { user, field, .. } = chat.followers.swap_remove(rng.below(chat.followers.len()));
            chat.follow(user, field).await;
            chat.settle().await;
        }
        chat.followers.clear();
        chat.host.node().close().await.unwrap();
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_field_that_a_mask_lacks_is_found() {
    assert_killed("mask-lacks-fields-of-rules", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_skipped_collection_is_found() {
    assert_killed("shared-result-skips-a-collection", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_skipped_question_is_found() {
    assert_killed("shared-result-skips-a-question", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_stale_answer_is_found() {
    assert_killed("shared-result-keeps-a-stale-answer", LAW);
}

/// A schema whose rules for a room are drawn from `conditions`.
fn draw_schema(conditions: &[&str], rng: &mut Rng) -> String {
    let room = *rng.pick(conditions);
    let message = if rng.percent(60) { room } else { *rng.pick(conditions) };
    let own = if rng.percent(30) { "@access(to: [READ], where: { author: ME })" } else { "" };
    let mail = *rng.pick(&["ME", r#"{ team: { eq: "$user.team" } }"#, r#"{ name: { ne: "" } }"#]);
    let secret = *rng.pick(&["{ author: ME }", "{ room: { owner: ME } }", "{ room: { open: { eq: true } } }"]);
    let sdl = format!(
        r#"extend schema @bucket(name: "teams", to: [READ], role: "user", owner: "$user.team")
        type User @collection @account(login: "name") @access(to: [READ], role: "user") {{
          id: ID! name: String! @unique @access(to: [READ]) team: String mail: String @access(to: [READ], where: {mail})
          memberships: [Member!]! @relation(inverse: "user") visited: [Room!]! @relation(inverse: "guests")
          owned: [Room!]! @relation(inverse: "owner")
        }}
        type Room @collection @access(to: [READ], role: "user", where: {room}) {{
          id: ID! name: String! @unique open: Boolean team: String owner: User @relation(inverse: "owned")
          members: [Member!]! @relation(inverse: "room") guests: [User!]! @relation(inverse: "visited")
          messages: [Message!]! @relation(inverse: "room") total: Int @computed(expr: "sum(messages.weight)")
        }}
        type Member @collection @access(to: [READ], role: "user", where: {{ room: {room} }}) {{
          id: ID! name: String! @unique active: Boolean
          room: Room! @relation(inverse: "members") user: User! @relation(inverse: "memberships")
        }}
        type Message @collection @index(fields: ["room", "rank"]) {own}
          @access(to: [READ, CREATE], role: "user", where: {{ room: {message} }}, check: {{ author: ME }}) {{
          id: ID! name: String! @unique rank: Int! @index weight: Int! scan: File
          secret: String @access(to: [READ], where: {secret})
          room: Room! @relation(inverse: "messages") author: User!
        }}
        type Notice @collection @access(to: [READ], role: "user", where: {{ isPosted: {{ eq: true }} }}) {{
          id: ID! name: String! @unique isPosted: Boolean! @default(value: true) message: Message
        }}"#
    );
    sdl.replace("ME", r#"{ id: { eq: "$user.id" } }"#)
}

fn link(name: &str) -> String {
    format!(r#"{{ connect: {{ name: "{name}" }} }}"#)
}

fn updating(collection: &str, name: &str, data: &str) -> String {
    format!(r#"update{collection}(by: {{ name: "{name}" }}, data: {{ {data} }})"#)
}

/// A response without what differs between any two requests.
fn comparable(mut response: Json) -> Json {
    response["extensions"]["version"].take();
    for error in response.get_mut("errors").and_then(Json::as_array_mut).into_iter().flatten() {
        error["extensions"]["requestId"].take();
    }
    response
}

impl Chat {
    /// All users but eve are in the hall, and eve has written its messages.
    async fn open(seed: u64, rng: &mut Rng) -> Chat {
        let schema = draw_schema(&ADMITTING, rng);
        let host = Host::open(&schema).await;
        let story = format!("seed {seed}:\n{schema}");
        let mut chat = Chat {
            host,
            sessions: Vec::new(),
            followers: Vec::new(),
            members: BTreeSet::new(),
            newest: Version(0),
            story,
        };
        for (name, team) in USERS {
            let mut session = user(&chat.host.main, name, team).await;
            session.diagnostics = name == "dev";
            chat.sessions.push(session);
            chat.write(&[updating("User", name, &format!(r#"mail: "to {name}""#))]).await;
        }
        chat.write(&ROOMS.map(|name| format!(r#"createRoom(data: {{ name: "{name}", team: "red" }})"#))).await;
        for name in ["ann", "bob", "cat", "dev"] {
            chat.join_or_leave(name, "hall").await;
        }
        let placed = format!("room: {}, author: {}", link("hall"), link("eve"));
        let message =
            |at| format!(r#"createMessage(data: {{ name: "{at}", rank: {at}, weight: 1, secret: "s", {placed} }})"#);
        chat.write(&Vec::from_iter((0..MESSAGES).map(message))).await;
        chat.write(&[r#"createNotice(data: { name: "board" })"#.to_owned()]).await;
        chat
    }

    /// Shows that results are shared, and meets each way to lose one, so that a short run misses none.
    async fn play_opening(&mut self) {
        assert!(self.have_shared(0, 3, "notice"), "users of two teams share what is open to all: {}", self.story);
        for rank in 10..13 {
            self.write(&[updating("Message", "0", &format!("rank: {rank}"))]).await;
            self.settle().await;
        }
        assert!(self.have_shared(1, 2, "messages"), "two members share the page of their room: {}", self.story);
        self.write(&[updating("Notice", "board", &format!("message: {}", link("0")))]).await;
        self.settle().await;
        self.join_or_leave("bob", "hall").await;
        self.write(&[updating("Message", "0", "rank: 1")]).await;
        self.settle().await;
        // The first subscriber leaves, with whose policy the evaluations began.
        self.join_or_leave("ann", "hall").await;
        self.settle().await;
        self.join_or_leave("ann", "hall").await;
        self.join_or_leave("bob", "hall").await;
        self.settle().await;
        // Only a rule reads this field.
        for is_posted in [false, true] {
            self.write(&[updating("Notice", "board", &format!("isPosted: {is_posted}"))]).await;
            self.settle().await;
        }
    }

    async fn change_rules(&mut self, rng: &mut Rng) {
        let schema = draw_schema(&[&ADMITTING[..], &OTHERS[..]].concat(), rng);
        self.story += &format!("\n{schema}");
        apply(&self.host.main, &schema).await;
        let now = self.host.main.execute(request("{ __typename }", Json::Null).into(), &Session::admin()).await;
        let during = Version(self.newest.0 + 1);
        self.newest = now.version.unwrap();
        for follower in self.followers.iter_mut().filter(|_| during < self.newest) {
            follower.truths.insert(during, Json::Null);
        }
        self.note_truths().await;
    }

    async fn draw_write(&mut self, rng: &mut Rng) {
        let user = rng.pick(&USERS).0;
        let room = if rng.percent(75) { ROOMS[0] } else { ROOMS[1] };
        let message = rng.below(MESSAGES).to_string();
        let team = *rng.pick(&["red", "blue"]);
        let member = format!("{user} in {room}");
        let field = match rng.below(16) {
            0..=2 => return self.join_or_leave(user, room).await,
            3 | 4 if self.members.contains(&member) => {
                updating("Member", &member, &format!("active: {}", rng.percent(40)))
            }
            5 => updating("Room", room, &format!("open: {}", rng.percent(50))),
            6 => updating("Room", room, &format!("team: {team:?}")),
            7 => updating("Room", room, &format!("owner: {}", link(user))),
            8 => updating("User", user, &format!("team: {team:?}")),
            9 => updating("Message", &message, &format!("room: {}", link(room))),
            10 | 11 => updating("Message", &message, &format!("author: {}, rank: {}", link(user), rng.below(20))),
            // The total of a room no longer fits its type, which is a field error.
            12 => updating("Message", &message, &format!("weight: {}", rng.pick(&[1, i32::MAX]))),
            13 => return self.upload(&message, rng).await,
            14 => format!(r#"putKv(bucket: "teams", key: "{team}/{message}", value: 1)"#),
            _ => updating("Message", &message, &format!("rank: {}", rng.below(20))),
        };
        self.write(&[field]).await;
    }

    /// Makes a user a member and a guest of a room, or neither.
    async fn join_or_leave(&mut self, user: &str, room: &str) {
        let name = format!("{user} in {room}");
        let guests = |verb: &str| updating("Room", room, &format!(r#"guests: {{ {verb}: {{ name: "{user}" }} }}"#));
        if self.members.remove(&name) {
            return self.write(&[format!(r#"deleteMember(by: {{ name: "{name}" }})"#), guests("disconnect")]).await;
        }
        let data = format!(r#"name: "{name}", active: true, room: {}, user: {}"#, link(room), link(user));
        self.write(&[format!("createMember(data: {{ {data} }})"), guests("connect")]).await;
        self.members.insert(name);
    }

    async fn upload(&mut self, message: &str, rng: &mut Rng) {
        let content = Content::new(rng.next().to_be_bytes().to_vec());
        let field = updating("Message", message, "scan: $scan");
        let variables = json!({ "scan": { "name": "scan", "sha256": content.sha256() } });
        let mut upload = request(&format!("mutation($scan: Upload) {{ {field} {{ __typename }} }}"), variables);
        upload.uploads = Uploads::new(vec![content], None);
        self.commit(upload).await;
    }

    /// Commits mutation fields together.
    async fn write(&mut self, fields: &[String]) {
        let fields =
            String::from_iter(fields.iter().enumerate().map(|(at, it)| format!("f{at}: {it} {{ __typename }} ")));
        self.commit(request(&format!("mutation {{ {fields}}}"), Json::Null)).await;
    }

    /// Commits, notes what each user's own queries give then, and takes the results that are ready.
    async fn commit(&mut self, mutation: Request) {
        self.story += &format!("\n{}", mutation.query);
        let response = self.host.main.execute(mutation.into(), &Session::admin()).await;
        assert_eq!(json(&response).get("errors"), None, "{}", self.story);
        self.newest = response.version.unwrap();
        self.note_truths().await;
        for follower in &mut self.followers {
            if let Ok(next) = timeout(Duration::ZERO, follower.subscription.next()).await {
                follower.take(next, &self.story);
            }
        }
    }

    async fn note_truths(&mut self) {
        for follower in &mut self.followers {
            let truth = own_query(&self.host.main, &self.sessions[follower.user], &follower.field).await;
            follower.truths.insert(self.newest, truth);
        }
    }

    async fn follow(&mut self, user: usize, field: String) {
        let db = &self.host.main;
        let truths = BTreeMap::from([(self.newest, own_query(db, &self.sessions[user], &field).await)]);
        let subscribed = db.subscribe(subscription(&field), &self.sessions[user]).await;
        let subscription = subscribed.unwrap_or_else(|refused| panic!("{} in {}", json(&refused), self.story));
        let mut follower =
            Follower { user, field, subscription, truths, last: Json::Null, version: self.newest, bodies: Vec::new() };
        let first = follower.subscription.next().await;
        follower.take(first, &self.story);
        self.followers.push(follower);
    }

    /// Waits until each subscriber has the newest result.
    async fn settle(&mut self) {
        let mut behind = Vec::from_iter(self.followers.iter_mut().filter(|follower| !follower.is_current()));
        // A subscriber works only while it is polled, so all begin before one is awaited.
        for follower in &mut behind {
            if let Ok(next) = timeout(Duration::ZERO, follower.subscription.next()).await {
                follower.take(next, &self.story);
            }
        }
        for follower in behind {
            while !follower.is_current() {
                let Ok(next) = timeout(PATIENCE, follower.subscription.next()).await else {
                    panic!("{} misses a result of {} in {}", USERS[follower.user].0, follower.field, self.story)
                };
                follower.take(next, &self.story);
            }
        }
    }

    /// Whether two users have got a result of one evaluation, of the first query with this root field.
    fn have_shared(&self, one: usize, other: usize, root: &str) -> bool {
        let bodies = |user: usize| {
            &self.followers.iter().find(|each| each.user == user && each.field.starts_with(root)).unwrap().bodies
        };
        bodies(one).iter().any(|body| bodies(other).iter().any(|same| Arc::ptr_eq(body, same)))
    }
}

/// The oracle, which shares nothing. Its keyword is padded, so that errors have the same locations.
async fn own_query(database: &Database, session: &Session, field: &str) -> Json {
    comparable(ask(database, session, &format!("query        {{ {field} }}")).await)
}

impl Follower {
    fn take(&mut self, next: Result<Message, SubscriptionEnd>, story: &str) {
        let message = next.unwrap_or_else(|end| panic!("{} in {story}", json(&end.response)));
        assert!(message.version >= self.version, "versions ascend in {story}");
        self.version = message.version;
        self.last = comparable(serde_json::from_slice(&message.body).unwrap());
        self.bodies.push(message.body);
        let (_, truth) = self.truths.range(..=self.version).next_back().unwrap();
        let name = USERS[self.user].0;
        assert!(
            self.last == *truth || truth.is_null(),
            "{name} got\n{}\nand not\n{truth}\nfor {} in {story}",
            self.last,
            self.field
        );
    }

    /// No result is sent for a change of the extensions alone.
    fn is_current(&self) -> bool {
        let (_, truth) = self.truths.last_key_value().unwrap();
        ["data", "errors"].iter().all(|part| self.last[*part] == truth[*part])
    }
}
