//! A database with caches answers as one without: under a rule, in the past, after own writes and across schema changes.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::{Server, json, request, run};
use crate::schema_change::cluster::{Cluster, soon, until};
use serde_json::{Value, json};
use vivarium_consensus::shards::Replicas;
use vivarium_schema::Session;
use vivarium_schema::access::Principal;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const STEPS: u64 = 250;
/// Enough for a top-k sort to have a threshold.
const ITEMS: usize = 200;
const SCHEMA: &str = r#"
type Shelf @collection @access(to: [READ], role: "public", where: { number: { gt: 0 } }) {
  id: ID! number: Int! @unique items: [Item!]! @relation(inverse: "shelf") }
type Item @collection @index(fields: ["kind", "price"]) @access(to: [READ], role: "public", where: { name: { ne: "b" } }) {
  id: ID! number: Int! @unique kind: Int size: Int name: String price: Decimal weight: Float tags: [String!]
  shelf: Shelf @relation(inverse: "items") worth: Decimal @computed(expr: "price * kind") }"#;
const FILTERS: [&str; 9] = [
    "{}",
    "{}",
    "{ size: { eq: 7 } }",
    r#"{ not: { id: { in: ["00000000-0000-7000-8000-000000000000"] } } }"#,
    "{ not: { size: { gt: 1, lte: 38 } } }",
    "{ or: [{ weight: { lt: -9 } }, { size: { in: [1, 2] } }] }",
    r#"{ name: { startsWith: "a" }, price: { gte: "8.5" } }"#,
    r#"{ not: { tags: { hasAny: ["c", "a"] } } }"#,
    "{ size: { isNull: true }, name: { isNull: false } }",
];
const ORDERS: [&str; 5] = ["id: ASC", "size: DESC", "weight: ASC", "name: DESC", "price: ASC"];
const STATISTICS: [&str; 4] = [
    "count",
    "count price { count sum min max } worth { count sum max }",
    "size { sum avg max countDistinct } weight { sum min }",
    "name { count countDistinct } shelf { count }",
];

