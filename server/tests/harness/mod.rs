//! Starts the real binary, talks to it over real sockets, and stops or kills it.
//!
//! Tests wait for conditions: a line on standard output, a process exit, the end of a response.

#![allow(dead_code, clippy::unwrap_used, reason = "every test file uses a part of it, and a test may panic")]

pub mod certificates;
pub mod cluster;
pub mod disk;
pub mod network;
pub mod process;
pub mod provider;
pub mod share;
pub mod slow;

use network::Endpoint;
use serde_json::{Value, json};
use share::Share;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::str::FromStr;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use tempfile::TempDir;

/// Nothing here takes this long unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The path of the binary under test.
pub const BINARY: &str = env!("CARGO_BIN_EXE_vivarium");

/// Tells the server's allocator whether to ask for huge pages.
const HUGE_PAGES_VARIABLE: &str = "MIMALLOC_ALLOW_THP";

/// The schema that most tests use.
pub const NOTES: &str = r#"
type Note @collection {
  id: ID!
  number: Int! @unique
  text: String!
  pair: Int @index
  writer: Writer @relation(inverse: "notes")
  tags: [Tag!]! @relation(inverse: "notes")
  price: Decimal
  parent: Note @relation
}
type Writer @collection { id: ID! name: String! @unique notes: [Note!]! @relation(inverse: "writer") }
type Tag @collection { id: ID! slug: String! @unique notes: [Note!]! @relation(inverse: "tags") }
"#;

/// The binary under test.
pub fn vivarium() -> Command {
    without_settings(Command::new(BINARY))
}

/// Wraps a program and its arguments in a shell that limits its open files.
pub fn with_file_limit(command: &Command, files: impl std::fmt::Display) -> Command {
    with_ulimit(command, &format!("-n {files}"))
}

/// Wraps a program and its arguments in a shell that limits its data segment.
pub fn with_data_limit(command: &Command, bytes: u64) -> Command {
    with_ulimit(command, &format!("-d {}", bytes >> 10))
}

fn with_ulimit(command: &Command, limit: &str) -> Command {
    let mut shell = without_settings(Command::new("sh"));
    shell.args(["-c", &format!("ulimit {limit}; exec \"$0\" \"$@\"")]);
    shell.arg(command.get_program()).args(command.get_args());
    shell
}

/// A command that ignores the developer's own settings.
pub fn without_settings(mut command: Command) -> Command {
    let is_setting = |name: &[u8]| name.starts_with(b"VIVARIUM_") || name.starts_with(b"AWS_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| is_setting(name.as_encoded_bytes())) {
        command.env_remove(name);
    }
    // The tests start thousands of short-lived processes, and the kernel would zero huge pages for each.
    command.env(HUGE_PAGES_VARIABLE, "0");
    command
}

/// A new folder fills a whole segment with zeros, and each start or check reads it. A test's own settings stay as they are.
fn use_small_log(command: &mut Command) -> &mut Command {
    let creates_folder = command.get_args().next().is_some_and(|first| first == "serve" || first == "restore");
    let config = command.get_args().skip_while(|argument| *argument != "--config").nth(1);
    let has_settings = config
        .is_some_and(|file| std::fs::read_to_string(file).map_or(true, |text| text.contains("storage")))
        || command.get_envs().any(|(name, value)| name != HUGE_PAGES_VARIABLE && value.is_some());
    if command.get_program() == BINARY && creates_folder && !has_settings {
        command.env("VIVARIUM_STORAGE_SEGMENT_BYTES", (4 << 20).to_string());
    }
    command
}

/// Runs a command of the binary to its end.
pub fn run(arguments: &[&str]) -> Output {
    use_small_log(vivarium().args(arguments)).stdin(Stdio::null()).output().unwrap()
}

/// Runs a command that must succeed, and returns its standard output.
pub fn succeed(arguments: &[&str]) -> String {
    let output = run(arguments);
    let words = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{arguments:?}: {words}");
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a command that must end with this code, and returns its standard error.
pub fn fail(code: i32, arguments: &[&str]) -> String {
    let output = run(arguments);
    let words = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {words}");
    assert!(!words.contains("panicked"), "{words}");
    words
}

/// A test's temporary folder.
pub struct TestDir {
    dir: TempDir,
}

impl TestDir {
    /// Every test that starts a server needs a folder, so this is where a test waits for its share of the machine.
    pub fn new() -> TestDir {
        Share::Small.take();
        // The server prints resolved paths, and on macOS the temporary folder lies behind a symbolic link.
        let parent = std::env::temp_dir().canonicalize().unwrap();
        TestDir { dir: tempfile::tempdir_in(parent).unwrap() }
    }
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
    pub fn text(&self, name: &str) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }
    pub fn write(&self, name: &str, text: &str) -> String {
        std::fs::write(self.path(name), text).unwrap();
        self.text(name)
    }
    /// A server with the notes schema, on this test's data folder.
    pub fn serve(&self) -> Server {
        let schema = self.write("schema.graphql", NOTES);
        Server::start(&["--data", &self.text("data"), "--schema", &schema])
    }
}

