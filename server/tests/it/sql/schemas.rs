//! SQL schemas in the SDL and in GraphQL. `sql/tests/clients/test_schemas.py` compares them with PostgreSQL's.

use super::fixture::SqlServer;
use crate::app::query;

#[test]
fn a_default_keeps_the_name_of_a_built_in_type_on_any_search_path() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (a varchar DEFAULT 'x'); SET search_path = ''");
    assert_eq!(session.rows("SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef"), "'x'::character varying");
}

#[test]
fn tables_of_one_name_stay_apart_in_sql_and_in_graphql() {
    let server = SqlServer::with(
        r#"extend schema @strict @sqlSchema(name: "archive")
           type OldNote @collection @table(name: "notes", schema: "archive") { id: ID! body: String }"#,
        "",
    );
    let mut session = server.session("CREATE TABLE notes (body text); INSERT INTO notes VALUES ('new')");
    session.run("INSERT INTO archive.notes (body) VALUES ('old')");
    let both = query("{ notes(first: 9) { nodes { body } } oldNotes(first: 9) { nodes { body } } }");
    let expected = r#"{"data":{"notes":{"nodes":[{"body":"new"}]},"oldNotes":{"nodes":[{"body":"old"}]}}"#;
    let answer = server.post("/graphql", None, &both);
    assert!(answer.text().starts_with(expected), "{}", answer.text());

    session.run("PREPARE bodies AS SELECT body FROM notes; BEGIN");
    assert_eq!(session.rows("EXECUTE bodies"), "new");
    session.run("SET LOCAL search_path = archive, public");
    assert_eq!(session.rows("EXECUTE bodies"), "old");
    session.run("DROP SCHEMA archive CASCADE");
    assert_eq!(session.rows("EXECUTE bodies"), "new");
    session.run("ROLLBACK");
    assert_eq!(session.rows("SELECT body FROM archive.notes"), "old");
    session.fails("DROP SCHEMA public CASCADE", "0A000");

    // DDL keeps `@strict`, which refuses nothing that REST sends.
    session.run("DROP SCHEMA archive CASCADE; ALTER TABLE notes ADD rank integer");
    let refusal = server.post("/graphql", None, &query("{ notes { nodes { body } } }"));
    assert!(refusal.text().contains("the schema has @strict"), "{}", refusal.text());
    assert_eq!(server.get("/rest/notes?body=new", None).status, 200);
}
