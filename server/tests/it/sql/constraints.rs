//! Constraints hold for every API, and their errors keep what rules hide. `sql/tests/clients/constraints.sql` compares
//! their answers with PostgreSQL's.

use super::fixture::SqlServer;
use crate::app::{create_key, first_key, query};
use serde_json::Value;

fn graphql(server: &SqlServer, text: &str) -> Value {
    serde_json::from_str(server.post("/graphql", None, &query(text)).text()).unwrap()
}

fn code(server: &SqlServer, mutation: &str) -> String {
    let answer = graphql(server, &format!("mutation {{ {mutation} {{ __typename }} }}"));
    answer["errors"][0]["extensions"]["code"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn a_key_that_a_later_row_of_an_upsert_takes_over_is_no_violation() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE staff (no int PRIMARY KEY); CREATE TABLE desks (owner int REFERENCES staff);
         INSERT INTO staff VALUES (1); INSERT INTO desks VALUES (1)",
    );
    session.fails("INSERT INTO staff VALUES (1), (1) ON CONFLICT (no) DO UPDATE SET no = 5", "0A000");
    session.fails("INSERT INTO staff VALUES (2), (1) ON CONFLICT (no) DO UPDATE SET no = 5", "23503");
}

#[test]
fn a_new_reference_follows_a_key_that_its_statement_changes_only_by_a_cascade() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE staff (no int PRIMARY KEY, boss bigint REFERENCES staff,
            coach int REFERENCES staff ON UPDATE SET NULL, deputy int REFERENCES staff ON UPDATE CASCADE);
         INSERT INTO staff VALUES (1), (2)",
    );
    session.fails("UPDATE staff SET no = 3, boss = 1 WHERE no = 1", "23503");
    session.fails("UPDATE staff SET no = no + 10, boss = nullif(no - 1, 0)", "23503");
    session.fails("UPDATE staff SET no = no - 1, boss = 1", "0A000");
    session.fails("UPDATE staff SET no = 3, coach = 1 WHERE no = 1", "0A000");
    session.fails("UPDATE staff SET no = no + 10, boss = 12", "0A000");
    session.fails("UPDATE staff SET no = no + 10, boss = 13", "23503");
    session.run("UPDATE staff SET no = 3, boss = 2, deputy = 1 WHERE no = 1");
    assert_eq!(session.rows("SELECT * FROM staff ORDER BY no"), "2|NULL|NULL|NULL 3|2|NULL|3");
}

#[test]
fn a_key_that_a_default_names_cannot_become_a_foreign_key() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE people (no int PRIMARY KEY); CREATE TABLE staff (no int UNIQUE);
         CREATE TABLE tasks (owner int DEFAULT 1 REFERENCES staff (no))",
    );
    let chain = "ALTER TABLE staff ADD FOREIGN KEY (no) REFERENCES people";
    session.fails(chain, "0A000");
    session.run("ALTER TABLE tasks ALTER owner DROP DEFAULT");
    session.run(chain);
}

