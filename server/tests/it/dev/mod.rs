//! `vivarium dev`, and the commands that take its folder.

mod app_operations;
mod command;
mod files;
mod init;
mod literals;
mod migrations;
mod one_truth;
mod seeds;
mod temporary;
mod why;

use crate::harness::{Server, TestDir, pause, vivarium};
use serde_json::{Value, json};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use vivarium_storage::runtime::mutation_testing::assert_killed;

const SCHEMA: &str = "type Note @collection { id: ID! text: String! @unique price: Decimal }\n";

/// A folder with `vivarium/schema.graphql`.
struct Project {
    dir: TestDir,
}

impl Project {
    fn new(schema: &str) -> Project {
        let project = Project { dir: TestDir::new() };
        project.save("schema.graphql", schema);
        project
    }

    /// Saves a file of `vivarium/` by renaming, as many editors do.
    fn save(&self, name: &str, text: &str) {
        let path = self.dir.path("vivarium").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::rename(self.dir.write("saving", text), path).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.dir.path("vivarium").join(name)).unwrap()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = vivarium();
        command.args(arguments).current_dir(self.dir.path("")).stdin(Stdio::null());
        command
    }

    /// Starts `vivarium dev` on a free port.
    fn start(&self, arguments: &[&str]) -> Server {
        let mut command = self.command(&["dev", "--listen", "127.0.0.1:0"]);
        command.args(arguments);
        Server::launch(command, None).unwrap_or_else(|(status, words)| panic!("{status}: {words}"))
    }

    /// Runs a command that must end with this code, and returns all that it prints.
    fn run(&self, code: i32, arguments: &[&str]) -> String {
        let output = self.command(arguments).env("VIVARIUM_LISTEN", "127.0.0.1:0").output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {printed}");
        printed
    }
}

fn await_condition(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(120), "never true: {what}");
        pause(Duration::from_millis(20));
    }
}

fn texts(server: &Server) -> Vec<Value> {
    let notes = server.data("{ notes(orderBy: { text: ASC }) { nodes { text } } }", json!({}));
    notes["notes"]["nodes"].as_array().unwrap().iter().map(|note| note["text"].clone()).collect()
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_found() {
    let bug = "program-of-a-project-is-admin";
    let test = "dev::files::rules_bind_every_caller_without_the_key";
    assert_killed(bug, test);
}
