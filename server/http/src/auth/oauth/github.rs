//! GitHub, which has no ID token. Its API names the user of an access token.

use super::ProviderSettings;
use super::client::{Client, Grant, SecretIn};
use super::person::{Address, Person, Profile, Proof, text};
use serde_json::Value;
use vivarium_schema::ApiError;
use vivarium_schema::auth::invalid_proof;

const URL_DEFAULT: &str = "https://github.com";
const API_URL_DEFAULT: &str = "https://api.github.com";
/// Part of the address that GitHub makes up for a user's commits.
const NO_REPLY: &str = "@users.noreply.";

/// github.com, or a server of GitHub Enterprise.
pub(super) struct Github {
    url: String,
    api_url: String,
}

impl Github {
    pub(super) const SCOPE: &str = "user:email";
    pub(super) const LOGIN_HINT: &str = "login";

    pub(super) fn new(settings: &ProviderSettings) -> Github {
        let url = settings.url.as_deref().unwrap_or(URL_DEFAULT).trim_end_matches('/');
        let api_url = match &settings.api_url {
            Some(api_url) => api_url.trim_end_matches('/').to_owned(),
            None if url == URL_DEFAULT => API_URL_DEFAULT.to_owned(),
            None => format!("{url}/api/v3"),
        };
        Github { url: url.to_owned(), api_url }
    }

    pub(super) fn authorization_endpoint(&self) -> String {
        format!("{}/login/oauth/authorize", self.url)
    }

    /// `issuer` is the parameter `iss` that came with the code.
    pub(super) async fn redeem(
        &self,
        client: &Client,
        grant: Grant<'_>,
        issuer: Option<&str>,
    ) -> Result<Person, ApiError> {
        let Github { url, api_url } = self;
        if issuer.is_some_and(|issuer| issuer != format!("{url}/login/oauth")) {
            return Err(invalid_proof("iss in url is not the provider's issuer"));
        }
        let tokens = client.redeem(&format!("{url}/login/oauth/access_token"), grant, SecretIn::Body).await?;
        let user = client.get(&format!("{api_url}/user"), &tokens).await?;
        // Unlike its name, a user's number never passes to another.
        let id = user["id"].as_u64().ok_or_else(|| invalid_proof("GitHub's user has no numeric id"))?;
        let addresses = client.get(&format!("{api_url}/user/emails?per_page=100"), &tokens).await;
        Ok(Person {
            issuer: url.clone(),
            subject: id.to_string(),
            address: addresses.map(|all| verified_address(&all)),
            profile: Profile { name: text(&user["name"]).or(text(&user["login"])), picture: text(&user["avatar_url"]) },
        })
    }
}

/// The primary address if it is verified, or else the first verified one that receives mail.
fn verified_address(all: &Value) -> Address {
    let verified = || all.as_array().into_iter().flatten().filter(|address| address["verified"] == true);
    let primary = verified().find(|address| address["primary"] == true);
    let other = verified().find(|address| address["email"].as_str().is_some_and(|email| !email.contains(NO_REPLY)));
    match primary.or(other) {
        Some(address) => Address { text: text(&address["email"]), proof: Proof::Given },
        None => Address { text: None, proof: Proof::Denied },
    }
}
