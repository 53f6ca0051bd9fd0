//! `DO`, temporary functions, and the other statements that migration tools and dumps send.

use super::fixture::{ACCOUNTS, SqlServer};

#[test]
fn a_handler_catches_the_errors_that_it_names_after_its_block_is_undone() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    let create = "DO 'BEGIN CREATE TYPE mood AS ENUM(''ok''); EXCEPTION WHEN duplicate_object THEN null; END'";
    assert_eq!([session.run(create), session.run(create)], ["DO", "DO"]);
    let block = |id: u32, condition: &str| {
        format!(
            "DO $$ BEGIN CREATE TABLE undone (a int); INSERT INTO accounts VALUES ({id}, 1), (1, 1);
             EXCEPTION WHEN not_null_violation OR {condition} THEN INSERT INTO accounts VALUES ({id}, 2); END; $$"
        )
    };
    session.run(&format!("BEGIN; {}; COMMIT", block(4, "unique_violation")));
    session.run(&block(5, "unique_violation"));
    session.fails(&block(6, "check_violation"), "23505");
    session.fails(&block(7, "others"), "0A000");
    session.fails("DO $$ BEGIN DELETE FROM accounts; LOOP EXIT; END LOOP; END $$", "0A000");
    session.fails("DO $$ BEGIN DELETE FROM accounts RETURNING id; END $$", "42601");
    session.fails("TABLE undone", "42P01");
    assert_eq!(session.rows("SELECT * FROM accounts WHERE id > 2 ORDER BY id"), "3|100 4|2 5|2");
}

#[test]
fn a_condition_sees_what_its_block_has_done_and_chooses_one_branch() {
    const MIGRATION: &str = "DO $$ BEGIN
        IF NOT EXISTS (SELECT 1 FROM information_schema.columns WHERE table_name = 'accounts' AND column_name = 'up') THEN
            ALTER TABLE accounts ADD up int REFERENCES accounts DEFERRABLE;
            IF EXISTS (SELECT FROM pg_constraint WHERE conname = 'accounts_up_fkey' AND condeferrable) THEN
                UPDATE accounts SET up = 1;
            END IF;
        ELSIF NULL THEN DROP TABLE accounts;
        ELSIF (SELECT max(up) FROM accounts) = 1 THEN UPDATE accounts SET up = CASE WHEN true THEN 2 ELSE 0 END;
        ELSE UPDATE accounts SET up = 3;
        END IF;
    END $$";
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    for up in ["1", "2", "3"] {
        session.run(MIGRATION);
        assert_eq!(session.rows("SELECT DISTINCT up FROM accounts"), up);
    }
    session.fails("DO $$ BEGIN DELETE FROM accounts; IF true THEN EXECUTE 'SELECT 1'; END IF; END $$", "0A000");
    session.fails("DO $$ BEGIN DELETE FROM accounts; IF FOUND THEN NULL; END IF; END $$", "0A000");
    session.fails("DO $$ BEGIN IF NOT FOUND THEN NULL; END IF; EXCEPTION WHEN undefined_column THEN END $$", "0A000");
    session.fails("DO $$ BEGIN IF lost THEN NULL; END IF; END $$", "42703");
    session.run("DO $$ BEGIN IF count(*) > 0 THEN UPDATE accounts SET up = 1; END IF; END $$");
    assert_eq!(session.rows("SELECT DISTINCT up FROM accounts"), "1");
    session.run("DO $$ BEGIN ALTER TABLE accounts ADD down int REFERENCES accounts DEFERRABLE; END $$");
    assert_eq!(
        session.rows("SELECT count(*), (SELECT count(*) FROM accounts) FROM pg_constraint WHERE condeferrable"),
        "2|3"
    );
}

#[test]
fn a_temporary_function_returns_a_written_row_or_the_detail_of_its_error() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    let create = "CREATE FUNCTION pg_temp.add(OUT added accounts, OUT caught text) RETURNS record AS $$ BEGIN
        INSERT INTO accounts VALUES (4, 7) RETURNING * INTO added;
        EXCEPTION WHEN unique_violation THEN GET STACKED DIAGNOSTICS caught = PG_EXCEPTION_DETAIL; END $$ LANGUAGE plpgsql";
    let call = "SELECT (add.added).balance, caught FROM pg_temp.add()";
    session.run(&format!("BEGIN; {create}; ROLLBACK"));
    session.fails(call, "42883");
    session.run(create);
    session.fails(create, "42723");
    server.session("").fails(call, "42883");
    session.fails(&format!("{call} WHERE false"), "0A000");
    assert_eq!(session.rows(call), "7|NULL");
    let detail = session.query("INSERT INTO accounts VALUES (4, 7)").report(b'E', b'D');
    assert_eq!(session.rows(&format!("BEGIN; {call}; DROP FUNCTION pg_temp.add(); COMMIT")), format!("NULL|{detail}"));
    session.fails(call, "42883");
}

#[test]
fn valid_statements_run_or_are_refused_and_only_invalid_ones_are_syntax_errors() {
    let server = SqlServer::start();
    let mut session = server.session(ACCOUNTS);
    for line in include_str!("statements.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (code, text) = line.split_once(' ').unwrap();
        let answer = session.query(&format!("BEGIN; {text}"));
        assert_eq!(answer.code(), code.replace("00000", ""), "{text}: {}", answer.report(b'E', b'M'));
        session.run("ROLLBACK");
    }
}

#[test]
fn a_dump_has_all_data_or_fails() {
    let server = SqlServer::with(
        "type Note @collection { id: ID!  secret: String @hidden  locks: [Lock!] }  type Lock { code: Int @hidden  size: Int }
        type Tag @collection { id: ID!  name: String }  type Vault @collection(operations: [GET, CREATE]) { id: ID!  code: Int }",
        "",
    );
    // The formula of this check is in a hidden field, which has no data of its own.
    let mut session = server.session("CREATE TABLE spans (a int, b int, CHECK (a < b)); SET row_security = off");
    assert!(session.fails("COPY notes TO STDOUT", "42501").ends_with(": Note.secret, Lock.code"));
    assert!(session.fails("SELECT relname FROM pg_class", "42501").ends_with(": Vault"));
    session.run("INSERT INTO notes DEFAULT VALUES; TABLE tags; TABLE spans");
    session.run("SET row_security = on; TABLE notes; SELECT relname FROM pg_class");
}
