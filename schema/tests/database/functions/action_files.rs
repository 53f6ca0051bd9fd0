//! Actions read and send uploads and stored files.

use super::fixture::*;
use super::jobs::next;
use super::limits::limited;
use crate::fixtures::server::{json as body_of, request};
use serde_json::json;
use tokio::task::JoinHandle;
use vivarium_schema::database::{Delivery, Reply};
use vivarium_schema::file::{Content, Uploads};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Request, api, sdl};
use vivarium_storage::key::CHUNK_BYTES;

const SCANS: &str = r#"
    type Scan @collection @history @access(to: [READ], role: "user", where: { name: { eq: "shared" } }) {
      id: ID! name: String! @unique open: File closed: File @access(to: [READ], role: "staff")
    }
    extend type Mutation { pass(code: String!, file: Upload): JSON @action(role: "public") }"#;
const EXPORTS: &str = r#"
export const pass = ({ code, file }, ctx) => new AsyncFunction("ctx", "file", code)(ctx, file);
"#;
const READ: &str = "return (await ctx.readFile(file)).toHex()";
const SEND: &str = "return (await ctx.fetch('out', { body: file })).status";

fn passing(code: &str, file: &Json) -> Request {
    let operation = "mutation ($code: String!, $file: Upload) { pass(code: $code, file: $file) }";
    request(operation, json!({ "code": code, "file": file }))
}

/// As [`passing`], with the file as a part of a multipart request.
fn uploading(code: &str, content: &Content) -> Request {
    let mut upload = passing(code, &content.as_upload("a.bin", "audio/webm"));
    upload.uploads = Uploads::new(vec![content.clone()], None);
    upload
}

async fn answer(database: &Database, session: &Session, request: Request) -> Json {
    body_of(&database.execute(request.into(), session).await)
}

fn begin(database: &Database, request: Request) -> JoinHandle<Json> {
    let database = database.clone();
    tokio::spawn(async move { answer(&database, &Session::admin(), request).await })
}

/// Bytes that are no text.
fn sample(size: usize) -> Content {
    Content::new(Vec::from_iter((0..size).map(|at| 255 - (at % 251) as u8)))
}

/// Creates a `Scan` with the same file in both fields, and returns that.
async fn store(database: &Database, name: &str, content: &Content) -> Json {
    let operation = "mutation ($name: String!, $file: Upload) {
        createScan(data: { name: $name, open: $file, closed: $file }) { scan { open { url } closed { url } } } }";
    let mut create = request(operation, json!({ "name": name, "file": content.as_upload("a.bin", "audio/webm") }));
    create.uploads = Uploads::new(vec![content.clone()], None);
    let response = answer(database, &Session::admin(), create).await;
    assert_eq!(response.get("errors"), None);
    response["data"]["createScan"]["scan"].clone()
}

fn content_type(delivery: &Delivery) -> String {
    delivery.request.headers.iter().find(|(name, _)| name == "content-type").unwrap().1.clone()
}

fn sent_body(delivery: &Delivery) -> Vec<u8> {
    delivery.request.body_with_files(&delivery.files, |_| None)
}

#[test]
fn an_action_reads_and_sends_a_file_of_each_origin() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let db = &host.main;
        let content = sample(CHUNK_BYTES + 10);
        let stored = store(db, "shared", &content).await;
        let code = "const bytes = await ctx.readFile(file);
            await ctx.fetch('out', { body: file });
            return new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)).toHex()";
        let inline = json!({ "name": "a.bin", "type": "audio/webm", "base64": "/wA=" });
        for (asked, expected) in [
            (uploading(code, &content), content.clone()),
            (passing(code, &stored["open"]), content.clone()),
            (passing(code, &inline), Content::new(vec![255, 0])),
        ] {
            let action = begin(db, asked);
            let delivery = next(db).await;
            assert_eq!(content_type(&delivery), "audio/webm");
            assert!(sent_body(&delivery) == expected.bytes(), "the request has other bytes");
            delivery.finish(Ok(Reply::new(200, "")));
            assert_eq!(values(&action.await.unwrap()), expected.sha256());
        }
        until("all files are gone", async || db.memory().bytes() == db.kept_engine_bytes()).await;
    });
}

