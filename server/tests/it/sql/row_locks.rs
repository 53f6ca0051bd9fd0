//! Row locks: `FOR UPDATE` and its relatives, the turns of writers, and what happens when a lock is lost.

use super::client::{Client, statement};
use super::fixture::{ACCOUNTS, SqlServer};
use crate::app::{create_key, first_key};
use crate::harness::Server;
use crate::harness::cluster::{Cluster, Deployment, until};
use serde_json::json;
use std::thread::scope;

const BALANCES: &str = "SELECT balance FROM accounts ORDER BY id";
const LOCK_FIRST: &str = "BEGIN; SELECT balance FROM accounts WHERE id = 1 FOR UPDATE";
const FREE: &str = "SELECT id FROM accounts ORDER BY id FOR UPDATE SKIP LOCKED";

/// Waits until a gauge of the leader has this value.
fn await_gauge(leader: &Server, name: &str, value: usize) {
    let line = format!("vivarium_node_{name} {value}");
    until(&line, || leader.get("/metrics", None).text().lines().any(|each| each == line).then_some(()));
}

/// Sends statements, and returns once they are the only ones that wait for a row.
fn start_waiting(leader: &Server, session: &mut Client, text: &str) {
    await_gauge(leader, "row_lock_waiters", 0);
    session.start(text);
    await_gauge(leader, "row_lock_waiters", 1);
}

#[test]
fn a_waiter_goes_on_with_what_the_holder_has_committed() {
    let server = SqlServer::start();
    let (mut holder, mut waiter) = (server.session(ACCOUNTS), server.session(""));
    for (text, rows) in [
        ("SELECT balance FROM accounts WHERE id = 1 FOR UPDATE", "101"),
        ("SELECT balance FROM accounts WHERE id = 1 FOR SHARE", "102"),
        ("BEGIN; UPDATE accounts SET balance = balance + 10 WHERE id = 1 RETURNING balance; COMMIT", "113"),
        ("UPDATE accounts SET balance = balance + 10 WHERE id = 1 RETURNING balance", "124"),
        (
            "BEGIN; INSERT INTO accounts VALUES (4, 4), (1, 10) ON CONFLICT (id) \
             DO UPDATE SET balance = accounts.balance + excluded.balance RETURNING balance; COMMIT",
            "4 135",
        ),
        ("SELECT id FROM accounts WHERE balance IN (135, 100) ORDER BY id LIMIT 1 FOR NO KEY UPDATE", "2"),
        (
            "BEGIN; DECLARE c CURSOR FOR SELECT balance FROM accounts WHERE id = 1 FOR UPDATE; FETCH 1 FROM c; COMMIT",
            "137",
        ),
        ("BEGIN; DELETE FROM accounts WHERE id = 1 RETURNING balance; COMMIT", "138"),
    ] {
        holder.run(LOCK_FIRST);
        start_waiting(&server, &mut waiter, text);
        holder.run("UPDATE accounts SET balance = balance + 1 WHERE id = 1; COMMIT");
        let answer = waiter.answer();
        assert_eq!((answer.code(), answer.rows()), (String::new(), rows.to_owned()), "{text}");
    }
    await_gauge(&server, "row_locks", 0);
}

#[test]
fn an_insert_waits_for_the_block_that_has_inserted_its_key() {
    let server = SqlServer::start();
    let mut holder = server.session("CREATE TABLE tags (id serial PRIMARY KEY, name text UNIQUE, n int DEFAULT 1)");
    let mut waiter = server.session("");
    // Its entry is shorter than the key of a document, as long, or longer.
    for name in [1, 13, 14, 40].map(|length| "x".repeat(length)) {
        for (clause, end, expected) in [
            ("ON CONFLICT (name) DO UPDATE SET n = tags.n + 1", "COMMIT", ["", "1 2", "2|3"]),
            ("ON CONFLICT (name) DO NOTHING", "COMMIT", ["", "1", "2|2"]),
            ("ON CONFLICT DO NOTHING", "COMMIT", ["", "1", "2|2"]),
            ("", "COMMIT", ["23505", "", "1|1"]),
            ("", "ROLLBACK", ["", "1 1", "2|2"]),
        ] {
            holder.run(&format!("DELETE FROM tags; COMMIT; BEGIN; INSERT INTO tags (name) VALUES ('{name}')"));
            let text = format!("BEGIN; INSERT INTO tags (name) VALUES ('own'), ('{name}') {clause} RETURNING n");
            start_waiting(&server, &mut waiter, &text);
            holder.run(end);
            let answer = waiter.answer();
            let stored = waiter.rows("COMMIT; SELECT count(*), sum(n) FROM tags");
            assert_eq!([answer.code(), answer.rows(), stored], expected, "{text}");
        }
    }
    holder.run("BEGIN; INSERT INTO tags (name) VALUES (NULL)");
    await_gauge(&server, "row_locks", 0);
    holder.run("INSERT INTO tags (name) VALUES ('lone')");
    start_waiting(&server, &mut waiter, "INSERT INTO tags (name) VALUES ('lone')");
    holder.run("COMMIT");
    assert_eq!(waiter.answer().code(), "23505");
}

