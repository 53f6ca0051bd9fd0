//! GraphQL over WebSocket (`graphql-transport-ws`): the upgrade and the handshake that authenticates a socket.
//!
//! Invariant: no operation runs before the guard has admitted the caller.

mod incoming;
mod link;
mod protocol;
mod session;
mod transport;

use super::context::RequestContext;
use super::occupancy::StreamSlot;
use super::response::{HttpError, REQUEST_ID};
use super::service::HttpService;
use super::{body, credential, guard, reload, tls};
use futures_util::FutureExt;
use poem::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use protocol::{ClientMessage, Close, CloseCode, SUBPROTOCOL};
use session::SocketSession;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use transport::Transport;
use vivarium_schema::Code;

/// How long a client may take to send `connection_init`, unless `http.arrival_ms_max` is shorter.
const INIT_WAIT_MAX: Duration = Duration::from_secs(10);
/// The memory of an idle socket, without its session, its subscriptions and TLS.
const SOCKET_BYTES: usize = 6 << 10;

/// Whether a request asks for a WebSocket.
pub fn is_upgrade(request: &Request) -> bool {
    request.method() == Method::GET
        && list(request.headers(), header::UPGRADE).any(|name| name.eq_ignore_ascii_case("websocket"))
}

/// Accepts a WebSocket. Most refusals follow as close codes, because browsers hide the status of a failed upgrade.
///
/// # Errors
/// 403 for a page whose origin is not allowed; 400 for a malformed upgrade or a token in the URL.
pub fn upgrade(context: &RequestContext<'_>, request: Request) -> Result<Response, HttpError> {
    context.check_origin(&request)?;
    credential::read(&request)?;
    let headers = request.headers();
    let is_valid = list(headers, header::SEC_WEBSOCKET_VERSION).eq(["13"])
        && list(headers, header::CONNECTION).any(|option| option.eq_ignore_ascii_case("upgrade"));
    let (true, Some(key), Ok(upgrading)) = (is_valid, headers.get(header::SEC_WEBSOCKET_KEY), request.take_upgrade())
    else {
        let message = "A WebSocket needs HTTP/1.1 with Connection: upgrade, Sec-WebSocket-Version: 13 and a \
                       Sec-WebSocket-Key. A proxy must forward these headers.";
        return Err(HttpError::bad_request(message).with_header(header::SEC_WEBSOCKET_VERSION, HeaderValue::from(13)));
    };
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "upgrade")
        .header(header::UPGRADE, "websocket")
        .header(header::SEC_WEBSOCKET_ACCEPT, transport::accept_key(key.as_bytes()))
        .header(REQUEST_ID, context.request_id);
    let (service, request_id) = (context.service.clone(), context.request_id.to_owned());
    let slot = if list(headers, header::SEC_WEBSOCKET_PROTOCOL).any(|name| name == SUBPROTOCOL) {
        response = response.header(header::SEC_WEBSOCKET_PROTOCOL, SUBPROTOCOL);
        service
            .occupancy()
            .open_stream(&service.metrics().live.websockets)
            .map_err(|refusal| refuse(&service, &refusal))
    } else {
        Err(Close::new(CloseCode::SubprotocolNotAcceptable, format!("Use the subprotocol {SUBPROTOCOL}.")))
    };
    let (client, request) = (request.remote_addr().as_socket_addr().copied(), Box::new(request));
    // Its messages are those of a visitor until it has sent a credential.
    let visitor = body::visitor(context);
    // Shutdown waits for this task through its slot.
    tokio::spawn(async move {
        let Ok(connection) = upgrading.await else { return };
        // Pings replace the timeouts of HTTP.
        let exemptions = service.exemptions();
        let _exemption = client.map(|client| exemptions.begin(client));
        let mut transport = Transport::new(connection, &service, visitor).await;
        let close = match &slot {
            Ok(slot) => {
                match AssertUnwindSafe(serve(&service, slot, &mut transport, request, &request_id)).catch_unwind().await
                {
                    Ok(Ok(close) | Err(close)) => close,
                    Err(_) => Close::internal(),
                }
            }
            Err(close) => close.clone(),
        };
        tracing::debug!(request_id, code = close.code as u16, "WebSocket closed");
        service.metrics().live.closed(close.code as u16);
        Box::pin(transport.close(close)).await;
    });
    Ok(response.finish())
}

/// Serves a socket until it must close; `Err` if the handshake failed.
async fn serve(
    service: &HttpService,
    slot: &StreamSlot,
    transport: &mut Transport,
    mut request: Box<Request>,
    request_id: &str,
) -> Result<Close, Close> {
    let credentials = tokio::select! {
        credentials = receive_init(transport) => credentials?,
        () = service.stopping() => return Err(Close::stopping()),
        () = tokio::time::sleep(INIT_WAIT_MAX.min(service.options().http.arrival_max())) => {
            return Err(Close::new(CloseCode::InitTimeout, "connection_init did not arrive in time."));
        }
    };
    request.headers_mut().extend(credentials);
    let context = RequestContext::of(service, &request, request_id).expect("the request was routed here");
    let refused = |refusal| refuse(service, &refusal);
    // Before the token is verified, so that no reload is missed.
    let reloads = service.services().auth.reloads();
    // Boxed, so that an idle socket does not keep the memory of this future.
    let mut caller = Box::pin(guard::admit(&context, &request)).await.map_err(refused)?;
    let token = caller.session.as_jwt().map(|_| credential::token_text(&request));
    let token_bytes = token.as_ref().map_or(0, |token| token.expose().len());
    let bytes = SOCKET_BYTES + tls::connection_bytes(&request) + token_bytes;
    drop(request);
    slot.check(caller.class()).map_err(refused)?;
    // A socket cannot replace its token, so operations after a refresh must not count as token reuse.
    caller.session = caller.session.established();
    let database = service.database(&caller).map_err(refused)?;
    let _slots = guard::hold(&context, &caller, database).map_err(refused)?;
    let connected = database.connect_session(&caller.session, caller.class(), bytes);
    let connected = connected.map_err(|full| refused(full.into()))?;
    transport.set_owner(body::owner(&context, &caller));
    let rights_changed = reload::rights_changed(&context, database, &caller.session, token, reloads);
    let rights_changed = rights_changed.map(|refusal| refuse(service, &refusal)).boxed();
    Ok(SocketSession::new(&context, &caller, database, &connected).run(transport, rights_changed).await)
}

/// Waits for `connection_init`, and returns the credentials in it.
async fn receive_init(transport: &mut Transport) -> Result<HeaderMap, Close> {
    loop {
        let Some(received) = transport.exchange().await? else { continue };
        match ClientMessage::parse(&received.text)? {
            ClientMessage::Init(credentials) => return Ok(credentials),
            ClientMessage::Subscribe { .. } => {
                return Err(Close::new(CloseCode::Unauthorized, "Send connection_init before subscribe."));
            }
            ClientMessage::Ping if transport.is_idle() => transport.send(protocol::PONG.into()),
            _ => {}
        }
    }
}

fn refuse(service: &HttpService, refusal: &HttpError) -> Close {
    service.counters().refused(refusal.code);
    let code = match refusal.code {
        Code::Unavailable | Code::DeadlineExceeded | Code::RateLimited => CloseCode::TryAgainLater,
        Code::BadUserInput => CloseCode::BadRequest,
        Code::InternalServerError => CloseCode::InternalServerError,
        _ => CloseCode::Forbidden,
    };
    Close::new(code, &refusal.message)
}

/// The elements of a comma-separated header.
fn list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}
