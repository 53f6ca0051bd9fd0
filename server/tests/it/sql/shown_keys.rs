//! Constraints over the columns of foreign keys: checks, and further foreign keys. The expected answers are PostgreSQL's.

use super::fixture::SqlServer;
use super::schema_transactions::assert_consistent;
use crate::app::{data, query};
use crate::instance::cli;

const TENANTS: &str = "
    CREATE TABLE orgs (id int PRIMARY KEY, name text);
    CREATE TABLE members (org int NOT NULL REFERENCES orgs ON DELETE CASCADE, no int, PRIMARY KEY (org, no));
    INSERT INTO orgs VALUES (1), (2); INSERT INTO members VALUES (1, 1), (1, 2), (2, 1)";
/// Each of the two tables needs the other, and the members are a tree.
const CYCLE: &str = "
    CREATE TABLE orgs (id int PRIMARY KEY, owner int DEFAULT 9);
    CREATE TABLE members (org int NOT NULL REFERENCES orgs, no int, boss int, PRIMARY KEY (org, no));
    ALTER TABLE members ADD FOREIGN KEY (org, boss) REFERENCES members;
    ALTER TABLE orgs ADD FOREIGN KEY (id, owner) REFERENCES members";
const CYCLE_ROWS: &str = "
    INSERT INTO orgs VALUES (1, NULL), (2, NULL); INSERT INTO members VALUES (1, 1), (1, 2), (1, 3), (2, 1);
    UPDATE orgs SET owner = 1; UPDATE members SET boss = 3 - no WHERE org = 1 AND no < 3;
    UPDATE members SET boss = 1 WHERE org = 2";
const DEFINITIONS: &str =
    "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'docs'::regclass ORDER BY conname";

/// The code of the error of a GraphQL operation.
fn refusal(server: &SqlServer, operation: &str) -> String {
    let answer = server.post("/graphql", None, &query(operation)).json();
    answer["errors"][0]["extensions"]["code"].as_str().unwrap_or("none").to_owned()
}

/// Brings names back, and returns the notes of the report.
fn undrop(server: &SqlServer, names: &[&str]) -> String {
    let mutation = format!("mutation {{ undrop(names: {names:?}) {{ notes }} }}");
    data(&server.post("/admin/graphql", None, &query(&mutation)))["undrop"]["notes"].to_string()
}

fn assert_has_cycle(server: &SqlServer) {
    let mut session = server.sign_in("someone", "main", "").unwrap();
    assert_eq!(session.rows("SELECT * FROM orgs ORDER BY id"), "1|1 2|1");
    assert_eq!(session.rows("SELECT * FROM members ORDER BY org, no"), "1|1|2 1|2|1 1|3|NULL 2|1|1");
    session.fails("DELETE FROM members WHERE org = 2", "23503");
    assert_consistent(server);
}

#[test]
fn the_constants_of_a_check_keep_their_type_when_its_foreign_key_gets_another() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE orgs (no int PRIMARY KEY); INSERT INTO orgs VALUES (0), (1);
         CREATE TABLE docs (org int REFERENCES orgs, CONSTRAINT c CHECK (org >= '1')); INSERT INTO docs VALUES (1)",
    );
    session.run("ALTER TABLE docs ALTER org TYPE bigint");
    assert_eq!(session.rows(DEFINITIONS), "CHECK ((org >= 1)) FOREIGN KEY (org) REFERENCES orgs(no)");
    session.fails("INSERT INTO docs VALUES (0)", "23514");
}

#[test]
fn a_check_compares_a_foreign_key_with_constants() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE orgs (no int PRIMARY KEY); INSERT INTO orgs VALUES (0), (1), (2);
         CREATE TABLE docs (n int, org int REFERENCES orgs ON UPDATE CASCADE DEFERRABLE,
             CONSTRAINT a CHECK (org IS NULL OR org > 0 AND org < 1000), CONSTRAINT b CHECK (org <> 2 OR n > 0));
         INSERT INTO docs VALUES (0, 1), (1, 2), (0, NULL)",
    );
    for statement in [
        "INSERT INTO docs VALUES (1, 0)",
        "INSERT INTO docs VALUES (1, -1)",
        "UPDATE docs SET n = 0",
        "UPDATE orgs SET no = 1000 WHERE no = 1",
        "ALTER TABLE docs ADD CHECK (org IN (1, 3))",
    ] {
        session.fails(statement, "23514");
    }
    session.fails("INSERT INTO docs VALUES (1, 5)", "23503");
    session.fails("BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO docs VALUES (1, -1)", "23514");
    session.run("ROLLBACK; UPDATE orgs SET no = 1000 WHERE no = 0; UPDATE orgs SET no = 3 WHERE no = 1");
    let connect = "mutation { createDoc(data: { n: 1, org: { connect: { no: 1000 } } }) { __typename } }";
    assert_eq!(refusal(&server, connect), "CHECK_VIOLATION");
    session.fails("ALTER TABLE orgs ALTER no TYPE text", "0A000");

    session.run("ALTER TABLE orgs ALTER no TYPE bigint; ALTER TABLE docs DROP CONSTRAINT docs_org_fkey");
    session.fails("INSERT INTO docs VALUES (1, 0)", "23514");
    session.run("ALTER TABLE docs ADD FOREIGN KEY (org) REFERENCES orgs; ALTER TABLE docs RENAME org TO owner");
    session.fails("INSERT INTO docs VALUES (1, 1000)", "23514");
    assert_eq!(
        session.rows(DEFINITIONS),
        "CHECK (((owner IS NULL) OR ((owner > 0) AND (owner < 1000)))) CHECK (((owner <> 2) OR (n > 0))) \
         FOREIGN KEY (owner) REFERENCES orgs(no)"
    );
    assert_eq!(session.rows("SELECT * FROM docs ORDER BY owner"), "1|2 0|3 0|NULL");
    assert_consistent(&server);
}

