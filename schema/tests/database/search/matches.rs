//! `@search` and the filter `matches`.

use super::*;
use vivarium_schema::api;
use vivarium_schema::catalog::Catalog;

const WAVES: &str = r#"notes(where: { text: { matches: "waves" } }) { nodes { name } }"#;

#[test]
fn mistakes_are_refused() {
    for (fields, rule) in [
        ("a: Int @search", "search-type"),
        ("a: String @search @hidden b: Int", "search-hidden"),
        (r#"a: String @search(language: "english")"#, "search-language"),
        ("a: String @search(weight: 0)", "search-weight"),
        (r#"a: String @search(per: "b") b: [Int]"#, "search-per"),
        (r#"a: String @search(per: "a")"#, "search-per"),
        (r#"a: String @search(per: "b")"#, "index-fields"),
        ("a: String @search @encrypted", "encrypted"),
        (r#"a: String @encrypted b: String @computed(expr: "lower(a)") @search"#, "encrypted"),
        (r#"a: String @search @check(expr: { matches: "x" })"#, "check"),
    ] {
        assert_refused("", fields, rule);
    }
}

#[test]
fn declared_names_win_and_the_catalog_is_stored() {
    let text = r#"
        type Text implements Named @collection { id: ID! name: String @search(language: "de") all: [String] @search texts: [Text!]! }
        type Highlight implements Named @collection { id: ID! name: String }
        type TextSearch @collection { id: ID! words: SearchWords }
        enum SearchWords { SOME }
        interface Named { id: ID! name: String }"#;
    let catalog = sdl::declare(text, None).unwrap();
    let generated = api::generate(&catalog);
    api::compile(&generated);
    assert!(generated.contains("search: TextSearch_") && generated.contains("[Highlight_!]!"), "{generated}");
    assert_eq!(serde_json::from_str::<Catalog>(&serde_json::to_string(&catalog).unwrap()).unwrap(), catalog);
}

#[tokio::test]
async fn a_field_keeps_its_filter_type_and_only_one_with_search_takes_it() {
    let Host { main: db, .. } = &Host::open(NOTES).await;
    note(db, "a", "A wave").await;
    let typed =
        r#"query ($text: StringFilter = { matches: "waves" }) { notes(where: { text: $text }) { totalCount } }"#;
    assert_eq!(values(&ask(db, &Session::admin(), typed).await), "1");
    let refused = ask(db, &Session::admin(), &typed.replace("{ text:", "{ name:")).await;
    assert!(refused["errors"][0]["message"].as_str().unwrap().contains("It needs a field with @search"), "{refused}");
}

#[tokio::test]
async fn writes_streams_and_rules_take_it() {
    let rule = r#"@access(to: [READ], role: "reader", where: { text: { matches: "public" } }) @ttl"#;
    let (Host { main: db, .. }, admin) = (&Host::open(&NOTES.replace("@ttl", rule)).await, &Session::admin());
    let first = note(db, "a", "A public wave").await;
    note(db, "b", "Waving").await;
    let last = note(db, "c", "Publicly calm").await;
    assert_eq!(values(&ask(db, &role("reader"), &format!("{{ {WAVES} }}")).await), "a");
    let stream = r#"noteChanges(where: { text: { matches: "wave" } }) { note { name } }"#;
    assert_eq!(replay(db, admin, stream, first, last).await, ["b"]);
    write(db, r#"deleteNotes(where: { text: { matches: "wave", startsWith: "W" } }, maxAffected: 9)"#).await;
    assert_eq!(read(db, WAVES).await, "a");
    let all = r#"mutation ($text: String = "") { deleteNotes(where: { not: { text: { matches: $text } } }, maxAffected: 9) { affectedCount } }"#;
    for text in ["", " ", "-wave"] {
        let refused = db.execute(request(all, serde_json::json!({ "text": text })).into(), admin).await;
        assert_error(&json(&refused), "BAD_USER_INPUT", "matches every record");
    }
    let long = format!(r#"(where: {{ text: {{ matches: "{} calm" }} }})"#, "wave ".repeat(900));
    for operation in
        [format!("{{ notes{long} {{ totalCount }} }}"), format!("mutation {{ deleteNotes{long} {{ affectedCount }} }}")]
    {
        let rejected = ask(db, admin, &operation).await;
        assert_eq!(assert_error(&rejected, "BAD_USER_INPUT", "1000 characters")["inputPath"][2], "matches");
    }
    let unset = "query ($text: String = null @optional) { notes(where: { text: { matches: $text } }) { totalCount } }";
    assert_eq!(values(&ask(db, admin, unset).await), "2");
}

#[tokio::test]
async fn a_claim_without_a_word_opens_no_rule() {
    let rule = r#"@access(to: [READ], role: "user", where: { not: { text: { matches: "$jwt.muted" } } }) @ttl"#;
    let Host { main: db, .. } = &Host::open(&NOTES.replace("@ttl", rule)).await;
    note(db, "a", "A wave").await;
    for (muted, count) in [("wing", "1"), ("wave", "0"), (" ", "0")] {
        let user = with_claims(None, serde_json::json!({ "muted": muted }));
        assert_eq!(values(&ask(db, &user, "{ notes { totalCount } }").await), count, "{muted}");
    }
}

#[tokio::test]
async fn a_new_language_rebuilds_nothing_and_computed_fields_are_indexed() {
    let Host { main: db, .. } = &Host::open(&NOTES.replace(r#"(language: "en")"#, "")).await;
    note(db, "a", "One wave").await;
    assert_eq!(read(db, WAVES).await, "");
    let indexes = async || Vec::from_iter(db.indexes().await.unwrap().into_iter().map(|index| index.id));
    let before = indexes().await;
    apply(db, NOTES).await;
    assert_eq!((read(db, WAVES).await, indexes().await), ("a".to_owned(), before));
    apply(db, &NOTES.replace("rank: Int", r#"rank: Int loud: String @computed(expr: "upper(text)") @search"#)).await;
    update(db, "Note", "a", r#"text: "Two wings""#).await;
    assert_eq!(read(db, r#"notes(where: { loud: { matches: "wings" } }) { totalCount }"#).await, "1");
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}
