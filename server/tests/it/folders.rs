//! Folders and ports that a server must refuse, and damage that it must not serve.

use crate::harness::cluster::{free_address, until};
use crate::harness::{NOTES, Server, TestDir, fail, files, request, run, succeed};
use serde_json::json;
use std::fs::Permissions;
use std::io::{Read, Seek, SeekFrom, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

fn refused(arguments: &[&str]) -> (Option<i32>, String) {
    let (status, words) = Server::try_start("serve", arguments).err().expect("the server refuses to start");
    assert!(!words.contains("panicked"), "{words}");
    (status.code(), words)
}

fn create(server: &Server, number: i64) {
    let query = "mutation ($n: Int!, $t: String!) { createNote(data: { number: $n, text: $t }) { note { id } } }";
    server.data(query, json!({ "n": number, "t": "text ".repeat(50) }));
}

#[test]
fn a_port_in_use_is_reported_before_the_folder_is_touched() {
    let test_dir = TestDir::new();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let words = fail(6, &["serve", "--listen", &address, "--data", &test_dir.text("data")]);
    assert!(
        words.contains(&format!("Port {}", taken.local_addr().unwrap().port())) && words.contains("--listen"),
        "{words}"
    );
    assert!(!test_dir.path("data").exists());
}

#[test]
fn a_locked_folder_is_left_to_its_owner() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    create(&server, 1);
    let (code, words) = refused(&["--data", &test_dir.text("data")]);
    assert_eq!(code, Some(5));
    assert!(words.contains("in use by another process"), "{words}");
    assert!(fail(5, &["check", "--data", &test_dir.text("data")]).contains("in use by another process"));
    create(&server, 2);
    assert!(server.stop().0.success());
    let server = test_dir.serve();
    assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 2);
}

#[test]
fn a_foreign_folder_is_left_as_it_is() {
    let test_dir = TestDir::new();
    std::fs::create_dir(test_dir.path("data")).unwrap();
    test_dir.write("data/letters.txt", "dear");
    let before = files(&test_dir.path("data"));
    for words in [refused(&["--data", &test_dir.text("data")]).1, fail(5, &["check", "--data", &test_dir.text("data")])]
    {
        assert!(words.contains("not a data folder"), "{words}");
    }
    assert_eq!(files(&test_dir.path("data")), before);

    let file = test_dir.write("plain", "a file");
    assert_eq!(refused(&["--data", &file]).0, Some(5));
    fail(5, &["check", "--data", &file]);
}

/// Flips one byte of a file.
fn damage(path: &Path, at: u64) {
    let mut file = std::fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.seek(SeekFrom::Start(at)).unwrap();
    file.read_exact(&mut byte).unwrap();
    file.seek(SeekFrom::Start(at)).unwrap();
    file.write_all(&[byte[0] ^ 0xff]).unwrap();
    file.sync_all().unwrap();
}

/// The offset of a note's text in the log.
fn find(path: &Path, text: &str) -> Option<u64> {
    let bytes = std::fs::read(path).unwrap();
    bytes.windows(text.len()).position(|window| window == text.as_bytes()).map(|at| at as u64)
}

/// The paths and bytes of all files in a folder.
fn contents(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    files(dir).into_iter().map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
}

/// Asserts that `check` reports corruption with this advice and leaves the folder unchanged.
fn assert_found(test_dir: &TestDir, way_out: &str) {
    let before = contents(&test_dir.path("data"));
    let words = fail(1, &["check", "--data", &test_dir.text("data")]);
    assert!(words.contains("is corrupt") && words.contains(way_out), "{words}");
    assert!(contents(&test_dir.path("data")) == before, "a file has changed");
}

#[test]
fn a_standalone_node_survives_a_corrupt_log() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let query = "mutation ($n: Int!, $t: String!) { createNote(data: { number: $n, text: $t }) { note { id } } }";
    for number in 0..20 {
        server.data(query, json!({ "n": number, "t": format!("needle-{number:04}") }));
    }
    server.kill();
    let logs = files(&test_dir.path("data/log"));
    let (log, at) = logs.iter().find_map(|log| Some((log, find(log, "needle-0007")?))).expect("the note is in the log");
    damage(log, at);
    assert_found(&test_dir, "On startup, the server repairs");
    let server = test_dir.serve();
    assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 20);
    create(&server, 20);
    assert!(server.stop().0.success());
    assert!(test_dir.path("data/log.damaged-1").is_dir(), "it is set aside, not deleted");
    succeed(&["check", "--data", &test_dir.text("data")]);

    // Without the log only the store remains, and using it requires --force.
    std::fs::remove_dir_all(test_dir.path("data/log")).unwrap();
    assert_found(&test_dir, "cluster recover");
    let (code, words) = refused(&["--data", &test_dir.text("data")]);
    assert!(code == Some(5) && words.contains("vivarium cluster recover --data"), "{words}");
    let asked = run(&["cluster", "recover", "--data", &test_dir.text("data")]);
    let words = String::from_utf8(asked.stderr).unwrap();
    assert!(
        asked.status.success() && words.contains("Nothing was changed") && words.contains("An unknown number"),
        "{words}"
    );
    succeed(&["cluster", "recover", "--force", "--data", &test_dir.text("data")]);
    let server = test_dir.serve();
    assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 21);
}

