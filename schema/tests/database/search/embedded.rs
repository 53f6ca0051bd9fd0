//! `@search` on the members of embedded values.

use super::*;

const SHOPS: &str = r#"
    type Shop @collection @history(retain: "P1D") @synonyms(words: ["munich", "muenchen"]) {
      id: ID! name: String! @unique team: Int seat: Address branches: [Branch!] former: Address @hidden
    }
    type Branch { address: Address }
    type Address { city: String @search street: String }"#;
const FOUND: &str =
    r#"shops(search: { text: "munich" }, orderBy: { name: ASC }) { edges { node { name } highlights { field } } }"#;

#[test]
fn mistakes_are_refused() {
    for (fields, rule) in [
        ("e: E @search } type E { a: String", "search-type"),
        ("e: E f: E } type E { a: Int @search", "search-type"),
        ("e: E } type E { a: String @search @hidden b: Int", "search-hidden"),
        ("e: E @encrypted } type E { a: String @search", "encrypted"),
        ("e: E } type E { a: String @search(analyzer: 1)", "search-analyzer"),
        ("e: E b: String @search(analyzer: 1) } type E { a: String @search", "search-analyzer"),
        (r#"e: E } type E { a: String @search(per: "b") b: Int"#, "index-fields"),
    ] {
        assert_refused("", fields, rule);
    }
    assert_refused(r#"@check(expr: { e: { a: { matches: "x" } } })"#, "e: E } type E { a: String @search", "check");
}

#[tokio::test]
async fn each_path_gets_an_index_that_follows_writes_and_schema_changes() {
    let Host { main: db, .. } = &Host::open("type Shop @collection { id: ID! name: String! @unique seat: Address } type Address { city: String street: String }").await;
    create(db, "Shop", "a", r#"seat: { city: "Munich" }"#).await;
    apply(db, SHOPS).await;
    let mut live = subscribe(db, FOUND, "a seat.city").await;
    let branches = r#"team: 1, seat: { street: "Munich" }, branches: [{}, { address: { city: "Muenchen" } }]"#;
    let version = create(db, "Shop", "b", branches).await;
    assert_eq!(live.next().await, "a seat.city b branches.address.city");
    update(db, "Shop", "a", "seat: null").await;
    assert_eq!(live.next().await, "b branches.address.city");
    let plan = explain(db, FOUND).await;
    assert!(plan.contains("in seat.city, branches.address.city, scored from entries"), "{plan}");
    let plan = explain(db, r#"shops(where: { seat: { city: { matches: "bonn" } } }) { totalCount }"#).await;
    assert!(plan.contains("index seat_city_search"), "{plan}");
    apply(db, &SHOPS.replace("city: String @search", r#"city: String @search(per: "team")"#)).await;
    let of_team = FOUND.replace("search:", "where: { team: { eq: 1 } }, search:");
    assert!(explain(db, &of_team).await.contains("index branches_address_city_search on Shop [= 1]"));
    assert_eq!(read(db, &of_team).await, "b branches.address.city");
    let past = ask(db, &Session::admin(), &format!(r#"query @asOf(version: "{version}") {{ {FOUND} }}"#)).await;
    assert_eq!(values(&past), "a seat.city b branches.address.city");
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}
