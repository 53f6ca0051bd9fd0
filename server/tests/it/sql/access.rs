//! Access rules, databases and quotas hold over SQL.

use super::client::{Client, bind, execute, parse};
use super::fixture::SqlServer;
use crate::app::{create_key, data, first_key, query};

const SCHEMA: &str = r#"
type Team @collection @table(key: "code") @access(to: [READ], role: "clerk", where: { open: { eq: true } }) {
  id: ID!
  code: String! @unique
  open: Boolean!
}
type Person @collection
  @access(to: [READ], role: "clerk", where: { active: { eq: true } })
  @access(to: [CREATE], role: "clerk", check: { level: { lt: 5 } })
  @access(to: [UPDATE, DELETE], role: "clerk", where: { level: { lt: 2 } })
  @access(to: [READ], role: "reader") {
  id: ID!
  name: String! @unique
  active: Boolean! @default(value: true)
  level: Int! @default(value: 1)
  phone: String @index @access(to: [READ], role: "clerk", where: { level: { lt: 2 } })
  salary: Int @access(to: [READ], role: "payroll")
  secret: String @hidden
  team: Team @relation
}
type Vault @collection { id: ID! code: Int }
"#;

const PEOPLE: &str = "
    INSERT INTO teams VALUES ('open', true), ('shut', false);
    INSERT INTO people (name, active, level, phone, salary, team_id)
    VALUES ('ann', true, 1, '1', 10, 'open'), ('bob', true, 3, '2', 20, 'shut'), ('eve', false, 1, '3', 30, 'open')";

/// A closed server with people, and the token of its admin.
fn office() -> (SqlServer, String) {
    let server = SqlServer::with(SCHEMA, "");
    server.session(PEOPLE);
    let admin = first_key(&server);
    (server, admin)
}

fn as_role(server: &SqlServer, admin: &str, role: &str) -> Client {
    let token = create_key(server, "", Some(admin), &format!("name: {role:?}, roles: [{role:?}]"));
    server.sign_in(role, "main", &token).unwrap()
}

fn administer(server: &SqlServer, admin: &str, mutation: &str) {
    data(&server.post("/admin/graphql", Some(admin), &query(&format!("mutation {{ {mutation} }}"))));
}

#[test]
fn without_row_security_a_table_is_read_whole_or_not_at_all() {
    let (server, admin) = office();
    let text = "SET row_security = off; SELECT count(*) FROM people";
    as_role(&server, &admin, "clerk").fails(text, "42501");
    assert_eq!(as_role(&server, &admin, "reader").rows(text), "3");
}

#[test]
fn groups_by_a_reference_depend_on_the_rule_that_hides_its_target() {
    let schema = r#"
        type Team @collection @access(to: [READ], role: "clerk", where: { open: { eq: true } }) { id: ID! open: Boolean! }
        type Task @collection @access(to: [READ], role: "clerk") { id: ID! city: String team: Team }
        type Note @collection @access(to: [READ, CREATE], role: "clerk") { id: ID! x: Int }"#;
    let server = SqlServer::with(schema, "");
    server.session(
        "INSERT INTO teams (open) VALUES (false); INSERT INTO tasks (city, team_id) SELECT 'Oslo', id FROM teams",
    );
    let admin = first_key(&server);
    let mut clerk = as_role(&server, &admin, "clerk");
    assert_eq!(clerk.rows("BEGIN; SELECT team_id, count(*) FROM tasks WHERE city = 'Oslo' GROUP BY 1"), "NULL|1");

    let opening = "mutation { updateTeams(where: { open: { eq: false } }, data: { open: true }) { __typename } }";
    data(&server.post("/graphql", Some(&admin), &query(opening)));
    clerk.fails("INSERT INTO notes (x) VALUES (1); COMMIT", "40001");
}

#[test]
fn a_block_conflicts_with_a_change_of_a_field_that_only_its_rule_has_read() {
    let (server, admin) = office();
    let mut clerk = as_role(&server, &admin, "clerk");
    assert_eq!(clerk.rows("BEGIN; SELECT level FROM people WHERE name = 'ann'"), "1");

    server.sign_in("admin", "main", &admin).unwrap().run("UPDATE people SET active = false WHERE name = 'ann'");
    clerk.fails("INSERT INTO people (name) VALUES ('dan'); COMMIT", "40001");
}

