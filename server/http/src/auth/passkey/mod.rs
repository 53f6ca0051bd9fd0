//! Passkeys: the options of WebAuthn's two ceremonies, and the checks of their results, in the JSON forms of browsers.
//!
//! No attestation is asked for or verified, so any authenticator is accepted.

mod attestation;
mod cbor;
mod key;
#[cfg(test)]
mod tests;

use crate::https;
use attestation::Attestation;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use serde::Deserialize;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use ureq::http::Uri;
use url::Url;
use vivarium_schema::auth::{Digest, Flow, Passkey, invalid_proof};
use vivarium_schema::control::PasskeyOwner;
use vivarium_schema::{ApiError, GlobalId, name_pattern, untrusted_json};
use vivarium_storage::runtime::mutant;

const CHALLENGE: &str = "challenge";
const LOCALHOST: &str = "localhost";
/// The origin of an Android app.
const ANDROID: &str = "android:apk-key-hash:";
/// Well within the life of a flow.
const TIMEOUT_MS: u32 = 300_000;
const ALGORITHMS: [i32; 2] = [key::ES256, key::RS256];
/// The flags for the user's presence and verification.
const REQUIRED_FLAGS: u8 = 0b101;
/// The limit of WebAuthn.
const ID_BYTES: RangeInclusive<usize> = 1..=1023;

/// `[auth.passkeys]`: the site for which passkeys are made.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PasskeySettings {
    /// The domain that authenticators bind a passkey to.
    pub rp_id: String,
    /// The origins of the pages and apps that use them.
    pub origins: Vec<String>,
}

/// The site whose passkeys a request is about.
pub enum RelyingParty {
    /// That of the configuration.
    Configured(PasskeySettings),
    /// In development: any page of localhost.
    Localhost,
}

/// The JSON form of a `PublicKeyCredential`, of either ceremony.
#[derive(Deserialize)]
pub struct Credential {
    /// The credential id.
    pub id: String,
    response: AuthenticatorResponse,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AuthenticatorResponse {
    #[serde(rename = "clientDataJSON")]
    client_data: String,
    attestation_object: Option<String>,
    authenticator_data: Option<String>,
    public_key: Option<String>,
    signature: Option<String>,
    user_handle: Option<String>,
}

impl PasskeySettings {
    /// The settings with the name of a database in place of `{database}`.
    pub fn for_database(&self, database: &str) -> PasskeySettings {
        PasskeySettings {
            rp_id: name_pattern::fill(&self.rp_id, database),
            origins: name_pattern::fill_all(&self.origins, database),
        }
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// A message fragment that names the invalid setting.
    pub fn validate(&self) -> Result<(), String> {
        if !Url::parse(&format!("https://{}", self.rp_id)).is_ok_and(|url| url.domain() == Some(self.rp_id.as_str())) {
            return Err("passkeys.rp_id must be a domain in lower case, such as example.com".to_owned());
        }
        let is_origin = |text: &str| {
            Url::parse(text).is_ok_and(|url| url.origin().ascii_serialization() == text)
                && text.parse::<Uri>().is_ok_and(|url| https::is_confidential(&url))
        };
        if self.origins.is_empty()
            || !self.origins.iter().all(|origin| is_origin(origin) || origin.starts_with(ANDROID))
        {
            return Err("passkeys.origins must list origins such as https://app.example.com, without a path".to_owned());
        }
        Ok(())
    }
}

impl Credential {
    /// Whether it has the authenticator's data, by itself or in an attestation object.
    pub fn has_authenticator_data(&self) -> bool {
        self.response.authenticator_data.is_some() || self.response.attestation_object.is_some()
    }

    /// The user whom a signature claims.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn user(&self) -> Result<GlobalId, ApiError> {
        let handle = decode(self.response.user_handle.as_deref(), "userHandle")?;
        str::from_utf8(&handle)
            .ok()
            .and_then(GlobalId::parse)
            .ok_or_else(|| invalid_proof("userHandle is not a user's id"))
    }

    /// What it says about a new passkey. Every platform has the attestation object, and browsers also repeat its contents
    /// in members of their own. A client may send those instead.
    fn attestation(&self) -> Result<Attestation, ApiError> {
        let response = &self.response;
        let object = decode(response.attestation_object.as_deref(), "attestationObject").ok();
        if let Some(attestation) = object.as_deref().and_then(Attestation::parse) {
            return Ok(attestation);
        }
        if response.public_key.is_none() {
            return Err(invalid_proof("attestationObject is missing or malformed, or has no key for ES256 or RS256"));
        }
        Ok(Attestation {
            authenticator_data: decode(response.authenticator_data.as_deref(), "authenticatorData")?,
            id: decode(Some(&self.id), "id")?,
            key: decode(response.public_key.as_deref(), "publicKey")?,
        })
    }
}

impl RelyingParty {
    /// For `PublicKeyCredential.parseCreationOptionsFromJSON`.
    pub fn creation_options(&self, flow: &Flow, owner: &PasskeyOwner) -> Value {
        let known = owner.passkeys.iter().map(|passkey| json!({ "type": "public-key", "id": passkey.id }));
        json!({
            "challenge": flow.derive(CHALLENGE),
            "rp": { "id": self.id(), "name": self.id() },
            "user": { "id": BASE64.encode(owner.user.to_string()), "name": owner.login, "displayName": owner.login },
            "pubKeyCredParams": ALGORITHMS.map(|algorithm| json!({ "type": "public-key", "alg": algorithm })),
            "excludeCredentials": Vec::from_iter(known),
            "authenticatorSelection": { "residentKey": "required", "requireResidentKey": true, "userVerification": "required" },
            "attestation": "none",
            "timeout": TIMEOUT_MS,
        })
    }

