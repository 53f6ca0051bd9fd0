//! Reads an issuer's JWKS from a file, from a URL, or from where its discovery document says.

use super::IssuerSettings;
use super::key_set::KeySet;
use crate::{https, text_file};
use serde_json::Value;
use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;
use ureq::Agent;
use ureq::http::Uri;

/// Hundreds of keys with their certificate chains.
const DOCUMENT_BYTES_MAX: u64 = 1 << 20;
/// Requests with an unknown `kid` wait for the download.
const DOWNLOAD_TIME_MAX: Duration = Duration::from_secs(5);
/// The minimum interval between reads for unknown `kid`s, so that made-up ones cannot flood the issuer or the disk.
const DOWNLOAD_INTERVAL_MIN: Duration = Duration::from_secs(5);
const FILE_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The location of a JWKS.
pub enum KeySource {
    File(String),
    Url(String, Agent),
    /// The issuer.
    Discovery(String, Agent),
}

impl KeySource {
    /// The source of valid settings.
    pub fn new(settings: &IssuerSettings) -> Result<KeySource, String> {
        if let Some(file) = settings.keys.as_ref().filter(|keys| !keys.contains("://")) {
            return Ok(KeySource::File(file.clone()));
        }
        // The error is dropped, since it may quote the proxy's password.
        let proxy = settings.proxy.as_deref().map(ureq::Proxy::new).transpose();
        // No redirects, and no proxy of the environment: only the configuration decides where keys come from.
        let config = Agent::config_builder()
            .tls_config(https::client_config(settings.ca_file.as_deref())?)
            .max_redirects(0)
            .proxy(proxy.map_err(|_| "`proxy` must be a URL such as http://proxy.example.com:3128")?)
            .timeout_global(Some(DOWNLOAD_TIME_MAX))
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")));
        let agent = config.build().into();
        Ok(match &settings.keys {
            Some(url) => KeySource::Url(url.clone(), agent),
            None => KeySource::Discovery(settings.issuer.clone(), agent),
        })
    }

    /// The file, the URL or the issuer.
    pub fn location(&self) -> &str {
        let (KeySource::File(location) | KeySource::Url(location, _) | KeySource::Discovery(location, _)) = self;
        location
    }

    /// The least time between two reads.
    pub fn interval_min(&self) -> Duration {
        if matches!(self, KeySource::File(_)) { FILE_INTERVAL_MIN } else { DOWNLOAD_INTERVAL_MIN }
    }

    /// Blocks until the keys are read.
    pub fn load(&self) -> Result<KeySet, String> {
        let location = match self {
            KeySource::Discovery(issuer, agent) => discover(issuer, agent)?,
            _ => self.location().to_owned(),
        };
        let json = match self {
            KeySource::File(path) => File::open(path).and_then(read),
            KeySource::Url(_, agent) | KeySource::Discovery(_, agent) => download(agent, &location),
        };
        let json = json.map_err(|error| format!("cannot read the JWKS {location}: {error}"))?;
        KeySet::parse(text_file::decode(&json).as_bytes())
            .map_err(|reason| format!("{location} is not a JWKS: {reason}"))
    }
}

/// The URL of an issuer's keys, by OpenID Connect Discovery.
fn discover(issuer: &str, agent: &Agent) -> Result<String, String> {
    let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let json = download(agent, &url).map_err(|error| format!("cannot read {url}: {error}"))?;
    let document: Value = serde_json::from_slice(&json).map_err(|error| format!("{url} is not JSON: {error}"))?;
    if document["issuer"] != issuer {
        return Err(format!("{url} is of the issuer {}: set `issuer` to exactly that", document["issuer"]));
    }
    // An issuer elsewhere must not point this node to its own loopback.
    let is_allowed = |keys: &&str| {
        keys.starts_with("https://")
            || issuer.starts_with("http://") && keys.parse::<Uri>().is_ok_and(|keys| https::is_confidential(&keys))
    };
    let keys = document["jwks_uri"].as_str().filter(is_allowed);
    keys.map(str::to_owned).ok_or_else(|| format!("{url} has no https URL in jwks_uri"))
}

fn download(agent: &Agent, url: &str) -> io::Result<Vec<u8>> {
    let response = agent.get(url).call().map_err(io::Error::other)?;
    if response.status() != 200 {
        return Err(io::Error::other(format!("status {}", response.status())));
    }
    read(response.into_body().into_reader())
}

fn read(reader: impl Read) -> io::Result<Vec<u8>> {
    let mut json = Vec::new();
    if reader.take(DOCUMENT_BYTES_MAX + 1).read_to_end(&mut json)? as u64 > DOCUMENT_BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {DOCUMENT_BYTES_MAX} bytes")));
    }
    Ok(json)
}
