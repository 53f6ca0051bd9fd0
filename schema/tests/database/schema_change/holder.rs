//! The side of a one-to-one relation that holds the reference, and so who is deleted.

use crate::auth::fixture::{Host, apply, ask, mutate};
use insta::assert_snapshot;
use vivarium_schema::convert::convert;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::{Database, sdl};

const HOLDS: &str = "holdsReference: true";

/// Each side with more arguments of its `@relation`.
fn schema(of_user: &str, of_avatar: &str) -> String {
    format!(
        r#"type User @collection {{ id: ID! name: String! @unique avatar: Avatar @relation(inverse: "user" {of_user}) }}
           type Avatar @collection {{
             id: ID! name: String! @unique user: User @relation(inverse: "avatar" onDelete: CASCADE {of_avatar}) }}"#
    )
}

async fn plan(database: &Database, sdl: &str) -> String {
    let changes = database.diff_schema(sdl, None).await.unwrap();
    changes.iter().map(|change| format!("{:?} {change}\n", change.safety)).collect()
}

async fn create_users(database: &Database) {
    for name in ["ann", "bob"] {
        let data = format!(r#"name: "{name}", avatar: {{ create: {{ name: "{name}" }} }}"#);
        mutate(database, &format!("createUser(data: {{ {data} }})")).await;
    }
}

/// The users and the avatars that are left without Ann's avatar and without Bob.
async fn left_after_deletes(database: &Database) -> [u64; 2] {
    mutate(database, r#"deleteAvatar(by: { name: "ann" })"#).await;
    mutate(database, r#"deleteUser(by: { name: "bob" })"#).await;
    let answer = ask(database, "{ users { totalCount } avatars { totalCount } }").await;
    ["users", "avatars"].map(|list| answer["data"][list]["totalCount"].as_u64().unwrap())
}

#[tokio::test]
async fn the_text_decides_who_is_deleted_whatever_came_before() {
    let required = schema("", "").replace("user: User", "user: User!");
    for before in [required, schema(HOLDS, "")] {
        for (named, left) in
            [(schema("", HOLDS), [1, 0]), (schema("holdsReference: false", ""), [1, 0]), (schema(HOLDS, ""), [0, 1])]
        {
            let host = Host::open(&before).await;
            create_users(&host.main).await;
            apply(&host.main, &named).await;
            assert_eq!(left_after_deletes(&host.main).await, left, "{before}\n{named}");
        }
    }
}

#[tokio::test]
async fn a_plan_says_who_is_deleted_when_the_reference_moves() {
    let host = Host::open(&schema(HOLDS, "")).await;
    let moved = plan(&host.main, &schema("", HOLDS)).await;
    let said = "Avatar.user: Deleting a record of User also deletes the Avatar whose user refers to it.";
    assert!(moved.contains(said), "{moved}");

    let applied = host.main.apply_schema(&schema("", HOLDS), ApplyOptions::default()).await;
    let Err(Error::Breaking(changes)) = applied else { panic!("{applied:?}") };
    assert_eq!(
        Vec::from_iter(changes.iter().map(ToString::to_string)),
        ["Avatar.user: This side holds the reference from now on, which reverses the cascade: deleting the User also \
          deletes the Avatar that refers to it."]
    );
}

#[tokio::test]
async fn the_error_names_the_stored_side_whatever_the_order_of_the_text() {
    let host = Host::open(&schema("", HOLDS)).await;
    let Err(Error::Schema(errors)) = host.main.diff_schema(&schema("", ""), None).await else { panic!("accepted") };
    assert!(errors.len() == 1 && errors[0].message.ends_with("In this database, Avatar.user holds it."), "{errors:?}");
}

#[test]
fn a_side_that_cannot_hold_the_reference_is_refused() {
    let refusal = |sdl: String| {
        let errors = sdl::declare(&sdl, None).unwrap_err();
        Vec::from_iter(errors.into_iter().map(|error| error.message)).join(" ")
    };
    let refusals = [
        schema(HOLDS, HOLDS),
        schema(HOLDS, "").replace("user: User", "user: User!"),
        schema(HOLDS, "").replace("avatar: Avatar", "avatar: [Avatar!]!"),
        schema("holdsReference: false", "holdsReference: false"),
    ];
    assert_snapshot!(refusals.map(refusal).join("\n"), @r"
    Avatar.user cannot hold the reference, because User.avatar says the same: remove holdsReference here.
    User.avatar cannot hold the reference, because Avatar.user is required: remove holdsReference here.
    User.avatar is a list, which holds no reference: remove holdsReference here.
    User.avatar must hold the reference, because no other field can: remove holdsReference here.
    ");
}

#[test]
fn the_converter_names_the_side_that_has_the_foreign_key_in_prisma() {
    let user = "model User {\n id Int @id\n avatar Avatar?\n}\n";
    let relation = "user User? @relation(fields: [key], references: [id], onDelete: Cascade)";
    // A foreign key that is also the id is required, which makes its side the holder.
    for (key, field, expected) in [
        (
            "userId",
            "userId Int? @unique",
            r#"user: User @relation(inverse: "avatar", holdsReference: true, onDelete: CASCADE)"#,
        ),
        ("id", "", r#"user: User! @relation(inverse: "avatar", onDelete: CASCADE)"#),
    ] {
        let avatar = format!("model Avatar {{\n id Int @id\n {field}\n {}\n}}\n", relation.replace("key", key));
        let converted = convert(&format!("{user}{avatar}"), None).unwrap();
        assert!(converted.errors.is_empty() && converted.sdl.contains(expected), "{}", converted.sdl);
    }
}

#[test]
fn the_converter_keeps_relations_apart_that_the_source_does_not_pair() {
    let dgraph = "type Author { id: ID! name: String @search books: [Book] } type Book { id: ID! author: Author }";
    let converted = convert(dgraph, None).unwrap();
    let expected = "books: [Book!]! @relation(inverse: null)";
    assert!(converted.errors.is_empty() && converted.sdl.contains(expected), "{}", converted.sdl);
}
