//! Changes of many-to-many links, in histories and streams.

use crate::live::fixture::*;
use vivarium_storage::runtime::mutation_testing::assert_killed;

const SCHEMA: &str = r#"
    type Post @collection @history @access(to: [READ, HISTORY, SUBSCRIBE], role: "reader") {
      id: ID! name: String! @unique text: String tags: [Tag!]! @relation(inverse: "posts")
    }
    type Tag @collection @access(to: [READ, HISTORY], role: "reader", where: { name: { ne: "secret" } }) {
      id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "tags")
    }"#;
const HISTORY: &str = r#"{ postHistory(by: { name: "p" }) { kind changedFields changedLinks } }"#;
const CONNECT: &str = r#"posts: { connect: { name: "p" } }"#;

#[tokio::test]
async fn a_link_is_a_change_of_both_records_and_a_version_of_one() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let start = create(db, "Post", "p", "").await;
    let mut stream = subscribe(db, "postChanges { kind post { tags { totalCount } } }", "").await;
    let own = update(db, "Post", "p", r#"text: "x", tags: { create: { name: "a" } }"#).await;
    assert_eq!(stream.next().await, "UPDATED 1");
    create(db, "Tag", "b", CONNECT).await;
    assert_eq!(stream.next().await, "UPDATED 2");
    update(db, "Tag", "b", CONNECT).await;
    let end = delete(db, "Tag", "a").await;
    assert_eq!((stream.next().await.as_str(), stream.version), ("UPDATED 1", end));
    let version = values(&ask(db, admin, "{ posts { nodes { _meta { version } } } }").await);
    assert_eq!(version, own.to_string());

    forget_recent_writes(db).await;
    age_history(db).await;
    let changes = "UPDATED tags tags UPDATED tags tags UPDATED text tags tags CREATED";
    assert_eq!(values(&ask(db, admin, HISTORY).await), changes);
    let page = format!(r#"{{ postHistory(by: {{ name: "p" }}, first: 2, before: "{end}") {{ changedFields }} }}"#);
    let page = ask(db, admin, &page).await;
    assert_eq!(values(&page), "tags text tags");
    assert_eq!(replay(db, admin, "postChanges { changedFields }", start, end).await.join(" "), "text tags tags tags");
    assert_eq!(replay(db, admin, "postChanges { kind }", start, end).await, ["UPDATED"]);
}

#[tokio::test]
async fn a_link_to_a_hidden_record_is_no_change() {
    let (Host { main: db, .. }, reader) = (&Host::open(SCHEMA).await, &role("reader"));
    let start = create(db, "Post", "p", "").await;
    create(db, "Tag", "secret", CONNECT).await;
    create(db, "Tag", "open", CONNECT).await;
    let end = delete(db, "Tag", "secret").await;
    assert_eq!(replay(db, reader, "postChanges { changedLinks }", start, end).await, ["tags"]);
    assert_eq!(values(&ask(db, reader, HISTORY).await), "UPDATED tags tags CREATED");
    age_history(db).await;
    assert_eq!(values(&ask(db, reader, HISTORY).await), "UPDATED tags tags CREATED", "Tag keeps no history");
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_reported_hidden_link_is_found() {
    assert_killed("changed-links-include-hidden", "history::links::a_link_to_a_hidden_record_is_no_change");
}

#[tokio::test]
async fn a_tombstone_and_an_erasure_change_the_records_at_the_other_end() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    create(db, "Post", "p", "").await;
    let others: String = (0..1_000).map(|name| format!(r#"{{ name: "{name}" }}"#)).collect();
    let start = create(db, "Tag", "t", &format!(r#"posts: {{ connect: {{ name: "p" }}, create: [{others}] }}"#)).await;
    let end = update(db, "Tag", "t", r#"posts: { set: [{ name: "7" }] }"#).await;
    let posts = r#"postChanges(where: { name: { in: ["p", "7"] } }) { changedLinks post { name } }"#;
    assert_eq!(replay(db, admin, posts, start, end).await, ["tags p"]);
    assert_eq!(replay(db, admin, "tagChanges { changedFields }", start, end).await, ["posts"]);
    assert_eq!(values(&ask(db, admin, HISTORY).await), "UPDATED tags tags UPDATED tags tags CREATED");

    let start = create(db, "Tag", "e", CONNECT).await;
    let id = values(&ask(db, admin, r#"{ tag(by: { name: "e" }) { id } }"#).await);
    let end = write(db, &format!(r#"eraseTags(ids: ["{id}"])"#)).await;
    assert_eq!(replay(db, admin, posts, start, end).await, ["tags p"]);

    // Nothing tells which records were linked to an erased one that got a tombstone.
    let start = update(db, "Tag", "t", &format!(r#"posts: {{ connect: [{{ name: "p" }}{others}] }}"#)).await;
    let id = values(&ask(db, admin, r#"{ tag(by: { name: "t" }) { id } }"#).await);
    let end = write(db, &format!(r#"eraseTags(ids: ["{id}"])"#)).await;
    // A commit of the sweep may lie between the two writes. From `start`, the first message would then end with that commit.
    let before_erasure = Version(end.0 - 1);
    for selection in ["changedLinks", "changedFields"] {
        let refused = refusal(db, admin, &format!(r#"postChanges(after: "{before_erasure}") {{ {selection} }}"#)).await;
        assert_eq!(assert_error(&refused, "INVALID_CURSOR", "too many links of Post.tags")["oldest"], end.to_string());
    }
    assert!(replay(db, admin, "postChanges(kinds: [CREATED]) { changedLinks }", start, end).await.is_empty());
}

#[tokio::test]
async fn a_commit_that_links_many_records_names_only_those_that_changed() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let named = |names: std::ops::Range<usize>| String::from_iter(names.map(|name| format!(r#"{{ name: "{name}" }}"#)));
    write(db, &format!("createTags(data: [{}])", named(0..40))).await;
    write(db, &format!("createPosts(data: [{}])", named(0..40))).await;
    // Posts and tags with many links and with few. Each post below 30 gets one more.
    let many = format!(
        r#"updatePosts(where: {{ name: {{ lt: "26" }} }}, data: {{ tags: {{ connect: [{}] }} }})"#,
        named(0..20)
    );
    let start = write(db, &many).await;
    let one = |at: usize| {
        format!(
            r#"p{at}: updatePost(by: {{ name: "{at}" }}, data: {{ tags: {{ connect: {{ name: "{}" }} }} }})"#,
            at + 10
        )
    };
    let fields = Vec::from_iter((0..30).map(one)).join(" { __typename } ");
    let end = write(db, &fields).await;
    let changed = replay(db, admin, "postChanges { changedLinks }", start, end).await.join(" ");
    // Posts 0 to 2 had their tag already.
    assert_eq!(changed, ["tags"; 27].join(" "));
}

#[tokio::test]
async fn a_stream_that_selects_no_links_outlasts_the_erasure_of_many() {
    let schema = SCHEMA.replace("text: String", "owner: Tag @relation(onDelete: CASCADE)");
    let (Host { main: db, .. }, admin) = (&Host::open(&schema).await, &Session::admin());
    create(db, "Post", "p", "").await;
    let others: String = (0..1_000).map(|name| format!(r#"{{ name: "{name}" }}"#)).collect();
    create(db, "Tag", "t", &format!(r#"posts: {{ connect: {{ name: "p" }}, create: [{others}] }}"#)).await;
    let start = create(db, "Post", "own", r#"owner: { connect: { name: "t" } }"#).await;
    let id = values(&ask(db, admin, r#"{ tag(by: { name: "t" }) { id } }"#).await);
    write(db, &format!(r#"eraseTags(ids: ["{id}"])"#)).await;
    let end = create(db, "Post", "later", "").await;
    let changes = replay(db, admin, "postChanges { kind }", start, end).await.join(" ");
    // The sweep of the erased record's links may come before the end.
    let others = Vec::from_iter(changes.split(' ').filter(|word| *word != "UPDATED"));
    assert_eq!(others, ["DELETED", "CREATED"]);
}
