//! Under a drawn rule with relations, a database with columns answers as one that reads records: now, in the past and in
//! a live query. What a query may read before it is refused does not depend on the values of hidden records.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::run;
use crate::live::fixture::{Database, Server, Session, Version, ask, subscribe_as, user, values, write};
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const STEPS: u64 = 40;
const USERS: usize = 3;
const ROOMS: usize = 8;
const MESSAGES: usize = 200;
const PADS: usize = 200;
/// A segment then has 32 rows.
const CACHE_BYTES: u64 = 512 << 10;
/// Columns need room for 100 segments.
const ROWS_READ_MAX: usize = 3_300;
const SCHEMA: &str = r#"
type User @collection @history @account(login: "name") { id: ID! name: String! @unique team: String }
type Pad @collection @access(to: [READ], role: "user") { id: ID! n: Int text: String }
type Room @collection @history @access(to: [READ, SUBSCRIBE, HISTORY], role: "user", where: { n: { gt: 0 } }) {
  id: ID! n: Int! @unique open: Boolean owner: User members: [Member!]! @relation(inverse: "room")
  price: BigInt! @default(value: "4611686018427387904") worth: BigInt! @computed(expr: "price * count(members)") }
type Member @collection @history { id: ID! user: User! room: Room! @relation(inverse: "members") }
type Message @collection @history @index(fields: ["room", "at"])
  @access(to: [READ, SUBSCRIBE, HISTORY], role: "user", where: RULE) {
  id: ID! n: Int! @unique at: Int! @index size: Int text: String room: Room author: User }"#;

/// `worth` cannot be computed for a room with several members, which leaves a condition on it undecided.
const CONDITIONS: [&str; 9] = [
    r#"{ room: { members: { some: { user: { id: { eq: "$user.id" } } } } } }"#,
    r#"{ room: { members: { none: { user: { team: { eq: "$user.team" } } } } } }"#,
    r#"{ room: { owner: { team: { eq: "$user.team" } } } }"#,
    "{ room: { open: { eq: true } } }",
    "{ room: { worth: { gt: 0 } } }",
    "{ room: { isNull: true } }",
    r#"{ author: { team: { eq: "$user.team" } } }"#,
    r#"{ author: { id: { eq: "$user.id" } } }"#,
    "{ size: { lt: 20 } }",
];
const FILTERS: [&str; 9] = [
    r#"text: { contains: "ZEBRA" ignoreCase: true } at: { gte: 300 }"#,
    "",
    r#"text: { contains: "zebra" }"#,
    "size: { in: [3, 23] }",
    "room: { isNull: true }",
    "not: { room: { open: { eq: true } } }",
    "or: [{ room: { n: { gt: 4 } } } { size: { lt: 3 } }]",
    "not: { size: { gt: 2 } }",
    r#"room: { n: { in: [1, 2] } } text: { contains: "zebra" }"#,
];
const ORDERS: [&str; 4] = ["{ n: ASC }", "{ at: DESC }", "{ at: ASC }", "[{ size: DESC } { n: ASC }]"];
const LIVE: &str =
    "messages(where: { size: { gt: 5 } } orderBy: [{ size: ASC } { n: ASC }] first: 5) { totalCount nodes { n } }";

/// A database, its users, and the version of each of its writes.
struct World {
    server: Server,
    users: Vec<Session>,
    versions: Vec<Version>,
}

impl World {
    async fn new(rule: &str, cache_bytes: u64, writes: &[String]) -> World {
        let server = Server::with_cache(&SCHEMA.replace("RULE", rule), Limits::default(), cache_bytes).await;
        let mut users = Vec::new();
        for n in 0..USERS {
            users.push(user(&server.database, &format!("u{n}"), ["red", "blue"][n % 2]).await);
        }
        let mut world = World { server, users, versions: Vec::new() };
        for field in writes {
            world.write(field).await;
        }
        world
    }

    async fn write(&mut self, field: &str) {
        self.versions.push(write(&self.server.database, field).await);
    }

