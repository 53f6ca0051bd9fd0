//! Cross-origin resource sharing for the routes that apps call. Credentials travel in a header, never in cookies.

use super::host;
use crate::config::patterns::matches;
use poem::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use vivarium_storage::runtime::mutant;

const EXPOSED: &str = "Vivarium-Version, Vivarium-Expires, Server-Timing, X-Request-Id, Retry-After, ETag, \
                       WWW-Authenticate, Link, Location, Preference-Applied, Vivarium-Avoid, Content-Range, \
                       Content-Disposition, Accept-Ranges, Vivarium-Region, Date";
/// Two hours, the longest that Chromium caches a preflight.
const MAX_AGE_SECONDS: u32 = 7_200;
static FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// The playground sends it with every request.
static PLAYGROUND: HeaderName = HeaderName::from_static("vivarium-playground");

/// The origins whose pages may call the server.
#[derive(Clone, Debug)]
pub struct Cors {
    /// `http.origins`.
    pub origins: Vec<String>,
    /// Also allows every port of localhost.
    pub localhost: bool,
}

impl Cors {
    /// Whether the request's page may be anybody's, because a wildcard allows it.
    pub fn allows_by_wildcard(&self, headers: &HeaderMap) -> bool {
        let origin = headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok()).unwrap_or_default();
        self.origins.iter().any(|listed| listed == "*" || (listed.contains('*') && matches(listed, origin)))
    }

    /// The request's `Origin`, if it is allowed.
    pub fn allowed_origin(&self, headers: &HeaderMap) -> Option<HeaderValue> {
        let value = headers.get(header::ORIGIN)?;
        let origin = value.to_str().ok()?;
        let is_localhost = || authority(origin).is_some_and(|name| host::is_local(host::without_port(name)));
        let is_listed = self.origins.iter().any(|listed| listed == "*" || matches(listed, origin));
        (is_listed || (self.localhost && is_localhost())).then(|| value.clone())
    }

    /// Whether a request comes from a non-browser client, the same origin, or an allowed origin.
    pub fn admits(&self, request: &Request) -> bool {
        let headers = request.headers();
        // Behind the page's own proxy `Origin` may differ from `Host`; pages cannot set `Sec-Fetch-Site`.
        !is_cross_origin(request)
            || headers.get(&FETCH_SITE).is_some_and(|site| site == "same-origin")
            || self.allowed_origin(headers).is_some()
    }

    /// Lets the allowed origin read a response, whatever its status.
    pub fn share(&self, origin: Option<HeaderValue>, headers: &mut HeaderMap) {
        if self.localhost || !self.origins.is_empty() {
            headers.append(header::VARY, HeaderValue::from_static("Origin"));
        }
        if let Some(origin) = origin {
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(EXPOSED));
        }
    }
}

/// Whether this is a CORS preflight request.
pub fn is_preflight(request: &Request) -> bool {
    request.method() == Method::OPTIONS && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

/// Grants the preflight of an allowed origin. All request headers pass, because client libraries add their own.
pub fn grant(request: &Request) -> Response {
    let mut response = Response::builder()
        .status(StatusCode::NO_CONTENT)
        .header(header::ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD, POST, PUT, PATCH, DELETE")
        .header(header::ACCESS_CONTROL_MAX_AGE, MAX_AGE_SECONDS)
        .header(header::VARY, "Access-Control-Request-Headers");
    for names in request.headers().get_all(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        response = response.header(header::ACCESS_CONTROL_ALLOW_HEADERS, names);
    }
    response.finish()
}

/// Whether a page of another origin made the request.
pub fn is_cross_origin(request: &Request) -> bool {
    let headers = request.headers();
    let is_own = |origin: &HeaderValue| {
        let names = origin.to_str().ok().and_then(authority).zip(host::authority(request));
        names.is_some_and(|(origin, host)| origin.eq_ignore_ascii_case(host))
    };
    headers.get(&FETCH_SITE).is_some_and(|site| site != "same-origin" && site != "none")
        || headers.get(header::ORIGIN).is_some_and(|origin| !is_own(origin))
}

/// Whether a browser's page other than the playground made the request. Behind its development server's proxy, an app
/// has the same origin as this server.
pub fn is_from_app_page(request: &Request) -> bool {
    let headers = request.headers();
    let is_browser = headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    // Browsers leave `Sec-Fetch-Site` out of WebSocket handshakes and of plain HTTP to other machines. Programs send
    // the other two headers too.
    let is_page = headers.get(&FETCH_SITE).is_some_and(|site| site != "none")
        || (is_browser && (headers.contains_key(header::ORIGIN) || headers.contains_key(header::REFERER)));
    is_page && !headers.contains_key(&PLAYGROUND) && !mutant("proxied-page-is-admin")
}

fn authority(origin: &str) -> Option<&str> {
    origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"))
}
