//! A record that the caller may not read is absent from every kind of query.

use super::fixture::App;

#[test]
fn lookups_do_not_find_hidden_records() {
    let app = App::blog();
    let query = r#"{
      byKey: post(by: { title: "secret" }) { views }
      byId: post(by: { id: "ID" }) { views }
      node(id: "ID") { __typename }
      nodes(ids: ["ID"]) { __typename }
    }"#
    .replace("ID", &app.post_id("secret"));
    assert_eq!(app.user("bob").values(&query), "40 40 Post Post");
    assert_eq!(app.user("ann").values(&query), "null null null null");
    let invoice = app.admin().values("mutation { createInvoice(data: { amount: 1 }) { invoice { id } } }");
    assert_eq!(app.user("ann").values(&format!(r#"{{ node(id: "{invoice}") {{ id }} }}"#)), "null");
}

#[test]
fn relations_to_hidden_records_are_null() {
    let app = App::blog();
    let quote = r#"updateComment(by: { text: "oops" }, data: { quote: { from: "ID" } })"#;
    app.admin().write(&quote.replace("ID", &app.post_id("secret")));
    let query = r#"{
      comment(by: { text: "oops" }) { post { title } quote { from { title } } }
      topic(by: { title: "law" }) { pinned { title } }
      comments(where: { text: { eq: "oops" } }) { groups(by: { post: true }) { key { post { title } } } }
    }"#;
    assert_eq!(app.user("bob").values(query), "secret secret secret secret");
    assert_eq!(app.user("ann").values(query), "null null null null");
    assert_eq!(app.user("ann").values(&query.replace("{ title }", "{ id }")), "null null null null");
}

#[test]
fn a_stored_reference_does_not_reveal_its_hidden_target() {
    let app = App::blog();
    let query = r#"{
      byId: comments(where: { post: { id: { eq: "ID" } } }) { totalCount }
      without: comments(where: { post: { isNull: true } }) { totalCount }
      comments { aggregate { post { count countDistinct } } }
    }"#
    .replace("ID", &app.post_id("secret"));
    assert_eq!(app.user("bob").values(&query), "1 0 2 2");
    assert_eq!(app.user("ann").values(&query), "0 1 1 1");
}

#[test]
fn lists_omit_hidden_records() {
    let app = App::blog();
    let posts = "{ posts(orderBy: { title: ASC }) { nodes { title } } }";
    assert_eq!(app.public().values(posts), "hello news");
    assert_eq!(app.key(&["editor"]).values(posts), "draft hello news secret");
    let ann = app.user("ann");
    assert_eq!(ann.values(posts), "draft hello news");
    assert_eq!(ann.values(r#"{ user(by: { name: "bob" }) { posts { nodes { title } } } }"#), "news");
    assert_eq!(ann.values(r#"{ tag(by: { name: "rust" }) { posts { nodes { title } } } }"#), "hello");
    assert_eq!(ann.values(&posts.replace("posts", "titleds")), "art draft hello law news zen");
    assert_eq!(app.public().values("{ tags { nodes { __typename } } }"), "Tag Tag");
    let entries = ann.values("{ entries { nodes { ... on Post { title } } } }");
    assert!(entries.contains("draft") && !entries.contains("secret"), "{entries}");
}

#[test]
fn counts_and_pages_skip_hidden_records() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values("{ posts { totalCount } entries { totalCount } }"), "3 5");
    assert_eq!(ann.values("{ posts(where: { views: { gte: 30 } }) { totalCount } }"), "1");
    assert_eq!(ann.values(r#"{ tag(by: { name: "rust" }) { posts { totalCount } } }"#), "1");
    assert_eq!(ann.values("{ posts(orderBy: { views: ASC }, first: 3) { pageInfo { hasNextPage } } }"), "false");
    assert_eq!(ann.values("{ posts(orderBy: { views: DESC }, offset: 1) { nodes { views } } }"), "20 10");
}

#[test]
fn aggregates_and_groups_skip_hidden_records() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values("{ posts { aggregate { count views { sum max } } } }"), "3 60 30");
    assert_eq!(ann.values("{ posts { aggregate { views { max } } } }"), "30");
    let groups = "{ posts { groups(by: { published: true }) { key { published } aggregate { count } } } }";
    assert_eq!(ann.values(groups), "false 1 true 2");
    let having = "{ posts { groups(by: { author: true }, having: { count: { eq: 2 } }) { key { author { name } } } } }";
    assert_eq!(ann.values(having), "ann");
}

#[test]
fn quantifiers_range_over_visible_relatives() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values(&topics(r#"posts: { some: { title: { contains: "r" } } }"#)), "art");
    assert_eq!(ann.values(&topics("posts: { every: { views: { lt: 20 } } }")), "law zen");
    assert_eq!(ann.values(&topics("posts: { none: { views: { gt: 20 } } }")), "law zen");
    assert_eq!(ann.values(&topics("pinned: { isNull: true }")), "art law zen");
}

#[test]
fn relation_counts_skip_hidden_records() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values(&topics("posts: { count: { eq: 0 } }")), "law zen");
    let by_count = "{ topics(orderBy: [{ posts: { count: ASC } }, { title: ASC }]) { nodes { title } } }";
    assert_eq!(app.admin().values(by_count), "zen law art");
    assert_eq!(ann.values(by_count), "law zen art");
}

#[test]
fn a_semi_join_applies_the_rule_of_the_other_collection() {
    let app = App::blog();
    let query = r#"{
      comments(where: { post: { title: { eq: "secret" } } }) { nodes { text } }
      topics(where: { posts: { some: { title: { eq: "secret" } } } }) { nodes { title } }
      tags(where: { posts: { some: { title: { eq: "secret" } } } }) { nodes { name } }
    }"#;
    let ann = app.user("ann").with_diagnostics();
    let plan = ann.explain(query).unwrap();
    assert!(plan.contains("selected"), "{plan}");
    assert_eq!(app.user("bob").values(query), "oops law rust");
    assert_eq!(ann.values(query), "");
}

#[test]
fn a_hidden_relative_sorts_as_null() {
    let app = App::blog();
    let query = "{ comments(orderBy: { post: { views: ASC_NULLS_FIRST } }) { nodes { text } } }";
    assert_eq!(app.user("bob").values(query), "nice oops");
    let ann = app.user("ann");
    assert_eq!(ann.values(query), "oops nice");
    assert_eq!(ann.values("{ comments(orderBy: { post: { id: ASC_NULLS_FIRST } }) { nodes { text } } }"), "oops nice");
    assert_eq!(ann.values("{ comments(orderBy: { post: { id: ASC_NULLS_LAST } }) { nodes { text } } }"), "nice oops");
}

fn topics(filter: &str) -> String {
    format!("{{ topics(where: {{ {filter} }}, orderBy: {{ title: ASC }}) {{ nodes {{ title }} }} }}")
}
