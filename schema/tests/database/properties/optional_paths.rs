//! What the plain path answers, a faster one never refuses: a query has the same answer with and without optional
//! paths, under the tightest limit that it meets without them.
//!
//! A second root field reads a chosen number of rows, which leaves exactly the rest of `limits.rows_read_max` to the query.

use crate::access::fixture::App;
use crate::fixtures::rng::Rng;
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use vivarium_schema::access::Principal;
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Session};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const POSTS: usize = 240;
/// Only the first of the teams have posts.
const TEAMS: usize = 300;
const TEAMS_WITH_POSTS: usize = 20;
const ROWS_READ_MAX: usize = 1_024;
/// Less than the ids of most posts take, and more than a page does.
const MEMORY_BYTES_MAX: usize = 3_000;
const QUERIES: u64 = 30;
const SCHEMA: &str = r#"
type Pad @collection @access(to: [READ], role: "reader") { id: ID! n: Int }
type Org @collection @access(to: [READ], role: "reader") { id: ID! n: Int! @unique }
type Team @collection @access(to: [READ], role: "reader") { id: ID! n: Int! @unique plan: Int! @index org: Org!
  posts: [Post!]! @relation(inverse: "team") }
type Post @collection @index(fields: ["team", "at"]) @access(to: [READ], role: "reader", where: { noise: { gt: 0 } }) {
  id: ID! at: Int! @index rank: Int! @index kind: Int! @index noise: Int! place: GeoPoint! @index(kind: GEO)
  team: Team! @relation(inverse: "posts") }"#;

const FILTERS: [&str; 10] = [
    "",
    "kind: { eq: 0 }",
    "kind: { eq: 1 }",
    "kind: { eq: 0 } noise: { gt: 2 }",
    "noise: { eq: 3 }",
    "team: { plan: { eq: 0 } }",
    "team: { org: { n: { eq: 0 } } }",
    "team: { org: { n: { eq: 1 } } }",
    "team: { org: { n: { eq: 2 } } }",
    "or: [{ kind: { eq: 1 } } { team: { plan: { eq: 1 } } }]",
];
const ORDERS: [&str; 7] = [
    "{ id: ASC }",
    "{ at: ASC }",
    "{ at: DESC }",
    "{ rank: DESC }",
    "{ noise: ASC }",
    "[{ kind: ASC } { noise: DESC }]",
    "{ distance: { place: { latitude: 50, longitude: 7 } } }",
];
const SELECTIONS: [&str; 5] = [
    "nodes { at }",
    "nodes { at }",
    "nodes { at } pageInfo { hasNextPage hasPreviousPage }",
    "nodes { at } totalCount",
    "aggregate { noise { sum } }",
];

struct World {
    app: App,
}

struct Query {
    field: String,
    session: Session,
    /// Whether the field that uses up rows comes before it.
    is_padded_first: bool,
}

impl Query {
    fn draw(rng: &mut Rng) -> Query {
        let filter = FILTERS[rng.below(FILTERS.len())];
        let order = ORDERS[rng.below(ORDERS.len())];
        let selection = SELECTIONS[rng.below(SELECTIONS.len())];
        let count = 1 + rng.below(6);
        let mut field = format!("posts(where: {{ {filter} }} orderBy: {order} first: {count}) {{ {selection} }}");
        if rng.percent(15) {
            field = format!("teams(where: {{ n: {{ lt: 2 }} }}) {{ nodes {{ {field} }} }}");
        }
        let reader =
            Principal { roles: ["reader".to_owned()].into(), name: "key:r".to_owned(), ..Principal::default() };
        let session = if rng.percent(20) { Session::assume(reader) } else { Session::admin() };
        Query { field, session, is_padded_first: rng.percent(50) }
    }
}

impl World {
    fn new(rng: &mut Rng) -> World {
        let app = App::open(SCHEMA);
        let create = |plural: &str, inputs: Vec<Value>| {
            let mutation =
                format!("mutation($data: [{plural}Create!]!) {{ create{plural}s(data: $data) {{ affectedCount }} }}");
            for inputs in inputs.chunks(500) {
                app.runtime.block_on(app.server.data(&mutation, json!({ "data": inputs })));
            }
        };
        create("Pad", vec![json!({}); ROWS_READ_MAX]);
        create("Org", Vec::from_iter((0..3).map(|n| json!({ "n": n }))));
        // The first organisation has most posts, the second few, and the third most teams.
        let team = |n: usize| {
            let org = usize::from(n >= TEAMS_WITH_POSTS - 2) + usize::from(n >= TEAMS_WITH_POSTS - 1);
            json!({ "n": n, "plan": n / 12, "org": { "connect": { "n": org } } })
        };
        create("Team", Vec::from_iter((0..TEAMS).map(team)));
        let post = |at: usize| {
            let team = if at < POSTS / 2 { at % 2 } else { rng.below(TEAMS_WITH_POSTS) };
            let place = json!({ "latitude": 50.0 + rng.below(100) as f64 / 100.0, "longitude": 7 });
            json!({ "at": at, "rank": rng.below(POSTS), "kind": u8::from(rng.percent(8)), "noise": rng.below(8),
                "place": place, "team": { "connect": { "n": team } } })
        };
        create("Post", Vec::from_iter((0..POSTS).map(post)));
        World { app }
    }

