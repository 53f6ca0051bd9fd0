//! The commands that read a catalog which DDL has stored as a delta.

use super::fixture::SqlServer;
use super::schema_transactions::assert_consistent;
use crate::instance::cli;

#[test]
fn a_backup_lists_and_an_export_finds_the_tables_of_a_delta() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE hosts (address inet); CREATE TABLE gone (n int); CREATE TABLE notes (n int);
         CREATE TABLE tags (n int); CREATE TABLE users (n int)",
    );
    for statement in ["CREATE TABLE posts (n int)", "DROP TABLE gone", "ALTER TABLE posts ADD m int"] {
        session.run(statement);
    }
    session.run("INSERT INTO posts VALUES (1, 2)");
    let run = |line: &str| {
        let (out, error) = cli(&server.dir, line).env("VIVARIUM_URL", &server.server.url).exit(0);
        out + &error
    };
    let summary = run("backup --out all.backup");
    assert!(summary.contains("1 record of 5 collections"), "{summary}");
    assert!(run("export --collection Post").contains(r#""n":1,"m":2"#));
    assert_consistent(&server);
}
