//! Passkeys: the options of WebAuthn's two ceremonies, and the checks of their results, in the JSON forms of browsers.
//!
//! There is no attestation, so a new key is taken from `publicKey`, and nothing here is CBOR.

use crate::https;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use ring::signature::{self, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use ureq::http::Uri;
use url::Url;
use vivarium_schema::auth::{Digest, Flow, Passkey, invalid_proof};
use vivarium_schema::control::PasskeyOwner;
use vivarium_schema::{ApiError, GlobalId, untrusted_json};
use vivarium_storage::runtime::mutant;

const CHALLENGE: &str = "challenge";
const LOCALHOST: &str = "localhost";
/// The origin of an Android app.
const ANDROID: &str = "android:apk-key-hash:";
/// Well within the life of a flow.
const TIMEOUT_MS: u32 = 300_000;
/// The numbers of ES256 and RS256 in COSE.
const ALGORITHMS: [i32; 2] = [-7, -257];
/// The flags for the user's presence and verification.
const REQUIRED_FLAGS: u8 = 0b101;
/// The limit of WebAuthn.
const ID_BYTES: RangeInclusive<usize> = 1..=1023;
/// The DER before the point of a P-256 key.
const P256_HEADER: &[u8] =
    b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00";
const P256_POINT_BYTES: usize = 65;
/// The DER of an RSA key between its first length and that of its bit string.
const RSA_HEADER: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00\x03\x82";
/// 2048 to 8192 bits, with the exponent.
const RSA_KEY_BYTES: RangeInclusive<usize> = 268..=1044;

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
#[derive(Clone, Copy)]
pub enum RelyingParty<'a> {
    /// That of the configuration.
    Configured(&'a PasskeySettings),
    /// In development: any page of localhost.
    Localhost,
}

/// A browser's `credential.toJSON()`, of either ceremony.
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
    authenticator_data: String,
    public_key: Option<String>,
    signature: Option<String>,
    user_handle: Option<String>,
}

impl PasskeySettings {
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
    /// The user whom a signature claims.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn user(&self) -> Result<GlobalId, ApiError> {
        let handle = decode(self.response.user_handle.as_deref(), "userHandle")?;
        str::from_utf8(&handle)
            .ok()
            .and_then(GlobalId::parse)
            .ok_or_else(|| invalid_proof("userHandle is no user's id"))
    }
}

impl RelyingParty<'_> {
    /// For `PublicKeyCredential.parseCreationOptionsFromJSON`.
    pub fn creation_options(self, flow: &Flow, owner: &PasskeyOwner) -> Value {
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
    pub fn request_options(self, flow: &Flow) -> Value {
        json!({ "challenge": flow.derive(CHALLENGE), "rpId": self.id(), "userVerification": "required", "timeout": TIMEOUT_MS })
    }

    /// The passkey that an authenticator has made in a flow.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn register(self, flow: &Flow, credential: &Credential, now_micros: u64) -> Result<Passkey, ApiError> {
        let (_, counter) = self.check(flow, &credential.response, "webauthn.create")?;
        let key = decode(credential.response.public_key.as_deref(), "publicKey")?;
        public_key(&key)?;
        if !ID_BYTES.contains(&decode(Some(&credential.id), "id")?.len()) {
            return Err(invalid_proof("the credential's id is empty or too long"));
        }
        Ok(Passkey { id: credential.id.clone(), public_key: BASE64.encode(key), counter, created_at: now_micros })
    }

    /// Verifies a signature of a flow, and returns the passkey with the counter that was signed.
    ///
    /// # Errors
    /// [`invalid_proof`].
    pub fn authenticate(self, flow: &Flow, credential: &Credential, stored: Passkey) -> Result<Passkey, ApiError> {
        let (message, counter) = self.check(flow, &credential.response, "webauthn.get")?;
        let signature = decode(credential.response.signature.as_deref(), "signature")?;
        let key = decode(Some(&stored.public_key), "the stored key")?;
        public_key(&key)?.verify(&message, &signature).map_err(|_| invalid_proof("wrong signature of a passkey"))?;
        Ok(Passkey { counter, ..stored })
    }

    /// The checks of both ceremonies. Returns the message that the authenticator signs, and its counter.
    fn check(self, flow: &Flow, response: &AuthenticatorResponse, ceremony: &str) -> Result<(Vec<u8>, u32), ApiError> {
        let json = decode(Some(&response.client_data), "clientDataJSON")?;
        let client =
            untrusted_json::from_slice::<Value>(&json).map_err(|_| invalid_proof("clientDataJSON is no JSON"))?;
        let mut data = decode(Some(&response.authenticator_data), "authenticatorData")?;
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

    fn has_origin(self, origin: &str) -> bool {
        match self {
            RelyingParty::Configured(settings) => settings.origins.iter().any(|allowed| allowed == origin),
            RelyingParty::Localhost => Url::parse(origin).is_ok_and(|url| url.domain() == Some(LOCALHOST)),
        }
    }
}

/// The key in a SubjectPublicKeyInfo, for the one algorithm that its kind has here.
fn public_key(info: &[u8]) -> Result<UnparsedPublicKey<&[u8]>, ApiError> {
    if let Some(point) = info.strip_prefix(P256_HEADER).filter(|point| point.len() == P256_POINT_BYTES) {
        return Ok(UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_ASN1, point));
    }
    match info.get(4..).and_then(|rest| rest.strip_prefix(RSA_HEADER)) {
        Some([_, _, 0, key @ ..]) if RSA_KEY_BYTES.contains(&key.len()) => {
            Ok(UnparsedPublicKey::new(&signature::RSA_PKCS1_2048_8192_SHA256, key))
        }
        _ => Err(invalid_proof("the public key is neither P-256 nor RSA with 2048 bits or more")),
    }
}

fn decode(text: Option<&str>, member: &str) -> Result<Vec<u8>, ApiError> {
    let bytes = text.and_then(|text| BASE64.decode(text).ok());
    bytes.ok_or_else(|| invalid_proof(format!("{member} is missing, or not base64url")))
}
