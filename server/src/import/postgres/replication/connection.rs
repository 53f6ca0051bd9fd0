//! A connection in replication mode: its messages, its sign-in and simple queries. An error ends it.

use super::parameters::Parameters;
use super::{lost, tls, unsupported};
use crate::import::postgres::program::APPLICATION_NAME;
use crate::import::postgres::psql::unexpected;
use crate::import::postgres::settings;
use crate::import::postgres::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};
use vivarium_http::certificate;
use vivarium_sql::dump::ITEM_BYTES_MAX;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the server may take to answer a message.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// How long one read waits, and so by how much a deadline can be missed.
const READ_TIMEOUT: Duration = Duration::from_millis(100);
const READ_BYTES: usize = 64 << 10;
const PROTOCOL: u32 = 3 << 16;
const TLS_REQUEST: u32 = 80_877_103;
/// The errors that pass: of the connection, of resources, of a shutdown, and a slot in use.
const TRANSIENT: [&str; 4] = ["08", "53", "57", "55006"];

trait Socket: Read + Write {}

impl<T: Read + Write> Socket for T {}

/// A message of the server: its tag and its body.
pub(super) type Frame = (u8, Vec<u8>);

/// A session that takes replication commands and SQL.
pub struct Connection {
    socket: Box<dyn Socket>,
    /// What was read. The messages before `taken` were returned.
    buffer: Vec<u8>,
    taken: usize,
}

#[derive(Clone, Copy)]
enum Encryption {
    None,
    Tls,
}

impl Connection {
    /// Connects, signs in, and establishes the [`settings`].
    ///
    /// # Errors
    /// The failure of each way that `sslmode` allows.
    pub fn open(url: &DatabaseUrl, parameters: &Parameters) -> Result<Connection, CliError> {
        if parameters.text("gssencmode").as_deref() == Some("require") {
            return Err(unsupported("gssencmode=require"));
        }
        let address = parameters.address(url);
        let (first, second) = match tls::mode(parameters).as_str() {
            _ if address.starts_with('/') => (Encryption::None, None),
            "disable" => (Encryption::None, None),
            "allow" => (Encryption::None, Some(Encryption::Tls)),
            "prefer" => (Encryption::Tls, Some(Encryption::None)),
            _ => (Encryption::Tls, None),
        };
        let attempt = |encryption| Connection::attempt(parameters, &address, encryption);
        let mut connection = match (attempt(first), second) {
            (Err(earlier), Some(second)) => {
                attempt(second).map_err(|failure| CliError::new(failure.exit, format!("{earlier}\n{failure}")))?
            }
            (first, _) => first?,
        };
        settings::establish(|query| connection.query(query))?;
        Ok(connection)
    }

    /// The rows of a command, with empty strings for nulls.
    ///
    /// # Errors
    /// The server's error, or that of the connection.
    pub fn query<const COLUMNS: usize>(&mut self, command: &str) -> Result<Vec<[String; COLUMNS]>, CliError> {
        self.send(b'Q', &[command.as_bytes(), b"\0"].concat())?;
        let mut rows = Vec::new();
        loop {
            match self.answer()? {
                (b'D', body) => rows.push(cells(&body).ok_or_else(|| unexpected("other columns"))?),
                (b'Z', _) => return Ok(rows),
                _ => {}
            }
        }
    }

    pub(super) fn send(&mut self, tag: u8, body: &[u8]) -> Result<(), CliError> {
        self.write(&[vec![tag], framed(body)].concat())
    }

    /// The next message, which must come.
    pub(super) fn answer(&mut self) -> Result<Frame, CliError> {
        self.receive(Instant::now() + ANSWER_TIMEOUT)?.ok_or_else(|| lost("the server does not respond"))
    }

