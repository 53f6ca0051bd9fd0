//! `vivarium sim` beside no simulator, another version, and its own. A script stands in for the simulator.

use crate::harness::{TestDir, vivarium, without_settings};
use serde_json::{Value, json};
use std::process::Command;

#[test]
fn only_the_simulator_of_the_same_version_gets_the_arguments() {
    let test_dir = TestDir::new();
    // Another process writes the programs: a file that this one has open for writing cannot be executed.
    let install = |source: &std::ffi::OsStr, name: &str| {
        assert!(Command::new("install").arg(source).arg(test_dir.path(name)).status().unwrap().success());
    };
    install(vivarium().get_program(), "vivarium");
    let install_simulator = |version: &str| {
        let script =
            format!("#!/bin/sh\n[ $1 = --version ] && exec echo vivarium-sim {version}\necho \"$@\"\ncat\nexit 7\n");
        install(test_dir.write("script", &script).as_ref(), "vivarium-sim");
    };
    let run = || {
        let output =
            Command::new(test_dir.path("vivarium")).args(["sim", "run", "--help", "-j", "1"]).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };

    let (code, said) = run();
    assert!(code == Some(2) && said.contains("not installed") && said.contains("cargo install"), "{said}");
    install_simulator("0.0.1");
    let (code, said) = run();
    assert!(code == Some(2) && said.contains("vivarium-sim 0.0.1") && said.contains("cargo install"), "{said}");
    install_simulator(env!("CARGO_PKG_VERSION"));
    assert_eq!(run(), (Some(7), "run --help -j 1\n".to_owned()));

    let server = test_dir.serve();
    for _ in 0..2 {
        server.data(r#"{ notes(where: { text: { eq: "private" } }) { totalCount } }"#, json!({}));
    }
    let mut init = without_settings(Command::new(test_dir.path("vivarium")));
    let output = init.args(["sim", "init", "--from", &server.url, "schema.graphql"]).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let input = said.strip_prefix("init --statistics -- schema.graphql\n").unwrap_or_else(|| panic!("{said}"));
    let document = r#"{ notes(where: { text: { eq: "" } }) { totalCount } }"#;
    let sent = json!({ "document": document, "name": null, "cut": false, "calls": 2, "failures": 0 });
    let input: Value = serde_json::from_str(input).unwrap();
    assert_eq!((output.status.code(), &input["operations"]), (Some(7), &json!([sent])));
    assert!(input["schema"].as_str().unwrap().contains("type Note @collection"));
}
