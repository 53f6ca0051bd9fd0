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

const POSTS: usize = 240;
/// Only the first of the teams have posts.
const TEAMS: usize = 300;
const TEAMS_WITH_POSTS: usize = 20;
const ROWS_READ_MAX: usize = 1_024;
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
#[ignore = "prints plans and rows read, to compare two builds"]
fn record() {
    let mut rng = Rng::new(1);
    let world = World::new(&mut rng);
    for gather_max in [8, 100, 5_000] {
        let rows_read_max = ROWS_READ_MAX as u64;
        let database = world.under(Limits { rows_read_max, speculative_rows_max: 0, gather_max, ..Limits::default() });
        for _ in 0..100 {
            let mut query = Query::draw(&mut rng);
            query.session.diagnostics = true;
            let left = world.padding_max(&database, &query);
            let explained = database.explain(request(&format!("{{ {} }}", query.field), Value::Null), &query.session);
            let plan = world.app.runtime.block_on(explained).ok();
            println!(
                "RECORD {gather_max} {} left {left:?} {plan:?} {:?}",
                query.field,
                world.ask(&database, &query, 0)
            );
        }
    }
}
