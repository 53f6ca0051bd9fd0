//! A mail server on loopback. The name of a recipient decides its reply to a message, unless that exceeds its rate.

use crate::harness::TestDir;
use crate::harness::certificates::Authority;
use crate::harness::cluster::until;
use crate::harness::provider::serve;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};
use vivarium_consensus::crypto_provider;

pub struct MailServer {
    /// The host and the port.
    pub address: String,
    /// The file with the authority of its certificate.
    pub authority: String,
    inbox: Arc<Mutex<Inbox>>,
    _dir: TestDir,
}

#[derive(Default)]
struct Inbox {
    sessions: VecDeque<String>,
    per_second: Option<usize>,
    /// When each message was within that rate.
    times: Vec<Instant>,
    refusals: usize,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Security {
    None,
    Tls,
    StartTls,
}

impl MailServer {
    pub fn start(security: Security) -> MailServer {
        let dir = TestDir::new();
        Authority::new().sign("127.0.0.1", &dir.path(""));
        let certificate = CertificateDer::from_pem_file(dir.path("certificate.pem")).unwrap();
        let key = PrivateKeyDer::from_pem_file(dir.path("key.pem")).unwrap();
        let builder = ServerConfig::builder_with_provider(crypto_provider());
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = Arc::new(builder.with_single_cert(vec![certificate], key).unwrap());

        let inbox = Arc::<Mutex<Inbox>>::default();
        let received = inbox.clone();
        let url = serve(move |stream| converse(stream, security, &tls, &received));
        MailServer { address: url.replace("http://", ""), authority: dir.text("authority.pem"), inbox, _dir: dir }
    }

    /// The commands and the message of the next session that has sent a message, from its last EHLO on.
    pub fn receive(&self) -> String {
        until("a mail arrives", || self.inbox.lock().unwrap().sessions.pop_front())
    }

    pub fn is_idle(&self) -> bool {
        self.inbox.lock().unwrap().sessions.is_empty()
    }

    /// From now on, it rejects messages beyond this rate with a 5xx, as some services do.
    pub fn limit_rate(&self, per_second: usize) {
        self.inbox.lock().unwrap().per_second = Some(per_second);
    }

    /// How many messages have exceeded the rate.
    pub fn refusals(&self) -> usize {
        self.inbox.lock().unwrap().refusals
    }
}

impl Inbox {
    /// Keeps a session, unless its message exceeds the rate.
    fn accept(&mut self, session: &str) -> bool {
        self.times.retain(|time| time.elapsed() < Duration::from_secs(1));
        if self.per_second.is_some_and(|limit| self.times.len() >= limit) {
            self.refusals += 1;
            return false;
        }
        self.times.push(Instant::now());
        self.sessions.push_back(session.to_owned());
        true
    }
}

fn converse(
    mut stream: TcpStream,
    security: Security,
    tls: &Arc<ServerConfig>,
    inbox: &Mutex<Inbox>,
) -> io::Result<()> {
    const GREETING: &[u8] = b"220 ready\r\n";
    if security != Security::Tls {
        stream.write_all(GREETING)?;
    }
    if security == Security::None {
        return take_mail(stream, inbox);
    }
    if security == Security::StartTls {
        for reply in ["250-stub\r\n250 STARTTLS\r\n", "220 go on\r\n"] {
            BufReader::new(&stream).read_line(&mut String::new())?;
            stream.write_all(reply.as_bytes())?;
        }
    }

    let mut stream = StreamOwned::new(ServerConnection::new(tls.clone()).unwrap(), stream);
    if security == Security::Tls {
        stream.write_all(GREETING)?;
    }
    take_mail(stream, inbox)
}

fn take_mail(stream: impl Read + Write, inbox: &Mutex<Inbox>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut session = String::new();
    loop {
        let start = session.len();
        if stream.read_line(&mut session)? == 0 {
            return Ok(());
        }
        let reply = match &session[start..start + 4] {
            "EHLO" => "250-stub\r\n250 AUTH PLAIN",
            "AUTH" => "235 welcome",
            "QUIT" => "221 bye",
            "DATA" => {
                stream.get_mut().write_all(b"354 go on\r\n")?;
                while !session.ends_with("\r\n.\r\n") && stream.read_line(&mut session)? > 0 {}
                let is_accepted = inbox.lock().unwrap().accept(&session);
                match session.split(['<', '@']).find(|word| ["busy", "unknown", "silent"].contains(word)) {
                    _ if !is_accepted => "550 Too many requests",
                    Some("busy") => "451 4.3.0 try later",
                    Some("unknown") => "550 5.1.1 no such user",
                    Some(_) => continue,
                    None => "250 2.0.0 queued as 7",
                }
            }
            _ => "250 fine",
        };
        stream.get_mut().write_all(format!("{reply}\r\n").as_bytes())?;
    }
}
