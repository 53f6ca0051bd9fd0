//! Sample files, multipart requests, and a collection that holds files.

use crate::app::{data, query};
use crate::harness::{Reply, Server, TestDir};
use crate::instance::{Instance, Invocation};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use vivarium_storage::key::CHUNK_BYTES;

pub const DOCS: &str = r#"
type Folder @collection @history { id: ID! name: String! @unique }
type Doc @collection @history { id: ID! name: String! @unique file: File folder: Folder @relation(onDelete: CASCADE) }"#;
pub const PUT_DOC: &str = "mutation ($name: String!, $file: Upload) {
  upsertDoc(by: { name: $name }, create: { name: $name, file: $file }, update: { file: $file }) {
    doc { id file { url name type size sha256 } } commit { version } } }";
pub const MULTIPART: (&str, &str) = ("content-type", "multipart/form-data; boundary=edge");
pub const PREFLIGHT: (&str, &str) = ("apollo-require-preflight", "true");

#[derive(Clone)]
pub struct Sample {
    pub name: String,
    pub media_type: String,
    pub bytes: Vec<u8>,
}

impl Sample {
    pub fn new(name: &str, media_type: &str, bytes: &[u8]) -> Sample {
        Sample { name: name.to_owned(), media_type: media_type.to_owned(), bytes: bytes.to_vec() }
    }

    pub fn text(text: &str) -> Sample {
        Sample::new("note.txt", "text/plain", text.as_bytes())
    }

    pub fn picture() -> Sample {
        Sample::new("me.png", "image/png", b"\x89PNG\r\n\x1a\n and its pixels")
    }

    /// No two of its chunks are alike, nor those of two sizes.
    pub fn of_size(size: usize) -> Sample {
        let period = Vec::from_iter((0..251).map(|at| (at + size) as u8));
        Sample::new("data.bin", "application/octet-stream", &period.repeat(size / period.len() + 1)[..size])
    }

    /// One that ends in its second chunk.
    pub fn large() -> Sample {
        Sample::of_size(CHUNK_BYTES + 1_000)
    }

    /// As an `Upload` in JSON.
    pub fn json(&self) -> Value {
        json!({ "name": self.name, "type": self.media_type, "base64": BASE64_STANDARD.encode(&self.bytes) })
    }

    /// As an `Upload` in the text of an operation.
    pub fn literal(&self) -> String {
        let base64 = BASE64_STANDARD.encode(&self.bytes);
        format!("{{ name: {:?}, type: {:?}, base64: {base64:?} }}", self.name, self.media_type)
    }

    pub fn part(&self, name: &str) -> Vec<u8> {
        part(&format!("{name}\"; filename=\"{}\"\r\ncontent-type: {}", self.name, self.media_type), &self.bytes)
    }
}

fn part(head: &str, bytes: &[u8]) -> Vec<u8> {
    [format!("--edge\r\ncontent-disposition: form-data; name=\"{head}\r\n\r\n").as_bytes(), bytes, b"\r\n"].concat()
}

pub fn json_part(name: &str, value: &Value) -> Vec<u8> {
    part(&format!("{name}\""), value.to_string().as_bytes())
}

pub fn body(parts: &[Vec<u8>]) -> Vec<u8> {
    [&parts.concat(), &b"--edge--\r\n"[..]].concat()
}

/// A multipart body whose one file is the variable `file`.
pub fn form(operation: &str, mut variables: Value, file: &Sample) -> Vec<u8> {
    variables["file"] = Value::Null;
    let operations = json_part("operations", &json!({ "query": operation, "variables": variables }));
    body(&[operations, json_part("map", &json!({ "0": ["variables.file"] })), file.part("0")])
}

pub fn send_form(server: &Server, token: Option<&str>, form: &[u8]) -> Reply {
    let bearer = token.map(|token| format!("Bearer {token}"));
    let credential = bearer.as_deref().map_or(PREFLIGHT, |bearer| ("authorization", bearer));
    server.request("POST", "/graphql", &[MULTIPART, credential], form)
}

/// An open server with [`DOCS`].
pub fn docs() -> Instance {
    let instance = Instance::open();
    instance.declare("main", DOCS);
    instance
}

/// The same with a configuration file.
pub fn with_limits(config: &str) -> (Server, TestDir) {
    let dir = TestDir::new();
    let (schema, config) = (dir.write("schema.graphql", DOCS), dir.write("vivarium.toml", config));
    (Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--config", &config]), dir)
}

/// Applies a schema, whatever it loses.
pub fn force(instance: &Instance, sdl: &str) -> Invocation {
    instance.cli(&format!("schema apply {} --force", instance.dir.write("next.graphql", sdl)))
}

/// Uploads the file of a `Doc`, and returns the payload.
#[track_caller]
pub fn put(server: &Server, name: &str, file: &Sample) -> Value {
    data(&send_form(server, None, &form(PUT_DOC, json!({ "name": name }), file)))["upsertDoc"].take()
}

#[track_caller]
pub fn url_of(payload: &Value) -> String {
    payload["doc"]["file"]["url"].as_str().unwrap_or_else(|| panic!("{payload}")).to_owned()
}

/// The URL that a `Doc` has now.
#[track_caller]
pub fn current_url(server: &Server, name: &str) -> String {
    url_of(
        &server.data("query ($name: String!) { doc(by: { name: $name }) { file { url } } }", json!({ "name": name })),
    )
}

pub fn mutate(server: &Server, field: &str) {
    server.data(&format!("mutation {{ {field} {{ __typename }} }}"), json!({}));
}

#[track_caller]
pub fn assert_is(reply: &Reply, file: &Sample) {
    assert_eq!(reply.status, 200, "{}", reply.text());
    assert!(reply.body == file.bytes, "{} bytes in place of {}", reply.body.len(), file.bytes.len());
}

/// Asserts, among all else, that each file has its bytes and that no other bytes are left.
#[track_caller]
pub fn assert_verified(server: &Server) {
    let report = data(&server.post_as_admin("/admin/graphql", &query("{ verify { problems } }")));
    assert_eq!(report["verify"]["problems"], json!([]));
}

/// The message of a response's first error, which must have this code.
#[track_caller]
pub fn error(reply: &Reply, code: &str) -> String {
    assert_eq!(reply.code(), code, "{}", reply.text());
    reply.json()["errors"][0]["message"].as_str().unwrap().to_owned()
}
