//! `vivarium erase`: canaries are sought in data folders, in new backups and in restores of old ones.

use super::continuous::{Follower, await_coverage, put};
use crate::harness::cluster::{Cluster, Deployment, until};
use crate::harness::{Server, TestDir, fail, stored_bytes, succeed};
use crate::instance::{Instance, cli};
use serde_json::{Value, json};
use std::path::Path;
use vivarium_backup::Decoder;
use vivarium_backup::archive::Generation;

const SCHEMA: &str = r#"
type User @collection @history(retain: "P1D") { id: ID! name: String! @unique city: String @index
  posts: [Post!]! @relation(inverse: "author", onDelete: CASCADE) }
type Post @collection { id: ID! text: String! author: User! @relation(inverse: "posts") }"#;
const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\n";
/// A first name, a later name, a city and a post. No four letters repeat, so compression keeps the first of each whole.
const ANN: [&str; 4] = ["QzJxWvKpYbHd", "MfTgRcLnVsXa", "ZuEoBiDwGyNq", "KrPhSjCmFtUl"];
const BOB: [&str; 4] = ["HxAqOzIvTbWe", "YnLdGkRuJcMp", "VwCsNfXiQgBo", "DlUyEtPaZmSr"];
const NAMES: &str = "{ users(orderBy: { name: ASC }) { totalCount nodes { name } } posts { totalCount } }";

/// Creates a user under an idempotency key, and renames it. Returns its id and the version of that.
fn create(server: &Server, [name, later, city, text]: [&str; 4]) -> (String, String) {
    let data = json!({ "name": name, "city": city, "posts": { "create": [{ "text": text }] } });
    let body = json!({ "query": "mutation ($data: UserCreate!) { createUser(data: $data) { user { id name } } }", "variables": { "data": data } });
    let created = server.call("/graphql", None, &[("idempotency-key", city)], Some(&body)).json();
    let id = created["data"]["createUser"]["user"]["id"].as_str().unwrap_or_else(|| panic!("{created}"));
    let rename = format!(
        "mutation {{ updateUser(by: {{ id: {id:?} }}, data: {{ name: {later:?} }}) {{ commit {{ version }} }} }}"
    );
    (id.into(), server.data(&rename, json!({}))["updateUser"]["commit"]["version"].as_str().unwrap().into())
}

fn only_bob() -> Value {
    json!({ "users": { "totalCount": 1, "nodes": [{ "name": BOB[1] }] }, "posts": { "totalCount": 1 } })
}

/// How many of Ann's and of Bob's values occur. Their ends may be part of a longer match of the compression.
fn count(bytes: &[u8]) -> [usize; 2] {
    let text = String::from_utf8_lossy(bytes);
    [ANN, BOB].map(|values| values.iter().filter(|value| text.contains(&value[2..10])).count())
}

fn in_folders(dirs: &[&str]) -> [usize; 2] {
    count(&Vec::from_iter(dirs.iter().map(|dir| stored_bytes(Path::new(dir)))).concat())
}

fn in_new_backup(url: &str, path: &str) -> [usize; 2] {
    succeed(&["backup", "--url", url, "--out", path]);
    let (_, mut decoder) = Decoder::begin(std::fs::File::open(path).unwrap()).unwrap();
    count(&Vec::from_iter(std::iter::from_fn(|| decoder.next_chunk().unwrap())).concat())
}

fn serve(dir: &TestDir) -> Server {
    let (schema, config) = (dir.write("schema.graphql", SCHEMA), dir.write("config.toml", CONFIG));
    Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--config", &config])
}

#[test]
fn an_erased_user_is_in_no_file_no_new_backup_and_no_restore() {
    let dir = TestDir::new();
    let [data, store, old, new, copy] = ["data", "data/store", "old", "new", "copy"].map(|name| dir.text(name));
    let server = serve(&dir);
    let ((ann, _), (_, then)) = (create(&server, ANN), create(&server, BOB));
    succeed(&["compact", "--url", &server.url]);
    assert_eq!([in_folders(&[&store]), in_new_backup(&server.url, &old)], [[4, 4]; 2]);

    assert!(fail(4, &["erase", "Post", &ann, "--url", &server.url]).contains("not an id of Post"));
    assert!(succeed(&["erase", "User", &ann, "--dry-run", "--url", &server.url]).contains("Post"));
    assert_eq!(succeed(&["erase", "User", &ann, "--url", &server.url]).lines().count(), 2);
    server.kill();
    let server = serve(&dir);
    assert_eq!([in_folders(&[&data]), in_new_backup(&server.url, &new)], [[4, 4], [0, 4]]);
    let report = succeed(&["restore", &old, "--collection", "User", "--collection", "Post", "--url", &server.url]);
    assert!(report.contains("stay erased"), "{report}");
    std::fs::create_dir(dir.path("data/store.damaged-1")).unwrap();
    assert!(fail(4, &["compact", "--url", &server.url]).contains("store.damaged-1 is another copy"));
    assert_eq!(in_folders(&[&data]), [0, 4]);
    server.kill();
    assert_eq!(serve(&dir).data(&format!("query @asOf(version: {then:?}) {NAMES}"), json!({})), only_bob());

    assert!(fail(10, &["restore", &new, "--erasures-from", &old, "--data", &copy]).contains("is older than"));
    assert!(cli(&dir, "restore old --data whole").exit(0).1.contains("erased after this backup are back"));
    succeed(&["restore", &old, "--erasures-from", &new, "--data", &copy]);
    assert_eq!(in_folders(&[&copy]), [0, 4]);
    succeed(&["check", "--data", &copy]);
}

