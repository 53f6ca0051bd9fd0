//! No accepted request outlives its deadline or its memory, whatever multiplies its work.
//!
//! The deadline is a number of steps here. Work that the meter does not see would never reach it.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::{Server, json, request, run};
use serde_json::{Value, json};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;
use vivarium_schema::Session;
use vivarium_schema::memory::MemoryBudget;
use vivarium_schema::plan::Limits;
use vivarium_storage::meter::{self, Holding, RequestMemory};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};
use vivarium_storage::runtime::{self, WorkMeter};

const CASES: u64 = 40;
/// The deadline. Each drawn request needs several times as many steps.
const STEPS_MAX: usize = 1 << 20;
/// What may follow it: one pass over one value.
const LATE_STEPS_MAX: usize = 1 << 19;
const POSTS: usize = 3;
const MIB: usize = 1 << 20;
const SCHEMA: &str = r#"
type Author @collection {
  id: ID! number: Int! @unique posts: [Post!]! @relation(inverse: "author") ticks: [Tick!]! @relation(inverse: "author")
  letters: Int! @computed(expr: "length(join(posts.body, ''))") }
type Part { text: String }
type Post @collection {
  id: ID! number: Int! @unique title: String body: String @search(language: "en") tags: [String!] data: JSON
  parts: [Part!] author: Author @relation(inverse: "posts") }
type Tick @collection { id: ID! number: Int place: GeoPoint @index(kind: GEO)
  author: Author @relation(inverse: "ticks") peers: [Tick!]! @computed(expr: "reach(author.ticks)") }"#;

/// Conditions that read a long value, and that no post satisfies.
fn condition(rng: &mut Rng) -> Value {
    let conditions = [
        json!({ "body": { "matches": "absent" } }),
        json!({ "body": { "contains": "absent" } }),
        json!({ "body": { "endsWith": "absent", "ignoreCase": true } }),
        json!({ "body": { "length": { "eq": 1 } } }),
        json!({ "tags": { "hasAll": ["absent"] } }),
        json!({ "tags": { "hasAny": ["absent"] } }),
        json!({ "data": { "contains": { "list": ["absent"] } } }),
        json!({ "data": { "path": ["list", "999"], "eq": "absent" } }),
        json!({ "parts": { "some": { "text": { "eq": "absent" } } } }),
    ];
    conditions[rng.below(conditions.len())].clone()
}

/// Each argument that takes a filter of posts, which `WHERE` stands for.
const FILTERED: [&str; 13] = [
    "query(VARIABLES) { posts(where: WHERE) { totalCount } }",
    "query(VARIABLES) { posts(where: WHERE, orderBy: { title: ASC }) { nodes { id } } }",
    "query(VARIABLES) { posts(where: WHERE) { aggregate { number { sum } } } }",
    "query(VARIABLES) { posts(where: WHERE) { groups(by: [{ title: true }]) { aggregate { count } } } }",
    "query(VARIABLES) { posts(where: WHERE, search: { text: \"clinic\" }) { nodes { id } } }",
    "query(VARIABLES) { authors { nodes { posts(where: WHERE) { nodes { id } } } } }",
    "query(VARIABLES) { authors(where: { posts: { none: WHERE } }) { totalCount } }",
    "subscription(VARIABLES) { posts(where: WHERE) { nodes { id } } }",
    "mutation(VARIABLES) { updatePosts(where: WHERE, data: { title: \"changed\" }) { affectedCount } }",
    "mutation(VARIABLES) { deletePosts(where: WHERE) { affectedCount } }",
    "mutation(VARIABLES) { deletePost(by: { number: 0 }, if: WHERE) { deletedId } }",
    "mutation(VARIABLES) { updateAuthor(by: { number: 0 }, data: { posts: { deleteMany: WHERE } }) { __typename } }",
    "mutation(VARIABLES) { createPosts(data: [{ number: 0 }], onConflict: { key: NUMBER, action: UPDATE, where: WHERE })
        { affectedCount } }",
];

fn repeated(count: usize, one: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(one)).join(" ")
}

