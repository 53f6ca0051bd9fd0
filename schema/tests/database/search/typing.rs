//! What people type: names, typos, synonyms and pasted paragraphs; and the change from the first analyzer.

use super::*;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use vivarium_oracle::ranking::{Search, rank};
use vivarium_oracle::text::Text;

const ITEMS: &str = r#"
    type Item @collection @synonyms(words: ["sofa", "couch"]) @synonyms(words: ["t-shirt", "tee"]) {
      id: ID! name: String! @search shelf: Int about: String @search(language: "en")
    }"#;

/// Records with these names, each on the shelf of its position.
async fn items(schema: &str, names: &[&str]) -> Host {
    let host = Host::open(schema).await;
    let data = names.iter().enumerate().map(|(shelf, name)| format!(r#"{{ name: "{name}", shelf: {shelf} }}"#));
    write(&host.main, &format!("createItems(data: [{}])", String::from_iter(data))).await;
    host
}

/// The names that a search finds. `>` follows one with a higher score than the next, and `=` one with the same.
async fn ranking(db: &Database, members: &str) -> String {
    let query = format!("{{ items(search: {{ {members} }}) {{ edges {{ score node {{ name }} }} }} }}");
    let answer = ask(db, &Session::admin(), &query).await;
    let edges = answer["data"]["items"]["edges"].as_array().unwrap_or_else(|| panic!("{answer}"));
    let mut shown = String::new();
    for (at, edge) in edges.iter().enumerate() {
        if at > 0 {
            shown += if edge["score"] == edges[at - 1]["score"] { " = " } else { " > " };
        }
        shown += edge["node"]["name"].as_str().unwrap();
    }
    shown
}

#[tokio::test]
async fn the_record_whose_name_is_typed_comes_first() {
    let names = "John Smith,Will Smith,Vitamin D,Vitamin A,C# primer,C++ primer,cardboard cartoon,car seat,dog bites man,\
                 man bites dog,Freezer 4 degrees,Freezer -18 degrees,AB-1234-X,Model X,Wi-Fi,iPhone 15,login,rm -rf,\
                 couch,sofa,T-Shirt";
    let Host { main: db, .. } = &items(ITEMS, &Vec::from_iter(names.split(','))).await;
    for (text, more, expected) in [
        ("Will Smith", "", "Will Smith > John Smith"),
        ("Will Smith", "words: ALL", "Will Smith"),
        ("Vitamin A", "", "Vitamin A > Vitamin D"),
        ("C++ primer", "", "C++ primer > C# primer"),
        ("car", "prefix: true", "car seat > cardboard cartoon"),
        ("man bites dog", "", "man bites dog > dog bites man"),
        ("Freezer -18 degrees", "", "Freezer -18 degrees > Freezer 4 degrees"),
        ("AB-1234-X", "", "AB-1234-X"),
        ("ab-1234", "", "AB-1234-X"),
        ("wifi", "typos: false", "Wi-Fi"),
        ("iphone15", "", "iPhone 15"),
        ("log in", "", "login"),
        ("rm -rf", "", ""),
        ("rm -rf", "operators: false", "rm -rf"),
        ("sofa", "", "sofa > couch"),
        ("tee", "", "T-Shirt"),
    ] {
        assert_eq!(ranking(db, &format!("text: {text:?} {more}")).await, expected, "{text} {more}");
    }
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}

#[tokio::test]
async fn compounds_and_numbers_are_not_found_by_a_part() {
    let schema = ITEMS.replace("@search shelf", r#"@search(language: "en") shelf"#);
    let names = ["Red T-shirt", "Men shirt", "Blue tee", "5.1 speaker", "1.5l bottle", "1.5 m cable", "1.55 m pole"];
    let Host { main: db, .. } = &items(&schema, &names).await;
    for (members, shelves) in [
        (r#"text: "t-shirts", words: ALL"#, "0 2"),
        (r#"text: "t-shirts""#, "0 1 2"),
        (r#"text: "shirt -t-shirts""#, "1"),
        (r#"text: "2.5""#, ""),
        (r#"text: "1.5", words: ALL"#, "5"),
        (r#"text: "1.5 l", words: ALL"#, "4"),
        (r#"text: "1.55", words: ALL, prefix: true"#, "6"),
        (r#"text: "55\" speakers""#, "3 6"),
    ] {
        let list = format!("items(search: {{ {members} }}, orderBy: {{ shelf: ASC }}) {{ nodes {{ shelf }} }}");
        assert_eq!(read(db, &list).await, shelves, "{members}");
    }
}

#[tokio::test]
async fn typos_are_decided_without_the_filter_and_reported() {
    let Host { main: db, .. } = &items(ITEMS, &["red boat", "blue coat", "TypeScript", "Necessary"]).await;
    for (arguments, expected) in [
        (r#"search: { text: "boat" }, where: { shelf: { eq: 1 } }"#, "0"),
        (r#"search: { text: "blue caot" }, where: { shelf: { eq: 1 } }"#, "1 caot coat"),
        (r#"search: { text: "tpyesc", prefix: true }"#, "1 tpyesc typescript"),
        (r#"search: { text: "Neccesary" }"#, "1 neccesary necessary"),
        (r#"search: { text: "zzzzzzzz" }"#, "0"),
        ("first: 1", "4"),
    ] {
        let list = format!("items({arguments}) {{ count: totalCount typos: corrections {{ was: word will: to }} }}");
        assert_eq!(read(db, &list).await, expected, "{arguments}");
    }
}

#[tokio::test]
async fn a_word_that_is_far_rarer_than_its_neighbour_is_corrected_after_its_own_records() {
    let long = format!("selling my iphnoe{}", " very".repeat(60));
    let names = [vec![long.as_str()], vec!["iPhone"; 50]].concat();
    let Host { main: db, .. } = &items(ITEMS, &names).await;
    let found = async |arguments: &str| {
        read(db, &format!("items({arguments}, first: 1) {{ totalCount nodes {{ shelf }} corrections {{ to }} }}")).await
    };
    let typo = r#"search: { text: "iphnoe" }"#;
    assert_eq!(found(typo).await, "51 0 iphone");
    assert_eq!(found(&format!("{typo}, where: {{ shelf: {{ lt: 3 }} }}")).await, "3 0 iphone");
    assert_eq!(found(r#"search: { text: "iphnoe", typos: false }"#).await, "1 0");
    assert_eq!(found(r#"search: { text: "iphone" }"#).await, "50 1");
    assert_eq!(found(&format!("{typo}, orderBy: {{ shelf: DESC }}")).await, "1 0");
    assert_eq!(found(&format!("{typo}, orderBy: [{{ score: DESC }}, {{ shelf: DESC }}]")).await, "51 0 iphone");
    assert_eq!(found(r#"search: { text: "iphine" }, orderBy: { shelf: DESC }"#).await, "50 50 iphone");
    let cursor = read(db, &format!("items({typo}, first: 1) {{ pageInfo {{ endCursor }} }}")).await;
    assert_eq!(found(&format!("{typo}, after: {cursor:?}")).await, "51 1 iphone");

    let search =
        Search { text: "iphnoe".to_owned(), needs_all_words: false, prefix: false, typos: true, weights: vec![1.0] };
    let texts = Vec::from_iter(names.iter().map(|name| [name.to_string()]));
    let records = Vec::from_iter(texts.iter().map(|values| vec![Text { values, is_english: false }]));
    let expected = rank(&search, &records, &records).into_iter().map(|(at, score)| format!("{score:?} {at}"));
    let scores = read(
        db,
        r#"items(search: { text: "iphnoe", fields: ["name"] }, first: 60) { edges { score node { shelf } } }"#,
    )
    .await;
    assert_eq!(scores, Vec::from_iter(expected).join(" "));

    write(db, "deleteItems(where: { shelf: { eq: 50 } })").await;
    assert_eq!(found(typo).await, "1 0");
}

#[tokio::test]
async fn the_order_of_words_decides_the_groups_of_a_hybrid_list_as_it_does_its_records() {
    let schema = "type Item @collection { id: ID! name: String! @search shelf: Int v: Vector @vector(dimensions: 2) }";
    let Host { main: db, .. } = &items(schema, &["dog bites man", "man bites dog"]).await;
    write(db, r#"createItems(data: [{ name: "near", shelf: 2, v: [1, 0] }])"#).await;
    for (text, shelves) in [("dog bites man", "0 2"), ("man bites dog", "1 2")] {
        let search = format!("search: {{ text: {text:?}, near: {{ v: [1, 0] }}, depth: 1 }}");
        let records = format!("items({search}, orderBy: {{ shelf: ASC }}) {{ nodes {{ shelf }} }}");
        let groups = format!("items({search}) {{ groups(by: [{{ shelf: true }}]) {{ key {{ shelf }} }} }}");
        assert_eq!([read(db, &records).await, read(db, &groups).await], [shelves; 2], "{text}");
    }
}

#[tokio::test]
async fn a_pasted_paragraph_is_searched_in_part() {
    let Host { main: db, .. } = &items(ITEMS, &["w0", "w63", "w64"]).await;
    let text = String::from_iter((0..2_000).map(|number| format!("w{number} ")));
    let answer =
        ask(db, &Session::admin(), &format!("{{ items(search: {{ text: {text:?} }}) {{ totalCount }} }}")).await;
    assert_eq!(values(&answer), "2");
    assert!(answer["extensions"]["warnings"].to_string().contains("only the beginning of its text"), "{answer}");
}

#[tokio::test]
async fn a_forged_cursor_is_refused_before_it_costs_more() {
    let Host { main: db, .. } = &items(ITEMS, &["red chair"; 501]).await;
    write(db, &format!("createItems(data: [{}])", r#"{ name: "red chair" }"#.repeat(500))).await;
    let list = |after: &str| {
        format!(r#"items(search: {{ text: "red chair" }}, first: 1 {after}) {{ pageInfo {{ endCursor }} }}"#)
    };
    let cursor = URL_SAFE_NO_PAD.decode(read(db, &list("")).await).unwrap();
    // It ends with the score and the id of the last record that is reordered.
    let (kept, cut) = (&cursor[..cursor.len() - 24], &cursor[..cursor.len() - 1]);
    for (forged, words) in [([kept, &[0; 24]].concat(), "Too many better records"), (cut.to_vec(), "does not fit")] {
        let query = format!("{{ {} }}", list(&format!("after: {:?}", URL_SAFE_NO_PAD.encode(forged))));
        assert_error(&ask(db, &Session::admin(), &query).await, "INVALID_CURSOR", words);
    }
}

#[tokio::test]
async fn the_first_analyzer_stays_until_the_sdl_names_the_second() {
    let schema =
        |arguments: &str| format!("type Item @collection {{ id: ID! name: String! @search{arguments} shelf: Int }}");
    let Host { main: db, .. } = &items(&schema(""), &["Windows™", "dog bites man", "man bites dog"]).await;
    apply_first_analyzer(db, &schema("(analyzer: 1)")).await;
    apply(db, &schema("(analyzer: 1)").replace("shelf: Int", "shelf: Int about: String")).await;
    apply(db, &schema("").replace("shelf: Int", "shelf: Int about: String @search")).await;
    assert!(db.catalog().await.unwrap().analyzer_warnings()[0].contains("analyzer: 2"));
    assert_eq!(ranking(db, r#"text: "windows""#).await, "");
    assert_eq!(ranking(db, r#"text: "man bites dog""#).await, "man bites dog > dog bites man");
    for arguments in ["(analyzer: 2)", ""] {
        apply(db, &schema(arguments).replace("shelf: Int", "shelf: Int about: String @search")).await;
        assert_eq!(ranking(db, r#"text: "windows""#).await, "Windows™");
        assert_eq!(ranking(db, r#"text: "man bites dog""#).await, "man bites dog > dog bites man");
    }
    assert_eq!(db.catalog().await.unwrap().analyzer_warnings(), [""; 0]);
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}

#[test]
fn mistakes_are_refused() {
    assert_refused("", "a: String @search(analyzer: 1)", "search-analyzer");
    assert_refused("", "a: String @search(analyzer: 3)", "search-analyzer");
    assert_refused("", "a: String @search(analyzer: 1) b: String @search(analyzer: 2)", "search-analyzer");
    assert_refused(r#"@synonyms(words: ["sofa", "couch"])"#, "a: String", "synonyms");
    assert_refused(r#"@synonyms(words: ["sofa"])"#, "a: String @search", "synonyms");
    assert_refused(r#"@synonyms(words: ["nyc", "new york"])"#, "a: String @search", "synonyms");
}
