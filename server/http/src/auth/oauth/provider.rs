//! One provider: the URL that begins a flow there, and the identity that a flow's end proves.

use super::ProviderSettings;
use super::client::{Client, Grant, error_name};
use super::github::Github;
use super::oidc::Oidc;
use super::person::{Address, Person, Profile, Proof};
use super::settings::ProviderKind;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use std::collections::BTreeMap;
use std::sync::Arc;
use url::{Url, form_urlencoded};
use vivarium_schema::auth::{Digest, Flow, ProvedIdentity, invalid_proof};
use vivarium_schema::{ApiError, Code, name_pattern};
use vivarium_storage::runtime::mutant;

/// The labels of what is derived from a flow.
const STATE: &str = "state";
const NONCE: &str = "nonce";
const VERIFIER: &str = "code verifier";

/// A configured provider. Clones share its connections and keys.
#[derive(Clone)]
pub struct Provider {
    name: String,
    settings: ProviderSettings,
    /// The redirects of the database's other providers. A code that arrives there must not be sent to this one.
    foreign_pages: Vec<String>,
    client: Arc<Client>,
    protocol: Arc<Protocol>,
}

enum Protocol {
    Oidc(Oidc),
    Github(Github),
}

/// What an app asks of the provider's page.
#[derive(Default, PartialEq, Eq)]
pub struct Hints {
    /// What the page must ask the user, such as `select_account`.
    pub prompt: Option<String>,
    /// The account that the page proposes.
    pub login: Option<String>,
}

/// What a provider has said at the end of a flow.
pub struct Testimony {
    /// Who the user is.
    pub proved: ProvedIdentity,
    /// For the app to store.
    pub profile: Profile,
    /// Why the provider could not be asked for the address. An identity that is linked needs none.
    pub address_failure: Option<ApiError>,
}

impl Provider {
    /// For valid settings. `pages` are the redirects of all providers of the database.
    pub(super) fn new(name: &str, settings: &ProviderSettings, pages: &[String]) -> Result<Provider, String> {
        let protocol = match settings.kind {
            ProviderKind::Oidc => Protocol::Oidc(Oidc::new(settings)?),
            ProviderKind::Github => Protocol::Github(Github::new(settings)),
        };
        Ok(Provider {
            name: name.to_owned(),
            settings: settings.clone(),
            foreign_pages: pages.iter().filter(|page| !settings.redirects.contains(page)).cloned().collect(),
            client: Arc::new(Client::new(name, settings)?),
            protocol: Arc::new(protocol),
        })
    }

    /// The same provider, with the name of a database in its redirects.
    pub fn for_database(&self, database: &str) -> Provider {
        let mut provider = self.clone();
        provider.settings.redirects = name_pattern::fill_all(&self.settings.redirects, database);
        provider.foreign_pages = name_pattern::fill_all(&self.foreign_pages, database);
        provider
    }

    /// Checks the page to which a flow is to return. A native dialog has none.
    ///
    /// # Errors
    /// `BAD_USER_INPUT`.
    pub fn check_redirect(&self, redirect: Option<&str>) -> Result<(), ApiError> {
        let name = &self.name;
        let message = match (redirect, &*self.protocol) {
            (Some(redirect), _) if self.settings.redirects.iter().any(|allowed| allowed == redirect) => return Ok(()),
            (None, Protocol::Oidc(_)) => return Ok(()),
            (Some(redirect), _) => {
                format!("Add {redirect:?} to the redirects of the provider {name}, or use one of them.")
            }
            (None, Protocol::Github(_)) => format!("The provider {name} has no ID tokens: send \"redirect\"."),
        };
        Err(ApiError::new(Code::BadUserInput, message))
    }

    /// What an ID token of a flow has in `nonce`.
    pub fn nonce(flow: &Flow) -> String {
        flow.derive(NONCE)
    }

