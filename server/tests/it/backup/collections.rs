//! `undrop` and `restore --collection`, through the command line.

use crate::harness::Server;
use crate::harness::cluster::{Cluster, Deployment, until};
use crate::instance::{Instance, cli, column};
use serde_json::{Value, json};

const TAGGED: &str = r#"
type Post @collection { id: ID! no: Int! @unique tags: [Tag!]! @relation(inverse: "posts") main: Tag }
type Tag @collection { id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "tags") }"#;
const UNTAGGED: &str = "type Post @collection { id: ID! no: Int! @unique }";
const STATE: &str = "{ tags(first: 20) { totalCount nodes { id name posts { totalCount } } }
  posts(first: 20, orderBy: { no: DESC }) { nodes { no main { id } } } }";

/// As many tags as posts. Each post has its own tag as the main one, and links to that and to the first.
fn fill(post: impl Fn(&str, Value), count: usize) {
    for numbers in Vec::from_iter(0..count).chunks(500) {
        let tag = |number: usize| json!({ "name": format!("t{number}") });
        let tags = Vec::from_iter(numbers.iter().map(|number| tag(*number)));
        post("mutation ($data: [TagCreate!]!) { createTags(data: $data) { __typename } }", json!({ "data": tags }));
        let row =
            |no: usize| json!({ "no": no, "main": { "connect": tag(no) }, "tags": { "connect": [tag(0), tag(no)] } });
        let posts = Vec::from_iter(numbers.iter().map(|number| row(*number)));
        post("mutation ($data: [PostCreate!]!) { createPosts(data: $data) { __typename } }", json!({ "data": posts }));
    }
}

#[test]
fn a_dropped_collection_comes_back_from_history_and_from_a_backup() {
    let instance = Instance::open();
    instance.declare("blog", TAGGED);
    let run = |line: &str| instance.cli(line).env("VIVARIUM_DATABASE", "blog");
    let ask = |query: &str, variables: Value| {
        let reply = instance.server.post("/db/blog/graphql", None, &json!({ "query": query, "variables": variables }));
        assert!(reply.json().get("errors").is_none(), "{}", reply.text());
        reply.json()["data"].take()
    };
    fill(|query, variables| drop(ask(query, variables)), 10);
    run("backup --out blog.backup").succeed();
    ask("mutation { deletePost(by: { no: 9 }) { deletedId } }", json!({}));
    let state = ask(STATE, json!({}));
    instance.dir.write("untagged.graphql", UNTAGGED);
    run("schema apply untagged.graphql --force").succeed();

    assert_eq!(column(&run("undrop").json()["dropped"], "name"), ["Tag"]);
    assert!(run("undrop").succeed().ends_with("Post.tags, Post.main"));
    instance.cli("undrop Tag").fail(4, "not among the dropped");
    assert!(run("undrop Tag").succeed().starts_with("Brought back Tag: 10 records, 9 values and 17 links."));
    assert_eq!(ask(STATE, json!({})), state);

    run("schema apply untagged.graphql --force").succeed();
    instance.cli("restore blog.backup --collection Tag").fail(2, "has the database blog, and not this main");
    run("restore blog.backup --collection Tag --data folder").fail(2, "cannot be used with");
    run(&format!("restore blog.backup --url {}", instance.server.url)).fail(2, "--url needs --collection");
    run("restore blog.backup --database blog --data folder").fail(2, "--database needs --collection");
    // The variables for the URL and the database are no mistake.
    run("restore blog.backup --data folder").succeed();
    let (report, message) = run("restore blog.backup --collection Tag --json").exit(4);
    assert!(message.contains("3 of the records, values and links could not be restored"), "{message}");
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(column(&report["losses"], "coordinate"), ["Post.main", "Post.tags"]);
    assert_eq!(ask(STATE, json!({})), state);
    assert_eq!(run("undrop --cancel").json()["cancelled"], false);
    let actions = run("audit").succeed();
    assert_eq!((actions.matches("restore.begin").count(), actions.matches("restore.end").count()), (2, 2));

    // In this backup the database is dropped, and another one has its name.
    instance.cli("database drop blog").succeed();
    instance.cli("database create blog").succeed();
    instance.cli("backup --out all.backup").succeed();
    run("restore blog.backup --collection Tag").fail(2, "Its blog is another one");
    for step in ["drop", "purge", "undrop"] {
        instance.cli(&format!("database {step} blog")).succeed();
    }
    assert_eq!(run("restore all.backup --collection Tag").json()["existing"], 10);
}

#[test]
#[ignore = "make long"]
fn long_an_undrop_over_shards_resumes_at_another_node_after_a_kill() {
    const COUNT: usize = 4_000;
    let cluster = Cluster::bootstrap(Deployment::new(4, TAGGED));
    let dir = &cluster.deployment.test_dir;
    let at = |node, line: &str| cli(dir, line).env("VIVARIUM_URL", &cluster.url(node));
    cluster.spread(3);
    cluster.with(1, |server| fill(|query, variables| drop(server.data(query, variables)), COUNT));
    let state = |server: &Server| server.data(STATE, json!({}));
    let before = cluster.with(1, state);
    dir.write("untagged.graphql", UNTAGGED);
    at(1, "schema apply untagged.graphql --force").succeed();

    std::thread::scope(|scope| {
        let first = at(2, "undrop Tag");
        scope.spawn(move || first.fail(3, "again to resume"));
        let records = || at(1, "undrop").json()["unfinishedRestore"]["records"].as_str()?.parse::<usize>().ok();
        until("some records are back", || records().filter(|records| *records > 0));
        cluster.take(2).kill();
    });
    cluster.leader(&[1, 3, 4]);
    let report = at(3, "undrop Tag").json();
    assert_eq!(json!([report["records"], report["values"], report["links"]]), json!([COUNT, COUNT, 2 * COUNT - 1]));
    assert_eq!((cluster.with(4, state), &report["losses"]), (before, &json!([])));
    let verified =
        cluster.with(1, |server| server.post("/admin/graphql", None, &json!({ "query": "{ verify { problems } }" })));
    assert_eq!(verified.json()["data"]["verify"]["problems"], json!([]));
}
