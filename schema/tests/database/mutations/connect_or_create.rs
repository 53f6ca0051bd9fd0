//! `connectOrCreate` on each kind of relation: an upsert and a connect, with the rules and errors of both.

use crate::access::fixture::{App, INVALID};
use crate::fixtures::server::{Server, run};
use serde_json::Value;

const PLANTS: &str = r#"
    type Plant @collection @access(to: [READ, CREATE, UPDATE], role: ["keeper", "guest"]) {
      id: ID!
      name: String! @unique
      bed: Bed @relation(inverse: "plants")
      sign: Sign @relation(inverse: "plant")
      tags: [Tag!]! @relation(inverse: "plants")
    }
    type Bed @collection { id: ID! name: String! @unique size: Int plants: [Plant!]! @relation(inverse: "bed") }
    type Sign @collection { id: ID! name: String! @unique plant: Plant! @relation(inverse: "sign") }
    type Tag @collection
      @access(to: [READ, CREATE, LINK], role: ["keeper", "guest"], where: { name: { ne: "secret" } }, check: { name: { ne: "rude" } })
      @access(to: [UPDATE], role: "keeper", where: { name: { ne: "fixed" } }) {
      id: ID!
      name: String! @unique
      uses: Int
      plants: [Plant!]! @relation(inverse: "tags")
    }"#;

const TAGS: &str =
    "{ tags(orderBy: { name: ASC }) { nodes { name uses plants(orderBy: { name: ASC }) { nodes { name } } } } }";

