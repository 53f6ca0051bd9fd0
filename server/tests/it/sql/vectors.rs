//! pgvector's type and operators, and vectors through REST, export and import.

use super::client::statement;
use super::fixture::SqlServer;
use super::places::search;
use crate::instance::cli;
use serde_json::json;

const ITEMS: &str = "CREATE EXTENSION IF NOT EXISTS vector;
    CREATE TABLE items (no int PRIMARY KEY, embedding vector(2), loose vector);
    INSERT INTO items VALUES (1, '[1,0]', '[1e-7]'), (2, ARRAY[10, 1], '[1,2,3]'), (3, NULL, NULL), (4, '[0,0]', NULL),
        (5, ' [ -0.1 , 2 ] ', NULL)";

#[test]
fn each_operator_finds_the_same_rows_with_and_without_pushdown() {
    let server = SqlServer::start();
    let mut session = server.session(ITEMS);
    session.run("CREATE INDEX ON items USING hnsw (embedding vector_cosine_ops) WITH (m = 16)");
    for (operator, order) in [("<->", "1 4 5 2 3"), ("<=>", "2 1 5 4 3"), ("<#>", "2 1 5 4 3")] {
        for (limit, rest) in (1..=5).flat_map(|limit| [(limit, ""), (limit, ", no")]) {
            let nearest = format!("SELECT no FROM items ORDER BY embedding {operator} '[2,1]'{rest} LIMIT {limit}");
            let found = session.rows(&format!("SELECT string_agg(no::text, ' ') FROM ({nearest}) AS found"));
            assert_eq!(found, order[..2 * limit - 1], "{nearest}");
            assert!(session.rows(&format!("EXPLAIN {nearest}")).contains("distance of embedding"));
        }
    }
    let others = "SELECT embedding, loose, vector_dims(loose), embedding::real[], inner_product(embedding, '[2,3]'),
        0.5 > embedding <=> '[1,1]', embedding <#> '[1,1]' < 0, embedding = '[1,0]' FROM items WHERE no = 1";
    assert_eq!(session.rows(others), "[1,0]|[1e-07]|1|{1,0}|2|t|t|t");
    let bound = statement("SELECT no FROM items WHERE no > 1 ORDER BY embedding <-> $1 LIMIT 1", &[b"[1,0]"]);
    assert_eq!(session.extended(&[bound]).rows(), "4");
    assert_eq!(session.rows("SELECT typname FROM pg_type WHERE oid = to_regtype('bit')"), "bit");
    for bad in ["'[1,2,3]'", "'[]'", "'[NaN,1]'"] {
        session.fails(&format!("INSERT INTO items VALUES (9, {bad})"), "22000");
    }
    session.fails("SELECT no FROM items ORDER BY embedding <-> '[1]' LIMIT 1", "22000");
    session.run("CREATE TABLE preset (no int, v vector(2) DEFAULT '[1,0.1]')");
    assert_eq!(session.rows("INSERT INTO preset VALUES (1) RETURNING to_json(v)"), r#""[1,0.1]""#);
    session.fails("SELECT '[1,,2]'::vector", "22P02");
    session.fails("CREATE TABLE wide (v vector(4097))", "22023");
    session.fails("CREATE TABLE lists (v vector(2)[])", "0A000");
}

/// Rows with ties, nulls and vectors of zeros.
const DOCS: &str =
    "CREATE TABLE shops (id int PRIMARY KEY, open bool); INSERT INTO shops VALUES (0, true), (1, false), (2, true);
    CREATE TABLE docs (no int PRIMARY KEY, shop int REFERENCES shops, meta jsonb, e vector(3), loose vector);
    INSERT INTO docs SELECT no, no % 3, jsonb_build_object('k', no % 50), e, e FROM (
        SELECT no, CASE WHEN no % 97 = 0 THEN NULL WHEN no % 89 = 0 THEN '[0,0,0]'
            ELSE ARRAY[no * 7 % 11 - 5, no * 5 % 13 - 6, no % 3]::vector END AS e
        FROM generate_series(1, 200) AS no) AS drawn";

#[test]
fn a_sort_by_distance_returns_the_rows_of_a_whole_sort() {
    let server = SqlServer::start();
    let mut session = server.session(DOCS);
    let forms = [
        "docs ORDER BY D, no DESC",
        "docs ORDER BY D NULLS FIRST, no",
        "docs ORDER BY 1 - (D) DESC, no",
        "docs ORDER BY (D) * -2 DESC NULLS LAST, no",
        "docs WHERE D < 0.02 ORDER BY D, no",
        "docs WHERE 1 - (D) > 0.99 ORDER BY D, no",
        "docs WHERE 1 - (D) >= 0.9 ORDER BY 1 - (D) DESC, no",
        "docs WHERE meta ->> 'k' = '39' ORDER BY D, no",
        "docs JOIN shops ON shop = shops.id WHERE open ORDER BY D, no",
        "(SELECT no, (D) / 2 AS d FROM docs) AS near WHERE d <= 1 ORDER BY d, no",
    ];
    for distance in ["e <=> '[1,2,1]'", "loose::vector(3) <-> '[1,2,1]'", "-inner_product(loose, '[1,2,1]')"] {
        for form in forms.map(|form| form.replace("(D)", &format!("({distance})")).replace(" D ", " @ ")) {
            let form = form.replace(" D,", " @,").replace('@', distance);
            // No source is told of a distance inside COALESCE.
            let whole = form.replace(distance, &format!("coalesce({distance})"));
            let [found, expected] = [&form, &whole].map(|it| session.rows(&format!("SELECT no FROM {it} LIMIT 9")));
            assert_eq!(found, expected, "{form}");
            let plan = session.rows(&format!("EXPLAIN SELECT no FROM {form} LIMIT 9"));
            assert!(plan.contains("distance of"), "{form}\n{plan}");
        }
    }
    for bound in ["e <=> '[1,2,1]' <= 0", "1 - (e <=> '[1,2,1]') > 0.9", "e <-> '[0,0,0]' < 2"] {
        let counts = [format!("WHERE {bound}"), format!("WHERE coalesce({bound})")];
        let [found, expected] = counts.map(|it| session.rows(&format!("SELECT count(*), sum(no) FROM docs {it}")));
        assert_eq!(found, expected, "{bound}");
    }
    session.run("UPDATE docs SET loose = '[1]' WHERE no = 150");
    session.fails("SELECT no FROM docs ORDER BY loose <=> '[1,2,1]' LIMIT 1", "22000");
    session.run("SELECT no FROM docs WHERE meta ->> 'k' = '1' ORDER BY loose <=> '[1,2,1]' LIMIT 1");
}

#[test]
fn rows_beyond_the_rounds_are_sorted() {
    let server = SqlServer::start();
    // Without an index each round reads all places, so only the first is taken.
    let mut session = server.session(
        "CREATE TABLE spots (no int PRIMARY KEY, at point);
         INSERT INTO spots SELECT no, point(0, (601 - no) / 10.0) FROM generate_series(1, 600) AS no",
    );
    let far = "SELECT no FROM spots WHERE no + 0 < 300 ORDER BY meters(at, point(0, 0)) LIMIT 3";
    assert_eq!(session.rows(far), "299 298 297");
}

#[test]
fn a_halfvec_is_rounded_whoever_writes_it() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE halves (no int PRIMARY KEY, h halfvec(2), v vector(2));
         INSERT INTO halves VALUES (1, '[0.1,65519]', '[0.1,3.14159]'), (2, ARRAY[1, 2], '[1,1]')",
    );
    let created =
        server.request("POST", "/rest/halves", &[("content-type", "application/json")], br#"{"no":3,"h":[0.1,1e-8]}"#);
    assert_eq!(created.json()["h"], json!([0.099975586, 0.0]));
    assert_eq!(
        session.rows("SELECT h FROM halves ORDER BY h <-> '[0,0]' LIMIT 3"),
        "[0.099975586,0] [1,2] [0.099975586,65504]"
    );
    let mixed = "SELECT h <+> v, l1_distance(v, '[3,5]'), v OPERATOR(public.<+>) '[0,0]', public.l2_norm('[3,4]'),
        pg_typeof(coalesce(v, h)), h::vector, h::real[] FROM halves WHERE no = 2";
    assert_eq!(session.rows(mixed), "1|6|2|5|halfvec|[1,2]|{1,2}");
    session.fails("SELECT '[65520]'::halfvec", "22003");
    session.fails("SELECT v <+> '[1]' FROM halves", "22000");
    session.fails("SELECT v < +> v FROM halves", "42601");
    for lacking in ["v + v", "avg(h)", "l2_normalize(v)", "'{}/1'::sparsevec"] {
        session.fails(&format!("SELECT {lacking} FROM halves"), "0A000");
    }
    session.run("ALTER TABLE halves ALTER v TYPE halfvec(2) USING v::halfvec(2)");
    assert_eq!(session.rows("SELECT v FROM halves WHERE no = 1"), "[0.099975586,3.140625]");
}

