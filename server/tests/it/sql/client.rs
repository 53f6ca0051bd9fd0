//! A client of PostgreSQL's protocol that can send any message, and shows what it gets.

use base64::prelude::{BASE64_STANDARD, Engine};
use ring::{digest, hmac, pbkdf2};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, StreamOwned};

const TIMEOUT: Duration = Duration::from_secs(120);
pub const TLS_REQUEST: u32 = 80_877_103;
const CANCEL_REQUEST: u32 = 80_877_102;

trait Stream: Read + Write + Send {
    /// The state of TLS, if it is encrypted.
    fn tls(&mut self) -> Option<&mut ClientConnection> {
        None
    }
}

impl Stream for TcpStream {}

impl Stream for StreamOwned<ClientConnection, Box<dyn Stream>> {
    fn tls(&mut self) -> Option<&mut ClientConnection> {
        Some(&mut self.conn)
    }
}

pub struct Client {
    stream: Box<dyn Stream>,
    address: String,
    /// The body of `BackendKeyData`.
    pub cancel_key: Vec<u8>,
    /// The header of SCRAM, and the hash of the certificate that it binds the sign-in to.
    pub binding: (&'static str, Vec<u8>),
    /// As `channel_binding=require`: it gives no cleartext password.
    pub requires_binding: bool,
}

/// The messages up to a `ReadyForQuery`, or up to the end of the connection.
#[derive(Debug, Default)]
pub struct Answer(pub Vec<(u8, Vec<u8>)>);

impl Client {
    pub fn connect(address: &str) -> Client {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        Client::over(stream, address)
    }

    /// A session in the main database of a server that needs no key.
    pub fn without_key(address: &str) -> Client {
        Client::connect(address).sign_in(&[("user", "someone")], "").unwrap()
    }

    /// Cancel requests go to `address`.
    pub fn over(stream: TcpStream, address: &str) -> Client {
        stream.set_nodelay(true).unwrap();
        Client {
            stream: Box::new(stream),
            address: address.to_owned(),
            cancel_key: Vec::new(),
            binding: ("n,,", Vec::new()),
            requires_binding: false,
        }
    }

    /// Asks for TLS; `None` if the server declines.
    pub fn encrypted(mut self, config: ClientConfig) -> Option<Client> {
        self.send_untagged(&TLS_REQUEST.to_be_bytes());
        (self.receive_byte() == b'S').then(|| self.directly_encrypted(config))
    }

    /// Begins TLS without asking.
    pub fn directly_encrypted(self, config: ClientConfig) -> Client {
        let connection = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
        Client { stream: Box::new(StreamOwned::new(connection, self.stream)), ..self }
    }

    pub fn sign_in(mut self, parameters: &[(&str, &str)], password: &str) -> Result<Client, String> {
        let pairs: String = parameters.iter().map(|(name, value)| format!("{name}\0{value}\0")).collect();
        self.send_untagged(&[&[0, 3, 0, 0], pairs.as_bytes(), &[0]].concat());
        let (first, mut signature) = ("n=,r=nonce", String::new());
        loop {
            let (tag, body) = self.receive().ok_or("closed")?;
            match (tag, body.split_at(4.min(body.len()))) {
                (b'E', _) => return Err(field(&body, b'C')),
                (b'R', ([.., 3], _)) if self.requires_binding => return Err("cleartext".to_owned()),
                (b'R', ([.., 3], _)) => {
                    signature.clear();
                    self.send(b'p', &[password.as_bytes(), &[0]]);
                }
                (b'R', ([.., 10], _)) => {
                    let (header, plus) = (self.binding.0, if self.binding.1.is_empty() { "" } else { "-PLUS" });
                    let mechanism = format!("SCRAM-SHA-256{plus}\0");
                    self.send(b'p', &[mechanism.as_bytes(), &sized(format!("{header}{first}").as_bytes())])
                }
                (b'R', ([.., 11], challenge)) => {
                    let last;
                    let binding = [self.binding.0.as_bytes(), &self.binding.1].concat();
                    (last, signature) = prove(password, first, str::from_utf8(challenge).unwrap(), &binding);
                    self.send(b'p', &[last.as_bytes()]);
                }
                (b'R', ([.., 12], verifier)) => assert_eq!(verifier, std::mem::take(&mut signature).as_bytes()),
                (b'R', ([.., 0], _)) => assert_eq!(signature, "", "the server has proved itself"),
                (b'K', _) => self.cancel_key = body,
                (b'Z', _) => return Ok(self),
                _ => {}
            }
        }
    }

