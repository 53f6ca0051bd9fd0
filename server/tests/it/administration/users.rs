//! Managing users, and seeing what a user or a role sees.

use crate::app::login;
use crate::instance::{Instance, TODOS, column};

const ADA: &str = "ada+1@example.org";

#[test]
fn users_are_listed_blocked_and_signed_out() {
    let instance = Instance::closed();
    instance.declare("main", TODOS);
    let [ada, bob] = [ADA, "bob@example.org"].map(|email| instance.session("sign-up", email));
    let users = instance.cli("user list").json();
    assert_eq!(column(&users, "login"), [ADA, "bob@example.org"]);
    let id = column(&users, "id")[0];
    assert!(instance.cli("user list --limit 1").exit(0).1.ends_with(&format!("--after {id}")));
    assert_eq!(column(&instance.cli(&format!("user list --after {id}")).json(), "login"), ["bob@example.org"]);

    instance.cli(&format!("user block {ADA}")).succeed();
    assert!(!instance.accepts(&ada));
    assert_eq!(instance.authenticate("sign-in", ADA).status, 403);
    assert!(instance.cli("user list").succeed().contains("blocked"));
    instance.cli(&format!("user unblock {id}")).succeed();
    let ada = instance.session("sign-in", ADA);
    instance.cli(&format!("user sign-out {ADA}")).succeed();
    assert!(!instance.accepts(&ada) && instance.accepts(&bob));
    instance.cli("user sign-out unknown").fail(4, "unknown");
    instance.cli("user sign-out unknown --subject").succeed();
}

#[test]
fn a_block_survives_an_export_in_every_format() {
    let users = r#"type User @collection @account(login: "email") { id: ID! email: Email! @unique blocked: String }"#;
    let instance = Instance::closed();
    instance.declare("main", users);
    instance.dir.write("User.csv", &format!("email,blocked\n{ADA},no\nbob@example.org,no\n"));
    instance.cli("import User.csv").succeed();
    assert_eq!(instance.cli("export --collection User --csv").exit(0).0.lines().next(), Some("email,blocked"));
    instance.cli("user block bob@example.org").succeed();
    let formats = [("", "jsonl", ""), (" --csv", "csv", ""), (" --spreadsheet", "csv", " --spreadsheet")];
    for (at, (format, extension, option)) in formats.into_iter().enumerate() {
        let (_, remarks) = instance.cli(&format!("export --all --out {at}{format}")).exit(0);
        assert!(remarks.contains("holds no passwords,"), "{remarks}");
        instance.cli("query mutation{deleteUsers(where:{blocked:{eq:\"no\"}}){affectedCount}}").succeed();
        instance.cli(&format!("import {at}/User.{extension}{option}")).succeed();
        let users = instance.cli("user list").json();
        assert_eq!(column(&users, "login"), [ADA, "bob@example.org"]);
        assert_eq!([&users[0]["blocked"], &users[1]["blocked"]], [false, true], "{format}");
    }
}

#[test]
fn an_admin_sees_the_grants_and_queries_as_another_caller() {
    let instance = Instance::closed();
    instance.declare("main", TODOS);
    let [_, bob] = [ADA, "bob@example.org"].map(|email| instance.session("sign-up", email));
    let query = |caller: &str| instance.cli(&format!("query {{users{{nodes{{email}}}}}} --as {caller}"));
    assert_eq!(column(&query(&format!("user={ADA}")).json()["data"]["users"]["nodes"], "email"), [ADA]);
    query(&format!("user={ADA}")).key(&bob).fail(4, "admin");
    query("role=public").fail(4, "users");
    query("ada").fail(2, "user=LOGIN_OR_ID");

    let table = instance.cli("access").succeed();
    let has_row = |parts: [&str; 4]| table.lines().any(|line| parts.iter().all(|part| line.contains(part)));
    assert!(has_row(["Todo", " user ", "DELETE", "$user.id"]), "{table}");
    assert!(column(&instance.cli("access --role public").json(), "role").is_empty());
}

#[test]
fn a_password_is_set_from_standard_input() {
    let instance = Instance::closed();
    instance.declare("main", TODOS);
    let ada = instance.session("sign-up", ADA);
    let set = |arguments: &str, input: &str| {
        instance.dir.write("input", input);
        instance.cli(&format!("user set-password {arguments}")).input(&instance.dir.path("input"))
    };
    let signs_in = |password| instance.server.post("/auth/sign-in", None, &login(ADA, password)).status == 200;
    set(ADA, "short\n").fail(2, "8 to 1024");
    set("unknown", "long enough").fail(4, "unknown");
    set(&format!("{ADA} --hash"), "long enough").fail(2, "argon2");
    assert!(instance.accepts(&ada));
    set(ADA, " with spaces \r\n").succeed();
    assert!(!instance.accepts(&ada) && signs_in(" with spaces "));
    // The test vector of the reference implementation.
    let hash = "$argon2i$v=19$m=256,t=2,p=1$c29tZXNhbHQ$iekCn0Y3spW+sCcFanM2xBT63UP2sghkUoHLIUpWRS8\n";
    set(&format!("{ADA} --hash"), hash).succeed();
    assert!(signs_in("password") && !signs_in(" with spaces "));
    assert_eq!(column(&instance.cli("audit --limit 2").json(), "action"), ["user.set-password"; 2]);
}

#[test]
fn colliding_logins_and_missing_passwords_are_listed() {
    let instance = Instance::closed();
    instance.declare("main", "type User @collection { id: ID! name: String! @unique }");
    instance.dir.write("User.csv", "name\nDee\ndee\n");
    instance.cli("import User.csv").succeed();
    instance.declare("main", r#"type User @collection @account(login: "name") { id: ID! name: String! @unique }"#);
    let (table, remarks) = instance.cli("user list").exit(0);
    assert!(table.contains("no password") && remarks.matches("differs only in case").count() == 2, "{table}{remarks}");
}

#[test]
fn a_closed_copy_refuses_users_until_it_is_opened_and_a_block_names_it() {
    let instance = Instance::closed();
    instance.declare("main", TODOS);
    instance.session("sign-up", ADA);
    let (table, hint) = instance.cli("database create trial --from main").exit(0);
    assert!(table.contains("active, closed copy of main") && hint.contains("database open trial"), "{table}\n{hint}");
    let credentials = serde_json::json!({ "email": ADA, "password": "a long password" });
    let sign_in = || instance.server.post("/db/trial/auth/sign-in", None, &credentials).status;
    assert_eq!(sign_in(), 403);
    for path in ["/db/trial/rest/todos", "/db/trial/openapi.json", "/db/trial/auth/session"] {
        assert_eq!(instance.server.get(path, None).status, 403, "{path}");
    }
    instance.cli("database open trial").succeed();
    assert_eq!(sign_in(), 200);

    instance.cli(&format!("user block {ADA}")).fail(0, "that have this user: trial.");
    instance.cli(&format!("user block {ADA} --database trial")).succeed();
    assert!(!instance.cli(&format!("user block {ADA}")).exit(0).1.contains("trial"));
}
