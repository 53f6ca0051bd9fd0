//! What happens to a record happens to the bytes of its files.

use super::fixture::*;
use crate::harness::cluster::{Cluster, Deployment, until};
use crate::harness::{Server, TestDir};
use crate::instance::{Instance, cli};
use serde_json::json;
use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
fn history_keeps_a_replaced_file_and_a_restore_brings_it_back() {
    let Instance { server, dir: _dir } = &docs();
    let (old, new) = (Sample::large(), Sample::text("new"));
    let first = put(server, "a", &old);
    let variables = json!({ "id": first["doc"]["id"], "version": first["commit"]["version"] });
    assert_is(&server.get(&url_of(&put(server, "a", &new)), None), &new);
    assert_eq!(server.get(&url_of(&first), None).status, 404);
    assert_verified(server);

    let as_of =
        "query ($id: ID!, $version: CommitVersion!) @asOf(version: $version) { doc(by: { id: $id }) { file { url } } }";
    let earlier = url_of(&server.data(as_of, variables.clone()));
    assert_eq!(earlier, format!("{}?at={}", url_of(&first), first["commit"]["version"].as_str().unwrap()));
    assert_is(&server.get(&earlier, None), &old);
    let history = r#"{ docHistory(by: { name: "a" }, first: 1) { doc { file { url } } previous { file { url } } } }"#;
    let change = server.data(history, json!({}))["docHistory"][0].take();
    assert_is(&server.get(&url_of(&change), None), &new);
    assert_is(&server.get(change["previous"]["file"]["url"].as_str().unwrap(), None), &old);

    let restore = "mutation ($id: ID!, $version: CommitVersion!) { restoreDocs(ids: [$id], version: $version) { affectedCount } }";
    for loss in [r#"updateDoc(by: { name: "a" }, data: { file: null })"#, r#"deleteDoc(by: { name: "a" })"#] {
        server.data(restore, variables.clone());
        assert_is(&server.get(&url_of(&first), None), &old);
        mutate(server, loss);
        assert_eq!(server.get(&url_of(&first), None).status, 404);
        assert_verified(server);
    }
    server.data(restore, variables);
    assert_is(&server.get(&url_of(&first), None), &old);
    assert_verified(server);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_stored_files_are_detected() {
    let bug = "file-outlives-its-record";
    assert_killed(bug, "files::lifecycle::history_keeps_a_replaced_file_and_a_restore_brings_it_back");
}

#[test]
fn a_cascade_and_an_expiry_delete_the_bytes() {
    let instance = docs();
    let server = &instance.server;
    let url = url_of(&put(server, "a", &Sample::text("a")));
    mutate(server, r#"updateDoc(by: { name: "a" }, data: { folder: { create: { name: "f" } } })"#);
    mutate(server, r#"deleteFolder(by: { name: "f" })"#);
    assert_eq!(server.get(&url, None).status, 404);
    assert_verified(server);

    force(
        &instance,
        &DOCS
            .replace("file: File", "file: File until: DateTime")
            .replace("Doc @collection", r#"Doc @collection @ttl(field: "until")"#),
    )
    .succeed();
    let url = url_of(&put(server, "b", &Sample::text("b")));
    let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_millis(300);
    mutate(server, &format!(r#"updateDoc(by: {{ name: "b" }}, data: {{ until: "{soon:.3}" }})"#));
    until("the file has expired", || (server.get(&url, None).status == 404).then_some(()));
    // Its name is free only when it is deleted.
    put(server, "b", &Sample::text("c"));
    assert_verified(server);
}

#[test]
fn a_file_is_renamed_dropped_and_brought_back_with_its_field_and_its_collection() {
    let instance = docs();
    let (server, file) = (&instance.server, Sample::large());
    let url = url_of(&put(server, "a", &file));
    instance.cli("backup --out backup").succeed();
    let apply = |sdl: &str| force(&instance, sdl);
    apply(
        &DOCS
            .replace("type Doc", r#"type Paper @rename(from: "Doc")"#)
            .replace("file: File", r#"scan: File @rename(from: "file")"#),
    )
    .succeed();
    assert_is(&server.get(&url, None), &file);
    apply(
        &DOCS
            .replace("type Doc", r#"type Doc @rename(from: "Paper")"#)
            .replace("file: File", r#"file: File @rename(from: "scan")"#),
    )
    .succeed();

    let (without_field, without_collection) = (DOCS.replace("file: File", ""), DOCS.split("type Doc").next().unwrap());
    for (sdl, way_back) in [
        (without_field.as_str(), "undrop Doc.file"),
        (without_collection, "undrop Doc"),
        (without_collection, "restore backup --collection Doc"),
    ] {
        apply(sdl).succeed();
        assert_eq!(server.get(&url, None).status, 404);
        assert_verified(server);
        instance.cli(way_back).succeed();
        assert_is(&server.get(&current_url(server, "a"), None), &file);
        assert_is(&server.get(&url, None), &file);
        assert_verified(server);
    }
}

#[test]
fn a_schema_keeps_its_own_names_and_refuses_files_that_bytes_could_not_follow() {
    let instance = docs();
    let apply = |sdl: &str| force(&instance, sdl);
    for (sdl, words) in [
        (DOCS.replace("file: File", "file: File more: [File!]"), "is a list of files"),
        (DOCS.replace("file: File", "part: Part") + " type Part { file: File }", "inside an embedded value"),
        (DOCS.replace("file: File", "file: JSON"), "between a File and another type"),
    ] {
        apply(&sdl).fail(4, words);
    }
    let own = "type File @collection { id: ID! content: File_ } type Upload @collection { id: ID! file: File }";
    apply(own).succeed();
    let create =
        "mutation ($file: Upload_!) { createFile(data: { content: $file }) { doc: file { file: content { url } } } }";
    let created = send_form(&instance.server, None, &form(create, json!({}), &Sample::picture())).json();
    assert_is(&instance.server.get(&url_of(&created["data"]["createFile"]), None), &Sample::picture());
}

#[test]
fn encryption_seals_the_bytes_that_a_field_has_and_those_that_it_gets() {
    let dir = TestDir::new();
    let config = dir.write("vivarium.toml", "[encryption]\nkey_command = 'printf %064d 1'");
    let instance = Instance { server: Server::start(&["--data", &dir.text("data"), "--config", &config]), dir };
    let (server, plain) = (&instance.server, DOCS.replace("@history", ""));
    let [before, after] = ["QxZvKwJb-early", "WgFjXcHq-late"].map(Sample::text);
    instance.declare("main", &plain);
    put(server, "before", &before);
    instance.declare("main", &plain.replace("file: File", "file: File @encrypted"));
    put(server, "after", &after);
    let backup = || {
        instance.cli("backup --out backup").succeed();
        let (_, mut decoder) =
            vivarium_backup::Decoder::begin(std::fs::File::open(instance.dir.path("backup")).unwrap()).unwrap();
        let bytes = Vec::from_iter(std::iter::from_fn(|| decoder.next_chunk().unwrap())).concat();
        ["QxZvKwJb", "WgFjXcHq"].map(|text| String::from_utf8_lossy(&bytes).contains(text))
    };
    assert_eq!(backup(), [false; 2]);
    assert_is(&server.get(&current_url(server, "before"), None), &before);
    force(&instance, &plain).succeed();
    assert_eq!(backup(), [true; 2]);
    assert_is(&server.get(&current_url(server, "after"), None), &after);
}

#[test]
fn the_bytes_count_towards_a_quota() {
    let instance = docs();
    instance.cli("database quotas main --bytes 100KiB").succeed();
    let mut sizes = 120_000..;
    until("the quota is reached", || {
        let size = sizes.next().unwrap();
        let form = form(PUT_DOC, json!({ "name": size.to_string() }), &Sample::of_size(size));
        send_form(&instance.server, None, &form).text().contains("quota").then_some(())
    });
}

#[test]
fn files_move_with_their_shards_and_are_served_by_any_node() {
    let cluster = Cluster::bootstrap(Deployment::new(2, DOCS));
    let samples = Vec::from_iter((1..6).map(Sample::of_size).chain([Sample::large()]));
    let upload = |node, prefix: &str| {
        let one =
            |(at, file): (usize, &Sample)| cluster.with(node, |it| url_of(&put(it, &format!("{prefix}{at}"), file)));
        Vec::from_iter(samples.iter().enumerate().map(one))
    };
    let moved = upload(1, "moved");
    cluster.spread(1);
    let urls = [moved, upload(2, "spread")].concat();
    let dir = &cluster.deployment.test_dir;
    cli(dir, "backup --out backup").env("VIVARIUM_URL", &cluster.url(2)).succeed();
    cli(dir, "restore backup --data copy").succeed();
    let copy = Server::start(&["--data", &dir.text("copy")]);
    for (url, file) in urls.iter().zip(samples.iter().cycle()) {
        for node in [1, 2] {
            assert_is(&cluster.with(node, |server| server.get(url, None)), file);
        }
        assert_is(&copy.get(url, None), file);
    }
    cluster.with(1, assert_verified);
}
