//! The manifests leave no test out: `cargo test` at the root runs every test of the product.

use crate::harness::files;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

fn metadata() -> Value {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.current_dir(root).args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn every_published_crate_is_a_default_member() {
    let metadata = metadata();
    let default_members = metadata["workspace_default_members"].as_array().unwrap();
    for package in metadata["packages"].as_array().unwrap() {
        let is_published = package["publish"].is_null();
        assert_eq!(default_members.contains(&package["id"]), is_published, "{}", package["name"]);
    }
}

#[test]
fn a_library_without_an_executable_of_unit_tests_contains_no_test() {
    let metadata = metadata();
    let packages = metadata["packages"].as_array().unwrap();
    let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
    let libraries = targets.filter(|target| target["kind"][0] == "lib" && target["test"] == false);
    let folders = libraries.map(|library| Path::new(library["src_path"].as_str().unwrap()).parent().unwrap());
    let sources: Vec<PathBuf> =
        folders.flat_map(files).filter(|file| file.extension() == Some("rs".as_ref())).collect();
    assert!(sources.iter().any(|file| file.ends_with("schema/src/lib.rs")));
    for source in sources {
        let text = std::fs::read_to_string(&source).unwrap();
        for attribute in ["#[test]", "::test]", "::test(", "cfg(test)", "cfg(all(test"] {
            let is_absent = !text.contains(attribute);
            assert!(is_absent, "{} has a test that would never run: move it to the crate's tests/", source.display());
        }
    }
}
