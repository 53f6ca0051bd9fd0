//! One search over the collections of a union.

use super::*;

const MEDIA: &str = r#"
    union Hit = Tag | Book | Film | Draft
    type Tag @collection @history(retain: "P1D") @access(to: [READ], role: ["reader", "tagger"]) { id: ID! name: String! @unique }
    type Book @collection @history(retain: "P1D") @access(to: [READ], role: "reader", where: { name: { ne: "hidden" } }) {
      id: ID! name: String! @unique sold: Int title: String @search(language: "en")
    }
    type Film @collection @history(retain: "P1D") @access(to: [READ], role: "reader") {
      id: ID! name: String! @unique sold: Int score: Int plot: String @search
    }
    type Draft @collection @history(retain: "P1D") { id: ID! name: String! @unique sold: Int title: String @search }"#;
const TYPO: &str = r#"hits(search: { text: "wvae" }, orderBy: { name: ASC }) {
    corrections { to } edges { node { __typename } highlights { field parts { text } } }
}"#;

async fn open() -> Host {
    let host = Host::open(MEDIA).await;
    create(&host.main, "Book", "a", r#"title: "Wave""#).await;
    create(&host.main, "Film", "b", r#"plot: "wave", sold: 5"#).await;
    host
}

#[tokio::test]
async fn a_word_of_one_member_is_no_typo_in_another_live_and_in_the_past() {
    let (Host { main: db, .. }, corrected) = (&open().await, "wave Book title Wave Film plot wave");
    let version = create(db, "Tag", "wvae", "").await;
    let mut live = subscribe(db, TYPO, corrected).await;
    create(db, "Draft", "c", r#"title: "wvae""#).await;
    assert_eq!(live.next().await, "Draft title wvae");
    let past = ask(db, &Session::admin(), &format!(r#"query @asOf(version: "{version}") {{ {TYPO} }}"#)).await;
    assert_eq!(values(&past), corrected);
    let plan = explain(db, TYPO).await;
    assert!(plan.matches("scored from entries").count() == 3 && !plan.contains("warning"), "{plan}");
}

#[tokio::test]
async fn hidden_records_and_members_change_no_answer() {
    let (Host { main: db, .. }, list) =
        (&open().await, format!("{{ {} }}", TYPO.replace("edges {", "edges { cursor score")));
    let before = values(&ask(db, &role("reader"), &list).await);
    assert!(before.contains("Book") && before.contains("Film"), "{before}");
    create(db, "Book", "hidden", r#"title: "wvae wave wave""#).await;
    create(db, "Draft", "c", r#"title: "wvae wave""#).await;
    assert_eq!(values(&ask(db, &role("reader"), &list).await), before);
    let refused = ask(db, &role("tagger"), r#"{ hits(search: { text: "wave" }) { totalCount } }"#).await;
    assert!(refused["errors"][0]["message"].as_str().unwrap().contains("search"), "{refused}");
}

#[tokio::test]
async fn it_takes_boosts_orders_and_an_empty_text_and_refuses_what_does_not_compare() {
    let (Host { main: db, .. }, admin) = (&open().await, &Session::admin());
    create(db, "Tag", "c", "").await;
    let list =
        async |arguments: &str| ask(db, admin, &format!("{{ hits({arguments}) {{ nodes {{ __typename }} }} }}")).await;
    let boosted = r#"search: { text: "wave", boost: [{ field: "sold", pivot: 1 }] }"#;
    assert_eq!(values(&list(boosted).await), "Film Book");
    assert_eq!(values(&list(&format!("{boosted}, orderBy: {{ score_: ASC }}")).await), "Book Film");
    let empty = r#"search: { text: "", allIfEmpty: true }, orderBy: [{ score_: DESC }, { name: DESC }]"#;
    assert_eq!(values(&list(empty).await), "Tag Film Book");
    assert_error(&list("orderBy: { score_: DESC }").await, "BAD_USER_INPUT", "Only a list with a search");
    assert_error(&list(&boosted.replace("sold", "score")).await, "BAD_USER_INPUT", "Book has no field");
    apply_first_analyzer(db, &MEDIA.replace("plot: String @search", "plot: String @search(analyzer: 1)")).await;
    assert_error(&list(boosted).await, "BAD_USER_INPUT", "Film has an older analyzer");
    assert_eq!(values(&list(r#"search: { text: "wave", fields: ["plot"] }"#).await), "Film");
}
