//! The compiler of edits has the results of a whole compilation, and its work does not grow with the schema.

use crate::fixtures::planted_bugs::killed_by;
use vivarium_schema::sdl::{self, Compiler, CompilerWork};
use vivarium_schema::{Catalog, api};

fn table(name: &str, more: &str) -> String {
    format!("type {name} @collection {{\n  id: ID!\n  a: Int\n  b: String\n{more}}}\n\n")
}

/// Tables that each refer to the one before.
fn chain(count: usize) -> String {
    let reference = |at: usize| if at == 100 { String::new() } else { format!("  up: T{} @relation\n", at - 1) };
    (100..100 + count).map(|at| table(&format!("T{at}"), &reference(at))).collect()
}

/// A compiler that has declared a text, and the catalog of that.
fn after_declaring(text: &str) -> (Compiler, Catalog) {
    let mut compiler = Compiler::default();
    let catalog = compiler.declare(text, Some(&Catalog::default()));
    (compiler, catalog.unwrap_or_else(|errors| panic!("{errors:#?}\n{text}")))
}

fn work_of_edits(tables: usize) -> (usize, usize, usize) {
    let (mut compiler, mut catalog) = after_declaring(&chain(tables));
    let before = compiler.work();
    let indexed = chain(tables).replace("type T110 @collection", "type T110 @collection @index(fields: [\"a\"])");
    for text in [indexed.clone(), indexed + &table("Late", "  up: T105 @relation\n")] {
        catalog = compiler.declare(&text, Some(&catalog)).unwrap();
        assert_eq!(compiler.outline(&catalog).unwrap().to_string(), text);
    }
    let CompilerWork { parsed_bytes, compiled_definitions, generated_collections } = compiler.work();
    (
        parsed_bytes - before.parsed_bytes,
        generated_collections - before.generated_collections,
        compiled_definitions - before.compiled_definitions,
    )
}

#[test]
fn an_edit_parses_compiles_and_generates_as_much_with_300_tables_as_with_20() {
    let work = work_of_edits(20);
    assert!(work.0 < 300 && work.1 == 4 && work.2 == 19, "{work:?}");
    assert_eq!(work_of_edits(300), work);
}

#[test]
fn edits_have_the_catalogs_and_the_errors_of_whole_texts() {
    const NAMES: [&str; 8] =
        ["User", "Users", "UserWhere", "UserUp", "UserUpCreate", "UserHistory", "Post", "PostsPayload"];
    const MORE: [&str; 7] = [
        "",
        "  up: User @relation\n",
        "  up: Post @relation\n",
        "  a_b: Int @unique\n",
        "  \"\"\"\n}\n\"\"\"\n  c: JSON @default(value: {\n})\n",
        "  broken\n",
        "}\nextend type Post @unique(fields: [\"a\", \"b\"]) @history {\n  c: Int\n",
    ];
    let mut state = 7_u64;
    let mut draw = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let mut compiler = Compiler::default();
    let mut catalog = Catalog::default();
    let mut parts = vec![String::new(); NAMES.len()];
    let (mut accepted, mut collisions) = (0, 0);
    for _ in 0..150 {
        let (at, mut edited) = (draw(NAMES.len()), parts.clone());
        edited[at] = match draw(6) {
            0 => String::new(),
            1 => format!("# An enum.\nenum {} {{\n  A\n}}\n", NAMES[at]),
            _ => table(NAMES[at], MORE[draw(2 * MORE.len()).saturating_sub(MORE.len())]),
        };
        let text = edited.concat();
        let whole = sdl::declare(&text, Some(&catalog));
        assert_eq!(compiler.declare(&text, Some(&catalog)), whole, "{text}");
        match whole {
            Ok(next) => {
                assert_eq!(compiler.outline(&next).unwrap().to_string(), sdl::without_extensions(&text));
                (catalog, parts, accepted) = (next, edited, accepted + 1);
            }
            Err(errors) => collisions += usize::from(errors.iter().any(|error| error.rule == "generated-name")),
        }
    }
    assert!(accepted > 30 && collisions > 10, "{accepted} were accepted, and {collisions} had a collision");
    assert!(api::is_valid(&catalog));
}