#[test]
fn a_role_reads_what_its_rules_open_and_learns_nothing_of_the_rest() {
    let (server, admin) = office();
    let mut clerk = as_role(&server, &admin, "clerk");
    assert_eq!(clerk.rows("SELECT name, phone, team_id FROM people ORDER BY name"), "ann|1|open bob|NULL|NULL");
    for (key, groups) in [("active", "t|2|4"), ("phone", "1|1|1 NULL|1|3"), ("team_id", "open|1|1 NULL|1|3")] {
        assert_eq!(
            clerk.rows(&format!("SELECT {key}, count(*), sum(level) FROM people GROUP BY 1 ORDER BY 1")),
            groups
        );
    }
    for (condition, names) in [
        ("name = 'eve'", ""),
        ("phone = '2'", ""),
        ("phone IS NULL", "bob"),
        ("team_id = 'shut'", ""),
        ("team_id IS NULL", "bob"),
        ("team_id IN (SELECT code FROM teams)", "ann"),
        ("true ORDER BY phone DESC LIMIT 1", "bob"),
    ] {
        assert_eq!(clerk.rows(&format!("SELECT name FROM people WHERE {condition}")), names, "{condition}");
    }
    for (text, code) in [
        ("SELECT salary FROM people", "42703"),
        ("SELECT secret FROM people", "42703"),
        ("SELECT * FROM vaults", "42P01"),
        ("COPY vaults TO STDOUT", "42P01"),
        ("INSERT INTO vaults (code) VALUES (1)", "42P01"),
        ("EXPLAIN SELECT 1", "42501"),
        ("CREATE TABLE mine (n int)", "42501"),
        ("DROP TABLE vaults", "42501"),
    ] {
        clerk.fails(text, code);
    }
    assert_eq!(
        clerk.rows("SELECT count(*) FROM information_schema.columns WHERE column_name IN ('salary', 'secret')"),
        "0"
    );
    assert_eq!(clerk.query("COPY people (name) TO STDOUT").texts(b'd').len(), 2);
}

#[test]
fn a_role_writes_what_its_rules_allow() {
    let (server, admin) = office();
    let (mut clerk, mut reader) = (as_role(&server, &admin, "clerk"), as_role(&server, &admin, "reader"));
    for text in [
        "INSERT INTO people (name) VALUES ('x')",
        "UPDATE people SET level = 0",
        "DELETE FROM people",
        "TRUNCATE people",
    ] {
        reader.fails(text, "42501");
    }
    for (text, code) in [
        ("INSERT INTO people (name, level) VALUES ('x', 9)", "42501"),
        ("INSERT INTO people (name, phone) VALUES ('x', '9')", "42501"),
        ("INSERT INTO people (name, active) VALUES ('x', false) RETURNING name", "42501"),
        ("INSERT INTO people (name, team_id) VALUES ('x', 'shut')", "23503"),
        ("INSERT INTO people (name) VALUES ('bob') ON CONFLICT (name) DO UPDATE SET level = 1", "42501"),
        ("INSERT INTO people (name) VALUES ('eve') ON CONFLICT (name) DO UPDATE SET active = true", "23505"),
        ("UPDATE people SET level = 4", "42501"),
        ("TRUNCATE people", "42501"),
    ] {
        clerk.fails(text, code);
    }
    assert_eq!(clerk.copy("COPY people (name, level) FROM STDIN", &["x\t9\n"]).code(), "42501");
    assert_eq!(clerk.rows("UPDATE people SET name = upper(name) RETURNING name"), "ANN");
    assert_eq!(clerk.rows("DELETE FROM people RETURNING name"), "ANN");
    assert_eq!(reader.rows("SELECT name, level FROM people ORDER BY name"), "bob|3 eve|1");
    server.await_log("key:reader at the SQL port");
}

#[test]
fn a_row_that_is_written_back_keeps_the_reference_that_its_role_cannot_see() {
    let (server, admin) = office();
    let mut owner = as_role(&server, &admin, "admin");
    owner.run("UPDATE people SET team_id = 'shut' WHERE name = 'ann'");
    as_role(&server, &admin, "clerk").run("UPDATE people SET team_id = team_id, name = 'anna' WHERE name = 'ann'");
    assert_eq!(owner.rows("SELECT team_id FROM people WHERE name = 'anna'"), "shut");
}

