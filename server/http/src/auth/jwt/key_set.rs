//! A JSON Web Key Set (RFC 7517), reduced to its keys for RS256, ES256 and EdDSA signatures.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::Value;

/// 2048 to 8192 bits.
const MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;
/// A coordinate of P-256, or an Ed25519 public key.
const COORDINATE_BYTES: usize = 32;
/// The SEC 1 tag of an uncompressed point.
const UNCOMPRESSED: u8 = 4;

/// The supported values of `alg`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Algorithm {
    #[serde(rename = "RS256")]
    Rs256,
    #[serde(rename = "ES256")]
    Es256,
    #[serde(rename = "EdDSA", alias = "Ed25519")]
    EdDsa,
}

/// The usable keys of a JWKS.
#[derive(PartialEq, Eq)]
pub struct KeySet(Vec<(Option<String>, PublicKey)>);

/// A public key. Its type determines the algorithm.
#[derive(PartialEq, Eq)]
pub enum PublicKey {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    P256(Vec<u8>),
    Ed25519(Vec<u8>),
}

impl KeySet {
    /// Skips unsupported keys, as RFC 7517 requires.
    pub fn parse(json: &[u8]) -> Result<KeySet, String> {
        let document: Value = serde_json::from_slice(json).map_err(|error| format!("invalid JSON: {error}"))?;
        let keys = document["keys"].as_array().ok_or("the list \"keys\" is missing")?;
        let usable = |jwk: &Value| Some((jwk["kid"].as_str().map(str::to_owned), PublicKey::parse(jwk)?));
        Ok(KeySet(keys.iter().filter_map(usable).collect()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The key with this `kid` and algorithm. Without a `kid` there must be exactly one candidate, so that a token never
    /// costs more than one verification.
    pub fn find(&self, id: Option<&str>, algorithm: Algorithm) -> Option<&PublicKey> {
        let mut candidates = self.0.iter().filter(|(_, key)| key.algorithm() == algorithm);
        let found = match id {
            Some(_) => candidates.find(|(key_id, _)| key_id.as_deref() == id),
            None => candidates.next().filter(|_| candidates.next().is_none()),
        };
        found.map(|(_, key)| key)
    }
}

impl PublicKey {
    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let verified = match self {
            PublicKey::Rsa { modulus, exponent } => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                key.verify(&signature::RSA_PKCS1_2048_8192_SHA256, message, signature)
            }
            PublicKey::P256(point) => {
                UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_FIXED, point).verify(message, signature)
            }
            PublicKey::Ed25519(key) => UnparsedPublicKey::new(&signature::ED25519, key).verify(message, signature),
        };
        verified.is_ok()
    }

    fn parse(jwk: &Value) -> Option<PublicKey> {
        // Some issuers add padding or leading zeros, contrary to RFC 7518.
        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(jwk[name].as_str()?.trim_end_matches('=')).ok();
        let integer = |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        let coordinate = |name: &str| bytes(name).filter(|bytes| bytes.len() == COORDINATE_BYTES);
        let key = match (jwk["kty"].as_str()?, jwk["crv"].as_str()) {
            ("RSA", _) => PublicKey::Rsa {
                modulus: integer("n").filter(|modulus| MODULUS_BYTES.contains(&modulus.len()))?,
                exponent: integer("e")?,
            },
            ("EC", Some("P-256")) => PublicKey::P256([vec![UNCOMPRESSED], coordinate("x")?, coordinate("y")?].concat()),
            ("OKP", Some("Ed25519")) => PublicKey::Ed25519(coordinate("x")?),
            _ => return None,
        };
        let is_for_signatures = jwk.get("use").is_none_or(|usage| usage == "sig")
            && jwk["key_ops"].as_array().is_none_or(|operations| operations.iter().any(|each| each == "verify"));
        let algorithm_fits = jwk.get("alg").is_none_or(|alg| Algorithm::deserialize(alg).ok() == Some(key.algorithm()));
        (is_for_signatures && algorithm_fits).then_some(key)
    }

    fn algorithm(&self) -> Algorithm {
        match self {
            PublicKey::Rsa { .. } => Algorithm::Rs256,
            PublicKey::P256(_) => Algorithm::Es256,
            PublicKey::Ed25519(_) => Algorithm::EdDsa,
        }
    }
}