#[test]
fn a_block_finds_a_key_that_is_newer_than_its_snapshot_unless_it_has_seen_none() {
    let server = SqlServer::start();
    let (mut other, mut block) = (server.session(ACCOUNTS), server.session(""));
    block.run("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1; SAVEPOINT a");
    other.run("INSERT INTO accounts VALUES (4, 4)");
    block.fails("INSERT INTO accounts VALUES (4, 0)", "23505");
    assert_eq!(block.rows(&format!("ROLLBACK TO a; {BALANCES}; COMMIT")), "1 100 100 4");

    block.run("BEGIN; SELECT 1 FROM accounts WHERE id = 5");
    other.run("INSERT INTO accounts VALUES (5, 5)");
    block.fails("INSERT INTO accounts VALUES (5, 0) ON CONFLICT DO NOTHING", "40001");
}

#[test]
fn a_lock_shows_the_other_rows_that_its_last_holder_has_written() {
    let server = SqlServer::start();
    let (mut holder, mut waiter) =
        (server.session(ACCOUNTS), server.session("BEGIN; SELECT 1 FROM accounts WHERE id = 3"));
    holder.run(&format!("{LOCK_FIRST}; UPDATE accounts SET balance = 7 WHERE id = 2; COMMIT"));
    waiter.run("SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE");
    assert_eq!(waiter.rows("SELECT balance FROM accounts WHERE id = 2"), "7");
}

#[test]
fn a_block_does_not_move_past_a_change_of_what_it_has_read() {
    let server = SqlServer::start();
    let (mut other, mut block) = (server.session(ACCOUNTS), server.session(""));
    assert_eq!(block.rows("BEGIN; SELECT balance FROM accounts WHERE id = 2"), "100");
    other.run("UPDATE accounts SET balance = balance + 50 * (3 - 2 * id) WHERE id < 3");
    block.fails("SELECT balance FROM accounts WHERE id = 1 FOR UPDATE", "40001");
    assert_eq!(other.rows(FREE), "1 2 3", "a failed block has no locks");
}

#[test]
fn nowait_skip_locked_timeouts_and_cancellation_end_a_wait() {
    let server = SqlServer::start();
    let (mut holder, mut other) = (server.session(ACCOUNTS), server.session(""));
    holder.run(LOCK_FIRST);
    assert!(other.fails("SELECT * FROM accounts FOR SHARE NOWAIT", "55P03").contains("\"accounts\""));
    assert_eq!(other.rows(FREE), "2 3");
    assert_eq!(other.rows("SELECT id FROM accounts ORDER BY id LIMIT 1 OFFSET 1 FOR UPDATE SKIP LOCKED"), "3");
    assert_eq!(other.rows("SELECT balance FROM accounts WHERE id = 1"), "100", "a plain read never waits");
    for text in ["UPDATE accounts SET balance = 0", "SELECT * FROM accounts FOR UPDATE", "BEGIN; DELETE FROM accounts"]
    {
        other.run("SET lock_timeout = 20");
        other.fails(text, "55P03");
        other.run("ROLLBACK; RESET lock_timeout");
        start_waiting(&server, &mut other, text);
        let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
        let mut observer = server.session("");
        until("the wait is shown", || (observer.rows(waiting) == "1").then_some(()));
        holder.cancel(&other.cancel_key);
        assert_eq!(other.answer().code(), "57014");
        other.run("ROLLBACK");
    }
    drop(holder);
    assert_eq!(other.rows(&format!("{BALANCES} FOR UPDATE")), "100 100 100", "the end of a session frees its rows");
}

#[test]
fn sharers_exclude_writers_and_each_other_only_when_they_write() {
    let server = SqlServer::start();
    let share = "BEGIN; SELECT 1 FROM accounts WHERE id = 1 FOR SHARE NOWAIT";
    let mut other = server.session(ACCOUNTS);
    let (mut first, mut second) = (server.session(share), server.session(share));
    assert_eq!(other.rows(FREE), "2 3");
    start_waiting(&server, &mut first, "UPDATE accounts SET balance = 1 WHERE id = 1; COMMIT");
    second.fails("UPDATE accounts SET balance = 2 WHERE id = 1", "40P01");
    assert_eq!(first.answer().code(), "");
    assert_eq!(other.rows(BALANCES), "1 100 100");
}

