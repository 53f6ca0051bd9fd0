//! `tx.signUrl`: a URL with which a client sends one request to an S3-compatible store by itself.
//!
//! Invariant: the URL names one object below its destination, and an upload has its length signed.

use super::Endpoints;
use super::outgoing::checked_path;
use crate::catalog::Scalar;
use crate::percent_encode::percent_encode;
use crate::{Input, s3, scalar};
use serde::Deserialize;
use std::collections::BTreeMap;
use vivarium_storage::Value;

const METHODS: [&str; 4] = ["GET", "HEAD", "PUT", "DELETE"];
/// Long enough to begin a transfer, which may then take longer.
const EXPIRES_DEFAULT: &str = "PT10M";
const MICROS_A_SECOND: i64 = 1_000_000;

/// A destination with `s3`.
#[derive(Clone)]
pub struct ObjectStore {
    /// `https` or `http`.
    pub scheme: String,
    /// With its port, unless that is the scheme's.
    pub host: String,
    /// What precedes the paths of objects, without a slash at its end.
    pub path: String,
    /// Its credentials.
    pub signer: s3::Signer,
}

/// The arguments of `tx.signUrl`.
#[derive(Deserialize)]
pub(super) struct UrlQuestion {
    destination: String,
    request: UrlOptions,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object like { method: \"GET\", path: ... }")]
struct UrlOptions {
    method: Option<String>,
    path: String,
    length: Option<u64>,
    #[serde(rename = "type")]
    media_type: Option<String>,
    #[serde(default)]
    query: BTreeMap<String, String>,
    expires: Option<String>,
}

impl UrlQuestion {
    /// The error is a message fragment.
    pub(super) fn answer(&self, endpoints: &Endpoints, now_micros: i64) -> Result<String, String> {
        endpoints.destination(&self.destination)?;
        let store = endpoints.stores.get(&self.destination).ok_or_else(|| {
            format!(
                "the destination is not an object store: add s3 to functions{}.destinations.{}",
                endpoints.section, self.destination
            )
        })?;
        let method = self.request.method.as_deref().unwrap_or("GET").to_ascii_uppercase();
        if !METHODS.contains(&method.as_str()) {
            return Err(format!("method is one of {}", METHODS.join(", ")));
        }
        let request = s3::Request {
            method: &method,
            host: &store.host,
            target: &format!("{}{}", store.path, self.request.target()?),
            headers: &self.request.headers(&method)?,
            time_seconds: (now_micros / MICROS_A_SECOND).cast_unsigned(),
        };
        let target = store.signer.presign(&request, self.request.expires_seconds()?);
        Ok(format!("{}://{}{target}", store.scheme, store.host))
    }
}

impl UrlOptions {
    fn target(&self) -> Result<String, String> {
        let path = checked_path(&self.path)?;
        // Either would let a client's file name address the bucket, or an object's permissions.
        if path.contains('?') || path.to_ascii_lowercase().replace("%2f", "/").trim_matches(['/', '.']).is_empty() {
            return Err("path must specify one object, and cannot contain \"?\": use encodeURIComponent for its parts"
                .to_owned());
        }
        let parameter = |(name, value): (&String, &String)| {
            format!("{}={}", percent_encode(name.as_bytes()), percent_encode(value.as_bytes()))
        };
        Ok(format!("{path}?{}", Vec::from_iter(self.query.iter().map(parameter)).join("&")))
    }

    fn headers(&self, method: &str) -> Result<Vec<(String, String)>, String> {
        match (method == "PUT", self.length, &self.media_type) {
            (true, None, _) => Err("a PUT needs its length in bytes, or the client could store any amount".to_owned()),
            (true, _, Some(given)) if !given.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) => {
                Err("type must be one line of ASCII".to_owned())
            }
            (true, Some(length), given) => {
                let media_type =
                    given.iter().filter(|it| !it.is_empty()).map(|it| ("content-type".to_owned(), it.clone()));
                Ok([("content-length".to_owned(), length.to_string())].into_iter().chain(media_type).collect())
            }
            (false, None, None) => Ok(Vec::new()),
            (false, ..) => Err("only a PUT has a length and a type".to_owned()),
        }
    }

    fn expires_seconds(&self) -> Result<u64, String> {
        let given = Input::String(self.expires.as_deref().unwrap_or(EXPIRES_DEFAULT).to_owned());
        let seconds = match scalar::coerce(Scalar::Duration, None, &given) {
            Ok(Value::Duration(micros)) => u64::try_from(micros / MICROS_A_SECOND).ok(),
            _ => None,
        };
        let seconds = seconds.filter(|seconds| (1..=s3::EXPIRES_SECONDS_MAX).contains(seconds));
        seconds.ok_or_else(|| "expires is a duration from \"PT1S\" to \"P7D\"".to_owned())
    }
}