#[test]
fn what_sql_declares_holds_in_graphql() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE teams (no int PRIMARY KEY, code text UNIQUE, low int, high int, CHECK (low < high));
         CREATE UNIQUE INDEX one_code ON teams (lower(code));
         CREATE TABLE players (team_id int REFERENCES teams, fan text REFERENCES teams (code) ON UPDATE SET NULL);
         INSERT INTO teams VALUES (1, 'a'), (2, 'b'); INSERT INTO players VALUES (1, 'b')",
    );
    assert_eq!(code(&server, "updateTeam(by: { no: 1 }, data: { no: 3 })"), "REFERENCE_VIOLATION");
    assert_eq!(code(&server, "createTeam(data: { no: 3, code: \"A\" })"), "UNIQUE_VIOLATION");
    assert_eq!(code(&server, "createTeam(data: { no: 3, low: 2, high: 1 })"), "CHECK_VIOLATION");
    assert_eq!(code(&server, "updateTeam(by: { no: 2 }, data: { no: 4, code: \"c\" })"), "");
    assert_eq!(session.rows("SELECT * FROM players"), "1|NULL");

    session.rows("CREATE TABLE fans (code text NOT NULL REFERENCES teams (code) ON UPDATE CASCADE)");
    session.rows("INSERT INTO fans VALUES ('a')");
    assert_eq!(code(&server, "updateTeam(by: { no: 1 }, data: { code: null })"), "REFERENCE_VIOLATION");
    assert_eq!(code(&server, "updateTeam(by: { no: 4 }, data: { code: null })"), "");
    assert_eq!(code(&server, "updateTeam(by: { no: 1 }, data: { code: \"d\" })"), "");
    assert_eq!(session.rows("SELECT * FROM fans"), "d");
    assert_eq!(code(&server, "createFan(data: { code: { connect: { no: 4 } } })"), "REFERENCE_VIOLATION");

    session.run("CREATE TABLE badges (team_id smallint REFERENCES teams ON UPDATE CASCADE)");
    session.run("INSERT INTO teams VALUES (40000); INSERT INTO badges VALUES (4)");
    assert_eq!(code(&server, "createBadge(data: { team: { connect: { no: 40000 } } })"), "REFERENCE_VIOLATION");
    session.fails("UPDATE teams SET no = 50000 WHERE no = 4", "23503");
    session.run("UPDATE teams SET no = 5 WHERE no = 4");
    assert_eq!(session.rows("SELECT * FROM badges"), "5");
}

#[test]
fn a_foreign_key_over_rows_keeps_every_value() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE teams (no int PRIMARY KEY); CREATE TABLE players (no int PRIMARY KEY, team_id int);
         INSERT INTO teams VALUES (1); INSERT INTO players VALUES (1, 1), (2, NULL), (3, 7)",
    );
    let add = "ALTER TABLE players ADD CONSTRAINT in_team FOREIGN KEY (team_id) REFERENCES teams";
    session.fails(add, "23503");
    session.run("INSERT INTO teams VALUES (7)");
    session.run(add);
    let found = graphql(&server, "{ team(by: { no: 7 }) { players { nodes { no } } } }");
    assert_eq!(found["data"]["team"]["players"]["nodes"][0]["no"], 3, "{found}");
    session.run("ALTER TABLE players DROP CONSTRAINT in_team; DELETE FROM teams");
    assert_eq!(session.rows("SELECT * FROM players ORDER BY no"), "1|1 2|NULL 3|7");
}

#[test]
fn no_commit_leaves_a_deferred_reference_without_its_row() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE teams (no int PRIMARY KEY);
         CREATE TABLE players (team_id int NOT NULL REFERENCES teams DEFERRABLE INITIALLY DEFERRED)",
    );
    session.run("BEGIN; INSERT INTO players VALUES (1); SAVEPOINT s; INSERT INTO teams VALUES (1); ROLLBACK TO s");
    session.fails("COMMIT", "23503");
    session.fails("INSERT INTO players VALUES (1); ALTER TABLE players ADD name text", "0A000");
    session.run("BEGIN; INSERT INTO players VALUES (1); INSERT INTO teams VALUES (1); COMMIT");
    let found = graphql(&server, "{ players { nodes { team { no } } } }");
    assert_eq!(found["data"]["players"]["nodes"].to_string(), r#"[{"team":{"no":1}}]"#);
}