#[test]
fn a_deadlock_fails_one_block_and_the_other_commits() {
    let server = SqlServer::start();
    let mut first = server.session(&format!("{ACCOUNTS}; COMMIT; {LOCK_FIRST}"));
    let mut second = server.session("SET lock_timeout = '5s'; BEGIN; SELECT 1 FROM accounts WHERE id = 2 FOR UPDATE");
    start_waiting(&server, &mut first, "UPDATE accounts SET balance = 1 WHERE id = 2; COMMIT");
    second.fails("UPDATE accounts SET balance = 2 WHERE id = 1", "40P01");
    assert_eq!(first.answer().code(), "");
    assert_eq!(second.rows(&format!("ROLLBACK; {BALANCES}")), "100 1 100");
}

#[test]
fn a_rollback_to_a_savepoint_frees_the_later_locks() {
    let server = SqlServer::start();
    let (mut holder, mut other) = (server.session(ACCOUNTS), server.session(""));
    holder.run("BEGIN; SELECT 1 FROM accounts WHERE id = 1 FOR SHARE; SAVEPOINT a");
    holder.run("SELECT 1 FROM accounts WHERE id < 3 FOR UPDATE; SAVEPOINT b; SELECT 1 FROM accounts FOR UPDATE");
    let shareable = "SELECT id FROM accounts ORDER BY id FOR SHARE SKIP LOCKED";
    assert_eq!(other.rows(shareable), "");
    holder.fails("SELECT 1 / 0", "22012");
    assert_eq!(other.rows(shareable), "3");
    holder.run("ROLLBACK TO a");
    assert_eq!([other.rows(shareable), other.rows(FREE)], ["1 2 3", "2 3"]);
    holder.run("ROLLBACK");

    other.run(LOCK_FIRST);
    holder.fails("BEGIN; SAVEPOINT a; SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE NOWAIT", "55P03");
    other.run("UPDATE accounts SET balance = 1 WHERE id = 1; COMMIT");
    holder.run("ROLLBACK TO a; UPDATE accounts SET balance = 2 WHERE id = 2; COMMIT");
}

