//! Every endpoint over real sockets: bodies, statuses and headers for valid and invalid input.

use crate::harness::share::Share;
use crate::harness::{Server, TestDir, request};
use serde_json::json;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const JSON: (&str, &str) = ("content-type", "application/json");
const MODERN: (&str, &str) = ("accept", "application/graphql-response+json");

#[test]
fn operations_are_answered_with_the_status_that_the_media_type_wants() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let post = |headers: &[(&str, &str)], body: &str| server.request("POST", "/graphql", headers, body.as_bytes());

    // (body, status with application/json, status with graphql-response+json, code)
    let cases = [
        (r#"{"query":"{ notes { totalCount } }"}"#, 200, 200, ""),
        (r#"{"query":"{"}"#, 200, 400, "GRAPHQL_PARSE_FAILED"),
        (r#"{"query":""}"#, 200, 400, "GRAPHQL_PARSE_FAILED"),
        (r#"{"query":"{ nope }"}"#, 200, 400, "GRAPHQL_VALIDATION_FAILED"),
        (r#"{"query":"query A { __typename } query B { __typename }"}"#, 200, 400, "OPERATION_RESOLUTION_FAILURE"),
        (r#"{"query":"query A { __typename }","operationName":"C"}"#, 200, 400, "OPERATION_RESOLUTION_FAILURE"),
        (
            r#"{"query":"query ($n: Int!) { note(by: { number: $n }) { id } }","variables":{"n":"x"}}"#,
            200,
            400,
            "BAD_USER_INPUT",
        ),
        (r#"{"query":"query ($n: Int!) { note(by: { number: $n }) { id } }"}"#, 200, 400, "BAD_USER_INPUT"),
        (r#"{"query":"{ notes(first: 5000) { totalCount } }"}"#, 200, 400, "PAGE_TOO_LARGE"),
        (r#"{"query":"{ notes(after: \"!\") { totalCount } }"}"#, 200, 400, "INVALID_CURSOR"),
        ("{\"query\":", 400, 400, "BAD_USER_INPUT"),
        ("", 400, 400, "BAD_USER_INPUT"),
        ("{}", 400, 400, "BAD_USER_INPUT"),
        ("[]", 400, 400, "BAD_USER_INPUT"),
        (r#"{"query":7}"#, 400, 400, "BAD_USER_INPUT"),
        (r#"{"query":"{ __typename }","variables":[]}"#, 400, 400, "BAD_USER_INPUT"),
        (r#"{"query":"{ __typename }","extensions":{"ifPreview":null}}"#, 400, 400, "BAD_USER_INPUT"),
        (r#"{"extensions":{"persistedQuery":{"version":1,"sha256Hash":"0"}}}"#, 200, 200, "PERSISTED_QUERY_NOT_FOUND"),
        (
            r#"{"extensions":{"persistedQuery":{"version":2,"sha256Hash":"0"}}}"#,
            400,
            400,
            "PERSISTED_QUERY_NOT_SUPPORTED",
        ),
    ];
    for (body, plain, modern, code) in cases {
        let reply = post(&[JSON], body);
        assert_eq!((reply.status, reply.code().as_str()), (plain, code), "{body}: {}", reply.text());
        assert_eq!(reply.header("content-type"), Some("application/json; charset=utf-8"), "{body}");
        let reply = post(&[JSON, MODERN], body);
        assert_eq!((reply.status, reply.code().as_str()), (modern, code), "{body}");
        assert_eq!(reply.header("content-type"), Some("application/graphql-response+json; charset=utf-8"), "{body}");
        let id = reply.header("x-request-id").expect("every answer names its request");
        if !code.is_empty() {
            assert_eq!(reply.json()["errors"][0]["extensions"]["requestId"], id, "{body}");
        }
    }
}

#[test]
fn a_version_is_named_and_waited_for_and_a_key_makes_a_retry_the_same() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let create =
        r#"{"query":"mutation { createNote(data: { number: 1, text: \"a\" }) { note { id } commit { version } } }"}"#;
    let key = [JSON, ("idempotency-key", "k-1"), ("x-request-id", "mine-1")];
    let first = server.request("POST", "/graphql", &key, create.as_bytes());
    assert_eq!(first.status, 200);
    assert_eq!(first.header("x-request-id"), Some("mine-1"));
    let version = first.header("vivarium-version").unwrap().to_owned();
    assert_eq!(first.json()["data"]["createNote"]["commit"]["version"], version.as_str());
    let timing = first.header("server-timing").unwrap();
    for part in ["prepare;dur=", "snapshot;dur=", "execute;dur=", "total;dur="] {
        assert!(timing.contains(part), "{timing}");
    }

    let again = server.request("POST", "/graphql", &key, create.as_bytes());
    assert_eq!(again.json()["data"], first.json()["data"]);
    let without = server.request("POST", "/graphql", &[JSON], create.as_bytes());
    assert_eq!(without.code(), "UNIQUE_VIOLATION");
    assert_eq!(without.json()["data"], json!(null));

    let query = br#"{"query":"{ notes { totalCount } }"}"#;
    let read = server.request("POST", "/graphql", &[JSON, ("prefer-version", &version)], query);
    assert_eq!(read.json()["data"]["notes"]["totalCount"], 1);
    assert!(read.header("vivarium-version").unwrap().parse::<u64>().unwrap() >= version.parse().unwrap());
    for wrong in ["", "x", "-1", "99999999999999999999999"] {
        assert_eq!(
            server.request("POST", "/graphql", &[JSON, ("prefer-version", wrong)], query).status,
            400,
            "{wrong}"
        );
    }
    for wrong in ["", &"k".repeat(256)] {
        assert_eq!(server.request("POST", "/graphql", &[JSON, ("idempotency-key", wrong)], query).status, 400);
    }
    let planned = server.request("POST", "/graphql", &[JSON, ("x-explain", "plan")], query).json();
    assert_eq!(planned["data"], json!(null));
    assert_eq!(planned["extensions"]["plan"]["op"], "Query");
    let analyzed = server.request("POST", "/graphql", &[JSON, ("x-explain", "analyze")], query).json();
    assert_eq!(analyzed["data"]["notes"]["totalCount"], 1);
    assert!(analyzed["extensions"]["plan"]["children"][0]["micros"].is_u64(), "{analyzed}");
    assert_eq!(server.request("POST", "/graphql", &[JSON, ("x-explain", "yes")], query).status, 400);
    let insane = server.request("POST", "/graphql", &[JSON, ("x-request-id", "a b\u{7f}")], query);
    assert_ne!(insane.header("x-request-id"), Some("a b\u{7f}"));
}

#[test]
fn a_get_reads_and_never_writes() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let get = |query: &str, headers: &[(&str, &str)]| server.request("GET", &format!("/graphql?{query}"), headers, b"");

    let reply =
        get("query=query(%24n%3AInt!)%7Bnote(by%3A%7Bnumber%3A%24n%7D)%7Bid%7D%7D&variables=%7B%22n%22%3A1%7D", &[]);
    assert_eq!((reply.status, reply.json()["data"].clone()), (200, json!({ "note": null })));
    assert_eq!(reply.header("vary"), Some("Accept"));

    let mutation = "query=mutation%7BcreateNote(data%3A%7Bnumber%3A1%2Ctext%3A%22a%22%7D)%7Bnote%7Bid%7D%7D%7D";
    for headers in [&[][..], &[MODERN]] {
        let reply = get(mutation, headers);
        assert_eq!((reply.status, reply.header("allow")), (405, Some("POST")), "{}", reply.text());
    }
    assert_eq!(server.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 0);

    assert_eq!(get("", &[]).status, 400);
    assert_eq!(get("query=%7Ba", &[MODERN]).status, 400);
    let put = server.request("PUT", "/graphql", &[JSON], b"");
    assert_eq!((put.status, put.header("allow")), (405, Some("GET, HEAD, POST")));
}

#[test]
fn a_cors_preflight_is_refused_with_an_explanation() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let origin = ("origin", "http://localhost:5173");
    let preflight = [origin, ("access-control-request-method", "POST")];
    for path in ["/graphql", "/admin/graphql"] {
        let refused = server.request("OPTIONS", path, &preflight, b"");
        let message = refused.json()["errors"][0]["message"].as_str().unwrap().to_owned();
        assert!(refused.status == 405 && message.contains("server.proxy"), "{message}");
        assert_eq!(refused.header("access-control-allow-origin"), None);
    }
    // A request proxied by a development server keeps that server's host and the page's origin.
    let passed_on = [JSON, ("host", "localhost:5173"), origin];
    let reply = server.request("POST", "/graphql", &passed_on, br#"{"query":"{ notes { totalCount } }"}"#);
    assert_eq!(reply.json()["data"]["notes"]["totalCount"], 0);
}

#[test]
fn what_is_not_json_in_utf8_is_refused() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let body = br#"{"query":"{ __typename }"}"#;
    for kind in
        ["text/plain", "application/graphql", "application/json; charset=latin1", "multipart/form-data; boundary=x", ""]
    {
        let reply = server.request("POST", "/graphql", &[("content-type", kind)], body);
        assert_eq!((reply.status, reply.header("accept-post")), (415, Some("application/json")), "{kind}");
    }
    assert_eq!(server.request("POST", "/graphql", &[], body).status, 415);
    for kind in ["application/json", "application/json; charset=UTF-8", "Application/JSON;charset=\"utf-8\""] {
        assert_eq!(server.request("POST", "/graphql", &[("content-type", kind)], body).status, 200, "{kind}");
    }
    assert_eq!(server.request("POST", "/graphql", &[JSON, ("accept", "text/plain")], body).status, 406);
    assert_eq!(server.request("POST", "/graphql", &[JSON], b"{\"query\":\"\xff\"}").status, 400);
}

#[test]
fn large_and_deep_bodies_are_refused_and_the_server_lives() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let over = 1024 * 1024 + 1;
    let announced = server.request("POST", "/graphql", &[JSON, ("content-length", &over.to_string())], b"");
    assert_eq!((announced.status, announced.code().as_str()), (413, "BAD_USER_INPUT"));
    assert!(announced.text().contains("http.body_bytes_max"));

    // Without a length, the excess is detected while reading.
    let mut chunked =
        request("POST", "/graphql", &[JSON, ("transfer-encoding", "chunked"), ("content-length", "")], b"");
    let text = String::from_utf8(chunked.clone()).unwrap().replace("content-length: \r\n", "");
    chunked = text.into_bytes();
    for _ in 0..17 {
        chunked.extend(format!("{:x}\r\n", 65536).bytes());
        chunked.extend(vec![b' '; 65536]);
        chunked.extend(b"\r\n");
    }
    chunked.extend(b"0\r\n\r\n");
    assert_eq!(server.send(&chunked).unwrap().status, 413);

    let deep_variables = format!(
        "{{\"query\":\"query($a:JSON){{__typename}}\",\"variables\":{{\"a\":{}1{}}}}}",
        "[".repeat(50_000),
        "]".repeat(50_000)
    );
    assert!(server.request("POST", "/graphql", &[JSON, MODERN], deep_variables.as_bytes()).status < 500);
    let deep_query = format!("{{\"query\":\"{}\"}}", "{ notes { nodes { parent ".repeat(5_000));
    assert_eq!(server.request("POST", "/graphql", &[JSON, MODERN], deep_query.as_bytes()).status, 400);
    let nested = format!("{{ notes {{ nodes {{ {} id {} }} }} }}", "parent {".repeat(100), "}".repeat(100));
    let reply = server.request("POST", "/graphql", &[JSON, MODERN], json!({ "query": nested }).to_string().as_bytes());
    assert_eq!((reply.status, reply.code().as_str()), (400, "QUERY_TOO_COMPLEX"), "{}", reply.text());
    assert_eq!(server.data("{ __typename }", json!({}))["__typename"], "Query");
}

#[test]
fn a_refused_body_is_drained_so_the_client_sees_the_error() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let body = format!("{{\"query\":\"{}\"}}", "x".repeat(12 << 20));
    let evil = ("host", "evil.example");
    for (headers, status) in [(&[JSON][..], 413), (&[("content-type", "text/plain")], 415), (&[JSON, evil], 421)] {
        for path in ["/graphql", "/admin/graphql"] {
            let mut stream = server.connect();
            // The server drains the body: a reset would fail this write or the following read.
            stream.write_all(&request("POST", path, headers, body.as_bytes())).unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{path}: {answer}");
        }
    }
    // A client that sends `Expect: 100-continue` is refused before it sends the body.
    let asks = [JSON, ("expect", "100-continue"), ("content-length", "12000000")];
    assert_eq!(server.request("POST", "/graphql", &asks, b"").status, 413);
}

#[test]
fn headers_and_methods_follow_the_http_specification() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let body = br#"{"query":"{ __typename }"}"#;
    let status = |headers: &[(&str, &str)]| server.request("POST", "/graphql", headers, body).status;
    assert_eq!(status(&[JSON, ("accept", "text/plain"), ("accept", "application/json")]), 200);
    assert_eq!(status(&[JSON, ("accept", "")]), 200);
    assert_eq!(status(&[JSON, ("host", "localhost"), ("host", "localhost")]), 400);
    assert_eq!(server.send(b"GET /schema.graphql HTTP/1.1\r\nconnection: close\r\n\r\n").unwrap().status, 400);
    let packed = server.request("POST", "/graphql", &[JSON, ("content-encoding", "gzip")], body);
    assert_eq!((packed.status, packed.header("accept-encoding")), (415, Some("identity")));

    let head = server.request("HEAD", "/graphql?query=%7B__typename%7D", &[], b"");
    assert_eq!((head.status, head.body.len(), head.header("content-length").is_some()), (200, 0, true));
    // Neither document begins with `mutation`, and both would write.
    let write = "mutation%20B%7BcreateTag(data:%7Bslug:%22a%22%7D)%7Btag%7Bid%7D%7D%7D";
    for query in [format!("%23%0A{write}"), format!("query%20A%7B__typename%7D{write}&operationName=B")] {
        let reply = server.request("GET", &format!("/graphql?query={query}"), &[], b"");
        assert_eq!((reply.status, reply.header("allow")), (405, Some("POST")), "{}", reply.text());
    }
}

#[test]
fn responses_are_compressed_when_accepted() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let introspect = br#"{"query":"{ __schema { types { name fields { name } } } }"}"#;
    let mut tags = BTreeSet::new();
    for encoding in ["identity", "gzip", "br"] {
        let accepts = ("accept-encoding", encoding);
        let expected = Some(encoding).filter(|name| *name != "identity");
        let plain = |reply: &crate::harness::Reply| {
            assert_eq!(reply.header("content-encoding"), expected);
            let mut text = String::new();
            match encoding {
                "gzip" => flate2::read::GzDecoder::new(&reply.body[..]).read_to_string(&mut text).unwrap(),
                "br" => brotli::Decompressor::new(&reply.body[..], 4096).read_to_string(&mut text).unwrap(),
                _ => (&reply.body[..]).read_to_string(&mut text).unwrap(),
            };
            text
        };
        for path in ["/graphql", "/admin/graphql"] {
            let text = plain(&server.request("POST", path, &[JSON, accepts], introspect));
            assert!(text.starts_with("{\"data\":{\"__schema\":") && text.ends_with("}"), "{path}");
            let small = server.request("POST", path, &[JSON, accepts], br#"{"query":"{ __typename }"}"#);
            assert_eq!(small.header("content-encoding"), None);
        }
        let schema = server.request("GET", "/schema.graphql", &[accepts], b"");
        assert!(plain(&schema).contains("type Note"));
        assert_eq!(schema.header("vary"), Some("Accept-Encoding"));
        let tag = schema.header("etag").unwrap();
        let again = server.request("GET", "/schema.graphql", &[accepts, ("if-none-match", tag)], b"");
        assert_eq!((again.status, again.header("etag")), (304, Some(tag)));
        tags.insert(tag.to_owned());
    }
    assert_eq!(tags.len(), 3, "a tag stands for bytes: {tags:?}");
}

#[test]
fn only_names_of_this_machine_are_answered() {
    let test_dir = TestDir::new();
    let config = test_dir.write("vivarium.toml", "[http]\nhosts = [\"db.internal\"]\n");
    let server = Server::start(&["--data", &test_dir.text("data"), "--config", &config]);
    let ask = |host: &str, path: &str| server.request("GET", path, &[("host", host)], b"").status;
    for path in ["/graphql?query=%7B__typename%7D", "/schema.graphql", "/metrics", "/"] {
        assert_eq!(ask("evil.example", path), 421, "{path}");
        assert_eq!(ask("localhost.evil.example:4000", path), 421, "{path}");
        assert_eq!(ask("127.0.0.1:1", path), 200, "{path}");
        assert_eq!(ask("[::1]:4000", path), 200, "{path}");
        // A client that uses a public name is a visitor.
        assert_eq!(ask("db.internal", path), if path == "/metrics" { 401 } else { 200 }, "{path}");
    }
    let admin = server.request(
        "POST",
        "/admin/graphql",
        &[JSON, ("host", "evil.example")],
        br#"{"query":"{ status { node } }"}"#,
    );
    assert_eq!(admin.status, 421);
    assert_eq!(ask("10.0.0.1", "/health/live"), 200, "probes come by address");
}

#[test]
fn health_metrics_and_the_schema_are_served() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let get = |path: &str| server.request("GET", path, &[], b"");
    assert_eq!((get("/health/live").status, get("/health/ready").text()), (200, "ready\n"));

    server.ask("{ notes { totalCount } }", json!({}));
    server.ask("{ nope }", json!({}));
    let metrics = get("/metrics");
    for line in [
        "vivarium_request_duration_seconds_count{operation=\"query\"} 2",
        "vivarium_request_errors_total{code=\"GRAPHQL_VALIDATION_FAILED\"} 1",
        "vivarium_node_leader 1",
        "vivarium_node_cache_reads_total{result=\"hit\"} 0",
    ] {
        assert!(metrics.text().contains(line), "{line}: {}", metrics.text());
    }

    for name in ["vivarium_node_journal_bytes ", "vivarium_commit_batch_size_count ", "vivarium_commit_batch_size_sum "]
    {
        let value = metrics.text().lines().find_map(|line| line.strip_prefix(name));
        assert!(value.unwrap().parse::<f64>().unwrap() > 0.0, "{name}");
    }
    assert_eq!(metrics.header("content-type"), Some("text/plain; version=0.0.4; charset=utf-8"));
    let modern = ("accept", "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3");
    let metrics = server.request("GET", "/metrics", &[modern], b"");
    assert!(metrics.header("content-type").unwrap().starts_with("application/openmetrics-text"));
    assert!(metrics.text().ends_with("# EOF\n"));

    let schema = get("/schema.graphql");
    assert_eq!(schema.header("content-type"), Some("application/graphql; charset=utf-8"));
    assert!(schema.text().contains("input NoteCreate"));
    let tag = schema.header("etag").unwrap();
    let known = server.request("GET", "/schema.graphql", &[("if-none-match", tag)], b"");
    assert_eq!((known.status, known.body.len(), known.header("etag")), (304, 0, Some(tag)));
    assert_eq!(server.request("GET", "/schema.graphql", &[("if-none-match", "\"other\"")], b"").status, 200);

    assert_eq!(get("/nothing").status, 404);
    assert_eq!(server.request("POST", "/metrics", &[JSON], b"{}").status, 405);
    assert_eq!(server.request("HEAD", "/schema.graphql", &[], b"").status, 200);
}

#[test]
fn a_browser_gets_the_page_under_a_strict_policy() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let browser = [("accept", "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8")];
    let mut policies = std::collections::BTreeSet::new();
    for path in ["/", "/graphql", "/playground/", "/playground/data/deep/link"] {
        let page = server.request("GET", path, &browser, b"");
        assert_eq!((page.status, page.header("content-type")), (200, Some("text/html; charset=utf-8")), "{path}");
        assert_eq!(page.header("cache-control"), Some("no-store"));
        let policy = page.header("content-security-policy").unwrap();
        assert!(policy.contains("default-src 'none'") && !policy.contains("unsafe"), "{policy}");
        let nonce = policy.split("'nonce-").nth(1).and_then(|rest| rest.split('\'').next()).unwrap();
        assert!(nonce.len() == 32 && page.text().contains(nonce) && !page.text().contains("__CSP_NONCE__"));
        assert!(policies.insert(policy.to_owned()), "every response has a nonce of its own");
    }
    for wrong in ["/playground/../Cargo.toml", "/playground/assets/nope.js", "/playground/nope.map"] {
        let missing = server.request("GET", wrong, &browser, b"");
        assert_eq!(
            (missing.status, missing.header("content-type")),
            (404, Some("text/plain; charset=utf-8")),
            "{wrong}"
        );
    }
    assert_eq!(server.request("POST", "/", &[], b"").status, 405);
}

#[test]
fn the_files_of_the_page_are_compressed_and_known_by_their_tags() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let script = "/playground/assets/app.js";
    let plain = server.request("GET", script, &[], b"");
    assert_eq!((plain.status, plain.header("content-type")), (200, Some("text/javascript; charset=utf-8")));
    assert_eq!((plain.header("content-encoding"), plain.header("vary")), (None, Some("Accept-Encoding")));
    let mut tags = vec![plain.header("etag").unwrap().to_owned()];
    for encoding in ["gzip", "br"] {
        let packed = server.request("GET", script, &[("accept-encoding", encoding)], b"");
        assert_eq!(packed.header("content-encoding"), Some(encoding));
        assert!(packed.body.len() * 2 < plain.body.len(), "{encoding}");
        let tag = packed.header("etag").unwrap().to_owned();
        let known = [("accept-encoding", encoding), ("if-none-match", tag.as_str())];
        let again = server.request("GET", script, &known, b"");
        assert_eq!((again.status, again.body.len(), again.header("etag")), (304, 0, Some(tag.as_str())));
        assert!(!tags.contains(&tag), "an encoding has a tag of its own");
        tags.push(tag);
    }
    assert_eq!(server.request("HEAD", script, &[], b"").body.len(), 0);
    assert_eq!(server.request("POST", script, &[], b"").status, 405);
}

#[test]
fn the_control_plane_takes_json_by_post_only() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let ask = |headers: &[(&str, &str)], body: &str| server.request("POST", "/admin/graphql", headers, body.as_bytes());
    let status = ask(
        &[JSON],
        r#"{"query":"{ status { role node version } schema { version } indexes { name unique } verify { documents problems } }"}"#,
    );
    assert_eq!(status.json()["data"]["status"]["role"], "LEADER", "{}", status.text());
    assert_eq!(status.json()["data"]["verify"]["problems"], json!([]));
    assert_eq!(ask(&[("content-type", "text/plain")], r#"{"query":"{ status { node } }"}"#).status, 415);
    assert_eq!(server.request("GET", "/admin/graphql?query=%7Bstatus%7Bnode%7D%7D", &[], b"").status, 405);
    for body in ["", "[", "[]", "{\"query\":1}"] {
        let reply = ask(&[JSON], body);
        assert_eq!((reply.status, reply.code().as_str()), (400, "BAD_USER_INPUT"), "{body}: {}", reply.text());
    }

    let history =
        ask(&[JSON], r#"{"query":"query ($n: Int!) { schemaHistory(limit: $n) { version } }","variables":{"n":3}}"#);
    assert_eq!(history.json()["data"]["schemaHistory"], json!([{ "version": 1 }]));
    assert_eq!(history.json().get("extensions"), None);
    let cut = ask(&[JSON], r#"{"query":"{ schemaHistory(limit: 0) { version } }"}"#).json();
    assert_eq!(
        cut["extensions"]["warnings"],
        json!([r#""schemaHistory" is truncated after 0 rows, and there are more."#])
    );
    let explain = r#"{"query":"query ($v: JSON) { explain(query: \"query ($n: Int!) { note(by: { number: $n }) { text } }\", variables: $v) { __typename ... on Explanation { plan } ... on RefusedOperation { errors { code message } } } }","variables":{"v":{"n":5}}}"#;
    assert_eq!(ask(&[JSON], explain).json()["data"]["explain"]["__typename"], "Explanation");
    let deep = format!("{{ __schema {{ types {{ {} name {} }} }} }}", "fields { type {".repeat(20), "}}".repeat(20));
    assert!(ask(&[JSON], &json!({ "query": deep }).to_string()).text().contains("errors"));
}

#[test]
fn the_control_plane_reports_query_statistics_and_sizes() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let admin = |query: &str| {
        let body = json!({ "query": query }).to_string();
        server.request("POST", "/admin/graphql", &[JSON], body.as_bytes()).json()
    };
    for number in 1..=3 {
        let create =
            format!("mutation {{ createNote(data: {{ number: {number}, text: \"secret\" }}) {{ note {{ id }} }} }}");
        server.data(&create, json!({}));
    }
    let clash = server.ask("mutation { createNote(data: { number: 2, text: \"\" }) { note { id } } }", json!({}));
    assert_eq!(clash["errors"][0]["extensions"]["code"], "UNIQUE_VIOLATION");
    server.data("query One($n: Int!) { note(by: { number: $n }) { text } }", json!({ "n": 1 }));
    for refused in ["{", "{ nope }", "query A { __typename } query B { __typename }"] {
        assert!(server.ask(refused, json!({})).get("data").is_none());
    }
    let explained = [JSON, ("x-explain", "analyze")];
    server.request("POST", "/graphql", &explained, br#"{"query":"{ tags { totalCount } }"}"#);

    let answer = admin(
        "{ costliestOperations { document cut operationName mutation calls failures p50Micros p99Micros longestMicros totalMicros answerBytes } }",
    );
    let mut operations = answer["data"]["costliestOperations"].as_array().unwrap().clone();
    operations.sort_by_key(|operation| operation["mutation"] != true);
    assert_eq!(operations.len(), 2, "{answer:#}");
    let seen = ["document", "mutation", "calls", "failures", "cut"].map(|name| operations[0][name].clone());
    let text = "mutation { createNote(data: { number: 0, text: \"\" }) { note { id } } }";
    assert_eq!(seen, [json!(text), json!(true), json!("4"), json!("1"), json!(false)]);
    let micros = |name: &str| operations[0][name].as_str().unwrap().parse::<u64>().unwrap();
    assert!(0 < micros("p50Micros") && micros("p50Micros") <= micros("p99Micros"));
    assert!(micros("p99Micros") <= micros("longestMicros") && micros("longestMicros") <= micros("totalMicros"));
    assert_eq!(operations[1]["calls"], "1");
    let one = admin("{ costliestOperations(limit: 1) { calls } }");
    assert_eq!(one["data"]["costliestOperations"].as_array().map(Vec::len), Some(1));

    let sizes = admin(
        "{ collections { name size { rows whole } } indexes { collection fields size { rows whole keyBytes } } }",
    );
    let notes = json!({ "name": "Note", "size": { "rows": 3, "whole": true } });
    assert!(sizes["data"]["collections"].as_array().unwrap().contains(&notes), "{sizes:#}");
    let of_numbers = |index: &&serde_json::Value| index["collection"] == "Note" && index["fields"] == json!(["number"]);
    let numbers = sizes["data"]["indexes"].as_array().unwrap().iter().find(of_numbers).unwrap();
    assert_eq!(numbers["size"]["rows"], 3);

    let usage =
        "{ indexes { collection fields usage { operations lastMicros perMinute } } schemaProgress { records } }";
    let of_numbers = |answer: &serde_json::Value| {
        let indexes = answer["data"]["indexes"].as_array().unwrap();
        indexes.iter().find(|index| index["fields"] == json!(["number"])).unwrap()["usage"].clone()
    };
    let before = admin(usage);
    assert_eq!(before["data"]["schemaProgress"], json!(null));
    let operations = |usage: &serde_json::Value| usage["operations"].as_str().unwrap().parse::<u64>().unwrap();
    let idle = before["data"]["indexes"].as_array().unwrap().iter().find(|index| index["usage"]["operations"] == "0");
    assert_eq!(idle.unwrap()["usage"]["lastMicros"], json!(null), "no query has read it");
    server.request("POST", "/graphql", &[JSON], br#"{"query":"{ note(by: { number: 1 }) { text } }"}"#);
    let after = of_numbers(&admin(usage));
    assert_eq!(operations(&after), operations(&of_numbers(&before)) + 1);
    assert_eq!(after["perMinute"].as_array().unwrap().len(), 60);
    assert!(after["lastMicros"].as_str().unwrap().parse::<u64>().unwrap() > 1_700_000_000_000_000);
}

#[test]
fn one_connection_serves_many_requests_and_survives_a_wrong_one() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let mut stream = server.connect();
    let keep = |body: &str| {
        String::from_utf8(request("POST", "/graphql", &[JSON], body.as_bytes()))
            .unwrap()
            .replace("connection: close\r\n", "")
    };
    let mut read = |request: String| {
        stream.write_all(request.as_bytes()).unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            stream.read_exact(&mut byte).unwrap();
            head.push(byte[0]);
        }
        let head = String::from_utf8(head).unwrap();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let mut body = vec![0; length.parse().unwrap()];
        stream.read_exact(&mut body).unwrap();
        head[9..12].parse::<u16>().unwrap()
    };
    let good = keep(r#"{"query":"{ __typename }"}"#);
    assert_eq!([read(good.clone()), read(keep("{")), read(good.clone()), read(good)], [200, 400, 200, 200]);
    let garbage = server.send(b"\x16\x03\x01 this is no HTTP\r\n\r\n");
    assert!(garbage.map_or(true, |reply| reply.status == 400));
}

#[test]
fn long_reads_hold_up_neither_a_short_one_nor_health() {
    Share::Whole.take();
    let test_dir = TestDir::new();
    // There are more long readers than slots of any kind.
    let config =
        test_dir.write("v.toml", "[http]\nrequests_max = 4\nlong_queries_max = 4\n[limits]\ntimeout_ms = 110000\n");
    let schema = test_dir.write("schema.graphql", crate::harness::NOTES);
    let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &schema, "--config", &config]);
    let create = "mutation($notes: [NoteCreate!]!) { createNotes(data: $notes) { affectedCount } }";
    for first in (0..10_000).step_by(1_000) {
        let notes: Vec<_> = (first..first + 1_000).map(|number| json!({ "number": number, "text": "long" })).collect();
        server.data(create, json!({ "notes": notes }));
    }
    // No index serves the order, so each field reads all records.
    let long: String = (0..20)
        .map(|nth| {
            format!("a{nth}: notes(first: 500, offset: {nth}, orderBy: {{ text: DESC }}) {{ nodes {{ text }} }} ")
        })
        .collect();
    let long = format!("{{ {long} }}");
    let ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let readers: Vec<_> = (0..8)
            .map(|_| {
                scope.spawn(|| {
                    let mut answers = 0;
                    while !ended.load(Ordering::Relaxed) {
                        server.data(&long, json!({}));
                        answers += 1;
                    }
                    answers
                })
            })
            .collect();
        let mut times = [Vec::new(), Vec::new()];
        for _ in 0..40 {
            let begun = Instant::now();
            assert_eq!(server.data("{ note(by: { number: 77 }) { text } }", json!({}))["note"]["text"], "long");
            times[0].push(begun.elapsed());
            let begun = Instant::now();
            assert_eq!(server.request("GET", "/health/live", &[], b"").status, 200);
            times[1].push(begun.elapsed());
        }
        ended.store(true, Ordering::Relaxed);
        for mut times in times {
            times.sort();
            // Other tests may load the machine, so only the median is checked.
            assert!(times[20] < Duration::from_millis(250), "{times:?}");
        }
        for reader in readers {
            assert!(reader.join().unwrap() > 0);
        }
    });
}

#[test]
fn http2_connections_announce_a_stream_limit() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let mut stream = server.connect();
    // The preface and an empty SETTINGS frame; the server's first frame is its own SETTINGS.
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").unwrap();
    let mut header = [0; 9];
    stream.read_exact(&mut header).unwrap();
    let mut settings = vec![0; usize::from(header[2])];
    stream.read_exact(&mut settings).unwrap();
    let max_concurrent_streams = [0, 3, 0, 0, 0, 100];
    assert!(settings.chunks(6).any(|setting| setting == max_concurrent_streams), "{settings:?}");
}

#[test]
fn a_path_without_a_route_is_not_found_by_any_method() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    for method in ["GET", "POST", "DELETE"] {
        for (path, advice) in
            [("/auth/login", "/auth/sign-in"), ("/db/main/auth/login", "/auth/sign-in"), ("/api", "/graphql")]
        {
            let reply = server.request(method, path, &[], b"");
            assert!(reply.status == 404 && reply.text().contains(advice), "{method} {path}: {}", reply.text());
        }
    }
}

#[test]
fn no_text_of_a_request_begins_a_line_of_the_log() {
    let test_dir = TestDir::new();
    let server = Server::start(&["--data", &test_dir.text("data"), "--log-filter", "vivarium=debug"]);
    let request = json!({ "query": "query a { __typename }", "operationName": "x\nFAKE\rFAKE\u{2028}FAKE" });
    server.post("/admin/graphql", None, &request);
    assert!(server.await_log("control plane error").contains(r"x\nFAKE\rFAKE\u2028FAKE"));
}
