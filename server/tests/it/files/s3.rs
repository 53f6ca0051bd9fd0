//! Signed URLs and requests: against the examples of S3's reference, a destination on loopback, and MinIO.

use crate::app::query;
use crate::harness::cluster::{free_address, until};
use crate::harness::network::Endpoint;
use crate::harness::provider::Provider;
use crate::harness::{Reply, Server, TestDir, request};
use serde_json::{Value, json};
use std::io::Write;
use std::process::{Child, Command, Stdio};
use vivarium_schema::s3::{Request, Signer};

pub const SECRET: &str = "marked-store-secret";
const SCHEMA: &str = r#"
type Video @collection @trigger(run: "discard", on: [DELETED]) { id: ID! path: String! @unique }
type Mutation {
  sign(request: JSON!, to: String! = "media"): String @function(role: "public")
  call(request: JSON!): JSON @action(role: "public")
}"#;
const MODULE: &str = r#"
export function sign({ request, to }, tx) {
  try { return tx.signUrl(to, request); } catch (error) { return error.message; }
}
export async function call({ request }, ctx) {
  const response = await ctx.fetch('media', request);
  return { status: response.status, body: await response.text() };
}
export function discard(changes, tx) {
  for (const { before } of changes) tx.send('media', { method: 'DELETE', path: before.path });
}"#;

/// A server whose destination `media` is the bucket `videos` of a store.
struct Videos {
    server: Server,
    store: String,
    _dir: TestDir,
}

/// A MinIO server on loopback, which is killed when dropped.
pub struct Minio {
    child: Child,
    pub address: String,
    _dir: TestDir,
}

impl Videos {
    fn start(store: &str) -> Videos {
        let dir = TestDir::new();
        let config = format!(
            "[functions.destinations.plain]\nurl = {store:?}\n[functions.destinations.media]\nurl = \"{store}/videos\"\n\
             s3 = {{ region = \"us-east-1\", access_key_id = \"tester\", secret_file = {:?} }}",
            dir.write("secret", &format!("{SECRET}\n"))
        );
        let (config, schema, module) =
            (dir.write("config", &config), dir.write("schema", SCHEMA), dir.write("app.js", MODULE));
        let server = Server::start(&[
            "--data",
            &dir.text("data"),
            "--config",
            &config,
            "--schema",
            &schema,
            "--functions",
            &module,
        ]);
        Videos { server, store: store.to_owned(), _dir: dir }
    }

    /// The target of the signed URL, or the message of the refusal.
    fn sign(&self, request: Value) -> String {
        let signed =
            self.server.data("mutation ($request: JSON!) { sign(request: $request) }", json!({ "request": request }));
        signed["sign"].as_str().unwrap().replace(&self.store, "")
    }

    fn call(&self, request: Value) -> Value {
        self.server.data("mutation ($request: JSON!) { call(request: $request) }", json!({ "request": request }))["call"].take()
    }

    fn create_and_delete(&self, path: &str) {
        for field in
            [format!("createVideo(data: {{ path: {path:?} }})"), format!("deleteVideo(by: {{ path: {path:?} }})")]
        {
            super::fixture::mutate(&self.server, &field);
        }
    }
}

impl Minio {
    pub fn start() -> Minio {
        Minio::start_with(&[])
    }

    /// With further variables.
    pub fn start_with(variables: &[(&str, &str)]) -> Minio {
        let (dir, address) = (TestDir::new(), free_address());
        let mut command = Command::new("minio");
        command.args(["server", &dir.text("data"), "--address", &address, "--certs-dir", &dir.text("certificates")]);
        command.envs([
            ("MINIO_ROOT_USER", "tester"),
            ("MINIO_ROOT_PASSWORD", SECRET),
            ("MINIO_BROWSER", "off"),
            ("MINIO_UPDATE", "off"),
        ]);
        command.envs(variables.iter().copied());
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("minio is on the PATH");
        let minio = Minio { child, address, _dir: dir };
        until("MinIO is ready", || {
            minio.send("GET", "/minio/health/cluster", &[], b"").filter(|reply| reply.status == 200)
        });
        minio
    }

