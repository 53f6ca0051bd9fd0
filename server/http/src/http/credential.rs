//! Reads the identity that a request claims. Nothing is verified here, and no message repeats a credential.

use super::response::HttpError;
use crate::auth::jwt::TOKEN_BYTES_MAX;
use poem::Request;
use poem::http::{HeaderMap, HeaderName, HeaderValue, header};
use std::collections::BTreeSet;
use std::net::IpAddr;
use vivarium_schema::auth::{Secret, Token, ViewAs};

/// Longer headers are not parsed.
const HEADER_BYTES_MAX: usize = "Bearer ".len() + TOKEN_BYTES_MAX;
/// The prefixes of Vivarium's own tokens.
const PREFIXES: [&str; 3] = ["vivk_", "vivs_", "vivr_"];
pub static VIEW_AS: HeaderName = HeaderName::from_static("vivarium-as");
pub static FORWARDED: HeaderName = HeaderName::from_static("vivarium-forwarded");

/// The content of `Authorization`.
#[derive(Clone, Copy)]
pub enum Credential<'a> {
    Absent,
    /// One of Vivarium's tokens; `None` if its format or checksum is wrong.
    Token(Option<Token>),
    /// Another bearer token, which may be a JWT.
    Bearer(&'a str),
    /// Anything else, with a reason for the log.
    Unsupported(&'static str),
}

/// Reads the credential.
///
/// # Errors
/// 400 for several `Authorization` headers, or a token in the URL.
pub fn read(request: &Request) -> Result<Credential<'_>, HttpError> {
    if request.uri().query().is_some_and(holds_token) {
        return Err(HttpError::bad_request(
            "A token in a URL is not accepted, because URLs end up in logs. Replace that token, and send the new one as \
             Authorization: Bearer TOKEN.",
        ));
    }
    // Client libraries commonly send an empty header while no user is signed in.
    let Some(value) = single(request.headers(), &header::AUTHORIZATION)?.filter(|value| !value.is_empty()) else {
        return Ok(Credential::Absent);
    };
    if value.len() > HEADER_BYTES_MAX {
        return Ok(Credential::Unsupported("the header is longer than 16 KiB"));
    }
    Ok(match bearer(value) {
        Some(token) if PREFIXES.iter().any(|prefix| token.starts_with(prefix)) => {
            Credential::Token(Token::parse(token))
        }
        Some(token) => Credential::Bearer(token),
        None => Credential::Unsupported("the header is not of the form Bearer TOKEN"),
    })
}

/// The text of the bearer token; empty if there is none.
pub fn token_text(request: &Request) -> Secret {
    Secret::new(request.headers().get(header::AUTHORIZATION).and_then(bearer).unwrap_or_default().to_owned())
}

fn bearer(value: &HeaderValue) -> Option<&str> {
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Reads `Vivarium-As`, and returns its text too.
///
/// # Errors
/// 400 if it is malformed or repeated.
pub fn view_as(headers: &HeaderMap) -> Result<Option<(ViewAs, &str)>, HttpError> {
    let Some(value) = single(headers, &VIEW_AS)? else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| text.len() <= HEADER_BYTES_MAX);
    text.and_then(parse_view_as).zip(text).map(Some).ok_or_else(|| {
        HttpError::bad_request("Vivarium-As must be role=NAME,NAME or user=ID_OR_LOGIN, percent-encoded.")
    })
}

fn parse_view_as(text: &str) -> Option<ViewAs> {
    let decode = |text: &str| percent_decode(text.trim()).filter(|text| !text.is_empty());
    match text.split_once('=')? {
        ("role", roles) => roles.split(',').map(decode).collect::<Option<BTreeSet<_>>>().map(ViewAs::Roles),
        ("user", user) => decode(user).map(ViewAs::User),
        _ => None,
    }
}

/// The text of the key and the address in `Vivarium-Forwarded`; `None` if the header is absent, repeated or malformed.
pub fn forwarded(headers: &HeaderMap) -> Option<(&str, IpAddr)> {
    let (first, second) = single(headers, &FORWARDED).ok()??.to_str().ok()?.split_once(';')?;
    let parameter = |name| [first, second].into_iter().find_map(|part| part.trim().strip_prefix(name));
    Some((parameter("key=").filter(|key| !key.contains(';'))?, parameter("for=")?.parse().ok()?))
}

/// A proxy and this server could each pick a different one of repeated headers.
fn single<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Result<Option<&'a HeaderValue>, HttpError> {
    let mut values = headers.get_all(name).iter();
    match (values.next(), values.next()) {
        (first, None) => Ok(first),
        _ => Err(HttpError::bad_request(format!("The request has several {name} headers. Send one."))),
    }
}

fn holds_token(query: &str) -> bool {
    let mut parameters = query.split('&').filter_map(|parameter| parameter.split_once('='));
    parameters.any(|(name, value)| name == "access_token" || name == "authorization" || Token::parse(value).is_some())
}

/// Unlike form decoding, this keeps `+`, which mail addresses contain.
pub fn percent_decode(text: &str) -> Option<String> {
    let bytes = vivarium_schema::percent_decode(text);
    // Each escape shortens the text by two bytes, and a stray `%` does not.
    if bytes.len() + 2 * text.matches('%').count() != text.len() {
        return None;
    }
    String::from_utf8(bytes).ok()
}