#[test]
fn violations_show_no_hidden_value() {
    const SCHEMA: &str = r#"
        type Badge @collection @table(key: "no") @unique(fields: ["door", "pin"])
          @access(to: [READ, CREATE, UPDATE, DELETE], role: "clerk") {
          id: ID!
          no: Int! @unique @check(expr: { gt: 0 })
          door: Int
          pin: Int @default(value: 4711) @access(to: [READ], role: "guard")
        }
        type Vault @collection { id: ID! badge: Badge @foreignKey }"#;
    let server = SqlServer::with(SCHEMA, "");
    server.session("INSERT INTO badges (no, door) VALUES (1, 1), (2, 2); INSERT INTO vaults (badge_id) VALUES (1)");
    let token = create_key(&server, "", Some(&first_key(&server)), "name: \"clerk\", roles: [\"clerk\"]");
    let mut clerk = server.sign_in("clerk", "main", &token).unwrap();
    for (statement, code, detail) in [
        ("UPDATE badges SET no = 1 WHERE no = 2", "23505", "Key (no)=(1) already exists."),
        ("UPDATE badges SET door = 1 WHERE no = 2", "23505", ""),
        ("UPDATE badges SET no = 0 WHERE no = 2", "23514", "Failing row contains (0, 2)."),
        ("UPDATE badges SET no = 3 WHERE no = 1", "23503", ""),
        ("DELETE FROM badges", "23503", ""),
    ] {
        let answer = clerk.query(statement);
        assert_eq!((answer.code(), answer.report(b'E', b'D')), (code.to_owned(), detail.to_owned()), "{statement}");
        let all = answer.texts(b'E').concat();
        assert!(["pin", "4711", "vault"].iter().all(|hidden| !all.contains(hidden)), "{all}");
    }
}

#[test]
fn a_reference_without_the_directive_lets_graphql_clear_the_key_that_it_shows() {
    let server = SqlServer::with(
        r#"type Team @collection { id: ID! no: Int! @unique code: String @unique }
           type Fan @collection { id: ID! team: Team! @column(references: "code") }"#,
        "",
    );
    let mut session = server.session("INSERT INTO teams (no, code) VALUES (1, 'a')");
    assert_eq!(code(&server, "createFan(data: { team: { connect: { no: 1 } } })"), "");
    session.fails("UPDATE teams SET code = NULL", "23503");
    assert_eq!(code(&server, "updateTeam(by: { no: 1 }, data: { code: null })"), "");
    assert_eq!(code(&server, "createFan(data: { team: { connect: { no: 1 } } })"), "");
}

#[test]
fn a_key_that_is_a_foreign_key_stays_one_that_can_be_shown() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE a (n bigint PRIMARY KEY); CREATE TABLE b (n bigint UNIQUE REFERENCES a);
         CREATE TABLE c (n bigint NOT NULL REFERENCES b (n) ON UPDATE CASCADE);
         INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); INSERT INTO c VALUES (1)",
    );
    session.fails("UPDATE b SET n = NULL", "23503");
}

#[test]
fn a_narrow_foreign_key_to_a_foreign_key_holds_only_keys_that_fit() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE users (n bigint PRIMARY KEY);
         CREATE TABLE profiles (user_id bigint PRIMARY KEY REFERENCES users ON UPDATE CASCADE, tag text UNIQUE);
         CREATE TABLE photos (profile_id smallint REFERENCES profiles ON UPDATE CASCADE);
         INSERT INTO users VALUES (1), (2), (70000), (80000);
         INSERT INTO profiles VALUES (1, 'small'), (2, 'unused'), (70000, 'large'); INSERT INTO photos VALUES (1)",
    );
    session.fails("INSERT INTO photos VALUES (3)", "23503");
    let create =
        |tag: &str| code(&server, &format!("createPhoto(data: {{ profile: {{ connect: {{ tag: {tag:?} }} }} }})"));
    assert_eq!([create("small"), create("large")], ["", "REFERENCE_VIOLATION"]);
    session.fails("UPDATE users SET n = 90000 WHERE n = 1", "23503");
    session.fails("UPDATE profiles SET user_id = 80000 WHERE user_id = 1", "23503");
    session.run("UPDATE users SET n = 90000 WHERE n = 2; UPDATE users SET n = 5 WHERE n = 1");
    assert_eq!(session.rows("SELECT profile_id, pg_typeof(profile_id) FROM photos"), "5|smallint 5|smallint");
}

