//! Runs a PostgreSQL client program and reads its output. The program is killed when its handle is dropped.

use super::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How the source lists the sessions of an import.
pub const APPLICATION_NAME: &str = "vivarium import";
/// The connect timeout, in seconds.
const CONNECT_SECONDS: &str = "10";
/// The maximum amount of standard error that a failure quotes.
const MESSAGE_BYTES_MAX: u64 = 4 << 10;

/// A running program.
pub struct Program {
    name: String,
    child: Child,
    /// Its standard error, in a file because an unread pipe could fill up.
    messages: File,
}

impl Program {
    /// The command of a program that connects to a database, and never asks for a password.
    pub fn connecting(name: &str, url: &DatabaseUrl) -> Command {
        let mut command = Command::new(name);
        command.arg("--no-password").arg(format!("--dbname={}", url.public)).stdin(Stdio::null());
        command.envs(url.password.as_ref().map(|password| ("PGPASSWORD", password)));
        // Poolers take these three, unlike `PGOPTIONS`.
        command.env("PGTZ", "UTC").env("PGCLIENTENCODING", "UTF8").env("PGAPPNAME", APPLICATION_NAME);
        command.env("PGCONNECT_TIMEOUT", std::env::var_os("PGCONNECT_TIMEOUT").unwrap_or(CONNECT_SECONDS.into()));
        command
    }

    /// Starts it, and returns its standard output too.
    ///
    /// # Errors
    /// When it is not installed.
    pub fn start(command: &mut Command) -> Result<(Program, ChildStdout), CliError> {
        let name = command.get_program().display().to_string();
        let failed = |error: io::Error| {
            let advice =
                if error.kind() == ErrorKind::NotFound { " Install PostgreSQL's client programs." } else { "" };
            CliError::new(Exit::File, format!("Cannot run {name}: {error}.{advice}"))
        };
        let messages = tempfile::tempfile().map_err(super::spool::failed)?;
        let mut child =
            command.stdout(Stdio::piped()).stderr(messages.try_clone().map_err(failed)?).spawn().map_err(failed)?;
        let output = child.stdout.take().expect("its output is a pipe");
        Ok((Program { name, child, messages }, output))
    }

    /// Its standard input, if that is a pipe.
    pub fn input(&mut self) -> Option<ChildStdin> {
        self.child.stdin.take()
    }

    /// Waits for it to exit, after its output has ended.
    ///
    /// # Errors
    /// Its error output, if it failed. [`Exit::Unreachable`] if a connection failed.
    pub fn wait(&mut self) -> Result<(), CliError> {
        let status =
            self.child.wait().map_err(|error| CliError::new(Exit::File, format!("{}: {error}.", self.name)))?;
        if status.success() {
            return Ok(());
        }
        let length = self.messages.metadata().map_or(0, |metadata| metadata.len());
        let mut last = vec![0; length.min(MESSAGE_BYTES_MAX) as usize];
        let said = self.messages.read_exact_at(&mut last, length.saturating_sub(MESSAGE_BYTES_MAX));
        let said = said.map_or_else(|error| error.to_string(), |()| String::from_utf8_lossy(&last).trim().to_owned());
        // psql has an exit status for a lost connection; pg_dump has only its message.
        let is_lost = (self.name == "psql" && status.code() != Some(3)) || said.contains("connection to server");
        Err(CliError::new(
            if is_lost { Exit::Unreachable } else { Exit::Refused },
            format!("{} failed ({status}):\n{said}", self.name),
        ))
    }

    /// Passes its output to `read`. If the output ends early because the program failed, returns the program's failure.
    ///
    /// # Errors
    /// Those of [`Program::wait`] and of `read`.
    pub fn read<T>(
        mut self,
        output: ChildStdout,
        read: impl FnOnce(Box<dyn Read + Send>) -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let has_ended = Arc::new(AtomicBool::new(false));
        let result = read(Box::new(output.chain(EndMark(Arc::clone(&has_ended)))));
        if has_ended.load(Ordering::Relaxed) { self.wait().and(result) } else { result }
    }
}

/// An empty reader that records whether it was reached.
struct EndMark(Arc<AtomicBool>);

impl Read for EndMark {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0.store(true, Ordering::Relaxed);
        Ok(0)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
