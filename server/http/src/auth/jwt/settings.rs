//! The `[auth.issuer]` table of the configuration.

use serde::Deserialize;
use std::path::PathBuf;
use ureq::http::Uri;

/// The issuer whose tokens a database accepts.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssuerSettings {
    /// The exact value of `iss`.
    pub issuer: String,
    /// The exact value of `aud`, or of one of its items.
    pub audience: String,
    /// The JWKS: a file or an https URL.
    pub keys: String,
    /// The claim that holds a role or a list of roles: its name, or a dotted path.
    pub roles: Option<String>,
    /// Certificate authorities to trust for `keys`, instead of the system's.
    pub ca_file: Option<PathBuf>,
}

impl IssuerSettings {
    /// Checks the settings without I/O.
    ///
    /// # Errors
    /// A message fragment that names the invalid setting.
    pub fn validate(&self) -> Result<(), String> {
        for (name, value) in [("issuer", &self.issuer), ("audience", &self.audience), ("keys", &self.keys)] {
            if value.is_empty() {
                return Err(format!("`{name}` must not be empty"));
            }
        }
        let is_https = self.keys.parse::<Uri>().is_ok_and(|url| url.scheme_str() == Some("https"));
        if self.has_key_url() && !is_https {
            return Err(format!("`keys` must be a file or an https URL, not \"{}\"", self.keys));
        }
        Ok(())
    }

    pub(super) fn has_key_url(&self) -> bool {
        self.keys.contains("://")
    }
}
