//! Unique constraints are checked at the end of a mutation, so values and one-to-one relations can be swapped in it.

use crate::fixtures::server::{Server, run};
use serde_json::{Value, json};

const LISTS: &str = r#"
type List @collection { id: ID! name: String! @unique items: [Item!]! @relation(inverse: "list") }
type Item @collection @unique(fields: ["list", "place"]) {
  id: ID! text: String! @unique place: Int! list: List! @relation(inverse: "items")
}
"#;

/// A list with the items a, b and c at 1, 2 and 3.
async fn lists() -> Server {
    let server = Server::open(LISTS).await;
    let items = r#"[{ text: "a", place: 1 }, { text: "b", place: 2 }, { text: "c", place: 3 }]"#;
    let create =
        format!("mutation {{ createList(data: {{ name: \"l\", items: {{ create: {items} }} }}) {{ list {{ id }} }} }}");
    server.data(&create, json!({})).await;
    server
}

/// The items in the order of their places.
async fn order(server: &Server) -> String {
    assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
    let found = server.data("{ items(orderBy: { place: ASC }) { nodes { text place } } }", json!({})).await;
    let nodes = found["items"]["nodes"].as_array().unwrap().clone();
    nodes.iter().map(|node| format!("{}{}", node["text"].as_str().unwrap(), node["place"])).collect()
}

#[test]
fn unique_values_can_be_swapped_within_a_mutation() {
    run(async {
        for (write, expected) in [
            (
                r#"x: updateItem(by: { text: "a" }, data: { place: 2 }) { item { place } }
                   y: updateItem(by: { text: "b" }, data: { place: 1 }) { item { place } }"#,
                "b1a2c3",
            ),
            (
                r#"updateList(by: { name: "l" }, data: { items: { update: [
                     { by: { text: "a" }, data: { place: 2 } }, { by: { text: "b" }, data: { place: 1 } }] } }) { list { id } }"#,
                "b1a2c3",
            ),
            (r#"updateItems(where: { place: { gte: 0 } }, increment: { place: 1 }) { affectedCount }"#, "a2b3c4"),
            (r#"updateItems(where: { place: { gte: 0 } }, increment: { place: -1 }) { affectedCount }"#, "a0b1c2"),
            (
                r#"createItems(onConflict: { key: TEXT, action: UPDATE, update: [PLACE] }, data: [
                     { text: "c", place: 1, list: { connect: { name: "l" } } },
                     { text: "a", place: 3, list: { connect: { name: "l" } } }]) { affectedCount }"#,
                "c1b2a3",
            ),
            (
                r#"createItem(data: { text: "d", place: 2, list: { connect: { name: "l" } } }) { item { id } }
                   deleteItem(by: { text: "b" }) { deletedId }"#,
                "a1d2c3",
            ),
            (
                r#"deleteItem(by: { text: "b" }) { deletedId }
                   createItem(data: { text: "b", place: 2, list: { connect: { name: "l" } } }) { item { id } }"#,
                "a1b2c3",
            ),
        ] {
            let server = lists().await;
            server.data(&format!("mutation {{ {write} }}"), json!({})).await;
            assert_eq!(order(&server).await, expected, "{write}");
        }
    });
}

#[test]
fn a_duplicate_key_is_reported_at_its_last_write() {
    run(async {
        let server = lists().await;
        let three = r#"mutation {
          x: updateItem(by: { text: "a" }, data: { place: 2 }) { item { place } }
          y: updateItem(by: { text: "b" }, data: { place: 3 }) { item { place } }
          z: updateItem(by: { text: "c" }, data: { text: "d" }) { item { place } }
        }"#;
        let answer = server.ask(three, json!({})).await;
        let error = &answer["errors"][0];
        assert_eq!(error["extensions"]["code"], "UNIQUE_VIOLATION", "{answer:#}");
        assert_eq!(error["path"], json!(["y"]));
        assert_eq!(error["locations"][0]["line"], 3);
        assert_eq!(error["extensions"]["inputPath"], json!(["data"]));
        assert_eq!(order(&server).await, "a1b2c3", "nothing was written");
    });
}

#[test]
fn a_pending_duplicate_key_resolves_to_its_last_writer() {
    run(async {
        let server = lists().await;
        let data = server
            .data(
                r#"mutation {
                  x: updateItem(by: { text: "a" }, data: { text: "b" }) {
                    query { item(by: { text: "b" }) { place } items(where: { text: { eq: "b" } }) { totalCount } }
                  }
                  y: updateItem(by: { text: "b" }, data: { text: "e" }) { item { place } }
                  z: updateItem(by: { text: "b" }, data: { text: "f" }) { item { place } }
                }"#,
                json!({}),
            )
            .await;
        assert_eq!(data["x"]["query"], json!({ "item": { "place": 1 }, "items": { "totalCount": 2 } }));
        assert_eq!((&data["y"]["item"]["place"], &data["z"]["item"]["place"]), (&json!(1), &json!(2)));
        assert_eq!(order(&server).await, "e1f2c3");
    });
}

