//! A server with the application of `app.graphql` and `app.js`, and its two destinations.

use crate::app::{UNLIMITED, data, query};
use crate::harness::cluster::until;
use crate::harness::provider::Provider;
use crate::harness::{Reply, Server, TestDir};
use crate::instance::{Invocation, cli, column};
use ring::hmac;
use serde_json::Value;

pub const SCHEMA: &str = include_str!("app.graphql");
pub const MODULE: &str = include_str!("app.js");
pub const HEADER: &str = "Bearer marked-header-value";
pub const SIGNING_KEY: &str = "marked-signing-key-0123456789abcdef";
pub const HOOK_SECRET: &str = "marked-hook-secret";

pub struct Application {
    pub server: Server,
    pub provider: Provider,
    /// The destination `other`.
    pub other: Provider,
    /// A cluster admin key.
    pub admin: String,
    pub dir: TestDir,
}

impl Application {
    pub fn start() -> Application {
        Application::with(UNLIMITED, &[])
    }

    /// With more settings and options.
    pub fn with(config: &str, options: &[&str]) -> Application {
        let (dir, provider, other) = (TestDir::new(), Provider::new(), Provider::new());
        let [header, key, secret] = [("header", HEADER), ("signing", SIGNING_KEY), ("secret", HOOK_SECRET)]
            .map(|(name, text)| dir.write(name, &format!("{text}\r\n")));
        let config = format!(
            "{config}\n[functions.secret_files]\nevents = {secret:?}\n[functions.destinations.provider]\nurl = \"{}/v1\"\n\
             header_files = {{ X-Key = {header:?} }}\nsigning_key_file = {key:?}\n[functions.destinations.other]\nurl = {:?}",
            provider.url(),
            other.url()
        );
        dir.write("vivarium.toml", &config);
        let (schema, module) = (dir.write("app.graphql", SCHEMA), dir.write("app.js", MODULE));
        let server = serve(&dir, "data", &[&["--schema", &schema, "--functions", &module], options].concat());
        let admin = std::fs::read_to_string(dir.path("key")).unwrap().trim().to_owned();
        Application { server, provider, other, admin, dir }
    }

    pub fn cli(&self, line: &str) -> Invocation {
        cli(&self.dir, line).env("VIVARIUM_URL", &self.server.url).key(&self.admin)
    }

    /// Runs an operation without a credential.
    pub fn ask(&self, operation: &str) -> Reply {
        self.server.post("/graphql", None, &query(operation))
    }

    pub fn mutate(&self, field: &str) {
        data(&self.ask(&format!("mutation {{ {field} }}")));
    }

    /// What the functions have recorded, sorted.
    pub fn entries(&self) -> Vec<String> {
        let operation = query("{ entries(first: 100) { nodes { text } } }");
        let found = data(&self.server.post("/graphql", Some(&self.admin), &operation));
        let mut texts = Vec::from_iter(column(&found["entries"]["nodes"], "text").into_iter().map(str::to_owned));
        texts.sort();
        texts
    }

    pub fn await_entries(&self, texts: &[&str]) {
        until(&format!("the entries are {texts:?}"), || (self.entries() == texts).then_some(()));
    }

    pub fn administer(&self, operation: &str) -> Value {
        data(&self.server.post("/admin/graphql", Some(&self.admin), &query(operation)))
    }

    pub fn await_queue(&self, waiting: u64, failed: u64) {
        until(&format!("{waiting} jobs wait, and {failed} are given up"), || {
            let status = self.administer("{ jobStatus { waiting failed } }")["jobStatus"].take();
            (status["waiting"] == waiting && status["failed"] == failed).then_some(())
        });
    }
}

/// Serves a folder with the application's configuration.
pub fn serve(dir: &TestDir, folder: &str, options: &[&str]) -> Server {
    let (data, config, key) = (dir.text(folder), dir.text("vivarium.toml"), dir.text("key"));
    Server::start(&[&["--data", &data, "--config", &config, "--admin-key-file", &key], options].concat())
}

/// HMAC-SHA256 in hexadecimal.
pub fn sign(key: &str, text: &str) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes());
    tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}
