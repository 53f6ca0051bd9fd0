//! `vivarium access probe`.

mod alternatives;
mod command;
mod examples;
mod holes;
mod mutations;
mod own;
mod replay;
mod untried;
mod widening;

use crate::harness::{TestDir, vivarium};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use vivarium_storage::runtime::mutation_testing::assert_killed;

/// Users who can read each other, for a schema to begin with.
const USERS: &str = r#"
type User @collection @account(login: "email")
  @condition(name: "me", where: { id: { eq: "$user.id" } })
  @access(to: [READ], role: "user") {
  id: ID!
  email: Email! @unique @access(to: [READ], where: { _is: "me" })
}
"#;

/// Tests run in the folder of their crate.
fn in_repository(path: &str) -> PathBuf {
    Path::new("..").join(path).canonicalize().unwrap()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(in_repository(path)).unwrap()
}

/// The JSON report, or `None` if the schema is refused.
fn try_report(sdl: &str, module: Option<&Path>) -> Option<Value> {
    let dir = TestDir::new();
    let mut command = vivarium();
    command.args(["access", "probe", "--json", "--schema", &dir.write("schema.graphql", sdl)]);
    if let Some(module) = module {
        command.arg("--functions").arg(module);
    }
    let output = command.output().unwrap();
    match output.status.code() {
        Some(0 | 1) => Some(serde_json::from_slice(&output.stdout).unwrap()),
        Some(2) => None,
        _ => panic!("{}", String::from_utf8_lossy(&output.stderr)),
    }
}

fn report(sdl: &str) -> Value {
    try_report(sdl, None).expect("the schema is valid")
}

/// Each line as its kind and its text.
fn lines(report: &Value) -> BTreeSet<String> {
    let line = |line: &Value| format!("{} {}", line["kind"].as_str().unwrap(), line["text"].as_str().unwrap());
    report["lines"].as_array().unwrap().iter().map(line).collect()
}

/// The findings of `changed` that `original` lacks.
fn new_findings(original: &Value, changed: &Value) -> Vec<String> {
    lines(changed).difference(&lines(original)).filter(|line| !line.starts_with("untried")).cloned().collect()
}

/// The lines that are new after a replacement in `types`.
fn new_lines(types: &str, from: &str, to: &str) -> Vec<String> {
    assert!(types.contains(from), "{from}");
    let original = lines(&report(&format!("{USERS}{types}")));
    let widened = lines(&report(&format!("{USERS}{}", types.replace(from, to))));
    widened.difference(&original).cloned().collect()
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_the_probe_are_detected() {
    for (bug, test) in [
        ("probe-tries-only-strangers", "holes::an_invited_member_joins_as_an_owner"),
        ("probe-varies-nothing", "holes::a_viewer_promotes_himself"),
        ("probe-stops-after-one-write", "holes::the_sender_of_a_request_accepts_it"),
        ("probe-ignores-rules-of-fields", "command::a_line_changes_with_the_rules_and_not_with_their_spelling"),
        ("probe-builds-one-alternative", "alternatives::each_alternative_and_the_records_below_it_are_built"),
        ("probe-ignores-own-records", "own::a_right_outlives_its_state"),
        ("probe-takes-any-failure-for-a-refusal", "untried::a_write_that_a_trigger_rejects_is_untried"),
        ("probe-is-silent-about-a-missing-record", "untried::an_impossible_check_is_untried"),
    ] {
        assert_killed(bug, &format!("probe::{test}"));
    }
}
