//! The indexes of pgvector and `pg_trgm`, and those of points: SQL lists them, and something else does their work.

use super::fixture::SqlServer;
use crate::instance::cli;

const TABLE: &str = "CREATE EXTENSION vector; CREATE EXTENSION pg_trgm;
    CREATE TABLE t (id int, e vector(3), loose vector, name text, code varchar(9), at point)";
const DEFINITIONS: &str =
    "SELECT string_agg(substr(indexdef, 14), ';' ORDER BY indexname) FROM pg_indexes WHERE tablename = 't'";

fn sdl(server: &SqlServer) -> String {
    cli(&server.dir, "schema print").env("VIVARIUM_URL", &server.server.url).exit(0).0
}

#[test]
fn an_index_of_vectors_is_listed_altered_and_dropped() {
    let server = SqlServer::start();
    let mut session = server.session(TABLE);
    session.run(
        "CREATE INDEX a ON t USING hnsw (e vector_cosine_ops) WITH (m = 16, ef_construction = '64');
         CREATE INDEX ON t USING ivfflat (e vector_l2_ops) WITH (lists = 10);
         CREATE INDEX c ON t USING hnsw ((loose::halfvec(3)) halfvec_l1_ops) WHERE id = 1;
         ALTER INDEX a SET (ef_construction = 70); ALTER INDEX a RESET (m); ALTER INDEX a RENAME TO b;
         ALTER TABLE t RENAME e TO v; REINDEX INDEX public.b; REINDEX TABLE t",
    );
    assert_eq!(
        session.rows(DEFINITIONS),
        "b ON public.t USING hnsw (v vector_cosine_ops) WITH (ef_construction='70');\
         c ON public.t USING hnsw (((loose)::halfvec(3)) halfvec_l1_ops) WHERE (id = 1);\
         t_e_idx ON public.t USING ivfflat (v) WITH (lists='10')"
    );
    let classes = "SELECT amname, opcname, reloptions FROM pg_index JOIN pg_class c ON c.oid = indexrelid
        JOIN pg_am a ON a.oid = relam JOIN pg_opclass o ON o.oid = indclass[0] WHERE relname = 't_e_idx'";
    assert_eq!(session.rows(classes), "ivfflat|vector_l2_ops|{lists=10}");
    let dumped =
        session.rows("BEGIN; SET LOCAL search_path = ''; SELECT pg_get_indexdef('public.c'::regclass); COMMIT");
    assert!(dumped.contains("((loose)::public.halfvec(3)) public.halfvec_l1_ops"), "{dumped}");
    session.fails("ALTER TABLE t ALTER v TYPE halfvec(3)", "42804");
    session.run("DROP INDEX b");
    assert!(sdl(&server).contains("approximate: true"));
    session.run("DROP INDEX t_e_idx; ALTER TABLE t DROP loose");
    assert!(!sdl(&server).contains("approximate") && !sdl(&server).contains("@index"));
}

#[test]
fn pgvector_is_installed_from_the_start_and_what_it_lacks_is_not_supported() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE EXTENSION vector");
    assert_eq!(session.rows("SELECT installed_version FROM pg_available_extensions WHERE name = 'vector'"), "0.8.0");
    session.run(TABLE);
    session.fails("CREATE INDEX ON t (e)", "0A000");
    session.fails("ALTER TABLE t ADD UNIQUE (e)", "0A000");
    session.fails("SELECT vector_l2_squared_distance(e, e) FROM t", "0A000");
}

