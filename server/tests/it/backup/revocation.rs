//! Transfers that are in progress when their key is revoked.

use crate::harness::cluster::until;
use crate::harness::{Reply, request};
use crate::instance::Instance;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpStream;
use vivarium_storage::runtime::Runtime;

const SCHEMA: &str = "type Note @collection { id: ID! text: String! }";

fn instance_and_key() -> (Instance, String) {
    let instance = Instance::closed();
    instance.declare("main", SCHEMA);
    let key = instance.cli("key create contractor --role admin").succeed();
    (instance, key)
}

fn begin(instance: &Instance, key: &str, method: &str, path: &str, body: &str) -> TcpStream {
    let bearer = format!("Bearer {key}");
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/octet-stream")];
    let mut stream = instance.server.connect();
    stream.write_all(&request(method, path, &headers, body.as_bytes())).unwrap();
    stream
}

#[test]
fn an_export_and_a_backup_are_cut_off() {
    let (instance, key) = instance_and_key();
    // Incompressible, and more than sockets and the server buffer.
    let random = Runtime::seeded(1);
    let text = BASE64_STANDARD.encode(Vec::from_iter((0..40_000).flat_map(|_| random.random().to_le_bytes())));
    instance.dir.write("Note.jsonl", &format!("{}\n", json!({ "text": text })).repeat(60));
    instance.cli("import Note.jsonl").succeed();
    let downloads = ["/admin/backup", "/admin/export?collection=Note"].map(|path| {
        let (mut stream, mut status) = (begin(&instance, &key, "GET", path, ""), [0; 12]);
        stream.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
        stream
    });
    instance.cli("key revoke contractor").succeed();
    for mut stream in downloads {
        let mut rest = Vec::new();
        stream.read_to_end(&mut rest).unwrap();
        assert!(
            !rest.ends_with(b"\r\n0\r\n\r\n"),
            "a complete response: {}, {} bytes",
            String::from_utf8_lossy(&rest[..200]),
            rest.len()
        );
    }
    instance.stop();
}

#[test]
fn an_uploaded_file_is_imported_no_further() {
    const ROWS: u64 = 1_000_000;
    let (instance, key) = instance_and_key();
    let admin = instance.cli("key create observer --role admin").succeed();
    let count = || {
        let reply = instance.server.post("/graphql", Some(&admin), &json!({ "query": "{ notes { totalCount } }" }));
        reply.json()["data"]["notes"]["totalCount"].as_u64().unwrap()
    };
    let file = "text\n".repeat(ROWS as usize + 1);
    let upload = begin(&instance, &key, "POST", "/admin/import/file?collection=Note&file=notes.csv", &file);
    until("the import begins", || (count() > 0).then_some(()));
    instance.cli("key revoke contractor").succeed();
    assert_eq!(Reply::read(upload).unwrap().status, 401);
    assert!(count() < ROWS);
}
