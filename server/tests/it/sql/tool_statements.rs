//! The DDL that frameworks and migration tools write. The expected answers are PostgreSQL's.

use super::fixture::SqlServer;
use super::schema_transactions::assert_consistent;
use crate::app::{data, query};
use serde_json::json;

#[test]
fn generated_names_of_graphql_refuse_no_table() {
    let server = SqlServer::start();
    server.session(
        r#"CREATE TABLE commit_status ("index" int, repo_id int, sha text, UNIQUE ("index", repo_id, sha));
           CREATE TABLE commit_status_index (repo_id int, sha text, UNIQUE (repo_id, sha));
           CREATE TABLE users (id int PRIMARY KEY, a int, b int, up int REFERENCES users, UNIQUE (a, b));
           CREATE TABLE user_a_b (n int); CREATE TABLE user_up_create (n int); CREATE TYPE user_up_update AS ENUM ('a');
           CREATE TABLE post_author_create (n int); CREATE TABLE posts (author_id int REFERENCES users)"#,
    );
    let sdl = server.get("/schema.graphql", None);
    assert!(sdl.text().contains("index_repoId_sha: CommitStatusIndexRepoIdShaKey\n"));
    assert!(sdl.text().contains(" repoId_sha: CommitStatusIndexRepoIdShaKey_\n"));
    assert!(sdl.text().contains("a_b: UserABKey\n"));
    server.session("INSERT INTO commit_status_index VALUES (1, 'a')");
    let found = r#"{ commitStatusIndex(by: { repoId_sha: { repoId: 1, sha: "a" } }) { sha } }"#;
    assert_eq!(server.data(found, json!({}))["commitStatusIndex"]["sha"], "a");
    assert_consistent(&server);
}

#[test]
fn a_foreign_key_holds_and_shows_values_of_its_own_type() {
    let server = SqlServer::start();
    let mut session = server.session("");
    for (n, (parent, child, value, shown)) in [
        ("char(10)", "varchar(10)", "'two'", "two|"),
        ("varchar(10)", "char(5)", "'two'", "two  |"),
        ("char(10)", "char(4)", "'two'", "two |"),
        ("numeric(10,2)", "numeric(10,0)", "1", "1|"),
        ("numeric(10,0)", "numeric(10,2)", "1", "1.00|"),
    ]
    .into_iter()
    .enumerate()
    {
        session.run(&format!(
            "CREATE TABLE p{n} (k {parent} PRIMARY KEY); CREATE TABLE c{n} (k {child} REFERENCES p{n} DEFERRABLE);
             INSERT INTO p{n} VALUES ({value}); INSERT INTO c{n} VALUES ({value})"
        ));
        session.fails(&format!("INSERT INTO c{n} VALUES ('7')"), "23503");
        session.run(&format!("BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO c{n} VALUES ('7')"));
        session.run(&format!("INSERT INTO p{n} VALUES ('7'); COMMIT"));
        assert_eq!(session.rows(&format!("SELECT concat(k, '|') FROM c{n} WHERE k = {value}")), shown, "{child}");
        assert_eq!(session.rows(&format!("SELECT count(*) FROM c{n} JOIN p{n} USING (k)")), "2", "{child}");
    }
    session.run("INSERT INTO c0 VALUES ('two       '); CREATE TABLE e (k numeric REFERENCES p3)");
    assert_eq!(session.rows("SELECT count(*) FROM c0 WHERE k = 'two'"), "2");
    session.run("INSERT INTO p3 VALUES (1.5); INSERT INTO e VALUES (1.5)");
    assert_eq!(session.rows("SELECT count(*) FROM e WHERE k = 1.5"), "1");
    session.fails("CREATE TABLE d (k int REFERENCES p3)", "0A000");
    session.fails("CREATE TABLE d (k text REFERENCES p3)", "42804");
    session.run(
        "CREATE TABLE d (k numeric(2,0) REFERENCES p3 ON UPDATE CASCADE); INSERT INTO d VALUES (7); DELETE FROM c3",
    );
    session.fails("UPDATE p3 SET k = 7.5 WHERE k = 7", "23503");
    assert_consistent(&server);
}