#[test]
fn a_restore_to_an_earlier_moment_repeats_the_later_erasures() {
    let dir = TestDir::new();
    let server = serve(&dir);
    let _follower = Follower::start(&dir, &server.url, "");
    await_coverage(&dir, put(&server, "first"), &[]);
    let ((ann, _), (_, then)) = (create(&server, ANN), create(&server, BOB));
    succeed(&["erase", "User", &ann, "--url", &server.url]);
    succeed(&["compact", "--url", &server.url]);
    let report = await_coverage(&dir, put(&server, "last"), &[]);
    assert_eq!(report["generations"].as_array().unwrap().len(), 1, "the cut of the log leaves no gap");
    let [copy, erased, whole] = ["copy", "erased", "whole"].map(|name| dir.text(name));
    succeed(&["restore", &copy, "--at", &then, "--data", &erased]);
    succeed(&["restore", &copy, "--at", &then, "--without-erasures", "--data", &whole]);
    assert_eq!([in_folders(&[&erased]), in_folders(&[&whole])], [[0, 4], [4, 4]]);
    succeed(&["restore", &copy, "--data", &dir.text("newest")]);
    assert_eq!(in_folders(&[&dir.text("newest")]), [0, 4], "the replayed log has the values");
}

#[test]
fn an_erasure_is_repeated_after_its_database_was_purged() {
    let source = Instance::open();
    let Instance { server, dir } = &source;
    source.declare("tenant", SCHEMA);
    let create =
        json!({ "query": format!("mutation {{ createUser(data: {{ name: {:?} }}) {{ user {{ id }} }} }}", ANN[0]) });
    let created = server.post("/db/tenant/graphql", None, &create).json();
    let follower = Follower::start(dir, &server.url, "--snapshot-every 1s");
    let generations = || Generation::list(&dir.path("copy")).unwrap_or_default();
    let await_generations =
        |count: usize| until("a generation begins", || (generations().len() >= count).then_some(()));
    await_generations(1);
    let then = put(server, "then");
    // A snapshot may be in progress, and a log goes on while the next one catches up.
    let ended_before = generations().len() + 1;
    await_generations(ended_before + 2);
    let ann = created["data"]["createUser"]["user"]["id"].as_str().unwrap();
    for line in [&format!("erase --database tenant User {ann}"), "database drop tenant", "database purge tenant"] {
        source.cli(line).succeed();
    }
    until("the purge ends", || (!source.cli("database list").succeed().contains("tenant")).then_some(()));
    await_generations(generations().len() + 2);
    drop(follower);
    let (_, report) = cli(dir, &format!("restore copy --at {then} --data erased")).exit(0);
    assert!(report.contains("Repeated the later erasure of 1 record") && !report.contains("Warning"), "{report}");
    assert_eq!(in_folders(&[&dir.text("erased")]), [0, 0]);

    let all = generations();
    for generation in &all[ended_before..all.len() - 1] {
        generation.log_file().delete().unwrap();
        generation.snapshot_file().delete().unwrap();
    }
    let (_, report) = cli(dir, &format!("restore copy --at {then} --data warned")).exit(0);
    assert!(report.contains("Warning: the database tenant was purged"), "{report}");
}

