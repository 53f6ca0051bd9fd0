//! Paging through a search returns each unchanged record that matched at first exactly once, in either direction and
//! any order, whatever is written between the pages.

use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const SCHEMA: &str = r#"
    interface Ware { id: ID! no: Int! }
    type Offer implements Ware @collection { id: ID! no: Int! about: String @search }
    type Item implements Ware @collection {
      id: ID! no: Int! @unique name: String! @search(language: "en") about: String @search
      at: Vector @vector(dimensions: 1, metric: EUCLIDEAN) @default(value: [0])
    }"#;
/// More match than are reordered. Those from this number on are written between the pages.
const UNCHANGED: usize = 180;
/// The records below this number are offers.
const OFFERS: usize = 30;
const WORDS: [&str; 6] = ["red", "red", "chair", "chairs", "table", "the"];
/// No unchanged record has `chiar`, so the first page takes it for a typo.
const WRITTEN: [&str; 4] = ["red chair", "red red chair chair", "chiar", "red lamp"];
/// Each lacks the arguments of its page, and its closing parenthesis.
const SEARCHES: [&str; 6] = [
    r#"items(search: { text: "red chair" }"#,
    r#"items(search: { text: "the red cha", prefix: true }"#,
    r#"items(search: { text: "chiar table" }"#,
    r#"items(search: { text: "chiar" }, orderBy: { name: ASC }"#,
    r#"wares(search: { text: "red chiar" }"#,
    r#"items(search: { text: "red chair", near: { at: [0] } }"#,
];

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::search_pages::";
        later_page_counts_anew: "each_unchanged_record_comes_once",
        later_page_fuses_anew: "each_unchanged_record_comes_once",
        later_page_reorders_its_own_best: "each_unchanged_record_comes_once",
    }
}

#[tokio::test]
async fn each_unchanged_record_comes_once() {
    for seed in law_seeds(1, SEARCHES.len() as u64) {
        let (rng, Host { main: db, .. }) = (&mut Rng::new(seed), &Host::open(SCHEMA).await);
        let mut text = |most| Vec::from_iter((0..rng.between(1, most)).map(|_| *rng.pick(&WORDS))).join(" ");
        let offers = (0..OFFERS).map(|no| format!("{{ no: {no}, about: {:?} }}", WORDS[no % WORDS.len()]));
        write(db, &format!("createOffers(data: [{}])", String::from_iter(offers))).await;
        let items = (OFFERS..UNCHANGED)
            .map(|no| format!("{{ no: {no}, at: [{no}], name: {:?}, about: {:?} }}", text(4), text(3)));
        write(db, &format!("createItems(data: [{}])", String::from_iter(items))).await;
        for (turn, search) in SEARCHES.into_iter().enumerate() {
            let (mut expected, _) = page(db, &format!("{search} first: 1000"), "endCursor").await;
            let is_backward = turn > 0 && rng.percent(40);
            let mut seen = all_pages(db, search, is_backward, rng).await;
            expected.sort_unstable();
            seen.sort_unstable();
            assert!(expected.len() > 60 && seen == expected, "seed {seed}, {search}: {seen:?} of {expected:?}");
            write(db, &format!("deleteItems(where: {{ no: {{ gte: {UNCHANGED} }} }}, maxAffected: 1000)")).await;
        }
    }
}

#[tokio::test]
async fn a_hybrid_cursor_survives_a_delete_and_fails_if_too_many_nearer_records_come() {
    let Host { main: db, .. } = &Host::open(SCHEMA).await;
    let items = (1..=3).map(|no| format!(r#"{{ no: {no}, name: "", at: [{no}] }}"#));
    write(db, &format!("createItems(data: [{}])", String::from_iter(items))).await;
    let search = r#"items(search: { text: "red", near: { at: [0] }, depth: 3 }"#;
    let (_, cursor) = page(db, &format!("{search} first: 1"), "endCursor").await;
    let rest = format!("{search} after: {:?}", cursor.unwrap());
    write(db, "deleteItem(by: { no: 1 })").await;
    assert_eq!(page(db, &rest, "endCursor").await.0, [2, 3]);
    let nearer = (4..256).map(|no| format!(r#"{{ no: {no}, name: "" }}"#));
    write(db, &format!("createItems(data: [{}])", String::from_iter(nearer))).await;
    let refused = ask(db, &Session::admin(), &format!("{{ {rest}) {{ totalCount }} }}")).await;
    assert_error(&refused, "INVALID_CURSOR", "Too many better records");
}

/// The unchanged records of all pages. After each of the first pages, others are created, and some of these deleted.
async fn all_pages(db: &Database, search: &str, is_backward: bool, rng: &mut Rng) -> Vec<usize> {
    let [count, from, end] =
        if is_backward { ["last", "before", "startCursor"] } else { ["first", "after", "endCursor"] };
    let (mut seen, mut cursor) = (Vec::new(), String::new());
    for turn in 0..40 {
        let (numbers, next) = page(db, &format!("{search} {count}: {} {cursor}", rng.between(25, 45)), end).await;
        seen.extend(numbers);
        let Some(next) = next else { return seen };
        cursor = format!("{from}: {next:?}");
        if turn < 3 {
            let first = UNCHANGED + 40 * turn;
            let items = (first..first + 40).map(|no| format!("{{ no: {no}, name: {:?} }}", rng.pick(&WRITTEN)));
            write(db, &format!("createItems(data: [{}])", String::from_iter(items))).await;
            write(db, &format!("deleteItem(by: {{ no: {} }})", UNCHANGED + turn)).await;
        }
    }
    panic!("the pages of {search} do not end");
}

/// The unchanged records of a page, and its cursor unless it is empty.
async fn page(db: &Database, arguments: &str, end: &str) -> (Vec<usize>, Option<String>) {
    let query = format!("{{ list: {arguments}) {{ nodes {{ no }} pageInfo {{ {end} }} }} }}");
    let answer = ask(db, &Session::admin(), &query).await;
    assert_eq!(answer.get("errors"), None, "{query}");
    let list = &answer["data"]["list"];
    let numbers = list["nodes"].as_array().unwrap().iter().map(|node| node["no"].as_u64().unwrap() as usize);
    (numbers.filter(|no| *no < UNCHANGED).collect(), list["pageInfo"][end].as_str().map(str::to_owned))
}
