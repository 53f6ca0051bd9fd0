//! Places through SQL, REST, export and import.

use super::fixture::SqlServer;
use crate::instance::cli;
use serde_json::{Value, json};

const CITIES: &str = "CREATE TABLE cities (name text PRIMARY KEY, at point);
    CREATE INDEX ON cities USING gist (at);
    INSERT INTO cities VALUES ('Bonn', '(7.1,50.73)'), ('Cologne', point(6.96, 50.94)), ('Rome', point '12.5,41.9'),
        ('Atlantis', NULL)";

pub fn search(server: &SqlServer, plural: &str, body: &Value) -> Value {
    let (path, headers) = (format!("/rest/{plural}/search"), [("content-type", "application/json")]);
    server.request("POST", &path, &headers, body.to_string().as_bytes()).json()
}

#[test]
fn sql_finds_places_by_their_index() {
    let server = SqlServer::start();
    let mut session = server.session(CITIES);
    let bonn =
        "SELECT at, at[0], at[1], to_json(at), round(meters(at, '(6.96,50.94)')) FROM cities WHERE name = 'Bonn'";
    assert_eq!(session.rows(bonn), r#"(7.1,50.73)|7.1|50.73|"(7.1,50.73)"|25336"#);
    let names = |tail: &str| format!("SELECT string_agg(name, ' ') FROM (SELECT name FROM cities {tail}) AS found");
    for (tail, expected, step) in [
        ("WHERE meters(at, point(7, 51)) < 50000 ORDER BY name || ''", "Bonn Cologne", "index at_geo"),
        ("WHERE NOT meters(at, point(7, 51)) < 50000", "Rome", "scan of all"),
        ("ORDER BY meters(point(12, 42), at) LIMIT 2", "Rome Bonn", "growing circles"),
        ("ORDER BY meters(at, point(12, 42)) LIMIT 2 OFFSET 2", "Cologne Atlantis", "growing circles"),
        ("WHERE length(name) > 4 ORDER BY meters(at, point(12, 42)) LIMIT 1", "Cologne", "growing circles"),
        ("ORDER BY meters(at, point(12, 42)) DESC LIMIT 2", "Atlantis Cologne", "scan of all"),
    ] {
        assert_eq!(session.rows(&names(tail)), expected, "{tail}");
        let plan = session.rows(&format!("EXPLAIN {}", names(tail)));
        assert!(plan.contains(step), "{tail}\n{plan}");
    }
    session.fails("SELECT meters(at, point(0, 91)) FROM cities", "22023");
    session.fails("SELECT * FROM cities WHERE at = '(1,2)'", "42883");
    session.fails("SELECT '(1;2)'::point", "22P02");
    session.fails("CREATE INDEX ON cities (at)", "42704");
    assert!(session.query("INSERT INTO cities VALUES ('Swapped', '(30,120)')").report(b'E', b'M').contains("swapped"));
    session.run("ALTER TABLE cities ADD home point NOT NULL DEFAULT '(1,2.5)'");
    session.run("ALTER TABLE cities ALTER home TYPE point");
    assert_eq!(session.rows("INSERT INTO cities (name) VALUES ('New') RETURNING home"), "(1,2.5)");
    session.run("ALTER TABLE cities RENAME at TO spot");
    session.run("ALTER TABLE cities DROP COLUMN spot");
}

#[test]
fn rest_filters_by_regions_and_sorts_by_distance() {
    let server = SqlServer::start();
    server.session(CITIES);
    let near = server.get("/rest/cities?at.near=50.7,7.1,5000&fields=at", None).json();
    assert_eq!(near["nodes"][0]["at"], json!({ "latitude": 50.73, "longitude": 7.1 }), "{near}");
    assert_eq!(server.get("/rest/cities?at.near=50.7,7.1", None).json()["parameter"], "at.near");
    let north = json!({ "type": "Polygon", "coordinates": [[[0, 45], [20, 45], [10, 60], [0, 45]]] });
    let order = json!({ "distance": { "at": { "latitude": 50.94, "longitude": 6.96 } } });
    let mut body = json!({ "at.within": north, "orderBy": order, "first": 1, "after": null });
    let first = search(&server, "cities", &body);
    assert_eq!((&first["nodes"][0]["name"], &first["edges"]), (&json!("Cologne"), &json!([{ "distance": 0.0 }])));
    body["after"] = first["pageInfo"]["endCursor"].clone();
    let second = search(&server, "cities", &body);
    assert_eq!((&second["nodes"][0]["name"], &second["pageInfo"]["hasNextPage"]), (&json!("Bonn"), &json!(false)));
    assert_eq!(search(&server, "cities", &json!({ "name": null }))["status"], 400);
    assert!(server.get("/openapi.json", None).json()["paths"]["/rest/cities/search"]["post"].is_object());
}

#[test]
fn places_survive_an_export_and_geojson_points_import_as_places() {
    let server = SqlServer::start();
    let run = |line: &str| cli(&server.dir, line).env("VIVARIUM_URL", &server.server.url).exit(0).0;
    let (mut session, read) = (server.session(CITIES), "SELECT * FROM cities ORDER BY name");
    let rows = session.rows(read);
    for (flag, file) in [("", "City.jsonl"), (" --csv", "City.csv")] {
        run(&format!("export --all{flag} --out {file}.d"));
        session.run("DELETE FROM cities");
        run(&format!("import {file}.d/{file}"));
        assert_eq!(session.rows(read), rows);
    }
    let geometry = json!({ "type": "Point", "coordinates": [7.1, 50.73] });
    let feature = json!({ "type": "Feature", "properties": { "name": "Bonn" }, "geometry": geometry });
    server.dir.write("towns.geojson", &json!({ "type": "FeatureCollection", "features": [feature] }).to_string());
    assert!(run("schema infer towns.geojson").contains("geometry: GeoPoint!"));
    session.run("CREATE TABLE towns (name text PRIMARY KEY, geometry point)");
    run("import towns.geojson");
    assert_eq!(session.rows("SELECT * FROM towns"), "Bonn|(7.1,50.73)");
    let summit = json!({ "name": "Zugspitze", "geometry": { "type": "Point", "coordinates": [10.98, 47.42, 2962] } });
    server.dir.write("summits.jsonl", &summit.to_string());
    assert!(run("schema infer summits.jsonl").contains("a GeoPoint, which keeps no height"));
    session.run("CREATE TABLE summits (name text PRIMARY KEY, geometry point)");
    run("import summits.jsonl");
    assert_eq!(session.rows("SELECT * FROM summits"), "Zugspitze|(10.98,47.42)");
}
