//! The work and the memory of derived fields: each value is computed once, and each copy is counted.

use crate::access::fixture::{App, Client, leaves};
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_schema::interactive::{Interactive, Mode};
use vivarium_schema::plan::Limits;
use vivarium_schema::{GlobalId, Input};
use vivarium_storage::runtime::{self, WorkMeter};

/// The meter reports steps in portions of this size.
const UNREPORTED_STEPS: usize = 1 << 15;

const TREE: &str = r#"type Folder @collection @history(retain: "P1D")
  @access(to: [READ, UPDATE, HISTORY], role: "guest", where: { lineage: { some: { isOpen: { eq: true } } } }) {
  id: ID! no: Int! @unique tree: Int! @index isOpen: Boolean
  parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent")
  lineage: [Folder!]! @computed(expr: "reach(parent, 0)")
  ancestors: [Folder!]! @computed(expr: "reach(parent)")
  subtree: [Folder!]! @computed(expr: "reach(children, 0)")
}"#;

const COURSES: &str = r#"
type Course @collection { id: ID! no: Int! @unique title: String results: [Result!]! @relation(inverse: "course")
  best: Result @computed(expr: "results", orderBy: { title: ASC })
  titles: String! @computed(expr: "join(results.title, '')") }
type Result @collection { id: ID! points: Int! size: Int @index course: Course! @relation(inverse: "results")
  title: String @computed(expr: "course.title")
  peers: [Result!]! @computed(expr: "course.results")
  winner: Result @computed(expr: "course.results", orderBy: { points: DESC })
  isAbove: Boolean @computed(expr: "points > avg(course.results.points)") }"#;

fn create(app: &App, collection: &str, data: Value) {
    let mutation =
        format!("mutation ($data: [{collection}Create!]!) {{ create{collection}s(data: $data) {{ affectedCount }} }}");
    app.runtime.block_on(app.server.data(&mutation, json!({ "data": data })));
}

/// Creates a chain of folders whose numbers begin at its length. Only its root is open.
fn create_chain(app: &App, length: usize) {
    let below = |no: usize| json!({ "no": no, "tree": length, "parent": { "connect": { "no": no - 1 } } });
    let root = json!({ "no": length, "tree": length, "isOpen": true });
    create(app, "Folder", Value::from_iter(std::iter::once(root).chain((length + 1..2 * length).map(below))));
}

/// Asserts that the query for ten times the size takes at most twelve times the steps. Returns the values of its answer.
fn assert_linear(app: &App, client: &Client<'_>, size: usize, query: &dyn Fn(usize) -> String) -> String {
    let measured = |meter: &WorkMeter, size: usize| {
        let query = query(size);
        let running = app.server.database.execute(request(&query, Value::Null).into(), &client.session);
        let answer = json(&app.runtime.block_on(meter.measure(running)));
        assert!(answer.get("errors").is_none(), "{query}: after {} steps, {answer}", meter.steps());
        leaves(&answer["data"]).join(" ")
    };
    let small = WorkMeter::default();
    measured(&small, size);
    measured(&WorkMeter::with_steps_max(12 * (small.steps() + UNREPORTED_STEPS)), 10 * size)
}

