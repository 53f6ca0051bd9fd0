//! The client's side of SCRAM-SHA-256 (RFC 5802 and 7677), with or without channel binding.

use base64::Engine;
use base64::prelude::BASE64_STANDARD as BASE64;
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

/// An exchange that has begun.
pub struct Scram {
    nonce: String,
    /// The hash of the server's certificate.
    binding: Option<Vec<u8>>,
}

impl Scram {
    /// Begins with a random nonce.
    pub fn new(binding: Option<Vec<u8>>) -> Scram {
        let random = ring::rand::generate(&ring::rand::SystemRandom::new()).expect("the system provides random bytes");
        let random: [u8; 32] = random.expose();
        Scram { nonce: BASE64.encode(random), binding }
    }

    /// The name of the mechanism.
    pub fn mechanism(&self) -> &'static str {
        if self.binding.is_some() { "SCRAM-SHA-256-PLUS" } else { "SCRAM-SHA-256" }
    }

    /// The first message. PostgreSQL takes the user from the startup message.
    pub fn first(&self) -> String {
        format!("{}n=,r={}", self.header(), self.nonce)
    }

    /// The answer to the server's first message, and the last message of a server that knows the password.
    pub fn answer(&self, challenge: &str, password: &[u8]) -> Option<(String, String)> {
        let attribute = |name: &str| challenge.split(',').find_map(|part| part.strip_prefix(name));
        let nonce = attribute("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let (salt, rounds) = (BASE64.decode(attribute("s=")?).ok()?, attribute("i=")?.parse::<NonZeroU32>().ok()?);
        let mut salted = [0; digest::SHA256_OUTPUT_LEN];
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, &salt, password, &mut salted);
        let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
        let channel = [self.header().as_bytes(), self.binding.as_deref().unwrap_or_default()].concat();
        let unproved = format!("c={},r={nonce}", BASE64.encode(channel));
        let exchange = format!("n=,r={},{challenge},{unproved}", self.nonce);
        let key = sign(&salted, "Client Key");
        let signature = sign(digest::digest(&digest::SHA256, key.as_ref()).as_ref(), &exchange);
        let proof = Vec::from_iter(key.as_ref().iter().zip(signature.as_ref()).map(|(one, other)| one ^ other));
        let expected = sign(sign(&salted, "Server Key").as_ref(), &exchange);
        Some((format!("{unproved},p={}", BASE64.encode(proof)), format!("v={}", BASE64.encode(expected))))
    }

    fn header(&self) -> &'static str {
        if self.binding.is_some() { "p=tls-server-end-point,," } else { "n,," }
    }
}
