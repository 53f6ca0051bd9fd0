//! Reads an issuer's JWKS from a file or an https URL.

use super::IssuerSettings;
use super::key_set::KeySet;
use crate::{https, text_file};
use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

/// Hundreds of keys with their certificate chains.
const DOCUMENT_BYTES_MAX: u64 = 1 << 20;
/// Requests with an unknown `kid` wait for the download.
const DOWNLOAD_TIME_MAX: Duration = Duration::from_secs(5);

/// The location of a JWKS.
pub enum KeySource {
    File(String),
    Url(String, ureq::Agent),
}

impl KeySource {
    pub fn new(settings: &IssuerSettings) -> Result<KeySource, String> {
        if !settings.has_key_url() {
            return Ok(KeySource::File(settings.keys.clone()));
        }
        // No redirects: only the configuration decides where keys come from.
        let config = ureq::Agent::config_builder()
            .tls_config(https::client_config(settings.ca_file.as_deref())?)
            .https_only(true)
            .max_redirects(0)
            .proxy(None)
            .timeout_global(Some(DOWNLOAD_TIME_MAX))
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")));
        Ok(KeySource::Url(settings.keys.clone(), config.build().into()))
    }

    /// Blocks until the keys are read.
    pub fn load(&self) -> Result<KeySet, String> {
        let (KeySource::File(location) | KeySource::Url(location, _)) = self;
        let json = self.read().map_err(|error| format!("cannot read the JWKS {location}: {error}"))?;
        KeySet::parse(text_file::decode(&json).as_bytes())
            .map_err(|reason| format!("{location} is not a JWKS: {reason}"))
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        let reader: Box<dyn Read> = match self {
            KeySource::File(path) => Box::new(File::open(path)?),
            KeySource::Url(url, agent) => {
                let response = agent.get(url).call().map_err(io::Error::other)?;
                if response.status() != 200 {
                    return Err(io::Error::other(format!("status {}", response.status())));
                }
                Box::new(response.into_body().into_reader())
            }
        };
        let mut json = Vec::new();
        if reader.take(DOCUMENT_BYTES_MAX + 1).read_to_end(&mut json)? as u64 > DOCUMENT_BYTES_MAX {
            return Err(io::Error::other(format!("it is larger than {DOCUMENT_BYTES_MAX} bytes")));
        }
        Ok(json)
    }
}