/// Its definitions end at `}}`.
const DISTANT: &str = r#"
    type A @collection @table(key: "x") @unique(fields: ["x", "y"]) {
      id: ID! x: Int! @unique y: Int! bs: [B!]! @relation(inverse: "a") }}
    type B @collection @table(key: "a") { id: ID! a: A! @unique @relation(inverse: "bs") }}
    type C @collection @table(name: "c") { id: ID! b: B @column(name: "b") n: Int! @autoIncrement @sequence(name: "n") }}
    type D @collection { id: ID! code: Int @unique mood: Mood @unique gs: [G!]! @table(name: "links") }}
    type E @collection { id: ID! d: D @column(references: "code") sad: D @default(key: { mood: SAD }) }}
    type V @collection { id: ID! x: Int c: B @hidden @readOnly @foreignKey(fields: "x") }}
    type F @collection { id: ID! e: E free: Int }}
    type G @collection @table(schema: "s") { id: ID! }}
    enum Mood { GOOD SAD }}
    extend schema @sqlSchema(name: "s")"#;

#[test]
fn an_edit_has_its_effects_on_the_types_that_it_leaves_as_they_are() {
    let valid = [
        (r#"(inverse: "a")"#, r#"(inverse: "a", onDelete: CASCADE)"#),
        ("code: Int", "code: String"),
        ("free: Int", "free: Int picture: File"),
        ("free: Int", r#"free: Int code: Int @computed(expr: "e.d.code")"#),
        ("free: Int", r#"free: Int @access(to: [READ], role: "a")"#),
        ("free: Int", "free: Int gs: [G!]!"),
        ("GOOD SAD", "SAD GOOD BAD"),
    ];
    let invalid = [
        (r#"key: "x""#, r#"key: ["x", "y"]"#),
        ("x: Int! @unique", "x: String! @unique"),
        ("code: Int @unique", "code: Int"),
        ("type F @collection", r#"type F @collection @table(name: "c")"#),
        ("type F @collection", r#"type F @collection @table(name: "n")"#),
        ("type F @collection", r#"type F @collection @table(name: "links")"#),
        ("type F", "type C"),
        ("type G", "type H"),
        ("GOOD SAD", "GOOD"),
        (r#"@sqlSchema(name: "s")"#, r#"@sqlSchema(name: "t")"#),
        ("extend schema", r#"extend schema @sequence(name: "c")"#),
    ];
    let text = DISTANT.replace("}}", "\n}");
    let (mut compiler, catalog) = after_declaring(&text);
    for (old, new) in invalid.into_iter().chain(valid) {
        let edited = text.replace(old, new);
        let whole = sdl::declare(&edited, Some(&catalog));
        assert_eq!(whole.is_ok(), valid.contains(&(old, new)), "{new}: {whole:?}");
        assert_eq!(compiler.declare(&edited, Some(&catalog)), whole, "{new}");
        if let Ok(next) = whole {
            assert_eq!(compiler.declare(&text, Some(&next)), sdl::declare(&text, Some(&next)), "back from {new}");
        }
    }
}

#[test]
fn a_catalog_that_another_release_may_have_made_is_compiled_whole() {
    let mut stored = sdl::declare(&chain(3), None).unwrap();
    stored.collections[0].description = Some("Not in its text.".to_owned());
    let mut compiler = Compiler::default();
    compiler.outline(&stored).unwrap();
    let text = chain(3) + &table("Late", "");
    assert_eq!(compiler.declare(&text, Some(&stored)), sdl::declare(&text, Some(&stored)));
}

killed_by! {
    quickly in "api::compiler::";
    unchanged_types_escape_the_name_check: "edits_have_the_catalogs_and_the_errors_of_whole_texts",
}
