//! The join token: the cluster's id and secret in one copyable string.

use crate::transport::Secret;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::fmt;
use std::str::FromStr;
use uuid::Uuid;
use vivarium_storage::runtime::Runtime;

const PREFIX: &str = "vivarium-";
/// Cluster id, secret, and a checksum that catches copying mistakes.
const BYTES: usize = 16 + 32 + 4;

/// A cluster's id and secret. It grants membership: treat it like a password.
#[derive(Clone)]
pub struct Token {
    pub(crate) cluster: Uuid,
    pub(crate) secret: Secret,
}

impl Token {
    /// The token of a cluster that is yet to be founded.
    pub fn generate(runtime: &Runtime) -> Token {
        Token { cluster: Uuid::from_bytes(runtime.document_id().0), secret: Secret(random_secret(runtime)) }
    }

    /// The cluster's id.
    pub fn cluster(&self) -> Uuid {
        self.cluster
    }
}

/// The secret of a new cluster.
pub(super) fn random_secret(runtime: &Runtime) -> [u8; 32] {
    let mut secret = [0; 32];
    for part in secret.as_chunks_mut::<8>().0 {
        part.copy_from_slice(&runtime.random().to_le_bytes());
    }
    secret
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// The full token, including the secret.
impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = [&self.cluster.as_bytes()[..], &self.secret.0[..]].concat();
        bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_le_bytes());
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Token {
    type Err = String;

    fn from_str(text: &str) -> Result<Token, String> {
        let word = text.trim().strip_prefix(PREFIX).ok_or("a join token begins with \"vivarium-\"")?;
        let bytes = URL_SAFE_NO_PAD.decode(word).map_err(|_| "the join token contains an invalid character")?;
        if bytes.len() != BYTES {
            return Err("the join token is too short or too long: copy all of it".into());
        }
        let (content, sum) = bytes.split_at(BYTES - 4);
        if crc32c::crc32c(content).to_le_bytes() != sum {
            return Err("the join token was not copied correctly: its checksum does not match".into());
        }
        let cluster = Uuid::from_slice(&content[..16]).map_err(|error| error.to_string())?;
        let secret = content[16..].try_into().map_err(|_| "the join token has no secret")?;
        Ok(Token { cluster, secret: Secret(secret) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_round_trips_and_a_typo_is_detected() {
        let token = Token { cluster: Uuid::from_u128(9), secret: Secret([3; 32]) };
        let text = token.to_string();
        assert_eq!(text.parse::<Token>().unwrap().to_string(), text);
        assert!(!format!("{token:?}").contains("3, 3"), "the secret is never printed by accident");
        let slip = text.replacen("AwMD", "AwMC", 1);
        for bad in [slip.as_str(), "", "vivarium-", &text[..40], &text[1..]] {
            assert!(bad.parse::<Token>().is_err(), "{bad}");
        }
    }
}
