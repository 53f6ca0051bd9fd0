//! Changes of rules, and rules while a backfill runs.

use super::fixture::{App, BLOG, INVALID};
use insta::assert_snapshot;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use vivarium_schema::database::ApplyOptions;

const TITLES: &str = "{ posts(orderBy: { title: ASC }) { nodes { title } } }";

#[test]
fn a_diff_lists_what_opens_and_closes() {
    let app = App::open(BLOG);
    let next = BLOG
        .replace(r#"[READ, UPDATE], role: "editor""#, r#"[READ, DELETE], role: "editor""#)
        .replace("published: { eq: true }", "views: { gt: 5 }")
        .replace(r#" @access(to: [READ, UPDATE], role: "payroll")"#, "")
        .replace("age: Int", r#"age: Int @access(to: [READ], role: "payroll") phone: String"#);
    let diff = |sdl: &str| {
        let changes = app.runtime.block_on(app.server.database.diff_schema(sdl, None)).unwrap();
        changes.iter().map(|it| format!("{:?} {}: {}\n", it.safety, it.coordinate, it.description)).collect::<String>()
    };
    assert_eq!(diff(BLOG), "");
    assert_snapshot!(diff(&next), @r"
    Safe User.phone: Adds the field.
    Access User.age: Closes the field, except for its own rules.
    Access User.age: Opens READ to payroll.
    Access User.phone: Opens the field to every caller that the rules of User admit.
    Access User.salary: Opens the field to every caller that the rules of User admit.
    Access Post: Closes READ to public where { published: { eq: true } }.
    Access Post: Closes UPDATE to editor.
    Access Post: Opens READ to public where { views: { gt: 5 } }.
    Access Post: Opens DELETE to editor.
    ");
}

#[test]
fn a_new_rule_holds_at_once_for_cached_plans_and_snapshot_cursors() {
    let app = App::blog();
    let public = app.public();
    assert_eq!(public.values(TITLES), "hello news");
    let first = "query @consistency(level: SNAPSHOT) { posts(first: 1) { edges { cursor } } }";
    let cursor = public.values(first);
    app.apply(&BLOG.replace("published: { eq: true }", "views: { eq: 20 }"));
    assert_eq!(public.values(TITLES), "hello");
    assert_eq!(public.codes(&first.replace("first: 1", &format!("after: {cursor:?}"))), "INVALID_CURSOR");
}

#[test]
fn rules_follow_fields_that_are_converted() {
    let app = App::blog();
    let next = BLOG.replace("Boolean! @default(value: false)", "String!").replace("eq: true", r#"eq: "true""#);
    let next = next.replace("salary: Int", "salary: BigInt").replace("email: Email", "email: String");
    let check = || {
        let ann = app.user("ann");
        assert_eq!(ann.values(TITLES), "draft hello news");
        assert_eq!(ann.values(r#"{ user(by: { name: "bob" }) { email } }"#), "null");
        assert_eq!(ann.codes("{ users { nodes { salary } } }"), INVALID);
        ann.refused("FORBIDDEN", r#"updatePost(by: { title: "news" }, increment: { views: 1 })"#);
        ann.write(r#"updatePost(by: { title: "draft" }, increment: { views: 1 })"#);
    };
    during_backfill(&app, &next, check);
    check();
}

#[test]
fn a_violation_of_the_next_schema_names_no_hidden_record() {
    let app = App::blog();
    during_backfill(&app, &BLOG.replace("@default(value: 0) @index", "@default(value: 0) @unique"), || {
        // This write puts the hidden record into the new index.
        app.admin().write(r#"updatePost(by: { title: "secret" }, data: { views: 41 })"#);
        let (update, id) = (r#"updatePost(by: { title: "draft" }, data: { views: 41 })"#, app.post_id("secret"));
        assert!(app.admin().refused("UNIQUE_VIOLATION", update).contains(&id));
        let errors = app.user("ann").refused("UNIQUE_VIOLATION", update);
        assert!(!errors.contains(&id), "{errors}");
    });
}

/// Applies a schema that builds an index, and suspends its backfill while `test` runs.
fn during_backfill(app: &App, sdl: &str, test: impl FnOnce()) {
    let database = &app.server.database;
    let is_building = async || database.indexes().await.unwrap().iter().any(|index| !index.ready);
    let mut change = pin!(database.apply_schema(sdl, ApplyOptions { force: true, ..ApplyOptions::default() }));
    app.runtime.block_on(async {
        while !is_building().await {
            let step = poll_fn(|context| Poll::Ready(change.as_mut().poll(context))).await;
            assert!(step.is_pending(), "the change ended without a backfill: {step:?}");
            tokio::task::yield_now().await;
        }
    });
    test();
    assert!(app.runtime.block_on(is_building()), "the backfill was suspended");
    app.runtime.block_on(change).unwrap();
}
