//! Serves the embedded playground and the manual under a same-origin content security policy.
//!
//! The HTML carries a fresh nonce. Assets are compressed once and tagged by their hash.

use super::encoding::{CompressionLevel, Encoding};
use super::service::HttpService;
use poem::http::{HeaderMap, HeaderValue, StatusCode, header};
use poem::{Request, Response};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};
use url::form_urlencoded;
use vivarium_manual::Manual;
use vivarium_playground::{Asset, NONCE};
use vivarium_schema::hex;

/// No inline script, no inline style without the nonce, no other origin: stored strings cannot execute.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-__CSP_NONCE__'; \
                      img-src 'self' data:; font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; \
                      frame-src 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'";

/// The document in which the page shows the report of a simulation, which has inline script and style.
const FRAME: &str = "report.html";
/// A report may come from anybody, so it gets an origin of its own and no network.
const FRAME_POLICY: &str = "sandbox allow-scripts; default-src 'none'; script-src 'unsafe-inline'; \
                            style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; \
                            frame-ancestors 'self'";

/// Where the page's files are, as its build writes it into the HTML. They name each other by relative addresses.
const BASE: &str = "/playground/";

const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=utf-8";

/// The HTML for `/`, `/graphql` and client-side routes below `/playground/`. Its nonce is fresh: knowing it allows
/// injecting styles.
pub fn home(service: &HttpService) -> Response {
    let page = vivarium_playground::get("index.html").expect("the page is embedded when this is compiled");
    let (nonce, prefix) = (format!("{:032x}", service.nonce()), &service.options().http.path_prefix);
    let text = String::from_utf8_lossy(page.bytes).replace(NONCE, &nonce).replace(BASE, &format!("{prefix}{BASE}"));
    let mut response = Response::builder().status(StatusCode::OK).body(text);
    let headers = response.headers_mut();
    protect(headers, page.media_type);
    let policy = HeaderValue::from_str(&POLICY.replace(NONCE, &nonce)).expect("a policy and hexadecimal digits");
    headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::VARY, HeaderValue::from_static("Accept"));
    response
}

/// Serves `path` below `/playground/`: an asset, a file of the manual, the HTML for a client-side route, or `None`.
pub fn below(service: &HttpService, path: &str, request: &Request) -> Option<Response> {
    match vivarium_playground::get(path) {
        Some(_) if path == "index.html" => Some(home(service)),
        Some(asset) => Some(file(path, asset, request)),
        None if path.rsplit('/').next().is_some_and(|last| last.contains('.')) => manual(path, request),
        None => Some(home(service)),
    }
}

/// The manual's table of contents, a search, `llms.txt` or a page.
fn manual(path: &str, request: &Request) -> Option<Response> {
    static CONTENTS: OnceLock<String> = OnceLock::new();
    let asset = match path {
        "search.json" => return Some(search(request)),
        "manual.json" => {
            Asset { bytes: CONTENTS.get_or_init(|| Manual::get().contents_json()).as_bytes(), media_type: JSON }
        }
        _ => {
            let (_, text) = Manual::get().files().find(|(known, _)| *known == path)?;
            Asset { bytes: text.as_bytes(), media_type: TEXT }
        }
    };
    Some(file(path, asset, request))
}

fn search(request: &Request) -> Response {
    let mut parameters = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    let words = parameters.find(|(name, _)| name == "q").map(|(_, words)| words).unwrap_or_default();

    let mut response = Response::builder().status(StatusCode::OK).body(Manual::get().search_json(&words));
    protect(response.headers_mut(), JSON);
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    response
}

fn file(path: &str, asset: Asset, request: &Request) -> Response {
    // Fonts are compressed already.
    let encoding = if asset.media_type == "font/woff2" { Encoding::Plain } else { Encoding::choose(request.headers()) };
    let encoded = encoded(path, asset, encoding);
    let known = request.headers().get(header::IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let is_known = known.is_some_and(|known| super::schema::matches_tag(known, encoded.tag));
    let mut response = if is_known {
        Response::builder().status(StatusCode::NOT_MODIFIED).finish()
    } else {
        Response::builder().status(StatusCode::OK).body(encoded.bytes)
    };
    let headers = response.headers_mut();
    protect(headers, asset.media_type);
    if path == FRAME {
        headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(FRAME_POLICY));
    }
    if let Some(name) = encoding.name() {
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static(name));
    }
    headers.insert(header::ETAG, HeaderValue::from_str(encoded.tag).expect("a tag is hexadecimal"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    headers.insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    response
}

fn protect(headers: &mut HeaderMap, media_type: &'static str) {
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert("cross-origin-opener-policy", HeaderValue::from_static("same-origin"));
}

/// An encoded asset, cached for the life of the process.
#[derive(Clone, Copy)]
struct Encoded {
    bytes: &'static [u8],
    tag: &'static str,
}

/// Cached per file and encoding; there are few of both.
fn encoded(path: &str, asset: Asset, encoding: Encoding) -> Encoded {
    static MADE: OnceLock<Mutex<BTreeMap<(String, Encoding), Encoded>>> = OnceLock::new();
    let mut made = MADE.get_or_init(Mutex::default).lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    *made.entry((path.to_owned(), encoding)).or_insert_with(|| {
        let bytes = match encoding {
            Encoding::Plain => asset.bytes,
            _ => Vec::leak(encoding.encode(asset.bytes, CompressionLevel::Thorough)),
        };
        Encoded { bytes, tag: String::leak(entity_tag(bytes)) }
    })
}

fn entity_tag(bytes: &[u8]) -> String {
    format!("\"{}\"", hex(&Sha256::digest(bytes)[..16]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoded_file_is_smaller_and_has_a_tag_of_its_own() {
        let asset = vivarium_playground::get("assets/app.js").unwrap();
        let [plain, gzip, brotli] =
            [Encoding::Plain, Encoding::Gzip, Encoding::Brotli].map(|one| encoded("assets/app.js", asset, one));
        assert!(brotli.bytes.len() < gzip.bytes.len() && gzip.bytes.len() < plain.bytes.len());
        assert!(plain.tag != gzip.tag && gzip.tag != brotli.tag);
        let mut back = Vec::new();
        brotli::BrotliDecompress(&mut &brotli.bytes[..], &mut back).unwrap();
        assert_eq!(back, asset.bytes);
    }
}
