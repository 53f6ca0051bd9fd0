//! What a plan says of the data that a change deletes or alters, and what `vivarium dev` therefore refuses.

use crate::auth::fixture::{Host, apply, ask, mutate};
use vivarium_schema::Database;
use vivarium_schema::database::{ApplyOptions, Change, Error};

/// The changes for which `vivarium dev` refuses the schema. If there are none, the schema is applied.
async fn losses(database: &Database, sdl: &str) -> Vec<String> {
    match database.apply_schema(sdl, ApplyOptions { accepts_lossless: true, ..ApplyOptions::default() }).await {
        Ok(_) => Vec::new(),
        Err(Error::Breaking(changes)) => changes.iter().map(ToString::to_string).collect(),
        Err(error) => panic!("{sdl}: {error:?}"),
    }
}

#[tokio::test]
async fn links_that_give_way_to_a_computed_field_are_counted() {
    let sdl = |tags: &str| {
        format!(
            "type Tag @collection {{ id: ID! n: Int }} type Post @collection {{ id: ID! title: String tags: {tags} }}"
        )
    };
    let host = Host::open(&sdl("[Tag!]!")).await;
    mutate(&host.main, "createPost(data: { tags: { create: [{ n: 1 }] } })").await;
    assert_eq!(
        losses(&host.main, &sdl(r#"String @computed(expr: "title")"#)).await,
        ["Post.tags: Changes the type from [Tag!]! to String. Computes the field from now on; clients can no longer \
          write it. Related records are disconnected. Deletes 1 link."]
    );
}

#[tokio::test]
async fn records_may_expire_by_a_time_that_was_computed_from_others() {
    let team = "type Team @collection { id: ID! until: DateTime }";
    let seat = r#"type Seat @collection { id: ID! team: Team until: DateTime @computed(expr: "team.until") }"#;
    let expiring = r#"type Seat @collection @ttl(field: "until") { id: ID! team: Team until: DateTime }"#;
    let host = Host::open(&format!("{team} {seat}")).await;
    mutate(&host.main, r#"createSeat(data: { team: { create: { until: "2020-01-01T00:00:00Z" } } })"#).await;
    let refused = losses(&host.main, &format!("{team} {expiring}")).await;
    assert!(refused.concat().contains("Records past that time are deleted immediately."), "{refused:?}");
}

#[tokio::test]
async fn records_expire_by_a_converted_time_only_if_it_has_passed() {
    let expiring = r#"type Seat @collection @ttl(field: "until") { id: ID! until: DateTime }"#;
    for (until, is_refused) in [("2020-01-01T00:00:00Z", true), ("2200-01-01T00:00:00Z", false)] {
        let host = Host::open("type Seat @collection { id: ID! until: String }").await;
        mutate(&host.main, &format!(r#"createSeat(data: {{ until: "{until}" }})"#)).await;
        let refused = losses(&host.main, expiring).await;
        assert_eq!(!refused.is_empty(), is_refused, "{refused:?}");
    }
}

#[tokio::test]
async fn values_that_become_a_reference_and_back_are_no_loss() {
    let sdl = |field: &str| {
        format!(
            r#"type Team @collection @table(key: "code") {{ id: ID! code: String! @unique }}
               type Seat @collection {{ id: ID! {field} }}"#
        )
    };
    let host = Host::open(&sdl("code: String")).await;
    mutate(&host.main, r#"createTeam(data: { code: "red" })"#).await;
    mutate(&host.main, r#"createSeat(data: { code: "red" })"#).await;
    for field in [r#"team: Team @convert(from: "code")"#, r#"team: String @convert(from: "team")"#] {
        assert_eq!(losses(&host.main, &sdl(field)).await, [""; 0], "{field}");
    }
    assert_eq!(
        ask(&host.main, "{ seats(first: 1) { nodes { team } } }").await["data"]["seats"]["nodes"][0]["team"],
        "red"
    );
}

#[tokio::test]
async fn a_conversion_is_a_loss_only_if_it_alters_a_stored_value() {
    const TYPES: &str = r#"type Shot { size: Vector at: DateTime @column(type: "timestamp(0)") }"#;
    let cases = [
        ("JSON", "{ size: [16777217] }", "Shot", true),
        ("JSON", r#"{ at: "2026-01-01T10:00:00.7Z" }"#, "Shot", true),
        ("JSON", r#"{ size: [0.1, 2], at: "2026-01-01T10:00:00Z" }"#, "Shot", false),
        ("JSON", r#"{ type: "Point", coordinates: [7.1, 50.7] }"#, "GeoPoint", false),
        ("String", r#""1.10""#, "Float", true),
        ("String", r#""1.10""#, "Decimal", false),
        ("String", r#""7""#, "Float", false),
        ("String", r#""[0.5, 1]""#, "Vector", false),
        ("String", r#""2026-01-01T10:00:00+02:00""#, "DateTime", true),
        ("String", r#""2026-01-01T10:00:00.000Z""#, "DateTime", false),
        ("Date", r#""2026-01-01""#, "DateTime", false),
        ("Int", "1", "Boolean", false),
        ("Decimal", r#""1.50""#, "Float", false),
        ("[Float!]", "[0.123456789012]", "Vector", true),
        ("[Int!]", "[]", "Int! @default(value: 5)", true),
        ("[Int!]", "[]", "Int", false),
    ];
    let host = Host::open("type Other @collection { id: ID! n: Int }").await;
    for (number, (old, value, new, is_altered)) in cases.into_iter().enumerate() {
        let sdl = |kind: &str| {
            format!(
                "type C{number} @collection {{ id: ID! v: {kind} parts: [Part{number}!] shot: Shot }}
                 type Part{number} {{ v: {kind} }} {TYPES}"
            )
        };
        apply(&host.main, &sdl(old)).await;
        mutate(&host.main, &format!("createC{number}(data: {{ v: {value}, parts: [{{ v: {value} }}] }})")).await;
        let refused = losses(&host.main, &sdl(new)).await;
        for owner in ["C", "Part"] {
            let is_named = ["Alters", "Rounds"]
                .iter()
                .any(|verb| refused.iter().any(|change| change.starts_with(&format!("{owner}{number}.v: {verb}"))));
            assert_eq!(is_named, is_altered, "{value} to {new}: {refused:?}");
        }
        assert_eq!(refused.is_empty(), !is_altered, "{value} to {new}: {refused:?}");
    }
}

#[tokio::test]
async fn a_sequence_that_the_file_lacks_is_a_loss() {
    let file = r#"type Order @collection { id: ID! total: Int } extend schema @sqlSchema(name: "old")"#;
    let numbers = r#"extend schema @sequence(name: "numbers")"#;
    let host =
        Host::open(&format!(r#"{file} {numbers} extend schema @sequence(name: "numbers", schema: "old")"#)).await;
    for (sdl, names) in
        [(file.to_owned(), &["numbers", "old.numbers"][..]), (format!("{file} {numbers}"), &["old.numbers"])]
    {
        let refused = losses(&host.main, &sdl).await;
        let deleted = refused.iter().filter_map(|change| Some(change.split_once(": Deletes the sequence.")?.0));
        assert_eq!(Vec::from_iter(deleted), names);
    }
}

#[tokio::test]
async fn only_a_change_that_can_lose_nothing_says_so_and_a_forced_one_counts_its_losses() {
    let before = r#"type Team @collection { id: ID! name: String }
        type Seat @collection { id: ID! team: Team text: String code: String! note: String
          label: String @computed(expr: "team.name") }"#;
    let after = r#"type Team @collection { id: ID! name: String }
        type Seat @collection { id: ID! team: Team text: Int code: Int! remark: String @rename(from: "note")
          label: Int }"#;
    let host = Host::open(before).await;
    for text in ["a", "b", "7"] {
        let team = r#"team: { create: { name: "red" } }"#;
        mutate(&host.main, &format!(r#"createSeat(data: {{ text: "{text}", code: "1", {team} }})"#)).await;
    }
    let losses = |changes: Vec<Change>| {
        let line = |it: &Change| {
            format!("{} {} {} {:?}", it.coordinate, it.may_lose_data, it.force_can_discard, it.lost_values)
        };
        Vec::from_iter(changes.iter().map(line)).join(", ")
    };

    let plan = losses(host.main.diff_schema(after, None).await.unwrap());
    assert_eq!(
        plan,
        "Seat.text true true None, Seat.code true false None, Seat.remark false false None, Seat.label true true None"
    );
    for dry_run in [true, false] {
        let options = ApplyOptions { force: true, dry_run, ..ApplyOptions::default() };
        assert_eq!(
            losses(host.main.apply_schema(after, options).await.unwrap().changes),
            "Seat.text true true Some(2), Seat.code true false None, Seat.remark false false None, Seat.label true true \
             Some(3)"
        );
    }
}

#[tokio::test]
async fn both_sides_of_a_removed_relation_may_lose_data() {
    let sdl = |post: &str, tag: &str| {
        format!("type Post @collection {{ id: ID! n: Int {post} }} type Tag @collection {{ id: ID! n: Int {tag} }}")
    };
    let posts = r#"posts: [Post!]! @relation(inverse: "tags")"#;
    for (tags, alone) in [("[Tag!]!", "tags: [Tag!]!"), ("Tag", "tags: Tag")] {
        let host = Host::open(&sdl(&format!(r#"tags: {tags} @relation(inverse: "posts")"#), posts)).await;
        for (next, expected) in [(sdl("", ""), &[true, true][..]), (sdl(alone, ""), &[false][..])] {
            let plan = host.main.diff_schema(&next, None).await.unwrap();
            assert_eq!(Vec::from_iter(plan.iter().map(|change| change.may_lose_data)), expected, "{plan:?}");
        }
    }
}
