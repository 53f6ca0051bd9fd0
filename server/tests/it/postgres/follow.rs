//! `--follow`: the rows match after any changes and any interruption, or the command fails with advice.

use super::follower::{Follower, TIMEOUT, await_that, position};
use super::source::Postgres;
use super::target::Target;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Transactions of a busy shop. Each must be applied exactly once.
fn traffic(n: usize) -> String {
    let customer = format!("(SELECT id FROM customers ORDER BY email OFFSET {} LIMIT 1)", n * 7 % 30);
    format!(
        r#"BEGIN;
        WITH c AS (INSERT INTO customers (email, name, notes) VALUES ('n{n}@example.com', 'N', repeat(md5('{n}'), 200)) RETURNING id),
          o AS (INSERT INTO orders (customer_id, placed_at) SELECT id, now() FROM c RETURNING id)
        INSERT INTO order_lines SELECT id, 1, (SELECT min(sku) FROM products), {n} + 1 FROM o;
        UPDATE customers SET last_order_id = currval('orders_id_seq'), referrer_id = id WHERE email = 'n{n}@example.com';
        INSERT INTO audit."Page Views" VALUES ('/', 'ann'), ('/p{}', NULL);
        COMMIT;
        UPDATE customers SET id = id + 1000000, vip = NOT vip WHERE id = {customer};
        UPDATE products SET sku = 'Q{n}', stock = stock + 1 WHERE sku = (SELECT min(sku) FROM products);
        DELETE FROM customers WHERE id = {customer} AND {n} % 3 = 0;
        DELETE FROM audit."Page Views" WHERE ctid = (SELECT min(ctid) FROM audit."Page Views") AND {n} % 2 = 0;
        BEGIN; DELETE FROM payments; ROLLBACK;"#,
        n % 3
    )
}

