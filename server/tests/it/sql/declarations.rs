//! Types, enums, defaults and sequences are kept as they were declared, and hold for every API.

use super::client::{bind, execute, parse};
use super::fixture::SqlServer;
use crate::app::{data, query};
use crate::instance::cli;
use serde_json::json;

#[test]
fn statements_have_the_answers_of_postgresql() {
    replay(include_str!("declarations.txt"));
}

/// Runs statements, each followed by PostgreSQL's answer on an indented line unless that is empty.
pub(super) fn replay(transcript: &str) {
    let server = SqlServer::start();
    let mut session = server.session("");
    let mut lines = transcript.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).peekable();
    while let Some(text) = lines.next() {
        let (expected, answer) = (lines.next_if(|line| line.starts_with(' ')).unwrap_or_default(), session.query(text));
        let actual = if answer.code().is_empty() { answer.rows() } else { format!("ERROR {}", answer.code()) };
        assert_eq!(actual.trim(), expected.trim(), "{text}: {}", answer.report(b'E', b'M'));
    }
    let verified = data(&server.post("/admin/graphql", None, &query("{ verify { problems } }")));
    assert_eq!(verified["verify"]["problems"], json!([]));
}

#[test]
fn the_forms_of_mysql_have_its_meaning() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE users (id INT AUTO_INCREMENT PRIMARY KEY, a INT, b INT, c INT, d INT UNIQUE,
            UNIQUE KEY by_a (a), UNIQUE INDEX by_b (b), UNIQUE KEY by_c (c))",
    );
    session.run("CREATE TABLE others (a int); INSERT INTO users (id) VALUES (1), (7)");
    assert_eq!(session.rows("INSERT INTO users VALUES (DEFAULT, 1, 1, 1, 1) RETURNING id > 7"), "t");
    session.fails("DROP INDEX by_a ON others", "42704");
    session.fails("DROP INDEX users_d_key", "2BP01");
    for statement in [
        "DROP INDEX by_a ON users",
        "DROP INDEX by_b",
        "ALTER TABLE users DROP CONSTRAINT by_c",
        "DROP INDEX users_d_key ON users",
    ] {
        session.fails("INSERT INTO users VALUES (DEFAULT, 1, 1, 1, 1)", "23505");
        session.run(statement);
    }
    session.run("INSERT INTO users VALUES (DEFAULT, 1, 1, 1, 1)");

    session.fails("CREATE TABLE names (a text) ENGINE=InnoDB COLLATE=utf8mb4_general_ci", "0A000");
    session.run(
        "CREATE TABLE `parts` (`id` INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, `stock` TINYINT UNSIGNED, weight INT,
            parent INT UNSIGNED, FOREIGN KEY (parent) REFERENCES parts (id))",
    );
    session.run("INSERT INTO parts (stock, weight) VALUES (0, 0); ALTER TABLE parts ADD price DOUBLE UNSIGNED");
    session.run("ALTER TABLE parts ALTER weight TYPE INT UNSIGNED");
    for column in ["id", "stock", "weight", "price"] {
        session.fails(&format!("INSERT INTO parts ({column}) VALUES (-1)"), "23514");
    }
}

#[test]
fn a_default_in_utc_fills_rows_in_every_time_zone() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (n int); INSERT INTO t VALUES (1)");
    session.run("SET TIME ZONE 'Asia/Tokyo'");
    session.run("ALTER TABLE t ADD a timestamp NOT NULL DEFAULT (now() AT TIME ZONE 'utc')");
    session.run("ALTER TABLE t ADD b timestamp DEFAULT timezone('UTC', CURRENT_TIMESTAMP) + interval '1 day'");
    session.run("ALTER TABLE t ADD c date DEFAULT (now() AT TIME ZONE 'utc')::date; INSERT INTO t VALUES (2)");
    let hours = |column: &str| format!("round(extract(epoch FROM {column} - (now() AT TIME ZONE 'utc')) / 3600)::int");
    assert_eq!(session.rows(&format!("SELECT {}, {} FROM t", hours("a"), hours("b"))), "0|24 0|24");
    for local in [
        "timestamp DEFAULT now()",
        "timestamp DEFAULT (localtimestamp AT TIME ZONE 'utc')",
        "timestamptz DEFAULT (now() AT TIME ZONE 'utc')",
    ] {
        session.fails(&format!("ALTER TABLE t ADD d {local}"), "0A000");
    }
}

