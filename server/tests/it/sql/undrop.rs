//! What DDL has dropped comes back, and what it has kept is not doubled.

use super::fixture::SqlServer;
use crate::app::{data, query};
use serde_json::{Value, json};

fn dropped(server: &SqlServer) -> Value {
    data(&server.post("/admin/graphql", None, &query("{ dropped { name fields } }")))["dropped"].clone()
}

fn undrop(name: &str) -> String {
    format!("mutation {{ undrop(names: [{name:?}]) {{ notes }} }}")
}

/// Brings a name back, and returns the notes of the report.
fn notes(server: &SqlServer, name: &str) -> Value {
    data(&server.post("/admin/graphql", None, &query(&undrop(name))))["undrop"]["notes"].clone()
}

#[test]
fn the_column_of_a_dropped_foreign_key_is_not_lost() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE users (id int PRIMARY KEY); CREATE TABLE posts (author_id int NOT NULL REFERENCES users);
         INSERT INTO users VALUES (1); INSERT INTO posts VALUES (1)",
    );
    let add_key = "ALTER TABLE posts ADD FOREIGN KEY (author_id) REFERENCES users";
    session.run("ALTER TABLE posts DROP CONSTRAINT posts_author_id_fkey");
    session.run(add_key);
    assert_eq!(dropped(&server), json!([]));

    session.run("DROP TABLE users CASCADE");
    assert_eq!(dropped(&server), json!([{ "name": "User", "fields": [] }]));
    let note = "Post.author referred to User, and was converted to plain values: add the foreign key again.";
    assert_eq!(notes(&server, "User"), json!([note]));
    assert_eq!(session.rows("SELECT * FROM posts"), "1");
    session.run("INSERT INTO posts VALUES (1)");
    session.run(add_key);

    session.run("ALTER TABLE posts DROP CONSTRAINT posts_author_id_fkey; ALTER TABLE posts DROP author_id, ADD n int");
    assert!(dropped(&server).to_string().contains("Post.author"));
}

#[test]
fn indexes_are_reported_sequences_continue_and_a_table_needs_its_schema() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE SCHEMA shop; CREATE TABLE shop.items (code text, is_live bool, n serial);
         CREATE UNIQUE INDEX live_codes ON shop.items (code) WHERE is_live;
         CREATE INDEX live_numbers ON shop.items (n) WHERE is_live; INSERT INTO shop.items VALUES ('a', true)",
    );
    session.run("ALTER TABLE shop.items DROP is_live");
    let reported = notes(&server, "Item.isLive").to_string();
    assert!(reported.contains("live_codes") && reported.contains("live_numbers"), "{reported}");

    session.run("ALTER TABLE shop.items DROP n");
    assert_eq!(notes(&server, "Item.n"), json!([]));
    session.run("INSERT INTO shop.items (code) VALUES ('b')");

    session.run("DROP SCHEMA shop CASCADE");
    assert_eq!(server.post("/admin/graphql", None, &query(&undrop("Item"))).code(), "BAD_USER_INPUT");
    session.run("CREATE SCHEMA shop");
    assert_eq!(notes(&server, "Item"), json!([]));
    assert_eq!(session.rows("SELECT count(DISTINCT n), min(n) FROM shop.items"), "2|1");
}