#[test]
fn a_multipart_form_has_its_fields_and_files_in_order() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let db = &host.main;
        let stored = store(db, "shared", &Content::new(b"stored".to_vec())).await;
        let code = r#"const bytes = new TextEncoder().encode('-made-').subarray(1, 5);
            const multipart = { 'a"\r\n': [1, null], none: undefined, files: [{ ...file, name: 'é".webm' }, bytes] };
            await ctx.fetch('out', { multipart })"#;
        let action = begin(db, passing(code, &stored["open"]));
        let delivery = next(db).await;
        let boundary = content_type(&delivery).replace("multipart/form-data; boundary=", "");
        let expected = [
            "--B",
            r#"Content-Disposition: form-data; name="a%22%0D%0A""#,
            "",
            "1",
            "--B",
            r#"Content-Disposition: form-data; name="a%22%0D%0A""#,
            "",
            "",
            "--B",
            r#"Content-Disposition: form-data; name="files"; filename="é%22.webm""#,
            "Content-Type: audio/webm",
            "",
            "stored",
            "--B",
            r#"Content-Disposition: form-data; name="files"; filename="blob""#,
            "Content-Type: application/octet-stream",
            "",
            "made",
            "--B--",
            "",
        ];
        assert_eq!(String::from_utf8(sent_body(&delivery)).unwrap().replace(&boundary, "B"), expected.join("\r\n"));
        delivery.finish(Ok(Reply::new(200, "")));
        assert_eq!(action.await.unwrap().get("errors"), None);
    });
}

#[test]
fn a_caller_who_may_not_read_a_file_gets_and_sends_nothing() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let db = &host.main;
        let ann = user(db, "ann", "red").await;
        let visitor = public();
        let shared = store(db, "shared", &sample(2)).await;
        let private = store(db, "private", &sample(2)).await;
        assert_eq!(values(&answer(db, &ann, passing(READ, &shared["open"])).await), "fffe");

        // The rule of the field, the rule of the record, and a role without any rule.
        for (session, file) in [(&ann, &shared["closed"]), (&ann, &private["open"]), (&visitor, &shared["open"])] {
            for code in [READ, SEND, "await ctx.fetch('out', { multipart: { file } })"] {
                assert_error(&answer(db, session, passing(code, file)).await, "NOT_FOUND", "no such file");
            }
        }
        write(db, r#"deleteScan(by: { name: "shared" })"#).await;
        let caught = "return ctx.readFile(file).catch((error) => error.code)";
        assert_eq!(values(&answer(db, &ann, passing(caught, &shared["open"])).await), "NOT_FOUND");

        let action = begin(db, passing("await ctx.fetch('out', { path: '/first' })", &Json::Null));
        let first = next(db).await;
        assert_eq!(first.request.path, "/first");
        first.finish(Ok(Reply::new(200, "")));
        assert_eq!(action.await.unwrap().get("errors"), None);
    });
}

#[test]
fn a_file_that_is_misnamed_or_misused_is_refused() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let db = &host.main;
        let admin = &Session::admin();
        let stored = store(db, "shared", &sample(2)).await;
        for (file, words) in [
            (sample(2).as_upload("a.bin", ""), "not an upload of this request"),
            (json!({ "url": stored["open"]["url"], "size": 1 }), "not that of the stored file"),
            (json!({ "url": "/elsewhere" }), "not one that a File field gives"),
            (json!({ "name": "a.bin", "base64": "?" }), "not base64"),
        ] {
            assert_error(&answer(db, admin, passing(SEND, &file)).await, "BAD_USER_INPUT", words);
        }
        for (options, words) in [
            ("body: { a: 1 }", "body must be text, bytes, a file"),
            ("body: file, method: 'GET'", "has no body"),
            ("json: 1, multipart: { file }", "give one of json, form, multipart and body"),
            ("multipart: { file }, headers: { 'Content-Type': 'multipart/form-data' }", "specifies its boundary"),
            ("multipart: { files: Array(21).fill(file) }", "at most 20 files"),
        ] {
            let code = format!("await ctx.fetch('out', {{ {options} }})");
            assert_error(&answer(db, admin, passing(&code, &stored["open"])).await, "FUNCTION_FAILED", words);
        }
        for code in ["await tx.readFile({})", "tx.send('out', { multipart: { a: 1 } })"] {
            assert_error(&call(db, admin, code).await, "FUNCTION_FAILED", "in an action");
        }
    });
}