#[test]
fn clients_find_the_type_in_public_and_in_pg_catalog() {
    let server = SqlServer::start();
    let mut session = server.session("SET enable_bitmapscan = off; SET maintenance_work_mem = '1GB'");
    assert_eq!(
        session.rows("SELECT current_setting('enable_bitmapscan'), current_setting('hnsw.ef_search')"),
        "off|40"
    );
    let by_name =
        "SELECT t.oid FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace WHERE typname = $1 AND nspname = $2";
    for (setup, home) in [("SELECT", "pg_catalog"), (ITEMS, "public")] {
        session.run(setup);
        for schema in ["public", "pg_catalog"] {
            assert_eq!(session.extended(&[statement(by_name, &[b"vector", schema.as_bytes()])]).rows(), "1000000000");
        }
        let own = "SELECT typnamespace::regnamespace, (SELECT oid FROM pg_type WHERE typname = 'vector')
            FROM pg_type WHERE oid = 'pg_catalog.vector'::regtype";
        assert_eq!(session.rows(own), format!("{home}|1000000000"));
    }
    assert_eq!(session.rows("SET search_path = ''; SELECT format_type('vector'::regtype, 2)"), "public.vector(2)");
}

#[test]
fn an_enum_keeps_the_name_vector() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TYPE vector AS ENUM ('air'); CREATE TABLE germs (way vector)");
    assert_eq!(session.rows("INSERT INTO germs VALUES ('air'::vector) RETURNING way"), "air");
}

