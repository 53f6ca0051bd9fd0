//! `vivarium database create --from`, on a database with files.

use super::fixture::*;
use crate::harness::cluster::until;
use crate::instance::{Instance, cli, column};
use serde_json::json;

#[test]
fn a_copy_serves_the_files_of_its_moment_and_an_erasure_names_it() {
    let (instance, old, new) = (docs(), Sample::large(), Sample::text("new"));
    let (first, second) = (put(&instance.server, "a", &old), put(&instance.server, "a", &new));
    let (table, hint) = instance.cli("database create twin --from main").exit(0);
    assert!(table.contains("active, closed copy of main") && hint.contains("queue is paused"), "{table}\n{hint}");
    assert_is(&instance.server.get(&format!("/db/twin{}", url_of(&second)), None), &new);
    let empty = instance.cli("database create empty --from twin --schema-only --cost 900").json();
    assert_eq!((&empty["copy"]["state"], &empty["quotas"]["cost"]), (&json!("WHOLE"), &json!("900")));
    instance.cli("database create small --from main --bytes 10").fail(4, "its quota is 10");
    instance.cli("database create early --from main --at 2020-01-01T00:00:00Z").fail(4, "no schema at that moment");
    instance.cli("database create other --schema-only").fail(2, "--from");

    let version = first["commit"]["version"].as_str().unwrap();
    let begun = instance.cli(&format!("database create past --from main --at {version} --no-wait")).succeed();
    assert!(begun.contains("copying main"), "{begun}");
    let Instance { server, dir } = instance;
    server.kill();
    let instance = Instance::serve(dir, "data");
    let download = || instance.server.get(&format!("/db/past{}", url_of(&first)), None);
    until("the copy is whole", || (download().status == 200).then_some(()));

    instance.cli("database drop twin").succeed();
    let erase = format!("erase Doc {}", first["doc"]["id"].as_str().unwrap());
    instance.cli(&format!("{erase} --dry-run")).fail(0, "these records too: twin (dropped), past.");
    assert_eq!(column(&instance.cli(&erase).json()["copies"], "name"), ["twin", "past"]);
    assert_is(&download(), &old);
    assert_eq!(instance.cli(&format!("{erase} --database past")).json().get("copies"), None);
    assert_eq!(download().status, 404);
    cli(&instance.stop(), "check --data data").succeed();
}

#[test]
fn a_restore_warns_if_the_backup_with_the_erasures_lacks_a_copy() {
    let instance = docs();
    instance.declare("main", &DOCS.replace("file: File", "file: File note: String"));
    for line in
        ["database create twin --from main", "backup --out all.backup", "backup --database main --out main.backup"]
    {
        instance.cli(line).succeed();
    }
    cli(&instance.stop(), "restore all.backup --data new --erasures-from main.backup")
        .fail(0, "does not have the database twin");
}
