//! An S3-compatible store on loopback, with one bucket, pages of two names, and faults. MinIO judges the signatures.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

pub const ACCESS_KEY: &str = "tester";
const PAGE_NAMES: usize = 2;

/// The store. It serves until the test's process ends.
pub struct StubStore {
    pub url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub struct State {
    /// By their keys, without the bucket `backups`.
    pub objects: BTreeMap<String, Vec<u8>>,
    /// The parts of unfinished uploads, by their keys and numbers.
    pub uploads: BTreeMap<String, BTreeMap<usize, Vec<u8>>>,
    /// Applies to the requests whose first line has this text.
    pub fault: Option<(&'static str, Fault)>,
    /// The requests that have met a fault.
    pub faults_met: usize,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Fault {
    /// An error, whose message quotes the request's session token.
    Refuse(u16, &'static str),
    /// No answer, until the client gives up.
    Hang,
    /// The connection is closed before the request takes effect.
    Cut,
    /// It is closed after half of the answer's body, unless a range was asked for.
    CutAnswer,
    IgnoreCondition,
    /// As in SeaweedFS, a folder is read as an empty object with an empty tag.
    ServeFolder,
}

struct Request {
    line: String,
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

impl StubStore {
    pub fn start() -> StubStore {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let store = StubStore { url: format!("http://{}", listener.local_addr().unwrap()), state: Arc::default() };
        let state = store.state.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let state = state.clone();
                std::thread::spawn(move || serve(&stream, &state));
            }
        });
        store
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn fail(&self, requests: &'static str, fault: Fault) {
        let mut state = self.state();
        (state.fault, state.faults_met) = (Some((requests, fault)), 0);
    }

    pub fn heal(&self) {
        self.state().fault = None;
    }

    pub fn keys(&self) -> Vec<String> {
        self.state().objects.keys().cloned().collect()
    }
}

/// Ends with the connection.
fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut input = BufReader::new(stream);
    while let Some(mut request) = Request::read_head(&mut input)? {
        if request.headers.contains_key("expect") {
            stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
        }
        request.body = vec![0; request.headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
        input.read_exact(&mut request.body)?;
        let mut state = state.lock().unwrap();
        let fault = state.fault.filter(|(requests, _)| request.line.contains(requests)).map(|(_, fault)| fault);
        state.faults_met += usize::from(fault.is_some());
        if fault == Some(Fault::IgnoreCondition) {
            request.headers.remove("if-none-match");
        }
        let is_folder = fault == Some(Fault::ServeFolder) && state.has_folder(&request);
        let answer = match fault {
            _ if is_folder => Some((200, Vec::new())),
            Some(Fault::Hang | Fault::Cut) => None,
            Some(Fault::Refuse(status, code)) => {
                Some(error(status, code, request.headers.get("x-amz-security-token").map_or("", String::as_str)))
            }
            _ => Some(state.answer(&request)),
        };
        drop(state);
        if fault == Some(Fault::Hang) {
            io::copy(&mut input, &mut io::sink())?;
        }
        let Some((status, body)) = answer else { break };
        let tag = if is_folder { "" } else { "tag" };
        let head = format!("HTTP/1.1 {status} Stub\r\netag: \"{tag}\"\r\ncontent-length: {}\r\n\r\n", body.len());
        let is_cut = fault == Some(Fault::CutAnswer) && status != 206;
        stream.write_all(&[head.as_bytes(), &body[..if is_cut { body.len() / 2 } else { body.len() }]].concat())?;
        if is_cut {
            break;
        }
    }
    Ok(())
}

impl Request {
    fn read_head(input: &mut impl BufRead) -> io::Result<Option<Request>> {
        let lines = input.lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let lines = lines.collect::<io::Result<Vec<_>>>()?;
        let Some((line, headers)) = lines.split_first() else { return Ok(None) };
        let headers = headers.iter().filter_map(|header| header.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
        Ok(Some(Request { line: line.replace("%2F", "/"), headers, body: Vec::new() }))
    }
}

impl State {
    fn answer(&mut self, request: &Request) -> (u16, Vec<u8>) {
        let words = Vec::from_iter(request.line.split(' '));
        let (path, query) = words[1].split_once('?').unwrap_or((words[1], ""));
        let query = BTreeMap::from_iter(query.split('&').filter_map(|parameter| parameter.split_once('=')));
        let (bucket, key) = path[1..].split_once('/').unwrap_or((&path[1..], ""));
        if !request.headers["authorization"].contains(&format!("Credential={ACCESS_KEY}/")) {
            return error(403, "InvalidAccessKeyId", "No such key.");
        }
        if bucket != "backups" {
            return error(404, "NoSuchBucket", "No such bucket.");
        }
        if request.headers.contains_key("if-none-match") && self.objects.contains_key(key) {
            return error(412, "PreconditionFailed", "It exists.");
        }
        let mut text = String::new();
        match (words[0], query.contains_key("uploadId")) {
            ("GET", _) if key.is_empty() => text = self.list(&query),
            ("GET", _) => {
                let Some(bytes) = self.objects.get(key) else { return error(404, "NoSuchKey", "No such object.") };
                let range = request.headers.get("range");
                let from =
                    range.map(|range| range.trim_matches(|it: char| !it.is_ascii_digit()).parse::<usize>().unwrap());
                return (if from.is_some() { 206 } else { 200 }, bytes[from.unwrap_or(0)..].to_vec());
            }
            ("PUT", false) => drop(self.objects.insert(key.to_owned(), request.body.clone())),
            ("DELETE", false) => drop(self.objects.remove(key)),
            ("POST", false) => {
                self.uploads.insert(key.to_owned(), BTreeMap::new());
                text += "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
            }
            ("PUT", true) => {
                self.uploads.get_mut(key).unwrap().insert(query["partNumber"].parse().unwrap(), request.body.clone());
            }
            ("POST", true) => {
                let parts = Vec::from_iter(self.uploads.remove(key).unwrap().into_values());
                self.objects.insert(key.to_owned(), parts.concat());
                text += "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>";
            }
            _ => drop(self.uploads.remove(key)),
        }
        (200, text.into_bytes())
    }

    fn has_folder(&self, request: &Request) -> bool {
        let name = request.line.split(' ').nth(1).and_then(|path| path.strip_prefix("/backups/"));
        name.is_some_and(|name| self.objects.keys().any(|key| key.starts_with(&format!("{name}/"))))
    }

    fn list(&self, query: &BTreeMap<&str, &str>) -> String {
        let prefix = query["prefix"];
        let after = query.get("continuation-token").or(query.get("start-after")).copied().unwrap_or_default();
        let names = self.objects.keys().filter_map(|key| key.strip_prefix(prefix)?.split_inclusive('/').next());
        let keys = BTreeSet::from_iter(names.map(|name| format!("{prefix}{name}")).filter(|key| key.as_str() > after));
        let page = Vec::from_iter(keys.iter().take(PAGE_NAMES.min(query["max-keys"].parse().unwrap())));
        let entries = String::from_iter(page.iter().map(|key| match key.ends_with('/') {
            true => format!("<CommonPrefixes><Prefix>{key}</Prefix></CommonPrefixes>"),
            false => format!("<Contents><Key>{key}</Key></Contents>"),
        }));
        let next = page.last().filter(|_| page.len() < keys.len());
        let token = next.map(|key| format!("<NextContinuationToken>{key}</NextContinuationToken>")).unwrap_or_default();
        let is_truncated = next.is_some();
        format!(
            "<ListBucketResult><Prefix>{prefix}</Prefix><IsTruncated>{is_truncated}</IsTruncated>{token}{entries}</ListBucketResult>"
        )
    }
}

fn error(status: u16, code: &str, message: &str) -> (u16, Vec<u8>) {
    (status, format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>").into_bytes())
}
