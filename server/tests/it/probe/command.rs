//! The exit codes, the file of accepted lines, and what a line's identity depends on.

use super::{USERS, lines, new_findings, report};
use crate::harness::TestDir;
use crate::instance::cli;

const POSTS: &str = r#"
type Post @collection
  @access(to: [CREATE, READ, UPDATE], where: { author: { _is: "me" } })
  @access(to: [READ], role: "user", where: { stars: { gte: 4 }, isDraft: { eq: false } }) {
  id: ID!
  isDraft: Boolean! @default(value: true)
  stars: Int!
  author: User!
}
"#;

fn project(sdl: &str) -> TestDir {
    let dir = TestDir::new();
    std::fs::create_dir(dir.path("vivarium")).unwrap();
    dir.write("vivarium/schema.graphql", sdl);
    dir
}

#[test]
fn a_new_line_fails_until_it_is_accepted_and_one_that_is_gone_is_mentioned() {
    let dir = project(&format!("{USERS}{POSTS}"));
    let line = "sees    A stranger has READ of Post if Post.isDraft is false and Post.stars is at least 4.";
    let (printed, advice) = cli(&dir, "access probe").exit(1);
    assert!(printed.contains(&format!("NEW  {line}\n")), "{printed}");
    assert!(printed.contains("allowed by vivarium/schema.graphql:"), "{printed}");
    assert!(advice.contains("--accept"), "{advice}");
    assert!(!dir.path("vivarium/access.txt").exists());

    assert_eq!(cli(&dir, "access probe --accept").succeed(), printed);
    assert!(std::fs::read_to_string(dir.path("vivarium/access.txt")).unwrap().contains(&format!("\n{line}\n")));
    assert!(cli(&dir, "access probe vivarium").succeed().starts_with("Findings: 0 new, 3 accepted."));

    dir.write("vivarium/schema.graphql", &format!("{USERS}{}", POSTS.replace(", isDraft: { eq: false }", "")));
    let printed = cli(&dir, "access probe").exit(1).0;
    let changed = "changed: A stranger has READ of Post if [-Post.isDraft is false and-] Post.stars is at least 4.\n";
    assert!(printed.contains(changed) && !printed.contains("GONE"), "{printed}");

    dir.write("vivarium/schema.graphql", "type Note @collection { id: ID! text: String }");
    assert!(cli(&dir, "access probe").succeed().contains(&format!("GONE {line}\n")));
}

