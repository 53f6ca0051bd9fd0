//! Parses a compact JWT and checks its claims. The signature, the only expensive check, comes last.

use super::IssuerSettings;
use super::key_set::{Algorithm, KeySet, PublicKey};
use Rejection::Invalid;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;
use vivarium_schema::access::{ADMIN, Claims, MONITOR};
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_schema::{name_pattern, untrusted_json};
use vivarium_storage::runtime::mutant;

/// Room for the 200 groups that Entra lists at most.
pub const TOKEN_BYTES_MAX: usize = 16 << 10;
/// The limit of OpenID Connect.
const SUBJECT_BYTES_MAX: usize = 255;
/// The allowed difference between the issuer's clock and this node's.
const TOLERANCE_MICROS: u64 = 30_000_000;
/// An issuer cannot revoke a token, so long-lived ones are refused.
const LIFETIME_HOURS_DEFAULT: u32 = 24;
const HOUR_MICROS: u64 = 3_600_000_000;
/// How far issuers set `iat` back for slow clocks, which makes a token look that much longer-lived.
const BACKDATING_MICROS_MAX: u64 = 300_000_000;
/// Claims that hold their names in one text, separated by spaces. In any other a space is part of the role.
const SCOPE_CLAIMS: [&str; 2] = ["scope", "scp"];
const MALFORMED: Rejection = Invalid("malformed JWT");
/// Beyond any real date, and far from an overflow of microseconds.
const SECONDS_MAX: f64 = 1e12;
/// Header parameters that supply a key or demand an extension.
const REFUSED_PARAMETERS: [&str; 4] = ["crit", "jku", "jwk", "x5u"];
/// Google's own libraries also take this issuer without its scheme.
const GOOGLE: &str = "https://accounts.google.com";

/// What a token is presented for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// It stands for its subject in every request, until it expires.
    Bearer,
    /// It is the ID token of one sign-in, whose flow bounds its life.
    SignIn,
}

/// Why a token is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The token is invalid. The reason is for the log, and contains nothing of the token.
    #[error("{0}")]
    Invalid(&'static str),
    /// The node has no current keys of the issuer.
    #[error("the issuer's keys cannot be read")]
    KeysUnavailable,
}

/// A token with acceptable claims whose signature is still unchecked.
pub struct Unverified<'a> {
    algorithm: Algorithm,
    key_id: Option<String>,
    message: &'a str,
    signature: Vec<u8>,
    contents: Jwt,
}

impl<'a> Unverified<'a> {
    pub fn parse(
        token: &'a str,
        settings: &IssuerSettings,
        database: &str,
        purpose: Purpose,
        now_micros: u64,
    ) -> Result<Unverified<'a>, Rejection> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Invalid("the JWT is longer than 16 KiB"));
        }
        let (message, signature) = token.rsplit_once('.').ok_or(MALFORMED)?;
        let (header, claims) = message.split_once('.').ok_or(MALFORMED)?;
        let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).map_err(|_| MALFORMED);
        let object = |part: &str| untrusted_json::from_slice::<Claims>(&decode(part)?).map_err(|_| MALFORMED);
        let header = object(header)?;
        if REFUSED_PARAMETERS.iter().any(|name| header.contains_key(*name)) {
            return Err(Invalid("the header has crit, jku, jwk or x5u"));
        }
        let algorithm = header.get("alg").and_then(|alg| Algorithm::deserialize(alg).ok());
        Ok(Unverified {
            algorithm: algorithm.ok_or(Invalid("alg is not a supported algorithm"))?,
            key_id: header.get("kid").map(|id| id.as_str().map(str::to_owned).ok_or(MALFORMED)).transpose()?,
            message,
            signature: decode(signature)?,
            contents: check_claims(
                object(claims)?,
                Digest::of(token.as_bytes()),
                settings,
                database,
                purpose,
                now_micros,
            )?,
        })
    }

    /// Its subject, with the issuer's prefix.
    pub fn subject(&self) -> &str {
        &self.contents.subject
    }

    /// The key that the token names.
    pub fn key<'k>(&self, keys: &'k KeySet) -> Option<&'k PublicKey> {
        keys.find(self.key_id.as_deref(), self.algorithm)
    }

    pub fn verify(self, keys: &KeySet) -> Result<Jwt, Rejection> {
        let key = self.key(keys).ok_or(Invalid("the issuer has no key with this kid and alg"))?;
        key.verifies(self.algorithm, self.message.as_bytes(), &self.signature)
            .then_some(self.contents)
            .ok_or(Invalid("wrong signature"))
    }
}

/// The `iss` that a token claims.
pub fn claimed_issuer(token: &str) -> Option<String> {
    let claims = token.split('.').nth(1).filter(|_| token.len() <= TOKEN_BYTES_MAX)?;
    let claims: Claims = untrusted_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok()?;
    claims.get("iss")?.as_str().map(str::to_owned)
}

