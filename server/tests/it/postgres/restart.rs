//! `--restart` makes the rows equal again, and loses nothing that was written only here.

use super::follower::{Follower, await_that, position};
use super::source::Postgres;
use super::target::Target;

#[test]
#[ignore = "needs PostgreSQL"]
fn a_restart_keeps_what_no_follower_has_brought() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(
        "CREATE TABLE teams (id integer PRIMARY KEY);
         CREATE TABLE users (id integer PRIMARY KEY, email text UNIQUE, team integer NOT NULL REFERENCES teams, boss integer REFERENCES users);
         INSERT INTO teams VALUES (1), (2);
         INSERT INTO users VALUES (1, 'a', 1, 2), (2, 'b', 1, NULL), (3, 'c', 2, 1), (4, 'd', 2, 1), (5, 'e', 2, NULL);",
    );
    Follower::following(&postgres, &target, &[]).stop();
    target.sql(
        "CREATE TABLE notes (id integer PRIMARY KEY, user_id integer NOT NULL REFERENCES users ON DELETE CASCADE);
         ALTER TABLE users ADD COLUMN score integer;
         INSERT INTO notes VALUES (1, 1), (2, 3); UPDATE users SET score = 7 WHERE id IN (2, 4); INSERT INTO users VALUES (6, 'own', 1);",
    );
    postgres.run(
        "DELETE FROM users WHERE id IN (3, 4); INSERT INTO teams VALUES (3); UPDATE users SET email = 'x', team = 3 WHERE id < 2;
         UPDATE users SET team = 3 WHERE id = 2; DELETE FROM teams WHERE id = 1; INSERT INTO users VALUES (6, 'a', 3, 1), (7, 'd', 3, 6);
         UPDATE users SET boss = 7 WHERE id = 2;",
    );
    let follower = Follower::following(&postgres, &target, &["--restart"]);
    assert!(follower.said.contains("User keeps 1 record that the source does not have"), "{}", follower.said);
    follower.stop();
    let rows = "SELECT id, email, team, boss FROM users WHERE id <> 3 ORDER BY id; SELECT * FROM teams ORDER BY id;";
    assert_eq!(target.sql(rows), postgres.run(rows));
    assert_eq!(target.sql("SELECT * FROM notes ORDER BY id; SELECT id FROM users WHERE score = 7;"), "1|1\n2|3\n2\n");
    let saved = std::fs::read_to_string(target.folder.path("postgres.users.replaced.jsonl")).unwrap();
    assert!(saved.lines().count() == 1 && saved.contains("\"own\""), "{saved}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_strict_restart_refuses_what_the_schema_lacks_and_keeps_the_slot() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(
        "CREATE TABLE t (id serial PRIMARY KEY, a int, n numeric, k text NOT NULL DEFAULT 'k' UNIQUE CHECK (k <> ''));
         INSERT INTO t (a) VALUES (1);",
    );
    let strict = ["--restart", "--strict"];
    Follower::following(&postgres, &target, &strict).stop();
    postgres.run("UPDATE t SET n = 'NaN';");
    Follower::start(&postgres, &target, &strict).end(4, "the earlier position is gone");
    postgres.run("UPDATE t SET n = 1;");
    Follower::following(&postgres, &target, &strict).stop();
    postgres.run(
        "ALTER TABLE t ADD b int NOT NULL DEFAULT 3 CHECK (b > 0), ADD c text UNIQUE, ADD UNIQUE (a), ADD CHECK (a > 0),
         ALTER a SET DEFAULT 2; CREATE INDEX ON t (b);",
    );
    let state =
        || (position(&target), postgres.run("SELECT slot_name, confirmed_flush_lsn FROM pg_replication_slots;"));
    let before = state();
    let remarks = "unique key (2), constraint (1), check (2), default (2), index (1).";
    Follower::start(&postgres, &target, &strict).end(4, remarks);
    assert_eq!(state(), before);
    let follower = Follower::following(&postgres, &target, &["--restart"]);
    assert!(follower.said.contains(remarks), "{}", follower.said);
    follower.stop();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_follower_reports_new_declarations_and_strict_refuses_them_at_the_end() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run("CREATE TABLE t (id int PRIMARY KEY, a int);");
    let declarations = "ALTER TABLE t ADD UNIQUE (a), ADD CHECK (a > 0), ALTER a SET DEFAULT 2;";
    let follower = Follower::following(&postgres, &target, &[]);
    postgres.run(declarations);
    follower.after("unique key (1), check (1), default (1).").stop();
    postgres.run("INSERT INTO t VALUES (1);");
    Follower::start(&postgres, &target, &["--strict"])
        .interrupted()
        .end(4, "--strict rejects a schema that is missing");
    assert_eq!(target.sql("SELECT * FROM t;"), "1|2\n");
    target.sql(declarations);
    Follower::following(&postgres, &target, &["--strict"]).stop();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_a_restart_adds_what_the_source_has_gained() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(
        "CREATE TYPE size AS ENUM ('small', 'large'); CREATE TABLE items (id integer PRIMARY KEY, size size);
         INSERT INTO items VALUES (1, 'large');",
    );
    let follower = Follower::following(&postgres, &target, &[]);
    postgres.run(
        "ALTER TYPE size ADD VALUE 'medium' BEFORE 'large'; CREATE TYPE kind AS ENUM ('shop');
         CREATE TABLE stores (id integer PRIMARY KEY, kind kind, best integer REFERENCES items); INSERT INTO stores VALUES (1, 'shop', 1);
         ALTER TABLE items ADD code char(3) NOT NULL DEFAULT 'a', ADD store integer REFERENCES stores;
         INSERT INTO items VALUES (2, 'medium', 'b', 1);",
    );
    follower.end(4, "The schema of the source has changed");
    Follower::following(&postgres, &target, &["--restart"]).stop();
    let rows = "SELECT id, size, code, store FROM items ORDER BY size; SELECT id, kind, best FROM stores;";
    assert_eq!(target.sql(rows), postgres.run(rows));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_more_references_than_one_step_clears_are_truncated_and_replaced() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    let fill = "INSERT INTO carts VALUES (1); INSERT INTO items SELECT n, 1, nullif(n - 1, 0) FROM generate_series(1, 1001) n;";
    postgres.run(&format!(
        "CREATE TABLE carts (id int PRIMARY KEY);
         CREATE TABLE items (id int PRIMARY KEY, cart int NOT NULL REFERENCES carts, earlier int REFERENCES items); {fill}"
    ));
    let counts = "SELECT count(*) FROM carts; SELECT count(*), count(earlier) FROM items;";
    Follower::following(&postgres, &target, &[]).stop();
    let follower = Follower::following(&postgres, &target, &["--restart"]);
    assert_eq!(target.sql(counts), "1\n1001|1000\n");
    postgres.run("TRUNCATE carts CASCADE;");
    await_that("the tables are empty", || target.sql(counts) == "0\n0|0\n");
    follower.stop();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn overlapping_foreign_keys_are_imported_followed_and_restarted() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(
        "CREATE TABLE orgs (id int PRIMARY KEY);
         CREATE TABLE members (org int NOT NULL REFERENCES orgs CHECK (org > 0), no int, boss int, PRIMARY KEY (org, no),
             FOREIGN KEY (org, boss) REFERENCES members);
         CREATE TABLE docs (id int PRIMARY KEY, org int NOT NULL REFERENCES orgs, owner int CHECK (owner > 0),
             FOREIGN KEY (org, owner) REFERENCES members ON DELETE CASCADE);
         INSERT INTO orgs VALUES (1), (2); INSERT INTO members VALUES (1, 1, 2), (1, 2, 1), (2, 1, NULL), (2, 2, 1);
         INSERT INTO docs VALUES (1, 1, 1), (2, 2, 1), (3, 2, NULL);",
    );
    let all = "SELECT * FROM members ORDER BY org, no; SELECT * FROM docs ORDER BY id;
        SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid IN ('docs'::regclass, 'members'::regclass) ORDER BY conname;";
    let follower = Follower::following(&postgres, &target, &["--strict"]);
    assert_eq!(target.sql(all), postgres.run(all));
    postgres.run(
        "BEGIN; INSERT INTO members VALUES (1, 3, 4), (1, 4, 3); UPDATE docs SET owner = 3 WHERE id = 1;
         DELETE FROM members WHERE org = 1 AND no < 3; COMMIT;",
    );
    await_that("the rows are equal", || target.sql(all) == postgres.run(all));
    follower.stop();
    target.sql("CREATE TABLE notes (doc int NOT NULL REFERENCES docs); INSERT INTO notes VALUES (1);");
    postgres.run("INSERT INTO members VALUES (2, 7, 2); UPDATE docs SET org = 2, owner = 7 WHERE id = 1;");
    Follower::following(&postgres, &target, &["--restart"]).stop();
    assert_eq!(target.sql(all), postgres.run(all));
}
