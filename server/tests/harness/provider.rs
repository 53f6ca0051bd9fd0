//! Stubs of HTTP services on loopback. A test takes and answers the requests of a [`Provider`] one by one, or has
//! [`serve`] answer them all.

use super::cluster::until;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

pub struct Provider(TcpListener);

/// The first line and the headers of a request.
pub struct Head {
    /// The method and the target.
    pub line: String,
    /// By lower-case name. A repeated header has all its values.
    pub headers: BTreeMap<String, String>,
}

/// A request that has no answer yet.
pub struct Received {
    /// As in [`Head`].
    pub line: String,
    /// As in [`Head`].
    pub headers: BTreeMap<String, String>,
    pub body: String,
    stream: TcpStream,
}

/// Hands each connection to `handle` on a thread of its own, until the test's process ends. Returns the stub's URL.
pub fn serve(handle: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let handle = Arc::new(handle);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let handle = handle.clone();
            std::thread::spawn(move || handle(stream));
        }
    });
    url
}

impl Provider {
    pub fn new() -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Provider(listener)
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.0.local_addr().unwrap())
    }

    pub fn is_idle(&self) -> bool {
        self.0.accept().is_err()
    }

    pub fn receive(&self) -> Received {
        let (stream, _) = until("the destination is called", || self.0.accept().ok());
        stream.set_nonblocking(false).unwrap();
        Received::read(stream).unwrap()
    }
}

impl Head {
    /// Fails if the connection ends before a request.
    pub fn read(input: &mut impl BufRead) -> io::Result<Head> {
        let mut lines = input.lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let line = lines.next().ok_or(io::ErrorKind::UnexpectedEof)??.replace(" HTTP/1.1", "");
        let mut headers = BTreeMap::<String, String>::new();
        for line in lines {
            let line = line?;
            let (name, value) = line.split_once(':').unwrap();
            headers.entry(name.to_lowercase()).or_default().push_str(value.trim_start());
        }
        Ok(Head { line, headers })
    }

    /// Reads the body that follows the head.
    pub fn read_body(&self, input: &mut impl Read) -> io::Result<Vec<u8>> {
        let mut body = vec![0; self.headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
        input.read_exact(&mut body)?;
        Ok(body)
    }
}

impl Received {
    pub fn read(stream: TcpStream) -> io::Result<Received> {
        let mut input = BufReader::new(&stream);
        let head = Head::read(&mut input)?;
        let body = String::from_utf8(head.read_body(&mut input)?).unwrap();
        Ok(Received { line: head.line, headers: head.headers, body, stream })
    }

    /// `head` is the status, and may go on with header lines.
    pub fn answer(self, head: &str, body: &str) {
        self.try_answer(head, body).unwrap();
    }

    /// Fails if the client has closed the connection.
    pub fn try_answer(mut self, head: &str, body: &str) -> io::Result<()> {
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len());
        self.stream.write_all(response.as_bytes())
    }
}