    /// For `PublicKeyCredential.parseRequestOptionsFromJSON`.
    pub fn request_options(&self, flow: &Flow) -> Value {
        json!({ "challenge": flow.derive(CHALLENGE), "rpId": self.id(), "userVerification": "required", "timeout": TIMEOUT_MS })
    }

    /// The passkey that an authenticator has made in a flow.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn register(&self, flow: &Flow, credential: &Credential, now_micros: u64) -> Result<Passkey, ApiError> {
        let Attestation { authenticator_data, id, key } = credential.attestation()?;
        let (_, counter) = self.check(flow, credential, authenticator_data, "webauthn.create")?;
        key::parse(&key)?;
        if !ID_BYTES.contains(&id.len()) || BASE64.encode(&id) != credential.id {
            return Err(invalid_proof("the credential's id is empty, too long, or not that of attestationObject"));
        }
        Ok(Passkey {
            id: credential.id.clone(),
            public_key: BASE64.encode(key),
            counter,
            created_at: now_micros,
            name: None,
            last_used_at: None,
        })
    }

    /// Verifies a signature of a flow, and returns the passkey with the counter that was signed.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn authenticate(&self, flow: &Flow, credential: &Credential, stored: Passkey) -> Result<Passkey, ApiError> {
        let data = decode(credential.response.authenticator_data.as_deref(), "authenticatorData")?;
        let (message, counter) = self.check(flow, credential, data, "webauthn.get")?;
        let signature = decode(credential.response.signature.as_deref(), "signature")?;
        let key = decode(Some(&stored.public_key), "the stored key")?;
        key::parse(&key)?.verify(&message, &signature).map_err(|_| invalid_proof("wrong signature of a passkey"))?;
        Ok(Passkey { counter, ..stored })
    }

    /// The checks of both ceremonies, where `data` is the authenticator's. Returns the message that the authenticator
    /// signs, and its counter.
    fn check(
        &self,
        flow: &Flow,
        credential: &Credential,
        mut data: Vec<u8>,
        ceremony: &str,
    ) -> Result<(Vec<u8>, u32), ApiError> {
        let json = decode(Some(&credential.response.client_data), "clientDataJSON")?;
        let client =
            untrusted_json::from_slice::<Value>(&json).map_err(|_| invalid_proof("clientDataJSON is not JSON"))?;
        let Some((site, &[flags, a, b, c, d, ..])) = data.split_first_chunk::<32>() else {
            return Err(invalid_proof("authenticatorData is too short"));
        };
        let is_own_origin = client["origin"].as_str().is_some_and(|origin| self.has_origin(origin));
        let checks = [
            (client["type"] == ceremony, "the credential is of the other ceremony"),
            (client["challenge"] == flow.derive(CHALLENGE).as_str(), "the challenge is not that of the flow"),
            (is_own_origin || mutant("passkey-origin-is-not-checked"), "the origin is not in passkeys.origins"),
            (client["crossOrigin"] != true, "the page is in a frame of another origin"),
            (*site == Digest::of(self.id().as_bytes()).0, "the passkey is not for passkeys.rp_id"),
            (flags & REQUIRED_FLAGS == REQUIRED_FLAGS, "the user was not present and verified"),
        ];
        if let Some((_, reason)) = checks.into_iter().find(|(holds, _)| !holds) {
            return Err(invalid_proof(reason));
        }
        data.extend(Digest::of(&json).0);
        Ok((data, u32::from_be_bytes([a, b, c, d])))
    }

    fn id(&self) -> &str {
        match self {
            RelyingParty::Configured(settings) => &settings.rp_id,
            RelyingParty::Localhost => LOCALHOST,
        }
    }

    fn has_origin(&self, origin: &str) -> bool {
        match self {
            RelyingParty::Configured(settings) => settings.origins.iter().any(|allowed| allowed == origin),
            RelyingParty::Localhost => Url::parse(origin).is_ok_and(|url| url.domain() == Some(LOCALHOST)),
        }
    }
}

fn decode(text: Option<&str>, member: &str) -> Result<Vec<u8>, ApiError> {
    let bytes = text.and_then(|text| BASE64.decode(text).ok());
    bytes.ok_or_else(|| invalid_proof(format!("{member} is missing, or not base64url")))
}
