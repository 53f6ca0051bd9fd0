//! An issuer's document of OpenID Connect Discovery.

use crate::https;
use serde_json::Value;
use ureq::http::Uri;

/// The document, once it is known to be the issuer's own.
pub struct Discovery {
    issuer: String,
    document: Value,
}

impl Discovery {
    /// Where an issuer has it.
    pub(super) fn location(issuer: &str) -> String {
        format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
    }

    pub(super) fn parse(issuer: &str, json: &[u8]) -> Result<Discovery, String> {
        let url = Discovery::location(issuer);
        let document: Value = serde_json::from_slice(json).map_err(|error| format!("{url} is not JSON: {error}"))?;
        if document["issuer"] != issuer {
            return Err(format!("{url} is of the issuer {}: set `issuer` to exactly that", document["issuer"]));
        }
        Ok(Discovery { issuer: issuer.to_owned(), document })
    }

    /// The URL in a member.
    ///
    /// # Errors
    /// A message fragment, if there is none that may be called.
    pub fn endpoint(&self, member: &str) -> Result<&str, String> {
        // An issuer elsewhere must not point this node to its own loopback.
        let is_allowed = |url: &&str| {
            url.starts_with("https://")
                || self.issuer.starts_with("http://")
                    && url.parse::<Uri>().is_ok_and(|url| https::is_confidential(&url))
        };
        let url = self.document[member].as_str().filter(is_allowed);
        url.ok_or_else(|| format!("{} has no https URL in {member}", Discovery::location(&self.issuer)))
    }

    /// A member; null if it is missing.
    pub fn member(&self, name: &str) -> &Value {
        &self.document[name]
    }
}