    pub fn send_raw(&mut self, bytes: &[u8]) {
        // The server may have closed the connection, which the answer shows.
        let _ = self.stream.write_all(bytes).and_then(|()| self.stream.flush());
    }

    /// Ends TLS, and leaves the socket open.
    pub fn close_notify(&mut self) {
        self.stream.tls().unwrap().send_close_notify();
        self.stream.flush().unwrap();
    }

    pub fn send_untagged(&mut self, body: &[u8]) {
        self.send_raw(&[&(body.len() as u32 + 4).to_be_bytes(), body].concat());
    }

    pub fn send(&mut self, tag: u8, parts: &[&[u8]]) {
        self.send_raw(&message(tag, parts));
    }

    pub fn receive_byte(&mut self) -> u8 {
        let mut byte = [0];
        self.stream.read_exact(&mut byte).unwrap();
        byte[0]
    }

    pub fn receive(&mut self) -> Option<(u8, Vec<u8>)> {
        let mut head = [0; 5];
        self.stream.read_exact(&mut head).ok()?;
        let mut body = vec![0; u32::from_be_bytes(head[1..].try_into().unwrap()) as usize - 4];
        self.stream.read_exact(&mut body).ok()?;
        Some((head[0], body))
    }

    /// Reads up to a `ReadyForQuery` or a `CopyInResponse`.
    pub fn answer(&mut self) -> Answer {
        let mut answer = Answer::default();
        while !matches!(answer.0.last(), Some((b'Z' | b'G', _)))
            && let Some(message) = self.receive()
        {
            answer.0.push(message);
        }
        answer
    }

    pub fn start(&mut self, text: &str) {
        self.send(b'Q', &[text.as_bytes(), &[0]]);
    }

    pub fn query(&mut self, text: &str) -> Answer {
        self.start(text);
        self.answer()
    }

    /// Sends these messages and a `Sync` at once.
    pub fn extended(&mut self, messages: &[Vec<u8>]) -> Answer {
        self.send_raw(&[messages.concat(), message(b'S', &[])].concat());
        self.answer()
    }

    /// Runs statements that must succeed, and returns the last tag.
    #[track_caller]
    pub fn run(&mut self, text: &str) -> String {
        self.query(text).succeeded(text).texts(b'C').pop().unwrap_or_default()
    }

    /// The rows of statements that must succeed, as `1|a 2|NULL`.
    #[track_caller]
    pub fn rows(&mut self, text: &str) -> String {
        self.query(text).succeeded(text).rows()
    }

    /// Asserts the SQLSTATE of statements, and returns the message.
    #[track_caller]
    pub fn fails(&mut self, text: &str, code: &str) -> String {
        let answer = self.query(text);
        assert_eq!(answer.code(), code, "{text}: {}", answer.report(b'E', b'M'));
        answer.report(b'E', b'M')
    }

    pub fn copy(&mut self, text: &str, data: &[&str]) -> Answer {
        assert_eq!(self.query(text).succeeded(text).kinds(), "G");
        data.iter().for_each(|part| self.send(b'd', &[part.as_bytes()]));
        self.send(b'c', &[]);
        self.answer()
    }

    /// Sends a cancel request, and waits until the server has acted on it.
    pub fn cancel(&self, key: &[u8]) {
        let mut other = Client::connect(&self.address);
        other.send_untagged(&[&CANCEL_REQUEST.to_be_bytes(), key].concat());
        assert_eq!(other.receive(), None);
    }
}

impl Answer {
    /// The type of each message.
    pub fn kinds(&self) -> String {
        self.0.iter().map(|(tag, _)| char::from(*tag)).collect()
    }

    pub fn bodies(&self, wanted: u8) -> impl Iterator<Item = &[u8]> {
        self.0.iter().filter(move |(tag, _)| *tag == wanted).map(|(_, body)| body.as_slice())
    }

