//! Places: bad input, and the features that they meet.

use super::{assert_refused, explain, read};
use crate::fixtures::server::run;
use crate::live::fixture::*;
use serde_json::json;
use vivarium_schema::database::ApplyOptions;

const SHOPS: &str = r#"
    type Shop @collection @history(retain: "P1D") { id: ID! name: String! @unique at: GeoPoint @index(kind: GEO) }"#;
const BONN: &str = "{ latitude: 50.73, longitude: 7.1 }";
const COLOGNE: &str = "{ latitude: 50.94, longitude: 6.96 }";
const ROME: &str = "{ latitude: 41.9, longitude: 12.5 }";

async fn shop(database: &Database, name: &str, at: &str) -> Version {
    create(database, "Shop", name, &format!("at: {at}")).await
}

fn near(point: &str, meters: u32) -> String {
    format!("{{ near: {{ point: {point}, meters: {meters} }} }}")
}

fn nearest(point: &str) -> String {
    format!("shops(orderBy: {{ distance: {{ at: {point} }} }}, first: 1) {{ nodes {{ name }} }}")
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "search::places::";
        circle_ends_at_the_antimeridian: "a_circle_crosses_the_antimeridian",
    }
}

#[test]
fn a_circle_crosses_the_antimeridian() {
    run(async {
        let Server { database, .. } = &Server::open(SHOPS).await;
        shop(database, "east", "{ latitude: -16.8, longitude: 179.99 }").await;
        shop(database, "west", "{ type: \"Point\", coordinates: [-179.99, -16.8] }").await;
        let filter = near("{ latitude: -16.8, longitude: 179.98 }", 5_000);
        let list = format!("shops(where: {{ at: {filter} }}, orderBy: {{ name: ASC }}) {{ nodes {{ at }} }}");
        assert_eq!(read(database, &list).await, "-16.8 179.99 -16.8 -179.99");
        assert!(explain(database, &list).await.contains("index at_geo"));
    });
}

