//! `GET /files`: rules, tokens, ranges, and what a browser is told.

use super::fixture::*;
use crate::app::{App, UNLIMITED, create_key, data, query, refused, sign_up, token, unauthenticated};
use crate::harness::TestDir;
use crate::instance::{Instance, cli};
use serde_json::{Value, json};
use vivarium_storage::key::CHUNK_BYTES;
use vivarium_storage::runtime::mutation_testing::assert_killed;

const TEAMS: &str = r#"
type User @collection @account(login: "email") @access(to: [CREATE, READ], role: "user") {
  id: ID! email: Email! @unique @access(to: [READ, CREATE])
}
type Doc @collection @history
  @access(to: [READ], role: "user", where: { members: { some: { id: { eq: "$user.id" } } } })
  @access(to: [READ], role: ["public", "viewer"], where: { isOpen: { eq: true } }) {
  id: ID!
  name: String! @unique
  isOpen: Boolean! @default(value: false)
  members: [User!]! @relation
  file: File
  original: File @access(to: [READ], role: "user", where: { isOpen: { eq: true } })
}"#;

/// A `Doc` of which Ada is a member, with Ada's session and the answer of its creation.
fn team() -> (App, String, Value) {
    let app = App::start_in(TestDir::new(), TEAMS, UNLIMITED);
    let ada = sign_up(&app, "ada@example.com");
    let [file, original] = ["plan", "draft"].map(|text| Sample::text(text).literal());
    let create = format!(
        r#"mutation {{ createDoc(data: {{ name: "a", file: {file}, original: {original}, members: {{ connect: [{{ email: "ada@example.com" }}] }} }}) {{
          doc {{ file {{ url }} original {{ url }} }} commit {{ version }} }} }}"#
    );
    let created = data(&app.post("/graphql", Some(&app.admin), &query(&create)))["createDoc"].take();
    (app, ada, created)
}

