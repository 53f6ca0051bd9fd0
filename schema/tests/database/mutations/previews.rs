//! `@preview`, `ifPreview` and `@withoutTriggers`.

use crate::functions::fixture::apply;
use crate::live::fixture::*;
use serde_json::json;

const SCHEMA: &str = r#"
    type Account @collection @history @access(to: [READ, UPDATE], role: "clerk", where: { name: { ne: "hidden" } }) {
      id: ID! name: String! @unique balance: Int! @default(value: 0) pin: Int @access(to: [READ], role: "other")
    }
    type Payment @collection @trigger(run: "book") @access(to: [READ, CREATE], role: "clerk") {
      id: ID! number: Int! @autoIncrement at: DateTime! @updatedAt amount: Int!
    }"#;
const MODULE: &str = r#"
export async function book(changes, tx) {
  await tx.admin(`mutation ($by: Int!) {
    updateAccounts(where: { balance: { gte: 0 } }, increment: { balance: $by }) { affectedCount } }`, { by: changes[0].after.amount });
  tx.later("receipt", null, "P1D");
}
export function receipt() {}"#;
const PAY: &str = "{ createPayment(data: { amount: 30 }) { payment { number } } }";
const BALANCES: &str = "{ accounts(orderBy: { name: ASC }) { nodes { balance } } }";

async fn open() -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    apply(&host.main, SCHEMA, Some(MODULE)).await.unwrap();
    create(&host.main, "Account", "a", "balance: 100, pin: 4711").await;
    create(&host.main, "Account", "hidden", "").await;
    host
}

async fn preview(db: &Database, session: &Session, fields: &str) -> Json {
    let response = ask(db, session, &format!("mutation @preview {fields}")).await;
    assert_eq!(response.get("errors"), None);
    response["extensions"]["preview"].clone()
}

async fn commit(db: &Database, session: &Session, operation: &str, preview: &Json) -> Json {
    let if_preview = preview["token"].as_str().map(str::to_owned);
    json(&db.execute(Request { if_preview, ..request(operation, Json::Null) }.into(), session).await)
}

