//! An S3-compatible store on loopback, with one bucket, pages of two names, and faults. MinIO judges the signatures.
//! Like a bucket of Amazon S3 with Object Lock, it takes no bytes without a checksum.

use crate::harness::provider::{Head, serve};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Write};
use std::net::TcpStream;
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
    /// Chooses a fault for the other requests.
    pub rule: Option<Rule>,
    /// The key that is accepted in place of [`ACCESS_KEY`].
    pub access_key: Option<&'static str>,
    /// The key and the number of bytes of each answer with an object's bytes.
    pub downloads: Vec<(String, usize)>,
}

type Rule = Box<dyn FnMut(&Request) -> Option<Fault> + Send>;

#[derive(Clone, Copy, PartialEq)]
pub enum Fault {
    /// An error, whose message quotes the request's session token.
    Refuse(u16, &'static str),
    /// No answer, until the client gives up.
    Hang,
    /// The connection is closed before the request takes effect.
    Cut,
    /// It is closed after half of the answer's body, unless the request continues a download.
    CutAnswer,
    /// It is closed after the request has taken effect.
    LoseAnswer,
    /// A redirect that names the bucket's region, as Amazon S3 sends it.
    OtherRegion(&'static str),
    IgnoreCondition,
    IgnoreRange,
    /// As in rclone, a range comes with the status 200 and the header `Content-Range`.
    RangeAsOk,
    /// As in SeaweedFS, a folder is read as an empty object with an empty tag.
    ServeFolder,
}

pub struct Request {
    /// The method and the target. A space follows each, so that a fault can name a whole target.
    pub line: String,
    pub headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

impl StubStore {
    pub fn start() -> StubStore {
        let state = Arc::<Mutex<State>>::default();
        let served = state.clone();
        StubStore { url: serve(move |stream| respond(&stream, &served)), state }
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
fn respond(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut input = BufReader::new(stream);
    while let Ok(head) = Head::read(&mut input) {
        if head.headers.contains_key("expect") {
            stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
        }
        let body = head.read_body(&mut input)?;
        let mut request = Request { line: head.line.replace("%2F", "/") + " ", headers: head.headers, body };
        let mut state = state.lock().unwrap();
        let fault = state.fault.filter(|(requests, _)| request.line.contains(requests)).map(|(_, fault)| fault);
        state.faults_met += usize::from(fault.is_some());
        let fault = fault.or_else(|| state.rule.as_mut()?(&request));
        if fault == Some(Fault::IgnoreCondition) {
            request.headers.remove("if-none-match");
        }
        if fault == Some(Fault::IgnoreRange) {
            request.headers.remove("range");
        }
        let is_folder = fault == Some(Fault::ServeFolder) && state.has_folder(&request);
        let answer = match fault {
            _ if is_folder => Some((200, Vec::new())),
            Some(Fault::Hang | Fault::Cut) => None,
            Some(Fault::LoseAnswer) => Some(state.answer(&request)).filter(|(status, _)| *status != 200),
            Some(Fault::OtherRegion(_)) => Some(error(301, "PermanentRedirect", "")),
            Some(Fault::Refuse(status, code)) => {
                Some(error(status, code, request.headers.get("x-amz-security-token").map_or("", String::as_str)))
            }
            _ => Some(state.answer(&request)),
        };
        drop(state);
        if fault == Some(Fault::Hang) {
            io::copy(&mut input, &mut io::sink())?;
        }
        let Some((mut status, body)) = answer else { break };
        let is_range = status == 206;
        if is_range && fault == Some(Fault::RangeAsOk) {
            status = 200;
        }
        let tag = if is_folder { "" } else { "tag" };
        let mut head = format!("HTTP/1.1 {status} Stub\r\netag: \"{tag}\"\r\ncontent-length: {}\r\n", body.len());
        if let Some(Fault::OtherRegion(region)) = fault {
            head += &format!("x-amz-bucket-region: {region}\r\n");
        }
        if is_range {
            let first = request.headers["range"]["bytes=".len()..].split('-').next().unwrap().parse::<usize>().unwrap();
            head += &format!("content-range: bytes {first}-{}/*\r\n", first + body.len() - 1);
        }
        head += "\r\n";
        let is_cut = fault == Some(Fault::CutAnswer) && !request.headers.contains_key("if-match");
        stream.write_all(&[head.as_bytes(), &body[..if is_cut { body.len() / 2 } else { body.len() }]].concat())?;
        if is_cut {
            break;
        }
    }
    Ok(())
}

impl State {
    fn answer(&mut self, request: &Request) -> (u16, Vec<u8>) {
        let words = Vec::from_iter(request.line.split(' '));
        let (path, query) = words[1].split_once('?').unwrap_or((words[1], ""));
        let query = BTreeMap::from_iter(query.split('&').filter_map(|parameter| parameter.split_once('=')));
        let (bucket, key) = path[1..].split_once('/').unwrap_or((&path[1..], ""));
        if !request.headers["authorization"].contains(&format!("Credential={}/", self.access_key.unwrap_or(ACCESS_KEY)))
        {
            return error(403, "InvalidAccessKeyId", "No such key.");
        }
        if bucket != "backups" {
            return error(404, "NoSuchBucket", "No such bucket.");
        }
        if request.headers.contains_key("if-none-match") && self.objects.contains_key(key) {
            return error(412, "PreconditionFailed", "It exists.");
        }
        if words[0] == "PUT" && !request.headers.contains_key("content-md5") {
            return error(400, "InvalidRequest", "No checksum.");
        }
        if query.contains_key("uploadId") && !self.uploads.contains_key(key) {
            return error(404, "NoSuchUpload", "No such upload.");
        }
        let mut text = String::new();
        match (words[0], query.contains_key("uploadId")) {
            ("GET", _) if key.is_empty() => text = self.list(&query),
            ("GET", _) => return self.get(key, request.headers.get("range")),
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

    fn get(&mut self, key: &str, range: Option<&String>) -> (u16, Vec<u8>) {
        let Some(mut bytes) = self.objects.get(key).map(Vec::as_slice) else {
            return error(404, "NoSuchKey", "No such object.");
        };
        if let Some((first, last)) = range.and_then(|range| range.strip_prefix("bytes=")?.split_once('-')) {
            let end = last.parse().map_or(bytes.len(), |last: usize| bytes.len().min(last + 1));
            bytes = bytes.get(first.parse().unwrap()..end).unwrap_or_default();
            if bytes.is_empty() {
                return error(416, "InvalidRange", "The object ends before the range.");
            }
        }
        self.downloads.push((key.to_owned(), bytes.len()));
        (if range.is_some() { 206 } else { 200 }, bytes.to_vec())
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