#[test]
fn a_key_gets_a_new_type_and_keeps_its_rows() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE ciphers (uuid char(4) PRIMARY KEY); CREATE TABLE files (cipher char(4) NOT NULL REFERENCES ciphers);
         CREATE TABLE users (id serial PRIMARY KEY); CREATE TABLE posts (author int REFERENCES users);
         INSERT INTO ciphers VALUES ('ab'); INSERT INTO files VALUES ('ab');
         INSERT INTO users DEFAULT VALUES; INSERT INTO posts VALUES (1)",
    );
    session.run("ALTER TABLE files ALTER cipher TYPE varchar(9); ALTER TABLE ciphers ALTER uuid TYPE varchar(9)");
    session.run("INSERT INTO ciphers VALUES ('abcdefghi'); INSERT INTO files VALUES ('abcdefghi')");
    assert_eq!(session.rows("SELECT concat(cipher, '|') FROM files ORDER BY cipher"), "ab| abcdefghi|");
    session.fails("ALTER TABLE posts DROP CONSTRAINT posts_author_fkey; ALTER TABLE users ALTER id TYPE text", "0A000");
    session.run(
        "ALTER TABLE posts DROP CONSTRAINT posts_author_fkey; ALTER TABLE posts ALTER author TYPE text;
         ALTER TABLE users DROP CONSTRAINT users_pkey, ALTER id DROP DEFAULT, ALTER id SET DATA TYPE text,
             ADD CONSTRAINT users_pkey PRIMARY KEY (id);
         DROP SEQUENCE users_id_seq; ALTER TABLE posts ADD FOREIGN KEY (author) REFERENCES users",
    );
    assert_eq!(session.rows("SELECT author || '!' FROM posts JOIN users ON id = author"), "1!");
    assert_consistent(&server);
}

#[test]
fn a_foreign_key_follows_its_key_to_a_type_that_its_own_does_not_fit() {
    let server = SqlServer::start();
    let mut session = server.session("");
    for (n, (old, new, value, shown)) in [
        ("timestamp", "timestamptz", "'2020-01-01'", "2020-01-01 00:00:00+00"),
        ("int", "numeric", "1", "1"),
        ("int", "text", "1", "1"),
    ]
    .into_iter()
    .enumerate()
    {
        session.run(&format!(
            "CREATE TABLE p{n} (k {old} PRIMARY KEY); CREATE TABLE c{n} (k {old} REFERENCES p{n});
             INSERT INTO p{n} VALUES ({value}); INSERT INTO c{n} VALUES ({value})"
        ));
        for table in ["p", "c"] {
            session.run(&format!("ALTER TABLE {table}{n} ALTER k TYPE {new}"));
            assert_eq!(session.rows(&format!("SELECT k::text FROM c{n}")), shown, "{new}");
        }
    }
    assert_consistent(&server);
}

