//! Managing users, and seeing what a user or a role sees.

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
