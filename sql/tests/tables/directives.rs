//! `@table`, `@column` and `@sql` in the SDL, and the outline that DDL edits.

use super::{declare, read};
use vivarium_schema::sdl::outline::Outline;
use vivarium_schema::{Catalog, sdl};

const MAPPED: &str = r#"
    type User @collection @table(name: "people", key: "no") { id: ID! no: Int! @unique @column(name: "id") mood: Mood }
    type Post @collection { id: ID! author: User @column(name: "by") size: Size }
    type Size { width: Int @column(name: "w", type: "smallint") }
    enum Mood @sql(name: "feeling") { SO_SO @sql(name: "so-so") }"#;

#[test]
fn mistakes_are_explained() {
    let user = |directives: &str, fields: &str| format!("type User @collection {directives} {{ id: ID! {fields} }}");
    let cases = [
        (user(r#"@table(key: "mial")"#, "mail: String! @unique"), "Did you mean mail? [table-key]"),
        (user(r#"@table(key: "id")"#, "a: Int"), "User.id is the key unless another is named"),
        (user(r#"@table(key: "a")"#, "a: Int @unique"), "primary key, which is never null"),
        (user(r#"@table(key: "a")"#, "a: Int!"), "add @unique to User.a."),
        (user(r#"@table(key: "a")"#, "a: Int! @unique @hidden"), "is @hidden and has no column"),
        (user(r#"@table(key: ["a", "b"])"#, "a: Int! b: Int!"), r#"add @unique(fields: ["a", "b"]) to User."#),
        (user(r#"@table(key: "a")"#, "a: User! @unique"), "leads through more than 4 references"),
        (user(r#"@table(name: "")"#, "a: Int"), "has 1 to 255 bytes"),
        (user(r#"@table(name: "t")"#, r#"all: [User!]! @table(name: "t")"#), r#"Another table is called "t""#),
        (user("", r#"a: Int @column(name: "x") b: Int @column(name: "x")"#), r#"Another column is called "x""#),
        (user("", r#"a: Int @column(name: ["x", "y"])"#), "User.a has one column"),
        (user("", r#"all: [User!]! @column(name: "x")"#), "User.all has 2 columns"),
        (user("", r#"a: Int @table(name: "x")"#), "specifies the table of a many-to-many relation"),
        (user("", r#"a: Int @column(type: "real")"#), "The type real is for fields of Float"),
        (user("", r#"a: Int @column(type: "money")"#), "is one of smallint, real, numeric, varchar"),
        (user("", r#"a: Int @default(value: 1) @column(default: "2")"#), "is filled otherwise"),
        (user("", r#"a: Int @column(references: "a")"#), "is not a to-one reference"),
        (user("", r#"a: Int boss: User @column(references: "a")"#), "add @unique to User.a."),
        (user("", r#"boss: User staff: [User!]! @relation(field: "boss") @column(name: "x")"#), "has no column"),
        (r#"type Size @table(name: "s") { a: Int }"#.to_owned(), "an embedded value, which has no table"),
        (user(r#"@table(schema: "old")"#, "a: Int"), r#"add `extend schema @sqlSchema(name: "old")`"#),
        (r#"extend schema @sqlSchema(name: "pg_mine")"#.to_owned(), "is reserved for system schemas"),
        (r#"extend schema @sqlSchema(name: "a") @sqlSchema(name: "a")"#.to_owned(), "exists already"),
        (r#"enum Mood { A @sql(name: "a", schema: "public") }"#.to_owned(), "A value has no schema"),
        (r#"enum Mood { A B @sql(name: "A") }"#.to_owned(), r#"Another label is called "A""#),
    ];
    for (text, expected) in cases {
        let errors = sdl::declare(&text, None).expect_err(&text);
        assert!(errors.len() == 1 && errors[0].to_string().contains(expected), "{text}\n{errors:#?}");
    }
}

#[test]
fn a_stored_catalog_has_the_new_members_only_if_they_are_used() {
    let members = [r#""table":"#, r#""column":"#, r#""sql_name":"#];
    for (text, is_used) in [(read("examples/shop/schema.graphql"), false), (MAPPED.to_owned(), true)] {
        let stored = serde_json::to_string(&declare(&text)).unwrap();
        assert_eq!(members.map(|member| stored.contains(member)), [is_used; 3]);
        assert_eq!(serde_json::from_str::<Catalog>(&stored).unwrap(), declare(&text));
    }
}

#[test]
fn a_catalog_that_an_older_release_rewrote_gets_its_names_back() {
    // A second version, whose IDs are not those of a first declaration.
    let first = declare("type Gone @collection { id: ID! } type User @collection { id: ID! gone: Int mood: Int }");
    let catalog = sdl::declare(MAPPED, Some(&first)).unwrap();
    let mut rewritten = catalog.clone();
    for collection in &mut rewritten.collections {
        collection.table = None;
        collection.fields.iter_mut().for_each(|field| field.column = None);
    }
    rewritten.embedded[0].fields[0].column = None;
    (rewritten.enums[0].sql_name, rewritten.enums[0].values[0].sql_name) = (None, None);
    assert_ne!(rewritten, catalog);
    assert_eq!(sdl::with_sql_names(rewritten), catalog);
}

#[test]
fn an_outline_prints_the_text_that_it_read() {
    let files =
        ["examples/shop/schema.graphql", "examples/teams/schema.graphql", "schema/tests/golden/everything.graphql"];
    let odd = "\u{feff}union U = | A | B,\r\n\"é\"type A implements & I@collection{id:ID!,a:[ Int ! ] !@x(a:\")\")}enum E{A,B}#";
    for text in files.map(read).into_iter().chain([odd, "", "# nothing\n"].map(str::to_owned)) {
        assert_eq!(Outline::parse(&text).unwrap().to_string(), text);
    }
    let outline = Outline::parse(odd).unwrap();
    let member = &outline.definitions[1].members[1];
    assert_eq!((&*member.name, &*member.field_type, &*member.directives[0].name), ("a", "[ Int ! ] !", "x"));
}

#[test]
fn annotations_come_back_after_an_older_release_rewrote_them() {
    let text = r#"type Team @collection @table(key: "no") @check(expr: { no: { gt: 0 } }, sql: "positive") {
        id: ID! no: Int! @unique @autoIncrement @sequence(name: "teams_no_seq", kind: SERIAL) @column(name: "n")
        code: String @unique(constraint: UNIQUE) up: Team @foreignKey @column(name: "up")
        made: DateTime @column(type: "timestamp") @default(now: true, sql: "CURRENT_TIMESTAMP") }"#;
    let catalog = declare(text);
    assert!(sdl::is_annotated(&catalog));
    let mut rewritten = catalog.clone();
    let team = &mut rewritten.collections[0];
    (team.index_mappings, team.checks[0].name) = (Vec::new(), None);
    for column in team.fields.iter_mut().filter_map(|field| field.column.as_mut()) {
        (column.declared, column.sequence, column.foreign_key) = (None, None, None);
    }
    assert!(!sdl::is_annotated(&rewritten));
    assert_eq!(sdl::with_sql_names(rewritten), catalog);
}