#[test]
fn a_default_at_midnight_is_never_taken_for_the_current_time() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE dues (n int); INSERT INTO dues VALUES (1)");
    for default in ["current_date + interval '9 hours'", "CAST(now() AS date) + interval '1 day'", "now()::date"] {
        session.fails(&format!("ALTER TABLE dues ADD due timestamptz DEFAULT {default}"), "0A000");
        session.run(&format!("CREATE TABLE bills (n int, due timestamp DEFAULT {default})"));
        assert_eq!(session.rows("INSERT INTO bills VALUES (1) RETURNING due = date_trunc('hour', due)"), "t");
        let refused = server.post("/graphql", None, &query("mutation { createBill(data: { n: 2 }) { bill { due } } }"));
        assert!(refused.text().contains("only SQL can evaluate"), "{default}: {}", refused.text());
        session.run("DROP TABLE bills");
    }
}

#[test]
fn a_generated_column_is_refused_if_a_row_could_get_another_value_than_in_postgresql() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (a int, n numeric, f float8, r real, c char(2), i interval)");
    for (ty, expression) in [
        ("int", "a || a"),
        ("text", "f || 'x'"),
        ("text", "f * a || 'x'"),
        ("text", "r || 'x'"),
        ("boolean", "r * 2 > 1"),
        ("boolean", "c = 'a '"),
        ("interval", "coalesce(i, '1 mon')"),
    ] {
        session.fails(&format!("ALTER TABLE t ADD g {ty} GENERATED ALWAYS AS ({expression}) STORED"), "0A000");
    }
}

#[test]
fn graphql_obeys_the_types_and_gets_the_defaults() {
    let server = SqlServer::start();
    let mut session = server.session(
        r#"CREATE TABLE teams (id int PRIMARY KEY); INSERT INTO teams VALUES (7);
        CREATE TABLE notes (token uuid NOT NULL DEFAULT gen_random_uuid(), made timestamp(0) NOT NULL DEFAULT now(),
            code char(3), title varchar(2000), tags varchar(2)[] DEFAULT '{a}', price numeric(40,2), seen timestamptz(1),
            extra jsonb NOT NULL DEFAULT '{"a-b": 1}', team_id int NOT NULL DEFAULT 7 REFERENCES teams)"#,
    );
    let create = |fields: &str| {
        format!("mutation {{ createNote(data: {{ {fields} }}) {{ note {{ code price seen extra }} }} }}")
    };
    let given = r#"code: "x  ", price: "1.5", seen: "2024-01-01T10:00:00.26Z""#;
    assert_eq!(
        server.data(&create(given), json!({}))["createNote"]["note"],
        json!({"code": "x", "price": "1.50", "seen": "2024-01-01T10:00:00.300000Z", "extra": {"a-b": 1}})
    );
    server.data(&create("extra: [123456789012345678901234567890]"), json!({}));
    assert_eq!(
        session.rows(
            "SELECT count(DISTINCT token), bool_and(made = made::timestamp(0)), max(tags), sum(team_id) FROM notes"
        ),
        "2|t|{a}|14"
    );
    assert_eq!(session.rows("SELECT extra FROM notes WHERE code IS NULL"), "[123456789012345678901234567890]");
    let long = format!("title: \"{}\"", "x".repeat(2001));
    for fields in [&*long, r#"code: "abcd""#, r#"tags: ["abc"]"#, r#"price: "1.234""#] {
        let reply = server.post("/graphql", None, &query(&create(fields))).json();
        assert_eq!(reply["errors"][0]["extensions"]["code"], "CHECK_VIOLATION", "{reply}");
    }
    session.fails("UPDATE notes SET price = 1e30 + 0.01", "0A000");
    session.run("UPDATE notes SET made = '2024-01-01 12:00', title = 'long'");
    for change in
        ["price TYPE numeric(5,0)", "price TYPE int", "made TYPE date", "title TYPE char(1) USING title::char(1)"]
    {
        session.fails(&format!("ALTER TABLE notes ALTER {change}"), "0A000");
    }
}

