//! Checks the `Host` header against DNS rebinding.

use super::response::HttpError;
use crate::config::patterns::matches_host;
use poem::Request;
use poem::http::{StatusCode, Version, header::HOST};
use std::net::IpAddr;
use vivarium_schema::Code;

/// Accepts a request whose host is this machine or a configured name.
///
/// A page at `evil.example` may let its name resolve to 127.0.0.1 (DNS rebinding); its requests carry that name.
///
/// # Errors
/// When the host is not allowed, missing where HTTP requires it, or repeated.
pub fn check(request: &Request, allowed: &[String]) -> Result<(), HttpError> {
    let mut given = request.headers().get_all(HOST).iter();
    let first = given.next();
    if given.next().is_some() || (first.is_none() && request.version() == Version::HTTP_11) {
        let message = "A request must have exactly one Host header, with the name of this server.";
        return Err(HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message));
    }
    let host = authority(request);
    let is_allowed = |host: &str| is_local(without_port(host)) || allowed.iter().any(|one| matches_host(one, host));
    if host.is_some_and(is_allowed) {
        return Ok(());
    }
    Err(HttpError::new(
        StatusCode::MISDIRECTED_REQUEST,
        Code::Forbidden,
        format!(
            "This server responds only to localhost and its configured hosts, and the request specifies {:?}. If that \
             is meant to be this server, add the name with --host, or to http.hosts in its configuration.",
            host.unwrap_or("no host")
        ),
    ))
}

/// The host and port that a request names.
pub fn authority(request: &Request) -> Option<&str> {
    request.uri().authority().map(|authority| authority.as_str()).or_else(|| request.headers().get(HOST)?.to_str().ok())
}

/// The host of an authority.
pub fn without_port(value: &str) -> &str {
    match value.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => value,
    }
}

/// Whether a host is a loopback name or address. All names below `localhost` are reserved for that (RFC 6761).
pub fn is_local(host: &str) -> bool {
    // "localhost." is the fully qualified form of the same name.
    let host = host.strip_suffix('.').unwrap_or(host);
    if host == "127.0.0.1" || host.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost")) {
        return true;
    }
    let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
    bare.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(hosts: &[&str], version: Version) -> Option<u16> {
        let mut request = Request::builder().uri_str("/graphql").version(version);
        for host in hosts {
            request = request.header(HOST, *host);
        }
        check(&request.finish(), &["db.internal".to_owned()]).err().map(|refusal| refusal.status.as_u16())
    }

    fn passes(host: &str) -> bool {
        status(&[host], Version::HTTP_11).is_none()
    }

    #[test]
    fn names_of_this_machine_pass_and_others_do_not() {
        for host in [
            "localhost",
            "localhost:4000",
            "LOCALHOST",
            "127.0.0.1:1",
            "127.9.9.9",
            "[::1]:4000",
            "[::1]",
            "db.internal:80",
            "localhost.",
            "db.app.localhost:4000",
            "localhost.:4000",
        ] {
            assert!(passes(host), "{host}");
        }
        for host in [
            "evil.example",
            "localhost.evil.example",
            "192.168.0.1",
            "127.0.0.1.nip.io:4000",
            "",
            ":4000",
            "[::2]",
            "mylocalhost",
        ] {
            assert!(!passes(host), "{host}");
        }
    }

    #[test]
    fn a_request_has_one_host() {
        assert_eq!(status(&[], Version::HTTP_11), Some(400));
        assert_eq!(status(&["localhost", "localhost"], Version::HTTP_11), Some(400));
        // HTTP/1.0 needs no Host header, but without one the target cannot be verified.
        assert_eq!(status(&[], Version::HTTP_10), Some(421));
        assert_eq!(status(&["evil.example"], Version::HTTP_11), Some(421));
    }
}