fn check_claims(
    mut claims: Claims,
    digest: Digest,
    settings: &IssuerSettings,
    database: &str,
    purpose: Purpose,
    now_micros: u64,
) -> Result<Jwt, Rejection> {
    let issuer = claims.get("iss").and_then(Value::as_str);
    let is_google =
        purpose == Purpose::SignIn && settings.issuer == GOOGLE && issuer == GOOGLE.strip_prefix("https://");
    if issuer != Some(&settings.issuer) && !is_google {
        return Err(Invalid("iss is not the configured issuer"));
    }
    let audiences = ["aud", "azp", "client_id"].into_iter().find_map(|name| claims.get(name));
    let accepted = name_pattern::fill_all(&settings.audience, database);
    if !strings(audiences).any(|audience| accepted.iter().any(|accepted| accepted == audience))
        && !mutant("aud-is-not-checked")
    {
        return Err(Invalid("aud is not the configured audience"));
    }
    let subject = claims.get("sub").and_then(Value::as_str).filter(|sub| (1..=SUBJECT_BYTES_MAX).contains(&sub.len()));
    let subject = subject.ok_or(Invalid("sub is not a string of 1 to 255 bytes"))?;
    let subject = format!("{}{subject}", settings.prefix.as_deref().unwrap_or_default());
    let expiry = micros(&claims, "exp")?.ok_or(Invalid("exp is missing"))?;
    let expires_at = expiry + TOLERANCE_MICROS;
    if now_micros >= expires_at {
        return Err(Invalid("the JWT has expired"));
    }
    let issued_at = micros(&claims, "iat")?;
    if issued_at.max(micros(&claims, "nbf")?).is_some_and(|start| start > now_micros + TOLERANCE_MICROS) {
        return Err(Invalid("iat or nbf is in the future"));
    }
    // Without `iat` a sign-out assumes the default lifetime.
    let hours = settings.lifetime_hours_max.unwrap_or(LIFETIME_HOURS_DEFAULT);
    let expiry_max = match issued_at {
        Some(issued_at) => issued_at + u64::from(hours) * HOUR_MICROS + BACKDATING_MICROS_MAX,
        None => now_micros + u64::from(hours.min(LIFETIME_HOURS_DEFAULT)) * HOUR_MICROS,
    };
    if purpose == Purpose::Bearer && expiry > expiry_max + TOLERANCE_MICROS {
        return Err(Invalid("the JWT is valid for longer than lifetime_hours_max"));
    }
    let issued_at =
        issued_at.map(|time| time.saturating_add_signed(-i64::from(settings.iat_offset_seconds) * 1_000_000));
    let roles = settings.roles.as_deref().map(|path| roles(&claims, path)).unwrap_or_default();
    let roles = roles.into_iter().filter(|role| ![ADMIN, MONITOR].contains(role)).map(str::to_owned).collect();
    // Rules compare `$jwt.sub` with stored subjects.
    claims.insert("sub".to_owned(), subject.as_str().into());
    // A copy has no spare capacity, so it takes what `Jwt::bytes` counts.
    Ok(Jwt { digest, subject, roles, claims: Arc::new(claims.clone()), issued_at, expires_at })
}

/// The roles in a claim: a text, a list, a scope, or the names of an object's members that are not null or false.
fn roles<'c>(claims: &'c Claims, path: &str) -> Vec<&'c str> {
    match claim(claims, path) {
        Some(Value::String(scope)) if SCOPE_CLAIMS.contains(&path) => scope.split_whitespace().collect(),
        Some(Value::Object(members)) => {
            let granted = members.iter().filter(|(_, value)| !matches!(value, Value::Null | Value::Bool(false)));
            granted.map(|(name, _)| name.as_str()).collect()
        }
        other => strings(other).collect(),
    }
}

fn micros(claims: &Claims, name: &str) -> Result<Option<u64>, Rejection> {
    let Some(value) = claims.get(name) else { return Ok(None) };
    let seconds = value.as_f64().filter(|seconds| (0.0..SECONDS_MAX).contains(seconds));
    Ok(Some((seconds.ok_or(Invalid("exp, iat or nbf is not a number of seconds"))? * 1e6) as u64))
}

/// The strings of a claim that holds one or a list of them.
fn strings(value: Option<&Value>) -> impl Iterator<Item = &str> {
    let items = value.map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
    items.into_iter().flatten().filter_map(Value::as_str)
}

/// Follows a dotted path. Names may contain dots too, because many issuers name custom claims by URL.
fn claim<'c>(claims: &'c Claims, path: &str) -> Option<&'c Value> {
    let nested = |(at, _): (usize, &str)| claim(claims.get(&path[..at])?.as_object()?, &path[at + 1..]);
    claims.get(path).or_else(|| path.match_indices('.').find_map(nested))
}