fn update(app: &App, fields: &str) {
    let operation = format!(r#"mutation {{ updateDoc(by: {{ name: "a" }}, data: {{ {fields} }}) {{ __typename }} }}"#);
    data(&app.post("/graphql", Some(&app.admin), &query(&operation)));
}

fn with_token(app: &App, url: &str, credential: &str) -> String {
    format!("{url}?t={}", token(&app.post("/auth/file-token", Some(credential), &json!({}))))
}

#[test]
fn each_download_obeys_the_rules_of_its_record_and_its_field() {
    let (app, ada, created) = team();
    let (url, original) = (url_of(&created), created["doc"]["original"]["url"].as_str().unwrap());
    let bob = sign_up(&app, "bob@example.com");
    let absent = refused(&app.get(&url.replace("/file/", "/file/0"), Some(&bob)), 404, "NOT_FOUND");
    assert_is(&app.get(&url, Some(&ada)), &Sample::text("plan"));
    for (url, token) in [(url.as_str(), Some(bob.as_str())), (&url, None), (original, Some(&ada))] {
        assert_eq!(refused(&app.get(url, token), 404, "NOT_FOUND"), absent);
    }
    // The name of the field decides nothing.
    assert_eq!(app.get(&original.replace("/original/", "/file/"), Some(&ada)).status, 404);
    let earlier = format!("{url}?at={}", created["commit"]["version"].as_str().unwrap());
    assert_is(&app.get(&earlier, Some(&app.admin)), &Sample::text("plan"));
    assert!(matches!(app.get(&earlier, Some(&ada)).status, 403 | 404));

    update(&app, "isOpen: true");
    assert_is(&app.get(&url, None), &Sample::text("plan"));
    assert_is(&app.get(original, Some(&ada)), &Sample::text("draft"));
    assert_eq!(app.get(original, None).status, 404);
    let link = with_token(&app, &url, &ada);
    update(&app, "isOpen: false");
    assert_is(&app.get(&link, None), &Sample::text("plan"));
    update(&app, r#"members: { disconnect: [{ email: "ada@example.com" }] }"#);
    assert_eq!([app.get(&url, Some(&ada)).status, app.get(&link, None).status], [404; 2]);
}

#[test]
fn a_token_is_good_only_for_files_is_not_logged_and_ends_with_its_credential() {
    let (app, ada, created) = team();
    let link = with_token(&app, &url_of(&created), &ada);
    let (url, file_token) = link.split_once("?t=").unwrap();
    // A new period of tokens can begin between two of three requests, but not twice.
    let [second, third] = [(); 2].map(|()| with_token(&app, url, &ada));
    assert!(link == second || second == third, "a browser cannot cache a URL that changes");
    assert_is(&app.get(&link, None), &Sample::text("plan"));
    unauthenticated(&app.post("/auth/file-token", None, &json!({})));
    unauthenticated(&app.post("/graphql", Some(file_token), &query("{ __typename }")));
    unauthenticated(&app.post(&format!("/auth/file-token?t={file_token}"), None, &json!({})));
    assert_eq!(app.get(&format!("/rest/docs?t={file_token}"), None).status, 400);
    let middle = file_token.len() / 2;
    let altered = format!("{}AAAAAAAA{}", &file_token[..middle], &file_token[middle + 8..]);
    for wrong in [&altered, &file_token[..middle], ""] {
        unauthenticated(&app.get(&format!("{url}?t={wrong}"), None));
    }
    refused(&app.get(&format!("{url}?t={ada}"), None), 400, "BAD_USER_INPUT");
    assert!(app.post("/auth/sign-out", Some(&ada), &json!({})).status < 300);
    unauthenticated(&app.get(&link, None));

    update(&app, "isOpen: true");
    let key = create_key(&app, "", Some(&app.admin), r#"name: "viewer", roles: ["viewer"]"#);
    let of_key = with_token(&app, url, &key);
    assert_is(&app.get(&of_key, None), &Sample::text("plan"));
    cli(&app.dir, "key revoke viewer").env("VIVARIUM_URL", &app.url).key(&app.admin).succeed();
    unauthenticated(&app.get(&of_key, None));
    let (_, log) = app.server.stop();
    assert!(!log.contains(&file_token[..middle]), "{log}");
}

#[test]
fn downloads_have_an_allowance_of_their_own_that_fits_a_page() {
    let limits = "[rate_limits]\npublic_requests_per_second = 1\nuser_requests_per_second = 1\n";
    let app = App::start_in(TestDir::new(), TEAMS, limits);
    let ada = sign_up(&app, "ada@example.com");
    let doc = json!({ "name": "a", "isOpen": true, "file": Sample::picture().json() });
    let created = app.post("/rest/docs", Some(&app.admin), &doc).json();
    let url = created["file"]["url"].as_str().unwrap();
    for (token, words) in [(None, "downloads from this address"), (Some(ada.as_str()), "downloads of this user")] {
        let (served, refusal) =
            (0..1_000).map(|_| app.get(url, token)).enumerate().find(|(_, it)| it.status != 200).unwrap();
        assert!(served >= 20, "{served}");
        assert!(refused(&refusal, 429, "RATE_LIMITED").contains(words));
    }
    data(&app.post("/graphql", Some(&ada), &query("{ __typename }")));
}

#[test]
fn ranges_and_validators_cross_the_chunks() {
    let Instance { server, dir: _dir } = &docs();
    let file = Sample::large();
    let (url, size) = (url_of(&put(server, "a", &file)), file.bytes.len());
    let get = |headers: &[(&str, &str)]| server.request("GET", &url, headers, b"");
    for (range, wanted) in [
        ("0-0".to_owned(), 0..1),
        (format!("{}-{}", CHUNK_BYTES - 5, CHUNK_BYTES + 4), CHUNK_BYTES - 5..CHUNK_BYTES + 5),
        (format!("{CHUNK_BYTES}-"), CHUNK_BYTES..size),
        ("-7".to_owned(), size - 7..size),
        (format!("{}-99999999999999999999999", size - 1), size - 1..size),
    ] {
        let reply = get(&[("range", &format!("bytes={range}"))]);
        let content_range = format!("bytes {}-{}/{size}", wanted.start, wanted.end - 1);
        assert_eq!((reply.status, reply.header("content-range")), (206, Some(content_range.as_str())));
        assert_eq!(reply.body, file.bytes[wanted]);
    }
    let beyond = get(&[("range", &format!("bytes={size}-"))]);
    assert_eq!((beyond.status, beyond.header("content-range")), (416, Some(format!("bytes */{size}").as_str())));
    for ignored in ["bytes=5-1", "bytes=0-1,4-5", "lines=1-2"] {
        assert_is(&get(&[("range", ignored)]), &file);
    }

    let head = server.request("HEAD", &url, &[], b"");
    assert_eq!((head.header("content-length"), head.body.len()), (Some(size.to_string().as_str()), 0));
    assert_eq!(head.header("cache-control"), Some("private, max-age=300"));
    let tag = head.header("etag").unwrap();
    assert_eq!(get(&[("if-none-match", tag)]).status, 304);
    for (expected, status) in [("*".to_owned(), 206), (format!("\"other\", {tag}"), 206), (format!("W/{tag}"), 412)] {
        assert_eq!(get(&[("range", "bytes=0-0"), ("if-match", expected.as_str())]).status, status, "{expected}");
    }
    assert_eq!(get(&[("range", "bytes=0-0"), ("if-range", tag)]).status, 206);
    assert_is(&get(&[("range", "bytes=0-0"), ("if-range", "\"other\"")]), &file);
    assert_eq!(server.request("DELETE", &url, &[], b"").status, 405);
    for path in ["/files/", "/files/Doc/1/file/2/a", &format!("{url}/more")] {
        assert_eq!(server.get(path, None).status, 404, "{path}");
    }
}

#[test]
fn no_uploaded_page_runs_in_the_origin_of_the_server() {
    let Instance { server, dir: _dir } = &docs();
    let page = b"<svg xmlns='http://www.w3.org/2000/svg'><script>alert(1)</script></svg>";
    let types = ["text/html", "image/svg+xml", "application/xhtml+xml", "text/xml", "text/javascript", ""];
    let pages = types.map(|media_type| (Sample::new("a;b.png", media_type, page), "attachment", Some("sandbox")));
    let shown = [
        (Sample::picture(), "inline", Some("sandbox")),
        (Sample::new("a", "application/pdf", b"%PDF-1.7"), "inline", None),
        (Sample::new("a", "audio/mpeg", b"ID3"), "inline", None),
        (Sample::new("a", "video/mp4", b"\0\0\0\x0cftypisom"), "inline", None),
    ];
    for (file, disposition, policy) in pages.into_iter().chain(shown) {
        let reply = server.get(&url_of(&put(server, "a", &file)), None);
        assert_is(&reply, &file);
        assert!(reply.header("content-disposition").unwrap().starts_with(disposition), "{}", reply.head);
        assert_eq!(reply.header("content-security-policy"), policy, "{}", reply.head);
        assert_eq!(reply.header("x-content-type-options"), Some("nosniff"));
    }
}

#[test]
fn a_picture_can_be_asked_for_as_an_attachment() {
    let Instance { server, dir: _dir } = &docs();
    let file = Sample::picture();
    let reply = server.get(&format!("{}?download=1", url_of(&put(server, "a", &file))), None);
    assert_is(&reply, &file);
    assert!(reply.header("content-disposition").unwrap().starts_with("attachment;"), "{}", reply.head);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_downloads_are_detected() {
    assert_killed(
        "download-skips-field-rule",
        "files::downloads::each_download_obeys_the_rules_of_its_record_and_its_field",
    );
    assert_killed("uploaded-page-is-inline", "files::downloads::no_uploaded_page_runs_in_the_origin_of_the_server");
}