/// A running server.
pub struct Server {
    child: Child,
    pub url: String,
    pub endpoint: Endpoint,
    stderr: Mutex<Receiver<String>>,
    /// The file `admin-key` of the folder that `--data` names.
    key_file: Option<PathBuf>,
}

impl Server {
    /// Starts `serve` on a free port and waits until it listens.
    pub fn start(arguments: &[&str]) -> Server {
        Server::try_start("serve", arguments).unwrap_or_else(|(status, words)| panic!("{status}: {words}"))
    }

    /// Starts a server command. Returns its error output if it exits instead.
    pub fn try_start(command: &str, arguments: &[&str]) -> Result<Server, (ExitStatus, String)> {
        let mut program = vivarium();
        program.arg(command).args(arguments);
        Server::launch(program, None)
    }

    /// Starts a server process, optionally in a network namespace.
    pub fn launch(mut program: Command, namespace: Option<&str>) -> Result<Server, (ExitStatus, String)> {
        if !program.get_args().any(|argument| argument == "--listen") {
            program.args(["--listen", "127.0.0.1:0"]);
        }
        use_small_log(&mut program);
        let data = program.get_args().skip_while(|argument| *argument != "--data").nth(1);
        let key_file = data.map(|data| program.get_current_dir().unwrap_or(Path::new("")).join(data).join("admin-key"));
        let mut child = program.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut words = BufReader::new(child.stderr.take().unwrap());
        let (sender, stderr) = channel();
        std::thread::spawn(move || {
            let mut line = String::new();
            while words.read_line(&mut line).is_ok_and(|bytes| bytes > 0) {
                if sender.send(std::mem::take(&mut line)).is_err() {
                    return;
                }
            }
        });
        let mut said = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut said).unwrap();
        let Some(url) = said.trim().rsplit(' ').next().filter(|url| url.contains("://")) else {
            let status = child.wait().unwrap();
            return Err((status, stderr.iter().collect()));
        };
        let endpoint = Endpoint::new(&url.split_once("://").unwrap().1.replace("0.0.0.0", "127.0.0.1"), namespace);
        Ok(Server { child, url: url.to_owned(), endpoint, stderr: Mutex::new(stderr), key_file })
    }

    /// The admin key in its data folder, as commands find it. A server creates one for its first access rule.
    pub fn admin_key(&self) -> Option<String> {
        Some(std::fs::read_to_string(self.key_file.as_ref()?).ok()?.trim().to_owned())
    }

    /// Sends SIGKILL, which simulates a crash. Returns the output so far.
    pub fn kill(mut self) -> String {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
        self.stderr.lock().unwrap().iter().collect()
    }

    /// Whether the process has exited by itself.
    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// The id of its process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The size of its data segment, which `ulimit -d` limits. Only Linux reports it.
    pub fn data_bytes(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id())).unwrap();
        let size = status.lines().find_map(|line| line.strip_prefix("VmData:")).unwrap();
        size.trim_end_matches("kB").trim().parse::<u64>().unwrap() << 10
    }

    /// Sends a signal by its name.
    pub fn signal(&self, name: &str) {
        process::signal(self.child.id(), name);
    }

    /// Sends SIGTERM and waits for the exit.
    pub fn stop(self) -> (ExitStatus, String) {
        self.signal("TERM");
        self.end()
    }

    /// Waits for the process to end.
    pub fn end(mut self) -> (ExitStatus, String) {
        let status = self.child.wait().unwrap();
        (status, self.stderr.lock().unwrap().iter().collect())
    }

    /// Waits for a server that stops by itself; otherwise asks it to stop.
    pub fn stop_or_await_exit(self) -> (ExitStatus, String) {
        // A stopped node is not ready; a server that has exited does not respond.
        let stopped = self.send(&request("GET", "/health/ready", &[], b"")).is_ok_and(|reply| reply.status == 200);
        if stopped {
            self.signal("TERM");
        }
        self.end()
    }

    /// Waits for a line with this text on standard error.
    pub fn await_log(&self, text: &str) -> String {
        loop {
            let line = self
                .stderr
                .lock()
                .unwrap()
                .recv_timeout(TIMEOUT)
                .unwrap_or_else(|_| panic!("the server never said {text:?}"));
            if line.contains(text) {
                return line;
            }
        }
    }

    pub fn connect(&self) -> TcpStream {
        let stream = self.endpoint.connect().unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream
    }

    /// Sends raw request bytes, and reads the whole response.
    pub fn send(&self, request: &[u8]) -> std::io::Result<Reply> {
        let mut stream = self.endpoint.connect()?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        // The server may answer and close before it has read everything.
        let _ = stream.write_all(request);
        Reply::read(stream)
    }

    /// A request with a valid `Host`.
    pub fn request(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Reply {
        self.send(&request(method, path, headers, body)).unwrap()
    }

    /// A POST of JSON, optionally with a bearer token.
    pub fn post(&self, path: &str, token: Option<&str>, body: &Value) -> Reply {
        self.call(path, token, &[], Some(body))
    }

    /// A POST of JSON, with the key of [`Server::admin_key`] if there is one.
    pub fn post_as_admin(&self, path: &str, body: &Value) -> Reply {
        self.post(path, self.admin_key().as_deref(), body)
    }

    /// A GET, optionally with a bearer token.
    pub fn get(&self, path: &str, token: Option<&str>) -> Reply {
        self.call(path, token, &[], None)
    }

    /// [`Server::post`] or, without a body, [`Server::get`], with further headers.
    pub fn call(&self, path: &str, token: Option<&str>, headers: &[(&str, &str)], body: Option<&Value>) -> Reply {
        let bearer = token.map(|token| format!("Bearer {token}"));
        let mut headers = headers.to_vec();
        headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
        let Some(body) = body else { return self.request("GET", path, &headers, b"") };
        headers.push(("content-type", "application/json"));
        self.request("POST", path, &headers, body.to_string().as_bytes())
    }

    /// Runs a query or mutation, with the key of [`Server::admin_key`] if there is one, and returns the whole response.
    pub fn ask(&self, query: &str, variables: Value) -> Value {
        self.try_ask(query, variables).unwrap()
    }

    pub fn try_ask(&self, query: &str, variables: Value) -> std::io::Result<Value> {
        let body = json!({ "query": query, "variables": variables }).to_string();
        let bearer = self.admin_key().map(|key| format!("Bearer {key}"));
        let mut headers = vec![("content-type", "application/json")];
        headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
        let reply = self.send(&request("POST", "/graphql", &headers, body.as_bytes()))?;
        serde_json::from_slice(&reply.body).map_err(std::io::Error::other)
    }

    /// Runs a query or mutation that must succeed, and returns its data.
    pub fn data(&self, query: &str, variables: Value) -> Value {
        let mut answer = self.ask(query, variables);
        assert!(answer.get("errors").is_none(), "{query}: {answer}");
        answer["data"].take()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The bytes of a request.
pub fn request(method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Vec<u8> {
    let mut head = format!("{method} {path} HTTP/1.1\r\nconnection: close\r\n");
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("host")) {
        head.push_str("host: localhost\r\n");
    }
    for (name, value) in headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    if (method == "POST" || !body.is_empty())
        && !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-length"))
    {
        head.push_str(&format!("content-length: {}\r\n", body.len()));
    }
    head.push_str("\r\n");
    [head.as_bytes(), body].concat()
}

/// An HTTP answer.
#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl Reply {
    pub fn read(mut stream: impl Read) -> std::io::Result<Reply> {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes)?;
        let end = bytes.windows(4).position(|window| window == b"\r\n\r\n");
        let end = end.ok_or_else(|| std::io::Error::other("no answer"))?;
        let head = String::from_utf8(bytes[..end].to_vec()).map_err(std::io::Error::other)?;
        let status = head.get(9..12).and_then(|status| status.parse().ok()).unwrap_or(0);
        let whole = bytes.len() - end - 4;
        let reply = Reply { status, head, body: bytes.split_off(end + 4) };
        match reply.header("content-length").and_then(|length| length.parse::<usize>().ok()) {
            Some(length) if length != whole && whole != 0 => Err(std::io::Error::other("the answer is cut short")),
            _ => Ok(reply),
        }
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().skip(1).find_map(|line| {
            let (found, value) = line.split_once(':')?;
            found.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }

    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap()
    }

    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// The value of a series in an answer of `/metrics`. `series` is its name, with its labels.
    pub fn metric<T: FromStr>(&self, series: &str) -> Option<T> {
        self.text().lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
    }

    /// The code of the first error.
    pub fn code(&self) -> String {
        self.json()["errors"][0]["extensions"]["code"].as_str().unwrap_or_default().to_owned()
    }
}

/// Waits without a condition: a client's think time, or how long a fault lasts.
#[expect(clippy::disallowed_methods, reason = "the time is what is wanted")]
pub fn pause(duration: Duration) {
    std::thread::sleep(duration);
}

/// All files below a folder.
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { found.extend(files(&path)) } else { found.push(path) }
    }
    found.sort();
    found
}

/// The bytes of all files below a folder, for a search. If a running server moves a file meanwhile, all are read again.
pub fn stored_bytes(dir: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    cluster::until("the folder is read whole", || match append_stored(dir, &mut bytes) {
        Ok(()) => Some(()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && dir.exists() => None,
        Err(error) => panic!("{}: {error}", dir.display()),
    });
    bytes
}

fn append_stored(path: &Path, bytes: &mut Vec<u8>) -> std::io::Result<()> {
    if path.is_dir() {
        return std::fs::read_dir(path)?.try_for_each(|entry| append_stored(&entry?.path(), bytes));
    }
    // Logs and journals are mostly zeros, which a debug build searches slowly.
    let file = std::fs::read(path)?;
    file.chunks(4_096).filter(|block| **block != [0; 4_096]).for_each(|block| bytes.extend_from_slice(block));
    Ok(())
}