    pub fn send(&self, method: &str, target: &str, headers: &[(&str, &str)], body: &[u8]) -> Option<Reply> {
        let mut stream = Endpoint::new(&self.address, None).connect().ok()?;
        stream
            .write_all(&request(method, target, &[&[("host", self.address.as_str())], headers].concat(), body))
            .ok()?;
        Reply::read(stream).ok()
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Those of "Authenticating Requests (AWS Signature Version 4)" in the API reference of Amazon S3. Nothing is sent.
#[test]
fn signatures_are_those_of_the_published_examples() {
    let signer = Signer {
        region: "us-east-1".to_owned(),
        access_key_id: "AKIAIOSFODNN7EXAMPLE".to_owned(),
        secret: b"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_vec(),
    };
    let host = "examplebucket.s3.amazonaws.com";
    let get = Request { method: "GET", host, target: "/test.txt", headers: &[], time_seconds: 1_369_353_600 };
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let range = [header("range", "bytes=0-9")];
    let stored = [header("x-amz-storage-class", "REDUCED_REDUNDANCY"), header("date", "Fri, 24 May 2013 00:00:00 GMT")];
    let put = Request { method: "PUT", target: "/test$file.text", headers: &stored, ..get };
    for (request, body, signature) in [
        (Request { headers: &range, ..get }, "", "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"),
        (put, "Welcome to Amazon S3.", "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"),
        (
            Request { target: "/?lifecycle", ..get },
            "",
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
        ),
        (
            Request { target: "/?prefix=J&max-keys=2", ..get },
            "",
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
        ),
    ] {
        let (_, authorization) = signer.sign(&request, body.as_bytes()).headers.pop().unwrap();
        assert!(authorization.ends_with(&format!(",Signature={signature}")), "{}: {authorization}", request.target);
    }
    assert_eq!(
        signer.presign(&get, 86_400),
        "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request\
         &X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host\
         &X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
    );
}

#[test]
fn a_function_signs_one_object_of_a_store_and_its_requests_are_signed() {
    let store = Provider::new();
    let videos = Videos::start(&store.url());
    let url = videos.sign(json!({ "method": "PUT", "path": "/a%20b.mp4", "length": 5, "type": "video/mp4" }));
    assert!(url.starts_with("/videos/a%20b.mp4?X-Amz-Algorithm=") && !url.contains(SECRET), "{url}");
    assert!(url.contains("&X-Amz-Expires=600&X-Amz-SignedHeaders=content-length%3Bcontent-type%3Bhost&"), "{url}");
    for (request, words) in [
        (json!({ "method": "PUT", "path": "/a" }), "needs its length"),
        (json!({ "method": "POST", "path": "/a" }), "method is one of"),
        (json!({ "path": "/" }), "must specify one object"),
        (json!({ "path": "/a?acl" }), "must specify one object"),
        (json!({ "path": "/../other/a" }), "path"),
        (json!({ "path": "/a", "expires": "P8D" }), "expires is a duration"),
    ] {
        let message = videos.sign(request);
        assert!(message.contains(words) && !message.contains("X-Amz"), "{message}");
    }
    let plain =
        videos.server.post_as_admin("/graphql", &query(r#"mutation { sign(to: "plain", request: { path: "/a" }) }"#));
    assert!(plain.text().contains("add s3 to functions.destinations.plain"), "{}", plain.text());

    videos.create_and_delete("/a+b.mp4");
    let received = store.receive();
    assert_eq!(received.line, "DELETE /videos/a%2Bb.mp4");
    assert!(received.headers["authorization"].starts_with("AWS4-HMAC-SHA256 Credential=tester/"));
    received.answer("204 No Content", "");
}

#[test]
#[ignore = "make long"]
fn long_minio_takes_what_is_signed_and_nothing_else() {
    let minio = Minio::start();
    let videos = Videos::start(&format!("http://{}", minio.address));
    let created = videos.call(json!({ "method": "PUT" }));
    assert_eq!(created["status"], 200, "{created}");
    let send = |method, target: &str, media_type, body: &str| {
        minio.send(method, target, &[("content-type", media_type)], body.as_bytes()).unwrap()
    };
    for path in ["/plain.mp4", "/2026/a%20b+c%26d=%C3%A9(1)~*.mp4"] {
        let put = videos.sign(json!({ "method": "PUT", "path": path, "length": 5, "type": "video/mp4" }));
        assert_eq!(send("PUT", &put, "video/mp4", "longer").status, 403);
        assert_eq!(send("PUT", &put, "text/html", "movie").status, 403);
        assert_eq!(send("PUT", &put.replace(".mp4?", ".html?"), "video/mp4", "movie").status, 403);
        assert_eq!(send("PUT", &put, "video/mp4", "movie").status, 200);

        let disposition = "attachment; filename=\"a b.mp4\"";
        let get = videos.sign(json!({ "path": path, "query": { "response-content-disposition": disposition } }));
        let got = send("GET", &get, "", "");
        assert_eq!((got.text(), got.header("content-disposition")), ("movie", Some(disposition)));
        assert_eq!(send("DELETE", &get, "", "").status, 403);
        assert_eq!(videos.call(json!({ "method": "GET", "path": path })), json!({ "status": 200, "body": "movie" }));
        videos.create_and_delete(path);
        until("the trigger's request deletes it", || (send("GET", &get, "", "").status == 404).then_some(()));
    }
    let written = videos.call(
        json!({ "method": "PUT", "path": "/a.json", "json": { "é": 1 }, "headers": { "x-amz-meta-by": "a  b" } }),
    );
    assert_eq!(written["status"], 200, "{written}");
    let brief = videos.sign(json!({ "path": "/a.json", "expires": "PT1S" }));
    until("the URL expires", || (send("GET", &brief, "", "").status == 403).then_some(()));
}
