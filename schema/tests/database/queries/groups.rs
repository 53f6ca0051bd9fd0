//! Groups in a time zone and by the elements of lists, their nodes, and standard deviations.

use crate::access::fixture::{App, INVALID};
use crate::live::fixture::{Host, Session, TASKS, ask, create, delete, subscribe, update, values, write};

const EVENTS: &str =
    "type Event @collection { id: ID! at: DateTime @index on: Date whole: BigInt exact: Decimal real: Float @index }";

/// Replaces all events by one for each value of a field.
fn replace(app: &App, field: &str, values: &str) {
    let data = Vec::from_iter(values.split(' ').map(|value| format!("{{ {field}: {value} }}"))).join(" ");
    app.admin().write("deleteEvents(where: { id: { isNull: false } })");
    app.admin().write(&format!("createEvents(data: [{data}])"));
}

#[test]
fn a_bucket_begins_at_its_first_instant_in_the_zone() {
    let app = App::open(EVENTS);
    let cases = [
        // That day has no midnight.
        (
            "America/Sao_Paulo",
            "DAY",
            "2018-11-04T02:59 2018-11-04T03:00 2018-11-05T01:59 2018-11-05T02:00",
            "2018-11-03T03:00:00Z 1 2018-11-04T03:00:00Z 2 2018-11-05T02:00:00Z 1",
        ),
        (
            "Asia/Kathmandu",
            "HOUR",
            "2026-01-01T00:14 2026-01-01T00:15",
            "2025-12-31T23:15:00Z 1 2026-01-01T00:15:00Z 1",
        ),
        (
            "Asia/Kathmandu",
            "YEAR",
            "2025-12-31T18:14 2025-12-31T18:15",
            "2024-12-31T18:15:00Z 1 2025-12-31T18:15:00Z 1",
        ),
        // Both are 02:30 there, and the day has 25 hours.
        ("Europe/Berlin", "HOUR", "2025-10-26T00:30 2025-10-26T01:30", "2025-10-26T00:00:00Z 1 2025-10-26T01:00:00Z 1"),
        ("Europe/Berlin", "DAY", "2025-10-25T22:00 2025-10-26T22:59", "2025-10-25T22:00:00Z 2"),
        (
            "Europe/Berlin",
            "MONTH",
            "2025-10-31T22:59 2025-10-31T23:00",
            "2025-09-30T22:00:00Z 1 2025-10-31T23:00:00Z 1",
        ),
        // The clocks went from 00:01 back to 23:01, so the first day resumed.
        (
            "America/St_Johns",
            "DAY",
            "2006-10-29T02:29 2006-10-29T02:30 2006-10-29T02:31 2006-10-29T03:30",
            "2006-10-28T02:30:00Z 2 2006-10-29T02:30:00Z 2",
        ),
        (
            "America/New_York",
            "YEAR",
            "0001-01-01T00:00 9999-12-31T23:59",
            "0001-01-01T00:00:00Z 1 9999-01-01T05:00:00Z 1",
        ),
        ("Pacific/Kiritimati", "DAY", "9999-12-31T23:59", "9999-12-31T10:00:00Z 1"),
    ];
    for (zone, bucket, times, expected) in cases {
        replace(&app, "at", &Vec::from_iter(times.split(' ').map(|time| format!("\"{time}:00Z\""))).join(" "));
        let arguments = format!(r#"(by: {{ at: {bucket} }}, timeZone: "{zone}")"#);
        let query = format!(
            "{{ events {{ groups{arguments} {{ key {{ at }} aggregate {{ count }} }} groupCount{arguments} }} }}"
        );
        assert_eq!(app.admin().values(&query), format!("{expected} {}", expected.split(' ').count() / 2), "{zone}");
    }
    replace(&app, "on", r#""2026-01-01""#);
    let dates =
        |zone| format!(r#"{{ events {{ groups(by: {{ on: MONTH }}, timeZone: "{zone}") {{ key {{ on }} }} }} }}"#);
    assert_eq!(app.admin().values(&dates("America/New_York")), "2026-01-01");
    for unknown in ["Mars/Olympus", "Etc/Unknown", "+02:00", ""] {
        let error = &app.admin().ask(&dates(unknown))["errors"][0];
        assert_eq!(error["extensions"]["inputPath"][0], "timeZone", "{unknown}");
    }
}

#[test]
fn a_deviation_is_the_nearest_double_whatever_the_mean() {
    let app = App::open(EVENTS);
    let cases = [
        ("whole", "2 4 4 4 5 5 7 9 null", Some(2.138089935299395)),
        ("whole", "5 null", None),
        ("whole", r#""9223372036854775805" "9223372036854775806" "9223372036854775807""#, Some(1.0)),
        (
            "exact",
            r#""1000000000000000000000000.001" "1000000000000000000000000.003" "1000000000000000000000000.0020""#,
            Some(0.001),
        ),
        ("exact", r#""-1.5" "-1.50""#, Some(0.0)),
        ("real", "1000000000.25 1000000000.5 1000000000.75", Some(0.25)),
        ("real", "-1e308 0 1e308", Some(1e308)),
        ("real", "-5e-324 0 5e-324", Some(5e-324)),
        ("real", "0 2", Some(std::f64::consts::SQRT_2)),
    ];
    let ask = |field| app.admin().ask(&format!("{{ events {{ aggregate {{ it: {field} {{ stddev }} }} }} }}"));
    for (field, values, expected) in cases {
        replace(&app, field, values);
        let answer = ask(field);
        assert_eq!(answer.get("errors"), None);
        assert_eq!(answer["data"]["events"]["aggregate"]["it"]["stddev"].as_f64(), expected, "{values}");
    }
    replace(&app, "real", "-1.7e308 1.7e308");
    assert!(ask("real")["errors"][0]["message"].as_str().unwrap().contains("standard deviation overflows"));
}

#[test]
fn nodes_are_the_first_visible_records_of_each_group() {
    let app = App::blog();
    let best = |filter: &str| {
        let nodes = "best: nodes(orderBy: { views: DESC }, first: 1) { title tags { totalCount } } all: nodes(orderBy: { title: ASC }, first: 9) { title }";
        format!("{{ posts{filter} {{ groups(by: {{ published: true }}) {{ {nodes} }} }} }}")
    };
    assert_eq!(app.admin().values(&best("")), "secret 1 draft secret news 0 hello news");
    assert_eq!(app.admin().values(&best("(where: { views: { lt: 25 } })")), "draft 0 draft hello 2 hello");
    assert_eq!(app.user("ann").values(&best("")), "draft 0 draft news 0 hello news");
    let of_each = "{ users(orderBy: { name: ASC }) { nodes { posts { groups(by: { published: true }) { nodes(first: 1) { title } } } } } }";
    assert_eq!(app.user("ann").values(of_each), "draft hello news");
}

#[test]
fn nodes_count_for_the_cost_and_need_list() {
    let app = App::open(EVENTS);
    let query = |first| {
        format!("{{ events {{ groups(by: {{ whole: true }}, first: 10) {{ nodes(first: {first}) {{ id }} }} }} }}")
    };
    let plan = |first| app.runtime.block_on(app.server.explain(&query(first), serde_json::Value::Null));
    assert!(plan(3).contains("first 3 of each group by id asc"), "{}", plan(3));
    assert_ne!(plan(3).lines().next(), plan(0).lines().next());
    assert_eq!(app.admin().codes(&query(1_000_000)), "PAGE_TOO_LARGE");
    assert_eq!(app.admin().codes(&query(-1)), "BAD_USER_INPUT");
    app.apply(
        r#"type Sum @collection(operations: [AGGREGATE]) { id: ID! size: Int box: Box @relation(inverse: "sums") }
           type Box @collection { id: ID! sums: [Sum!]! @relation(inverse: "box") }"#,
    );
    let within = |part| format!("{{ boxes {{ nodes {{ sums {{ groups(by: {{ size: true }}) {{ {part} }} }} }} }} }}");
    assert_eq!(["nodes { id }", "key { size }"].map(|part| app.admin().codes(&within(part))), [INVALID, ""]);
}

#[tokio::test]
async fn nodes_are_live_and_have_a_past() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "a", r#"rank: 1, project: { create: { name: "p" } }"#).await;
    let then = create(db, "Task", "b", r#"rank: 1, project: { create: { name: "q" } }"#).await;
    let field =
        "tasks { groups(by: { rank: true }) { nodes(orderBy: { project: { name: ASC } }, first: 1) { name } } }";
    let mut first = subscribe(db, field, "a").await;
    update(db, "Project", "p", r#"name: "z""#).await;
    assert_eq!(first.next().await, "b");
    let past = ask(db, &Session::admin(), &format!(r#"query @asOf(version: "{then}") {{ {field} }}"#)).await;
    assert_eq!(values(&past), "a");
}

const WARES: &str = r#"
    enum Size { S M L }
    type Ware @collection @history(retain: "P1D") {
      id: ID! name: String! @unique @search price: Int colours: [String] @index sizes: [Size!] days: [Date!]
      shops: [Shop!]! @relation(inverse: "wares")
    }
    type Shop @collection @history(retain: "P1D") { id: ID! name: String! @unique wares: [Ware!]! @relation(inverse: "shops") }"#;
const WARES_DATA: &str = r#"createWares(data: [
    { name: "wool hat", price: 5, colours: ["red", "blue", "red"], sizes: [L, S], days: ["2026-01-01", "2026-01-02"]
      shops: { create: { name: "north" } } }
    { name: "wool sock", price: 2, colours: ["red", null], sizes: [S] }
    { name: "silk tie", price: 9, colours: [] }
])"#;

#[test]
fn a_record_is_once_in_the_group_of_each_element() {
    let app = App::open(WARES);
    let admin = app.admin();
    admin.write(WARES_DATA);
    let colours = "groups(by: { colours: true }) { key { colours } aggregate { count price { sum } } }";
    for (arguments, selection, expected) in [
        ("first: 1", colours, "null 2 11 blue 1 5 red 2 7"),
        (r#"where: { colours: { has: "blue" } }"#, colours, "blue 1 5 red 1 5"),
        (r#"search: { text: "wool" }"#, colours, "null 1 2 blue 1 5 red 2 7"),
        ("first: 1", "groups(by: { days: MONTH }) { key { days } aggregate { count } }", "null 2 2026-01-01 1"),
        ("first: 1", "groupCount(by: [{ colours: true }, { sizes: true }]) aggregate { count }", "6 3"),
        (
            "first: 1",
            "groups(by: { sizes: true }, orderBy: { sizes: DESC }) { key { sizes } nodes(orderBy: { price: ASC }, first: 1) { name } }",
            "L wool hat S wool sock null silk tie",
        ),
    ] {
        assert_eq!(
            admin.values(&format!("{{ wares({arguments}) {{ {selection} }} }}")),
            expected,
            "{arguments} {selection}"
        );
    }
    assert_eq!(admin.values(&format!("{{ shops {{ nodes {{ wares {{ {colours} }} }} }} }}")), "blue 1 5 red 1 5");
}

#[test]
fn the_combinations_of_long_lists_end_at_the_limit_on_groups() {
    let app = App::open("type Row @collection { id: ID! a: [Int!] b: [Int!] c: [Int!] }");
    let list = Vec::from_iter(0..1_000);
    app.admin().write(&format!("createRow(data: {{ a: {list:?}, b: {list:?}, c: {list:?} }})"));
    assert_eq!(
        app.admin().codes("{ rows { groupCount(by: [{ a: true }, { b: true }, { c: true }]) } }"),
        "QUERY_TOO_COMPLEX"
    );
}

#[test]
fn a_hidden_relative_has_no_group() {
    let app = App::blog();
    let query = "{ posts { groups(by: { tags: true }) { key { tags { name } } aggregate { count } } } }";
    assert_eq!(app.admin().values(query), "null 2 rust 2 flagged 1");
    assert_eq!(app.public().values(query), "null 1 rust 1");
}

#[tokio::test]
async fn groups_by_relatives_are_live_and_have_a_past() {
    let Host { main: db, .. } = &Host::open(WARES).await;
    let then = write(db, WARES_DATA).await;
    let field = r#"wares(search: { text: "wool" }) { groups(by: { shops: true }) { key { shops { name } } aggregate { count } } }"#;
    let mut facet = subscribe(db, field, "null 1 north 1").await;
    update(db, "Shop", "north", r#"wares: { connect: { name: "wool sock" } }"#).await;
    assert_eq!(facet.next().await, "north 2");
    delete(db, "Shop", "north").await;
    assert_eq!(facet.next().await, "null 2");
    let past = ask(db, &Session::admin(), &format!(r#"query @asOf(version: "{then}") {{ {field} }}"#)).await;
    assert_eq!(values(&past), "null 1 north 1");
}