#[test]
fn a_key_that_becomes_null_cascades_to_a_column_that_may_be_null() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE a (code text UNIQUE); CREATE TABLE b (code text REFERENCES a (code) ON UPDATE CASCADE);
         INSERT INTO a VALUES ('x'); INSERT INTO b VALUES ('x')",
    );
    assert_eq!(session.rows("UPDATE a SET code = NULL; UPDATE a SET code = 'y'; SELECT code FROM b"), "NULL");
}

#[test]
fn only_the_foreign_keys_of_rows_that_are_written_must_hold() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a, n int);
         CREATE TABLE tree (id int PRIMARY KEY, up int NOT NULL REFERENCES tree);
         INSERT INTO a VALUES (1); INSERT INTO b VALUES (1, 1, 0)",
    );
    assert_eq!(session.run("INSERT INTO b VALUES (1, 9) ON CONFLICT DO NOTHING"), "INSERT 0 0");
    assert_eq!(session.rows("INSERT INTO b VALUES (1, 9) ON CONFLICT (id) DO UPDATE SET n = 5 RETURNING *"), "1|1|5");
    session.fails("INSERT INTO b VALUES (1, 9) ON CONFLICT (id) DO UPDATE SET a = excluded.a", "23503");
    session.fails("INSERT INTO b VALUES (2, 9) ON CONFLICT DO NOTHING", "23503");
    session.fails("INSERT INTO b VALUES (2, 9) ON CONFLICT (id) DO NOTHING", "23503");
    session.fails("INSERT INTO tree VALUES (1, 2), (2, 1)", "0A000");
    session.fails("INSERT INTO tree VALUES (1, 2)", "23503");
}

#[test]
fn checks_of_bytes_and_of_references_are_constraints() {
    let server = SqlServer::start();
    let sdl = "type Team @collection { id: ID! }
        type Fan @collection @check(expr: { team: { isNull: false } }) { id: ID! team: Team }";
    let apply = query(&format!("mutation {{ applySchema(sdl: {sdl:?}) {{ __typename }} }}"));
    crate::app::data(&server.post("/admin/graphql", None, &apply));
    let mut session = server.session("CREATE TABLE icons (data bytea CHECK (octet_length(data) <= 2))");
    assert_eq!(code(&server, "createIcon(data: { data: \"AAA=\" })"), "");
    assert_eq!(code(&server, "createIcon(data: { data: \"AAAA\" })"), "CHECK_VIOLATION");
    let checks = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c' AND conname LIKE 'fan%'";
    assert_eq!(session.rows(checks), "CHECK ((team_id IS NOT NULL))");
}

#[test]
fn the_words_in_a_value_do_not_decide_its_sqlstate() {
    let server = SqlServer::start();
    let sdl = r#"type Fan @collection @table(name: "fans") { id: ID! email: Email! }"#;
    let apply = query(&format!("mutation {{ applySchema(sdl: {sdl:?}) {{ __typename }} }}"));
    crate::app::data(&server.post("/admin/graphql", None, &apply));

    let mut session = server.session("INSERT INTO fans (email) VALUES ('ann@example.com')");
    session.fails("INSERT INTO fans (email) VALUES ('nonsense')", "22P02");
    session.fails("INSERT INTO fans (email) VALUES ('Email is required')", "22P02");
    session.fails("INSERT INTO fans (email) VALUES (NULL)", "23502");
}

#[test]
fn the_new_constraint_that_a_row_violates_is_named() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE pairs (a int, b int); INSERT INTO pairs VALUES (1, 1), (2, 1)");
    for (constraints, code, message) in [
        (
            "ADD CONSTRAINT low CHECK (a > 0), ADD CONSTRAINT high CHECK (a < 2)",
            "23514",
            "check constraint \"high\" of relation \"pairs\" is violated by some row",
        ),
        (
            "ADD CONSTRAINT one UNIQUE (a), ADD CONSTRAINT two UNIQUE (b)",
            "23505",
            "could not create unique index \"two\"",
        ),
    ] {
        assert_eq!(session.fails(&format!("ALTER TABLE pairs {constraints}"), code), message);
    }
}
