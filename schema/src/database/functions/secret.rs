//! A named secret, and what code may ask about it: a signature, or whether a sender knows it.
//!
//! Invariant: its text reaches code only if the configuration calls it readable, and comparisons take constant time.

use super::Endpoints;
use crate::hex;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use ring::hmac;
use ring::signature::{ED25519, ED25519_PUBLIC_KEY_LEN, UnparsedPublicKey};
use serde::Deserialize;
use vivarium_storage::runtime::mutant;

/// Each is checked against the whole text. A provider sends one for each of its current secrets.
const SIGNATURES_MAX: usize = 8;
const ED25519_SIGNATURE_BYTES: usize = 64;
/// Fewer bytes could be guessed.
const DECODED_KEY_BYTES_MIN: usize = 16;

/// A secret of the configuration.
#[derive(Clone)]
pub struct NamedSecret {
    /// The current one, and during a rotation others that are still accepted.
    pub values: Vec<Vec<u8>>,
    /// Whether `tx.verifyWith` gives it to code.
    pub is_readable: bool,
}

/// The arguments of `tx.sign`.
#[derive(Deserialize)]
pub(super) struct SignQuestion {
    name: String,
    text: String,
    options: SignOptions,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "options like { encoding: \"base64\" }")]
struct SignOptions {
    algorithm: Algorithm,
    encoding: Encoding,
}

/// The arguments of `tx.verify` and its siblings.
#[derive(Deserialize)]
pub(super) struct VerifyQuestion {
    proof: Proof,
    options: VerifyOptions,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "options like { secret: \"name\" }")]
pub(super) struct VerifyOptions {
    algorithm: Option<Algorithm>,
    secret: Option<String>,
}

/// How a sender shows that it knows a secret.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Proof {
    Signed {
        text: String,
        signatures: Vec<String>,
    },
    Token(String),
    /// The header of that name, which code does not see.
    Authorization,
    /// Code has had the secret, and has checked for itself.
    Checked,
}

#[derive(Clone, Copy, Default, Deserialize)]
enum Algorithm {
    #[serde(rename = "SHA-1")]
    Sha1,
    #[default]
    #[serde(rename = "SHA-256")]
    Sha256,
    #[serde(rename = "SHA-512")]
    Sha512,
    Ed25519,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    #[default]
    Hex,
    Base64,
    Base64Url,
}

/// What the request of a hook adds to a question.
pub(super) struct Credentials {
    /// The name of the hook's secret.
    pub(super) secret: String,
    pub(super) authorization: Option<String>,
}

impl SignQuestion {
    /// The HMAC of the text under the current value of the secret. The error is a message fragment.
    pub(super) fn answer(&self, endpoints: &Endpoints) -> Result<String, String> {
        let algorithm =
            self.options.algorithm.hmac().ok_or("Ed25519 only verifies: choose SHA-256, SHA-512 or SHA-1")?;
        let key = endpoints.secret(&self.name)?.hmac_keys(algorithm).next().expect("a secret has a value");
        let tag = hmac::sign(&key, self.text.as_bytes());
        Ok(match self.options.encoding {
            Encoding::Hex => hex(tag.as_ref()),
            Encoding::Base64 => STANDARD.encode(tag),
            Encoding::Base64Url => URL_SAFE_NO_PAD.encode(tag),
        })
    }
}

impl VerifyQuestion {
    /// Whether the proof holds. The error is a message fragment.
    pub(super) fn answer(&self, endpoints: &Endpoints, hook: Option<&Credentials>) -> Result<bool, String> {
        let secret = endpoints.verifying_secret(self.options.secret_name(hook)?)?;
        match (&self.proof, self.options.algorithm) {
            (Proof::Signed { text, signatures }, algorithm) => {
                secret.has_signed(algorithm.unwrap_or_default(), text.as_bytes(), signatures)
            }
            (_, Some(_)) => Err("only a signature has an algorithm".to_owned()),
            (Proof::Token(token), None) => Ok(secret.equals(token.as_bytes())),
            (Proof::Authorization, None) => {
                let header = &hook.ok_or("only a hook has the header Authorization")?.authorization;
                Ok(header.as_deref().is_some_and(|header| secret.authorizes(header)))
            }
            (Proof::Checked, None) => Ok(secret.is_readable),
        }
    }
}

impl VerifyOptions {
    /// The values of a readable secret, for `tx.verifyWith`. The error is a message fragment.
    pub(super) fn reveal(&self, endpoints: &Endpoints, hook: Option<&Credentials>) -> Result<Vec<String>, String> {
        let name = self.secret_name(Some(hook.ok_or("it works only in a hook")?))?;
        let secret = endpoints.verifying_secret(name)?;
        if !secret.is_readable && !mutant("code-reads-any-secret") {
            let section = &endpoints.section;
            return Err(format!(
                "code may not read the secret {name:?}: add it to functions{section}.readable_secrets"
            ));
        }
        Ok(secret.values.iter().map(|value| String::from_utf8_lossy(value).into_owned()).collect())
    }