#[test]
fn only_the_rows_of_the_named_tables_within_the_limit_are_locked() {
    let server = SqlServer::start();
    let mut holder = server.session(ACCOUNTS);
    let mut other =
        server.session("CREATE TABLE cards (id int PRIMARY KEY, account int); INSERT INTO cards VALUES (1, 2), (2, 2)");
    let join = "SELECT 1 FROM accounts a JOIN cards c ON c.account = a.id";
    for (text, accounts, cards) in [
        (format!("{join} FOR UPDATE"), "1 3", ""),
        (format!("{join} FOR UPDATE OF a"), "1 3", "1 2"),
        (format!("{join} ORDER BY c.id LIMIT 1 FOR NO KEY UPDATE OF c, a SKIP LOCKED"), "1 3", "2"),
        ("SELECT 1 FROM accounts a LEFT JOIN cards c ON c.account = a.id FOR SHARE OF a".to_owned(), "", "1 2"),
        ("SELECT 1 FROM accounts ORDER BY -id LIMIT 2 FOR UPDATE".to_owned(), "1", "1 2"),
        (
            "SELECT 1 FROM (SELECT * FROM accounts ORDER BY id LIMIT 1) a, cards FOR UPDATE OF a".to_owned(),
            "2 3",
            "1 2",
        ),
        ("SELECT 1 FROM (SELECT * FROM accounts WHERE id = 2) a FOR UPDATE".to_owned(), "1 3", "1 2"),
        ("SELECT 1 FROM (SELECT * FROM accounts) a WHERE id + 0 = 2 FOR UPDATE NOWAIT".to_owned(), "1 3", "1 2"),
        (
            "SELECT * FROM (SELECT * FROM (SELECT id FROM accounts ORDER BY -id) a) b (account) NATURAL JOIN \
             (SELECT id, account FROM cards) c ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
                .to_owned(),
            "1 3",
            "2",
        ),
        ("SELECT 1 FROM cards, (SELECT 1) one FOR UPDATE NOWAIT".to_owned(), "1 2 3", ""),
        ("SELECT 1 FROM cards LEFT JOIN (SELECT 1) one ON true FOR UPDATE".to_owned(), "1 2 3", ""),
        ("(SELECT id FROM accounts) ORDER BY id LIMIT 1 FOR UPDATE".to_owned(), "2 3", "1 2"),
        ("SELECT 1 FROM cards ORDER BY account FETCH FIRST 1 ROW WITH TIES FOR UPDATE".to_owned(), "1 2 3", ""),
        (format!("{} WHERE c.id = 1 FOR UPDATE", join.replace("JOIN", "LEFT JOIN")), "1 3", "2"),
        (
            "SELECT 1 FROM cards c LEFT JOIN accounts a ON a.id = c.account LEFT JOIN cards d ON d.account = a.id \
             WHERE d.id = 1 FOR UPDATE OF a"
                .to_owned(),
            "1 3",
            "1 2",
        ),
        ("COPY (SELECT 1 FROM accounts WHERE id = 2 FOR UPDATE) TO STDOUT".to_owned(), "1 3", "1 2"),
        ("SELECT 1 FROM pg_class FOR UPDATE".to_owned(), "1 2 3", "1 2"),
        ("WITH a AS (SELECT id FROM accounts WHERE id = 3 FOR UPDATE) SELECT count(*) FROM a".to_owned(), "1 2", "1 2"),
        ("SELECT 1 FROM cards WHERE account IN (SELECT id FROM accounts) FOR UPDATE".to_owned(), "1 2 3", ""),
        // PostgreSQL rejects this one.
        (format!("{} WHERE c.id IS NULL OR c.id = 1 FOR UPDATE", join.replace("JOIN", "LEFT JOIN")), "", "2"),
    ] {
        holder.run(&format!("BEGIN; {text}"));
        assert_eq!([other.rows(FREE), other.rows(&FREE.replace("accounts", "cards"))], [accounts, cards], "{text}");
        holder.run("COMMIT");
    }
    for (text, code) in [
        ("SELECT count(*) FROM accounts FOR UPDATE", "0A000"),
        ("SELECT id FROM accounts GROUP BY id FOR UPDATE", "0A000"),
        ("SELECT DISTINCT id FROM (SELECT * FROM accounts) a FOR UPDATE NOWAIT", "0A000"),
        ("SELECT * FROM (SELECT max(id) FROM accounts) a FOR UPDATE", "0A000"),
        ("SELECT row_number() OVER () FROM accounts FOR SHARE", "0A000"),
        ("SELECT generate_series(1, id) FROM accounts FOR SHARE", "0A000"),
        ("SELECT id FROM accounts UNION SELECT 1 FOR UPDATE", "0A000"),
        ("VALUES (1) FOR UPDATE", "0A000"),
        ("SELECT 1 FROM accounts a LEFT JOIN cards c USING (id) FOR UPDATE", "0A000"),
        ("SELECT count(*) FROM (SELECT * FROM accounts) a FOR UPDATE SKIP LOCKED", "0A000"),
        ("SELECT 1 FROM accounts a LEFT JOIN (SELECT * FROM cards) c USING (id) FOR UPDATE SKIP LOCKED", "0A000"),
        ("SELECT 1 FROM accounts a LEFT JOIN cards c USING (id) WHERE c.id IS NULL FOR UPDATE SKIP LOCKED", "0A000"),
        ("SELECT 1 FROM accounts FOR KEY SHARE", "0A000"),
        ("SELECT 1 FROM accounts a FOR UPDATE OF accounts", "42P01"),
        ("SELECT 1 FROM accounts FOR UPDATE OF public.accounts", "42601"),
        ("BEGIN READ ONLY; SELECT 1 FROM accounts FOR SHARE", "25006"),
        ("ROLLBACK; BEGIN READ ONLY; EXPLAIN ANALYZE SELECT 1 FROM accounts FOR UPDATE", "25006"),
    ] {
        holder.fails(text, code);
    }
    assert_eq!(holder.rows("ROLLBACK; BEGIN READ ONLY; SELECT * FROM generate_series(1, 2) FOR UPDATE"), "1 2");
}

#[test]
fn a_copy_that_has_waited_sends_its_rows_once() {
    let server = SqlServer::start();
    let (mut holder, mut waiter) = (server.session(ACCOUNTS), server.session(""));
    holder.run(LOCK_FIRST);
    start_waiting(&server, &mut waiter, &format!("COPY ({BALANCES} FOR UPDATE) TO STDOUT"));
    holder.run("UPDATE accounts SET balance = 7 WHERE id = 1; COMMIT");
    let answer = waiter.answer();
    assert_eq!(answer.bodies(b'H').count(), 1);
    assert_eq!(Vec::from_iter(answer.bodies(b'd')).concat(), b"7\n100\n100\n");
}

