//! Reads master keys from a file, or from the output of a command.
//!
//! Invariant: no message quotes the file's content, the command or its output.

use crate::text_file;
use std::fmt;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use vivarium_storage::cipher::MasterKeys;

const COMMAND_TIME_MAX: Duration = Duration::from_secs(30);
/// About a thousand keys.
const BYTES_MAX: usize = 64 << 10;

/// Where master keys come from.
#[derive(Clone, Debug)]
pub enum KeySource {
    /// A file.
    File(PathBuf),
    /// The standard output of a shell command.
    Command(String),
}

impl KeySource {
    /// Reads the keys. Blocks for up to 30 s.
    ///
    /// # Errors
    /// A sentence fragment.
    pub fn read(&self) -> Result<MasterKeys, String> {
        let bytes = match self {
            KeySource::File(path) => read_file(path),
            KeySource::Command(command) => run(command, COMMAND_TIME_MAX),
        };
        let keys =
            bytes.map_err(|error| error.to_string()).and_then(|bytes| MasterKeys::parse(&text_file::decode(&bytes)));
        keys.map_err(|reason| format!("{self} is unusable: {reason}"))
    }

    /// Its file, if the mode lets everybody read it. A group may: that is how containers get their secrets.
    pub fn exposed_file(&self) -> Option<&Path> {
        let KeySource::File(path) = self else { return None };
        (path.metadata().ok()?.mode() & 0o004 != 0).then_some(path)
    }
}

impl fmt::Display for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KeySource::File(path) => write!(f, "the key file {}", path.display()),
            KeySource::Command(_) => f.write_str("the output of the key command"),
        }
    }
}

fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    // A pipe could block, and cannot be read twice.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    read_bounded(std::fs::File::open(path)?)
}

/// Runs a command in the process group of a guard, which kills that group when its input closes. That also happens when
/// this process ends, in whatever way.
fn run(command: &str, time_max: Duration) -> io::Result<Vec<u8>> {
    let mut guard = spawn(shell("read line; kill -s KILL 0").stdin(Stdio::piped()).process_group(0))?;
    let output = run_in_group(command, guard.id().cast_signed(), time_max);
    // What a command leaves running when it ends, such as an agent, may stay.
    if !output.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::TimedOut) {
        guard.kill()?;
    }
    drop(guard.stdin.take());
    guard.wait()?;
    output
}

fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    shell
}

fn spawn(shell: &mut Command) -> io::Result<Child> {
    shell.spawn().map_err(|error| io::Error::other(format!("sh cannot be started: {error}")))
}

fn run_in_group(command: &str, group: i32, time_max: Duration) -> io::Result<Vec<u8>> {
    let mut child = spawn(shell(command).stdout(Stdio::piped()).process_group(group))?;
    let (ended, end) = mpsc::channel();
    std::thread::Builder::new().name("key command".to_owned()).spawn(move || {
        let output = read_bounded(child.stdout.take().expect("the output is piped"));
        // The receiver may have given up.
        let _ = ended.send((output, child.wait()));
    })?;
    let Ok((output, status)) = end.recv_timeout(time_max) else {
        let message = format!("the command did not finish within {} s", time_max.as_secs());
        return Err(io::Error::new(io::ErrorKind::TimedOut, message));
    };
    match (output?, status?) {
        (output, status) if status.success() => Ok(output),
        (_, status) => {
            Err(io::Error::other(format!("the command failed ({status}); run it by hand to see its messages")))
        }
    }
}

fn read_bounded(from: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > BYTES_MAX {
        Err(io::Error::other(format!("it has more than {BYTES_MAX} bytes")))
    } else {
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_hangs_fails_or_floods_is_reported_without_its_text() {
        let key = "ab".repeat(32);
        let read = |command: String| KeySource::Command(command).read().map(|keys| keys.fingerprints().len());
        assert_eq!(read(format!("echo {key}")), Ok(1));
        for (command, cause) in [
            (format!("echo {key}; echo {key} >&2; exit 3"), "exit status: 3"),
            (format!("echo {key}0"), "line 1 is not a key"),
            (format!("yes {key}"), "more than 65536 bytes"),
            ("true".to_owned(), "it has no key"),
        ] {
            let problem = read(command).unwrap_err();
            assert!(problem.contains(cause) && !problem.contains("abab"), "{problem}");
        }
        let hung = run("sleep 600 & wait", Duration::from_millis(50)).unwrap_err();
        assert!(hung.to_string().contains("did not finish"), "{hung}");
    }

    #[test]
    fn a_file_gives_the_same_key_however_it_was_saved() {
        let (dir, key) = (tempfile::tempdir().unwrap(), "ab".repeat(32));
        let wide = format!("\u{feff}{key}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let texts = [format!("\u{feff}{key}\r\n"), format!("# ours\r\r  {} # 2026\r", key.to_uppercase())];
        for bytes in texts.map(String::into_bytes).into_iter().chain([wide]) {
            std::fs::write(dir.path().join("key"), bytes).unwrap();
            let keys = KeySource::File(dir.path().join("key")).read().unwrap();
            assert_eq!(keys.fingerprints(), MasterKeys::parse(&key).unwrap().fingerprints());
        }
    }
}
