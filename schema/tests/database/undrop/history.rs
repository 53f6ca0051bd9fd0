//! `undrop`: what is listed, what comes back, and what is refused.

use super::*;
use crate::schema_change::stored::{LOOSE, exempt};
use vivarium_schema::database::{ApplyOptions, Quotas};
use vivarium_schema::reinstate::Restores;
use vivarium_schema::sdl::Exemption;
use vivarium_storage::Space;

const ITEMS: &str = r#"
type Item @collection {
  id: ID!
  name: String! @unique
  code: String! @unique
  size: Size! @default(value: SMALL)
  no: Int @autoIncrement
  lines: [Line!]
}
type Line {
  text: String
  price: Int
}
enum Size { SMALL LARGE }
"#;

#[tokio::test]
async fn a_collection_returns_with_its_ids_links_and_references() {
    let (Host { main: db, .. }, admin) = (&Host::open(BLOG).await, &Session::admin());
    fill_blog(db).await;
    const TAGS: &str = "{ tags { nodes { id name no _meta { createdAt } } } }";
    let (tags, lost_post, red) = (read(db, TAGS).await, id(db, "post", "b1").await, id(db, "tag", "red").await);
    let token = update(db, "Post", "a1", r#"text: "old""#).await;
    apply(db, &without(BLOG, &["Tag"])).await;
    delete(db, "User", "bob").await;
    update(db, "Post", "a1", r#"text: "edited""#).await;

    let listed = Restores::of(db).dropped(admin).await.unwrap();
    assert_eq!((listed.len(), &*listed[0].name, listed[0].schema_version), (1, "Tag", 2));
    assert_eq!(listed[0].fields, ["Post.tags", "Post.main"]);
    assert_eq!(listed[0].until_micros - listed[0].dropped.0, 15 * 60 * 1_000_000);

    let report = undrop(db, &["Tag"]).await;
    assert_eq!(read(db, TAGS).await, tags);
    assert_eq!(read(db, POSTS).await, "a1 edited red green red a2 null green");
    assert_eq!((counts(&report), &report.notes), ([3, 2, 2], &Vec::new()));
    assert_eq!(losses(&report), ["1 Post.main: the Post is gone", "1 Post.tags: the Post is gone"]);
    assert_eq!([&*report.losses[0].ids, &*report.losses[1].ids], [[lost_post.clone()], [format!("{lost_post} {red}")]]);
    assert_eq!(db.schema().await.unwrap().0, BLOG, "the schema matches the user's file again");
    assert_eq!(dropped(db).await, [""; 0]);

    // A repeated call only reports.
    update(db, "Post", "a2", "main: null").await;
    assert_eq!(undrop(db, &["Tag"]).await, report);
    assert_eq!(read(db, POSTS).await, "a1 edited red green red a2 null null");
    create(db, "Tag", "new", "").await;
    assert!(read(db, r#"{ tag(by: { name: "new" }) { no } }"#).await.parse::<u32>().unwrap() > 3);

    let stream = Request { resume_after: Some(token.into()), ..subscription("tagChanges { kind }") };
    let end = json(&db.subscribe(stream, admin).await.err().expect("a token from before the drop is refused"));
    assert_error(&end, "INVALID_CURSOR", "it was dropped");
}

#[tokio::test]
async fn fields_return_into_the_records_that_had_them() {
    let Host { main: db, .. } = &Host::open(ITEMS).await;
    let lines = r#"lines: [{ text: "x", price: 1 }, { text: "y", price: 2 }]"#;
    for name in ["a", "b", "last"] {
        create(db, "Item", name, &format!(r#"code: "{name}" size: LARGE {lines}"#)).await;
    }
    apply(db, &without(ITEMS, &["code", "Size", "no:", "price"])).await;
    delete(db, "Item", "last").await;
    create(db, "Item", "new", "").await;
    update(db, "Item", "b", r#"lines: [{ text: "y" }]"#).await;
    assert_eq!(dropped(db).await, ["Item.code", "Item.size", "Item.no", "Line.price"]);

    let report = undrop(db, &["Item.code", "Item.size", "Item.no", "Line.price"]).await;
    let items = "{ items(orderBy: { name: ASC }) { nodes { name code size no lines { price } } } }";
    assert_eq!(read(db, items).await, "a a LARGE 1 1 2 b b LARGE 2 null new null SMALL null null");
    assert!(losses(&report).contains(&"1 Item.lines: the embedded values around it have changed".to_owned()));
    assert_eq!(report.notes.len(), 1);
    assert!(report.notes[0].starts_with("Item.code was required, and is optional now"), "{report:?}");
    let schema = db.schema().await.unwrap().0;
    assert!(schema.contains("@unique\n  code: String @unique\n  size: Size! @default(value: SMALL)\n"), "{schema}");
    create(db, "Item", "next", "").await;
    assert!(read(db, r#"{ item(by: { name: "next" }) { no } }"#).await.parse::<u32>().unwrap() > 3);
    assert_eq!(dropped(db).await, [""; 0]);
}

#[tokio::test]
async fn a_field_that_was_declared_again_gets_the_values_that_are_free() {
    let schema = ITEMS.replace("code: String!", "code: String");
    let Host { main: db, .. } = &Host::open(&schema).await;
    for name in ["a", "b", "c"] {
        create(db, "Item", name, &format!(r#"code: "{name}""#)).await;
    }
    apply(db, &without(&schema, &["code"])).await;
    apply(db, &schema).await;
    update(db, "Item", "c", r#"code: "b""#).await;
    let report = undrop(db, &["Item.code"]).await;
    assert_eq!(read(db, "{ items(orderBy: { name: ASC }) { nodes { code } } }").await, "a null b");
    assert_eq!(
        (counts(&report), losses(&report)),
        ([0, 1, 0], vec!["1 Item.code: another record has its code".into()])
    );
    assert_eq!(db.schema().await.unwrap().1, 3);
}

#[tokio::test]
async fn one_side_of_a_relation_returns_without_the_links_that_were_removed_since() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    fill_blog(db).await;
    let one_sided = without(BLOG, &["extend type Tag"]);
    apply(db, &one_sided.replace(r#"[Tag!]! @relation(inverse: "posts")"#, "[Tag!]!")).await;
    update(db, "Post", "a1", r#"tags: { disconnect: [{ name: "red" }] }"#).await;
    assert_eq!(counts(&undrop(db, &["Tag.posts"]).await), [0, 0, 0]);
    assert_eq!(read(db, r#"{ tag(by: { name: "red" }) { posts { nodes { name } } } }"#).await, "b1");
}

#[tokio::test]
async fn a_refusal_changes_nothing_and_a_taken_name_can_be_freed() {
    let (host, admin) = (Host::open(BLOG).await, &Session::admin());
    let db = &host.main;
    fill_blog(db).await;
    let untagged = without(BLOG, &["Tag"]);
    apply(db, &untagged).await;
    apply(db, BLOG).await;
    let before = host.cells(Space::Meta, &[]);
    refused(
        Restores::of(db).undrop(admin, &choice(&["Tag"]), None).await,
        Code::BadUserInput,
        "Tag was declared again",
    );
    refused(Restores::of(db).undrop(admin, &choice(&["Post"]), None).await, Code::NotFound, "not among the dropped");
    refused(Restores::of(db).undrop(admin, &choice(&[]), None).await, Code::BadUserInput, "Name a collection");
    refused(Restores::of(db).undrop(&role("editor"), &choice(&["Tag"]), None).await, Code::Forbidden, "admin");
    assert_eq!(host.cells(Space::Meta, &[]), before);

    apply(db, &untagged.replace("type Post", r#"type Article @rename(from: "Post")"#).replace("[Post!]", "[Article!]"))
        .await;
    refused(Restores::of(db).undrop(admin, &choice(&["Tag"]), None).await, Code::BadUserInput, "schema versions 4, 2");
    assert_eq!(counts(&Restores::of(db).undrop(admin, &choice(&["Tag"]), Some(2)).await.unwrap()), [3, 3, 3]);
    assert_eq!(
        read(db, &POSTS.replace("posts", "articles")).await,
        "a1 null red green red a2 null green b1 null red red"
    );
    assert_consistent(db).await;
}

#[tokio::test]
async fn only_what_is_retained_returns_and_a_quota_pauses_it() {
    let schema = BLOG.replace("type Tag @collection", r#"type Tag @collection @history(retain: "P1D")"#);
    let (host, admin) = (Host::open(&schema).await, &Session::admin());
    let db = &host.main;
    fill_blog(db).await;
    apply(db, &without(&schema, &["Tag", "text"])).await;
    assert_eq!(dropped(db).await, ["Tag", "Post.text"]);
    age_history(db).await;
    assert_eq!(dropped(db).await, ["Tag"]);

    let limit = async |bytes| {
        let update = move |quotas: Quotas| Quotas { bytes, ..quotas };
        host.databases.set_quotas(admin, "main", update).await.unwrap();
    };
    limit(Some(1)).await;
    db.measure().await.unwrap();
    refused(Restores::of(db).undrop(admin, &choice(&["Tag"]), None).await, Code::Forbidden, "quota");
    assert_eq!(Restores::of(db).unfinished(admin).await.unwrap().unwrap().names, ["Tag"]);
    limit(None).await;
    let report = undrop(db, &["Tag"]).await;
    assert_eq!(counts(&report), [3, 0, 3]);
    assert!(report.incomplete && report.notes[0].starts_with("The history of Post has expired"), "{report:?}");
    assert_eq!(
        read(db, r#"{ tagHistory(by: { name: "red" }) { kind tag { no } } }"#).await,
        "CREATED 1 DELETED null CREATED 1"
    );
}

#[tokio::test]
#[ignore = "make long"]
async fn long_records_that_have_grown_are_written_in_smaller_pages() {
    let schema = ITEMS.replace("code: String! @unique", "code: String");
    let Host { main: db, .. } = &Host::open(&schema).await;
    for number in 0..30 {
        create(db, "Item", &number.to_string(), r#"code: "c""#).await;
    }
    apply(db, &without(&schema, &["code"])).await;
    let lines = serde_json::json!({ "lines": [{ "text": "x".repeat(1_200_000) }] });
    for number in 0..30 {
        let update = format!(
            r#"mutation ($lines: [LineInput!]) {{
                 updateItem(by: {{ name: "{number}" }}, data: {{ lines: $lines }}) {{ __typename }} }}"#
        );
        values(&json(&db.execute(request(&update, lines.clone()).into(), &Session::admin()).await));
    }
    let report = undrop(db, &["Item.code"]).await;
    assert_eq!((counts(&report), losses(&report)), ([0, 30, 0], Vec::new()));
}

#[tokio::test]
async fn a_searched_field_returns_with_its_index_but_without_a_dropped_per() {
    let schema =
        r#"type Note @collection { id: ID! name: String! @unique team: Int text: String @search(per: "team") }"#;
    let Host { main: db, .. } = &Host::open(schema).await;
    create(db, "Note", "a", r#"team: 1, text: "shock wave""#).await;
    apply(db, "type Note @collection { id: ID! name: String! @unique }").await;
    undrop(db, &["Note.text"]).await;
    assert!(read(db, r#"{ notes(where: { text: { matches: "wave" } }) { totalCount } }"#).await.contains('1'));
    assert_consistent(db).await;
}

#[tokio::test]
async fn declarations_that_only_an_earlier_release_accepts_return_with_their_meaning() {
    let Host { main: db, .. } = &Host::open("").await;
    db.apply_schema(LOOSE, exempt(Exemption::All)).await.unwrap();
    mutate(db, r#"createDesk(data: { name: "oak", lamp: { create: { name: "brass" } } })"#).await;
    let forced = ApplyOptions { force: true, ..exempt(Exemption::Inherited) };
    db.apply_schema(&without(LOOSE, &["Lamp"]), forced).await.unwrap();

    undrop(db, &["Desk", "Lamp"]).await;
    assert_eq!(read(db, "{ lamps { nodes { desk { name } } } }").await, "oak");
    mutate(db, r#"deleteLamp(by: { name: "brass" })"#).await;
    assert_eq!(read(db, "{ desks { totalCount } }").await, "0");
}
