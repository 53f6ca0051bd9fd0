//! Collections as tables: the directives, the mapping, DDL in both directions, and the system catalogs.

mod catalog;
mod ddl;
mod directives;
mod mapping;
mod migrations;
mod properties;
mod units;

use std::path::Path;
use vivarium_schema::{Catalog, sdl};

fn declare(text: &str) -> Catalog {
    sdl::declare(text, None).unwrap_or_else(|errors| panic!("{errors:#?}\n{text}"))
}

/// A file of the repository.
fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).expect("the file exists")
}

/// Compares `found` with a file of this folder. `UPDATE_GOLDEN=1` rewrites the file instead: then read the difference.
fn assert_golden(name: &str, found: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/tables").join(name);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, found).expect("the folder exists");
        return;
    }
    let expected = std::fs::read_to_string(path).expect("the file exists");
    let differs = expected.lines().zip(found.lines()).position(|(expected, found)| expected != found);
    assert!(found == expected, "{name} differs, from line {differs:?}: run with UPDATE_GOLDEN=1");
}
