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
        data(&server.post_as_admin("/graphql", &query("{ entries(orderBy: { text: ASC }) { nodes { text } } }")));
    let expected = ["argument name,sha256,size,type", "trigger note.txt 3"].map(|text| [text; 2]).concat();
    assert_eq!(column(&entries["entries"]["nodes"], "text"), expected);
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

#[test]
fn a_function_sees_the_name_and_the_type_that_are_stored() {
    let instance = Instance::open();
    let Instance { server, dir } = &instance;
    let schema = r#"
        type Doc @collection { id: ID! file: File }
        input Album { files: [Upload!]! }
        type Mutation { keep(album: Album!, label: String): String! @function(role: "public") }"#;
    let module = r#"
        export async function keep({ album: { files: [seen] }, label }, tx) {
          const create = 'mutation ($file: Upload!) { createDoc(data: { file: $file }) { doc { file { name type } } } }';
          const { file } = (await tx.admin(create, { file: { ...seen, type: label ?? seen.type } })).createDoc.doc;
          return `${seen.name} ${seen.type}, ${file.name} ${file.type}`;
        }"#;
    dir.write("schema.graphql", schema);
    dir.write("app.js", module);
    instance.cli("schema apply schema.graphql --functions app.js").succeed();
    let operation = "mutation ($file: Upload!, $label: String) { keep(album: { files: [$file] }, label: $label) }";
    let keep = |file: &Sample, label: Option<&str>| {
        let variables = json!({ "file": file.json(), "label": label });
        server.post_as_admin("/graphql", &json!({ "query": operation, "variables": variables }))
    };
    let picture = |declared: &str| Sample::new("album/a", declared, &Sample::picture().bytes);

    for declared in ["image/jpeg", "image/*", "application/octet-stream"] {
        let multipart = send_form(server, None, &form(operation, json!({}), &picture(declared)));
        for reply in [multipart, keep(&picture(declared), None)] {
            assert_eq!(data(&reply)["keep"], "a image/png, a image/png", "{declared}");
        }
    }

    // The type that a function gives is stored, or else the file is refused.
    let vague = keep(&picture("image/png"), Some("application/octet-stream"));
    assert_eq!(data(&vague)["keep"], "a image/png, a application/octet-stream");
    assert!(keep(&picture("image/png"), Some("image/jpeg")).text().contains("cannot correct a file"));
}

#[test]
fn an_import_keeps_a_vague_type() {
    let instance = Instance::open();
    instance.declare("main", "type Doc @collection { id: ID! name: String! @unique file: File }");
    let file = Sample::new("a", "application/octet-stream", &Sample::picture().bytes);
    instance.dir.write("Doc.jsonl", &json!({ "name": "a", "file": file.json() }).to_string());
    instance.cli("import Doc.jsonl").succeed();
    let docs = instance.server.data("{ docs { nodes { file { type } } } }", json!({}));
    assert_eq!(docs["docs"]["nodes"][0]["file"]["type"], "application/octet-stream");
}