/// A filter that has many conditions, or that names one many times.
fn many_conditions(rng: &mut Rng) -> (String, Value) {
    let count = 200 + rng.below(100);
    let (filter, value) = match rng.below(3) {
        0 => ("$w".to_owned(), json!({ "or": Value::from_iter((0..count).map(|_| condition(rng))) })),
        1 => (format!("{{ or: [{}] }}", "$w ".repeat(count)), condition(rng)),
        _ => (format!("{{ not: {{ and: [{}] }} }}", "$w ".repeat(count)), json!({ "not": condition(rng) })),
    };
    let operation = FILTERED[rng.below(FILTERED.len())];
    (operation.replace("VARIABLES", "$w: PostWhere!").replace("WHERE", &filter), json!({ "w": value }))
}

/// The other multipliers of the work on each record.
fn other_multiplier(rng: &mut Rng) -> (String, Value) {
    let aliases = |count, field: &str| repeated(count, |at| format!("a{at}: {field}"));
    let strings = |count| repeated(count, |at| format!("\"absent{at}\""));
    let few = 10 + rng.below(10);
    let many = 300 + rng.below(200);
    let query = match rng.below(8) {
        0 => format!(
            "{{ posts(search: {{ text: \"clinic\" }}) {{ edges {{ {} }} }} }}",
            aliases(few, "highlights { field }")
        ),
        1 => format!("{{ {} }}", aliases(few, "posts(search: { text: \"\\\"rest clinic\\\"\" }) { totalCount }")),
        2 => format!(
            "{{ posts {{ nodes {{ {} }} }} }} fragment F on Author {{ posts {{ nodes {{ {} }} }} }}",
            aliases(10, "author { ...F }"),
            aliases(few, "data(path: [\"list\", \"999\"])")
        ),
        3 => format!(
            "{{ posts {{ nodes {{ {} }} }} }} fragment F on Author {{ posts {{ nodes {{ {} }} }} }}",
            aliases(10, "author { ...F }"),
            aliases(few, "body")
        ),
        4 => {
            format!("{{ posts(where: {{ body: {{ regex: \"([a-z ]?){{{}}}absent\" }} }}) {{ totalCount }} }}", 4 * many)
        }
        5 => format!(
            "{{ ticks {{ groups(by: [{{ number: true }}], having: {{ or: [{}] }}) {{ aggregate {{ count }} }} }} }}",
            "{ count: { eq: 7 } }".repeat(many)
        ),
        6 => format!(
            "mutation {{ updatePosts(where: {{ number: {{ gte: 0 }} }}, pull: {{ tags: [{}] }}) {{ affectedCount }} }}",
            strings(many)
        ),
        _ => format!(
            "{{ posts(where: {{ tags: {{ hasAll: [{} \"absent\"] }} }}) {{ totalCount }} }}",
            "\"text999\" ".repeat(many)
        ),
    };
    (query, json!({}))
}

async fn filled() -> Server {
    let server = Server::open(SCHEMA).await;
    server.data("mutation { createAuthor(data: { number: 0 }) { __typename } }", json!({})).await;
    let texts = Vec::from_iter((0..1000).map(|at| format!("text{at}")));
    let post = |number: usize| {
        json!({
            "number": number,
            "title": "post",
            "body": format!("clinic {}", "ward bed rest ".repeat(1000)),
            "tags": texts,
            "data": { "list": texts },
            "parts": Value::from_iter(texts.iter().map(|text| json!({ "text": text }))),
            "author": { "connect": { "number": 0 } },
        })
    };
    let ticks =
        Value::from_iter((0..500).map(|number| json!({ "number": number, "author": { "connect": { "number": 0 } } })));
    let create = "mutation($posts: [PostCreate!]!, $ticks: [TickCreate!]!) {
        createPosts(data: $posts) { affectedCount } createTicks(data: $ticks) { affectedCount } }";
    server.data(create, json!({ "posts": Value::from_iter((0..POSTS).map(post)), "ticks": ticks })).await;
    server
}

/// The code of the first error of a request, which may be a subscription, and its response.
async fn outcome(server: &Server, meter: &WorkMeter, (query, variables): &(String, Value)) -> (String, Value) {
    let request = request(query, variables.clone());
    let response = if query.starts_with("subscription") {
        let started = meter.measure(server.database.subscribe(request, &Session::admin())).await;
        started.err().map_or(Value::Null, |refusal| json(&refusal))
    } else {
        json(&meter.measure(server.send(request)).await)
    };
    (response["errors"][0]["extensions"]["code"].as_str().unwrap_or_default().to_owned(), response)
}