#[test]
fn a_corrupt_table_is_detected_and_rebuilt_from_the_log() {
    let test_dir = TestDir::new();
    // Make memtables flush early.
    let settings = test_dir.write("settings.toml", "[storage]\nmemtable_bytes = 65536\n");
    let schema = test_dir.write("schema.graphql", NOTES);
    let serve = || Server::start(&["--data", &test_dir.text("data"), "--schema", &schema, "--config", &settings]);
    let server = serve();
    let query = "mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }";
    let tables = || {
        let of_documents = |path: &PathBuf| path.parent().is_some_and(|parent| parent.ends_with("tables"));
        let large = |path: &PathBuf| path.metadata().is_ok_and(|file| file.len() > 20_000);
        files(&test_dir.path("data/store"))
            .into_iter()
            .filter(|path| of_documents(path) && large(path))
            .collect::<Vec<_>>()
    };
    // Without repetitions, so that compression leaves the tables large.
    let text = |n: usize| {
        (1..50).map(|k| format!("{:x}", (n as u64 * 50 + k).wrapping_mul(0x9E37_79B9_7F4A_7C15))).collect::<String>()
    };
    let mut count = 0;
    until("there is a table", || {
        let data: Vec<_> = (count..count + 100).map(|n| json!({ "number": n, "text": text(n) })).collect();
        server.data(query, json!({ "data": data }));
        count += 100;
        (!tables().is_empty()).then_some(())
    });
    // A file is part of the store only once its flush has ended, and a stop does not wait for that.
    succeed(&["compact", "--url", &server.url]);
    assert!(server.stop().0.success());
    for table in tables() {
        damage(&table, table.metadata().unwrap().len() / 2);
    }
    assert_found(&test_dir, "On startup, the server repairs");
    let server = serve();
    let all = "query ($after: String) { notes(first: 1000, after: $after) { nodes { number text } pageInfo { hasNextPage endCursor } } }";
    let (mut found, mut after) = (0, serde_json::Value::Null);
    loop {
        let page = until("it is read", || {
            let answer = server.ask(all, json!({ "after": after }));
            let again = answer["errors"][0]["extensions"]["code"] == "UNAVAILABLE";
            assert!(again || answer.get("errors").is_none(), "{answer}");
            (!again).then(|| answer["data"]["notes"].clone())
        });
        found += page["nodes"].as_array().unwrap().len();
        after = page["pageInfo"]["endCursor"].clone();
        if page["pageInfo"]["hasNextPage"] != true {
            break;
        }
    }
    assert_eq!(found, count);
    assert!(server.stop().0.success());
    succeed(&["check", "--data", &test_dir.text("data")]);
}

#[test]
fn an_empty_folder_is_no_database_where_one_is_expected() {
    let test_dir = TestDir::new();
    std::fs::create_dir(test_dir.path("data")).unwrap();
    let data = test_dir.text("data");
    assert!(fail(5, &["check", "--data", &data]).contains("not mounted"));
    fail(4, &["cluster", "recover", "--data", &data]);
    let (code, words) = refused(&["--data", &data, "--cluster-listen", &free_address()]);
    assert!(code == Some(5) && words.contains("not mounted") && words.contains("cluster init"), "{words}");
    assert_eq!(std::fs::read_dir(&data).unwrap().count(), 0, "nothing is made");
    // The suggested command works.
    succeed(&["cluster", "init", "--data", &data]);
    assert!(Server::start(&["--data", &data, "--cluster-listen", &free_address()]).stop().0.success());
}

#[test]
fn a_folder_without_its_format_or_identity_names_a_remedy_that_works() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    create(&server, 1);
    assert!(server.stop().0.success());
    succeed(&["cluster", "init", "--data", &test_dir.text("new")]);
    for (file, cause) in [("FORMAT", "`FORMAT` is missing"), ("identity", "data/identity: it is missing")] {
        let path = test_dir.path("data").join(file);
        std::fs::remove_file(&path).unwrap();
        let (code, words) = refused(&["--data", &test_dir.text("data")]);
        assert!(code == Some(5) && words.contains(cause) && words.contains("cluster init"), "{words}");
        std::fs::copy(test_dir.path("new").join(file), path).unwrap();
        let server = test_dir.serve();
        let found = server.data("{ notes { nodes { number } } }", json!({}));
        assert_eq!(found["notes"]["nodes"], json!([{ "number": 1 }]));
        assert!(server.stop().0.success());
    }
}

