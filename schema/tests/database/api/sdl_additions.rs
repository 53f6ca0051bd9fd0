//! `@deprecated`, type extensions, the `length` of a text, and `$` outside of rules. Their errors are in
//! `golden/errors.txt`.

use super::generated::declare;
use crate::access::fixture::App;
use insta::assert_snapshot;
use vivarium_schema::catalog::Default;
use vivarium_schema::{Catalog, Input, api, sdl};

const NOTES: &str = r#"
    interface Texted { id: ID! text: String @deprecated(reason: "Use \"body\".") }
    type Note implements Texted @collection {
      id: ID!
      text: String @deprecated(reason: "Use \"body\".") @unique
      stars: Int! @deprecated
      color: Color
    }
    enum Color { RED ROUGE @deprecated(reason: "Use RED.") }"#;

fn plan(app: &App, sdl: &str) -> String {
    let changes = app.runtime.block_on(app.server.database.diff_schema(sdl, None)).unwrap();
    changes.iter().map(|it| format!("{:?} {}: {}\n", it.safety, it.coordinate, it.description)).collect()
}

fn meaning(text: &str) -> Catalog {
    Catalog { sdl: String::new(), ..declare(text) }
}

#[test]
fn a_deprecation_reaches_every_generated_type_that_may_have_it() {
    let generated = api::generate(&declare(NOTES));
    let marked = generated.split("\n\n").filter_map(|definition| {
        let name = definition.lines().find(|line| line.ends_with('{'))?.split(' ').nth(1)?;
        let members = definition.lines().filter(|line| line.contains("@deprecated"));
        let members = Vec::from_iter(members.filter_map(|line| line.trim().split([':', ' ']).next()));
        (!members.is_empty()).then(|| format!("{name}: {}\n", members.join(" ")))
    });
    // `NoteCreate.stars` is required, and `NoteIncrement` has no other field.
    assert_snapshot!(String::from_iter(marked), @r"
    Note: text stars
    NoteWhere: text stars
    NoteOrder: text stars
    NoteAggregate: text stars
    NoteGroupValues: text stars
    NoteGroupKey: text stars
    NoteHaving: stars
    NoteGroupOrder: text stars
    NoteKey: text
    NoteCreate: text
    NoteUpdate: text stars
    NoteField: TEXT STARS
    Texted: text
    TextedWhere: text
    TextedOrder: text
    Color: ROUGE
    ");
}

#[test]
fn what_is_deprecated_still_works_and_is_a_safe_change() {
    let app = App::open(NOTES);
    let admin = app.admin();
    admin.write(r#"createNote(data: { text: "a", stars: 1, color: ROUGE })"#);
    assert_eq!(admin.values(r#"{ notes(where: { text: { eq: "a" } }) { nodes { stars color } } }"#), "1 ROUGE");
    assert_eq!(admin.values(r#"{ __type(name: "Note") { fields { name } } }"#), "id color _meta");
    let reasons = r#"{ __type(name: "Note") { fields(includeDeprecated: true) { deprecationReason } } }"#;
    assert_eq!(admin.values(reasons), r#"null Use "body". No longer supported null null"#);
    let next = NOTES.replace("Int! @deprecated", "Int!").replace("{ RED", "{ RED @deprecated(reason: \"No.\")");
    assert_snapshot!(plan(&app, &next), @r#"
    Safe Note.stars: Removes @deprecated.
    Safe Color.RED: Deprecates it: "No.". It still works.
    "#);
}

#[test]
fn an_extension_means_what_its_definition_would() {
    let extended = r#"
        extend type Note implements Named @index(fields: ["name", "color"]) { color: Color } # before
        type Note @collection { id: ID! # the id
        }
        extend type Note { name: String # inside
        }
        type Tag @collection { id: ID! }
        enum Color { RED } extend enum Color { BLUE }
        interface Named { id: ID! } extend interface Named { name: String }
        union Thing = Note extend union Thing = Tag"#;
    let whole = meaning(
        r#"type Note implements Named @collection @index(fields: ["name", "color"]) {
          id: ID! color: Color name: String }
        type Tag @collection { id: ID! } enum Color { RED BLUE }
        interface Named { id: ID! name: String } union Thing = Note | Tag"#,
    );
    assert_eq!(meaning(extended), whole);
    let inlined = sdl::without_extensions(extended);
    assert_eq!(meaning(&inlined), whole);
    assert!(!inlined.contains("extend"), "{inlined}");
    assert!(["# before", "# the id", "# inside"].iter().all(|comment| inlined.contains(comment)), "{inlined}");
    assert_eq!(sdl::without_extensions(NOTES), NOTES);
}

#[test]
fn a_line_may_end_in_a_carriage_return() {
    assert_eq!(declare("# Notes.\rtype Note @collection { # one\r id: ID! }\r").collections.len(), 1);
    let errors = sdl::declare("# Notes.\rtype Note @collection {\r id: ID! a: Nothing }", None).unwrap_err();
    assert_eq!((errors[0].line, errors[0].column), (3, 13));
}

#[test]
fn length_counts_code_points_in_checks_rules_and_filters() {
    let app = App::open(
        r#"type Bio @collection @access(to: [READ], role: "user", where: { text: { length: { lte: "$jwt.limit" } } }) {
             id: ID! text: String @check(expr: { length: { lte: 5000 } }) }"#,
    );
    let (admin, create) = (app.admin(), |text: &str| format!("createBio(data: {{ text: \"{text}\" }})"));
    for text in ["", "é😀", &"ü".repeat(5000)] {
        admin.write(&create(text));
    }
    admin.write("createBio(data: {})");
    admin.refused("CHECK_VIOLATION", &create(&"a".repeat(5001)));
    let count = |filter: &str| admin.values(&format!("{{ bios(where: {filter}) {{ totalCount }} }}"));
    assert_eq!(count("{ text: { length: { eq: 2 }, ignoreCase: true } }"), "1");
    assert_eq!(count("{ not: { text: { length: { eq: 2 } } } }"), "2");
    assert_eq!(count("{ text: { length: { gte: 0 } } }"), "3");
    admin.refused("BAD_USER_INPUT", "deleteBios(where: { text: { length: {} } })");
    assert_eq!(app.jwt(serde_json::json!({ "limit": 2 })).values("{ bios { totalCount } }"), "2");
    assert_eq!(app.jwt(serde_json::json!({ "limit": "2x" })).values("{ bios { totalCount } }"), "0");
}

#[test]
fn two_dollars_in_a_default_are_one() {
    let app = App::open(
        r#"type Fee @collection { id: ID! a: String @default(value: "$$5") b: String @default(value: "$5")
             c: [String!] @default(value: ["$$$", "a$$"]) d: JSON @default(value: { x: "$$user.id" }) }"#,
    );
    assert_eq!(app.admin().values("mutation { createFee(data: {}) { fee { a b c d } } }"), "$5 $5 $$ a$$ $user.id");
    for text in ["$", "$$", "$$$", "$5", "$user", "$jwt.sub", "$$user.id"] {
        let value = Input::List(vec![Input::String(text.to_owned())]);
        assert_eq!(sdl::unescaped(&sdl::escaped(&value)), value);
    }
}

#[test]
fn a_stored_schema_of_an_earlier_release_is_read_with_warnings() {
    let text = r#"type Vote @collection @access(to: [READ], role: "user") @table(name: "ballots") {
        id: ID! candidate: ID! @check(expr: { ne: "$user.id" }) fee: String @default(value: "$$5") }"#;
    assert_eq!(sdl::declare(text, None).unwrap_err()[0].rule, "caller-value");
    let mut stored = sdl::declare_stored(text).unwrap();
    stored.collections[0].fields[1].default = Some(Default::Value(Input::String("$$5".to_owned())));
    assert_eq!(sdl::declare(text, Some(&stored)).as_ref(), Ok(&stored), "a restart applies the same file");
    let warnings = sdl::stored_warnings(&stored);
    let [check, default] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(check.contains("@access(check:)") && default.contains("Vote.fee"), "{warnings:?}");
    assert_eq!(sdl::stored_warnings(&declare(&text.replace("$user.id", "$5"))), Vec::<String>::new());
}

#[test]
fn an_edit_keeps_the_defaults_that_an_earlier_release_stored() {
    let text = r#"type Fee @collection { id: ID! a: String @default(value: "$$5") b: String @default(value: "$5")
        c: JSON @default(value: { x: ["$$", "a$$"] }) }"#;
    let escaped = text.replace(r#""$$"#, r#""$$$"#);
    let mut stored = declare(&escaped);
    assert_eq!(sdl::editable_text(&stored), escaped);
    stored.sdl = text.to_owned();
    assert_eq!(declare(&sdl::editable_text(&stored)).collections, stored.collections);
}

#[test]
fn the_deepest_value_that_is_accepted_can_be_read_back() {
    let schema = |depth: usize| {
        let (open, close) = ("{ a: ".repeat(depth), "}".repeat(depth));
        format!("type T @collection {{ id: ID! n: Int a: JSON @default(value: {open} 1 {close}) }}")
    };
    let refused = (1..60).find(|depth| sdl::declare(&schema(*depth), None).is_err()).unwrap();
    assert_eq!(sdl::declare(&schema(refused), None).unwrap_err()[0].rule, "limit");
    let app = App::open("type T @collection { id: ID! n: Int }");
    app.admin().write("createT(data: {})");
    // A backfill stores the catalog inside other values.
    app.apply(&schema(refused - 1).replace("n: Int", "n: Int @index"));
    assert_eq!(app.admin().values("{ ts { totalCount } }"), "1");
}
