//! A search with the record's own values: `score` among sort keys, boosts, an empty text, and other types than `String`.

use super::*;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::signals::";
        closed_field_boosts: "what_cannot_boost_or_sort_is_refused",
    }
}

const ITEMS: &str = r#"
    type Item @collection @access(to: [READ], role: "clerk") {
      id: ID! name: String! @unique text: String @search sold: Int day: Date like: Item
      margin: Int @access(to: [READ], role: "clerk", where: { sold: { gt: 5 } })
    }"#;

async fn items() -> Host {
    let host = Host::open(ITEMS).await;
    create(&host.main, "Item", "a", r#"text: "wave", sold: 1, day: "2026-01-11""#).await;
    create(&host.main, "Item", "b", r#"text: "wave", sold: 9, day: "2026-01-01""#).await;
    create(&host.main, "Item", "c", r#"text: "wave wave""#).await;
    create(&host.main, "Item", "d", r#"text: "calm", sold: 99"#).await;
    host
}

#[tokio::test]
async fn pages_follow_scores_boosts_and_other_keys() {
    let Host { main: db, .. } = &items().await;
    let best_then_sold = "orderBy: [{ score: DESC }, { sold: DESC }]";
    let by_day = r#"boost: { field: "day", origin: "2026-01-11T00:00:00Z", halfLife: "P10D", weight: 4 }"#;
    for (search, order, expected) in [
        (r#"text: "wave""#, best_then_sold, "c b a"),
        (r#"text: "wave""#, "", "c a b"),
        (r#"text: "wave""#, "orderBy: { score: DESC }", "c b a"),
        (r#"text: "wave""#, "orderBy: [{ score: DESC }, { id: ASC }]", "c a b"),
        (r#"text: "wave", allIfEmpty: true, boost: [{ field: "sold", pivot: 9, weight: 1 }]"#, "", "b a c"),
        (&format!(r#"text: "wave", {by_day}"#), "", "a b c"),
        (r#"text: " ", allIfEmpty: true"#, best_then_sold, "d b a c"),
        (r#"text: "", allIfEmpty: true"#, "where: { sold: { gt: 9 } }", "d"),
        (r#"text: """#, best_then_sold, ""),
    ] {
        let (mut names, mut after) = (Vec::new(), String::new());
        let page = |after: &str| {
            format!(
                "items(search: {{ {search} }} {order} first: 1 {after}) {{ nodes {{ name }} pageInfo {{ endCursor }} }}"
            )
        };
        while let Some((name, cursor)) = read(db, &page(&after)).await.split_once(' ') {
            names.push(name.to_owned());
            after = format!("after: {cursor:?}");
        }
        assert_eq!(names.join(" "), expected, "{search} {order}");
    }
    let scores = async |boost: &str| {
        let list =
            format!(r#"items(search: {{ text: "wave" {boost} }}, orderBy: {{ name: ASC }}) {{ edges {{ score }} }}"#);
        Vec::from_iter(read(db, &list).await.split(' ').map(|score| score.parse::<f64>().unwrap()))
    };
    let (plain, boosted) = (scores("").await, scores(by_day).await);
    assert_eq!(boosted, [plain[0] * 5.0, plain[1] * 3.0, plain[2]]);
}

#[tokio::test]
async fn what_cannot_boost_or_sort_is_refused() {
    let (Host { main: db, .. }, clerk) = (&items().await, &role("clerk"));
    let boosted = |boost: &str| format!(r#"search: {{ text: "wave", boost: [{boost}] }}"#);
    for (arguments, words) in [
        (boosted(r#"{ field: "margin", pivot: 1 }"#), "no field \"margin\" to boost by"),
        (boosted(r#"{ field: "name", pivot: 1 }"#), "cannot boost"),
        (boosted(r#"{ field: "sold" }"#), "a pivot above 0"),
        (boosted(r#"{ field: "day", halfLife: "P1D" }"#), "an origin and a halfLife"),
        (boosted(r#"{ field: "sold", pivot: 1, weight: -1 }"#), "from 0 to 1000"),
        (boosted(&r#"{ field: "sold", pivot: 1 }"#.repeat(9)), "at most 8 boosts"),
        ("orderBy: { score: DESC }".to_owned(), "Only a list with a search"),
        (r#"search: { text: "wave" }, orderBy: { like: { score: DESC } }"#.to_owned(), "A related record has no score"),
    ] {
        assert_error(
            &ask(db, clerk, &format!("{{ items({arguments}) {{ totalCount }} }}")).await,
            "BAD_USER_INPUT",
            words,
        );
    }
    let cursor = read(db, r#"items(search: { text: "wave" }, first: 1) { pageInfo { endCursor } }"#).await;
    let other =
        format!("{{ items({}, after: {cursor:?}) {{ totalCount }} }}", boosted(r#"{ field: "sold", pivot: 1 }"#));
    assert_error(&ask(db, &Session::admin(), &other).await, "INVALID_CURSOR", "or search");
}

#[tokio::test]
async fn addresses_json_and_copied_members_are_searched() {
    let schema = r#"type Address { city: String }
        type Person @collection {
          id: ID! name: String! @unique score: Int mail: Email @search more: JSON @search
          address: Address city: String @computed(expr: "address.city") @search
        }"#;
    let Host { main: db, .. } = &Host::open(&schema.replace("@collection", r#"@collection(plural: "people")"#)).await;
    create(db, "Person", "a", r#"mail: "ada@example.com", more: { pets: [{ kind: "red fox" }], age: 3 }"#).await;
    create(db, "Person", "b", r#"address: { city: "Bonn" }, more: ["fox fox"]"#).await;
    let found = async |text: &str| {
        let order = "orderBy: [{ score: ASC }, { score_: DESC }]";
        read(db, &format!("people(search: {{ text: {text:?}, typos: false }}, {order}) {{ nodes {{ name }} }}")).await
    };
    for (text, names) in [("ada", "a"), ("fox", "b a"), ("\"red fox\"", "a"), ("pets", ""), ("bonn", "b")] {
        assert_eq!(found(text).await, names, "{text}");
    }
    assert_eq!(read(db, r#"people(where: { mail: { matches: "example" } }) { totalCount }"#).await, "1");
    update(db, "Person", "a", "more: null").await;
    assert_eq!((found("fox").await, db.verify().await.unwrap().problems), ("b".to_owned(), Vec::new()));
}
