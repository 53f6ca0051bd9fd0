//! `@index(kind: TRIGRAM)`.

use super::*;

#[test]
fn mistakes_are_refused() {
    for (fields, rule) in [
        ("a: Int @index(kind: TRIGRAM)", "index-kind"),
        ("a: [String] @index(kind: TRIGRAM)", "index-kind"),
        (r#"a: String @index(kind: TRIGRAM, sql: "i")"#, "index-kind"),
        ("a: String @index(kind: TRIGRAM) @index(kind: TRIGRAM)", "index-redundant"),
        (r#"a: String @index @index(kind: TRIGRAM, name: "a")"#, "index-name"),
        ("a: String @index(kind: TRIGRAM) @encrypted", "encrypted"),
    ] {
        assert_refused("", fields, rule);
    }
    assert_refused(r#"@index(fields: ["a", "b"], kind: TRIGRAM)"#, "a: [Int] b: String", "index-fields");
}

#[test]
fn a_derived_name_gives_way() {
    let text = "type T @collection { id: ID! a: String @index(kind: TRIGRAM) @index a_trigram: Int @index }";
    let catalog = sdl::declare(text, None).unwrap();
    let names = Vec::from_iter(catalog.collections[0].indexes.iter().map(|index| index.name.as_str()));
    assert_eq!(names, ["a", "a_trigram", "a_trigram_"]);
}

#[tokio::test]
async fn the_advised_index_serves_patterns_and_nothing_else() {
    let plain = "type City @collection { id: ID! name: String! places: [Place!] } type Place { name: String }";
    let Host { main: db, .. } = &Host::open(plain).await;
    create(db, "City", "Heidelberg", r#"places: [{ name: "Castle" }, { name: "Bridge" }]"#).await;
    create(db, "City", "Ay", "").await;
    let cities = |filter: &str| format!("cities(where: {filter}) {{ totalCount nodes {{ name }} }}");
    let (pattern, advice) = (cities(r#"{ name: { endsWith: "berg" } }"#), r#"@index(fields: ["name"], kind: TRIGRAM)"#);
    assert!(explain(db, &pattern).await.contains(advice));
    let indexes = format!(r#"@collection {advice} @index(fields: ["places.name"], kind: TRIGRAM)"#);
    apply(db, &plain.replace("@collection", &indexes)).await;
    for query in [pattern, cities(r#"{ places: { some: { name: { contains: "idge" } } } }"#)] {
        assert!(explain(db, &query).await.contains("name_trigram"), "{query}");
        assert_eq!(read(db, &query).await, "1 Heidelberg");
    }
    let equal = cities(r#"{ name: { eq: "Ay" } }"#);
    assert!(explain(db, &equal).await.contains(r#"An index avoids that: @index(fields: ["name"])"#));
    assert_eq!(read(db, &equal).await, "1 Ay");
    assert_eq!(read(db, "cities(orderBy: { name: ASC }) { totalCount nodes { name } }").await, "2 Ay Heidelberg");
}
