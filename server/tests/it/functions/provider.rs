//! A destination on loopback, whose requests a test takes and answers one by one.

use crate::harness::cluster::until;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

pub struct Provider(TcpListener);

/// A request that has no answer yet.
pub struct Received {
    /// The method and the target.
    pub line: String,
    /// By lower-case name. A repeated header has all its values.
    pub headers: BTreeMap<String, String>,
    pub body: String,
    stream: TcpStream,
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
        let mut reader = BufReader::new(&stream);
        let mut lines = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty());
        let line = lines.next().unwrap().replace(" HTTP/1.1", "");
        let mut headers = BTreeMap::<String, String>::new();
        for line in lines {
            let (name, value) = line.split_once(": ").unwrap();
            headers.entry(name.to_lowercase()).or_default().push_str(value);
        }
        let mut body = String::new();
        let length = headers.get("content-length").map_or(0, |length| length.parse().unwrap());
        reader.take(length).read_to_string(&mut body).unwrap();
        Received { line, headers, body, stream }
    }
}

impl Received {
    /// `head` is the status, and may go on with header lines.
    pub fn answer(mut self, head: &str, body: &str) {
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len());
        self.stream.write_all(response.as_bytes()).unwrap();
    }
}