    /// The provider's page at which a flow goes on.
    ///
    /// # Errors
    /// `UNAVAILABLE`.
    pub async fn authorization_url(&self, flow: &Flow, redirect: &str, hints: &Hints) -> Result<String, ApiError> {
        let (endpoint, scope, login_hint, nonce) = match &*self.protocol {
            Protocol::Oidc(oidc) => {
                let endpoint = oidc.authorization_endpoint(&self.client).await?;
                (endpoint, Oidc::SCOPE, Oidc::LOGIN_HINT, Some(Provider::nonce(flow)))
            }
            Protocol::Github(github) => (github.authorization_endpoint(), Github::SCOPE, Github::LOGIN_HINT, None),
        };
        let mut url =
            Url::parse(&endpoint).map_err(|_| self.client.outage("its authorization endpoint is not a URL"))?;
        let challenge = BASE64_URL_SAFE_NO_PAD.encode(Digest::of(flow.derive(VERIFIER).as_bytes()).0);
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.client.id)
            .append_pair("redirect_uri", redirect)
            .append_pair("scope", scope)
            .append_pair("state", &flow.derive(STATE))
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .extend_pairs(nonce.map(|nonce| ("nonce", nonce)))
            .extend_pairs(hints.prompt.as_ref().map(|prompt| ("prompt", prompt)))
            .extend_pairs(hints.login.as_ref().map(|login| (login_hint, login)));
        Ok(url.into())
    }

    /// Redeems the code in the URL with which the provider has returned to `redirect`.
    ///
    /// # Errors
    /// [`invalid_proof`]; `UNAVAILABLE`.
    pub async fn redeem(&self, flow: &Flow, redirect: &str, url: &str, now_micros: u64) -> Result<Testimony, ApiError> {
        let query = self.query(url, redirect);
        let parameters =
            parameters(query.ok_or_else(|| invalid_proof("url is not the flow's redirect with a query"))?)?;
        let parameter = |name: &str| parameters.get(name).map(String::as_str);
        if parameter("state") != Some(flow.derive(STATE).as_str()) && !mutant("state-is-not-checked") {
            return Err(invalid_proof("state is not that of the flow"));
        }
        let declined = || invalid_proof(format!("the provider has sent no code: {}", error_name(parameter("error"))));
        let (issuer, verifier) = (parameter("iss"), flow.derive(VERIFIER));
        let grant = Grant { code: parameter("code").ok_or_else(declined)?, redirect, verifier: &verifier };
        let person = match &*self.protocol {
            Protocol::Oidc(oidc) => {
                oidc.redeem(&self.client, grant, issuer, &Provider::nonce(flow), now_micros).await?
            }
            Protocol::Github(github) => github.redeem(&self.client, grant, issuer).await?,
        };
        Ok(self.testimony(person))
    }

    /// Verifies the ID token of a native dialog.
    ///
    /// # Errors
    /// [`invalid_proof`]; `UNAVAILABLE` without the provider's keys.
    pub async fn verify(&self, flow: &Flow, id_token: &str, now_micros: u64) -> Result<Testimony, ApiError> {
        let Protocol::Oidc(oidc) = &*self.protocol else { return Err(invalid_proof("the provider has no ID tokens")) };
        Ok(self.testimony(oidc.verify(&self.client, id_token, &Provider::nonce(flow), now_micros).await?))
    }

    fn testimony(&self, Person { issuer, subject, address, profile }: Person) -> Testimony {
        let counts = |address: &Address| match address.proof {
            Proof::Given => true,
            Proof::Missing => self.settings.trust_email,
            Proof::Denied => mutant("unverified-address-links"),
        };
        let proved = ProvedIdentity {
            provider: self.name.clone(),
            issuer,
            subject,
            address: address.as_ref().ok().filter(|address| counts(address)).and_then(|address| address.text.clone()),
            links_by_address: self.settings.link_by_email,
        };
        Testimony { proved, profile, address_failure: address.err() }
    }

    /// The query of a URL of the page `redirect`. Static hosts add a final slash to a path, or remove it.
    fn query<'u>(&self, url: &'u str, redirect: &str) -> Option<&'u str> {
        let url = url.split_once('#').map_or(url, |(before, _)| before);
        let (page, query) = url.split_once('?')?;
        let differs_by_slash = page.strip_suffix('/') == Some(redirect) || redirect.strip_suffix('/') == Some(page);
        let is_own = page == redirect || differs_by_slash && !self.foreign_pages.iter().any(|foreign| foreign == page);
        is_own.then_some(query)
    }
}

fn parameters(query: &str) -> Result<BTreeMap<String, String>, ApiError> {
    let mut parameters = BTreeMap::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()).into_owned() {
        if parameters.insert(name, value).is_some() {
            return Err(invalid_proof("url has a parameter twice"));
        }
    }
    Ok(parameters)
}
