//! Vectors: bad input, and the features that they meet.

use super::{assert_refused, read};
use crate::fixtures::server::run;
use crate::live::fixture::*;
use serde_json::json;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::plan::Limits;

pub fn docs(of: &str) -> String {
    format!(r#"type Doc @collection @history(retain: "P1D") {{ id: ID! name: String! @unique tag: String v: {of} }}"#)
}

pub fn nearest(vector: &str) -> String {
    format!("docs(orderBy: {{ distance: {{ v: {vector} }} }}, first: 1) {{ nodes {{ name }} }}")
}

#[test]
fn declarations_that_cannot_work_are_refused() {
    assert_refused("", "v: [Vector!]", "behaviour-type");
    assert_refused("", "v: [Float!] @vector(dimensions: 2)", "behaviour-type");
    assert_refused("", "v: Vector @vector(dimensions: 0)", "limit");
    assert_refused("", "v: Vector @vector(dimensions: 4097)", "limit");
    assert_refused("", "v: Vector @vector(dimensions: 2) @index", "index-kind");
    assert_refused("", "v: Vector @vector(dimensions: 2) @unique", "index-kind");
    assert_refused("", "v: Vector @vector(dimensions: 2) @default(value: [1])", "default");
}

#[test]
fn an_earlier_schema_keeps_the_names_that_only_positions_need() {
    let schema = "type A @collection { id: ID! distance: Int f: VectorFilter } type VectorFilter { a: Int }";
    let api = vivarium_schema::api::generate(&vivarium_schema::sdl::declare(schema, None).unwrap());
    assert!(api.contains("type VectorFilter {") && !api.contains("distance: Float"), "{api}");
}

#[test]
fn bad_input_is_refused_where_it_stands() {
    run(async {
        let Server { database, .. } = &Server::open(&docs("Vector @vector(dimensions: 2)")).await;
        for (vector, words) in [
            ("[1, 2, 3]", "has 3 dimensions, but the field has 2"),
            ("[]", "1 to 4096 dimensions"),
            ("[1, 1e39]", "element 1 is 1e39"),
            ("[true, 1]", "element 0 is true"),
            ("[0, 1e-50]", "no direction"),
            (r#""[1,2]""#, "a list of numbers"),
            (r#""AACAPwAA""#, "the base64 of 32-bit floats"),
            (r#""AACAPw==""#, "has 1 dimensions"),
            (r#""AACAPwAAwH8=""#, "element 1 of the base64"),
            (r#""""#, "1 to 4096 dimensions"),
        ] {
            let create = format!(r#"mutation {{ createDoc(data: {{ name: "a", v: {vector} }}) {{ __typename }} }}"#);
            let order = format!("{{ {} }}", nearest(vector));
            let near =
                format!("{{ docs(where: {{ v: {{ near: {{ vector: {vector}, distance: 1 }} }} }}) {{ totalCount }} }}");
            for (operation, path) in [
                (create, json!(["data", "v"])),
                (order, json!(["orderBy", 0, "distance", "v"])),
                (near, json!(["where", "v", "near", "vector"])),
            ] {
                let response = ask(database, &Session::admin(), &operation).await;
                assert_eq!(assert_error(&response, "BAD_USER_INPUT", words)["inputPath"], path);
            }
        }
        create(database, "Doc", "a", "v: [0.1, 0.123456789]").await;
        assert_eq!(read(database, "docs { nodes { v } }").await, "0.1 0.12345679");
        update(database, "Doc", "a", r#"v: "AACAPwAAAMA=""#).await;
        assert_eq!(read(database, "docs { nodes { v } }").await, "1.0 -2.0");
    });
}

#[test]
fn near_needs_a_space_and_takes_no_name_from_a_schema() {
    run(async {
        let schema = docs("Vector w: Vector @vector(dimensions: 1) n: VectorNear") + " type VectorNear { a: Int }";
        let Server { database, .. } = &Server::open(&schema).await;
        create(database, "Doc", "a", "v: [1], w: [1], n: { a: 1 }").await;
        let near = |field: &str| {
            format!("docs(where: {{ {field}: {{ near: {{ vector: [2], distance: 0 }} }} }}) {{ totalCount }}")
        };
        assert_eq!(read(database, &near("w")).await, "1");
        let refused = ask(database, &Session::admin(), &format!("{{ {} }}", near("v"))).await;
        assert_error(&refused, "BAD_USER_INPUT", "it needs @vector");
    });
}

#[test]
fn no_text_is_converted_as_base64() {
    run(async {
        let Server { database, .. } = &Server::open(&docs("String")).await;
        create(database, "Doc", "a", r#"v: "characterisation""#).await;
        let options = ApplyOptions { accept: vec!["Doc.v".to_owned()], ..ApplyOptions::default() };
        let refusal = database.apply_schema(&docs("Vector"), options).await.map(drop).unwrap_err();
        assert!(refusal.to_string().contains("not a list of numbers"), "{refusal}");
    });
}

#[test]
fn the_nearest_are_live_and_need_no_index_where_scans_are_refused() {
    run(async {
        let limits = Limits { refuse_scans: true, ..Limits::default() };
        let Server { database, .. } = &Server::with(&docs("Vector @vector(dimensions: 2)"), limits).await;
        create(database, "Doc", "north", "v: [0, 1]").await;
        let mut live = subscribe(database, &nearest("[1, 0]"), "north").await;
        create(database, "Doc", "east", "v: [5, 0]").await;
        assert_eq!(live.next().await, "east");
        let bounded =
            nearest("[1, 0]").replace("first: 1", "where: { v: { near: { vector: [1, 0], distance: 0.5 } } }");
        assert_eq!(read(database, &bounded).await, "east");
        let filtered = nearest("[1, 0]").replace("first: 1", r#"where: { tag: { eq: "a" } }"#);
        let refused = ask(database, &Session::admin(), &format!("{{ {filtered} }}")).await;
        assert_error(&refused, "QUERY_TOO_COMPLEX", r#"@index(fields: ["tag"])"#);
    });
}

#[test]
fn a_schema_change_converts_what_fits_and_refuses_the_rest() {
    run(async {
        let Server { database, .. } = &Server::open(&docs("[Float!]")).await;
        let apply = async |of: &str| {
            let options = ApplyOptions { accept: vec!["Doc.v".to_owned()], ..ApplyOptions::default() };
            database.apply_schema(&docs(of), options).await.map(drop).map_err(|error| error.to_string())
        };
        create(database, "Doc", "a", "v: [0.1, 0.123456789]").await;
        create(database, "Doc", "zero", "v: [0, 0]").await;
        let refusal = database.apply_schema(&docs("Vector"), ApplyOptions::default()).await.map(drop).unwrap_err();
        assert!(refusal.to_string().contains("Doc.v"), "{refusal}");
        apply("Vector").await.unwrap();
        assert_eq!(read(database, r#"doc(by: { name: "a" }) { v }"#).await, "0.1 0.12345679");
        update(database, "Doc", "a", "v: [0.1, 2]").await;
        for of in ["Vector", "JSON", "Vector @vector(dimensions: 2, metric: DOT)", "[Float!]", "Vector"] {
            apply(of).await.unwrap();
            assert_eq!(read(database, r#"doc(by: { name: "a" }) { v }"#).await, "0.1 2.0", "{of}");
        }
        assert!(apply("Vector @vector(dimensions: 3, metric: DOT)").await.unwrap_err().contains("has 2 dimensions"));
        assert!(apply("Vector @vector(dimensions: 2)").await.unwrap_err().contains("no direction"));
        for (metric, name) in [("EUCLIDEAN", "zero"), ("DOT", "a")] {
            apply(&format!("Vector @vector(dimensions: 2, metric: {metric})")).await.unwrap();
            assert_eq!(read(database, &nearest("[0.1, 0.1]")).await, name);
        }
    });
}

#[test]
fn a_hybrid_search_is_live_and_its_cursors_belong_to_its_vector() {
    run(async {
        let schema = docs("Vector @vector(dimensions: 2) text: String @search");
        let (Server { database, .. }, admin) = (&Server::open(&schema).await, &Session::admin());
        create(database, "Doc", "words", r#"text: "wave""#).await;
        create(database, "Doc", "both", r#"text: "wave and more", v: [0, 1]"#).await;
        let list =
            |vector: &str, rest: &str| format!(r#"docs(search: {{ text: "wave", near: {{ v: {vector} }} }} {rest}"#);
        let mut live = subscribe(database, &list("[1, 0]", ") { nodes { name } }"), "both words").await;
        update(database, "Doc", "words", "v: [1, 0]").await;
        assert_eq!(live.next().await, "words both");
        let cursor = read(database, &list("[1, 0]", "first: 1) { pageInfo { endCursor } }")).await;
        let rest = format!("after: {cursor:?}) {{ nodes {{ name }} }}");
        assert_eq!(read(database, &list("[1, 0]", &rest)).await, "both");
        let refusal = async |vector| ask(database, admin, &format!("{{ {} }}", list(vector, &rest))).await;
        assert_error(&refusal("[1, 1]").await, "INVALID_CURSOR", "or search");
        let extensions = assert_error(&refusal("[1]").await, "BAD_USER_INPUT", "the field has 2");
        assert_eq!(extensions["inputPath"], json!(["search", "near", "v"]));
        let with = async |members: &str| {
            let list = list("[1, 0]", &rest).replace("near:", &format!("{members}, near:"));
            ask(database, admin, &format!("{{ {list} }}")).await
        };
        assert_error(&with("nearWeight: 2").await, "INVALID_CURSOR", "or search");
        for members in ["depth: 0", "depth: 1001", "textWeight: 0", "nearWeight: -1"] {
            assert_error(&with(members).await, "BAD_USER_INPUT", "more than 0 and at most 1000");
        }
    });
}
