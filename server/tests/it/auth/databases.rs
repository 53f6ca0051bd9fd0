//! Isolation and quotas of databases.

use crate::app::*;
use serde_json::json;

/// Creates the database `other` with the schema of `main`, and returns its admin key.
fn create_other(app: &App) -> String {
    app.administer("", r#"mutation { createDatabase(name: "other") { name } }"#);
    app.administer("/db/other", &format!("mutation {{ applySchema(sdl: {}) {{ __typename }} }}", json!(SCHEMA)));
    create_key(app, "/db/other", Some(&app.admin), r#"name: "owner", roles: ["admin"]"#)
}

#[test]
fn databases_share_no_records_credentials_or_statistics() {
    let app = App::start(UNLIMITED);
    let (owner, ada) = (create_other(&app), sign_up(&app, ADA));
    data(&app.post("/db/main/graphql", Some(&ada), &query(ADD_TODO)));
    assert_eq!(data(&app.post("/db/other/graphql", Some(&owner), &query(TODOS)))["todos"]["nodes"], json!([]));
    assert!(app.get("/admin/export?collection=Todo", Some(&app.admin)).text().contains("milk"));
    let export = app.get("/db/other/admin/export?collection=Todo", Some(&owner));
    assert!(export.status == 200 && !export.text().contains("milk"));
    let statistics = app.administer("/db/other", "{ costliestOperations { document } }");
    assert_eq!(statistics["costliestOperations"], json!([{ "document": TODOS }]));

    unauthenticated(&app.post("/db/other/graphql", Some(&ada), &query(TODOS)));
    unauthenticated(&app.post("/db/other/auth/sign-in", None, &login(ADA, PASSWORD)));
    for (path, token) in
        [("/schema.graphql", Some(owner.as_str())), ("/admin/backup", Some(&owner)), ("/admin/backup", None)]
    {
        let [existing, missing] =
            ["main", "missing"].map(|name| unauthenticated(&app.get(&format!("/db/{name}{path}"), token)));
        assert_eq!(existing, missing);
    }

    app.administer("", r#"mutation { dropDatabase(name: "other") { name } }"#);
    refused(&app.get("/db/other/schema.graphql", Some(&app.admin)), 404, "NOT_FOUND");
    create_other(&app);
    unauthenticated(&app.get("/db/other/schema.graphql", Some(&owner)));
}

#[test]
fn quotas_bound_their_own_database() {
    let app = App::start(UNLIMITED);
    let owner = create_other(&app);
    let set = |quotas: &str| {
        app.administer("", &format!(r#"mutation {{ setQuotas(name: "other", quotas: {quotas}) {{ name }} }}"#))
    };
    let ask = |text| app.post("/db/other/graphql", Some(&owner), &query(text));
    for _ in 0..3 {
        data(&ask(r#"mutation { createNotice(data: { text: "a" }) { notice { id } } }"#));
    }
    set(r#"{ cost: "2", concurrency: 1 }"#);
    data(&ask("{ notices(first: 2) { nodes { id } } }"));
    let message = refused(&ask("{ notices(first: 3) { nodes { id } } }"), 200, "QUERY_TOO_COMPLEX");
    assert!(message.contains("(the database's cost quota)"), "{message}");
    set("{ requestsPerSecond: 1 }");
    assert!((0..20).any(|_| ask("{ __typename }").status == 429));
    data(&app.post("/graphql", None, &query("{ __typename }")));
    data(&app.post("/db/other/admin/graphql", Some(&owner), &query("{ keys { name } }")));
}

#[test]
fn anonymous_requests_leave_the_quota_of_other_callers() {
    let app = App::start(UNLIMITED);
    app.administer("", r#"mutation { setQuotas(name: "main", quotas: { requestsPerSecond: 1 }) { name } }"#);
    assert!((0..20).any(|_| app.post("/graphql", None, &query("{ __typename }")).status == 429));
    data(&app.post("/graphql", Some(&app.admin), &query("{ __typename }")));
}

#[test]
fn concurrent_changes_of_different_quotas_are_all_kept() {
    let app = &App::start("");
    let names = ["bytes", "requestsPerSecond", "concurrency", "cost"];
    for value in 1_000_000..1_000_005 {
        std::thread::scope(|scope| {
            for name in names {
                let change =
                    format!(r#"mutation {{ setQuotas(name: "main", quotas: {{ {name}: {value} }}) {{ name }} }}"#);
                scope.spawn(move || app.administer("", &change));
            }
        });
        let quotas = app.administer("", &format!("{{ database {{ quotas {{ {} }} }} }}", names.join(" "))).to_string();
        assert_eq!(quotas.matches(&value.to_string()).count(), names.len(), "{quotas}");
    }
}
