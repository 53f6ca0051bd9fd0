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

fn work_of_edits(tables: usize) -> (usize, usize) {
    let mut compiler = Compiler::default();
    let mut catalog = sdl::declare(&chain(tables), None).unwrap();
    compiler.outline(&catalog).unwrap();
    let before = compiler.work();
    let indexed = chain(tables).replace("type T110 @collection", "type T110 @collection @index(fields: [\"a\"])");
    for text in [indexed.clone(), indexed + &table("Late", "  up: T105 @relation\n")] {
        catalog = compiler.declare(&text, Some(&catalog)).unwrap();
        assert_eq!(compiler.outline(&catalog).unwrap().to_string(), text);
    }
    let CompilerWork { parsed_bytes, generated_collections } = compiler.work();
    (parsed_bytes - before.parsed_bytes, generated_collections - before.generated_collections)
}

#[test]
fn an_edit_parses_and_generates_as_much_with_300_tables_as_with_20() {
    let work = work_of_edits(20);
    assert!(work.0 < 300 && work.1 == 4, "{work:?}");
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

killed_by! {
    in "api::compiler::";
    unchanged_types_escape_the_name_check: "edits_have_the_catalogs_and_the_errors_of_whole_texts",
}