#[test]
fn an_erasure_reaches_every_node_of_a_sharded_cluster() {
    let mut deployment = Deployment::new(2, SCHEMA);
    deployment.arguments = vec!["--config".into(), deployment.test_dir.write("config.toml", CONFIG)];
    let (cluster, dir) = (Cluster::bootstrap(deployment), TestDir::new());
    cluster.spread(1);
    let ((ann, _), (_, then)) = cluster.with(1, |server| (create(server, ANN), create(server, BOB)));
    let queries = [NAMES.to_owned(), format!("query @asOf(version: {then:?}) {NAMES}")];
    let read = |number| queries.clone().map(|query| cluster.with(number, |server| server.data(&query, json!({}))));
    let found = || in_folders(&[&cluster.data(1), &cluster.data(2)]);
    assert!([1, 2].map(read).concat().iter().all(|data| data["users"]["totalCount"] == 2));
    assert_eq!(found(), [4, 4]);
    let delete = format!("mutation {{ deleteUser(by: {{ id: {ann:?} }}) {{ deletedId }} }}");
    cluster.with(1, |server| server.data(&delete, json!({})));
    succeed(&["erase", "User", &ann, "--url", &cluster.url(2)]);
    assert_eq!([1, 2].map(read).concat(), vec![only_bob(); 4]);
    assert_eq!(in_new_backup(&cluster.url(1), &dir.text("new")), [0, 4]);
    for number in [1, 2] {
        succeed(&["compact", "--url", &cluster.url(number)]);
    }
    assert_eq!(found(), [0, 4]);
}

#[test]
#[ignore = "make long"]
fn long_more_deleted_records_than_one_commit_takes_along_are_erased_in_steps() {
    let dir = TestDir::new();
    let server = serve(&dir);
    let ((ann, _), _) = (create(&server, ANN), create(&server, BOB));
    let posts = vec![json!({ "text": ANN[3], "author": { "connect": { "id": ann } } }); 1_000];
    let create = "mutation ($posts: [PostCreate!]!) { createPosts(data: $posts) { affectedCount } }";
    let delete = format!(
        "mutation {{ deletePosts(where: {{ text: {{ eq: {:?} }} }}, maxAffected: 2000) {{ affectedCount }} }}",
        ANN[3]
    );
    for _ in 0..11 {
        server.data(create, json!({ "posts": posts }));
        server.data(&delete, json!({}));
    }
    assert!(fail(4, &["erase", "User", &ann, "--dry-run", "--url", &server.url]).contains("in steps"));
    assert_eq!(succeed(&["erase", "User", &ann, "--url", &server.url]).lines().count(), 11_002);
    succeed(&["compact", "--url", &server.url]);
    assert_eq!(in_folders(&[&dir.text("data")]), [0, 4]);
}

#[test]
fn an_erasure_warns_of_a_cascade_whose_history_ends_before_that_of_its_end() {
    let dir = TestDir::new();
    let server = serve(&dir);
    let likes = "type Like @collection @history { id: ID! post: Post! @relation(onDelete: CASCADE) }";
    succeed(&["schema", "apply", &dir.write("likes.graphql", &format!("{SCHEMA} {likes}")), "--url", &server.url]);
    let (_, warnings) = cli(&dir, &format!("erase User {} --url {}", create(&server, ANN).0, server.url)).exit(0);
    assert!(warnings.contains("Like keeps its history longer than Post"), "{warnings}");
}

#[test]
fn a_scrub_cuts_the_log_of_a_store_without_erasures() {
    let dir = TestDir::new();
    let server = serve(&dir);
    create(&server, ANN);
    std::fs::create_dir(dir.path("data/store.damaged-1")).unwrap();
    succeed(&["compact", "--url", &server.url]);
    assert_eq!(in_folders(&[&dir.text("data/log")]), [4, 0]);
    assert!(fail(4, &["compact", "--scrub", "--url", &server.url]).contains("is another copy"));
    assert_eq!(in_folders(&[&dir.text("data/log")]), [0, 0]);
}

