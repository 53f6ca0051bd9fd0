//! Encrypted fields with real processes: what reaches disks, peers and backups, and keys that change or go missing.

use crate::harness::cluster::{free_address, until};
use crate::harness::{Reply, Server, TestDir, process, request, stored_bytes, vivarium};
use crate::instance::cli;
use crate::sql::fixture::SqlServer;
use serde_json::{Value, json};
use std::fs::Permissions;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use vivarium_backup::Decoder;

const CLINIC: &str =
    "type Patient @collection @history { id: ID! ssn: String! @unique @encrypted  age: Int @encrypted }
    type Ward @collection { id: ID! name: String! }";
const ADMIT: &str = r#"mutation { createWard(data: { name: "decoy" }) { __typename }
    createPatient(data: { ssn: "canary", age: 7 }) { patient { ssn } } }"#;
const READ: &str = r#"{ patient(by: { ssn: "canary" }) { age } }"#;

/// Saves the keys that consist of these digits.
fn save_keys(dir: &TestDir, digits: &str) -> String {
    dir.write(
        "keys.new",
        &digits.chars().map(|digit| format!("{}\n", digit.to_string().repeat(64))).collect::<String>(),
    );
    std::fs::rename(dir.path("keys.new"), dir.path("keys")).unwrap();
    dir.text("keys")
}

fn await_ready(server: &Server) {
    until("the node is ready", || (server.get("/health/ready", None).status == 200).then_some(()));
}

fn age(server: &Server) -> Value {
    server.data(READ, json!({}))["patient"]["age"].take()
}

/// The plain decoy shows that the search would find a canary.
#[track_caller]
fn assert_only_decoy(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    assert_eq!((text.contains("decoy"), text.contains("canary")), (true, false));
}

/// An address that forwards to `target`, and records both directions.
fn wiretap(target: String, heard: Arc<Mutex<Vec<u8>>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(&target) else { continue };
            for (mut from, mut to) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
                let heard = heard.clone();
                std::thread::spawn(move || {
                    let mut buffer = vec![0; 1 << 16];
                    while let Ok(count @ 1..) = from.read(&mut buffer) {
                        heard.lock().unwrap().extend(&buffer[..count]);
                        let _ = to.write_all(&buffer[..count]);
                    }
                    let _ = to.shutdown(Shutdown::Both);
                });
            }
        }
    });
    address
}

