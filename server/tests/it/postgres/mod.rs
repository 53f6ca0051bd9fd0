//! Imports from PostgreSQL. The ignored tests start one of their own: `make test-postgres`, and `make long` for
//! those named `long_...`.

mod changes;
mod dumps;
mod follow;
mod follower;
mod kerberos;
mod keys;
mod losses;
mod managed;
mod prisma;
mod restart;
mod sign_in;
mod source;
mod target;

/// Runs an ignored test below this module with a planted bug, for which it must fail.
#[cfg(debug_assertions)]
fn assert_killed(bug: &str, test: &str) {
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    let output = command.args(["--ignored", "--exact", &format!("postgres::{test}")]).env("PLANTED_BUG", bug).output();
    let report = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(report.contains("0 passed; 1 failed"), "{test} does not detect {bug}:\n{report}");
}
