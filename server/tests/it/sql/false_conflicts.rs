//! Blocks that an application writes without a retry loop, and that must not fail with 40001.

use super::client::Client;
use super::fixture::{ACCOUNTS, SqlServer};
use crate::app::{create_key, first_key};
use crate::harness::cluster::until;
use std::sync::Barrier;
use std::thread::scope;

const BLOG: &str =
    "CREATE TABLE posts (id int PRIMARY KEY, views int NOT NULL DEFAULT 0, comments int NOT NULL DEFAULT 0);
    CREATE TABLE comments (id serial PRIMARY KEY, post_id int NOT NULL REFERENCES posts, body text);
    CREATE TABLE jobs (id int PRIMARY KEY, taker int);
    INSERT INTO posts (id) SELECT generate_series(0, 3);
    INSERT INTO comments (post_id, body) VALUES (1, 'first');
    INSERT INTO jobs SELECT generate_series(1, 100)";
const VIEW: &str = "UPDATE posts SET views = views + 1";
const CLIENTS: usize = 4;

/// Runs a block in several sessions at once, each after its first statement. `$` is the number of the session.
fn run_together(server: &SqlServer, rounds: usize, block: &[&str]) {
    let barrier = Barrier::new(CLIENTS);
    let client = |number: usize, mut session: Client| {
        let mut codes = Vec::new();
        for _ in 0..rounds {
            // Each has its snapshot before any commits.
            codes.push(session.query("BEGIN; SELECT 1").code());
            barrier.wait();
            codes.extend(block.iter().map(|text| session.query(&text.replace('$', &number.to_string())).code()));
            codes.push(session.query("COMMIT").code());
        }
        codes.concat()
    };
    let sessions = Vec::from_iter((0..CLIENTS).map(|_| server.session("")));
    scope(|scope| {
        let client = &client;
        let clients =
            sessions.into_iter().enumerate().map(|(number, session)| scope.spawn(move || client(number, session)));
        for each in Vec::from_iter(clients) {
            assert_eq!(each.join().unwrap(), "", "{block:?}");
        }
    });
}

fn run_usual_blocks(rounds: usize) {
    let server = SqlServer::start();
    let mut session = server.session(BLOG);
    let comment = "INSERT INTO comments (post_id, body) VALUES (1, 'text')";
    let take = "UPDATE jobs SET taker = $ WHERE id = (SELECT id FROM jobs WHERE taker IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)";
    for block in [
        &["SELECT * FROM posts WHERE id = $", "UPDATE posts SET views = views + 1 WHERE id = $"][..],
        &[comment],
        &[comment, "UPDATE posts SET comments = comments + 1 WHERE id = 1"],
        &["SELECT * FROM posts WHERE id = 1 FOR UPDATE", "UPDATE posts SET views = views + 1 WHERE id = 1"],
        &[take],
    ] {
        run_together(&server, rounds, block);
    }
    let totals =
        "SELECT sum(views), sum(comments), (SELECT count(*) FROM comments), (SELECT count(taker) FROM jobs) FROM posts";
    let blocks = CLIENTS * rounds;
    assert_eq!(session.rows(totals), format!("{}|{blocks}|{}|{blocks}", 2 * blocks, 2 * blocks + 1));
}

#[test]
fn counters_locks_and_queues_need_no_retry() {
    run_usual_blocks(4);
}

#[test]
#[ignore = "make long"]
fn long_counters_locks_and_queues_need_no_retry() {
    run_usual_blocks(25);
}

#[test]
fn a_foreign_key_does_not_depend_on_the_other_columns_of_its_row() {
    let server = SqlServer::start();
    let (mut block, mut other) = (server.session(BLOG), server.session(""));
    for text in [
        "INSERT INTO comments (post_id) VALUES (1) RETURNING *",
        "INSERT INTO comments (id, post_id) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET body = 'again'",
        "SELECT * FROM comments WHERE id = 1; UPDATE comments SET body = 'edited' WHERE id = 1",
        "UPDATE comments SET post_id = 2 WHERE id = 1",
        "SELECT count(*) FROM comments WHERE post_id = 2; DELETE FROM comments WHERE post_id = 1",
    ] {
        block.run(&format!("BEGIN; {text}"));
        other.run(VIEW);
        assert_eq!(block.query("COMMIT").code(), "", "{text}");
    }
    block.run(
        "BEGIN; SELECT views FROM posts JOIN comments ON post_id = posts.id; INSERT INTO comments (post_id) VALUES (2)",
    );
    other.run(VIEW);
    block.fails("COMMIT", "40001");
}

