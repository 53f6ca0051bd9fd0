//! `@rename` and `@convert` keep the data of their source, or are refused.

use crate::auth::fixture::{Host, ask, mutate};
use crate::fixtures::node::run;
use serde_json::json;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::sdl;

const USER: &str = "type User @collection { id: ID! name: String! @unique }";

#[test]
fn a_rename_over_a_removed_name_keeps_the_renamed_data() {
    run(async {
        let host = Host::open(&format!(
            "{USER} enum Size {{ S SMALL }} type Box {{ n: Int m: Int }}
             type Item @collection {{
               id: ID! price: Int priceNew: Int count: Int countNew: Int author: String authorRef: User box: Box size: Size
             }}
             type Tag @collection {{ id: ID! n: Int }} type Label @collection {{ id: ID! n: Int }}"
        ))
        .await;
        let item = r#"price: 1, priceNew: 150, count: 2, countNew: 3, author: "bo", box: { n: 4, m: 5 }, size: SMALL,
            authorRef: { create: { name: "ann" } }"#;
        let item = format!("createItem(data: {{ {item} }})");
        for field in [item.as_str(), "createTag(data: { n: 6 })", "createLabel(data: { n: 7 })"] {
            mutate(&host.main, field).await;
        }
        let next = format!(
            r#"{USER} enum Size {{ S @rename(from: "SMALL") }} type Box {{ n: Int @rename(from: "m") }}
             type Item @collection {{
               id: ID! price: Int @rename(from: "priceNew") count: String @rename(from: "countNew")
               author: User @rename(from: "authorRef") box: Box size: Size
             }}
             type Tag @collection @rename(from: "Label") {{ id: ID! n: Int }}"#
        );
        let Err(Error::Breaking(plan)) = host.main.apply_schema(&next, ApplyOptions::default()).await else {
            panic!("it deletes values");
        };
        let text = Vec::from_iter(plan.iter().map(ToString::to_string)).join("\n");
        for line in [
            "Item.price: Deletes price, set in the only record.",
            "Item.price: Renames priceNew to price.",
            "Item.count: Deletes count, set in the only record.",
            "Item.author: Deletes author, set in the only record.",
            "Box.n: Deletes the field and its values.",
            "Tag: Deletes Tag and its 1 record.",
        ] {
            assert!(text.contains(line), "{line} in\n{text}");
        }
        let accept = plan.into_iter().map(|change| change.coordinate).collect();
        host.main.apply_schema(&next, ApplyOptions { accept, ..ApplyOptions::default() }).await.unwrap();
        // The directives are still there, and have nothing left to do.
        host.main.apply_schema(&format!("{next} # again"), ApplyOptions::default()).await.unwrap();
        let query = "{ items { nodes { price count author { name } box { n } size } } tags { nodes { n } } }";
        let item = json!({ "price": 150, "count": "3", "author": { "name": "ann" }, "box": { "n": 5 }, "size": "S" });
        let expected = json!({ "items": { "nodes": [item] }, "tags": { "nodes": [{ "n": 7 }] } });
        assert_eq!(ask(&host.main, query).await["data"], expected);
        assert_eq!(host.main.verify().await.unwrap().problems, [""; 0]);
    });
}

