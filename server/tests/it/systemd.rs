//! A server with the socket and the variables that systemd gives it. `make long PARTS=deploy` runs the real systemd.

use crate::harness::{Server, TestDir, vivarium};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::Duration;

/// Only a test that fails waits this long.
const HANG: Duration = Duration::from_mins(2);

fn serve(test_dir: &TestDir) -> Command {
    let mut program = vivarium();
    program.args(["serve", "--data", &test_dir.text("data")]).env("NOTIFY_SOCKET", test_dir.path("notify"));
    program
}

#[test]
fn a_server_that_has_notified_systemd_is_ready() {
    let test_dir = TestDir::new();
    let systemd = UnixDatagram::bind(test_dir.path("notify")).unwrap();
    systemd.set_read_timeout(Some(HANG)).unwrap();
    let server = Server::launch(serve(&test_dir), None).unwrap();

    let mut message = [0; 64];
    let length = systemd.recv(&mut message).unwrap();
    assert_eq!(&message[..length], b"READY=1");
    assert_eq!(server.get("/health/ready", None).status, 200);
}

#[test]
fn a_failed_start_is_not_ready_and_has_priorities_only_in_the_journal() {
    let test_dir = TestDir::new();
    let systemd = UnixDatagram::bind(test_dir.path("notify")).unwrap();
    systemd.set_nonblocking(true).unwrap();
    let journal = File::create(test_dir.path("journal")).unwrap().metadata().unwrap();
    let no_key = test_dir.write("admin-key", "no key");
    let log_in = |name: &str| {
        let mut program = serve(&test_dir);
        program.args(["--listen", "127.0.0.1:0", "--admin-key-file", &no_key]);
        program.env("JOURNAL_STREAM", format!("{}:{}", journal.dev(), journal.ino()));
        let status = program.stderr(File::create(test_dir.path(name)).unwrap()).status().unwrap();
        assert_eq!(status.code(), Some(2));
        fs::read_to_string(test_dir.path(name)).unwrap()
    };

    let log = log_in("journal");
    assert!(log.lines().any(|line| line.starts_with("<6>") && line.contains("data directory open")), "{log}");
    assert!(log.lines().any(|line| line.starts_with("<3>error: ") && line.contains("holds no API key")), "{log}");
    assert!(log.lines().all(|line| line.starts_with("<4>") == line.contains(" WARN ")), "{log}");
    assert!(!log_in("redirected").lines().any(|line| line.starts_with('<')));
    assert_eq!(systemd.recv(&mut [0; 64]).unwrap_err().kind(), ErrorKind::WouldBlock);
}
