//! The type `inet`, targets of `ON CONFLICT`, and the small statements on which whole clients depend.

use super::client::{bind, execute, parse};
use super::declarations::replay;
use super::fixture::SqlServer;
use crate::app::{create_key, data, first_key, query};
use serde_json::json;

const USERS: &str = "CREATE TABLE users (id int PRIMARY KEY, mail text, level int);
    CREATE UNIQUE INDEX ON users (mail) WHERE level > 0; CREATE UNIQUE INDEX ON users (mail) WHERE id < 0;
    CREATE UNIQUE INDEX ON users (level) WHERE id > 5";

#[test]
fn statements_have_the_answers_of_postgresql() {
    replay(include_str!("dialect.txt"));
}

#[test]
fn sequences_count_in_the_order_of_postgresql() {
    replay(include_str!("sequences.txt"));
}

#[test]
fn a_number_that_the_server_sets_is_the_current_one_of_its_row() {
    let schema = "type Note @collection { id: ID! number: Int! @autoIncrement @readOnly seen: BigInt }";
    let server = SqlServer::with(schema, "");
    let mut session = server.session("CREATE SEQUENCE other START 50");
    assert_eq!(session.rows("INSERT INTO notes (seen) VALUES (lastval()) RETURNING number, seen"), "1|1");
    session.fails("INSERT INTO notes (seen) VALUES (lastval()), (lastval()) RETURNING nextval('other')", "0A000");
}

#[test]
fn a_copy_of_a_table_keeps_the_order_of_an_enum() {
    let schema = "enum Status { NEW ACTIVE DONE } type Task @collection { id: ID! status: Status past: [Status!] }";
    let server = SqlServer::with(schema, "");
    let mut session = server.session("INSERT INTO tasks (status, past) VALUES ('DONE', '{ACTIVE}'), ('NEW', '{NEW}')");
    session.run("CREATE SCHEMA aside; SET search_path = aside; CREATE TABLE copied AS TABLE public.tasks");
    assert_eq!(session.rows("SELECT status FROM copied ORDER BY status"), "NEW DONE");
    assert_eq!(session.rows("SELECT past FROM copied ORDER BY past"), "{NEW} {ACTIVE}");
    assert_eq!(session.rows("SELECT pg_typeof(status) FROM copied WHERE status LIKE 'N%'"), "text");
    session.run("INSERT INTO public.tasks DEFAULT VALUES");
    session.fails("UPDATE copied SET status = 'none'", "22P02");
    session.run("CREATE TABLE filled AS SELECT coalesce(status, 'none') FROM public.tasks");
}

#[test]
fn what_would_differ_from_postgresql_is_refused() {
    let server = SqlServer::start();
    let mut session =
        server.session(&format!("{USERS}; CREATE TABLE hosts (ip inet); INSERT INTO hosts VALUES ('::1')"));
    for target in ["(level) WHERE id > 6", "(mail) WHERE level > 0 AND id < 0", "(mail text_ops) WHERE level > 0"] {
        session.fails(&format!("INSERT INTO users VALUES (1, 'a', 1) ON CONFLICT {target} DO NOTHING"), "0A000");
    }
    for statement in [
        "ALTER TABLE hosts ADD CHECK (ip > '9.0.0.0')",
        "ALTER TABLE hosts ADD CHECK (ip << '10.0.0.0/8')",
        "ALTER TABLE hosts ADD shown text GENERATED ALWAYS AS (ip::text) STORED",
        "ALTER TABLE hosts ALTER ip TYPE text",
        "SELECT network(ip) FROM hosts",
        "SELECT '10/8'::cidr",
        "SELECT digest('a', 'sha1')",
        "SELECT 'area'::regproc",
    ] {
        session.fails(statement, "0A000");
    }
    assert_eq!(session.rows("SELECT count(*) FROM users"), "0");
}

#[test]
fn a_role_upserts_by_a_partial_index_of_columns_that_it_reads() {
    let schema = r#"type User @collection @access(to: [READ, CREATE, UPDATE], role: "clerk") {
        id: ID! mail: String level: Int pay: Int @access(to: [READ], role: "payroll")
    }"#;
    let server = SqlServer::with(schema, "");
    server.session(
        "CREATE UNIQUE INDEX ON users (mail) WHERE level > 0; INSERT INTO users (mail, level) VALUES ('ann', 1)",
    );
    let token = create_key(&server, "", Some(&first_key(&server)), r#"name: "clerk", roles: ["clerk"]"#);
    let mut clerk = server.sign_in("clerk", "main", &token).unwrap();
    let insert = "INSERT INTO users (mail, level) VALUES ('ann', 2) ON CONFLICT";
    assert_eq!(clerk.rows(&format!("{insert} (mail) WHERE level > 0 DO UPDATE SET level = 3 RETURNING level")), "3");
    clerk.fails(&format!("{insert} (mail) WHERE level > 0 AND pay > 0 DO NOTHING"), "42703");
}

#[test]
fn every_api_stores_an_address_in_one_form() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE hosts (ip inet PRIMARY KEY, others inet[])");
    let create = |values: &str| {
        let operation = format!("mutation {{ createHost(data: {{ {values} }}) {{ host {{ ip others }} }} }}");
        server.post("/graphql", None, &query(&operation))
    };
    let created = data(&create(r#"ip: "2001:DB8:0::1/128", others: ["10/8"]"#));
    assert_eq!(created["createHost"]["host"], json!({ "ip": "2001:db8::1", "others": ["10.0.0.0/8"] }));
    for (values, code) in [(r#"ip: "2001:db8::0:1""#, "UNIQUE_VIOLATION"), (r#"ip: "localhost""#, "CHECK_VIOLATION")] {
        assert_eq!(create(values).json()["errors"][0]["extensions"]["code"], code, "{values}");
    }
    assert_eq!(server.get("/rest/hosts/2001:db8:0::1", None).json()["ip"], "2001:db8::1");
    assert_eq!(session.rows("SELECT others FROM hosts WHERE ip = '2001:db8::1'"), "{10.0.0.0/8}");

    let mut insert = |bytes: &[u8]| {
        let text = "INSERT INTO hosts VALUES ($1) RETURNING ip::text";
        session.extended(&[parse("", text), bind("", "", 1, &[bytes]), execute("", 0)])
    };
    assert_eq!(insert(&[2, 8, 0, 4, 10, 1, 2, 3]).rows(), "10.1.2.3/8");
    for malformed in [&[2, 33, 0, 4, 10, 1, 2, 3][..], &[3, 8, 0, 4, 10, 1, 2, 3], &[2, 8, 0, 4, 10]] {
        assert_eq!(insert(malformed).code(), "22P03", "{malformed:?}");
    }
}

#[test]
fn an_enum_keeps_a_name_that_a_built_in_type_has() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TYPE inet AS ENUM ('lan'); CREATE TYPE internal AS ENUM ('yes')");
    session.run("CREATE TABLE links (kind inet); INSERT INTO links VALUES ('lan'::inet)");
    assert_eq!(session.rows("SELECT kind, 'internal'::regtype::oid > 16383 FROM links"), "lan|t");
}
