//! Reads the real response out of one that the server has kept alive: see [`vivarium_http::keep_alive`].

use super::Response;
use std::io::{self, ErrorKind};

const END_OF_HEAD: &[u8] = b"\r\n\r\n";

/// The response in a body of the type `message/http`.
///
/// # Errors
/// When the body ends before the response's head does.
pub(super) fn unwrap(mut body: Vec<u8>) -> io::Result<Response> {
    let cut_short = || io::Error::from(ErrorKind::UnexpectedEof);
    let message = body.trim_ascii_start();
    let head_bytes = message.windows(END_OF_HEAD.len()).position(|bytes| bytes == END_OF_HEAD).ok_or_else(cut_short)?;
    let head = String::from_utf8_lossy(&message[..head_bytes]);

    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).ok_or_else(cut_short)?;
    let retry_after = head.lines().find_map(|line| line.strip_prefix("retry-after: ")?.parse().ok());

    let start = body.len() - message.len() + head_bytes + END_OF_HEAD.len();
    Ok(Response { status, retry_after, body: body.split_off(start) })
}
