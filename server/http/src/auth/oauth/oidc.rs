//! OpenID Connect: the endpoints of a discovery document, and the checks of an ID token beyond those of any JWT.

use super::ProviderSettings;
use super::client::{Client, Grant, SecretIn};
use super::person::{Address, Person, Profile};
use crate::auth::jwt::{Discovery, IssuerSettings, Rejection, Verifier};
use serde_json::Value;
use std::sync::Arc;
use vivarium_schema::ApiError;
use vivarium_schema::auth::{Digest, invalid_proof};
use vivarium_storage::runtime::mutant;

const UNREADABLE: &str = "its discovery document or its keys cannot be read";

/// A provider with OpenID Connect. Its keys and endpoints are read at the first sign-in.
pub(super) struct Oidc {
    verifier: Verifier,
    client_ids: Vec<String>,
}

impl Oidc {
    pub(super) const SCOPE: &str = "openid email profile";
    pub(super) const LOGIN_HINT: &str = "login_hint";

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
        let (subject, claims) = self.check(client, id_token, &[nonce], now_micros).await?;
        let mut address = Address::of(&claims);
        let mut profile = Profile::of(&claims);
        // With an access token, the standard promises these claims only from userinfo.
        let lacks_claims = !address.is_complete() || profile.name.is_none();
        if lacks_claims && !discovery.member("userinfo_endpoint").is_null() {
            match userinfo(&discovery, client, &tokens, &subject).await {
                Ok(claims) => {
                    address = address.or(Address::of(&claims));
                    profile = profile.or(Profile::of(&claims));
                }
                Err(_) if address.is_complete() => {}
                // The missing answer may have been a denial.
                Err(failure) => return Ok(self.person(subject, Err(failure), profile)),
            }
        }
        Ok(self.person(subject, Ok(address), profile))
    }

    /// The user in the ID token of a native dialog.
    pub(super) async fn verify(
        &self,
        client: &Client,
        id_token: &str,
        nonce: &str,
        now_micros: u64,
    ) -> Result<Person, ApiError> {
        // Some libraries give the dialog the SHA-256 of the nonce, in hexadecimal.
        let hashed = Digest::of(nonce.as_bytes()).to_string();
        let (subject, claims) = self.check(client, id_token, &[nonce, hashed.as_str()], now_micros).await?;
        Ok(self.person(subject, Ok(Address::of(&claims)), Profile::of(&claims)))
    }

    /// The subject and the claims of a valid ID token, which has one of `nonces`.
    async fn check(
        &self,
        client: &Client,
        id_token: &str,
        nonces: &[&str],
        now_micros: u64,
    ) -> Result<(String, Value), ApiError> {
        let verified = self.verifier.verify_once(id_token, now_micros).await.map_err(|rejection| match rejection {
            Rejection::Invalid(reason) => invalid_proof(format!("in the ID token, {reason}")),
            Rejection::KeysUnavailable => client.outage(UNREADABLE),
        })?;
        let claims = Value::Object(Arc::unwrap_or_clone(verified.claims));
        if !nonces.iter().any(|nonce| claims["nonce"] == *nonce) && !mutant("nonce-is-not-checked") {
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
        Ok((verified.subject, claims))
    }

    async fn discovery(&self, client: &Client) -> Result<Arc<Discovery>, ApiError> {
        self.verifier.discovery().await.ok_or_else(|| client.outage(UNREADABLE))
    }

    fn person(&self, subject: String, address: Result<Address, ApiError>, profile: Profile) -> Person {
        Person { issuer: self.verifier.issuer().to_owned(), subject, address, profile }
    }
}

/// The claims that the provider has about `subject`.
async fn userinfo(discovery: &Discovery, client: &Client, tokens: &Value, subject: &str) -> Result<Value, ApiError> {
    let claims = client.get(endpoint(discovery, client, "userinfo_endpoint")?, tokens).await?;
    if claims["sub"] != subject {
        return Err(invalid_proof("sub of userinfo is not that of the ID token"));
    }
    Ok(claims)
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
