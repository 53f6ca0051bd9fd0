//! The multipart request, the scalar `Upload`, and their limits.

use super::fixture::*;
use crate::app::{App, UNLIMITED, data, refused, sign_up};
use crate::harness::cluster::until;
use crate::harness::{Reply, Server, TestDir, request};
use crate::instance::Instance;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::process::Command;
use std::sync::RwLock;
use vivarium_schema::file::FILE_BYTES_MAX;
use vivarium_storage::runtime::mutation_testing::assert_killed;

const PROFILES: &str = r#"
type User @collection @account(login: "email") @access(to: [CREATE, READ, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique @access(to: [READ, UPDATE])
  avatar: File @check(expr: { size: { lte: 100 }, type: { in: ["image/png", "image/jpeg"] } })
}"#;
const SET_AVATAR: &str = r#"mutation ($file: Upload!) {
  updateUser(by: { id: "$user.id" }, data: { avatar: $file }) { user { avatar { size } } } }"#;

fn count(server: &Server) -> Value {
    server.data("{ docs { totalCount } }", json!({}))["docs"]["totalCount"].take()
}

/// Announces a form, and returns when the server begins to read it.
fn begin(server: &Server, token: &str, form: &[u8]) -> TcpStream {
    let bearer = format!("Bearer {token}");
    let length = form.len().to_string();
    let headers: &[(&str, &str)] =
        &[MULTIPART, ("authorization", &bearer), ("content-length", &length), ("expect", "100-continue")];
    let mut stream = server.connect();
    stream.write_all(&request("POST", "/graphql", headers, b"")).unwrap();
    let mut head = [0; 25];
    stream.read_exact(&mut head).unwrap();
    assert_eq!(&head, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream
}

/// What the bodies of requests hold in the node's budget.
fn body_bytes(app: &App) -> usize {
    let metrics = app.get("/metrics", Some(&app.admin));
    let line = metrics.text().lines().find(|line| line.contains("=\"bodies\"")).unwrap();
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

/// A form that creates a `Doc` for each file.
fn many(files: &[Sample]) -> Vec<u8> {
    let rows = Value::from_iter((0..files.len()).map(|at| json!({ "name": format!("n{at}"), "file": null })));
    let operation = "mutation ($rows: [DocCreate!]!) { createDocs(data: $rows) { affectedCount } }";
    let map = Value::from_iter((0..files.len()).map(|at| (at.to_string(), [format!("variables.rows.{at}.file")])));
    let mut parts = vec![
        json_part("operations", &json!({ "query": operation, "variables": { "rows": rows } })),
        json_part("map", &map),
    ];
    parts.extend(files.iter().enumerate().map(|(at, file)| file.part(&at.to_string())));
    body(&parts)
}

#[test]
#[ignore = "needs curl: make test-curl"]
fn curl_uploads_a_file_whose_members_filter_and_add_up() {
    let instance = docs();
    let Instance { server, dir } = &instance;
    dir.write("résumé 1.txt", "abc");
    let operations = json!({ "query": PUT_DOC, "variables": { "name": "a", "file": null } });
    let output = Command::new("curl")
        .args([
            "--silent",
            "--noproxy",
            "*",
            &format!("{}/graphql", server.url),
            "-H",
            "Apollo-Require-Preflight: true",
        ])
        .args([
            "--form-string",
            &format!("operations={operations}"),
            "--form-string",
            r#"map={"0":["variables.file"]}"#,
        ])
        .args(["-F", &format!("0=@{}", dir.text("résumé 1.txt"))])
        .output()
        .unwrap();
    let payload = serde_json::from_slice::<Value>(&output.stdout).unwrap()["data"]["upsertDoc"].take();
    let (url, id) = (url_of(&payload), payload["doc"]["id"].as_str().unwrap());
    assert!(url.starts_with(&format!("/files/Doc/{id}/file/")) && url.ends_with("/r%C3%A9sum%C3%A9%201.txt"), "{url}");
    let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    let members = json!({ "url": url, "name": "résumé 1.txt", "type": "text/plain", "size": 3, "sha256": sha256 });
    assert_eq!(payload["doc"]["file"], members);
    assert_is(&server.get(&url, None), &Sample::text("abc"));

    let files = [Sample::text(""), Sample::picture(), Sample::large()];
    data(&send_form(server, None, &many(&files)));
    for (at, file) in files.iter().enumerate() {
        assert_is(&server.get(&current_url(server, &format!("n{at}")), None), file);
    }
    force(&instance, &DOCS.replace("file: File", r#"file: File bytes: Int @computed(expr: "file.size")"#)).succeed();
    let texts = r#"{ docs(where: { file: { type: { eq: "text/plain" } } }) { aggregate { count bytes { sum } } } }"#;
    assert_eq!(server.data(texts, json!({}))["docs"]["aggregate"], json!({ "count": 2, "bytes": { "sum": "3" } }));
    assert_verified(server);
}

#[test]
fn a_broken_upload_writes_nothing() {
    let Instance { server, dir: _dir } = &docs();
    let file = Sample::text("abc");
    let operations = json_part("operations", &json!({ "query": PUT_DOC, "variables": { "name": "a", "file": null } }));
    let map = |paths: Value| json_part("map", &paths);
    let right = map(json!({ "0": ["variables.file"] }));
    for (parts, words) in [
        (vec![right.clone(), operations.clone(), file.part("0")], "has the parts operations and map"),
        (vec![operations.clone(), file.part("0")], "has the parts operations and map"),
        (vec![operations.clone(), right.clone()], "which is missing from the request"),
        (vec![operations.clone(), right.clone(), file.part("0"), file.part("0")], "comes twice"),
        (vec![operations.clone(), right, file.part("1")], "is not in the map"),
        (vec![operations.clone(), map(json!(["variables.file"])), file.part("0")], "must be JSON like"),
        (vec![operations.clone(), map(json!({ "0": [] })), file.part("0")], "has no place"),
        (vec![operations.clone(), map(json!({ "0": ["variables.name"] })), file.part("0")], "has no null there"),
        (vec![operations, map(json!({ "0": ["query"] })), file.part("0")], "has no null there"),
    ] {
        let message = refused(&send_form(server, None, &body(&parts)), 400, "BAD_USER_INPUT");
        assert!(message.contains(words), "{message}");
    }
    let whole = form(PUT_DOC, json!({ "name": "a" }), &file);
    for length in (0..whole.len() - 4).rev().step_by(11) {
        refused(&send_form(server, None, &whole[..length]), 400, "BAD_USER_INPUT");
    }
    let (mut stream, sent) = (server.connect(), request("POST", "/graphql", &[MULTIPART, PREFLIGHT], &whole));
    stream.write_all(&sent[..sent.len() - 13]).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    assert!(Reply::read(stream).map_or(true, |reply| reply.status == 400));
    assert_eq!(count(server), 0);
    assert_verified(server);
}

#[test]
fn a_form_of_another_site_cannot_upload() {
    let Instance { server, dir: _dir } = &docs();
    let form = form(PUT_DOC, json!({ "name": "a" }), &Sample::text("abc"));
    let message = refused(&server.request("POST", "/graphql", &[MULTIPART], &form), 415, "BAD_USER_INPUT");
    assert!(message.contains("Apollo-Require-Preflight"), "{message}");
    assert_eq!(count(server), 0);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_uploads_is_detected() {
    assert_killed("upload-needs-no-preflight", "files::uploads::a_form_of_another_site_cannot_upload");
}

#[test]
fn names_types_and_members_are_checked_and_a_key_compares_the_bytes() {
    let Instance { server, dir: _dir } = &docs();
    let ask = |file: Value| {
        server.post("/graphql", None, &json!({ "query": PUT_DOC, "variables": { "name": "a", "file": file } }))
    };
    let named = |name: &str| Sample::new(name, "text/plain", b"abc").json();
    for (file, words) in [
        (named("a/.."), "needs a name"),
        (named("\r\n"), "needs a name"),
        (Sample::new("a", "text", b"").json(), "media type"),
        (json!({ "name": "a", "base64": "!" }), "not base64"),
        (json!({ "base64": "" }), "needs a name"),
        (json!({ "name": "a", "base64": "", "size": 1 }), "not that of its bytes"),
        (json!({ "name": "a", "size": 3, "sha256": "0".repeat(64) }), "has no bytes"),
        (json!("a.txt"), "multipart"),
    ] {
        let message = error(&ask(file), "BAD_USER_INPUT");
        assert!(message.contains(words), "{message}");
    }

    let keyed = |text| {
        let form = form(PUT_DOC, json!({ "name": "a" }), &Sample::text(text));
        server.request("POST", "/graphql", &[MULTIPART, ("idempotency-key", "once")], &form)
    };
    let first = data(&keyed("abc"));
    assert_eq!(data(&keyed("abc")), first);
    assert!(error(&keyed("abd"), "BAD_USER_INPUT").contains("key"));

    let mut read = first["upsertDoc"]["doc"]["file"].clone();
    assert_eq!(data(&ask(read.clone()))["upsertDoc"]["doc"]["file"], read);
    read["name"] = json!("renamed.txt");
    assert!(error(&ask(read), "BAD_USER_INPUT").contains("cannot be changed or copied"));
}

#[test]
fn a_file_is_stored_with_the_type_of_its_bytes_and_a_name_that_can_be_saved() {
    let Instance { server, dir: _dir } = &docs();
    let stored = |file: &Sample| {
        let payload = put(server, "a", file);
        // The same file in base64 is corrected in the same way, and so keeps its URL.
        let again = server.data(PUT_DOC, json!({ "name": "a", "file": file.json() }));
        assert_eq!(again["upsertDoc"]["doc"], payload["doc"]);
        payload["doc"]["file"].clone()
    };
    for (declared, bytes, wanted) in [
        ("image/jpeg", &Sample::picture().bytes[..], "image/png"),
        ("image/png", b"RIFF\0\0\0\0WEBP", "image/webp"),
        ("image/jpeg", b"\0\0\0\x10ftypheic\0\0\0\0", "image/heic"),
        ("audio/mpeg", b"\0\0\0\x10ftypM4A \0\0\0\0", "audio/mp4"),
        ("video/mp4", b"\0\0\0\x10ftypqt  \0\0\0\0", "video/mp4"),
        ("image/png", b"<script>", "application/octet-stream"),
        ("Application/PDF; x=1", b"", "application/octet-stream"),
        ("text/plain", b"%PDF-1.7", "text/plain"),
        // Recognized bytes win over a vague type.
        ("image/jpg", b"\xff\xd8\xff\xe0", "image/jpeg"),
        ("image/*", b"\xff\xd8\xff\xe1", "image/jpeg"),
        ("application/octet-stream", b"GIF89a", "image/gif"),
        ("image/*", b"<script>", "application/octet-stream"),
        ("image/jpg", b"unknown", "image/jpg"),
        ("image/apng", &Sample::picture().bytes[..], "image/apng"),
        // A signature that only confirms a type names none.
        ("image/jpeg", b"\0\0\0\x14ftypmif1\0\0\0\0heic", "image/heif"),
        ("image/jpeg", b"\0\0\0\x14ftypmif1\0\0\0\0avif", "image/avif"),
        ("image/jpeg", b"\0\0\0\x10ftypcrx \0\0\0\0", "application/octet-stream"),
        ("image/jpeg", b"\0\0\0\x10ftypisom\0\0\0\0", "video/mp4"),
        ("application/pdf", b"\xff\xfeT\0h\0e\0", "application/octet-stream"),
        ("image/png", b"a text about %PDF-1.7", "application/octet-stream"),
        ("audio/mpeg", b"\xff\xfb\x90\0", "audio/mpeg"),
        ("video/mp4", b"\xff\xfb\x90\0", "audio/mpeg"),
        ("application/octet-stream", b"\xff\xfb\x90\0", "application/octet-stream"),
    ] {
        assert_eq!(stored(&Sample::new("a", declared, bytes))["type"], wanted);
    }
    for (given, wanted) in [
        ("album/../a.txt", "a.txt"),
        ("C:\\Users\\a.txt", "a.txt"),
        ("a\t\u{202e}gpj.exe", "agpj.exe"),
        ("50%20off; a=b.txt", "50%20off; a=b.txt"),
        (&format!("{}.txt", "報".repeat(90)), &format!("{}.txt", "報".repeat(83))),
        (&format!("a.{}", "é".repeat(200)), &format!("a.{}", "é".repeat(126))),
    ] {
        assert_eq!(stored(&Sample::new(given, "text/plain", b"abc"))["name"], wanted);
    }

    let operations = json_part("operations", &json!({ "query": PUT_DOC, "variables": { "name": "a", "file": null } }));
    let map = json_part("map", &json!({ "0": ["variables.file"] }));
    for (agent, parameters, wanted) in [
        (".NET", &b"name=0; filename=\"=?utf-8?B?w6k=?=\"; filename*=utf-8''%C3%A9"[..], "é"),
        ("any", b"FILENAME*=UTF-8'fr'%C3%A9%3B; name=\"0\"; filename=\"e\"", "é;"),
        ("any", b"name=\"0\"; filename*=iso-8859-1''%E9", "é"),
        ("any", b"name=\"0\"; filename=\"\xe9\"; filename*=utf-8''%C3%A9", "é"),
        ("any", b"name=\"0\"; filename*=broken; filename=plain", "plain"),
        ("any", b"name=\"0\"; filename=\"\\\"a\\\"; filename*=''b\"", "\"a\"; filename*=''b"),
        ("Mozilla/5.0", b"name=\"0\"; filename=\"%22a%22%0D%0A%20\"", "\"a\"%20"),
        ("Python/3.11 aiohttp/3.9.5", b"name=\"0\"; filename=\"My%20%C3%A9%2520\"", "My é%20"),
        ("Python/3.11 aiohttp/3.9.5", b"name=\"0\"; filename=\"50%20 off\"", "50%20 off"),
    ] {
        let part = [&b"--edge\r\ncontent-disposition: form-data; "[..], parameters, b"\r\n\r\nabc\r\n"].concat();
        let form = body(&[operations.clone(), map.clone(), part]);
        let reply = server.request("POST", "/graphql", &[MULTIPART, PREFLIGHT, ("user-agent", agent)], &form);
        assert_eq!(data(&reply)["upsertDoc"]["doc"]["file"]["name"], wanted);
    }

    let latin = b"--edge\r\ncontent-disposition: form-data; name=\"0\"; filename=\"\xe9\"\r\n\r\nabc\r\n".to_vec();
    let reply = server.request("POST", "/graphql", &[MULTIPART, PREFLIGHT], &body(&[operations, map, latin]));
    assert!(refused(&reply, 400, "BAD_USER_INPUT").contains("Send it in UTF-8"));
}

#[test]
fn the_files_of_one_mutation_are_limited_in_number_and_size() {
    let (server, _dir) = with_limits("[limits]\nfile_bytes_max = 1000\n[http]\narrival_ms_max = 2000");
    let small = Vec::from_iter((0..21).map(Sample::of_size));
    assert!(refused(&send_form(&server, None, &many(&small)), 400, "BAD_USER_INPUT").contains("at most 20 files"));
    let two = [Sample::of_size(500), Sample::of_size(501)];
    assert!(refused(&send_form(&server, None, &many(&two)), 413, "BAD_USER_INPUT").contains("file_bytes_max"));
    for (files, words) in [(&small[..], "at most 20 files"), (&two[..], "file_bytes_max")] {
        let rows =
            files.iter().enumerate().map(|(at, file)| format!("{{ name: \"n{at}\", file: {} }}", file.literal()));
        let operation = format!("mutation {{ createDocs(data: [{}]) {{ affectedCount }} }}", String::from_iter(rows));
        assert!(
            error(&server.post("/graphql", None, &json!({ "query": operation })), "BAD_USER_INPUT").contains(words)
        );
    }
    let announced = [MULTIPART, PREFLIGHT, ("content-length", "100000000")];
    refused(&server.request("POST", "/graphql", &announced, b""), 413, "BAD_USER_INPUT");
    let stalled = [MULTIPART, PREFLIGHT, ("content-length", "900")];
    assert_eq!(server.request("POST", "/graphql", &stalled, b"--edge\r\n").status, 408);
    assert_eq!(count(&server), 0);
}

#[test]
fn a_user_is_checked_before_its_bytes_are_read_and_has_few_uploads_at_once() {
    let app = App::start_in(TestDir::new(), PROFILES, &format!("limits.timeout_ms = 3000\n{UNLIMITED}uploads_max = 1"));
    let [ada, bob] = ["ada@example.com", "bob@example.com"].map(|email| sign_up(&app, email));
    let set = |token: &str, file: &Sample| send_form(&app, Some(token), &form(SET_AVATAR, json!({}), file));
    data(&set(&ada, &Sample::picture()));
    error(&set(&ada, &Sample::text("no picture")), "CHECK_VIOLATION");
    error(&set(&ada, &Sample::new("me.png", "image/png", b"GIF89a")), "CHECK_VIOLATION");
    let heavy = Sample { bytes: Sample::picture().bytes.repeat(10), ..Sample::picture() };
    error(&set(&ada, &heavy), "CHECK_VIOLATION");

    let as_text =
        r#"mutation ($file: Email) { updateUser(by: { id: "$user.id" }, data: { email: $file }) { __typename } }"#;
    for (operation, token, code, words) in [
        (SET_AVATAR, Some(ada.as_str()), "BAD_USER_INPUT", "incomplete"),
        (SET_AVATAR, None, "GRAPHQL_VALIDATION_FAILED", ""),
        (as_text, Some(&ada), "BAD_USER_INPUT", "$file"),
    ] {
        // Only a request that reads its file finds that broken.
        let whole = form(operation, json!({}), &Sample::large());
        let message = error(&send_form(&app, token, &whole[..whole.len() - 20]), code);
        assert!(message.contains(words), "{message}");
    }

    let whole = form(SET_AVATAR, json!({}), &Sample::picture());
    let mut first = begin(&app, &ada, &whole);
    assert!(refused(&set(&ada, &Sample::picture()), 429, "RATE_LIMITED").contains("uploads_max"));
    let mut next = app.connect();
    let bearer = format!("Bearer {ada}");
    next.write_all(&request("POST", "/graphql", &[MULTIPART, ("authorization", &bearer)], &whole)).unwrap();
    data(&set(&bob, &Sample::picture()));
    first.write_all(&whole).unwrap();
    data(&Reply::read(first).unwrap());
    data(&Reply::read(next).unwrap());
}

#[test]
fn dense_variables_of_an_upload_count_with_their_parsed_size() {
    const LISTS: usize = 20_000;
    // A parsed list of one value has room for four.
    const LIST_BYTES_MIN: usize = 4 * size_of::<Value>();
    let app = App::start_in(TestDir::new(), PROFILES, UNLIMITED);
    let ada = sign_up(&app, "ada@example.com");
    let file = Sample::picture();
    let whole = form(SET_AVATAR, json!({ "unused": vec![[0]; LISTS] }), &file);
    let (begun, rest) = whole.split_at(whole.len() - 20);

    let mut stream = begin(&app, &ada, &whole);
    stream.write_all(begun).unwrap();
    until("the variables count", || (body_bytes(&app) > LISTS * LIST_BYTES_MIN).then_some(()));
    stream.write_all(rest).unwrap();
    let answer = data(&Reply::read(stream).unwrap());
    assert_eq!(answer["updateUser"]["user"]["avatar"]["size"], file.bytes.len());
}

#[test]
fn the_half_received_uploads_of_one_user_delay_no_other_user_and_all_end() {
    // The bodies of users have room for 512 KiB, which is less than one of these files.
    const ROOM_BYTES: usize = 512 << 10;
    const FILE_BYTES: usize = 600_000;
    const BEGUN_BYTES: usize = 400_000;
    let papers = r#"type Paper @collection @access(to: [CREATE], role: "user") { id: ID! text: String file: File }"#;
    let config = format!("limits.node_memory_bytes_max = 2097152\nlimits.upload_bytes_per_second = 0\n{UNLIMITED}");
    let app = App::start_in(TestDir::new(), &format!("{PROFILES}\n{papers}"), &config);
    let [ada, bob] = ["ada@example.com", "bob@example.com"].map(|email| sign_up(&app, email));
    let add =
        "mutation ($file: Upload, $text: String) { createPaper(data: { file: $file, text: $text }) { __typename } }";
    let whole = form(add, json!({}), &Sample::of_size(FILE_BYTES));
    let (begun, rest) = whole.split_at(BEGUN_BYTES);

    let streams = [(); 4].map(|()| begin(&app, &ada, &whole));
    assert!(body_bytes(&app) < FILE_BYTES, "bytes count before they have arrived");
    let gate = &RwLock::new(());
    std::thread::scope(|scope| {
        let closed = gate.write().unwrap();
        for mut stream in streams {
            scope.spawn(move || {
                stream.write_all(begun).unwrap();
                drop(gate.read().unwrap());
                stream.write_all(rest).unwrap();
                data(&Reply::read(stream).unwrap());
            });
        }
        until("the first bytes have arrived", || (body_bytes(&app) > BEGUN_BYTES + ROOM_BYTES / 3).then_some(()));
        let note = json!({ "query": add, "variables": { "text": "x".repeat(20_000) } });
        data(&app.post("/graphql", Some(&bob), &note));
        data(&send_form(&app, Some(&bob), &form(add, json!({}), &Sample::text("abc"))));
        assert!(body_bytes(&app) < FILE_BYTES + ROOM_BYTES);
        drop(closed);
    });
    until("the memory is free", || (body_bytes(&app) == 0).then_some(()));
}

#[test]
#[ignore = "make long"]
fn long_the_largest_file_is_stored_and_a_download_outlives_its_replacement_but_not_its_erasure() {
    let instance = docs();
    let (server, file) = (&instance.server, Sample::of_size(FILE_BYTES_MAX));
    let too_large = form(PUT_DOC, json!({ "name": "a" }), &Sample::of_size(FILE_BYTES_MAX + 1));
    refused(&send_form(server, None, &too_large), 413, "BAD_USER_INPUT");
    let payload = put(server, "a", &file);
    let [replaced, erased] = [(); 2].map(|()| {
        let mut stream = server.connect();
        stream.write_all(&request("GET", &url_of(&payload), &[], b"")).unwrap();
        stream.peek(&mut [0]).unwrap();
        stream
    });
    put(server, "a", &Sample::of_size(FILE_BYTES_MAX - 1));
    assert_is(&Reply::read(replaced).unwrap(), &file);
    instance.cli(&format!("erase Doc {}", payload["doc"]["id"].as_str().unwrap())).succeed();
    assert!(Reply::read(erased).is_err());
    assert_verified(server);
}

#[test]
#[ignore = "make long"]
fn long_the_files_of_one_record_fit_one_commit() {
    let instance = Instance::open();
    instance.declare("main", "type Doc @collection { id: ID! name: String! @unique file: File scan: File }");
    let (server, half) = (&instance.server, Sample::of_size(FILE_BYTES_MAX / 2 + 1));
    put(server, "a", &half);
    let add_scan = |more: &str| {
        let update = format!(r#"updateDoc(by: {{ name: "a" }}, data: {{ scan: $file {more} }}) {{ __typename }}"#);
        send_form(server, None, &form(&format!("mutation ($file: Upload) {{ {update} }}"), json!({}), &half))
    };
    assert!(add_scan("").text().contains("The files of one Doc have at most 15728640 bytes together"));
    data(&add_scan("file: null"));
}
