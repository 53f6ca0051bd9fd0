//! `Prefer: keep-alive`: sends bytes while a request runs, so that no proxy takes a long command for a dead server.
//!
//! 1. A response that is ready within [`INTERVAL`] is sent as it is.
//! 2. Otherwise the server answers 200 with the type `message/http`, and sends an empty line in each interval.
//! 3. The real response follows in that body, as an HTTP/1.1 message: its status line, its headers and its body.
//!
//! If the client leaves, the request ends as it does without the preference.

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use poem::http::{HeaderMap, header};
use poem::{Body, Response};
use std::time::Duration;
use tokio::time::timeout;
use vivarium_storage::runtime::BoxFuture;

/// The token in `Prefer`.
pub const PREFERENCE: &str = "keep-alive";
/// The type of a body that holds the real response.
pub const MEDIA_TYPE: &str = "message/http";

/// Well below the idle timeout that the manual asks of a proxy.
const INTERVAL: Duration = Duration::from_secs(5);

/// Whether a request asks for it.
pub(super) fn is_preferred(headers: &HeaderMap) -> bool {
    super::action::prefers(headers, PREFERENCE)
}

/// The response of `request`, or one that keeps the connection busy until it can carry that response.
pub(super) async fn respond(mut request: BoxFuture<'static, Response>) -> Response {
    if let Ok(response) = timeout(INTERVAL, &mut request).await {
        return response;
    }

    let empty_line = || stream::iter([Ok(Bytes::from_static(b"\r\n"))]).boxed();
    let parts = stream::unfold(Some(request), move |running| async move {
        let mut request = running?;
        Some(match timeout(INTERVAL, &mut request).await {
            Ok(response) => {
                let head = stream::iter([Ok(head_of(&response))]);
                (head.chain(response.into_body().into_bytes_stream()).boxed(), None)
            }
            Err(_) => (empty_line(), Some(request)),
        })
    });
    Response::builder()
        .content_type(MEDIA_TYPE)
        .header("preference-applied", PREFERENCE)
        .header(header::CACHE_CONTROL, "no-store")
        // Otherwise nginx holds the lines back from a second proxy in front of it.
        .header("x-accel-buffering", "no")
        .body(Body::from_bytes_stream::<_, _, std::io::Error>(empty_line().chain(parts.flatten())))
}

/// The status line and the headers, with the empty line that ends them.
fn head_of(response: &Response) -> Bytes {
    let mut head = format!("HTTP/1.1 {}\r\n", response.status()).into_bytes();
    for (name, value) in response.headers() {
        head.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
    }
    head.extend(b"\r\n");
    head.into()
}
