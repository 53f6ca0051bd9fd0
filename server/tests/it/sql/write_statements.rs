//! Writes in `WITH`, subqueries that run after a statement's first write, and binary `COPY`.

use super::fixture::{ACCOUNTS, SqlServer};

const BALANCES: &str = "SELECT id, balance FROM accounts ORDER BY id";

#[test]
fn subqueries_read_the_tables_as_they_were_before_their_statement() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.run("BEGIN; INSERT INTO accounts VALUES (4, 100)");
    for (text, rows) in [
        ("INSERT INTO accounts VALUES (5, 1), (6, 1) RETURNING (SELECT count(*) FROM accounts)", "4 4"),
        (
            "UPDATE accounts a SET balance = 7 WHERE id = 4 RETURNING balance, (SELECT balance FROM accounts WHERE id = a.id)",
            "7|100",
        ),
        ("DELETE FROM accounts WHERE id > 4 RETURNING (SELECT max(id) FROM accounts)", "6 6"),
        (
            "INSERT INTO accounts VALUES (9, 1), (1, 0), (2, 0) ON CONFLICT (id) DO UPDATE
             SET balance = (SELECT sum(balance) FROM accounts a WHERE a.id <> excluded.id)
             WHERE NOT EXISTS (SELECT FROM accounts WHERE id = 9) RETURNING public.accounts.balance",
            "1 207 207",
        ),
    ] {
        assert_eq!(session.rows(text), rows, "{text}");
    }
    session.run("COMMIT");
    assert_eq!(session.rows(BALANCES), "1|207 2|207 3|100 4|7 9|1");
}

#[test]
fn a_write_reads_the_columns_of_the_tables_that_it_joins() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.run("CREATE TABLE moves (account int, amount int); INSERT INTO moves VALUES (1, 5), (1, 5), (2, 7)");

    assert_eq!(session.run("UPDATE accounts SET balance = amount FROM moves WHERE account = id"), "UPDATE 2");
    assert_eq!(session.rows("DELETE FROM accounts USING moves WHERE account = id AND id = 2 RETURNING amount"), "7");
    assert_eq!(session.rows(BALANCES), "1|5 3|100");
}

#[test]
fn writes_in_with_run_once_and_share_only_their_returned_rows() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    session.run("CREATE TABLE moves (account int NOT NULL REFERENCES accounts, amount int)");
    let logged = "WITH paid AS (UPDATE accounts SET balance = balance - 10 WHERE id < 3 RETURNING id)
        INSERT INTO moves SELECT id, -10 FROM paid";
    assert_eq!(session.run(logged), "INSERT 0 2");
    let counted = "WITH gone (key) AS (DELETE FROM moves RETURNING account), unread AS (INSERT INTO accounts VALUES (4, 0))
        SELECT (SELECT sum(key) FROM gone), (SELECT count(*) FROM gone), (SELECT count(*) FROM moves), max(id) FROM accounts";
    assert_eq!(session.rows(counted), "3|2|2|3");
    assert_eq!(session.run("WITH poor AS (SELECT min(balance) AS least FROM accounts) DELETE FROM accounts USING poor WHERE balance = least"), "DELETE 1");
    session.run("INSERT INTO moves VALUES (1, 1), (2, 2)");
    let hidden = "WITH moves AS (SELECT 2 AS n) DELETE FROM moves WHERE amount IN (SELECT n FROM moves) RETURNING *";
    assert_eq!(session.rows(hidden), "2|2");
    let numbered = "CREATE TABLE notes (id serial); WITH a AS (INSERT INTO notes DEFAULT VALUES RETURNING id)
        SELECT setval('notes_id_seq', id + 50) FROM a; SELECT nextval('notes_id_seq')";
    assert_eq!(session.rows(numbered), "51 52");
    for (text, code) in [
        ("WITH a AS (DELETE FROM moves) SELECT * FROM a", "0A000"),
        ("SELECT * FROM (WITH a AS (DELETE FROM moves RETURNING *) SELECT * FROM a) inner_query", "0A000"),
        ("WITH a AS (UPDATE accounts SET balance = 1) UPDATE accounts SET balance = 2", "0A000"),
        ("WITH a AS (DELETE FROM accounts RETURNING id) DELETE FROM moves WHERE account IN (TABLE a)", "0A000"),
        ("WITH a AS (INSERT INTO accounts VALUES (7, 0) RETURNING id) INSERT INTO moves SELECT id + 1 FROM a", "23503"),
        (
            "WITH a AS (INSERT INTO accounts VALUES (7, 0) RETURNING *)
             INSERT INTO accounts TABLE a ON CONFLICT (id) DO UPDATE SET balance = 1",
            "0A000",
        ),
        // A write whose rows nothing reads runs last.
        ("WITH a AS (DELETE FROM accounts WHERE id = 3) INSERT INTO accounts VALUES (3, 0)", "23505"),
        ("BEGIN READ ONLY; WITH a AS (DELETE FROM moves) SELECT 1", "25006"),
    ] {
        session.fails(text, code);
    }
    session.run("ROLLBACK");
    assert_eq!(session.rows(BALANCES), "1|90 2|90 3|100");
}