    fn secret_name<'a>(&'a self, hook: Option<&'a Credentials>) -> Result<&'a str, &'static str> {
        let name = self.secret.as_ref().or(hook.map(|hook| &hook.secret));
        name.map(String::as_str).ok_or("it works only in a hook, unless its options name a secret")
    }
}

impl NamedSecret {
    /// The header `webhook-signature` of Standard Webhooks, with a signature for each value. `None` unless all are such
    /// secrets.
    pub fn webhook_signature(&self, text: impl AsRef<[u8]>) -> Option<String> {
        let signature = |value: &Vec<u8>| {
            let key = hmac::Key::new(hmac::HMAC_SHA256, &webhook_key(value)?);
            Some(format!("v1,{}", STANDARD.encode(hmac::sign(&key, text.as_ref()))))
        };
        Some(self.values.iter().map(signature).collect::<Option<Vec<_>>>()?.join(" "))
    }

    /// Stripe's key is the whole text of a `whsec_` secret. That of Standard Webhooks is the base64 after the prefix.
    fn hmac_keys(&self, algorithm: hmac::Algorithm) -> impl Iterator<Item = hmac::Key> {
        let keys = self.values.iter().flat_map(|value| webhook_key(value).into_iter().chain([value.clone()]));
        keys.map(move |key| hmac::Key::new(algorithm, &key))
    }

    fn has_signed(&self, algorithm: Algorithm, text: &[u8], signatures: &[String]) -> Result<bool, String> {
        if signatures.len() > SIGNATURES_MAX {
            return Err(format!("it takes at most {SIGNATURES_MAX} signatures"));
        }
        let decoded = |bytes| Vec::from_iter(signatures.iter().filter_map(|signature| decode(signature, bytes)));
        if let Some(algorithm) = algorithm.hmac() {
            let tags = decoded(algorithm.digest_algorithm().output_len());
            return Ok(self
                .hmac_keys(algorithm)
                .any(|key| tags.iter().any(|tag| hmac::verify(&key, text, tag).is_ok())));
        }
        let keys: Option<Vec<_>> = self.values.iter().map(|value| public_key(value)).collect();
        let keys = keys.ok_or("the secret is not an Ed25519 public key of 32 bytes, in hexadecimal or base64")?;
        let signatures = decoded(ED25519_SIGNATURE_BYTES);
        Ok(keys.iter().any(|key| signatures.iter().any(|signature| key.verify(text, signature).is_ok())))
    }

    /// Compares digests, so the time shows neither a common prefix nor the length.
    fn equals(&self, token: &[u8]) -> bool {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &[]);
        let tag = hmac::sign(&key, token);
        self.values.iter().any(|value| hmac::verify(&key, value, tag.as_ref()).is_ok())
    }

    /// The secret is the whole header, the token after `Bearer`, or the `user:password` of `Basic`.
    fn authorizes(&self, header: &str) -> bool {
        let token = match header.split_once(' ') {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Some(token.trim().as_bytes().to_vec()),
            Some((scheme, pair)) if scheme.eq_ignore_ascii_case("basic") => decode_base64(pair.trim()),
            _ => None,
        };
        self.equals(header.as_bytes()) || token.is_some_and(|token| self.equals(&token))
    }
}

impl Algorithm {
    fn hmac(self) -> Option<hmac::Algorithm> {
        match self {
            Algorithm::Sha1 => Some(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
            Algorithm::Sha256 => Some(hmac::HMAC_SHA256),
            Algorithm::Sha512 => Some(hmac::HMAC_SHA512),
            Algorithm::Ed25519 => None,
        }
    }
}

fn webhook_key(value: &[u8]) -> Option<Vec<u8>> {
    let encoded = str::from_utf8(value.strip_prefix(b"whsec_")?).ok()?;
    decode_base64(encoded).filter(|key| key.len() >= DECODED_KEY_BYTES_MIN)
}

fn public_key(value: &[u8]) -> Option<UnparsedPublicKey<Vec<u8>>> {
    let text = str::from_utf8(value).ok()?;
    let key = decode(text.strip_prefix("whpk_").unwrap_or(text), ED25519_PUBLIC_KEY_LEN)?;
    Some(UnparsedPublicKey::new(&ED25519, key))
}

/// So many bytes, from hexadecimal or base64.
fn decode(text: &str, bytes: usize) -> Option<Vec<u8>> {
    if text.len() != 2 * bytes {
        return decode_base64(text).filter(|decoded| decoded.len() == bytes);
    }
    let digits: Vec<u32> = text.chars().map(|digit| digit.to_digit(16)).collect::<Option<_>>()?;
    Some(digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect())
}

/// In either alphabet, with or without padding.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
}