#[test]
fn a_column_belongs_to_several_foreign_keys() {
    let server = SqlServer::start();
    let mut session = server.session(TENANTS);
    session.run(
        "CREATE TABLE docs (org int NOT NULL REFERENCES orgs ON DELETE CASCADE ON UPDATE CASCADE, n int, owner int,
             FOREIGN KEY (org, owner) REFERENCES members ON UPDATE CASCADE);
         INSERT INTO docs VALUES (1, 1, 2), (2, 2, NULL), (2, 3, 1)",
    );
    for statement in [
        "INSERT INTO docs VALUES (2, 4, 2)",
        "UPDATE docs SET org = 2",
        "UPDATE docs SET owner = 3 WHERE n = 2",
        "DELETE FROM members WHERE no = 2",
    ] {
        assert!(session.fails(statement, "23503").contains("docs_org_owner_fkey"), "{statement}");
    }
    let create = "mutation { createDoc(data: { org: { connect: { orgId: 2 } }, owner: 2 }) { __typename } }";
    assert_eq!(refusal(&server, create), "REFERENCE_VIOLATION");
    session.fails("UPDATE members SET no = 9 WHERE no = 2", "0A000");
    session.fails("TRUNCATE members", "0A000");

    // It depends only on the keys.
    session.run("BEGIN; UPDATE docs SET owner = 1 WHERE n = 1");
    server.session("UPDATE orgs SET name = 'a'");
    session.run("COMMIT; DELETE FROM members WHERE no = 2; DELETE FROM orgs WHERE id = 2");
    assert_eq!(session.rows("SELECT * FROM docs"), "1|1|1");
    assert_eq!(
        session.rows(DEFINITIONS),
        "FOREIGN KEY (org) REFERENCES orgs(id) ON UPDATE CASCADE ON DELETE CASCADE \
         FOREIGN KEY (org, owner) REFERENCES members(org, no) ON UPDATE CASCADE"
    );
    assert_consistent(&server);
}

#[test]
fn no_key_by_value_acts_on_a_row_that_an_earlier_key_would_clear() {
    let server = SqlServer::start();
    let mut session = server.session(TENANTS);
    session.run("CREATE TABLE docs (org int REFERENCES orgs ON DELETE SET NULL, owner int)");
    for key in ["(org) REFERENCES orgs", "(org, owner) REFERENCES members"] {
        session.fails(&format!("ALTER TABLE docs ADD FOREIGN KEY {key} ON DELETE CASCADE"), "0A000");
        session.fails(&format!("ALTER TABLE docs ADD FOREIGN KEY {key}"), "0A000");
    }
}

#[test]
fn overlapping_foreign_keys_are_added_and_dropped_over_rows_in_any_order() {
    const ADD: &str =
        "ALTER TABLE docs ADD CONSTRAINT b FOREIGN KEY (org, editor) REFERENCES members ON DELETE CASCADE";
    let server = SqlServer::start();
    let mut session = server.session(TENANTS);
    session.run("CREATE TABLE docs (org int, owner int, editor int); INSERT INTO docs VALUES (1, 1, 2), (2, 1, 2)");
    session.run("ALTER TABLE docs ADD CONSTRAINT a FOREIGN KEY (org, owner) REFERENCES members");
    session.fails(ADD, "23503");
    session.run("UPDATE docs SET editor = NULL WHERE org = 2");
    session.run(&format!("{ADD}; ALTER TABLE docs ADD CONSTRAINT c FOREIGN KEY (org) REFERENCES orgs"));
    session.run("ALTER TABLE docs DROP CONSTRAINT a; ALTER TABLE members DROP CONSTRAINT members_org_fkey");
    session.fails("INSERT INTO docs VALUES (2, 7, 2)", "23503");
    session.fails("INSERT INTO docs VALUES (3, 7, NULL)", "23503");
    session.fails("ALTER TABLE docs ALTER editor TYPE text", "0A000");
    session.run("DELETE FROM members WHERE no = 2; ALTER TABLE docs DROP editor");
    assert_eq!(session.rows("SELECT * FROM docs"), "2|1");
    assert_eq!(session.rows(DEFINITIONS), "FOREIGN KEY (org) REFERENCES orgs(id)");
    assert_consistent(&server);
}

