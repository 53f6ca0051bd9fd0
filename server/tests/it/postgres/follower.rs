//! `vivarium import --follow` as a process, and what it says.

use super::source::{Postgres, interrupt};
use super::target::Target;
use crate::harness::pause;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

pub const TIMEOUT: Duration = Duration::from_secs(180);

/// A running follower, killed on drop.
pub struct Follower {
    child: Child,
    lines: Receiver<String>,
    pub said: String,
}

impl Follower {
    pub fn start(postgres: &Postgres, target: &Target, arguments: &[&str]) -> Follower {
        Follower::spawn(&mut target.command(&[&["--from", &postgres.url, "--follow"], arguments].concat()))
    }

    pub fn spawn(command: &mut Command) -> Follower {
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        let (words, (sender, lines)) = (BufReader::new(child.stderr.take().unwrap()), channel());
        std::thread::spawn(move || words.lines().map_while(Result::ok).try_for_each(|line| sender.send(line + "\n")));
        Follower { child, lines, said: String::new() }
    }

    pub fn following(postgres: &Postgres, target: &Target, arguments: &[&str]) -> Follower {
        Follower::start(postgres, target, arguments).after("Following")
    }

    pub fn after(mut self, words: &str) -> Follower {
        while !self.said.contains(words) {
            self.said += &self.lines.recv_timeout(TIMEOUT).unwrap_or_else(|_| panic!("no {words:?} in: {}", self.said));
        }
        self
    }

    /// Sends Ctrl-C once it follows, unless it ends before.
    pub fn interrupted(mut self) -> Follower {
        while let Ok(line) = self.lines.recv_timeout(TIMEOUT) {
            self.said += &line;
            if line.starts_with("Following") {
                interrupt(&self.child);
                break;
            }
        }
        self
    }

    /// Sends Ctrl-C, after which every earlier commit is imported.
    pub fn stop(self) {
        interrupt(&self.child);
        self.end(0, "pg_drop_replication_slot");
    }

    pub fn end(mut self, code: i32, words: &str) {
        while let Ok(line) = self.lines.recv_timeout(TIMEOUT) {
            self.said += &line;
        }
        assert!(self.said.contains(words), "{}", self.said);
        assert_eq!(self.child.wait().unwrap().code(), Some(code), "{}", self.said);
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub fn await_that(what: &str, holds: impl Fn() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < TIMEOUT, "{what}");
        pause(Duration::from_millis(20));
    }
}

pub fn position(target: &Target) -> String {
    target.server.get("/kv/vivarium.import/position%2Fpostgres", None).text().to_owned()
}