#[test]
fn no_disk_peer_or_backup_sees_a_value_while_the_keys_rotate() {
    let (dir, heard) = (TestDir::new(), Arc::default());
    let listen = [free_address(), free_address()];
    let taps = listen.clone().map(|address| wiretap(address, Arc::clone(&heard)));
    let token = cli(&dir, "cluster token --new").succeed();
    let config =
        format!("[storage]\nsegment_bytes = 1048576\n[encryption]\nkey_command = 'cat {}'", save_keys(&dir, "a"));
    let (config, seeds) = (dir.write("config.toml", &config), taps.join(","));
    let nodes = [0, 1].map(|n| {
        let own = ["--data", &dir.text(&format!("data/{n}")), "--cluster-listen", &listen[n], "--advertise", &taps[n]];
        Server::start(&[&own[..], &["--config", &config, "--join", &seeds, "--token", token.trim()]].concat())
    });
    nodes.iter().for_each(await_ready);
    let run = |line: &str| cli(&dir, line).env("VIVARIUM_URL", &nodes[0].url);
    run(&format!("schema apply {}", dir.write("schema.graphql", CLINIC))).succeed();
    for node in &nodes {
        let reply = node.call("/graphql", None, &[("idempotency-key", "once")], Some(&json!({ "query": ADMIT })));
        assert_eq!(reply.json()["data"]["createPatient"]["patient"]["ssn"], "canary");
    }
    run(&format!("import {}", dir.write("Patient.csv", "ssn,age\ncanary-2,8\n"))).succeed();
    std::fs::remove_file(dir.path("keys")).unwrap();
    let await_lacking = |count| {
        let query = json!({ "query": "{ encryption { members { keys } } }" });
        let lacking = |node: &Server| node.post("/admin/graphql", None, &query).text().matches("[]").count();
        until("each node knows which would lose its key", || nodes.iter().all(|it| lacking(it) == count).then_some(()));
    };
    await_lacking(2);
    assert_eq!(age(&nodes[1]), 7);
    save_keys(&dir, "a");
    await_lacking(0);
    let old = run("encryption status").json()["neededKeys"].take();
    save_keys(&dir, "ab");
    assert!(run("encryption rotate").exit(0).1.contains("the master key is the same"));
    save_keys(&dir, "ba");
    let new = run("encryption rotate --rewrite").json()["neededKeys"].take();
    assert!(new != old && new.as_array().unwrap().len() == 1 && age(&nodes[1]) == 7, "{new}");

    run("backup --out backup").succeed();
    assert_eq!(run("backup verify backup").json()["masterKeys"], new);
    let (_, mut backup) = Decoder::begin(std::fs::File::open(dir.path("backup")).unwrap()).unwrap();
    assert_only_decoy(&std::iter::from_fn(|| backup.next_chunk().unwrap()).collect::<Vec<_>>().concat());
    nodes[0].data(r#"mutation { deletePatient(by: { ssn: "canary" }) { __typename } }"#, json!({}));
    run("restore backup --collection Patient").fail(8, new[0].as_str().unwrap());
    run(&format!("restore backup --collection Patient --encryption-key-file {}", save_keys(&dir, "b"))).succeed();
    assert_eq!(age(&nodes[1]), 7);

    nodes[0].call("/graphql", None, &[("vivarium-as", "user=canary")], Some(&json!({ "query": READ })));
    nodes[0].await_log("as a user, by login");
    let metrics = nodes[0].get("/metrics", None).text().to_owned();
    let told = metrics + &nodes.map(Server::kill).concat();
    assert!(["canary", "aaaaaaaa", "bbbbbbbb"].iter().all(|secret| !told.contains(secret)), "{told}");
    assert_only_decoy(&heard.lock().unwrap());
    assert_only_decoy(&stored_bytes(&dir.path("data")));
}

#[test]
fn a_node_without_its_key_names_it_and_serves_once_it_is_back() {
    let dir = TestDir::new();
    let (data, schema, keys) = (dir.text("data"), dir.write("schema.graphql", CLINIC), save_keys(&dir, "a"));
    cli(&dir, "serve --data data --encryption-key-file data/../data/keys").fail(2, "inside the data directory");
    cli(&dir, &format!("serve --data data --encryption-key-file {}", "a".repeat(64))).fail(2, "a path, not a key");
    let serve = || Server::start(&["--data", &data, "--schema", &schema, "--encryption-key-file", &keys]);
    let quoted = dir.write("quoted", &format!("{:?}", "a".repeat(64)));
    cli(&dir, &format!("serve --data other --listen 127.0.0.1:0 --schema {schema} --encryption-key-file {quoted}"))
        .fail(4, "is unusable: line 1 is not a key");
    std::fs::set_permissions(&keys, Permissions::from_mode(0o644)).unwrap();
    let server = serve();
    server.await_log("can read the key file");
    server.data(ADMIT, json!({}));
    let needed = cli(&dir, "encryption status").env("VIVARIUM_URL", &server.url).json()["neededKeys"][0].take();
    let needed = needed.as_str().unwrap();
    assert!(server.get("/metrics", None).text().contains("\nvivarium_master_keys_missing 0\n"));
    save_keys(&dir, "b");
    server.await_log("a restart would lose it");
    assert!(server.get("/metrics", None).text().contains("\nvivarium_master_keys_missing 1\n"));
    assert_eq!(age(&server), 7);
    server.kill();

    assert!(cli(&dir, "check --data data").exit(0).1.contains(needed));
    std::fs::remove_file(&keys).unwrap();
    let server = serve();
    for (cause, next) in [("No such file", "x"), ("line 1 is not a key", "b"), ("has only", "ba")] {
        let ready = until(cause, || Some(server.get("/health/ready", None)).filter(|it| it.text().contains(cause)));
        let query = |text| server.post("/graphql", None, &json!({ "query": text }));
        for reply in [ready, query(READ), query(ADMIT)] {
            assert!(reply.status == 503 && reply.text().contains(needed), "{} {}", reply.status, reply.text());
        }
        assert!(cli(&dir, "status").env("VIVARIUM_URL", &server.url).exit(0).1.contains(needed));
        assert_eq!(server.data("{ wards { totalCount } }", json!({}))["wards"]["totalCount"], 1);
        save_keys(&dir, next);
    }
    await_ready(&server);
    assert_eq!(age(&server), 7);
    assert!(!server.stop().1.contains("xxxxxxxx"));
    let report = cli(&dir, "check --data data --encryption-key-file keys").json();
    assert_eq!((&report["documents"], report.get("skipped")), (&json!(2), None));
}

#[test]
fn a_lost_key_can_be_abandoned_once_no_collection_needs_it() {
    let dir = TestDir::new();
    let (data, schema, keys) = (dir.text("data"), dir.write("schema", CLINIC), save_keys(&dir, "a"));
    let run = |server: &Server, line: &str| cli(&dir, line).env("VIVARIUM_URL", &server.url);
    let server = Server::start(&["--data", &data, "--schema", &schema, "--encryption-key-file", &keys]);
    let lost = run(&server, "encryption status").json()["neededKeys"][0].take();
    let abandon = format!("encryption abandon {}", lost.as_str().unwrap());
    run(&server, &abandon).fail(4, "is not lost");
    server.kill();
    let server = Server::start(&["--data", &data, "--encryption-key-file", &save_keys(&dir, "b")]);
    run(&server, &abandon).fail(4, "The records of Patient need");
    dir.write("wards", "type Ward @collection { id: ID! name: String! }");
    run(&server, "schema apply wards --force").succeed();
    run(&server, "encryption status").exit(1);
    run(&server, "encryption abandon 0123").fail(4, "needs no master key with this fingerprint");
    run(&server, &abandon).succeed();
    run(&server, "schema apply schema").succeed();
    server.data(ADMIT, json!({}));
    let needed = run(&server, "encryption status").json()["neededKeys"].take();
    assert!(needed.as_array().unwrap().len() == 1 && needed[0] != lost, "{needed}");
    assert!(server.get("/metrics", None).text().contains("\nvivarium_master_keys_missing 0\n"));
}

#[test]
fn users_are_exported_without_the_key_of_their_accounts_and_with_a_warning() {
    let dir = TestDir::new();
    let users = r#"type User @collection @account(login: "email") { id: ID! email: Email! @unique }"#;
    let (data, schema) = (dir.text("data"), dir.write("schema", &format!("{CLINIC} {users}")));
    let serve = |digit| {
        Server::start(&["--data", &data, "--schema", &schema, "--encryption-key-file", &save_keys(&dir, digit)])
    };
    let run = |server: &Server, line: &str| cli(&dir, line).env("VIVARIUM_URL", &server.url);
    let export = |server: &Server| run(server, "export --collection User").exit(0);
    let server = serve("a");
    dir.write("User.jsonl", r#"{"email":"eve@example.org","$blocked":true}"#);
    run(&server, "import User.jsonl").succeed();
    let master = run(&server, "encryption status").json()["neededKeys"][0].take();
    let (lines, remarks) = export(&server);
    assert!(lines.contains("$blocked") && !remarks.contains("which users are blocked"), "{lines}{remarks}");
    server.kill();
    let (lines, remarks) = export(&serve("b"));
    assert_eq!(lines.trim(), r#"{"email":"eve@example.org"}"#);
    assert!(remarks.contains("which users are blocked") && remarks.contains(master.as_str().unwrap()), "{remarks}");
}

#[test]
fn a_key_command_that_hangs_is_named_holds_up_no_status_and_ends_with_the_server() {
    let (dir, address) = (TestDir::new(), free_address());
    let (hangs, begun) = (dir.write("hangs", ""), dir.text("begun"));
    let command = format!("test -e {hangs} || exit 1; echo $$ > {begun}.new; mv {begun}.new {begun}; sleep 600");
    let await_run = || {
        let id = until("the command runs", || std::fs::read_to_string(&begun).ok());
        std::fs::remove_file(&begun).unwrap();
        id.trim().to_owned()
    };
    let await_end = |id: &str| until("the command has ended", || process::has_ended(id).then_some(()));
    let arguments = ["--data", &dir.text("data"), "--encryption-key-command", &command];
    let starting = vivarium().args(["serve", "--listen", &address]).args(arguments).stderr(Stdio::null()).spawn();
    let (mut starting, id) = (starting.unwrap(), await_run());
    let mut stream = TcpStream::connect(&address).unwrap();
    stream.write_all(&request("GET", "/health/ready", &[], b"")).unwrap();
    let ready = Reply::read(stream);
    starting.kill().and_then(|()| starting.wait()).unwrap();
    assert!(ready.unwrap().text().contains("waiting for its master keys"));
    await_end(&id);

    std::fs::remove_file(&hangs).unwrap();
    let server = Server::start(&arguments);
    dir.write("hangs", "");
    let id = await_run();
    // Had it waited for the running command, the problem would be that this did not end.
    cli(&dir, "encryption status").env("VIVARIUM_URL", &server.url).fail(1, "the command failed");
    server.stop();
    await_end(&id);
}

#[test]
fn sql_reads_encrypted_columns_and_its_ddl_keeps_them_encrypted() {
    let dir = TestDir::new();
    let config = format!("[storage]\nsegment_bytes = 1048576\n[encryption]\nkey_file = '{}'", save_keys(&dir, "a"));
    let server = SqlServer::start_in(dir, CLINIC, &config, &[]);
    server.data(ADMIT, json!({}));
    let mut session = server.session("INSERT INTO patients (ssn, age) VALUES ('canary-2', 9), ('canary-1', 9)");
    session.fails("INSERT INTO patients (ssn) VALUES ('canary')", "23505");
    for statement in [
        "CREATE INDEX ON patients (age, ssn)",
        "BEGIN; ALTER TABLE patients ALTER age TYPE bigint; CREATE UNIQUE INDEX ON patients (lower(ssn)); COMMIT",
        "ALTER TABLE patients ALTER age TYPE numeric USING age::numeric",
        "ALTER TABLE patients RENAME age TO years; ALTER TABLE patients RENAME years TO age",
        "ALTER TABLE patients ADD copy text GENERATED ALWAYS AS (ssn || '!') STORED; CREATE INDEX ON patients (copy)",
        "ALTER TABLE patients ALTER age SET NOT NULL",
    ] {
        session.run(statement);
        assert_eq!(session.rows("SELECT ssn FROM patients WHERE age = 9 ORDER BY ssn DESC LIMIT 1"), "canary-2");
        assert_eq!(session.rows("SELECT sum(age) FROM patients WHERE ssn = 'canary'"), "7");
        let sdl = cli(&server.dir, "schema print").env("VIVARIUM_URL", &server.url).succeed();
        assert_eq!(sdl.matches("@encrypted").count(), 2, "{statement}\n{sdl}");
    }
    session.run("CREATE TABLE visit (ssn text REFERENCES patients (ssn)); INSERT INTO visit VALUES ('canary')");
    assert!(session.query("ALTER TABLE visit DROP CONSTRAINT visit_ssn_fkey").report(b'E', b'D').contains("encrypted"));
    assert_only_decoy(&stored_bytes(&server.dir.path("data")));
}

#[test]
fn a_slow_statement_is_logged_without_its_booleans() {
    let dir = TestDir::new();
    let config = format!("[http]\nslow_ms = 1\n[encryption]\nkey_file = '{}'", save_keys(&dir, "a"));
    let server = SqlServer::start_in(dir, CLINIC, &config, &[]);
    server.session("SELECT pg_sleep(0.01), TRUE, (false), NULL AS is_true");
    assert!(server.await_log("pg_sleep").contains("SELECT pg_sleep(?), ?, (?), ? AS is_true"));
}

#[test]
fn a_restore_repeats_the_erasure_of_an_encrypted_record_and_warns_of_what_differs() {
    let dir = TestDir::new();
    let notes = "type Note @collection { id: ID! n: Int! @unique patient: Patient @relation(onDelete: CASCADE) }";
    let (keys, schema) = (save_keys(&dir, "a"), dir.write("schema", &format!("{CLINIC} {notes}")));
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--encryption-key-file", &keys]);
    let run = |line: &str| cli(&dir, line).env("VIVARIUM_URL", &server.url);
    server.data(ADMIT, json!({}));
    let create = r#"mutation { createNote(data: { n: 1, patient: { connect: { ssn: "canary" } } }) { note { id patient { id } } } }"#;
    let note = server.data(create, json!({}))["createNote"]["note"].take();
    run("database create other").succeed();
    run("schema apply schema --database other").succeed();
    run("backup --out old").succeed();
    server.data(
        "mutation { updateNote(by: { n: 1 }, data: { patient: { disconnect: true } }) { __typename } }",
        json!({}),
    );
    let erase = format!("erase Patient {}", note["patient"]["id"].as_str().unwrap());
    assert!(run(&erase).exit(0).1.starts_with("Erased 1 record of Patient."));
    assert!(run(&format!("{erase} --dry-run")).exit(0).1.contains("no current record has this id"));
    run("backup --out new --database main").succeed();

    let restore = "restore old --erasures-from new --data copy";
    run(restore).fail(4, "needs the master key");
    let (_, warnings) = run(&format!("{restore} --encryption-key-file keys")).exit(0);
    assert!(
        warnings.contains("does not have the database other") && warnings.contains(note["id"].as_str().unwrap()),
        "{warnings}"
    );
    assert_eq!(age(&Server::start(&["--data", &dir.text("copy"), "--encryption-key-file", &keys])), Value::Null);
}

#[test]
fn a_database_is_undropped_without_its_key_only_on_request_and_the_check_then_fails() {
    let dir = TestDir::new();
    let (data, schema, keys) = (dir.text("data"), dir.write("schema.graphql", CLINIC), save_keys(&dir, "a"));
    let serve = || Server::start(&["--data", &data, "--encryption-key-file", &keys]);
    let run = |server: &Server, line: &str| cli(&dir, line).env("VIVARIUM_URL", &server.url);
    let server = serve();
    run(&server, "database create trial").succeed();
    run(&server, &format!("schema apply {schema} --database trial")).succeed();
    let needed = run(&server, "encryption status --database trial").json()["neededKeys"][0].take();
    run(&server, "database drop trial").succeed();
    server.kill();

    save_keys(&dir, "b");
    let server = serve();
    await_ready(&server);
    run(&server, "database undrop trial").fail(4, needed.as_str().unwrap());
    run(&server, "cluster shards --check").succeed();
    run(&server, "database undrop trial --without-key").succeed();
    run(&server, "cluster shards --check").fail(1, "Node 1 is missing a master key");
    run(&server, "database drop trial").succeed();
    save_keys(&dir, "ba");
    run(&server, "database undrop trial").succeed();
    run(&server, "cluster shards --check").succeed();
}