#[test]
fn a_key_by_value_is_not_skipped_while_a_deferred_key_further_on_lacks_its_row() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE orgs (id int PRIMARY KEY);
         CREATE TABLE members (org int REFERENCES orgs DEFERRABLE INITIALLY DEFERRED, no int, PRIMARY KEY (org, no));
         CREATE TABLE projects (org int, no int, PRIMARY KEY (org, no));
         CREATE TABLE docs (org int, owner int, project int,
             FOREIGN KEY (org, owner) REFERENCES members, FOREIGN KEY (org, project) REFERENCES projects)",
    );
    session.run("BEGIN; INSERT INTO members VALUES (1, 1)");
    session.fails("INSERT INTO docs VALUES (1, 1, 9)", "0A000");
    session.run("ROLLBACK");
}

#[test]
fn a_key_by_value_that_a_later_part_of_the_statement_satisfies_is_no_violation() {
    let server = SqlServer::start();
    let mut session = server.session(TENANTS);
    session.run("CREATE TABLE docs (org int NOT NULL, owner int, FOREIGN KEY (org, owner) REFERENCES members)");
    let both = "WITH d AS (INSERT INTO docs VALUES (1, 7) RETURNING *) INSERT INTO members SELECT org, owner FROM d";
    session.fails(both, "0A000");
}

#[test]
fn a_key_by_value_holds_while_its_deferred_column_loses_and_gets_its_row() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE orgs (id int PRIMARY KEY);
         CREATE TABLE docs (org int NOT NULL REFERENCES orgs INITIALLY DEFERRED, owner int);
         CREATE TABLE members (org int REFERENCES orgs INITIALLY DEFERRED, no int, PRIMARY KEY (org, no));
         ALTER TABLE docs ADD FOREIGN KEY (org, owner) REFERENCES members ON DELETE CASCADE",
    );
    session.run("BEGIN; INSERT INTO members VALUES (1, 1), (1, 2); INSERT INTO docs VALUES (1, 1), (1, 2)");
    session.run("INSERT INTO orgs VALUES (1); COMMIT");
    session.run("BEGIN; DELETE FROM orgs; DELETE FROM members WHERE no = 2; INSERT INTO orgs VALUES (1); COMMIT");
    assert_eq!(session.rows("SELECT * FROM docs"), "1|1");
    assert_consistent(&server);
}

#[test]
fn an_import_closes_cycles_of_keys_by_value() {
    let server = SqlServer::start();
    let mut session = server.session(CYCLE);
    session.run(CYCLE_ROWS);
    let run = |line: &str| cli(&server.dir, line).env("VIVARIUM_URL", &server.server.url).exit(0).1;
    run("export --all --out files");
    session.run("UPDATE orgs SET owner = NULL; UPDATE members SET boss = NULL; DELETE FROM members; DELETE FROM orgs");
    for _ in 0..2 {
        run("import files/Member.jsonl files/Org.jsonl");
        assert_has_cycle(&server);
    }

    // The owner has another id now, and the file names the old one.
    session.run("UPDATE orgs SET owner = NULL; UPDATE members SET boss = NULL WHERE org = 2");
    session.run("DELETE FROM members WHERE org = 2; INSERT INTO members VALUES (2, 1, 1)");
    run("import --on-conflict update files/Org.jsonl");
    assert_has_cycle(&server);
}

#[test]
fn an_undrop_closes_cycles_of_keys_by_value_and_names_a_key_that_went_with_its_target() {
    let server = SqlServer::start();
    let mut session = server.session(CYCLE);
    session.run(CYCLE_ROWS);
    session.run("DROP TABLE orgs, members");
    undrop(&server, &["Org", "Member"]);
    assert_has_cycle(&server);

    session.run("CREATE TABLE teams (a int, b int, PRIMARY KEY (a, b)); INSERT INTO teams VALUES (1, 1)");
    session.run("CREATE TABLE docs (a int NOT NULL, b int, FOREIGN KEY (a, b) REFERENCES teams)");
    session.run("INSERT INTO docs VALUES (1, 1)");
    session.run("DROP TABLE teams CASCADE");
    assert!(undrop(&server, &["Team"]).contains("add the foreign key again"));
    session.run("ALTER TABLE docs ADD FOREIGN KEY (a, b) REFERENCES teams");
}

#[test]
fn no_default_fills_the_fields_of_a_key_by_value() {
    use vivarium_schema::sdl::declare;
    let schema = r#"type T @collection @table(key: "a") {
        id: ID! a: Int! @unique b: Int up: T @hidden @readOnly @foreignKey(fields: "b") }"#;
    let (old, filling) = (declare(schema, None).unwrap(), schema.replace("b: Int", "b: Int! @default(value: 5)"));
    assert!(declare(&filling, Some(&old)).is_err_and(|errors| errors[0].message.contains("would fill")));
    let required = declare(&schema.replace("b: Int", "b: Int!"), Some(&old)).unwrap();
    declare(&filling, Some(&required)).unwrap();
}