#[test]
fn binary_copy_reads_what_it_writes_and_refuses_damaged_data() {
    let server = SqlServer::start();
    let mut session =
        server.session("CREATE TABLE notes (id int, body text); INSERT INTO notes VALUES (1, 'a'), (2, NULL)");
    let answer = session.query("COPY (SELECT * FROM notes ORDER BY id) TO STDOUT (FORMAT binary)");
    let data = Vec::from_iter(answer.bodies(b'd')).concat();
    let rows = b"\0\x02\0\0\0\x04\0\0\0\x01\0\0\0\x01a\0\x02\0\0\0\x04\0\0\0\x02\xff\xff\xff\xff\xff\xff";
    assert_eq!(data, [&b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0"[..], rows].concat());
    let mut copy = |data: &[u8]| {
        let ready = session.query("COPY notes FROM STDIN (FORMAT binary)");
        assert_eq!(ready.bodies(b'G').next(), Some(&b"\x01\0\x02\0\x01\0\x01"[..]));
        session.send(b'd', &[data]);
        session.send(b'c', &[]);
        session.answer().code()
    };
    assert_eq!(
        [copy(&data[1..]), copy(&data[..30]), copy(&data.repeat(2)), copy(&data)],
        ["22P04", "22P04", "22P04", ""]
    );
    assert_eq!(session.rows("SELECT * FROM notes ORDER BY id"), "1|a 1|a 2|NULL 2|NULL");
}

#[test]
fn an_identity_that_is_always_generated_takes_a_value_only_when_told_to() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY, n int UNIQUE)");
    for text in
        ["INSERT INTO t VALUES (DEFAULT, 1), (5, 1)", "INSERT INTO t (n, id) SELECT 1, 5", "UPDATE t SET id = 5"]
    {
        session.fails(text, "428C9");
    }
    session.run("INSERT INTO t VALUES (DEFAULT, 1); INSERT INTO t OVERRIDING SYSTEM VALUE VALUES (5, 2)");
    assert_eq!(session.copy("COPY t FROM STDIN", &["7\t3\n"]).code(), "");
    assert_eq!(session.rows("TABLE t ORDER BY n"), "1|1 5|2 7|3");
    session.fails("INSERT INTO t (n) VALUES (1) ON CONFLICT (n) DO UPDATE SET n = excluded.id", "0A000");
}

#[test]
fn truncate_empties_tables_that_refer_to_each_other() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE teams (id int PRIMARY KEY, lead int);
         CREATE TABLE people (id int PRIMARY KEY, team int NOT NULL REFERENCES teams);
         CREATE SCHEMA old; CREATE TABLE old.teams (id int REFERENCES public.teams);
         INSERT INTO teams VALUES (1, 1); INSERT INTO people VALUES (1, 1); INSERT INTO old.teams VALUES (1);
         ALTER TABLE teams ADD FOREIGN KEY (lead) REFERENCES people",
    );
    session.fails("TRUNCATE teams, people", "0A000");
    session.run("TRUNCATE people CASCADE");
    assert_eq!(session.rows("SELECT id FROM teams UNION SELECT id FROM people UNION TABLE old.teams"), "");
}