#[test]
fn work_ends_at_the_deadline() {
    run(async {
        let full = filled().await;
        let empty = Server::open(SCHEMA).await;
        for seed in law_seeds(1, CASES) {
            let mut rng = Rng::new(seed);
            for case in 0..CASES {
                let drawn = if case % 2 == 0 { many_conditions(&mut rng) } else { other_multiplier(&mut rng) };
                let context = format!("seed {seed}, case {case}: {:.300} {:.200}", drawn.0, drawn.1.to_string());
                let meter = WorkMeter::with_steps_max(STEPS_MAX);
                let (code, response) = outcome(&full, &meter, &drawn).await;
                assert_eq!(code, "DEADLINE_EXCEEDED", "{context}\n{:.300}", response.to_string());
                assert!(meter.steps() <= STEPS_MAX + LATE_STEPS_MAX, "{} steps, {context}", meter.steps());
                // So the steps were those on the records, and not those on the request.
                let (code, response) = outcome(&empty, &WorkMeter::with_steps_max(STEPS_MAX), &drawn).await;
                assert!(["", "NOT_FOUND"].contains(&code.as_str()), "{context}\n{response}");
                empty.data("mutation { deletePosts(where: { number: { eq: 0 } }) { __typename } }", json!({})).await;
            }
        }
        let unchanged = full.data("{ posts(where: { title: { eq: \"post\" } }) { totalCount } }", json!({})).await;
        assert_eq!(unchanged["posts"]["totalCount"], POSTS);
    });
}

#[test]
fn work_on_relatives_ends_at_the_deadline() {
    run(async {
        let server = filled().await;
        let absent = format!("{{ or: [{}] }}", r#"{ body: { contains: "absent" } }"#.repeat(250));
        for selection in [
            format!("authors(where: {{ posts: {{ where: {absent}, count: {{ gt: 0 }} }} }}) {{ totalCount }}"),
            format!(
                "authors(orderBy: {{ postsAggregate: {{ where: {absent}, numberSum: ASC }} }}) {{ nodes {{ id }} }}"
            ),
            format!("authors(where: {{ or: [{}] }}) {{ totalCount }}", "{ letters: { eq: 1 } }".repeat(100)),
            "ticks(where: { peers: { count: { eq: 1 } } }) { totalCount }".to_owned(),
        ] {
            let meter = WorkMeter::with_steps_max(STEPS_MAX);
            let (code, response) = outcome(&server, &meter, &(format!("{{ {selection} }}"), json!({}))).await;
            assert_eq!(code, "DEADLINE_EXCEEDED", "{selection:.100}\n{:.300}", response.to_string());
            assert!(meter.steps() <= STEPS_MAX + LATE_STEPS_MAX, "{} steps, {selection:.100}", meter.steps());
        }
    });
}

/// Arguments that can name a text many times, where `MANY` stands.
const EXPANDING: [&str; 12] = [
    "query($s: String!) { posts(where: { title: { in: [MANY] } }) { totalCount } }",
    "query($s: String!) { authors(where: { posts: { some: { tags: { hasAny: [MANY] } } } }) { totalCount } }",
    "query($s: String!) { posts { nodes { data(path: [MANY]) } } }",
    "query($s: String!) { posts(search: { text: \"a\", fields: [MANY] }) { totalCount } }",
    "query($s: ID!) { nodes(ids: [MANY]) { id } }",
    "subscription($s: String!) { posts(where: { title: { notIn: [MANY] } }) { totalCount } }",
    "mutation($s: String!) { createPost(data: { number: 9, tags: [MANY] }) { __typename } }",
    "mutation($s: String!) { createAuthor(data: { number: 9, posts: { create: [{ number: 9, tags: [MANY] }] } })
        { __typename } }",
    "mutation($s: String!) { updatePost(by: { number: 0 }, push: { tags: [MANY] }) { __typename } }",
    "mutation($s: JSON!) { updatePost(by: { number: 0 }, merge: { data: { list: [MANY] } }) { __typename } }",
    "mutation($s: String!) { deletePost(by: { number: 0 }, if: { title: { in: [MANY] } }) { deletedId } }",
    "mutation($s: String!) { deletePosts(where: { title: { in: [MANY] } }) { affectedCount } }",
];