#[test]
fn a_scrub_says_until_when_removed_values_stay() {
    let dir = TestDir::new();
    let server = serve(&dir);
    let apply =
        |sdl: &str| succeed(&["schema", "apply", &dir.write("next.graphql", sdl), "--force", "--url", &server.url]);
    apply("type Pet @collection { id: ID! name: String }");
    server.ask(r#"mutation { createPet(data: { name: "Rex" }) { pet { id } } }"#, serde_json::json!({}));
    apply("type Pet @collection { id: ID! }");
    let scrub = || fail(4, &["compact", "--scrub", "--url", &server.url]);
    assert!(scrub().contains("records of Pet in the database main keep the values of removed fields until `vivarium"));
    succeed(&["schema", "purge", "--url", &server.url]);
    assert!(scrub().contains("the history of Pet in the database main keeps purged values until 2"));
}

#[test]
fn an_erasure_of_more_records_than_one_commit_changes_finishes_by_itself() {
    let dir = TestDir::new();
    let schema = r#"
        type User @collection { id: ID! name: String! @unique }
        type Note @collection { id: ID! number: Int @unique answers: Note owner: User! @relation(onDelete: CASCADE) }
        type Visit @collection { id: ID! user: User @relation(onDelete: SET_NULL) }
        type Order @collection { id: ID! user: User! @relation(onDelete: CASCADE) }
        type Invoice @collection { id: ID! number: Int! @unique order: Order! }"#;
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &dir.write("large.graphql", schema)]);
    let mutate = |field: &str| server.data(&format!("mutation {{ {field} {{ __typename }} }}"), json!({}));
    let counts =
        || server.data("{ notes { totalCount } visits(where: { user: { isNull: true } }) { totalCount } }", json!({}));

    // The newest note restricts the oldest, and an invoice restricts an order of the user.
    let owner = r#"{ connect: { name: "ann" } }"#;
    mutate(r#"createUser(data: { name: "ann" })"#);
    mutate(&format!("createNote(data: {{ number: 1, owner: {owner} }})"));
    for (collection, column) in [("Note", "owner.name"), ("Visit", "user.name")] {
        let file = dir.write(&format!("{collection}.csv"), &format!("{column}\n{}", "ann\n".repeat(10_001)));
        succeed(&["import", &file, "--url", &server.url]);
    }
    mutate(&format!("createNote(data: {{ answers: {{ connect: {{ number: 1 }} }}, owner: {owner} }})"));
    mutate(&format!("createInvoice(data: {{ number: 1, order: {{ create: {{ user: {owner} }} }} }})"));
    let found = server.data(r#"{ user(by: { name: "ann" }) { id } }"#, json!({}));
    let erase = ["erase", "User", found["user"]["id"].as_str().unwrap(), "--url", &server.url];

    assert!(fail(4, &erase).contains("Invoice"));
    assert_eq!(counts(), json!({ "notes": { "totalCount": 10_003 }, "visits": { "totalCount": 0 } }));

    mutate("deleteInvoice(by: { number: 1 })");
    assert_eq!(succeed(&erase).lines().count(), 10_005);
    assert_eq!(counts(), json!({ "notes": { "totalCount": 0 }, "visits": { "totalCount": 10_001 } }));
}

#[test]
fn an_erasure_of_more_bytes_than_a_request_may_hold_finishes_by_itself() {
    let dir = TestDir::new();
    let schema = r#"
        type User @collection { id: ID! name: String! @unique }
        type Note @collection { id: ID! text: String owner: User! @relation(onDelete: CASCADE) }"#;
    let schema = dir.write("long.graphql", schema);
    let config = dir.write("config.toml", "limits.memory_bytes_max = 3145728");
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--config", &config]);
    let created = server.data(r#"mutation { createUser(data: { name: "ann" }) { user { id } } }"#, json!({}));
    let note = r#"mutation ($text: String) {
        createNote(data: { text: $text, owner: { connect: { name: "ann" } } }) { __typename }
    }"#;
    for _ in 0..60 {
        server.data(note, json!({ "text": "x".repeat(100_000) }));
    }

    succeed(&["erase", "User", created["createUser"]["user"]["id"].as_str().unwrap(), "--url", &server.url]);

    let counts = server.data("{ users { totalCount } notes { totalCount } }", json!({}));
    assert_eq!(counts, json!({ "users": { "totalCount": 0 }, "notes": { "totalCount": 0 } }));
}

#[test]
fn one_erasure_takes_along_two_collections_that_each_fit_into_a_request() {
    let dir = TestDir::new();
    let schema = r#"
        type User @collection { id: ID! name: String! @unique }
        type Note @collection { id: ID! text: String owner: User! @relation(onDelete: CASCADE) }
        type Mail @collection { id: ID! text: String owner: User! @relation(onDelete: CASCADE) }"#;
    let schema = dir.write("long.graphql", schema);
    let config = dir.write("config.toml", "limits.memory_bytes_max = 3145728");
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--config", &config]);
    let created = server.data(r#"mutation { createUser(data: { name: "ann" }) { user { id } } }"#, json!({}));
    let both = r#"mutation ($text: String) {
        createNote(data: { text: $text, owner: { connect: { name: "ann" } } }) { __typename }
        createMail(data: { text: $text, owner: { connect: { name: "ann" } } }) { __typename }
    }"#;
    for _ in 0..20 {
        server.data(both, json!({ "text": "x".repeat(100_000) }));
    }

    let id = &created["createUser"]["user"]["id"];
    server.data("mutation ($id: ID!) { eraseUsers(ids: [$id]) { __typename } }", json!({ "id": id }));

    let counts = server.data("{ notes { totalCount } mails { totalCount } }", json!({}));
    assert_eq!(counts, json!({ "notes": { "totalCount": 0 }, "mails": { "totalCount": 0 } }));
}