#[test]
fn graphql_writes_only_what_sql_can_read_and_tell_apart() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE samples (r real UNIQUE, t time UNIQUE, j jsonb, v varchar);
        INSERT INTO samples (r, t) VALUES (0.1, '10:00:00.1')",
    );
    let create = |fields: &str| format!("mutation {{ createSample(data: {{ {fields} }}) {{ sample {{ r t }} }} }}");
    for (fields, code) in [
        ("r: 1e300", "CHECK_VIOLATION"),
        ("r: 1e-60", "CHECK_VIOLATION"),
        ("r: 0.10000000001", "UNIQUE_VIOLATION"),
        (r#"t: "10:00:00.100""#, "UNIQUE_VIOLATION"),
        (r#"j: { a: ["\u0000"] }"#, "CHECK_VIOLATION"),
        ("j: [1e-20000]", "CHECK_VIOLATION"),
        (r#"v: "a\u0000""#, "CHECK_VIOLATION"),
    ] {
        let reply = server.post("/graphql", None, &query(&create(fields))).json();
        assert_eq!(reply["errors"][0]["extensions"]["code"], code, "{fields}: {reply}");
    }
    let created = server.data(&create(r#"r: 0.30000000001, t: "10:00:00.000""#), json!({}));
    assert_eq!(created["createSample"]["sample"], json!({"r": 0.3, "t": "10:00:00"}));
    assert_eq!(session.rows("SELECT r, t FROM samples ORDER BY r"), "0.1|10:00:00.1 0.3|10:00:00");
}

#[test]
fn other_explicit_numbers_advance_a_sequence_and_an_export_warns_of_its_position() {
    let server = SqlServer::with("type Run @collection { id: ID! n: Int! @autoIncrement }", "");
    let mut session = server.session("CREATE TABLE laps (n serial); INSERT INTO runs (n) VALUES (500)");
    server.data("mutation { createLap(data: { n: 700 }) { lap { n } } }", json!({}));
    assert_eq!(session.rows("INSERT INTO runs DEFAULT VALUES RETURNING n > 500"), "t");
    assert_eq!(session.rows("INSERT INTO laps DEFAULT VALUES RETURNING n > 700"), "t");
    let (_, said) = cli(&server.dir, "export --all --out files").env("VIVARIUM_URL", &server.server.url).exit(0);
    assert!(["Run.n", "Lap.n", "vivarium backup"].iter().all(|part| said.contains(part)), "{said}");
}

#[test]
fn graphql_sorts_an_enum_as_declared_after_a_value_is_inserted() {
    let server = SqlServer::start();
    let _session = server.session(
        "CREATE TYPE size AS ENUM ('S', 'L'); CREATE TABLE shirts (size size); CREATE INDEX ON shirts (size);
        ALTER TYPE size ADD VALUE 'M' BEFORE 'L'; INSERT INTO shirts VALUES ('L'), ('M'), ('S')",
    );
    let pages = "query($after: String) { shirts(orderBy: { size: ASC }, first: 2, after: $after) {
        nodes { size } pageInfo { endCursor } } }";
    let first = server.data(pages, json!({}))["shirts"].take();
    assert_eq!(first["nodes"], json!([{"size": "S"}, {"size": "M"}]));
    let rest = server.data(pages, json!({"after": first["pageInfo"]["endCursor"]}));
    assert_eq!(rest["shirts"]["nodes"], json!([{"size": "L"}]));
}

#[test]
fn an_enum_of_the_sdl_stays_text_and_has_its_order() {
    let sdl = "enum Level { LOW MEDIUM HIGH } type Task @collection { id: ID! level: Level @index }";
    let server = SqlServer::with(sdl, "");
    let mut session = server.session("INSERT INTO tasks (level) VALUES ('HIGH'), ('LOW'), (upper('medium'))");
    assert_eq!(
        session.rows("SELECT level, pg_typeof(level), lower(level) FROM tasks WHERE level > 'LOW' ORDER BY level"),
        "MEDIUM|text|medium HIGH|text|high"
    );
    assert_eq!(session.rows("SELECT max(level) FROM tasks WHERE level LIKE '%I%' AND level <> 'none'::text"), "HIGH");
    assert_eq!(session.rows("SELECT coalesce(max(level), 'none') FROM tasks WHERE level = 'none'"), "none");
    session.fails("SELECT * FROM tasks WHERE level > 'none'", "22P02");
    session.fails("UPDATE tasks SET level = 'none'", "22P02");
    for format in [0, 1] {
        let text = "SELECT level FROM tasks WHERE level < $1 AND level <> $2";
        let answer = session.extended(&[parse("", text), bind("", "", format, &[b"HIGH", b"LOW"]), execute("", 0)]);
        assert_eq!(answer.rows(), "MEDIUM");
    }
}

#[test]
fn a_default_beyond_a_real_fails_only_the_write_that_takes_it() {
    let schema = r#"type Sample @collection { id: ID! n: Int r: Float @column(type: "real") @default(value: 1e300) }"#;
    let server = SqlServer::with(schema, "");
    let mut session = server.session("ALTER TABLE samples ADD note text; INSERT INTO samples (n, r) VALUES (1, 2)");
    assert_ne!(session.query("INSERT INTO samples (n) VALUES (2)").code(), "");
    assert_eq!(session.rows("SELECT n, r FROM samples"), "1|2");
}
