//! A restore resets links, or says which relation it could not reset.

use super::{id, restore};
use crate::live::fixture::*;

const SCHEMA: &str = r#"
    type Post @collection @history @access(to: [READ, UPDATE, HISTORY], role: "editor") {
      id: ID! name: String! @unique
      tags: [Tag!]! @relation(inverse: "posts")
      pins: [Tag!]! @relation @access(to: [READ], role: "editor")
    }
    type Tag @collection @history
      @access(to: [READ, HISTORY], role: "editor", where: { name: { ne: "secret" } })
      @access(to: [LINK], role: "editor", where: { name: { notIn: ["secret", "locked"] } }) {
      id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "tags")
    }
    type Reader @collection { id: ID! name: String! @unique likes: [Post!]! }"#;
const LINKS: &str = "{ posts { nodes { tags(orderBy: { name: ASC }) { nodes { name } } pins { totalCount } } }
    readers { nodes { likes { totalCount } } } }";
const CONNECT: &str = r#"posts: { connect: { name: "p" } }"#;

fn warnings(response: &Json) -> String {
    response["extensions"]["warnings"].to_string()
}

#[tokio::test]
async fn newer_links_of_the_records_own_relations_are_removed() {
    let (Host { main: db, .. }, admin) = (&Host::open(SCHEMA).await, &Session::admin());
    let then = create(db, "Post", "p", r#"tags: { create: [{ name: "a" }, { name: "b" }] }"#).await;
    let post = &id(db, "post", "p").await;
    create(db, "Tag", "c", CONNECT).await;
    create(db, "Reader", "r", r#"likes: { connect: { name: "p" } }"#).await;
    let response = restore(db, admin, "Posts", &[post], then).await;
    assert_eq!([values(&response), warnings(&response)], ["1", "null"]);
    assert_eq!(values(&ask(db, admin, LINKS).await), "a b 0 1");

    update(db, "Post", "p", r#"tags: { set: [{ name: "c" }] }"#).await;
    delete(db, "Tag", "b").await;
    let warned = warnings(&restore(db, admin, "Posts", &[post], then).await);
    assert!(
        warned.contains("Post.tags is not as it was at that version: a record that it was linked to is gone"),
        "{warned}"
    );
    assert_eq!(values(&ask(db, admin, LINKS).await), "a 0 1");
}

#[tokio::test]
async fn links_that_the_caller_may_not_remove_stay_and_are_named_unless_hidden() {
    let (Host { main: db, .. }, editor) = (&Host::open(SCHEMA).await, &role("editor"));
    let then = create(db, "Post", "p", "").await;
    let post = &id(db, "post", "p").await;
    create(db, "Tag", "secret", CONNECT).await;
    create(db, "Tag", "open", CONNECT).await;
    let response = restore(db, editor, "Posts", &[post], then).await;
    assert_eq!([values(&response), warnings(&response)], ["1", "null"]);

    create(db, "Tag", "locked", CONNECT).await;
    update(db, "Post", "p", r#"pins: { connect: { name: "open" } }"#).await;
    let warned = warnings(&restore(db, editor, "Posts", &[post], then).await);
    assert!(warned.contains("Post.tags is not as it was") && warned.contains("Post.pins is not as it was"), "{warned}");
    assert_eq!(values(&ask(db, &Session::admin(), LINKS).await), "locked secret 1");
}

#[tokio::test]
async fn an_old_link_that_the_caller_may_not_add_is_named_and_the_rest_is_restored() {
    let (Host { main: db, .. }, editor) = (&Host::open(SCHEMA).await, &role("editor"));
    let then = create(db, "Post", "p", r#"tags: { create: [{ name: "locked" }, { name: "open" }] }"#).await;
    let post = &id(db, "post", "p").await;
    update(db, "Post", "p", "tags: { set: [] }").await;
    let warned = warnings(&restore(db, editor, "Posts", &[post], then).await);
    assert!(warned.contains("Post.tags is not as it was") && warned.contains("add an old link"), "{warned}");
    assert_eq!(values(&ask(db, &Session::admin(), LINKS).await), "open 0");
}

#[tokio::test]
async fn the_links_that_a_deleted_record_does_not_get_back_are_named_unless_hidden() {
    let schema = SCHEMA
        .replace("[READ, UPDATE, HISTORY]", "[READ, CREATE, UPDATE, HISTORY]")
        .replace("Reader @collection", r#"Reader @collection @access(to: [READ], role: "editor")"#);
    let (Host { main: db, .. }, editor) = (&Host::open(&schema).await, &role("editor"));
    let then = create(db, "Post", "p", r#"pins: { create: { name: "secret" } }"#).await;
    let post = &id(db, "post", "p").await;
    delete(db, "Post", "p").await;
    let response = restore(db, editor, "Posts", &[post], then).await;
    assert_eq!([values(&response), warnings(&response)], ["1", "null"]);

    update(db, "Post", "p", r#"pins: { create: { name: "open" } }"#).await;
    let then = create(db, "Reader", "r", r#"likes: { connect: { name: "p" } }"#).await;
    delete(db, "Post", "p").await;
    let warned = warnings(&restore(db, editor, "Posts", &[post], then).await);
    assert!(
        warned.contains("Post.pins is not as it was") && warned.contains("Reader.likes is not as it was"),
        "{warned}"
    );
}