/// An element for the record with this name. `more` continues it.
fn named(name: &str, more: &str) -> String {
    format!(r#"{{ by: {{ name: "{name}" }}, create: {{ name: "{name}" }} {more} }}"#)
}

fn create(name: &str, relation: &str, elements: &str) -> String {
    format!(r#"createPlant(data: {{ name: "{name}", {relation}: {{ connectOrCreate: {elements} }} }})"#)
}

fn update(name: &str, relation: &str, elements: &str) -> String {
    format!(r#"updatePlant(by: {{ name: "{name}" }}, data: {{ {relation}: {{ connectOrCreate: {elements} }} }})"#)
}

#[test]
fn links_lead_to_found_and_to_created_records() {
    let app = App::open(PLANTS);
    let admin = app.admin();
    let counted = |name| named(name, "update: { uses: 2 }");
    admin.write(&create("fern", "tags", &format!("[{} {} {}]", counted("a"), counted("b"), counted("b"))));
    assert_eq!(admin.values(TAGS), "a null fern b 2 fern");
    admin.write(&create("ivy", "tags", &format!("[{} {}]", counted("a"), counted("c"))));
    assert_eq!(admin.values(TAGS), "a 2 fern ivy b 2 fern c null ivy");
    admin.write(&update("fern", "tags", &format!("[{} {}], set: []", named("b", ""), named("c", ""))));
    assert_eq!(admin.values(TAGS), "a 2 ivy b 2 fern c null fern ivy");
}

#[test]
fn references_lead_to_found_and_to_created_records_from_both_sides() {
    let app = App::open(PLANTS);
    let admin = app.admin();
    let shown =
        || admin.values("{ plants(orderBy: { name: ASC }) { nodes { name bed { name size } sign { name } } } }");
    let bed = |name| format!("bed: {{ connectOrCreate: {} }}", named(name, "update: { size: 5 }"));
    admin.write(&format!(r#"createPlants(data: [{{ name: "fern", {} }}, {{ name: "ivy", {} }}])"#, bed("n"), bed("n")));
    assert_eq!(shown(), "fern n 5 null ivy n 5 null");
    admin.write(&format!(r#"updatePlants(where: {{ name: {{ ne: "" }} }}, data: {{ {} }})"#, bed("s")));
    admin.write(&update("fern", "sign", &named("x", "")));
    assert_eq!(shown(), "fern s 5 x ivy s 5 null");
    admin.write(&update("ivy", "sign", &named("x", "")));
    let plants = format!("plants: {{ connectOrCreate: [{} {}] }}", named("ivy", ""), named("moss", ""));
    admin.write(&format!(r#"createBed(data: {{ name: "w", {plants} }})"#));
    assert_eq!(shown(), "fern s 5 null ivy w null x moss w null null");
    let conflict = "onConflict: { key: NAME, action: UPDATE }";
    admin.write(&format!(r#"createPlants(data: [{{ name: "fern", {} }}], {conflict})"#, bed("e")));
    assert_eq!(shown(), "fern e null null ivy w null x moss w null null");
}

#[test]
fn an_id_as_the_key_is_that_of_the_created_record() {
    let app = App::open(PLANTS);
    let admin = app.admin();
    let id = admin.values(r#"mutation { createBed(data: { name: "n" }) { bed { id } } }"#);
    admin.write(r#"deleteBed(by: { name: "n" })"#);
    admin.write(&create("fern", "bed", &format!(r#"{{ by: {{ id: "{id}" }}, create: {{ name: "s" }} }}"#)));
    assert_eq!(admin.values("{ plants { nodes { bed { id name } } } }"), format!("{id} s"));
}

#[test]
fn another_key_and_a_nested_delete_are_refused() {
    let app = App::open(PLANTS);
    let other = r#"{ by: { name: "a" }, create: { name: "b" } }"#;
    for relation in ["bed", "sign", "tags"] {
        let errors = app.admin().refused("BAD_USER_INPUT", &create("fern", relation, other));
        assert!(errors.contains("give both the same key") && errors.contains("connectOrCreate"), "{errors}");
    }
    app.admin().write(r#"createBed(data: { name: "n" })"#);
    let deleting = named("n", r#"update: { plants: { deleteMany: { name: { ne: "" } } } }"#);
    assert!(app.admin().refused("BAD_USER_INPUT", &create("fern", "bed", &deleting)).contains("cannot delete"));
    assert_eq!(app.admin().values("{ plants { totalCount } beds { totalCount } tags { totalCount } }"), "0 1 0");
}

#[test]
fn the_rules_of_upserts_and_of_links_apply() {
    let app = App::open(PLANTS);
    app.admin().write(r#"createTags(data: [{ name: "secret" }, { name: "fixed" }, { name: "open" }])"#);
    let (keeper, guest) = (app.key(&["keeper"]), app.key(&["guest"]));
    let tagged = |name, more| create("fern", "tags", &named(name, more));
    keeper.refused("UNIQUE_VIOLATION", &tagged("secret", ""));
    keeper.refused("FORBIDDEN", &tagged("rude", ""));
    keeper.refused("FORBIDDEN", &tagged("fixed", "update: { uses: 1 }"));
    guest.refused(INVALID, &tagged("open", "update: { uses: 1 }"));
    guest.write(&tagged("fixed", ""));
    keeper.write(&update("fern", "tags", &named("open", "update: { uses: 1 }")));
    assert_eq!(app.admin().values(TAGS), "fixed null fern open 1 fern secret null");
}

#[test]
fn writers_that_race_create_one_record() {
    run(async {
        let server = Server::open(PLANTS).await;
        let [a, b, c] = ["a", "b", "c"]
            .map(|name| format!("mutation {{ {} {{ __typename }} }}", create(name, "bed", &named("n", ""))));
        tokio::join!(server.data(&a, Value::Null), server.data(&b, Value::Null), server.data(&c, Value::Null));
        let beds = server.data("{ beds { nodes { plants { totalCount } } } }", Value::Null).await;
        assert_eq!(beds["beds"]["nodes"], serde_json::json!([{ "plants": { "totalCount": 3 } }]));
    });
}

#[test]
fn a_declared_type_keeps_its_name() {
    let taken = "enum TagConnectOrCreateWithoutPlants { A } extend type Bed { kind: TagConnectOrCreateWithoutPlants }";
    let app = App::open(&format!("{PLANTS} {taken}"));
    let field = create("fern", "tags", "$tags");
    let default = named("a", "");
    app.admin().values(&format!(
        "mutation ($tags: [TagConnectOrCreateWithoutPlants_!] = {default}) {{ {field} {{ __typename }} }}"
    ));
    assert_eq!(app.admin().values(TAGS), "a null fern");
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "mutations::connect_or_create::";
        connect_or_create_links_hidden_record: "the_rules_of_upserts_and_of_links_apply",
    }
}