#[test]
fn the_same_type_loses_no_validation_and_a_new_one_calls_no_valid_text_malformed() {
    let server = SqlServer::with("enum Tier { FREE } type Member @collection { id: ID! mail: Email tier: Tier }", "");
    let mut session = server.session("CREATE TABLE t (n text); INSERT INTO t VALUES (' 12 ')");
    for (change, notice) in [
        ("mail TYPE text", "still validated as Email"),
        ("tier TYPE text USING tier::text", "still validated as Tier"),
        ("tier TYPE varchar", "no longer validated as Tier"),
    ] {
        assert!(session.query(&format!("ALTER TABLE members ALTER {change}")).report(b'N', b'M').contains(notice));
    }
    session.run("INSERT INTO members (tier) VALUES ('any')");
    let created = server.ask(r#"mutation { createMember(data: { mail: "none" }) { member { id } } }"#, json!({}));
    assert!(created["errors"].is_array(), "{created}");
    session.run("ALTER TABLE members ALTER mail TYPE varchar(99)");
    let change = "ALTER TABLE t ALTER n TYPE int USING n::int";
    session.fails(change, "0A000");
    session.run("INSERT INTO t VALUES ('twelve')");
    session.fails(change, "22P02");
    session.run(&format!("DELETE FROM t WHERE n = 'twelve'; UPDATE t SET n = n::int::text; {change}"));
    assert_eq!(session.rows("SELECT n + 1 FROM t"), "13");
}

#[test]
fn tables_are_renamed_with_their_sequences_and_named_with_their_database() {
    let server = SqlServer::start();
    let mut session = server.session(
        r#"CREATE EXTENSION IF NOT EXISTS "plpgsql"; CREATE TABLE main.public.writers (id serial PRIMARY KEY, path text);
           INSERT INTO writers DEFAULT VALUES; ALTER TABLE writers RENAME TO authors;
           ALTER TABLE "public"."writers_id_seq" RENAME TO "authors_id_seq"; ALTER TABLE writers_pkey RENAME TO key;
           ALTER INDEX IF EXISTS key RENAME TO authors_pkey; ALTER INDEX IF EXISTS key RENAME TO nothing;
           ALTER TABLE main.public.authors ALTER path TYPE character varying(255) COLLATE "C" USING path::varchar(255)"#,
    );
    let relations = "SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1";
    assert_eq!(session.rows(relations), "authors authors_id_seq authors_pkey");
    assert_eq!(session.rows("INSERT INTO authors DEFAULT VALUES RETURNING id"), "2");
    session.fails("CREATE EXTENSION plpgsql", "42710");
    session.fails("DROP TABLE other.public.authors", "0A000");
}

#[test]
fn a_comment_follows_its_constraint() {
    const COMMENTS: &str = "SELECT conname, description FROM pg_constraint c JOIN pg_description ON objoid = c.oid
        AND classoid = 'pg_constraint'::regclass AND description = obj_description(c.oid, 'pg_constraint') ORDER BY 1";
    let server = SqlServer::start();
    let mut session = server.session(
        r#"CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE CHECK (n > 0), up int REFERENCES t);
           COMMENT ON CONSTRAINT t_pkey ON t IS 'it''s"\'; COMMENT ON CONSTRAINT t_n_key ON public.t IS 'u';
           COMMENT ON CONSTRAINT t_n_check ON t IS 'c'; COMMENT ON CONSTRAINT t_up_fkey ON t IS $$f$$;
           ALTER TABLE t RENAME TO s; ALTER TABLE s ALTER n TYPE bigint; ALTER TABLE s RENAME CONSTRAINT t_up_fkey TO up"#,
    );
    assert_eq!(session.rows(COMMENTS), r#"t_n_check|c t_n_key|u t_pkey|it's"\ up|f"#);
    session.fails("COMMENT ON CONSTRAINT nothing ON s IS 'a'", "42704");
    session.run("ALTER TABLE s DROP CONSTRAINT t_n_key, ADD CONSTRAINT t_n_key UNIQUE (n), DROP up");
    session.run("COMMENT ON CONSTRAINT t_pkey ON s IS NULL; ALTER TABLE s ADD CONSTRAINT up CHECK (n < 9)");
    assert_eq!(session.rows(COMMENTS), "t_n_check|c");
}

#[test]
fn what_stays_out_names_what_there_is_instead() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (a text)");
    for (text, instead) in [
        ("CREATE MATERIALIZED VIEW v AS SELECT 1", "WITH clause"),
        ("REFRESH MATERIALIZED VIEW v", "WITH clause"),
        ("DROP VIEW v", "WITH clause"),
        ("CREATE OR REPLACE FUNCTION f() RETURNS trigger AS $$ BEGIN RETURN NEW; END $$ LANGUAGE plpgsql", "@trigger"),
        ("CREATE PROCEDURE p() LANGUAGE sql AS 'SELECT 1'", "@function"),
        ("DROP TRIGGER IF EXISTS f ON t", "@trigger"),
        ("CALL p()", "@function"),
        ("DO $$ DECLARE n int; BEGIN n := 1; END $$", "@function"),
        ("CREATE INDEX ON t USING gin (to_tsvector('english', a))", "@search"),
        ("CREATE INDEX ON t USING gist (a gist_trgm_ops)", "gin_trgm_ops"),
        ("CREATE EXTENSION citext", "built in"),
        ("CREATE TABLE p PARTITION OF t DEFAULT", "the cluster places"),
        ("ALTER TABLE t DISABLE ROW LEVEL SECURITY", "@access"),
        ("DROP POLICY p ON t", "@access"),
    ] {
        let answer = session.query(text);
        assert_eq!(answer.code(), "0A000", "{text}");
        assert!(answer.report(b'E', b'H').contains(instead), "{text}: {}", answer.report(b'E', b'H'));
    }
}

#[test]
fn a_gin_index_is_listed_and_dropped() {
    const INDEXES: &str = "SELECT string_agg(indexdef, ';' ORDER BY indexname) FROM pg_indexes WHERE tablename = 't'";
    let server = SqlServer::start();
    let mut session = server.session(
        r#"CREATE TABLE t (tags text[], doc jsonb, n int); INSERT INTO t VALUES ('{a,b}', '{"a": 1}', 1);
           CREATE INDEX ON t USING gin (tags); CREATE INDEX docs ON t USING GIN (doc jsonb_path_ops) WHERE n > 0"#,
    );
    assert_eq!(
        session.rows(INDEXES),
        "CREATE INDEX docs ON public.t USING gin (doc jsonb_path_ops) WHERE (n > 0);\
         CREATE INDEX t_tags_idx ON public.t USING gin (tags)"
    );
    assert_eq!(session.rows(r#"SELECT n FROM t WHERE tags @> '{a}' AND doc @> '{"a": 1}'"#), "1");
    session.fails("CREATE INDEX ON t USING gin (n)", "42704");
    session.fails("CREATE UNIQUE INDEX ON t USING gin (doc)", "0A000");
    session.fails("ALTER TABLE t ALTER doc TYPE json", "42804");
    session.run("DROP INDEX docs; ALTER TABLE t DROP tags");
    assert_eq!(session.rows(INDEXES), "NULL");
}

#[test]
fn a_unique_index_holds_for_some_labels_of_an_enum() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TYPE state AS ENUM ('open', 'on hold', 'done'); CREATE TABLE jobs (owner int, n int, state state);
         INSERT INTO jobs VALUES (1, 1, 'done'), (1, 1, 'done'), (1, 1, NULL), (1, 1, 'open');
         CREATE UNIQUE INDEX one ON jobs (owner) WHERE state = 'open';
         CREATE UNIQUE INDEX two ON jobs (n) WHERE state = ANY (ARRAY['open'::state, 'on hold'::public.state]);
         ALTER TYPE state ADD VALUE 'new' BEFORE 'open'; ALTER TYPE state RENAME VALUE 'open' TO 'running'",
    );
    session.fails("INSERT INTO jobs VALUES (1, 2, 'running')", "23505");
    session.fails("INSERT INTO jobs VALUES (2, 1, 'on hold')", "23505");
    session.run("INSERT INTO jobs VALUES (1, 1, 'new'); UPDATE jobs SET state = 'done' WHERE state = 'running'");
    session.run("INSERT INTO jobs VALUES (1, 1, 'running')");
    assert_eq!(
        session.rows("SELECT pg_get_indexdef('two'::regclass)"),
        "CREATE UNIQUE INDEX two ON public.jobs USING btree (n) \
         WHERE (state = ANY (ARRAY['running'::state, 'on hold'::state]))"
    );
    session.fails("CREATE UNIQUE INDEX ON jobs (n) WHERE state <> 'new' AND state IS NOT NULL", "23505");
    session.fails("CREATE UNIQUE INDEX ON jobs (n) WHERE state = 'none'", "22P02");
    session.fails("CREATE UNIQUE INDEX ON jobs (n) WHERE lower(state::text) = 'open'", "0A000");
    session.fails("ALTER TABLE jobs ALTER state TYPE text", "0A000");
    assert_consistent(&server);
}

#[test]
fn fixtures_load_in_any_order_while_foreign_keys_are_disabled() {
    const BOOKS: &str = "SELECT id, author FROM books ORDER BY id";
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE authors (id int PRIMARY KEY); CREATE TABLE plain (n int);
         CREATE TABLE books (id int PRIMARY KEY, author int NOT NULL REFERENCES authors ON DELETE CASCADE);
         INSERT INTO authors VALUES (1); INSERT INTO books VALUES (1, 1)",
    );
    let both = |verb: &str| format!("ALTER TABLE authors {verb} TRIGGER ALL; ALTER TABLE books {verb} TRIGGER ALL");
    let role = |name: &str| format!("SET session_replication_role = '{name}'");
    for (off, on) in [(both("DISABLE"), both("ENABLE")), (role("replica"), role("origin"))] {
        session.run(&format!(
            "BEGIN; SAVEPOINT s; {off}; RELEASE s; DELETE FROM authors; INSERT INTO books VALUES (2, 2)"
        ));
        assert_eq!(session.rows(BOOKS), "1|1 2|2");
        session.run(&format!("INSERT INTO authors VALUES (1), (2); {on}; COMMIT"));
        assert_eq!(session.rows(BOOKS), "1|1 2|2");
        session.fails(&format!("{off}; DELETE FROM authors; {on}"), "0A000");
        session.fails(&format!("{off}; {on}; INSERT INTO books VALUES (3, 3)"), "23503");
        session.run("DELETE FROM authors WHERE id = 2");
        assert_eq!(session.rows(BOOKS), "1|1");
    }
    // Rails commits after each step.
    session.run(&both("DISABLE"));
    session.run(&format!("BEGIN; {}; ROLLBACK", both("ENABLE")));
    session.run("DELETE FROM authors; INSERT INTO books VALUES (2, 1); INSERT INTO authors VALUES (1)");
    assert_eq!(session.rows(BOOKS), "1|1 2|1");
    session.fails("INSERT INTO books VALUES (3, 3)", "0A000");
    session.run(&both("ENABLE"));
    session.fails("INSERT INTO books VALUES (3, 3)", "23503");
    session.fails("ALTER TABLE books DISABLE TRIGGER nothing", "42704");
    session.run("ALTER TABLE plain DISABLE TRIGGER ALL; ALTER TABLE books DISABLE TRIGGER USER");
    assert_consistent(&server);
}