#[tokio::test]
async fn a_preview_shows_what_triggers_add_and_leaves_nothing() {
    let (Host { main: db, .. }, admin) = (&open().await, &Session::admin());
    let newest = db.node().store().unwrap().position().version;
    let shown = preview(db, admin, &format!(r#"@idempotent(key: "k") {PAY}"#)).await;
    let named =
        |name: Json| shown["changes"].as_array().unwrap().iter().find(|it| it["after"]["name"] == name).unwrap();
    let (account, payment) = (named(json!("a")), named(Json::Null));
    assert_eq!([&account["before"]["balance"], &account["after"]["balance"]], [100, 130]);
    assert_eq!([&account["byTrigger"], &payment["byTrigger"]], [true, false]);
    assert_eq!(
        [&account["changedFields"], &payment["provisional"]],
        [&json!(["balance"]), &json!(["id", "at", "number"])]
    );
    assert_eq!(shown["jobs"], json!([{ "kind": "CALL", "name": "receipt" }]));
    let id = account["id"].as_str().unwrap();
    preview(db, admin, &format!(r#"{{ eraseAccounts(ids: ["{id}"]) {{ affectedCount }} }}"#)).await;
    assert_eq!(db.node().store().unwrap().position().version, newest);

    let paid = commit(db, admin, &format!(r#"mutation @idempotent(key: "k") {PAY}"#), &shown).await;
    assert_eq!([values(&paid), values(&ask(db, admin, BALANCES).await)], ["1", "130 30"]);
    assert_eq!(commit(db, admin, &format!(r#"mutation @idempotent(key: "k") {PAY}"#), &shown).await, paid);
}

#[tokio::test]
async fn a_record_that_was_edited_after_the_preview_of_its_delete_stays() {
    let (Host { main: db, .. }, admin) = (&open().await, &Session::admin());
    let fields = r#"{ deleteAccount(by: { name: "a" }) { deletedId } }"#;
    let mutation = format!("mutation {fields}");
    let outdated = preview(db, admin, fields).await;
    update(db, "Account", "a", "balance: 70").await;

    assert_error(&commit(db, admin, &mutation, &outdated).await, "PRECONDITION_FAILED", "preview it again");
    assert_eq!(values(&ask(db, admin, BALANCES).await), "70 0");

    let current = preview(db, admin, fields).await;
    values(&commit(db, admin, &mutation, &current).await);
    assert_eq!(values(&ask(db, admin, BALANCES).await), "0");
}

#[tokio::test]
async fn a_commit_that_would_differ_from_its_preview_is_refused() {
    let (Host { main: db, .. }, admin) = (&open().await, &Session::admin());
    let shown = preview(db, admin, PAY).await;
    update(db, "Account", "a", "balance: 70").await;
    assert_error(
        &commit(db, admin, &format!("mutation {PAY}"), &shown).await,
        "PRECONDITION_FAILED",
        "preview it again",
    );
    assert_eq!(values(&ask(db, admin, BALANCES).await), "70 0");
    let shown = preview(db, admin, PAY).await;
    update(db, "Account", "a", "pin: 1").await;
    values(&commit(db, admin, &format!("mutation {PAY}"), &shown).await);
    for operation in [BALANCES, &format!("mutation @preview {PAY}")] {
        assert_error(&commit(db, admin, operation, &shown).await, "BAD_USER_INPUT", "condition of a commit");
    }
}

#[tokio::test]
async fn previews_are_for_admins_and_obey_the_rules_of_their_view() {
    let (Host { main: db, .. }, mut clerk) = (&open().await, role("clerk"));
    assert_error(&ask(db, &clerk, &format!("mutation @preview {PAY}")).await, "FORBIDDEN", "Only admins");
    assert_error(
        &commit(db, &clerk, &format!("mutation {PAY}"), &json!({ "token": "0" })).await,
        "FORBIDDEN",
        "Only admins",
    );
    clerk.diagnostics = true;
    let shown = preview(db, &clerk, PAY).await;
    assert_eq!(shown["changes"].as_array().unwrap().len(), 2);
    assert!(!["hidden", "pin"].iter().any(|word| shown.to_string().contains(&format!("\"{word}\""))), "{shown}");
    update(db, "Account", "hidden", "balance: 5").await;
    assert_eq!(preview(db, &clerk, PAY).await["token"], shown["token"]);
    let forbidden =
        r#"mutation @preview { updateAccount(by: { name: "hidden" }, data: { balance: 1 }) { __typename } }"#;
    assert_error(&ask(db, &clerk, forbidden).await, "NOT_FOUND", "");
}

#[tokio::test]
async fn only_admins_write_without_triggers() {
    let (Host { main: db, .. }, admin) = (&open().await, &Session::admin());
    let quiet = format!("@withoutTriggers {PAY}");
    assert_error(&ask(db, &role("clerk"), &format!("mutation {quiet}")).await, "GRAPHQL_VALIDATION_FAILED", "");
    let shown = preview(db, admin, &quiet).await;
    assert_eq!((shown["changes"].as_array().unwrap().len(), &shown["jobs"]), (1, &json!([])));
    values(&commit(db, admin, &format!("mutation {quiet}"), &shown).await);
    values(&ask(db, admin, &format!("mutation {quiet}")).await);
    assert_eq!(values(&ask(db, admin, BALANCES).await), "100 0");
}

#[tokio::test]
async fn changes_beyond_the_list_are_counted() {
    let Host { main: db, .. } = &Host::open("type Row @collection { id: ID! n: Int }").await;
    let create =
        |at: usize, count: usize| format!("c{at}: createRows(data: [{}]) {{ affectedCount }}", "{}".repeat(count));
    let fields = format!("{{ {} {} {} }}", create(0, 1_000), create(1, 1_000), create(2, 3));
    let shown = preview(db, &Session::admin(), &fields).await;
    assert_eq!(shown["changes"].as_array().unwrap().len(), 2_000);
    assert_eq!(shown["omitted"], json!([{ "collection": "Row", "kind": "CREATED", "count": 3 }]));
}
