//! Bearer tokens: a prefix, 43 random base62 digits (256 bits) and 6 digits of CRC-32 over both.
//!
//! Only a token's digest is ever stored.

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use sha2::{Digest as _, Sha256};
use std::fmt;
use vivarium_storage::runtime::Runtime;

const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const RANDOM_DIGITS: usize = 43;
const CHECKSUM_DIGITS: usize = 6;

/// The randomness of a refresh.
pub(super) type Salt = [u64; 4];

/// A token, password or password hash. It has neither `Debug` nor `Display`, so it cannot be logged by accident.
#[derive(Clone, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

/// A SHA-256 digest. Its text form is hexadecimal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 32]);

/// What a token is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// An API key: `vivk_`.
    Key,
    /// A user's session: `vivs_`.
    Session,
    /// A single-use token that is sent by mail: `vivr_`.
    Mail,
}

/// A well-formed token, without its secret text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token {
    /// The kind, from its prefix.
    pub kind: TokenKind,
    /// The digest of the whole text.
    pub digest: Digest,
}

impl Secret {
    /// Wraps a secret text.
    pub fn new(text: String) -> Secret {
        Secret(text)
    }

    /// The text.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl Token {
    /// Parses a token; `None` if its format or checksum is wrong.
    pub fn parse(text: &str) -> Option<Token> {
        let kinds = [TokenKind::Key, TokenKind::Session, TokenKind::Mail];
        let (kind, digits) = kinds.into_iter().find_map(|kind| Some((kind, text.strip_prefix(kind.prefix())?)))?;
        let (body, found) = text.as_bytes().split_last_chunk()?;
        let is_valid = digits.len() == RANDOM_DIGITS + CHECKSUM_DIGITS
            && digits.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && *found == checksum(body);
        is_valid.then(|| Token { kind, digest: Digest::of(text.as_bytes()) })
    }

    /// Makes a new token. [`Runtime::system`] draws it from the operating system.
    pub fn generate(kind: TokenKind, runtime: &Runtime) -> (Secret, Token) {
        Token::of_numbers(kind, |_| u64::from_le_bytes(runtime.random_bytes()))
    }

    /// The token that replaces a session's token. It takes both the old text, which is never stored, and the salt.
    pub(super) fn successor(replaced: &Secret, salt: Salt) -> (Secret, Token) {
        let mac = Hmac::<Sha256>::new_from_slice(replaced.0.as_bytes()).expect("HMAC takes keys of any length");
        let mac = salt.iter().fold(mac, |mac, part| mac.chain_update(part.to_be_bytes()));
        Token::of_numbers(TokenKind::Session, |digit| {
            let tag = mac.clone().chain_update([digit as u8]).finalize().into_bytes();
            u64::from_be_bytes(*tag.first_chunk().expect("a tag has 32 bytes"))
        })
    }

    fn of_numbers(kind: TokenKind, number: impl Fn(usize) -> u64) -> (Secret, Token) {
        let mut text = kind.prefix().to_owned();
        // With 64 bits per digit, the bias of the remainder is below 2^-58.
        text.extend((0..RANDOM_DIGITS).map(|digit| char::from(DIGITS[(number(digit) % 62) as usize])));
        text.extend(checksum(text.as_bytes()).map(char::from));
        let digest = Digest::of(text.as_bytes());
        (Secret(text), Token { kind, digest })
    }
}

impl TokenKind {
    fn prefix(self) -> &'static str {
        match self {
            TokenKind::Key => "vivk_",
            TokenKind::Session => "vivs_",
            TokenKind::Mail => "vivr_",
        }
    }
}

impl Digest {
    /// Hashes bytes.
    pub fn of(bytes: &[u8]) -> Digest {
        Digest(Sha256::digest(bytes).into())
    }

    fn parse(text: &str) -> Option<Digest> {
        let mut bytes = [0; 32];
        for (at, byte) in bytes.iter_mut().enumerate() {
            *byte = u8::from_str_radix(text.get(2 * at..2 * at + 2)?, 16).ok()?;
        }
        (text.len() == 2 * bytes.len()).then_some(Digest(bytes))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Digest, D::Error> {
        Digest::parse(&String::deserialize(deserializer)?).ok_or_else(|| de::Error::custom("not a digest"))
    }
}

fn checksum(body: &[u8]) -> [u8; CHECKSUM_DIGITS] {
    let mut rest = crc32fast::hash(body);
    let mut digits = [0; CHECKSUM_DIGITS];
    for digit in digits.iter_mut().rev() {
        *digit = DIGITS[(rest % 62) as usize];
        rest /= 62;
    }
    digits
}
