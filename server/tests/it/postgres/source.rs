//! A PostgreSQL server in a temporary folder, with a shop. It listens on a socket in that folder, and on loopback on request.

use crate::harness::cluster::free_address;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

pub const PASSWORD: &str = "s3cr/et";
/// PostgreSQL does not run as root.
const NOBODY: u32 = 65_534;

pub struct Postgres {
    folder: TempDir,
    child: Option<Child>,
    pub url: String,
}

impl Postgres {
    /// Starts a server with this `wal_level`, and with defaults under which values are written in unusual ways.
    pub fn start(wal_level: &str) -> Postgres {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("password"), PASSWORD).unwrap();
        if rustix::process::geteuid().is_root() {
            for path in [folder.path().to_owned(), folder.path().join("password")] {
                std::os::unix::fs::chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
        }
        let url = format!("postgres://shop@/postgres?host={}", folder.path().display());
        let mut postgres = Postgres { folder, child: None, url };
        let arguments = "-D data -U shop --pwfile password -A scram-sha-256 -E UTF8 --locale C --no-sync";
        output(postgres.server_program("initdb").args(arguments.split(' ')), "");
        let settings = format!(
            "wal_level = {wal_level}\nlisten_addresses = ''\nunix_socket_directories = '{}'\nfsync = off\n\
             timezone = 'Asia/Kolkata'\nbytea_output = escape\nintervalstyle = sql_standard\nextra_float_digits = 0\n",
            postgres.folder.path().display()
        );
        std::fs::write(postgres.folder.path().join("data/postgresql.conf"), settings).unwrap();
        postgres.restart();
        postgres
    }

    /// A file in the server's folder, whose data are in `data`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file that only the server's user can read.
    pub fn write(&self, name: &str, text: &str) {
        self.write_bytes(name, text.as_bytes());
    }

    pub fn write_bytes(&self, name: &str, bytes: &[u8]) {
        std::fs::write(self.path(name), bytes).unwrap();
        std::fs::set_permissions(self.path(name), std::fs::Permissions::from_mode(0o600)).unwrap();
        if rustix::process::geteuid().is_root() {
            std::os::unix::fs::chown(self.path(name), Some(NOBODY), Some(NOBODY)).unwrap();
        }
    }

    /// Restarts with more settings.
    pub fn configure(&mut self, settings: &str) {
        let earlier = std::fs::read_to_string(self.path("data/postgresql.conf")).unwrap();
        self.write("data/postgresql.conf", &format!("{earlier}{settings}\n"));
        self.restart();
    }

    /// Restarts with more settings and on loopback too. Returns the port.
    pub fn listen(&mut self, settings: &str) -> String {
        let port = free_address().replace("127.0.0.1:", "");
        self.url += &format!("&port={port}");
        self.configure(&format!("listen_addresses = '127.0.0.1'\nport = {port}\n{settings}"));
        port
    }

    /// Stops the server, and copies its data to or from a snapshot.
    pub fn copy_data(&mut self, from: &str, to: &str) {
        self.stop();
        let _ = std::fs::remove_dir_all(self.path(to));
        output(self.server_program("cp").args(["-a", from, to]), "");
    }

    pub fn with_shop() -> Postgres {
        let postgres = Postgres::start("logical");
        postgres.run(include_str!("shop.sql"));
        postgres
    }

    /// Stops the server if it runs, starts it, and waits until it takes connections.
    pub fn restart(&mut self) {
        self.stop();
        let mut child = self.server_program("postgres").args(["-D", "data"]).stderr(Stdio::piped()).spawn().unwrap();
        let mut log = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
        assert!(log.any(|line| line.contains("ready to accept")), "PostgreSQL has ended");
        std::thread::spawn(move || log.count());
        self.child = Some(child);
    }

    /// Runs statements, and returns their rows.
    pub fn run(&self, statements: &str) -> String {
        psql(&self.url, statements)
    }

    /// Writes a dump with these arguments of pg_dump.
    pub fn dump(&self, file: &str, arguments: &[&str]) {
        output(
            Command::new("pg_dump").args([&self.url, "--file", file]).args(arguments).env("PGPASSWORD", PASSWORD),
            "",
        );
    }

    pub fn server_program(&self, name: &str) -> Command {
        // Debian keeps these out of the path.
        let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
        let found = versions.map(|version| version.path().join("bin").join(name)).filter(|path| path.exists()).max();
        let mut command = Command::new(found.unwrap_or_else(|| PathBuf::from(name)));
        command.current_dir(self.folder.path());
        if rustix::process::geteuid().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    fn stop(&mut self) {
        if let Some(mut child) = self.child.take() {
            interrupt(&child);
            child.wait().unwrap();
        }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Sends what Ctrl-C sends.
pub fn interrupt(child: &Child) {
    rustix::process::kill_process(rustix::process::Pid::from_child(child), rustix::process::Signal::INT).unwrap();
}

/// Runs statements through psql, with PostgreSQL's default output formats.
pub fn psql(url: &str, statements: &str) -> String {
    let mut command = Command::new("psql");
    command.args([url, "-XqAt", "--set=ON_ERROR_STOP=1", "--pset=null=(null)"]).env("PGPASSWORD", PASSWORD);
    output(
        command
            .env("PGOPTIONS", "-c timezone=UTC -c bytea_output=hex -c intervalstyle=postgres -c extra_float_digits=1"),
        statements,
    )
}

fn output(command: &mut Command, input: &str) -> String {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{input}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
