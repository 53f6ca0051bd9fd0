//! SCRAM-SHA-256 (RFC 5802, RFC 7677) for API keys: the user is the key's name, and the password its token.
//!
//! Invariant: the stored keys suffice to verify a proof, but not to forge one.

use super::api_key::ApiKey;
use super::{Digest, Secret, Token, TokenKind};
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

/// The minimum that clients accept. A token has 256 random bits, so more would add nothing.
pub const ITERATIONS: u32 = 4_096;

/// `StoredKey` and `ServerKey` of RFC 5802.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct ScramKeys {
    stored_key: Digest,
    server_key: Digest,
}

/// The verifiers for the tokens of one key name. The salt is the same whether or not the key exists.
pub struct Challenge {
    salt: [u8; 16],
    /// Several during a rotation, or if the cluster has a key of the same name.
    keys: Vec<(Digest, Option<ScramKeys>)>,
}

/// A valid proof.
pub struct Proven {
    /// The token that the client has.
    pub token: Token,
    /// `ServerSignature`, which authenticates the server to the client.
    pub signature: [u8; 32],
}

impl ScramKeys {
    pub(crate) fn derive(name: &str, token: &Secret) -> ScramKeys {
        ScramKeys::salted(token.expose().as_bytes(), &salt(name))
    }

    /// The keys of a password with this salt.
    pub fn salted(password: &[u8], salt: &[u8]) -> ScramKeys {
        let keyed = keyed(password);
        let mut round: [u8; 32] = sign(keyed.clone().chain_update(salt), &1_u32.to_be_bytes());
        let mut salted = round;
        for _ in 1..ITERATIONS {
            round = sign(keyed.clone(), &round);
            salted = xor(salted, round);
        }
        ScramKeys {
            stored_key: Digest::of(&hmac(&salted, b"Client Key")),
            server_key: Digest(hmac(&salted, b"Server Key")),
        }
    }

    /// The server's signature, if the proof is valid. It compares digests, so timing reveals nothing useful.
    pub fn verify(&self, message: &[u8], proof: [u8; 32]) -> Option<[u8; 32]> {
        let client_key = xor(proof, hmac(&self.stored_key.0, message));
        (Digest::of(&client_key) == self.stored_key).then(|| hmac(&self.server_key.0, message))
    }
}

impl Challenge {
    #[doc(hidden)]
    pub fn of(name: &str, keys: &[ApiKey]) -> Challenge {
        Challenge { salt: salt(name), keys: keys.iter().map(|key| (key.digest, key.scram)).collect() }
    }

    /// The salt to send.
    pub fn salt(&self) -> &[u8] {
        &self.salt
    }

    /// Whether a key with this name exists.
    pub fn has_key(&self) -> bool {
        !self.keys.is_empty()
    }

    /// False if a token of this name was created by an earlier release: only the token itself can be checked then.
    pub fn takes_scram(&self) -> bool {
        self.keys.iter().all(|(_, scram)| scram.is_some())
    }

    /// Checks `ClientProof` over `AuthMessage`.
    pub fn verify_proof(&self, message: &[u8], proof: [u8; 32]) -> Option<Proven> {
        self.keys.iter().find_map(|(digest, scram)| {
            let signature = scram.as_ref()?.verify(message, proof)?;
            Some(Proven { token: Token { kind: TokenKind::Key, digest: *digest }, signature })
        })
    }

    /// Checks that a token belongs to a key of this name.
    pub fn verify_token(&self, token: &Secret) -> Option<Token> {
        Token::parse(token.expose()).filter(|token| self.keys.iter().any(|(digest, _)| *digest == token.digest))
    }
}

/// Derived from the name, because the server sends one salt before it knows which of a name's tokens the client has.
fn salt(name: &str) -> [u8; 16] {
    *hmac(b"vivarium scram salt", name.as_bytes()).first_chunk().expect("a digest has 32 bytes")
}

fn keyed(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC takes keys of any length")
}

fn sign(mac: Hmac<Sha256>, message: &[u8]) -> [u8; 32] {
    mac.chain_update(message).finalize().into_bytes().into()
}

fn hmac(key: &[u8], message: &[u8]) -> [u8; 32] {
    sign(keyed(key), message)
}

fn xor(one: [u8; 32], other: [u8; 32]) -> [u8; 32] {
    std::array::from_fn(|at| one[at] ^ other[at])
}