#[test]
fn a_query_skips_or_refuses_the_locked_rows_of_a_subquery() {
    let server = SqlServer::start();
    let (mut holder, mut other) = (server.session(ACCOUNTS), server.session(""));
    holder.run(LOCK_FIRST);
    let query = "SELECT id FROM (SELECT * FROM accounts) a ORDER BY id FOR UPDATE";
    assert_eq!(other.rows(&format!("{query} SKIP LOCKED")), "2 3");
    other.fails(&format!("{query} NOWAIT"), "55P03");
    let first_free = "SELECT *, row_to_json(a) FROM (SELECT id, 'x' FROM accounts) a (n, x) ORDER BY n LIMIT 1";
    assert_eq!(other.rows(&format!("BEGIN; {first_free} FOR UPDATE SKIP LOCKED")), r#"2|x|{"n":2,"x":"x"}"#);
    assert_eq!(server.session("").rows(FREE), "3");
}

#[test]
fn the_rows_of_a_link_table_are_locked_one_by_one() {
    let server = SqlServer::with(
        r#"type Post @collection { id: ID! number: Int! @unique tags: [Tag!]! @relation(inverse: "posts") }
           type Tag @collection @table(key: "name") { id: ID! name: String! @unique
             posts: [Post!]! @relation(inverse: "tags") }"#,
        "",
    );
    let mut holder = server.session(
        "INSERT INTO posts (number) VALUES (1); INSERT INTO tags (name) VALUES ('a'), ('b'), ('c'); \
         INSERT INTO posts_tags SELECT p.id, t.name FROM posts p, tags t",
    );
    let mut other = server.session("SET lock_timeout = 20");
    let lock = |tag: &str| format!("SELECT tag_id FROM posts_tags WHERE tag_id = '{tag}' FOR UPDATE");
    let free = "SELECT tag_id FROM posts_tags ORDER BY 1 FOR UPDATE SKIP LOCKED";
    holder.run(&format!("BEGIN; {}", lock("a")));
    assert_eq!(other.rows(free), "b c");
    other.fails(&format!("{} NOWAIT", lock("a")), "55P03");
    for text in ["DELETE FROM posts_tags", "DELETE FROM tags WHERE name = 'a'", "DELETE FROM posts"] {
        other.fails(text, "55P03");
    }
    assert_eq!(other.rows("SELECT number FROM posts FOR UPDATE NOWAIT"), "1", "its ends are not locked");
    other.run("RESET lock_timeout");
    start_waiting(&server, &mut other, &format!("BEGIN; {}; COMMIT", lock("a")));
    holder.run("DELETE FROM posts_tags WHERE tag_id = 'a'; COMMIT");
    let answer = other.answer();
    assert_eq!([answer.code(), answer.rows()], ["", ""]);

    holder.run("BEGIN; DELETE FROM posts_tags WHERE tag_id = 'b'");
    assert_eq!(other.rows(free), "c", "a block has the links that it removes");
    holder.run("ROLLBACK");
    await_gauge(&server, "row_locks", 0);
}

#[test]
fn the_writers_of_links_take_turns_with_those_of_their_first_record() {
    let server = SqlServer::with(
        r#"type Post @collection @table(key: "number") { id: ID! number: Int! @unique views: Int
             tags: [Tag!]! @relation(inverse: "posts") }
           type Tag @collection { id: ID! views: Int posts: [Post!]! @relation(inverse: "tags") }"#,
        "",
    );
    let (mut holder, mut other) = (server.session("INSERT INTO posts (number) VALUES (1)"), server.session(""));
    let [a, b, c] = [(); 3].map(|()| holder.rows("INSERT INTO tags (views) VALUES (0) RETURNING id"));
    let link = |tag: &str| format!("INSERT INTO posts_tags VALUES (1, '{tag}') ON CONFLICT DO NOTHING");
    let unlink = |tag: &str| format!("DELETE FROM posts_tags WHERE post_id = 1 AND tag_id = '{tag}'");
    let view = || "UPDATE posts SET views = coalesce(views, 0) + 1".to_owned();
    for (first, second, links) in [
        (link(&a), link(&b), "2"),
        (unlink(&a), unlink(&b), "0"),
        (link(&a), link(&a), "1"),
        (view(), unlink(&a), "0"),
        (view(), format!("INSERT INTO posts_tags VALUES (1, '{a}')"), "1"),
        (link(&b), view(), "2"),
    ] {
        holder.run(&format!("BEGIN; {first}"));
        start_waiting(&server, &mut other, &format!("BEGIN; {second}; COMMIT"));
        holder.run("COMMIT");
        assert_eq!([other.answer().code(), other.rows("SELECT count(*) FROM posts_tags")], ["", links], "{second}");
    }
    for (change, code) in [("UPDATE tags SET views = 1", ""), ("DELETE FROM tags", "40001")] {
        holder.run(&format!("DELETE FROM posts_tags; COMMIT; BEGIN; {}", link(&c)));
        other.run(change);
        assert_eq!(holder.query("COMMIT").code(), code, "{change}");
    }
}

