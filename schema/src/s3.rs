//! Signature version 4 of requests to an S3-compatible store, in headers or in a URL.
//!
//! It does no I/O and reads no clock. What it returns is sent as it is: the target is in the form that was signed.

use crate::hex;
use crate::percent_encode::{percent_decode, percent_encode};
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};

/// The longest time for which a URL can be signed: a week.
pub const EXPIRES_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// In place of the digest of a body that is not known yet.
const UNSIGNED_PAYLOAD: &str = "UNSIGNED-PAYLOAD";

/// The credentials of a store.
#[derive(Clone)]
pub struct Signer {
    /// The store's region, such as `us-east-1`.
    pub region: String,
    /// The public half of the key.
    pub access_key_id: String,
    /// The secret half.
    pub secret: Vec<u8>,
}

/// What a signature covers.
pub struct Request<'a> {
    /// In capitals.
    pub method: &'a str,
    /// The header `Host`.
    pub host: &'a str,
    /// The path and the query, percent-encoded.
    pub target: &'a str,
    /// The other headers to sign, with names in lower case.
    pub headers: &'a [(String, String)],
    /// The time of the signature, in seconds since 1970.
    pub time_seconds: u64,
}

/// A request that is signed in its headers.
pub struct Signed {
    /// The path and the query to send.
    pub target: String,
    /// The headers to add.
    pub headers: Vec<(String, String)>,
}

/// The parts of a request in their canonical form.
struct Canonical {
    path: String,
    query: Vec<(String, String)>,
    /// Ascending, each name once.
    headers: Vec<(String, String)>,
    /// `20130524T000000Z`.
    time: String,
}

impl Signer {
    /// Signs a request with its body.
    pub fn sign(&self, request: &Request<'_>, body: &[u8]) -> Signed {
        let payload = hex(&Sha256::digest(body));
        let mut headers = vec![
            ("x-amz-content-sha256".to_owned(), payload.clone()),
            ("x-amz-date".to_owned(), timestamp(request.time_seconds)),
        ];
        let canonical = Canonical::of(request, &headers);
        let authorization = format!(
            "{ALGORITHM} Credential={}/{},SignedHeaders={},Signature={}",
            self.access_key_id,
            self.scope(&canonical),
            canonical.header_names(),
            self.signature(request.method, &canonical, &payload)
        );
        headers.push(("authorization".to_owned(), authorization));
        Signed { target: canonical.target(), headers }
    }

    /// The path and the query of a URL with which anybody can send the request, with any body, until it expires.
    pub fn presign(&self, request: &Request<'_>, expires_seconds: u64) -> String {
        let mut canonical = Canonical::of(request, &[]);
        let parameters = [
            ("X-Amz-Algorithm", ALGORITHM.to_owned()),
            ("X-Amz-Credential", format!("{}/{}", self.access_key_id, self.scope(&canonical))),
            ("X-Amz-Date", canonical.time.clone()),
            ("X-Amz-Expires", expires_seconds.to_string()),
            ("X-Amz-SignedHeaders", canonical.header_names()),
        ];
        canonical.query.extend(parameters.map(|(name, value)| (name.to_owned(), percent_encode(value.as_bytes()))));
        canonical.query.sort();
        let signature = self.signature(request.method, &canonical, UNSIGNED_PAYLOAD);
        format!("{}&X-Amz-Signature={signature}", canonical.target())
    }

    fn scope(&self, canonical: &Canonical) -> String {
        format!("{}/{}/s3/aws4_request", canonical.date(), self.region)
    }

    fn signature(&self, method: &str, canonical: &Canonical, payload: &str) -> String {
        let headers = String::from_iter(canonical.headers.iter().map(|(name, value)| format!("{name}:{value}\n")));
        let request = [method, &canonical.path, &canonical.query_text(), &headers, &canonical.header_names(), payload];
        let digest = hex(&Sha256::digest(request.join("\n")));
        let text = [ALGORITHM, &canonical.time, &self.scope(canonical), &digest].join("\n");
        let parts = [canonical.date(), &self.region, "s3", "aws4_request", &text];
        hex(&parts.into_iter().fold([&b"AWS4"[..], &self.secret].concat(), |key, part| mac(&key, part)))
    }
}

impl Canonical {
    fn of(request: &Request<'_>, added: &[(String, String)]) -> Canonical {
        let (path, query) = request.target.split_once('?').unwrap_or((request.target, ""));
        let parameter = |text: &str| {
            let (name, value) = text.split_once('=').unwrap_or((text, ""));
            (percent_encode(&percent_decode(name)), percent_encode(&percent_decode(value)))
        };
        let mut query = Vec::from_iter(query.split('&').filter(|text| !text.is_empty()).map(parameter));
        query.sort();
        let mut given = [&[("host".to_owned(), request.host.to_owned())][..], request.headers, added].concat();
        given.sort_by(|one, other| one.0.cmp(&other.0));
        let joined = |alike: &[(String, String)]| {
            let values = alike.iter().map(|(_, value)| Vec::from_iter(value.split_ascii_whitespace()).join(" "));
            (alike[0].0.clone(), Vec::from_iter(values).join(","))
        };
        Canonical {
            // The store decodes the whole path before it compares, so an encoded slash is a slash.
            path: Vec::from_iter(percent_decode(path).split(|byte| *byte == b'/').map(percent_encode)).join("/"),
            query,
            headers: given.chunk_by(|one, next| one.0 == next.0).map(joined).collect(),
            time: timestamp(request.time_seconds),
        }
    }

    fn date(&self) -> &str {
        self.time.split('T').next().unwrap_or_default()
    }

    fn header_names(&self) -> String {
        Vec::from_iter(self.headers.iter().map(|(name, _)| name.as_str())).join(";")
    }

    fn query_text(&self) -> String {
        Vec::from_iter(self.query.iter().map(|(name, value)| format!("{name}={value}"))).join("&")
    }

    fn target(&self) -> String {
        if self.query.is_empty() { self.path.clone() } else { format!("{}?{}", self.path, self.query_text()) }
    }
}

fn mac(key: &[u8], text: &str) -> Vec<u8> {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

fn timestamp(seconds: u64) -> String {
    let time = jiff::Timestamp::from_second(seconds.cast_signed()).unwrap_or(jiff::Timestamp::MAX);
    time.strftime("%Y%m%dT%H%M%SZ").to_string()
}