/// A request of less than 100 kB whose arguments take more than 4 MiB.
fn expanding(rng: &mut Rng) -> (String, Value) {
    let text = "x".repeat(45_000 + rng.below(45_000));
    let spread = |filter: &str| {
        let outer = repeated(15, |at| format!("a{at}: posts {{ nodes {{ author {{ ...F }} }} }}"));
        let inner = repeated(15, |at| format!("a{at}: posts(first: 1) {{ nodes {{ author {{ ...G }} }} }}"));
        format!(
            "{{ {outer} }} fragment F on Author {{ {inner} }}
            fragment G on Author {{ posts(first: 1, where: {filter}) {{ totalCount }} }}"
        )
    };
    let query = match rng.below(6) {
        0 => spread(&format!("{{ title: {{ eq: \"{text}\" }} }}")),
        1 => format!("query($s: String!) {}", spread("{ title: { eq: $s } }")),
        2 => spread("{ title: { regex: \"a{1,200}\" } }"),
        _ => EXPANDING[rng.below(EXPANDING.len())].replace("MANY", &"$s ".repeat(100 + rng.below(100))),
    };
    let variables = if query.contains("$s") { json!({ "s": text }) } else { json!({}) };
    (query, variables)
}

#[test]
fn arguments_stay_within_the_memory_limit() {
    run(async {
        let server = Server::with(SCHEMA, Limits { memory_bytes_max: MIB, ..Limits::default() }).await;
        for seed in law_seeds(1, CASES) {
            let mut rng = Rng::new(seed);
            for case in 0..CASES {
                let drawn = expanding(&mut rng);
                let (code, response) = outcome(&server, &WorkMeter::default(), &drawn).await;
                let message = response["errors"][0]["message"].as_str().unwrap_or_default();
                let is_refused = code == "QUERY_TOO_COMPLEX" && message.contains("limits.memory_bytes_max");
                assert!(is_refused, "seed {seed}, case {case}: {:.300}\n{:.300}", drawn.0, response.to_string());
            }
        }
        // A value that is used once is not refused, even beyond the limit.
        let once =
            "query($s: [String!]!) { posts(where: { id: { isNull: true }, tags: { hasAny: $s } }) { __typename } }";
        server.data(once, json!({ "s": vec!["x"; 9_000] })).await;
    });
}

#[test]
fn conditions_on_one_index_are_planned_in_linear_work() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let mut steps = Vec::new();
        for count in [400, 1_600] {
            let near = json!({ "place": { "near": { "point": { "latitude": 1, "longitude": 2 }, "meters": 10 } } });
            let query = "query($w: TickWhere) { ticks(where: $w) { totalCount } }".to_owned();
            let meter = WorkMeter::default();
            let (code, response) =
                outcome(&server, &meter, &(query, json!({ "w": { "and": vec![near; count] } }))).await;
            assert_eq!(code, "", "{response}");
            steps.push(meter.steps());
        }
        assert!(steps[1] <= 4 * steps[0], "{steps:?}");
    });
}

#[test]
fn writes_that_cannot_commit_are_not_buffered_to_their_end() {
    run(async {
        let server = Server::with(SCHEMA, Limits { memory_bytes_max: MIB, ..Limits::default() }).await;
        let posts = Value::from_iter((0..60).map(|number| json!({ "number": number })));
        server
            .data("mutation($d: [PostCreate!]!) { createPosts(data: $d) { __typename } }", json!({ "d": posts }))
            .await;
        let update =
            "mutation($s: String) { updatePosts(where: { number: { gte: 0 } }, data: { title: $s }) { __typename } }";
        let meter = WorkMeter::default();
        let (code, response) = outcome(&server, &meter, &(update.to_owned(), json!({ "s": "x".repeat(MIB) }))).await;
        assert_eq!(code, "QUERY_TOO_COMPLEX", "{response}");
        // A step for each byte, of which a commit takes 16 MiB.
        assert!(meter.steps() < 20 * MIB, "{}", meter.steps());
    });
}

/// 150 posts of 80 kB.
async fn create_long_posts(server: &Server) {
    for first in (0..150).step_by(30) {
        let posts = repeated(30, |at| format!("{{ number: {}, title: $s }}", first + at));
        let create = format!("mutation($s: String) {{ createPosts(data: [{posts}]) {{ __typename }} }}");
        server.data(&create, json!({ "s": "x".repeat(80_000) })).await;
    }
}

