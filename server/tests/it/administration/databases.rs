//! Several databases in one server.

use crate::harness::{Server, TestDir};
use crate::instance::{Instance, READ_NOTES, cli, column};
use serde_json::json;

#[test]
fn a_database_is_created_limited_dropped_and_brought_back() {
    let instance = Instance::closed();
    instance.add_notes("blog");
    let read = || instance.cli(READ_NOTES).env("VIVARIUM_DATABASE", "blog");
    instance.cli("database create blog").fail(4, "blog");
    instance.cli("database create Not/Valid").fail(4, "name");
    instance.cli("database drop main").fail(4, "main");
    instance.cli("database quotas blog --bytes 1MiB --cost 5000").succeed();
    assert_eq!(
        instance.cli("database quotas blog --cost none --concurrency 4").json()["quotas"],
        json!({ "bytes": "1048576", "requestsPerSecond": null, "concurrency": 4, "cost": null })
    );
    instance.cli("database drop blog").succeed();
    read().fail(4, "database");
    assert!(instance.cli("database list").succeed().contains("dropped, kept until"));
    instance.cli("database undrop blog").env("VIVARIUM_DATABASE", "blog").succeed();
    instance.cli("database purge blog").fail(4, "blog");
    assert!(read().succeed().contains("in-blog"));
    instance.cli("database drop blog").succeed();
    instance.cli("database purge blog").succeed();
    instance.cli("database undrop blog").fail(4, "blog");
}

#[test]
fn a_database_admin_manages_only_that_database_and_check_covers_all() {
    let instance = Instance::closed();
    instance.add_notes("main");
    instance.add_notes("blog");
    instance.cli(READ_NOTES).succeed();
    let key = instance.cli("key create owner --role admin --database blog").succeed();
    let as_owner = |line| instance.cli(line).key(&key).env("VIVARIUM_DATABASE", "blog");
    as_owner("key create ci --role reader").succeed();
    assert_eq!(column(&as_owner("key list").json(), "database"), ["blog", "blog"]);
    assert_eq!(as_owner("audit").json()[0]["actor"], "key:owner");
    assert!(as_owner("export --collection Note").succeed().contains("in-blog"));
    let query = json!({ "query": "{ database { name } costliestOperations { document } }" });
    let reply = instance.server.post("/db/blog/admin/graphql", Some(&key), &query).json();
    assert_eq!(reply["data"], json!({ "database": { "name": "blog" }, "costliestOperations": [] }));
    let (_, message) = as_owner("database list").exit(4);
    assert!(message.contains("need a cluster key") && !message.contains("sign in"), "{message}");
    for line in ["database list", "cluster status", "key revoke admin --cluster", "schema print --database main"] {
        as_owner(line).fail(4, "key in VIVARIUM_KEY");
    }
    assert_eq!(cli(&instance.stop(), "check --data data").json()["documents"], 2);
}

#[test]
fn the_demo_lets_a_local_page_sign_up_for_todos() {
    let dir = TestDir::new();
    let server = Server::try_start("demo", &["--data", &dir.text("demo")]).unwrap();
    let headers = [("origin", "http://localhost:5173"), ("content-type", "application/json")];
    let body = br#"{"email":"ada@example.org","password":"a long password"}"#;
    let reply = server.request("POST", "/db/todos/auth/sign-up", &headers, body);
    assert_eq!(
        (reply.status, reply.header("access-control-allow-origin")),
        (200, Some(headers[0].1)),
        "{}",
        reply.text()
    );
}

#[test]
fn a_schema_is_applied_to_all_that_match_and_each_is_reported() {
    let instance = Instance::closed();
    instance.add_notes("t-a");
    for line in ["create t-b", "create t-gone", "drop t-gone", "create other"] {
        instance.cli(&format!("database {line}")).succeed();
    }
    instance.dir.write("tags.graphql", "type Tag @collection { id: ID! }");
    let apply = |options| instance.cli(&format!("schema apply tags.graphql --databases {options}"));
    assert!(apply("t-b --dry-run").succeed().contains("would be at version 1"));
    let (report, summary) = apply("t-*").exit(4);
    assert!(report.starts_with("t-a: failed\n") && report.ends_with("t-b: 1 change, now at version 1"), "{report}");
    assert!(report.contains("--accept Note") && summary.contains("2 databases: 1 with changes, 0 without, 1 failed."));
    let lines = apply("t-* --accept Note --json").succeed();
    let versions = lines.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let versions = Vec::from_iter(versions.map(|line| json!([line["database"], line["version"]])));
    assert_eq!(json!(versions), json!([["t-a", 2], ["t-b", 1]]));
    assert!(!instance.cli("schema print --database other").succeed().contains("Tag"));
    instance.cli("jobs pause --databases t-*").succeed();
    assert!(instance.cli("jobs resume --databases *").exit(0).1.contains("4 databases: 2 with changes"));
    assert_eq!(
        instance.cli("expiry confirm-clock --databases *b").succeed(),
        "t-b: There is no clock jump to confirm."
    );
    apply("x*").fail(4, "No database matches");
    apply("t-?").fail(4, "pattern");
    apply("t-* --database other").fail(2, "leave one out");
    assert_eq!(column(&instance.cli("database list t-*").json(), "name"), ["t-a", "t-b", "t-gone"]);
}

#[test]
fn hundreds_of_databases_stay_closed_and_add_no_series() {
    let instance = Instance::open();
    let create = |numbers: std::ops::Range<usize>| {
        for number in numbers {
            assert_eq!(instance.server.post("/db", None, &json!({ "name": format!("t-{number}") })).status, 201);
        }
        instance.server.get("/metrics", None).text().to_owned()
    };
    let (before, after) = (create(0..110), create(110..270));
    assert_eq!(before.matches("database=").count(), after.matches("database=").count());
    assert!(after.contains("\nvivarium_databases 271\n") && after.contains("\nvivarium_databases_open 1\n"));
    let list = |query: &str| instance.server.get(&format!("/db?{query}"), None);
    let cursor = list("first=270").json()["pageInfo"]["endCursor"].as_str().unwrap().to_owned();
    assert_eq!(
        list(&format!("first=270&after={cursor}")).json(),
        json!({ "nodes": [{ "name": "t-269" }], "pageInfo": { "hasNextPage": false, "endCursor": null } })
    );
    assert_eq!(["first=0", "after=x", "last=1"].map(|query| list(query).status), [400; 3]);
}
