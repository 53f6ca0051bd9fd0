//! What the log of the source does not show: the follower has the same rows, or stops and says why.

use super::follower::{Follower, await_that};
use super::source::Postgres;
use super::target::Target;

const ROWS: &str = "SELECT * FROM items ORDER BY id;";

#[test]
#[ignore = "needs PostgreSQL"]
fn long_a_source_that_went_back_in_time_is_noticed() {
    let (mut postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run("CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1);");
    let grow = |bytes: u32| format!("SELECT pg_logical_emit_message(true, '', repeat('x', {bytes}));");
    let run = |postgres: &Postgres, words: &str| Follower::start(postgres, &target, &[]).end(4, words);
    Follower::following(&postgres, &target, &[]).stop();
    postgres.copy_data("data", "snapshot");
    postgres.restart();
    postgres.run(&format!("{} INSERT INTO items VALUES (100);", grow(100_000)));
    Follower::following(&postgres, &target, &[]).stop();

    for (since, words) in [
        (String::new(), "its log ends at"),
        (grow(300_000), "it is missing the transaction"),
        (
            format!("INSERT INTO items VALUES (2); {} INSERT INTO items VALUES (3);", grow(300_000)),
            "another transaction",
        ),
    ] {
        postgres.copy_data("snapshot", "data");
        postgres.restart();
        postgres.run(&since);
        Follower::start(&postgres, &target, &[]).interrupted().end(4, words);
        assert_eq!(target.sql(ROWS), "1\n100\n");
    }
    // A recovery begins a new timeline: after the position of the follower, and then before it.
    let recover = |postgres: &mut Postgres| {
        postgres.write("data/recovery.signal", "");
        postgres.configure("restore_command = 'false'\nhot_standby = off");
    };
    Follower::following(&postgres, &target, &["--restart"]).stop();
    postgres.copy_data("data", "snapshot");
    recover(&mut postgres);
    postgres.run("INSERT INTO items VALUES (4);");
    Follower::following(&postgres, &target, &[]).stop();
    assert_eq!(target.sql(ROWS), "1\n2\n3\n4\n");
    postgres.copy_data("snapshot", "data");
    postgres.restart();
    postgres.run(&grow(300_000));
    run(&postgres, "its timeline 1 is missing");

    postgres.write("data/standby.signal", "");
    postgres.restart();
    run(&postgres, "is a standby");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_writes_that_the_log_lacks_arrive_or_stop_the_follower() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(
        "CREATE TABLE items (id integer PRIMARY KEY, n integer); INSERT INTO items VALUES (1, 1), (2, 2);
         CREATE TABLE events (id integer PRIMARY KEY) PARTITION BY LIST (id);
         CREATE TABLE other (id integer PRIMARY KEY); INSERT INTO other VALUES (1);",
    );
    let unlogged = |writes: &str| {
        format!("BEGIN; ALTER TABLE items SET UNLOGGED; {writes}; ALTER TABLE items SET LOGGED; COMMIT;")
    };
    let follower = Follower::following(&postgres, &target, &["--exclude-table", "other"]);
    postgres.run(&unlogged("UPDATE items SET n = 7 WHERE id = 1; INSERT INTO items VALUES (3, 3), (4, 4)"));
    await_that("the rows arrive", || target.sql(ROWS) == postgres.run(ROWS));
    postgres.run("VACUUM FULL items; GRANT SELECT ON items TO PUBLIC; ALTER TABLE items OWNER TO pg_monitor;");
    follower.stop();

    for (change, words) in [
        (unlogged("DELETE FROM items WHERE id = 2").as_str(), "items has 3 rows at the source, and 4 here"),
        (
            "ALTER TABLE items REPLICA IDENTITY NOTHING; UPDATE items SET id = 9 WHERE id = 1; ALTER TABLE items REPLICA IDENTITY DEFAULT;",
            "items has 3 rows at the source, and 4 here",
        ),
        ("ALTER TABLE events ATTACH PARTITION other DEFAULT;", "events has 1 rows at the source, and 0 here"),
        (
            "ALTER TABLE items RENAME TO hidden; DELETE FROM hidden WHERE id = 3; ALTER TABLE hidden RENAME TO items;",
            "has changed: public.items",
        ),
    ] {
        postgres.run(change);
        Follower::start(&postgres, &target, &[]).interrupted().end(4, words);
        Follower::following(&postgres, &target, &["--restart", "--table", "items", "--table", "events"]).stop();
        assert_eq!(target.sql(ROWS), postgres.run(ROWS));
    }
}