#[test]
fn vectors_go_through_rest_exports_and_dumps() {
    let server = SqlServer::start();
    let run = |line: &str| cli(&server.dir, line).env("VIVARIUM_URL", &server.server.url).exit(0).0;
    let (mut session, read) = (server.session(ITEMS), "SELECT * FROM items ORDER BY no");
    let page = search(&server, "items", &json!({ "orderBy": [{ "distance": { "embedding": [10, 3] } }], "first": 1 }));
    assert_eq!((&page["nodes"][0]["embedding"], &page["edges"][0]), (&json!([10.0, 1.0]), &json!({ "distance": 2.0 })));
    let rows = session.rows(read);
    for (flag, file) in [("", "Item.jsonl"), (" --csv", "Item.csv")] {
        run(&format!("export --all{flag} --out {file}.d"));
        session.run("DELETE FROM items");
        run(&format!("import {file}.d/{file}"));
        assert_eq!(session.rows(read), rows);
    }
    let dump = "-- PostgreSQL database dump\nCREATE EXTENSION IF NOT EXISTS vector WITH SCHEMA public;
        CREATE TABLE public.docs (no integer NOT NULL, v public.vector(2));\nCOPY public.docs (no, v) FROM stdin;\n\
        1\t[0.1,2]\n\\.\nALTER TABLE ONLY public.docs ADD CONSTRAINT docs_pkey PRIMARY KEY (no);
        CREATE INDEX docs_v ON public.docs USING hnsw (v public.vector_l2_ops) WITH (m='16');\n\
        -- PostgreSQL database dump complete\n";
    server.dir.write("docs.sql", dump);
    run("import docs.sql");
    assert_eq!(session.rows("SELECT v, v <#> '[0,1]' FROM docs"), "[0.1,2]|-2");
    assert!(run("schema print").contains("Vector @vector(dimensions: 2, metric: EUCLIDEAN, approximate: true)"));
}