fn with_more_jobs_than_can_be_locked() -> (SqlServer, Client) {
    // On a busy machine, an unoptimised build needs longer for so many locks than the defaults allow.
    let server = SqlServer::with("", "limits.timeout_ms = 110000\nsql.idle_in_transaction_ms_max = 110000");
    let mut session = server.session("CREATE TABLE jobs (id int PRIMARY KEY)");
    for first in (0..66_000).step_by(6_000) {
        session.run(&format!("INSERT INTO jobs SELECT generate_series({first}, {first} + 5999)"));
    }
    (server, session)
}

#[test]
#[ignore = "make long"]
fn long_a_lone_query_returns_more_rows_than_can_be_locked() {
    let (_server, mut session) = with_more_jobs_than_can_be_locked();
    assert_eq!(session.run("SELECT id FROM jobs FOR UPDATE"), "SELECT 66000");
    let counted = "INSERT INTO jobs SELECT count(*) FROM (SELECT id FROM jobs FOR UPDATE) all_jobs RETURNING id";
    assert_eq!(session.rows(counted), "66000");
    session.fails("BEGIN; SELECT id FROM jobs FOR UPDATE NOWAIT", "54000");
}

#[test]
fn a_block_validates_the_rows_that_it_cannot_lock() {
    let (server, mut session) = with_more_jobs_than_can_be_locked();
    session.run("BEGIN");
    assert_eq!(session.run("SELECT id FROM jobs ORDER BY id FOR UPDATE"), "SELECT 66000");
    let mut other = server.session("DELETE FROM jobs WHERE id = 65999");
    other.fails("SELECT 1 FROM jobs WHERE id = 1 FOR UPDATE NOWAIT", "55P03");
    session.fails("COMMIT", "40001");
}

#[test]
#[ignore = "make long"]
fn long_a_lone_query_skips_a_locked_row_among_more_than_can_be_locked() {
    let (server, mut session) = with_more_jobs_than_can_be_locked();
    let _holder = server.session("BEGIN; SELECT 1 FROM jobs WHERE id = 65999 FOR UPDATE");
    assert_eq!(session.run("SELECT id FROM jobs FOR UPDATE SKIP LOCKED"), "SELECT 65999");
}

#[test]
fn skip_locked_finds_a_free_row_behind_many_locked_ones() {
    let server = SqlServer::start();
    let mut holder =
        server.session("CREATE TABLE jobs (id int PRIMARY KEY); INSERT INTO jobs SELECT generate_series(1, 400)");
    let mut taker = server.session("BEGIN");
    holder.run("BEGIN; SELECT 1 FROM jobs WHERE id NOT IN (20, 350, 360) FOR UPDATE");
    let take = statement(
        "DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT $1 FOR UPDATE SKIP LOCKED)",
        &[b"2"],
    );
    assert_eq!(taker.extended(&[take]).texts(b'C'), ["DELETE 2"]);
    assert_eq!(server.session("").rows("SELECT id FROM jobs FOR UPDATE SKIP LOCKED"), "360");
    holder.run("DELETE FROM jobs WHERE id = 1; COMMIT");
    taker.run("COMMIT");
}

#[test]
fn a_graphql_mutation_takes_its_turn_after_a_block() {
    let server = SqlServer::with("type Counter @collection { id: ID! name: String! @unique count: Int! }", "");
    let mut block = server.session(
        "INSERT INTO counters (name, count) VALUES ('a', 0); COMMIT; BEGIN; SELECT 1 FROM counters FOR UPDATE",
    );
    let add = r#"mutation { updateCounter(by: { name: "a" }, increment: { count: 10 }) { counter { count } } }"#;
    let answer = scope(|scope| {
        let mutation = scope.spawn(|| server.data(add, json!({})));
        await_gauge(&server, "row_lock_waiters", 1);
        block.run("UPDATE counters SET count = 1; COMMIT");
        mutation.join().unwrap()
    });
    assert_eq!(answer["updateCounter"]["counter"]["count"], 11);
    await_gauge(&server, "row_locks", 0);
}