#[test]
fn a_condition_names_its_ranges_and_no_sample() {
    let cases = [
        ("Int!", "{ n: { lt: 1000 } }", "less than 1000"),
        ("Float!", "{ n: { gt: 4.5, lte: 20 } }", "greater than 4.5 but at most 20"),
        ("Int", "{ or: [{ n: { eq: 1 } }, { n: { gte: 9 } }, { n: { isNull: true } }] }", "1 or at least 9 or null"),
        ("Int!", "{ n: { ne: 500 } }", "not 500"),
        ("Float!", "{ n: { gt: 0, lte: 1 } }", "greater than 0 but at most 1"),
        ("Float!", "{ or: [{ n: { lte: 0 } }, { n: { gte: 1 } }] }", "at most 0 or at least 1"),
        ("Float! @check(expr: { gte: 0, lte: 1 })", "{ n: { gte: 0.8 } }", "at least 0.8"),
        ("Float! @check(expr: { gte: 0, lte: 1 })", "{ n: { lt: 0.8 } }", "less than 0.8"),
        ("Decimal!", r#"{ n: { lt: "9.99" } }"#, "less than 9.99"),
        ("Date!", r#"{ n: { lt: "2025-01-01" } }"#, "less than 2025-01-01"),
        ("DateTime!", r#"{ n: { gte: "2025-01-01T00:00:00Z" } }"#, "at least 2025-01-01T00:00:00Z"),
        ("Stage!", "{ n: { ne: CART } }", "not CART"),
        ("Stage!", "{ n: { eq: DELIVERED } }", "DELIVERED"),
    ];
    let mut sdl = format!("{USERS} enum Stage {{ CART PLACED PAID PACKED SHIPPED DELIVERED REFUNDED }} ");
    for (at, (scalar, filter, _)) in cases.iter().enumerate() {
        sdl += &format!(
            r#"type T{at} @collection @access(to: [READ], role: "user", where: {filter}) {{ id: ID! n: {scalar} }} "#
        );
    }

    let lines = lines(&report(&sdl));
    for (at, (_, _, words)) in cases.iter().enumerate() {
        assert!(lines.contains(&format!("sees A stranger has READ of T{at} if T{at}.n is {words}.")), "{lines:?}");
    }
}

#[test]
fn with_the_applied_schema_the_checks_accept_a_change_that_only_closes_access() {
    let applied = format!("{USERS}{POSTS}");
    let closed = applied.replace("stars: Int!", "stars: Int! @access(to: [READ])");
    let dir = project(&closed);
    let file = dir.write("applied.graphql", &applied);
    let with_applied = |line| cli(&dir, line).env("VIVARIUM_APPLIED_SCHEMA", &file);

    cli(&dir, "schema check").fail(4, "No caller can use CREATE of Post");
    cli(&dir, "access probe").fail(2, "No caller can use CREATE of Post");
    with_applied("schema check").succeed();
    cli(&dir, "access probe --accept").succeed();
    with_applied("access probe").succeed();

    dir.write("vivarium/schema.graphql", &closed.replace("author: User!", "author: User! title: String"));
    with_applied("schema check").fail(4, "No caller can use CREATE of Post");
    with_applied("access probe").fail(2, "No caller can use CREATE of Post");
}

#[test]
fn bad_input_exits_with_2() {
    let dir = project("type Note @collection { id: ID! text: Strnig }");
    cli(&dir, "access probe").fail(2, "vivarium/schema.graphql:1:39");
    cli(&dir, "access probe elsewhere").fail(2, "There is no elsewhere/vivarium/schema.graphql.");
    cli(&dir, "access probe --schema none.graphql").fail(2, "Cannot read none.graphql");
    cli(&dir, "access probe --url http://127.0.0.1:1").fail(2, "--url");

    dir.write("vivarium/schema.graphql", USERS);
    dir.write("vivarium/seed.graphql", "mutation { createNote }");
    cli(&dir, "access probe").fail(2, "vivarium/seed.graphql");
}

#[test]
fn the_seed_gives_the_records_that_defaults_name() {
    let types = r#"
        type Kind @collection { id: ID! name: String! @unique }
        type Gift @collection @access(to: [CREATE], role: "user") {
          id: ID!
          to: User!
          kind: Kind! @default(key: { name: "plain" }) @access(to: [READ])
        }"#;
    let dir = project(&format!("{USERS}{types}"));
    assert!(cli(&dir, "access probe").exit(1).0.contains("untried createGift failed with "));

    std::fs::create_dir(dir.path("vivarium/seed")).unwrap();
    dir.write("vivarium/seed/Kind.jsonl", r#"{ "name": "plain" }"#);
    let printed = cli(&dir, "access probe").exit(1).0;
    assert!(
        printed.contains("A stranger can set Gift.to to Ann in a new record.") && !printed.contains("untried"),
        "{printed}"
    );
}

#[test]
fn a_seed_that_takes_every_value_of_a_key_hides_no_collection() {
    let types = r#"
        enum Name { ASK SHOW }
        type Kind @collection { id: ID! name: Name! @unique }
        type Post @collection @access(to: [READ], role: "public") { id: ID! kind: Kind! author: User! }
        type Level @collection { id: ID! name: String! @unique }
        type Gift @collection @access(to: [CREATE], role: "user") {
          id: ID!
          to: User!
          level: Level! @default(key: { name: "plain" }) @access(to: [READ])
        }"#;
    let dir = project(&format!("{USERS}{types}"));
    std::fs::create_dir(dir.path("vivarium/seed")).unwrap();
    dir.write("vivarium/seed/Kind.jsonl", "{ \"name\": \"ASK\" }\n{ \"name\": \"SHOW\" }\n");
    dir.write("vivarium/seed/Level.jsonl", r#"{ "name": "plain" }"#);

    let printed = cli(&dir, "access probe").exit(1).0;
    assert!(
        printed.contains("An anonymous user has READ of Post") && printed.contains("in 5 of 5 collections"),
        "{printed}"
    );
    assert!(printed.contains("can set Gift.to to Ann"), "what only the seed shows is reported too: {printed}");
}

#[test]
fn a_trigger_that_sends_runs_for_the_seed_and_for_bob() {
    let types = r#"
        type Gift @collection @trigger(run: "notify", on: [CREATED]) @access(to: [CREATE], role: "user") {
          id: ID!
          to: User
        }
        type Mutation { ask: Int @action(role: "user") }"#;
    let module = r#"export function notify(change, tx) {
        if (!tx.env.SITE) throw new Error("there is no site");
        const url = tx.signUrl("media", { path: "/a" });
        tx.send("push", { headers: { "x-key": tx.secret("key") }, json: { site: tx.env.SITE, url } });
    }
    export const ask = (args, ctx) => ctx.fetch("push").then(() => 1, () => 0);"#;
    let dir = project(&format!("{USERS}{types}"));
    dir.write("vivarium/functions.js", module);
    let printed = cli(&dir, "access probe").exit(1).0;
    assert!(printed.contains("untried createGift failed") && printed.contains("there is no site"), "{printed}");

    dir.write("vivarium/config.toml", "[functions.env]\nSITE = \"https://example.com\"\n");
    dir.write("vivarium/seed.graphql", "mutation A { createGift(data: {}) { gift { id } } } mutation B { ask }");
    let printed = cli(&dir, "access probe").exit(1).0;
    assert!(printed.contains("can set Gift.to to Ann") && !printed.contains("createGift failed"), "{printed}");
}

#[test]
fn a_role_that_can_give_itself_another_gains_its_rights() {
    let sdl = r#"
        enum Role { PLAIN SUPPORT BOSS }
        type User @collection @account(login: "email", role: "role") @access(to: [READ, UPDATE], role: "SUPPORT") {
          id: ID!
          email: Email! @unique @access(to: [READ, UPDATE])
          role: Role! @default(value: PLAIN)
        }
        type Salary @collection @access(to: [READ], role: "BOSS") { id: ID! user: User! }"#;
    let lines = lines(&report(sdl));
    assert!(
        lines.contains("gains A user with the role SUPPORT can use updateUser(role) to gain READ of Salary."),
        "{lines:?}"
    );
}

#[test]
fn a_line_changes_with_the_rules_and_not_with_their_spelling() {
    let sdl = format!("{USERS}{POSTS}");
    let original = report(&sdl);
    assert_eq!(report(&sdl), original);
    let respelled = format!("type Log @collection {{ id: ID! }} {POSTS}{USERS}")
        .replace("\"me\"", "\"caller\"")
        .replace("  stars:", "  title: String\n  stars:");
    assert_eq!(lines(&report(&respelled)), lines(&original));

    for (from, to) in [(r#"[READ], where: { _is: "me" })"#, "[READ])"), ("gte: 4", "gte: 2"), ("eq: false", "eq: true")]
    {
        assert_eq!(new_findings(&original, &report(&sdl.replace(from, to))).len(), 1, "{from}");
    }
}
