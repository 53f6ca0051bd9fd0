//! GitHub, which has no ID token. Its API names the user of an access token.

use super::ProviderSettings;
use super::client::{Client, Grant, SecretIn};
use super::provider::{Person, Profile};
use serde_json::Value;
use vivarium_schema::ApiError;
use vivarium_schema::auth::invalid_proof;

const URL_DEFAULT: &str = "https://github.com";
const API_URL_DEFAULT: &str = "https://api.github.com";

/// github.com, or a server of GitHub Enterprise.
pub(super) struct Github {
    url: String,
    api_url: String,
}

impl Github {
    pub(super) const SCOPE: &str = "user:email";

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
        let addresses = client.get(&format!("{api_url}/user/emails?per_page=100"), &tokens).await?;
        let primary = addresses.as_array().and_then(|all| all.iter().find(|address| address["primary"] == true));
        let primary = primary.unwrap_or(&Value::Null);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        Ok(Person {
            issuer: url.clone(),
            subject: id.to_string(),
            address: text(&primary["email"]),
            is_verified: primary["verified"] == true,
            profile: Profile { name: text(&user["name"]).or(text(&user["login"])), picture: text(&user["avatar_url"]) },
        })
    }
}