#[test]
fn boxes_and_polygons_cross_the_antimeridian() {
    run(async {
        let Server { database, .. } = &Server::open(SHOPS).await;
        for (name, longitude) in [("a", 175), ("b", 180), ("c", -180), ("d", -170), ("e", 0)] {
            shop(database, name, &format!(r#"{{ type: "Point", coordinates: [{longitude}, -17, 60.5] }}"#)).await;
        }
        let of_box = |west: i32, east: i32| format!("{{ west: {west}, south: -95, east: {east}, north: -17 }}");
        let polygon = |west: i32, east: i32| {
            let ring = format!("[{west}, -20, 1], [{east}, -20, 1], [{east}, 0], [{west}, 0], [{west}, -20, 1]");
            format!(r#"{{ type: "Polygon", coordinates: [[{ring}]] }}"#)
        };
        let feature = |shape: String| format!(r#"{{ type: "Feature", properties: {{ a: 1 }}, geometry: {shape} }}"#);
        let two = format!("[{} {}]", feature(polygon(-1, 1)), feature(polygon(174, 176)));
        for (shape, names) in [
            (of_box(170, -170), "a b c d"),
            (of_box(170, 190), "a b c d"),
            (of_box(-910, -890), "a b c d"),
            (of_box(170, 180), "a b c"),
            (of_box(-180, -171), "b c"),
            (of_box(-170, 170), "d e"),
            (of_box(10, 370), "a b c d e"),
            (polygon(170, 190), "a b c d"),
            (polygon(-190, -171), "a b c"),
            (feature(polygon(170, -170)), "d e"),
            (format!(r#"{{ type: "FeatureCollection", features: {two} }}"#), "a e"),
        ] {
            let list = format!("shops(where: {{ at: {{ within: {shape} }} }}, orderBy: {{ name: ASC }})");
            assert_eq!(read(database, &format!("{list} {{ nodes {{ name }} }}")).await, names, "{shape}");
        }
    });
}

#[test]
fn declarations_that_cannot_work_are_refused() {
    assert_refused("", "at: [GeoPoint!]", "behaviour-type");
    assert_refused("", "at: GeoPoint @index", "index-kind");
    assert_refused("", "at: GeoPoint @unique", "index-kind");
    assert_refused("", "at: String @index(kind: GEO)", "index-kind");
    assert_refused(r#"@index(fields: ["at", "to"], kind: GEO)"#, "at: GeoPoint to: GeoPoint", "index-kind");
    assert_refused("", "at: GeoPoint @encrypted @index(kind: GEO)", "encrypted");
    assert_refused("", "at: GeoPoint @default(value: { latitude: 91, longitude: 0 })", "default");
    assert_refused("", r#"at: GeoPoint has: Boolean @computed(expr: "at != null")"#, "computed");
}

#[test]
fn bad_input_is_refused_where_it_stands() {
    run(async {
        let Server { database, .. } = &Server::open(SHOPS).await;
        let refused = async |operation: String, words: &str, path: Json| {
            let response = ask(database, &Session::admin(), &operation).await;
            assert_eq!(assert_error(&response, "BAD_USER_INPUT", words)["inputPath"], path, "{response}");
        };
        for (point, words) in [
            ("{ latitude: 120, longitude: 30 }", "swapped?"),
            ("{ latitude: 0, longitude: -181 }", "from -180 to 180"),
            ("{ latitude: 0, longitude: 0, height: 3 }", "just latitude and longitude"),
            (r#"{ latitude: "1", longitude: 0 }"#, "a number of degrees"),
            (r#"{ type: "Point", coordinates: [1, 2, 3, 4] }"#, "has 4 values"),
            (r#"{ type: "Point", coordinates: [1, 2, "high"] }"#, "A height is a number"),
            ("[1, 2]", "not a list"),
        ] {
            let create = format!(r#"mutation {{ createShop(data: {{ name: "a", at: {point} }}) {{ __typename }} }}"#);
            refused(create, words, json!(["data", "at"])).await;
            refused(format!("{{ {} }}", nearest(point)), words, json!(["orderBy", 0, "distance", "at"])).await;
        }
        let count = |test: &str| format!("{{ shops(where: {{ at: {{ {test} }} }}) {{ totalCount }} }}");
        let negative = count(&format!("near: {{ point: {BONN}, meters: -1 }}"));
        refused(negative, "from 0", json!(["where", "at", "near", "meters"])).await;
        for (shape, words) in [
            (r#""Polygon", coordinates: [[[0, 0], [1, 0], [1, 1], [0, 1]]]"#, "is open"),
            (r#""Polygon", coordinates: [[[0, 0], [1, 0], [0, 0]]]"#, "at least 4"),
            (r#""Polygon", coordinates: [[0, 0]]"#, "where a list belongs"),
            (r#""MultiPolygon", coordinates: []"#, "at least one"),
            (r#""Polygon", coordinates: [[[0, 0], [541, 0], [1, 1], [0, 0]]]"#, "from -540 to 540"),
            (r#""Feature", geometry: null"#, "Polygon or MultiPolygon"),
            (r#""FeatureCollection", features: []"#, "at least one feature"),
            (r#""LineString", coordinates: [[0, 0], [1, 0]]"#, "Polygon or MultiPolygon"),
        ] {
            refused(count(&format!("within: {{ type: {shape} }}")), words, json!(["where", "at", "within"])).await;
        }
        for (sides, words) in [("south: 0, north: 1", "has no east"), ("east: 1, south: 2, north: 1", "no latitude")] {
            refused(count(&format!("within: {{ west: 0, {sides} }}")), words, json!(["where", "at", "within"])).await;
        }
        let long = json!({ "shape": { "type": "Polygon", "coordinates": [vec![[0, 0]; 100_001]] } });
        let query = format!("query ($shape: GeoShape) {}", count("within: $shape"));
        let response = database.execute(request(&query, long).into(), &Session::admin()).await;
        assert_error(&json(&response), "BAD_USER_INPUT", "at most 100000 positions");
    });
}

#[test]
fn a_cursor_belongs_to_its_origin() {
    run(async {
        let Server { database, .. } = &Server::open(SHOPS).await;
        shop(database, "a", BONN).await;
        let cursor = read(database, &nearest(BONN).replace("nodes { name }", "pageInfo { endCursor }")).await;
        let after = |point| format!("{{ {} }}", nearest(point).replace("first: 1", &format!("after: {cursor:?}")));
        assert_eq!(ask(database, &Session::admin(), &after(BONN)).await["data"]["shops"]["nodes"], json!([]));
        assert_error(&ask(database, &Session::admin(), &after(ROME)).await, "INVALID_CURSOR", "another orderBy");
    });
}

#[test]
fn live_queries_the_past_and_bulk_writes_follow_places() {
    run(async {
        let Server { database, .. } = &Server::open(SHOPS).await;
        shop(database, "rome", ROME).await;
        let before = shop(database, "cologne", COLOGNE).await;
        let mut live = subscribe(database, &nearest(BONN), "cologne").await;
        let around = format!("where: {{ at: {} }}", near(BONN, 1_000));
        let mut count = subscribe(database, &format!("shops({around}) {{ totalCount }}"), "0").await;
        shop(database, "bonn", BONN).await;
        assert_eq!((live.next().await, count.next().await), ("bonn".to_owned(), "1".to_owned()));
        let past = format!("query @asOf(version: \"{:016}\") {{ {} }}", before.0, nearest(BONN));
        assert_eq!(values(&ask(database, &Session::admin(), &past).await), "cologne");
        write(database, &format!("updateShops({around}, data: {{ at: null }})")).await;
        assert_eq!((live.next().await, count.next().await), ("cologne".to_owned(), "0".to_owned()));
    });
}

#[test]
fn rules_and_checks_take_regions_and_a_closed_place_has_no_distance() {
    run(async {
        let schema = r#"
            type User @collection @account(login: "name") { id: ID! name: String! @unique team: String home: GeoPoint }
            type Shop @collection @access(to: [READ], role: "user", where: { at: { near: { point: "$user.home", meters: 50000 } } }) {
              id: ID! name: String! @unique
              at: GeoPoint @index(kind: GEO) @check(expr: { near: { point: { latitude: 50, longitude: 7 }, meters: 2000000 } })
              safe: GeoPoint @access(to: [READ], role: "staff")
              owner: GeoPoint @access(to: [READ], role: "user", where: { name: { eq: "rome" } })
            }"#;
        let Server { database, .. } = &Server::open(schema).await;
        shop(database, "rome", ROME).await;
        shop(database, "cologne", COLOGNE).await;
        let far = r#"mutation { createShop(data: { name: "a", at: { latitude: 0, longitude: 0 } }) { __typename } }"#;
        assert_error(&ask(database, &Session::admin(), far).await, "CHECK_VIOLATION", "");
        let ann = user(database, "ann", "red").await;
        let from_rome = format!("{{ {} }}", nearest(ROME));
        assert_eq!(ask(database, &ann, &from_rome).await["data"]["shops"]["nodes"], json!([]));
        update(database, "User", "ann", &format!("home: {BONN}")).await;
        assert_eq!(values(&ask(database, &ann, &from_rome).await), "cologne");
        for field in ["safe", "owner"] {
            let filter = format!("{{ shops(where: {{ {field}: {} }}) {{ totalCount }} }}", near(BONN, 1));
            for operation in [filter, from_rome.replace("at:", &format!("{field}:"))] {
                assert_error(&ask(database, &ann, &operation).await, "GRAPHQL_VALIDATION_FAILED", field);
            }
        }
    });
}

#[test]
fn distances_lead_through_relations_and_give_way_to_a_field() {
    run(async {
        let schema = r#"
            type Shop @collection { id: ID! name: String! @unique distance: Int at: GeoPoint door: Door }
            type Door { at: GeoPoint! @default(value: { latitude: 0, longitude: 1 }) }
            type Offer @collection { id: ID! name: String! shop: Shop @relation }"#;
        let Server { database, .. } = &Server::open(schema).await;
        create(database, "Shop", "a", &format!("at: {BONN} distance: 2 door: {{}}")).await;
        create(database, "Shop", "b", &format!("at: {ROME} distance: 1")).await;
        for name in ["b", "a"] {
            create(database, "Offer", name, &format!("shop: {{ connect: {{ name: {name:?} }} }}")).await;
        }
        let first = async |list: &str, key: String| {
            read(database, &format!("{list}(orderBy: {key}, first: 1) {{ edges {{ node {{ name }} distance }} }}"))
                .await
        };
        assert_eq!(first("shops", "{ distance: ASC }".into()).await, "b null");
        assert_eq!(first("shops", format!("{{ distance_: {{ at: {BONN} }} }}")).await, "a 0.0");
        assert_eq!(first("offers", format!("{{ shop: {{ distance_: {{ at: {BONN} }} }} }}")).await, "a 0.0");
        let door = "{ door: { distance: { at: { latitude: 0, longitude: 0 } } } }";
        assert!(first("shops", door.into()).await.starts_with("a 111195.08"));
    });
}

#[test]
fn json_and_embedded_values_convert_to_places_and_back() {
    run(async {
        let schema = |of: &str| {
            let embedded = if of == "Spot" { "type Spot { latitude: Float! longitude: Float! }" } else { "" };
            format!("type Shop @collection {{ id: ID! name: String! at: {of} }} {embedded}")
        };
        let Server { database, .. } = &Server::open(&schema("JSON")).await;
        shop(database, "a", r#"{ type: "Point", coordinates: [7.1, 50.73] }"#).await;
        for (of, selection) in
            [("GeoPoint @index(kind: GEO)", ""), ("Spot", "{ latitude longitude }"), ("GeoPoint", ""), ("JSON", "")]
        {
            let options = ApplyOptions { force: true, ..ApplyOptions::default() };
            database.apply_schema(&schema(of), options).await.unwrap();
            assert_eq!(read(database, &format!("shops {{ nodes {{ at {selection} }} }}")).await, "50.73 7.1", "{of}");
        }
    });
}
