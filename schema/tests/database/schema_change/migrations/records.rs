//! What a function gets for each record, and what it may do to it.

use super::*;

fn commit(waypoint: &str, head: &str, code: &str) -> Commit {
    Commit::of(head, vec![migration("0001-edit", waypoint, code)])
}

#[test]
fn a_function_does_not_get_a_record_that_it_has_deleted() {
    run(async {
        let tags = "type Tag @collection { id: ID! key: Int! name: String! }";
        let host = Host::open(tags).await;
        let data = r#"[{ key: 1, name: "a" }, { key: 2, name: "a" }, { key: 3, name: "b" }, { key: 4, name: "b" }]"#;
        mutate(&host.main, &format!("createTags(data: {data})")).await;

        let code = "export const Tag = ({ id, name }, tx) => tx.admin(`mutation ($id: ID!, $name: String!) {
          deleteTags(where: { name: { eq: $name }, id: { ne: $id } }) { __typename } }`, { id, name });";
        commit(tags, &tags.replace("String!", "String! @unique"), code).force(&host.main).await.unwrap();
        assert_eq!(listed(&host.main, "tags", "name").await, "a b");
    });
}

#[test]
fn a_function_gets_a_record_with_its_own_earlier_writes() {
    run(async {
        let steps = "type Step @collection { id: ID! key: Int! @unique depth: Int! @default(value: 0) }";
        let host = Host::open(steps).await;
        mutate(&host.main, "createSteps(data: [{ key: 1 }, { key: 2 }, { key: 3 }, { key: 4 }])").await;

        let code = "export const Step = ({ key, depth }, tx) => key === 4 || tx.admin(`mutation ($key: Int!, $depth: Int) {
          updateStep(by: { key: $key }, data: { depth: $depth }) { __typename } }`, { key: key + 1, depth: depth + 1 });";
        commit(steps, steps, code).force(&host.main).await.unwrap();
        assert_eq!(listed(&host.main, "steps", "depth").await, "0 1 2 3");
    });
}

#[test]
fn a_copy_of_json_has_all_digits_of_its_numbers() {
    run(async {
        let notes = "type Note @collection { id: ID! old: JSON new: JSON }";
        let host = Host::open(notes).await;
        mutate(&host.main, "createNote(data: { old: { n: 9007199254740993 } })").await;

        let code = "export const Note = ({ id, old }, tx) => tx.admin(`mutation ($id: ID!, $copy: JSON) {
          updateNote(by: { id: $id }, data: { new: $copy }) { __typename } }`, { id, copy: { ...old } });";
        commit(notes, notes, code).force(&host.main).await.unwrap();
        let response = ask(&host.main, "{ notes { nodes { new } } }").await;
        assert_eq!(response["data"]["notes"]["nodes"][0]["new"].to_string(), r#"{"n":9007199254740993}"#);
    });
}

#[test]
fn a_function_that_changes_a_verified_address_must_say_whether_it_stays_verified() {
    run(async {
        let users = r#"type User @collection @account(login: "email", verified: "verifiedAt")
          @access(to: [READ], where: { id: { eq: "$user.id" } }) {
          id: ID! key: Int! email: Email! @unique verifiedAt: DateTime @access(to: [READ])
        }"#;
        let host = Host::open(users).await;
        let main = &host.main;
        mutate(main, r#"createUser(data: { key: 1, email: "ann@old.example", verifiedAt: "2026-01-01T00:00:00Z" })"#)
            .await;
        let verified = listed(main, "users", "verifiedAt").await;

        let code = "export const User = ({ id, verifiedAt }, tx) => tx.admin(`mutation ($id: ID!, $data: UserUpdate!) {
          updateUser(by: { id: $id }, data: $data) { __typename } }`, { id, data: { email: 'ann@new.example' } });";
        assert_has(&commit(users, users, code).rejection(main).await, "must also set User.verifiedAt");
        assert_eq!(listed(main, "users", "email").await, "ann@old.example");

        commit(users, users, &code.replace("data: { email", "data: { verifiedAt, email")).force(main).await.unwrap();
        assert_eq!(listed(main, "users", "email").await, "ann@new.example");
        assert_eq!(listed(main, "users", "verifiedAt").await, verified);
    });
}

#[test]
fn a_waypoint_that_the_old_records_do_not_fit_is_named_in_the_error() {
    run(async {
        let tags = "type Tag @collection { id: ID! name: String! }";
        let host = Host::open(tags).await;
        mutate(&host.main, r#"createTags(data: [{ name: "a" }, { name: "a" }])"#).await;

        let unique = tags.replace("String!", "String! @unique");
        let reason = commit(&unique, &unique, "export const Tag = () => {};").rejection(&host.main).await;
        assert_has(&reason, "migrations/0001-edit/schema.graphql, which applies before its code runs");
    });
}
