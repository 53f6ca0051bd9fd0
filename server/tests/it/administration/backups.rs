//! Backups with keys, sessions, several databases and encryption.

use crate::harness::TestDir;
use crate::instance::{Instance, READ_NOTES, TODOS, cli, column, convert_to_utf16};
use age::secrecy::ExposeSecret;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

/// Writes an identity file and returns its recipient.
#[expect(deprecated, reason = "`age-keygen` generates X25519 keys by default")]
fn generate_identity(dir: &TestDir, name: &str) -> String {
    let identity = age::x25519::Identity::generate();
    dir.write(name, &format!("\u{feff}# a comment\n{} \n", identity.to_string().expose_secret()));
    identity.to_public().to_string()
}

#[test]
fn an_encrypted_backup_needs_an_identity_and_detects_damage() {
    let instance = Instance::open();
    instance.add_notes("main");
    let [first, second, _] = ["first", "second", "other"].map(|name| generate_identity(&instance.dir, name));
    instance.dir.write("recipients", "# operators\n");
    instance.cli("backup --out backup --recipients-file recipients").fail(2, "no recipient");
    instance.cli("backup --out backup --recipients-file first").fail(2, "Line 2");
    assert!(!instance.dir.path("backup").exists());
    instance.dir.write("recipients", &second);
    convert_to_utf16(&instance.dir, "recipients");
    instance.cli(&format!("backup --out backup --recipient {first} --recipients-file recipients")).succeed();

    let dir = instance.stop();
    cli(&dir, "backup verify backup").fail(8, "--identity");
    cli(&dir, "backup verify backup --identity other").fail(8, "None of the given identities");
    assert_eq!(cli(&dir, "backup verify backup --identity other --identity second").json()["records"], 1);
    let whole = std::fs::read(dir.path("backup")).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.len() - 40] ^= 1;
    for damaged in [&flipped, &whole[..whole.len() - 1], &whole[..40]] {
        std::fs::write(dir.path("damaged"), damaged).unwrap();
        cli(&dir, "restore damaged --identity first --data restored").fail(1, "cannot be used");
    }
    cli(&dir, "restore backup --identity first --data restored").succeed();
    let restored = Instance::serve(dir, "restored");
    assert!(restored.cli(&format!("{READ_NOTES} --key-file data/admin-key")).succeed().contains("in-main"));
}

#[test]
fn a_restore_lists_the_keys_that_return_and_ends_all_sessions() {
    let instance = Instance::closed();
    instance.declare("main", TODOS);
    instance.add_notes("blog");
    let session = instance.session("sign-up", "ada@example.org");
    let key = instance.cli("key create contractor --role admin").succeed();
    instance.cli("key rotate contractor").succeed();
    instance.cli("backup --out backup").succeed();
    instance.cli("key revoke contractor").succeed();
    let dir = instance.stop();
    let (_, message) = cli(&dir, "restore backup --data restored").exit(0);
    assert!(message.contains("contractor (old token)") && message.contains("All sessions were revoked"), "{message}");
    let restored = Instance::serve(dir, "restored");
    assert!(!restored.accepts(&session));
    assert!(restored.accepts(&restored.session("sign-in", "ada@example.org")));
    assert!(restored.cli(&format!("{READ_NOTES} --database blog")).key(&key).succeed().contains("in-blog"));
    restored.cli("audit --cluster --verify").key(&key).succeed();
}

#[test]
fn a_backup_of_one_database_contains_no_other() {
    let instance = Instance::closed();
    let [main_key, blog_key] = ["main", "blog"].map(|database| {
        instance.add_notes(database);
        instance.cli(&format!("key create owner --role admin --database {database}")).succeed()
    });
    instance.cli("backup --out main-by-owner").key(&main_key).succeed();
    instance.cli("backup --out main-by-root --database main").succeed();
    instance.cli("backup --out blog-by-owner --database blog").key(&blog_key).succeed();
    instance.cli("backup --out refused").key(&blog_key).fail(4, "--database");
    let dir = instance.stop();
    cli(&dir, "backup --out blog-offline --data data --database blog").succeed();
    cli(&dir, "backup --out refused --data data --database other").fail(2, "no database other");
    for file in ["main-by-owner", "main-by-root", "blog-by-owner", "blog-offline"] {
        let contents = cli(&dir, &format!("backup verify {file}")).json();
        assert_eq!(column(&contents["collections"], "database"), [&file[..4]], "{file}");
        assert_eq!(column(&contents["keys"], "database"), [&file[..4]], "{file}");
    }
    assert!(cli(&dir, "restore blog-by-owner --data restored").exit(0).1.contains("no cluster keys"));
    let restored = Instance::serve(dir, "restored");
    restored.cli("schema print --database blog").fail(4, "No key was sent");
    assert!(restored.cli(&format!("{READ_NOTES} --database blog")).key(&blog_key).succeed().contains("in-blog"));
}

#[test]
fn a_backup_from_before_access_control_restores_as_an_open_database() {
    let dir = TestDir::new();
    std::fs::write(dir.path("backup"), include_bytes!("before-keys.backup")).unwrap();
    cli(&dir, "restore backup --data data").succeed();
    let restored = Instance::serve(dir, "data");
    assert!(restored.cli(READ_NOTES).succeed().contains("kept"));
    assert_eq!(restored.cli("key create admin --role admin").json()["first"], true);
}

#[test]
fn a_server_without_the_backup_route_gets_the_advice_to_use_its_folder() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let command = format!("backup --out backup --url {}", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        assert!(BufReader::new(&stream).lines().any(|line| line.unwrap().is_empty()));
        stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").unwrap();
    });
    cli(&TestDir::new(), &command).fail(3, "--data DIR");
    server.join().unwrap();
}
