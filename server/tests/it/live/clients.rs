//! Blocking clients of the three transports. They read only when a test asks them to.

use crate::harness::Server;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Lines};
use std::net::TcpStream;
use std::time::Duration;
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, HandshakeError, Message, WebSocket};

pub const PROTOCOL: (&str, &str) = ("sec-websocket-protocol", "graphql-transport-ws");
pub const SSE: (&str, &str) = ("accept", "text/event-stream");
pub const NDJSON: (&str, &str) = ("accept", "application/x-ndjson");

pub struct Socket(pub WebSocket<TcpStream>);

impl Socket {
    /// The socket, or the status of the refusal.
    pub fn upgrade(server: &Server, path: &str, headers: &[(&str, &str)]) -> Result<Socket, u16> {
        let request = ClientRequestBuilder::new(format!("ws://localhost{path}").parse().unwrap());
        let request = headers.iter().fold(request, |request, (name, value)| request.with_header(*name, *value));
        match tungstenite::client(request, server.connect()) {
            Ok((socket, _)) => Ok(Socket(socket)),
            Err(HandshakeError::Failure(tungstenite::Error::Http(response))) => Err(response.status().as_u16()),
            Err(error) => panic!("{error}"),
        }
    }

    pub fn connect(server: &Server) -> Socket {
        Socket::upgrade(server, "/graphql", &[PROTOCOL]).unwrap()
    }

    /// An acknowledged socket.
    pub fn open(server: &Server, token: Option<&str>) -> Socket {
        Socket::connect(server).init(credentials(token)).acknowledged()
    }

    pub fn init(mut self, payload: Value) -> Socket {
        self.send(json!({ "type": "connection_init", "payload": payload }));
        self
    }

    pub fn acknowledged(mut self) -> Socket {
        self.expect("connection_ack");
        self
    }

    pub fn send(&mut self, message: Value) {
        self.0.send(message.to_string().into()).unwrap();
    }

    pub fn subscribe(&mut self, id: &str, query: &str) -> &mut Socket {
        self.send(json!({ "type": "subscribe", "id": id, "payload": { "query": query } }));
        self
    }

    /// The next message, or the close code.
    pub fn receive(&mut self) -> Result<Value, u16> {
        loop {
            match self.0.read().unwrap() {
                Message::Text(text) => return Ok(serde_json::from_str(&text).unwrap()),
                Message::Close(frame) => return Err(frame.unwrap().code.into()),
                _ => {}
            }
        }
    }

    /// The payload of the next message, which must have this type.
    #[track_caller]
    pub fn expect(&mut self, kind: &str) -> Value {
        let mut message = self.receive().unwrap();
        assert_eq!(message["type"], kind, "{message}");
        message["payload"].take()
    }

    #[track_caller]
    pub fn error_code(&mut self) -> Value {
        self.expect("error")[0]["extensions"]["code"].take()
    }

    #[track_caller]
    pub fn close_code(mut self) -> u16 {
        self.receive().unwrap_err()
    }
}

pub fn credentials(token: Option<&str>) -> Value {
    json!({ "authorization": token.map(|token| format!("Bearer {token}")) })
}

/// An SSE or NDJSON response.
pub struct Stream {
    pub head: ureq::http::response::Parts,
    pub lines: Lines<BufReader<ureq::BodyReader<'static>>>,
}

impl Stream {
    /// Subscribes by GET, as `EventSource` does.
    pub fn open(server: &Server, query: &str, headers: &[(&str, &str)]) -> Stream {
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent = config.timeout_global(Some(Duration::from_secs(120))).build().new_agent();
        let request = agent.get(format!("{}/graphql", server.url)).query("query", query);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let (head, body) = request.call().unwrap().into_parts();
        Stream { head, lines: BufReader::new(body.into_reader()).lines() }
    }

    /// The next line that is neither empty nor a comment.
    pub fn line(&mut self) -> Option<String> {
        self.lines.by_ref().map(Result::unwrap).find(|line| !line.is_empty() && !line.starts_with(':'))
    }

    /// The next result, in either format.
    pub fn result(&mut self) -> Value {
        let line = std::iter::from_fn(|| self.line()).find(|line| line.ends_with('}')).unwrap();
        serde_json::from_str(line.trim_start_matches("data: ")).unwrap()
    }
}
