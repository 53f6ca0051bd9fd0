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
    let index = session.query("CREATE INDEX ON items USING hnsw (embedding vector_cosine_ops) WITH (m = 16)");
    assert!(index.report(b'N', b'M').contains("no index is created"));
    for (operator, order) in [("<->", "1 4 5 2 3"), ("<=>", "2 1 5 4 3"), ("<#>", "2 1 5 4 3")] {
        for (limit, rest) in (1..=5).flat_map(|limit| [(limit, ""), (limit, ", no")]) {
            let nearest = format!("SELECT no FROM items ORDER BY embedding {operator} '[2,1]'{rest} LIMIT {limit}");
            let found = session.rows(&format!("SELECT string_agg(no::text, ' ') FROM ({nearest}) AS found"));
            assert_eq!(found, order[..2 * limit - 1], "{nearest}");
            assert_eq!(session.rows(&format!("EXPLAIN {nearest}")).contains("distance of embedding"), rest.is_empty());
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
    assert!(run("schema print").contains("Vector @vector(dimensions: 2, metric: EUCLIDEAN)"));
}
