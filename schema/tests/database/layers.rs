//! The modules of `schema` and `consensus` are layers: each uses only those of the rows below its own.

use regex::Regex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The modules of a row are separated by spaces, and do not use each other.
const SCHEMA: &[&str] = &[
    "internals",
    "databases",
    "bulk reinstate interactive control",
    "database",
    "execute",
    "plan",
    "query write kv",
    "view",
    "erasure file s3 sequence record_key",
    "auth",
    "commit",
    "horizon running_sum stored_catalog",
    "blind_keys cache exact_sum feature_level hex login meta name_pattern percent_encode resume_token shared_pool surrogate",
    "transaction_error",
];

const CONSENSUS: &[&str] = &[
    "node",
    "rebalance",
    "membership",
    "transaction",
    "running_node",
    "rpc recovery",
    "raft_loop",
    "shard_rpc store_repair state_transfer",
    "address_book",
    "state_machine",
    "watch",
    "conflict_check shards raft options progress log_holds",
    "transport keyring events",
    "error",
    "clocks disk_health encoding",
];

struct Layers {
    /// The row of each module.
    rows: BTreeMap<String, usize>,
    /// The module of each name that `lib.rs` exports.
    exports: BTreeMap<String, String>,
}

impl Layers {
    fn new(rows: &[&str], lib: &str) -> Layers {
        let rows = rows.iter().enumerate().flat_map(|(at, row)| row.split(' ').map(move |name| (name.to_owned(), at)));
        let mut exports = BTreeMap::new();
        for found in Regex::new(r"use (\w+)(?:::| as )([^;]*);").unwrap().captures_iter(lib) {
            for name in found[2].split(|letter: char| !letter.is_alphanumeric() && letter != '_') {
                exports.insert(name.to_owned(), found[1].to_owned());
            }
        }
        Layers { rows: rows.collect(), exports }
    }

    /// The modules that a file must not use, but does. `file` is relative to `src/`.
    fn violations(&self, file: &str, text: &str) -> Vec<String> {
        let module = file.split(['/', '.']).next().unwrap();
        let Some(own) = self.rows.get(module) else { return vec![format!("{module} has no row")] };
        let depth = file.trim_end_matches("/mod.rs").split('/').count();
        let mut violations = Vec::new();
        for name in names_of_the_root(text, depth) {
            let used = if self.rows.contains_key(&name) { &name } else { self.exports.get(&name).unwrap_or(&name) };
            if used != module && self.rows.get(used).is_some_and(|row| row <= own) {
                violations.push(format!("{file} uses {used}"));
            }
        }
        violations
    }
}

/// What the code before a file's tests takes from the crate's root, which is `depth` modules above it.
fn names_of_the_root(text: &str, depth: usize) -> Vec<String> {
    let code = text.split("\nmod tests {").next().unwrap();
    let code = Vec::from_iter(code.lines().filter(|line| !line.trim_start().starts_with("//"))).join("\n");
    let mut names = Vec::new();
    for root in ["crate::".to_owned(), "super::".repeat(depth)] {
        for (at, _) in code.match_indices(&root) {
            names.extend(first_segments(&code[at + root.len()..]));
        }
    }
    names
}

/// The first name of a path, or of each path in a group such as `{a::{b, c}, d}`.
fn first_segments(path: &str) -> Vec<String> {
    let word = |text: &str| text.trim_start().chars().take_while(|it| it.is_alphanumeric() || *it == '_').collect();
    let Some(group) = path.strip_prefix('{') else { return vec![word(path)] };
    let mut names = vec![word(group)];
    let mut depth = 0;
    for (at, letter) in group.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => names.push(word(&group[at + 1..])),
            _ => {}
        }
    }
    names
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// The text of each file of a crate, without those of its tests.
fn sources(name: &str) -> BTreeMap<String, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../{name}/src"));
    let mut sources = BTreeMap::new();
    for path in files(&root) {
        let file = path.strip_prefix(&root).unwrap().to_str().unwrap();
        let is_test = ["tests.rs", "tests/", "fixture.rs"].iter().any(|part| file.contains(part));
        if file.ends_with(".rs") && !is_test {
            sources.insert(file.to_owned(), std::fs::read_to_string(&path).unwrap());
        }
    }
    sources
}

#[test]
fn no_import_goes_up() {
    for (name, rows) in [("schema", SCHEMA), ("consensus", CONSENSUS)] {
        let mut sources = sources(name);
        let layers = Layers::new(rows, &sources.remove("lib.rs").unwrap());
        assert!(sources.len() > layers.rows.len());
        let violations = Vec::from_iter(sources.iter().flat_map(|(file, text)| layers.violations(file, text)));
        assert_eq!(violations, [""; 0], "in {name}");
    }
}

#[test]
fn an_import_that_goes_up_is_found_in_every_spelling() {
    let layers = Layers::new(&["high", "low beside", "base"], "pub use high::{Handle, Other};");
    for text in [
        "use crate::high::Handle;",
        "use crate::{base::{a, b},\n high};",
        "use crate::Handle;",
        "use super::super::high;",
        "fn f() { crate::high::g() }",
    ] {
        assert_eq!(layers.violations("low/file.rs", text), ["low/file.rs uses high"], "{text}");
    }
    assert_eq!(layers.violations("low/mod.rs", "use super::beside;"), ["low/mod.rs uses beside"]);
    assert_eq!(layers.violations("new.rs", ""), ["new has no row"]);
    let allowed = "use crate::{base::{a, high}, low};\nuse super::high;\n/// [`crate::high`]";
    assert_eq!(layers.violations("low/file.rs", allowed), [""; 0]);
}

#[test]
fn only_its_own_folder_adds_methods_to_a_database() {
    let implementation = Regex::new(r"(?m)^impl(<[^>]*>)? (\w+::)*Database\b").unwrap();
    let mut files = sources("schema");
    files.retain(|_, text| implementation.is_match(text));
    assert!(files.contains_key("database/mod.rs"));
    files.retain(|file, _| !file.starts_with("database/"));
    assert_eq!(Vec::from_iter(files.keys()), [""; 0]);
}