#[test]
fn a_directive_that_would_leave_its_source_behind_is_refused() {
    let item = |fields: &str| format!("{USER} type Item @collection {{ id: ID! {fields} }}");
    let rule = |before: &str, after: &str| {
        let previous = sdl::declare(before, None).unwrap();
        sdl::declare(after, None).expect("a first schema has no sources");
        sdl::declare(after, Some(&previous)).err().map(|errors| errors[0].rule)
    };
    for (before, after, expected) in [
        ("a: String", r#"b: User @rename(from: "a")"#, Some("rename")),
        ("a: User", r#"b: Item @rename(from: "a")"#, Some("rename")),
        ("a: [User!]!", r#"b: String @rename(from: "a")"#, Some("rename")),
        ("a: Int n: Int", r#"n: Int b: Int @computed(expr: "n") @rename(from: "a")"#, Some("rename")),
        ("a: [User!]! b: User", r#"b: User @rename(from: "a")"#, Some("rename")),
        ("a: [User!]!", r#"b: User @rename(from: "a")"#, None),
        ("a: User", r#"b: String @rename(from: "a")"#, None),
        ("a: Int", r#"a: Int b: Int @rename(from: "earlier")"#, None),
        ("a: String", r#"a: String b: User @convert(from: "a")"#, Some("convert")),
        ("a: String b: User", r#"b: User @convert(from: "a")"#, Some("convert")),
        ("a: String", r#"b: User @convert(from: ["a", "typo"])"#, Some("convert")),
        ("a: String", r#"b: User @convert(from: "a")"#, None),
        (r#"a: String b: User @convert(from: "a")"#, r#"b: User @convert(from: "a")"#, None),
    ] {
        assert_eq!(rule(&item(before), &item(after)), expected, "{before} to {after}");
    }
    let embedded = format!("{} type Box {{ n: Int }}", item("box: Box"));
    assert_eq!(
        rule(&embedded, &format!(r#"{USER} type Crate @collection @rename(from: "Box") {{ id: ID! n: Int }}"#)),
        Some("rename")
    );
}

async fn plan(host: &Host, sdl: &str) -> Vec<String> {
    let changes = host.main.diff_schema(sdl, None).await.unwrap();
    changes.iter().map(|change| format!("{:?} {change}", change.safety)).collect()
}

#[test]
fn a_renamed_field_stays_readable_under_its_old_name() {
    run(async {
        let host = Host::open(&format!("{USER} type Item @collection {{ id: ID! length: Int! author: User }}")).await;
        mutate(&host.main, r#"createItem(data: { length: 30, author: { create: { name: "ann" } } })"#).await;
        let next = format!(
            r#"{USER} type Item @collection {{
              id: ID! duration: Int! @rename(from: "length") length: Int! @computed(expr: "duration")
              owner: User @rename(from: "author") author: User @computed(expr: "owner")
            }}"#
        );

        let changes = host.main.diff_schema(&next, None).await.unwrap();
        assert!(changes.iter().all(|change| !change.may_lose_data), "{changes:#?}");
        let renamed = "Breaking Item.duration: Renames length to duration. Its values stay; operations that write it \
                       have to change.";
        assert_eq!(plan(&host, &next).await[0], renamed);
        let accept = vec!["Item.duration".to_owned(), "Item.owner".to_owned()];
        host.main.apply_schema(&next, ApplyOptions { accept, ..ApplyOptions::default() }).await.unwrap();
        mutate(&host.main, "createItem(data: { duration: 45 })").await;

        let again = format!("{next} # again");
        assert_eq!(plan(&host, &again).await, ["Safe schema: The text changes, its meaning does not."]);
        host.main.apply_schema(&again, ApplyOptions::default()).await.unwrap();
        let query = "{ items(where: { length: { eq: 30 } }) { nodes { duration length author { name } } } }";
        let item = json!({ "duration": 30, "length": 30, "author": { "name": "ann" } });
        assert_eq!(ask(&host.main, query).await["data"]["items"]["nodes"], json!([item]));
        assert_eq!(host.main.verify().await.unwrap().problems, [""; 0]);
    });
}

#[test]
fn a_plan_keeps_the_search_of_a_converted_field_and_names_an_impossible_conversion() {
    run(async {
        let item =
            |fields| format!("type Guest {{ name: String @search }} type Item @collection {{ id: ID! {fields} }}");
        let host = Host::open(&item("guest: Guest note: String")).await;
        mutate(&host.main, r#"createItem(data: { guest: { name: "ann" }, note: "late" })"#).await;

        let listed = plan(&host, &item(r#"guests: [Guest!] @rename(from: "guest") note: String"#)).await;
        let breaking = Vec::from_iter(listed.iter().filter(|line| line.starts_with("Breaking")));
        assert!(breaking.len() == 1 && breaking[0].starts_with("Breaking Item.guests:"), "{listed:#?}");

        let impossible = plan(&host, &item("guest: Guest note: [Guest!]")).await;
        let expected = "No conversion exists for the values of the only record; the change fails.";
        assert!(impossible[0].contains(expected), "{impossible:#?}");
    });
}