#[test]
fn a_role_locks_only_the_rows_that_it_may_update() {
    let schema = r#"type Account @collection @access(to: [READ], role: "reader") @access(to: [READ], role: "clerk")
        @access(to: [UPDATE], role: "clerk", where: { balance: { lt: 2 } }) { id: ID! balance: Int! }"#;
    let server = SqlServer::with(schema, "");
    server.session("INSERT INTO accounts (balance) VALUES (1), (2)");
    let admin = first_key(&server);
    let [mut reader, mut clerk] = ["reader", "clerk"].map(|role| {
        let token = create_key(&server, "", Some(&admin), &format!("name: {role:?}, roles: [{role:?}]"));
        server.sign_in(role, "main", &token).unwrap()
    });
    reader.fails("SELECT 1 FROM accounts FOR SHARE", "42501");
    assert_eq!(clerk.rows("BEGIN; SELECT balance FROM accounts FOR UPDATE; UPDATE accounts SET balance = 0"), "1");
    let free = "SELECT balance FROM accounts FOR UPDATE SKIP LOCKED";
    assert_eq!(server.sign_in("admin", "main", &admin).unwrap().rows(free), "2");
}

#[test]
fn an_idle_block_loses_a_row_that_it_has_only_written() {
    let server = SqlServer::start();
    let (mut idle, mut other) = (server.session(ACCOUNTS), server.session(""));
    idle.run("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1");
    other.run("BEGIN; SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE; COMMIT");
    assert!(idle.fails("COMMIT", "40001").contains("a row lock was lost"));
}

#[test]
fn a_block_that_has_lost_a_row_does_not_commit_online() {
    let server = SqlServer::start();
    let (mut idle, mut other) = (server.session(ACCOUNTS), server.session(""));
    idle.run("CREATE TABLE tags (id int PRIMARY KEY, name text); INSERT INTO tags VALUES (1, 'a')");
    idle.run("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1; CREATE INDEX ON tags (name)");
    other.run("BEGIN; SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE; COMMIT");
    assert!(idle.fails("COMMIT", "40001").contains("a row lock was lost"));
    assert_eq!(other.rows(BALANCES), "100 100 100");
}

fn three_nodes() -> Cluster {
    Cluster::bootstrap(Deployment {
        has_sql: true,
        ..Deployment::new(3, "type Note @collection { id: ID! text: String }")
    })
}

fn session_at(cluster: &Cluster, node: usize) -> Client {
    Client::without_key(&cluster.endpoint(node).unwrap().sql.unwrap())
}

