//! The argument `search`.

use super::*;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::ranking::";
        empty_word_range_is_not_recorded: "a_live_search_sees_new_words_and_corrections",
    }
}

const SCORES: &str = r#"notes(search: { text: "wave" }) { totalCount edges { score node { name } } }"#;

#[tokio::test]
async fn the_example_of_the_guide_has_its_answers() {
    let guide = include_str!("../../../../docs/guide/search.md");
    let blocks = Vec::from_iter(guide.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap().1));
    let Host { main: db, .. } = &Host::open(blocks[0]).await;
    for pair in blocks[1..7].chunks(2) {
        let expected: Json = serde_json::from_str(pair[1]).unwrap();
        assert_eq!(ask(db, &Session::admin(), pair[0]).await["data"], expected["data"]);
    }
}

#[tokio::test]
async fn cursors_page_through_their_own_search() {
    let (Host { main: db, .. }, admin) = (&Host::open(NOTES).await, &Session::admin());
    for (name, text) in [("a", "wave and more"), ("b", "wave wave"), ("c", "wave and more"), ("d", "calm")] {
        note(db, name, text).await;
    }
    let page = |text: &str, more: &str| {
        format!("notes(search: {{ text: {text:?} }} {more}) {{ nodes {{ name }} pageInfo {{ endCursor }} }}")
    };
    for order in ["", "orderBy: []", "orderBy: { name: DESC }"] {
        let (mut names, mut after) = (Vec::new(), String::new());
        while let Some((name, cursor)) =
            read(db, &page("wave", &format!("{order} first: 1 {after}"))).await.split_once(' ')
        {
            names.push(name.to_owned());
            after = format!("after: {cursor:?}");
        }
        let whole = read(db, &page("wave", order)).await;
        assert!(names.len() == 3 && whole.starts_with(&names.join(" ")), "{names:?} {whole}");
        assert_eq!(names[0], if order.contains("name") { "c" } else { "b" });
        let other = ask(db, admin, &format!("{{ {} }}", page("calm", &format!("{order} {after}")))).await;
        assert_error(&other, "INVALID_CURSOR", "or search");
    }
    assert_eq!(read(db, r#"notes(search: { text: "wave" }, last: 1, offset: 2) { nodes { name } }"#).await, "b");
}

#[tokio::test]
async fn bad_arguments_are_refused_and_no_search_has_no_score() {
    let Host { main: db, .. } = &Host::open(NOTES).await;
    note(db, "a", "wave").await;
    for (field, words) in [
        (r#"notes(search: { text: "x", fields: ["name"] }) { totalCount }"#, "no field \"name\" to search"),
        (r#"notes(search: { text: "x", fields: [] }) { totalCount }"#, "empty"),
        ("notes { edges { highlights(words: 0) { field } } }", "at least one word"),
    ] {
        assert_error(&ask(db, &Session::admin(), &format!("{{ {field} }}")).await, "BAD_USER_INPUT", words);
    }
    assert_eq!(read(db, "notes(search: null) { edges { score highlights { field } } }").await, "null");
    let names = r#"notes(search: { text: "wave" }) { edges { highlights { __typename parts { __typename } } } }"#;
    assert_eq!(read(db, names).await, "Highlight HighlightPart");
}

#[tokio::test]
async fn a_live_search_sees_new_words_and_corrections() {
    let Host { main: db, .. } = &Host::open(NOTES).await;
    let mut found = subscribe(db, r#"notes(search: { text: "wvae" }) { nodes { name } }"#, "").await;
    note(db, "other", "calm").await;
    note(db, "corrected", "wave").await;
    assert_eq!(
        vivarium_storage::runtime::timeout(std::time::Duration::from_secs(2), found.next()).await.ok().unwrap(),
        "corrected"
    );
    assert_eq!(db.live_metrics().evaluations, 2, "other words do not wake it");
    note(db, "exact", "wvae").await;
    assert_eq!(found.next().await, "exact");
}

#[tokio::test]
async fn own_writes_the_past_and_erasures_count() {
    let (Host { main: db, .. }, admin) = (&Host::open(NOTES).await, &Session::admin());
    let version = note(db, "a", "one wave").await;
    let alone = read(db, SCORES).await;
    let create =
        format!(r#"mutation {{ createNote(data: {{ name: "b", text: "waves" }}) {{ query {{ {SCORES} }} }} }}"#);
    let both = values(&ask(db, admin, &create).await);
    assert!(both.starts_with("2 ") && both == read(db, SCORES).await, "{both}");
    let later = update(db, "Note", "a", "rank: 1").await;
    update(db, "Note", "a", r#"text: "calm""#).await;
    let as_of = async |version: Version| {
        values(&ask(db, admin, &format!(r#"query @asOf(version: "{version}") {{ {SCORES} }}"#)).await)
    };
    assert_eq!([as_of(version).await, as_of(later).await], [alone.clone(), both]);
    let id = read(db, r#"note(by: { name: "b" }) { id }"#).await;
    write(db, &format!(r#"eraseNotes(ids: ["{id}"])"#)).await;
    assert_eq!(as_of(later).await, alone);
}

#[tokio::test]
async fn an_expired_record_changes_no_score() {
    let Host { main: db, .. } = &Host::open(NOTES).await;
    note(db, "kept", "one wave").await;
    let (alone, hour) = (read(db, SCORES).await, 3_600_000_000);
    let ends =
        jiff::Timestamp::from_microsecond(i64::try_from(db.node().runtime().now_micros()).unwrap() + hour).unwrap();
    create(db, "Note", "old", &format!(r#"text: "wave", ends: "{ends}""#)).await;
    // After a jump of the clock, expired records stay stored.
    db.expire().await.unwrap();
    db.node().runtime().skew(48 * hour);
    db.expire().await.unwrap();
    assert_eq!((db.verify().await.unwrap().documents, read(db, SCORES).await), (2, alone));
}

#[tokio::test]
async fn linked_lists_are_searched_and_a_missing_per_warns() {
    let schema = r#"type Note @collection { id: ID! name: String! @unique team: Int text: String @search(per: "team") tags: [Tag!]! @relation(inverse: "notes") }
        type Tag @collection { id: ID! name: String! @unique notes: [Note!]! @relation(inverse: "tags") }"#;
    let Host { main: db, .. } = &Host::open(schema).await;
    create(db, "Note", "a", r#"team: 1, text: "wave", tags: { create: [{ name: "x" }] }"#).await;
    create(db, "Note", "b", r#"team: 1, text: "wave""#).await;
    let linked = r#"tags { nodes { notes(search: { text: "wave" }, where: { team: { eq: 1 } }) { aggregate { count } nodes { name } } } }"#;
    assert_eq!(read(db, linked).await, "1 a");
    let cause = r#"of "notes" reads all notes. The index of the words of text needs an equality on team"#;
    for list in [SCORES, r#"notes(where: { text: { matches: "wave" } }) { totalCount }"#] {
        assert!(explain(db, list).await.contains(cause), "{list}");
    }
    let plan = explain(db, &SCORES.replace("search:", "where: { team: { eq: 1 } }, search:")).await;
    assert!(plan.contains("index text_search on Note [= 1]") && !plan.contains("warning"), "{plan}");
}

#[tokio::test]
async fn a_search_that_reads_too_many_entries_names_its_field() {
    use crate::fixtures::server::Server;
    let server = Server::with(NOTES, vivarium_schema::plan::Limits { rows_read_max: 50, ..Default::default() }).await;
    for name in 0..60 {
        let create =
            format!(r#"mutation {{ createNote(data: {{ name: "{name}", text: "wave" }}) {{ note {{ name }} }} }}"#);
        server.data(&create, Json::Null).await;
    }
    let refused = server.ask(r#"{ notes(search: { text: "wave" }) { totalCount } }"#, Json::Null).await;
    assert!(refused.to_string().contains("The search of Note.text reads more than 50"), "{refused}");
}
