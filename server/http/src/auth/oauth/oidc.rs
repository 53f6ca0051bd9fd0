//! OpenID Connect: the endpoints of a discovery document, and the checks of an ID token beyond those of any JWT.

use super::ProviderSettings;
use super::client::{Client, Grant, SecretIn};
use super::provider::{Person, Profile};
use crate::auth::jwt::{Discovery, IssuerSettings, Rejection, Verifier};
use serde_json::Value;
use std::sync::Arc;
use vivarium_schema::ApiError;
use vivarium_schema::auth::invalid_proof;
use vivarium_storage::runtime::mutant;

const UNREADABLE: &str = "its discovery document or its keys cannot be read";

/// A provider with OpenID Connect. Its keys and endpoints are read at the first sign-in.
pub(super) struct Oidc {
    verifier: Verifier,
    client_ids: Vec<String>,
}

impl Oidc {
    pub(super) const SCOPE: &str = "openid email profile";

    pub(super) fn new(settings: &ProviderSettings) -> Result<Oidc, String> {
        let issuer = IssuerSettings {
            issuer: settings.issuer.clone().unwrap_or_default(),
            audience: settings.client_id.clone(),
            ca_file: settings.ca_file.clone(),
            proxy: settings.proxy.clone(),
            ..IssuerSettings::default()
        };
        Ok(Oidc { verifier: Verifier::new(issuer, Vec::new())?, client_ids: settings.client_id.clone() })
    }

    pub(super) async fn authorization_endpoint(&self, client: &Client) -> Result<String, ApiError> {
        let discovery = self.discovery(client).await?;
        Ok(endpoint(&discovery, client, "authorization_endpoint")?.to_owned())
    }

    /// `issuer` is the parameter `iss` that came with the code.
    pub(super) async fn redeem(
        &self,
        client: &Client,
        grant: Grant<'_>,
        issuer: Option<&str>,
        nonce: &str,
        now_micros: u64,
    ) -> Result<Person, ApiError> {
        let discovery = self.discovery(client).await?;
        let is_announced = *discovery.member("authorization_response_iss_parameter_supported") == true;
        if issuer.map_or(is_announced, |issuer| issuer != self.verifier.issuer()) {
            return Err(invalid_proof("iss in url is not the provider's issuer"));
        }
        let tokens =
            client.redeem(endpoint(&discovery, client, "token_endpoint")?, grant, secret_in(&discovery)).await?;
        let id_token = tokens["id_token"].as_str().ok_or_else(|| invalid_proof("the provider gave no ID token"))?;
        let person = self.verify(client, id_token, nonce, now_micros).await?;
        if person.address.is_some() || discovery.member("userinfo_endpoint").is_null() {
            return Ok(person);
        }
        let claims = client.get(endpoint(&discovery, client, "userinfo_endpoint")?, &tokens).await?;
        if claims["sub"] != person.subject.as_str() {
            return Err(invalid_proof("sub of userinfo is not that of the ID token"));
        }
        let described = self.person(person.subject, &claims);
        let name = described.profile.name.or(person.profile.name);
        let picture = described.profile.picture.or(person.profile.picture);
        Ok(Person { profile: Profile { name, picture }, ..described })
    }

    pub(super) async fn verify(
        &self,
        client: &Client,
        id_token: &str,
        nonce: &str,
        now_micros: u64,
    ) -> Result<Person, ApiError> {
        let verified = self.verifier.verify_once(id_token, now_micros).await.map_err(|rejection| match rejection {
            Rejection::Invalid(reason) => invalid_proof(format!("in the ID token, {reason}")),
            Rejection::KeysUnavailable => client.outage(UNREADABLE),
        })?;
        let claims = Value::Object(Arc::unwrap_or_clone(verified.claims));
        if claims["nonce"] != nonce && !mutant("nonce-is-not-checked") {
            return Err(invalid_proof("nonce is not that of the flow"));
        }
        // The verifier has found one of the app's ids in `aud`, if there is one. `azp` says who has asked for the token.
        let is_for_app = match (&claims["aud"], &claims["azp"]) {
            (Value::Null, _) => false,
            (Value::Array(audiences), Value::Null) => audiences.len() == 1,
            (_, Value::Null) => true,
            (_, party) => self.client_ids.iter().any(|id| party == id.as_str()),
        };
        if !is_for_app && !mutant("azp-is-not-checked") {
            return Err(invalid_proof("in the ID token, aud or azp is not a configured client_id"));
        }
        Ok(self.person(verified.subject, &claims))
    }

    async fn discovery(&self, client: &Client) -> Result<Arc<Discovery>, ApiError> {
        self.verifier.discovery().await.ok_or_else(|| client.outage(UNREADABLE))
    }

    fn person(&self, subject: String, claims: &Value) -> Person {
        let text = |name: &str| claims[name].as_str().map(str::to_owned);
        Person {
            issuer: self.verifier.issuer().to_owned(),
            subject,
            address: text("email"),
            // Apple may send a string.
            is_verified: claims["email_verified"] == true || claims["email_verified"] == "true",
            profile: Profile { name: text("name"), picture: text("picture") },
        }
    }
}

fn endpoint<'d>(discovery: &'d Discovery, client: &Client, member: &str) -> Result<&'d str, ApiError> {
    discovery.endpoint(member).map_err(|reason| client.outage(&reason))
}

/// The header is the default of the standard.
fn secret_in(discovery: &Discovery) -> SecretIn {
    let methods = discovery.member("token_endpoint_auth_methods_supported").as_array();
    let takes_header = methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"));
    if takes_header { SecretIn::Header } else { SecretIn::Body }
}