#[test]
#[ignore = "needs PostgreSQL"]
fn spellings_and_both_kinds_of_null_are_copied_and_followed() {
    use crate::sql::values::{READ, ROWS, SPANS};
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(&format!("{SPANS}; {ROWS};"));
    let follower = Follower::following(&postgres, &target, &[]);
    assert_eq!(target.sql(READ), postgres.run(READ));
    // The long text is not sent again when its row gets another key.
    postgres.run(
        "UPDATE spans SET span = '1 day 12:00', doc = NULL WHERE id = 1;
        UPDATE spans SET span = '36 hours', docb = 'null',
            doc = (SELECT json_agg(md5(n::text)) FROM generate_series(1, 300) AS n) WHERE id = 3;",
    );
    await_that("the rows are equal", || target.sql(READ) == postgres.run(READ));
    postgres.run("UPDATE spans SET id = 4 WHERE id = 3;");
    follower.stop();
    assert_eq!(target.sql(READ), postgres.run(READ));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_a_follower_that_is_killed_under_writes_loses_and_doubles_nothing() {
    let (mut postgres, target, is_done) = (Postgres::with_shop(), Target::start(), AtomicBool::new(false));
    let position = || position(&target);
    let follower = std::thread::scope(|scope| {
        scope.spawn(|| {
            let began = Instant::now();
            let goes_on = |_: &usize| !is_done.load(Ordering::Relaxed) && began.elapsed() < TIMEOUT;
            (0..).take_while(goes_on).for_each(|n| drop(postgres.run(&traffic(n))));
        });
        let copying = Follower::start(&postgres, &target, &[]).after("Not carried over");
        await_that("rows are copied", || !position().contains("reading"));
        drop(copying);
        for _ in 0..3 {
            let (_killed, before) = (Follower::following(&postgres, &target, &[]), position());
            await_that("changes are applied", || position() != before);
        }
        let follower = Follower::following(&postgres, &target, &[]);
        is_done.store(true, Ordering::Relaxed);
        follower
    });
    postgres.restart();
    postgres.run(&traffic(1_000_000));
    follower.after("Connected again").stop();
    target.assert_has_rows_of(&postgres);
    assert_eq!(postgres.run("SELECT count(*) FROM pg_replication_slots;"), "1\n");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn every_kind_of_change_arrives() {
    let (postgres, target) = (Postgres::with_shop(), Target::start());
    postgres.run(
        "CREATE MATERIALIZED VIEW prices AS SELECT sku, price FROM products; CREATE UNIQUE INDEX ON prices (sku);
         CREATE TABLE cards (id integer PRIMARY KEY, category_id integer NOT NULL UNIQUE REFERENCES categories);
         INSERT INTO cards VALUES (1, 1), (2, 2);",
    );
    let rounds = [
        // Keys that change places, with large values that the log lacks.
        "BEGIN; UPDATE customers SET id = 0 WHERE id = 5; UPDATE customers SET id = 5 WHERE id = 10;
         UPDATE customers SET id = 10 WHERE id = 0; COMMIT;
         UPDATE customers SET name = 'Same notes' WHERE id = 15;
         BEGIN; UPDATE customers SET email = 'x' WHERE id = 1; UPDATE customers SET email = 'c1@example.com' WHERE id = 2;
         UPDATE customers SET email = 'c2@example.com' WHERE id = 1; COMMIT;
         BEGIN; UPDATE customers SET last_order_id = 900 WHERE id = 3; INSERT INTO orders VALUES (900, 3, 'in progress', now()); COMMIT;
         UPDATE payments SET day = day + 100 WHERE id < 5; DELETE FROM categories WHERE id = 3; DELETE FROM customers WHERE id % 4 = 0;
         UPDATE cards SET id = id + 10;
         BEGIN; UPDATE cards SET id = 5 WHERE id = 11; UPDATE cards SET id = 11 WHERE id = 12; COMMIT;
         UPDATE products SET price = price + 1, picture = '\\x00ff', weight = 1 / 3.0; REFRESH MATERIALIZED VIEW CONCURRENTLY prices;
         SELECT pg_logical_emit_message(true, 'p', '\\xff00'::bytea); VACUUM FULL orders;
         UPDATE audit.\"Page Views\" SET path = '/home' WHERE path = '/'; DELETE FROM audit.\"Page Views\" WHERE path IS NULL;",
        "BEGIN; TRUNCATE payments, product_categories; INSERT INTO payments VALUES (1, '2020-01-01', 1);
         INSERT INTO product_categories VALUES ('P1', 2); COMMIT;
         BEGIN; TRUNCATE customers CASCADE; INSERT INTO customers (email, name) VALUES ('c1@example.com', 'Again'); COMMIT;",
    ];
    for changes in rounds {
        let follower = Follower::following(&postgres, &target, &[]);
        postgres.run(changes);
        follower.stop();
        target.assert_has_rows_of(&postgres);
        assert_eq!(target.sql("SELECT * FROM cards ORDER BY id;"), "5|1\n11|2\n");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_transaction_of_several_commits_is_resumed_in_its_middle() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run("CREATE TABLE hits (n integer); ALTER TABLE hits REPLICA IDENTITY FULL; CREATE TABLE totals (total integer PRIMARY KEY);");
    let follower = Follower::following(&postgres, &target, &[]);
    // Rows without a key would be doubled by a second application. The check refuses the second commit.
    let open = target.sdl();
    target.apply(&open.replace("total: Int!", "total: Int! @check(expr: { gte: 0 })"));
    postgres.run("BEGIN; INSERT INTO hits SELECT generate_series(1, 5000); INSERT INTO totals VALUES (-1); COMMIT;");
    follower.end(4, "cannot be applied. ");
    assert!(position(&target).contains("\"steps\":[5000,5001]"), "{}", position(&target));
    target.apply(&open);
    let rows = "SELECT count(*), count(DISTINCT n), sum(n) FROM hits;";
    Follower::following(&postgres, &target, &[]).stop();
    assert_eq!([target.sql(rows), target.sql("SELECT * FROM totals;")], [postgres.run(rows), "-1\n".to_owned()]);

    postgres.run("BEGIN; TRUNCATE hits; INSERT INTO hits VALUES (7); COMMIT;");
    Follower::following(&postgres, &target, &[]).stop();
    assert_eq!(target.sql(rows), "1|1|7\n");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_a_delete_rule_that_the_source_has_not_run_does_not_run_here() {
    for referrer in [
        "id int PRIMARY KEY, a int REFERENCES parents ON DELETE CASCADE",
        "id int PRIMARY KEY, a int REFERENCES parents ON DELETE SET NULL",
        "b int REFERENCES others, a int REFERENCES parents ON DELETE CASCADE, PRIMARY KEY (b, a)",
    ] {
        let (postgres, target) = (Postgres::start("logical"), Target::start());
        postgres.run(&format!(
            "CREATE TABLE parents (id int PRIMARY KEY); CREATE TABLE others (id int PRIMARY KEY); CREATE TABLE children ({referrer});
             INSERT INTO parents VALUES (1); INSERT INTO others VALUES (1); INSERT INTO children VALUES (1, 1);"
        ));
        let follower = Follower::following(&postgres, &target, &[]);
        postgres.run("SET session_replication_role = replica; DELETE FROM parents;");
        follower.end(4, "that refers to it");
        assert_eq!(target.sql("SELECT * FROM children;"), "1|1\n");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn what_cannot_be_followed_is_refused_in_words() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    let refused = |arguments: &[&str], code, words| Follower::start(&postgres, &target, arguments).end(code, words);
    let rows = "SELECT * FROM notes ORDER BY id;";
    postgres.run(
        "CREATE TABLE notes (id integer PRIMARY KEY, weight float8); CREATE TABLE log (line text); CREATE VIEW v AS SELECT 1;
         INSERT INTO notes VALUES (1, 1);",
    );
    refused(&[], 4, "ALTER TABLE public.log REPLICA IDENTITY FULL;");
    postgres.run("ALTER TABLE log REPLICA IDENTITY FULL;");
    refused(&["--strict"], 4, "No replication slot is left");
    assert_eq!(postgres.run("SELECT count(*) FROM pg_replication_slots;"), "0\n");
    target.import(0, &["--from", &postgres.url]);
    refused(&[], 4, "Note has records");

    let mut restarted = Follower::following(&postgres, &target, &["--restart"]);
    refused(&[], 4, "Another command is already following");
    for (change, words) in [
        (
            "INSERT INTO notes VALUES (2, 2); INSERT INTO notes VALUES (3, 'NaN');",
            "column weight: Its field cannot hold \"NaN\"",
        ),
        (
            "ALTER TABLE notes ALTER weight TYPE float8 USING weight * 2;",
            "The schema of the source has changed: public.notes.",
        ),
        ("ALTER TABLE log RENAME TO other;", "has changed: public.log, public.other."),
    ] {
        postgres.run(change);
        restarted.end(4, words);
        postgres.run("DELETE FROM notes WHERE id = 3; ALTER TABLE IF EXISTS other RENAME TO log;");
        restarted = Follower::following(&postgres, &target, &["--restart"]);
        assert_eq!(target.sql(rows), postgres.run(rows));
    }
    restarted.stop();

    refused(&["--time-zone", "UTC"], 2, "without --time-zone");
    postgres
        .run("DELETE FROM notes; SELECT pg_logical_slot_get_changes(slot_name, NULL, NULL) FROM pg_replication_slots;");
    refused(&[], 4, "is ahead of this database");
    postgres
        .run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots; ALTER TABLE notes ADD text text;");
    refused(&[], 4, "is gone");
    target.apply(
        &target.sdl().replace("type Note @collection", "type Note @collection @access(to: [READ], role: \"reader\")"),
    );
    refused(&["--restart"], 4, "no field for the column text");
}
