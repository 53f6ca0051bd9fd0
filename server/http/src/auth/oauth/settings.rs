//! The `[auth.providers.NAME]` tables of the configuration.

use super::Provider;
use crate::auth::jwt::one_or_many;
use crate::auth::sections::SAMPLE_NAME;
use crate::https;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use ureq::http::Uri;
use url::Url;
use vivarium_schema::name_pattern;

/// Each has its keys in memory, and threads for its calls.
const PROVIDERS_MAX: usize = 16;
/// Flows and accounts hold the name.
const NAME_BYTES_MAX: usize = 64;

/// A provider through which users sign in.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderSettings {
    /// Its protocol.
    #[serde(default)]
    pub kind: ProviderKind,
    /// For OpenID Connect: the exact value of `iss`, at which its discovery document lies.
    pub issuer: Option<String>,
    /// For GitHub: the address of its pages.
    pub url: Option<String>,
    /// For GitHub: the address of its API.
    pub api_url: Option<String>,
    /// The app's ids there. The first is that of the web, and the others are those of native apps.
    #[serde(deserialize_with = "one_or_many")]
    pub client_id: Vec<String>,
    /// The file with the secret of the first id.
    pub client_secret_file: Option<PathBuf>,
    /// The pages of the app to which it may return.
    #[serde(default)]
    pub redirects: Vec<String>,
    /// Whether an address counts as verified if the provider does not say whether it is.
    #[serde(default)]
    pub trust_email: bool,
    /// Whether a verified address leads into the account that has it.
    #[serde(default)]
    pub link_by_email: bool,
    /// Certificate authorities to trust, instead of the system's.
    pub ca_file: Option<PathBuf>,
    /// The HTTP proxy through which it is called.
    pub proxy: Option<String>,
}

/// The protocol of a provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProviderKind {
    /// OpenID Connect.
    #[default]
    Oidc,
    /// GitHub's OAuth apps.
    Github,
}

/// Validates the providers of one database, each and together, and reads the files that they name. It calls none.
///
/// # Errors
/// A message fragment that names the provider.
pub fn load(all: &BTreeMap<String, ProviderSettings>) -> Result<BTreeMap<String, Provider>, String> {
    if all.len() > PROVIDERS_MAX {
        return Err(format!("there are more than {PROVIDERS_MAX} providers"));
    }
    let pages = Vec::from_iter(all.values().flat_map(|settings| settings.redirects.iter().cloned()));
    let mut owners = BTreeMap::new();
    let mut providers = BTreeMap::new();
    for (name, settings) in all {
        let checked = check_name(name).and_then(|()| settings.validate());
        let provider = checked.and_then(|()| Provider::new(name, settings, &pages));
        providers.insert(name.clone(), provider.map_err(|reason| format!("in providers.{name}, {reason}"))?);
        for redirect in &settings.redirects {
            // One provider could otherwise have the other's code sent to itself.
            if let Some(other) = owners.insert(redirect, name).filter(|other| *other != name) {
                return Err(format!("{other} and {name} share the redirect {redirect}; give each a page of its own"));
            }
        }
    }
    Ok(providers)
}

impl ProviderSettings {
    fn validate(&self) -> Result<(), String> {
        if self.client_id.is_empty() || self.client_id.iter().any(String::is_empty) {
            return Err("`client_id` must not be empty".to_owned());
        }
        let misfit = match self.kind {
            ProviderKind::Oidc if self.issuer.is_none() => Some("set `issuer`, or kind = \"github\""),
            ProviderKind::Oidc if self.url.is_some() || self.api_url.is_some() => {
                Some("`url` and `api_url` are for kind = \"github\"")
            }
            ProviderKind::Github if self.issuer.is_some() => {
                Some("GitHub has no `issuer`; `url` specifies another server")
            }
            ProviderKind::Github if self.client_secret_file.is_none() || self.redirects.is_empty() => {
                Some("GitHub needs `client_secret_file` and `redirects`")
            }
            ProviderKind::Oidc | ProviderKind::Github => None,
        };
        misfit.map_or(Ok(()), Err)?;
        for (name, url) in [("issuer", &self.issuer), ("url", &self.url), ("api_url", &self.api_url)] {
            if url.as_deref().is_some_and(|url| !is_confidential(url)) {
                return Err(format!("`{name}` must be an https URL, or an http URL of localhost"));
            }
        }
        name_pattern::fill_all(&self.redirects, SAMPLE_NAME).iter().try_for_each(|redirect| check_redirect(redirect))
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()) {
        return Ok(());
    }
    Err(format!("the name must have 1 to {NAME_BYTES_MAX} letters, digits, hyphens and underscores"))
}

/// A native app has a scheme of its own.
fn check_redirect(redirect: &str) -> Result<(), String> {
    let parsed = Url::parse(redirect).ok().filter(|url| url.query().is_none() && url.fragment().is_none());
    match parsed.filter(|url| url.scheme() != "http" || is_confidential(url.as_str())) {
        Some(url) if url.as_str() == redirect => Ok(()),
        Some(url) => Err(format!("write the redirect {redirect} as a browser does: {url}")),
        None => Err(format!("the redirect {redirect} must be a URL without ? and #, and http only for localhost")),
    }
}

fn is_confidential(url: &str) -> bool {
    url.parse::<Uri>().is_ok_and(|url| https::is_confidential(&url))
}