#[test]
fn a_session_loses_its_rights_with_its_key_or_its_rules() {
    let server = SqlServer::start();
    let mut keyless = server.session("");
    let apply = format!("mutation {{ applySchema(sdl: {SCHEMA:?}) {{ __typename }} }}");
    data(&server.post("/admin/graphql", None, &query(&apply)));
    keyless.fails("SELECT * FROM people", "28000");
    assert_eq!(server.sign_in("someone", "main", "").err().unwrap(), "28P01");
    server.session(PEOPLE);
    let admin = first_key(&server);

    let (mut clerk, mut reader) = (as_role(&server, &admin, "clerk"), as_role(&server, &admin, "reader"));
    clerk.run("BEGIN; DELETE FROM people");
    administer(&server, &admin, r#"revokeKey(name: "clerk")"#);
    let answer = clerk.query("COMMIT");
    assert_eq!((answer.kinds().as_str(), answer.code().as_str()), ("E", "28000"), "the session ends");

    assert_eq!(reader.extended(&[parse("names", "SELECT name FROM people")]).code(), "");
    reader.run("BEGIN; DECLARE c CURSOR FOR SELECT name FROM people");
    let closed = SCHEMA.replace("\n  @access(to: [READ], role: \"reader\")", "");
    administer(&server, &admin, &format!("applySchema(sdl: {closed:?}, force: true) {{ __typename }}"));
    reader.fails("FETCH ALL FROM c", "40001");
    reader.run("ROLLBACK");
    assert_eq!(reader.extended(&[bind("", "names", 0, &[]), execute("", 0)]).code(), "42P01");
    assert_eq!(server.sign_in("admin", "main", &admin).unwrap().rows("SELECT count(*) FROM people"), "3");
}

#[test]
fn databases_are_apart_and_keep_their_quotas() {
    let (server, admin) = office();
    let cli = |line: &str| {
        let mut command = crate::harness::vivarium();
        let output = command
            .args(line.split(' '))
            .env("VIVARIUM_URL", &server.url)
            .env("VIVARIUM_KEY", &admin)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    };
    cli("database create blog");
    let owner = create_key(&server, "/db/blog", Some(&admin), r#"name: "owner", roles: ["admin"]"#);
    let mut blog = server.sign_in("owner", "blog", &owner).unwrap();
    assert_eq!(
        blog.rows("CREATE TABLE people (n int); SELECT current_database(), current_user, count(*) FROM people"),
        "blog|owner|0"
    );
    blog.fails("SELECT * FROM teams", "42P01");
    for (user, database, token, code) in
        [("owner", "main", &owner, "28P01"), ("owner", "none", &owner, "28P01"), ("admin", "none", &admin, "3D000")]
    {
        assert_eq!(server.sign_in(user, database, token).err().unwrap(), code);
    }
    cli("database quotas blog --requests-per-second 1");
    assert!((0..20).any(|_| blog.query("SELECT 1").code() == "53400"));
    cli("database quotas blog --requests-per-second none --cost 5");
    blog.run("INSERT INTO people SELECT generate_series(1, 6)");
    assert!(blog.fails("SELECT sum(n) FROM people", "54000").contains("quota"));
    blog.run("BEGIN; INSERT INTO people VALUES (1)");
    cli("database drop blog");
    blog.fails("SELECT * FROM people", "3D000");
}

#[test]
fn a_link_table_is_written_from_the_side_that_a_rule_opens() {
    // The order of the fields decides at which side the table begins.
    let following = r#"following: [Person!]! @relation(inverse: "followers")"#;
    let followers = r#"followers: [Person!]! @relation(inverse: "following") @access(to: [READ, LINK])"#;
    for fields in [[following, followers], [followers, following]] {
        let schema = format!(
            r#"type Person @collection @table(key: "name") @access(to: [READ], role: "bob")
              @access(to: [UPDATE], role: "bob", where: {{ name: {{ eq: "bob" }} }}) {{ id: ID! name: String! @unique {} }}"#,
            fields.join(" ")
        );
        let server = SqlServer::with(&schema, "");
        server.session("INSERT INTO people VALUES ('ann'), ('bob'), ('cy')");
        let admin = first_key(&server);
        let mut bob = as_role(&server, &admin, "bob");
        let table = bob.rows("SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND tablename <> 'people'");
        let follow = |follower: &str, followed: &str| {
            let (first, second) = if table.contains("following") { (follower, followed) } else { (followed, follower) };
            format!("INSERT INTO {table} VALUES ('{first}', '{second}')")
        };
        bob.run(&follow("bob", "ann"));
        bob.fails(&follow("cy", "bob"), "42501");
        let counts = query(r#"{ person(by: { name: "bob" }) { following { totalCount } followers { totalCount } } }"#);
        let found = data(&server.post("/graphql", Some(&admin), &counts));
        assert_eq!([&found["person"]["following"]["totalCount"], &found["person"]["followers"]["totalCount"]], [1, 0]);
        assert_eq!(bob.run(&format!("DELETE FROM {table}")), "DELETE 1");
    }
}
