//! A JSON Web Key Set (RFC 7517), reduced to its keys for the signatures that ring verifies.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::Value;

/// 2048 to 8192 bits.
const MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;
/// The SEC 1 tag of an uncompressed point.
const UNCOMPRESSED: u8 = 4;

/// The supported values of `alg`, for messages.
pub const ALGORITHMS: &str = "RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA";

/// The supported values of `alg`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Algorithm {
    Rs256,
    Rs384,
    Rs512,
    Ps256,
    Ps384,
    Ps512,
    Es256,
    Es384,
    #[serde(rename = "EdDSA", alias = "Ed25519")]
    EdDsa,
}

/// The usable keys of a JWKS.
#[derive(PartialEq, Eq)]
pub struct KeySet(Vec<PublicKey>);

/// A public key.
#[derive(PartialEq, Eq)]
pub struct PublicKey {
    id: Option<String>,
    /// `None` only for an RSA key that names none, and so serves all algorithms of RSA.
    algorithm: Option<Algorithm>,
    material: Material,
}

#[derive(PartialEq, Eq)]
enum Material {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Point(Vec<u8>),
}

impl KeySet {
    /// Skips unsupported keys, as RFC 7517 requires.
    pub fn parse(json: &[u8]) -> Result<KeySet, String> {
        let document: Value = serde_json::from_slice(json).map_err(|error| format!("invalid JSON: {error}"))?;
        let keys = document["keys"].as_array().ok_or("the list \"keys\" is missing")?;
        Ok(KeySet(keys.iter().filter_map(PublicKey::parse).collect()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The key with this `kid` and algorithm. Without a `kid` there must be exactly one candidate, so that a token never
    /// costs more than one verification.
    pub fn find(&self, id: Option<&str>, algorithm: Algorithm) -> Option<&PublicKey> {
        let serves = |key: &&PublicKey| key.algorithm.map_or(algorithm.rsa().is_some(), |own| own == algorithm);
        let mut candidates = self.0.iter().filter(serves);
        match id {
            Some(_) => candidates.find(|key| key.id.as_deref() == id),
            None => candidates.next().filter(|_| candidates.next().is_none()),
        }
    }
}

impl PublicKey {
    /// Verifies a signature of the algorithm that the key was found for.
    pub fn verifies(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> bool {
        match &self.material {
            Material::Rsa { modulus, exponent } => {
                let key = RsaPublicKeyComponents { n: modulus, e: exponent };
                algorithm.rsa().is_some_and(|parameters| key.verify(parameters, message, signature).is_ok())
            }
            Material::Point(point) => {
                let curve: &'static dyn signature::VerificationAlgorithm = match algorithm {
                    Algorithm::Es256 => &signature::ECDSA_P256_SHA256_FIXED,
                    Algorithm::Es384 => &signature::ECDSA_P384_SHA384_FIXED,
                    Algorithm::EdDsa => &signature::ED25519,
                    _ => return false,
                };
                UnparsedPublicKey::new(curve, point).verify(message, signature).is_ok()
            }
        }
    }

    fn parse(jwk: &Value) -> Option<PublicKey> {
        // Some issuers add padding or leading zeros, contrary to RFC 7518.
        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(jwk[name].as_str()?.trim_end_matches('=')).ok();
        let integer = |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        let coordinate = |name: &str, length: usize| bytes(name).filter(|bytes| bytes.len() == length);
        let point = |length| Some([vec![UNCOMPRESSED], coordinate("x", length)?, coordinate("y", length)?].concat());
        let (of_curve, material) = match (jwk["kty"].as_str()?, jwk["crv"].as_str()) {
            ("RSA", _) => {
                let modulus = integer("n").filter(|modulus| MODULUS_BYTES.contains(&modulus.len()))?;
                (None, Material::Rsa { modulus, exponent: integer("e")? })
            }
            ("EC", Some("P-256")) => (Some(Algorithm::Es256), Material::Point(point(32)?)),
            ("EC", Some("P-384")) => (Some(Algorithm::Es384), Material::Point(point(48)?)),
            ("OKP", Some("Ed25519")) => (Some(Algorithm::EdDsa), Material::Point(coordinate("x", 32)?)),
            _ => return None,
        };
        let is_for_signatures = jwk.get("use").is_none_or(|usage| usage == "sig")
            && jwk["key_ops"].as_array().is_none_or(|operations| operations.iter().any(|each| each == "verify"));
        let named = jwk.get("alg").map(Algorithm::deserialize).transpose().ok()?;
        let algorithm_fits = named.is_none_or(|named| of_curve.map_or(named.rsa().is_some(), |own| own == named));
        let key = PublicKey { id: jwk["kid"].as_str().map(str::to_owned), algorithm: named.or(of_curve), material };
        (is_for_signatures && algorithm_fits).then_some(key)
    }
}

impl Algorithm {
    fn rsa(self) -> Option<&'static signature::RsaParameters> {
        Some(match self {
            Algorithm::Rs256 => &signature::RSA_PKCS1_2048_8192_SHA256,
            Algorithm::Rs384 => &signature::RSA_PKCS1_2048_8192_SHA384,
            Algorithm::Rs512 => &signature::RSA_PKCS1_2048_8192_SHA512,
            Algorithm::Ps256 => &signature::RSA_PSS_2048_8192_SHA256,
            Algorithm::Ps384 => &signature::RSA_PSS_2048_8192_SHA384,
            Algorithm::Ps512 => &signature::RSA_PSS_2048_8192_SHA512,
            Algorithm::Es256 | Algorithm::Es384 | Algorithm::EdDsa => return None,
        })
    }
}
