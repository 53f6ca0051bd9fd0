//! Reads an issuer's JWKS from a file, from a URL, or from where its discovery document says.

use super::key_set::KeySet;
use super::{Discovery, IssuerSettings};
use crate::{https, text_file};
use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;
use ureq::Agent;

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
        let agent = https::agent(settings.ca_file.as_deref(), settings.proxy.as_deref(), DOWNLOAD_TIME_MAX)?;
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

    /// Blocks until the keys are read. Also returns the document that has led to them, if any.
    pub fn load(&self) -> Result<(KeySet, Option<Discovery>), String> {
        let discovery = match self {
            KeySource::Discovery(issuer, agent) => Some(discover(issuer, agent)?),
            _ => None,
        };
        let location = discovery.as_ref().map_or(Ok(self.location()), |found| found.endpoint("jwks_uri"))?;
        let json = match self {
            KeySource::File(path) => File::open(path).and_then(read),
            KeySource::Url(_, agent) | KeySource::Discovery(_, agent) => download(agent, location),
        };
        let json = json.map_err(|error| format!("cannot read the JWKS {location}: {error}"))?;
        let keys = KeySet::parse(text_file::decode(&json).as_bytes());
        Ok((keys.map_err(|reason| format!("{location} is not a JWKS: {reason}"))?, discovery))
    }
}

fn discover(issuer: &str, agent: &Agent) -> Result<Discovery, String> {
    let url = Discovery::location(issuer);
    Discovery::parse(issuer, &download(agent, &url).map_err(|error| format!("cannot read {url}: {error}"))?)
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