#[test]
fn inherited_rights_cost_as_much_as_the_tree_is_deep() {
    let app = App::open(TREE);
    create_chain(&app, 60);
    create_chain(&app, 600);
    let version = app.admin().values("mutation { createFolder(data: { no: 0, tree: 0 }) { commit { version } } }");
    app.admin().write("deleteFolder(by: { no: 0 })");
    let guest = app.key(&["guest"]);
    let down = |size: usize| format!("{{ folder(by: {{ no: {size} }}) {{ subtree {{ totalCount }} }} }}");
    let up = |size: usize| format!("{{ folder(by: {{ no: {} }}) {{ lineage {{ totalCount }} }} }}", 2 * size - 1);
    let past = |size: usize| format!(r#"query @asOf(version: "{version}") {}"#, down(size));
    let all = |size: usize| {
        let filter = format!("{{ tree: {{ eq: {size} }}, ancestors: {{ none: {{ no: {{ lt: 0 }} }} }} }}");
        format!("{{ folders(where: {filter}) {{ totalCount }} }}")
    };
    let queries: [&dyn Fn(usize) -> String; 4] = [&down, &up, &past, &all];
    for query in queries {
        assert_eq!(assert_linear(&app, &guest, 60, query), "600");
    }
}

#[test]
fn a_value_of_the_parent_costs_as_much_as_the_group_is_large() {
    let app = App::open(COURSES);
    for size in [150, 1_500] {
        create(&app, "Course", json!([{ "no": size }]));
        let result = |at: usize| json!({ "points": at % 2, "size": size, "course": { "connect": { "no": size } } });
        for _ in 0..3 {
            create(&app, "Result", Value::from_iter((0..size / 3).map(result)));
        }
    }
    for (condition, count) in [
        ("isAbove: { eq: true }", "750"),
        ("peers: { count: { gt: 1 } }", "1500"),
        ("peers: { none: { points: { gt: 1 } } }", "1500"),
        ("winner: { points: { eq: 1 } }", "1500"),
    ] {
        let query =
            |size: usize| format!("{{ results(where: {{ size: {{ eq: {size} }}, {condition} }}) {{ totalCount }} }}");
        assert_eq!(assert_linear(&app, &app.admin(), 150, &query), count, "{condition}");
    }
}

#[test]
fn a_write_ends_what_the_operation_remembers() {
    let app = App::open(&TREE.replace("@access(", r#"@access(to: [UPDATE], role: "guest") @access("#));
    create_chain(&app, 4);
    let guest = app.key(&["guest"]);
    let touch = "updateFolder(by: { no: 7 }, data: { tree: 1 }) { folder { no } }";
    let close = "updateFolder(by: { no: 4 }, data: { isOpen: false }) { __typename }";
    assert_eq!(guest.codes(&format!("mutation {{ a: {touch} b: {close} c: {touch} }}")), "NOT_FOUND");
    assert_eq!(guest.codes(&format!("mutation {{ a: {touch} c: {touch} }}")), "");
}

#[test]
fn a_rollback_ends_what_a_long_transaction_remembers() {
    let app = App::open(
        r#"type Door @collection @access(to: [READ], role: "guest", where: { bolts: { count: { eq: 0 } } }) {
          id: ID! no: Int! @unique bolts: [Bolt!]! @relation(inverse: "door") }
        type Bolt @collection @access(to: [READ, CREATE], role: "guest") { id: ID! door: Door @relation(inverse: "bolts") }"#,
    );
    let id = app.admin().values("mutation { createDoor(data: { no: 1 }) { door { id } } }");
    let ids = [GlobalId::parse(&id).unwrap().document];
    let object = |name: &str, value: Input| Input::Object(vec![(name.to_owned(), value)]);
    let bolt = [object("door", object("connect", object("no", Input::Int(1))))];
    let session = app.key(&["guest"]).session;
    app.runtime.block_on(async {
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut open = Interactive::begin(&app.server.database, &session, Mode::ReadWrite, deadline).await.unwrap();
        let [doors, bolts] = ["Door", "Bolt"].map(|name| open.catalog().collection_named(name).unwrap().id);
        let savepoint = open.savepoint().unwrap();
        assert!(open.get(doors, &ids).await.unwrap()[0].is_some());
        open.create(bolts, &bolt).await.unwrap();
        assert!(open.get(doors, &ids).await.unwrap()[0].is_none());
        open.roll_back_to(savepoint);
        assert!(open.get(doors, &ids).await.unwrap()[0].is_some());
    });
}

#[test]
fn copies_of_a_long_related_text_are_counted() {
    let app = App::with(COURSES, Limits { memory_bytes_max: 4 << 20, ..Limits::default() });
    create(&app, "Course", json!([{ "no": 1, "title": "x".repeat(100_000) }]));
    let result = json!({ "points": 1, "course": { "connect": { "no": 1 } } });
    create(&app, "Result", Value::from(vec![result; 100]));
    let admin = app.admin();
    assert_eq!(admin.values(r#"{ results(where: { title: { startsWith: "x" } }) { totalCount } }"#), "100");
    for selection in [
        "results(first: 1, orderBy: { course: { title: ASC } }) { nodes { points } }",
        "results(first: 1, orderBy: { title: ASC }) { nodes { points } }",
        "results(first: 100) { nodes { title } }",
        "courses(first: 1) { nodes { best { points } } }",
        r#"courses(where: { titles: { eq: "" } }) { totalCount }"#,
    ] {
        let answer = admin.ask(&format!("{{ {selection} }}"));
        let error = &answer["errors"][0];
        assert_eq!(error["extensions"]["code"], "QUERY_TOO_COMPLEX", "{selection}");
        let message = error["message"].as_str().unwrap();
        assert!(message.contains("limits.memory_bytes_max") && !message.contains("the filter"), "{message}");
    }
}