    /// The next message, if it is whole by the deadline.
    pub(super) fn receive(&mut self, deadline: Instant) -> Result<Option<Frame>, CliError> {
        loop {
            if let Some(&[tag, a, b, c, d]) = self.buffer[self.taken..].first_chunk::<5>() {
                let length = (u32::from_be_bytes([a, b, c, d]) as usize).saturating_sub(4);
                if length > ITEM_BYTES_MAX {
                    return Err(CliError::new(
                        Exit::Refused,
                        format!("A row has more than {} MiB.", ITEM_BYTES_MAX >> 20),
                    ));
                }
                if let Some(body) = self.buffer[self.taken + 5..].get(..length) {
                    self.taken += 5 + length;
                    return if tag == b'E' { Err(failure(body)) } else { Ok(Some((tag, body.to_vec()))) };
                }
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
            self.fill()?;
        }
    }

    fn fill(&mut self) -> Result<(), CliError> {
        self.buffer.drain(..std::mem::take(&mut self.taken));
        let mut bytes = [0; READ_BYTES];
        match self.socket.read(&mut bytes) {
            Ok(0) => return Err(lost("the server has closed it")),
            Ok(length) => self.buffer.extend_from_slice(&bytes[..length]),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            Err(error) => return Err(lost(error)),
        }
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), CliError> {
        self.socket.write_all(bytes).and_then(|()| self.socket.flush()).map_err(lost)
    }

    fn attempt(parameters: &Parameters, address: &str, encryption: Encryption) -> Result<Connection, CliError> {
        let mut binding = None;
        let socket: Box<dyn Socket> = if address.starts_with('/') {
            let socket = UnixStream::connect(format!("{address}/.s.PGSQL.{}", parameters.port)).map_err(lost)?;
            socket.set_read_timeout(Some(READ_TIMEOUT)).map_err(lost)?;
            Box::new(socket)
        } else {
            let socket = connect(address, &parameters.port).map_err(lost)?;
            let handle = socket.try_clone().map_err(lost)?;
            let socket: Box<dyn Socket> = match encryption {
                Encryption::None => Box::new(socket),
                Encryption::Tls => {
                    let socket = tls::start(parameters, request_tls(socket).map_err(lost)?)?;
                    binding = socket
                        .conn
                        .peer_certificates()
                        .and_then(<[_]>::first)
                        .and_then(|own| certificate::end_point(own));
                    Box::new(socket)
                }
            };
            handle.set_read_timeout(Some(READ_TIMEOUT)).map_err(lost)?;
            socket
        };
        let mut connection = Connection { socket, buffer: Vec::new(), taken: 0 };
        connection.write(&startup(parameters))?;
        connection.sign_in(parameters, binding)?;
        while connection.answer()?.0 != b'Z' {}
        Ok(connection)
    }

    fn sign_in(&mut self, parameters: &Parameters, binding: Option<Vec<u8>>) -> Result<(), CliError> {
        let (request, data) = self.request()?;
        let method = match request {
            0 => "none",
            3 => "password",
            5 => "md5",
            10 if data.starts_with(b"SCRAM") => "scram-sha-256",
            7 | 9 => return Err(unsupported("GSSAPI or SSPI")),
            _ => return Err(unsupported("this authentication method")),
        };
        let needs_binding = parameters.text("channel_binding").as_deref() == Some("require");
        let is_allowed =
            |list: String| list.split(',').any(|one| one.trim_start_matches('!') == method) != list.starts_with('!');
        if !parameters.text("require_auth").is_none_or(is_allowed)
            || (needs_binding && (request != 10 || binding.is_none()))
        {
            return Err(lost(format!("require_auth or channel_binding forbids the method {method} here")));
        }
        let password = || parameters.password().ok_or_else(|| lost("no password was found"));
        match request {
            0 => return Ok(()),
            3 => self.send(b'p', &[password()?, vec![0]].concat())?,
            5 => {
                let salt = data.try_into().map_err(|_| unexpected("an invalid challenge"))?;
                let hash = md5_hash(parameters.user.as_bytes(), &password()?, salt);
                self.send(b'p', format!("{hash}\0").as_bytes())?;
            }
            _ => self.sign_in_with_scram(binding.filter(|_| needs_binding), &password()?)?,
        }
        if self.request()?.0 == 0 { Ok(()) } else { Err(unexpected("another request for a password")) }
    }

    /// `binding` is the hash of the server's certificate.
    fn sign_in_with_scram(&mut self, binding: Option<Vec<u8>>, password: &[u8]) -> Result<(), CliError> {
        let mechanism = if binding.is_some() { SCRAM_SHA_256_PLUS } else { SCRAM_SHA_256 };
        let binding = binding.map_or_else(ChannelBinding::unsupported, ChannelBinding::tls_server_end_point);
        let mut scram = ScramSha256::new(password, binding);
        let length = (scram.message().len() as u32).to_be_bytes();
        self.send(b'p', &[mechanism.as_bytes(), b"\0", &length, scram.message()].concat())?;

        scram.update(&self.request()?.1).map_err(lost)?;
        self.send(b'p', scram.message())?;

        scram.finish(&self.request()?.1).map_err(|_| lost("the server does not know the password"))
    }

    /// The next authentication request, with its data.
    fn request(&mut self) -> Result<(u32, Vec<u8>), CliError> {
        let (tag, body) = self.answer()?;
        let (request, data) =
            body.split_first_chunk().filter(|_| tag == b'R').ok_or_else(|| unexpected("no sign-in"))?;
        Ok((u32::from_be_bytes(*request), data.to_vec()))
    }
}

fn connect(address: &str, port: &str) -> io::Result<TcpStream> {
    let mut connected: io::Result<TcpStream> = Err(ErrorKind::NotFound.into());
    for address in (address, port.parse::<u16>().map_err(io::Error::other)?).to_socket_addrs()? {
        connected = connected.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
    }
    let socket = connected?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    socket.set_write_timeout(Some(ANSWER_TIMEOUT))?;
    Ok(socket)
}

fn request_tls(mut socket: TcpStream) -> io::Result<TcpStream> {
    let mut answer = [0];
    socket.write_all(&framed(&TLS_REQUEST.to_be_bytes()))?;
    socket.read_exact(&mut answer)?;
    if answer == *b"S" { Ok(socket) } else { Err(io::Error::other("the server does not offer TLS")) }
}

fn startup(parameters: &Parameters) -> Vec<u8> {
    let application = parameters.text("application_name").unwrap_or_else(|| APPLICATION_NAME.to_owned());
    let options = parameters.text("options").map(|options| format!("options\0{options}\0")).unwrap_or_default();
    let Parameters { user, database, .. } = parameters;
    let pairs = format!(
        "user\0{user}\0database\0{database}\0replication\0database\0application_name\0{application}\0{options}\0"
    );
    framed(&[PROTOCOL.to_be_bytes().as_slice(), pairs.as_bytes()].concat())
}

/// A body after its length.
fn framed(body: &[u8]) -> Vec<u8> {
    [(body.len() as u32 + 4).to_be_bytes().as_slice(), body].concat()
}

fn cells<const COLUMNS: usize>(row: &[u8]) -> Option<[String; COLUMNS]> {
    let (mut rest, mut cells) = (row.get(2..)?, Vec::new());
    while let Some((length, tail)) = rest.split_first_chunk() {
        let (cell, tail) = tail.split_at_checked(usize::try_from(i32::from_be_bytes(*length)).unwrap_or(0))?;
        cells.push(String::from_utf8_lossy(cell).into_owned());
        rest = tail;
    }
    cells.try_into().ok()
}

fn failure(body: &[u8]) -> CliError {
    let field = |tag: u8| {
        let found = body.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[tag]));
        String::from_utf8_lossy(found.unwrap_or_default()).into_owned()
    };
    if field(b'V') != "ERROR" || TRANSIENT.iter().any(|class| field(b'C').starts_with(class)) {
        return lost(field(b'M'));
    }
    CliError::new(Exit::Refused, format!("PostgreSQL refuses to replicate: {}. {}", field(b'M'), field(b'D')))
}
