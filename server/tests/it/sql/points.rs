//! Statements by a whole unique key, which have a point plan.

use super::client::Client;
use super::fixture::SqlServer;

const TABLES: &str = "
    CREATE TYPE colour AS ENUM ('red', 'green');
    CREATE TABLE things (id int PRIMARY KEY, name text UNIQUE, code char(3) UNIQUE, price numeric(5, 2), colour colour,
        count int NOT NULL, note text, UNIQUE (colour, price));
    CREATE TABLE parts (name text REFERENCES things (name) DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO things SELECT n, nullif('t' || n, 't4'), n, n / 2.0, ('{red,green}'::colour[])[n % 3], n, 'note'
        FROM generate_series(1, 8) n;
    INSERT INTO parts VALUES ('t1'), ('t2'), ('t3')";

/// Conditions that give a whole key. `#` stands for a digit.
const KEYS: [&str; 12] = [
    "id = #",
    "# = id AND count > 3",
    "id = # AND id = 2",
    "id = # + 4000000000",
    "id = nullif(#, 3)",
    "id = (SELECT max(count) - # FROM things)",
    "name = 't#'",
    "code = '#'",
    "code = '#  ' AND note IS NOT NULL",
    "price = #.5 AND colour = 'red'",
    "colour = 'green' AND price = #.000",
    "_id = (SELECT _id FROM things WHERE id + 0 = #)",
];

const STATEMENTS: [&str; 11] = [
    "SELECT * FROM things WHERE ?",
    "SELECT note, id, note, count + 1 FROM things WHERE ? ORDER BY name LIMIT 1",
    "SELECT id FROM things WHERE ? OFFSET 1",
    "UPDATE things SET count = count + id WHERE ?",
    "UPDATE things SET note = NULL WHERE ? RETURNING *",
    "UPDATE things t SET note = length(to_json(t)::text) WHERE ?",
    "UPDATE things SET id = id + 1, price = price + 1 WHERE ?",
    "UPDATE things SET name = 'u' || id WHERE ?",
    "DELETE FROM things WHERE ?",
    "DELETE FROM things WHERE ? RETURNING note, price",
    "WITH gone AS (DELETE FROM things WHERE id + 0 = 2 RETURNING id) SELECT count FROM things, gone WHERE things.id = 2 UNION ALL SELECT count FROM things WHERE ?",
];

/// The answers to statements in one block, and the tables after each. A statement that fails is undone.
fn answers(session: &mut Client, statements: impl Iterator<Item = String>) -> Vec<String> {
    session.run("BEGIN");
    let answers = Vec::from_iter(statements.map(|statement| {
        let answer = session.query(&format!("SAVEPOINT s; {statement}"));
        if !answer.code().is_empty() {
            session.run("ROLLBACK TO s");
        }
        let tables = session.rows("SELECT * FROM things ORDER BY id; SELECT * FROM parts ORDER BY 1");
        format!("{} {:?} {} {tables}", answer.code(), answer.texts(b'C'), answer.rows())
    }));
    session.run("ROLLBACK");
    answers
}

#[test]
fn statements_by_a_key_do_what_they_do_by_a_scan() {
    let server = SqlServer::start();
    let mut session = server.session(TABLES);
    for (round, statement) in STATEMENTS.into_iter().enumerate() {
        let conditions = KEYS.iter().enumerate().map(|(at, key)| key.replace('#', &((at + round) % 7).to_string()));
        let conditions = Vec::from_iter(conditions);
        let by_key = answers(&mut session, conditions.iter().map(|key| statement.replace('?', key)));
        let hidden = conditions.iter().map(|key| statement.replace('?', &format!("coalesce({key}, false)")));
        let by_scan = answers(&mut session, hidden);
        for ((by_key, by_scan), key) in by_key.iter().zip(&by_scan).zip(&conditions) {
            assert_eq!(by_key, by_scan, "{statement} with {key}");
        }
    }
}

#[test]
fn a_read_of_an_absent_key_conflicts_with_its_insert() {
    let server = SqlServer::start();
    let (mut first, mut second) = (server.session(TABLES), server.session(""));
    first.run("BEGIN; UPDATE things SET count = 0 WHERE id = 1");
    assert_eq!(first.rows("SELECT count FROM things WHERE id = 20"), "");
    second.run("INSERT INTO things (id, count) VALUES (20, 0)");
    first.fails("COMMIT", "40001");
}

#[test]
fn a_prepared_statement_follows_its_schema_and_its_search_path() {
    let server = SqlServer::start();
    let mut other = server.session(
        "CREATE TABLE t (id int CONSTRAINT only_one UNIQUE, x int); INSERT INTO t VALUES (1, 10);
        CREATE SCHEMA own; CREATE TABLE own.t (x int, id int PRIMARY KEY); INSERT INTO own.t VALUES (20, 1)",
    );
    let mut session = server.session("PREPARE get AS SELECT x FROM t WHERE id = $1 ORDER BY x");
    assert_eq!(session.rows("EXECUTE get (1)"), "10");
    other.run("ALTER TABLE t DROP CONSTRAINT only_one; INSERT INTO t VALUES (1, 11)");
    assert_eq!(session.rows("EXECUTE get (1)"), "10 11");
    assert_eq!(
        session.rows("BEGIN; SET LOCAL search_path = own; EXECUTE get (1); COMMIT; EXECUTE get (1)"),
        "20 10 11"
    );
}