#[test]
fn disabled_triggers_hold_for_all_sessions_once_they_are_committed() {
    const EARLY_BOOK: &str = "INSERT INTO books VALUES (7); INSERT INTO authors VALUES (7)";
    let server = SqlServer::start();
    let mut one =
        server.session("CREATE TABLE authors (id int PRIMARY KEY); CREATE TABLE books (author int REFERENCES authors)");
    let mut other = server.session("");
    let version = || data(&server.post("/admin/graphql", None, &query("{ schema { version } }")));
    let before = version();
    one.run("BEGIN; ALTER TABLE books DISABLE TRIGGER ALL");
    other.fails(EARLY_BOOK, "23503");
    one.fails("SAVEPOINT s; ALTER TABLE books ADD editor int REFERENCES authors", "0A000");
    one.run("ROLLBACK TO s; INSERT INTO books VALUES (1); ALTER TABLE books ENABLE TRIGGER ALL");
    one.run("INSERT INTO authors VALUES (1); COMMIT");
    assert_eq!(version(), before);

    one.run("ALTER TABLE books DISABLE TRIGGER ALL");
    one.run("DISCARD ALL");
    other.run(EARLY_BOOK);
    other.fails("INSERT INTO books VALUES (8)", "0A000");
    other.run("ALTER TABLE books ENABLE TRIGGER ALL");
    one.fails("INSERT INTO books VALUES (8); INSERT INTO authors VALUES (8)", "23503");
    assert_eq!(one.rows("SELECT author FROM books ORDER BY 1"), "1 7");
    assert_consistent(&server);
}

#[test]
fn a_backfill_that_conflicts_is_told_to_leave_its_ddl() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)");
    session.run("BEGIN; ALTER TABLE t ADD c int; UPDATE t SET c = 1");
    server.session("UPDATE t SET n = 1");
    let answer = session.query("COMMIT");
    assert_eq!(answer.code(), "40001");
    assert!(answer.report(b'E', b'H').contains("a transaction of their own"));
}

#[test]
fn a_key_gets_a_new_type_and_its_foreign_key_a_check_in_one_migration() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE orgs (no bigint PRIMARY KEY); CREATE TABLE docs (org int REFERENCES orgs);
         INSERT INTO orgs VALUES (0), (1); INSERT INTO docs VALUES (1)",
    );
    session.run("ALTER TABLE orgs ALTER no TYPE int; ALTER TABLE docs ADD CHECK (org > 0)");
    session.fails("INSERT INTO docs VALUES (0)", "23514");
    assert_consistent(&server);
}