#[test]
fn the_first_blocks_that_meet_on_a_follower_take_turns() {
    let cluster = three_nodes();
    let connect = |node| session_at(&cluster, node);
    let mut round = 0;
    // On a busy machine the leader may change by itself, and the locks are then lost.
    until("the leader stays", || {
        round += 1;
        let leader = cluster.leader(&[1, 2, 3]);
        let gauge = |name: &str| cluster.with(leader, |server| gauge_line(server, &format!("vivarium_node_{name} ")));
        let term = gauge("term");
        let [mut first, mut second, mut near] = [leader % 3 + 1, leader % 3 + 1, leader].map(connect);
        // Each case has a table of its own, which has had no contention.
        let [a, b, c, d, e, f, g] = ["a", "b", "c", "d", "e", "f", "g"].map(|name| format!("{name}{round}"));
        let create = |table: &String| format!("CREATE TABLE {table} (id int PRIMARY KEY, n int);");
        let fill = |table: &String| format!("INSERT INTO {table} VALUES (1, 0), (2, 0);");
        let add = |table: &String| format!("UPDATE {table} SET n = n + 1 WHERE id = 1 RETURNING n");
        let mut seen = vec![near.query(&[&a, &b, &c, &d, &e, &f, &g].map(|it| create(it) + &fill(it)).concat()).code()];
        for (table, rival) in [
            (&a, format!("BEGIN; {}; COMMIT", add(&a))),
            (&b, format!("BEGIN; SELECT n + 1 FROM {b} WHERE id = 1 FOR UPDATE; COMMIT")),
            (&c, add(&c)),
        ] {
            seen.push(first.query(&format!("BEGIN; {}", add(table))).rows());
            seen.push(gauge("row_locks"));
            second.start(&rival);
            until("it waits", || (gauge("row_lock_waiters").ends_with('1') || gauge("term") != term).then_some(()));
            seen.extend([first.query("COMMIT").code(), second.answer().rows()]);
            until("the row is free", || gauge("row_locks").ends_with(" 0").then_some(()));
        }
        // The node has the commit that has overtaken a block.
        first.query(&format!("BEGIN; SELECT 1 FROM {d} WHERE id = 2"));
        second.query(&add(&d));
        seen.push(first.query(&format!("{}; COMMIT", add(&d))).rows());
        // A conflict with another node, which only a later lock reveals, counts as contention too.
        first.query(&format!("BEGIN; {}", add(&e)));
        near.query(&format!("UPDATE {e} SET n = 5"));
        seen.push(first.query(&format!("SELECT 1 FROM {e} WHERE id = 2 FOR UPDATE")).code());
        first.query(&format!("ROLLBACK; BEGIN; {}", add(&e)));
        seen.push(near.query(&format!("SELECT id FROM {e} FOR UPDATE SKIP LOCKED")).rows());
        // A rollback to a savepoint frees a row, whether or not a rival has locked it for its writer.
        let take = |table: &String| format!("SELECT n FROM {table} WHERE id = 1 FOR UPDATE NOWAIT");
        first.query(&format!("ROLLBACK; BEGIN; SAVEPOINT s; {}; ROLLBACK TO s", add(&f)));
        seen.push(second.query(&take(&f)).rows());
        first.query(&add(&g));
        seen.push(second.query(&take(&g)).code());
        first.query("ROLLBACK TO s");
        seen.push(second.query(&take(&g)).rows());
        let upsert = format!("INSERT INTO {f} VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET n = 7 RETURNING n");
        first.query(&format!("ROLLBACK; BEGIN; {upsert}"));
        second.start(&format!("BEGIN; {upsert}; COMMIT"));
        until("it waits", || (gauge("row_lock_waiters").ends_with('1') || gauge("term") != term).then_some(()));
        seen.extend([first.query("COMMIT").code(), second.answer().rows()]);
        let turns = ["1", "vivarium_node_row_locks 0", "", "2"].repeat(3);
        (gauge("term") == term)
            .then(|| assert_eq!(seen, [&[""][..], &turns, &["2", "40001", "2", "0", "55P03", "0", "", "7"]].concat()))
    });
}

#[test]
fn locks_exclude_across_nodes_and_end_with_their_leader() {
    let cluster = three_nodes();
    let connect = |node| session_at(&cluster, node);
    connect(1).run(ACCOUNTS);
    // On a busy machine the leader may change by itself, and the locks are then lost too early.
    let (leader, [mut holder, _waiter]) = until("the leader stays", || {
        let leader = cluster.leader(&[1, 2, 3]);
        let [mut holder, mut waiter] = [leader % 3 + 1, (leader + 1) % 3 + 1].map(connect);
        let term = || cluster.with(leader, |server| gauge_line(server, "vivarium_node_term "));
        let before = term();
        let locked = holder.query(&format!("UPDATE accounts SET balance = 0; COMMIT; {LOCK_FIRST}")).code();
        let free = waiter.query(FREE).rows();
        waiter.start("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 2; SELECT balance FROM accounts WHERE id = 1 FOR UPDATE; COMMIT");
        let has_waiter =
            || cluster.with(leader, |server| gauge_line(server, "vivarium_node_row_lock_waiters ")).ends_with('1');
        until("it waits", || (has_waiter() || term() != before).then_some(()));
        let committed = holder.query("UPDATE accounts SET balance = 5 WHERE id = 1; COMMIT").code();
        let answer = waiter.answer();
        let relocked = holder.query(&format!("ROLLBACK; {LOCK_FIRST}")).code();
        (term() == before).then(|| {
            assert_eq!([locked, free, committed, answer.code(), answer.rows(), relocked], ["", "2 3", "", "", "5", ""]);
            (leader, [holder, waiter])
        })
    });
    cluster.take(leader).kill();
    cluster.leader(&[leader % 3 + 1, (leader + 1) % 3 + 1]);
    assert!(holder.fails("COMMIT", "40001").contains("a row lock was lost"), "although it has written nothing");
}

fn gauge_line(server: &Server, start: &str) -> String {
    server.get("/metrics", None).text().lines().find(|line| line.starts_with(start)).unwrap().to_owned()
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("refresh-skips-validation", "a_block_does_not_move_past_a_change_of_what_it_has_read"),
        ("lock-misses-change", "a_waiter_goes_on_with_what_the_holder_has_committed"),
        ("commit-ignores-row-locks", "nowait_skip_locked_timeouts_and_cancellation_end_a_wait"),
        ("lock-ignores-update-rule", "a_role_locks_only_the_rows_that_it_may_update"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("sql::row_locks::{test}"));
    }
}