#[test]
fn a_foreign_key_depends_on_the_existence_and_the_key_of_its_row() {
    let schema =
        "type Topic @collection { id: ID! views: Int } type Reply @collection { id: ID! topic: Topic! @relation }";
    let server = SqlServer::with(schema, "");
    let (mut block, mut other) = (server.session(BLOG), server.session(""));
    let reply = format!(
        "INSERT INTO replies (topic_id) VALUES ('{}')",
        other.rows("INSERT INTO topics (views) VALUES (0) RETURNING id")
    );
    for (text, change, code) in [
        ("INSERT INTO comments (post_id) VALUES (2)", "DELETE FROM posts WHERE id = 2", "40001"),
        ("INSERT INTO comments (post_id) VALUES (3)", "UPDATE posts SET id = 9 WHERE id = 3", "40001"),
        (&reply, "UPDATE topics SET views = 1", ""),
        (&reply, "DELETE FROM replies; DELETE FROM topics", "40001"),
    ] {
        block.run(&format!("BEGIN; {text}"));
        other.run(change);
        assert_eq!(block.query("COMMIT").code(), code, "{change}");
    }
}

#[test]
fn a_foreign_key_to_a_number_depends_on_its_row_only_if_that_can_spell_it_otherwise() {
    let server = SqlServer::start();
    let (mut block, mut other) = (server.session(""), server.session(""));
    for (ty, change, code) in [
        ("numeric(6,2)", "views = 1", ""),
        ("numeric(6,2)", "id = 2", "40001"),
        ("float8", "views = 1", ""),
        ("numeric", "id = 1.50", "40001"),
    ] {
        other.run(&format!("CREATE TABLE sizes (id {ty} PRIMARY KEY, views int); INSERT INTO sizes VALUES (1.5)"));
        other.run(&format!("CREATE TABLE shoes (size {ty} REFERENCES sizes)"));
        block.run("BEGIN; INSERT INTO shoes VALUES (1.5) RETURNING *");
        other.run(&format!("UPDATE sizes SET {change}"));
        assert_eq!(block.query("COMMIT").code(), code, "{ty}: {change}");
        other.run("DROP TABLE shoes, sizes");
    }
}

#[test]
fn a_foreign_key_to_a_row_that_can_expire_conflicts_only_with_its_expiry() {
    let server = SqlServer::with(
        r#"type Topic @collection @table(key: "name") @ttl(field: "ends")
             { id: ID! name: String! @unique views: Int ends: DateTime }
           type Reply @collection { id: ID! topic: Topic! @relation(onDelete: CASCADE) }"#,
        "",
    );
    let (mut block, mut other) = (server.session("INSERT INTO topics (name) VALUES ('a')"), server.session(""));
    let reply = "BEGIN; INSERT INTO replies (topic_id) VALUES ('a') RETURNING *";
    block.run(reply);
    other.run("UPDATE topics SET views = 1");
    block.run("COMMIT");
    block.run(reply);
    other.run("UPDATE topics SET ends = now()");
    until("it has expired", || (other.rows("SELECT count(*) FROM topics") == "0").then_some(()));
    block.fails("COMMIT", "40001");
}

#[test]
fn upserts_of_one_new_key_need_no_retry() {
    let server = SqlServer::start();
    let mut session = server.session(BLOG);
    let upsert = "INSERT INTO posts VALUES (9, 1) ON CONFLICT (id) DO UPDATE SET views = posts.views + 1";
    run_together(&server, 2, &["INSERT INTO jobs VALUES (0, $) ON CONFLICT DO NOTHING", upsert]);
    assert_eq!(session.rows("SELECT views FROM posts WHERE id = 9"), (2 * CLIENTS).to_string());
}