#[test]
fn large_records_are_scanned_in_pieces_and_not_held_beyond_the_limit() {
    run(async {
        // Without columns, a scan reads the records.
        let server = Server::with_cache(SCHEMA, Limits { memory_bytes_max: 3 * MIB, ..Limits::default() }, 0).await;
        create_long_posts(&server).await;
        let counted =
            "{ posts(first: 0, where: { title: { startsWith: \"x\" } }) { totalCount aggregate { number { sum } } } }";
        let expected = json!({ "posts": { "totalCount": 150, "aggregate": { "number": { "sum": "11175" } } } });
        assert_eq!(server.data(counted, json!({})).await, expected);
        for order in ["id: ASC", "number: DESC"] {
            let page = format!("{{ posts(first: 150, orderBy: {{ {order} }}) {{ nodes {{ title }} }} }}");
            let refusal = server.error(&page, json!({})).await;
            assert!(refusal["message"].as_str().unwrap().contains("reads at the same time"), "{refusal}");
        }
    });
}

#[test]
fn a_short_page_in_the_order_of_a_long_text_keeps_few_sort_keys() {
    run(async {
        let server = Server::with(SCHEMA, Limits { memory_bytes_max: 3 * MIB, ..Limits::default() }).await;
        create_long_posts(&server).await;
        let page = "{ posts(first: 1, orderBy: [{ title: DESC }, { number: DESC }]) { nodes { number } } }";
        assert_eq!(server.data(page, json!({})).await["posts"]["nodes"], json!([{ "number": 149 }]));
    });
}

#[test]
fn long_keys_of_groups_count_against_the_memory_limit() {
    run(async {
        let server = Server::with(SCHEMA, Limits { memory_bytes_max: 3 * MIB, ..Limits::default() }).await;
        create_long_posts(&server).await;
        let groups = "{ posts { groups(by: [{ title: true }, { number: true }], first: 1) { aggregate { count } } } }";
        let refusal = server.error(groups, json!({})).await;
        assert!(refusal["message"].as_str().unwrap().contains("limits.memory_bytes_max"), "{refusal}");
    });
}

#[test]
fn a_page_of_long_records_is_whole() {
    run(async {
        let server = Server::open(SCHEMA).await;
        create_long_posts(&server).await;
        let expected = Value::from_iter((10..150).rev().map(|number| json!({ "number": number })));
        for order in ["id: DESC", "number: DESC"] {
            let selection = format!("posts(first: 140, orderBy: {{ {order} }}) {{ nodes {{ number }} }}");
            assert_eq!(server.data(&format!("{{ {selection} }}"), json!({})).await["posts"]["nodes"], expected);
            let after_write = format!(
                "mutation {{ p: updatePost(by: {{ number: 99 }}, data: {{ tags: [] }}) {{ query {{ {selection} }} }} }}"
            );
            assert_eq!(server.data(&after_write, json!({})).await["p"]["query"]["posts"]["nodes"], expected);
        }
    });
}