    /// The answer to a user, now or after one of the writes.
    async fn read(&self, user: usize, field: &str, after_write: Option<usize>) -> String {
        let as_of = after_write.map_or_else(String::new, |at| format!(r#"@asOf(version: "{}")"#, self.versions[at].0));
        values(&ask(&self.server.database, &self.users[user], &format!("query {as_of} {{ {field} }}")).await)
    }
}

fn draw_rule(rng: &mut Rng, depth: usize) -> String {
    match if depth == 0 { 0 } else { rng.below(5) } {
        0 | 1 => (*rng.pick(&CONDITIONS)).to_owned(),
        2 => format!("{{ not: {} }}", draw_rule(rng, depth - 1)),
        3 => format!("{{ and: [{} {}] }}", draw_rule(rng, depth - 1), draw_rule(rng, depth - 1)),
        _ => format!("{{ or: [{} {}] }}", draw_rule(rng, depth - 1), draw_rule(rng, depth - 1)),
    }
}

fn draw_user(rng: &mut Rng) -> String {
    format!(r#"{{ connect: {{ name: "u{}" }} }}"#, rng.below(USERS))
}

fn draw_room(rng: &mut Rng) -> String {
    format!("{{ connect: {{ n: {} }} }}", rng.below(ROOMS))
}

/// Some optional fields of a message, and always its text.
fn draw_fields(rng: &mut Rng) -> String {
    let optional = [
        format!("size: {}", rng.below(40)),
        format!("room: {}", draw_room(rng)),
        format!("author: {}", draw_user(rng)),
    ];
    let optional = Vec::from_iter(optional.into_iter().filter(|_| rng.percent(85))).join(" ");
    format!("text: {:?} {optional}", if rng.percent(8) { "a zebra" } else { "a horse" })
}

/// No two messages have the same `at`, and its order is not that of their ids.
fn draw_message(rng: &mut Rng, n: usize) -> String {
    format!("{{ n: {n} at: {} {} }}", n * 389 % 1_009, draw_fields(rng))
}

fn draw_member(rng: &mut Rng) -> String {
    format!("{{ user: {} room: {} }}", draw_user(rng), draw_room(rng))
}

fn draw_data(rng: &mut Rng) -> Vec<String> {
    let rooms =
        String::from_iter((0..ROOMS).map(|n| format!("{{ n: {n} open: {} owner: {} }}", n % 2 == 0, draw_user(rng))));
    let members = String::from_iter((0..ROOMS).map(|_| draw_member(rng)));
    let messages = String::from_iter((0..MESSAGES).map(|n| draw_message(rng, n)));
    vec![
        format!("createRooms(data: [{rooms}])"),
        format!("createMembers(data: [{members}])"),
        format!("createMessages(data: [{messages}])"),
    ]
}

fn draw_write(rng: &mut Rng, step: usize) -> String {
    let room = format!("{{ n: {{ eq: {} }} }}", rng.below(ROOMS));
    let message = format!("{{ n: {{ eq: {} }} }}", rng.below(MESSAGES));
    match rng.below(7) {
        0 => format!("createMember(data: {})", draw_member(rng)),
        1 => format!("deleteMembers(where: {{ room: {room} }})"),
        2 => format!("updateRooms(where: {room} data: {{ open: {} owner: {} }})", rng.percent(50), draw_user(rng)),
        3 => format!(r#"updateUser(by: {{ name: "u2" }} data: {{ team: {:?} }})"#, rng.pick(&["red", "blue"])),
        4 => format!("createMessage(data: {})", draw_message(rng, MESSAGES + step)),
        5 => format!("updateMessages(where: {message} data: {{ {} }})", draw_fields(rng)),
        _ => format!("deleteMessages(where: {message})"),
    }
}

fn draw_read(rng: &mut Rng) -> String {
    let filter = rng.pick(&FILTERS);
    let order = rng.pick(&ORDERS);
    let window = rng.pick(&["first: 3", "first: 2 offset: 3", "last: 4"]);
    let total = rng.pick(&["", "totalCount"]);
    let messages = format!("messages(where: {{ {filter} }}");
    match rng.below(5) {
        0 => format!("{messages}) {{ aggregate {{ count size {{ sum max }} }} }}"),
        1 => format!("{messages}) {{ groups(by: [{{ text: true }}]) {{ key {{ text }} aggregate {{ count }} }} }}"),
        _ => format!(
            "{messages} orderBy: {order} {window}) {{ {total} nodes {{ n }} pageInfo {{ hasNextPage hasPreviousPage }} }}"
        ),
    }
}

async fn check(seed: u64) {
    let mut rng = Rng::new(seed);
    let rule = draw_rule(&mut rng, 2);
    let data = draw_data(&mut rng);
    let mut columns = World::new(&rule, CACHE_BYTES, &data).await;
    let mut records = World::new(&rule, 0, &data).await;
    let mut shown = records.read(0, LIVE, None).await;
    let mut live = subscribe_as(&columns.server.database, &columns.users[0], LIVE, &shown).await;

    for step in 0..STEPS as usize {
        if rng.percent(40) {
            let field = draw_write(&mut rng, step);
            columns.write(&field).await;
            records.write(&field).await;
            let expected = records.read(0, LIVE, None).await;
            if shown != expected {
                shown = live.next().await;
                assert_eq!(shown, expected, "seed {seed}: {rule}\nafter {field}");
            }
        }
        let user = rng.below(USERS);
        let field = draw_read(&mut rng);
        let past = rng.percent(15).then(|| rng.below(columns.versions.len()));
        let expected = records.read(user, &field, past).await;
        assert_eq!(columns.read(user, &field, past).await, expected, "seed {seed}: {rule}\nu{user}, {past:?}: {field}");
    }
}

#[test]
fn columns_show_what_the_records_show() {
    law_seeds(8, STEPS).for_each(|seed| run(check(seed)));
}

#[tokio::test]
async fn a_member_gets_columns_in_a_large_store_unless_the_documents_are_long() {
    for (large, has_columns) in [("Pads", true), ("Messages", false)] {
        let mut rng = Rng::new(1);
        let mut data = draw_data(&mut rng);
        data.extend((0..ROOMS).map(|n| {
            format!(
                r#"createMember(data: {{ user: {{ connect: {{ name: "u0" }} }} room: {{ connect: {{ n: {n} }} }} }})"#
            )
        }));
        for n in MESSAGES..2 * MESSAGES {
            let noise = String::from_iter((0..4_000).map(|_| char::from(b'a' + rng.below(26) as u8)));
            let at = if large == "Messages" { format!("at: {n}") } else { String::new() };
            data.push(format!("create{large}(data: [{{ n: {n} {at} text: {noise:?} }}])"));
        }
        // The columns of all these records would not stay cached.
        data.extend(vec![format!("createPads(data: [{}])", "{}".repeat(1_000)); 2]);
        let world = World::new(CONDITIONS[0], CACHE_BYTES, &data).await;
        let store = world.server.database.node().store().unwrap();
        store.compact().await.unwrap();

        world.read(0, "messages { aggregate { size { sum } } }", None).await;
        assert_eq!(store.memory().columns > 0, has_columns, "with long {large}");
    }
}

#[tokio::test]
async fn a_costly_test_of_texts_stays_with_an_index_that_spares_it_rows() {
    let costly = r#"where: { text: { contains: "NONE" ignoreCase: true } at: { gte: 0 } }"#;
    let quick = r#"where: { text: { contains: "none" } at: { gte: 0 } }"#;
    let in_a_room = r#"where: { text: { contains: "none" } room: { n: { eq: 1 } } }"#;
    for (filter, has_columns) in [(costly, false), (quick, true), (in_a_room, true)] {
        let world = World::new(CONDITIONS[8], CACHE_BYTES, &draw_data(&mut Rng::new(1))).await;
        let store = world.server.database.node().store().unwrap();

        world.read(0, &format!("messages({filter} orderBy: {{ at: DESC }} first: 3) {{ nodes {{ n }} }}"), None).await;
        assert_eq!(store.memory().columns > 0, has_columns, "{filter}");
    }
}

/// The response to a field beside others that read about `padding` rows; `None` if the limit on rows refuses it.
async fn padded(database: &Database, session: &Session, field: &str, padding: usize) -> Option<String> {
    let pad = |start: usize| {
        let offset = (padding - start).min(PADS - 1);
        format!("p{start}: pads(first: 1 offset: {offset}) {{ nodes {{ n }} }} ")
    };
    let pads = String::from_iter((0..=padding).step_by(PADS).map(pad));
    let response = ask(database, session, &format!("{{ {pads} {field} }}")).await;
    if response["errors"].is_null() {
        return Some(response["data"]["messages"].to_string());
    }
    assert_eq!(response["errors"][0]["extensions"]["code"], "QUERY_TOO_COMPLEX", "{response}");
    None
}

/// The answer to a field, and the most padding with which it is answered.
async fn answer_and_headroom(database: &Database, session: &Session, field: &str) -> (String, usize) {
    let answer = padded(database, session, field, 0).await.expect("it is answered without padding");
    let mut answered = 0;
    let mut refused = ROWS_READ_MAX;
    while answered + 1 < refused {
        let middle = answered.midpoint(refused);
        if padded(database, session, field, middle).await.is_some() {
            answered = middle;
        } else {
            refused = middle;
        }
    }
    assert!(refused < ROWS_READ_MAX, "the limit refuses no padding: {field}");
    (answer, answered)
}

#[tokio::test]
async fn no_refusal_tells_whether_a_hidden_record_matches() {
    let mut data = draw_data(&mut Rng::new(1));
    data.push(format!("createPads(data: [{}])", "{}".repeat(PADS)));
    let mut world = World::new("{ not: { room: { open: { eq: false } } } }", CACHE_BYTES, &data).await;
    let limits = Limits { rows_read_max: ROWS_READ_MAX as u64, speculative_rows_max: 0, ..Limits::default() };
    let first = &world.server.database;
    let limited = Database::open(first.node().clone(), first.id(), limits).await.unwrap();

    for field in [
        r#"messages(where: { text: { eq: "secret" } }) { aggregate { count } }"#,
        r#"messages(where: { text: { eq: "secret" } } orderBy: { size: ASC }) { nodes { n } }"#,
        r#"messages(where: { text: { eq: "secret" } } orderBy: { at: DESC } first: 3) { nodes { n } }"#,
    ] {
        let mut observed = Vec::new();
        for text in ["other", "secret"] {
            let hidden = "{ room: { open: { eq: false } } }";
            world.write(&format!("updateMessages(where: {hidden} data: {{ text: {text:?} }})")).await;
            observed.push(answer_and_headroom(&limited, &world.users[0], field).await);
        }
        assert_eq!(observed[0], observed[1], "{field}");
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let answers = "properties::rules_on_columns::columns_show_what_the_records_show";
    assert_killed("column-rule-skips-a-verdict", answers);
    assert_killed("column-filter-sees-hidden-targets", answers);
    let costs = "properties::rules_on_columns::no_refusal_tells_whether_a_hidden_record_matches";
    assert_killed("column-rule-follows-the-filter", costs);
}