#[test]
fn ddl_aborts_only_the_blocks_that_have_used_its_table() {
    let server = SqlServer::start();
    let (mut block, mut other) = (server.session(BLOG), server.session(ACCOUNTS));
    let comment = "INSERT INTO comments (post_id) VALUES (1)";
    for (text, ddl, code) in [
        (comment, "CREATE TABLE tags (id int PRIMARY KEY)", ""),
        (comment, "ALTER TABLE accounts ADD name text NOT NULL DEFAULT 'none'", ""),
        (comment, "CREATE INDEX ON posts (views)", ""),
        ("SELECT 1 FROM posts WHERE id = 1 FOR UPDATE", "DROP TABLE tags", ""),
        (VIEW, "CREATE TABLE likes (post_id int REFERENCES posts)", ""),
        (comment, "ALTER TABLE comments ADD CHECK (body IS NOT NULL OR id < 5)", "40001"),
        ("INSERT INTO jobs VALUES (0, 7), (-1, 7)", "CREATE UNIQUE INDEX ON jobs (taker)", "40001"),
        (
            "DELETE FROM jobs WHERE id = 1",
            "CREATE TABLE runs (job int REFERENCES jobs); INSERT INTO runs VALUES (1)",
            "40001",
        ),
        ("INSERT INTO jobs SELECT 1000 + count(*) FROM pg_class", "DROP TABLE likes", "40001"),
    ] {
        block.run(&format!("BEGIN; {text}"));
        other.run(ddl);
        assert_eq!(block.query("COMMIT").code(), code, "{ddl}");
    }
    assert_eq!(other.rows("SELECT count(*) FROM comments WHERE post_id = 1"), "4");
}

#[test]
fn a_role_goes_on_after_ddl_on_another_table() {
    let server = SqlServer::with(
        r#"type Note @collection @access(to: [READ, CREATE], role: "clerk") { id: ID! text: String }"#,
        "",
    );
    let admin = first_key(&server);
    let token = create_key(&server, "", Some(&admin), r#"name: "clerk", roles: ["clerk"]"#);
    let mut clerk = server.sign_in("clerk", "main", &token).unwrap();
    clerk.run("BEGIN; INSERT INTO notes (text) VALUES ('a')");
    server.sign_in("admin", "main", &admin).unwrap().run(ACCOUNTS);
    assert_eq!(clerk.rows("INSERT INTO notes (text) VALUES ('b'); COMMIT; SELECT count(*) FROM notes"), "2");
}

#[test]
fn the_directive_of_large_cascades_causes_no_conflict_by_itself() {
    let server = SqlServer::with(
        r#"type Topic @collection @table(key: "name") @largeCascade { id: ID! name: String! @unique views: Int }
           type Reply @collection { id: ID! text: String likes: Int topic: Topic! @relation(onDelete: CASCADE) }"#,
        "",
    );
    let mut other = server.session("INSERT INTO topics (name) VALUES ('a')");
    let mut block = server.session("INSERT INTO replies (topic_id, text) VALUES ('a', 'one'), ('a', 'two')");

    block.run("BEGIN; UPDATE replies SET likes = 1 WHERE text = 'one'");
    other.run("UPDATE replies SET likes = 2 WHERE text = 'two'; UPDATE topics SET views = 1");
    block.run("COMMIT");

    other.run("INSERT INTO replies (topic_id) SELECT 'a' FROM generate_series(1, 1000)");
    block.run("BEGIN; UPDATE replies SET likes = 3 WHERE text = 'one'");
    other.run("DELETE FROM topics");
    assert_eq!(block.query("COMMIT").code(), "40001");
    assert_eq!(other.rows("SELECT count(*) FROM replies"), "0");
}

#[test]
fn a_read_by_key_conflicts_only_with_a_change_of_its_columns() {
    let server = SqlServer::start();
    let mut other = server.session(BLOG);
    let mut commit_after = |read: &str, change: &str| {
        let mut block = server.session(&format!("BEGIN; {read}"));
        other.run(change);
        block.query("INSERT INTO jobs VALUES (0); DELETE FROM jobs WHERE id = 0; COMMIT").code()
    };
    let read = "SELECT comments FROM posts WHERE id = 2";
    let view = format!("{VIEW} WHERE id = 2");

    assert_eq!(commit_after(read, &view), "");
    assert_eq!(commit_after(read, "UPDATE posts SET comments = 1 WHERE id = 2"), "40001");
    assert_eq!(commit_after("SELECT * FROM posts WHERE id = 2", &view), "40001");
    assert_eq!(commit_after("SELECT comments FROM posts WHERE id = 2 AND views < 9", &view), "40001");
    assert_eq!(commit_after(&format!("{read}; SELECT views FROM posts WHERE id = 2"), &view), "40001");
    assert_eq!(commit_after("SELECT 1 FROM posts WHERE id = 2", "DELETE FROM posts WHERE id = 2"), "40001");
}