/// More requests than threads, each on a single record, all make progress. They end when nobody waits for them.
#[test]
fn endless_sections_take_turns() {
    const ENDLESS_STEPS: usize = 24 << 20;
    const PROGRESS_STEPS: usize = 3 << 20;
    run(async {
        let limits = Limits { timeout_ms: 600_000, ..Limits::default() };
        let server = Server::with(SCHEMA, limits).await;
        let create = "mutation($s: String) { createPost(data: { number: 0, title: $s }) { __typename } }";
        server.data(create, json!({ "s": "é".repeat(200_000) })).await;
        // A long request begins on the pool.
        let query =
            format!(r#"{{ posts(where: {{ title: {{ regex: "é{{100}}x\\b" }} }}) {{ totalCount }} }} #{:30000}"#, "");
        let request = Arc::new(request(&query, json!({})));
        let count = std::thread::available_parallelism().unwrap().get() + 1;
        let meters = Vec::from_iter((0..count).map(|_| WorkMeter::with_steps_max(ENDLESS_STEPS)));
        let start = |meter: &WorkMeter| {
            tokio::spawn(meter.measure(server.database.execute(request.clone(), &Session::admin())))
        };
        let running = Vec::from_iter(meters.iter().map(start));
        while meters.iter().any(|meter| meter.steps() < PROGRESS_STEPS) {
            assert!(!running.iter().any(|task| task.is_finished()), "one has ended before another has begun");
            runtime::sleep(Duration::from_millis(1)).await;
        }
        running.iter().for_each(|task| task.abort());
        while Arc::strong_count(&request) > 1 {
            runtime::sleep(Duration::from_millis(1)).await;
        }
        assert!(meters.iter().all(|meter| meter.steps() < ENDLESS_STEPS));
    });
}

/// A request that grows twice, and lets others run while it holds its memory.
async fn grow(sizes: [usize; 2]) {
    for bytes in sizes {
        meter::hold(Holding::Writes, bytes).await.unwrap();
        for _ in 0..3 {
            tokio::task::yield_now().await;
        }
    }
}

/// Requests that are polled in any order stay within their shares and one request more, and all of them end.
#[test]
fn requests_wait_for_memory_and_never_for_each_other() {
    const REQUEST_BYTES_MAX: usize = 8 * MIB;
    const SHARES: usize = 16 * MIB + 4 * MIB;
    // Tokio would stop a task that polls so much without yielding.
    run(tokio::task::unconstrained(async {
        for seed in law_seeds(20, 1) {
            let mut rng = Rng::new(seed);
            let node = MemoryBudget::new(32 * MIB);
            let memory = Arc::new(RequestMemory::new(&node));
            let mut requests: Vec<Pin<Box<dyn Future<Output = ()>>>> = Vec::new();
            for _ in 0..40 {
                let claim = memory.claim(runtime::now() + Duration::from_secs(600), usize::MAX);
                let claim = claim.of_visitor((rng.below(2) == 0).then_some(25));
                let sizes = [MIB, MIB + rng.below(REQUEST_BYTES_MAX - MIB)];
                requests.push(Box::pin(claim.scope(grow(sizes))));
            }
            for _ in 0..100_000 {
                let at = rng.below(requests.len().max(1));
                let poll = |request: &mut Pin<Box<dyn Future<Output = ()>>>| {
                    request.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready()
                };
                match requests.get_mut(at).map(poll) {
                    Some(true) => drop(requests.swap_remove(at)),
                    Some(false) => {}
                    None => break,
                }
                assert!(node.bytes() <= SHARES + 2 * REQUEST_BYTES_MAX, "seed {seed}: {} bytes", node.bytes());
            }
            assert_eq!((requests.len(), node.bytes()), (0, 0), "seed {seed}");
        }
    }));
}

#[test]
fn a_request_that_has_waited_for_memory_is_not_overtaken() {
    run(tokio::task::unconstrained(async {
        let node = MemoryBudget::new(32 * MIB);
        let memory = Arc::new(RequestMemory::new(&node));
        let request = |sizes| {
            let claim = memory.claim(runtime::now() + Duration::from_secs(600), usize::MAX);
            Box::pin(claim.scope(grow(sizes)))
        };
        let mut context = Context::from_waker(Waker::noop());
        let mut first = request([17 * MIB, 17 * MIB]);
        let mut waiting = request([MIB, 8 * MIB]);
        let mut later = request([17 * MIB, 17 * MIB]);
        assert!(first.as_mut().poll(&mut context).is_pending());
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        drop(first);
        assert!(waiting.as_mut().poll(&mut context).is_pending());
        assert_eq!(node.bytes(), MIB);

        assert!(later.as_mut().poll(&mut context).is_pending());
        assert!((0..10).any(|_| waiting.as_mut().poll(&mut context).is_ready()));
        drop(waiting);
        assert!((0..10).any(|_| later.as_mut().poll(&mut context).is_ready()));
    }));
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    for (bug, test) in [
        ("highlights-are-not-metered", "work_ends_at_the_deadline"),
        ("section-outlives-its-deadline", "work_ends_at_the_deadline"),
        ("arguments-are-not-limited", "arguments_stay_within_the_memory_limit"),
        ("buffered-writes-are-not-counted", "writes_that_cannot_commit_are_not_buffered_to_their_end"),
        ("long-documents-are-not-limited", "large_records_are_scanned_in_pieces_and_not_held_beyond_the_limit"),
        ("section-keeps-its-thread", "endless_sections_take_turns"),
        ("later-requests-overtake-for-memory", "a_request_that_has_waited_for_memory_is_not_overtaken"),
        ("requests-never-wait-for-memory", "requests_wait_for_memory_and_never_for_each_other"),
    ] {
        assert_killed(bug, &format!("properties::bounded_requests::{test}"));
    }
}
