//! Filters on strings in JSON and on elements of lists, the random order, and the directives that split a response.

use crate::access::fixture::{App, INVALID};

const NOTES: &str = r#"
    type Note @collection @index(fields: ["extra.to"])
      @access(to: [READ], role: "reader", where: { or: [{ tags: { some: { startsWith: "pub" } } }, { extra: { path: ["to"], text: { eq: "all" } } }] }) {
      id: ID!
      number: Int! @unique
      extra: JSON
      tags: [String] @index @search
      scores: [Int!] @check(expr: { some: { gt: 0 } })
    }"#;

fn notes() -> App {
    let app = App::open(NOTES);
    app.admin().write(
        r#"createNotes(data: [
          { number: 1, extra: { to: "My Neighbour" }, tags: ["low light", "lower"], scores: [1, 9] }
          { number: 2, extra: { to: ["neighbour"] }, tags: ["public", null], scores: [5] }
          { number: 3, extra: { to: "all" }, tags: [] }
          { number: 4, extra: { to: 7 } }
          { number: 5 }
        ])"#,
    );
    app
}

#[test]
fn text_and_some_test_a_part_of_a_value() {
    let app = notes();
    let query =
        |filter| format!("{{ notes(where: {{ {filter} }}, orderBy: {{ number: ASC }}) {{ nodes {{ number }} }} }}");
    for (filter, numbers) in [
        (r#"extra: { path: ["to"], text: { contains: "neigh", ignoreCase: true } }"#, "1"),
        (r#"extra: { path: ["to"], contains: "neighbour" }"#, "2"),
        (r#"extra: { path: ["to"], text: { gt: "A" } }"#, "1 3"),
        (r#"extra: { path: ["to"], text: { in: ["all", "7"] } }"#, "3"),
        (r#"not: { extra: { path: ["to"], text: { regex: "^a" } } }"#, "1 2 4"),
        (r#"tags: { some: { startsWith: "low" } }"#, "1"),
        (r#"not: { tags: { some: { startsWith: "low" } } }"#, "3"),
        ("tags: { some: { isNull: true } }", "2"),
        ("tags: { some: { length: { eq: 6 } } }", "2"),
        ("scores: { some: { gt: 2, lt: 8 } }", "2"),
    ] {
        assert_eq!(app.admin().values(&query(filter)), numbers, "{filter}");
    }
    assert_eq!(app.key(&["reader"]).values(&query("")), "2 3");
    app.admin().refused("CHECK_VIOLATION", "createNote(data: { number: 6, scores: [0, -1] })");
    for filter in [r#"tags: { some: { matches: "low" } }"#, r#"extra: { text: { matches: "low" } }"#] {
        assert!(app.admin().ask(&query(filter)).to_string().contains("matches searches a whole field"), "{filter}");
    }
}

#[test]
fn a_seed_gives_one_order_on_all_pages_and_to_all_callers() {
    let app = notes();
    let data = Vec::from_iter(
        (6..30).map(|number| format!(r#"{{ number: {number}, tags: ["{}"] }}"#, ["pub", "own"][number % 2])),
    );
    app.admin().write(&format!("createNotes(data: [{}])", data.join(" ")));
    let all = |seed| format!("{{ notes(orderBy: {{ _random: {seed} }}, first: 50) {{ nodes {{ number }} }} }}");
    let shuffled = app.admin().values(&all(7));
    assert_ne!(app.admin().values(&all(8)), shuffled);
    let is_visible = |number: &&str| number.parse::<u32>().is_ok_and(|it| it == 2 || it == 3 || it > 5 && it % 2 == 0);
    assert_eq!(app.key(&["reader"]).values(&all(7)), Vec::from_iter(shuffled.split(' ').filter(is_visible)).join(" "));
    let first =
        app.admin().values("{ notes(orderBy: { _random: 7 }, first: 10) { nodes { number } pageInfo { endCursor } } }");
    let (first, cursor) = first.rsplit_once(' ').unwrap();
    let rest =
        |seed| format!(r#"{{ notes(orderBy: {{ _random: {seed} }}, after: "{cursor}") {{ nodes {{ number }} }} }}"#);
    assert_eq!(format!("{first} {}", app.admin().values(&rest(7))), shuffled);
    assert_eq!(app.admin().codes(&rest(8)), "INVALID_CURSOR");
}

#[test]
fn a_cursor_survives_a_new_value_in_front_of_its_enum() {
    let schema = |values| format!("enum Size {{ {values} }} type Pot @collection {{ id: ID! size: Size! }}");
    let app = App::open(&schema("M L"));
    app.apply(&schema("S M L"));
    app.admin().write("createPots(data: [{ size: L }, { size: S }, { size: M }])");
    let cursor = app.admin().values("{ pots(orderBy: { size: ASC }, first: 2) { pageInfo { endCursor } } }");
    app.apply(&schema("XS S M L"));
    let rest = format!(r#"{{ pots(orderBy: {{ size: ASC }}, after: "{cursor}") {{ nodes {{ size }} }} }}"#);
    assert_eq!(app.admin().values(&rest), "L");
}

#[test]
fn the_errors_for_defer_and_stream_say_what_to_do_instead() {
    let app = App::open(NOTES);
    for (query, advice) in [
        ("{ notes { ... @defer { totalCount } } }", "send the slow part as a second query"),
        ("{ notes { nodes @stream(initialCount: 1) { id } } }", "page by page"),
    ] {
        let error = &app.admin().ask(query)["errors"][0];
        assert_eq!(error["extensions"]["code"], INVALID);
        assert!(error["message"].as_str().unwrap().contains(advice), "{error}");
    }
}