#[test]
fn a_partial_index_is_refused_as_in_postgresql() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("{TABLE}; CREATE INDEX a ON t USING hnsw (e vector_ip_ops)"));
    for (rest, code) in [
        ("hnsw (e)", "42704"),
        ("ivfflat (e vector_l1_ops)", "42704"),
        ("hnsw (e halfvec_l2_ops)", "42804"),
        ("gin (id gin_trgm_ops)", "42804"),
        ("hnsw (e vector_l2_ops) WITH (m = 1)", "22023"),
        ("hnsw (e vector_l2_ops) WITH (m = 50)", "22023"),
        ("hnsw (e vector_l2_ops) WITH (m = 4, m = 5)", "22023"),
        ("hnsw (e vector_l2_ops) WITH (lists = 4)", "22023"),
        ("hnsw (e vector_l2_ops, e vector_l2_ops)", "0A000"),
    ] {
        session.fails(&format!("CREATE INDEX ON t USING {rest} WHERE id = 1"), code);
    }
    session.fails("CREATE INDEX a ON t USING hnsw (e vector_ip_ops) WHERE id = 1", "42P07");
    session.fails("ALTER INDEX a SET (m = 101)", "22023");
    session.fails("REINDEX INDEX nothing", "42P01");
    session.fails("REINDEX INDEX t", "42809");
    session.fails("REINDEX TABLE a", "42809");
    session.fails("SELECT name % 'a' FROM t", "0A000");
    session.fails("SELECT similarity(name, 'a') FROM t", "0A000");
}

#[test]
fn a_plain_index_of_positions_fails_no_statement() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("{TABLE}; ALTER TABLE t ADD wide vector(3072)"));
    for (name, given, listed, notice) in [
        ("a", "hnsw (e)", "hnsw (e vector_l2_ops)", "using vector_l2_ops"),
        ("b", "ivfflat (e vector_l1_ops DESC)", "ivfflat (e)", "using vector_l2_ops"),
        ("c", "hnsw (loose vector_ip_ops) WITH (m = 4, fast = 1)", "hnsw (loose vector_ip_ops)", "ignoring WITH"),
        ("d", "hnsw (wide vector_ip_ops) WITH (m = 50)", "hnsw (wide vector_ip_ops)", "ignoring WITH"),
        ("e", "spgist (at kd_point_ops) WITH (fillfactor = 70)", "spgist (at)", "using quad_point_ops"),
        ("e", "hnsw (e vector_ip_ops)", "spgist (at)", "already exists, skipping"),
    ] {
        let answer = session.query(&format!("CREATE INDEX {name} ON t USING {given}"));
        assert!(answer.report(b'N', b'M').ends_with(notice), "{given}");
        let definition = session.rows(&format!("SELECT pg_get_indexdef('{name}'::regclass)"));
        assert_eq!(definition, format!("CREATE INDEX {name} ON public.t USING {listed}"));
    }
    session.run("ALTER TABLE t ALTER e TYPE vector; ALTER TABLE t ALTER e TYPE vector(4); DROP INDEX a, b");
    session
        .run("ALTER TABLE t ALTER wide TYPE text, DROP at; ALTER TABLE t ALTER loose TYPE real[] USING loose::real[]");
    assert_eq!(session.rows(DEFINITIONS), "NULL");
}

#[test]
fn trigrams_and_places_stay_while_an_index_needs_them() {
    const FOUND: &str = "SELECT id FROM t WHERE name ILIKE '%ONDO%'";
    let server = SqlServer::start();
    let mut session = server.session(&format!("{TABLE}; INSERT INTO t (id, name) VALUES (1, 'London'), (2, 'Paris')"));
    session.run(
        "CREATE INDEX a ON t USING gin (name gin_trgm_ops, code gin_trgm_ops);
         CREATE INDEX b ON t USING gin (name gin_trgm_ops); CREATE INDEX c ON t USING spgist (at)",
    );
    assert_eq!(
        session.rows(DEFINITIONS),
        "a ON public.t USING gin (name gin_trgm_ops, code gin_trgm_ops);\
         b ON public.t USING gin (name gin_trgm_ops);c ON public.t USING spgist (at)"
    );
    assert_eq!(session.rows("SELECT extname FROM pg_extension ORDER BY 1"), "pg_trgm plpgsql vector");
    session.run("DROP INDEX a");
    assert_eq!(session.rows(FOUND), "1");
    assert!(session.rows(&format!("EXPLAIN {FOUND}")).contains("name_trigram"));
    assert!(!sdl(&server).contains("code_trigram"));
    session.run("CREATE TABLE cities (name text PRIMARY KEY); INSERT INTO cities VALUES ('London'), ('Paris')");
    session.run("ALTER TABLE t ADD FOREIGN KEY (name) REFERENCES cities");
    assert_eq!(session.rows(FOUND), "1");
    session.run("DROP INDEX b, c");
    assert!(!sdl(&server).contains("@index"));
}
