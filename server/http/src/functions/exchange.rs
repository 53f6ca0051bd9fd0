//! HTTP/1.1 to one host, without a thread for each request, so that thousands can wait for their answers.
//!
//! Invariant: a request is written to one connection, once. There are no redirects, proxies or retries.

use super::private_network;
use crate::https;
use futures_util::FutureExt;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use ureq_proto::BodyMode;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvBodyResult, RecvResponseResult, SendRequestResult};
use ureq_proto::http::{HeaderValue, Request, Response, Uri, header};

/// For the head of a request or of an answer.
const HEAD_BYTES_MAX: usize = 64 << 10;
const READ_BYTES: usize = 16 << 10;
/// Node's servers close an idle connection after 5 s. A request that crosses that would be lost.
const IDLE_TIME_MAX: Duration = Duration::from_secs(4);
/// An address that does not answer within this time gives way to the next one of its host.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
const USER_AGENT: &str = concat!("vivarium/", env!("CARGO_PKG_VERSION"));

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The connections to the host of one URL.
pub(super) struct Client {
    url: Uri,
    tls: TlsConnector,
    /// Each with the time of its last answer. The newest is last.
    idle: Mutex<Vec<(Instant, Connection)>>,
    idle_max: usize,
}

struct Connection {
    stream: Box<dyn Stream>,
    /// Read, and not parsed yet.
    input: Vec<u8>,
}

/// The rest of an answer. Its connection is used again once all of it is read.
pub(super) struct Body<'c> {
    client: &'c Client,
    /// `None` at its end.
    reading: Option<(Call<RecvBody>, Connection)>,
}

impl Client {
    /// A `url` that is not confidential reaches only private addresses. The error is a message fragment.
    pub(super) fn new(url: Uri, ca_file: Option<&Path>, idle_max: usize) -> Result<Client, String> {
        Ok(Client { url, tls: https::connector(ca_file)?, idle: Mutex::default(), idle_max })
    }

    /// Sends a request to this client's host, and waits for the head of the answer.
    pub(super) async fn send(&self, mut request: Request<()>, body: Option<&[u8]>) -> io::Result<Response<Body<'_>>> {
        let headers = request.headers_mut();
        headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static(USER_AGENT));
        headers.entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        headers.extend(body.map(|body| (header::CONTENT_LENGTH, HeaderValue::from(body.len()))));
        let (bytes, mut call) = encode(request, body).map_err(io::Error::other)?;
        let mut connection = match self.take_idle() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        connection.stream.write_all(&bytes).await?;
        connection.stream.flush().await?;
        drop(bytes);
        let head = connection.read_head(&mut call).await?;
        let mut body = Body { client: self, reading: None };
        match call.proceed() {
            Some(RecvResponseResult::RecvBody(call)) => body.reading = Some((call, connection)),
            Some(RecvResponseResult::Cleanup(call)) if !call.must_close_connection() => self.keep(connection),
            _ => {}
        }
        Ok(head.map(|()| body))
    }

    async fn connect(&self) -> io::Result<Connection> {
        let is_https = self.url.scheme_str() == Some("https");
        let host = self.url.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = self.url.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        let mut addresses = Vec::from_iter(lookup_host((host, port)).await?);
        if !https::is_confidential(&self.url) {
            private_network::keep_private(&mut addresses)?;
        }
        let last = addresses.pop().ok_or_else(|| io::Error::other("its host has no address"))?;
        let mut reached = None;
        for address in addresses {
            if let Ok(Ok(stream)) = timeout(CONNECT_TIME_MAX, TcpStream::connect(address)).await {
                reached = Some(stream);
                break;
            }
        }
        let stream = match reached {
            Some(stream) => stream,
            None => TcpStream::connect(last).await?,
        };
        stream.set_nodelay(true)?;
        let stream: Box<dyn Stream> = if is_https {
            let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
            Box::new(self.tls.connect(name, stream).await?)
        } else {
            Box::new(stream)
        };
        Ok(Connection { stream, input: Vec::new() })
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|(since, _)| since.elapsed() < IDLE_TIME_MAX);
        // One that can be read was closed by the host.
        std::iter::from_fn(|| idle.pop()).find_map(|(_, mut connection)| {
            let is_silent = connection.stream.read(&mut [0]).now_or_never().is_none();
            is_silent.then_some(connection)
        })
    }

    fn keep(&self, connection: Connection) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if connection.input.is_empty() && idle.len() < self.idle_max {
            idle.push((Instant::now(), connection));
        }
    }
}

