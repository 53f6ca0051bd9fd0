//! DDL loses no directive that protects data, and breaks no function.

use super::fixture::SqlServer;
use crate::app::{data, query};
use crate::harness::TestDir;
use serde_json::json;

const KEY: &str = "[encryption]\nkey_command = 'printf %064d 1'\n";
const CLINIC: &str = r#"
    enum Risk { LOW HIGH }
    type Card { number: String @encrypted }
    type Patient @collection {
      id: ID! name: String diagnosis: String @encrypted salary: Int @access(to: [READ], role: "payroll")
      risk: Risk @encrypted cards: [Card!]
    }
    type Ward @collection @access(to: [READ], role: "nurse") { id: ID! name: String }
    type Ledger @collection @history { id: ID! n: Int }
    type Login @collection { id: ID! n: Int secret: String @hidden }
    type Post @collection { id: ID! votes: Int @readOnly ledger: Ledger @readOnly }"#;

fn sdl(server: &SqlServer) -> String {
    let schema = server.post_as_admin("/admin/graphql", &query("{ schema { sdl } }"));
    data(&schema)["schema"]["sdl"].as_str().unwrap().to_owned()
}

#[test]
fn no_statement_drops_a_rule_or_encryption() {
    let server = SqlServer::with(CLINIC, KEY);
    let (mut session, before) = (server.session("INSERT INTO patients (diagnosis) VALUES ('flu')"), sdl(&server));
    for (statement, lost) in [
        (
            "ALTER TABLE patients ADD copy varchar(9); UPDATE patients SET copy = 'flu';
             ALTER TABLE patients DROP diagnosis; ALTER TABLE patients RENAME copy TO diagnosis",
            "Patient.diagnosis: Drops its @encrypted",
        ),
        ("ALTER TABLE patients DROP salary, ADD salary int", "Patient.salary: Drops its @access"),
        ("ALTER TABLE patients RENAME salary TO old; ALTER TABLE patients DROP old", "Patient.salary"),
        ("ALTER TABLE patients DROP cards", "Patient.cards: Drops its @encrypted"),
        ("DROP TYPE risk CASCADE", "Patient.risk"),
        ("DROP TABLE patients; CREATE TABLE patients (diagnosis text)", "Patient.diagnosis"),
        ("DROP TABLE wards", "Ward: Drops its @access"),
    ] {
        let refusal = session.query(statement);
        assert_eq!(refusal.code(), "2BP01", "{statement}");
        assert!(refusal.report(b'E', b'D').contains(lost), "{statement}");
        assert!(refusal.report(b'E', b'H').contains("vivarium schema apply"));
        assert_eq!(sdl(&server), before, "{statement}");
    }
    session.run(
        "ALTER TABLE patients ALTER salary TYPE numeric, ALTER diagnosis TYPE varchar(9), DROP name;
         ALTER TABLE patients RENAME salary TO pay; ALTER TABLE wards RENAME TO rooms;
         CREATE UNIQUE INDEX lowered ON patients (lower(diagnosis)); DROP INDEX lowered",
    );
    for directive in ["@access", "@encrypted"] {
        assert_eq!(sdl(&server).matches(directive).count(), before.matches(directive).count());
    }
}

#[test]
fn what_has_another_protection_can_be_dropped_but_not_replaced() {
    let server = SqlServer::with(CLINIC, KEY);
    let mut session = server.session("ALTER TABLE posts DROP CONSTRAINT posts_ledger_id_fkey");
    let before = sdl(&server);
    assert_eq!(before.matches("@readOnly").count(), 2, "{before}");
    for statement in [
        "DROP TABLE ledgers; CREATE TABLE ledgers (n int)",
        "CREATE TABLE copy (n int); INSERT INTO copy SELECT n FROM logins; DROP TABLE logins;
         ALTER TABLE copy RENAME TO logins",
        "ALTER TABLE posts DROP votes, ADD votes bigint",
        "ALTER TABLE posts RENAME votes TO old; ALTER TABLE posts ADD votes int; ALTER TABLE posts DROP old",
    ] {
        session.fails(statement, "2BP01");
        assert_eq!(sdl(&server), before, "{statement}");
    }
    for (statement, directive) in [
        ("DROP TABLE ledgers", "@history"),
        ("DROP TABLE logins", "@hidden"),
        ("ALTER TABLE posts DROP votes", "@readOnly"),
    ] {
        let answer = session.query(statement);
        assert!(answer.report(b'N', b'M').contains(directive), "{statement}");
        assert!(!answer.kinds().contains('E'), "{statement}");
    }
}

#[test]
fn no_transaction_breaks_an_operation_of_the_module() {
    let dir = TestDir::new();
    let module = dir.write(
        "app.js",
        r#"export const audit = (_, tx) => tx.admin(`mutation { createAudit(data: { what: "x" }) { audit { id } } }`);"#,
    );
    let schema = r#"type Order @collection @trigger(run: "audit") { id: ID! total: Int }
        type Audit @collection { id: ID! what: String note: String }"#;
    let server = SqlServer::start_in(dir, schema, "", &["--functions", &module]);
    let mut session = server.session("");
    for statement in [
        "ALTER TABLE audits DROP what",
        "ALTER TABLE audits ADD level int NOT NULL",
        "ALTER TABLE audits ALTER what TYPE int",
        "DROP TABLE audits",
    ] {
        let refusal = session.query(statement);
        assert_eq!(refusal.code(), "2BP01", "{statement}");
        assert!(refusal.report(b'E', b'D').contains("app.js:1:"), "{statement}");
    }
    session.run("BEGIN; ALTER TABLE audits DROP what");
    session.fails("COMMIT", "2BP01");
    session.run("ALTER TABLE audits DROP what, DROP note; ALTER TABLE audits ADD what varchar(9)");
    session.run("ALTER TABLE audits ADD level int NOT NULL; ALTER TABLE audits ALTER level SET DEFAULT 1");
    server.data("mutation { createOrder(data: { total: 1 }) { order { id } } }", json!({}));
    assert_eq!(session.rows("SELECT what, level FROM audits"), "x|1");
}

#[test]
fn ddl_under_a_trigger_names_what_the_module_misses() {
    let dir = TestDir::new();
    let module = dir.write(
        "app.js",
        "export const book = ([{ id, after }], tx) => tx.admin(
           `mutation ($id: ID!, $n: Int) { updateOrder(by: { id: $id }, data: { total: $n }) { order { id } } }`,
           { id, n: after.fee });",
    );
    let schema =
        r#"type Order @collection @trigger(run: "book", on: CREATED) { id: ID! total: Int fee: Int fees: Int }"#;
    let server = SqlServer::start_in(dir, schema, "", &["--functions", &module]);
    let mut session = server.session("");
    let detail = session.query("DROP TABLE orders").report(b'E', b'D');
    assert!(detail.contains("`updateOrder`. This change removes Order: take the operation out"), "{detail}");

    let diff = format!(
        "{{ diffSchema(sdl: {:?}) {{ ... on SchemaDiff {{ changes {{ description }} }} }} }}",
        schema.replace("fee: Int fees: Int", "")
    );
    let plan = data(&server.post("/admin/graphql", None, &query(&diff))).to_string();
    assert!(plan.contains("app.js:3 names fee. If a trigger reads it") && !plan.contains("names fees"), "{plan}");
    assert_eq!(session.query("ALTER TABLE orders DROP fees").report(b'N', b'M'), "");
    let notice = session.query("ALTER TABLE orders DROP fee").report(b'N', b'M');
    assert!(notice.contains("app.js:3 names fee. If a trigger reads it"), "{notice}");
}