    pub fn texts(&self, tag: u8) -> Vec<String> {
        self.bodies(tag).map(|body| String::from_utf8_lossy(body).trim_end_matches('\0').to_owned()).collect()
    }

    /// The SQLSTATE of its error; empty if there is none.
    pub fn code(&self) -> String {
        self.report(b'E', b'C')
    }

    /// A field of its first error or notice.
    pub fn report(&self, tag: u8, name: u8) -> String {
        self.bodies(tag).next().map(|body| field(body, name)).unwrap_or_default()
    }

    /// The state of the transaction after it.
    pub fn status(&self) -> String {
        self.texts(b'Z').concat()
    }

    pub fn rows(&self) -> String {
        let row = |body: &[u8]| {
            let (mut rest, mut values) = (&body[2..], Vec::new());
            while let Some(length) = rest.split_off(..4) {
                let length = usize::try_from(i32::from_be_bytes(length.try_into().unwrap()));
                values.push(
                    length.map_or("NULL".into(), |length| String::from_utf8_lossy(rest.split_off(..length).unwrap())),
                );
            }
            values.join("|")
        };
        Vec::from_iter(self.bodies(b'D').map(row)).join(" ")
    }

    #[track_caller]
    fn succeeded(self, text: &str) -> Answer {
        let error = self.texts(b'E').concat().replace('\0', " ");
        assert!(error.is_empty() && self.kinds().ends_with(['Z', 'G']), "{text}: {error}");
        self
    }
}

pub fn message(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), &body].concat()
}

pub fn parse(name: &str, text: &str) -> Vec<u8> {
    message(b'P', &[format!("{name}\0{text}\0\0\0").as_bytes()])
}

/// A `Bind` whose parameters and results all have this format.
pub fn bind(portal: &str, statement: &str, format: u8, values: &[&[u8]]) -> Vec<u8> {
    let (formats, count) = ([0, 1, 0, format], (values.len() as u16).to_be_bytes());
    let values: Vec<u8> = values.iter().flat_map(|value| sized(value)).collect();
    message(b'B', &[format!("{portal}\0{statement}\0").as_bytes(), &formats, &count, &values, &formats])
}

pub fn describe(kind: char, name: &str) -> Vec<u8> {
    message(b'D', &[format!("{kind}{name}\0").as_bytes()])
}

pub fn execute(portal: &str, rows_max: u32) -> Vec<u8> {
    message(b'E', &[portal.as_bytes(), &[0], &rows_max.to_be_bytes()])
}

/// The messages that run a statement with parameters in text.
pub fn statement(text: &str, values: &[&[u8]]) -> Vec<u8> {
    [parse("", text), bind("", "", 0, values), execute("", 0)].concat()
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn field(report: &[u8], name: u8) -> String {
    let found = report.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[name]));
    String::from_utf8_lossy(found.unwrap_or_default()).into_owned()
}

/// The client's last message of SCRAM, and the server's that must follow.
fn prove(password: &str, first: &str, challenge: &str, binding: &[u8]) -> (String, String) {
    let [nonce, salt, iterations] = Vec::from_iter(challenge.split(',').map(|part| &part[2..]))[..] else {
        panic!("{challenge}")
    };
    let (salt, mut salted) = (BASE64_STANDARD.decode(salt).unwrap(), [0; 32]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations.parse().unwrap(), &salt, password.as_bytes(), &mut salted);
    let sign =
        |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec();
    let (client_key, last) = (sign(&salted, "Client Key"), format!("c={},r={nonce}", BASE64_STANDARD.encode(binding)));
    let all = format!("{first},{challenge},{last}");
    let signature = sign(digest::digest(&digest::SHA256, &client_key).as_ref(), &all);
    let proof: Vec<u8> = client_key.iter().zip(signature).map(|(one, other)| one ^ other).collect();
    let verifier = sign(&sign(&salted, "Server Key"), &all);
    (format!("{last},p={}", BASE64_STANDARD.encode(proof)), format!("v={}", BASE64_STANDARD.encode(verifier)))
}