impl Connection {
    async fn read_head(&mut self, call: &mut Call<RecvResponse>) -> io::Result<Response<()>> {
        loop {
            let (used, head) = call.try_response(&self.input, false).map_err(io::Error::other)?;
            self.input.drain(..used);
            match head {
                Some(head) => return Ok(head),
                // That was an interim answer.
                None if used > 0 => {}
                None if self.fill().await? => {}
                None => return Err(closed()),
            }
        }
    }

    /// Reads more. False at the end of the stream.
    async fn fill(&mut self) -> io::Result<bool> {
        if self.input.len() > HEAD_BYTES_MAX {
            return Err(io::Error::other(format!("the head of the response has more than {HEAD_BYTES_MAX} bytes")));
        }
        self.input.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.input).await {
            // Many hosts close a connection without ending TLS first.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
            read => read.map(|bytes| bytes > 0),
        }
    }
}

impl Body<'_> {
    /// The next part; `None` at the end. Dropping the future loses nothing.
    pub(super) async fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        while let Some((call, connection)) = &mut self.reading {
            let mut part = vec![0; connection.input.len()];
            let (used, length) = call.read(&connection.input, &mut part).map_err(io::Error::other)?;
            connection.input.drain(..used);
            part.truncate(length);
            let ends_with_stream = matches!(call.body_mode(), BodyMode::CloseDelimited);
            if call.can_proceed() && !ends_with_stream {
                self.finish();
            } else if used == 0 && !connection.fill().await? {
                if !ends_with_stream && !call.is_ended_chunked() {
                    return Err(closed());
                }
                self.reading = None;
            }
            if !part.is_empty() {
                return Ok(Some(part));
            }
        }
        Ok(None)
    }

    fn finish(&mut self) {
        if let Some((call, connection)) = self.reading.take()
            && let Some(RecvBodyResult::Cleanup(call)) = call.proceed()
            && !call.must_close_connection()
        {
            self.client.keep(connection);
        }
    }
}

/// The bytes of a request, and the parser of its answer.
fn encode(request: Request<()>, body: Option<&[u8]>) -> Result<(Vec<u8>, Call<RecvResponse>), ureq_proto::Error> {
    let mut call = Call::new(request)?;
    if body.is_some() {
        call.force_send_body();
    }
    let mut call = call.proceed();
    let mut head = vec![0; HEAD_BYTES_MAX];
    let length = call.write(&mut head)?;
    let body = body.unwrap_or_default();
    let call = match call.proceed()? {
        Some(SendRequestResult::RecvResponse(call)) => Some(call),
        Some(SendRequestResult::SendBody(mut call)) => {
            call.consume_direct_write(body.len())?;
            call.proceed()
        }
        Some(SendRequestResult::Await100(_)) | None => None,
    };
    Ok(([&head[..length], body].concat(), call.ok_or(ureq_proto::Error::OutputOverflow)?))
}

fn closed() -> io::Error {
    io::Error::new(ErrorKind::UnexpectedEof, "the connection was closed before the response was complete")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// What a client reads of these answers, which a host gives on one connection before it closes that.
    async fn bodies(answers: &'static [&'static str]) -> Vec<io::Result<String>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: Uri = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            drop(listener);
            for answer in answers {
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        let client = Client::new(url.clone(), None, 1).unwrap();
        let read = async || {
            let mut body = client.send(Request::post(&url).body(()).unwrap(), Some(b"")).await?.into_body();
            let mut whole = Vec::new();
            while let Some(part) = body.next().await? {
                whole.extend(part);
            }
            Ok(String::from_utf8(whole).unwrap())
        };
        let mut bodies = Vec::new();
        for _ in answers {
            bodies.push(read().await);
        }
        bodies
    }

    #[tokio::test]
    async fn answers_of_every_framing_share_a_connection() {
        let read = bodies(&[
            "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\nHTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nab",
            "HTTP/1.1 204 No Content\r\n\r\n",
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\nc\r\n2\r\nde\r\n0\r\n\r\n",
            "HTTP/1.0 200 OK\r\n\r\nto the end",
        ]);
        assert_eq!(Vec::from_iter(read.await.into_iter().map(Result::unwrap)), ["ab", "", "cde", "to the end"]);
    }

    #[tokio::test]
    async fn an_answer_that_is_cut_is_an_error() {
        for cut in [
            &[""],
            &["HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nab"],
            &["HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\nc\r\n"],
        ] {
            assert_eq!(bodies(cut).await.remove(0).unwrap_err().kind(), ErrorKind::UnexpectedEof, "{cut:?}");
        }
    }
}
