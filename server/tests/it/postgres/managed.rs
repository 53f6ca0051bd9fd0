//! Leaving a managed PostgreSQL: chosen tables, new partitions, a pooler, and the dumps of Supabase's command.

use super::follower::{Follower, await_that, position};
use super::source::{PASSWORD, Postgres, psql};
use super::target::Target;
use crate::harness::cluster::free_address;
use serde_json::{Value, json};
use std::process::{Child, Command, Stdio};

/// A user's tables, which need types, sequences and partitions in other schemas, beside tables that the user cannot read.
const PLATFORM: &str = "
    CREATE SCHEMA platform; CREATE SCHEMA parts; CREATE SCHEMA shared;
    CREATE TABLE platform.users (id serial PRIMARY KEY);
    CREATE UNLOGGED TABLE platform.cache (value text);
    CREATE TABLE platform.messages (day integer) PARTITION BY LIST (day);
    CREATE TYPE shared.level AS ENUM ('low', 'high');
    CREATE SEQUENCE shared.numbers START 7;
    CREATE TABLE items (id integer PRIMARY KEY DEFAULT nextval('shared.numbers'), day date, amount float8, span interval,
        level shared.level, name text, user_id integer REFERENCES platform.users);
    CREATE TABLE events (id integer, day integer, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
    CREATE TABLE parts.events_1 PARTITION OF events FOR VALUES IN (1);
    CREATE TABLE sightings (id integer PRIMARY KEY, event integer, day integer, FOREIGN KEY (event, day) REFERENCES events);
    CREATE TABLE logs (line text);
    INSERT INTO platform.users DEFAULT VALUES; INSERT INTO events VALUES (1, 1);
    GRANT USAGE ON SCHEMA parts, shared TO app;
    GRANT SELECT ON ALL TABLES IN SCHEMA public, parts TO app; GRANT SELECT ON shared.numbers TO app;
    ALTER DEFAULT PRIVILEGES IN SCHEMA parts GRANT SELECT ON TABLES TO app;";

#[test]
#[ignore = "needs PostgreSQL"]
fn chosen_tables_are_followed_whatever_the_settings_of_the_source() {
    let (mut postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run(&format!(
        "CREATE DATABASE app ENCODING LATIN1 TEMPLATE template0; CREATE USER app REPLICATION PASSWORD '{PASSWORD}';
         ALTER USER app SET datestyle = 'SQL, DMY'; ALTER USER app SET standard_conforming_strings = off;"
    ));
    postgres.url = postgres.url.replace("/postgres?", "/app?client_encoding=UTF8&");
    let item =
        r"INSERT INTO items VALUES (DEFAULT, '2026-04-03', 0.1::float8 + 0.2, '-1 day -2 hours', 'high', 'Zoë \', 1);";
    postgres.run(&format!("{PLATFORM} {item}"));
    let url = postgres.url.replace("shop@", "app@") + "&options=-c%20lock_timeout%3D5s";
    let follow =
        |arguments: &[&str]| Follower::spawn(&mut target.command(&[&["--from", &url, "--follow"], arguments].concat()));
    follow(&["--table", "item"]).end(2, "--table item matches no table");
    let follower = follow(&["--schema", "public", "--exclude-table", "l*"]).after("Following");
    assert!(!follower.said.contains("platform."), "{}", follower.said);
    postgres.run(&format!(
        "{item} INSERT INTO logs VALUES ('x'); DELETE FROM logs; INSERT INTO platform.users DEFAULT VALUES;
         CREATE TABLE platform.messages_1 PARTITION OF platform.messages FOR VALUES IN (1); INSERT INTO platform.messages VALUES (1);
         BEGIN; CREATE TABLE parts.events_2 PARTITION OF events FOR VALUES IN (2); INSERT INTO events VALUES (2, 2); COMMIT;"
    ));
    follower.stop();
    postgres.run(
        "DROP TABLE platform.messages_1; SELECT setval('shared.numbers', 500); TRUNCATE sightings; INSERT INTO sightings VALUES (1, 2, 2);
         CREATE TABLE parts.events_3 (LIKE events INCLUDING ALL); INSERT INTO parts.events_3 VALUES (3, 3);
         ALTER TABLE events ATTACH PARTITION parts.events_3 FOR VALUES IN (3);",
    );
    follow(&["--table", "items"]).end(2, "copied with --schema 'public' --exclude-table 'l*'");
    follow(&[]).after("Following").stop();
    let rows = "SELECT id, day, amount, extract(epoch FROM span)::integer, level, name, user_id FROM items ORDER BY id;
        SELECT * FROM events ORDER BY id; SELECT * FROM sightings;";
    assert_eq!(target.sql(rows), postgres.run(rows));
    assert_eq!(target.sql("INSERT INTO items DEFAULT VALUES RETURNING id;"), "501\n");
    let sdl = target.sdl();
    assert!(sdl.contains("enum Level") && sdl.contains("@autoIncrement") && !sdl.contains("type Log"), "{sdl}");
}

/// PgBouncer on loopback, killed on drop.
struct Pooler(Child);

impl Drop for Pooler {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn long_a_database_is_imported_through_a_pooler() {
    let (postgres, target, address) = (Postgres::with_shop(), Target::start(), free_address());
    let server = format!("host={} dbname=postgres", postgres.path("").display());
    postgres.write("users.txt", &format!("\"shop\" \"{PASSWORD}\"\n"));
    let settings = format!(
        "[databases]\nsessions = {server}\ntransactions = {server} pool_mode=transaction\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
         listen_port = {}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users.txt\n",
        address.replace("127.0.0.1:", "")
    );
    postgres.write("pgbouncer.ini", &settings);
    let program =
        if std::path::Path::new("/usr/sbin/pgbouncer").exists() { "/usr/sbin/pgbouncer" } else { "pgbouncer" };
    let _pooler = Pooler(postgres.server_program(program).arg("pgbouncer.ini").stderr(Stdio::null()).spawn().unwrap());
    await_that("the pooler listens", || std::net::TcpStream::connect(&address).is_ok());
    let url = |database: &str| format!("postgres://shop@{address}/{database}");

    assert!(target.import(3, &["--from", &url("transactions")]).contains("session mode"));
    let said = target.import(3, &["--from", &url("sessions"), "--follow"]);
    assert!(said.contains("the server's own address"), "{said}");
    target.import(0, &["--from", &url("sessions")]);
    target.assert_has_rows_of(&postgres);
    let said = target.import(0, &["--from", &url("sessions"), "--table", "payments", "--schema", "audit"]);
    assert!(said.matches("there already").count() == 2 && !said.contains("Customer"), "{said}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_the_dumps_of_supabase_give_the_same_schema_and_rows() {
    let (postgres, plain, target) = (Postgres::with_shop(), Target::start(), Target::start());
    postgres.run(
        "CREATE UNIQUE INDEX ON categories (name, id); ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC;
         CREATE SCHEMA extensions; CREATE EXTENSION \"uuid-ossp\" SCHEMA extensions;
         CREATE TABLE tokens (id uuid PRIMARY KEY DEFAULT extensions.uuid_generate_v4(), name text CHECK (char_length(name) < 9));",
    );
    plain.import(0, &["--from", &postgres.url]);
    let dump = |arguments: &[&str]| {
        postgres.dump(&target.folder.text("dump"), &[&["--quote-all-identifiers"], arguments].concat());
        std::fs::read_to_string(target.folder.path("dump")).unwrap()
    };
    let schema = dump(&["--schema-only"]).replace("CREATE TABLE \"", "CREATE TABLE IF NOT EXISTS \"");
    let schema: String = schema.split_inclusive('\n').filter(|line| !line.starts_with(['-', '\\'])).collect();
    let data = dump(&["--data-only", "--column-inserts", "--rows-per-insert=100000"]);
    target.folder.write("schema.sql", &schema);
    target.folder.write("cut.sql", &schema[..schema.rfind("ALTER TABLE ONLY").unwrap()]);
    target.folder.write("data.sql", &format!("SET session_replication_role = replica;\n\n{data}RESET ALL;\n"));
    assert!(target.import(4, &["cut.sql", "data.sql"]).contains("cut short"));
    target.import(0, &["schema.sql", "data.sql"]);
    target.assert_has_rows_of(&postgres);
    let declarations = |target: &Target| target.sdl().split("# Not carried over").next().unwrap().to_owned();
    assert_eq!(declarations(&target), declarations(&plain));
    let token = target.server.post("/rest/tokens", None, &json!({ "name": "new" })).json();
    assert_eq!(token["tokenId"].as_str().map(str::len), Some(36), "{token}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_an_open_transaction_does_not_make_the_source_read_its_log_again() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run("CREATE TABLE items (id integer PRIMARY KEY); CREATE DATABASE other;");
    let follower = Follower::following(&postgres, &target, &[]);
    let bytes_read = || {
        let sessions = "FROM pg_stat_activity WHERE application_name = 'vivarium import'";
        let read = "substring(pg_read_file('/proc/' || pid || '/io', 0, 100) FROM '\\d+')::bigint";
        postgres.run(&format!("SELECT sum({read}) {sessions};")).trim().parse::<u64>().unwrap()
    };
    let insert = |id: u32| {
        postgres.run(&format!("INSERT INTO items VALUES ({id});"));
        await_that("the row arrives", || target.sql("SELECT max(id) FROM items;") == format!("{id}\n"));
    };
    let other = postgres.url.replace("/postgres?", "/other?");
    let mut job = Command::new("psql");
    let job = job.args([&other, "-Xq"]).env("PGPASSWORD", PASSWORD).stdin(Stdio::piped());
    let mut job = job.spawn().unwrap();
    std::io::Write::write_all(job.stdin.as_mut().unwrap(), b"BEGIN; CREATE TABLE job ();\n").unwrap();
    await_that("it is open", || {
        postgres.run("SELECT count(backend_xid) FROM pg_stat_activity WHERE datname = 'other';") == "1\n"
    });
    psql(&other, "SELECT pg_logical_emit_message(false, '', repeat('x', 1000000)) FROM generate_series(1, 20);");
    insert(1);
    let before = bytes_read();
    (2..7).for_each(insert);
    let read = bytes_read() - before;
    job.wait().unwrap();
    follower.stop();
    assert!(read < 2_000_000, "five rows have read {read} bytes, after 20 MB of log");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn long_a_position_of_an_earlier_release_resumes() {
    let (postgres, target) = (Postgres::start("logical"), Target::start());
    postgres.run("CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1);");
    Follower::following(&postgres, &target, &[]).stop();
    let rewrite = |key: &str, edit: &dyn Fn(&Value) -> Value| {
        let send = |expected: &Value, next: Value| {
            let body = json!({ "position": { "key": key, "expected": expected, "next": next } });
            target.server.post("/admin/import/changes", None, &body).json()
        };
        let stored = send(&Value::Null, Value::Null)["position"].clone();
        assert_eq!(send(&stored, edit(&stored))["applied"], true);
    };
    // With `options` in the URL, that release wrote names without their schema.
    for (id, name) in [(2, "public.items"), (3, "items")] {
        rewrite(
            "position/postgres",
            &|state| json!({ "slot": state["slot"], "stage": "following", "timeZone": null, "lsn": state["lsn"], "steps": null }),
        );
        rewrite("tables/postgres", &|tables| {
            let table = &tables["public.items"];
            json!({ name: { "shape": table["shape"], "file": table["file"], "columns": table["columns"] } })
        });
        postgres.run(&format!("INSERT INTO items VALUES ({id});"));
        Follower::following(&postgres, &target, &[]).stop();
        assert_eq!(target.sql("SELECT count(*) FROM items;"), format!("{id}\n"));
        assert!(position(&target).contains("COMMIT"), "{}", position(&target));
    }
}