    /// The same records under other limits.
    fn under(&self, limits: Limits) -> Database {
        let first = &self.app.server.database;
        self.app.runtime.block_on(Database::open(first.node().clone(), first.id(), limits)).unwrap()
    }

    /// The same, without optional paths and with them.
    fn plain_and_fast(&self, limits: Limits) -> [Database; 2] {
        [false, true].map(|tries_optional_paths| self.under(Limits { tries_optional_paths, ..limits.clone() }))
    }

    /// The answer to a query beside a field that reads `padding` rows and one more; `None` if a limit refuses it.
    fn ask(&self, database: &Database, query: &Query, padding: usize) -> Option<Value> {
        let mut fields = [query.field.as_str(), "pads(first: 1, offset: $padding) { nodes { n } }"];
        if query.is_padded_first {
            fields.reverse();
        }
        let text = format!("query($padding: Int!) {{ {} }}", fields.join(" "));
        let request = request(&text, json!({ "padding": padding }));
        let mut answer = json(&self.app.runtime.block_on(database.execute(request.into(), &query.session)));
        if answer["errors"].is_null() {
            return Some(answer["data"].take());
        }
        assert_eq!(answer["errors"][0]["extensions"]["code"], "QUERY_TOO_COMPLEX", "{text}\n{answer}");
        None
    }

    /// The most padding with which a query is answered, if it is answered at all.
    fn padding_max(&self, database: &Database, query: &Query) -> Option<usize> {
        self.ask(database, query, 0)?;
        let paddings = Vec::from_iter(1..ROWS_READ_MAX);
        Some(paddings.partition_point(|padding| self.ask(database, query, *padding).is_some()))
    }
}

#[test]
fn no_limit_on_rows_refuses_what_the_plain_path_answers() {
    for seed in law_seeds(1, QUERIES) {
        let mut rng = Rng::new(seed);
        let world = World::new(&mut rng);
        let pairs = [8, 5_000].map(|gather_max| {
            world.plain_and_fast(Limits { rows_read_max: ROWS_READ_MAX as u64, gather_max, ..Limits::default() })
        });
        let mut answered = 0;
        for _ in 0..QUERIES {
            let query = Query::draw(&mut rng);
            let [plain, fast] = rng.pick(&pairs);
            let Some(padding) = world.padding_max(plain, &query) else { continue };
            answered += 1;
            let expected = world.ask(plain, &query, padding);
            assert!(expected.is_some(), "seed {seed}: {}", query.field);
            assert_eq!(world.ask(fast, &query, padding), expected, "seed {seed}, padding {padding}: {}", query.field);
        }
        assert!(answered > QUERIES / 2, "seed {seed}: the limit refuses most queries");
    }
}

#[test]
fn no_limit_on_memory_refuses_what_the_plain_path_answers() {
    for seed in law_seeds(1, QUERIES) {
        let mut rng = Rng::new(seed);
        let world = World::new(&mut rng);
        let [plain, fast] = world.plain_and_fast(Limits { memory_bytes_max: MEMORY_BYTES_MAX, ..Limits::default() });
        let mut answered = 0;
        for _ in 0..QUERIES {
            let query = Query::draw(&mut rng);
            let Some(expected) = world.ask(&plain, &query, 0) else { continue };
            answered += 1;
            assert_eq!(world.ask(&fast, &query, 0), Some(expected), "seed {seed}: {}", query.field);
        }
        assert!(answered > QUERIES / 4, "seed {seed}: the limit refuses most queries");
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for (bug, limit) in [
        ("attempt-is-not-refunded", "rows"),
        ("successful-attempt-counts-as-read", "rows"),
        ("attempt-fails-at-the-row-limit", "rows"),
        ("attempt-fails-at-the-memory-limit", "memory"),
    ] {
        assert_killed(
            bug,
            &format!("properties::optional_paths::no_limit_on_{limit}_refuses_what_the_plain_path_answers"),
        );
    }
}
