//! A running `vivarium-sim` with its three streams.
//!
//! Invariant: it has a lower priority than the server, what is read from it is bounded, and dropping it ends it.

use rustix::process::{Pid, Signal, kill_process, setpriority_process};
use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::task::JoinHandle;

/// The nice value, which its workers inherit.
const PRIORITY: i32 = 10;
/// The longest line is a failure: a plan with 1 MiB of files and a page of 2 MB, both escaped.
const LINE_BYTES_MAX: u64 = 16 << 20;
/// All standard output of one process.
const OUTPUT_BYTES_MAX: u64 = 64 << 20;
/// How much of its standard error is kept.
const ERRORS_BYTES_MAX: u64 = 16 << 10;
/// How long it may take to exit by itself, and again after SIGTERM.
const EXIT_WAIT_MAX: Duration = Duration::from_secs(5);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A child process.
pub struct Process {
    child: Child,
    output: BufReader<pipe::Receiver>,
    output_bytes: u64,
    errors: JoinHandle<Vec<u8>>,
}

/// How a process ended by itself.
pub struct Exit {
    pub status: ExitStatus,
    /// The beginning of its standard error.
    pub errors: String,
}

impl Process {
    /// Starts the program, and writes `input` to its standard input.
    pub fn start(path: &Path, arguments: &[String], input: Vec<u8>) -> io::Result<Process> {
        let ((writer, stdin), (stdout, output), (stderr, mut errors)) = (pipe::pipe()?, pipe::pipe()?, pipe::pipe()?);
        let child = Command::new(path)
            .args(arguments)
            .stdin(Stdio::from(stdin.into_blocking_fd()?))
            .stdout(Stdio::from(stdout.into_blocking_fd()?))
            .stderr(Stdio::from(stderr.into_blocking_fd()?))
            .spawn()?;
        // It starts no worker before it has its input.
        if let Err(error) = setpriority_process(Some(Pid::from_child(&child)), PRIORITY) {
            tracing::debug!(%error, "cannot lower the simulator's priority");
        }
        // Both tasks end with the process. A broken pipe needs no report: the exit status says more.
        tokio::spawn(async move {
            let mut writer = writer;
            let _ = writer.write_all(&input).await;
        });
        let errors = tokio::spawn(async move {
            let mut kept = Vec::new();
            let _ = (&mut errors).take(ERRORS_BYTES_MAX).read_to_end(&mut kept).await;
            let _ = tokio::io::copy(&mut errors, &mut tokio::io::sink()).await;
            kept
        });
        Ok(Process { child, output: BufReader::new(output), output_bytes: 0, errors })
    }

    /// The next line of standard output, with a line break; `None` at the end.
    pub async fn line(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        let bytes = (&mut self.output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await? as u64;
        self.output_bytes += bytes;
        if bytes == LINE_BYTES_MAX || self.output_bytes > OUTPUT_BYTES_MAX {
            return Err(io::Error::other("its output is too large"));
        }
        if line.last() != Some(&b'\n') {
            line.push(b'\n');
        }
        Ok((bytes > 0).then_some(line))
    }

    /// Waits for the exit of a process whose output has ended. Call it at most once.
    pub async fn exit(&mut self) -> io::Result<Exit> {
        let status = self.wait().await?;
        let errors = tokio::time::timeout(EXIT_WAIT_MAX, &mut self.errors).await??;
        Ok(Exit { status, errors: String::from_utf8_lossy(&errors).trim().to_owned() })
    }

    /// Ends the process if it still runs, and waits until it is gone.
    pub async fn end(mut self) {
        self.terminate();
        if self.wait().await.is_err() {
            tracing::warn!("the simulator ignored SIGTERM and is killed");
            let _ = self.child.kill();
            let _ = self.wait().await;
        }
    }

    /// Not SIGKILL: the simulator has to end its workers and remove their folders.
    fn terminate(&mut self) {
        // The id of a process that has been waited for may belong to another one.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = kill_process(Pid::from_child(&self.child), Signal::TERM);
        }
    }

    async fn wait(&mut self) -> io::Result<ExitStatus> {
        let exited = async {
            loop {
                if let Some(status) = self.child.try_wait().transpose() {
                    return status;
                }
                tokio::time::sleep(EXIT_POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(EXIT_WAIT_MAX, exited).await?
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.terminate();
    }
}