/// The assignment of desks, read from both sides.
async fn desks(server: &Server) -> Value {
    assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
    let query = "{ users(orderBy: { name: ASC }) { nodes { name desk { no } } } desks(orderBy: { no: ASC }) { nodes { no user { name } } } }";
    let found = server.data(query, json!({})).await;
    let of = |list: &str, name: &str, other: &str, key: &str| -> Value {
        let nodes = found[list]["nodes"].as_array().unwrap().clone();
        nodes.into_iter().map(|node| json!([node[name], node[other][key]])).collect()
    };
    json!([of("users", "name", "desk", "no"), of("desks", "no", "user", "name")])
}

#[test]
fn connect_moves_from_either_side_whichever_stores_the_reference() {
    run(async {
        let user = r#"type User @collection { id: ID! name: String! @unique desk: Desk @relation(inverse: "user") }"#;
        let desk = r#"type Desk @collection { id: ID! no: Int! @unique user: User @relation(inverse: "desk") }"#;
        let holding = |side: &str| side.replace("@relation(", "@relation(holdsReference: true, ");
        for schema in [format!("{} {desk}", holding(user)), format!("{} {user}", holding(desk))] {
            let server = Server::open(&schema).await;
            let two = r#"mutation { createUsers(data: [{ name: "ann", desk: { create: { no: 1 } } }, { name: "bob", desk: { create: { no: 2 } } }]) { affectedCount } }"#;
            server.data(two, json!({})).await;
            let write = async |text: &str| server.data(&format!("mutation {{ {text} }}"), json!({})).await;
            write(r#"updateDesk(by: { no: 2 }, data: { user: { connect: { name: "ann" } } }) { desk { no } }"#).await;
            assert_eq!(desks(&server).await, json!([[["ann", 2], ["bob", null]], [[1, null], [2, "ann"]]]));
            write(r#"updateUser(by: { name: "bob" }, data: { desk: { connect: { no: 2 } } }) { user { name } }"#).await;
            assert_eq!(desks(&server).await, json!([[["ann", null], ["bob", 2]], [[1, null], [2, "bob"]]]));
            write(r#"createUser(data: { name: "cid", desk: { connect: { no: 2 } } }) { user { name } }"#).await;
            write(r#"createDesk(data: { no: 3, user: { connect: { name: "cid" } } }) { desk { no } }"#).await;
            let expected = json!([[["ann", null], ["bob", null], ["cid", 3]], [[1, null], [2, null], [3, "cid"]]]);
            assert_eq!(desks(&server).await, expected, "{schema}");
        }
    });
}

#[test]
fn required_one_to_one_references_change_places_from_either_side() {
    run(async {
        let schema = r#"
          type User @collection { id: ID! name: String! @unique desk: Desk @relation(inverse: "user") }
          type Desk @collection { id: ID! no: Int! @unique user: User! @relation(inverse: "desk") }"#;
        let server = Server::open(schema).await;
        let two = r#"mutation { createUsers(data: [{ name: "ann", desk: { create: { no: 1 } } }, { name: "bob", desk: { create: { no: 2 } } }]) { affectedCount } }"#;
        server.data(two, json!({})).await;
        let from_desks = r#"mutation {
          x: updateDesk(by: { no: 2 }, data: { user: { connect: { name: "ann" } } }) { desk { no } }
          y: updateDesk(by: { no: 1 }, data: { user: { connect: { name: "bob" } } }) { desk { no } } }"#;
        server.data(from_desks, json!({})).await;
        assert_eq!(desks(&server).await[0], json!([["ann", 2], ["bob", 1]]));
        let from_users = r#"mutation {
          x: updateUser(by: { name: "ann" }, data: { desk: { connect: { no: 1 } } }) { user { name } }
          y: updateUser(by: { name: "bob" }, data: { desk: { connect: { no: 2 } } }) { user { name } } }"#;
        server.data(from_users, json!({})).await;
        assert_eq!(desks(&server).await[0], json!([["ann", 1], ["bob", 2]]));
        let half =
            r#"mutation { updateUser(by: { name: "ann" }, data: { desk: { connect: { no: 2 } } }) { user { name } } }"#;
        let error = server.error(half, json!({})).await;
        assert_eq!(error["extensions"]["code"], "REFERENCE_VIOLATION", "{error:#}");
        assert_eq!(error["extensions"]["inputPath"], json!(["data", "desk"]));
    });
}