#[test]
fn a_folder_of_a_newer_release_is_refused() {
    let test_dir = TestDir::new();
    assert!(test_dir.serve().stop().0.success());
    test_dir.write("data/FORMAT", "vivarium data folder\nformat 2\n");
    for words in [refused(&["--data", &test_dir.text("data")]).1, fail(5, &["check", "--data", &test_dir.text("data")])]
    {
        assert!(words.contains("newer release") && !words.contains("another folder"), "{words}");
    }
}

#[test]
fn a_copy_of_a_folder_in_use_opens_or_names_the_command_that_makes_one() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let written = AtomicI64::new(0);
    let enough = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !enough.load(Ordering::Relaxed) {
                create(&server, written.fetch_add(1, Ordering::Relaxed));
            }
        });
        for nth in 0..5 {
            let before = written.load(Ordering::Relaxed);
            until("more is written", || (written.load(Ordering::Relaxed) > before + 20).then_some(()));
            let copy = test_dir.text(&format!("copy-{nth}"));
            Command::new("cp").args(["-a", &test_dir.text("data"), &copy]).status().unwrap();
        }
        enough.store(true, Ordering::Relaxed);
    });
    for nth in 0..5 {
        let copy = test_dir.text(&format!("copy-{nth}"));
        match Server::try_start("serve", &["--data", &copy]) {
            Ok(copied) => drop(copied.data("{ notes { totalCount } }", json!({}))),
            Err((status, words)) => {
                assert!(status.code() == Some(5) && words.contains("vivarium backup"), "{words}");
                succeed(&["cluster", "recover", "--force", "--data", &copy]);
                Server::start(&["--data", &copy]).data("{ notes { totalCount } }", json!({}));
            }
        }
    }
}

#[test]
fn a_sound_folder_passes_its_check() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    for number in 0..5 {
        create(&server, number);
    }
    assert!(server.stop().0.success());
    let report: serde_json::Value =
        serde_json::from_str(&succeed(&["check", "--data", &test_dir.text("data"), "--json"])).unwrap();
    assert_eq!((report["documents"].clone(), report["problems"].clone()), (json!(5), json!([])));
    succeed(&["check", "--data", &test_dir.text("data")]);
}

#[test]
fn a_stop_finishes_what_is_under_way_and_a_second_signal_does_not_wait() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    create(&server, 1);
    // Shutdown waits for a partly received request.
    let mut stream = server.connect();
    let whole = request(
        "POST",
        "/graphql",
        &[("content-type", "application/json")],
        br#"{"query":"{ notes { totalCount } }"}"#,
    );
    let (first, rest) = whole.split_at(whole.len() - 10);
    stream.write_all(first).unwrap();
    // A response on a second connection shows that the server runs; the log line shows that it saw the signal.
    create(&server, 2);
    server.signal("TERM");
    server.await_log("stopping");
    stream.write_all(rest).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 200") && answer.contains("\"totalCount\":2"), "{answer}");
    let (status, words) = server.end();
    assert_eq!(status.code(), Some(0), "{words}");

    let server = test_dir.serve();
    let mut stuck = server.connect();
    stuck.write_all(first).unwrap();
    create(&server, 3);
    server.signal("INT");
    server.await_log("stopping");
    server.signal("INT");
    assert_eq!(server.end().0.code(), Some(130));
    let server = test_dir.serve();
    assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 3);
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn a_start_with_a_small_cache_logs_no_warning_of_the_store() {
    let test_dir = TestDir::new();
    let config = test_dir.write("config.toml", "[storage]\ncache_bytes = 1048576\n");
    let arguments = ["--data", &test_dir.text("data"), "--config", &config];
    Server::start(&arguments).stop();

    let (_, log) = Server::start(&arguments).stop();
    assert!(log.contains("INFO") && !log.contains("lsm_tree"), "{log}");
}

#[test]
fn a_new_data_folder_is_private_and_a_start_warns_of_one_that_is_not() {
    const WARNING: &str = "other users of this machine can read the data directory";
    let test_dir = TestDir::new();
    let (data, backup) = (test_dir.path("data"), test_dir.text("backup"));
    assert!(!test_dir.serve().stop().1.contains(WARNING));
    succeed(&["backup", "--data", &test_dir.text("data"), "--out", &backup]);
    for name in ["empty", "empty-too"] {
        std::fs::create_dir(test_dir.path(name)).unwrap();
        std::fs::set_permissions(test_dir.path(name), Permissions::from_mode(0o755)).unwrap();
        test_dir.write(&format!("{name}/Thumbs.db"), "");
    }
    for name in ["new/restored", "empty"] {
        succeed(&["restore", &backup, "--data", &test_dir.text(name)]);
    }
    succeed(&["cluster", "init", "--data", &test_dir.text("empty-too")]);
    assert_eq!(["data", "new/restored", "empty", "empty-too"].map(|name| mode(&test_dir.path(name))), [0o700; 4]);

    std::fs::set_permissions(&data, Permissions::from_mode(0o755)).unwrap();
    assert!(test_dir.serve().stop().1.contains(WARNING));
    assert_eq!(mode(&data), 0o755);
}

