//! DDL to SDL and back. Each case of `ddl.txt` has a title (`##`), the initial SDL (`<`), statements (`>`), and
//! results.

use super::{assert_golden, declare, read};
use std::fmt::Write;
use vivarium_schema::{Catalog, sdl};
use vivarium_sql::ddl::{self, Draft};
use vivarium_sql_engine::{Error, parse};

fn sentences(error: &Error) -> String {
    let parts = [Some(&error.message), error.detail.as_ref(), error.hint.as_ref()];
    format!("{} {}", error.code, Vec::from_iter(parts.into_iter().flatten().cloned()).join(" | "))
}

/// The answers to the statements of one transaction, and the SDL of each step.
fn run(before: &str, statements: &[&str], links: bool) -> String {
    let mut catalog = declare(before);
    let draft = Draft::new(&catalog).expect("the SDL was declared");
    let (mut draft, mut out) = (if links { draft.linking() } else { draft }, String::new());
    if !links {
        draft.set_database("main");
    }
    for statement in parse(&statements.join("\n")).expect("the case is SQL") {
        assert!(ddl::is_ddl(&statement), "{statement}");
        let text = draft.sdl();
        match draft.apply(&statement) {
            Ok(outcome) => out.extend(outcome.notices.iter().map(|notice| format!("NOTICE {notice}\n"))),
            Err(error) => {
                assert_eq!(draft.sdl(), text, "a failed statement changes nothing");
                out += &format!("ERROR {}\n", sentences(&error));
            }
        }
    }
    let steps = match draft.finish() {
        Ok(steps) => steps,
        Err(error) => return out + &format!("ERROR {}\n", sentences(&error)),
    };
    for (at, step) in steps.iter().enumerate() {
        out.extend(step.must_be_empty.iter().map(|each| format!("UNLESS EMPTY {}\n", sentences(&each.error))));
        let text = if step.sdl == before { "(unchanged)" } else { step.sdl.trim_end() };
        writeln!(out, "STEP {}\n{text}", at + 1).expect("a string takes any text");
        catalog = sdl::declare(&step.sdl, Some(&catalog)).expect("each step follows the one before");
        catalog.collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
    }
    assert_round_trip(&catalog);
    out
}

/// The DDL of a catalog makes a catalog with the same DDL.
fn assert_round_trip(catalog: &Catalog) {
    let (printed, mut draft) = (ddl::print(catalog), Draft::for_dump());
    draft.set_database("main");
    for statement in parse(&printed).expect("printed DDL is SQL") {
        draft.apply(&statement).unwrap_or_else(|error| panic!("{statement}\n{}", sentences(&error)));
    }
    let again = ddl::print(&declare(&draft.finish().expect("the DDL is consistent")[0].sdl));
    assert!(again == printed, "{printed}\n-- becomes\n{again}");
}

#[test]
fn statements_edit_the_sdl() {
    let file = read("sql/tests/tables/ddl.txt");
    let mut out = String::new();
    for case in file.split("\n## ").map(|case| case.trim_start_matches("## ")) {
        let title = case.lines().next().expect("a case has a title");
        let marked = |mark: char| Vec::from_iter(case.lines().filter(|line| line.starts_with(mark)));
        let unmarked = |mark: char| Vec::from_iter(marked(mark).into_iter().map(|line| line.get(2..).unwrap_or("")));
        let before: String = unmarked('<').into_iter().flat_map(|line| [line, "\n"]).collect();
        let given = [marked('<'), marked('>')].concat().join("\n");
        out += &format!("## {title}\n{given}\n{}\n", run(&before, &unmarked('>'), title.starts_with("Dump")));
    }
    assert_golden("ddl.txt", &format!("{}\n", out.trim_end()));
}

#[test]
fn trigram_indexes_are_not_listed_and_outlive_edits() {
    let before = r#"type City @collection @index(fields: ["land", "name"], kind: TRIGRAM) {
        id: ID! land: String name: String @index(kind: TRIGRAM) @index
    }"#;
    assert_eq!(ddl::print(&declare(before)).matches("CREATE INDEX").count(), 1);
    let after = run(before, &["DROP INDEX cities_name_idx;", "ALTER TABLE cities DROP COLUMN land;"], false);
    assert!(!after.contains("ERROR") && after.matches("@index").count() == 1 && after.contains("TRIGRAM"), "{after}");
}

