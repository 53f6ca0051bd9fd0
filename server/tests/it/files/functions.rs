//! Functions pass an upload on, actions send it to a service, and triggers and streams see its members.

use super::fixture::*;
use crate::app::{data, query};
use crate::harness::provider::{Head, serve};
use crate::harness::{Server, TestDir};
use crate::instance::{Instance, column};
use ring::hmac;
use serde_json::json;
use std::io::{BufReader, Write};
use std::sync::mpsc;
use vivarium_schema::hex;

const SCHEMA: &str = r#"
type Doc @collection @trigger(run: "note") @access(to: [READ, CREATE], role: "public") {
  id: ID! name: String! @unique file: File }
type Entry @collection { id: ID! text: String! }
type Mutation {
  attach(name: String!, file: Upload!): Doc @function(role: "public")
  attachLater(name: String!, file: Upload!): Doc @action(role: "public")
}"#;
const MODULE: &str = r#"
const record = (tx, text) => tx.admin('mutation ($text: String!) { createEntry(data: { text: $text }) { __typename } }', { text });
export async function attach({ name, file }, tx) {
  await record(tx, `argument ${Object.keys(file).sort()}`);
  const { createDoc } = await tx.run('mutation ($data: DocCreate!) { createDoc(data: $data) { doc { id } } }', { data: { name, file } });
  if (name === 'regretted') tx.fail('REGRET', 'Not this one.');
  return createDoc.doc.id;
}
export const attachLater = (argument, ctx) => ctx.call('attach', argument);
export async function note(changes, tx) {
  for (const { after } of changes) await record(tx, `trigger ${after.file.name} ${after.file.size}`);
}"#;

#[test]
fn a_function_and_an_action_store_an_upload_whose_bytes_they_never_see() {
    let instance = Instance::open();
    let Instance { server, dir } = &instance;
    dir.write("schema.graphql", SCHEMA);
    dir.write("app.js", MODULE);
    instance.cli("schema apply schema.graphql --functions app.js").succeed();
    let call = |field: &str, name: &str| {
        let operation = format!(
            "mutation ($name: String!, $file: Upload!) {{ doc: {field}(name: $name, file: $file) {{ file {{ url }} }} }}"
        );
        send_form(server, None, &form(&operation, json!({ "name": name }), &Sample::text("abc")))
    };
    for field in ["attach", "attachLater"] {
        assert_is(&server.get(&url_of(&data(&call(field, field))), None), &Sample::text("abc"));
    }
    error(&call("attach", "regretted"), "REJECTED");
    let entries =
        data(&server.post("/graphql", None, &query("{ entries(orderBy: { text: ASC }) { nodes { text } } }")));
    let expected = ["argument name,sha256,size,type", "trigger note.txt 3"].map(|text| [text; 2]).concat();
    assert_eq!(column(&entries["entries"]["nodes"], "text"), expected);

    // A function sees the type that is stored, or else the file is refused.
    let attach = r#"mutation ($file: Upload!) { attach(name: "picture", file: $file) { file { type } } }"#;
    let mislabelled = Sample { media_type: "image/jpeg".to_owned(), ..Sample::picture() };
    for file in [&mislabelled, &Sample::new("a.exe\t", "text/plain", b"abc")] {
        let reply = server.post("/graphql", None, &json!({ "query": attach, "variables": { "file": file.json() } }));
        assert!(error(&reply, "BAD_USER_INPUT").contains("cannot correct a file"));
    }
    let stored = data(&send_form(server, None, &form(attach, json!({}), &mislabelled)));
    assert_eq!(stored["attach"]["file"]["type"], "image/png");
    assert_verified(server);
}

const SCANNER_SCHEMA: &str = r#"
type Entry @collection { id: ID! text: String! }
type Mutation { scan(file: Upload!): Boolean @action(role: "public") }"#;
const SCANNER_MODULE: &str = r#"
export async function scan({ file }, ctx) {
  await ctx.fetch("scanner", { body: file });
  return (await ctx.fetch("scanner", { multipart: { key: ctx.secret("api"), file, language: "en" } })).ok;
}"#;
const API_KEY: &str = "marked-api-key/0123456789";
const SIGNING_KEY: &str = "marked-signing-key-0123456789abcdef";

#[test]
fn an_action_sends_an_upload_to_a_service_as_a_body_and_in_a_form() {
    let (sender, received) = mpsc::channel();
    let url = serve(move |mut stream| {
        let mut input = BufReader::new(&stream);
        let head = Head::read(&mut input)?;
        let bytes = head.read_body(&mut input)?;
        sender.send((head, bytes)).unwrap();
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
    });
    let dir = TestDir::new();
    let secret = dir.write("api", API_KEY);
    let key = dir.write("signing", SIGNING_KEY);
    let config = format!(
        "[functions]\nsecret_files.api = {secret:?}\n\
         [functions.destinations.scanner]\nurl = {url:?}\nsecrets = [\"api\"]\nsigning_key_file = {key:?}"
    );
    let config = dir.write("vivarium.toml", &config);
    let schema = dir.write("schema.graphql", SCANNER_SCHEMA);
    let module = dir.write("app.js", SCANNER_MODULE);
    let folder = dir.text("data");
    let server = Server::start(&["--data", &folder, "--schema", &schema, "--functions", &module, "--config", &config]);

    let file = Sample::large();
    let upload = form("mutation ($file: Upload!) { scan(file: $file) }", json!({}), &file);
    assert_eq!(data(&send_form(&server, None, &upload))["scan"], true);

    let (head, bytes) = received.recv().unwrap();
    assert_eq!(head.headers["content-type"], file.media_type);
    assert!(bytes == file.bytes, "the body is not the file");

    let (head, bytes) = received.recv().unwrap();
    let boundary = head.headers["content-type"].strip_prefix("multipart/form-data; boundary=").unwrap();
    let opening = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
    let before = format!(
        "{opening}\"key\"\r\n\r\n{API_KEY}\r\n\
         {opening}\"file\"; filename=\"data.bin\"\r\nContent-Type: application/octet-stream\r\n\r\n"
    );
    let after = format!("\r\n{opening}\"language\"\r\n\r\nen\r\n--{boundary}--\r\n");
    assert!(bytes == [before.as_bytes(), file.bytes.as_slice(), after.as_bytes()].concat(), "the form is another");

    let (time, tag) = head.headers["vivarium-signature"].strip_prefix("t=").unwrap().split_once(",v1=").unwrap();
    let signed = [time.as_bytes(), b".".as_slice(), bytes.as_slice()].concat();
    assert_eq!(tag, hex(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SIGNING_KEY.as_bytes()), &signed).as_ref()));
}
