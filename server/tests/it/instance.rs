//! A server in a folder of its own, and the command line pointed at it.

use crate::harness::{Reply, Server, TestDir, vivarium};
use serde_json::{Value, json};
use std::process::Command;

pub const TODOS: &str = include_str!("../../../examples/todos/schema.graphql");
pub const NOTES: &str = r#"type Note @collection @access(to: [READ], role: "reader") { id: ID! text: String! @index }"#;
/// A command that prints the text of every note.
pub const READ_NOTES: &str = "query {notes{nodes{text}}}";

pub struct Instance {
    pub server: Server,
    pub dir: TestDir,
}

/// One command. Its arguments are separated by spaces; relative paths are in the test's folder.
pub struct Invocation(Command);

impl Instance {
    /// A server without keys.
    pub fn open() -> Instance {
        Instance::serve(TestDir::new(), "data")
    }

    /// A server with its first key, which commands find in its data folder.
    pub fn closed() -> Instance {
        let instance = Instance::open();
        instance.cli("key create admin --role admin").succeed();
        instance
    }

    pub fn serve(dir: TestDir, folder: &str) -> Instance {
        Instance { server: Server::start(&["--data", &dir.text(folder)]), dir }
    }

    pub fn stop(self) -> TestDir {
        let (status, log) = self.server.stop();
        assert!(status.success() && !log.contains("vivk_"), "{log}");
        self.dir
    }

    pub fn cli(&self, line: &str) -> Invocation {
        cli(&self.dir, line).env("VIVARIUM_URL", &self.server.url)
    }

    /// Applies a schema, and creates the database first unless it is `main`.
    pub fn declare(&self, database: &str, sdl: &str) {
        if database != "main" {
            self.cli(&format!("database create {database}")).succeed();
        }
        self.dir.write("schema.graphql", sdl);
        self.cli(&format!("schema apply schema.graphql --database {database}")).succeed();
    }

    /// Sets up a database with one note, whose text is `in-DATABASE`.
    pub fn add_notes(&self, database: &str) {
        self.declare(database, NOTES);
        self.dir.write("Note.jsonl", &json!({ "text": format!("in-{database}") }).to_string());
        self.cli(&format!("import Note.jsonl --database {database}")).succeed();
    }

    /// Posts a user's credentials to `/auth/ACTION`.
    pub fn authenticate(&self, action: &str, email: &str) -> Reply {
        self.server.post(&format!("/auth/{action}"), None, &json!({ "email": email, "password": "a long password" }))
    }

    pub fn session(&self, action: &str, email: &str) -> String {
        let reply = self.authenticate(action, email);
        reply.json()["token"].as_str().unwrap_or_else(|| panic!("{}", reply.text())).to_owned()
    }

    pub fn accepts(&self, token: &str) -> bool {
        let reply = self.server.get("/auth/session", Some(token));
        assert!(matches!(reply.status, 200 | 401), "{}", reply.text());
        reply.status == 200
    }
}

pub fn cli(dir: &TestDir, line: &str) -> Invocation {
    let mut command = vivarium();
    command.args(line.split(' ')).current_dir(dir.path(""));
    Invocation(command)
}

/// One member of each object in a list.
pub fn column<'a>(rows: &'a Value, name: &str) -> Vec<&'a str> {
    rows.as_array().unwrap().iter().map(|row| row[name].as_str().unwrap_or("-")).collect()
}

impl Invocation {
    pub fn env(mut self, name: &str, value: &str) -> Invocation {
        self.0.env(name, value);
        self
    }

    pub fn key(self, token: &str) -> Invocation {
        self.env("VIVARIUM_KEY", token)
    }

    pub fn input(mut self, file: &std::path::Path) -> Invocation {
        self.0.stdin(std::fs::File::open(file).unwrap());
        self
    }

    /// Expects an exit code. Returns standard output and standard error.
    #[track_caller]
    pub fn exit(mut self, code: i32) -> (String, String) {
        let output = self.0.output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).trim().to_owned());
        assert_eq!(output.status.code(), Some(code), "{:?}: {err}", self.0.get_args());
        (out, err)
    }

    #[track_caller]
    pub fn succeed(self) -> String {
        self.exit(0).0
    }

    #[track_caller]
    pub fn json(mut self) -> Value {
        self.0.arg("--json");
        serde_json::from_str(&self.succeed()).unwrap()
    }

    /// Expects an exit code, and a message that contains `text` and no secret.
    #[track_caller]
    pub fn fail(self, code: i32, text: &str) {
        let (_, message) = self.exit(code);
        assert!(message.contains(text), "{message}");
        assert!(!message.contains("vivk_") && !message.contains("AGE-SECRET-KEY"), "{message}");
    }
}

/// Rewrites a file as Windows PowerShell saves text.
pub fn convert_to_utf16(dir: &TestDir, name: &str) {
    let text = format!("\u{feff}{}", std::fs::read_to_string(dir.path(name)).unwrap().replace('\n', "\r\n"));
    std::fs::write(dir.path(name), Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes))).unwrap();
}