#[test]
fn search_outlives_edits_of_its_column_and_of_its_per() {
    let before = r#"type Post @collection { id: ID! team: Int body: String @search(language: "en", per: "team") }"#;
    assert!(!ddl::print(&declare(before)).contains("INDEX"));
    let edits = ["ALTER TABLE posts RENAME body TO text;", "ALTER TABLE posts DROP COLUMN team;"];
    let after = run(before, &edits, false);
    assert!(!after.contains("ERROR") && after.contains(r#"@search(language: "en")"#), "{after}");
}

#[test]
fn the_shop_is_printed_as_tables() {
    assert_golden("shop.sql", &ddl::print(&declare(&read("examples/shop/schema.graphql"))));
}

#[test]
fn printed_schemas_give_the_same_tables_again() {
    for path in ["examples/shop/schema.graphql", "examples/teams/schema.graphql", "examples/todos/schema.graphql"] {
        assert_round_trip(&declare(&read(path)));
    }
}

#[test]
fn schemas_and_sequences_are_printed_as_they_were_declared() {
    let mut draft = Draft::for_dump();
    let statements = "CREATE SCHEMA old; CREATE TYPE old.mood AS ENUM ('glad');
        CREATE TABLE notes (id serial PRIMARY KEY, n bigint GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME n MAXVALUE 9));
        CREATE TABLE old.notes (id serial PRIMARY KEY, mood old.mood, note int REFERENCES notes);
        ALTER SEQUENCE old.notes_id_seq RENAME TO counter";
    parse(statements).unwrap().iter().for_each(|statement| drop(draft.apply(statement).unwrap()));
    let catalog = declare(&draft.sdl());
    let printed = ddl::print(&catalog);
    for expected in [
        "CREATE SCHEMA old;",
        "id serial NOT NULL",
        "n bigint GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME n MAXVALUE 9) NOT NULL",
        "CREATE SEQUENCE old.counter AS integer OWNED BY old.notes.id;",
        "ALTER TABLE old.notes ADD FOREIGN KEY (note) REFERENCES notes(id);",
    ] {
        assert!(printed.contains(expected), "{expected}\n{printed}");
    }
    assert_round_trip(&catalog);
}

#[test]
fn texts_stay_texts() {
    let odd = "\") } type Evil @collection { id: ID! } # ''\\ \"\"\"\n\u{1}é";
    let (name, text) = (format!("\"{}\"", odd.replace('"', "\"\"")), format!("'{}'", odd.replace('\'', "''")));
    let statements = format!(
        "CREATE TYPE {name} AS ENUM ({text});
         CREATE TABLE {name} ({name} text DEFAULT {text} CONSTRAINT {name} CHECK ({name} <> {text}), e {name} DEFAULT {text});
         COMMENT ON TABLE {name} IS {text}; COMMENT ON COLUMN {name}.{name} IS {text}; CREATE INDEX ON {name} ({name})"
    );
    let mut draft = Draft::for_dump();
    for statement in parse(&statements).unwrap() {
        draft.apply(&statement).unwrap();
    }
    let catalog = declare(&draft.sdl());
    let tables = vivarium_sql::tables::Tables::of(&catalog);
    let [table] = &tables.tables[..] else { panic!("{}", draft.sdl()) };
    let names = [&table.name, &table.columns[0].sql.name, &table.checks[0].name, &tables.enums[0].labels[0]];
    assert_eq!(names, [odd; 4]);
    assert_eq!(table.description.as_deref(), Some(odd));
}

#[test]
fn oversized_statements_are_refused() {
    let code = |text: String| Draft::for_dump().apply(&parse(&text).unwrap()[0]).unwrap_err().code.as_str();
    let columns = |count| Vec::from_iter((0..count).map(|number| format!("c{number} int"))).join(", ");
    assert_eq!(code(format!("CREATE TABLE t ({})", columns(10_000))), "54011");
    assert_eq!(code(format!("CREATE TABLE t ({}, UNIQUE ({}))", columns(9), columns(9).replace(" int", ""))), "54011");
    assert_eq!(code(format!("CREATE TABLE {} (a int)", "t".repeat(256))), "42602");
    assert_eq!(code(format!("CREATE TABLE t (a int CHECK ({}a > 0))", "NOT ".repeat(30))), "54001");
    assert_eq!(code(format!("CREATE TABLE t (a int DEFAULT 1{})", " + 1".repeat(900))), "0A000");
}

#[test]
fn a_text_that_only_an_earlier_release_accepts_takes_ddl_and_keeps_its_meaning() {
    let text = r#"type Desk @collection { id: ID! lamp: Lamp @relation(inverse: "desk") books: [Book!]! }
        type Lamp @collection { id: ID! desk: Desk @relation(inverse: "lamp", onDelete: CASCADE) }
        type Book @collection { id: ID! desk: Desk }"#;
    let mut catalog = sdl::declare_stored(text).unwrap();
    let mut compiler = sdl::Compiler::default();
    let warnings = sdl::stored_warnings(&catalog);
    assert_eq!(warnings.len(), 2, "{warnings:?}");

    for statement in parse("ALTER TABLE lamps ADD watts int; ALTER TABLE desks ADD width int;").unwrap() {
        let mut draft = Draft::new(&catalog).unwrap();
        draft.apply(&statement).unwrap();
        catalog = compiler.declare(&draft.finish().unwrap()[0].sdl, Some(&catalog)).unwrap();
        assert_eq!(sdl::stored_warnings(&catalog), warnings);
    }
}
