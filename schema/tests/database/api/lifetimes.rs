//! What `@history`, `@ttl` and `@bucket` put into the catalog. Their errors are in `golden/errors.txt`.

use super::generated::declare;
use vivarium_schema::{Catalog, access, sdl};

fn session(directives: &str) -> String {
    format!("type Session @collection {directives} {{ id: ID! at: DateTime name: String tags: [String!] }}")
}

#[test]
fn a_stored_catalog_has_the_new_members_only_if_they_are_used() {
    let all = session(r#"@history @ttl(field: "at")"#) + r#" extend schema @bucket(name: "a", to: READ, role: "user")"#;
    for (text, is_used) in [(session(""), false), (all, true)] {
        let stored = serde_json::to_string(&declare(&text)).unwrap();
        assert_eq!([r#""history":"#, r#""ttl":"#, r#""buckets":"#].map(|member| stored.contains(member)), [is_used; 3]);
        assert_eq!(serde_json::from_str::<Catalog>(&stored).unwrap(), declare(&text));
    }
}

#[test]
fn durations_are_stored_in_microseconds() {
    let micros = |directives| {
        let collection = &declare(&session(directives)).collections[0];
        (collection.history.unwrap().retain_micros, collection.ttl.unwrap().after_micros)
    };
    assert_eq!(micros(r#"@history @ttl(field: "at")"#), (30 * 86_400_000_000, 0));
    assert_eq!(micros(r#"@history(retain: "PT1H") @ttl(field: "at", after: "PT2S")"#), (3_600_000_000, 2_000_000));
}

#[test]
fn a_ttl_uses_a_declared_index_that_lists_every_record_by_its_field() {
    for (declared, used, count) in [
        ("", "at", 1),
        (r#"@unique(fields: "at")"#, "at", 1),
        (r#"@index(fields: ["at", "name"])"#, "at_name", 1),
        (r#"@index(fields: ["name", "at"])"#, "at", 2),
        (r#"@index(fields: ["at", "tags"])"#, "at", 2),
        (r#"@index(fields: "name", name: "at")"#, "at_ttl", 2),
    ] {
        let collection = &declare(&session(&format!(r#"@ttl(field: "at") {declared}"#))).collections[0];
        let index = collection.index(collection.ttl.unwrap().index).unwrap();
        assert_eq!((index.name.as_str(), collection.indexes.len()), (used, count), "{declared}");
    }
}

#[test]
fn the_index_of_a_ttl_is_built_once() {
    let added = sdl::declare(&session(r#"@ttl(field: "at")"#), Some(&declare(&session("")))).unwrap();
    assert!(!added.collections[0].indexes[0].ready);
    let indexed = declare(&session(r#"@index(fields: "at")"#));
    let replaced = sdl::declare(&session(r#"@ttl(field: "at")"#), Some(&indexed)).unwrap();
    assert_eq!(replaced.collections[0].indexes, indexed.collections[0].indexes);
}

#[test]
fn bucket_rules_are_listed_among_the_grants() {
    let grants = access::grants(&declare(r#"extend schema @bucket(name: "carts", to: READ, owner: "$jwt.sub")"#));
    let [grant] = &grants[..] else { panic!("{grants:?}") };
    assert_eq!((grant.collection.as_str(), grant.role.as_str()), ("bucket carts", "user"));
    assert!(grant.filter.as_ref().unwrap().contains(r#"owner: "$jwt.sub""#), "{grant:?}");
}
