//! The DDL that frameworks and migration tools write. The expected answers are PostgreSQL's.

use super::fixture::SqlServer;
use super::schema_transactions::assert_consistent;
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