#[test]
fn a_file_of_the_largest_size_can_be_read() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let size = Limits::default().function_heap_bytes_max / 4;
        let asked = uploading("return (await ctx.readFile(file)).length", &Content::new(vec![7; size]));
        assert_eq!(values(&answer(&host.main, &Session::admin(), asked).await), size.to_string());
    });
}

#[test]
fn a_file_that_the_heap_cannot_hold_can_still_be_sent() {
    run(async {
        let server = limited(Limits { function_heap_bytes_max: 4 << 20, ..Limits::default() }).await;
        let db = &server.database;
        apply(db, &format!("{SCHEMA}{SCANS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
        let content = Content::new(vec![7; (4 << 20) + 1]);
        let refused = answer(db, &Session::admin(), uploading(READ, &content)).await;
        assert_error(&refused, "QUERY_TOO_COMPLEX", "a quarter of limits.function_heap_bytes_max");

        let action = begin(db, uploading(SEND, &content));
        let delivery = next(db).await;
        assert!(sent_body(&delivery) == content.bytes(), "the request has other bytes");
        assert!(db.memory().bytes() > 3 * content.bytes().len(), "the file counts in the budget of the node");
        delivery.finish(Ok(Reply::new(204, "")));
        assert_eq!(values(&action.await.unwrap()), "204");
    });
}

#[test]
fn arguments_may_be_as_large_as_a_request() {
    run(async {
        let host = open_with(SCANS, EXPORTS).await;
        let db = &host.main;
        let file = json!({ "name": "a.bin", "base64": "AAAA".repeat(250_000) });
        let asked = passing("return (await ctx.readFile(file)).length", &file);
        assert_eq!(values(&answer(db, &public(), asked).await), "750000");

        // A job is stored on every node, so it keeps its own limit.
        let padding = " ".repeat(300_000);
        assert_eq!(result(db, &format!("return 1{padding}")).await, "1");
        let queued = call(db, &public(), &format!("tx.later('echo', argument){padding}")).await;
        assert_error(&queued, "QUERY_TOO_COMPLEX", "more than 262144 bytes");

        let repeated = "query ($item: ItemInput!) { echo(items: [$item, $item, $item, $item, $item]) }";
        let asked = request(repeated, json!({ "item": { "name": "x".repeat(900_000) } }));
        assert_error(&answer(db, &public(), asked).await, "QUERY_TOO_COMPLEX", "The arguments of echo");
    });
}

#[test]
fn an_upload_needs_no_file_field_and_a_declared_type_keeps_the_name() {
    for (declarations, scalar) in [
        (r#"type Mutation { scan(image: Upload!): Int @action(role: "public") }"#, Some("Upload")),
        (r#"extend type Mutation { scan(images: [Upload!]!): Int @action(role: "public") }"#, Some("Upload")),
        (r#"input In { image: Upload } type Mutation { scan(in: In): Int @action(role: "public") }"#, Some("Upload")),
        (r#"input Upload { a: Int } type Mutation { scan(image: Upload): Int @action(role: "public") }"#, None),
        (
            r#"type Upload { a: Int } type Mutation { scan(image: Upload_): Int @action(role: "public") }"#,
            Some("Upload_"),
        ),
    ] {
        let catalog = sdl::declare(&format!("type Note @collection {{ id: ID! }} {declarations}"), None).unwrap();
        assert_eq!(catalog.upload_type.as_deref(), scalar, "{declarations}");
        assert_eq!(api::generate(&catalog).contains("scalar Upload"), scalar.is_some(), "{declarations}");
    }
}