fn item(rng: &mut Rng) -> String {
    let fields = [
        format!("kind: {}", rng.below(4)),
        format!("size: {}", rng.below(40)),
        format!("name: {:?}", rng.pick(&["a", "ab", "b", "c"])),
        format!(r#"price: "{}.5""#, rng.below(10)),
        format!("weight: {}", rng.below(200) as f64 / 10.0 - 10.0),
        format!("tags: [{:?}]", rng.pick(&["a", "b", "c"])),
    ];
    let fields = Vec::from_iter(fields.into_iter().filter(|_| rng.below(8) > 0)).join(" ");
    format!("{fields} shelf: {{ connect: {{ number: {} }} }}", rng.below(3))
}

fn selection(rng: &mut Rng) -> String {
    let (filter, order, statistics) = (rng.pick(&FILTERS), rng.pick(&ORDERS), rng.pick(&STATISTICS));
    let (window, key) = (rng.pick(&["first: 3", "first: 2 offset: 3", "last: 4"]), rng.pick(&["kind", "name", "size"]));
    let page =
        format!("nodes {{ number size }} pageInfo {{ hasNextPage hasPreviousPage }} {}", rng.pick(&["", "totalCount"]));
    match rng.below(5) {
        0 => format!("items(where: {filter}) {{ aggregate {{ {statistics} }} }}"),
        1 => format!(
            "items(where: {filter}) {{ groups(by: [{{ {key}: true }}]) {{ key {{ {key} }} aggregate {{ {statistics} }} }} }}"
        ),
        2 => format!(
            "shelf(by: {{ number: 1 }}) {{ items({window}) {{ {page} }} }} items(where: {filter} {window}) {{ {page} }}"
        ),
        _ => format!("items(where: {filter} orderBy: {{ {order} }} {window}) {{ {page} }}"),
    }
}

/// The databases with columns in memory, with most of them in files, and without any. Each has the versions of its answers.
struct Twins([(Server, Vec<u64>); 3]);

impl Twins {
    /// `VERSION` stands for that of the answer with the number `earlier`.
    async fn agree(&mut self, operation: &str, session: &Session, earlier: usize) {
        let mut answers = Vec::<Value>::new();
        for (server, versions) in &mut self.0 {
            let text = operation.replace("VERSION", &versions.get(earlier).copied().unwrap_or(0).to_string());
            let response = server.database.execute(request(&text, json!({})).into(), session).await;
            assert!(response.errors.is_empty(), "{operation}\n{:#}", json(&response));
            versions.push(response.version.unwrap().0);
            answers.push(json(&response)["data"].take());
        }
        assert_eq!([&answers[0], &answers[1]], [&answers[2]; 2], "{operation}");
    }
}

async fn check(seed: u64) {
    let (mut rng, admin, public) = (Rng::new(seed), Session::admin(), Session::assume(Principal::default()));
    let open = async |cache_bytes| (Server::with_cache(SCHEMA, Limits::default(), cache_bytes).await, Vec::new());
    let mut twins = Twins([open(512 << 10).await, open(128 << 10).await, open(0).await]);
    let shelves =
        String::from_iter((0..3).map(|n| format!("s{n}: createShelf(data: {{ number: {n} }}) {{ __typename }} ")));
    let items = String::from_iter((0..ITEMS).map(|number| format!("{{ number: {number} {} }}", item(&mut rng))));
    twins.agree(&format!("mutation {{ {shelves} createItems(data: [{items}]) {{ affectedCount }} }}"), &admin, 0).await;
    for step in 0..STEPS as usize {
        if step == STEPS as usize / 2 {
            for (server, _) in &twins.0 {
                let options = ApplyOptions { force: true, ..ApplyOptions::default() };
                server.database.apply_schema(&SCHEMA.replace("size: Int", "size: Float"), options).await.unwrap();
            }
        }
        let (read, data) = (selection(&mut rng), item(&mut rng));
        let one = format!("where: {{ number: {{ eq: {} }} }}", rng.below(ITEMS));
        let after_own = |write| format!("mutation {{ {write} {{ query {{ {read} }} }} }}");
        let (operation, session) = match rng.below(12) {
            0 => (after_own(format!("createItem(data: {{ number: {} {data} }})", ITEMS + step)), &admin),
            1 => (after_own(format!("updateItems({one} data: {{ {data} }})")), &admin),
            2 => (after_own(format!("deleteItems({one})")), &admin),
            3 => (format!(r#"query @asOf(version: "VERSION") {{ {read} }}"#), &admin),
            4 | 5 => (format!("{{ {read} }}"), &public),
            _ => (format!("{{ {read} }}"), &admin),
        };
        twins.agree(&operation, session, rng.below(step + 1)).await;
    }
    let stores = twins.0.each_ref().map(|(server, _)| server.database.node().store().unwrap().snapshot());
    let (cached, files) = (stores.each_ref().map(|store| store.segments().bytes()), stores[1].segments().files());
    assert!(cached[0] > 0 && cached[2] == 0 && files.reads > STEPS && files.failures == 0, "{cached:?}, {files:?}");
}

#[test]
fn caches_change_no_answer() {
    law_seeds(1, STEPS).for_each(|seed| run(check(seed)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rules_apply_to_what_replicas_send() {
    let schema = SCHEMA.replace("size: Int", "size: Int text: String");
    let (cluster, plain) = (Cluster::of(2).await, Server::with_cache(&schema, Limits::default(), 0).await);
    let sharded = &cluster.nodes[&1];
    sharded.apply_schema(&schema, ApplyOptions::default()).await.unwrap();
    sharded.node().set_replicas(Replicas::One, soon()).await.unwrap();
    let lacks_shards = || async { !sharded.node().store().unwrap().snapshot().holdings().is_complete() };
    until("the node gives up shards", lacks_shards).await;
    let agree = async |operation: String, session: &Session| {
        let mut answers = Vec::new();
        for database in [sharded, &plain.database] {
            let response = database.execute(request(&operation, json!({})).into(), session).await;
            assert!(response.errors.is_empty(), "{operation}\n{:#}", json(&response));
            answers.push(json(&response)["data"].take());
        }
        assert_eq!(answers[0], answers[1], "{operation}");
    };
    // So long that a replica sends only the fields of a scan.
    let (mut rng, text, public) = (Rng::new(1), "x".repeat(300), Session::assume(Principal::default()));
    let shelves =
        String::from_iter((0..3).map(|n| format!("s{n}: createShelf(data: {{ number: {n} }}) {{ __typename }} ")));
    let items = String::from_iter((0..ITEMS).map(|n| format!("{{ number: {n} text: {text:?} {} }}", item(&mut rng))));
    agree(format!("mutation {{ {shelves} createItems(data: [{items}]) {{ affectedCount }} }}"), &Session::admin())
        .await;
    // Its first field is the one that the rule tests.
    agree("{ items { aggregate { count weight { min } } } }".to_owned(), &public).await;
    for n in 0..40 {
        let page = format!("items(where: {{ kind: {{ eq: {} }} }} orderBy: {{ price: ASC }} first: {n})", n % 4);
        let indexed = format!("item(by: {{ number: {n} }}) {{ text }} page: {page} {{ nodes {{ number text }} }}");
        agree(format!("{{ {indexed} {} }}", selection(&mut rng)), &public).await;
    }
}

#[test]
fn a_nested_list_follows_its_variables_and_its_schema() {
    run(async {
        let server = Server::with_cache(SCHEMA, Limits::default(), 512 << 10).await;
        let ask = async |text: &str, variables: Value| {
            let response = server.database.execute(request(text, variables).into(), &Session::admin()).await;
            assert!(response.errors.is_empty(), "{:#}", json(&response));
            json(&response)["data"]["shelf"]["items"]["nodes"].take()
        };
        let items = "[{ number: 1 size: 9 } { number: 2 size: 7 } { number: 3 size: 8 }]";
        let create =
            format!("mutation {{ createShelf(data: {{ number: 1 items: {{ create: {items} }} }}) {{ __typename }} }}");
        ask(&create, json!({})).await;
        let page = "{ shelf(by: { number: 1 }) { items(first: $n orderBy: { size: ASC }) { nodes { number } } } }";
        let by_size = [2, 3, 1].map(|number| json!({ "number": number }));
        for schema in [&SCHEMA.replace(r#"["kind", "price"]"#, r#"["shelf", "size"]"#), SCHEMA] {
            let options = ApplyOptions { force: true, ..ApplyOptions::default() };
            server.database.apply_schema(schema, options).await.unwrap();
            for n in [1, 2, 1] {
                assert_eq!(ask(&format!("query($n: Int) {page}"), json!({ "n": n })).await, json!(by_size[..n]));
                assert_eq!(ask(&page.replace("$n", &n.to_string()), json!({})).await, json!(by_size[..n]));
            }
        }
    });
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in
        ["columns-ignore-rules", "segment-lacks-own-writes", "column-null-compares-false", "column-sort-drops-ties"]
    {
        assert_killed(bug, "properties::caches::caches_change_no_answer");
    }
    assert_killed("computed-column-repeats-a-row", "properties::caches::caches_change_no_answer");
    assert_killed(
        "cached-select-keeps-variables",
        "properties::caches::a_nested_list_follows_its_variables_and_its_schema",
    );
    assert_killed("replica-omits-a-field", "properties::caches::rules_apply_to_what_replicas_send");
}