#[test]
fn files_of_file_managers_stop_nothing_and_are_not_deleted() {
    let test_dir = TestDir::new();
    let (data, server) = (test_dir.path("data"), test_dir.serve());
    create(&server, 1);
    server.stop();
    let folders = ["", "log", "store", "store/keyspaces", "store/keyspaces/1", "store/keyspaces/1/tables"];
    let names = [".DS_Store", "._0.jnl", "._00000001.log", "._FORMAT.new", "Thumbs.db", "@eaDir/index"];
    let strew = |paths: &[PathBuf]| {
        for path in paths {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "stray").unwrap();
        }
    };
    let strays = Vec::from_iter(folders.iter().flat_map(|folder| names.map(|name| data.join(folder).join(name))));
    let own = ["store/0 copy.jnl", "store/keyspaces/1/tables/notes.txt", "store/keyspaces/2/tables/notes.txt"];
    strew(&strays);
    own.iter().for_each(|name| std::fs::write(data.join(name), "mine").unwrap());
    succeed(&["check", "--data", &test_dir.text("data")]);
    for number in 2..4 {
        let server = test_dir.serve();
        create(&server, number);
        assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], number);
        assert!(!server.stop().1.contains("is corrupt"));
        strew(&strays);
    }
    for name in ["0 copy.jnl", "notes.txt", "notes.txt.2"] {
        assert_eq!(std::fs::read_to_string(data.join("store/stray").join(name)).unwrap(), "mine");
    }
    let output = crate::harness::run(&["backup", "--data", &test_dir.text("data"), "--out", &test_dir.text("backup")]);
    let words = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && words.contains("moved a file that does not belong to the store"), "{words}");

    test_dir.write("data/log/00000001 copy.log", "");
    let (_, words) = refused(&["--data", &test_dir.text("data")]);
    assert!(words.contains("00000001 copy.log is not a log segment") && words.contains("Move it"), "{words}");

    // Only damage has the exit code after which a script may replace the folder.
    let backup = ["backup", "--data", &test_dir.text("data"), "--out", &test_dir.text("later")];
    fail(5, &backup);
    std::fs::remove_file(data.join("log/00000001 copy.log")).unwrap();
    test_dir.write("data/identity", "damage");
    assert!(fail(9, &backup).contains("is corrupt"));
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_commands_leave_their_files_to_the_owner_of_the_folder() {
    use std::os::unix::fs::{MetadataExt, lchown, symlink};
    const NOBODY: u32 = 65_534;
    let test_dir = TestDir::new();
    test_dir.serve().stop();
    let data = test_dir.text("data");
    assert!(Command::new("chown").args(["-R", &format!("{NOBODY}:{NOBODY}"), &data]).status().unwrap().success());

    // The owner of the folder must not gain what a link in it leads to.
    std::fs::create_dir(test_dir.path("outside")).unwrap();
    let secret = test_dir.write("outside/secret", "");
    for (target, name) in [(secret.clone(), "data/file"), (test_dir.text("outside"), "data/folder")] {
        symlink(target, test_dir.path(name)).unwrap();
        lchown(test_dir.path(name), Some(NOBODY), None).unwrap();
    }

    let out = test_dir.text("all.backup");
    for command in [
        &["backup", "--out", &out][..],
        &["check"],
        &["key", "create", "second", "--role", "admin"],
        &["cluster", "init"],
    ] {
        succeed(&[command, &["--data", &data]].concat());
        let roots = Command::new("find").args([&data, "-user", "root"]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&roots.stdout), "", "after {command:?}");
    }
    std::fs::hard_link(&secret, test_dir.path("data/second-name")).unwrap();
    succeed(&["check", "--data", data.as_str()]);
    assert_eq!(Path::new(&secret).metadata().unwrap().uid(), 0);

    let restored = test_dir.text("restored");
    std::fs::create_dir(&restored).unwrap();
    lchown(&restored, Some(NOBODY), Some(NOBODY)).unwrap();
    succeed(&["restore", out.as_str(), "--data", restored.as_str()]);
    let roots = Command::new("find").args([&restored, "-user", "root"]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&roots.stdout), "", "after a restore");
}
